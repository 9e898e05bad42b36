#include "planning/placement/map_edit.h"

#include <inttypes.h>

#include "base/mem.h"
#include "planning/placement/majorities.h"
#include "planning/placement/planner.h"

/* A number is used again only when there is no fresh one, so that logs stay easy to read. */
uint32_t map_free_number(const struct map *map)
{
    if (map->node_count < LIMIT_NODES) {
        return map->node_count + 1;
    }
    uint32_t best = 0;
    uint32_t least = MAP_TENANCY_MAX;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_node(map, n)->state == MAP_GONE && map_node(map, n)->tenancy < least) {
            least = map_node(map, n)->tenancy;
            best = n;
        }
    }
    return best;
}

uint32_t map_join(struct map *map, const struct map_profile *profile)
{
    uint32_t known = map_find_id(map, profile->id);
    uint32_t number = map_free_number(map);
    if (known != 0 || number == 0) {
        return known;
    }
    uint32_t tenancy = 0;
    if (number > map->node_count) {
        map->node_count = number;
        map->nodes = mem_realloc(map->nodes, number * sizeof map->nodes[0]);
    } else {
        tenancy = map_node(map, number)->tenancy + 1;
        ensure(map_node(map, number)->state == MAP_GONE && tenancy <= MAP_TENANCY_MAX);
    }
    *map_node(map, number) = (struct map_node){
        .tenancy = tenancy,
        .copies_option = map->copies != 0 ? MAP_OPTION_UNTOLD : MAP_OPTION_NONE,
    };
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && strcmp(map_node(map, n)->profile.peer, profile->peer) == 0) {
            map_set_word(map_node(map, n)->profile.peer, "");
        }
    }
    map_node(map, number)->profile = *profile;
    return number;
}

void map_forget_replica(struct map_group *group, struct map_replica *replica)
{
    ensure(replica >= group->replicas && replica < group->replicas + group->count);
    group->count--;
    memmove(replica,
            replica + 1,
            (size_t)(group->replicas + group->count - replica) * sizeof *replica);
}

/* ---- what operators ask ---------------------------------------------------------------------- */

static enum status check_number(const struct map *map, uint32_t number, struct error *error)
{
    if (number < 1 || number > map->node_count) {
        return error_set(error, STATUS_INVALID, "there is no node %" PRIu32, number);
    }
    return STATUS_OK;
}

/* Counts the nodes besides this one that are to keep votes. */
static uint32_t count_others(const struct map *map, uint32_t number)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_node *node = map_node(map, n);
        count += n != number && node->state == MAP_MEMBER && !node->profile.is_non_voting ? 1 : 0;
    }
    return count;
}

/* An operator who counts the nodes would not understand a refusal without this. */
static const char *voting_hint(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && map_node(map, n)->profile.is_non_voting) {
            return " (nodes with --non-voting do not count)";
        }
    }
    return "";
}

bool map_would_leave_one(const struct map *map, uint32_t number)
{
    if (map_count_nodes(map) != 2 || count_others(map, number) != 1) {
        return false;
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && !map_has_vote(map, n)) {
            return false;
        }
    }
    return true;
}

static enum status check_forced(const struct map *map, uint32_t number, struct error *error)
{
    if (count_others(map, number) >= PLANNER_VOTERS_MIN || !map_has_vote(map, number)) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_INVALID,
                     "fewer than two nodes would be left, which only `remove --force` in a "
                     "cluster of two may do; join another node first%s",
                     voting_hint(map));
}

static enum status check_staying(const struct map *map, uint32_t number, struct error *error)
{
    enum status s = check_number(map, number, error);
    if (s == STATUS_OK && map_node(map, number)->state > MAP_DRAINING) {
        return error_set(error,
                         STATUS_INVALID,
                         "node %" PRIu32 " is removed, which cannot be undone; an empty directory "
                         "can join as a new node",
                         number);
    }
    return s;
}

enum status map_drain(struct map *map, uint32_t number, bool is_forced, struct error *error)
{
    enum status s = check_staying(map, number, error);
    if (s == STATUS_OK && is_forced) {
        s = check_forced(map, number, error);
    }
    if (s == STATUS_OK) {
        map_node(map, number)->state = MAP_DRAINING;
        map_node(map, number)->is_forced |= is_forced;
    }
    return s;
}

enum status map_undrain(struct map *map, uint32_t number, struct error *error)
{
    enum status s = check_staying(map, number, error);
    if (s == STATUS_OK) {
        map_node(map, number)->state = MAP_MEMBER;
        map_node(map, number)->is_forced = false;
    }
    return s;
}

/* Five voters need five nodes, of which no host or zone has three. */
static bool is_needed(const struct map *map, uint32_t number)
{
    uint32_t copies = map_copies(map);
    return count_others(map, number) < copies ||
           (majorities_places(map, number) < copies && majorities_places(map, 0) >= copies);
}

static enum status refuse_removal(const struct map *map, uint32_t number, struct error *error)
{
    return error_set(error,
                     STATUS_INVALID,
                     "without node %" PRIu32 " %s; join another node first, or say --force%s",
                     number,
                     count_others(map, number) < PLANNER_COPIES
                         ? "there would be two copies, and both would be needed"
                         : "the groups could not have the five voters that were asked for",
                     voting_hint(map));
}

/* A node that has no vote anywhere, such as one that died while it joined, goes without force. */
enum status map_remove(struct map *map, uint32_t number, bool is_forced, struct error *error)
{
    enum status s = check_number(map, number, error);
    if (s != STATUS_OK || !map_has_node(map, number)) {
        return s;
    }
    struct map_node *node = map_node(map, number);
    if (node->state == MAP_REMOVING && !is_forced) {
        return STATUS_OK;
    }
    bool is_short = is_needed(map, number);
    if (!is_forced || !map_would_leave_one(map, number)) {
        s = check_forced(map, number, error);
    }
    if (s == STATUS_OK && is_short && !is_forced && map_has_vote(map, number)) {
        s = refuse_removal(map, number, error);
    }
    if (s == STATUS_OK) {
        node->state = MAP_REMOVING;
        node->is_forced |= is_forced || is_short;
    }
    return s;
}

enum status map_prefer(struct map *map, struct bytes zone, struct error *error)
{
    for (uint32_t n = 1; n <= map->node_count && zone.size > 0; n++) {
        const struct map_node *node = map_node(map, n);
        if (node->state <= MAP_DRAINING && !node->profile.is_non_voting &&
            bytes_equal_text(zone, node->profile.zone)) {
            map_set_word(map->leader_zone, node->profile.zone);
            return STATUS_OK;
        }
    }
    return error_set(error,
                     STATUS_INVALID,
                     "no node has this --zone%s; `dougong nodes` shows the zones",
                     voting_hint(map));
}

/* ---- splits ---------------------------------------------------------------------------------- */

static bool is_at_rest(const struct map *map, const struct map_group *row)
{
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->role != r->wish || r->wish == MAP_NONE ||
            (r->wish == MAP_VOTER && map_node(map, r->node)->health != MAP_UP)) {
            return false;
        }
    }
    return true;
}

enum status map_plan_split(struct map *map, uint32_t parent, uint32_t border, struct error *error)
{
    struct slot_table slots;
    map_slots(map, &slots);
    if (!slot_table_can_split(&slots, parent, border)) {
        return error_set(error,
                         STATUS_INVALID,
                         "group %" PRIu32 " cannot split at slot %" PRIu32,
                         parent,
                         border);
    }
    if (map_planned(map) != NULL) {
        return error_set(error,
                         STATUS_BUSY,
                         "group %" PRIu32 " is splitting",
                         map_planned(map)->parent);
    }
    if (!is_at_rest(map, &map->groups[parent])) {
        return error_set(error,
                         STATUS_BUSY,
                         "group %" PRIu32 " is moving, or one of its voters is down",
                         parent);
    }
    map->groups[map->group_count] =
        (struct map_group){.parent = parent, .border = border, .epoch = map->epoch};
    map_place_child(map);
    reached("split: planned");
    return STATUS_OK;
}

void map_end_split(struct map *map, bool is_born)
{
    ensure(map_planned(map) != NULL);
    if (is_born) {
        map->group_count++;
        map->groups = mem_realloc(map->groups, (map->group_count + 1) * sizeof map->groups[0]);
    }
    map->groups[map->group_count] = (struct map_group){0};
}
