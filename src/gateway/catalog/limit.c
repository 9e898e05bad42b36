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
#include "gateway/catalog/internal.h"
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

static bool take(struct catalog *c, const struct evict_settings *settings)
{
    if (c->options.maxmemory == NULL || settings->version <= c->options.maxmemory->version) {
        return false;
    }
    if (evict_settings_have_history(settings) ||
        evict_settings_have_history(c->options.maxmemory)) {
        env_log(c->options.env,
                ENV_LEVEL_INFO,
                "history time_ms=%" PRIu64 " bytes=%" PRIu64 " value_bytes=%" PRIu64,
                settings->history.time_ms,
                evict_settings_get(settings, EVICT_FIELD_HISTORY_BYTES),
                settings->history.value_bytes);
    }
    *c->options.maxmemory = *settings;
    audit_note(c->options.env,
               AUDIT_EVENT_SETTING,
               "maxmemory",
               "%" PRIu64 " %s, history %" PRIu64 " ms",
               settings->max_bytes,
               evict_policy_name(settings->policy),
               settings->history.time_ms);
    buf_clear(&c->report, 0);
    database_list_append(&c->report, settings->databases);
    env_log(c->options.env,
            ENV_LEVEL_INFO,
            "maxmemory bytes=%" PRIu64 " policy=%s databases=%.*s",
            settings->max_bytes,
            evict_policy_name(settings->policy),
            (int)c->report.size,
            (const char *)c->report.data);
    return true;
}

bool catalog_take_limit(struct catalog *c, struct bytes encoded)
{
    struct evict_settings settings;
    return evict_settings_read(encoded, &settings) && take(c, &settings);
}

/* The bytes are valid until the scratch is used again. */
static struct bytes encode(struct buf *scratch, const struct evict_settings *settings)
{
    buf_clear(scratch, SIZE_MAX);
    evict_settings_append(scratch, settings);
    return buf_bytes(scratch);
}

void catalog_tell_limit(struct catalog *c, uint32_t node)
{
    if (c->options.maxmemory != NULL && c->options.maxmemory->version > 0) {
        (void)catalog_tell(c, node, CATALOG_LIMIT, encode(&c->report, c->options.maxmemory));
    }
}

void catalog_learn_limit(struct catalog *c, const struct evict_settings *settings)
{
    bool is_news = take(c, settings);
    for (uint32_t node = 1; is_news && node <= c->channel.last; node++) {
        catalog_tell_limit(c, node);
    }
}

/* ---- one change ------------------------------------------------------------------------------ */

/* Offers settings to a group, and replaces them with those that it has afterwards. */
static bool offer(struct catalog_routine *routine,
                  uint32_t group,
                  struct evict_settings *inout_settings)
{
    struct call_request request = {
        .group = group,
        .id = COMMAND_ID_SETLIMIT,
        .args = {encode(&routine->answer, inout_settings)},
    };
    while (!routine_ask_group(routine, &request)) {
        if (routine->catalog->is_stopped || routine->call.outcome != REPLY_MOVED) {
            return false;
        }
    }
    if (!evict_settings_read(routine->call.value.text, inout_settings)) {
        return routine_fail(routine, "UNKNOWNRESULT the answer of a group makes no sense");
    }
    catalog_learn_limit(routine->catalog, inout_settings);
    return true;
}

/* A version that another node was faster with will do too, if it has what is wanted. */
static bool store(struct catalog_routine *routine, const struct evict_change *change)
{
    struct evict_settings settings;
    do {
        settings = evict_settings_changed(routine->catalog->options.maxmemory, change);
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
static bool spread(struct catalog_routine *routine)
{
    struct catalog *c = routine->catalog;
    struct evict_settings settings = *c->options.maxmemory;
    if (!routine_ask_nodes(routine, CATALOG_LIMIT, encode(&c->report, &settings))) {
        return false;
    }
    for (uint32_t group = 1; group <= router_slots(c->options.router)->group_count; group++) {
        if (!c->options.has_limit(c->options.owner, group, settings.version) &&
            !offer(routine, group, &settings)) {
            return false;
        }
    }
    return true;
}

/* ---- the node's options ---------------------------------------------------------------------- */

/* The bytes are valid until the routine's answer is used again. */
static struct bytes own_record(struct catalog_routine *routine)
{
    const struct limit_options *o = &routine->catalog->limit;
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
static bool take_record(struct catalog *c, struct bytes record, struct evict_change *out)
{
    struct limit_options *o = &c->limit;
    bool is_exact = record.size > 0 && record.data[0] == EXACT_MARK;
    bool is_there = evict_change_read(is_exact ? bytes_from(record, 1) : record, out);
    if (is_there && (out->named & EVICT_FIELDS_OF_HISTORY) != 0) {
        name_deferred(o); /* The cluster has the level, though this node has not heard so yet. */
    }
    if (is_there && !is_exact && o->binary_bytes > 0 &&
        o->binary_bytes == out->values[EVICT_FIELD_MAX_BYTES]) {
        o->given.values[EVICT_FIELD_MAX_BYTES] = o->binary_bytes;
        env_log(c->options.env,
                ENV_LEVEL_WARNING,
                "this node's maxmemory still counts as %" PRIu64
                " bytes, as before the upgrade; write it with kb, mb or gb",
                o->binary_bytes);
    } else {
        o->is_exact = is_exact || *c->options.level >= EXACT_MARK_LEVEL;
    }
    return is_there;
}

static bool ask_about_options(struct catalog_routine *routine, enum command_id id)
{
    char node[NUMBER_BYTES];
    (void)snprintf(node, sizeof node, "%" PRIu32, routine->catalog->options.node);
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
static bool apply_options(struct catalog_routine *routine)
{
    struct limit_options *o = &routine->catalog->limit;
    struct evict_settings settings = {0};
    struct evict_change before;
    if (!ask_about_options(routine, COMMAND_ID_HGET)) {
        return false;
    }
    bool has_record = take_record(routine->catalog, routine->call.value.text, &before);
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

static bool bring_options(struct catalog_routine *routine)
{
    struct catalog *c = routine->catalog;
    struct limit_options *o = &c->limit;
    while (!routine_reserve(routine, bytes_of_text(OPTIONS_KEY))) {
        if (!routine_has_time(routine)) {
            return false;
        }
    }
    if (*c->options.level >= LEVEL_HISTORY) {
        name_deferred(o);
    }
    if (!o->are_applied && apply_options(routine)) {
        o->are_applied = true;
        struct evict_change limit = o->given;
        limit.named &= (uint8_t)~EVICT_FIELDS_OF_HISTORY;
        if (!evict_settings_have(c->options.maxmemory, &o->given)) {
            env_log(c->options.env,
                    ENV_LEVEL_WARNING,
                    "this node's options for %s are not in force: the cluster has other "
                    "settings; change those with CONFIG SET",
                    evict_settings_have(c->options.maxmemory, &limit) ? "the history"
                                                                      : "maxmemory");
        }
    }
    if (o->are_applied && !o->are_noted) {
        o->are_noted = ask_about_options(routine, COMMAND_ID_HSET);
    }
    routine_release(routine, bytes_of_text(OPTIONS_KEY));
    return o->are_applied && o->are_noted;
}

static void run_bringer(struct catalog_routine *routine)
{
    while (!bring_options(routine) && !routine->catalog->is_stopped &&
           routine_sleep(routine, RETRY_PAUSE_MS)) {
        buf_clear(&routine->out, 0);
        routine_renew(routine);
    }
}

void catalog_set_limit_options(struct catalog *c,
                               const struct evict_change *options,
                               uint64_t binary_bytes,
                               bool are_inherited)
{
    c->limit = (struct limit_options){.given = *options, .are_inherited = are_inherited};
    c->limit.deferred = options->named & EVICT_FIELDS_OF_HISTORY;
    c->limit.given.named ^= c->limit.deferred;
    if (binary_bytes != options->values[EVICT_FIELD_MAX_BYTES]) {
        c->limit.binary_bytes = binary_bytes;
    }
}

void catalog_start_limit_routine(struct catalog *c)
{
    struct limit_options *o = &c->limit;
    bool is_first = !o->has_routine && (o->given.named != 0 || c->options.maxmemory->version > 0) &&
                    *c->options.level >= LEVEL_EVICTION;
    bool is_late = o->deferred != 0 && !o->has_late_routine && *c->options.level >= LEVEL_HISTORY;
    if ((is_first || is_late) && !c->is_stopped) {
        o->has_routine = true;
        o->has_late_routine = is_late;
        env_timer_start(c->options.env, &routine_create(c, run_bringer)->timer, 0);
    }
}

/* ---- CONFIG SET ------------------------------------------------------------------------------ */

/* The options come first, or they would undo this. Full disks need a new policy most of all. */
void catalog_set_limit(struct catalog_routine *routine)
{
    struct evict_change change =
        config_limit_change(routine->command, routine->args, routine->arg_count);
    if (!bring_options(routine) &&
        !(routine->catalog->limit.are_applied && routine->call.outcome == REPLY_NO_SPACE)) {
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
