#include "placement/planner.h"

struct planner {
    struct map *map;
    uint32_t loads[LIMIT_NODES + 1]; /* replicas that a node has and is not losing */
    uint32_t able_count;             /* nodes that can take a new replica */
};

bool planner_wants(const struct map_node *node)
{
    return node->state == MAP_MEMBER && node->health != MAP_OUT;
}

static bool is_able(const struct map_node *node)
{
    return node->state == MAP_MEMBER && node->health == MAP_UP;
}

static const struct map_node *node_of(const struct planner *p, const struct map_replica *r)
{
    return map_node(p->map, r->node);
}

static uint32_t copies_wanted(const struct planner *p, uint32_t group)
{
    return group == 0 || p->map->group_count == 2 ? PLANNER_COPIES_WIDE : PLANNER_COPIES;
}

/* Four voters survive no more failures than three, and wait for one more disk. */
static uint32_t voters_wanted(const struct planner *p, uint32_t group)
{
    bool is_wide = group == 0 && p->able_count >= PLANNER_COPIES_WIDE;
    return is_wide ? PLANNER_COPIES_WIDE : PLANNER_COPIES;
}

/* ---- zones and hosts ------------------------------------------------------------------------- */

/* A group's replicas in some order, without those that are leaving. */
struct lineup {
    uint32_t count;
    struct map_replica *replicas[MAP_REPLICAS_MAX];
};

static bool is_shared(const char *a, const char *b)
{
    return a[0] != '\0' && strcmp(a, b) == 0;
}

/* Measures how much a node has in common with the first `count` replicas. A zone weighs most. */
static uint32_t overlap(const struct planner *p,
                        const struct map_node *node,
                        const struct lineup *l,
                        uint32_t count)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct map_profile *other = &node_of(p, l->replicas[i])->profile;
        sum += is_shared(node->profile.zone, other->zone) ? MAP_REPLICAS_MAX : 0;
        sum += is_shared(node->profile.host, other->host) ? 1 : 0;
    }
    return sum;
}

/* ---- new replicas ---------------------------------------------------------------------------- */

/* A copy that was still being made when its node went down is not waited for. */
static bool is_copy(const struct planner *p, const struct map_replica *r)
{
    return r->role == MAP_NONE ? is_able(node_of(p, r)) : planner_wants(node_of(p, r));
}

static bool is_lighter(const struct planner *p, uint32_t a, uint32_t b)
{
    return (uint64_t)(p->loads[a] + 1) * map_node(p->map, b)->profile.weight <
           (uint64_t)(p->loads[b] + 1) * map_node(p->map, a)->profile.weight;
}

/* Returns the best node for another replica of the group, or 0. */
static uint32_t choose_node(const struct planner *p, uint32_t group, const struct lineup *copies)
{
    uint32_t best = 0;
    uint32_t least = UINT32_MAX;
    for (uint32_t n = 1; n <= p->map->node_count; n++) {
        if (!is_able(map_node(p->map, n)) || map_replica(p->map, group, n) != NULL) {
            continue;
        }
        uint32_t shared = overlap(p, map_node(p->map, n), copies, copies->count);
        if (shared < least || (shared == least && is_lighter(p, n, best))) {
            best = n;
            least = shared;
        }
    }
    return best;
}

static void add_copies(struct planner *p, uint32_t number)
{
    struct map_group *group = &p->map->groups[number];
    struct lineup copies = {0};
    for (struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (r->wish != MAP_NONE && is_copy(p, r)) {
            copies.replicas[copies.count++] = r;
        }
    }
    while (copies.count < copies_wanted(p, number) && group->count < MAP_REPLICAS_MAX) {
        uint32_t node = choose_node(p, number, &copies);
        if (node == 0) {
            return;
        }
        struct map_replica *r = &group->replicas[group->count++];
        *r = (struct map_replica){.node = node, .placed = p->map->epoch, .wish = MAP_LEARNER};
        copies.replicas[copies.count++] = r;
        p->loads[node]++;
    }
}

/* ---- roles ----------------------------------------------------------------------------------- */

/*
 * A replica on a node that is absent and unwanted is given no vote. A leaving voter would wait for
 * it for ever, and so keep its own node from taking the seat again.
 */
static bool is_hopeless(const struct planner *p, const struct map_replica *r)
{
    const struct map_node *node = node_of(p, r);
    return r->role != MAP_VOTER && node->health != MAP_UP && !planner_wants(node);
}

/* Says how well a replica would fill place `at` of the lineup. Earlier reasons outweigh later. */
static uint32_t merit(const struct planner *p,
                      const struct lineup *l,
                      uint32_t at,
                      const struct map_replica *r)
{
    const struct map_node *node = node_of(p, r);
    uint32_t sum = !is_hopeless(p, r);
    sum = 2 * sum + !node->is_forced;
    sum = 2 * sum + (r->wish != MAP_NONE);
    sum = 2 * sum + (node->health == MAP_UP);
    sum = 2 * sum + planner_wants(node);
    sum = 2 * sum + (r->role != MAP_NONE);
    sum = (sum << 8) + UINT8_MAX - overlap(p, node, l, at);
    return 2 * sum + (r->wish == MAP_VOTER);
}

/*
 * Roles are reported late, so a replica may have been let go that the group turns out to need. If
 * it votes, it takes a seat that would stay empty (MOVE-9). It is intact while the map has it.
 */
static struct lineup line_up(const struct planner *p, struct map_group *group)
{
    struct lineup l = {0};
    for (struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (r->wish != MAP_NONE || r->role == MAP_VOTER) {
            l.replicas[l.count++] = r;
        }
    }
    for (uint32_t at = 0; at < l.count; at++) {
        for (uint32_t i = at + 1; i < l.count; i++) {
            struct map_replica *r = l.replicas[i];
            if (merit(p, &l, at, r) > merit(p, &l, at, l.replicas[at])) {
                l.replicas[i] = l.replicas[at];
                l.replicas[at] = r;
            }
        }
    }
    return l;
}

/* A forced node votes only if the group would otherwise go from two voters to one. */
static bool may_vote(const struct planner *p, const struct map_replica *r, uint32_t at)
{
    return !is_hopeless(p, r) &&
           (!node_of(p, r)->is_forced || at < (r->role == MAP_VOTER ? PLANNER_VOTERS_MIN : 1));
}

/* A replica that is not needed stays until all the chosen voters do vote (MOVE-9). */
static void set_wishes(struct planner *p, uint32_t number)
{
    struct lineup l = line_up(p, &p->map->groups[number]);
    uint32_t kept = 0;
    bool do_all_vote = true;
    for (uint32_t at = 0; at < l.count; at++) {
        struct map_replica *r = l.replicas[at];
        bool is_wanted = planner_wants(node_of(p, r));
        if (at < voters_wanted(p, number) && may_vote(p, r, at)) {
            r->wish = MAP_VOTER;
            do_all_vote = do_all_vote && r->role == MAP_VOTER;
        } else if (r->wish == MAP_NONE) {
            continue;
        } else if (is_wanted && kept < copies_wanted(p, number)) {
            r->wish = MAP_LEARNER;
        } else {
            r->wish = do_all_vote || r->role == MAP_NONE ? MAP_NONE : MAP_LEARNER;
        }
        kept += is_wanted ? 1 : 0;
    }
}

bool planner_run(struct map *map)
{
    struct planner p = {.map = map};
    for (uint32_t n = 1; n <= map->node_count; n++) {
        p.able_count += is_able(map_node(map, n)) ? 1 : 0;
    }
    for (const struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
        for (uint32_t i = 0; i < g->count; i++) {
            p.loads[g->replicas[i].node] += g->replicas[i].wish != MAP_NONE ? 1 : 0;
        }
    }
    bool has_changed = false;
    for (uint32_t g = 0; g < map->group_count; g++) {
        struct map_group before = map->groups[g];
        add_copies(&p, g);
        set_wishes(&p, g);
        has_changed = has_changed || !map_is_same_group(&before, &map->groups[g]);
    }
    return has_changed;
}
