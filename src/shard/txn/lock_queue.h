/* The requests that wait at the leader for key locks, and the reasons to wait. */
#ifndef SHARD_TXN_LOCK_QUEUE_H
#define SHARD_TXN_LOCK_QUEUE_H

#include "shard/shard.h"
#include "shard/txn/reservations.h"
#include "shard/writes/proposals.h"

struct lock_queue {
    struct list writes;       /* struct shard_request, in the order they will be served */
    struct list reads;        /* struct shard_request, in arrival order */
    struct omap names;        /* keys, databases and order tokens of the queued writes */
    struct omap order_tokens; /* order tokens of the queued reads */
    uint32_t write_count;     /* length of `writes` */
    uint32_t read_count;      /* length of `reads` */
    uint64_t write_bytes;
    /* Maps each key that an unapplied PREPARE may lock to the number of the last such proposal. */
    struct omap tail;
    /* This proposal's lock names, from that offset on, enter `tail` only if somebody asks. */
    struct proposal *deferred;
    size_t deferred_at;
    uint32_t tail_count; /* number of unapplied PREPAREs; `tail` is empty without any */
    bool is_inheriting;  /* Entries of an earlier leader are not applied yet. */
    bool is_needed;      /* Keys must be checked: locks exist or are coming, or writes wait. */
    bool has_changed;    /* A lock may have been released, so the queue must be rechecked. */
    struct reservations reserved;
    struct shard_timer lapse_timer;
    uint64_t ticket; /* of the write that is being checked */
    struct buf name; /* scratch */
};

/* Says that something may no longer have to wait. */
void lock_queue_wake(struct shard *s);
void lock_queue_init(struct shard *s);
/* Frees memory only; no request is answered. */
void lock_queue_deinit(struct shard *s);
/* Returns true if the write, decoded in s->args, was queued or refused; false if it may go on. */
bool lock_queue_write(struct shard *s, struct shard_request *r, const struct shard_command *c);
/* Returns true if a read with this order token is in the lock queue. */
bool lock_queue_has_order_token(struct shard *s, uint64_t order_token);
/* Returns true if the read was queued or refused. It must be in s->args and in no list. */
bool lock_queue_read(struct shard *s,
                     struct shard_request *r,
                     const struct shard_command *c,
                     bool is_locked);
/* Returns true if no key of the read in s->args is exclusively locked (READ-4). */
bool lock_queue_permits(struct shard *s, const struct shard_command *c);
/*
 * Notes the keys that the PREPARE in s->args may lock, as it joins the proposal. Returns false if
 * queued writes wait for one of them; the PREPARE must then vote no (TXN-16).
 */
MUST_CHECK bool lock_queue_expect(struct shard *s,
                                  struct proposal *p,
                                  const struct shard_command *c);
/* Reserves the keys of the TXNRESERVE in s->args, as it joins a proposal. */
void lock_queue_reserve(struct shard *s, const struct shard_command *c);
/* Forgets the expected locks of a proposal that has been applied or lost. */
void lock_queue_settle(struct shard *s, struct proposal *p);
/* Returns true if a transaction has locked the key, may be about to, or has reserved it. */
bool lock_queue_is_taken(struct shard *s, uint8_t database, struct bytes key);
/* Returns true if the key is locked for writing, or a write waits for its shared locks. */
bool lock_queue_may_change(struct shard *s, uint8_t database, struct bytes key);
/* Recomputes is_needed after a change of locks or leadership. */
void lock_queue_update(struct shard *s);
/* Releases the queued requests that no longer have to wait. */
void lock_queue_release(struct shard *s);
/* Does the same, and wakes scripts and reads, after a change that no entry has brought. */
void lock_queue_recheck(struct shard *s);
/*
 * On a change of leadership, lock_queue_refuse refuses all queued requests, and lock_queue_inherit
 * makes a new leader queue writes until its inherited entries are applied.
 */
void lock_queue_refuse(struct shard *s);
void lock_queue_inherit(struct shard *s);

#endif
