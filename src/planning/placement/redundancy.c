#include "planning/placement/redundancy.h"

#include <inttypes.h>

#include "planning/placement/majorities.h"
#include "planning/placement/moves.h"
#include "planning/placement/space.h"

uint32_t redundancy_count_members(const struct map *map)
{
    uint32_t count = 0;
    for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
        count += node->state == MAP_MEMBER && !node->profile.is_non_voting ? 1 : 0;
    }
    return count;
}

uint32_t redundancy_count_short(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        count += map_count_voters(&map->groups[g]) < map_copies(map) ? 1 : 0;
    }
    return count;
}

uint32_t redundancy_count_seats(const struct map_group *group)
{
    uint32_t voters = map_count_voters(group);
    uint32_t wished = 0;
    for (uint32_t i = 0; i < group->count; i++) {
        wished += group->replicas[i].wish == MAP_VOTER ? 1 : 0;
    }
    return wished > MAP_COPIES_DEFAULT ? MAX(voters, wished) : voters;
}

/* ---- whether five copies fit ----------------------------------------------------------------- */

struct forecast {
    uint32_t voters; /* of all groups together */
    bool fills_disk;
};

/* Asks the planner what five copies come to, once the nodes that are down have come back. */
static struct forecast forecast_five(const struct map *map, bool heeds_space)
{
    struct map *future = map_draft(map);
    future->copies = MAP_COPIES_MAX;
    for (struct map_node *node = future->nodes; node < future->nodes + map->node_count; node++) {
        node->health = MAP_UP;
        if (!map_has_told(node)) {
            /* The planner would wait for this founder's profile, and so foresee no move at all. */
            map_set_word(node->profile.client, node->profile.peer);
        }
        if (!heeds_space) {
            node->capacity_mib = 0;
            node->is_full = false;
        }
    }
    moves_foresee(future);
    struct forecast f = {0};
    for (uint32_t g = 0; g < future->group_count; g++) {
        f.voters += map_count_voters(&future->groups[g]);
    }
    for (uint32_t n = 1; n <= future->node_count; n++) {
        f.fills_disk = f.fills_disk || (space_is_short(future, n) && !space_is_short(map, n));
    }
    map_destroy(future);
    return f;
}

/* The planner takes a missing voter for an emergency, and would fill the disks (FIVE-2). */
static enum status check_space(const struct map *map, struct error *error)
{
    struct forecast f = forecast_five(map, true);
    if (!f.fills_disk && f.voters >= forecast_five(map, false).voters) {
        return STATUS_OK;
    }
    uint64_t mib = 0;
    for (uint32_t g = 1; g < map->group_count; g++) {
        mib += map->groups[g].size_mib;
    }
    return error_set(error,
                     STATUS_INVALID,
                     "the disks have no room for five copies of %" PRIu64
                     " MiB each; make space or join nodes first",
                     mib);
}

static enum status check_nodes(const struct map *map, struct error *error)
{
    uint32_t members = redundancy_count_members(map);
    if (members < MAP_COPIES_MAX) {
        return error_set(error,
                         STATUS_INVALID,
                         "five copies need five nodes that may vote and are not drained, and the "
                         "cluster has %" PRIu32 "; join more first",
                         members);
    }
    if (majorities_places(map, 0) < MAP_COPIES_MAX) {
        return error_set(
            error,
            STATUS_INVALID,
            "one host or zone would hold three of the five voters; join nodes on the others first");
    }
    return STATUS_OK;
}

/* ---- choosing -------------------------------------------------------------------------------- */

enum status redundancy_order(struct map *draft, uint32_t copies, struct error *error)
{
    ensure(map_is_copies(copies));
    if (copies > map_copies(draft) &&
        (check_nodes(draft, error) != STATUS_OK || check_space(draft, error) != STATUS_OK)) {
        return STATUS_INVALID;
    }
    draft->copies = copies;
    return STATUS_OK;
}

uint32_t redundancy_option(const struct map_node *node)
{
    static const uint32_t copies[MAP_OPTION_COUNT] = {
        [MAP_OPTION_THREE] = MAP_COPIES_DEFAULT,
        [MAP_OPTION_FIVE] = MAP_COPIES_MAX,
    };
    return copies[node->copies_option];
}

static enum map_option option_of(uint32_t copies)
{
    if (copies == 0) {
        return MAP_OPTION_NONE;
    }
    return copies == MAP_COPIES_MAX ? MAP_OPTION_FIVE : MAP_OPTION_THREE;
}

bool redundancy_has_option(const struct map *map, uint32_t number, uint32_t copies)
{
    return map_node(map, number)->copies_option == option_of(copies);
}

/*
 * Too few nodes are no obstacle here, because a cluster may begin with one and grow. A new node
 * never takes copies away, so founders that disagree end up with five in whichever order they tell.
 */
enum status redundancy_take_option(struct map *draft,
                                   uint32_t number,
                                   uint32_t copies,
                                   bool is_new,
                                   struct error *error)
{
    ensure(copies == 0 || map_is_copies(copies));
    struct map_node *node = map_node(draft, number);
    bool is_latecomer = node->copies_option == MAP_OPTION_UNTOLD;
    uint32_t before = map_copies(draft);
    node->copies_option = option_of(copies);
    if (copies == 0) {
        return STATUS_OK;
    }
    if ((is_latecomer && copies != before) || (is_new && copies < before)) {
        return error_set(error,
                         STATUS_INVALID,
                         "the cluster has chosen %" PRIu32 ", and a new node does not change that",
                         before);
    }
    if (copies > before && check_space(draft, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    draft->copies = copies;
    return STATUS_OK;
}
