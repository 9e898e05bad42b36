#include "sim/plans/plan.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/limits.h"
#include "cluster/identity/bootstrap.h"
#include "sim/machine/small.h"

#define SOLE_FAULTS_US (20 * SECOND_US)
/* A read that finds no free reader tries again in each turn, so turns must take some time. */
#define SMALL_SOLE_TURN_US 100u
#define SLOW_WRITE_PER_MILLE 50
#define LARGE_PER_MILLE 120
#define HEAVY_PER_MILLE 80 /* share of the eligible runs */
#define LARGE_DISK_BYTES (1024u * MIB)
#define LARGE_SNAPSHOT_RATE (8u * MIB)
#define PAGES_PER_MILLE 560 /* share of the runs with transactions */
#define PAGES_SNAPSHOT_RATE (512u * KIB)
#define PAGES_LISTS_MAX 6u
/* Planted defects rely on rare schedules of forced plans below this seed, so those have no sets. */
#define SETS_FORCED_SEED_MIN 1000u
/* For the same reason, forced plans below this seed have no scripts. */
#define SCRIPTS_FORCED_SEED_MIN 2000u
#define SCRIPTS_PER_MILLE 480 /* share of the runs with transactions */
#define SCRIPTS_TXN_CLIENTS_MIN 4u
/* Nor do forced plans below this seed have waiters, unless they are for them. */
#define WAITERS_FORCED_SEED_MIN 3000u
/* From this seed up to those for scripts, every run has rows that are not cached. */
#define COLD_SEED_MIN 900000u
/* With these seeds, the nodes of any plan are encrypted. */
#define ENCRYPTED_SEED_MIN 6000000u
#define ENCRYPTED_SEED_MAX 6999999u
#define WAITERS_FAULTS_US (15 * SECOND_US)
/* Good clocks differ by at most the supported half second; bad ones differ by far more. */
#define CLOCK_OFFSET_MS_GOOD 250u
#define CLOCK_OFFSET_MS_MAX 2000u
#define FAULTS_US (60 * SECOND_US)
/* The disk reserve holds at least this many log segments, as it does in a full-size node. */
#define RESERVE_SEGMENTS 8u

const char *plan_name(enum plan_kind kind)
{
    static const char *const names[PLAN_KIND_COUNT] = {
        "sole",     "calm",       "failover",  "leaders", "mixed",   "network",     "pauses",
        "crashes",  "wipe",       "snapshots", "garbage", "full",    "rot",         "expiry",
        "deals",    "gateways",   "waiters",   "locks",   "users",   "subscribers", "large",
        "combined", "spans",      "orders",    "stale",   "mixes",   "copies",      "streams",
        "backups",  "deltas",     "evictions", "znodes",  "changes", "clocks",      "members",
        "rejoins",  "heirs",      "learners",  "spread",  "leases",  "restarts",    "joins",
        "volumes",  "cuts",       "zones",     "hosts",   "five",    "recovery",    "backlog",
        "sealed",   "switchover", "splits",
    };
    ensure(kind < PLAN_KIND_COUNT);
    return names[kind];
}

/* Each random number is drawn in its own statement, so the compiler cannot change their order. */

static enum plan_kind pick_kind(struct prng *p)
{
    static const unsigned per_cent[] = {7, 4, 6, 6, 11, 9, 3, 8, 5, 6, 6, 9, 7, 5, 4, 4};
    static const enum plan_kind kinds[] = {
        PLAN_SOLE,
        PLAN_CALM,
        PLAN_FAILOVER,
        PLAN_LEADERS,
        PLAN_MIXED,
        PLAN_DEALS,
        PLAN_GATEWAYS,
        PLAN_NETWORK,
        PLAN_PAUSES,
        PLAN_CRASHES,
        PLAN_WIPE,
        PLAN_SNAPSHOTS,
        PLAN_GARBAGE,
        PLAN_FULL,
        PLAN_ROT,
        PLAN_EXPIRY,
    };
    unsigned at = (unsigned)prng_below(p, 100);
    unsigned kind = 0;
    while (at >= per_cent[kind]) {
        at -= per_cent[kind];
        kind++;
    }
    return kinds[kind];
}

/* Picks one of the two default group counts, or a count in between. */
static uint32_t pick_groups(struct prng *p)
{
    uint64_t x = prng_below(p, 100);
    if (x < 45) {
        return 1;
    }
    return x < 90 ? (uint32_t)prng_between(p, 2, 8) : BOOTSTRAP_GROUPS;
}

/* Returns whether the plan measures recovery times on a quiet network. */
static bool is_timed(const struct plan *plan)
{
    return plan->kind == PLAN_FAILOVER || plan->kind == PLAN_GATEWAYS;
}

static bool is_for_deals(const struct plan *plan)
{
    return plan->kind == PLAN_DEALS || plan->kind == PLAN_GATEWAYS;
}

static void pick_network(struct plan *plan, struct prng *p)
{
    struct sim_network_options *o = &plan->network;
    o->latency_us_max = prng_between(p, 100, 5000);
    o->connect_timeout_us_max = prng_between(p, 500, 5000) * MS_US;
    o->window_bytes = prng_between(p, 64, 1024) * KIB;
    o->short_write_per_mille = (unsigned)prng_below(p, 300);
    bool is_quiet = plan->kind == PLAN_CALM || is_timed(plan);
    o->slow_write_per_mille = is_quiet ? 0 : SLOW_WRITE_PER_MILLE;
    o->tiny_chunk_per_mille = (unsigned)prng_below(p, 200);
}

/* All sizes are small, so that events that are rare in a large store happen all the time. */
static void pick_state(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool is_tiny = plan->kind == PLAN_SNAPSHOTS || plan->kind == PLAN_GARBAGE;
    bool is_short = plan->kind == PLAN_GARBAGE;
    o->log_segment_bytes = prng_between(p, 8, is_short ? 10 : is_tiny ? 16 : 64) * KIB;
    o->log_segments = (uint32_t)prng_between(p, is_short ? 1 : 2, is_short ? 2 : 4);
    o->store_write_back_rows = prng_between(p, 1, 32);
    o->store_write_back_bytes = prng_between(p, 2, 64) * KIB;
    o->cache_memory = prng_between(p, 1, 256) * KIB;
    o->trailing_bytes = prng_between(p, 1, is_tiny ? 4 : 48) * KIB;
    o->payload_bytes = prng_between(p, 0, 3) * o->trailing_bytes / 2; /* 0: the node's default */
    o->snapshot_rate = prng_between(p, 30, 3000) * KIB;
    o->snapshot_chunk_bytes = prng_between(p, 1, is_tiny ? 4 : 24) * KIB;
    o->disk_bytes = prng_between(p, 24, 64) * MIB;
    o->disk_reserve = prng_between(p, 256, 512) * KIB;
    uint64_t least = RESERVE_SEGMENTS * o->log_segment_bytes;
    o->disk_reserve = MAX(o->disk_reserve, least);
    bool is_cold = prng_chance(p, 500);
    unsigned miss_per_mille = (unsigned)prng_between(p, 5, 300);
    o->miss_per_mille = is_cold ? miss_per_mille : 0;
}

static void pick_env(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool is_sole = plan->kind == PLAN_SOLE;
    pick_state(plan, p);
    bool is_tight = prng_chance(p, is_sole ? 300 : 100);
    uint64_t tight = prng_between(p, 80, 320) * KIB;
    /* In timed plans, requests that wait for a leader must not make the node pause its clients. */
    bool may_be_tight = plan->has_faults && !is_timed(plan);
    o->buffer_memory = is_tight && may_be_tight ? tight : 0;
    o->job_delay_us_max = prng_between(p, 100, 5000);
    o->down_us_max = prng_between(p, 50, 1500) * MS_US;
    o->deliveries_max = (uint32_t)prng_between(p, 1, 32);
    o->spread_after_ms = (uint32_t)(2 * o->down_us_max / MS_US); /* Some restarts take longer. */
    unsigned start_crash_per_mille = (unsigned)prng_below(p, is_sole ? 400 : 200);
    bool has_start_crashes = plan->has_faults && plan->kind != PLAN_FAILOVER;
    o->start_crash_per_mille = has_start_crashes ? start_crash_per_mille : 0;
    o->wall_offset_ms = (int64_t)prng_below(p, 7200001) - 3600000;
    for (unsigned i = 0; i < PLAN_FOUNDERS_MAX; i++) {
        plan->skew_ppm[i] = (int64_t)prng_below(p, 401) - 200;
    }
}

void plan_set_founders(struct plan *plan, unsigned count)
{
    plan->founders = count;
    size_t at = 0;
    for (unsigned i = 0; i < count; i++) {
        int size = snprintf(plan->cluster + at,
                            sizeof plan->cluster - at,
                            "%sn%u:17379",
                            i > 0 ? "," : "",
                            i + 1);
        ensure(size > 0);
        at += (size_t)size;
        ensure(at < sizeof plan->cluster);
    }
    plan->env.cluster = count > 1 ? plan->cluster : NULL;
}

static void pick_cluster(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool is_large = prng_chance(p, plan->kind == PLAN_GARBAGE ? 600 : 150);
    uint32_t groups = pick_groups(p);
    /* Each group keeps entries for its followers, so with many groups few need a snapshot. */
    o->groups = plan->kind == PLAN_SNAPSHOTS ? 1 + groups % 2 : groups;
    o->groups += is_for_deals(plan) && groups == 1 ? 1 : 0;
    bool has_election_timeout = prng_chance(p, 500);
    uint32_t election_timeout_ms = (uint32_t)prng_between(p, 200, 1500);
    bool has_request_timeout = prng_chance(p, 500);
    uint32_t request_timeout_ms = (uint32_t)prng_between(p, 500, 5000);
    if (plan->kind == PLAN_SOLE) {
        plan->nodes = plan->founders = 1;
        return;
    }
    plan->nodes = is_large ? 5 : 3;
    bool has_defaults = is_timed(plan) || plan->kind == PLAN_CALM;
    o->election_timeout_ms = has_election_timeout && !has_defaults ? election_timeout_ms : 0;
    o->request_timeout_ms = has_request_timeout && !has_defaults ? request_timeout_ms : 0;
    plan_set_founders(plan, plan->nodes);
}

static void pick_workload(struct plan *plan, struct prng *p)
{
    struct workload_options *o = &plan->workload;
    bool is_sole = plan->kind == PLAN_SOLE;
    o->clients = (unsigned)prng_between(p, is_sole ? 1 : 3, is_sole ? 8 : 10);
    o->keys = (unsigned)prng_between(p, is_sole ? 7 : 12, is_sole ? 20 : 32);
    o->expiring_keys = (unsigned)prng_between(p, 1, 4);
    unsigned most = HISTORY_KEYS_MAX - o->keys;
    unsigned many = (unsigned)prng_between(p, 6, 16);
    if (plan->kind == PLAN_EXPIRY) {
        o->expiring_keys = MIN(many, most);
        o->brief_per_mille = 600;
    }
    o->wall_start_ms = SIM_WALL_START_MS + (uint64_t)plan->env.wall_offset_ms;
    o->pipeline_max = (unsigned)prng_between(p, 1, is_sole ? 16 : 10);
    o->timeout_us = prng_between(p, 1, 6) * SECOND_US;
    o->is_pinned = prng_chance(p, 300);
    o->has_order = true;
    o->has_tight_memory = plan->env.buffer_memory > 0;
    o->is_calm = plan->kind == PLAN_CALM;
    uint64_t commands = is_sole ? prng_between(p, 1500, 4000) : prng_between(p, 4000, 7000);
    uint64_t batches = commands * 2 / (1 + o->pipeline_max);
    o->think_us_max = plan->faults_us * 2 * o->clients / batches;
}

/* This and the following choices are drawn last, so that they do not shift a seed's other ones. */
static void pick_pipeliners(struct plan *plan, struct prng *p)
{
    bool is_always = plan->kind == PLAN_LEADERS || plan->kind == PLAN_CALM;
    bool has_some = prng_chance(p, 150);
    unsigned count = (unsigned)prng_between(p, 1, 3);
    plan->workload.pipeliners = is_always || has_some ? count : 0;
}

/* Chooses the transaction clients. */
static void pick_deals(struct plan *plan, struct prng *p, bool is_needed)
{
    struct deals_options *o = &plan->deals;
    bool is_always = is_for_deals(plan);
    bool has_some = (prng_chance(p, 850) || is_needed) && plan->kind != PLAN_FAILOVER;
    bool is_storm = prng_chance(p, 300);
    unsigned many = (unsigned)prng_between(p, 4, DEALS_CLIENTS_MAX - 1);
    unsigned few = (unsigned)prng_between(p, 1, 3);
    o->lists = (unsigned)prng_between(p, is_storm ? 2 : 4, is_storm ? 3 : DEALS_LISTS_MAX);
    o->accounts = (unsigned)prng_between(p, 2, DEALS_ACCOUNTS_MAX);
    o->groups = plan->env.groups;
    o->clients = is_always ? many : has_some ? few : 0;
    uint64_t deals = prng_between(p, 1000, 4000) * (is_storm ? 2 : 1);
    o->think_us_max = plan->faults_us * 2 * o->clients / (is_always ? deals : deals / 3);
    unsigned hits_per_mille = (unsigned)prng_between(p, 5, 60);
    if (plan->kind == PLAN_DEALS) {
        plan->faults.deal_per_mille = hits_per_mille;
    }
    if (is_always) {
        plan->workload.clients = 2;
        plan->workload.think_us_max *= 2;
        plan->workload.pipeliners = 0;
    }
}

/* Chooses whether restarts switch nodes between an older and the newest build. */
static void pick_builds(struct plan *plan, struct prng *p)
{
    bool has_older = prng_chance(p, 300) && plan->has_faults && !is_timed(plan);
    unsigned per_mille = (unsigned)prng_between(p, 300, 950);
    plan->env.older_build_per_mille = has_older ? per_mille : 0;
}

/*
 * Dying clients are disabled if a full disk or a clock jump can get a write refused immediately.
 * The writes that took effect would then not show how far the pipeline got.
 */
static void pick_dying_clients(struct plan *plan, struct prng *p)
{
    bool is_wanted = prng_chance(p, 800);
    bool is_refused =
        plan->workload.has_full_disks || plan->faults.weight[SIM_FAULT_CLOCK_JUMP] > 0;
    plan->dying_clients.is_on = is_wanted && !is_refused;
    plan->dying_clients.groups = plan->env.groups;
    plan->dying_clients.request_timeout_ms = plan->env.request_timeout_ms;
}

/* Large values need disks and buffers with room for several of them. */
static void pick_large(struct plan *plan, uint64_t seed, struct prng *p)
{
    bool is_wanted = prng_chance(p, LARGE_PER_MILLE);
    plan->has_large =
        is_wanted && plan->kind != PLAN_SOLE && !is_timed(plan) && plan->env.buffer_memory == 0;
    bool has_time_outs = plan->env.election_timeout_ms > 0 || plan->env.request_timeout_ms > 0;
    bool has_heavy = prng_chance(p, HEAVY_PER_MILLE);
    plan->has_heavy = has_heavy && plan->nodes > 1 && plan->env.groups > 1 && !has_time_outs &&
                      plan->env.buffer_memory == 0 && plan->kind != PLAN_FULL &&
                      !sim_has_small_nodes(seed);
    plan->env.has_large_values = plan->has_large;
    if (plan->has_large || plan->has_heavy) {
        plan->env.disk_bytes += LARGE_DISK_BYTES;
        plan->env.snapshot_rate += LARGE_SNAPSHOT_RATE;
    }
}

/* Objects with pages take the place of some other work, so that these runs cost no more. */
static void pick_pages(struct plan *plan, struct prng *p)
{
    struct deals_options *deals = &plan->deals;
    bool is_late = plan->env.older_build_per_mille > 0; /* The level may rise only at the end. */
    if (!prng_chance(p, is_late ? PAGES_PER_MILLE / 2 : PAGES_PER_MILLE) || deals->clients == 0) {
        return;
    }
    plan->has_objects = true;
    plan->env.has_small_steps = prng_chance(p, 800);
    plan->env.snapshot_rate += PAGES_SNAPSHOT_RATE;
    plan->workload.think_us_max += plan->workload.think_us_max / 2;
    deals->has_real_lists = true;
    deals->lists = MIN(deals->lists, PAGES_LISTS_MAX);
    deals->think_us_max *= 2;
}

/* Three types then share the appends, so a few transaction clients take over some work of the other
 * clients. */
static void add_sets(struct plan *plan)
{
    plan->has_sets = plan->deals.has_sets = true;
    if (!is_for_deals(plan)) {
        plan->deals.think_us_max = plan->deals.think_us_max * 5 / 8;
        plan->workload.think_us_max += plan->workload.think_us_max / 8;
    }
}

/*
 * Scripts take the place of other deals. The same work is spread over more transaction clients,
 * because scripts only get in each other's way if they come from several clients.
 */
static void add_scripts(struct plan *plan, struct prng *p)
{
    struct deals_options *deals = &plan->deals;
    unsigned clients = MAX(deals->clients, SCRIPTS_TXN_CLIENTS_MIN);
    plan->workload.has_scripts = true;
    plan->workload.think_us_max += is_for_deals(plan) ? 0 : plan->workload.think_us_max / 5;
    deals->think_us_max = deals->think_us_max * clients / deals->clients;
    deals->think_us_max += deals->think_us_max / 3;
    plan->faults.cut_pause_per_mille = 500;
    deals->has_auditor = plan->nodes > 1;
    deals->clients = clients + (deals->has_auditor ? 1 : 0);
    if (!plan->has_objects) {
        plan->env.has_small_steps = prng_chance(p, 500);
    }
}

static void pick_scripts(struct plan *plan, struct prng *p, bool is_needed)
{
    bool is_late = plan->env.older_build_per_mille > 0; /* The level may rise only at the end. */
    bool is_wanted = prng_chance(p, is_late ? SCRIPTS_PER_MILLE / 2 : SCRIPTS_PER_MILLE);
    if ((is_wanted || is_needed) && plan->deals.clients > 0) {
        add_scripts(plan, p);
    }
}

/* Waiters take the place of some other work, in runs that are cheap so far. */
static void add_waiters(struct plan *plan)
{
    plan->waiters = (struct waiters_options){
        .is_on = true,
        .think_us_max = plan->faults_us / 40,
        .dwell_us_max = plan->faults_us / 40,
    };
    plan->workload.think_us_max += plan->workload.think_us_max / 8;
}

/* All else is cut down, so that thousands of these runs take minutes. */
static void pick_for_waiters(struct plan *plan, struct prng *p)
{
    plan->env.groups = 1 + plan->env.groups % 3;
    plan->env.store_write_back_rows += 32;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->faults.gap_us_max = prng_between(p, 2000, 7000) * MS_US;
    plan->workload.clients = 2;
    plan->workload.has_order = false;
    plan->workload.think_us_max = SECOND_US / 2;
    plan->workload.has_scripts = prng_chance(p, 300);
    /* Order and promptness can be judged more often if no write is slow. */
    plan->network.slow_write_per_mille = prng_chance(p, 150) ? SLOW_WRITE_PER_MILLE : 0;
    if (prng_chance(p, 300)) {
        pick_builds(plan, p);
    }
    add_waiters(plan);
    plan->waiters.may_kill = true;
    plan->waiters.dwell_us_max /= 2;
}

static void pick_faults(struct plan *plan, struct prng *p)
{
    plan_pick_fault_weights(plan, p);
    if (plan->kind == PLAN_EXPIRY) {
        plan->env.is_expiry_off = prng_chance(p, 500);
        plan->faults.end_per_mille = (unsigned)prng_below(p, 60);
    }
    bool has_good_clocks = plan->kind == PLAN_EXPIRY && prng_chance(p, 500);
    plan->faults.clock_offset_ms_max = has_good_clocks ? CLOCK_OFFSET_MS_GOOD : CLOCK_OFFSET_MS_MAX;
    uint64_t gap_ms = prng_between(p, 500, 2500);
    uint64_t long_gap_ms = prng_between(p, 2000, 8000);
    bool is_long = plan->kind != PLAN_SOLE && prng_chance(p, 700) && plan->kind != PLAN_EXPIRY;
    plan->faults.gap_us_max = (is_long ? long_gap_ms : gap_ms) * MS_US;
    plan->workload.has_full_disks =
        plan->faults.weight[SIM_FAULT_FILL] > 0 || plan->kind == PLAN_FAILOVER;
}

static void pick_short(struct plan *plan, uint64_t seed, struct prng *p)
{
    static void (*const without_seed[PLAN_KIND_COUNT])(struct plan *, struct prng *) = {
        [PLAN_WAITERS] = pick_for_waiters,
        [PLAN_LOCKS] = plan_pick_locks,
        [PLAN_USERS] = plan_pick_users,
        [PLAN_SUBSCRIBERS] = plan_pick_subscribers,
        [PLAN_SPANS] = plan_pick_spans,
        [PLAN_ORDERS] = plan_pick_orders,
        [PLAN_STALE] = plan_pick_stale,
        [PLAN_STREAMS] = plan_pick_streams,
        [PLAN_BACKUPS] = plan_pick_backups,
        [PLAN_EVICTIONS] = plan_pick_evictions,
        [PLAN_ZNODES] = plan_pick_znodes,
        [PLAN_CHANGES] = plan_pick_changes,
        [PLAN_RECOVERY] = plan_pick_recovery,
        [PLAN_VOLUMES] = plan_pick_volumes,
        [PLAN_SEALED] = plan_pick_sealed,
        [PLAN_SWITCHOVER] = plan_pick_switchover,
    };
    if (without_seed[plan->kind] != NULL) {
        without_seed[plan->kind](plan, p);
    } else if (plan->kind == PLAN_LARGE) {
        plan_pick_large(plan, seed, p);
    } else if (plan->kind == PLAN_COMBINED) {
        plan_pick_combined(plan, seed, p);
    } else if (plan->kind == PLAN_MIXES) {
        plan_pick_mixes(plan, seed, p);
    } else if (plan->kind == PLAN_COPIES) {
        plan_pick_copies(plan, seed, p);
    } else if (plan->kind == PLAN_DELTAS) {
        plan_pick_deltas(plan, seed, p);
    } else if (plan->kind == PLAN_CLOCKS) {
        plan_pick_clocks(plan, seed, p);
    } else if (plan->kind == PLAN_ZONES) {
        plan_pick_zones(plan, seed, p);
    } else if (plan->kind == PLAN_BACKLOG) {
        plan_pick_backlog(plan, seed, p);
    } else {
        plan_pick_members(plan, p);
    }
}

void plan_init(struct plan *plan, uint64_t seed, struct prng *p, enum plan_kind forced)
{
    *plan = (struct plan){0};
    bool is_for_scripts = plan_is_for_scripts(seed);
    enum plan_kind picked = pick_kind(p);
    if (is_for_scripts && picked == PLAN_FAILOVER) {
        picked = PLAN_DEALS;
    }
    plan->kind = forced != PLAN_KIND_COUNT ? forced : picked;
    bool has_faults = plan->kind != PLAN_SOLE || prng_below(p, 16) != 0;
    plan->has_faults = has_faults && plan->kind != PLAN_CALM;
    plan->faults_us = plan->kind == PLAN_SOLE ? SOLE_FAULTS_US : FAULTS_US;
    if (plan->kind == PLAN_WAITERS) {
        plan->faults_us = WAITERS_FAULTS_US;
    }
    pick_network(plan, p);
    pick_env(plan, p);
    if (seed >= COLD_SEED_MIN && seed < PLAN_SCRIPTS_SEED_MIN && plan->env.miss_per_mille == 0) {
        plan->env.miss_per_mille = (unsigned)prng_between(p, 100, 300);
    }
    plan->env.secret = seed >= ENCRYPTED_SEED_MIN && seed <= ENCRYPTED_SEED_MAX ? seed : 0;
    pick_cluster(plan, p);
    pick_workload(plan, p);
    pick_faults(plan, p);
    if (plan->nodes == 1 && sim_has_small_nodes(seed)) {
        plan->env.turn_us = SMALL_SOLE_TURN_US;
    }
    if (plan_is_short(plan)) {
        pick_short(plan, seed, p);
        return;
    }
    bool is_hard_start = prng_chance(p, 300);
    plan->is_hard_start = plan->kind == PLAN_SOLE || (plan->kind == PLAN_MIXED && is_hard_start);
    pick_pipeliners(plan, p);
    pick_deals(plan, p, is_for_scripts);
    pick_builds(plan, p);
    pick_dying_clients(plan, p);
    bool has_writers = prng_chance(p, 300);
    plan->has_writers = has_writers && !is_timed(plan);
    if (!is_for_scripts) {
        pick_large(plan, seed, p);
    }
    pick_pages(plan, p);
    if (plan->has_objects && (forced == PLAN_KIND_COUNT || seed >= SETS_FORCED_SEED_MIN)) {
        add_sets(plan);
    }
    if (forced == PLAN_KIND_COUNT || seed >= SCRIPTS_FORCED_SEED_MIN) {
        pick_scripts(plan, p, is_for_scripts);
    }
    bool is_costly = plan->has_objects || plan->has_large || plan->has_heavy;
    if (!is_costly && !is_for_scripts &&
        (forced == PLAN_KIND_COUNT || seed >= WAITERS_FORCED_SEED_MIN)) {
        add_waiters(plan);
    }
}
