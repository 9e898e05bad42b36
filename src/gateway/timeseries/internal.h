/* The files of this room share these functions. Other rooms must not include this header. */
#ifndef GATEWAY_TIMESERIES_INTERNAL_H
#define GATEWAY_TIMESERIES_INTERNAL_H

#include "gateway/timeseries/timeseries.h"

/* An errand asks the group of a key about it. A buffer of them owns their blobs. */
struct errand {
    struct blob *key;
    struct blob *argument;
    struct blob *subject; /* is only for the caller */
    bool is_done;
};

/* All errands of a trip use one command, whose arguments are `head`, and keys with arguments. */
struct trip {
    enum command_id id;
    uint8_t database;
    struct bytes head; /* is left out if it is empty */
    size_t keys_max;   /* of one command */
    /* Gets the answer to each errand. False ends the trip, and needs an error reply. */
    bool (*take)(struct routine *routine, const struct errand *e, struct bytes answer, void *ctx);
    void *ctx;
    bool goes_on; /* A group that fails or has no leader only leaves its errands undone. */
};

/* errands.c */
void errands_add(struct buf *errands,
                 struct bytes key,
                 struct bytes argument,
                 struct bytes subject);
/* Leaves the buffer empty, and without memory. */
void errands_clear(struct buf *errands);
/* Asks all groups at once, and again after a split. */
MUST_CHECK bool errands_run(struct routine *routine, const struct trip *trip, struct buf *errands);

#define errands_each(e, errands)                                                                   \
    for (struct errand *e = (void *)(errands)->data;                                               \
         (e) != NULL && (uint8_t *)(e) < (errands)->data + (errands)->size;                        \
         (e)++)

/* query.c */
void timeseries_query(struct routine *routine);

#endif
