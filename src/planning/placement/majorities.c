#include "planning/placement/majorities.h"

#include "base/config/address.h"

/* With fewer domains than this, one of them has at least half of any voters. */
#define DOMAINS_MIN 3u
#define ALL_GUARDS (1u << DOMAIN_ZONE | 1u << DOMAIN_HOST)

uint32_t majorities_count_beside(const struct map *map,
                                 enum domain_level level,
                                 const struct seats *seats,
                                 uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < seats->count; i++) {
        count += domains_are_same(map, level, seats->nodes[i], node) ? 1 : 0;
    }
    return count;
}

/*
 * A founder that has not said where it is may be the third host, unless its address names another.
 * An address tells no zone.
 */
static bool seems_known(const struct map *map, const struct map_node *node)
{
    for (uint32_t n = 1; !map_has_told(node) && n <= map->node_count; n++) {
        const char *host = map_node(map, n)->profile.host;
        if (host[0] != '\0' && map_node(map, n)->profile.zone[0] == '\0' &&
            bytes_equal_text(address_host(bytes_of_text(node->profile.peer)), host)) {
            return true;
        }
    }
    return false;
}

/* Such a node is as good as being removed, and its stand-in waits for its votes (MOVE-14). */
static bool is_replaced(const struct map_node *node)
{
    return node->health == MAP_OUT && node->profile.peer[0] == '\0';
}

/* A host that is drained for maintenance comes back, so it keeps the votes that need it. */
static bool counts(const struct map *map, uint32_t number)
{
    const struct map_node *node = map_node(map, number);
    return !seems_known(map, node) && !is_replaced(node) && !node->profile.is_non_voting &&
           (node->state == MAP_MEMBER ||
            (node->state == MAP_DRAINING && !node->is_forced && map_has_vote(map, number)));
}

static unsigned guards_without(const struct map *map, uint32_t without)
{
    unsigned guards = 0;
    for (enum domain_level level = DOMAIN_ZONE; level < DOMAIN_NODE; level++) {
        struct seats apart = {0};
        for (uint32_t n = 1; n <= map->node_count && apart.count < DOMAINS_MIN; n++) {
            if (n != without && majorities_count_beside(map, level, &apart, n) == 0 &&
                counts(map, n)) {
                seats_add(&apart, n);
            }
        }
        guards |= apart.count == DOMAINS_MIN ? 1u << level : 0;
    }
    return guards;
}

unsigned majorities_guards(const struct map *map)
{
    return guards_without(map, 0);
}

unsigned majorities_guards_of(const struct map *map, uint32_t group)
{
    struct seats all = {0};
    for (uint32_t i = 0; i < map->groups[group].count; i++) {
        seats_add(&all, map->groups[group].replicas[i].node);
    }
    unsigned shared = majorities_beyond(map, ALL_GUARDS, &all, 1);
    unsigned guards = shared != 0 ? majorities_guards(map) : 0;
    return (guards & shared) != 0 ? guards : 0;
}

unsigned majorities_beyond(const struct map *map,
                           unsigned guards,
                           const struct seats *seats,
                           uint32_t most)
{
    unsigned beyond = 0;
    for (enum domain_level level = DOMAIN_ZONE; level < DOMAIN_NODE; level++) {
        for (uint32_t i = most; i < seats->count && (guards & ~beyond & 1u << level) != 0; i++) {
            beyond |= majorities_count_beside(map, level, seats, seats->nodes[i]) > most
                          ? 1u << level
                          : 0;
        }
    }
    return beyond;
}

bool majorities_need_one(const struct map *map, unsigned guards, const struct seats *voters)
{
    uint32_t most = voters->count > DOMAINS_MIN ? (voters->count - 1) / 2 : 1;
    return majorities_beyond(map, guards, voters, most) != 0;
}

struct seats majorities_voters(const struct map *map, uint32_t group)
{
    const struct map_group *row = &map->groups[group];
    struct seats voters = {0};
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->role == MAP_VOTER) {
            seats_add(&voters, r->node);
        }
    }
    return voters;
}

unsigned majorities_crowded(const struct map *map, unsigned guards, uint32_t group)
{
    struct seats voters = majorities_voters(map, group);
    return majorities_beyond(map, guards, &voters, voters.count / 2);
}

uint32_t majorities_places(const struct map *map, uint32_t without)
{
    unsigned guards = guards_without(map, without);
    struct seats seats = {0};
    for (uint32_t n = 1; n <= map->node_count && seats.count < MAP_COPIES_MAX; n++) {
        const struct map_node *node = map_node(map, n);
        if (n != without && node->state == MAP_MEMBER && !node->profile.is_non_voting) {
            seats_add(&seats, n);
            seats.count -= majorities_beyond(map, guards, &seats, MAP_COPIES_MAX / 2) != 0 ? 1 : 0;
        }
    }
    return seats.count;
}
