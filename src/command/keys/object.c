/* The OBJECT command, which imitates what Redis reports about how it stores a value. */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/command.h"
#include "command/help.h"
#include "model/evict/recency.h"
#include "model/keyspace/hash.h"
#include "model/keyspace/type.h"
#include "model/keyspace/write_set.h"
#include "model/lock/notice.h"

static enum command_result encoding_run(struct command_call *call);
static enum command_result freq_run(struct command_call *call);
static enum command_result idletime_run(struct command_call *call);
static enum command_result refcount_run(struct command_call *call);
static enum command_result version_run(struct command_call *call);

#define OBJECT_ROW(name_, run, id_, since_, summary_)                                              \
    {                                                                                              \
        .name = (name_), .container = "object", .handler = (run), .id = (id_), .semantics = 1,     \
        .arity = 3, .syntax = "key", .flags = COMMAND_READ, .policy = COMMAND_ONE_SHARD,           \
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO"}, .section = SECTION_GENERIC,    \
        .since = (since_), .complexity = "O(1)", .summary = (summary_),                            \
        .tips = "nondeterministic_output",                                                         \
    }

static const char *const help_lines[] = {
    "ENCODING <key>",
    "    Return the kind of internal representation used in order to store the value",
    "    associated with a <key>.",
    "FREQ <key>",
    "    Return the access frequency index of the <key>. The returned integer is",
    "    proportional to the logarithm of the recent access frequency of the key.",
    "IDLETIME <key>",
    "    Return the idle time of the <key>, that is the approximated number of",
    "    seconds elapsed since the last access to the key.",
    "REFCOUNT <key>",
    "    Return the number of references of the value associated with the specified",
    "    <key>.",
    "VERSION <key>",
    "    Return a number that rises each time the <key> is created, as a fencing token.",
    NULL,
};

static const struct command object_subcommands[] = {
    OBJECT_ROW("encoding",
               encoding_run,
               COMMAND_ID_OBJECT_ENCODING,
               "2.2.3",
               "Inspect the internal encoding of a Redis object"),
    OBJECT_ROW("freq",
               freq_run,
               COMMAND_ID_OBJECT_FREQ,
               "4.0.0",
               "Get the logarithmic access frequency counter of a Redis object"),
    OBJECT_ROW("idletime",
               idletime_run,
               COMMAND_ID_OBJECT_IDLETIME,
               "2.2.3",
               "Get the time since a Redis object was last accessed"),
    OBJECT_ROW("refcount",
               refcount_run,
               COMMAND_ID_OBJECT_REFCOUNT,
               "2.2.3",
               "Get the number of references to the value of the key"),
    {
        .name = "version",
        .container = "object",
        .handler = version_run,
        .id = COMMAND_ID_OBJECT_VERSION,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .level = LEVEL_LOCKS,
        .arity = 3,
        .syntax = "key",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO"},
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Get a fencing token that rises each time the key is created",
        .tips = "nondeterministic_output",
    },
    {
        HELP_COMMAND(help_lines),
        .container = "object",
        .section = SECTION_GENERIC,
        .since = "6.2.0",
        .summary = HELP_SUMMARY,
    },
    {.name = NULL},
};

const struct command command_table_object[] = {
    {
        .name = "object",
        CONTAINER_COMMAND(object_subcommands),
        .section = SECTION_GENERIC,
        .since = "2.2.3",
        .summary = "A container for object introspection commands",
    },
    {.name = NULL},
};

/* These constants come from Redis. Tests of client libraries rely on them. */
#define INTEGER_TEXT_BYTES_MAX 20u
#define EMBEDDED_BYTES_MAX 44u
#define SHARED_INTEGERS 10000
#define SHARED_REFERENCES INT32_MAX

/*
 * Reads the key. Returns false if the row is not cached, or if the key is absent and null has been
 * written. The handler must then return *out_result.
 */
static bool look(struct command_call *call,
                 struct object *out_object,
                 enum command_result *out_result)
{
    enum status s = command_look_up(call, call->args[2], out_object);
    if (s == STATUS_OK) {
        return true;
    }
    *out_result = s == STATUS_NOT_CACHED ? COMMAND_NOT_CACHED : COMMAND_DONE;
    if (s == STATUS_NOT_FOUND) {
        resp_write_null(call->reply, call->resp);
    }
    return false;
}

static bool is_integer(const struct object *object, int64_t *out_number)
{
    return object_is_plain(object) && object->value.size <= INTEGER_TEXT_BYTES_MAX &&
           bytes_to_i64(object->value, out_number);
}

/* A string has no history, so this returns the encoding that SET would choose in Redis. */
static const char *string_encoding(const struct object *object)
{
    int64_t number = 0;
    if (is_integer(object, &number)) {
        return "int";
    }
    return object_is_plain(object) && object->value.size <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

static enum command_result tell_tree_encoding(struct command_call *call,
                                              const struct object *object)
{
    const struct type_ops *ops = type_ops(object->type);
    struct tree tree;
    tree_open(&tree, call->view, call->args[2], object);
    resp_write_bulk_text(call->reply,
                         hash_is_sorted(&tree) ? ops->large_encoding : ops->small_encoding);
    bool is_good = tree_status(&tree) == STATUS_OK;
    tree_close(&tree);
    return is_good ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result encoding_run(struct command_call *call)
{
    struct object object;
    enum command_result result;
    if (!look(call, &object, &result)) {
        return result;
    }
    if (type_is_tree(object.type)) {
        return tell_tree_encoding(call, &object);
    }
    resp_write_bulk_text(call->reply, string_encoding(&object));
    return COMMAND_DONE;
}

/* Reports the count that Redis has after a SET: it shares small integers between keys. */
static enum command_result refcount_run(struct command_call *call)
{
    struct object object;
    enum command_result result;
    if (!look(call, &object, &result)) {
        return result;
    }
    int64_t number = 0;
    bool is_shared = is_integer(&object, &number) && number >= 0 && number < SHARED_INTEGERS;
    return command_integer(call, is_shared ? SHARED_REFERENCES : 1);
}

#define POLICY_NOTE                                                                                \
    "Please note that when switching between policies at runtime LRU and LFU data will take some " \
    "time to adjust."

static bool is_lfu(const struct command_call *call)
{
    return call->recency != NULL ? recency_is_by_frequency(call->recency) : call->is_lfu;
}

/* A key that the running transaction has written has no version yet. */
static struct recency_estimate estimate(const struct command_call *call, const struct object *o)
{
    uint64_t version =
        o->version != WRITE_SET_UNASSIGNED ? o->version : call->now_ms * VERSIONS_PER_MS;
    if (call->recency == NULL) {
        return recency_of_version(version, call->now_ms);
    }
    return recency_estimate(call->recency, call->database, call->args[2], version);
}

static enum command_result freq_run(struct command_call *call)
{
    struct object object;
    enum command_result result;
    if (!look(call, &object, &result)) {
        return result;
    }
    if (!is_lfu(call)) {
        return command_fail(call,
                            "ERR An LFU maxmemory policy is not selected, access frequency not "
                            "tracked. " POLICY_NOTE);
    }
    return command_integer(call, estimate(call, &object).points);
}

static enum command_result idletime_run(struct command_call *call)
{
    struct object object;
    enum command_result result;
    if (!look(call, &object, &result)) {
        return result;
    }
    /* Below this level, older builds note no uses, and a replica's reply must be theirs. */
    if (call->level < LEVEL_EVICTION) {
        return command_fail(call, "ERR access times are not tracked here");
    }
    if (is_lfu(call)) {
        return command_fail(
            call,
            "ERR An LFU maxmemory policy is selected, idle time not tracked. " POLICY_NOTE);
    }
    return command_integer(call, (int64_t)(estimate(call, &object).idle_ms / SECOND_MS));
}

static enum command_result version_run(struct command_call *call)
{
    struct object object;
    enum command_result result;
    if (!look(call, &object, &result)) {
        return result;
    }
    if (object.created_version == WRITE_SET_UNASSIGNED) {
        return command_fail(call,
                            "ERR the key gets its version only when this transaction commits; ask "
                            "afterwards, in one transaction with GET");
    }
    lock_write_token(call->reply, object.created_version);
    return COMMAND_DONE;
}
