/* This file carries out DOUGONG DRAIN, REMOVE, PREFER, COPIES and SPLIT, which change the map. */
#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "gateway/members/members.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/planner.h"
#include "planning/placement/redundancy.h"

/* The first map is stored just after the cluster has reached its level. */
#define FIRST_MAP_PAUSE_MS 50u

struct order {
    enum command_preparation kind;
    uint32_t node;
    uint32_t group; /* 0 lets the cluster choose */
    struct bytes zone;
    uint32_t copies;
    bool is_forced;
    bool is_undone;
};

static bool read_order(struct routine *routine, struct order *o)
{
    int64_t node = 0;
    if (!bytes_to_i64(routine->args[2], &node) || node < 1 || node > LIMIT_NODES) {
        return routine_fail(routine, "ERR a node is named by its number; DOUGONG NODES lists them");
    }
    o->node = (uint32_t)node;
    o->is_forced = routine->arg_count > 3 && bytes_equal_nocase(routine->args[3], "force");
    o->is_undone = routine->arg_count > 3 && o->kind == PREPARE_DRAIN &&
                   bytes_equal_nocase(routine->args[3], "undo");
    return routine->arg_count == 3 || o->is_forced || o->is_undone ||
           routine_fail(routine, ERROR_SYNTAX);
}

static enum status edit(const struct gateway_members *g,
                        struct map *map,
                        const struct order *o,
                        struct error *error)
{
    if (o->kind == PREPARE_SPLIT) {
        return g->order_split(g->owner, map, o->group, error);
    }
    if (o->kind == PREPARE_PREFER) {
        map_set_word(map->leader_zone, "");
        return o->is_undone ? STATUS_OK : map_prefer(map, o->zone, error);
    }
    if (o->kind == PREPARE_COPIES) {
        return redundancy_order(map, o->copies, error);
    }
    if (o->kind == PREPARE_REMOVE) {
        if (*g->routines->level < LEVEL_HOSTS && map_would_leave_one(map, o->node)) {
            return error_set(error,
                             STATUS_INVALID,
                             "fewer than two nodes would be left; upgrade both first");
        }
        return map_remove(map, o->node, o->is_forced, error);
    }
    return o->is_undone ? map_undrain(map, o->node, error)
                        : map_drain(map, o->node, o->is_forced, error);
}

/* Writes the text of the map that follows the stored one, or else an error reply. */
static bool draft(struct routine *routine,
                  const struct order *o,
                  struct bytes stored,
                  struct buf *out)
{
    struct error error;
    struct map *map = map_parse(stored);
    if (map == NULL) {
        return routine_fail(routine, "ERR the answer of the metadata group makes no sense");
    }
    map->epoch++;
    enum status s = edit(members_of(routine), map, o, &error);
    if (s == STATUS_OK) {
        (void)planner_run(map);
        buf_clear(out, MAP_TEXT_BYTES_MAX);
        map_print(map, out);
    } else {
        resp_write_errorf(&routine->out,
                          "%s %s",
                          s == STATUS_BUSY ? "TRYAGAIN" : "ERR",
                          error.text);
    }
    map_destroy(map);
    return s == STATUS_OK;
}

/* A swap that comes too late answers with the map that is stored, so it is tried again on that. */
static bool store(struct routine *routine, const struct order *o, struct buf *text)
{
    struct bytes args[2] = {{0}};
    const struct resp_value *stored = &routine->call.value;
    do {
        if (!routine_has_time(routine) ||
            !routine_ask_metadata(routine, COMMAND_ID_GET, MAP_KEY, args) ||
            (stored->text.size == 0 && !routine_sleep(routine, FIRST_MAP_PAUSE_MS))) {
            return false;
        }
    } while (stored->text.size == 0);
    do {
        if (!routine_has_time(routine) || !draft(routine, o, stored->text, text)) {
            return false;
        }
        args[0] = buf_bytes(text);
        if (!routine_ask_metadata(routine, COMMAND_ID_MAPSWAP, MAP_KEY, args)) {
            return false;
        }
    } while (stored->type != RESP_TYPE_SIMPLE);
    return true;
}

static void write_plan(struct routine *routine, struct bytes text)
{
    struct map *map = map_parse(text);
    ensure(map != NULL);
    const struct map_group *plan = map_planned(map);
    ensure(plan != NULL);
    resp_write_map(&routine->out, routine->resp, 4);
    resp_field_count(&routine->out, "group", plan->parent);
    resp_field_count(&routine->out, "new_group", map->group_count);
    resp_field_count(&routine->out, "slot", plan->border);
    resp_field_count(&routine->out, "map_epoch", map->epoch);
    map_destroy(map);
}

static void carry_out(struct routine *routine, const struct order *o)
{
    const struct gateway_members *g = members_of(routine);
    struct buf text = buf_empty(MAP_TEXT_BYTES_MAX);
    if (store(routine, o, &text)) {
        if (o->kind == PREPARE_SPLIT) {
            write_plan(routine, buf_bytes(&text));
        } else {
            resp_write_simple(&routine->out, "OK");
        }
        g->map_stored(g->owner, buf_bytes(&text));
    }
    buf_deinit(&text);
}

static void run_drain_or_remove(struct routine *routine)
{
    struct order o = {.kind = routine->command->preparation};
    if (read_order(routine, &o)) {
        carry_out(routine, &o);
    }
}

static void run_prefer(struct routine *routine)
{
    struct order o = {
        .kind = PREPARE_PREFER,
        .zone = routine->args[routine->arg_count - 1],
        .is_undone = routine->arg_count == 3,
    };
    if (bytes_equal_nocase(routine->args[2], o.is_undone ? "none" : "zone")) {
        carry_out(routine, &o);
    } else {
        (void)routine_fail(routine, ERROR_SYNTAX);
    }
}

static void run_copies(struct routine *routine)
{
    int64_t copies = 0;
    if (!bytes_to_i64(routine->args[2], &copies) || !map_is_copies((uint64_t)copies)) {
        (void)routine_fail(
            routine,
            "ERR a cluster has 3 copies to survive one failure, or 5 to survive two");
        return;
    }
    carry_out(routine, &(struct order){.kind = PREPARE_COPIES, .copies = (uint32_t)copies});
}

static void run_split(struct routine *routine)
{
    int64_t group = 0;
    if (routine->arg_count > 2 &&
        (!bytes_to_i64(routine->args[2], &group) || group < 1 || group > LIMIT_GROUPS)) {
        (void)routine_fail(routine,
                           "ERR name a group with slots by its number; DOUGONG GROUPS lists them");
        return;
    }
    carry_out(routine, &(struct order){.kind = PREPARE_SPLIT, .group = (uint32_t)group});
}

const struct service members_service = {
    .preparations[PREPARE_DRAIN] = {.run = run_drain_or_remove},
    .preparations[PREPARE_REMOVE] = {.run = run_drain_or_remove},
    .preparations[PREPARE_PREFER] = {.run = run_prefer},
    .preparations[PREPARE_COPIES] = {.run = run_copies},
    .preparations[PREPARE_SPLIT] = {.run = run_split},
    .preparations[PREPARE_RECOVER] = {.run = members_recover},
    .questions[QUESTION_RECOVER] = {.answer = members_answer_recovery, .gathers = true},
};
