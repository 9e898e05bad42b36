#include "command/stream/references.h"

bool references_parse(struct bytes word, enum references *inout_references)
{
    static const char *const words[] = {
        [REFERENCES_KEEP] = "keepref",
        [REFERENCES_DELETE] = "delref",
        [REFERENCES_ACKED] = "acked",
    };
    for (enum references r = REFERENCES_KEEP; r <= REFERENCES_ACKED; r++) {
        if (*inout_references == REFERENCES_UNSAID && bytes_equal_nocase(word, words[r])) {
            *inout_references = r;
            return true;
        }
    }
    return false;
}

enum release references_release(struct stream *s, enum references references, struct stream_id id)
{
    struct stream_group group;
    struct stream_pending pending;
    for (uint64_t i = 0; references > REFERENCES_KEEP && stream_group_at(s, i, &group); i++) {
        if (references == REFERENCES_DELETE) {
            (void)stream_pending_remove(s, group.number, &id, 1);
        } else if (stream_id_is_before(group.delivered, id)) {
            return RELEASE_UNREAD;
        } else if (stream_pending_find(s, group.number, id, &pending)) {
            return RELEASE_PENDING;
        }
    }
    return RELEASE_DONE;
}
