/* Blocking pops find their first key with elements, and leave the rest to the plain pop. */
#include "command/types/blocking.h"

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/events.h"
#include "command/types/collection.h"
#include "command/types/number.h"

#define BLOCKING_COMMAND(section, type)                                                            \
    .handler = blocking_run, COLLECTION_COMMAND(section, type, LEVEL_WAITS)
#define POPS (COMMAND_WRITE | COMMAND_FREES | COMMAND_BLOCKING)
#define MOVES (COMMAND_WRITE | COMMAND_GROWS | COMMAND_BLOCKING)
#define KEYS_BEFORE_TIMEOUT .first = 1, .last = -2, .step = 1, .access = "RW access delete"
#define KEYS_COUNTED                                                                               \
    .first = 3, .last = -1, .step = 1, .is_counted = true, .access = "RW access delete"
#define KEYS_OF_MOVE .first = 1, .last = 2, .step = 1, .access = "RW access delete|RW insert"
/* A plain pop of one key has at most these: LMPOP 1 key LEFT COUNT n. */
#define PLAIN_ARGS_MAX 6u
#define PAIR_HEADER "*2\r\n"

static enum command_result blocking_run(struct command_call *call);

#define LIST_POP_COMMAND                                                                           \
    BLOCKING_COMMAND(SECTION_LIST, OBJECT_TYPE_LIST),                                              \
        .arity = -3, .syntax = "key ... timeout:double", .flags = POPS,                            \
        .keys = {KEYS_BEFORE_TIMEOUT}, .since = "2.0.0",                                           \
        .complexity = "O(N) where N is the number of provided keys."

#define ZSET_POP_COMMAND                                                                           \
    BLOCKING_COMMAND(SECTION_SORTED_SET, OBJECT_TYPE_ZSET),                                        \
        .arity = -3, .syntax = "key ... timeout:double", .flags = POPS | COMMAND_FAST,             \
        .keys = {KEYS_BEFORE_TIMEOUT}, .since = "5.0.0",                                           \
        .complexity = "O(log(N)) with N being the number of elements in the sorted set."

const struct command command_table_blocking[] = {
    {
        .name = "blpop",
        LIST_POP_COMMAND,
        .id = COMMAND_ID_BLPOP,
        .summary = "Remove and get the first element in a list, or block until one is available",
    },
    {
        .name = "brpop",
        LIST_POP_COMMAND,
        .id = COMMAND_ID_BRPOP,
        .summary = "Remove and get the last element in a list, or block until one is available",
    },
    {
        .name = "blmove",
        .id = COMMAND_ID_BLMOVE,
        BLOCKING_COMMAND(SECTION_LIST, OBJECT_TYPE_LIST),
        .arity = 6,
        .syntax = "source:key destination:key <LEFT | RIGHT> <LEFT | RIGHT> timeout:double",
        .flags = MOVES,
        .keys = {KEYS_OF_MOVE},
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Pop an element from a list, push it to another list and return it; or block "
                   "until one is available",
    },
    {
        .name = "brpoplpush",
        .id = COMMAND_ID_BRPOPLPUSH,
        BLOCKING_COMMAND(SECTION_LIST, OBJECT_TYPE_LIST),
        .arity = 4,
        .syntax = "source:key destination:key timeout:double",
        .flags = MOVES,
        .keys = {KEYS_OF_MOVE},
        .since = "2.2.0",
        .complexity = "O(1)",
        .summary = "Pop an element from a list, push it to another list and return it; or block "
                   "until one is available",
    },
    {
        .name = "blmpop",
        .id = COMMAND_ID_BLMPOP,
        BLOCKING_COMMAND(SECTION_LIST, OBJECT_TYPE_LIST),
        .arity = -5,
        .syntax = "timeout:double numkeys:int key ... <LEFT | RIGHT> [COUNT count:int]",
        .flags = POPS,
        .keys = {KEYS_COUNTED},
        .since = "7.0.0",
        .complexity = "O(N+M) where N is the number of provided keys and M is the number of "
                      "elements returned.",
        .summary = "Pop elements from a list, or block until one is available",
    },
    {
        .name = "bzpopmin",
        ZSET_POP_COMMAND,
        .id = COMMAND_ID_BZPOPMIN,
        .summary = "Remove and return the member with the lowest score from one or more sorted "
                   "sets, or block until one is available",
    },
    {
        .name = "bzpopmax",
        ZSET_POP_COMMAND,
        .id = COMMAND_ID_BZPOPMAX,
        .summary = "Remove and return the member with the highest score from one or more sorted "
                   "sets, or block until one is available",
    },
    {
        .name = "bzmpop",
        .id = COMMAND_ID_BZMPOP,
        BLOCKING_COMMAND(SECTION_SORTED_SET, OBJECT_TYPE_ZSET),
        .arity = -5,
        .syntax = "timeout:double numkeys:int key ... <MIN | MAX> [COUNT count:int]",
        .flags = POPS,
        .keys = {KEYS_COUNTED},
        .since = "7.0.0",
        .complexity =
            "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of "
            "elements in the sorted set, and M being the number of elements popped.",
        .summary = "Remove and return members with scores in a sorted set or block until one is "
                   "available",
    },
    {.name = NULL},
};

enum shape {
    SHAPE_KEYS,    /* key … timeout */
    SHAPE_MOVE,    /* source destination [end end] timeout */
    SHAPE_COUNTED, /* timeout count key … end [COUNT n] */
};

/* This table is in the order of the ids. */
static const struct plain_pop {
    enum command_id id;
    enum shape shape;
} plain_pops[] = {
    {COMMAND_ID_LPOP, SHAPE_KEYS},
    {COMMAND_ID_RPOP, SHAPE_KEYS},
    {COMMAND_ID_LMOVE, SHAPE_MOVE},
    {COMMAND_ID_RPOPLPUSH, SHAPE_MOVE},
    {COMMAND_ID_LMPOP, SHAPE_COUNTED},
    {COMMAND_ID_ZPOPMIN, SHAPE_KEYS},
    {COMMAND_ID_ZPOPMAX, SHAPE_KEYS},
    {COMMAND_ID_ZMPOP, SHAPE_COUNTED},
};

static const struct plain_pop *plain_of(const struct command *command)
{
    ensure(command->id >= COMMAND_ID_BLPOP && command->id <= COMMAND_ID_BZMPOP);
    return &plain_pops[command->id - COMMAND_ID_BLPOP];
}

/* ---- arguments ------------------------------------------------------------------------------- */

/* Redis calls a timeout negative also if its milliseconds overflow. */
static const char *read_timeout(struct bytes text, uint64_t *out_ms)
{
    struct float80 seconds = {0};
    if (!number_float_parse(text, &seconds)) {
        return BLOCKING_ERROR_TIMEOUT_START " float or out of range";
    }
    return float80_ceil(float80_multiply(seconds, 1000), out_ms) ? NULL : "ERR timeout is negative";
}

static bool is_end(struct bytes text)
{
    return bytes_equal_nocase(text, "left") || bytes_equal_nocase(text, "right");
}

static const char *read_counted(const struct bytes *args, size_t count, struct blocking_pop *pop)
{
    struct collection_pop_options options;
    const char *error = collection_read_pop(args + 1, count - 1, pop->type, &options);
    pop->first_key = 3;
    pop->key_count = (size_t)options.key_count;
    pop->timeout_at = 1;
    pop->most = options.most;
    return error;
}

/* Parses everything but the timeout, which Redis checks last. */
static const char *read_shape(const struct command *command,
                              const struct bytes *args,
                              size_t arg_count,
                              struct blocking_pop *out_pop)
{
    const struct plain_pop *plain = plain_of(command);
    *out_pop = (struct blocking_pop){
        .type = command->type,
        .first_key = 1,
        .key_count = plain->shape == SHAPE_KEYS ? arg_count - 2 : 1,
        .timeout_at = arg_count - 1,
        .most = plain->shape == SHAPE_MOVE && bytes_equal(args[1], args[2]) ? 0 : 1,
    };
    if (command->id == COMMAND_ID_BLMOVE && !(is_end(args[3]) && is_end(args[4]))) {
        return ERROR_SYNTAX;
    }
    return plain->shape == SHAPE_COUNTED ? read_counted(args, arg_count, out_pop) : NULL;
}

const char *blocking_pop_read(const struct command *command,
                              const struct bytes *args,
                              size_t arg_count,
                              struct blocking_pop *out_pop)
{
    const char *error = read_shape(command, args, arg_count, out_pop);
    return error != NULL ? error : read_timeout(args[out_pop->timeout_at], &out_pop->timeout_ms);
}

bool blocking_has_slept(const struct command_call *call, struct bytes timeout, int64_t *out_ms)
{
    struct bytes mark = bytes_of_text(BLOCKING_HAS_SLEPT);
    return bytes_has_prefix(timeout, mark) &&
           (timeout.size == mark.size ||
            (call->level >= LEVEL_LATE_POPS &&
             bytes_to_i64(bytes_from(timeout, mark.size), out_ms) && *out_ms >= 0));
}

/* ---- popping --------------------------------------------------------------------------------- */

static enum command_result run_plain(const struct command_call *call,
                                     const struct bytes *args,
                                     size_t arg_count)
{
    struct command_call plain = *call;
    plain.command = command_by_id((uint16_t)plain_of(call->command)->id);
    plain.args = args;
    plain.arg_count = arg_count;
    return command_run_named(&plain);
}

static void cut_out(struct buf *reply, size_t from, size_t to)
{
    memmove(reply->data + from, reply->data + to, reply->size - to);
    reply->size -= to - from;
}

/* The reply is one array of the key and of what the plain pop answers. */
static enum command_result pop_one(struct command_call *call, struct bytes key, bool has_score)
{
    struct bytes args[] = {call->args[0], key};
    size_t before = call->reply->size;
    resp_write_array(call->reply, has_score ? 3 : 2);
    resp_write_bulk(call->reply, key);
    size_t plain_at = call->reply->size;
    enum command_result result = run_plain(call, args, 2);
    if (result == COMMAND_ERROR) {
        cut_out(call->reply, before, plain_at);
    } else if (result == COMMAND_DONE && has_score) {
        cut_out(call->reply, plain_at, plain_at + strlen(PAIR_HEADER));
    }
    return result;
}

static enum command_result pop_counted(struct command_call *call, struct bytes key, size_t end_at)
{
    struct bytes args[PLAIN_ARGS_MAX] = {call->args[0], bytes_of_text("1"), key};
    size_t count = 3;
    for (size_t i = end_at; i < call->arg_count; i++) {
        args[count++] = call->args[i];
    }
    return run_plain(call, args, count);
}

static enum command_result pop_from(struct command_call *call,
                                    const struct blocking_pop *pop,
                                    struct bytes key)
{
    switch (plain_of(call->command)->shape) {
    case SHAPE_KEYS:
        return pop_one(call, key, type_ops(pop->type)->has_scores);
    case SHAPE_MOVE:
        return run_plain(call, call->args, call->arg_count - 1);
    case SHAPE_COUNTED:
        return pop_counted(call, key, pop->first_key + pop->key_count);
    }
    unreachable("every shape is handled");
}

static enum command_result pop_first(struct command_call *call,
                                     const struct blocking_pop *pop,
                                     bool has_slept)
{
    for (size_t i = 0; i < pop->key_count; i++) {
        struct bytes key = call->args[pop->first_key + i];
        struct object object;
        enum status status = view_get(call->view, key, &object);
        if (status == STATUS_NOT_CACHED) {
            return COMMAND_NOT_CACHED;
        }
        if (status == STATUS_OK && (object.type == pop->type || !has_slept)) {
            return pop_from(call, pop, key);
        }
    }
    if (plain_of(call->command)->shape == SHAPE_MOVE) {
        resp_write_null(call->reply, call->resp);
    } else {
        resp_write_null_array(call->reply, call->resp);
    }
    return COMMAND_DONE;
}

static enum command_result blocking_run(struct command_call *call)
{
    struct blocking_pop pop;
    int64_t began_ms = 0;
    const char *error = read_shape(call->command, call->args, call->arg_count, &pop);
    bool has_slept = blocking_has_slept(call, call->args[pop.timeout_at], &began_ms);
    if (error == NULL && !has_slept) {
        error = read_timeout(call->args[pop.timeout_at], &pop.timeout_ms);
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    /* A late move would make an element that readers have seen expire appear in another key. */
    bool fills_another = plain_of(call->command)->shape == SHAPE_MOVE && pop.most != 0;
    call->view->past_ms = fills_another ? 0 : (uint64_t)began_ms;
    enum command_result result = pop_first(call, &pop, has_slept);
    call->view->past_ms = 0;
    return result;
}
