/*
 * A topology is what one node tells clients in Cluster mode: which node is the "master" of which
 * slots. It is advice, because any node runs any command. All nodes derive it from the same facts
 * by the same rules, so they agree except while news travels.
 *
 * A group's master is its leader, or a stand-in if clients cannot use the leader (SLOTS-1). A node
 * that is the master of no group is shown with one spare slot, so that clients know it (SLOTS-2).
 *
 * The leader of an only group would get all clients, so its slots are spread instead: each replica
 * is the master of an equal run of bands, whoever leads (SLOTS-7).
 */
#ifndef DATA_TOPOLOGY_H
#define DATA_TOPOLOGY_H

#include "base/redis_id.h"
#include "base/units.h"
#include "config/address.h"
#include "data/slot_set.h"
#include "data/slot_table.h"

/* Clients are redirected only to a node that has been the first choice for this long. */
#define TOPOLOGY_SETTLED_US ((uint64_t)2 * SECOND_US)
/* A former master announces key events for this long, as the new one may be ahead of it. */
#define TOPOLOGY_OVERLAP_US ((uint64_t)500 * MS_US)
/* The slots of a SCAN are kept for at least this long after its last step. */
#define TOPOLOGY_SCAN_KEPT_US ((uint64_t)3600 * SECOND_US)
/* SCANs over so many different sets of slots can be under way. Further ones cover all slots. */
#define TOPOLOGY_SCANS 31u
/* So many consecutive starts of a node use different tags. */
#define TOPOLOGY_SCAN_STARTS 4u
#define TOPOLOGY_SCAN_TAG_MAX (TOPOLOGY_SCANS * TOPOLOGY_SCAN_STARTS)

struct topology_node {
    /* Set by the owner: */
    bool is_listed; /* It serves clients, and has the port. Otherwise the rest is void. */
    bool is_leaving;
    struct redis_id id;
    char address[ADDRESS_BYTES];
    /* private */
    bool has_spare;
};

/* These slots have one master: a group, or a band while the slots are spread. */
struct topology_part {
    uint32_t master;      /* Invariant: a listed node, or 0 if the last update had no such part. */
    bool is_first_choice; /* The master is the leader, or the band's own replica. */
    uint64_t since_us;    /* when either last changed */
    uint64_t announced_until_us; /* See TOPOLOGY_OVERLAP_US. */
};

struct topology_scan {
    struct slot_set slots;
    uint64_t kept_until_us; /* 0 if it was never used */
};

struct topology {
    /* The owner sets these once, in a zeroed topology: */
    const struct slot_table *slots;
    uint32_t self;
    uint32_t start_number;
    void (*update)(struct topology *t); /* Brings it up to date at once. */
    void *owner;
    /* An update sets these, calls topology_place for each group in order, and topology_finish. */
    uint64_t now_us;
    uint64_t news_us; /* Other nodes may hear of a change so much later. It prolongs two waits. */
    uint32_t epoch;
    bool is_spread;       /* only with one group */
    const char *why_down; /* NULL unless clients should ask another node */
    uint32_t node_count;
    struct topology_node nodes[LIMIT_NODES + 1]; /* Invariant: [self] is listed, [0] is not. */
    /* The results: */
    struct topology_part groups[LIMIT_GROUPS + 1];
    struct topology_part bands[BAND_COUNT];
    struct slot_set own;       /* the parts of which this node is the master */
    struct slot_set announced; /* those, and the ones that it has just lost */
    /* private */
    struct topology_scan scans[TOPOLOGY_SCANS];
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

/* Each spare slot may cut a group's range into three. */
#define TOPOLOGY_RANGES_MAX (LIMIT_GROUPS + 2 * LIMIT_NODES)

struct topology_ranges {
    uint32_t count;
    struct topology_range {
        uint16_t first;
        uint16_t last;
        uint16_t master;
    } items[TOPOLOGY_RANGES_MAX];
};

/* Gets all slots in order, in as few ranges as possible. Call it right after an update. */
void topology_ranges(const struct topology *t, struct topology_ranges *out);
/* Returns the other node that clients should use for the slot, or 0 if this one will do. */
uint32_t topology_redirect(const struct topology *t, uint16_t slot);

/* Remembers this node's slots for a SCAN that begins (SLOTS-4). Returns their tag, or 0. */
uint8_t topology_scan_begin(struct topology *t);
/* Returns the slots of a tag, or NULL if it is unknown, so that the SCAN must cover all. */
const struct slot_set *topology_scan_slots(struct topology *t, uint8_t tag);

#endif
