#include "sim/faults/member_steps.h"

#include "planning/placement/moves.h"

#define PURPOSE_STEPS 942u
#define AIM_US_MAX (3 * SECOND_US)
#define STRIKE_PER_MILLE 300 /* for each turn in a step, so that not only its first is hit */
/* A node with more groups is looked at only in some of its turns, which saves time. */
#define GROUPS_FEW 8u
#define LOOK_PER_MILLE 80
#define SOURCE_CRASHES_MAX 8u
#define JOB_OPERATIONS_MAX 5u
#define JOIN_OPERATIONS_MAX 20u
/* A crash that waits for a disk job is called off after this time, as things have changed. */
#define JOB_PATIENCE_US (200 * MS_US)

static const struct {
    const char *name;
    unsigned per_mille;
} table[STEP_COUNT] = {
#define STEP(name, text, per_mille) {text, per_mille},
    STEPS(STEP)
#undef STEP
};

const char *step_name(enum step step)
{
    return table[step].name;
}

void steps_init(struct steps *s, struct admin *admin)
{
    *s = (struct steps){.admin = admin};
    s->prng = world_prng(admin->world, PURPOSE_STEPS);
}

void steps_start(struct steps *s)
{
    s->is_on = true;
}

void steps_stop(struct steps *s)
{
    s->is_on = false;
}

/* ---- which steps a node is in ---------------------------------------------------------------- */

static unsigned bit(enum step step, bool is_set)
{
    return is_set ? 1u << step : 0;
}

static unsigned steps_of_replica(const struct map_replica *r)
{
    return bit(STEP_PROMOTION, r->role == MAP_LEARNER && r->wish == MAP_VOTER) |
           bit(STEP_DEMOTION, r->role == MAP_VOTER && r->wish != MAP_VOTER);
}

static unsigned steps_of_leader(const struct sim_env *e, uint32_t g)
{
    const struct map_group *row = &node_map(e->node)->groups[g];
    struct node_disk_stats stats;
    node_disk_stats(e->node, &stats);
    unsigned steps = 0;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        steps |= steps_of_replica(r) | bit(STEP_GROUP_LEADER, g > 0 && r->role != r->wish) |
                 bit(STEP_SOURCE, r->role == MAP_NONE && stats.snapshots_sending > 0);
    }
    return steps;
}

static unsigned steps_of_metadata_leader(const struct map *map)
{
    unsigned steps = bit(STEP_METADATA_LEADER, !moves_are_done(map));
    for (uint32_t n = 1; n <= map->node_count; n++) {
        steps |= bit(STEP_CLOSING, map_node(map, n)->state == MAP_CLOSING);
    }
    return steps;
}

static unsigned steps_in_group(const struct sim_env *e, uint32_t g)
{
    const struct map_replica *own = map_replica(node_map(e->node), g, e->number);
    struct node_group group;
    node_group(e->node, g, &group);
    if (!group.is_here) {
        return 0;
    }
    unsigned steps = bit(STEP_HAND_OVER, group.is_transferring) | bit(STEP_RETIREMENT, own == NULL);
    if (own != NULL) {
        steps |= steps_of_replica(own) | bit(STEP_TARGET, own->role == MAP_NONE);
    }
    if (group.is_leader) {
        steps |= steps_of_leader(e, g) | (g == 0 ? steps_of_metadata_leader(node_map(e->node)) : 0);
    }
    return steps;
}

static unsigned steps_of(const struct steps *s, const struct sim_env *e)
{
    if (e->number == 0) {
        return 1u << (e->disk.is_dead ? STEP_STORING : STEP_GUEST);
    }
    const struct map_replica *metadata = map_replica(node_map(e->node), 0, e->number);
    bool is_new = e->has_joined && metadata != NULL && metadata->role == MAP_NONE;
    unsigned steps =
        bit(STEP_JOINED, is_new) |
        bit(STEP_PROPOSER, node_is_proposing(e->node) || s->admin->orders.gateway == e);
    for (uint32_t g = 0; g < node_group_count(e->node); g++) {
        steps |= steps_in_group(e, g);
    }
    return steps;
}

/* ---- crashes --------------------------------------------------------------------------------- */

void steps_note_crash(struct steps *s, const struct sim_env *e)
{
    unsigned steps = s->admin->options.is_on ? steps_of(s, e) : 0;
    for (unsigned i = 0; i < STEP_COUNT; i++) {
        if ((steps >> i & 1) != 0) {
            world_trace(e->world, "%s crashes in the step %s", e->name, table[i].name);
            s->count[i]++;
        }
    }
    s->admin->killed_us = e->world->now_us;
}

static void fire_call_off(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag == e->boot) {
        e->disk.ops_until_death = 0;
    }
}

static void strike(struct steps *s, struct sim_env *e, bool is_storing)
{
    enum sim_crash kind = prng_chance(&s->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
    s->aimed = 0;
    if (!is_storing && prng_chance(&s->prng, 600)) {
        sim_env_crash(e, kind);
        return;
    }
    uint64_t most = is_storing ? JOIN_OPERATIONS_MAX : JOB_OPERATIONS_MAX;
    sim_env_plan_crash_in_job(e, kind, prng_between(&s->prng, 1, most), 0, SIM_CALLS_ALL);
    world_schedule(e->world, JOB_PATIENCE_US, fire_call_off, e, NULL, e->boot);
    s->admin->killed_us = e->world->now_us;
}

static bool has_many_groups(const struct steps *s)
{
    return s->admin->watch->group_count > GROUPS_FEW;
}

static void aim(struct steps *s, uint64_t now_us)
{
    /* Among many small groups, a snapshot is brief and the other steps are nearly always on. */
    s->aimed = bit(STEP_SOURCE, has_many_groups(s));
    s->aimed_us = now_us + prng_below(&s->prng, AIM_US_MAX);
    for (unsigned i = 0; i < STEP_COUNT; i++) {
        s->aimed |= bit((enum step)i, prng_chance(&s->prng, table[i].per_mille));
    }
    /* A long snapshot would otherwise lose its sender each time, and no move could end. */
    s->aimed &= ~bit(STEP_SOURCE, s->count[STEP_SOURCE] >= SOURCE_CRASHES_MAX);
}

/* A guest stores its map within one turn, so that crash has to be planned while it still waits. */
void steps_turned(struct steps *s, struct sim_env *e)
{
    if (s->is_on && e->world->now_us >= s->aimed_us) {
        aim(s, e->world->now_us);
    }
    if (!s->is_on || s->aimed == 0 ||
        (has_many_groups(s) && !prng_chance(&s->prng, LOOK_PER_MILLE))) {
        return;
    }
    unsigned steps = steps_of(s, e) | bit(STEP_STORING, e->number == 0);
    if ((steps & s->aimed) != 0 && prng_chance(&s->prng, STRIKE_PER_MILLE) &&
        admin_may_kill(s->admin, e)) {
        strike(s, e, (steps & s->aimed) == 1u << STEP_STORING);
    }
}
