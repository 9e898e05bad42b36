/* This file sets wall clocks wrong. */
#include "sim/faults/internal.h"

/* An error has between so many bits of milliseconds: from a second to 17 years. */
#define ERROR_BITS_MIN 10u
#define ERROR_BITS_MAX 38u
/* All clocks go ahead by at most six days, which the lasting keys of the workload outlive. */
#define SHARED_ERROR_BITS_MAX 28u
/* This is longer than a starting node waits for a majority if half of the members answer. */
#define LATE_BOOT_US (7 * SECOND_US)
/* This long after healing, all groups have set their time back. */
#define RECOVERY_US (5 * SECOND_US)

static void move_clock(struct faults *f, unsigned index, int64_t offset_ms)
{
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        struct sim_env *e = f->network->machines[i];
        if (sim_env_shares_host(e, f->network->machines[index])) {
            sim_env_clock_jump(e, offset_ms - f->clock_offset_ms[i]);
            f->clock_offset_ms[i] = offset_ms;
        }
    }
}

/* Sets a clock this far from the true time, for which the checkers then allow. */
static void set_clock(struct faults *f, unsigned index, int64_t offset_ms)
{
    struct world *w = f->world;
    w->clock_least_ms = MIN(w->clock_least_ms, offset_ms);
    w->clock_most_ms = MAX(w->clock_most_ms, offset_ms);
    w->time_right_us = UINT64_MAX;
    move_clock(f, index, offset_ms);
}

static void set_all(struct faults *f, int64_t offset_ms)
{
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        set_clock(f, i, offset_ms);
    }
}

static int64_t pick_error_ms(struct faults *f, unsigned bits_max)
{
    uint64_t least = UINT64_C(1) << prng_between(&f->prng, ERROR_BITS_MIN, bits_max);
    return (int64_t)prng_between(&f->prng, least, 2 * least);
}

/* Returns how many clocks may be wrong among the present members. Siblings share one. */
static unsigned minority_max(const struct faults *f)
{
    struct sim_env *const *machines = f->network->machines;
    const struct map *map = f->watch->roster.map;
    uint64_t hosts = 0;
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        const struct sim_env *e = machines[i];
        if (!e->is_vacant && !e->is_removed && (!e->has_joined || map_has_node(map, e->number))) {
            hosts |=
                UINT64_C(1) << (e->options.host != 0 ? e->options.host : SIM_NODES_MAX + 1 + i);
        }
    }
    unsigned most = hosts != 0 ? ((unsigned)__builtin_popcountll(hosts) - 1) / 2 : 0;
    return machines[0]->options.host != 0 ? MIN(most, 1) : most;
}

void faults_keep_clocks_outvoted(struct faults *f)
{
    if (!f->world->has_wrong_minority || !f->is_on) {
        return;
    }
    unsigned wrong = 0;
    unsigned count = f->network->machine_count;
    for (unsigned i = 0; i < count; i++) {
        wrong += f->clock_offset_ms[i] != 0;
    }
    bool has_hosts = f->network->machines[0]->options.host != 0;
    if (wrong > 0 && (has_hosts ? 1 : wrong) > minority_max(f)) {
        for (unsigned i = 0; i < count; i++) {
            move_clock(f, i, 0);
        }
    }
}

/* The victim may be down, and then boots with that clock. Another is set right if it must be. */
static void wrong_a_minority(struct faults *f)
{
    if (minority_max(f) == 0) {
        return;
    }
    unsigned count = f->network->machine_count;
    unsigned victim = (unsigned)prng_below(&f->prng, count);
    unsigned room = minority_max(f) - 1;
    int64_t ms = pick_error_ms(f, ERROR_BITS_MAX);
    if (!prng_chance(&f->prng, 500)) {
        ms = -ms;
    }
    bool shares = f->options.clocks == CLOCKS_MINORITY_ALIKE;
    for (unsigned i = (victim + 1) % count; i != victim; i = (i + 1) % count) {
        int64_t other_ms = f->clock_offset_ms[i];
        if (shares && other_ms != 0) {
            ms = other_ms;
        }
        if (other_ms != 0 && room > 0) {
            room--;
        } else if (other_ms != 0) {
            move_clock(f, i, 0);
        }
    }
    f->world->has_wrong_minority = true;
    move_clock(f, victim, prng_chance(&f->prng, 150) ? 0 : ms);
}

void faults_boot_wrong_clocks_first(struct faults *f)
{
    unsigned count = f->network->machine_count;
    unsigned first = (unsigned)prng_below(&f->prng, count);
    int64_t ms = pick_error_ms(f, ERROR_BITS_MAX);
    f->world->has_wrong_minority = true;
    f->calm_until_us = f->world->now_us + LATE_BOOT_US;
    for (unsigned i = 0; i < count; i++) {
        bool is_wrong = (first + i) % count < (count - 1) / 2;
        move_clock(f, i, is_wrong ? ms : 0);
        if (!is_wrong && !f->network->machines[i]->is_kept_down) {
            faults_keep_down(f, f->network->machines[i], LATE_BOOT_US);
        }
    }
}

void faults_inject_clock_jump(struct faults *f, const struct sim_env *e)
{
    int64_t most_ms = (int64_t)f->options.clock_offset_ms_max;
    switch (f->options.clocks) {
    case CLOCKS_NEAR:
        set_clock(f, e->index, (int64_t)prng_below(&f->prng, 2 * (uint64_t)most_ms + 1) - most_ms);
        break;
    case CLOCKS_MINORITY:
    case CLOCKS_MINORITY_ALIKE:
        wrong_a_minority(f);
        break;
    case CLOCKS_ALL_AHEAD:
        set_all(f, f->clock_offset_ms[0] == 0 ? pick_error_ms(f, SHARED_ERROR_BITS_MAX) : 0);
        break;
    }
}

void faults_set_clocks_back(struct faults *f)
{
    if (f->options.clocks == CLOCKS_NEAR) {
        set_all(f, -(int64_t)f->options.clock_offset_ms_max);
    } else if (f->options.clocks == CLOCKS_ALL_AHEAD) {
        set_all(f, 0);
    } else {
        wrong_a_minority(f);
    }
}

void faults_heal_clocks(struct faults *f)
{
    if (f->network->machine_count == 1 && f->options.clocks == CLOCKS_NEAR) {
        return;
    }
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        f->network->machines[i]->options.wall_offset_ms -= f->clock_offset_ms[i];
        f->clock_offset_ms[i] = 0;
    }
    if (f->world->time_right_us == UINT64_MAX) {
        f->world->time_right_us = f->world->now_us + RECOVERY_US;
    }
}
