/*
 * This module sends and receives snapshots; a node has one instance for all groups. When a replica
 * needs entries that are gone, the leader streams it the rows of a frozen state of its store, in
 * checksummed chunks. The receiver writes them into a staging generation, makes them durable and
 * reports back. The leader's INSTALL then makes that generation the group's state (LOG-15).
 *
 * The receiver acknowledges each chunk that it has written by pulling the next. The sender runs
 * ahead of that by a window which follows the link, and keeps to a rate limit. Any failure ends the
 * transfer: none of its rows is used, and the next transfer starts over.
 *
 *   sender                  receiver
 *   OFFER base         -->  drops an older staging (or REFUSED)
 *                      <--  PULL 0
 *   CHUNK 0, 1, 2 ...  -->  writes their rows, one chunk at a time
 *                      <--  PULL 1, 2, 3 ...
 *   CHUNK n, last      -->  writes them; a sync that starts after that; reads the head rows
 *                      <--  STAGED
 *   INSTALL (Raft)     -->
 *   APPEND (Raft)      -->  the entries that were written meanwhile (backlog.h)
 *
 * The side that owes the next step sends ALIVE while it is busy, and either side may send ENDED. If
 * an INSTALL is lost and Raft asks again, the sender repeats the OFFER. The receiver answers STAGED
 * only if it still has the state.
 */
#ifndef SNAPSHOT_SNAPSHOTS_H
#define SNAPSHOT_SNAPSHOTS_H

#include "base/env/env.h"
#include "replication/consensus/replica.h"
#include "replication/peer/peers.h"
#include "storage/store/store.h"

#define SNAPSHOT_CHUNK_BYTES (192u * 1024u) /* A chunk may exceed this by one row. */
#define SNAPSHOT_WINDOW_CHUNKS 128u /* So many may be unacknowledged, however small they are. */
#define SNAPSHOTS_SENT_MAX 4u       /* concurrent transfers; further ones wait */
#define SNAPSHOTS_TAKEN_MAX 4u
#define SNAPSHOT_SILENCE_MS 10000u /* A transfer ends after this much silence. */
#define SNAPSHOT_SILENCE_TRIPS 25u
#define SNAPSHOT_ALIVE_MS 2000u /* interval between ALIVE messages */
#define SNAPSHOT_PAUSE_MS 1000u /* delay before a new offer after a failure */
#define SNAPSHOT_AGAIN_MS 1000u /* minimum interval between INSTALLs */
#define SNAPSHOT_AGAIN_TRIPS 4u
#define SNAPSHOT_STAGED_MS 60000u /* lifetime of a staged state that is not installed */
#define SNAPSHOT_STALL_MS                                                                          \
    60000u /* lifetime of spooled entries of which the receiver takes none                         \
            */
#define SNAPSHOT_BACKLOG_BYTES (4u * 1024u * 1024u)
#define SNAPSHOT_RATE_DEFAULT (64u * 1024u * 1024u)

struct snapshots;
struct state_row;

struct snapshots_options {
    uint64_t rate;          /* bytes per second over all transfers; 0 for the default */
    uint64_t chunk_bytes;   /* at most SNAPSHOT_CHUNK_BYTES; 0 for that maximum */
    uint64_t backlog_bytes; /* A larger backlog is spooled; 0 for SNAPSHOT_BACKLOG_BYTES. */
    const char *dir;        /* for the files of the spool */
    bool is_encrypted;      /* Those files are. */
    struct loans *loans;    /* NULL if no group of the node ever splits */
    /* Returns false if the replica must not skip to this state yet (SPLIT-7). It may be NULL. */
    bool (*may_take)(void *owner, uint32_t group, const struct state_row *row);
    /* Returns true if no majority will rest on that node's replicas (SNAP-9). It may be NULL. */
    bool (*is_non_voting)(void *owner, uint32_t node);
    void *owner;
};

struct snapshots_stats {
    uint64_t sent;       /* snapshots sent and staged by their receivers */
    uint64_t taken;      /* snapshots received and staged */
    uint64_t sent_bytes; /* total size of the chunks sent */
    uint64_t taken_bytes;
    uint64_t failed;      /* transfers in either direction that ended before being staged */
    uint64_t throttled_s; /* seconds for which transfers have slowed the writes of their groups */
    uint32_t sending;     /* transfers running now */
    uint32_t receiving;
};

/* Creates the instance without any I/O. It copies the options and borrows all pointers. */
struct snapshots *snapshots_create(struct env *env,
                                   struct store *store,
                                   struct peers *peers,
                                   const struct snapshots_options *options);
/*
 * Frees the instance; NULL is allowed. Call it before destroying the store, either after
 * snapshots_stop once no job is running, or when env is dead.
 */
void snapshots_destroy(struct snapshots *s);
/*
 * Ends all transfers and prevents new ones. Running jobs finish by themselves. Staged states are
 * kept, because an INSTALL may already be in the log.
 */
void snapshots_stop(struct snapshots *s);
/* Returns true while a worker runs a job for a transfer. */
bool snapshots_is_busy(const struct snapshots *s);

/* Registers a group of this node when the group is created. */
void snapshots_add(struct snapshots *s, uint16_t group, struct replica *r);
/*
 * Ends the group's transfers and forgets its replica, which must stay in memory while
 * snapshots_has_group holds. Returns the highest generation that it or a transfer has had;
 * no later transfer gets one up to that.
 */
uint32_t snapshots_remove(struct snapshots *s, uint16_t group);
bool snapshots_has_group(const struct snapshots *s, uint16_t group);

/*
 * Call this in every turn, before the groups propose. Copies yield if the node has clients,
 * and the spool takes at most half of the disk's spare bytes. Returns true if there are outgoing
 * transfers, which may hold back proposals.
 */
bool snapshots_flush(struct snapshots *s, bool has_clients, uint64_t spare_bytes);
uint64_t snapshots_spool_bytes(const struct snapshots *s);
/* While the disk is full, offers are refused. Transfers that take space end when it becomes so. */
void snapshots_set_full(struct snapshots *s, bool is_full);

/*
 * Starts sending the state from this leader to a replica, unless a transfer is already running. It
 * raises no replica event, so it may be called from replica_events.wants_install.
 */
void snapshots_offer(struct snapshots *s, uint16_t group, uint64_t replica_id);
/* Lends a spooled entry until the next call, if it has been read back for a receiver. */
bool snapshots_find_entry(const struct snapshots *s,
                          uint16_t group,
                          uint64_t index,
                          struct engine_entry *out_entry);
/* Handles a MESSAGE_SNAPSHOT. Returns MALFORMED, and uses none of it, if it is invalid. */
MUST_CHECK enum status snapshots_received(struct snapshots *s, uint32_t node, struct bytes message);
void snapshots_disconnected(struct snapshots *s, uint32_t node);
/* These pass on the store's events, which tell when received rows are durable. */
void snapshots_write_back_starts(struct snapshots *s, bool is_sync);
void snapshots_synced(struct snapshots *s);

/* Returns true and the generation if the group has a staged state with this index and term. */
bool snapshots_is_staged(const struct snapshots *s,
                         uint16_t group,
                         uint64_t index,
                         uint64_t term,
                         uint32_t *out_generation);
/*
 * Hands over the head rows of a staged generation that has become the group's state. The shard must
 * load them at once: the next call or timer tick frees them. Returns NULL if this generation is not
 * staged.
 */
const struct omap *snapshots_take(struct snapshots *s, uint16_t group, uint32_t generation);

/* This says how far an incoming transfer has got. */
struct snapshot_progress {
    uint64_t bytes;
    uint64_t rows;
    uint64_t rows_total; /* 0 until the head rows have arrived */
    uint64_t elapsed_ms;
};
/* Returns false if no snapshot of the group is arriving. */
bool snapshots_progress(const struct snapshots *s, uint16_t group, struct snapshot_progress *out);

const struct snapshots_stats *snapshots_stats(const struct snapshots *s);

#endif
