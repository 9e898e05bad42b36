/* Fuzzes the orders and reports of a recovery, and the map that follows from a report. */
#include "planning/recovery/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const bool is_lost[LIMIT_NODES] = {false, true, true};
    static struct survey survey;
    struct recovery_order order;
    if (recovery_order_read(bytes_of(data, size), &order)) {
        struct buf again = buf_empty(BUF_UNBOUNDED);
        recovery_order_append(&again, &order);
        ensure(bytes_equal(buf_bytes(&again), bytes_of(data, size)));
        buf_deinit(&again);
    }
    struct map *map = map_create(3, 2);
    map->groups[2] = (struct map_group){.parent = 1, .border = SLOT_COUNT / 2, .epoch = 1};
    map_place_child(map);
    map->epoch = MAP_RECOVERY_EPOCHS;
    survey_add(&survey, bytes_of(data, size));
    survey_edit_map(&survey, is_lost, 1, map);
    ensure(map_is_valid(map));
    for (uint32_t g = 0; g < map->group_count; g++) {
        struct recovery_force force;
        if (survey_is_stable(&survey, &survey, g) && survey_force(&survey, map, g, &force)) {
            ensure(force.group == g && force.term >= RECOVERY_TERMS_SKIPPED);
        }
    }
    survey_clear(&survey);
    map_destroy(map);
    return 0;
}
