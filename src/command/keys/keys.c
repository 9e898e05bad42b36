/* Commands on keys of any type, and the internal command that deletes expired keys. */
#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/command.h"
#include "model/keyspace/copy.h"
#include "model/keyspace/hash.h"
#include "model/keyspace/type.h"

/*
 * EXPIREDUE takes no further key once purging has cost this much. A field costs 1, and a hash with
 * pages more, because the group may have to wait for them. Replicas must agree on both numbers.
 */
#define PURGE_COST_MAX 2048u
#define PURGE_PAGED_COST 64u

static enum command_result del_run(struct command_call *call);
static enum command_result exists_run(struct command_call *call);
static enum command_result type_run(struct command_call *call);
static enum command_result rename_run(struct command_call *call);
static enum command_result copy_run(struct command_call *call);
static enum command_result move_run(struct command_call *call);
static enum command_result expire_due_run(struct command_call *call);

static uint8_t copy_database_of(const struct bytes *args,
                                size_t arg_count,
                                size_t arg,
                                uint8_t selected);
static uint8_t move_database_of(const struct bytes *args,
                                size_t arg_count,
                                size_t arg,
                                uint8_t selected);

#define RENAME_COMPLEXITY "O(1) within a group, otherwise O(N) where N is the size of the value."
#define MULTI_SHARD_SUM "request_policy:multi_shard response_policy:agg_sum"

#define EXISTS_COMMAND                                                                             \
    .handler = exists_run, FAN_OUT_COMMAND(SECTION_GENERIC, COMMAND_MERGE_SUM), .arity = -2,       \
    .syntax = "key ...", .flags = COMMAND_READ | COMMAND_FAST,                                     \
    .keys = {.first = 1, .last = -1, .step = 1, .access = "RO"}, .tips = MULTI_SHARD_SUM

const struct command command_table_keys[] = {
    {
        .name = "del",
        .handler = del_run,
        .id = COMMAND_ID_DEL,
        FAN_OUT_COMMAND(SECTION_GENERIC, COMMAND_MERGE_SUM),
        .arity = -2,
        .syntax = "key ...",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RM delete"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of keys that will be removed. When a key to "
                      "remove holds a value other than a string, the individual complexity for "
                      "this key is O(M) where M is the number of elements in the list, set, sorted "
                      "set or hash. Removing a single key that holds a string value is O(1).",
        .summary = "Delete a key",
        .tips = MULTI_SHARD_SUM,
    },
    {
        .name = "unlink",
        .handler = del_run,
        .id = COMMAND_ID_UNLINK,
        FAN_OUT_COMMAND(SECTION_GENERIC, COMMAND_MERGE_SUM),
        .arity = -2,
        .syntax = "key ...",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RM delete"},
        .since = "4.0.0",
        .complexity = "O(1) for each key removed regardless of its size. Then the command does "
                      "O(N) work in a different thread in order to reclaim memory, where N is the "
                      "number of allocations the deleted objects where composed of.",
        .summary = "Delete a key asynchronously in another thread. Otherwise it is just as DEL, "
                   "but non blocking.",
        .tips = MULTI_SHARD_SUM,
    },
    {
        .name = "exists",
        EXISTS_COMMAND,
        .id = COMMAND_ID_EXISTS,
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of keys to check.",
        .summary = "Determine if a key exists",
    },
    {
        .name = "touch",
        EXISTS_COMMAND,
        .id = COMMAND_ID_TOUCH,
        .since = "3.2.1",
        .complexity = "O(N) where N is the number of keys that will be touched.",
        .summary = "Alters the last access time of a key(s). Returns the number of existing keys "
                   "specified.",
    },
    {
        .name = "type",
        .handler = type_run,
        .id = COMMAND_ID_TYPE,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Determine the type stored at key",
    },
    {
        .name = "rename",
        .handler = rename_run,
        .id = COMMAND_ID_RENAME,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 3,
        .syntax = "key newkey:key",
        .flags = COMMAND_WRITE | COMMAND_REWRITES,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access delete | OW update"},
        .since = "1.0.0",
        .complexity = RENAME_COMPLEXITY,
        .summary = "Rename a key",
    },
    {
        .name = "renamenx",
        .handler = rename_run,
        .id = COMMAND_ID_RENAMENX,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 3,
        .syntax = "key newkey:key",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_FAST,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access delete | OW insert"},
        .since = "1.0.0",
        .complexity = RENAME_COMPLEXITY,
        .summary = "Rename a key, only if the new key does not exist",
    },
    {
        .name = "copy",
        .handler = copy_run,
        .id = COMMAND_ID_COPY,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = -3,
        .syntax = "source:key destination:key [DB destination-db:int] [REPLACE]",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_GROWS,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RO access | OW update"},
        .database_of = copy_database_of,
        .since = "6.2.0",
        .complexity = "O(N) where N is the size of the value.",
        .summary = "Copy a key",
    },
    {
        .name = "move",
        .handler = move_run,
        .id = COMMAND_ID_MOVE,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 3,
        .syntax = "key db:int",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .database_of = move_database_of,
        .since = "1.0.0",
        .complexity = "O(N) where N is the size of the value.",
        .summary = "Move a key to another database",
    },
    {.name = NULL},
};

const struct command command_table_internal[] = {
    {
        /*
         * A leader proposes EXPIREDUE key [key …] when the keys have expired by its own clock
         * (ORD-5). The entry carries that time into the log. Whether a key is deleted is decided at
         * apply, because it may have been set again meanwhile.
         */
        .name = "expiredue",
        .handler = expire_due_run,
        .id = COMMAND_ID_EXPIRE_DUE,
        .semantics = 2, /* version 1 took a single key */
        .arity = -2,
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_INTERNAL,
        .policy = COMMAND_ONE_SHARD,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RM delete"},
        .section = SECTION_GENERIC,
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of keys",
        .summary = "Delete keys and fields that have expired",
    },
    {.name = NULL},
};

/* ---- DEL, EXISTS, EXPIREDUE ------------------------------------------------------------------ */

/* Counts the keys that exist. Returns false if a row is not cached. */
static bool count_present(struct command_call *call, int64_t *out_present)
{
    int64_t present = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        struct object object;
        enum status s = view_get(call->view, call->args[i], &object);
        if (s == STATUS_NOT_CACHED) {
            return false;
        }
        present += s == STATUS_OK ? 1 : 0;
    }
    *out_present = present;
    return true;
}

static enum command_result del_run(struct command_call *call)
{
    int64_t present = 0;
    if (!count_present(call, &present)) {
        return COMMAND_NOT_CACHED; /* before the first deletion (DATA-3) */
    }
    int64_t deleted = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        enum status s = view_delete(call->view, call->args[i]);
        ensure(s != STATUS_NOT_CACHED);
        deleted += s == STATUS_OK ? 1 : 0;
    }
    return command_integer(call, deleted);
}

/* This also handles TOUCH, because access times are not tracked. */
static enum command_result exists_run(struct command_call *call)
{
    int64_t present = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        struct object object;
        enum status s = command_look_up(call, call->args[i], &object);
        if (s == STATUS_NOT_CACHED) {
            return COMMAND_NOT_CACHED;
        }
        present += s == STATUS_OK ? 1 : 0;
    }
    return command_integer(call, present);
}

/* Appends the purged tree of a hash to `trees`, and adds what that has cost. */
static enum status purge(struct command_call *call,
                         struct bytes key,
                         const struct object *hash,
                         struct buf *trees,
                         uint64_t *inout_cost)
{
    struct tree *t = (void *)buf_reserve(trees, sizeof *t);
    buf_extend(trees, sizeof *t);
    tree_open(t, call->view, key, hash);
    hash_begin(t);
    *inout_cost += hash_purge(t, HASH_PURGED_MAX) + (object_has_pages(hash) ? PURGE_PAGED_COST : 1);
    hash_settle(t);
    return tree_status(t);
}

/*
 * The view itself deletes expired keys and hides due fields. Purging must not be repeated by a
 * second start, so all trees are saved after the last pause (STEP-4). The leader proposes whatever
 * is left again.
 */
static enum command_result expire_due_run(struct command_call *call)
{
    enum status status = STATUS_OK;
    int64_t absent = 0;
    uint64_t cost = 0;
    struct buf trees = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 1; i < call->arg_count && status == STATUS_OK && cost < PURGE_COST_MAX; i++) {
        struct object object;
        status = view_get(call->view, call->args[i], &object);
        if (status == STATUS_NOT_FOUND) {
            status = STATUS_OK;
            absent++;
        } else if (status == STATUS_OK && expiry_has_come(object.fields.first_ms, call->now_ms)) {
            status = purge(call, call->args[i], &object, &trees, &cost);
        }
    }
    for (size_t at = 0; at < trees.size; at += sizeof(struct tree)) {
        struct tree *t = (void *)(trees.data + at);
        if (status == STATUS_OK) {
            hash_save(t);
        }
        tree_close(t);
    }
    buf_deinit(&trees);
    if (status != STATUS_OK) {
        return command_stop(call, status, call->reply->size);
    }
    return command_integer(call, absent);
}

/* ---- TYPE ------------------------------------------------------------------------------------ */

static enum command_result type_run(struct command_call *call)
{
    struct object object;
    enum status s = command_look_up(call, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    resp_write_simple(call->reply, s == STATUS_OK ? type_ops(object.type)->name : "none");
    return COMMAND_DONE;
}

/* ---- moving and copying objects -------------------------------------------------------------- */

/* Holds the source and destination of a RENAME, COPY or MOVE. */
struct passage {
    struct copy_route route;
    struct object object; /* the source object, borrowed; valid if has_from */
    bool has_from;
    bool has_to;
};

/* Returns the passage from args[1] to a key of the same database. */
static struct passage passage_to(const struct command_call *call, struct bytes key)
{
    return (struct passage){
        .route.from_key = call->args[1],
        .route.to_key = key,
        .route.from_database = call->database,
        .route.to_database = call->database,
    };
}

/* Reads the source and the destination. Returns false if a row is not cached. */
static bool passage_read(struct command_call *call, struct passage *p)
{
    struct object there;
    enum status from = p->route.stays ? command_look_up(call, p->route.from_key, &p->object)
                                      : view_get(call->view, p->route.from_key, &p->object);
    if (from == STATUS_NOT_CACHED) {
        return false;
    }
    view_select(call->view, p->route.to_database);
    enum status to = view_get(call->view, p->route.to_key, &there);
    view_select(call->view, p->route.from_database);
    p->has_from = from == STATUS_OK;
    p->has_to = to == STATUS_OK;
    return to != STATUS_NOT_CACHED;
}

static bool passage_is_to_itself(const struct passage *p)
{
    return p->route.from_database == p->route.to_database &&
           bytes_equal(p->route.from_key, p->route.to_key);
}

/* Copies or moves the object if is_wanted, and replies with 1 or 0 accordingly. */
static enum command_result passage_end(struct command_call *call,
                                       const struct passage *p,
                                       bool is_wanted)
{
    enum status s = is_wanted ? copy_object(call->view, &p->route, &p->object) : STATUS_OK;
    if (s != STATUS_OK) {
        return command_stop(call, s, call->reply->size);
    }
    return command_integer(call, is_wanted ? 1 : 0);
}

static enum command_result rename_run(struct command_call *call)
{
    struct passage p = passage_to(call, call->args[2]);
    if (!passage_read(call, &p)) {
        return COMMAND_NOT_CACHED;
    }
    if (!p.has_from) {
        return command_fail(call, "ERR no such key");
    }
    if (call->command->id == COMMAND_ID_RENAMENX) {
        return passage_end(call, &p, !p.has_to);
    }
    enum status s =
        passage_is_to_itself(&p) ? STATUS_OK : copy_object(call->view, &p.route, &p.object);
    if (s != STATUS_OK) {
        return command_stop(call, s, call->reply->size);
    }
    return command_ok(call);
}

/* ---- COPY, MOVE ------------------------------------------------------------------------------ */

#define SAME_OBJECT "ERR source and destination objects are the same"

/* Parses the options of COPY. Returns the error text for the first bad one, or NULL. */
static const char *copy_parse(const struct bytes *args,
                              size_t arg_count,
                              uint8_t *out_database,
                              bool *out_is_replacing)
{
    for (size_t i = 3; i < arg_count; i++) {
        if (bytes_equal_nocase(args[i], "replace")) {
            *out_is_replacing = true;
        } else if (bytes_equal_nocase(args[i], "db") && i + 1 < arg_count) {
            const char *error = argument_database(args[++i], out_database);
            if (error != NULL) {
                return error;
            }
        } else {
            return ERROR_SYNTAX;
        }
    }
    return NULL;
}

static uint8_t copy_database_of(const struct bytes *args,
                                size_t arg_count,
                                size_t arg,
                                uint8_t selected)
{
    uint8_t database = selected;
    bool is_replacing = false;
    const char *error = copy_parse(args, arg_count, &database, &is_replacing);
    return error == NULL && arg == 2 ? database : selected;
}

static enum command_result copy_run(struct command_call *call)
{
    struct passage p = passage_to(call, call->args[2]);
    p.route.stays = true;
    bool is_replacing = false;
    const char *error =
        copy_parse(call->args, call->arg_count, &p.route.to_database, &is_replacing);
    if (error == NULL && passage_is_to_itself(&p)) {
        error = SAME_OBJECT;
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!passage_read(call, &p)) {
        return COMMAND_NOT_CACHED;
    }
    return passage_end(call, &p, p.has_from && (!p.has_to || is_replacing));
}

static uint8_t move_database_of(const struct bytes *args,
                                size_t arg_count,
                                size_t arg,
                                uint8_t selected)
{
    uint8_t database = selected;
    bool is_known = arg == 1 && arg_count > 2 && argument_database(args[2], &database) == NULL;
    return is_known ? database : selected;
}

static enum command_result move_run(struct command_call *call)
{
    struct passage p = passage_to(call, call->args[1]);
    const char *error = argument_database(call->args[2], &p.route.to_database);
    if (error == NULL && passage_is_to_itself(&p)) {
        error = SAME_OBJECT;
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!passage_read(call, &p)) {
        return COMMAND_NOT_CACHED;
    }
    return passage_end(call, &p, p.has_from && !p.has_to);
}
