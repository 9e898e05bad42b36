#include "sim/faults/splits.h"

#include <inttypes.h>

#define PURPOSE_SPLITTER 950u
#define TICK_US (100 * MS_US)
#define PATIENCE_US (2 * SECOND_US)
#define AIM_PER_MILLE 200
#define STRIKE_PER_MILLE 400 /* for each turn in a step, so that not only its first is hit */
#define CUT_US_MAX (6 * SECOND_US)
#define JOB_OPERATIONS_MAX 5u
/* An attempt holds votes for six round trips. Then come SPLIT and the child's election. */
#define PAUSE_TRIPS 10u
#define PAUSE_US_MAX SECOND_US

static const struct watch *watch_of(const struct splitter *s)
{
    return s->admin->watch;
}

unsigned splitter_count(const struct splitter *s)
{
    const struct slot_table *slots = &watch_of(s)->slots;
    unsigned count = 0;
    for (uint32_t g = 1; g <= slots->group_count; g++) {
        count += slots->versions[g];
    }
    return count;
}

/* ---- checks ---------------------------------------------------------------------------------- */

/* A wrong drop shows here even if a snapshot would soon replace the group that it has harmed. */
static void audit_one(struct splitter *s)
{
    const struct sim_network *n = s->admin->network;
    const struct sim_env *e = n->machines[prng_below(&s->prng, n->machine_count)];
    uint32_t g = (uint32_t)prng_between(&s->prng, 1, watch_of(s)->slots.group_count);
    struct node_group group = {0};
    if (sim_env_is_running(e) && !e->has_rotten_rows) {
        node_group(e->node, g, &group);
    }
    if (group.is_here && group.pages.chores == 0 && !group.is_inside_entry &&
        !node_group_audit(e->node, g)) {
        world_fail(e->world, "%s group %" PRIu32 ": rows do not match their counts", e->name, g);
    }
}

void splitter_audit(const struct splitter *s)
{
    const struct slot_table *slots = &watch_of(s)->slots;
    for (unsigned i = 0; s->options.count > 0 && i < s->admin->network->machine_count; i++) {
        const struct sim_env *e = s->admin->network->machines[i];
        if (!sim_env_is_running(e) || e->world->is_failed) {
            continue;
        }
        for (uint32_t g = 1; g <= slots->group_count; g++) {
            struct node_group group;
            node_group(e->node, g, &group);
            if (node_group_count(e->node) != slots->group_count + 1 ||
                (group.is_here && (group.range.first != slots->ranges[g].first ||
                                   group.range.end != slots->ranges[g].end))) {
                world_fail(e->world, "%s gives group %" PRIu32 " other slots", e->name, g);
            }
        }
        if (!node_audit_rows(e->node)) {
            world_fail(e->world, "%s keeps rows without an owner", e->name);
        }
    }
}

/* ---- asking ---------------------------------------------------------------------------------- */

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct splitter *s = owner;
    if (fate == FATE_TOLD && asker_take(&replies).type == RESP_TYPE_ARRAY) {
        s->due_us = s->admin->world->now_us + prng_below(&s->prng, s->options.gap_us_max);
    }
    asker_hang_up(&s->asker);
}

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct splitter *s = owner;
    struct world *world = s->admin->world;
    const struct map *map = watch_of(s)->roster.map;
    (void)item;
    (void)tag;
    if (!s->is_on) {
        return;
    }
    if (s->options.is_calm &&
        (watch_of(s)->snapshots > 0 ||
         (s->applied_us > 0 &&
          world->now_us > s->applied_us + PAUSE_US_MAX + world_trips_us(world, PAUSE_TRIPS)))) {
        world_fail(world, "a calm split causes a snapshot or a long pause");
    }
    if (splitter_count(s) > 0) {
        audit_one(s);
    }
    if (!s->asker.is_busy && world->now_us >= s->due_us && splitter_count(s) < s->options.count &&
        map != NULL && map_planned(map) == NULL) {
        asker_add(&s->asker,
                  "DOUGONG SPLIT %" PRIu64,
                  prng_between(&s->prng, 1, map->group_count - 1));
        s->asker.node = (unsigned)prng_below(&s->prng, s->admin->network->machine_count);
        asker_send(&s->asker, PATIENCE_US);
    }
    world_schedule(world, TICK_US, fire_tick, s, NULL, 0);
}

void splitter_init(struct splitter *s,
                   struct workload *workload,
                   struct admin *admin,
                   struct links *links,
                   const struct splitter_options *options)
{
    *s = (struct splitter){.admin = admin, .links = links, .options = *options};
    s->prng = world_prng(admin->world, PURPOSE_SPLITTER);
    asker_init(&s->asker, workload, prng_next(&s->prng), on_done, s);
}

void splitter_deinit(struct splitter *s)
{
    asker_deinit(&s->asker);
}

void splitter_start(struct splitter *s)
{
    s->is_on = s->options.count > 0;
    if (s->is_on) {
        world_schedule(s->admin->world,
                       prng_below(&s->prng, s->options.gap_us_max),
                       fire_tick,
                       s,
                       NULL,
                       0);
    }
}

void splitter_stop(struct splitter *s)
{
    s->is_on = false;
}

/* ---- faults ---------------------------------------------------------------------------------- */

static unsigned steps_of(const struct sim_env *e, const struct map_group *plan)
{
    struct node_group metadata;
    struct node_group parent;
    struct node_group child;
    node_group(e->node, 0, &metadata);
    node_group(e->node, plan->parent, &parent);
    node_group(e->node, node_map(e->node)->group_count, &child);
    const bool is_in[SPLIT_STEP_COUNT] = {
        [SPLIT_STEP_PLANNER] = metadata.is_leader,
        [SPLIT_STEP_FOLLOWER] = parent.range.end > plan->border && !parent.is_leader,
        [SPLIT_STEP_PROPOSER] = parent.is_splitting,
        [SPLIT_STEP_APPLIED] = parent.range.end == plan->border && child.applied_index == 0,
        [SPLIT_STEP_ADOPTED] = child.applied_index > 0 && !child.is_leader,
        [SPLIT_STEP_CHILD_LEADER] = child.is_leader,
    };
    unsigned steps = 0;
    for (unsigned i = 0; i < SPLIT_STEP_COUNT; i++) {
        steps |= is_in[i] ? 1u << i : 0;
    }
    return steps;
}

/* A leader that is cut off may be deposed with its SPLIT in flight, and another node misses it. */
static void cut(struct splitter *s, const struct sim_env *e)
{
    unsigned any = (unsigned)prng_below(&s->prng, s->admin->network->machine_count);
    unsigned victim = prng_chance(&s->prng, 300) ? e->index : any;
    (void)links_partition(s->links, LINKS_ISOLATE, victim, prng_below(&s->prng, CUT_US_MAX));
}

static void strike(struct splitter *s, struct sim_env *e, unsigned steps)
{
    enum sim_crash kind = prng_chance(&s->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
    s->aimed &= ~steps;
    if (s->options.may_cut &&
        prng_chance(&s->prng, (steps >> SPLIT_STEP_PROPOSER & 1) != 0 ? 750 : 200)) {
        cut(s, e);
        return;
    }
    for (unsigned i = 0; i < SPLIT_STEP_COUNT; i++) {
        s->has_hit[i] |= (steps >> i & 1) != 0;
    }
    if (s->admin->options.gap_us_max > 0 && prng_chance(&s->prng, 300) && admin_lose(s->admin, e)) {
        s->has_lost_node = true;
    } else if (s->options.may_cut && prng_chance(&s->prng, 300)) {
        sim_env_plan_crash_in_job(e,
                                  kind,
                                  prng_between(&s->prng, 1, JOB_OPERATIONS_MAX),
                                  0,
                                  SIM_CALLS_ALL);
    } else {
        sim_env_crash(e, kind);
    }
}

/* Between two attempts nothing waits for the split. */
static bool is_between_attempts(const struct sim_env *e, const struct map_group *plan)
{
    struct node_group parent;
    node_group(e->node, plan->parent, &parent);
    return parent.is_leader && !parent.is_splitting && parent.range.end > plan->border;
}

void splitter_turned(struct splitter *s, struct sim_env *e)
{
    bool is_watched = s->is_on && sim_env_is_running(e) && node_group_count(e->node) > 0;
    const struct map_group *plan = is_watched ? map_planned(node_map(e->node)) : NULL;
    if (plan == NULL || plan->epoch < s->epoch) {
        return;
    }
    if (plan->epoch > s->epoch) {
        s->epoch = plan->epoch;
        s->aimed = 0;
        for (unsigned i = 0; i < SPLIT_STEP_COUNT; i++) {
            s->aimed |=
                prng_chance(&s->prng, i == SPLIT_STEP_PROPOSER ? 2 * AIM_PER_MILLE : AIM_PER_MILLE)
                    ? 1u << i
                    : 0;
        }
    }
    unsigned steps = steps_of(e, plan);
    if (watch_leader(watch_of(s), node_map(e->node)->group_count) != WATCH_NOBODY ||
        (steps >> SPLIT_STEP_CHILD_LEADER & 1) != 0 || is_between_attempts(e, plan)) {
        s->applied_us = 0;
    } else if ((steps >> SPLIT_STEP_PROPOSER & 1) != 0 && s->applied_us == 0) {
        s->applied_us = e->world->now_us;
    }
    if (s->options.may_crash && (steps & s->aimed) != 0 &&
        prng_chance(&s->prng, STRIKE_PER_MILLE) && admin_may_kill(s->admin, e)) {
        strike(s, e, steps & s->aimed);
    }
}
