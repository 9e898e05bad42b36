/* Commands about key expiry: the EXPIRE family, the TTL family and PERSIST. */
#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/keys/expiry.h"
#include "model/keyspace/string/string.h"

static enum command_result expire_run(struct command_call *call);
static bool is_past(struct command_call *call);
static enum command_result ttl_run(struct command_call *call);
static enum command_result persist_run(struct command_call *call);

#define ONE_KEY(access_)                                                                           \
    {                                                                                              \
        .first = 1, .last = 1, .step = 1, .access = (access_)                                      \
    }

#define EXPIRE_ROW(name_, form_, id_, time_, since_, summary_)                                     \
    {                                                                                              \
        .name = (name_), .handler = expire_run, .form = (form_), .id = (id_), .semantics = 1,      \
        .arity = -3, .syntax = "key " time_ " [NX | XX | GT | LT]",                                \
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_FAST, .frees_with = is_past,           \
        .policy = COMMAND_ONE_SHARD, .keys = ONE_KEY("RW update"), .section = SECTION_GENERIC,     \
        .since = (since_), .complexity = "O(1)", .summary = (summary_),                            \
    }

#define TTL_ROW(name_, form_, id_, since_, summary_, tips_)                                        \
    {                                                                                              \
        .name = (name_), .handler = ttl_run, .form = (form_), .id = (id_), .semantics = 1,         \
        .arity = 2, .syntax = "key", .flags = COMMAND_READ | COMMAND_FAST,                         \
        .policy = COMMAND_ONE_SHARD, .keys = ONE_KEY("RO access"), .section = SECTION_GENERIC,     \
        .since = (since_), .complexity = "O(1)", .summary = (summary_), .tips = (tips_),           \
    }

#define CHANGES_WITH_TIME "nondeterministic_output"

const struct command command_table_expire[] = {
    EXPIRE_ROW("expire",
               EXPIRY_EX,
               COMMAND_ID_EXPIRE,
               "seconds:int",
               "1.0.0",
               "Set a key's time to live in seconds"),
    EXPIRE_ROW("pexpire",
               EXPIRY_PX,
               COMMAND_ID_PEXPIRE,
               "milliseconds:int",
               "2.6.0",
               "Set a key's time to live in milliseconds"),
    EXPIRE_ROW("expireat",
               EXPIRY_EXAT,
               COMMAND_ID_EXPIREAT,
               "unix-time-seconds:time",
               "1.2.0",
               "Set the expiration for a key as a UNIX timestamp"),
    EXPIRE_ROW("pexpireat",
               EXPIRY_PXAT,
               COMMAND_ID_PEXPIREAT,
               "unix-time-milliseconds:time",
               "2.6.0",
               "Set the expiration for a key as a UNIX timestamp specified in milliseconds"),
    TTL_ROW("ttl",
            EXPIRY_EX,
            COMMAND_ID_TTL,
            "1.0.0",
            "Get the time to live for a key in seconds",
            CHANGES_WITH_TIME),
    TTL_ROW("pttl",
            EXPIRY_PX,
            COMMAND_ID_PTTL,
            "2.6.0",
            "Get the time to live for a key in milliseconds",
            CHANGES_WITH_TIME),
    TTL_ROW("expiretime",
            EXPIRY_EXAT,
            COMMAND_ID_EXPIRETIME,
            "7.0.0",
            "Get the expiration Unix timestamp for a key",
            NULL),
    TTL_ROW("pexpiretime",
            EXPIRY_PXAT,
            COMMAND_ID_PEXPIRETIME,
            "7.0.0",
            "Get the expiration Unix timestamp for a key in milliseconds",
            NULL),
    {
        .name = "persist",
        .handler = persist_run,
        .id = COMMAND_ID_PERSIST,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_FAST,
        .keys = ONE_KEY("RW update"),
        .since = "2.2.0",
        .complexity = "O(1)",
        .summary = "Remove the expiration from a key",
    },
    {.name = NULL},
};

/* ---- EXPIRE and its relatives ---------------------------------------------------------------- */

/* Parses NX, XX, GT and LT. On error, writes the reply and returns false. */
static bool parse_condition(struct command_call *call, struct expiry_condition *out_condition)
{
    struct expiry_condition c = {0};
    for (size_t i = 3; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        if (!expiry_take_condition(word, &c)) {
            size_t shown = MIN(word.size, RESP_ERROR_TEXT_BYTES_MAX);
            resp_write_errorf(call->reply,
                              "ERR Unsupported option %.*s",
                              (int)shown,
                              (const char *)word.data);
            return false;
        }
    }
    if (c.is_nx && (c.is_xx || c.is_gt || c.is_lt)) {
        return argument_refuse(
            call,
            "ERR NX and XX, GT or LT options at the same time are not compatible");
    }
    if (c.is_gt && c.is_lt) {
        return argument_refuse(call, "ERR GT and LT options at the same time are not compatible");
    }
    *out_condition = c;
    return true;
}

/* Returns true if the time is past, so the command only deletes. A future time rewrites the row. */
static bool is_past(struct command_call *call)
{
    int64_t expires_ms = 0;
    return expiry_parse(call, call->args[2], call->command->form, &expires_ms) &&
           expires_ms <= (int64_t)call->now_ms;
}

static enum command_result expire_run(struct command_call *call)
{
    struct expiry_condition condition;
    int64_t expires_ms = 0;
    if (!parse_condition(call, &condition) ||
        !expiry_parse(call, call->args[2], call->command->form, &expires_ms)) {
        return COMMAND_ERROR;
    }
    struct object object;
    enum status s = view_get(call->view, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_NOT_FOUND ||
        !expiry_condition_holds(&condition, expires_ms, object.expires_ms)) {
        return command_integer(call, 0);
    }
    if (expires_ms <= (int64_t)command_expired_ms(call)) {
        s = view_delete(call->view, call->args[1]);
        ensure(s == STATUS_OK);
    } else {
        object.expires_ms = (uint64_t)expires_ms;
        if (!string_store(call->view, call->args[1], &object)) {
            return COMMAND_NOT_CACHED;
        }
    }
    return command_integer(call, 1);
}

static enum command_result persist_run(struct command_call *call)
{
    struct object object;
    enum status s = view_get(call->view, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    bool is_expiring = s == STATUS_OK && object.expires_ms != 0;
    if (is_expiring) {
        object.expires_ms = 0;
        if (!string_store(call->view, call->args[1], &object)) {
            return COMMAND_NOT_CACHED;
        }
    }
    return command_integer(call, is_expiring ? 1 : 0);
}

/* ---- TTL and its relatives ------------------------------------------------------------------- */

#define TTL_NO_KEY (-2)
#define TTL_NO_EXPIRY (-1)

static uint64_t to_seconds(uint64_t ms)
{
    return (ms + SECOND_MS / 2) / SECOND_MS;
}

static enum command_result ttl_run(struct command_call *call)
{
    enum expiry_form form = call->command->form;
    bool is_relative = form == EXPIRY_EX || form == EXPIRY_PX;
    bool in_seconds = form == EXPIRY_EX || form == EXPIRY_EXAT;
    struct object object;
    enum status s = command_look_up(call, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_NOT_FOUND || object.expires_ms == 0) {
        return command_integer(call, s == STATUS_OK ? TTL_NO_EXPIRY : TTL_NO_KEY);
    }
    uint64_t time_ms = object.expires_ms;
    if (is_relative) {
        time_ms -= MIN(time_ms, call->now_ms);
    }
    return command_integer(call, (int64_t)(in_seconds ? to_seconds(time_ms) : time_ms));
}
