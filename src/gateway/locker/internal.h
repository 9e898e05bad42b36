/* The files of the locker share these definitions. Other rooms must not include this header. */
#ifndef GATEWAY_LOCKER_INTERNAL_H
#define GATEWAY_LOCKER_INTERNAL_H

#include "base/units.h"
#include "gateway/call/call.h"
#include "gateway/locker/locker.h"

struct locker {
    struct locker_options options;
    struct list operations;
    struct list ticking; /* struct acquisition: those with a WAIT */
    struct list parked;  /* struct gathering: those that wait for the slot table to advance */
    struct env_timer timer;
    bool is_stopped;
    uint64_t memory;
    struct buf items;    /* scratch for the request that is being built */
    struct buf argument; /* scratch */
};

/* An operation goes in *steps*. The calls of a step run at the same time. */
struct operation {
    struct list link; /* in locker.operations */
    struct locker *locker;
    struct locker_request *request; /* NULL if no client waits for it */
    struct lock_request asked;      /* Its owner and data point behind the operation. */
    uint8_t resp;
    bool has_begun;
    bool is_in_order; /* It was started as LOCKER_IN_ORDER. */
    struct operation_place
        *place; /* NULL unless it is that, and a split has cost it further steps */
    struct call *calls;
    uint32_t call_count;
    uint32_t call_capacity;
    uint32_t busy_count;
    void (*next)(struct operation *e);   /* runs when all calls of the step are answered */
    void (*deinit)(struct operation *e); /* frees what a larger struct around it has; may be NULL */
    uint64_t charged;
};

/* ---- locker.c -------------------------------------------------------------------------------- */

/* Allocates `size` zeroed bytes that begin with an operation. */
void *operation_create(struct locker *l,
                       size_t size,
                       struct locker_request *r,
                       const struct lock_request *asked);
void operation_destroy(struct operation *e);
/* Counts further memory towards the operation. */
void operation_charge(struct operation *e, uint64_t bytes);
/* Begins a step of at most count_max calls. This frees the replies of the step before. */
void operation_step(struct operation *e, uint32_t count_max, void (*next)(struct operation *e));
/* Adds a call. Its items are those in locker.items, which it clears. */
void operation_call(struct operation *e, uint32_t group, struct lock_request request);
/* Calls done(), with the reply that has been written to e->request. The operation lives on. */
void operation_answer(struct operation *e);
/* Answers with these bytes and destroys the operation. */
void operation_finish(struct operation *e, struct bytes reply);

/* Returns true if a call of the last step did not run because its group has split. */
bool operation_was_moved(const struct operation *e);

/* Starts the timer if anything waits for a tick. */
void locker_watch_ticks(struct locker *l);
uint32_t locker_group_of(const struct locker *l, struct bytes name);
/* This is the error for an answer that no lock table would give. */
#define LOCKER_STRANGE "-UNKNOWNRESULT the answer of a group makes no sense\r\n"

/* ---- acquisition.c, gathering.c -------------------------------------------------------------- */

enum locker_start acquisition_start(struct locker *l,
                                    struct locker_request *r,
                                    const struct lock_order *order);
/* Makes all acquisitions with a WAIT look at their claims. */
void acquisitions_wake(struct locker *l);
/* Lets the parked gatherings try again. */
void gatherings_wake(struct locker *l);

/* These start KEEPALIVE, CLOSE or SESSION_INFO, and LIST or SESSION_LIST. */
void gathering_start_session(struct locker *l,
                             struct locker_request *r,
                             const struct lock_order *order);
void gathering_start_list(struct locker *l,
                          struct locker_request *r,
                          const struct lock_order *order);

#endif
