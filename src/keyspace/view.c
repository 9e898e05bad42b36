#include "keyspace/view.h"

#define COPY_PIECE_BYTES (256u * KIB)

bool view_pause(struct view *v)
{
    struct execution *e = v->execution;
    if (e == NULL) {
        return false;
    }
    if (e->pause == NULL) {
        e->must_pause = true;
        return false;
    }
    return e->pause(e);
}

bool view_copy(struct view *v, uint8_t *to, struct bytes from)
{
    for (size_t at = 0; at < from.size; at += COPY_PIECE_BYTES) {
        size_t size = from.size - at < COPY_PIECE_BYTES ? from.size - at : COPY_PIECE_BYTES;
        if (!view_spend(v, size)) {
            return false;
        }
        memcpy(to + at, from.data + at, size);
    }
    return true;
}
