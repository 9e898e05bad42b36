#include "planning/placement/map.h"

#include "base/assert.h"
#include "base/config/address.h"
#include "base/mem.h"
#include "planning/placement/planner.h"

void map_found_group(uint32_t founders, uint32_t number, struct map_group *out_group)
{
    uint32_t most = number == 0 ? PLANNER_COPIES_WIDE : PLANNER_COPIES;
    out_group->count = MIN(founders, most);
    for (uint32_t i = 0; i < out_group->count; i++) {
        out_group->replicas[i] = (struct map_replica){
            .node = (number + i) % founders + 1,
            .wish = MAP_VOTER,
            .role = MAP_VOTER,
        };
    }
}

struct map *map_create(uint32_t founders, uint32_t group_count)
{
    ensure(founders >= 1 && founders <= LIMIT_NODES);
    ensure(group_count >= 2 && group_count <= LIMIT_GROUPS + 1);
    struct map *map = mem_alloc_zero(sizeof *map);
    map->node_count = founders;
    map->group_count = group_count;
    map->nodes = mem_alloc_zero(founders * sizeof map->nodes[0]);
    map->groups = mem_alloc_zero((group_count + 1) * sizeof map->groups[0]);
    for (uint32_t n = 1; n <= founders; n++) {
        map_node(map, n)->profile.weight = 1;
    }
    for (uint32_t g = 0; g < group_count; g++) {
        map_found_group(founders, g, &map->groups[g]);
    }
    return map;
}

static void *duplicate(const void *from, size_t size)
{
    return memcpy(mem_alloc(size), from, size);
}

struct map *map_copy(const struct map *map)
{
    struct map *copy = duplicate(map, sizeof *map);
    copy->nodes = duplicate(map->nodes, map->node_count * sizeof map->nodes[0]);
    copy->groups = duplicate(map->groups, (map->group_count + 1) * sizeof map->groups[0]);
    return copy;
}

struct map *map_draft(const struct map *map)
{
    struct map *draft = map_copy(map);
    draft->epoch++;
    return draft;
}

void map_destroy(struct map *map)
{
    if (map != NULL) {
        mem_free(map->nodes);
        mem_free(map->groups);
        mem_free(map);
    }
}

uint32_t map_founded_groups(const struct map *map)
{
    uint32_t count = 1;
    while (count + 1 < map->group_count && map->groups[count + 1].parent == 0) {
        count++;
    }
    return count;
}

/* Repeats the splits that made the groups below `end`. Returns false if one is impossible. */
static bool repeat_splits(const struct map *map, uint32_t end, struct slot_table *out_table)
{
    slot_table_init(out_table, map_founded_groups(map));
    for (uint32_t g = out_table->group_count + 1; g < end; g++) {
        const struct map_group *row = &map->groups[g];
        if (!slot_table_can_split(out_table, row->parent, row->border) ||
            row->epoch <= map->groups[g - 1].epoch) {
            return false;
        }
        (void)slot_table_split(out_table, row->parent, row->border);
    }
    return true;
}

void map_slots(const struct map *map, struct slot_table *out_table)
{
    bool is_valid = repeat_splits(map, map->group_count, out_table);
    ensure(is_valid);
}

void map_place_child(struct map *map)
{
    struct map_group *child = &map->groups[map->group_count];
    const struct map_group *parent = &map->groups[child->parent];
    child->count = parent->count;
    for (uint32_t i = 0; i < parent->count; i++) {
        child->replicas[i] = parent->replicas[i];
        child->replicas[i].placed = child->epoch;
        child->replicas[i].role = child->replicas[i].wish;
    }
}

bool map_is_valid(const struct map *map)
{
    struct slot_table slots;
    uint32_t end = map->group_count + (map_planned(map) != NULL ? 1 : 0);
    if (map_founded_groups(map) + 1 < end && !repeat_splits(map, end, &slots)) {
        return false;
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct map_group *row = &map->groups[g];
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            if (!map_has_node(map, r->node) || map_replica(map, g, r->node) != r) {
                return false;
            }
        }
    }
    return map->copies == 0 || map_is_copies(map->copies);
}

uint32_t map_count_nodes(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        count += map_has_node(map, n) ? 1 : 0;
    }
    return count;
}

bool map_has_vote(const struct map *map, uint32_t number)
{
    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, number);
        if (r != NULL && r->role == MAP_VOTER) {
            return true;
        }
    }
    return false;
}

bool map_has_voting_node(const struct map *map, uint32_t number)
{
    return map_has_node(map, number) &&
           (!map_node(map, number)->profile.is_non_voting || map_has_vote(map, number));
}

uint32_t map_count_voting_nodes(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        count += map_has_voting_node(map, n) ? 1 : 0;
    }
    return count;
}

uint32_t map_troubled_node(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_node *node = map_node(map, n);
        if ((node->state != MAP_MEMBER || node->health != MAP_UP) &&
            map_count_replicas(map, n) > 0) {
            return n;
        }
    }
    return 0;
}

uint32_t map_find_id(const struct map *map, const uint8_t id[MAP_ID_BYTES])
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (memcmp(map_node(map, n)->profile.id, id, MAP_ID_BYTES) == 0) {
            return n;
        }
    }
    return 0;
}

struct map_replica *map_replica(const struct map *map, uint32_t group, uint32_t number)
{
    if (group > map->group_count) {
        return NULL; /* Only a later map may have the group. */
    }
    struct map_group *g = &map->groups[group];
    for (uint32_t i = 0; i < g->count; i++) {
        if (g->replicas[i].node == number) {
            return &g->replicas[i];
        }
    }
    return NULL;
}

uint32_t map_count_replicas(const struct map *map, uint32_t number)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        count += map_replica(map, g, number) != NULL ? 1 : 0;
    }
    return count;
}

uint32_t map_count_voters(const struct map_group *group)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < group->count; i++) {
        count += group->replicas[i].role == MAP_VOTER ? 1 : 0;
    }
    return count;
}

bool map_is_forced(const struct map *map, uint32_t group)
{
    for (uint32_t i = 0; i < map->groups[group].count; i++) {
        if (map_node(map, map->groups[group].replicas[i].node)->is_forced) {
            return true;
        }
    }
    return false;
}

bool map_is_same_group(const struct map_group *a, const struct map_group *b)
{
    bool is_same = a->count == b->count;
    for (uint32_t i = 0; i < a->count && is_same; i++) {
        const struct map_replica *x = &a->replicas[i];
        const struct map_replica *y = &b->replicas[i];
        is_same = x->node == y->node && x->placed == y->placed && x->wish == y->wish &&
                  x->role == y->role;
    }
    return is_same;
}

bool map_is_same_profile(const struct map_profile *a, const struct map_profile *b)
{
    return memcmp(a->id, b->id, MAP_ID_BYTES) == 0 && a->weight == b->weight &&
           strcmp(a->peer, b->peer) == 0 && strcmp(a->client, b->client) == 0 &&
           strcmp(a->zone, b->zone) == 0 && strcmp(a->host, b->host) == 0 &&
           a->is_non_voting == b->is_non_voting;
}

void map_callable(const struct map_profile *profile,
                  const char *endpoint,
                  char out_address[MAP_WORD_BYTES])
{
    _Static_assert(MAP_WORD_BYTES == ADDRESS_BYTES, "a word is an address");
    struct bytes told = bytes_of_text(endpoint);
    if (!address_host_is_any(address_host(told)) ||
        !address_join(address_host(bytes_of_text(profile->peer)),
                      address_port(told),
                      out_address)) {
        map_set_word(out_address, endpoint);
    }
}

uint32_t map_start_closed(const struct map *map, uint32_t number)
{
    if (number < 1 || number > map->node_count) {
        return 0;
    }
    const struct map_node *node = map_node(map, number);
    return node->state >= MAP_CLOSING ? map_start_ceiling(node) : map_start_floor(node);
}
