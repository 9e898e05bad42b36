#include "sim/machine/cpu.h"

#include "sim/machine/internal.h"

static uint64_t blocks_run;

/* With -fsanitize-coverage=trace-pc, the compiler calls this in each basic block. */
void sim_cpu_count_block(void) __asm__("__sanitizer_cov_trace_pc");
void sim_cpu_count_block(void)
{
    blocks_run++;
}

void sim_cpu_enter(struct sim_env *e)
{
    e->cpu.blocks_seen = blocks_run;
}

void sim_cpu_leave(struct sim_env *e)
{
    sim_cpu_charge(e, SIM_COST_BLOCK, blocks_run - e->cpu.blocks_seen);
}

void sim_cpu_charge(struct sim_env *e, enum sim_cost cost, uint64_t count)
{
    if (!sim_env_is_priced(e)) {
        return;
    }
    struct sim_cpu *cpu = &e->cpu;
    uint64_t ps = count * e->network->options.prices->cpu_ps[cost];
    cpu->counts[cost] += count;
    cpu->used_ps += ps;
    cpu->free_at_ps = MAX(cpu->free_at_ps, e->world->now_us * US_PS) + ps;
}

uint64_t sim_cpu_busy_us(const struct sim_env *e)
{
    uint64_t free_at_us = e->cpu.free_at_ps / US_PS;
    return free_at_us > e->world->now_us ? free_at_us - e->world->now_us : 0;
}

uint64_t sim_cpu_turn_us(struct sim_env *e)
{
    if (!sim_env_is_priced(e) || e->place != SIM_PLACE_LOOP) {
        return 0;
    }
    sim_cpu_leave(e);
    sim_cpu_enter(e);
    return sim_cpu_busy_us(e);
}
