#include "sim/machine/cpu.h"

#include "sim/machine/internal.h"

#define NS_PS 1000u
/* Not all bounds on a turn shrink with the steps, so this keeps it about as long as a real one. */
#define SLOWED_TURN_PS_MAX ((uint64_t)30 * MS_US * US_PS)

static uint64_t blocks_run;
static struct sim_env *payer;

/* With -fsanitize-coverage=trace-pc, the compiler calls this in each basic block. */
void sim_cpu_count_block(void) __asm__("__sanitizer_cov_trace_pc");
void sim_cpu_count_block(void)
{
    blocks_run++;
}

static uint64_t *first_free(struct sim_cores *cores)
{
    unsigned first = 0;
    for (unsigned i = 1; i < cores->count; i++) {
        if (cores->free_at_ps[i] < cores->free_at_ps[first]) {
            first = i;
        }
    }
    return &cores->free_at_ps[first];
}

static uint64_t busy_us(const struct sim_env *e, const struct sim_thread *thread)
{
    uint64_t free_at_us = thread->free_at_ps / US_PS;
    return free_at_us > e->world->now_us ? free_at_us - e->world->now_us : 0;
}

void sim_cpu_waive_blocks(struct sim_env *e)
{
    e->cpu.blocks_seen = blocks_run;
}

static void charge_blocks(struct sim_env *e)
{
    sim_cpu_charge(e, SIM_COST_BLOCK, blocks_run - e->cpu.blocks_seen);
    e->cpu.blocks_seen = blocks_run;
}

void sim_cpu_enter(struct sim_env *e, struct sim_thread *thread)
{
    struct sim_cpu *cpu = &e->cpu;
    cpu->blocks_seen = blocks_run;
    if (cpu->cores != NULL) {
        cpu->running = thread;
        cpu->core = first_free(cpu->cores);
        thread->free_at_ps = MAX(thread->free_at_ps, *cpu->core);
    }
}

uint64_t sim_cpu_leave(struct sim_env *e)
{
    const struct sim_thread *thread = e->cpu.running;
    charge_blocks(e);
    if (thread == NULL) {
        return 0;
    }
    *e->cpu.core = thread->free_at_ps;
    e->cpu.running = NULL;
    return busy_us(e, thread);
}

void sim_cpu_charge(struct sim_env *e, enum sim_cost cost, uint64_t count)
{
    if (!sim_env_is_priced(e)) {
        return;
    }
    struct sim_cpu *cpu = &e->cpu;
    struct sim_thread *thread = cpu->running != NULL ? cpu->running : &cpu->loop;
    uint64_t ps = count * e->network->options.prices->cpu_ps[cost];
    cpu->counts[cost] += count;
    cpu->used_ps += ps;
    thread->used_ps += ps;
    thread->free_at_ps = MAX(thread->free_at_ps, e->world->now_us * US_PS) + ps;
}

void sim_cpu_set_payer(struct sim_env *e)
{
    payer = e;
}

void sim_cpu_charge_work(uint64_t work)
{
    if (payer != NULL && payer->cpu.slowdown > 0) {
        struct sim_thread *loop = &payer->cpu.loop;
        uint64_t now_ps = payer->world->now_us * US_PS;
        uint64_t until_ps = MAX(loop->free_at_ps, now_ps) + work * payer->cpu.slowdown * NS_PS;
        loop->free_at_ps = MIN(until_ps, now_ps + SLOWED_TURN_PS_MAX);
    }
}

uint64_t sim_cpu_busy_us(const struct sim_env *e)
{
    return busy_us(e, &e->cpu.loop);
}

uint64_t sim_cpu_turn_us(struct sim_env *e)
{
    const struct sim_thread *running = e->cpu.running;
    if (e->place != SIM_PLACE_LOOP && running == NULL) {
        return 0;
    }
    charge_blocks(e);
    return busy_us(e, running != NULL ? running : &e->cpu.loop);
}
