/* A map has one text, which the metadata group, the messages between nodes and DIR/node all use. */
#include <inttypes.h>

#include "planning/placement/space.h"
#include "planning/placement/words.h"

#define NO_WORD "-"

enum node_flag {
    FLAG_FORCED = 1,
    FLAG_FULL = 2,
    FLAG_SPLITTING = 4,                                 /* times an enum map_splitting */
    FLAG_COPIES = FLAG_SPLITTING * MAP_SPLITTING_COUNT, /* times an enum map_option */
};

static const char *const states[MAP_STATE_COUNT] = {"member",
                                                    "draining",
                                                    "removing",
                                                    "closing",
                                                    "gone"};
static const char *const healths[MAP_HEALTH_COUNT] = {"up", "down", "out"};
static const char *const roles[MAP_ROLE_COUNT] = {"none", "learner", "voter"};
static const char *const causes[MAP_CAUSE_COUNT] = {"none", "nodes", "space", "load"};

const char *map_state_name(enum map_state state)
{
    return states[state];
}

const char *map_health_name(enum map_health health)
{
    return healths[health];
}

static bool is_word(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return text.size < MAP_WORD_BYTES && !bytes_equal_text(text, NO_WORD);
}

static void set_word(char out_word[MAP_WORD_BYTES], struct bytes text)
{
    memset(out_word, 0, MAP_WORD_BYTES);
    if (text.size > 0 && is_word(text)) {
        memcpy(out_word, text.data, text.size);
    }
}

void map_set_word(char out_word[MAP_WORD_BYTES], const char *text)
{
    set_word(out_word, bytes_of_text(text != NULL ? text : ""));
}

/* ---- printing -------------------------------------------------------------------------------- */

void map_profile_print(const struct map_profile *profile, struct buf *out)
{
    const char *words[] = {profile->peer, profile->client, profile->zone, profile->host};
    words_print_id(profile->id, out);
    words_print_number(profile->weight, out);
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        words_print(words[i][0] != '\0' ? words[i] : NO_WORD, out);
    }
    if (profile->is_non_voting) {
        words_print("non-voting", out);
    }
}

/* Earlier levels know only the first of these lines. */
static const struct endpoint_line {
    const char *word;
    enum endpoint first;
    enum endpoint last;
} endpoint_lines[] = {
    {"endpoints", ENDPOINT_TLS, ENDPOINT_CLUSTER_TLS},
    {"sentinel", ENDPOINT_SENTINEL, ENDPOINT_SENTINEL_TLS},
};

static void print_endpoints(const struct map_endpoints *endpoints,
                            const struct endpoint_line *line,
                            struct buf *out)
{
    bool has_any = false;
    for (size_t i = line->first - 1; i < line->last; i++) {
        has_any = has_any || endpoints->at[i][0] != '\0';
    }
    if (!has_any) {
        return;
    }
    buf_append_text(out, line->word);
    for (size_t i = line->first - 1; i < line->last; i++) {
        words_print(endpoints->at[i][0] != '\0' ? endpoints->at[i] : NO_WORD, out);
    }
    buf_append_text(out, "\n");
}

static void print_node(const struct map *map, uint32_t number, struct buf *out)
{
    const struct map_node *node = map_node(map, number);
    buf_printf(out,
               "node %" PRIu32 " %" PRIu32 " %s %s %d ",
               number,
               node->tenancy,
               states[node->state],
               healths[node->health],
               (node->is_forced ? FLAG_FORCED : 0) | (node->is_full ? FLAG_FULL : 0) |
                   (int)node->splitting * FLAG_SPLITTING | (int)node->copies_option * FLAG_COPIES);
    map_profile_print(&node->profile, out);
    buf_append_text(out, "\n");
    for (size_t k = 0; k < COUNT_OF(endpoint_lines); k++) {
        print_endpoints(&node->endpoints, &endpoint_lines[k], out);
    }
}

static void print_group(const struct map *map, uint32_t number, struct buf *out)
{
    const struct map_group *group = &map->groups[number];
    buf_append_text(out, "group");
    words_print_number(number, out);
    words_print_number(group->count, out);
    for (const struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        words_print_number(r->node, out);
        words_print_number(r->placed, out);
        words_print(roles[r->role], out);
        words_print(roles[r->wish], out);
    }
    buf_append_text(out, "\n");
}

static void print_space(const struct map *map, struct buf *out)
{
    if (!space_is_known(map)) {
        return;
    }
    buf_append_text(out, "capacities");
    for (uint32_t n = 1; n <= map->node_count; n++) {
        words_print_number(map_node(map, n)->capacity_mib, out);
    }
    buf_append_text(out, "\nsizes");
    for (uint32_t g = 1; g < map->group_count; g++) {
        words_print_number(map->groups[g].size_mib, out);
    }
    buf_append_text(out, "\n");
}

static void print_split(const struct map_group *child, uint32_t number, struct buf *out)
{
    if (child->parent != 0) {
        buf_append_text(out, "split");
        words_print_number(number, out);
        words_print_number(child->parent, out);
        words_print_number(child->border, out);
        words_print_number(child->epoch, out);
        buf_append_text(out, "\n");
    }
}

void map_print(const struct map *map, struct buf *out)
{
    buf_printf(out,
               "map %" PRIu32 " %" PRIu32 " %" PRIu32 " ",
               map->epoch,
               map->node_count,
               map->group_count);
    words_print_id(map->cluster, out);
    buf_append_text(out, "\n");
    for (uint32_t n = 1; n <= map->node_count; n++) {
        print_node(map, n, out);
    }
    if (map->has_chosen_groups || map->series != MAP_CAUSE_NONE) {
        buf_printf(out, "growth %d %s\n", map->has_chosen_groups, causes[map->series]);
    }
    if (map->recovered != 0) {
        buf_printf(out, "recovered %" PRIu32 "\n", map->recovered);
    }
    if (map->leader_zone[0] != '\0') {
        buf_printf(out, "prefer %s\n", map->leader_zone);
    }
    if (map->copies != 0) {
        buf_printf(out, "copies %" PRIu32 "\n", map->copies);
    }
    if (map->is_founding) {
        buf_printf(out, "founding %" PRIu32 "\n", map->founding_nodes);
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        print_group(map, g, out);
    }
    print_space(map, out);
    for (uint32_t g = map_founded_groups(map) + 1; g <= map->group_count; g++) {
        print_split(&map->groups[g], g, out);
    }
}

/* ---- parsing --------------------------------------------------------------------------------- */

static void take_profile(struct bytes *rest, struct map_profile *out)
{
    words_take_id(rest, out->id);
    out->weight = words_take_number(rest, 1, LIMIT_WEIGHT);
    set_word(out->peer, words_take(rest));
    set_word(out->client, words_take(rest));
    set_word(out->zone, words_take(rest));
    set_word(out->host, words_take(rest));
    out->is_non_voting = words_take_if(rest, "non-voting");
}

static void take_endpoints(struct bytes *rest, struct map_endpoints *out)
{
    for (size_t k = 0; k < COUNT_OF(endpoint_lines); k++) {
        const struct endpoint_line *line = &endpoint_lines[k];
        bool is_there = words_take_if(rest, line->word);
        for (size_t i = line->first - 1; is_there && i < line->last; i++) {
            set_word(out->at[i], words_take(rest));
        }
    }
}

static void take_node(struct bytes *rest, struct map_node *out)
{
    (void)words_take(rest);
    (void)words_take(rest);
    out->tenancy = words_take_number(rest, 0, MAP_TENANCY_MAX);
    out->state = (enum map_state)words_take_name(rest, states, MAP_STATE_COUNT);
    out->health = (enum map_health)words_take_name(rest, healths, MAP_HEALTH_COUNT);
    uint32_t flags = words_take_number(rest, 0, MAP_OPTION_COUNT * FLAG_COPIES - 1);
    out->copies_option = (enum map_option)(flags / FLAG_COPIES);
    out->splitting = (enum map_splitting)(flags % FLAG_COPIES / FLAG_SPLITTING);
    out->is_forced = (flags & FLAG_FORCED) != 0;
    out->is_full = (flags & FLAG_FULL) != 0;
    take_profile(rest, &out->profile);
    take_endpoints(rest, &out->endpoints);
}

static void take_growth(struct bytes *rest, struct map *map)
{
    if (words_take_if(rest, "growth")) {
        map->has_chosen_groups = words_take_number(rest, 0, 1) == 1;
        map->series = (enum map_cause)words_take_name(rest, causes, MAP_CAUSE_COUNT);
    }
}

static void take_group(struct bytes *rest, const struct map *map, struct map_group *out)
{
    (void)words_take(rest);
    (void)words_take(rest);
    out->count = words_take_number(rest, 1, MAP_REPLICAS_MAX);
    for (struct map_replica *r = out->replicas; r < out->replicas + out->count; r++) {
        r->node = words_take_number(rest, 1, map->node_count);
        r->placed = words_take_number(rest, 0, map->epoch);
        r->role = (enum map_role)words_take_name(rest, roles, MAP_ROLE_COUNT);
        r->wish = (enum map_role)words_take_name(rest, roles, MAP_ROLE_COUNT);
    }
}

static void take_space(struct bytes *rest, struct map *map)
{
    if (!words_take_if(rest, "capacities")) {
        return;
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        map_node(map, n)->capacity_mib = words_take_number(rest, 0, UINT32_MAX);
    }
    (void)words_take(rest);
    for (uint32_t g = 1; g < map->group_count; g++) {
        map->groups[g].size_mib = words_take_number(rest, 0, UINT32_MAX);
    }
}

static void take_splits(struct bytes *rest, struct map *map)
{
    while (bytes_equal_text(words_take(rest), "split")) {
        uint32_t number = words_take_number(rest, 2, map->group_count);
        struct map_group *child = &map->groups[number];
        child->parent = words_take_number(rest, 1, number - 1);
        child->border = words_take_number(rest, 1, SLOT_COUNT);
        child->epoch = words_take_number(rest, 1, map->epoch);
    }
    if (map_planned(map) != NULL) {
        map_place_child(map);
    }
}

uint32_t map_epoch_of(struct bytes text)
{
    return bytes_equal_text(words_take(&text), "map") ? words_take_number(&text, 0, UINT32_MAX - 1)
                                                      : 0;
}

/* Consumes what was printed. */
static bool is_exact(struct buf *printed, struct bytes text)
{
    bool is_same = bytes_equal(buf_bytes(printed), text);
    buf_deinit(printed);
    return is_same;
}

struct map *map_parse(struct bytes text)
{
    struct bytes rest = text;
    (void)words_take(&rest);
    uint32_t epoch = words_take_number(&rest, 1, UINT32_MAX - 1);
    uint32_t node_count = words_take_number(&rest, 1, LIMIT_NODES);
    struct map *map = map_create(node_count, words_take_number(&rest, 2, LIMIT_GROUPS + 1));
    map->epoch = epoch;
    words_take_id(&rest, map->cluster);
    for (uint32_t n = 1; n <= node_count; n++) {
        take_node(&rest, map_node(map, n));
    }
    take_growth(&rest, map);
    if (words_take_if(&rest, "recovered")) {
        map->recovered = words_take_number(&rest, 1, epoch);
    }
    if (words_take_if(&rest, "prefer")) {
        set_word(map->leader_zone, words_take(&rest));
    }
    if (words_take_if(&rest, "copies")) {
        map->copies = words_take_number(&rest, MAP_COPIES_DEFAULT, MAP_COPIES_MAX);
    }
    map->is_founding = words_take_if(&rest, "founding");
    map->founding_nodes = map->is_founding ? words_take_number(&rest, 0, LIMIT_NODES) : 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        take_group(&rest, map, &map->groups[g]);
    }
    take_space(&rest, map);
    take_splits(&rest, map);
    struct buf printed = buf_empty(MAP_TEXT_BYTES_MAX);
    map_print(map, &printed);
    if (!is_exact(&printed, text) || !map_is_valid(map)) {
        map_destroy(map);
        return NULL;
    }
    return map;
}

bool map_profile_parse(struct bytes text, struct map_profile *out_profile)
{
    struct bytes rest = text;
    struct buf printed = buf_empty(MAP_TEXT_BYTES_MAX);
    take_profile(&rest, out_profile);
    map_profile_print(out_profile, &printed);
    return is_exact(&printed, text);
}
