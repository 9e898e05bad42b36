/* This file says where the nodes of the plans `hosts` and `five` are. */
#include "sim/plans/plan.h"

/* A survivor whose clock is further off would be one failure too many at a restart (CLOCK-2). */
#define CLOCK_OFFSET_MS_MAX 250u
#define MANY_GROUPS 16u
#define MANY_GROUPS_PER_MILLE 20

static const struct shape of_hosts[] = {
    {3, "12312", NULL},
    {3, "123123", NULL},
    {3, "123111", NULL},
    {3, "123414", NULL},
    {4, "11232", NULL},
    {5, "111234", NULL},
    {6, "112233", NULL},
    {6, "1122331", NULL},
    {9, "111222333", NULL},
    {3, "123451", "abcaba"},
    {6, "123456", "aabbcc"},
    {5, "112343", "aaabcb"},
    {4, "112323", "aaabab"},
};

static const struct shape of_five[] = {
    {5, "00000", NULL},
    {5, "000000", NULL},
    {6, "000000", NULL},
    {5, "0000000", NULL},
    {5, "112233", NULL},
    {6, "1123452", NULL},
    {5, "123456", "aabbcc"},
};

void plan_take_shape(struct plan *plan, const struct shape *shape)
{
    static const char *const zones[] = {"a", "b", "c"};
    int64_t skew_ppm[SIM_NODES_MAX];
    memcpy(skew_ppm, plan->skew_ppm, sizeof skew_ppm);
    plan->nodes = (unsigned)strlen(shape->hosts);
    plan_set_founders(plan, shape->founders);
    for (unsigned i = 0; i < plan->nodes; i++) {
        plan->hosts[i] = (unsigned)(shape->hosts[i] - '0');
        plan->zones[i] = shape->zones != NULL ? zones[shape->zones[i] - 'a'] : NULL;
        plan->skew_ppm[i] = skew_ppm[plan->hosts[i] != 0 ? plan->hosts[i] - 1 : i];
    }
}

void plan_pick_hosts(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool is_five = plan->kind == PLAN_FIVE;
    plan_prepare_story(plan, p);
    /* These are soon over, so they do not excuse a group that stands still in the next outage. */
    PLAN_FAULTS(plan, p, ALWAYS(KILL, 3), ALWAYS(POWER_LOSS, 3), OFTEN(KILL_ALL, 1));
    PLAN_FAULTS(plan, p, OFTEN(CLOCK_JUMP, 3), OFTEN(LATE, 3), OFTEN(BREAK, 2));
    plan_take_shape(plan,
                    is_five ? &of_five[prng_below(p, COUNT_OF(of_five))]
                            : &of_hosts[prng_below(p, COUNT_OF(of_hosts))]);
    o->copies = is_five && prng_chance(p, 600) ? MAP_COPIES_MAX : 0;
    o->groups =
        prng_chance(p, MANY_GROUPS_PER_MILLE) ? MANY_GROUPS : (uint32_t)prng_between(p, 1, 3);
    o->start_crash_per_mille = 0;
    o->deliveries_max += 16;
    plan->workload.has_full_disks = true;
    plan->network.slow_write_per_mille = 0;
    plan->is_hard_start = true;
    plan->faults.clock_offset_ms_max = CLOCK_OFFSET_MS_MAX;
    plan->faults.gap_us_max = prng_between(p, 500, 3000) * MS_US;
    plan->admin.gap_us_max = prng_between(p, 1000, 4000) * MS_US;
    plan->admin.nodes_min = is_five ? MAP_COPIES_MAX : MAP_COPIES_DEFAULT;
}
