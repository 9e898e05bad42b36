/*
 * Reference-counted memory, so that large values can be passed on without copying. Only the loop
 * thread may use these functions. A worker may read the memory while the loop holds a reference.
 */
#ifndef BASE_SHARED_H
#define BASE_SHARED_H

#include "base/bytes.h"

struct shared {
    uint32_t refs;
    bool is_sealed; /* the contents no longer change */
    struct buf buf;
};

/* Takes over the memory of buf, which is left empty. The caller owns the one reference. */
struct shared *shared_create(struct buf *buf);
struct shared *shared_ref(struct shared *s);
/* Drops a reference, and frees s if it was the last. s may be NULL. */
void shared_unref(struct shared *s);

/* Returns true if bytes is not empty and lies inside s. s may be NULL. */
static inline bool shared_holds(const struct shared *s, struct bytes bytes)
{
    return s != NULL && bytes.size > 0 && bytes.data >= s->buf.data &&
           bytes.data + bytes.size <= s->buf.data + s->buf.size;
}

#endif
