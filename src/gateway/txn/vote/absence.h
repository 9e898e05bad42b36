/*
 * An absence lock keeps some keys absent for a short time, so that commands in one other group, its
 * target, may rely on that without a vote of their own. All clients of a gateway share it.
 */
#ifndef GATEWAY_TXN_VOTE_ABSENCE_H
#define GATEWAY_TXN_VOTE_ABSENCE_H

#include "gateway/txn/txn.h"

/* Writes to the keys wait for a lock, so it ends this long after it was granted (ABSENCE-3). */
#define ABSENCE_HOLD_MS 25u
/* An unused lock stays this long, for a worker that comes right back. */
#define ABSENCE_IDLE_MS 3u
#define ABSENCE_KEYS_MAX 64u

struct absent_keys {
    struct bytes keys[ABSENCE_KEYS_MAX]; /* None lies in the target. */
    size_t count;
    struct bytes target_key; /* any key of the target */
    uint8_t database;
};

/* The caller owns a use, and keeps it alive until it is refused or released. */
struct absence_use {
    void (*decided)(struct absence_use *use); /* set by the caller */
    struct absence_lock *lock;                /* NULL once it is refused or released */
    /* private */
    struct list link;
};

/* Returns true if all nodes understand commands under an absence lock. */
bool absence_is_available(const struct txn_manager *m);
/*
 * Returns true if the lock is held already. Otherwise decided() is called later. The lock is
 * refused if a key exists, a write wants it, or a group splits meanwhile.
 */
MUST_CHECK bool absence_acquire(struct txn_manager *m,
                                struct absence_use *use,
                                const struct absent_keys *keys);
/*
 * Works like txn_submit, for writes in the target of a granted lock. The outcome is TXN_CHANGED if
 * the lock ends or the target splits before they run.
 */
void absence_submit(const struct absence_use *use, struct txn_request *r);
/* Ends a granted use, with the outcome of its request, or TXN_NOT_EXECUTED if it made none. */
void absence_release(struct absence_use *use, enum txn_outcome outcome);

#endif
