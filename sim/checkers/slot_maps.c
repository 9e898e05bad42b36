#include "sim/checkers/slot_maps.h"

#include "base/assert.h"

enum column {
    COLUMN_ID,
    COLUMN_FLAGS = 2,
    COLUMN_EPOCH = 6,
    COLUMN_SLOTS = 8
};

/* ---- sets ------------------------------------------------------------------------------------ */

static bool is_empty(const struct slot_set *set)
{
    return slot_set_next(set, 0) == SLOT_COUNT;
}

static struct slot_set intersection(const struct slot_set *a, const struct slot_set *b)
{
    struct slot_set both;
    for (size_t i = 0; i < COUNT_OF(both.words); i++) {
        both.words[i] = a->words[i] & b->words[i];
    }
    return both;
}

/* ---- one map --------------------------------------------------------------------------------- */

static struct bytes take_until(struct bytes *text, char separator)
{
    const uint8_t *end = memchr(text->data, separator, text->size);
    struct bytes word = bytes_of(text->data, end != NULL ? (size_t)(end - text->data) : text->size);
    *text = bytes_from(*text, MIN(text->size, word.size + 1));
    return word;
}

static uint64_t number_in(struct bytes word)
{
    int64_t number = 0;
    bool is_number = bytes_to_i64(word, &number);
    ensure(is_number && number >= 0);
    return (uint64_t)number;
}

static unsigned node_of(struct slot_maps *m, struct bytes id)
{
    for (unsigned n = 0; n < m->node_count; n++) {
        if (bytes_equal_text(id, m->ids[n].text)) {
            return n;
        }
    }
    ensure(m->node_count < SLOT_MAPS_NODES && id.size < sizeof m->ids[0].text);
    memcpy(m->ids[m->node_count].text, id.data, id.size);
    slot_set_add(&m->kept[m->node_count], (struct slot_range){0, SLOT_COUNT});
    return m->node_count++;
}

static const char *parse(struct slot_maps *m, struct bytes text, struct slot_map *map)
{
    struct slot_set all = {{0}};
    uint64_t count = 0;
    while (text.size > 0) {
        struct bytes line = take_until(&text, '\n');
        struct bytes words[COLUMN_SLOTS];
        for (size_t i = 0; i < COLUMN_SLOTS; i++) {
            words[i] = take_until(&line, ' ');
        }
        unsigned n = node_of(m, words[COLUMN_ID]);
        if (map->nodes[n].is_known ||
            (line.size > 0 && bytes_equal_text(words[COLUMN_FLAGS], "master,fail"))) {
            return "a node is listed twice, or has slots although it has failed";
        }
        map->self = bytes_equal_text(words[COLUMN_FLAGS], "myself,master") ? n : map->self;
        map->nodes[n].is_known = true;
        map->nodes[n].epoch = number_in(words[COLUMN_EPOCH]);
        while (line.size > 0) {
            struct bytes word = take_until(&line, ' ');
            uint64_t first = number_in(take_until(&word, '-'));
            uint64_t end = 1 + (word.size > 0 ? number_in(word) : first);
            struct slot_range range = {(uint16_t)first, (uint16_t)end};
            if (end > SLOT_COUNT || slot_set_next(&all, range.first) < end) {
                return "a slot has two masters";
            }
            slot_set_add(&all, range);
            slot_set_add(&map->nodes[n].slots, range);
            count += end - first;
        }
    }
    return count == SLOT_COUNT ? NULL : "a slot has no master";
}

static const char *check_masters(struct slot_maps *m, const struct slot_map *map)
{
    for (unsigned n = 0; n < m->node_count; n++) {
        if (is_empty(&map->nodes[n].slots)) {
            continue;
        }
        for (unsigned other = 0; other < SLOT_MAPS_NODES; other++) {
            if (other != n && map->nodes[other].epoch == map->nodes[n].epoch) {
                return "a master has no epoch of its own";
            }
        }
        m->kept[n] = intersection(&m->kept[n], &map->nodes[n].slots);
        if (is_empty(&m->kept[n])) {
            return "a master has swapped all its slots";
        }
    }
    return NULL;
}

/* ---- two maps of one node -------------------------------------------------------------------- */

static bool is_member(const struct map *members, const struct redis_id *id)
{
    for (uint32_t n = 1; n <= members->node_count; n++) {
        if (map_has_node(members, n) &&
            strcmp(redis_id(map_node(members, n)->profile.id).text, id->text) == 0) {
            return true;
        }
    }
    return false;
}

static const char *check_change(const struct slot_maps *m,
                                const struct slot_map *old,
                                const struct slot_map *map,
                                const struct map *members)
{
    if (old->boot != map->boot) {
        uint64_t epoch = map->nodes[map->self].epoch;
        return epoch != 0 && epoch == old->nodes[map->self].epoch &&
                       !is_empty(&map->nodes[map->self].slots)
                   ? "an epoch outlasts a restart"
                   : NULL;
    }
    uint64_t highest = 0;
    for (unsigned n = 0; n < m->node_count; n++) {
        highest = MAX(highest, old->nodes[n].epoch);
    }
    for (unsigned n = 0; n < m->node_count; n++) {
        const struct slot_map_node *was = &old->nodes[n];
        const struct slot_map_node *is = &map->nodes[n];
        struct slot_set kept = intersection(&was->slots, &is->slots);
        if (was->is_known && !is->is_known && is_member(members, &m->ids[n])) {
            return "a member has vanished";
        }
        if (is->is_known && is->epoch < was->epoch) {
            return "an epoch has fallen";
        }
        if (memcmp(&kept, &is->slots, sizeof kept) != 0 && is->epoch <= highest) {
            return "a master has gained slots without a new epoch";
        }
    }
    return NULL;
}

const char *slot_maps_add(struct slot_maps *m,
                          unsigned machine,
                          uint64_t boot,
                          struct bytes text,
                          const struct map *members)
{
    struct slot_map map = {.boot = boot};
    const char *broken = parse(m, text, &map);
    broken = broken != NULL ? broken : check_masters(m, &map);
    broken = broken != NULL ? broken : check_change(m, &m->last[machine], &map, members);
    m->last[machine] = map;
    return broken;
}

unsigned slot_map_master(const struct slot_map *map, uint16_t slot)
{
    unsigned n = 0;
    while (!slot_set_has(&map->nodes[n].slots, slot)) {
        n++;
    }
    return n;
}
