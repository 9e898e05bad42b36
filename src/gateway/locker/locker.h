/*
 * The locker is the gateway's side of named locks. It carries out each order of a client as an
 * *operation*: one or more requests to the lock tables of groups. Each node has one.
 */
#ifndef GATEWAY_LOCKER_LOCKER_H
#define GATEWAY_LOCKER_LOCKER_H

#include "command/locks.h"
#include "gateway/router/router.h"
#include "messaging/wait/waits.h"

/* A gateway looks at its waiters this often, which keeps their places (LOCK_PLACE_MS). */
#define LOCKER_TICK_MS 1000u

/* All pointers are borrowed. */
struct locker_options {
    struct env *env;
    struct router *router;
    struct waits *waits;
    const struct slot_table *slots;
    /* Gives a LOOK the id and the present term of this node's replica (LOCK-20). It may be NULL. */
    void (*name_witness)(void *owner, uint32_t group, struct lock_request *look);
    void *owner;
};

struct locker;

struct locker *locker_create(const struct locker_options *options);
/* Stops the timer for good. */
void locker_stop(struct locker *l);
/* Frees memory and answers nothing. The waits must still exist. Accepts NULL. */
void locker_destroy(struct locker *l);
/* Returns the bytes of memory that operations use. */
uint64_t locker_memory(const struct locker *l);

/* The caller owns the request and keeps it alive until done() is called. */
struct locker_request {
    /* Set by the caller: */
    uint8_t resp;
    uint32_t user_mark;               /* goes into the id of a new session */
    uint64_t client;                  /* the id of the connection, if it can take pushes */
    struct router_pipeline *pipeline; /* The first step takes its place there, if it is not NULL. */
    struct buf *reply;                /* It stays empty if the pipeline was dropped before that. */
    void (*done)(struct locker_request *r);
    /* private */
    struct operation *operation;
};

enum locker_start {
    LOCKER_REFUSED,  /* The reply has an error, and done() is not called. */
    LOCKER_IN_ORDER, /* It takes one step, so the pipeline keeps it in order with later commands. */
    LOCKER_IN_STEPS, /* Later commands could overtake it, so they must wait for done(). */
};

/* Copies the order and starts it. done() is never called from inside this call. */
enum locker_start locker_submit(struct locker *l,
                                struct locker_request *r,
                                const struct lock_order *order);
/*
 * Ends an order with WAIT: it gives back what it has got, and then answers with this static error
 * text, or with nil for NULL. done() is never called from inside this call.
 */
void locker_interrupt(struct locker_request *r, const char *error);

/* Says that the slot table has got another group. */
void locker_group_split(struct locker *l);

/* Tells a group's new leader the times that the leases had left in this term (LOCK-8). */
void locker_pass_times(struct locker *l, uint32_t group, uint64_t term, struct bytes stubs);
/* Returns true while a request to a group is under way, also one that no client waits for. */
bool locker_is_busy(const struct locker *l);

/* ---- what waiters register for (src/messaging/wait)
 * ---------------------------------------------------- */

#define LOCKER_WAIT_NAME_BYTES 13u

/* The name begins with a zero, and so differs from those of keys, which begin with their type. */
struct bytes locker_wait_name(uint8_t out[LOCKER_WAIT_NAME_BYTES], uint32_t group, uint64_t number);
/* Returns false for the name of anything but a claim. */
bool locker_wait_name_read(struct bytes name, uint64_t *out_number);

#endif
