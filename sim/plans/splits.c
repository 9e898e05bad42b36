/* The plan `splits` is one of the other plans, shortened, during which groups split. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (10 * SECOND_US)
/* From this seed on, a third of the runs of these plans have splits too. */
#define OTHER_SEED_MIN 5000u

static const enum plan_kind bases[] = {
    PLAN_MEMBERS,     PLAN_LOCKS, PLAN_WAITERS, PLAN_COMBINED,  PLAN_MEMBERS, PLAN_SUBSCRIBERS,
    PLAN_SNAPSHOTS,   PLAN_CALM,  PLAN_MEMBERS, PLAN_LOCKS,     PLAN_LARGE,   PLAN_DEALS,
    PLAN_MEMBERS,     PLAN_SPANS, PLAN_CRASHES, PLAN_WAITERS,   PLAN_MEMBERS, PLAN_EXPIRY,
    PLAN_SUBSCRIBERS, PLAN_LOCKS, PLAN_MEMBERS, PLAN_SNAPSHOTS, PLAN_FULL,
};
#define BASE_COUNT COUNT_OF(bases)

enum plan_kind plan_base_of_splits(uint64_t seed)
{
    return bases[seed % BASE_COUNT];
}

static bool has_splits(const struct plan *plan, uint64_t seed)
{
    if (plan->kind == PLAN_STREAMS || plan_has_backups(plan) || plan->kind == PLAN_EVICTIONS ||
        plan->kind == PLAN_ORDERS || plan->kind == PLAN_CHANGES ||
        (plan->kind == PLAN_MEMBERS && plan_is_for_cluster_mode(seed))) {
        return seed % 3 != 0;
    }
    if (plan->kind == PLAN_ZNODES || plan->kind == PLAN_MIXES || plan->kind == PLAN_STALE ||
        plan_has_outages(plan)) {
        return seed % 3 == 0;
    }
    bool is_base = false;
    for (size_t i = 0; i < BASE_COUNT; i++) {
        is_base = is_base || plan->kind == bases[i];
    }
    return is_base && seed >= OTHER_SEED_MIN && seed < PLAN_SCRIPTS_SEED_MIN && seed % 3 == 1;
}

/* Most runs begin with one group, so that commands of one group come to span several. */
static void shorten(struct plan *plan, struct prng *p)
{
    uint32_t groups = prng_chance(p, 700) ? 1 : 1 + plan->env.groups % 3;
    plan->env.groups = plan->deals.groups = plan->dying_clients.groups = groups;
    plan->faults_us = MIN(plan->faults_us, FAULTS_US);
    plan->faults.gap_us_max = MIN(plan->faults.gap_us_max, FAULTS_US / 2);
    plan->network.tiny_chunk_per_mille /= 8;
    plan->has_large = plan->has_large && prng_chance(p, 300);
    plan->is_shortened = true;
}

void plan_add_splits(struct plan *plan, uint64_t seed, struct prng *p, bool is_forced)
{
    struct sim_env_options *o = &plan->env;
    if (is_forced) {
        shorten(plan, p);
    } else if (!has_splits(plan, seed)) {
        return;
    }
    plan->splitter = (struct splitter_options){
        .count = (unsigned)prng_between(p, 2, 4),
        .gap_us_max = SECOND_US + plan->faults_us / 8,
        .may_crash = plan->has_faults || plan->admin.is_gentle,
        .may_cut = plan->has_faults,
        .is_calm = plan->kind == PLAN_CALM,
    };
    plan->deals.may_split = true;
    plan->lock_clients.groups = o->groups + plan->splitter.count;
    plan->has_heavy = false;
    if (plan->splitter.is_calm) {
        plan->nodes = 3;
        plan_set_founders(plan, 3);
        plan->has_large = false;
        o->trailing_bytes = o->payload_bytes = MIB;
    } else if (plan->kind == PLAN_SNAPSHOTS) {
        o->payload_bytes = 1; /* A short absence is then enough to miss SPLIT. */
        o->down_ms = (uint32_t)prng_between(p, 1000, 4000);
    }
    if (plan->kind == PLAN_MEMBERS && prng_chance(p, 200)) {
        plan->nodes = PLAN_NODES_MAX;
        plan_set_founders(plan, PLAN_FOUNDERS_MAX);
        o->split_after_ms = (uint32_t)prng_between(p, 100, 1000);
    }
    if (prng_chance(p, 300) && !plan->workload.has_full_disks) {
        o->log_segment_bytes = 256 * KIB; /* The logs then begin at entry 1 for long. */
        o->disk_reserve = 2 * MIB;
    }
}
