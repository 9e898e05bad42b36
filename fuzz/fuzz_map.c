/*
 * Fuzzes the texts of a map and of a profile. Whatever map parses must survive the edits, the
 * planner and the words for operators, and the result must parse again.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/moves.h"
#include "planning/placement/planner.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_plan(struct map *map)
{
    struct buf text;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    (void)planner_run(map);
    moves_describe(map, &text);
    ensure(moves_are_done(map) || text.size > 0);
    buf_clear(&text, 0);
    map_print(map, &text);
    struct map *again = map_parse(buf_bytes(&text));
    ensure(again != NULL && map_epoch_of(buf_bytes(&text)) == map->epoch);
    map_destroy(again);
    buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct error error;
    struct map_profile profile;
    struct map *map = map_parse(bytes_of(data, size));
    if (map_profile_parse(bytes_of(data, size), &profile)) {
        ensure(map == NULL);
        map = map_create(3, 2);
        map->epoch = 1;
    }
    if (map == NULL) {
        return 0;
    }
    check_plan(map);
    ensure(map_join(map, &profile) <= map->node_count);
    enum status s = map_remove(map, map->cluster[0], map->cluster[1] % 2 == 1, &error);
    ensure(s == STATUS_OK || s == STATUS_INVALID);
    check_plan(map);
    map_destroy(map);
    return 0;
}
