/* This file says which random faults each kind of plan has, and how often. */
#include "sim/plans/plan.h"

struct weight {
    enum sim_fault fault;
    unsigned weight;
    bool is_always_on;
};

/* Kinds are left out at random, so that rare combinations of the others get their turn. */
static void add_weights(struct plan *plan,
                        struct prng *p,
                        const struct weight *weights,
                        size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool is_on = prng_chance(p, 700);
        if (is_on || weights[i].is_always_on) {
            plan->faults.weight[weights[i].fault] += weights[i].weight;
        }
    }
}

static const struct weight at_machines[] = {
    {SIM_FAULT_KILL, 5, true},
    {SIM_FAULT_POWER_LOSS, 8, true},
    {SIM_FAULT_IO_ERROR, 2, false},
    {SIM_FAULT_CLEAN_STOP, 2, false},
    {SIM_FAULT_SLOW_DISK, 2, false},
    {SIM_FAULT_PAUSE, 1, false},
    {SIM_FAULT_BREAK, 6, false},
    {SIM_FAULT_CLOG, 2, false},
    {SIM_FAULT_CLOCK_JUMP, 3, false},
};

static const struct weight at_cluster[] = {
    {SIM_FAULT_KILL_LEADER, 3, true},
    {SIM_FAULT_KILL_ALL, 1, false},
    {SIM_FAULT_DOWN, 2, false},
    {SIM_FAULT_PAUSE, 2, false},
};

static const struct weight at_network[] = {
    {SIM_FAULT_PARTITION, 5, true},
    {SIM_FAULT_ISOLATE, 4, true},
    {SIM_FAULT_BRIDGE, 2, false},
    {SIM_FAULT_SWIZZLE, 2, false},
    {SIM_FAULT_CUT, 4, false},
    {SIM_FAULT_LOSS, 2, false},
    {SIM_FAULT_DELAY, 2, false},
    {SIM_FAULT_LATE, 5, false},
    {SIM_FAULT_BREAK, 4, false},
};

static const struct weight at_loops[] = {
    {SIM_FAULT_PAUSE, 8, true},
    {SIM_FAULT_CLOCK_JUMP, 4, true},
    {SIM_FAULT_SLOW_DISK, 4, true},
    {SIM_FAULT_ISOLATE, 2, false},
    {SIM_FAULT_KILL_LEADER, 1, false},
};

static const struct weight at_all[] = {
    {SIM_FAULT_KILL_ALL, 6, true},
    {SIM_FAULT_POWER_LOSS, 6, true},
    {SIM_FAULT_KILL, 6, true},
    {SIM_FAULT_KILL_LEADER, 3, true},
    {SIM_FAULT_IO_ERROR, 3, false},
    {SIM_FAULT_LATE, 2, false},
};

static const struct weight at_leaders[] = {
    {SIM_FAULT_KILL_LEADER, 10, true},
    {SIM_FAULT_ISOLATE, 2, false},
    {SIM_FAULT_BREAK, 2, false},
};

static const struct weight at_disk[] = {
    {SIM_FAULT_WIPE, 10, true},
    {SIM_FAULT_KILL, 2, true},
    {SIM_FAULT_BREAK, 3, true},
    {SIM_FAULT_CUT, 2, true},
    {SIM_FAULT_KILL_LEADER, 2, true},
    {SIM_FAULT_POWER_LOSS, 2, false},
    {SIM_FAULT_LATE, 2, false},
};

static const struct weight at_storage[] = {
    {SIM_FAULT_FILL, 2, false},
    {SIM_FAULT_ROT, 2, false},
    {SIM_FAULT_INSTALL, 2, false},
};

static const struct weight at_followers[] = {
    {SIM_FAULT_INSTALL, 10, true},
    {SIM_FAULT_DOWN, 4, true},
    {SIM_FAULT_ISOLATE, 2, false},
    {SIM_FAULT_PARTITION, 2, false},
    {SIM_FAULT_KILL, 2, false},
    {SIM_FAULT_POWER_LOSS, 2, false},
    {SIM_FAULT_SLOW_DISK, 2, false},
    {SIM_FAULT_BREAK, 2, false},
    {SIM_FAULT_LATE, 1, false},
    {SIM_FAULT_LOSE_ROWS, 3, false},
};

static const struct weight at_log[] = {
    {SIM_FAULT_POWER_LOSS, 7, true},
    {SIM_FAULT_KILL, 5, true},
    {SIM_FAULT_DOWN, 6, true},
    {SIM_FAULT_PARTITION, 8, true},
    {SIM_FAULT_DELAY, 4, true},
    {SIM_FAULT_IO_ERROR, 2, false},
    {SIM_FAULT_SLOW_DISK, 2, false},
    {SIM_FAULT_KILL_LEADER, 2, false},
};

static const struct weight at_space[] = {
    {SIM_FAULT_FILL, 12, true},
    {SIM_FAULT_KILL, 3, true},
    {SIM_FAULT_POWER_LOSS, 3, false},
    {SIM_FAULT_KILL_LEADER, 2, true},
    {SIM_FAULT_ISOLATE, 2, false},
    {SIM_FAULT_DOWN, 2, false},
};

static const struct weight at_clocks[] = {
    {SIM_FAULT_CLOCK_JUMP, 10, true},
    {SIM_FAULT_KILL_LEADER, 5, true},
    {SIM_FAULT_PARTITION, 3, true},
    {SIM_FAULT_ISOLATE, 3, false},
    {SIM_FAULT_PAUSE, 2, false},
    {SIM_FAULT_POWER_LOSS, 2, false},
    {SIM_FAULT_INSTALL, 2, false},
    {SIM_FAULT_DOWN, 2, false},
};

static const struct weight at_bits[] = {
    {SIM_FAULT_ROT, 10, true},
    {SIM_FAULT_KILL, 6, true},
    {SIM_FAULT_POWER_LOSS, 4, true},
    {SIM_FAULT_CLEAN_STOP, 3, true},
    {SIM_FAULT_KILL_LEADER, 2, false},
    {SIM_FAULT_CUT, 2, false},
    {SIM_FAULT_BREAK, 2, false},
};

static const struct weight at_deals[] = {
    {SIM_FAULT_KILL_LEADER, 4, true},
    {SIM_FAULT_LATE, 5, true},
    {SIM_FAULT_BREAK, 4, true},
    {SIM_FAULT_PARTITION, 4, false},
    {SIM_FAULT_ISOLATE, 3, false},
    {SIM_FAULT_CUT, 3, false},
    {SIM_FAULT_LOSS, 2, false},
    {SIM_FAULT_DELAY, 2, false},
    {SIM_FAULT_PAUSE, 2, false},
    {SIM_FAULT_KILL_ALL, 1, false},
    {SIM_FAULT_POWER_LOSS, 3, false},
    {SIM_FAULT_INSTALL, 3, false},
    {SIM_FAULT_CLEAN_STOP, 2, false},
    {SIM_FAULT_SLOW_DISK, 1, false},
    {SIM_FAULT_CLOCK_JUMP, 1, false},
};

static const struct weight at_waiters[] = {
    {SIM_FAULT_KILL_LEADER, 8, true},
    {SIM_FAULT_BREAK, 3, true},
    {SIM_FAULT_ISOLATE, 2, false},
    {SIM_FAULT_CUT, 2, false},
    {SIM_FAULT_LATE, 2, false},
    {SIM_FAULT_PARTITION, 1, false},
    {SIM_FAULT_DELAY, 1, false},
    {SIM_FAULT_PAUSE, 1, false},
    {SIM_FAULT_POWER_LOSS, 1, false},
    {SIM_FAULT_CLEAN_STOP, 1, false},
};

static const struct weight at_locks[] = {
    {SIM_FAULT_CLOCK_JUMP, 5, true},
    {SIM_FAULT_PAUSE, 6, true},
    {SIM_FAULT_PARTITION, 2, true},
    {SIM_FAULT_ISOLATE, 3, true},
    {SIM_FAULT_KILL_ALL, 4, true},
    {SIM_FAULT_KILL_LEADER, 2, false},
    {SIM_FAULT_SLOW_DISK, 2, false},
    {SIM_FAULT_LATE, 2, false},
    {SIM_FAULT_BREAK, 1, false},
    {SIM_FAULT_DELAY, 1, false},
    {SIM_FAULT_CLEAN_STOP, 1, false},
    {SIM_FAULT_INSTALL, 1, false},
};

static const struct weight at_users[] = {
    {SIM_FAULT_PARTITION, 5, true},
    {SIM_FAULT_ISOLATE, 3, true},
    {SIM_FAULT_PAUSE, 4, true},
    {SIM_FAULT_KILL_ALL, 2, true},
    {SIM_FAULT_POWER_LOSS, 3, true},
    {SIM_FAULT_KILL_LEADER, 2, false},
    {SIM_FAULT_CLEAN_STOP, 2, false},
    {SIM_FAULT_CUT, 2, false},
    {SIM_FAULT_LATE, 2, false},
    {SIM_FAULT_SLOW_DISK, 1, false},
    {SIM_FAULT_BREAK, 1, false},
    {SIM_FAULT_DELAY, 1, false},
    {SIM_FAULT_CLOCK_JUMP, 1, false},
};

static const struct weight at_subscribers[] = {
    {SIM_FAULT_KILL, 4, true},
    {SIM_FAULT_POWER_LOSS, 3, true},
    {SIM_FAULT_CLEAN_STOP, 3, true},
    {SIM_FAULT_CUT, 4, true},
    {SIM_FAULT_PARTITION, 3, false},
    {SIM_FAULT_BRIDGE, 2, false},
    {SIM_FAULT_PAUSE, 2, false},
    {SIM_FAULT_BREAK, 3, false},
    {SIM_FAULT_LATE, 2, false},
    {SIM_FAULT_DELAY, 1, false},
};

/* These must not get an honest node taken for a copy, nor hide a copy. */
static const struct weight at_copies[] = {
    {SIM_FAULT_POWER_LOSS, 5, true},
    {SIM_FAULT_KILL, 3, true},
    {SIM_FAULT_CLEAN_STOP, 3, true},
    {SIM_FAULT_KILL_ALL, 2, false},
    {SIM_FAULT_LATE, 3, false},
    {SIM_FAULT_CUT, 2, false},
    {SIM_FAULT_BREAK, 2, false},
    {SIM_FAULT_PARTITION, 2, false},
    {SIM_FAULT_PAUSE, 2, false},
    {SIM_FAULT_IO_ERROR, 1, false},
    {SIM_FAULT_CLOCK_JUMP, 1, false},
};

/* Most crashes of this plan are aimed by faults/member_steps.h. */
static const struct weight at_members[] = {
    {SIM_FAULT_LATE, 6, true},
    {SIM_FAULT_CUT, 4, false},
    {SIM_FAULT_BREAK, 3, false},
    {SIM_FAULT_PARTITION, 2, false},
    {SIM_FAULT_ISOLATE, 3, false},
    {SIM_FAULT_DELAY, 1, false},
    {SIM_FAULT_PAUSE, 2, false},
    {SIM_FAULT_POWER_LOSS, 2, false},
    {SIM_FAULT_CLEAN_STOP, 2, false},
    {SIM_FAULT_KILL_ALL, 1, false},
    {SIM_FAULT_SLOW_DISK, 1, false},
    {SIM_FAULT_IO_ERROR, 1, false},
    {SIM_FAULT_CLOCK_JUMP, 1, false},
};

/* These are soon over, so they do not excuse a group that stands still in the next outage. */
static const struct weight at_hosts[] = {
    {SIM_FAULT_KILL, 3, true},
    {SIM_FAULT_POWER_LOSS, 3, true},
    {SIM_FAULT_CLOCK_JUMP, 3, false},
    {SIM_FAULT_LATE, 3, false},
    {SIM_FAULT_BREAK, 2, false},
    {SIM_FAULT_KILL_ALL, 1, false},
};

#define LISTS_MAX 4u
/* clang-format off */
#define LIST(weights) {weights, sizeof(weights) / sizeof(weights)[0]}
/* clang-format on */

/* A plan that is not listed has no random faults. */
static const struct weight_list {
    const struct weight *weights;
    size_t count;
} faults_of[PLAN_KIND_COUNT][LISTS_MAX] = {
    [PLAN_SOLE] = {LIST(at_machines)},
    [PLAN_MIXED] = {LIST(at_machines), LIST(at_cluster), LIST(at_network), LIST(at_storage)},
    [PLAN_NETWORK] = {LIST(at_network)},
    [PLAN_PAUSES] = {LIST(at_loops)},
    [PLAN_CRASHES] = {LIST(at_all)},
    [PLAN_LEADERS] = {LIST(at_leaders)},
    [PLAN_WIPE] = {LIST(at_disk)},
    [PLAN_SNAPSHOTS] = {LIST(at_followers)},
    [PLAN_GARBAGE] = {LIST(at_log)},
    [PLAN_FULL] = {LIST(at_space)},
    [PLAN_ROT] = {LIST(at_bits)},
    [PLAN_EXPIRY] = {LIST(at_clocks)},
    [PLAN_DEALS] = {LIST(at_deals)},
    [PLAN_WAITERS] = {LIST(at_waiters)},
    [PLAN_LARGE] = {LIST(at_deals)},
    [PLAN_COMBINED] = {LIST(at_deals)},
    [PLAN_SPANS] = {LIST(at_network), LIST(at_loops)},
    [PLAN_ORDERS] = {LIST(at_deals), LIST(at_space)},
    [PLAN_STALE] = {LIST(at_network), LIST(at_loops)},
    [PLAN_MIXES] = {LIST(at_leaders), LIST(at_network)},
    [PLAN_LOCKS] = {LIST(at_locks)},
    [PLAN_USERS] = {LIST(at_users)},
    [PLAN_SUBSCRIBERS] = {LIST(at_subscribers)},
    [PLAN_COPIES] = {LIST(at_copies)},
    [PLAN_STREAMS] = {LIST(at_waiters), LIST(at_clocks)},
    [PLAN_BACKUPS] = {LIST(at_deals)},
    [PLAN_DELTAS] = {LIST(at_deals)},
    [PLAN_SWITCHOVER] = {LIST(at_deals)},
    [PLAN_EVICTIONS] = {LIST(at_deals)},
    [PLAN_ZNODES] = {LIST(at_locks), LIST(at_network)},
    [PLAN_CHANGES] = {LIST(at_deals), LIST(at_followers), LIST(at_members)},
    [PLAN_CLOCKS] = {LIST(at_locks), LIST(at_clocks)},
    [PLAN_MEMBERS] = {LIST(at_members)},
    [PLAN_SPREAD] = {LIST(at_members)},
    [PLAN_HOSTS] = {LIST(at_hosts)},
    [PLAN_FIVE] = {LIST(at_hosts)},
};

void plan_pick_fault_weights(struct plan *plan, struct prng *p)
{
    const struct weight_list *lists = faults_of[plan->kind];
    for (size_t i = 0; i < LISTS_MAX && lists[i].count > 0; i++) {
        add_weights(plan, p, lists[i].weights, lists[i].count);
    }
    plan->faults.is_aimed |= plan->kind == PLAN_GARBAGE;
}
