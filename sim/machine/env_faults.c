/* The faults of one machine, declared in env.h. Crashes themselves are in env.c. */
#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "node/node_internal.h"
#include "sim/checkers/excuses.h"
#include "sim/machine/internal.h"

/* A stop waits for up to three jobs in a row: the batch in flight, one more, and the end marker. */
#define STOP_JOBS 3u
#define SLOW_JOB_US_MIN (10 * MS_US)
#define FILL_STEP_US (150 * MS_US)
#define FILL_STEPS 8u                   /* steps in which the reserve is taken */
#define RESUME_US (2 * SECOND_US)       /* time for a node to notice that it has space again */
#define JOIN_POLL_US (100 * MS_US)      /* between looks at whether a guest has joined */
#define OPERATOR_US_MAX (2 * SECOND_US) /* the operator's reaction time */
#define REBUILD_CRASH_PER_MILLE 300
#define REBUILD_OPERATIONS_MAX 12u

/* ---- faults ---------------------------------------------------------------------------------- */

void sim_env_plan_crash(struct sim_env *e, enum sim_crash kind, uint64_t deliveries)
{
    e->planned_crash = kind;
    e->deliveries_until_crash = deliveries;
}

void sim_env_plan_crash_in_job(struct sim_env *e,
                               enum sim_crash kind,
                               uint64_t operations,
                               unsigned after,
                               unsigned calls)
{
    e->disk.death_after = after;
    e->disk.death_calls = calls;
    e->planned_crash = kind;
    e->disk.ops_until_death = operations;
}

void sim_env_plan_io_error(struct sim_env *e, uint64_t operations)
{
    e->disk.ops_until_error = operations;
}

void sim_env_pause(struct sim_env *e, uint64_t us)
{
    world_fault(e->world, SIM_FAULT_PAUSE);
    world_trace(e->world, "%s pauses for %" PRIu64 " ms", e->name, us / MS_US);
    e->paused_until_us = e->world->now_us + us;
    e->pauses_jobs = prng_chance(&e->prng, 500);
}

void sim_env_slow_disk(struct sim_env *e, uint64_t us, uint64_t job_us_max)
{
    world_fault(e->world, SIM_FAULT_SLOW_DISK);
    e->slow_disk_until_us = e->world->now_us + us;
    e->slow_job_us_min = SLOW_JOB_US_MIN;
    e->slow_job_us_max = job_us_max;
    e->slow_jobs_until_us = e->slow_disk_until_us + STOP_JOBS * job_us_max;
}

void sim_env_stall_log(struct sim_env *e, uint64_t us)
{
    world_fault(e->world, SIM_FAULT_LOG_STALL);
    e->log_stalls_until_us = e->world->now_us + us;
    e->slow_jobs_until_us = MAX(e->slow_jobs_until_us, e->log_stalls_until_us);
    e->sight.any_hangs_until_us = MAX(e->sight.any_hangs_until_us, e->log_stalls_until_us);
}

void sim_env_clog(struct sim_env *e, uint64_t us)
{
    world_fault(e->world, SIM_FAULT_CLOG);
    e->clogged_until_us = e->world->now_us + us;
}

void sim_env_clock_jump(struct sim_env *e, int64_t ms)
{
    world_fault(e->world, SIM_FAULT_CLOCK_JUMP);
    world_trace(e->world, "%s clock jumps by %" PRId64 " ms", e->name, ms);
    e->options.wall_offset_ms += ms;
}

/* ---- space ----------------------------------------------------------------------------------- */

/* `tag` is the machine's `boot` at the time of scheduling. */
static void fire_must_resume(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    uint64_t since_us = e->world->now_us - RESUME_US;
    bool was_slow = e->paused_until_us > since_us || e->slow_jobs_until_us > since_us;
    if (tag == e->boot && e->is_up && !was_slow && e->filled_at_us < since_us &&
        !e->env.is_halted && node_is_out_of_space(e->node)) {
        world_fail(e->world, "%s has space again, and does not see it", e->name);
    }
}

/* A guest looks at its disk again only when it has joined, so its time counts from then. */
static void expect_resume(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    if (tag != e->boot || !e->is_up || e->disk.others_bytes > 0) {
        return;
    }
    if (e->number == 0) {
        world_schedule(e->world, JOIN_POLL_US, expect_resume, e, item, tag);
    } else {
        world_schedule(e->world, RESUME_US, fire_must_resume, e, item, tag);
    }
}

static void on_whole_host(struct sim_env *e,
                          void (*fn)(struct sim_env *e, uint64_t value),
                          uint64_t value)
{
    for (unsigned i = 0; i < e->network->machine_count; i++) {
        if (sim_env_shares_host(e, e->network->machines[i])) {
            fn(e->network->machines[i], value);
        }
    }
}

static void set_filled_at(struct sim_env *e, uint64_t us)
{
    e->filled_at_us = us;
}

static void set_others_bytes(struct sim_env *e, uint64_t bytes)
{
    e->disk.others_bytes = bytes;
    if (bytes == 0) {
        world_trace(e->world, "%s has space again", e->name);
        expect_resume(e, NULL, e->boot);
    }
}

static void give_back(struct sim_env *e)
{
    e->fill_tag++;
    if (e->disk.others_bytes > 0) {
        on_whole_host(e, set_others_bytes, 0);
    }
}

static void fire_give_back(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag == e->fill_tag) {
        give_back(e);
    }
}

static void take_space(struct sim_env *e, uint64_t left_bytes)
{
    uint64_t free_bytes = sim_disk_free(&e->disk);
    if (free_bytes > left_bytes) {
        on_whole_host(e, set_others_bytes, e->disk.others_bytes + free_bytes - left_bytes);
        world_trace(e->world, "%s disk is filled, %" PRIu64 " bytes left", e->name, left_bytes);
    }
}

bool sim_env_is_spent(const struct sim_env *e)
{
    return e->is_up && !e->env.is_halted &&
           (node_is_spent(e->node) || (e->is_older && node_is_out_of_space(e->node)));
}

/*
 * A power loss brings back removed files whose space the other program has taken, and a sync of the
 * store takes more than is free. No real disk is overdrawn, so that a removal would free nothing.
 */
void sim_env_fit_disk(struct sim_env *e)
{
    uint64_t used = sim_disk_used(&e->disk);
    uint64_t excess = used - MIN(used, e->disk.capacity_bytes);
    if (excess > 0 && excess < e->disk.others_bytes) {
        on_whole_host(e, set_others_bytes, e->disk.others_bytes - excess);
    }
}

/* A volume may have grown since the file was made, which is then too short. */
bool sim_env_has_space_for_start(const struct sim_env *e)
{
    const struct sim_names *names = &e->disk.names.now;
    uint64_t total = e->disk.capacity_bytes;
    for (size_t i = 0; i < names->count; i++) {
        if (names->items[i].inode != NULL && strstr(names->items[i].path, "/reserve.start")) {
            uint64_t reserve = disk_reserve(e->options.disk_reserve, total);
            return names->items[i].inode->now.size >= 2 * disk_start_bytes(reserve, total);
        }
    }
    return false;
}

bool sim_env_is_over_budget(const struct sim_env *e)
{
    return e->node->front.is_over_budget;
}

void sim_env_crowd(struct sim_env *e, uint64_t left_bytes)
{
    if (left_bytes == UINT64_MAX) {
        give_back(e);
    } else {
        on_whole_host(e, set_filled_at, e->world->now_us);
        take_space(e, left_bytes);
    }
}

static void fire_fill_on(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    if (tag != e->fill_tag) {
        return;
    }
    uint64_t free_bytes = sim_disk_free(&e->disk);
    uint64_t step_bytes = e->options.disk_reserve / FILL_STEPS;
    uint64_t left_bytes = free_bytes > step_bytes ? free_bytes - step_bytes : 0;
    take_space(e, MAX(left_bytes, e->fill_left_bytes));
    world_schedule(e->world, FILL_STEP_US, fire_fill_on, e, item, tag);
}

/*
 * Free space drops to the reserve at once and then shrinks in steps, so that a node that polls it
 * has time to react. Space that the node frees is taken too.
 */
void sim_env_fill(struct sim_env *e, uint64_t left_bytes, uint64_t us)
{
    e->fill_tag++;
    e->fill_left_bytes = left_bytes;
    on_whole_host(e, set_filled_at, e->world->now_us);
    world_fault(e->world, SIM_FAULT_FILL);
    take_space(e, MAX(left_bytes, e->options.disk_reserve));
    world_schedule(e->world, FILL_STEP_US, fire_fill_on, e, NULL, e->fill_tag);
    world_schedule(e->world, us, fire_give_back, e, NULL, e->fill_tag);
}

/* ---- rot, and the operator --------------------------------------------------------------------
 */

void sim_env_rot_any(struct sim_env *e)
{
    ensure(!e->is_up);
    if (sim_disk_rot(e, false)) {
        world_fault(e->world, SIM_FAULT_ROT);
    }
}

bool sim_env_rot(struct sim_env *e)
{
    if (!sim_disk_rot(e, true)) {
        return false;
    }
    world_fault(e->world, SIM_FAULT_ROT);
    e->is_rotten = true;
    return true;
}

static void fire_operator(void *owner, void *item, uint64_t tag);

static void call_soon(struct sim_env *e)
{
    uint64_t delay_us = prng_between(&e->prng, MS_US, OPERATOR_US_MAX);
    world_schedule(e->world, delay_us, fire_operator, e, NULL, e->boot);
}

/* Runs `dougong rebuild --data DIR` as a separate process, which may itself crash. */
static void fire_operator(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag != e->boot || !e->is_waiting_for_operator) {
        return;
    }
    ensure(!e->is_up);
    sim_env_begin(e);
    if (prng_chance(&e->prng, REBUILD_CRASH_PER_MILLE)) {
        e->planned_crash = prng_chance(&e->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
        uint64_t operations = prng_between(&e->prng, 1, REBUILD_OPERATIONS_MAX);
        sim_env_plan_crash_in_job(e, e->planned_crash, operations, 0, SIM_CALLS_ALL);
    }
    world_trace(e->world, "%s rebuild", e->name);
    struct error error = {.text = ""};
    e->place = SIM_PLACE_START;
    enum status status = node_rebuild(&e->env, e->dir, &error);
    e->place = SIM_PLACE_OUTSIDE;
    bool is_dead = e->disk.is_dead;
    sim_disk_crash(e, is_dead ? e->planned_crash : SIM_CRASH_KILL);
    if (is_dead || status == STATUS_NO_SPACE) {
        call_soon(e);
    } else if (status != STATUS_OK) {
        world_fail(e->world, "%s cannot be rebuilt: %s", e->name, error.text);
    } else {
        world_fault(e->world, SIM_FAULT_REBUILD);
        e->is_rotten = false;
        e->has_rotten_rows = false;
        e->loses_rows = false;
        e->is_waiting_for_operator = false;
        e->rebuilds++;
        sim_env_release(e);
    }
}

void sim_env_call_operator(struct sim_env *e, const char *text)
{
    world_trace(e->world, "%s waits for its operator: %s", e->name, text);
    if (strstr(text, "dougong rebuild") == NULL) {
        world_fail(e->world, "%s does not say what to do: %s", e->name, text);
    }
    e->is_waiting_for_operator = true;
    e->is_kept_down = true;
    sim_env_end(e, SIM_CRASH_KILL);
    call_soon(e);
}

void sim_env_rebuild_itself(struct sim_env *e)
{
    if (!e->is_rotten) {
        world_fail(e->world, "%s rebuilds itself although it is sound", e->name);
    }
    e->is_waiting_for_operator = e->is_kept_down = true;
    sim_env_end(e, SIM_CRASH_KILL);
    world_schedule(e->world, MS_US, fire_operator, e, NULL, e->boot);
}

void sim_env_rebuild(struct sim_env *e)
{
    sim_env_call_operator(e, "its operator has chosen dougong rebuild");
}

/* ---- healing --------------------------------------------------------------------------------- */

void sim_env_heal(struct sim_env *e)
{
    e->options.has_lag = false;
    e->options.start_crash_per_mille = 0;
    e->deliveries_until_crash = 0;
    e->disk.ops_until_death = 0;
    e->disk.ops_until_error = 0;
    if (e->paused_until_us > e->world->now_us) {
        e->paused_until_us = e->world->now_us; /* Checks still ask when the last pause has ended. */
    }
    e->slow_disk_until_us = 0;
    e->clogged_until_us = 0;
    give_back(e);
}

/*
 * Any job may be the one that matters if the look has not run yet, if it has to wait for a worker,
 * or if the node also waits for a refused write to succeed.
 */
uint64_t sim_env_blind_until_us(const struct sim_env *e)
{
    const struct sim_sight *s = &e->sight;
    if (!e->is_up || !(node_is_out_of_space(e->node) || s->was_crowded || s->was_refused)) {
        return 0;
    }
    bool is_any = s->look == NULL || s->was_refused ||
                  e->crews[s->look->crew].busy == env_crew_size(s->look->crew);
    return is_any ? s->any_hangs_until_us : s->look_hangs_until_us;
}

void sim_env_release(struct sim_env *e)
{
    if (sim_env_is_away(e) || e->is_waiting_for_operator) {
        return;
    }
    e->is_kept_down = false;
    if (!e->is_up) {
        sim_env_boot(e);
    }
}

void sim_env_wipe(struct sim_env *e)
{
    ensure(!e->is_up);
    world_fault(e->world, SIM_FAULT_WIPE);
    world_trace(e->world, "%s is emptied", e->name);
    sim_disk_wipe(&e->disk, e->root);
    e->is_wiped = true;
}

/* A node that joins ends its first start only once it is admitted, and has no files before. */
bool sim_env_joins_without_space(const struct sim_env *e, const char *reason)
{
    return excuse_if(EXCUSE_START_WITHOUT_SPACE,
                     e->is_up && e->number == 0 && e->disk.others_bytes > 0 &&
                         !sim_env_has_space_for_start(e) &&
                         strstr(reason, status_text(STATUS_NO_SPACE)) != NULL);
}
