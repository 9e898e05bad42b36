/* This file sets a run up, and collects its results. */
#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"
#include "base/mem.h"
#include "sim/client_kinds.h"
#include "sim/run_internal.h"

#define PURPOSE_OPTIONS 1u

static void on_key_ended(void *owner)
{
    struct run *r = owner;
    r->keys_ended++;
    faults_key_ended(&r->faults);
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
    faults_keep_clocks_outvoted(&r->faults);
    scenario_turned(&r->scenario, e);
    steps_turned(&r->steps, e);
    if (plan_has(&r->plan, WITH(COMBINED)) && e->is_up) {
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
    } else if (cache_see(&r->cache, database, key, o)) {
        searchers_note_eviction(&r->searchers, key);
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

static void nodes_init(struct run *r)
{
    const struct plan *plan = &r->plan;
    for (unsigned i = 0; i < plan->nodes; i++) {
        struct sim_env_options options = plan->env;
        options.skew_ppm = plan->skew_ppm[i];
        r->world.skew_ppm_most = MAX(r->world.skew_ppm_most, (uint64_t)imaxabs(options.skew_ppm));
        options.weight = plan->weights[i];
        options.zone = plan->zones[i];
        options.host = plan->hosts[i];
        sim_env_init(&r->nodes[i], &r->network, i, &options);
        if (i >= plan->founders) {
            sim_env_vacate(&r->nodes[i], SIM_CRASH_KILL);
        }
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
    nodes_init(r);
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
    carriers_init(&r->carriers, &r->faults);
    dying_clients_init(&r->dying_clients, &r->network, &plan->dying_clients);
    writers_init(&r->writers, &r->network, plan->has_writers);
    slow_reads_init(&r->slow_reads, &r->network);
    large_init(&r->large, &r->workload, plan->env.has_large_values);
    objects_init(&r->objects, &r->workload, plan_has(plan, WITH(OBJECTS)), plan->has_sets);
    waiters_init(&r->waiters, &r->workload, &r->watch, &plan->waiters);
    streams_init(&r->streams, &r->workload, &r->watch, plan->has_streams);
    fields_init(&r->fields, &r->workload, plan->has_fields);
    scanners_init(&r->scanners, &r->workload, plan->env.has_cluster_port);
    times_init(&r->times, &r->workload, plan_has(plan, WITH(CLOCKS)));
    stale_clients_init(&r->stale, &r->workload, &plan->stale);
    deploys_init(&r->deploys, &r->workload, plan->has_deploys);
    commit_clients_init(&r->commit_clients, &r->workload, plan_has(plan, WITH(COMMIT_ORDER)));
    own_writes_init(&r->own_writes, &r->workload, plan_has(plan, WITH(TRACKING)));
    bitmaps_init(&r->bitmaps, &r->workload, plan_has(plan, WITH(BITMAPS)));
    documents_init(&r->documents, &r->workload, plan_has(plan, WITH(DOCUMENTS)));
    filters_init(&r->filters, &r->workload, plan_has(plan, WITH(FILTERS)));
    searchers_init(&r->searchers, &r->workload, &plan->searchers);
    series_clients_init(&r->series,
                        &r->workload,
                        plan_has(plan, WITH(NETWORK)) ? &r->faults : NULL,
                        plan_has(plan, WITH(SERIES)));
    droppers_init(&r->droppers, &r->workload, &r->faults, &r->admin, &plan->droppers);
    cache_init(&r->cache, &r->workload, &plan->cache);
    feed_clients_init(&r->feed, &r->workload, &plan->feed);
    znodes_init(&r->znodes, &r->workload, &r->faults, &plan->znodes);
    lock_clients_init(&r->lock_clients, &r->workload, &r->faults, &plan->lock_clients);
    acl_clients_init(&r->acl_clients, &r->workload, &plan->acl_clients);
    subscribers_init(&r->subscribers, &r->workload, &plan->subscribers);
    heavy_init(&r->heavy, &r->network, plan->env.groups);
    admin_init(&r->admin, &r->workload, &r->watch, &plan->admin);
    backups_init(&r->backups, &r->deals, &r->objects, &r->faults, &r->admin);
    r->backups.series = &r->series;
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
    faults_deinit(&r->faults);
    watch_deinit(&r->watch);
    workload_deinit(&r->workload);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_env_deinit(&r->nodes[i]);
    }
    sim_network_deinit(&r->network);
    world_deinit(&r->world);
}

static struct run_result run_result(const struct run *r)
{
    return (struct run_result){
        .active_rows = r->active_rows | coverage_active_rows(r),
        .layout = r->plan.layout,
        .nodes = r->plan.nodes,
        .groups = r->watch.group_count,
        .older_level = r->plan.env.older_level,
        .virtual_us = r->world.now_us,
        .events = r->world.events,
        .operations = r->workload.operations,
        .faults = faults_count(&r->world),
        .leader_changes = r->watch.leader_changes,
    };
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
    return r;
}

void run_two_clusters(struct run *source)
{
    struct run *r = create_second(source);
    struct recipe recipe = RECIPE_ANY(r->world.seed);
    recipe.plan = source->plan.kind;
    recipe.rows = source->plan.rows;
    plan_init(&r->plan, &recipe, &r->world);
    run_init(r);
    run_switchover(source, r);
    world_trace(&source->world, "the trace of the other cluster is %" PRIx64, r->world.trace_hash);
    run_deinit(r);
    mem_free(r);
}

static void restore(struct run *old, struct coverage *coverage)
{
    struct run *r = create_second(old);
    plan_init_restore(&r->plan, &old->plan, old->world.now_us, &r->prng);
    run_init(r);
    r->restorer.must_abort = prng_chance(&r->prng, 100);
    r->restorer.must_resume = prng_chance(&r->prng, 100) && !r->restorer.must_abort;
    run_restore_phases(r, old);
    old->world.trace_hash = r->world.trace_hash;
    if (r->world.is_failed) {
        world_fail(&old->world, "%s (in the second cluster)", r->world.failure);
    }
    coverage_add(coverage, r);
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

bool run_may_go_back(const struct run *r)
{
    return !r->plan.admin.is_on && r->faults.wiped == NULL && !r->world.is_failed;
}

struct run_result run_seed(const struct recipe *recipe,
                           struct coverage *coverage,
                           struct buf *out_report)
{
    struct run r = {.report = out_report};
    world_init(&r.world, recipe->seed, recipe->is_traced);
    r.prng = world_prng(&r.world, PURPOSE_OPTIONS);
    plan_init(&r.plan, recipe, &r.world);
    run_init(&r);
    run_phases(&r);
    if (!r.world.is_failed) {
        clients_check(&r);
    }
    struct run_result result = run_result(&r);
    if (plan_has_backups(&r.plan) && !r.world.is_failed) {
        restore(&r, coverage);
    } else if (r.plan.feed.is_on && run_may_go_back(&r)) {
        run_changes_go_back(&r);
    }
    coverage_add(coverage, &r);
    excuses_add(&coverage->excuses);
    result.is_failed = r.world.is_failed;
    result.hash = r.world.trace_hash;
    memcpy(result.failure, r.world.failure, sizeof result.failure);
    run_deinit(&r);
    return result;
}
