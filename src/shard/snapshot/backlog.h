/*
 * A backlog holds the applied entries that follow a snapshot, until its receiver has them (SNAP-8).
 *
 *   base ........ match ........ sent ........ pinned ........ applied
 *     acknowledged  |   in blocks of the spool    |  in the replica's memory
 *
 * Raft sends what is in memory. The backlog sends its blocks as ordinary appends, and learns from
 * the leader's match index what has arrived. A receiver drops appends while it has no room for
 * them, so after a silence the backlog *checks* with an empty append at `sent`. If that is
 * rejected, it halves its window, as TCP does, and repeats one append at `match` until that is
 * taken.
 */
#ifndef SNAPSHOT_BACKLOG_H
#define SNAPSHOT_BACKLOG_H

#include "replication/consensus/replica.h"
#include "shard/snapshot/spool.h"

/* An entry weighs its payload and this, which is more than it needs in memory or in a block. */
#define BACKLOG_ENTRY_BYTES 64u

struct snapshot_backlog_options {
    struct spool *spool;
    struct replica *replica;
    uint64_t receiver;
    uint64_t memory_bytes; /* A backlog that weighs more goes to the spool. */
    uint64_t append_bytes; /* An append may exceed this by one entry. */
};

/* Invariant: match <= sent <= pinned <= applied, and there are blocks if match < pinned. */
struct snapshot_backlog {
    uint64_t match;
    uint64_t pinned; /* The replica must keep the entries from this one on. */
    uint64_t applied;
    uint64_t pinned_bytes; /* weight of the entries after `pinned` */
    uint64_t added_bytes;  /* weight of all entries up to `applied` */
    uint64_t taken_bytes;  /* weight of all entries up to `match` */
    /* The owner keeps these two current. */
    uint64_t window_bytes; /* No append starts while so much weight is unacknowledged. */
    uint64_t delay_us;     /* The link may add this to the time until an acknowledgement. */
    /* private */
    struct snapshot_backlog_options options;
    struct list blocks; /* struct backlog_block, without gaps */
    uint64_t pinned_term;
    uint64_t sent;
    uint64_t sent_term; /* valid while match < sent */
    uint64_t checks;    /* since `match` last rose, or `sent` went back */
    uint64_t window;    /* No append starts more than so many entries after `match`. */
    uint64_t silences;  /* in a row, since `match` last rose */
    uint64_t resend_us;
    uint64_t delay_us_max; /* since `match` last rose; it postpones resend_us */
};

void snapshot_backlog_init(struct snapshot_backlog *b,
                           const struct snapshot_backlog_options *options);
/* Sets the snapshot's last entry. The replica must have all later ones. */
void snapshot_backlog_start(struct snapshot_backlog *b, const struct replica_base *base);
/* Gives all blocks back to the spool. Only snapshot_backlog_deinit may follow. */
void snapshot_backlog_drop(struct snapshot_backlog *b);
/* Frees memory without calling the env. */
void snapshot_backlog_deinit(struct snapshot_backlog *b);

/* Notes what was applied and acknowledged. Returns false if an entry is lost or damaged. */
MUST_CHECK bool snapshot_backlog_update(struct snapshot_backlog *b, uint64_t now_us);
/* Starts writing a block if one is due and has room. Returns true while one is being written. */
bool snapshot_backlog_spill(struct snapshot_backlog *b);
/* Reads ahead, and sends the next append if it can. Returns the weight of that, or 0. */
uint64_t snapshot_backlog_send(struct snapshot_backlog *b, uint64_t now_us);
/* Lends an entry of a block that has been read. */
bool snapshot_backlog_find(const struct snapshot_backlog *b,
                           uint64_t index,
                           struct engine_entry *out_entry);

static inline bool snapshot_backlog_has_blocks(const struct snapshot_backlog *b)
{
    return !list_is_empty(&b->blocks);
}

#endif
