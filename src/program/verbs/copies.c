/* `dougong copies [3|5]` shows or sets how many voters each group has, and waits for the moves. */
#include <inttypes.h>
#include <stdio.h>

#include "planning/placement/moves.h"
#include "planning/placement/redundancy.h"
#include "program/verbs/order.h"

#define LOOK_MS 200u
/* Moves that cannot go on for so long are not waited for. A node restarts within this time. */
#define STUCK_MS 10000u

struct watch {
    struct order_watch base;
    uint32_t copies;
    uint32_t said_done; /* the count of groups that was last printed */
    uint64_t moving_ms;
};

/* The metadata group has five voters wherever it can, whatever was chosen. */
static bool is_done(const struct map *map, uint32_t group)
{
    uint32_t voters = map_count_voters(&map->groups[group]);
    if (map_copies(map) == MAP_COPIES_MAX) {
        return voters == MAP_COPIES_MAX;
    }
    return group == 0 || voters <= map_copies(map);
}

static uint32_t count_done(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < map->group_count; g++) {
        count += is_done(map, g) ? 1 : 0;
    }
    return count;
}

/* A voter may have to stay for as long as one that should remain is down. */
static bool can_move(const struct map *map, const struct map_group *g)
{
    bool gains = false;
    bool loses = false;
    bool lacks_voter = false;
    for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
        bool is_up = map_node(map, r->node)->health == MAP_UP;
        gains = gains || (is_up && r->role < r->wish);
        loses = loses || r->role > r->wish;
        lacks_voter = lacks_voter || (!is_up && r->wish == MAP_VOTER);
    }
    return gains || (loses && !lacks_voter);
}

static bool is_moving(const struct map *map)
{
    for (uint32_t g = 0; g < map->group_count; g++) {
        if (can_move(map, &map->groups[g])) {
            return true;
        }
    }
    return moves_await_splits(map);
}

static void print_setting(const struct map *map)
{
    uint32_t count = redundancy_count_short(map);
    (void)printf("the cluster keeps %" PRIu32 " copies", map_copies(map));
    if (count > 0) {
        (void)printf(", but %" PRIu32 " of %" PRIu32 " groups have fewer voters",
                     count,
                     map->group_count);
    }
    (void)puts("");
}

static enum status judge(struct order_watch *base, const struct map *map)
{
    struct watch *w = container_of(base, struct watch, base);
    struct error *error = &base->asker->error;
    bool is_stuck = ask_now_ms() >= w->moving_ms + STUCK_MS;
    if (map_copies(map) != w->copies && !is_stuck) {
        return STATUS_INCOMPLETE; /* Another node may have answered, which lacks the new map. */
    }
    if (map_copies(map) != w->copies) {
        return error_set(error,
                         STATUS_BUSY,
                         "meanwhile the cluster was told to keep %" PRIu32 " copies",
                         map_copies(map));
    }
    uint32_t done = count_done(map);
    if (is_moving(map)) {
        w->moving_ms = ask_now_ms();
    } else if (done == map->group_count) {
        print_setting(map);
        return STATUS_OK;
    } else if (is_stuck) {
        return error_set(error,
                         STATUS_BUSY,
                         "the order stands, but %" PRIu32 " of %" PRIu32
                         " groups wait for nodes or for space; see `dougong doctor`",
                         map->group_count - done,
                         map->group_count);
    }
    if (done != w->said_done) {
        w->said_done = done;
        (void)printf("%" PRIu32 " of %" PRIu32 " groups are done\n", done, map->group_count);
        (void)fflush(stdout);
    }
    return STATUS_INCOMPLETE;
}

static enum status change(struct asker *a, const struct options_order *o)
{
    struct question order = {.words = {"DOUGONG", "COPIES", o->word},
                             .timeout_ms = ORDER_TIMEOUT_MS};
    enum status s = query_ask_any(a, &order);
    if (s == STATUS_OK && o->is_detached) {
        (void)printf("the cluster is to keep %s copies; see `dougong moves`\n", o->word);
    } else if (s == STATUS_OK) {
        struct watch w = {.base = {a, LOOK_MS, .judge = judge},
                          .copies = o->copies,
                          .said_done = UINT32_MAX,
                          .moving_ms = ask_now_ms()};
        s = order_watch(&w.base);
    }
    return s;
}

enum status order_copies(struct asker *a, const struct options_order *o)
{
    if (o->word != NULL) {
        return change(a, o);
    }
    struct map *map = NULL;
    enum status s = query_map(a, &map);
    if (s == STATUS_OK) {
        print_setting(map);
        map_destroy(map);
    }
    return s;
}
