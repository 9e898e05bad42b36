/* A map has one text, which the metadata group, the messages between nodes and DIR/node all use. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "placement/map.h"

#define NO_WORD "-"
#define COUNT_OF(names) (sizeof(names) / sizeof((names)[0]))

enum node_flag {
    FLAG_FORCED = 1,
    FLAG_FULL = 2,
};

static const char *const states[MAP_STATE_COUNT] = {"member",
                                                    "draining",
                                                    "removing",
                                                    "closing",
                                                    "gone"};
static const char *const healths[MAP_HEALTH_COUNT] = {"up", "down", "out"};
static const char *const roles[MAP_ROLE_COUNT] = {"none", "learner", "voter"};
static const char hex_digits[] = "0123456789abcdef";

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

static void print_id(const uint8_t id[MAP_ID_BYTES], struct buf *out)
{
    for (unsigned i = 0; i < MAP_ID_BYTES; i++) {
        buf_append(out, &hex_digits[id[i] >> 4], 1);
        buf_append(out, &hex_digits[id[i] & 15], 1);
    }
}

void map_profile_print(const struct map_profile *profile, struct buf *out)
{
    const char *words[] = {profile->peer, profile->client, profile->zone, profile->host};
    print_id(profile->id, out);
    buf_printf(out, " %" PRIu32, profile->weight);
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        buf_printf(out, " %s", words[i][0] != '\0' ? words[i] : NO_WORD);
    }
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
               (node->is_forced ? FLAG_FORCED : 0) | (node->is_full ? FLAG_FULL : 0));
    map_profile_print(&node->profile, out);
    buf_append_text(out, "\n");
}

static void print_group(const struct map *map, uint32_t number, struct buf *out)
{
    const struct map_group *group = &map->groups[number];
    buf_printf(out, "group %" PRIu32 " %" PRIu32, number, group->count);
    for (const struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        buf_printf(out,
                   " %" PRIu32 " %" PRIu32 " %s %s",
                   r->node,
                   r->placed,
                   roles[r->role],
                   roles[r->wish]);
    }
    buf_append_text(out, "\n");
}

void map_print(const struct map *map, struct buf *out)
{
    buf_printf(out,
               "map %" PRIu32 " %" PRIu32 " %" PRIu32 " ",
               map->epoch,
               map->node_count,
               map->group_count);
    print_id(map->cluster, out);
    buf_append_text(out, "\n");
    for (uint32_t n = 1; n <= map->node_count; n++) {
        print_node(map, n, out);
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        print_group(map, g, out);
    }
}

/* ---- parsing --------------------------------------------------------------------------------- */

/*
 * The take_ functions never fail: they return some valid value for a wrong word. Printing the
 * result then gives another text, and that is how the text is found to be wrong.
 */
static struct bytes take_word(struct bytes *rest)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != ' ' && rest->data[size] != '\n') {
        size++;
    }
    struct bytes word = bytes_of(rest->data, size);
    size += size < rest->size ? 1 : 0;
    *rest = size > 0 ? bytes_of(rest->data + size, rest->size - size) : *rest;
    return word;
}

static uint32_t take_number(struct bytes *rest, uint32_t least, uint32_t most)
{
    int64_t number = 0;
    bool is_good = bytes_to_i64(take_word(rest), &number) && number >= least && number <= most;
    return is_good ? (uint32_t)number : least;
}

static unsigned take_name(struct bytes *rest, const char *const *names, unsigned count)
{
    struct bytes word = take_word(rest);
    unsigned i = count - 1;
    while (i > 0 && !bytes_equal_text(word, names[i])) {
        i--;
    }
    return i;
}

static void take_id(struct bytes *rest, uint8_t out_id[MAP_ID_BYTES])
{
    struct bytes word = take_word(rest);
    memset(out_id, 0, MAP_ID_BYTES);
    for (size_t i = 0; i < word.size && i / 2 < MAP_ID_BYTES; i++) {
        const char *digit = memchr(hex_digits, word.data[i], sizeof hex_digits - 1);
        out_id[i / 2] = (uint8_t)(out_id[i / 2] << 4 | (digit != NULL ? digit - hex_digits : 0));
    }
}

static void take_profile(struct bytes *rest, struct map_profile *out)
{
    take_id(rest, out->id);
    out->weight = take_number(rest, 1, LIMIT_WEIGHT);
    set_word(out->peer, take_word(rest));
    set_word(out->client, take_word(rest));
    set_word(out->zone, take_word(rest));
    set_word(out->host, take_word(rest));
}

static void take_node(struct bytes *rest, struct map_node *out)
{
    (void)take_word(rest);
    (void)take_word(rest);
    out->tenancy = take_number(rest, 0, MAP_TENANCY_MAX);
    out->state = (enum map_state)take_name(rest, states, MAP_STATE_COUNT);
    out->health = (enum map_health)take_name(rest, healths, MAP_HEALTH_COUNT);
    uint32_t flags = take_number(rest, 0, FLAG_FORCED | FLAG_FULL);
    out->is_forced = (flags & FLAG_FORCED) != 0;
    out->is_full = (flags & FLAG_FULL) != 0;
    take_profile(rest, &out->profile);
}

/* Returns false if a replica is on a node that is gone, or on the same node as another. */
static bool take_group(struct bytes *rest, struct map *map, uint32_t number)
{
    struct map_group *group = &map->groups[number];
    (void)take_word(rest);
    (void)take_word(rest);
    uint32_t count = take_number(rest, 1, MAP_REPLICAS_MAX);
    for (group->count = 0; group->count < count; group->count++) {
        struct map_replica *r = &group->replicas[group->count];
        r->node = take_number(rest, 1, map->node_count);
        r->placed = take_number(rest, 0, map->epoch);
        r->role = (enum map_role)take_name(rest, roles, MAP_ROLE_COUNT);
        r->wish = (enum map_role)take_name(rest, roles, MAP_ROLE_COUNT);
        if (!map_has_node(map, r->node) || map_replica(map, number, r->node) != NULL) {
            return false;
        }
    }
    return true;
}

uint32_t map_epoch_of(struct bytes text)
{
    return bytes_equal_text(take_word(&text), "map") ? take_number(&text, 0, UINT32_MAX - 1) : 0;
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
    (void)take_word(&rest);
    uint32_t epoch = take_number(&rest, 1, UINT32_MAX - 1);
    uint32_t node_count = take_number(&rest, 1, LIMIT_NODES);
    struct map *map = map_create(node_count, take_number(&rest, 2, LIMIT_GROUPS + 1));
    map->epoch = epoch;
    take_id(&rest, map->cluster);
    for (uint32_t n = 1; n <= node_count; n++) {
        take_node(&rest, map_node(map, n));
    }
    bool is_good = true;
    for (uint32_t g = 0; g < map->group_count && is_good; g++) {
        is_good = take_group(&rest, map, g);
    }
    struct buf printed;
    buf_init(&printed, MAP_TEXT_BYTES_MAX);
    map_print(map, &printed);
    if (!is_exact(&printed, text) || !is_good) {
        map_destroy(map);
        return NULL;
    }
    return map;
}

bool map_profile_parse(struct bytes text, struct map_profile *out_profile)
{
    struct bytes rest = text;
    struct buf printed;
    buf_init(&printed, MAP_TEXT_BYTES_MAX);
    take_profile(&rest, out_profile);
    map_profile_print(out_profile, &printed);
    return is_exact(&printed, text);
}
