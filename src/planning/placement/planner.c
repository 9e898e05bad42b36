#include "planning/placement/planner.h"

#include "planning/placement/founding.h"
#include "planning/placement/majorities.h"
#include "planning/placement/non_voters.h"

struct planner {
    struct map *map;
    struct holders holders;
    struct non_voters non_voters;
};

static const struct map_node *node_of(const struct planner *p, const struct map_replica *r)
{
    return map_node(p->map, r->node);
}

uint32_t planner_copies(const struct map *map, uint32_t group)
{
    return group == 0 || map->group_count == 2 ? PLANNER_COPIES_WIDE : map_copies(map);
}

uint32_t planner_voters_min(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_node(map, n)->state == MAP_REMOVING && map_node(map, n)->is_forced) {
            return map_count_nodes(map) == 2 ? 1 : PLANNER_VOTERS_MIN;
        }
    }
    return PLANNER_VOTERS_MIN;
}

/*
 * Four voters survive no more failures than three, and wait for one more disk. That is worth it
 * only to an operator who has asked for five copies: any two disks may then be lost.
 */
static uint32_t voters_wanted(const struct planner *p, uint32_t group)
{
    bool is_wide = group == 0 && p->holders.up_count >= PLANNER_COPIES_WIDE;
    return is_wide ? PLANNER_COPIES_WIDE : map_copies(p->map);
}

/* Those that may vote come first, so they get what room the row has. */
static struct seats all_holders(struct planner *p, uint32_t number)
{
    struct seats holders = p->holders.balance.seats[number];
    struct seats learners = non_voters_seat(&p->non_voters, number);
    ensure(holders.count <= planner_copies(p->map, number));
    for (uint32_t i = 0; i < learners.count; i++) {
        seats_add(&holders, learners.nodes[i]);
    }
    return holders;
}

static void add_replicas(struct planner *p, uint32_t number, const struct seats *holders)
{
    struct map_group *group = &p->map->groups[number];
    for (uint32_t i = 0; i < holders->count && group->count < MAP_REPLICAS_MAX; i++) {
        if (map_replica(p->map, number, holders->nodes[i]) == NULL) {
            const struct map_node *node = map_node(p->map, holders->nodes[i]);
            ensure(map_is_staying(node) && node->health == MAP_UP && !node->is_full);
            group->replicas[group->count++] = (struct map_replica){
                .node = holders->nodes[i],
                .placed = p->map->epoch,
                .wish = MAP_LEARNER,
            };
        }
    }
}

/* ---- roles ----------------------------------------------------------------------------------- */

/* A group's replicas in some order, without those that are leaving. */
struct lineup {
    const struct seats *holders;
    struct seats placed; /* nodes of the replicas whose place in the order is settled */
    uint32_t count;
    struct map_replica *replicas[MAP_REPLICAS_MAX];
};

/*
 * A replica on a node that is absent and unwanted is given no vote. A leaving voter would wait for
 * it for ever, and so keep its own node from taking the seat again. Nor is one on a non-voting
 * node, which only keeps a vote that no other can take (NEAR-5).
 */
static bool is_hopeless(const struct planner *p, const struct map_replica *r)
{
    const struct map_node *node = node_of(p, r);
    bool is_lost = node->health != MAP_UP && !map_is_wanted(node);
    return r->role != MAP_VOTER && (is_lost || node->profile.is_non_voting);
}

/* Says how well a replica would fill the next place. Earlier reasons outweigh later ones. */
static uint32_t merit(const struct planner *p, const struct lineup *l, const struct map_replica *r)
{
    const struct map_node *node = node_of(p, r);
    uint32_t sum = !is_hopeless(p, r);
    sum = 2 * sum + !node->is_forced;
    sum = 2 * sum + !node->profile.is_non_voting;
    sum = 2 * sum + (r->wish != MAP_NONE);
    sum = 2 * sum + (node->health == MAP_UP);
    sum = 2 * sum + seats_have(l->holders, r->node);
    sum = 2 * sum + map_is_wanted(node);
    sum = 2 * sum + (r->role != MAP_NONE);
    sum = (sum << 8) + UINT8_MAX - domains_overlap(&p->holders.domains, r->node, &l->placed, 0);
    return 2 * sum + (r->wish == MAP_VOTER);
}

/*
 * Roles are reported late, so a replica may have been let go that the group turns out to need. If
 * it votes, it takes a seat that would stay empty (MOVE-9). It is intact while the map has it.
 */
static struct lineup line_up(const struct planner *p, uint32_t number, const struct seats *holders)
{
    struct map_group *group = &p->map->groups[number];
    struct lineup l = {.holders = holders};
    for (struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (r->wish != MAP_NONE || r->role == MAP_VOTER) {
            l.replicas[l.count++] = r;
        }
    }
    for (uint32_t at = 0; at < l.count; at++) {
        for (uint32_t i = at + 1; i < l.count; i++) {
            struct map_replica *r = l.replicas[i];
            if (merit(p, &l, r) > merit(p, &l, l.replicas[at])) {
                l.replicas[i] = l.replicas[at];
                l.replicas[at] = r;
            }
        }
        seats_add(&l.placed, l.replicas[at]->node);
    }
    return l;
}

/* A forced node votes only if the group would otherwise have too few voters (MOVE-6). */
static bool may_vote(const struct planner *p, const struct map_replica *r, uint32_t at)
{
    return !is_hopeless(p, r) && (!node_of(p, r)->is_forced ||
                                  at < (r->role == MAP_VOTER ? planner_voters_min(p->map) : 1));
}

/* A group is to have so many voters, and at most so many of them in one guarded domain. */
struct formation {
    uint32_t voters;
    uint32_t together_max;
};

/* Under guard all new voters wait for each other (MOVE-17), so none is chosen that cannot come. */
static bool can_come(const struct planner *p, const struct lineup *l, const struct map_replica *r)
{
    return r->role == MAP_VOTER || (node_of(p, r)->health == MAP_UP &&
                                    (r->role != MAP_NONE || seats_have(l->holders, r->node)));
}

/* Domains nest, so taking the best replica that is admitted fills as many places as can be. */
static struct seats fill(const struct planner *p,
                         const struct lineup *l,
                         unsigned guards,
                         struct formation f)
{
    struct seats voters = {0};
    for (uint32_t at = 0; at < l->count && voters.count < f.voters; at++) {
        const struct map_replica *r = l->replicas[at];
        if (may_vote(p, r, voters.count) && (guards == 0 || can_come(p, l, r)) &&
            domains_admit(&p->holders.domains, guards, r->node, &voters, f.together_max)) {
            seats_add(&voters, r->node);
        }
    }
    return voters;
}

/* The metadata group's further votes keep no node from leaving, and do not come singly. */
static bool is_worthwhile(const struct planner *p, const struct seats *voters)
{
    bool are_wanted = true;
    for (uint32_t i = 0; i < voters->count; i++) {
        are_wanted = are_wanted && map_is_wanted(map_node(p->map, voters->nodes[i]));
    }
    return voters->count <= map_copies(p->map) ||
           (are_wanted && voters->count == PLANNER_COPIES_WIDE);
}

/*
 * Takes the first formation that can be filled (MOVE-16). Those in which a domain has half of the
 * votes are for a group that has lost its third domain's voters, by force or to a rebuild. A guard
 * that the group violates already, and cannot satisfy yet, is left out in the second pass.
 */
static struct seats choose_voters(const struct planner *p, uint32_t number, const struct lineup *l)
{
    static const struct formation formations[] = {{5, 2}, {4, 1}, {3, 1}, {4, 2}, {2, 1}};
    uint32_t wanted = voters_wanted(p, number);
    unsigned guards = majorities_guards_of(p->map, number);
    for (unsigned pass = 0; pass < 2 && guards != 0; pass++) {
        for (const struct formation *f = formations; f < formations + COUNT_OF(formations); f++) {
            if (f->voters > wanted || (pass == 0 && 2 * f->together_max == f->voters)) {
                continue;
            }
            struct seats voters = fill(p, l, guards, *f);
            if (voters.count == f->voters && is_worthwhile(p, &voters)) {
                return voters;
            }
        }
        guards &= ~(unsigned)p->holders.crowded[number];
    }
    return fill(p, l, 0, (struct formation){.voters = wanted});
}

/* A replica that is not needed stays until all the chosen voters do vote (MOVE-9). */
static void set_wishes(struct planner *p, uint32_t number, const struct seats *holders)
{
    struct lineup l = line_up(p, number, holders);
    struct seats voters = choose_voters(p, number, &l);
    bool do_all_vote = true;
    for (uint32_t i = 0; i < voters.count; i++) {
        do_all_vote =
            do_all_vote && map_replica(p->map, number, voters.nodes[i])->role == MAP_VOTER;
    }
    for (uint32_t at = 0; at < l.count; at++) {
        struct map_replica *r = l.replicas[at];
        if (seats_have(&voters, r->node)) {
            r->wish = MAP_VOTER;
        } else if (r->wish == MAP_NONE) {
            continue;
        } else if (seats_have(l.holders, r->node)) {
            r->wish = MAP_LEARNER;
        } else {
            r->wish = do_all_vote || r->role == MAP_NONE ? MAP_NONE : MAP_LEARNER;
        }
    }
}

/* A spare replica that is being filled would hold up the splits, and then lose most of its rows. */
static void give_up_standbys(struct map_group *group)
{
    for (struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        if (r->role == MAP_NONE && r->wish == MAP_LEARNER) {
            r->wish = MAP_NONE;
        }
    }
}

bool planner_cool(struct map *map, const uint64_t *loads)
{
    if (founding_awaits_profiles(map)) {
        return false;
    }
    struct planner p = {.map = map};
    bool has_changed = false;
    /* Moves between the splits of a series would copy data twice. Repairs never wait (SPLIT-24). */
    bool is_held = map->series != MAP_CAUSE_NONE && map_troubled_node(map) == 0;
    holders_plan(&p.holders, map, loads);
    non_voters_init(&p.non_voters, &p.holders);
    for (uint32_t g = 0; g < map->group_count; g++) {
        if (map_planned(map) != NULL && map_planned(map)->parent == g) {
            continue; /* The child's replicas stand beside these (SPLIT-1). */
        }
        struct map_group before = map->groups[g];
        if (is_held && g != 0 && p.holders.crowded[g] == 0) {
            give_up_standbys(&map->groups[g]);
        } else {
            struct seats holders = all_holders(&p, g);
            add_replicas(&p, g, &holders);
            set_wishes(&p, g, &holders);
        }
        has_changed = has_changed || !map_is_same_group(&before, &map->groups[g]);
    }
    if (map->is_founding && founding_is_over(map)) {
        map->is_founding = false;
        has_changed = true;
    }
    balance_deinit(&p.holders.balance);
    ensure_slow(map_is_valid(map));
    return has_changed;
}

bool planner_run(struct map *map)
{
    return planner_cool(map, NULL);
}
