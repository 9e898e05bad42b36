/* The files of this room share these functions. Other rooms must not include this header. */
#ifndef GATEWAY_TIMESERIES_INTERNAL_H
#define GATEWAY_TIMESERIES_INTERNAL_H

#include "gateway/timeseries/timeseries.h"

/* A request asks the group of a key about it. A buffer of them owns their blobs. */
struct key_request {
    struct blob *key;
    struct blob *argument;
    struct blob *subject; /* is only for the caller */
    bool is_done;
};

/* The commands of a scatter have `head`, and then the key and the argument of each request. */
struct scatter {
    enum command_id id;
    uint8_t database;
    struct bytes head; /* is left out if it is empty */
    size_t keys_max;   /* of one command */
    /* If it is set, it gets each answer. False ends the scatter, and needs an error reply. */
    bool (*take)(struct routine *routine,
                 const struct key_request *e,
                 struct bytes answer,
                 void *ctx);
    void *ctx;
    bool goes_on; /* A group that fails or has no leader only leaves its requests undone. */
};

/* scatter.c */
void key_requests_add(struct buf *requests,
                      struct bytes key,
                      struct bytes argument,
                      struct bytes subject);
/* Leaves the buffer empty, and without memory. */
void key_requests_clear(struct buf *requests);
/* Asks all groups at once, and again after a split. */
MUST_CHECK bool scatter_run(struct routine *routine,
                            const struct scatter *scatter,
                            struct buf *requests);

#define key_requests_each(e, requests)                                                             \
    for (struct key_request *e = (void *)(requests)->data;                                         \
         (e) != NULL && (uint8_t *)(e) < (requests)->data + (requests)->size;                      \
         (e)++)

/* query.c */
void timeseries_query(struct routine *routine);

#endif
