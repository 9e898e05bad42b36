/* In the plan `spread`, three nodes with many groups become six and then four. */
#include "sim/checkers/shares.h"
#include "sim/run_internal.h"

#define TICK_US (50 * MS_US)
#define ORDER_GAP_US_MAX (600 * MS_US)
#define MOVES_PATIENCE_US (90 * SECOND_US)
#define SHARES_PATIENCE_US (30 * SECOND_US)
#define LOAD_PATIENCE_US (60 * SECOND_US)
/* This is longer than a round and than the time for which a new leader keeps its group. */
#define REST_US (2500 * MS_US)
#define ROUGH_US (3 * SECOND_US)
#define LEAVERS 2u
#define ARRIVALS_MAX 8u

static bool is_gentle(const struct run *r)
{
    return r->plan.admin.is_gentle;
}

/* A group that gets its majority back may add to the arrivals, so only gentle runs count them. */
static void pass_time(struct run *r, uint64_t us)
{
    for (uint64_t at = 0; at < us && !r->world.is_failed; at += TICK_US) {
        run_for(r, TICK_US);
        unsigned arrivals = is_gentle(r) ? shares_arrivals(&r->watch) : 0;
        r->has_queued = r->has_queued || arrivals == ARRIVALS_MAX;
        if (arrivals > ARRIVALS_MAX) {
            world_fail(&r->world, "a node fills %u copies at a time", arrivals);
        }
    }
}

/* A judge returns what is still wrong, or NULL. */
typedef const char *(*judge_fn)(const struct run *r);

static void await(struct run *r, judge_fn judge, uint64_t patience_us)
{
    uint64_t until_us = r->world.now_us + patience_us;
    while (!r->world.is_failed && judge(r) != NULL) {
        if (r->world.now_us >= until_us) {
            watch_print(&r->watch, r->report);
            world_fail(&r->world, "%s", judge(r));
        }
        pass_time(r, TICK_US);
    }
}

/* ---- judges ---------------------------------------------------------------------------------- */

static const char *judge_joins(const struct run *r)
{
    for (const struct sim_env *e = r->nodes; e < r->nodes + r->plan.nodes; e++) {
        if (!map_has_node(r->watch.roster.map, e->number)) {
            return "a node does not join";
        }
    }
    return NULL;
}

static const char *judge_moves(const struct run *r)
{
    for (const struct sim_env *e = r->nodes; e < r->nodes + r->plan.nodes; e++) {
        const struct map *map = r->watch.roster.map;
        if (!e->is_vacant && map_has_node(map, e->number) &&
            map_node(map, e->number)->profile.weight != e->options.weight) {
            return "a weight is not announced";
        }
    }
    return admin_is_done(&r->admin) ? NULL : "the moves do not come to an end";
}

static const char *judge_shares(const struct run *r)
{
    const char *wrong = judge_moves(r);
    if (wrong == NULL) {
        wrong = shares_judge(&r->watch);
    }
    return wrong != NULL ? wrong : shares_judge_load(&r->watch, r->skew.groups, r->skew.count);
}

static uint64_t count_changes(const struct run *r)
{
    return r->watch.leader_changes + r->watch.roster.map->epoch;
}

/* Within the patience all must have their shares, and nothing may change for a while after that. */
static void come_to_rest(struct run *r, uint64_t patience_us)
{
    uint64_t until_us = r->world.now_us + patience_us;
    while (!r->world.is_failed) {
        await(r, judge_shares, until_us - r->world.now_us);
        uint64_t changes = count_changes(r);
        uint64_t rested_us = r->world.now_us + REST_US;
        while (!r->world.is_failed && changes == count_changes(r) && r->world.now_us < rested_us) {
            pass_time(r, TICK_US);
        }
        if (changes == count_changes(r)) {
            return;
        }
        if (r->world.now_us >= until_us) {
            world_fail(&r->world, "leaders or copies do not come to rest");
        }
    }
}

/* Faults that are not gentle go on until healing, so those runs are judged only at their end. */
static void see_through(struct run *r)
{
    if (!is_gentle(r)) {
        pass_time(r, ROUGH_US);
        return;
    }
    await(r, judge_moves, MOVES_PATIENCE_US);
    steps_stop(&r->steps);
    await(r, judge_shares, SHARES_PATIENCE_US);
    steps_start(&r->steps);
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void grow(struct run *r)
{
    for (struct sim_env *e = r->nodes + r->plan.founders; e < r->nodes + r->plan.nodes; e++) {
        sim_env_renew(e);
        sim_env_set_seeds(e, SIM_PORT_PEER);
        sim_env_release(e);
        pass_time(r, prng_below(&r->prng, ORDER_GAP_US_MAX));
    }
    await(r, judge_joins, MOVES_PATIENCE_US);
}

static void await_spare(struct run *r, const struct sim_env *e)
{
    uint64_t until_us = r->world.now_us + MOVES_PATIENCE_US;
    while (!r->world.is_failed && !(e->is_up && admin_may_kill(&r->admin, e))) {
        pass_time(r, TICK_US);
        if (r->world.now_us >= until_us) {
            world_fail(&r->world, "%s can never be spared", e->name);
        }
    }
}

static void reweigh(struct run *r)
{
    struct sim_env *e = &r->nodes[prng_below(&r->prng, r->plan.nodes)];
    await_spare(r, e);
    if (!r->world.is_failed) {
        e->options.weight = e->options.weight == 1 ? PLAN_WEIGHT_MAX : 1;
        world_trace(&r->world, "%s gets the weight %u", e->name, e->options.weight);
        sim_env_crash(e, SIM_CRASH_KILL);
    }
}

/* Neighbours are in different zones, so each zone keeps a node. */
static void shrink(struct run *r)
{
    unsigned first = (unsigned)prng_below(&r->prng, r->plan.nodes);
    for (unsigned i = 0; i < LEAVERS && !r->world.is_failed; i++) {
        struct sim_env *e = &r->nodes[(first + i) % r->plan.nodes];
        if (i == 0 && r->plan.spread.has_death) {
            await_spare(r, e);
            world_trace(&r->world, "%s dies for good", e->name);
            sim_env_vacate(e, SIM_CRASH_POWER_LOSS);
        }
        orders_wish(&r->admin.orders, e->number, MAP_REMOVING, false);
        pass_time(r, prng_below(&r->prng, ORDER_GAP_US_MAX));
    }
}

/* A crash would begin the count of rounds anew, so there is none. */
static void bear_skew(struct run *r)
{
    steps_stop(&r->steps);
    skew_start(&r->skew, &r->nodes[watch_leader(&r->watch, 1)]);
    come_to_rest(r, LOAD_PATIENCE_US);
    skew_stop(&r->skew);
}

void run_spread(struct run *r)
{
    steps_start(&r->steps);
    if (r->plan.has_faults) {
        faults_start(&r->faults);
    }
    grow(r);
    see_through(r);
    if (r->plan.spread.has_reweighing) {
        reweigh(r);
        see_through(r);
    }
    shrink(r);
    see_through(r);
    if (r->plan.spread.has_skew && !r->world.is_failed) {
        bear_skew(r);
    }
    steps_stop(&r->steps);
}

void run_spread_judge(struct run *r)
{
    come_to_rest(r, SHARES_PATIENCE_US);
}
