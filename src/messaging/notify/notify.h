/*
 * A node has one struct notify for keys. While a client listens, it gathers the changes of all
 * groups: from this node's replicas as they apply entries, and otherwise from a replica on another
 * node. It turns them into keyspace notifications and invalidations for this node's clients.
 *
 * A second one follows ZooKeeper's tree in the same way, and hands the records to a reader.
 */
#ifndef NOTIFY_NOTIFY_H
#define NOTIFY_NOTIFY_H

#include "base/capacity.h"
#include "messaging/notify/changes.h"
#include "messaging/pubsub/pubsub.h"
#include "model/data/slot_table.h"

/* While anybody listens, the groups are looked at this often. */
#define NOTIFY_TICK_MS 500u
/* A group that could not be followed for this many ticks counts as a gap. */
#define NOTIFY_STALL_TICKS 10u
#define NOTIFY_STALL_TRIPS 24u
/* A follower with entries that it cannot apply yet asks this often whether they are committed. */
#define NOTIFY_POLL_MS 2u
/* This many attempts in a row to find a source name every replica of a group. */
#define NOTIFY_SOURCES 13u

struct notify;

/* This describes a group's replica on this node. */
struct notify_replica {
    bool is_here;       /* It exists, has caught up once or is newborn, and is not leaving. */
    bool may_leave;     /* It is not to vote, so any map may take it away. */
    bool lacks_entries; /* It may await a snapshot, so a feed that began at it could stall. */
    bool is_behind;     /* It lags, and may come to need a snapshot. */
    bool has_leader;    /* It leads, or takes the entries of a leader. */
    bool has_backlog;   /* Some committed entry is not applied, or is known to be missing. */
    bool is_inside;     /* It has applied a part of the next entry. */
    bool awaits_commit; /* It follows, and has entries that it does not know to be committed. */
    uint64_t applied;
    uint64_t steps; /* While this rises, a long entry is no stall. */
};

struct notify_options {
    struct env *env;
    struct channels *channels;
    bool is_for_znodes; /* It then needs none of the next four. */
    struct pubsub *pubsub;
    const struct pubsub_events *events; /* Invalidations reach a client as messages do. */
    const uint64_t *event_flags;        /* `notify-keyspace-events`, read anew each time */
    const uint64_t *marks_max; /* `tracking-table-max-keys`, likewise; NULL or 0 for none */
    struct capacity capacity;
    const struct slot_table *slots;
    size_t changes_bytes_max; /* If not 0, this replaces LIMIT_CHANGES_BYTES. */
    uint64_t hash_seed;
    struct notify_replica (*look)(void *owner, uint32_t group);
    /* From now on the replica here adds its changes to `out`. NULL ends that. */
    void (*watch)(void *owner, uint32_t group, struct changes *out);
    /* Makes the replica here ask its leader what is committed. */
    void (*catch_up)(void *owner, uint32_t group);
    /* Names another node with a replica of the group, or returns 0. */
    uint32_t (*source)(void *owner, uint32_t group, uint32_t attempt);
    /* Returns false if any map may take that node's replica away. */
    bool (*is_staying)(void *owner, uint32_t group, uint32_t node);
    /* Passes an invalidation to a client of another node. Returns false if that one is gone. */
    bool (*forward)(void *owner, uint64_t client_id, struct bytes keys, size_t count);
    void *owner;
};

struct notify *notify_create(const struct notify_options *options);
/* Stops the timers and all sending, for a clean shutdown. */
void notify_stop(struct notify *n);
/* Frees memory and does nothing else. All trackers must have left. Accepts NULL. */
void notify_destroy(struct notify *n);

/*
 * Says that a client wants to listen. It may begin only if the result is true, which means that all
 * later changes will reach this node (NOTIFY-2). Otherwise ask again once notify_is_ready.
 */
MUST_CHECK bool notify_ask(struct notify *n);
bool notify_is_ready(const struct notify *n);

struct notify_reader {
    /* Returns the work done, in the steps of src/messaging/pubsub. */
    uint64_t (*changed)(struct notify_reader *reader, const struct key_change *change);
    void (*gap)(struct notify_reader *reader);
    /* Ends each turn's changes. notify_is_ready may have changed. */
    void (*flushed)(struct notify_reader *reader);
    bool is_urgent; /* Otherwise a follower leaves the last commit to the next heartbeat. */
};

/* Gives the reader all changes from when notify_is_ready. NULL ends that. */
void notify_read(struct notify *n, struct notify_reader *reader);

/* Says that the slot table has got this child. Call it before its replica here gets a state. */
void notify_group_split(struct notify *n, uint32_t child);
/* Says that is_here may have changed for the group. */
void notify_group_changed(struct notify *n, uint32_t group);
/* Ends all feeds with a gap, because logs may have been cut short. Accepts NULL. */
void notify_restart_feeds(struct notify *n);
/* Passes on the changes of this turn. Call before the peers and the clients are flushed. */
void notify_flush(struct notify *n);
/* Call this once the clients have been flushed. */
void notify_end_turn(struct notify *n);

#endif
