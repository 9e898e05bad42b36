/* These are the phases of a run. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"
#include "sim/checkers/repeats.h"
#include "sim/checkers/series_queues.h"
#include "sim/client_kinds.h"
#include "sim/run_internal.h"

/* A run of several nodes goes on until it has had this much, and fails if it cannot. */
#define OPERATIONS_MIN 50u
#define FAULTS_MIN 3u
#define EXTENSIONS 4u /* of a second each, for rows that have not been active */
#define ROUND_PATIENCE_US (15 * SECOND_US)
#define CALM_US SECOND_US         /* how long clients continue after healing */
#define SETTLE_US (2 * SECOND_US) /* wait after forming before elections are banned */
#define SETTLE_GAP_US (20 * MS_US)
#define FORM_PATIENCE_US (20 * SECOND_US)   /* until all groups have leaders */
#define EXTENSION_US (60 * SECOND_US)       /* extra time to reach the run's minimums */
#define FORCE_GAP_US (4 * SECOND_US)        /* between attempts to force a leader change */
#define ANSWER_PATIENCE_US (15 * SECOND_US) /* for replies, stops and equal replicas */
#define REFUSE_PATIENCE_US (15 * SECOND_US)
#define OPERATIONS_PATIENCE_US (60 * SECOND_US)
#define SPACE_PATIENCE_US (3 * SECOND_US)   /* until writes are accepted again */
#define FREE_PATIENCE_US (60 * SECOND_US)   /* until disks are filled and freed again */
#define FREE_DISTANT_US (200 * SECOND_US)   /* paced, 2 round trips for each of 1,000 commands */
#define REPAIR_PATIENCE_US (40 * SECOND_US) /* until a rebuilt node has all its groups */
#define SCENARIO_PATIENCE_US (900 * SECOND_US)
#define HEARTBEATS 5u /* heartbeats per election timeout */
#define HEAVY_PATIENCE_US (60 * SECOND_US)
#define HEAVY_SEGMENT_BYTES (8u * MIB)
#define HEAVY_SEGMENTS 16u
#define HEAVY_RESERVE_BYTES (64u * MIB) /* also bounds how much the log may buffer */
#define SPARE_US (15 * SECOND_US)       /* how long spare_one may keep a node down */
#define SPARE_OPERATIONS 20u            /* operations that must finish in that time */
#define LOG_SLACK 3u                    /* segments allowed beyond log_segments */
#define TTL_US (3200 * MS_US)           /* the longest time to live, and a margin */
#define JUMPS_US (6 * SECOND_US)        /* Clocks that have jumped make it so much longer. */
#define LEASES_PATIENCE_US (12 * SECOND_US)
#define BOOT_GAP_US_MAX (500 * MS_US)

/* ---- conditions ------------------------------------------------------------------------------ */

static bool is_cluster(const struct run *r)
{
    return r->plan.nodes > 1;
}

static bool is_formed(const struct run *r)
{
    return watch_is_led(&r->watch);
}

static bool is_idle(const struct run *r)
{
    bool is_lost = !is_cluster(r) && r->nodes[0].has_refused;
    return is_lost || clients_find_busy(r) == NULL;
}

static bool are_waiters_idle(const struct run *r)
{
    return waiters_is_idle(&r->waiters);
}

static bool are_streams_idle(const struct run *r)
{
    return streams_are_idle(&r->streams);
}

static bool are_backups_idle(const struct run *r)
{
    return backups_are_idle(&r->backups) && restorer_is_idle(&r->restorer) &&
           archiver_is_idle(r->archiver) && replayer_is_idle(r->replayer);
}

static bool are_znodes_at_rest(const struct run *r)
{
    return znodes_are_at_rest(&r->znodes);
}

static bool are_lock_clients_gone(const struct run *r)
{
    return lock_clients_are_gone(&r->lock_clients);
}

static bool is_all_down(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (r->nodes[i].is_up) {
            return false;
        }
    }
    return true;
}

static bool is_all_up(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (!r->nodes[i].is_up && !sim_env_is_away(&r->nodes[i])) {
            return false;
        }
    }
    return true;
}

static bool is_refused(const struct run *r)
{
    return r->faults.wiped == NULL || r->faults.wiped->has_refused;
}

static bool has_newest_level(const struct sim_env *e)
{
    if (!e->is_up || node_level(e->node) != LEVEL_NEWEST) {
        return false;
    }
    for (uint32_t g = 0; g < node_group_count(e->node); g++) {
        struct node_group group;
        node_group(e->node, g, &group);
        if (group.is_here && group.level != LEVEL_NEWEST) {
            return false;
        }
    }
    return true;
}

/* A wiped member that has refused to start can never confirm a level. */
static bool has_risen(const struct run *r)
{
    bool have_all = true;
    for (const struct sim_env *e = r->nodes; e < r->nodes + r->plan.nodes; e++) {
        have_all = have_all && (sim_env_is_away(e) || has_newest_level(e));
    }
    return have_all || excuse_if(EXCUSE_LEVEL_LACKS_NODE, watch_has_refusal(&r->watch));
}

/* Waits for the replicas to converge. The check is expensive, so it runs only at intervals. */
static bool settle(struct run *r)
{
    /* A snapshot that began while the disks were filled carries all those keys, at its rate. */
    uint64_t disk_filler_us =
        r->disk_filler.bytes_most * (r->plan.nodes - 1) * SECOND_US / r->plan.env.snapshot_rate;
    /* With small steps, counting the keys after an upgrade takes an entry for each of them. */
    uint64_t chores_us = watch_has_chores(&r->watch) ? REPAIR_PATIENCE_US : 0;
    uint64_t until_us =
        r->world.now_us + world_paced(&r->world, ANSWER_PATIENCE_US + chores_us) + disk_filler_us;
    while (run_goes_on(r) && r->world.now_us < until_us) {
        if (watch_is_settled(&r->watch, r->plan.env.log_segments + LOG_SLACK)) {
            return true;
        }
        run_for(r, SETTLE_GAP_US);
    }
    return false;
}

static bool is_placed(const struct run *r)
{
    return !is_cluster(r) || watch_is_placed(&r->watch);
}

static bool is_spread(const struct run *r)
{
    return is_placed(r) && !r->watch.roster.map->is_founding;
}

static bool is_admin_done(const struct run *r)
{
    return admin_is_done(&r->admin);
}

static bool is_scenario_done(const struct run *r)
{
    return scenario_is_done(&r->scenario);
}

static bool are_chores_done(const struct run *r)
{
    return !watch_has_chores(&r->watch);
}

static bool are_queues_empty(const struct run *r)
{
    return !plan_has(&r->plan, WITH(SERIES)) || series_queues_are_empty(&r->watch);
}

static bool is_freed(const struct run *r)
{
    return r->disk_filler.state == DISK_FILLER_IDLE;
}

static bool is_read(const struct run *r)
{
    return slow_reads_is_idle(&r->slow_reads);
}

static bool is_borne(const struct run *r)
{
    return heavy_is_idle(&r->heavy);
}

static bool are_rounds_over(const struct run *r)
{
    return failover_is_idle(&r->failover) && orphans_is_idle(&r->orphans);
}

static bool is_repaired(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        bool is_whole = r->nodes[i].is_vacant || watch_is_whole(&r->watch, i);
        if (r->nodes[i].is_waiting_for_operator || !is_whole) {
            return false;
        }
    }
    return true;
}

static bool has_operations(const struct run *r)
{
    return !is_cluster(r) || r->workload.operations >= OPERATIONS_MIN;
}

static bool has_trouble(const struct run *r)
{
    bool is_due =
        is_cluster(r) && r->plan.has_faults && r->plan.faults_us > 0 && !r->plan.admin.is_on;
    return !is_due || (faults_count(&r->world) >= FAULTS_MIN && r->watch.leader_changes > 0);
}

/* ---- phases ---------------------------------------------------------------------------------- */

static void fire_first_boot(void *owner, void *item, uint64_t tag)
{
    (void)owner;
    (void)tag;
    sim_env_boot(item);
}

/* The initial members start in random order within half a second. */
static void boot(struct run *r)
{
    for (unsigned i = 0; i < r->plan.founders; i++) {
        uint64_t delay_us = is_cluster(r) ? prng_below(&r->prng, BOOT_GAP_US_MAX) : 0;
        world_schedule(&r->world, delay_us, fire_first_boot, r, &r->nodes[i], 0);
    }
    if (is_cluster(r)) {
        watch_start(&r->watch);
    }
}

void run_form(struct run *r)
{
    boot(r);
    if (r->plan.is_hard_start) {
        return;
    }
    if (!run_until_true(r, is_formed, FORM_PATIENCE_US) && run_goes_on(r)) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world, "the cluster was not formed in time");
    }
    /*
     * Only the map tells the nodes who shares a host. Far apart, a founding outlasts the timeout of
     * the commands that it holds, and a gentle run permits no error.
     */
    if (r->plan.hosts[0] != 0 || (r->plan.workload.is_gentle && r->world.round_trip_us > 0)) {
        (void)run_until_true(r, is_spread, FORM_PATIENCE_US);
    }
    if (r->plan.kind == PLAN_CALM) {
        run_for(r, world_paced(&r->world, SETTLE_US));
        watch_fix_terms(&r->watch);
    }
}

/* Stops the node if it runs an older build. From now on it starts with the newest. */
static void upgrade_one(struct run *r, struct sim_env *e)
{
    e->options.older_build_per_mille = 0;
    if (run_goes_on(r) && e->is_up && e->is_older) {
        sim_env_stop(e);
        run_for(r, SECOND_US);
    }
}

/* Runs for the planned time, and a little longer while some row has not been active. */
static void work(struct run *r)
{
    struct repeats before = repeats_so_far();
    uint64_t us = r->plan.faults_us;
    if (r->plan.is_upgraded_early) {
        run_for(r, us / 2);
        for (unsigned i = 0; i < r->plan.nodes; i++) {
            upgrade_one(r, &r->nodes[i]);
        }
        us -= us / 4;
    }
    run_for(r, us);
    if (r->plan.kind == PLAN_CALM) {
        repeats_expect_none(&r->world, &before);
    }
    for (unsigned i = 0; i < EXTENSIONS && run_goes_on(r) && r->plan.kind == PLAN_SWARM; i++) {
        r->active_rows |= coverage_active_rows(r);
        run_for(r, r->active_rows != r->plan.rows ? world_paced(&r->world, SECOND_US) : 0);
    }
    uint64_t until_us = r->world.now_us + world_paced(&r->world, EXTENSION_US);
    while (run_goes_on(r) && !has_trouble(r) && r->world.now_us < until_us) {
        if (r->watch.leader_changes == 0) {
            faults_force_leader_change(&r->faults);
        }
        (void)run_until_true(r, has_trouble, FORCE_GAP_US);
    }
}

/*
 * Clients may write as fast as a new replica applies. They are slowed down only when it has not
 * gained on them for 20 s (SNAP-9), so there is no fixed time to catch up. But it must keep
 * gaining.
 */
static void expect_copies(struct run *r, condition_fn is_true, const char *else_failure)
{
    uint64_t before = UINT64_MAX;
    while (!run_until_true(r, is_true, REPAIR_PATIENCE_US) && run_goes_on(r) &&
           watch_spool_bytes(&r->watch) > 0 && watch_spool_bytes(&r->watch) < before) {
        before = watch_spool_bytes(&r->watch);
    }
    run_expect(r, is_true, 0, else_failure);
}

/* The archiver may owe several backups, and each of them has the same time. */
static void expect_backups(struct run *r)
{
    unsigned before = 0;
    do {
        before = r->archiver != NULL ? r->archiver->moments.last : 0;
    } while (!run_until_true(r, are_backups_idle, REPAIR_PATIENCE_US) && run_goes_on(r) &&
             r->archiver != NULL && r->archiver->moments.last > before);
    run_expect(r, are_backups_idle, 0, "no backup succeeds after healing");
}

/* Checks that rebuilt replicas count fully: the cluster must survive the loss of any one node. */
static void spare_one(struct run *r)
{
    struct sim_env *e = &r->nodes[prng_below(&r->prng, r->plan.nodes)];
    if (!run_goes_on(r) || !e->is_up) {
        return;
    }
    uint64_t before = r->workload.operations;
    r->workload.options.is_pinned = false; /* All clients might be those of that node. */
    e->is_kept_down = true;
    sim_env_crash(e, SIM_CRASH_POWER_LOSS);
    uint64_t until_us = r->world.now_us + world_paced(&r->world, SPARE_US);
    while (run_goes_on(r) && r->world.now_us < until_us &&
           r->workload.operations < before + SPARE_OPERATIONS) {
        run_for(r, SECOND_US);
    }
    if (run_goes_on(r) && r->workload.operations < before + SPARE_OPERATIONS) {
        world_fail(&r->world, "%s cannot be spared after a rebuild", e->name);
    }
    sim_env_release(e);
    run_expect(r, is_all_up, ANSWER_PATIENCE_US, "a node does not come back");
}

/*
 * Unnoticed damage could later end a leadership, or take out a second node during spare_one. The
 * operator therefore runs `dougong verify` now.
 */
static void scrub(struct run *r)
{
    run_expect(r, is_repaired, REPAIR_PATIENCE_US, "a rebuilt node does not catch up");
    for (unsigned i = 0; is_cluster(r) && run_goes_on(r) && i < r->plan.nodes; i++) {
        run_scrub_rot(r, &r->nodes[i]);
        run_expect(r, is_repaired, REPAIR_PATIENCE_US, "a scrubbed node does not catch up");
    }
}

/* Upgrades the nodes that still run an older build, one at a time, while clients keep working. */
static void upgrade(struct run *r)
{
    for (unsigned i = 0; run_goes_on(r) && i < r->plan.nodes; i++) {
        bool is_older = r->nodes[i].is_older;
        upgrade_one(r, &r->nodes[i]);
        if (is_older) {
            run_expect(r, is_all_up, ANSWER_PATIENCE_US, "an upgraded node does not come back");
        }
    }
    run_expect(r, has_risen, ANSWER_PATIENCE_US, "the level does not rise after the last upgrade");
}

static bool has_split(const struct run *r)
{
    return splitter_count(&r->splitter) > 0;
}

static bool is_splitter_idle(const struct run *r)
{
    return !r->splitter.asker.is_busy;
}

/* Faults or older builds may have let no split succeed so far. */
static void split_at_last(struct run *r)
{
    if (r->plan.splitter.count > 0 && !has_split(r)) {
        r->splitter.options.may_crash = false;
        splitter_start(&r->splitter);
        run_expect(r, has_split, REPAIR_PATIENCE_US, "no group splits after healing");
        splitter_stop(&r->splitter);
    }
    run_expect(r, is_splitter_idle, ANSWER_PATIENCE_US, "DOUGONG SPLIT is not answered");
}

void run_end_faults(struct run *r)
{
    steps_stop(&r->steps);
    splitter_stop(&r->splitter);
    admin_finish(&r->admin);
    faults_heal(&r->faults);
}

static void heal(struct run *r)
{
    failover_stop(&r->failover);
    orphans_stop(&r->orphans);
    clients_end(r, CLIENTS_END_WITH_FAULTS);
    run_expect(r, are_rounds_over, ROUND_PATIENCE_US, "a round of deaths did not end");
    waiters_heal(&r->waiters);
    r->znodes.options.has_elections = false;
    run_end_faults(r);
    workload_expect_answers(&r->workload);
    workload_expect_space(&r->workload, SPACE_PATIENCE_US);
    /* Healing does not hasten a retransmission, which may hold up a link for seconds. */
    if (r->network.late_until_us > r->world.now_us + CALM_US) {
        run_for(r, r->network.late_until_us - r->world.now_us);
    }
    run_for(r, world_paced(&r->world, CALM_US));
    run_expect(r, is_refused, REFUSE_PATIENCE_US, "an emptied node did not refuse to go on");
    run_expect(r, has_operations, OPERATIONS_PATIENCE_US, "clients got too few answers");
    if (run_goes_on(r) && r->plan.splitter.count > 0 && !has_split(r)) {
        faults_return_volume(&r->faults); /* A split needs all voters. */
    }
    expect_copies(r, is_admin_done, "the changes of members do not come to an end");
    scrub(r);
    if (plan_has(&r->plan, WITH(ROT)) && r->world.fault_count[SIM_FAULT_REBUILD] > 0) {
        spare_one(r);
    }
    upgrade(r);
    split_at_last(r);
    expect_copies(r, is_placed, "the replicas do not become as the map wishes");
    expect_backups(r);
    clients_end(r, CLIENTS_END_WHEN_HEALED);
    if (!run_until_true(r, is_idle, ANSWER_PATIENCE_US) && run_goes_on(r)) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world,
                   "clients still wait for answers after healing: %s",
                   clients_find_busy(r));
    }
    if (r->plan.cache.is_on && !r->plan.cache.has_story && run_goes_on(r)) {
        run_evictions(r); /* The last waiters need writes. */
    }
    if (r->plan.kind == PLAN_SPREAD) {
        run_spread_judge(r);
    }
    run_for(r, world_paced(&r->world, CALM_US) - CALM_US + TTL_US);
    clients_end(r, CLIENTS_END_AFTER_WRITERS);
    run_expect(r, are_waiters_idle, ANSWER_PATIENCE_US, "a waiter is not served after healing");
    run_for(r, r->world.fault_count[SIM_FAULT_CLOCK_JUMP] > 0 ? JUMPS_US : 0);
    clients_end(r, CLIENTS_END_LAST);
    run_expect(r, are_streams_idle, ANSWER_PATIENCE_US, "a reader of streams does not give up");
    run_expect(r, are_znodes_at_rest, REPAIR_PATIENCE_US, "a session or a znode outlives its time");
    run_expect(r, are_lock_clients_gone, LEASES_PATIENCE_US, "a lease outlives its client");
}

static void read_all(struct run *r, unsigned node, const char *what)
{
    if (!run_goes_on(r) || sim_env_is_away(&r->nodes[node])) {
        return;
    }
    world_trace(&r->world, "reading all keys through %s %s", r->nodes[node].name, what);
    clients_read_all(r, node);
    run_expect(r, is_idle, ANSWER_PATIENCE_US, "the last reader still waits for answers");
    run_expect(r, are_waiters_idle, ANSWER_PATIENCE_US, "the awaited keys cannot be read");
    run_expect(r, are_streams_idle, OPERATIONS_PATIENCE_US, "the streams cannot be read");
    run_expect_closed_conns(r, ANSWER_PATIENCE_US);
}

/* Reads all keys through every node. This long after healing, any election is a failure. */
static void read_everywhere(struct run *r, const char *what)
{
    /* A job that hangs outlasts the healing, and may hold back the news of an earlier election. */
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        uint64_t hangs_until_us = r->nodes[i].sight.any_hangs_until_us;
        uint64_t calm_us = hangs_until_us + world_paced(&r->world, CALM_US);
        if (hangs_until_us > 0 && calm_us > r->world.now_us) {
            run_for(r, calm_us - r->world.now_us);
        }
    }
    if (is_cluster(r)) {
        watch_fix_terms(&r->watch);
    }
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        read_all(r, i, what);
    }
}

/* After a clean restart the stores are synced, and show all of the state. */
static void compare(struct run *r, bool is_synced)
{
    run_expect(r, are_queues_empty, ANSWER_PATIENCE_US, "a source keeps the buckets of its rule");
    if (is_cluster(r) && !settle(r) && run_goes_on(r)) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world, "the replicas do not become equal");
    }
    run_expect(r, are_chores_done, ANSWER_PATIENCE_US, "chores are left undone");
    watch_audit(&r->watch);
    splitter_audit(&r->splitter);
    roster_audit_rows(&r->watch.roster, is_synced);
}

/* Has one client fill and free the disks, mostly all of them. */
static void fill_and_free(struct run *r)
{
    r->watch.are_terms_fixed = false; /* a node with a full disk hands over its groups */
    unsigned node = run_pick_node(r);
    unsigned some = 1 + (unsigned)prng_below(&r->prng, r->plan.nodes);
    uint64_t way = prng_below(&r->prng, 3);
    disk_filler_start(&r->disk_filler, node, way < 2 ? r->plan.nodes : some, way == 1);
    uint64_t us = r->world.round_trip_us > 0 ? FREE_DISTANT_US : FREE_PATIENCE_US;
    run_expect(r, is_freed, us, "disks that are full are not freed");
    compare(r, false);
}

static void read_slowly(struct run *r)
{
    const struct sim_env_options *o = &r->plan.env;
    slow_reads_start(&r->slow_reads, o->election_timeout_ms * MS_US / HEARTBEATS);
    run_for(r, SLOW_READS_US);
    slow_reads_stop(&r->slow_reads);
    run_expect(r, is_read, ANSWER_PATIENCE_US, "a read waits in vain");
    run_for(r, SECOND_US);
}

static void stop_all(struct run *r)
{
    r->watch.are_terms_fixed = false;
    r->workload.options.is_calm = false;
    r->workload.options.is_gentle = false;
    for (unsigned i = 0; run_goes_on(r) && i < r->plan.nodes; i++) {
        sim_env_stop(&r->nodes[i]);
    }
}

/* A node that still hands its groups over is up, but has not synced its store. */
static bool have_all_restarted(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (r->nodes[i].is_up && r->nodes[i].is_stopping) {
            return false;
        }
    }
    return is_all_up(r);
}

static void restart_all(struct run *r)
{
    stop_all(r);
    run_for(r, SECOND_US);
    run_expect(r,
               have_all_restarted,
               ANSWER_PATIENCE_US,
               "not all nodes are up after a clean stop");
}

/* Restarts all nodes with either realistic sizes or the plan's small ones. */
static void resize(struct run *r, bool is_large)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        struct sim_env_options *o = &r->nodes[i].options;
        o->log_segment_bytes = is_large ? HEAVY_SEGMENT_BYTES : r->plan.env.log_segment_bytes;
        o->log_segments = is_large ? HEAVY_SEGMENTS : r->plan.env.log_segments;
        o->disk_reserve = is_large ? HEAVY_RESERVE_BYTES : r->plan.env.disk_reserve;
        o->store_write_back_rows = is_large ? 0 : r->plan.env.store_write_back_rows;
        o->store_write_back_bytes = is_large ? 0 : r->plan.env.store_write_back_bytes;
        o->cache_memory = is_large ? 0 : r->plan.env.cache_memory;
        o->trailing_bytes = is_large ? 0 : r->plan.env.trailing_bytes;
        o->has_small_steps = !is_large && r->plan.env.has_small_steps;
        o->payload_bytes = is_large ? 0 : r->plan.env.payload_bytes;
    }
    restart_all(r);
}

/*
 * Below LEVEL_FRAGMENTS, small writes wait while the log writes a whole large value. A wiped member
 * keeps the level down for good if the others last saw it running an older build.
 */
static bool can_log_fragments(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (r->nodes[i].is_up && node_level(r->nodes[i].node) < LEVEL_FRAGMENTS) {
            return false;
        }
    }
    return true;
}

/* Runs the heavy check. There are no faults, so only the value's size can cause an election. */
static void bear_heavy(struct run *r)
{
    if (!can_log_fragments(r)) {
        return;
    }
    /* From now on a snapshot may carry the value, as thousands of pages. */
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        r->nodes[i].options.snapshot_chunk_bytes = 0;
    }
    resize(r, true);
    run_expect(r, is_formed, FORM_PATIENCE_US, "not all groups have leaders after a clean restart");
    run_for(r, world_paced(&r->world, SETTLE_US));
    watch_fix_terms(&r->watch);
    heavy_start(&r->heavy);
    run_expect(r, is_borne, HEAVY_PATIENCE_US, "a value at the limit is not answered");
    heavy_stop(&r->heavy);
    resize(r, false);
}

/* Flips a bit while the node is down. The node must refuse to start or have all its data intact. */
static void rot(struct run *r)
{
    struct sim_env *e = &r->nodes[0];
    e->is_kept_down = true;
    stop_all(r);
    (void)run_until_true(r, is_all_down, ANSWER_PATIENCE_US);
    if (!run_goes_on(r)) {
        return;
    }
    sim_env_rot_any(e);
    e->is_start_allowed_to_fail = true;
    sim_env_boot(e);
    read_all(r, 0, "after rot");
}

unsigned run_pick_node(struct run *r)
{
    unsigned node = (unsigned)prng_below(&r->prng, r->plan.nodes);
    while (r->nodes[node].is_vacant || (r->nodes[node].has_refused && is_cluster(r))) {
        node = (node + 1) % r->plan.nodes;
    }
    return node;
}

/* Each of these checks costs about as much as the rest of a run, so a run has at most one. */
static void check_further(struct run *r)
{
    const struct plan *plan = &r->plan;
    if (!run_goes_on(r) || plan->kind != PLAN_SWARM) {
        return;
    }
    if (plan->has_heavy) {
        bear_heavy(r);
    } else if (plan_has(plan, WITH(FULL)) && prng_chance(&r->prng, 700 / plan_crowd(plan))) {
        fill_and_free(r);
    } else if (plan_has(plan, WITH(COLD)) && !plan_has(plan, WITH(SMALL_BUFFERS)) &&
               prng_chance(&r->prng, 100)) {
        read_slowly(r);
    }
}

static void run_failover(struct run *r)
{
    failover_start(&r->failover);
}

static void run_gateways(struct run *r)
{
    orphans_start(&r->orphans);
}

static void run_scenario(struct run *r)
{
    scenario_start(&r->scenario);
    run_expect(r, is_scenario_done, SCENARIO_PATIENCE_US, "the scenario does not come to its end");
}

static void (*const stories[])(struct run *r) = {
#define PLAN(constant, name, per_mille, pick, story, ...) story,
#include "sim/plans/plans.def"
#undef PLAN
};

static void start_trouble(struct run *r)
{
    if (r->plan.admin.is_on) {
        run_expect(r, is_placed, FORM_PATIENCE_US, "the founders do not get a map");
    }
    if (!run_goes_on(r)) {
        return;
    }
    if (r->plan.admin.is_on) {
        admin_start(&r->admin);
    }
    splitter_start(&r->splitter);
    if (stories[r->plan.kind] != NULL) {
        stories[r->plan.kind](r);
        return;
    }
    if (r->plan.admin.is_on) {
        steps_start(&r->steps);
    }
    if (r->plan.has_faults) {
        faults_start(&r->faults);
    }
}

void run_await_backups(struct run *r)
{
    run_expect(r, are_backups_idle, 2 * OPERATIONS_PATIENCE_US, "the last backup does not end");
}

void run_phases(struct run *r)
{
    if (r->plan.kind >= PLAN_VOLUMES) {
        stories[r->plan.kind](r);
        return;
    }
    run_form(r);
    clients_start(r);
    if (plan_has_outages(&r->plan)) {
        run_hosts(r);
    } else {
        start_trouble(r);
    }
    run_start_backups(r);
    work(r);
    heal(r);
    if (r->plan.cache.has_story && run_goes_on(r)) {
        run_evictions(r);
    }
    read_everywhere(r, "at the end");
    run_scrubs_end(r);
    compare(r, false);
    if (plan_has_backups(&r->plan)) {
        run_finish_backups(r);
        return; /* It is the new cluster that is restarted. */
    }
    check_further(r);
    restart_all(r);
    read_all(r, run_pick_node(r), "after a clean restart");
    compare(r, true);
    if (run_goes_on(r) && !is_cluster(r) && prng_chance(&r->prng, 500)) {
        rot(r);
    }
    run_expect(r, has_trouble, 0, "too few faults have struck, or no leader has changed");
    if (run_goes_on(r) && r->plan.kind == PLAN_COPIES) {
        run_copies_restore_all(r);
    }
}

void run_compare_at_rest(struct run *r)
{
    run_expect(r,
               is_admin_done,
               REPAIR_PATIENCE_US,
               "the changes of members do not come to an end");
    run_expect(r, is_all_up, ANSWER_PATIENCE_US, "a node does not come back");
    scrub(r);
    run_expect(r, is_placed, REPAIR_PATIENCE_US, "the replicas do not become as the map wishes");
    run_scrubs_stop(r);
    run_for(r, world_paced(&r->world, CALM_US)); /* Dropped replicas leave the stores. */
    compare(r, false);
}

void run_restore_phases(struct run *r, struct run *old)
{
    run_form(r);
    start_trouble(r);
    run_start_restore(r, old);
    (void)run_until_true(r, are_backups_idle, r->plan.faults_us);
    run_end_faults(r);
    run_expect(r, are_backups_idle, OPERATIONS_PATIENCE_US, "no restore succeeds after healing");
    run_compare_at_rest(r);
    restart_all(r);
    compare(r, true);
    run_finish_restore(r);
    run_expect(r, are_backups_idle, OPERATIONS_PATIENCE_US, "the restored cluster does not answer");
}
