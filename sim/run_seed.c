/* This file sets a run up, and collects its results. */
#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"
#include "base/mem.h"
#include "cluster/identity/bootstrap.h"
#include "sim/client_kinds.h"
#include "sim/run_internal.h"

#define DRAWS_MAX 1000u
#define PURPOSE_OPTIONS 1u
/* Forced plans have all kinds of clients only from such a seed on. */
#define SPLITS_SEED_SHIFT 5000u
#define LONG_LINK_US (200 * MS_US)
#define NARROW_LINK_BYTES_PER_S (20 * SIM_MBIT)

static void on_key_ended(void *owner)
{
    faults_key_ended(&((struct run *)owner)->faults);
}

static void on_deal_sent(void *owner, unsigned node, const uint32_t *groups, unsigned group_count)
{
    struct run *r = owner;
    orphans_sent(&r->orphans, node);
    faults_deal_sent(&r->faults, node, groups, group_count);
}

static void on_crashing(void *owner, const struct sim_env *e)
{
    deaths_note(&((struct run *)owner)->deaths, e);
    waiters_note_crash(&((struct run *)owner)->waiters, e);
    steps_note_crash(&((struct run *)owner)->steps, e);
}

static void on_turned(void *owner, struct sim_env *e)
{
    struct run *r = owner;
    watch_see_slots(&r->watch, e);
    feed_clients_turned(&r->feed, e);
    if (plan_has_outages(&r->plan)) {
        majorities_turned(&r->majorities, e);
    }
    scenario_turned(&r->scenario, e);
    steps_turned(&r->steps, e);
    if (r->plan.kind == PLAN_COMBINED) {
        carriers_turned(&r->carriers, e);
    }
    splitter_turned(&r->splitter, e);
}

static void on_lock_seen(void *owner, const struct lock_notice *notice)
{
    struct run *r = owner;
    if (r->plan.lock_clients.is_on) {
        lock_clients_see(&r->lock_clients, notice);
    }
}

static void on_eviction_seen(void *owner,
                             uint8_t database,
                             struct bytes key,
                             const struct object *o)
{
    struct run *r = owner;
    if (r->plan.feed.is_on) {
        mirrors_note_eviction(&r->feed.mirrors, database, key, o->version);
    }
    if (r->plan.znodes.has_flushes && database < LIMIT_DATABASES) {
        r->znodes.evictions++;
    } else {
        cache_see(&r->cache, database, key, o);
    }
}

static void on_zk_applied(void *owner,
                          uint64_t index,
                          uint64_t time_ms,
                          const struct zk_order *order,
                          const struct zk_answer *answer)
{
    struct run *r = owner;
    if (!r->plan.acl_clients.has_sasl) { /* Those clients only log in, and keep no history. */
        zk_history_see(&r->znodes.history, index, time_ms, order, answer);
    }
}

static void draw_plan(struct run *r, enum plan_kind forced)
{
    bool has_splits = forced == PLAN_SPLITS;
    uint64_t seed = r->world.seed + (has_splits ? SPLITS_SEED_SHIFT : 0);
    plan_init(&r->plan, seed, &r->prng, has_splits ? plan_base_of_splits(r->world.seed) : forced);
    plan_add_lock_clients(&r->plan, seed, forced != PLAN_KIND_COUNT);
    plan_add_lag(&r->plan, seed);
    plan_add_cache(&r->plan, seed);
    plan_add_stale_clients(&r->plan, seed);
    plan_add_splits(&r->plan, seed, &r->prng, has_splits);
    plan_add_variant(&r->plan, seed);
    plan_pick_release(&r->plan, &r->world);
}

static void make_plan(struct run *r, enum plan_kind forced, unsigned older_level)
{
    draw_plan(r, forced);
    if (older_level < LEVEL_NEWEST) {
        for (unsigned draws = 0; !plan_takes_release(&r->plan, older_level) && !r->world.is_failed;
             draws++) {
            draw_plan(r, forced);
            if (draws == DRAWS_MAX) {
                world_fail(&r->world, "this plan has no older builds of that level");
            }
        }
        r->plan.env.older_level = older_level;
        r->goal = GOAL_NONE;
        return;
    }
    r->goal = goal_pick(forced, &r->plan, r->world.seed);
    while (!goal_fits(r->goal, &r->plan, r->world.seed)) {
        draw_plan(r, forced);
    }
}

static void run_init(struct run *r)
{
    const struct plan *plan = &r->plan;
    world_trace(&r->world,
                "plan %s nodes=%u groups=%" PRIu32 " clients=%u",
                plan_name(plan->kind),
                plan->nodes,
                plan->env.groups,
                plan->workload.clients);
    sim_network_init(&r->network, &r->world, &plan->network);
    layout_apply(plan, &r->network);
    for (unsigned i = 0; i < plan->nodes; i++) {
        struct sim_env_options options = plan->env;
        options.skew_ppm = plan->skew_ppm[i];
        options.weight = plan->weights[i];
        options.zone = plan->zones[i];
        options.host = plan->hosts[i];
        sim_env_init(&r->nodes[i], &r->network, i, &options);
        if (i >= plan->founders) {
            sim_env_vacate(&r->nodes[i], SIM_CRASH_KILL);
        }
    }
    workload_init(&r->workload, &r->network, &plan->workload);
    r->workload.key_ended = on_key_ended;
    r->workload.owner = r;
    watch_init(&r->watch, &r->network, plan->env.groups);
    deals_init(&r->deals, &r->workload, &plan->deals);
    r->deals.sent = on_deal_sent;
    r->deals.owner = r;
    unsigned clients = r->workload.client_count + r->deals.txn_client_count + plan->znodes.clients;
    faults_init(&r->faults, &r->network, &r->watch, clients, &plan->faults);
    failover_init(&r->failover, &r->network, &r->watch);
    disk_filler_init(&r->disk_filler, &r->network);
    orphans_init(&r->orphans, &r->network, &r->watch, &r->deals);
    deaths_init(&r->deaths, &r->network);
    carriers_init(&r->carriers, &r->faults, (unsigned)r->goal - RUN_CARRIER_KILLED);
    dying_clients_init(&r->dying_clients, &r->network, &plan->dying_clients);
    writers_init(&r->writers, &r->network, plan->has_writers);
    slow_reads_init(&r->slow_reads, &r->network);
    large_init(&r->large, &r->workload, plan->has_large);
    objects_init(&r->objects, &r->workload, plan->has_objects, plan->has_sets);
    waiters_init(&r->waiters, &r->workload, &r->watch, &plan->waiters);
    streams_init(&r->streams, &r->workload, &r->watch, &r->deals, plan->has_streams);
    fields_init(&r->fields, &r->workload, plan->has_streams || plan->kind == PLAN_CLOCKS);
    scanners_init(&r->scanners, &r->workload, plan->env.has_cluster_port);
    times_init(&r->times, &r->workload, plan->kind == PLAN_CLOCKS);
    stale_clients_init(&r->stale, &r->workload, &plan->stale);
    deploys_init(&r->deploys,
                 &r->workload,
                 plan->kind == PLAN_COMBINED || plan->kind == PLAN_MEMBERS);
    cache_init(&r->cache, &r->workload, &plan->cache);
    feed_clients_init(&r->feed, &r->workload, &plan->feed);
    znodes_init(&r->znodes, &r->workload, &r->faults, &plan->znodes);
    lock_clients_init(&r->lock_clients, &r->workload, &r->faults, &plan->lock_clients);
    acl_clients_init(&r->acl_clients, &r->workload, &plan->acl_clients);
    subscribers_init(&r->subscribers, &r->workload, &plan->subscribers);
    heavy_init(&r->heavy, &r->network, plan->env.groups);
    admin_init(&r->admin, &r->workload, &r->watch, &plan->admin);
    backups_init(&r->backups, &r->deals, &r->objects, &r->faults, &r->admin);
    restorer_init(&r->restorer, &r->faults, &r->admin);
    skew_init(&r->skew, &r->watch);
    steps_init(&r->steps, &r->admin);
    splitter_init(&r->splitter, &r->workload, &r->admin, &r->faults.links, &plan->splitter);
    scenario_init(&r->scenario, plan->scenario, &r->admin, &r->faults.links);
    r->network.turned = on_turned;
    r->network.crashing = on_crashing;
    r->network.lock_seen = on_lock_seen;
    r->network.eviction_seen = on_eviction_seen;
    r->network.zk_applied = on_zk_applied;
    r->network.owner = r;
}

static void run_deinit(struct run *r)
{
    replayer_destroy(r->replayer);
    archiver_destroy(r->archiver);
    restorer_deinit(&r->restorer);
    backups_deinit(&r->backups);
    splitter_deinit(&r->splitter);
    skew_deinit(&r->skew);
    admin_deinit(&r->admin);
    slow_reads_deinit(&r->slow_reads);
    clients_deinit(r);
    heavy_deinit(&r->heavy);
    failover_deinit(&r->failover);
    disk_filler_deinit(&r->disk_filler);
    watch_deinit(&r->watch);
    workload_deinit(&r->workload);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_env_deinit(&r->nodes[i]);
    }
    sim_network_deinit(&r->network);
    world_deinit(&r->world);
}

bool run_has_purpose(const struct run *r)
{
    switch ((unsigned)r->plan.kind) {
    case PLAN_SNAPSHOTS:
        return r->watch.snapshots > 0;
    case PLAN_GARBAGE:
        return r->watch.segments_released > 0;
    case PLAN_FULL:
        return r->workload.no_space > 0;
    case PLAN_ROT:
        return r->world.fault_count[SIM_FAULT_REBUILD] > 0;
    case PLAN_DEALS:
        return r->deals.done > 0;
    case PLAN_GATEWAYS:
        return r->orphans.rounds > 0;
    default:
        return true;
    }
}

static void note_contents(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (tally_is_contained(&r->deals.pushed)) {
        out_contains[RUN_LISTS] = true;
        out_contains[RUN_CONVERTED] = tally_is_contained(&r->objects.converted);
        out_contains[RUN_REMOVED] = tally_is_contained(&r->objects.removed);
        out_contains[RUN_RENAMED] = tally_is_contained(&r->objects.renamed);
        out_contains[RUN_SNAPSHOTTED] = r->watch.has_snapshot_amid_pages;
    }
    out_contains[RUN_SETS] = tally_is_contained(&r->deals.on_sets);
    out_contains[RUN_SORTED_SETS] = tally_is_contained(&r->deals.on_sorted_sets);
    out_contains[RUN_SORTS] = tally_is_contained(&r->deals.sorts);
    out_contains[RUN_PAGED_SETS] = tally_is_contained(&r->objects.on_paged_sets);
    out_contains[RUN_SLOT_MAPS] = tally_is_contained(&r->scanners.fetched);
    out_contains[RUN_SCANS_ACROSS] = r->scanners.has_crossed;
    out_contains[RUN_NOTES] = tally_is_contained(&r->deals.notes);
    out_contains[RUN_TRANSFERS] = tally_is_contained(&r->deals.transfers);
    out_contains[RUN_LOADED] = tally_is_contained(&r->deals.loaded);
    bool has_listings = tally_is_contained(&r->deals.listings);
    out_contains[RUN_LISTINGS_IN_ONE] = has_listings && r->plan.env.groups == 1;
    out_contains[RUN_LISTINGS_IN_SIXTEEN] = has_listings && r->plan.env.groups == BOOTSTRAP_GROUPS;
    bool has_served = out_contains[RUN_SERVED] = tally_is_contained(&r->waiters.handouts.served);
    out_contains[RUN_VANISHED] = has_served && tally_is_contained(&r->waiters.handouts.vanished);
    out_contains[RUN_ORDERED] = has_served && tally_is_contained(&r->waiters.lineups.ordered);
    out_contains[RUN_BEREAVED] = has_served && r->waiters.has_lost_leader;
}

static void note_changes(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct roster *roster = &r->watch.roster;
    out_contains[RUN_FIVE_COPIES] =
        roster->map != NULL && roster_voters_least(roster) == MAP_COPIES_MAX;
    if (tally_is_contained(&r->admin.amid) && roster->created + roster->destroyed > 0) {
        out_contains[RUN_CHANGES] = true;
        out_contains[RUN_JOINS] = r->admin.changes.has_joined;
        out_contains[RUN_DRAINS] = r->admin.changes.has_drained;
        out_contains[RUN_DEATHS] = r->admin.changes.has_death;
        out_contains[RUN_REPLACEMENTS] = r->admin.changes.has_replaced;
        out_contains[RUN_HAND_OVERS] = r->watch.transfers > 0;
        out_contains[RUN_GENTLE] = r->plan.admin.is_gentle;
    }
}

static void note_spreading(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (r->plan.kind == PLAN_SPREAD && out_contains[RUN_GENTLE]) {
        out_contains[RUN_SPREAD] = true;
        out_contains[RUN_QUEUED] = r->has_queued;
        out_contains[RUN_ZONES] = r->plan.spread.has_zones;
        out_contains[RUN_WEIGHTS] = r->plan.spread.has_weights;
        out_contains[RUN_REWEIGHED] = r->plan.spread.has_reweighing;
        out_contains[RUN_BURIED] = r->plan.spread.has_death;
        out_contains[RUN_SKEWED] = r->plan.spread.has_skew;
    }
}

static void note_locks(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct lock_clients *t = &r->lock_clients;
    if (tally_is_contained(&t->done)) {
        out_contains[RUN_LOCKS] = true;
        out_contains[RUN_FENCED] = tally_is_contained(&t->written) && t->fences.fenced > 0;
        out_contains[RUN_EXPIRED] = t->ledger.lost > 0;
        memcpy(&out_contains[RUN_CLOCK_JUMPS], t->has_trouble, sizeof t->has_trouble);
    }
}

static void note_clocks(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    out_contains[RUN_WRONG_MINORITY] =
        r->world.has_wrong_minority && tally_is_contained(&r->times.told);
    out_contains[RUN_TIME_AHEAD] =
        r->world.clock_most_ms > 0 && r->times.told.done >= TALLY_DONE_MIN;
}

static void note_layout(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct layout *l = &r->plan.layout;
    if (l->kind != LAYOUT_LOOPBACK) {
        out_contains[RUN_IN_ZONES + l->kind - LAYOUT_ZONES] = true;
        out_contains[RUN_LONG_LINKS] = l->round_trip_us >= LONG_LINK_US;
        out_contains[RUN_NARROW_LINKS] =
            l->bytes_per_s > 0 && l->bytes_per_s <= NARROW_LINK_BYTES_PER_S;
        out_contains[RUN_REROUTED] = r->world.fault_count[SIM_FAULT_REROUTE] > 0;
    }
}

static void note_users(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (tally_is_contained(&r->acl_clients.done)) {
        out_contains[RUN_USERS] = true;
        out_contains[RUN_DENIED] = tally_is_contained(&r->acl_clients.refused);
    }
}

static void note_subscribers(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (tally_is_contained(&r->subscribers.heard)) {
        out_contains[RUN_SUBSCRIBERS] = true;
        out_contains[RUN_DROPPED] = r->subscribers.dropped > 0;
        out_contains[RUN_SPARED] = r->plan.story == STORY_SPARED;
    }
}

static void note_streams(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (tally_is_contained(&r->streams.read) && tally_is_contained(&r->streams.delivered)) {
        out_contains[RUN_STREAMS] = true;
        out_contains[RUN_STREAMS_TOGETHER] = tally_is_contained(&r->streams.together);
        out_contains[RUN_CLAIMED] = r->streams.claimed > 0;
    }
}

static void note_evictions(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    if (cache_has_evicted(&r->cache)) {
        out_contains[RUN_EVICTIONS] = true;
        out_contains[RUN_EVICTED_PAGES] = r->cache.paged_evicted > 0;
        out_contains[RUN_EVICTED_WATCHES] = r->cache.watches_evicted > 0;
        out_contains[RUN_OUT_OF_MEMORY] = r->cache.denied >= TALLY_DONE_MIN;
        out_contains[RUN_EVICTIONS_SPLIT] = splitter_count(&r->splitter) > 0;
        out_contains[RUN_EVICTIONS_MOVED] = out_contains[RUN_CHANGES];
        out_contains[RUN_EVICTIONS_FULL] = r->world.fault_count[SIM_FAULT_FILL] > 0;
        out_contains[RUN_EVICTIONS_UPGRADED] = r->plan.env.older_build_per_mille > 0;
    }
}

static void note_feed(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct feed_clients *f = &r->feed;
    if (tally_is_contained(&f->kinds[HISTORY_SET])) {
        out_contains[RUN_FEED] = true;
        out_contains[RUN_FEED_WHOLE] = tally_is_contained(&f->wholes);
        out_contains[RUN_FEED_EXPIRED] = tally_is_contained(&f->kinds[HISTORY_EXPIRED]);
        out_contains[RUN_FEED_EVICTED] = tally_is_contained(&f->kinds[HISTORY_EVICTED]);
        out_contains[RUN_FEED_FLUSHED] = tally_is_contained(&f->kinds[HISTORY_FLUSHED]);
        out_contains[RUN_FEED_PAGES] = tally_is_contained(&f->journal_changes);
        out_contains[RUN_FEED_PIECES] =
            r->plan.env.piece_keys > 0 && tally_is_contained(&f->wide_transfers);
        out_contains[RUN_FEED_SNAPSHOTS] = r->watch.snapshots > 0;
        out_contains[RUN_FEED_MOVED] = out_contains[RUN_CHANGES];
        out_contains[RUN_FEED_GONE] = f->gone > 0;
        out_contains[RUN_FEED_GONE_BY_SIZE] =
            f->gone > 0 && f->options.history_bytes < HISTORY_BYTES_DEFAULT;
        out_contains[RUN_FEED_NO_SPACE] = r->workload.no_space > 0;
        out_contains[RUN_FEED_ZNODES] = tally_is_contained(&r->znodes.history.writes);
    }
}

static bool has_split(const struct run *r, uint32_t group)
{
    for (uint32_t child = 1; child <= r->watch.slots.group_count; child++) {
        if (r->watch.slots.parents[child] == group) {
            return true;
        }
    }
    return false;
}

/* Returns whether the group has ended up with a replica on a node that has joined. */
static bool has_moved(const struct run *r, uint32_t group)
{
    for (unsigned i = 0; i < r->network.machine_count; i++) {
        uint32_t node = r->network.machines[i]->number;
        if (node > r->plan.founders && map_replica(r->watch.roster.map, group, node) != NULL) {
            return true;
        }
    }
    return false;
}

static void note_znodes(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct zk_history *h = &r->znodes.history;
    if (tally_is_contained(&h->writes) && tally_is_contained(&h->reads) &&
        tally_is_contained(&h->events)) {
        out_contains[RUN_ZNODES] = true;
        out_contains[RUN_ZNODES_MISSED] = h->missed > 0;
        out_contains[RUN_ZNODES_EXPIRED] = h->expired > 0;
        out_contains[RUN_ZNODES_SWEPT] = h->swept > 0;
        out_contains[RUN_ZNODES_FENCED] = h->verdicts[ZK_VERDICT_MOVED] > 0;
        out_contains[RUN_ZNODES_HOLES] = h->verdicts[ZK_VERDICT_HOLE] > 0;
        out_contains[RUN_ZNODES_ELECTIONS] = r->plan.znodes.has_elections;
        out_contains[RUN_ZNODES_SPLIT] = has_split(r, ZK_GROUP);
        out_contains[RUN_ZNODES_MOVED] = has_moved(r, ZK_GROUP);
        out_contains[RUN_ZNODES_SNAPSHOTS] = r->network.znodes_from_snapshots > 0;
        out_contains[RUN_ZNODES_COLD] = r->network.znodes_missed > h->writes.done;
        out_contains[RUN_ZNODES_IMPORTED] = h->imports.grafts > 0;
        out_contains[RUN_ZNODES_FLUSHED] = r->znodes.flushes > 0;
        out_contains[RUN_ZNODES_EVICTED] = r->znodes.evictions > 0;
        out_contains[RUN_ZNODES_FULL] = r->world.fault_count[SIM_FAULT_FILL] > 0;
        out_contains[RUN_ZNODES_UPGRADED] = r->plan.env.older_build_per_mille > 0;
    }
}

/* A run of this plan fails unless its clients have had enough answers. */
static void note_copies(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    out_contains[RUN_RESTORES] = r->world.fault_count[SIM_FAULT_RESTORE] > 0;
    out_contains[RUN_CLONES] = r->world.fault_count[SIM_FAULT_CLONE] > 0;
}

/* No client can tell whether its work was combined, so coverage points have to show it. */
static void note_point(void *ctx, const struct coverage_point *point)
{
    static const struct {
        const char *what;
        enum run_content content;
        unsigned least;
    } points[] = {
        {"combine: a command has committed", RUN_COMBINED, TALLY_DONE_MIN},
        {"combine: a transaction has committed", RUN_COMBINED_VOTES, TALLY_DONE_MIN},
        {"combine: a script has committed", RUN_COMBINED_SCRIPTS, TALLY_DONE_MIN},
        {"combine: a pop or a move has committed", RUN_COMBINED_POPS, TALLY_DONE_MIN},
        {"combine: transactions want the same key", RUN_COMBINED_CLIENTS, 1},
        {"sequence: a transaction has committed", RUN_SEQUENCED, TALLY_DONE_MIN},
        {"combine: a combination is dissolved", RUN_DISSOLVED, 1},
        {"combine: the client of a member is gone", RUN_DEPARTED, 1},
        {"combine: the outcome is unknown", RUN_CARRIER_UNKNOWN, 1},
        {"changes: a reader passes a split", RUN_FEED_SPLIT, 1},
        {"changes: a reader reaches a cut", RUN_FEED_CUTS, 1},
        {"changes: a group is late", RUN_FEED_LATE, 1},
        {"volumes: one is lost for good", RUN_VOLUME_LOST, 1},
        {"volumes: one displaces its stand-in", RUN_VOLUME_LATE, 1},
        {"node: a directory starts over", RUN_STARTED_OVER, 1},
        {"node: a stand-in waits for a majority", RUN_STAND_IN_WAITED, 1},
        {"volumes: the cluster outlives all founders", RUN_FOUNDERS_LOST, 1},
        {"node: a second cluster gives way", RUN_GAVE_WAY, 1},
        {"recovery: a current survivor loses nothing", RUN_RECOVERY_CURRENT, 1},
        {"recovery: an announced write is missing", RUN_RECOVERY_LAGGING, 1},
        {"recovery: a group begins anew", RUN_RECOVERY_EMPTY, 1},
        {"recovery: a split is repeated", RUN_RECOVERY_SPLIT, 1},
        {"recovery: an outcome is guessed", RUN_RECOVERY_GUESSED, 1},
        {"recovery: a series is stored anew", RUN_RECOVERY_USERS, 1},
        {"recovery: the lost nodes return before its end", RUN_RECOVERY_RETURN, 1},
        {"recovery: a cluster is recovered twice", RUN_RECOVERY_TWICE, 1},
        {"recovery: it is refused", RUN_RECOVERY_REFUSED, 1},
        {"split: planned by the cluster", RUN_SPLITS_UNASKED, 1},
        {"split: called off", RUN_CALLED_OFF, 1},
        {"split: a snapshot narrows a replica", RUN_SPLIT_MISSED, 1},
        {"split: a state leaves a shared home", RUN_HOME_LEFT, 1},
        {"split: replay spares a home", RUN_HOME_SPARED, 1},
        {"split: a flush keeps to its slots", RUN_HOME_FLUSHED, 1},
        {"router: a write is retried across a split", RUN_RETRIED_ACROSS, 1},
        {"router: a command goes back to its owner after a split", RUN_PLANNED_ANEW, 1},
    };
    bool *contains = ctx;
    for (size_t i = 0; i < COUNT_OF(points); i++) {
        if (strcmp(point->what, points[i].what) == 0) {
            contains[points[i].content] = point->count >= points[i].least;
        }
    }
}

static void note_combinations(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct carriers *c = &r->carriers;
    reached_each(note_point, out_contains);
    memcpy(&out_contains[RUN_CARRIER_KILLED], c->has_killed, sizeof c->has_killed);
}

/* A run fails unless its clients have had enough answers. */
static void note_splits(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct splitter *s = &r->splitter;
    out_contains[RUN_SPLITS] = splitter_count(s) > 0;
    out_contains[RUN_SPLITS_CALM] = splitter_count(s) > 0 && s->options.is_calm;
    out_contains[RUN_SPLITS_UPGRADED] =
        splitter_count(s) > 0 && r->plan.env.older_build_per_mille > 0;
    out_contains[RUN_SPLIT_LOSS] = s->has_lost_node;
    memcpy(&out_contains[RUN_SPLIT_CRASHED], s->has_hit, sizeof s->has_hit);
}

static void note_all(const struct run *r, bool *out_contains)
{
    note_contents(r, out_contains);
    note_changes(r, out_contains);
    note_spreading(r, out_contains);
    note_locks(r, out_contains);
    note_clocks(r, out_contains);
    note_layout(r, out_contains);
    note_users(r, out_contains);
    note_subscribers(r, out_contains);
    note_streams(r, out_contains);
    out_contains[RUN_EARLY] = tally_is_contained(r->watch.early);
    out_contains[RUN_BACKUPS] = r->backups.has_survived;
    out_contains[RUN_BACKUPS_ACROSS] = r->backups.has_crossed;
    run_deltas_note(r, out_contains);
    note_evictions(r, out_contains);
    note_feed(r, out_contains);
    note_znodes(r, out_contains);
    note_copies(r, out_contains);
    note_combinations(r, out_contains);
    note_splits(r, out_contains);
}

static struct run_result run_result(const struct run *r)
{
    struct run_result result = {
        .is_failed = r->world.is_failed,
        .kind = r->plan.kind,
        .layout = r->plan.layout,
        .nodes = r->plan.nodes,
        .groups = r->watch.group_count,
        .virtual_us = r->world.now_us,
        .events = r->world.events,
        .operations = r->workload.operations,
        .refused = r->workload.refused,
        .unknown = r->workload.unknown,
        .undecided = r->workload.history.undecided,
        .faults = faults_count(&r->world),
        .leader_changes = r->watch.leader_changes,
        .has_purpose = run_has_purpose(r),
        .snapshots = r->watch.snapshots,
        .segments_released = r->watch.segments_released,
        .segments_max = r->watch.segments_max,
        .no_space = r->workload.no_space,
        .reads_when_full = r->workload.reads_when_full,
        .deletions_when_full = r->workload.deletions_when_full,
        .failover_us = r->failover.longest_us,
        .deals = r->deals.done,
        .deals_changed = r->deals.changed,
        .deals_failed = r->deals.failed,
        .deals_appended = r->deals.appended,
        .deals_sums = r->deals.sums,
        .orphans = r->orphans.found,
        .orphans_us = r->orphans.longest_us,
        .dying_clients = r->dying_clients.rounds,
        .locks = r->lock_clients.done.done,
        .fenced_writes = r->lock_clients.written.done,
        .slow_reads = r->slow_reads.reads,
        .slow_reads_write_us = r->slow_reads.longest_us,
        .large = r->large.done,
        .large_faults = r->large.faults_last - r->large.faults_first,
        .followed = r->watch.followed,
        .followed_faults = r->watch.followed_faults_last - r->watch.followed_faults_first,
        .heavy = r->heavy.rounds,
        .heavy_write_us = r->heavy.longest_us,
        .hash = r->world.trace_hash,
    };
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        result.boots += r->nodes[i].boot_count;
    }
    memcpy(result.contains, r->contains, sizeof result.contains);
    note_all(r, result.contains);
    memcpy(result.step_count, r->steps.count, sizeof result.step_count);
    memcpy(result.failure, r->world.failure, sizeof result.failure);
    memcpy(result.death_count, r->deaths.count, sizeof result.death_count);
    memcpy(result.holds, r->world.holds, sizeof result.holds);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_env_add_holds(&r->nodes[i], result.holds);
    }
    memcpy(result.fault_count, r->world.fault_count, sizeof result.fault_count);
    return result;
}

bool run_lacks_goal(const struct run *r)
{
    return r->goal != GOAL_NONE && !r->world.is_failed && !run_result(r).contains[r->goal];
}

/* The new cluster has a world of its own, with another seed, or it would draw the same ids. */
static struct run *create_second(struct run *old)
{
    struct run *r = mem_alloc_zero(sizeof *r);
    r->report = old->report;
    world_init(&r->world, prng_next(&old->prng), old->world.is_trace_printed);
    r->world.trace_hash = old->world.trace_hash;
    r->world.round_trip_us = old->world.round_trip_us;
    r->prng = world_prng(&r->world, PURPOSE_OPTIONS);
    r->goal = old->goal;
    return r;
}

static void switch_over(struct run *source)
{
    struct run *r = create_second(source);
    draw_plan(r, PLAN_SWITCHOVER);
    run_init(r);
    run_switchover(source, r);
    world_trace(&source->world, "the trace of the other cluster is %" PRIx64, r->world.trace_hash);
    run_deinit(r);
    mem_free(r);
}

static void restore(struct run *old, struct run_result *result)
{
    struct run *r = create_second(old);
    do {
        plan_init_restore(&r->plan, &old->plan, old->world.now_us, &r->prng);
    } while (!goal_fits_restore(r->goal, &r->plan));
    run_init(r);
    r->restorer.must_abort = r->goal == RUN_ABORTED;
    r->restorer.must_resume = r->goal == RUN_RESUMED;
    run_restore_phases(r, old);
    result->is_failed = r->world.is_failed;
    memcpy(result->failure, r->world.failure, sizeof result->failure);
    result->hash = r->world.trace_hash;
    result->contains[RUN_INTO_ONE] = r->plan.founders == 1;
    result->contains[RUN_INTO_THREE] = r->plan.founders == 3;
    result->contains[RUN_INTO_SIX] = r->plan.founders == PLAN_NODES_MAX;
    result->contains[RUN_RESUMED] = r->restorer.has_resumed;
    result->contains[RUN_ABORTED] = r->restorer.has_aborted;
    result->contains[RUN_KEPT_OUT] = r->restorer.has_refused;
    run_deltas_note(r, result->contains);
    run_deinit(r);
    mem_free(r);
}

void run_take_over(struct run *r, void *owner, void (*turned)(void *owner, struct sim_env *e))
{
    r->network.owner = owner;
    r->network.turned = turned;
    r->network.crashing = NULL;
    r->network.lock_seen = NULL;
    r->network.eviction_seen = NULL;
    r->network.zk_applied = NULL;
}

void run_seed(uint64_t seed,
              enum plan_kind forced_plan,
              enum layout_kind layout,
              unsigned older_level,
              bool is_trace_printed,
              struct run_result *out_result,
              struct buf *out_report)
{
    struct run r = {.report = out_report};
    world_init(&r.world, seed, is_trace_printed);
    r.prng = world_prng(&r.world, PURPOSE_OPTIONS);
    make_plan(&r, forced_plan, older_level);
    layout_pick(&r.plan, &r.world, layout);
    run_init(&r);
    if (r.plan.kind == PLAN_VOLUMES) {
        run_volumes(&r);
    } else if (r.plan.kind == PLAN_RECOVERY) {
        run_recovery(&r);
    } else if (r.plan.kind == PLAN_SEALED) {
        run_sealed(&r);
    } else if (r.plan.kind == PLAN_SWITCHOVER) {
        switch_over(&r);
    } else {
        run_phases(&r);
    }
    if (!r.world.is_failed) {
        clients_check(&r);
    }
    if (r.plan.feed.is_on && !r.plan.admin.is_on && !r.world.is_failed) {
        run_changes_go_back(&r);
    }
    *out_result = run_result(&r);
    if (plan_has_backups(&r.plan) && !r.world.is_failed) {
        restore(&r, out_result);
    }
    out_result->has_missed_goal = r.goal != GOAL_NONE && !out_result->contains[r.goal];
    run_deinit(&r);
}
