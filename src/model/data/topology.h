/*
 * A topology is what one node tells clients in Cluster mode: which node is the "master" of which
 * slots. It is advice, because any node runs any command. All nodes derive it from the same facts
 * by the same rules, so they agree except while news travels.
 *
 * A group's master is its leader, or a stand-in if clients cannot use the leader (SLOTS-1). Each
 * node also has a home slot, which it keeps whatever it leads (SLOTS-2).
 *
 * The leader of an only group would get all clients, so its slots are spread instead: each replica
 * is the master of an equal run of bands, whoever leads (SLOTS-7).
 */
#ifndef DATA_TOPOLOGY_H
#define DATA_TOPOLOGY_H

#include "base/config/address.h"
#include "base/redis_id.h"
#include "base/status.h"
#include "base/units.h"
#include "model/data/master_scans.h"
#include "model/data/slot_set.h"
#include "model/data/slot_table.h"

/* Clients are redirected only to a node that has been the first choice for this long. */
#define TOPOLOGY_SETTLED_US ((uint64_t)2 * SECOND_US)
/* A former master announces key events for this long, as the new one may be ahead of it. */
#define TOPOLOGY_OVERLAP_US ((uint64_t)500 * MS_US)
/* Clients are expected to have a new map so long after a change. */
#define TOPOLOGY_FORMER_US ((uint64_t)600 * SECOND_US)

struct topology_node {
    /* Set by the owner: */
    bool has_port;  /* Otherwise the rest is void. */
    bool is_listed; /* It has the port, and serves clients. */
    bool is_leaving;
    struct redis_id id;
    char address[ADDRESS_BYTES];
    /* This never falls, and no other node has the same one unless it is 0 (SLOTS-8). */
    uint64_t epoch;
    /* private */
    bool has_parts;
    bool has_told_ours; /* It has told this process at which epoch it shows this node. */
};

/* These slots have one master: a group, or a band while the slots are spread. */
struct topology_part {
    uint32_t master;      /* Invariant: a listed node, or 0 if the last update had no such part. */
    bool is_first_choice; /* The master is the leader, or the band's own replica. */
    uint64_t since_us;    /* when either last changed */
    bool lacks_leader;    /* This node knows of none. */
};

/* Each home slot may cut a group's range into three. */
#define TOPOLOGY_RANGES_MAX (LIMIT_GROUPS + 2 * LIMIT_NODES)

struct topology_ranges {
    uint32_t count;
    struct topology_range {
        uint16_t first;
        uint16_t last;
        uint16_t master;
    } items[TOPOLOGY_RANGES_MAX];
};

struct topology {
    /* The owner sets these once, in a zeroed topology: */
    const struct slot_table *slots;
    uint32_t self;
    uint32_t start_number;
    bool has_restarted;
    uint32_t founder_count;             /* 0 if this node has joined */
    void (*update)(struct topology *t); /* Brings it up to date at once. */
    void *owner;
    /* An update sets these, calls topology_place for each group in order, and topology_finish. */
    uint64_t now_us;  /* It rises with each update. */
    uint64_t time_ms; /* cluster time */
    uint64_t woke_us; /* when the node last came back from a hang, or 0 */
    uint64_t news_us; /* Other nodes may hear of a change so much later. It prolongs two waits. */
    bool has_homes;   /* Otherwise the nodes have the spare slots of older builds. */
    bool is_spread;   /* only with one group */
    const char *why_down; /* NULL unless clients should ask another node */
    uint32_t node_count;
    struct topology_node nodes[LIMIT_NODES + 1]; /* Invariant: [self] is listed, [0] is not. */
    /* The results: */
    struct topology_part groups[LIMIT_GROUPS + 1];
    struct topology_part bands[BAND_COUNT];
    struct slot_set own;       /* the slots of which this node is the master */
    struct slot_set announced; /* those, and the ones that it has just lost */
    struct slot_set counted;   /* its groups, regardless of home slots */
    struct slot_set departed;  /* These have left `own` or `announced`. The owner empties it. */
    bool has_departed;
    uint64_t epoch;      /* the highest of any node */
    uint64_t changed_us; /* when any slot last changed its master */
    uint64_t down_us;    /* when it last had a `why_down`, or 0 */
    struct topology_slot {
        uint32_t master;
        uint64_t changed_us;
        uint64_t lost_us; /* when this node last ceased to be the master, or 0 */
    } by_slot[SLOT_COUNT];
    struct master_scan scans[MASTER_SCANS];
    /* private */
    struct topology_ranges ranges;
    uint64_t overlap_end_us; /* when `announced` next shrinks, or 0 */
    uint64_t settled_us;     /* when the changes of its start end; 0 before it is ready */
};

/* Chooses a group's master. `leader` is 0 if none is known. */
void topology_place(struct topology *t,
                    uint32_t group,
                    uint32_t leader,
                    const uint32_t *replicas,
                    uint32_t replica_count);
void topology_finish(struct topology *t);

static inline const struct topology_part *topology_part_of(const struct topology *t, uint32_t slot)
{
    return t->is_spread ? &t->bands[slot / BAND_SLOTS] : &t->groups[t->slots->owners[slot]];
}
/* While the slots are spread, this returns a bit for each band of which this node is the master. */
uint64_t topology_own_bands(const struct topology *t);

/* Gets all slots in order, in as few ranges as possible. Call it right after an update. */
void topology_ranges(const struct topology *t, struct topology_ranges *out);
/* Returns the other node that clients should use for the slot, or 0 if this one will do. */
uint32_t topology_redirect(const struct topology *t, uint16_t slot);

/* Returns true if this node has kept the slot from an absence, so that another may have it too. */
bool topology_is_disputed(const struct topology *t, uint16_t slot);

/* Returns true if clients may still take this node for the slot's master (SLOTS-9). */
bool topology_is_former(const struct topology *t, uint16_t slot);

/* Adopts the epoch at which another node shows `node`. Returns false if it cannot be that one's. */
MUST_CHECK bool topology_merge_epoch(struct topology *t, uint32_t node, uint64_t epoch);
/* Does the same for this node's own epoch, but never settles on one from before its start. */
MUST_CHECK bool topology_merge_own_epoch(struct topology *t, uint32_t sender, uint64_t epoch);

#endif
