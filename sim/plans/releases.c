/* Chooses the release that the older builds of a run stand for. */
#include "base/level.h"
#include "sim/plans/plan.h"

#define PURPOSE_RELEASE 0x72656c65617365u

static const unsigned releases[] = {LEVELS_RELEASED};

bool plan_takes_release(const struct plan *plan, unsigned level)
{
    /* Without a map, one of five founders that lacks data cannot know that the founding is over. */
    bool lacks_map = plan->env.copies == MAP_COPIES_MAX && level < LEVEL_MAP;
    /* This plan repeats a start number, which a cluster with lineages refuses. */
    bool sees_repeats = plan->kind == PLAN_COPIES && level >= LEVEL_LINEAGE;
    return plan->env.older_build_per_mille > 0 && !lacks_map && !sees_repeats;
}

/* Most users upgrade from the last release, so half of the runs do. */
void plan_pick_release(struct plan *plan, const struct world *w)
{
    struct prng p = world_prng(w, PURPOSE_RELEASE);
    size_t last = COUNT_OF(releases) - 1;
    for (bool is_due = plan->env.older_build_per_mille > 0; is_due;) {
        plan->env.older_level = releases[prng_chance(&p, 500) ? last : prng_below(&p, last)];
        is_due = !plan_takes_release(plan, plan->env.older_level);
    }
}
