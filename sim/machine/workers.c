/* The worker threads of a machine. A job runs at one instant, between two delays. */
#include "base/assert.h"
#include "sim/machine/internal.h"

#define FAST_JOB_US_MAX 500u

static uint64_t hang(struct sim_env *e, const struct env_work *work)
{
    struct sim_sight *s = &e->sight;
    uint64_t delay_us = prng_between(&e->prng, e->slow_job_us_min, e->slow_job_us_max);
    uint64_t until_us = e->world->now_us + delay_us;
    if (work == s->look) {
        s->look_hangs_until_us = until_us;
    }
    s->any_hangs_until_us = MAX(s->any_hangs_until_us, until_us);
    return delay_us;
}

/* A slow disk does not delay a handshake. */
static uint64_t job_delay_us(struct sim_env *e, const struct env_work *work)
{
    if (work->crew == ENV_CREW_LOG && e->world->now_us < e->log_stalls_until_us) {
        return e->log_stalls_until_us - e->world->now_us;
    }
    if (sim_env_is_priced(e)) {
        return sim_cpu_turn_us(e);
    }
    if (e->row_read_us > 0 || work->crew == ENV_CREW_TLS) {
        return prng_between(&e->prng, 10, FAST_JOB_US_MAX);
    }
    if (e->world->now_us < e->slow_disk_until_us) {
        return hang(e, work);
    }
    uint64_t delay_us = prng_between(&e->prng, 10, e->options.job_delay_us_max);
    return prng_chance(&e->prng, 20) ? delay_us * 10 : delay_us;
}

static void fire_work_done(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    if (tag == e->boot) {
        sim_env_deliver(e, SIM_DELIVERY_WORK_DONE, item);
    }
}

static void fire_work_run(void *owner, void *item, uint64_t tag);

static void begin_work(struct sim_env *e, struct env_work *work)
{
    e->crews[work->crew].busy++;
    world_schedule(e->world, job_delay_us(e, work), fire_work_run, e, work, e->boot);
}

/* Frees a worker of the crew `item` and starts the crew's next job. */
static void fire_next_work(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    struct sim_crew *crew = item;
    if (tag != e->boot) {
        return;
    }
    crew->busy--;
    if (!list_is_empty(&crew->waiting)) {
        begin_work(e, container_of(list_take_first(&crew->waiting), struct env_work, link));
    }
}

static void fire_work_run(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    if (tag != e->boot) {
        return;
    }
    if (e->pauses_jobs && e->world->now_us < e->paused_until_us) {
        world_schedule(e->world,
                       sim_env_pause_left_us(e) + job_delay_us(e, item),
                       fire_work_run,
                       e,
                       item,
                       tag);
        return;
    }
    struct env_work *work = item;
    struct sim_crew *crew = &e->crews[work->crew];
    bool had_failed = e->disk.has_failed;
    world_trace(e->world, "%s work run", e->name);
    e->place = SIM_PLACE_JOB;
    e->job_read_us = 0;
    e->job = work;
    struct sim_thread worker = {0};
    sim_cpu_enter(e, &worker);
    work->run(work);
    /* The engine in memory says nothing about what RocksDB costs, so write-backs are free. */
    if (work->crew == ENV_CREW_STORE) {
        sim_cpu_waive_blocks(e);
    }
    e->job_read_us += sim_cpu_leave(e);
    e->job = NULL;
    e->place = SIM_PLACE_OUTSIDE;
    if (e->disk.is_dead) {
        world_fault(e->world, SIM_FAULT_CRASH_IN_JOB);
        sim_env_crash(e, e->planned_crash);
        return;
    }
    if (e->disk.has_failed && !had_failed) {
        sim_env_expect_end(e, "went on after an I/O error");
    }
    uint64_t done_us = e->job_read_us + job_delay_us(e, work);
    world_schedule(e->world, done_us, fire_work_done, e, work, e->boot);
    if (e->job_read_us > 0) {
        world_schedule(e->world, e->job_read_us, fire_next_work, e, crew, e->boot);
    } else {
        fire_next_work(e, crew, e->boot);
    }
}

void sim_env_work_submit(struct env *env, struct env_work *work)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "work_submit");
    ensure(work->run != NULL);
    ensure(work->done != NULL);
    struct sim_crew *crew = &e->crews[work->crew];
    if (crew->busy < env_crew_size(work->crew)) {
        begin_work(e, work);
    } else {
        reached("sim: a job waits for a worker");
        list_append(&crew->waiting, &work->link);
    }
}
