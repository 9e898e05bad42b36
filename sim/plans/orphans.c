#include "sim/plans/orphans.h"

#include <inttypes.h>

#include "sim/machine/env.h"

#define PURPOSE_ORPHANS 904u
#define LOOK_US (10 * MS_US)
#define GAP_US_MIN (100 * MS_US)
#define GAP_US_MAX (1500 * MS_US)
#define DELIVERIES_MAX 20u /* loop events between the transaction and the gateway's death */
#define ABLE_US (10 * SECOND_US)
#define TURN_TRIPS 64u /* The living gateways may wait so long for their turns at a busy key. */
#define AIM_LOOK_US 50u
#define AIM_US_MAX SECOND_US
#define PATIENCE_US (2 * SECOND_US) /* wait for a transaction; the node may have no client */

void orphans_init(struct orphans *o,
                  struct sim_network *network,
                  const struct watch *watch,
                  const struct deals *deals)
{
    *o = (struct orphans){
        .world = network->world,
        .network = network,
        .watch = watch,
        .deals = deals,
    };
    o->prng = world_prng(o->world, PURPOSE_ORPHANS);
}

static uint64_t count_orphans(const struct orphans *o)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < o->network->machine_count; i++) {
        const struct sim_env *e = o->network->machines[i];
        for (uint32_t g = 0; e->is_up && g < node_group_count(e->node); g++) {
            count += node_group_prepared_of(e->node, g, o->victim->index + 1);
        }
    }
    return count;
}

/*
 * Only a leader's locks make clients wait. A follower that needs a snapshot still shows
 * transactions that ended long ago. All groups must have a leader.
 */
static uint64_t count_orphans_at_leaders(const struct orphans *o)
{
    uint64_t count = 0;
    for (uint32_t g = 0; g < o->watch->group_count; g++) {
        const struct sim_env *e = o->network->machines[watch_leader(o->watch, g)];
        count += node_group_prepared_of(e->node, g, o->victim->index + 1);
    }
    return count;
}

static void fire_round(void *owner, void *item, uint64_t tag);

static void schedule_round(struct orphans *o)
{
    uint64_t gap_us = prng_between(&o->prng, GAP_US_MIN, GAP_US_MAX);
    world_schedule(o->world, gap_us, fire_round, o, NULL, 0);
}

static void spare_victim(struct orphans *o)
{
    sim_env_release(o->victim);
    o->victim = NULL;
    o->is_aimed = false;
    schedule_round(o);
}

static void end_round(struct orphans *o)
{
    o->rounds++;
    spare_victim(o);
}

/* Checks the victim's orphans. Returns true when the round is over. */
static bool look(struct orphans *o)
{
    uint64_t now_us = o->world->now_us;
    if (o->died_us == 0) {
        uint64_t count = count_orphans(o);
        o->died_us = now_us;
        o->found += count;
        world_trace(o->world, "%" PRIu64 " transactions of %s are open", count, o->victim->name);
    }
    if (!watch_can_commit(o->watch)) {
        if (now_us - o->died_us > world_paced(o->world, ABLE_US)) {
            world_fail(o->world,
                       "a group commits nothing %" PRIu64 " s after a death",
                       ABLE_US / SECOND_US);
        }
        o->able_us = 0; /* an earlier leader had no majority, as other machines were down too */
        return false;
    }
    if (o->able_us == 0) {
        o->able_us = now_us;
    }
    uint64_t count = count_orphans_at_leaders(o);
    if (count > 0) {
        uint64_t since_us = now_us - o->able_us;
        o->longest_us = MAX(o->longest_us, since_us);
        if (since_us > world_paced(o->world, ORPHANS_LIMIT_US)) {
            world_fail(o->world,
                       "%" PRIu64 " transactions of %s are open, %" PRIu64
                       " ms after all groups could commit",
                       count,
                       o->victim->name,
                       since_us / MS_US);
        }
    }
    uint64_t turn_us = world_trips_us(o->world, TURN_TRIPS);
    bool is_over = now_us - o->able_us > world_paced(o->world, ORPHANS_LIMIT_US);
    if (is_over && deals_waits_since(o->deals) < o->able_us - MIN(o->able_us, turn_us)) {
        world_fail(o->world, "a client waits, though the keys of %s are free", o->victim->name);
    }
    return is_over;
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct orphans *o = owner;
    (void)item;
    (void)tag;
    if (o->victim->is_up) {
        if (o->is_aimed && (!o->is_on || o->world->now_us >= o->spared_us)) {
            spare_victim(o);
            return;
        }
    } else if (look(o)) {
        end_round(o);
        return;
    }
    world_schedule(o->world, LOOK_US, fire_look, o, NULL, 0);
}

static void fire_round(void *owner, void *item, uint64_t tag)
{
    struct orphans *o = owner;
    (void)item;
    (void)tag;
    if (!o->is_on) {
        return;
    }
    struct sim_env *e = o->network->machines[prng_below(&o->prng, o->network->machine_count)];
    if (!watch_is_led(o->watch) || !e->is_up) {
        schedule_round(o);
        return;
    }
    o->victim = e;
    o->died_us = 0;
    o->able_us = 0;
    o->is_aimed = true;
    o->spared_us = o->world->now_us + PATIENCE_US;
    e->is_kept_down = true;
    fire_look(o, NULL, 0);
}

/* The victim is polled at short intervals, because some phases last less than a millisecond. */
static void fire_aim(void *owner, void *item, uint64_t tag)
{
    struct orphans *o = owner;
    struct sim_env *e = item;
    if (o->victim != e || !e->is_up || e->boot != tag || e->env.is_halted) {
        return;
    }
    if (deaths_is_in(o->network, e, o->aim) || o->world->now_us >= o->aim_until_us) {
        sim_env_crash(e, SIM_CRASH_KILL);
        return;
    }
    world_schedule(o->world, AIM_LOOK_US, fire_aim, o, e, tag);
}

void orphans_sent(struct orphans *o, unsigned node)
{
    if (!o->is_aimed || o->victim->index != node) {
        return;
    }
    o->is_aimed = false;
    world_fault(o->world, SIM_FAULT_GATEWAY);
    o->aim = (enum death)prng_below(&o->prng, DEATH_OF_GATEWAY_COUNT + 1);
    if (o->aim == DEATH_OF_GATEWAY_COUNT) {
        sim_env_plan_crash(o->victim, SIM_CRASH_KILL, prng_between(&o->prng, 1, DELIVERIES_MAX));
        return;
    }
    o->aim_until_us = o->world->now_us + AIM_US_MAX;
    fire_aim(o, o->victim, o->victim->boot);
}

void orphans_start(struct orphans *o)
{
    o->is_on = true;
    schedule_round(o);
}

void orphans_stop(struct orphans *o)
{
    o->is_on = false;
}

bool orphans_is_idle(const struct orphans *o)
{
    return o->victim == NULL;
}
