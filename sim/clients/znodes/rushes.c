/*
 * In a rush the clients of one node only read, while all others change the tree, and requests come
 * faster than replies. Random work hardly ever shows a stale read: it seldom falls between a commit
 * and the news of it, and at a deposed leader it waits behind a write that never ends.
 */
#include "sim/clients/znodes/znodes.h"

#define GAP_US_MAX (4 * SECOND_US)
#define RETRY_US (100 * MS_US)
#define RUSH_STEPS 150u
/* A follower waits for so slow an answer, and does not leave its reads to the leader. */
#define LAG_US_MAX (25 * MS_US)
/* Most elections end within this time, and most clients wait for it. */
#define PAUSE_US_MIN (1200 * MS_US)
#define PAUSE_US_MAX (2000 * MS_US)

static struct znodes_client *pick_client(struct znodes *z)
{
    return &z->clients[prng_below(&z->prng, z->options.clients)];
}

static uint64_t step_us(const struct znodes *z)
{
    return MS_US / 2 + z->workload->network->options.latency_us_max / 2;
}

static void fire_step(void *owner, void *item, uint64_t steps_left)
{
    struct znodes *z = owner;
    (void)item;
    if (steps_left == 0 || z->is_draining) {
        z->rushed = NULL;
        znodes_plan_rush(z);
        return;
    }
    znodes_client_rush(pick_client(z));
    world_schedule(z->workload->world, step_us(z), fire_step, z, NULL, steps_left - 1);
}

/* Keeps the news of commits from the node. Returns how long the rush has to wait for that. */
static uint64_t leave_behind(struct znodes *z, struct sim_env *e, uint32_t leader)
{
    uint64_t rush_us = RUSH_STEPS * step_us(z);
    if (!z->faults->is_on || !sim_env_is_running(e)) {
        return 0;
    }
    if (leader != e->index) {
        world_fault(e->world, SIM_FAULT_DELAY);
        links_delay_between(&z->faults->links, leader, e->index, LAG_US_MAX, rush_us);
        return 0;
    }
    if (!watch_can_spare(z->fault_free.watch, leader)) {
        return 0;
    }
    uint64_t us = prng_between(&z->prng, PAUSE_US_MIN, PAUSE_US_MAX);
    faults_pause_apart(z->faults, e, us + rush_us / 2);
    return us;
}

static void fire_rush(void *owner, void *item, uint64_t tag)
{
    struct znodes *z = owner;
    uint32_t leader = watch_leader(z->fault_free.watch, ZK_GROUP);
    (void)item;
    (void)tag;
    if (z->is_draining) {
        return;
    }
    if (leader == WATCH_NOBODY || !watch_can_commit(z->fault_free.watch)) {
        world_schedule(z->workload->world, RETRY_US, fire_rush, z, NULL, 0);
        return;
    }
    /* The leader gets a second chance. */
    unsigned node = pick_client(z)->current->machine->index;
    if (node != leader) {
        node = pick_client(z)->current->machine->index;
    }
    struct sim_env *e = z->workload->network->machines[node];
    world_trace(e->world, "zk rush at %s", e->name);
    z->rushed = e;
    world_schedule(e->world, leave_behind(z, e, leader), fire_step, z, NULL, RUSH_STEPS);
}

void znodes_plan_rush(struct znodes *z)
{
    world_schedule(z->workload->world, prng_below(&z->prng, GAP_US_MAX), fire_rush, z, NULL, 0);
}
