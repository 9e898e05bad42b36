/* The plan of a run: all the parameters that are derived from the seed before the run starts. */
#ifndef SIM_PLANS_PLAN_H
#define SIM_PLANS_PLAN_H

#include "sim/clients/blocking/waiters.h"
#include "sim/clients/cache/cache.h"
#include "sim/clients/changes/changes.h"
#include "sim/clients/dying.h"
#include "sim/clients/locks/locks.h"
#include "sim/clients/search/droppers.h"
#include "sim/clients/search/searchers.h"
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
#include "sim/swarm/rows.h"

/* Only the plans of hosts.c go beyond these two. */
#define PLAN_NODES_MAX 6u
#define PLAN_FOUNDERS_MAX 5u
#define PLAN_WEIGHT_MAX 3u
#define PLAN_CLUSTER_BYTES (SIM_NODES_MAX * SIM_ADDRESS_BYTES)
#define PLAN_SLOW_WRITE_PER_MILLE 50u

enum plan_kind {
#define PLAN(constant, ...) PLAN_##constant,
#include "sim/plans/plans.def"
#undef PLAN
    PLAN_KIND_COUNT
};

/* A recipe determines a run. */
struct recipe {
    uint64_t seed;
    enum plan_kind plan;
    enum layout_kind layout; /* for the row `distance` */
    uint64_t older_level;    /* for the row `upgrade` */
    uint64_t rows;
    bool is_traced;
};

/* These values leave all choices to the seed. */
#define RECIPE_ANY(seed)                                                                           \
    ((struct recipe){seed, PLAN_KIND_COUNT, LAYOUT_DISTANT, LEVEL_NEWEST, 0, false})

/* These are the variations of PLAN_SPREAD. */
struct plan_spread {
    bool has_zones;
    bool has_weights;
    bool has_reweighing; /* A node restarts with another weight. */
    bool has_death;      /* One of the two nodes that go is dead. */
    bool has_skew;       /* In the end a few groups get most of the load. */
};

struct plan {
    uint64_t rows;
    uint64_t story; /* A plan with several stories tells them in turn, seed by seed. */
    enum plan_kind kind;
    unsigned nodes;    /* machines */
    unsigned founders; /* The other machines are vacant at first. */
    bool has_faults;
    bool is_upgraded_early; /* Older builds go amid the faults, not after them. */
    bool is_hard_start;     /* faults begin before the cluster has formed */
    bool is_clock_behind;   /* that of the cluster whose backup this one gets */
    uint64_t faults_us;     /* minimum length of the fault phase */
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
    struct subscribers_options subscribers;
    struct searchers_options searchers;
    struct droppers_options droppers;
    bool has_writers; /* see clients/whole_pipelines.h */
    bool has_deploys; /* see clients/deploys.h */
    bool has_sets;    /* The objects include sets and sorted sets. */
    bool has_fields;  /* see clients/fields.h */
    bool has_streams; /* see clients/streams/streams.h */
    bool has_heavy;   /* see clients/largest_value.h */
    struct faults_options faults;
    struct admin_options admin;
    struct splitter_options splitter;
    enum scenario_kind scenario;
    struct plan_spread spread;
};

/* Returns whether any of these rows is on. */
static inline bool plan_has(const struct plan *plan, uint64_t rows)
{
    return (plan->rows & rows) != 0;
}

static inline bool plan_has_backups(const struct plan *plan)
{
    return plan_has(plan, WITH(BACKUPS) | WITH(DELTAS));
}

static inline bool plan_has_outages(const struct plan *plan)
{
    return plan->kind == PLAN_HOSTS || plan->kind == PLAN_FIVE;
}

const char *plan_name(enum plan_kind kind);
/* Returns why no run can meet these demands, or NULL. */
const char *plan_objection(const struct recipe *demands);
/* Lets the seed choose what the demands leave open, except for the rows `without`. */
struct recipe plan_choose(const struct recipe *demands, uint64_t without);
void plan_init(struct plan *plan, const struct recipe *recipe, struct world *world);
/* Makes the plan of the cluster that takes over from one that has run for old_us. */
void plan_init_restore(struct plan *plan, const struct plan *old, uint64_t old_us, struct prng *p);

/* ---- for those who shape a plan -------------------------------------------------------------- */

typedef void plan_pick_fn(struct plan *plan, struct prng *p);
plan_pick_fn plan_pick_swarm, plan_pick_sole, plan_pick_calm, plan_pick_gentle, plan_pick_timed,
    plan_pick_sessions, plan_pick_subscribers, plan_pick_copies, plan_pick_scenario,
    plan_pick_spread, plan_pick_restarts, plan_pick_joins, plan_pick_cuts, plan_pick_zones,
    plan_pick_backlog, plan_pick_hosts, plan_pick_volumes, plan_pick_recovery, plan_pick_sealed,
    plan_pick_switchover;

struct fault_weight {
    enum sim_fault fault;
    unsigned weight;
    unsigned per_mille;
};

/* Kinds are left out at random, so that rare combinations of the others get their turn. */
/* clang-format off */
#define ALWAYS(fault, weight) {SIM_FAULT_##fault, weight, 1000}
#define OFTEN(fault, weight) {SIM_FAULT_##fault, weight, 700}
/* clang-format on */
#define PLAN_FAULTS(plan, p, ...)                                                                  \
    plan_add_faults(plan, p, (struct fault_weight[]){__VA_ARGS__, {0}})
void plan_add_faults(struct plan *plan, struct prng *p, const struct fault_weight *weights);

/* A text has one character for each machine. Those after the founders are vacant at first. */
struct shape {
    unsigned founders;
    const char *hosts; /* 0: a host of its own */
    const char *zones;
};

void plan_take_shape(struct plan *plan, const struct shape *shape);
/* Makes the first `count` machines the founders. */
void plan_set_founders(struct plan *plan, unsigned count);
/* Returns how many rows of clients are on, but at least 1. */
unsigned plan_crowd(const struct plan *plan);
/* Adds an operator who may change the members, and machines for that. */
void plan_add_operator(struct plan *plan, struct prng *p);
/* Picks what happens beside searches: flushes, evictions, or drops and users. */
void plan_add_search(struct plan *plan, struct prng *p);
/* Adds an operator too, and the few clients that work beside a story. */
void plan_prepare_story(struct plan *plan, struct prng *p);
/* Takes the random faults and the odd timeouts out of a plan. */
void plan_calm_down(struct plan *plan);
/* Does that too, and lets only a node that is being removed give errors. */
void plan_be_gentle(struct plan *plan);
/* Suits a plan to a node on its own, which has no links to lose. */
void plan_keep_faults_of_machine(struct plan *plan);

#endif
