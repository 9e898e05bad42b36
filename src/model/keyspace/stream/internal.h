/* stream.c and group.c share one tree, whose keys are in docs/internals/disk-format.md. */
#ifndef KEYSPACE_STREAM_INTERNAL_H
#define KEYSPACE_STREAM_INTERNAL_H

#include "model/keyspace/stream/stream.h"
#include "model/keyspace/verify.h"

/* This is the first byte of an item's key. */
enum stream_tag {
    STREAM_TAG_GROUP = 1,
    STREAM_TAG_DROPPED = 2,
    STREAM_TAG_OF_GROUP = 3,
    STREAM_TAG_ENTRY = 4, /* The era is added to this. */
};

/* Removes about `budget` items of dropped groups and consumers. */
void stream_sweep_groups(struct stream *s, uint64_t budget);
/* Works like stream_verify for an item that is no entry. */
bool stream_verify_of_group(struct verifier *v, const struct item *item);
/* Fails the tree unless groups, consumers and pending entries fit together. */
void stream_verify_groups(struct stream *s);

#endif
