/* The name of a wait (wait/waits.h) says what a blocked client wants from a key. */
#ifndef COMMAND_TYPES_AWAITED_H
#define COMMAND_TYPES_AWAITED_H

#include "model/keyspace/stream/stream.h"

/* This count is enough for all waiters, because they take nothing from each other. */
#define AWAITED_FOR_ALL UINT64_MAX

struct awaited_key {
    enum object_type type;
    uint8_t database;
    /* A reader of a stream wants the new entries of `group`, or else those behind `after`. */
    bool has_group;
    struct bytes key;
    struct bytes group;
    struct stream_id after;
};

void awaited_key_append(struct buf *out, const struct awaited_key *awaited);
/* Appends what the names of all readers of a stream begin with. A NULL key stands for any. */
void awaited_stream_prefix(struct buf *out, uint8_t database, const struct bytes *key);
/* Returns false if the name is none. The result borrows from it. */
MUST_CHECK bool awaited_key_read(struct bytes name, struct awaited_key *out_awaited);

/*
 * Counts what the key has for these waiters. Returns OK or NOT_CACHED. The key is wrong if a pop
 * that has not slept yet would fail.
 */
MUST_CHECK enum status awaited_count(struct view *view,
                                     const struct awaited_key *awaited,
                                     uint64_t *out_count,
                                     bool *out_is_wrong);

#endif
