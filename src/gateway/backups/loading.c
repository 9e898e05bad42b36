/*
 * This file carries out DOUGONG LOAD. A command only has the metadata group decide on a phase
 * (format/loading.h), and leaves the rest to phases.c.
 */
#include "model/format/loading.h"

#include <inttypes.h>

#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "gateway/backups/internal.h"
#include "planning/placement/map.h"
#include "security/acl/restored.h"

#define IS_STANDBY "the cluster is a standby, which `dougong restore --promote` opens"
#define CLOSER_PAUSE_MS 200u

static uint32_t group_count(const struct routine *routine)
{
    return router_slots(routine->all->router)->group_count;
}

/* ---- awaiting a restore ---------------------------------------------------------------------- */

/* A hold ends with the load that follows it, however that ends (LOAD-15). */
static bool hands_wait_on(const struct loading_state *state)
{
    return loading_awaits(state) && state->order.is_awaited;
}

/* Any floor makes the load take ZooKeeper's tree into account (LOAD-10). */
static bool set_awaited(struct routine *routine, struct loading_state *state, bool is_awaited)
{
    state->order = (struct loading_order){
        .floor = 1,
        .number = state->order.number + 1,
        .is_awaited = is_awaited,
        .id_size = sizeof LOAD_ID_AWAITED - 1,
        .id = LOAD_ID_AWAITED,
    };
    return load_decide(routine, state, LOAD_CLOSING) && load_settle(routine, state);
}

/* Being empty is not enough, because a cluster that serves only locks or a cache often is. */
static bool close_if_new(struct routine *routine)
{
    struct loading_facts facts = {0};
    struct loading_state state;
    /* One used group settles it, even if a later one is down. */
    if (!load_sum_facts(routine, &facts) && !facts.is_used) {
        return false;
    }
    buf_clear(&routine->out, 0);
    /* This comes second, because another node's closing also makes the groups look used. */
    return load_read_settled(routine, &state) &&
           (facts.is_used || state.order.number > 0 || set_awaited(routine, &state, true));
}

static void run_closer(struct routine *routine)
{
    struct gateway_backups *g = backups_of(routine);
    g->has_closed_if_new = close_if_new(routine);
    if (!g->has_closed_if_new) {
        routine_linger(routine, CLOSER_PAUSE_MS);
    }
}

bool load_close_if_new(struct gateway_backups *g)
{
    if (!g->has_closed_if_new) {
        routine_start_once(g->routines, &g->has_closer, run_closer, 0);
    }
    return g->has_closed_if_new;
}

/* OPEN */
static void stop_awaiting(struct routine *routine)
{
    struct loading_state state;
    if (!load_read_settled(routine, &state) ||
        (loading_awaits(&state) && !set_awaited(routine, &state, false))) {
        return;
    }
    if (loading_is_standby(&state)) {
        resp_write_error(&routine->out, "ERR " IS_STANDBY);
    } else if (loading_shuts_out(&state)) {
        resp_write_error(&routine->out,
                         "ERR a load is under way; finish it, or first give it up with "
                         "`dougong restore --abort`");
    } else {
        resp_write_simple(&routine->out, "OK");
    }
}

/* ---- after a recovery ------------------------------------------------------------------------ */

/* Keeps the latest load, with the phase to which it leads. ENDED beats ABORTED, and both LOADING.
 */
static void add_state(void *context, const struct loading_report *report)
{
    struct loading_order *latest = context;
    struct loading_order order = report->state.order;
    if (order.phase == LOAD_CLOSING || order.phase == LOAD_LOADING) {
        order.phase = LOAD_LOADING;
    } else if (order.phase == LOAD_ENDING || order.phase == LOAD_ENDED) {
        order.phase = LOAD_ENDED;
        order.is_awaited = false;
    } else {
        order.phase = LOAD_ABORTED;
    }
    if (order.number != latest->number ? order.number > latest->number
                                       : order.phase < latest->phase) {
        *latest = order;
    }
}

/* Brings a group that is still at an earlier load to the one in the context. */
static bool skip_loads(struct routine *routine, struct group_answer answer, void *context)
{
    struct loading_order latest = *(const struct loading_order *)context;
    struct loading_report report;
    if (!load_decode_report(routine, answer.value.text, &report)) {
        return false;
    }
    /* A demotion keeps the data, so the load before it has not been given up. */
    report.state.order.phase = latest.is_demotion ? LOAD_ENDED : LOAD_ABORTED;
    latest.phase = latest.phase == LOAD_LOADING ? LOAD_LOADING : LOAD_ABORTED;
    return report.state.order.number >= latest.number ||
           (load_send_order(routine, answer.group, COMMAND_ID_LOADSTEP, &report.state.order) &&
            load_send_order(routine, answer.group, COMMAND_ID_LOADSTEP, &latest));
}

/* An abort would delete the data, and an end would let two clusters take writes. */
static bool repeat_demotion(struct routine *routine,
                            struct loading_state *state,
                            const struct loading_order *demotion)
{
    if (!load_settle(routine, state) ||
        (loading_is_closed(state) &&
         !(load_decide(routine, state, LOAD_ENDING) && load_settle(routine, state)))) {
        return false;
    }
    state->order = *demotion;
    return load_decide(routine, state, LOAD_CLOSING);
}

/* The metadata group is read last, so only a loss can show it behind another group. */
bool load_align_groups(struct routine *routine, uint32_t delay_ms, bool *out_is_closed)
{
    struct loading_order *latest = &(struct loading_order){0};
    struct loading_state state;
    if (!load_sum_reports(routine, NULL, add_state, latest) || !load_read_state(routine, &state)) {
        return false;
    }
    add_state(latest, &(struct loading_report){.state = state});
    if (latest->phase == LOAD_LOADING && state.order.number < latest->number) {
        if (!latest->is_demotion) {
            latest->phase = LOAD_ABORTED;
        } else if (!repeat_demotion(routine, &state, latest)) {
            return false;
        }
    }
    latest->lock_delay_ms = delay_ms; /* The end of a load replaces a group's delay. */
    bool is_over = latest->number > 0 && latest->phase != LOAD_LOADING;
    bool is_good = load_send_to_each(routine, COMMAND_ID_LOADLOOK, NULL, skip_loads, latest) &&
                   load_settle(routine, &state);
    if (is_good && is_over && loading_is_closed(&state) && state.order.number <= latest->number) {
        bool ends = (state.order.number == latest->number || latest->is_demotion) &&
                    latest->phase == LOAD_ENDED;
        state.order.lock_delay_ms = delay_ms;
        is_good = load_decide(routine, &state, ends ? LOAD_ENDING : LOAD_ABORTING) &&
                  load_settle(routine, &state);
    }
    is_good = is_good && (!is_over || load_tell_groups(routine, *latest, latest->phase));
    if (is_good && state.order.number < latest->number) {
        state.order = *latest;
        is_good = load_decide(routine, &state, LOAD_ABORTED);
    }
    *out_is_closed = loading_shuts_out(&state);
    return is_good;
}

/* ---- the commands ---------------------------------------------------------------------------- */

static bool is_named(const struct routine *routine, const struct loading_state *state)
{
    return routine->arg_count == 3 || bytes_equal(routine->args[3], loading_id(&state->order));
}

/* Returns true if the command ends with HOLD, behind its id or number. */
static bool is_held(const struct routine *routine)
{
    return routine->arg_count > 4 && bytes_equal_nocase(routine_last_arg(routine), "hold");
}

static bool names_tree(const struct routine *routine)
{
    return routine->arg_count > 4 && bytes_equal_nocase(routine->args[4], "znodes");
}

bool load_read_number(struct routine *routine, size_t arg, uint64_t most, uint64_t *out_number)
{
    int64_t number = 0;
    bool is_good = arg >= routine->arg_count || bytes_to_i64(routine->args[arg], &number);
    *out_number = (uint64_t)number;
    return (is_good && *out_number <= most) ||
           routine_fail(routine, "ERR value is not an integer or out of range");
}

/* Adds what a group holds to the report in the context. */
static void add_contents(void *context, const struct loading_report *report)
{
    loading_report_add(context, report);
}

/*
 * A cluster that serves is thus refused without closing any group. If another load has begun
 * meanwhile, what the groups hold may be its own, and the metadata group will tell.
 */
static bool looks_empty(struct routine *routine,
                        const struct loading_state *state,
                        const struct loading_order *order)
{
    struct loading_report sum = {0};
    struct loading_state now;
    if (!libraries_read(routine) || !load_sum_reports(routine, order, add_contents, &sum)) {
        return false;
    }
    bool has_functions = scripts_of(routine)->libraries.names.count > 0;
    bool has_ended = state->order.phase == LOAD_ENDED && is_named(routine, state);
    if (!has_functions && loading_report_count(&sum) == 0) {
        return true;
    }
    if (!load_read_state(routine, &now)) {
        return false;
    }
    if (now.order.number != state->order.number) {
        return true;
    }
    struct buf found = buf_empty(KIB);
    loading_report_describe(&sum, order, has_functions, &found);
    resp_write_errorf(&routine->out,
                      "%s: it has %.*s",
                      has_ended ? "LOADED the cluster is not empty"
                                : "NOTEMPTY the cluster is not empty",
                      (int)found.size,
                      (const char *)found.data);
    buf_deinit(&found);
    return false;
}

/* FLUSH number [ZNODES] [HOLD] names the latest load, so it cannot empty a later one (LOAD-13). */
static void flush(struct routine *routine)
{
    struct loading_state state;
    uint64_t latest = 0;
    if (!routine_has_level(routine, LEVEL_HOSTS, LOAD_NEEDS_UPGRADE) ||
        !load_read_number(routine, 3, UINT32_MAX, &latest) || !load_read_settled(routine, &state)) {
        return;
    }
    if (state.order.number == latest && !loading_is_closed(&state)) {
        state.order = (struct loading_order){
            .floor = names_tree(routine) ? 1 : 0,
            .number = state.order.number + 1,
            .is_awaited = hands_wait_on(&state),
            .is_held = is_held(routine),
            .id_size = sizeof LOAD_ID_FLUSH - 1,
            .id = LOAD_ID_FLUSH,
        };
        if (!load_decide(routine, &state, LOAD_CLOSING) || !load_settle(routine, &state)) {
            return;
        }
    }
    if (state.order.number == latest + 1 && loading_is_flush(&state.order)) {
        resp_write_simple(&routine->out, "OK");
    } else {
        resp_write_error(&routine->out, "NOTEMPTY another restore or import has begun meanwhile");
    }
}

/* BEGIN id [floor time [DELTAS]] */
static void begin(struct routine *routine)
{
    struct loading_order order = {.phase = LOAD_LOADING, .takes_deltas = routine->arg_count > 6};
    struct loading_state state;
    if ((order.takes_deltas && !routine_has_level(routine, LEVEL_HISTORY, LOAD_NEEDS_UPGRADE)) ||
        !load_read_number(routine, 4, LOAD_FLOOR_MAX, &order.floor) ||
        !load_read_number(routine, 5, LOAD_TIME_MS_MAX, &order.time_ms) ||
        !load_read_settled(routine, &state)) {
        return;
    }
    order.id_size = (uint8_t)bytes_copy(order.id, routine->args[3]).size;
    if (!loading_is_closed(&state)) {
        order.number = state.order.number + 1;
        order.is_awaited = hands_wait_on(&state);
        if (!looks_empty(routine, &state, &order)) {
            return;
        }
        state.order = order;
        if (!load_decide(routine, &state, LOAD_CLOSING) || !load_settle(routine, &state)) {
            return;
        }
    }
    if (!loading_is_closed(&state)) {
        resp_write_error(&routine->out,
                         "NOTEMPTY the cluster is not empty: a client has just written");
    } else if (!is_named(routine, &state) && loading_is_standby(&state)) {
        resp_write_error(&routine->out, "NOTEMPTY " IS_STANDBY);
    } else if (!is_named(routine, &state) || (order.takes_deltas && !state.order.takes_deltas)) {
        resp_write_errorf(&routine->out,
                          "NOTEMPTY the cluster is loading '%.*s'; finish that, or give it up with "
                          "`dougong restore --abort`",
                          (int)state.order.id_size,
                          (const char *)state.order.id);
    } else {
        routine->pass = loading_pass(&state);
        resp_write_simple(&routine->out, "OK");
    }
}

/* A tool checks beforehand, but a followed source grows, and the limit may change (LOAD-11). */
static bool fits_limit(struct routine *routine)
{
    struct loading_facts facts;
    if (*routine->all->level < LEVEL_RESTORED_SETTINGS) {
        return true;
    }
    if (!load_read_facts(routine, &facts)) {
        return false;
    }
    uint64_t limit = facts.settings.max_bytes;
    struct loading_facts sum = {0};
    uint32_t groups = group_count(routine);
    if (limit > 0 && !load_sum_facts(routine, &sum)) {
        return false;
    }
    uint64_t bytes = sum.bytes;
    if (groups != group_count(routine)) {
        return routine_fail(routine, "TRYAGAIN a group has just split");
    }
    if (bytes > limit) {
        resp_write_errorf(&routine->out,
                          "OOM the load has %" PRIu64 " bytes, and maxmemory is %" PRIu64
                          "; raise that with CONFIG SET before the cluster opens",
                          bytes,
                          limit);
    }
    return bytes <= limit;
}

/* END id [lock delay], and ABORT [id [HOLD]] */
static void conclude(struct routine *routine,
                     enum loading_phase decision,
                     enum loading_phase outcome)
{
    struct loading_state state;
    uint64_t delay_ms = 0;
    if ((decision == LOAD_ENDING && !load_read_number(routine, 4, UINT32_MAX, &delay_ms)) ||
        !load_read_settled(routine, &state)) {
        return;
    }
    state.order.lock_delay_ms = (uint32_t)delay_ms;
    state.order.is_held = is_held(routine);
    /* A source that evicts is often just above its limit, and its standby must open all the same.
     */
    bool must_fit = decision == LOAD_ENDING && !loading_is_standby(&state);
    if (loading_is_closed(&state) && is_named(routine, &state) &&
        !((!must_fit || fits_limit(routine)) && load_decide(routine, &state, decision) &&
          load_settle(routine, &state))) {
        return;
    }
    if (state.order.phase == outcome && is_named(routine, &state)) {
        routine->pass = 0;
        resp_write_simple(&routine->out, "OK");
    } else if (loading_takes_deltas(&state) && is_named(routine, &state)) {
        resp_write_error(&routine->out, "TRYAGAIN a delta has just been decided");
    } else {
        resp_write_error(&routine->out, "ERR no such load is under way");
    }
}

static bool take_longest(struct routine *routine, struct group_answer answer, void *context)
{
    int64_t *left_ms = context;
    (void)routine;
    *left_ms = MAX(*left_ms, answer.value.integer);
    return true;
}

/* A recovery leaves a delay without a load, but only the order of a load can carry a time. */
static bool find_recovery_delay(struct routine *routine,
                                struct loading_order *inout_order,
                                bool *out_is_found)
{
    struct map *const *map = backups_of(routine)->map;
    int64_t left_ms = 0;
    if (inout_order->number == 0) {
        *inout_order =
            (struct loading_order){.number = 1, .phase = LOAD_ENDED, .id_size = 1, .id = "-"};
    }
    inout_order->lock_delay_ms = UINT32_MAX;
    bool is_good =
        (*map)->recovered == 0 ||
        load_send_to_each(routine, COMMAND_ID_LOADDELAY, inout_order, take_longest, &left_ms);
    *out_is_found = left_ms > 0;
    return is_good;
}

/* DELAY ms answers with the longest lock delay that a group has afterwards. */
static void shorten_delay(struct routine *routine)
{
    struct loading_state state;
    uint64_t delay_ms = 0;
    int64_t left_ms = 0;
    if (*routine->all->level < LEVEL_RESTORED_SETTINGS) {
        resp_write_errorf(
            &routine->out,
            "ERR a lock delay can be shortened once all nodes are upgraded to level %u",
            (unsigned)LEVEL_RESTORED_SETTINGS);
        return;
    }
    if (!load_read_number(routine, 3, UINT32_MAX, &delay_ms) ||
        !load_read_settled(routine, &state)) {
        return;
    }
    bool has_delay =
        state.order.number > 0 && (state.order.phase != LOAD_ABORTED || state.locks_from_ms != 0);
    if (!has_delay && !find_recovery_delay(routine, &state.order, &has_delay)) {
        return;
    }
    /* A script whose FILE is an empty variable must not take this for a restore. */
    if (loading_is_closed(&state) || !has_delay) {
        resp_write_error(&routine->out, "ERR no restore has ended, so there is no lock delay");
        return;
    }
    state.order.lock_delay_ms = (uint32_t)delay_ms;
    /* The metadata group comes last, so that a repetition passes the check above. */
    if (!load_send_to_each(routine, COMMAND_ID_LOADDELAY, &state.order, take_longest, &left_ms) ||
        !load_send_order(routine, 0, COMMAND_ID_LOADDELAY, &state.order)) {
        (void)routine_fail(routine, "UNKNOWNRESULT a group has not confirmed it; repeat this");
        return;
    }
    resp_write_integer(&routine->out, MAX(left_ms, routine->call.value.integer));
}

struct reports {
    struct buf encoded;
    uint32_t slots;
};

static void add_report(void *context, const struct loading_report *report)
{
    struct reports *all = context;
    loading_report_append(&all->encoded, report);
    all->slots += (uint32_t)(report->range.end - report->range.first);
}

void load_report_all(struct routine *routine)
{
    struct reports all = {.encoded = buf_empty(BUF_UNBOUNDED)};
    struct loading_report first;
    if (!load_ask(routine, 0, COMMAND_ID_LOADLOOK, NULL, &first)) {
        return;
    }
    add_report(&all, &first);
    bool is_done = load_sum_reports(routine, NULL, add_report, &all);
    if (is_done && all.slots != SLOT_COUNT) {
        resp_write_error(&routine->out, "TRYAGAIN a group has just split");
    } else if (is_done) {
        resp_write_bulk(&routine->out, buf_bytes(&all.encoded));
    }
    buf_deinit(&all.encoded);
}

bool load_is_form(const struct routine *routine, const char *word, size_t least, size_t most)
{
    return bytes_equal_nocase(routine->args[2], word) && routine->arg_count >= least &&
           routine->arg_count <= most;
}

void load_serve(struct routine *routine)
{
    if (routine->arg_count > 3 && !loading_id_is_valid(routine->args[3])) {
        resp_write_errorf(&routine->out,
                          "ERR the id of a load has 1 to %u printable characters",
                          LOAD_ID_BYTES_MAX);
    } else if (routine->arg_count > 3 && (bytes_equal_text(routine->args[3], LOAD_ID_AWAITED) ||
                                          bytes_equal_text(routine->args[3], LOAD_ID_FLUSH))) {
        resp_write_error(&routine->out, "ERR this id is reserved");
    } else if (is_held(routine) && *routine->all->level < LEVEL_CHECKED_LOADS) {
        resp_write_error(&routine->out, "TRYAGAIN HOLD works once all nodes are upgraded");
    } else if (load_is_form(routine, "open", 3, 3)) {
        stop_awaiting(routine);
    } else if (load_is_form(routine, "begin", 4, 7) &&
               (routine->arg_count < 7 || bytes_equal_nocase(routine->args[6], "deltas"))) {
        begin(routine);
    } else if (load_is_form(routine, "end", 4, 5)) {
        conclude(routine, LOAD_ENDING, LOAD_ENDED);
    } else if (load_is_form(routine, "abort", 3, 4u + is_held(routine))) {
        conclude(routine, LOAD_ABORTING, LOAD_ABORTED);
    } else if (load_is_form(routine, "flush", 4, 4u + names_tree(routine) + is_held(routine))) {
        flush(routine);
    } else if (load_is_form(routine, "demote", 5, 6) &&
               (routine->arg_count == 5 || bytes_equal_nocase(routine->args[5], "undo"))) {
        load_demote(routine);
    } else if (load_is_form(routine, "delay", 4, 4)) {
        shorten_delay(routine);
    } else if (load_is_form(routine, "limits", 3, 3) &&
               *routine->all->level >= LEVEL_RESTORED_SETTINGS) {
        load_report_limits(routine);
    } else if (load_is_form(routine, "state", 3, 3)) {
        load_report_all(routine);
    } else {
        resp_write_error(&routine->out, ERROR_SYNTAX);
    }
}

bool load_check_users(struct routine *routine, struct bytes stored)
{
    struct users users = {0};
    bool is_good = restored_decode(&users, stored);
    users_clear(&users);
    return is_good || routine_fail(routine, "ERR the users of the backup make no sense");
}

/* Users that took effect now could lock the loader out before it has ended its load. */
bool load_stage_users(struct routine *routine, struct bytes stored)
{
    struct bytes args[2] = {bytes_of_text(STAGED_FIELD), stored};
    return routine_ask_metadata(routine, COMMAND_ID_HSET, STAGED_KEY, args);
}
