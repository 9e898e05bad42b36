/*
 * This file carries out DOUGONG STANDBY. As with the phases of a load, a command only has the
 * metadata group decide, and any node can finish a delta from there (STANDBY-2).
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "gateway/backups/internal.h"
#include "planning/placement/map.h"

/* The names of these fields of STAGED_KEY end with the number of their attempt. */
#define FIELD_USERS "users"
#define FIELD_LIBRARIES "libraries"
#define FIELD_INDEXES "indexes"
#define FIELD_SCRIPTS "scripts"
#define FIELD_BYTES 48u
/* A node without replicas asks this often. Clients wait for the end of a load, so that is urgent.
 */
#define ASK_OPEN_MS 1000u
#define ASK_CLOSED_MS 100u

/* These are the arguments of BEGIN. */
enum {
    ARG_ID = 3,
    ARG_FROM,
    ARG_TO,
    ARG_TIME,
    ARG_FLOOR,
    ARG_FLUSHED,
    ARG_SERVE
};

static bool decide(struct routine *routine, struct loading_state *state, enum delta_stage stage)
{
    state->order.delta.stage = stage;
    return load_decide(routine, state, LOAD_LOADING);
}

/* ---- telling the groups ---------------------------------------------------------------------- */

struct telling {
    struct loading_order order;
    bool has_gap;
};

static bool has_followed(const struct loading_order *now, const struct loading_order *order)
{
    if (now->number != order->number || now->phase != LOAD_LOADING) {
        return true;
    }
    if (now->delta.attempt != order->delta.attempt) {
        return now->delta.attempt > order->delta.attempt;
    }
    return now->delta.stage == DELTA_IDLE ||
           (order->delta.stage != DELTA_APPLYING && now->delta.stage >= order->delta.stage);
}

/* A group that applies goes on by itself, so looking is enough. */
static bool insist(struct routine *routine, struct group_answer answer, void *context)
{
    struct telling *t = context;
    struct loading_report report;
    bool is_good = load_decode_report(routine, answer.value.text, &report);
    while (is_good && !has_followed(&report.state.order, &t->order)) {
        bool applies = report.state.order.delta.stage == DELTA_APPLYING;
        enum command_id id = applies ? COMMAND_ID_LOADLOOK : COMMAND_ID_LOADSTEP;
        is_good = load_pause(routine) && load_ask(routine, answer.group, id, &t->order, &report);
    }
    t->has_gap |= is_good && report.state.has_gap;
    return is_good;
}

static bool tell_groups(struct routine *routine, struct telling *t, enum delta_stage stage)
{
    t->order.delta.stage = stage;
    routine_renew(routine);
    return load_send_to_each(routine, COMMAND_ID_LOADSTEP, &t->order, insist, t);
}

/* ---- users and libraries --------------------------------------------------------------------- */

/* Each attempt has fields of its own, so a tool that is overtaken cannot change another's delta. */
static bool ask_field(struct routine *routine,
                      enum command_id id,
                      const char *kind,
                      uint64_t attempt,
                      struct bytes value)
{
    char field[FIELD_BYTES];
    (void)snprintf(field, sizeof field, "%s:%" PRIu64, kind, attempt);
    return routine_ask_metadata(routine,
                                id,
                                STAGED_KEY,
                                (struct bytes[2]){bytes_of_text(field), value});
}

static bool check_digests(struct routine *routine, struct bytes digests)
{
    return digests.size % SANDBOX_DIGEST_BYTES == 0 ||
           routine_fail(routine, "ERR these are no digests of scripts");
}

/* Scripts come before their delta, and go with it, so no moment lacks one (REPLAY-9). */
static bool remove_scripts(struct routine *routine, struct bytes digests)
{
    for (size_t at = 0; at + SANDBOX_DIGEST_BYTES <= digests.size; at += SANDBOX_DIGEST_BYTES) {
        struct bytes args[2] = {bytes_of(digests.data + at, SANDBOX_DIGEST_BYTES)};
        if (!routine_ask_metadata(routine, COMMAND_ID_HDEL, SCRIPTS_KEY, args)) {
            return false;
        }
        routine_renew(routine);
    }
    return routine_ask_nodes(routine, QUESTION_FORGET_SCRIPTS, (struct bytes){0});
}

/* Hands over what STORE has brought for the attempt, if anything. */
static bool take_field(struct routine *routine,
                       const char *kind,
                       uint64_t attempt,
                       bool (*take)(struct routine *routine, struct bytes stored))
{
    if (!ask_field(routine, COMMAND_ID_HGET, kind, attempt, (struct bytes){0})) {
        return false;
    }
    if (resp_value_is_null(&routine->call.value)) {
        return true;
    }
    struct blob *stored = blob_copy(routine->call.value.text);
    routine_renew(routine);
    bool is_done = take(routine, blob_bytes(stored)) &&
                   ask_field(routine, COMMAND_ID_HDEL, kind, attempt, (struct bytes){0});
    blob_unref(stored);
    return is_done;
}

/* Users come before the data that they protect, and only once clients may read it (LOAD-8). */
static bool install_catalog(struct routine *routine, const struct loading_delta *delta)
{
    const struct bytes none[2] = {{0}};
    if (!routine_ask_metadata(routine, COMMAND_ID_HLEN, STAGED_KEY, none)) {
        return false;
    }
    return routine->call.value.integer == 0 ||
           (take_field(routine, FIELD_LIBRARIES, delta->attempt, libraries_replace) &&
            take_field(routine, FIELD_INDEXES, delta->attempt, search_catalog_replace) &&
            take_field(routine, FIELD_SCRIPTS, delta->attempt, remove_scripts) &&
            take_field(routine, FIELD_USERS, delta->attempt, load_stage_users) &&
            (!delta->serves || (load_install_users(routine) &&
                                routine_ask_metadata(routine, COMMAND_ID_DEL, STAGED_KEY, none))));
}

/* ---- without a tool -------------------------------------------------------------------------- */

/* A look waits for open votes. Their transactions may still have to read in other groups. */
static bool drain(struct routine *routine, struct telling *t)
{
    return tell_groups(routine, t, DELTA_DRAINING) &&
           load_send_to_each(routine, COMMAND_ID_LOADLOOK, NULL, insist, t);
}

/* No group changes a row before all hold their reads (STANDBY-3). */
bool standby_finish_delta(struct routine *routine, struct loading_state *state)
{
    struct telling t = {.order = state->order};
    return install_catalog(routine, &t.order.delta) && drain(routine, &t) &&
           tell_groups(routine, &t, DELTA_HOLDING) && tell_groups(routine, &t, DELTA_APPLYING) &&
           decide(routine, state, DELTA_IDLE);
}

static bool is_split_planned(const struct routine *routine)
{
    return map_planned(*backups_of(routine)->map) != NULL;
}

/* Staged changes cannot be divided, and their tool may be dead (STANDBY-6). */
void standby_yield_to_split(struct routine *routine, struct loading_state *state)
{
    struct loading_delta *delta = &state->order.delta;
    if (!is_split_planned(routine) || state->order.phase != LOAD_LOADING || delta->attempt == 0) {
        return;
    }
    if (delta->stage == DELTA_STAGING) {
        delta->attempt++;
        if (!decide(routine, state, DELTA_IDLE)) {
            return;
        }
    }
    if (delta->stage == DELTA_IDLE && state->order.phase == LOAD_LOADING) {
        (void)tell_groups(routine, &(struct telling){.order = state->order}, DELTA_IDLE);
    }
}

/* ---- a node without replicas ----------------------------------------------------------------- */

static void run_asker(struct routine *routine)
{
    struct gateway_backups *g = backups_of(routine);
    struct loading_state *known = g->asked_load;
    struct loading_state state;
    if (load_read_state(routine, &state)) {
        *known = state;
    }
    routine_linger(routine, loading_shuts_out(known) ? ASK_CLOSED_MS : ASK_OPEN_MS);
}

void load_keep_asking(struct gateway_backups *g)
{
    routine_start_once(g->routines, &g->asks_for_load, run_asker, 0);
}

/* ---- the commands ---------------------------------------------------------------------------- */

/* The pass shows that the connection has sent LOAD BEGIN, which is in the node's log. */
static bool read_own_load(struct routine *routine, struct loading_state *out_state)
{
    if (!load_read_settled(routine, out_state)) {
        return false;
    }
    if (routine->pass != loading_pass(out_state)) {
        return routine_fail(routine, LOAD_HAS_ENDED);
    }
    return (out_state->order.takes_deltas &&
            bytes_equal(routine->args[ARG_ID], loading_id(&out_state->order))) ||
           routine_fail(routine, "ERR no such load takes deltas");
}

static bool read_delta(struct routine *routine, struct loading_delta *delta)
{
    uint64_t flushed = 0;
    if (!load_read_number(routine, ARG_TIME, LOAD_TIME_MS_MAX, &delta->next.time_ms) ||
        !load_read_number(routine, ARG_FLOOR, LOAD_FLOOR_MAX, &delta->floor) ||
        !load_read_number(routine, ARG_FLUSHED, (1u << DATABASES_STORED) - 1, &flushed)) {
        return false;
    }
    bool is_older = *routine->all->level < LEVEL_SWITCHOVER;
    if (routine->args[ARG_TO].size >
        (is_older ? LOAD_MOMENT_BYTES_BEFORE_SWITCHOVER : LOAD_MOMENT_BYTES_MAX)) {
        return routine_fail(routine, "ERR the name of the moment is too long");
    }
    delta->next.size = (uint8_t)bytes_copy(delta->next.name, routine->args[ARG_TO]).size;
    delta->flushed = (uint32_t)flushed & LOAD_FLUSHES_ALL;
    delta->will_serve = delta->serves || routine->arg_count > ARG_SERVE;
    delta->attempt++;
    return bytes_equal(routine->args[ARG_FROM], loading_moment_name(&delta->moment)) ||
           routine_fail(routine, "ERR the standby is at another moment");
}

/* Two tools that begin the same delta at once may share an attempt, as they send the same bytes. */
static bool is_staging(const struct loading_order *now, const struct loading_order *wanted)
{
    const struct loading_delta *a = &now->delta;
    const struct loading_delta *b = &wanted->delta;
    return now->number == wanted->number && now->phase == LOAD_LOADING &&
           a->stage == DELTA_STAGING && a->attempt == b->attempt && a->decided == b->decided &&
           a->flushed == b->flushed && a->floor == b->floor && a->will_serve == b->will_serve &&
           bytes_equal(loading_moment_name(&a->next), loading_moment_name(&b->next));
}

/* BEGIN id from to time floor flushed [SERVE] */
static void begin(struct routine *routine)
{
    struct loading_state state;
    if (!read_own_load(routine, &state) || !read_delta(routine, &state.order.delta)) {
        return;
    }
    bool stays = bytes_equal(routine->args[ARG_FROM], routine->args[ARG_TO]);
    struct telling t = {.order = state.order};
    if (!stays && is_split_planned(routine)) {
        resp_write_error(&routine->out, "TRYAGAIN a group is about to split");
        return;
    }
    if (!decide(routine, &state, DELTA_STAGING) ||
        !(is_staging(&state.order, &t.order) || routine_fail(routine, LOAD_DELTA_DROPPED)) ||
        !tell_groups(routine, &t, DELTA_STAGING)) {
        return;
    }
    if (t.has_gap && !stays && t.order.delta.flushed != LOAD_FLUSHES_ALL) {
        resp_write_error(&routine->out,
                         "ERR the standby has lost a delta in a recovery, and needs a full backup");
    } else {
        resp_write_integer(&routine->out, (int64_t)t.order.delta.attempt);
    }
}

struct staged {
    const struct loading_order *order;
    uint64_t bytes;
    bool is_inside_object;
    bool lacks_group;
};

static void add_staged(void *context, const struct loading_report *report)
{
    struct staged *sum = context;
    sum->bytes += report->state.progress.bytes;
    sum->is_inside_object |= loading_is_inside_object(&report->state);
    sum->lacks_group |= !is_staging(&report->state.order, sum->order);
}

static bool is_all_staged(struct routine *routine,
                          const struct loading_order *order,
                          uint64_t bytes)
{
    struct staged sum = {.order = order};
    return load_sum_reports(routine, NULL, add_staged, &sum) &&
           (!sum.lacks_group ||
            routine_fail(routine, "TRYAGAIN a group is not staging this delta")) &&
           ((sum.bytes == bytes && !sum.is_inside_object) ||
            routine_fail(routine, "ERR the groups do not have all records of this delta"));
}

/* COMMIT id attempt bytes */
static void commit(struct routine *routine)
{
    struct loading_state state;
    struct loading_delta *delta = &state.order.delta;
    uint64_t attempt = 0;
    uint64_t bytes = 0;
    if (!load_read_number(routine, 4, INT64_MAX, &attempt) ||
        !load_read_number(routine, 5, INT64_MAX, &bytes) || !read_own_load(routine, &state)) {
        return;
    }
    if (delta->attempt == attempt && delta->stage == DELTA_STAGING) {
        if (!is_all_staged(routine, &state.order, bytes)) {
            return;
        }
        delta->decided = attempt;
        delta->moment = delta->next;
        delta->serves = delta->will_serve;
        state.order.floor = MAX(state.order.floor, delta->floor);
        if (!decide(routine, &state, DELTA_HOLDING) || !load_settle(routine, &state)) {
            return;
        }
    }
    if (delta->decided == attempt && attempt > 0) {
        resp_write_simple(&routine->out, "OK");
    } else if (delta->decided > attempt) {
        resp_write_error(&routine->out, "UNKNOWNRESULT a later delta has been applied meanwhile");
    } else {
        resp_write_error(&routine->out, LOAD_DELTA_DROPPED);
    }
}

/* STORE attempt kind bytes checks them now, because nothing may fail after COMMIT. */
static void store(struct routine *routine)
{
    static const struct {
        const char *field;
        bool (*check)(struct routine *routine, struct bytes stored);
    } kinds[] = {
        {FIELD_USERS, load_check_users},
        {FIELD_LIBRARIES, libraries_check},
        {FIELD_INDEXES, search_catalog_check},
        {FIELD_SCRIPTS, check_digests},
    };
    struct bytes stored = routine_last_arg(routine);
    uint64_t attempt = 0;
    size_t i = 0;
    while (i < COUNT_OF(kinds) && !bytes_equal_nocase(routine->args[4], kinds[i].field)) {
        i++;
    }
    if (i == COUNT_OF(kinds)) {
        resp_write_error(&routine->out, ERROR_SYNTAX);
    } else if (load_read_number(routine, 3, INT64_MAX, &attempt) &&
               kinds[i].check(routine, stored) &&
               ask_field(routine, COMMAND_ID_HSET, kinds[i].field, attempt, stored)) {
        resp_write_simple(&routine->out, "OK");
    }
}

void standby_serve(struct routine *routine)
{
    if (load_is_form(routine, "state", 3, 3)) {
        load_report_all(routine);
    } else if (load_is_form(routine, "cluster", 3, 3)) {
        resp_write_bulk(&routine->out, backups_of(routine)->cluster_id);
    } else if (routine->pass == 0) {
        resp_write_error(&routine->out, "ERR deltas need DOUGONG LOAD BEGIN");
    } else if (load_is_form(routine, "begin", ARG_SERVE, ARG_SERVE + 1) &&
               (routine->arg_count == ARG_SERVE ||
                bytes_equal_nocase(routine->args[ARG_SERVE], "serve"))) {
        begin(routine);
    } else if (load_is_form(routine, "base", 3, 4)) {
        standby_serve_base(routine);
    } else if (load_is_form(routine, "commit", 6, 6)) {
        commit(routine);
    } else if (load_is_form(routine, "store", 6, 6)) {
        store(routine);
    } else {
        resp_write_error(&routine->out, ERROR_SYNTAX);
    }
}
