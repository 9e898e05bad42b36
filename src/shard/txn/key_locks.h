/*
 * The locks that a group's prepared transactions hold on keys and on whole databases (TXN-3). This
 * is an index over the records of participant.c.
 */
#ifndef SHARD_TXN_KEY_LOCKS_H
#define SHARD_TXN_KEY_LOCKS_H

#include "model/format/txn_record.h"

/* Locks of more than this size are indexed at once, so that no lookup has long work to make up. */
#define KEY_LOCKS_DEFERRED_BYTES (16u * KIB)

struct key_locks;

/* With `may_overlap`, even exclusive locks on one key do not conflict (SEQ-1). */
struct key_locks *key_locks_create(bool may_overlap);
void key_locks_destroy(struct key_locks *k);
/* Grants the locks of a record, none of which may conflict. It borrows them until their release. */
void key_locks_grant(struct key_locks *k, const struct txn_id *id, struct bytes locks);
void key_locks_release(struct key_locks *k, const struct txn_id *id, struct bytes locks);

struct key_holder {
    struct txn_id id;
    bool is_exclusive;
};

/* Finds a holder of exactly this key or whole database: the exclusive one, or else the oldest. */
bool key_locks_find(struct key_locks *k, const struct txn_lock *l, struct key_holder *out_holder);
/* Returns true if the database, or any key in it, is locked. */
bool key_locks_has_any(const struct key_locks *k, uint8_t database);
uint64_t key_locks_memory(const struct key_locks *k);

#endif
