/*
 * This file changes the cluster's settings, for CONFIG SET and for the node's options. The
 * metadata group decides on the next version, and nodes and groups take any that is newer than
 * their own (EVICT-4).
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/config/database_list.h"
#include "base/level.h"
#include "command/admin/cluster.h"
#include "command/admin/config.h"
#include "gateway/settings/settings.h"
#include "model/format/loading.h"
#include "security/audit/log.h"

/* This hash of the metadata group maps each node's number to the options of its last start. */
#define OPTIONS_KEY "maxmemory"
/* This byte before a record says that its limit is no earlier build's reading of a file. */
#define EXACT_MARK 0x80u
#define EXACT_MARK_LEVEL LEVEL_HOSTS
#define NUMBER_BYTES 12u
#define RETRY_PAUSE_MS 200u

/* ---- the node's copy ------------------------------------------------------------------------- */

static bool take(struct gateway_settings *g, const struct evict_settings *settings)
{
    if (settings->version <= g->stored->version) {
        return false;
    }
    if (evict_settings_have_history(settings) || evict_settings_have_history(g->stored)) {
        env_log(g->routines->env,
                ENV_LEVEL_INFO,
                "history time_ms=%" PRIu64 " bytes=%" PRIu64 " value_bytes=%" PRIu64,
                settings->history.time_ms,
                evict_settings_get(settings, EVICT_FIELD_HISTORY_BYTES),
                settings->history.value_bytes);
    }
    *g->stored = *settings;
    audit_note(g->routines->env,
               AUDIT_EVENT_SETTING,
               "maxmemory",
               "%" PRIu64 " %s, history %" PRIu64 " ms",
               settings->max_bytes,
               evict_policy_name(settings->policy),
               settings->history.time_ms);
    struct buf databases = buf_empty(KIB);
    database_list_append(&databases, settings->databases);
    env_log(g->routines->env,
            ENV_LEVEL_INFO,
            "maxmemory bytes=%" PRIu64 " policy=%s databases=%.*s",
            settings->max_bytes,
            evict_policy_name(settings->policy),
            (int)databases.size,
            (const char *)databases.data);
    buf_deinit(&databases);
    return true;
}

static bool answer_settings(void *state, const struct peer_question *q)
{
    struct evict_settings settings;
    return evict_settings_read(q->about, &settings) && take(state, &settings);
}

/* The bytes are valid until the scratch is used again. */
static struct bytes encode(struct buf *scratch, const struct evict_settings *settings)
{
    buf_clear(scratch, SIZE_MAX);
    evict_settings_append(scratch, settings);
    return buf_bytes(scratch);
}

static void tell_node(void *state, uint32_t node)
{
    const struct gateway_settings *g = state;
    struct buf scratch = buf_empty(KIB);
    if (g->stored->version > 0) {
        (void)question_send(g->routines, node, QUESTION_SETTINGS, 0, encode(&scratch, g->stored));
    }
    buf_deinit(&scratch);
}

void settings_adopt(struct gateway_settings *g, const struct evict_settings *settings)
{
    bool is_news = take(g, settings);
    for (uint32_t node = 1; is_news && node <= g->routines->channel.last; node++) {
        tell_node(g, node);
    }
}

/* ---- one change ------------------------------------------------------------------------------ */

/* Offers settings to a group, and replaces them with those that it has afterwards. */
static bool offer(struct routine *routine, uint32_t group, struct evict_settings *inout_settings)
{
    struct call_request request = {
        .group = group,
        .id = COMMAND_ID_SETLIMIT,
        .args = {encode(&routine->answer, inout_settings)},
    };
    if (!routine_ask_past_splits(routine, &request)) {
        return false;
    }
    if (!evict_settings_read(routine->call.value.text, inout_settings)) {
        return routine_fail(routine, "UNKNOWNRESULT the answer of a group makes no sense");
    }
    settings_adopt(settings_of(routine), inout_settings);
    return true;
}

/* A version that another node was faster with will do too, if it has what is wanted. */
static bool store(struct routine *routine, const struct evict_change *change)
{
    struct evict_settings settings;
    do {
        settings = evict_settings_changed(settings_of(routine)->stored, change);
        if (!routine_has_time(routine) || !offer(routine, CLUSTER_GROUP_METADATA, &settings)) {
            return false;
        }
    } while (!evict_settings_have(&settings, change));
    return true;
}

/*
 * The leaders propose it all at once when they hear of it, so few groups have to be asked. A split
 * that comes to light adds its child to the table, and a later child inherits.
 */
static bool spread(struct routine *routine)
{
    struct gateway_settings *g = settings_of(routine);
    struct evict_settings settings = *g->stored;
    struct buf scratch = buf_empty(KIB);
    bool goes_on = routine_ask_nodes(routine, QUESTION_SETTINGS, encode(&scratch, &settings));
    buf_deinit(&scratch);
    for (uint32_t n = 1; goes_on && n <= router_slots(g->routines->router)->group_count; n++) {
        goes_on = g->has_limit(g->owner, n, settings.version) || offer(routine, n, &settings);
    }
    return goes_on;
}

/* ---- the node's options ---------------------------------------------------------------------- */

/* The bytes are valid until the routine's answer is used again. */
static struct bytes own_record(struct routine *routine)
{
    const struct limit_options *o = &settings_of(routine)->limit;
    buf_clear(&routine->answer, SIZE_MAX);
    if (o->is_exact) {
        buf_append_u8(&routine->answer, EXACT_MARK);
    }
    evict_change_append(&routine->answer, &o->given);
    return buf_bytes(&routine->answer);
}

/* To the cluster this looks like a restart with further options (HISTORY-7). */
static void name_deferred(struct limit_options *o)
{
    if (o->deferred != 0) {
        o->given.named |= o->deferred;
        o->deferred = 0;
        o->are_applied = o->are_noted = false;
    }
}

/*
 * Builds before 0.3.0 read `2g` in a file as 2 GiB. The new reading of the same line must not count
 * as an edit, which would evict keys or undo CONFIG SET. So the node keeps the old one (EVICT-5).
 */
static bool take_record(struct gateway_settings *g, struct bytes record, struct evict_change *out)
{
    struct limit_options *o = &g->limit;
    bool is_exact = record.size > 0 && record.data[0] == EXACT_MARK;
    bool is_there = evict_change_read(is_exact ? bytes_from(record, 1) : record, out);
    if (is_there && (out->named & EVICT_FIELDS_OF_HISTORY) != 0) {
        name_deferred(o); /* The cluster has the level, though this node has not heard so yet. */
    }
    if (is_there && !is_exact && o->binary_bytes > 0 &&
        o->binary_bytes == out->values[EVICT_FIELD_MAX_BYTES]) {
        o->given.values[EVICT_FIELD_MAX_BYTES] = o->binary_bytes;
        env_log(g->routines->env,
                ENV_LEVEL_WARNING,
                "this node's maxmemory still counts as %" PRIu64
                " bytes, as before the upgrade; write it with kb, mb or gb",
                o->binary_bytes);
    } else {
        o->is_exact = is_exact || *g->routines->level >= EXACT_MARK_LEVEL;
    }
    return is_there;
}

static bool ask_about_options(struct routine *routine, enum command_id id)
{
    char node[NUMBER_BYTES];
    (void)snprintf(node, sizeof node, "%" PRIu32, routine->all->node);
    struct call_request request = {
        .group = CLUSTER_GROUP_METADATA,
        .id = id,
        .args = {bytes_of_text(OPTIONS_KEY), bytes_of_text(node), own_record(routine)},
        .pass = LOAD_PASS_OF_NODE,
    };
    return routine_ask_group(routine, &request);
}

/*
 * A node that has never noted its options may only give the cluster its first settings. Inherited
 * ones give it the defaults, so that from then on every node notes its options at each start.
 */
static bool apply_options(struct routine *routine)
{
    struct limit_options *o = &settings_of(routine)->limit;
    struct evict_settings settings = {0};
    struct evict_change before;
    if (!ask_about_options(routine, COMMAND_ID_HGET)) {
        return false;
    }
    bool has_record = take_record(settings_of(routine), routine->call.value.text, &before);
    o->are_noted = bytes_equal(routine->call.value.text, own_record(routine));
    if (!has_record) {
        settings = evict_settings_changed(&settings,
                                          o->are_inherited ? &(struct evict_change){0} : &o->given);
        return o->given.named == 0 || offer(routine, CLUSTER_GROUP_METADATA, &settings);
    }
    if (!offer(routine, CLUSTER_GROUP_METADATA, &settings)) { /* Version 0 only looks. */
        return false;
    }
    struct evict_change change = evict_change_between(&before, &o->given, &settings);
    return evict_settings_have(&settings, &change) || store(routine, &change);
}

static bool bring_options(struct routine *routine)
{
    struct gateway_settings *g = settings_of(routine);
    struct limit_options *o = &g->limit;
    while (!routine_reserve(routine, bytes_of_text(OPTIONS_KEY))) {
        if (!routine_has_time(routine)) {
            return false;
        }
    }
    if (*g->routines->level >= LEVEL_HISTORY) {
        name_deferred(o);
    }
    if (!o->are_applied && apply_options(routine)) {
        o->are_applied = true;
        struct evict_change limit = o->given;
        limit.named &= (uint8_t)~EVICT_FIELDS_OF_HISTORY;
        if (!evict_settings_have(g->stored, &o->given)) {
            env_log(g->routines->env,
                    ENV_LEVEL_WARNING,
                    "this node's options for %s are not in force: the cluster has other "
                    "settings; change those with CONFIG SET",
                    evict_settings_have(g->stored, &limit) ? "the history" : "maxmemory");
        }
    }
    if (o->are_applied && !o->are_noted) {
        o->are_noted = ask_about_options(routine, COMMAND_ID_HSET);
    }
    routine_release(routine, bytes_of_text(OPTIONS_KEY));
    return o->are_applied && o->are_noted;
}

static void run_bringer(struct routine *routine)
{
    while (!bring_options(routine) && !routine->all->is_stopped &&
           routine_sleep(routine, RETRY_PAUSE_MS)) {
        buf_clear(&routine->out, 0);
        routine_renew(routine);
    }
}

void settings_set_options(struct gateway_settings *g,
                          const struct evict_change *options,
                          uint64_t binary_bytes,
                          bool are_inherited)
{
    g->limit = (struct limit_options){.given = *options, .are_inherited = are_inherited};
    g->limit.deferred = options->named & EVICT_FIELDS_OF_HISTORY;
    g->limit.given.named ^= g->limit.deferred;
    if (binary_bytes != options->values[EVICT_FIELD_MAX_BYTES]) {
        g->limit.binary_bytes = binary_bytes;
    }
}

void settings_bring_options(struct gateway_settings *g)
{
    struct limit_options *o = &g->limit;
    bool is_first = !o->has_routine && (o->given.named != 0 || g->stored->version > 0) &&
                    *g->routines->level >= LEVEL_EVICTION;
    bool is_late = o->deferred != 0 && !o->has_late_routine && *g->routines->level >= LEVEL_HISTORY;
    if ((is_first || is_late) && !g->routines->is_stopped) {
        o->has_routine = true;
        o->has_late_routine = is_late;
        (void)routine_start(g->routines, run_bringer, 0);
    }
}

/* ---- CONFIG SET ------------------------------------------------------------------------------ */

/* The options come first, or they would undo this. Full disks need a new policy most of all. */
static void run_config_set(struct routine *routine)
{
    struct evict_change change =
        config_limit_change(routine->command, routine->args, routine->arg_count);
    if (!bring_options(routine) &&
        !(settings_of(routine)->limit.are_applied && routine->call.outcome == REPLY_NO_SPACE)) {
        return;
    }
    buf_clear(&routine->out, 0);
    if (!store(routine, &change)) {
        return;
    }
    if (spread(routine)) {
        resp_write_simple(&routine->out, "OK");
    } else {
        (void)routine_fail(routine,
                           "UNKNOWNRESULT the setting is stored, but a group has not confirmed it; "
                           "that group follows when it can");
    }
}

const struct service settings_service = {
    .preparations[PREPARE_SET_LIMIT] = {.run = run_config_set},
    .questions[QUESTION_SETTINGS] = {.answer = answer_settings},
    .connected = tell_node,
};
