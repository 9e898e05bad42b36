/* The plan of a run: all the parameters that are derived from the seed before the run starts. */
#ifndef SIM_PLANS_PLAN_H
#define SIM_PLANS_PLAN_H

#include "sim/clients/blocking/waiters.h"
#include "sim/clients/cache/cache.h"
#include "sim/clients/changes/changes.h"
#include "sim/clients/dying.h"
#include "sim/clients/locks/locks.h"
#include "sim/clients/stale.h"
#include "sim/clients/subscribers.h"
#include "sim/clients/txn/transactions.h"
#include "sim/clients/users.h"
#include "sim/clients/workload.h"
#include "sim/clients/znodes/znodes.h"
#include "sim/faults/faults.h"
#include "sim/faults/splits.h"
#include "sim/plans/layout.h"
#include "sim/plans/members_stories.h"

/* Only the plans of hosts.c go beyond these two. */
#define PLAN_NODES_MAX 6u
#define PLAN_FOUNDERS_MAX 5u
#define PLAN_WEIGHT_MAX 3u
#define PLAN_CLUSTER_BYTES (SIM_NODES_MAX * SIM_ADDRESS_BYTES)

/* These seeds all have scripts, and neither large nor heavy values, which would only cost time. */
#define PLAN_SCRIPTS_SEED_MIN 1000000u
#define PLAN_SCRIPTS_SEED_MAX 1999999u

static inline bool plan_is_for_scripts(uint64_t seed)
{
    return seed >= PLAN_SCRIPTS_SEED_MIN && seed <= PLAN_SCRIPTS_SEED_MAX;
}

/* With these seeds, the plans `members` and `spread` have clients in Cluster mode. */
static inline bool plan_is_for_cluster_mode(uint64_t seed)
{
    return seed / 1000000 == 5;
}

enum plan_kind {
    PLAN_SOLE,     /* a single-node cluster */
    PLAN_CALM,     /* no faults, no elections */
    PLAN_FAILOVER, /* measures write downtime when leaders fail */
    PLAN_LEADERS,  /* a leader is killed every few seconds */
    PLAN_MIXED,
    PLAN_NETWORK,
    PLAN_PAUSES,
    PLAN_CRASHES,     /* one machine or all of them crash */
    PLAN_WIPE,        /* one machine loses its disk */
    PLAN_SNAPSHOTS,   /* replicas need snapshots, and machines die during transfers */
    PLAN_GARBAGE,     /* crashes during the log's garbage collection */
    PLAN_FULL,        /* disks fill up */
    PLAN_ROT,         /* bits flip, and an operator rebuilds the node */
    PLAN_EXPIRY,      /* many keys with a time to live, clocks that jump, leaders that die */
    PLAN_DEALS,       /* many transactions, whose participants die or are cut off */
    PLAN_GATEWAYS,    /* measures how long a dead gateway's keys stay locked */
    PLAN_WAITERS,     /* a short run for blocking pops, which no seed picks by itself */
    PLAN_LOCKS,       /* the same for named locks */
    PLAN_USERS,       /* the same for users and passwords */
    PLAN_SUBSCRIBERS, /* the same for pub/sub and key events */
    PLAN_LARGE,       /* the same for scripts that list keys, and for transactions in pieces */
    PLAN_COMBINED,    /* the same for pipelines and contended work over many groups */
    PLAN_SPANS,       /* the same for pipelined reads over several groups */
    PLAN_ORDERS,      /* the same for pipelines with order by key */
    PLAN_STALE,       /* the same for reads with bounded staleness */
    PLAN_MIXES,       /* the same for pipelines that mix scripts, writes and reads in one group */
    PLAN_COPIES,      /* the same for the stories of copies_stories.c */
    PLAN_STREAMS,     /* the same for streams, mostly with splits */
    PLAN_BACKUPS,     /* the same for backups, one of which a second run restores */
    PLAN_DELTAS,      /* the same for deltas, which a second run replays */
    PLAN_EVICTIONS,   /* the same for a cache with a limit */
    PLAN_ZNODES,      /* the same for ZooKeeper's clients */
    PLAN_CHANGES,     /* the same for readers of the change feed */
    PLAN_CLOCKS,      /* the same for clocks that are wrong by up to years */
    PLAN_MEMBERS,     /* nodes join, leave and die; no seed picks this or those below either */
    PLAN_REJOINS,     /* This and the next two are the scenarios of members_stories.h. */
    PLAN_HEIRS,
    PLAN_LEARNERS,
    PLAN_SPREAD,     /* three nodes with many groups become six and then four */
    PLAN_LEASES,     /* the stories of leases_stories.c */
    PLAN_RESTARTS,   /* measures the pauses of a rolling restart */
    PLAN_JOINS,      /* a node joins under heavy writes */
    PLAN_VOLUMES,    /* nodes with --auto-join lose their volumes, and get some back */
    PLAN_CUTS,       /* cuts follow each other while parts of the cluster hang */
    PLAN_ZONES,      /* some nodes are far, preferred or non-voting, and leaders must follow */
    PLAN_HOSTS,      /* whole hosts and zones fail, and writes must resume */
    PLAN_FIVE,       /* the same for any two nodes, with five copies */
    PLAN_RECOVERY,   /* groups lose their majority for good, and an operator recovers them */
    PLAN_BACKLOG,    /* sessions and leases beside an overloaded group */
    PLAN_SEALED,     /* encrypted nodes meet torn writes, wrong keys, `rekey` and forgeries */
    PLAN_SWITCHOVER, /* two clusters change roles again and again */
    PLAN_SPLITS,     /* stands for another kind, with splits */
    PLAN_KIND_COUNT,
};

/* These are the variations of PLAN_SPREAD. */
struct plan_spread {
    bool has_zones;
    bool has_weights;
    bool has_reweighing; /* A node restarts with another weight. */
    bool has_death;      /* One of the two nodes that go is dead. */
    bool has_skew;       /* In the end a few groups get most of the load. */
};

/* These are the variations of PLAN_SUBSCRIBERS that subscribers_stories.c tells. */
enum plan_story {
    STORY_NONE,
    STORY_SPARED,      /* Nothing happens that excuses disconnecting a subscriber. */
    STORY_LASTING_CUT, /* Amid other faults, two nodes stay apart for long. */
};

struct plan {
    enum plan_kind kind;
    unsigned nodes;    /* machines */
    unsigned founders; /* The other machines are vacant at first. */
    bool has_faults;
    bool is_shortened;    /* It has the minimums of a short plan, whatever its kind. */
    bool is_hard_start;   /* faults begin before the cluster has formed */
    bool is_clock_behind; /* that of the cluster whose backup this one gets */
    uint64_t faults_us;   /* minimum length of the fault phase */
    char cluster[PLAN_CLUSTER_BYTES];
    struct sim_network_options network;
    struct layout layout;
    struct sim_env_options env; /* shared by all nodes, except for clock skew */
    int64_t skew_ppm[SIM_NODES_MAX];
    uint32_t weights[SIM_NODES_MAX]; /* 0: the default */
    const char *zones[SIM_NODES_MAX];
    unsigned hosts[SIM_NODES_MAX]; /* from 1 on; 0: a host of its own */
    struct workload_options workload;
    struct deals_options deals;
    struct dying_clients_options dying_clients;
    struct waiters_options waiters;
    struct lock_clients_options lock_clients;
    struct cache_options cache;
    struct feed_clients_options feed;
    struct stale_options stale;
    struct znodes_options znodes;
    struct acl_clients_options acl_clients;
    struct subscribers_options subscribers; /* Any plan may set is_on. */
    enum plan_story story;
    bool has_writers; /* see clients/whole_pipelines.h */
    bool has_large;   /* see clients/large.h */
    bool has_objects; /* see clients/objects.h */
    bool has_sets;    /* The objects include sets and sorted sets. */
    bool has_streams; /* see clients/streams/streams.h and clients/fields.h */
    bool has_heavy;   /* see clients/largest_value.h */
    struct faults_options faults;
    struct admin_options admin;
    struct splitter_options splitter;
    enum scenario_kind scenario;
    struct plan_spread spread;
};

static inline bool plan_is_short(const struct plan *plan)
{
    return plan->kind >= PLAN_WAITERS;
}

static inline bool plan_has_backups(const struct plan *plan)
{
    return plan->kind == PLAN_BACKUPS || plan->kind == PLAN_DELTAS;
}

static inline bool plan_has_outages(const struct plan *plan)
{
    return plan->kind == PLAN_HOSTS || plan->kind == PLAN_FIVE;
}

static inline bool plan_has_slow_reads(const struct plan *plan)
{
    return plan->nodes > 1 && plan->env.miss_per_mille > 0 && plan->env.buffer_memory == 0 &&
           !plan_is_short(plan) && !plan->is_shortened;
}

const char *plan_name(enum plan_kind kind);
/* Makes the first `count` machines the founders. */
void plan_set_founders(struct plan *plan, unsigned count);
/* Chooses among the random faults of its kind (weights.c). */
void plan_pick_fault_weights(struct plan *plan, struct prng *p);
/* Turns a plan into one whose operator changes the members (members.c). */
void plan_pick_members(struct plan *plan, struct prng *p);
void plan_pick_members_with_faults(struct plan *plan, struct prng *p);
/* Takes the random faults and the odd timeouts out of a plan. */
void plan_calm_down(struct plan *plan);
/* Turns a plan into PLAN_COMBINED (combined.c). */
void plan_pick_combined(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_MIXES (mixes.c). */
void plan_pick_mixes(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_SPANS (spans.c). */
void plan_pick_spans(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_ORDERS (orders.c). */
void plan_pick_orders(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_STALE (stale.c). */
void plan_pick_stale(struct plan *plan, struct prng *p);
/* Adds its clients to the other plans of some seeds. It draws no number. */
void plan_add_stale_clients(struct plan *plan, uint64_t seed);
/* Turns a plan into PLAN_COPIES (copies.c). */
void plan_pick_copies(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_LARGE (large.c). */
void plan_pick_large(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_LOCKS (locks.c). */
void plan_pick_locks(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_USERS (users.c). */
void plan_pick_users(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_SUBSCRIBERS (subscribers.c). */
void plan_pick_subscribers(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_STREAMS (streams.c). */
void plan_pick_streams(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_BACKUPS (backups.c). */
void plan_pick_backups(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_DELTAS (deltas.c). */
void plan_pick_deltas(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_EVICTIONS (evictions.c). */
void plan_pick_evictions(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_ZNODES (znodes.c). */
void plan_pick_znodes(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_CHANGES (changes.c). */
void plan_pick_changes(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_CLOCKS (clocks.c). */
void plan_pick_clocks(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_RECOVERY (recovery.c). */
void plan_pick_recovery(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_VOLUMES (volumes.c). */
void plan_pick_volumes(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_SEALED (sealed.c). */
void plan_pick_sealed(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_SWITCHOVER (switchover.c). */
void plan_pick_switchover(struct plan *plan, struct prng *p);
/* Turns a plan into PLAN_ZONES (zones.c). */
void plan_pick_zones(struct plan *plan, uint64_t seed, struct prng *p);
/* Turns a plan into PLAN_BACKLOG (backlog.c). */
void plan_pick_backlog(struct plan *plan, uint64_t seed, struct prng *p);
/* Is the part of plan_pick_members for PLAN_HOSTS and PLAN_FIVE (hosts.c). */
void plan_pick_hosts(struct plan *plan, struct prng *p);
/* Gives the other plans of some seeds five copies or shared hosts. It draws no number. */
void plan_add_variant(struct plan *plan, uint64_t seed);
/* Returns true if the plan has older builds, and they may be of this level. */
bool plan_takes_release(const struct plan *plan, unsigned level);
void plan_pick_release(struct plan *plan, const struct world *w);
/* Adds a cache, and takes out the clients that cannot work beside one. */
void plan_give_cache(struct plan *plan);
/* Adds a few clients of the tree (znodes.c). */
void plan_give_znodes(struct plan *plan, struct prng *p);
/* Makes the nodes' other work cheap, for plans that carry all data many times (backups.c). */
void plan_pick_cheap_nodes(struct plan *plan, struct prng *p);
/* Suits a plan to a node on its own, which has no links to lose (backups.c). */
void plan_keep_faults_of_machine(struct plan *plan);
/* Adds a cache to the other plans of some seeds. It draws no number. */
void plan_add_cache(struct plan *plan, uint64_t seed);
/* Makes the plan of the cluster that takes over from one that has run for old_us. */
void plan_init_restore(struct plan *plan, const struct plan *old, uint64_t old_us, struct prng *p);
/* Adds lock clients to the plans of some seeds. It draws no number, so the other runs stay the
 * same. */
void plan_add_lock_clients(struct plan *plan, uint64_t seed, bool is_forced);
/* Lets apply lag in some runs of PLAN_LOCKS and PLAN_ZNODES. It draws no number. */
void plan_add_lag(struct plan *plan, uint64_t seed);
/* Returns the kind of plan that PLAN_SPLITS stands for with this seed (splits.c). */
enum plan_kind plan_base_of_splits(uint64_t seed);
/* Adds splits to the plans of some seeds. Call it last, so that the other runs stay the same. */
void plan_add_splits(struct plan *plan, uint64_t seed, struct prng *p, bool is_forced);
/* `forced` overrides the kind that the seed picks, unless it is PLAN_KIND_COUNT. */
void plan_init(struct plan *plan, uint64_t seed, struct prng *p, enum plan_kind forced);

#endif
