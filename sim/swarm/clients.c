/*
 * These rows say who works beside the clients of single keys. Busy clients slow down in a crowd, so
 * that a run with many rows stays cheap.
 */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define LEASES_FAULTS_US (14 * SECOND_US) /* Several leases and sessions end in this time. */
#define SKEW_PPM_MAX 5000
#define SESSION_S 4u /* the shortest timeout that a session can have */
/* A third of the timeout must be enough even for an election that takes several rounds. */
#define ELECTIONS_SESSION_S 12u
#define HISTORY_MS 3600000u
#define TRIMMED_MS 2000u

static bool is_alone(const struct plan *plan)
{
    return plan_crowd(plan) == 1 && plan->kind == PLAN_SWARM;
}

static void hurry(struct plan *plan, uint64_t think_us_max)
{
    plan->workload.clients = 1;
    plan->workload.think_us_max = MIN(plan->workload.think_us_max, think_us_max * plan_crowd(plan));
}

static void add_groups(struct plan *plan, uint64_t least)
{
    plan->env.groups = MAX(plan->env.groups, (uint32_t)least);
}

static void add_deals(struct plan *plan, unsigned clients)
{
    plan->deals.clients = MAX(plan->deals.clients, clients);
}

static void outlast_leases(struct plan *plan)
{
    plan->faults_us = plan->faults_us > 0 ? MAX(plan->faults_us, LEASES_FAULTS_US) : 0;
}

/* Reads show a wrong order only if two writes fall between them, which takes fast disks. */
void row_order(struct plan *plan, struct prng *p)
{
    plan->workload.has_order = true;
    if (prng_chance(p, 600) && is_alone(plan)) {
        hurry(plan, 40 * MS_US);
        add_groups(plan, prng_between(p, 3, 6));
        plan->workload.more_order_readers = 4;
        plan->env.job_delay_us_max = 200;
        plan->faults_us /= 2;
    }
}

void row_pipelines(struct plan *plan, struct prng *p)
{
    plan->workload.pipeliners = (unsigned)prng_between(p, 1, plan_crowd(plan) > 2 ? 2 : 4);
    plan->workload.has_many_scripts = prng_chance(p, 500);
    plan->workload.has_spare_databases =
        !plan_has(plan, WITH(EVICTIONS) | WITH(CHANGES) | WITH(BACKUPS) | WITH(DELTAS));
    hurry(plan, 200 * MS_US);
}

void row_dying(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->dying_clients.is_on = true;
    plan->env.reset_grace_ms = DYING_CLIENTS_GRACE_MS;
}

void row_bulk(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->has_writers = true;
}

void row_large(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    o->has_large_values = true;
    o->disk_bytes += 1024 * MIB;
    o->snapshot_rate += 8 * MIB;
    /* That check needs another group for its small writes, and nodes that take such a value. */
    plan->has_heavy = prng_chance(p, 900) && o->groups > 1 && o->election_timeout_ms == 0 &&
                      o->request_timeout_ms == 0 && plan_crowd(plan) <= 2 &&
                      !plan_has(plan, WITH(LITTLE_MEMORY) | WITH(SPLITS) | WITH(MEMBERS));
}

/* In a storm, all contend for a few lists. */
void row_transactions(struct plan *plan, struct prng *p)
{
    struct deals_options *o = &plan->deals;
    bool is_storm = prng_chance(p, 300);
    add_groups(plan, prng_chance(p, 800) && !plan_has(plan, WITH(SPLITS)) ? 2 : 1);
    add_deals(plan, (unsigned)prng_between(p, 4, is_alone(plan) ? DEALS_CLIENTS_MAX - 1 : 5));
    o->lists = (unsigned)prng_between(p, is_storm ? 2 : 4, is_storm ? 3 : DEALS_LISTS_MAX);
    o->accounts = (unsigned)prng_between(p, 2, DEALS_ACCOUNTS_MAX);
    o->think_us_max = prng_between(p, 150, 400) * MS_US / (is_storm ? 2 : 1);
    plan->faults.deal_per_mille = plan->kind == PLAN_SWARM ? (unsigned)prng_between(p, 2, 40) : 0;
}

void row_combined(struct plan *plan, struct prng *p)
{
    add_groups(plan, prng_chance(p, 750) ? prng_between(p, 3, 6) : 1);
    plan->deals.clients = 2;
    plan->deals.lists = (unsigned)prng_between(p, 4, DEALS_LISTS_MAX);
    plan->deals.pipelines = plan_crowd(plan) > 2 ? 3 : 7;
    plan->deals.pipeline_period_us = 600 * MS_US;
    if (plan->has_faults) { /* A gateway is cut off until its carriers time out. */
        plan->env.request_timeout_ms = (uint32_t)prng_between(p, is_alone(plan) ? 500 : 2000, 2500);
    }
}

/*
 * Large transactions take turns at the whole database, for a round trip to each group (PIECE-6).
 * The commands of waiters and stream clients must be answered promptly, so they fit into one piece,
 * as they do on real nodes. At a distance a turn takes some twenty round trips, and a client that
 * gives up leaves its transaction in the line. So with many groups or many kinds of clients, most
 * commands of all clients fit, or the line would grow for as long as they ask.
 */
void row_pieces(struct plan *plan, struct prng *p)
{
    bool has_many = plan_has(plan, WITH(MANY_GROUPS));
    bool is_busy = has_many || plan_crowd(plan) > 4;
    uint64_t least = has_many ? 2 : 1;
    if (plan_has(plan, WITH(STREAMS)) || (is_busy && plan->layout.kind > LAYOUT_ZONES)) {
        least = 6;
    } else if (plan_has(plan, WITH(WAITERS))) {
        least = 3;
    }
    add_deals(plan, 3);
    plan->env.piece_keys = (uint32_t)prng_between(p, least, MAX(4, least + 1));
}

void row_objects(struct plan *plan, struct prng *p)
{
    add_deals(plan, 2);
    plan->deals.has_real_lists = plan->deals.pipelines == 0; /* Those append only to strings. */
    plan->has_sets = prng_chance(p, 700);
    plan->deals.has_sets = plan->has_sets && plan->deals.has_real_lists;
    plan->deals.lists = MIN(plan->deals.lists, 6);
    plan->env.has_small_steps = prng_chance(p, 800);
    plan->env.snapshot_rate += 512 * KIB;
}

/* Scripts only get in each other's way if they come from several clients. */
void row_scripts(struct plan *plan, struct prng *p)
{
    (void)p;
    add_deals(plan, 4);
    plan->workload.has_scripts = true;
    plan->deals.has_auditor = plan->nodes > 1 && plan->deals.pipelines == 0;
    plan->deals.clients += plan->deals.has_auditor ? 1 : 0;
}

void row_listings(struct plan *plan, struct prng *p)
{
    (void)p;
    add_deals(plan, 3);
    plan->workload.has_scripts = plan->deals.has_listings = true;
}

void row_functions(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->has_deploys = plan->workload.has_scripts = true;
}

void row_expiry(struct plan *plan, struct prng *p)
{
    plan->workload.expiring_keys = 4;
    plan->workload.brief_per_mille = (unsigned)prng_between(p, 600, 900);
    /* The feed tells of an expiry only when the key is deleted. */
    plan->env.is_expiry_off = prng_chance(p, 400) && !plan_has(plan, WITH(CHANGES));
    plan->has_fields = true;
}

void row_waiters(struct plan *plan, struct prng *p)
{
    plan->waiters = (struct waiters_options){
        .is_on = true,
        .may_kill = prng_chance(p, 800) && plan->kind == PLAN_SWARM,
        .think_us_max = 400 * MS_US,
        .dwell_us_max = 200 * MS_US,
        /* A pop over groups may lose an attempt to the cut of each of two tools. */
        .more_rivals = plan_has_backups(plan) ? 2 : 0,
    };
    plan->faults.gap_us_max *= is_alone(plan) ? 2 : 1; /* Delays are judged only between faults. */
}

void row_streams(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->has_streams = true;
    plan->env.snapshot_rate += 512 * KIB;
}

void row_locks(struct plan *plan, struct prng *p)
{
    outlast_leases(plan);
    plan->lock_clients = (struct lock_clients_options){
        .is_on = true,
        .count = is_alone(plan) ? (unsigned)prng_between(p, 4, LOCK_CLIENTS_MAX) : 3,
        .may_cut = plan->kind == PLAN_SWARM,
        .think_us_max = (is_alone(plan) ? 200 : 400) * MS_US,
    };
}

void row_users(struct plan *plan, struct prng *p)
{
    struct acl_clients_options *o = &plan->acl_clients;
    outlast_leases(plan);
    plan->workload.has_users = o->is_on = true;
    o->think_us_max = 200 * MS_US;
    o->change_gap_us_max = prng_between(p, 500, 4000) * MS_US;
    /* In these runs even the very first change meets faults. */
    o->begin_us = prng_chance(p, 400) ? prng_below(p, 4 * SECOND_US) : 0;
    /* The model of the tree knows no sessions but those of its own clients. */
    o->has_sasl = prng_chance(p, 400) && !plan_has(plan, WITH(ZNODES) | WITH(UPGRADE));
    plan->env.has_zookeeper = o->has_sasl;
    for (unsigned i = 0; is_alone(plan) && plan->hosts[0] == 0 && i < plan->nodes; i++) {
        plan->skew_ppm[i] = (int64_t)prng_below(p, 2 * SKEW_PPM_MAX + 1) - SKEW_PPM_MAX;
    }
}

void row_subscribers(struct plan *plan, struct prng *p)
{
    plan->subscribers.is_on = true;
    plan->subscribers.has_key_events = prng_chance(p, plan->nodes > 3 ? 900 : 300);
    plan->subscribers.is_crowded = prng_chance(p, 200);
    plan->subscribers.think_us_max = prng_between(p, 200, 2000) * MS_US;
}

void row_commit_order(struct plan *plan, struct prng *p)
{
    add_groups(plan, prng_chance(p, 800) && !plan_has(plan, WITH(SPLITS)) ? 3 : 1);
}

void row_bitmaps(struct plan *plan, struct prng *p)
{
    add_groups(plan, prng_chance(p, 500) && !plan_has(plan, WITH(SPLITS)) ? 2 : 1);
}

void row_documents(struct plan *plan, struct prng *p)
{
    row_bitmaps(plan, p);
}

void row_filters(struct plan *plan, struct prng *p)
{
    row_bitmaps(plan, p);
}

void row_search(struct plan *plan, struct prng *p)
{
    row_bitmaps(plan, p);
    plan_add_search(plan, p);
}

void row_series(struct plan *plan, struct prng *p)
{
    add_groups(plan, prng_chance(p, 800) && !plan_has(plan, WITH(SPLITS)) ? 3 : 1);
    plan->env.snapshot_rate += 128 * KIB;
}

void row_tracking(struct plan *plan, struct prng *p)
{
    add_groups(plan, prng_chance(p, 500) && !plan_has(plan, WITH(SPLITS)) ? 2 : 1);
}

void row_stale(struct plan *plan, struct prng *p)
{
    plan->stale = (struct stale_options){
        .clients = plan_crowd(plan) > 2 ? 4 : STALE_CLIENTS_MAX,
        .bound_ms_min = prng_chance(p, 150) && is_alone(plan) ? 1 : 128,
        .think_us_max = 100 * MS_US * plan_crowd(plan),
    };
}

void row_cluster_mode(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->env.has_cluster_port = true;
}

void row_znodes(struct plan *plan, struct prng *p)
{
    struct znodes_options *z = &plan->znodes;
    outlast_leases(plan);
    plan->env.has_zookeeper = true;
    plan->env.snapshot_rate += 256 * KIB;
    z->clients = plan_crowd(plan) > 2 ? 3 : (unsigned)prng_between(p, 4, ZNODES_CLIENTS_MAX);
    z->think_us_max = prng_between(p, 250, 550) * MS_US * (z->is_spared ? 2 : 1);
    /* With snapshots, a node's clients should stay long enough to meet the gap. */
    z->timeout_s = z->has_elections ? ELECTIONS_SESSION_S
                                    : SESSION_S * (plan_has(plan, WITH(SNAPSHOTS)) ? 2 : 1);
    z->has_pages = prng_chance(p, 300);
    z->has_imports = prng_chance(p, 300);
    /* Flushes leave no room for other keys, whose client is the only one that older builds answer.
     */
    z->has_flushes = prng_chance(p, 500) && is_alone(plan) && !plan_has(plan, WITH(UPGRADE));
    z->has_users = z->has_flushes && prng_chance(p, 700);
    z->loses_users = z->has_users && prng_chance(p, 750);
    plan->workload.has_limit |= z->has_flushes;
    plan->workload.clients = z->has_flushes ? 0 : plan->workload.clients;
    /* Some nodes refuse megabytes, by closing connections. */
    if (z->has_pages && plan_has(plan, WITH(LARGE)) && plan->has_faults) {
        plan->env.has_large_znodes = true;
        z->large_writes = 3;
    }
}

/* Other clients work in databases that are spared, so all their checks hold as they are. */
void row_evictions(struct plan *plan, struct prng *p)
{
    uint64_t quiet =
        WITH(EVICTIONS) | WITH(ORDER) | WITH(TRANSACTIONS) | WITH(OBJECTS) | WITH(LOCKS);
    plan->cache = (struct cache_options){
        .is_on = true,
        .may_evict_all = prng_chance(p, 500) && is_alone(plan) && !plan->admin.is_on,
        .may_evict_volatile = plan->searchers.has_evictions,
        .has_series = !plan_has(plan, WITH(UPGRADE) | WITH(WIPE)),
        .has_story = (plan->rows & rows_of_kind(SWARM_CLIENT) & ~quiet) == 0,
        .think_us_max = (is_alone(plan) ? 50 : 100) * MS_US,
        .change_gap_us_max = 3 * SECOND_US,
    };
    plan->workload.has_limit = true;
    plan->env.snapshot_rate += 512 * KIB;
}

void row_changes(struct plan *plan, struct prng *p)
{
    uint64_t trim = prng_below(p, 6);
    plan->feed = (struct feed_clients_options){
        .is_on = true,
        .has_trims = trim < 2 || plan_has(plan, WITH(FULL) | WITH(DELTAS)),
        .history_ms = trim == 0 ? TRIMMED_MS : HISTORY_MS,
        .history_bytes = trim == 1 ? prng_between(p, 2, 12) * KIB : HISTORY_BYTES_DEFAULT,
    };
    if (plan_has(plan, WITH(DELTAS))) { /* Their operator shortens the history at known times. */
        plan->feed.may_be_off = true;
        plan->feed.history_ms = HISTORY_MS;
        plan->feed.history_bytes = HISTORY_BYTES_DEFAULT;
    }
    plan->env.snapshot_rate += MIB;
}

/* A cut needs all groups at once, and the tools bring faults of their own. */
void row_backups(struct plan *plan, struct prng *p)
{
    add_deals(plan, 2);
    plan->workload.has_users |= prng_chance(p, 500) && is_alone(plan);
    plan->faults.gap_us_max += plan->faults.gap_us_max / 2;
    plan->env.snapshot_rate += MIB;
}

void row_deltas(struct plan *plan, struct prng *p)
{
    row_backups(plan, p);
    plan->faults.gap_us_max += plan->faults.gap_us_max / 2;
    plan->env.down_us_max /= 2;
}
