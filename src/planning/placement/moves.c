#include "planning/placement/moves.h"

#include <inttypes.h>
#include <stdio.h>

#include "planning/placement/founding.h"
#include "planning/placement/majorities.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/planner.h"
#include "planning/placement/space.h"

static const struct {
    const char *name;
    const char *one;
    const char *many;
} actions[MOVE_ACTION_COUNT] = {
    [MOVE_COPY] = {"copy", "copy is being made", "copies are being made"},
    [MOVE_PROMOTE] = {"promote", "copy is getting a vote", "copies are getting a vote"},
    [MOVE_DEMOTE] = {"demote", "copy is giving up its vote", "copies are giving up their vote"},
    [MOVE_REMOVE] = {"remove", "copy is being dropped", "copies are being dropped"},
    [MOVE_STUCK] = {"stuck", "copy has nowhere to go", "copies have nowhere to go"},
};

const char *move_action_name(enum move_action action)
{
    return actions[action].name;
}

/* Returns what is the matter with a node, or NULL. */
static const char *trouble_of(const struct map_node *node)
{
    if (node->state == MAP_DRAINING) {
        return "is draining";
    }
    if (node->state == MAP_REMOVING || node->state == MAP_CLOSING) {
        return "is being removed";
    }
    if (node->state == MAP_GONE || node->health == MAP_UP) {
        return node->state != MAP_GONE && node->is_full ? "has no room for more copies" : NULL;
    }
    return node->health == MAP_DOWN ? "is down" : "has been down for longer than --down-out";
}

/* Returns MOVE_ACTION_COUNT if the replica is where and what it should be. */
static enum move_action action_of(const struct map *map, const struct map_replica *r)
{
    if (r->wish == MAP_NONE) {
        return MOVE_REMOVE;
    }
    if (r->role == MAP_NONE) {
        return MOVE_COPY;
    }
    if (r->role != r->wish) {
        return r->wish == MAP_VOTER ? MOVE_PROMOTE : MOVE_DEMOTE;
    }
    bool is_stuck = r->wish == MAP_VOTER && !map_is_wanted(map_node(map, r->node));
    return is_stuck ? MOVE_STUCK : MOVE_ACTION_COUNT;
}

/* Says why a replica is made or promoted in a group whose nodes are all well. */
static const char *purpose_of(const struct domains *d, const struct move *m)
{
    const struct map_group *group = &d->map->groups[m->group];
    struct seats all = {0};
    for (const struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (!map_node(d->map, r->node)->profile.is_non_voting) {
            seats_add(&all, r->node);
        }
    }
    if (all.count <= planner_copies(d->map, m->group) &&
        (m->action == MOVE_COPY || map_count_voters(group) != map_copies(d->map) ||
         m->group == 0)) {
        return "the group has too few";
    }
    if (map_is_preferred(d->map, m->node) && domains_lack_preferred(d, &all, m->node)) {
        return "its zone is preferred for leaders";
    }
    for (const struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (!seats_have(&all, r->node)) {
            continue;
        }
        if (r->wish != MAP_VOTER && domains_overlap(d, r->node, &all, r->node) >
                                        domains_overlap(d, m->node, &all, m->node)) {
            return "copies share a zone or host";
        }
        if (r->wish != MAP_VOTER && space_is_short(d->map, r->node)) {
            return "another node is short of space";
        }
    }
    return "another node has more than its share";
}

/* An operator who sees nodes that could take a stuck vote is told why they do not. */
static const char *obstacle_of(const struct domains *d, const struct move *m)
{
    struct seats others = majorities_voters(d->map, m->group);
    seats_remove(&others, m->node);
    for (uint32_t n = 1; n <= d->map->node_count; n++) {
        const struct map_node *node = map_node(d->map, n);
        if (map_is_wanted(node) && node->health == MAP_UP && !seats_have(&others, n) &&
            !domains_admit(d, d->guards, n, &others, others.count / 2)) {
            bool is_zone = (d->guards & 1u << DOMAIN_ZONE) != 0 && node->profile.zone[0] != '\0';
            return is_zone ? "; another zone" MOVE_REASON_GUARDED
                           : "; another host" MOVE_REASON_GUARDED;
        }
    }
    return "";
}

/* The cause is the replica's own node if that is in trouble, or else another node of its group. */
static void write_reason(const struct domains *d, struct move *m)
{
    const struct map *map = d->map;
    const struct map_group *group = &map->groups[m->group];
    bool is_growth = m->action == MOVE_COPY || m->action == MOVE_PROMOTE;
    uint32_t cause = m->node;
    for (uint32_t i = 0; is_growth && i < group->count; i++) {
        uint32_t other = group->replicas[i].node;
        if (trouble_of(map_node(map, cause)) == NULL &&
            !map_node(map, other)->profile.is_non_voting) {
            cause = other;
        }
    }
    const char *trouble = trouble_of(map_node(map, cause));
    const struct map_node *own = map_node(map, m->node);
    if (own->profile.is_non_voting && trouble_of(own) == NULL && m->action != MOVE_REMOVE) {
        cause = m->node;
        trouble = "has --non-voting";
    }
    if (trouble != NULL) {
        (void)snprintf(m->reason,
                       sizeof m->reason,
                       "node %" PRIu32 " %s%s",
                       cause,
                       trouble,
                       m->action == MOVE_STUCK ? obstacle_of(d, m) : "");
    } else {
        (void)snprintf(m->reason,
                       sizeof m->reason,
                       "%s",
                       is_growth ? purpose_of(d, m) : "the group has enough without it");
    }
}

uint32_t moves_each(const struct map *map, void (*fn)(void *ctx, const struct move *m), void *ctx)
{
    uint32_t count = 0;
    struct domains domains;
    domains_init(&domains, map);
    for (uint32_t g = 0; g < map->group_count; g++) {
        for (uint32_t i = 0; i < map->groups[g].count; i++) {
            const struct map_replica *r = &map->groups[g].replicas[i];
            struct move m = {.group = g, .node = r->node, .action = action_of(map, r)};
            count += m.action != MOVE_ACTION_COUNT ? 1 : 0;
            if (m.action != MOVE_ACTION_COUNT && fn != NULL) {
                write_reason(&domains, &m);
                fn(ctx, &m);
            }
        }
    }
    return count;
}

static void count_action(void *ctx, const struct move *m)
{
    uint32_t *counts = ctx;
    counts[m->action]++;
}

bool moves_await_splits(const struct map *map)
{
    return map_planned(map) != NULL || map->series != MAP_CAUSE_NONE;
}

bool moves_are_done(const struct map *map)
{
    uint32_t counts[MOVE_ACTION_COUNT] = {0};
    bool is_done = moves_each(map, count_action, counts) == counts[MOVE_STUCK];
    for (uint32_t n = 1; n <= map->node_count && is_done; n++) {
        enum map_state state = map_node(map, n)->state;
        is_done = state != MAP_REMOVING && state != MAP_CLOSING;
    }
    bool is_new = map->is_founding || (map->epoch > 0 && founding_awaits_profiles(map));
    return is_done && !is_new && !moves_await_splits(map);
}

void moves_foresee(struct map *map)
{
    map->series = MAP_CAUSE_NONE;
    if (map_planned(map) != NULL) {
        map_end_split(map, true);
    }
    do {
        for (struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
            for (uint32_t i = g->count; i-- > 0;) {
                g->replicas[i].role = g->replicas[i].wish;
                if (g->replicas[i].wish == MAP_NONE) {
                    map_forget_replica(g, &g->replicas[i]);
                }
            }
        }
        map->epoch++;
    } while (planner_run(map));
}

static bool lacks_spare(const struct map *map)
{
    for (uint32_t g = 0; g < map->group_count; g++) {
        if (map_count_voters(&map->groups[g]) == PLANNER_VOTERS_MIN) {
            return true;
        }
    }
    return false;
}

void moves_describe(const struct map *map, struct buf *out)
{
    const char *gap = "";
    if (map->is_founding) {
        buf_append_text(out, "clients wait until the founders have spread the votes");
        gap = "; ";
    } else if (map->epoch > 0 && founding_awaits_profiles(map)) {
        buf_append_text(out, "moves wait until all founders have said where they are");
        gap = "; ";
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_node *node = map_node(map, n);
        const char *trouble = trouble_of(node);
        if (node->state == MAP_DRAINING && map_count_replicas(map, n) == 0) {
            trouble = "is drained";
        } else if (trouble == NULL && space_is_short(map, n)) {
            trouble = "is short of space";
        }
        if (trouble != NULL) {
            buf_printf(out, "%snode %" PRIu32 " %s", gap, n, trouble);
            gap = "; ";
        }
    }
    uint32_t counts[MOVE_ACTION_COUNT] = {0};
    (void)moves_each(map, count_action, counts);
    for (unsigned a = 0; a < MOVE_ACTION_COUNT; a++) {
        if (counts[a] > 0) {
            const char *what = counts[a] == 1 ? actions[a].one : actions[a].many;
            buf_printf(out, "%s%" PRIu32 " %s", gap, counts[a], what);
            gap = "; ";
        }
    }
    if (lacks_spare(map)) {
        buf_printf(out, "%sno spare: there are two voters, and both are needed", gap);
    }
}

static uint32_t count_sound_voters(const struct map *map, uint32_t group)
{
    const struct map_group *row = &map->groups[group];
    uint32_t sound = 0;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        sound += r->role == MAP_VOTER && map_node(map, r->node)->health == MAP_UP ? 1 : 0;
    }
    return sound;
}

/*
 * A replica of a group without a majority cannot be filled, so it takes nobody's turn. The map
 * decides that, because no leader is known just after a start or during an election.
 */
bool moves_is_arriving(const struct map *map, uint32_t group, uint32_t number)
{
    const struct map_replica *own = map_replica(map, group, number);
    return group != 0 && own != NULL && map_is_filling(own) &&
           count_sound_voters(map, group) > map_count_voters(&map->groups[group]) / 2;
}

bool moves_is_urgent(const struct map *map, uint32_t group)
{
    return count_sound_voters(map, group) < map_copies(map);
}
