#include "sim/machine/env.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/level.h"
#include "base/mem.h"
#include "ports/front/front.h"
#include "sim/checkers/excuses.h"
#include "sim/machine/internal.h"
#include "sim/machine/io_threads.h"
#include "sim/machine/tls.h"

#define SMALL_SHARES_PART 16u
#define IDLE_TURNS_MAX 1000u
#define MILLION 1000000
#define DISK_BYTES_DEFAULT ((uint64_t)1 << 40)
/* A node has PATIENCE_US to halt after an I/O error, or to stop when asked to. */
#define PAUSE_LOOK_US (200 * MS_US)
#define PATIENCE_US (10 * SECOND_US)
#define LOOP_DELAY_US_MAX 50u
/* node_check walks over all queues, so it runs once in so many turns, except in a replay. */
#define CHECK_TURNS 16u
#define SLOWED_CHECK_TURNS 200u

enum prng_purpose {
    PURPOSE_DELAYS,
    PURPOSE_NODE,
    PURPOSE_DISK,
    PURPOSE_COUNT,
};

static void refuse(struct sim_env *e);

void sim_env_misuse(struct sim_env *e, const char *what)
{
    world_fail(e->world, "%s breaks the env contract: %s (place %d)", e->name, what, (int)e->place);
}

void sim_env_check_loop(struct sim_env *e, const char *call)
{
    if (e->place != SIM_PLACE_LOOP && e->place != SIM_PLACE_START) {
        sim_env_misuse(e, call);
    }
}

/* Returns whether an injected fault explains a halt or a logged error. */
static bool is_explained(const struct sim_env *e)
{
    return e->disk.is_dead || e->disk.has_failed || e->is_start_allowed_to_fail || e->is_rotten;
}

/* Returns whether the text is that of a node which rightly gives up because it was removed. */
static bool is_farewell(const struct sim_env *e, const char *text)
{
    return e->is_removed && strstr(text, "was removed from the cluster") != NULL;
}

static void end_for_good(struct sim_env *e)
{
    e->is_vacant = true;
    e->is_kept_down = true;
    sim_env_end(e, SIM_CRASH_KILL);
}

/* ---- clocks, random numbers, timers ---------------------------------------------------------- */

static uint64_t skewed(const struct sim_env *e, uint64_t us)
{
    return us * (uint64_t)(MILLION + e->options.skew_ppm) / MILLION;
}

/* A slowed machine is ahead of the world by the work of its turn. */
static uint64_t own_time_us(const struct sim_env *e)
{
    return e->world->now_us + (sim_env_is_priced(e) ? 0 : sim_cpu_busy_us(e));
}

static uint64_t clock_us(const struct sim_env *e)
{
    return e->clock_base_us + skewed(e, own_time_us(e) - e->clock_from_us);
}

/* Returns the world time at which the node's clock shows `us`, rounded up. */
static uint64_t world_time_of(const struct sim_env *e, uint64_t us)
{
    if (us <= e->clock_base_us) {
        return e->clock_from_us;
    }
    uint64_t passed = us - e->clock_base_us;
    return e->clock_from_us + passed * MILLION / (uint64_t)(MILLION + e->options.skew_ppm) + 1;
}

static uint64_t now_us(struct env *env)
{
    struct sim_env *e = sim_env_of(env);
    if (e->place == SIM_PLACE_JOB) {
        return clock_us(e) + e->job_read_us;
    }
    sim_env_check_loop(e, "now_us");
    return clock_us(e);
}

uint64_t sim_env_wall_us(const struct sim_env *e)
{
    /* A negative offset wraps and subtracts. */
    uint64_t start_ms = SIM_WALL_START_MS + (uint64_t)e->options.wall_offset_ms;
    return start_ms * MS_US + skewed(e, own_time_us(e));
}

static uint64_t wall_us(struct env *env)
{
    sim_env_check_loop(sim_env_of(env), "wall_us");
    return sim_env_wall_us(sim_env_of(env));
}

static uint64_t random_bits(struct env *env)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "random");
    return prng_next(&e->prng_node);
}

static void timer_start(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "timer_start");
    timers_start(&e->timers, timer, clock_us(e) + delay_ms * MS_US);
}

static void timer_stop(struct env *env, struct env_timer *timer)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "timer_stop");
    timers_stop(&e->timers, timer);
}

/* ---- the loop -------------------------------------------------------------------------------- */

static void fire_wake(void *owner, void *item, uint64_t tag);

static void schedule_wake(struct sim_env *e, uint64_t at_us)
{
    uint64_t at = MAX(at_us, e->world->now_us + sim_cpu_busy_us(e));
    at += e->options.turn_us > 0 ? e->options.turn_us - at % e->options.turn_us : 0;
    if (at < e->wake_at_us) {
        e->wake_at_us = at;
        e->wake_tag++;
        world_schedule(e->world, at - e->world->now_us, fire_wake, e, NULL, e->wake_tag);
    }
}

void sim_env_wake(struct sim_env *e)
{
    if (e->inbox_count > 0) {
        uint64_t delay_us = sim_env_is_priced(e) ? 1 : prng_between(&e->prng, 1, LOOP_DELAY_US_MAX);
        schedule_wake(e, e->world->now_us + delay_us);
    }
    uint64_t due_us = timers_next_due_us(&e->timers);
    if (due_us != UINT64_MAX) {
        schedule_wake(e, world_time_of(e, due_us));
    }
}

void sim_env_deliver(struct sim_env *e, enum sim_delivery_kind kind, void *item)
{
    ensure(e->is_up || e->place == SIM_PLACE_START);
    if (e->inbox_first + e->inbox_count == e->inbox_capacity) {
        if (e->inbox_first > 0) {
            memmove(e->inbox, e->inbox + e->inbox_first, e->inbox_count * sizeof e->inbox[0]);
            e->inbox_first = 0;
        } else {
            e->inbox_capacity = e->inbox_capacity > 0 ? e->inbox_capacity * 2 : 64;
            e->inbox = mem_realloc(e->inbox, e->inbox_capacity * sizeof e->inbox[0]);
        }
    }
    e->inbox[e->inbox_first + e->inbox_count] =
        (struct sim_delivery){.kind = (int)kind, .item = item};
    e->inbox_count++;
    if (e->place == SIM_PLACE_OUTSIDE) {
        sim_env_wake(e);
    }
}

static void fire_delivery(struct sim_env *e)
{
    struct sim_delivery d = e->inbox[e->inbox_first];
    e->inbox_first++;
    e->inbox_count--;
    e->idle_turns = 0;
    if (d.kind == SIM_DELIVERY_WORK_DONE) {
        struct env_work *work = d.item;
        world_trace(e->world, "%s work done", e->name);
        work->done(work);
    } else {
        sim_net_fire(d.item, (enum sim_delivery_kind)d.kind);
    }
}

/* Counts one delivery and returns true if the planned crash is now due. */
static bool crash_is_due(struct sim_env *e)
{
    return e->deliveries_until_crash > 0 && --e->deliveries_until_crash == 0;
}

static void call_turn(struct sim_env *e)
{
    if (e->env.turn != NULL && !e->env.is_halted) {
        e->env.turn(e->env.turn_owner);
    }
}

/* Runs timers and some events in either order, then env->turn. Returns true if a crash is due. */
static bool run_turn(struct sim_env *e)
{
    bool timers_first = prng_chance(&e->prng, 500);
    if (timers_first) {
        timers_fire(&e->timers, clock_us(e));
    }
    uint64_t limit = prng_between(&e->prng, 1, e->options.deliveries_max);
    for (uint64_t i = 0; i < limit && e->inbox_count > 0 && !e->env.is_halted; i++) {
        fire_delivery(e);
        if (crash_is_due(e)) {
            return true;
        }
    }
    if (!timers_first && !e->env.is_halted) {
        timers_fire(&e->timers, clock_us(e));
    }
    call_turn(e);
    return crash_is_due(e);
}

/* Runs one pass in the order of the real loop, which gives the node two turns (adapters/uv). */
static void run_priced_pass(struct sim_env *e)
{
    sim_cpu_enter(e, &e->cpu.loop);
    sim_cpu_charge(e, SIM_COST_POLL, 1);
    for (size_t left = e->inbox_count; left > 0 && !e->env.is_halted; left--) {
        fire_delivery(e);
    }
    call_turn(e);
    if (!e->env.is_halted) {
        timers_fire(&e->timers, clock_us(e));
    }
    call_turn(e);
    sim_io_flush(e);
    (void)sim_cpu_leave(e);
}

/* Carries out a halt or stop after the node's code has returned. Returns true if the node lives. */
static bool settle(struct sim_env *e)
{
    if (e->node != NULL) {
        e->number = node_number(e->node);
    }
    if (e->env.is_halted && is_farewell(e, e->halt_text)) {
        reached("sim: a removed node hears of it late");
        end_for_good(e);
        return false;
    }
    if (e->env.is_halted) {
        world_trace(e->world, "%s ends after its halt", e->name);
        if (e->is_start_allowed_to_fail && !e->disk.has_failed) {
            refuse(e);
            return false;
        }
        if (e->is_rotten && !e->disk.has_failed) {
            sim_env_call_operator(e, e->halt_text);
            return false;
        }
        /* After an I/O error the node restarts on the same page cache, or after a power loss. */
        bool keeps_cache = !e->disk.has_failed || prng_chance(&e->prng, 500);
        sim_env_end(e, keeps_cache ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
        return false;
    }
    if (e->is_stopped) {
        if (sim_disk_open_files(&e->disk) > 0) {
            world_fail(e->world, "%s left files open after a clean stop", e->name);
        }
        if (node_wants_rebuild(e->node)) {
            sim_env_rebuild_itself(e);
            return false;
        }
        bool is_switched_off = e->options.host == 0 && prng_chance(&e->prng, 500);
        sim_env_end(e, is_switched_off ? SIM_CRASH_POWER_LOSS : SIM_CRASH_KILL);
        return false;
    }
    sim_env_wake(e);
    return true;
}

uint64_t sim_env_pause_left_us(const struct sim_env *e)
{
    uint64_t left_us = e->paused_until_us - e->world->now_us;
    return MIN(left_us, PAUSE_LOOK_US);
}

static void fire_wake(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag != e->wake_tag || !e->is_up) {
        return;
    }
    e->wake_at_us = UINT64_MAX;
    if (e->world->now_us < e->paused_until_us) {
        schedule_wake(e, e->world->now_us + sim_env_pause_left_us(e));
        return;
    }
    e->place = SIM_PLACE_LOOP;
    bool crashes = false;
    if (sim_env_is_priced(e)) {
        run_priced_pass(e);
    } else {
        sim_cpu_set_payer(e);
        crashes = run_turn(e);
        sim_cpu_set_payer(NULL);
    }
    e->place = SIM_PLACE_OUTSIDE;
    /* A node that joins uses its disk on the loop, and the disk may die there. */
    if (crashes || (e->disk.is_dead && e->number == 0)) {
        sim_env_crash(e, e->planned_crash);
        return;
    }
    if (!settle(e)) {
        return;
    }
    bool goes_on = timers_next_due_us(&e->timers) <= clock_us(e) && sim_cpu_busy_us(e) == 0;
    e->idle_turns = goes_on ? e->idle_turns + 1 : 0;
    if (e->idle_turns > IDLE_TURNS_MAX) {
        world_fail(e->world, "%s spins: %u turns in a row had no event", e->name, IDLE_TURNS_MAX);
    }
    unsigned usual_turns = e->world->is_trace_printed ? 1 : CHECK_TURNS;
    bool is_checked = ++e->turns % (e->cpu.slowdown > 0 ? SLOWED_CHECK_TURNS : usual_turns) == 0;
    if (e->node != NULL && !sim_env_is_priced(e) && is_checked) {
        node_check(e->node);
    }
    if (e->network->turned != NULL) {
        e->network->turned(e->network->owner, e);
    }
}

/* Returns when the machine can make progress again after a pause or a hung disk. */
static uint64_t able_at_us(const struct sim_env *e)
{
    return MAX(e->paused_until_us, e->slow_jobs_until_us);
}

/* Far from the others, a stopping node gives its clients' commands more time. */
static uint64_t time_to_end_us(const struct sim_env *e)
{
    uint64_t limit_ms = env_patience_ms(&e->env, SERVER_STOP_LIMIT_MS, SERVER_STOP_LIMIT_TRIPS);
    return PATIENCE_US + (e->is_stopping ? (limit_ms - SERVER_STOP_LIMIT_MS) * MS_US : 0);
}

static uint64_t patience_us(const struct sim_env *e)
{
    uint64_t now_us = e->world->now_us;
    return (able_at_us(e) > now_us ? able_at_us(e) - now_us : 0) + time_to_end_us(e);
}

static void fire_patience_ends(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    if (tag != e->boot) {
        return;
    }
    if (e->world->now_us < able_at_us(e) + time_to_end_us(e)) {
        world_schedule(e->world, patience_us(e), fire_patience_ends, e, item, tag);
        return; /* a pause or a hung disk has extended the deadline */
    }
    world_fail(e->world, "%s %s", e->name, (const char *)item);
}

void sim_env_expect_end(struct sim_env *e, const char *else_failure)
{
    world_schedule(e->world,
                   patience_us(e),
                   fire_patience_ends,
                   e,
                   (void *)(uintptr_t)else_failure,
                   e->boot);
}

/* ---- log and halt ---------------------------------------------------------------------------- */

static bool may_level_rise(const struct sim_env *e)
{
    bool may_rise = true;
    for (unsigned i = 0; i < e->network->machine_count; i++) {
        const struct sim_env *other = e->network->machines[i];
        may_rise = may_rise && (other->has_run_newest || other->is_vacant || other->is_removed);
    }
    return may_rise;
}

static bool is_new_level_written(const struct sim_env *e, const char *line)
{
    static const char head[] = "level written level=";
    return strncmp(line, head, sizeof head - 1) == 0 &&
           strtoul(line + sizeof head - 1, NULL, 10) > e->options.older_level;
}

static void note_pass(struct sim_env *e, const char *line)
{
    static const char head[] = "leadership handed over group=";
    if (strncmp(line, head, sizeof head - 1) == 0 && strstr(line, "disk=sound") != NULL) {
        unsigned long group = strtoul(line + sizeof head - 1, NULL, 10);
        ensure(group < SIM_GROUPS_MAX);
        e->passed_us[group] = e->world->now_us;
    }
}

static void log_line(struct env *env, enum env_level level, const char *line)
{
    static const char *const names[] = {"debug", "info", "warning", "error"};
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "log");
    world_trace(e->world, "%s log %s %s", e->name, names[level], line);
    note_pass(e, line);
    e->twins_logged += strstr(line, "twin refused") == line ? 1 : 0;
    if (is_new_level_written(e, line) && !may_level_rise(e)) {
        world_fail(e->world, "%s stores a level that another node has never had", e->name);
    }
    bool is_finding = e->has_had_altered_row && strstr(line, "index_damaged") == line;
    if (level == ENV_LEVEL_ERROR && !is_explained(e) && !is_finding) {
        world_fail(e->world, "%s logged an error: %s", e->name, line);
    }
}

static void halt(struct env *env, const char *reason)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "halt");
    world_trace(e->world, "%s halt %s", e->name, reason);
    (void)snprintf(e->halt_text, sizeof e->halt_text, "%s", reason);
    if (!is_explained(e) && !is_farewell(e, reason) && !sim_env_joins_without_space(e, reason)) {
        world_fail(e->world, "%s halted: %s", e->name, reason);
    }
}

/* The simulated network draws the time of each keepalive from the seed. */
static void keep_alive(struct env_conn *conn, uint32_t silence_s)
{
    (void)conn;
    (void)silence_s;
}

static const struct env_ops sim_ops = {
    .now_us = now_us,
    .wall_us = wall_us,
    .random = random_bits,
    .timer_start = timer_start,
    .timer_stop = timer_stop,
    .work_submit = sim_env_work_submit,
    .listen = sim_net_listen,
    .connect = sim_net_connect,
    .conn_write = sim_net_write,
    .conn_unsent = sim_net_unsent,
    .conn_keep_alive = keep_alive,
    .conn_pause = sim_net_pause,
    .conn_resume = sim_net_resume,
    .conn_close = sim_net_close,
    .dir_create = sim_disk_dir_create,
    .dir_sync = sim_disk_dir_sync,
    .dir_list = sim_disk_dir_list,
    .dir_lock = sim_disk_dir_lock,
    .file_open = sim_disk_open,
    .file_size = sim_disk_size,
    .file_read = sim_disk_read,
    .file_write = sim_disk_write,
    .file_sync = sim_disk_sync,
    .file_direct = sim_disk_direct,
    .file_close = sim_disk_close,
    .file_rename = sim_disk_rename,
    .file_remove = sim_disk_remove,
    .dir_space = sim_disk_dir_space,
    .log = log_line,
    .halt = halt,
};

void sim_env_begin(struct sim_env *e)
{
    e->is_powerless = false;
    e->halt_text[0] = '\0';
    e->env = (struct env){.ops = &sim_ops};
    e->sight = (struct sim_sight){0};
    for (unsigned i = 0; i < ENV_CREW_COUNT; i++) {
        e->crews[i].busy = 0;
        list_init(&e->crews[i].waiting);
    }
}

/* ---- lifecycle of the machine ---------------------------------------------------------------- */

static void share_disk(struct sim_env *e)
{
    for (unsigned i = 0; i < e->index && e->disk.next == NULL; i++) {
        struct sim_env *other = e->network->machines[i];
        if (sim_env_shares_host(e, other)) {
            e->disk.next = other->disk.next != NULL ? other->disk.next : &other->disk;
            other->disk.next = &e->disk;
        }
    }
}

void sim_env_init(struct sim_env *e,
                  struct sim_network *network,
                  unsigned index,
                  const struct sim_env_options *options)
{
    struct world *world = network->world;
    *e = (struct sim_env){
        .env = {.ops = &sim_ops},
        .world = world,
        .network = network,
        .options = *options,
        .index = index,
        .wake_at_us = UINT64_MAX,
    };
    uint64_t purpose = ((uint64_t)index + 1) * PURPOSE_COUNT;
    e->prng = world_prng(world, purpose + PURPOSE_DELAYS);
    e->prng_node = world_prng(world, purpose + PURPOSE_NODE);
    timers_init(&e->timers);
    (void)snprintf(e->name, sizeof e->name, "n%u", index + 1);
    (void)snprintf(e->dir, sizeof e->dir, "/%s/data", e->name);
    (void)snprintf(e->root, sizeof e->root, "/%s", e->name);
    char *client = e->addresses[SIM_PORT_CLIENT];
    char *peer = e->addresses[SIM_PORT_PEER];
    (void)snprintf(client, SIM_ADDRESS_BYTES, "%s:7379", e->name);
    (void)snprintf(peer, SIM_ADDRESS_BYTES, "%s:17379", e->name);
    (void)snprintf(e->addresses[SIM_PORT_ZOOKEEPER], SIM_ADDRESS_BYTES, "%s:2181", e->name);
    (void)snprintf(e->addresses[SIM_PORT_CLUSTER], SIM_ADDRESS_BYTES, "%s:7479", e->name);
    (void)snprintf(e->addresses[SIM_PORT_SENTINEL], SIM_ADDRESS_BYTES, "%s:26379", e->name);
    sim_disk_init(&e->disk, world_prng(world, purpose + PURPOSE_DISK));
    sim_directory_add_root(&e->disk.names, e->root);
    e->disk.capacity_bytes = options->disk_bytes > 0 ? options->disk_bytes : DISK_BYTES_DEFAULT;
    ensure(network->machine_count == index);
    ensure(index < SIM_NODES_MAX);
    network->machines[network->machine_count++] = e;
    share_disk(e);
}

void sim_env_deinit(struct sim_env *e)
{
    e->place = SIM_PLACE_DESTROY;
    node_destroy(e->node);
    sim_disk_deinit(&e->disk);
    mem_free(e->inbox);
    *e = (struct sim_env){0};
}

static void fire_boot(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag == e->boot && !e->is_kept_down) {
        sim_env_boot(e);
    }
}

static void end_process(struct sim_env *e, enum sim_crash kind)
{
    ensure(e->place == SIM_PLACE_OUTSIDE);
    world_trace(e->world,
                "%s down %s",
                e->name,
                kind == SIM_CRASH_KILL ? "keeping the page cache" : "losing the page cache");
    e->is_up = false;
    e->boot++;
    e->wake_tag++;
    e->wake_at_us = UINT64_MAX;
    sim_env_add_holds(e, e->world->holds);
    e->place = SIM_PLACE_DESTROY;
    node_destroy(e->node);
    e->place = SIM_PLACE_OUTSIDE;
    e->node = NULL;
    e->is_powerless = kind == SIM_CRASH_POWER_LOSS;
    sim_net_crash(e, kind);
    timers_init(&e->timers);
    e->inbox_first = 0;
    e->inbox_count = 0;
    e->deliveries_until_crash = 0;
    e->is_stopping = false;
    e->is_stopped = false;
    sim_disk_crash(e, kind);
    if (kind == SIM_CRASH_POWER_LOSS) {
        e->clock_base_us = prng_below(&e->prng, 1000 * SECOND_US);
        e->clock_from_us = e->world->now_us;
    }
    uint64_t down_us = prng_between(&e->prng, MS_US, e->options.down_us_max);
    world_schedule(e->world, down_us, fire_boot, e, NULL, e->boot);
}

static void note_crash(const struct sim_env *e)
{
    if (e->network->crashing != NULL) {
        e->network->crashing(e->network->owner, e);
    }
}

void sim_env_end(struct sim_env *e, enum sim_crash kind)
{
    end_process(e, kind);
    for (unsigned i = 0; kind == SIM_CRASH_POWER_LOSS && i < e->network->machine_count; i++) {
        struct sim_env *other = e->network->machines[i];
        if (other == e || !sim_env_shares_host(e, other)) {
            continue;
        }
        if (other->is_up) {
            note_crash(other);
            end_process(other, kind);
        } else {
            /* A node that was killed earlier has left its unsynced data in the page cache. */
            other->is_powerless = true;
            sim_disk_crash(other, kind);
        }
    }
}

/* Keeps the machine down for good, because its node rightly refuses to serve from this disk. */
static void refuse(struct sim_env *e)
{
    e->has_refused = true;
    e->is_kept_down = true;
    sim_env_end(e, SIM_CRASH_KILL);
}

void sim_env_crash(struct sim_env *e, enum sim_crash kind)
{
    ensure(e->is_up);
    note_crash(e);
    world_fault(e->world, kind == SIM_CRASH_KILL ? SIM_FAULT_KILL : SIM_FAULT_POWER_LOSS);
    sim_env_end(e, kind);
}

/* Some starts crash, usually within the first few disk operations. */
static void plan_start_crash(struct sim_env *e)
{
    if (e->disk.ops_until_death == 0 && prng_chance(&e->prng, e->options.start_crash_per_mille)) {
        uint64_t limit = prng_chance(&e->prng, 500) ? 12 : 120;
        e->disk.ops_until_death = prng_between(&e->prng, 1, limit);
        e->disk.death_after = 0;
        e->disk.death_calls = SIM_CALLS_ALL;
        e->planned_crash = prng_chance(&e->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
    }
}

/* A power loss soon after the start tests that recovery acted only on durable data (LOG-8). */
static void plan_early_crash(struct sim_env *e)
{
    if (prng_chance(&e->prng, e->options.start_crash_per_mille)) {
        e->deliveries_until_crash = prng_between(&e->prng, 1, 60);
        e->planned_crash = SIM_CRASH_POWER_LOSS;
    }
}

/* In a cluster only the peer port is required, because the client port may open later. */
static bool listens(const struct sim_env *e)
{
    bool has_peers = e->options.cluster != NULL || e->options.may_grow;
    return e->listeners[has_peers ? SIM_PORT_PEER : SIM_PORT_CLIENT] != NULL;
}

/*
 * An older build may reject the format of DIR/node only if every member has run the newest build.
 */
static bool is_for_newer_builds(const struct sim_env *e, const char *text)
{
    return may_level_rise(e) && strstr(text, "/node: format") != NULL;
}

static void judge_start(struct sim_env *e,
                        enum status status,
                        const struct error *error,
                        bool had_space)
{
    bool is_ok = status == STATUS_OK && !e->env.is_halted;
    if (e->disk.is_dead) {
        world_fault(e->world, SIM_FAULT_CRASH_IN_START);
        sim_env_end(e, e->planned_crash);
    } else if (e->disk.has_failed) {
        if (is_ok) {
            world_fail(e->world, "%s started in spite of an I/O error", e->name);
        }
        sim_env_end(e, prng_chance(&e->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    } else if (!is_ok && e->is_older && is_for_newer_builds(e, error->text)) {
        reached("sim: an older build refuses the directory");
        e->options.older_build_per_mille = 0; /* the error asks for an upgrade */
        sim_env_end(e, SIM_CRASH_KILL);
    } else if (!is_ok && is_farewell(e, error->text)) {
        end_for_good(e);
    } else if (!is_ok && e->is_start_allowed_to_fail) {
        world_trace(e->world, "%s refuses to start: %s", e->name, error->text);
        refuse(e);
    } else if (excuse_if(EXCUSE_START_WITHOUT_SPACE,
                         status == STATUS_NO_SPACE && e->disk.others_bytes > 0 && !had_space)) {
        sim_env_end(e, SIM_CRASH_KILL); /* any other problem shows at a later start */
    } else if (!is_ok && e->is_rotten) {
        sim_env_call_operator(e, e->env.is_halted ? e->halt_text : error->text);
    } else if (!is_ok) {
        world_fail(e->world, "%s did not start: %s", e->name, error->text);
    } else if (!listens(e)) {
        world_fail(e->world, "%s started, but does not listen", e->name);
    } else {
        e->is_up = true;
        e->number = node_number(e->node);
        sim_network_machine_up(e->network, e);
        e->disk.ops_until_death = 0; /* cancels a crash planned for the start */
        plan_early_crash(e);
        sim_env_wake(e);
    }
}

/* Simulated loads are light, so only shares far below those of any real node make them wait. */
static void create_node(struct sim_env *e, struct node_options *options)
{
    if (e->options.small_nodes != 0 && (!e->is_older || e->options.older_level >= LEVEL_BUDGETS)) {
        reached("sim: a node has little memory");
        bool is_small = (e->options.small_nodes >> e->index & 1) != 0;
        options->config.memory_limit = is_small ? MEMORY_BYTES_MIN : MEMORY_UNBOUNDED;
    }
    e->node = node_create(&e->env, options);
    e->env.memory.bytes /= SMALL_SHARES_PART;
}

void sim_env_boot(struct sim_env *e)
{
    ensure(!e->is_up);
    ensure(e->node == NULL);
    e->boot++;
    e->boot_count++;
    const struct sim_env_options *o = &e->options;
    sim_env_begin(e);
    world_trace(e->world, "%s boot %" PRIu64, e->name, e->boot_count);
    bool was_older = e->is_older;
    e->is_older = o->older_build_per_mille > 0 &&
                  (e->boot_count == 1 || prng_chance(&e->prng, o->older_build_per_mille));
    if (was_older && !e->is_older) {
        reached("sim: a node is upgraded");
    }
    e->has_run_newest = e->has_run_newest || !e->is_older;
    struct node_options options = sim_env_node_options(e);
    if (e->network->tls != NULL) {
        sim_tls_equip(e->network->tls, e, &options);
    }
    create_node(e, &options);
    plan_start_crash(e);
    sim_env_fit_disk(e);
    bool had_space = sim_env_has_space_for_start(e);
    struct error error = {.text = ""};
    e->place = SIM_PLACE_START;
    enum status status = node_start(e->node, &error);
    e->place = SIM_PLACE_OUTSIDE;
    judge_start(e, status, &error, had_space);
}

static void stopped(void *owner)
{
    struct sim_env *e = owner;
    world_trace(e->world, "%s stopped", e->name);
    e->is_stopped = true;
}

/* The machine then starts its node again, as a service manager might, and the node must refuse. */
void sim_env_stop_wanted(void *owner)
{
    struct sim_env *e = owner;
    if (!e->is_removed && !node_starts_over(e->node)) {
        world_fail(e->world, "%s stops although nobody has removed it", e->name);
    }
    if (!e->is_stopping) {
        e->is_stopping = true;
        node_stop(e->node, stopped, e);
        sim_env_expect_end(e, "did not stop after its removal");
    }
}

void sim_env_stop(struct sim_env *e)
{
    if (!e->is_up || e->is_stopping) {
        return;
    }
    world_fault(e->world, SIM_FAULT_CLEAN_STOP);
    e->is_stopping = true;
    e->place = SIM_PLACE_LOOP;
    node_stop(e->node, stopped, e);
    if (e->env.turn != NULL && !e->is_stopped) {
        e->env.turn(e->env.turn_owner);
    }
    e->place = SIM_PLACE_OUTSIDE;
    if (settle(e)) {
        sim_env_expect_end(e, "did not stop when asked to");
    }
}
