/* These commands let two clusters change roles, and show whether a source has lost a moment. */
#include "base/level.h"
#include "gateway/backups/internal.h"
#include "model/format/ancestry.h"
#include "planning/placement/map.h"

/* Here a standby keeps the manifest of a moment that it has reached. Only tools read it. */
#define BASE_KEY "base"
#define BASE_BYTES_MAX ((size_t)128 * KIB)
#define BEYOND_LAST_ANCESTOR "-65"

_Static_assert(ANCESTORS_MAX == 64, "the rank above fits");

/* ---- demotion -------------------------------------------------------------------------------- */

/* Any floor makes the load take ZooKeeper's tree over (LOAD-10). */
static bool begin_demotion(struct routine *routine, struct loading_state *state)
{
    state->order = (struct loading_order){
        .floor = 1,
        .number = state->order.number + 1,
        .takes_deltas = true,
        .is_demotion = true,
        .delta = {.attempt = 1, .decided = 1, .serves = true},
    };
    state->order.delta.moment.time_ms = MIN(env_time_ms(routine->all->env), LOAD_TIME_MS_MAX);
    state->order.id_size = (uint8_t)bytes_copy(state->order.id, routine->args[3]).size;
    return load_decide(routine, state, LOAD_CLOSING);
}

/*
 * The number is that of the new load, so a late command has no effect. For the same reason UNDO
 * first begins a demotion that has not arrived yet.
 */
void load_demote(struct routine *routine)
{
    struct loading_state state;
    const struct loading_order *order = &state.order;
    bool undoes = routine->arg_count > 5;
    uint64_t number = 0;
    if (!routine_has_level(routine, LEVEL_SWITCHOVER, LOAD_AWAITS_UPGRADE) ||
        !load_read_number(routine, 4, UINT32_MAX, &number) || !load_read_state(routine, &state)) {
        return;
    }
    if (number == order->number + UINT64_C(1) && !loading_shuts_out(&state) &&
        !begin_demotion(routine, &state)) {
        return;
    }
    if (order->number != number || !order->is_demotion ||
        !bytes_equal(routine->args[3], loading_id(order))) {
        resp_write_error(&routine->out, "NOTEMPTY another load has begun meanwhile");
        return;
    }
    if ((undoes && loading_can_be_undone(order) && !load_decide(routine, &state, LOAD_ENDING)) ||
        !load_settle(routine, &state)) {
        return;
    }
    if (order->number == number && order->phase == (undoes ? LOAD_ENDED : LOAD_LOADING)) {
        resp_write_simple(&routine->out, "OK");
    } else if (undoes) {
        resp_write_error(&routine->out, "ERR the cluster has handed over to its standby already");
    } else {
        resp_write_error(&routine->out, "ERR somebody has given the switch-over up");
    }
}

void standby_serve_base(struct routine *routine)
{
    struct bytes args[2] = {routine_last_arg(routine)};
    bool stores = routine->arg_count > 3;
    if (args[0].size > BASE_BYTES_MAX) {
        resp_write_error(&routine->out, "ERR this is no manifest of a backup");
    } else if (routine_has_level(routine, LEVEL_SWITCHOVER, LOAD_AWAITS_UPGRADE) &&
               routine_ask_metadata(routine,
                                    stores ? COMMAND_ID_SET : COMMAND_ID_GET,
                                    BASE_KEY,
                                    args)) {
        resp_write_bulk(&routine->out, routine->call.value.text);
    }
}

/* ---- ancestry -------------------------------------------------------------------------------- */

static void note_ancestor(struct routine *routine)
{
    uint64_t number = 0;
    struct call_request add = {
        .id = COMMAND_ID_ZADD,
        .args = {bytes_of_text(ANCESTRY_KEY),
                 bytes_of_text("GT"),
                 routine->args[4],
                 routine->args[3]},
        .optional_count = 1,
    };
    struct bytes oldest[2] = {bytes_of_text("0"), bytes_of_text(BEYOND_LAST_ANCESTOR)};
    routine_confirm(
        routine,
        load_read_number(routine, 3, INT64_MAX, &number) &&
            load_read_number(routine, 4, LOAD_TIME_MS_MAX, &number) &&
            routine_ask_group(routine, &add) &&
            (routine->call.value.integer == 0 ||
             routine_ask_metadata(routine, COMMAND_ID_ZREMRANGEBYRANK, ANCESTRY_KEY, oldest)));
}

static bool take_number(struct bytes *rest, uint64_t *out_number)
{
    struct resp_value v;
    int64_t number = 0;
    bool is_good = resp_value_read(rest, &v) == STATUS_OK && bytes_to_i64(v.text, &number);
    *out_number = (uint64_t)number;
    return is_good;
}

static void read_ancestry(struct routine *routine)
{
    struct map *const *map = backups_of(routine)->map;
    struct call_request range = {
        .id = COMMAND_ID_ZREVRANGE,
        .args = {bytes_of_text(ANCESTRY_KEY),
                 bytes_of_text("0"),
                 bytes_of_text("-1"),
                 bytes_of_text("WITHSCORES")},
        .optional_count = 1,
    };
    struct loading_state load;
    if (!load_read_state(routine, &load) || !routine_ask_group(routine, &range)) {
        return;
    }
    struct ancestry a = {.recovered = (*map)->recovered,
                         .copied_ms =
                             loading_is_standby(&load) ? load.order.delta.moment.time_ms : 0};
    struct bytes rest = routine->call.rest;
    while (a.count < ANCESTORS_MAX && take_number(&rest, &a.ancestors[a.count].branch) &&
           take_number(&rest, &a.ancestors[a.count].time_ms)) {
        a.count++;
    }
    buf_clear(&routine->answer, 0);
    ancestry_append(&routine->answer, &a);
    resp_write_bulk(&routine->out, buf_bytes(&routine->answer));
}

void ancestry_serve(struct routine *routine)
{
    /* Each backup reads it, also through a node whose full disk keeps it at an older level. */
    if (routine->arg_count <= 3) {
        read_ancestry(routine);
    } else if (routine_has_level(routine, LEVEL_SWITCHOVER, LOAD_AWAITS_UPGRADE)) {
        note_ancestor(routine);
    }
}
