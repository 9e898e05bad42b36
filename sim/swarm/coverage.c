#include "sim/swarm/coverage.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/env/shares.h"
#include "cluster/identity/bootstrap.h"
#include "sim/checkers/repeats.h"
#include "sim/run_internal.h"

#define LONG_OPERATIONS_MIN 300u
#define AMID_FAULTS(tally) tally_is_contained(&r->tally)
#define STRUCK(fault) (r->world.fault_count[SIM_FAULT_##fault] > 0)

static bool has_changed_members(const struct run *r)
{
    return r->admin.amid.done > 0 && r->watch.roster.created + r->watch.roster.destroyed > 0;
}

static bool has_five_copies(const struct run *r)
{
    return r->watch.roster.map != NULL && roster_voters_least(&r->watch.roster) == MAP_COPIES_MAX;
}

static bool has_restarted(const struct run *r)
{
    return STRUCK(KILL) || STRUCK(POWER_LOSS) || STRUCK(CLEAN_STOP);
}

static bool has_had_link_fault(const struct run *r)
{
    return STRUCK(PARTITION) || STRUCK(BRIDGE) || STRUCK(SWIZZLE) || STRUCK(CUT) || STRUCK(LATE) ||
           STRUCK(LOSS) || STRUCK(DELAY) || STRUCK(CLOG);
}

static bool has_mixed_builds(const struct run *r)
{
    return r->plan.env.older_build_per_mille > 0 && times_reached("sim: a node is upgraded") > 0;
}

static bool has_small_node(const struct run *r)
{
    return r->workload.operations > 0 && times_reached("sim: a node has little memory") > 0;
}

uint64_t coverage_active_rows(const struct run *r)
{
    uint64_t active = 0;
#define ROW(constant, name, kind, per_mille, level, is_active)                                     \
    active |= (uint64_t)(is_active) << ROW_INDEX_##constant;
#include "sim/swarm/rows.def"
#undef ROW
    return active & r->plan.rows;
}

struct walk {
    uint64_t *sums;
    const uint64_t *shown;
    unsigned at;
};

static void add_point(void *ctx, const struct coverage_point *point)
{
    struct walk *w = ctx;
    ensure(w->at < COVERAGE_POINTS_MAX);
    w->sums[w->at++] += point->count;
}

#define ADD_ALL(sums, counts)                                                                      \
    for (size_t i = 0; i < COUNT_OF(sums); i++) {                                                  \
        (sums)[i] += (counts)[i];                                                                  \
    }

static void add_contents(struct coverage *c, const struct run *r)
{
#define CONTENT(name, is_contained) c->contents[CONTENT_##name] += (is_contained);
#include "sim/swarm/contents.def"
#undef CONTENT
}

void coverage_add(struct coverage *c, const struct run *r)
{
    add_contents(c, r);
    ADD_ALL(c->faults, r->world.fault_count)
    ADD_ALL(c->holds, r->world.holds)
    ADD_ALL(c->deaths, r->deaths.count)
    ADD_ALL(c->member_steps, r->steps.count)
    ADD_ALL(c->split_steps, r->splitter.has_hit)
    ADD_ALL(c->carrier_steps, r->carriers.has_killed)
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_env_add_holds(&r->nodes[i], c->holds);
    }
    reached_each(add_point, &(struct walk){.sums = c->points});
}

static void print_point(void *ctx, const struct coverage_point *point)
{
    struct walk *w = ctx;
    if (w->shown[w->at++] == 0) {
        (void)printf("not reached: %s\n", point->what);
    }
}

#define PRINT_ALL(title, sums, format, name)                                                       \
    (void)printf(title ":");                                                                       \
    for (unsigned i = 0; i < COUNT_OF(sums); i++) {                                                \
        (void)printf(" " format "=%" PRIu64, name, (sums)[i]);                                     \
    }                                                                                              \
    (void)printf("\n")

void coverage_print(const struct coverage *c)
{
    static const char *const contents[] = {
#define CONTENT(name, ...) #name,
#include "sim/swarm/contents.def"
#undef CONTENT
    };
    reached_each(print_point, &(struct walk){.shown = c->points});
    excuses_print(&c->excuses);
    PRINT_ALL("runs with", c->contents, "%s", contents[i]);
    PRINT_ALL("faults", c->faults, "%s", sim_fault_name((enum sim_fault)i));
    PRINT_ALL("holds", c->holds, "%s", hold_texts[i].name);
    PRINT_ALL("crashes in transactions", c->deaths, "%s", death_name((enum death)i));
    PRINT_ALL("crashes in moves", c->member_steps, "%s", step_name((enum step)i));
    PRINT_ALL("crashes in splits", c->split_steps, "step_%u", i);
    PRINT_ALL("crashes in combinations", c->carrier_steps, "step_%u", i);
}
