#include "sim/checkers/shares.h"

#include <math.h>

#include "planning/placement/planner.h"

#define OFF_MAX 1.001

static bool is_beside(const struct sim_env *e, const struct sim_env *other)
{
    return !other->is_vacant && other->options.zone == e->options.zone;
}

static double weight_of(const struct sim_env *e)
{
    return e->options.weight > 0 ? e->options.weight : 1;
}

/* A node holds at most one copy of a group. What that leaves over goes to the others. */
static double share_of(const struct watch *w, const struct sim_env *e)
{
    double groups = w->group_count - 1;
    double copies = e->options.zone != NULL ? groups : groups * PLANNER_COPIES;
    double per_weight = 0;
    for (unsigned pass = 0; pass < PLANNER_COPIES; pass++) {
        double left = copies;
        double weights = 0;
        for (unsigned i = 0; i < w->network->machine_count; i++) {
            const struct sim_env *other = w->network->machines[i];
            bool is_full = weight_of(other) * per_weight > groups;
            left -= is_beside(e, other) && is_full ? groups : 0;
            weights += is_beside(e, other) && !is_full ? weight_of(other) : 0;
        }
        per_weight = left / weights;
    }
    return fmin(weight_of(e) * per_weight, groups);
}

static bool holds(const struct watch *w, const struct sim_env *e, uint32_t group)
{
    return watch_seen(w, group, e->index)->is_voter;
}

static unsigned count_in_zone(const struct watch *w, const struct sim_env *e, uint32_t group)
{
    unsigned count = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *other = w->network->machines[i];
        count += is_beside(e, other) && holds(w, other, group) ? 1 : 0;
    }
    return count;
}

static const char *judge_node(const struct watch *w, const struct sim_env *e)
{
    double held = 0;
    double led = 0;
    for (uint32_t g = 1; g < w->group_count; g++) {
        held += holds(w, e, g) ? 1 : 0;
        led += watch_leader(w, g) == e->index ? 1 : 0;
        if (count_in_zone(w, e, g) != (e->options.zone != NULL ? 1 : PLANNER_COPIES)) {
            return "a group does not have its copies in each zone";
        }
    }
    if (fabs(held - share_of(w, e)) > OFF_MAX) {
        return "a node does not hold its share";
    }
    return fabs(led - held / PLANNER_COPIES) > OFF_MAX ? "a node does not lead its share" : NULL;
}

const char *shares_judge(const struct watch *w)
{
    const char *wrong = watch_is_led(w) ? NULL : "a group has no leader";
    for (unsigned i = 0; i < w->network->machine_count && wrong == NULL; i++) {
        const struct sim_env *e = w->network->machines[i];
        wrong = e->is_vacant ? NULL : judge_node(w, e);
    }
    return wrong;
}

const char *shares_judge_load(const struct watch *w, const uint32_t *groups, unsigned count)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        unsigned held = 0;
        unsigned led = 0;
        for (const uint32_t *g = groups; g < groups + count; g++) {
            held += holds(w, w->network->machines[i], *g) ? 1 : 0;
            led += watch_leader(w, *g) == i ? 1 : 0;
        }
        if (led > 1) {
            return "a node leads too much of the load";
        }
        if (count > 0 && held == count) {
            return "a node holds too much of the load";
        }
    }
    return NULL;
}

/* A copy counts until the node's own map shows that it has caught up. */
static unsigned count_arrivals(const struct watch *w, const struct sim_env *e)
{
    unsigned count = 0;
    for (uint32_t g = 1; sim_env_is_running(e) && g < node_group_count(e->node); g++) {
        const struct map_replica *own = map_replica(node_map(e->node), g, e->number);
        bool is_new = own != NULL && own->role == MAP_NONE && own->wish != MAP_NONE;
        bool is_led = watch_leader(w, g) != WATCH_NOBODY;
        count += is_new && is_led && watch_seen(w, g, e->index)->is_here ? 1 : 0;
    }
    return count;
}

unsigned shares_arrivals(const struct watch *w)
{
    unsigned most = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        unsigned count = count_arrivals(w, w->network->machines[i]);
        most = MAX(most, count);
    }
    return most;
}
