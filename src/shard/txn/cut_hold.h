/*
 * A leader bounds the time for which a backup's cut holds others up (BACKUP-7). It serves one cut
 * at a time, and any other votes no. The request itself waits in the lock queue, but nobody has to
 * line up behind it.
 *
 *   phase   the cut                        who waits for it   when its time is up
 *   WAITS   waits for a large transaction  nobody             it votes no
 *   DRAINS  waits for open votes           new votes          it votes no
 *   LOCKS   is proposed, or has its locks  all writes         the leader logs TXNRELEASE
 *
 * DRAINS and LOCKS share one bound. In a cluster of one group the cut is a plain command, which
 * takes no locks. When its time is up it merely goes on waiting.
 */
#ifndef SHARD_TXN_CUT_HOLD_H
#define SHARD_TXN_CUT_HOLD_H

#include "format/txn_message.h"
#include "shard/shard_keys.h"

enum cut_phase {
    CUT_NONE,
    CUT_WAITS,
    CUT_DRAINS,
    CUT_LOCKS,
};

struct cut_hold {
    enum cut_phase phase; /* NONE unless this node leads */
    struct txn_id id;     /* all zeros for a plain command */
    uint32_t hold_ms;
    struct shard_timer timer; /* It runs in every phase but NONE, until TXNRELEASE is gathered. */
};

static inline bool cut_holds_votes(const struct cut_hold *h)
{
    return h->phase == CUT_DRAINS || h->phase == CUT_LOCKS;
}

/* Returns true if a cut has locked all databases in the applied state. */
bool cut_has_locks(const struct shard *s);
/* Call this for each write that arrives. An internal command must be decoded in s->args. */
void cut_hold_submit(struct shard *s, const struct command *command);
/* Moves on to the phase that the applied state allows. It may gather a command. */
void cut_hold_update(struct shard *s);
/* Does the same before proposing, and lets the lock queue act on it. */
void cut_hold_flush(struct shard *s);
/* Returns true if the PREPARE of a cut has to stay in the lock queue. */
bool cut_hold_delays(const struct shard *s, const struct txn_work *cut, bool are_databases_free);
/* Returns true if this pessimistic PREPARE must vote no instead of waiting (BACKUP-9). */
bool cut_hold_turns_away(const struct shard *s, const struct txn_work *work);
/* Notes that the PREPARE of a cut joins a proposal. Returns false if it must vote no. */
MUST_CHECK bool cut_hold_lock(struct shard *s, const struct txn_work *cut);
/* Forgets the cut. If it has locks, or gets them yet, cut_hold_update ends those at once. */
void cut_hold_end(struct shard *s);

#endif
