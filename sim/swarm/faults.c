/* These rows say which random faults strike, and how often. */
#include "base/level.h"
#include "base/limits.h"
#include "sim/plans/plan.h"

/* Good clocks differ by at most the supported half second. */
#define CLOCK_OFFSET_MS_GOOD 250u

void row_crashes(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(KILL, 3), ALWAYS(POWER_LOSS, 5), OFTEN(KILL_ALL, 3));
    PLAN_FAULTS(plan, p, OFTEN(IO_ERROR, 2), OFTEN(CLEAN_STOP, 2), OFTEN(DOWN, 1));
    plan->env.start_crash_per_mille = (unsigned)prng_below(p, 200);
    plan->is_hard_start = prng_chance(p, 100) && !plan->admin.is_on && plan->hosts[0] == 0;
}

void row_leaders(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(KILL_LEADER, 7), OFTEN(ISOLATE, 5));
}

void row_network(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(PARTITION, 4), OFTEN(BRIDGE, 1), OFTEN(SWIZZLE, 1), OFTEN(CUT, 3));
    PLAN_FAULTS(plan, p, ALWAYS(LATE, 4), OFTEN(BREAK, 3));
    PLAN_FAULTS(plan, p, OFTEN(LOSS, 1), OFTEN(DELAY, 2), OFTEN(CLOG, 1));
    /* Order and promptness can be judged more often if no write is slow. */
    plan->network.slow_write_per_mille = prng_chance(p, 300) ? PLAN_SLOW_WRITE_PER_MILLE : 0;
}

void row_pauses(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(PAUSE, 8), OFTEN(SLOW_DISK, 4));
    plan->faults.cut_pause_per_mille = 500;
}

void row_lag(struct plan *plan, struct prng *p)
{
    (void)p;
    plan->env.has_lag = true;
}

void row_jumps(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(CLOCK_JUMP, 10));
    if (prng_chance(p, 300)) {
        plan->faults.clock_offset_ms_max = CLOCK_OFFSET_MS_GOOD;
    }
    plan->faults.end_per_mille = plan_has(plan, WITH(EXPIRY)) ? (unsigned)prng_below(p, 100) : 0;
}

void row_clocks(struct plan *plan, struct prng *p)
{
    static const enum clock_faults kinds[] = {CLOCKS_MINORITY,
                                              CLOCKS_MINORITY,
                                              CLOCKS_ALL_AHEAD,
                                              CLOCKS_MINORITY_ALIKE};
    struct faults_options *f = &plan->faults;
    bool is_plain = !plan->admin.is_on && plan->hosts[0] == 0;
    f->clocks = kinds[prng_below(p, COUNT_OF(kinds) - (is_plain ? 0 : 1))];
    f->gap_us_max /= 2;
    f->end_per_mille = plan_has(plan, WITH(EXPIRY)) ? (unsigned)prng_below(p, 200) : 0;
    plan->feed.has_trims |= f->clocks == CLOCKS_ALL_AHEAD;
    PLAN_FAULTS(plan, p, ALWAYS(CLOCK_JUMP, 25));
    if (f->clocks == CLOCKS_MINORITY_ALIKE) {
        PLAN_FAULTS(plan, p, ALWAYS(KILL_ALL, 6));
        plan->nodes = prng_chance(p, 700) ? PLAN_FOUNDERS_MAX : plan->nodes;
        plan_set_founders(plan, plan->nodes);
    }
}

/* Leaders keep so little that a short absence needs a snapshot. */
void row_snapshots(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    PLAN_FAULTS(plan, p, ALWAYS(INSTALL, 10), ALWAYS(DOWN, 2));
    if (rows_conflict(plan->rows | WITH(ROT)) == NULL) { /* This is damage too. */
        PLAN_FAULTS(plan, p, OFTEN(LOSE_ROWS, 2));
    }
    o->trailing_bytes = prng_chance(p, 500) ? 1 : prng_between(p, 1, 4) * KIB;
    o->payload_bytes = o->missed_bytes = 1;
    o->snapshot_chunk_bytes = prng_between(p, 1, 4) * KIB;
}

/* Crashes hit the log as it frees its segments, which groups without a quorum pin. */
void row_garbage(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(POWER_LOSS, 7), ALWAYS(KILL, 5));
    PLAN_FAULTS(plan, p, OFTEN(DOWN, 2), OFTEN(PARTITION, 3), OFTEN(SLOW_DISK, 1));
    plan->faults.is_aimed = true;
    plan->env.log_segment_bytes = prng_between(p, 8, 10) * KIB;
    plan->env.log_segments = (uint32_t)prng_between(p, 1, 2);
    plan->env.store_write_back_rows = prng_between(p, 1, 32);
}

void row_full(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(FILL, 12));
    plan->workload.has_full_disks = true;
}

void row_rot(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(ROT, 14), ALWAYS(KILL, 2), ALWAYS(CLEAN_STOP, 2));
}

void row_wipe(struct plan *plan, struct prng *p)
{
    PLAN_FAULTS(plan, p, ALWAYS(WIPE, 14));
    plan->faults.wipe_level =
        plan_has(plan, rows_of_kind(SWARM_CLIENT) | WITH(SPLITS)) ? LEVEL_NEWEST : 0;
}
