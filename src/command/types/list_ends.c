/* Commands that push, pop and move elements at the ends of lists. */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "model/keyspace/list.h"

static enum command_result push_run(struct command_call *call);
static enum command_result pop_run(struct command_call *call);
static enum command_result lmpop_run(struct command_call *call);
static enum command_result lmove_run(struct command_call *call);
static enum command_result rpoplpush_run(struct command_call *call);

#define PUSH_COMMAND                                                                               \
    .handler = push_run, LIST_COMMAND, .arity = -3, .syntax = "key element ...",                   \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,                                         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},                             \
    .complexity = "O(1) for each element added, so O(N) to add N elements when the command is "    \
                  "called with multiple arguments."

#define POP_COMMAND                                                                                \
    .handler = pop_run, LIST_COMMAND, .arity = -2, .syntax = "key [count:int]",                    \
    .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,                                         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access delete"}, .since = "1.0.0",    \
    .complexity = "O(N) where N is the number of elements returned"

const struct command command_table_list_ends[] = {
    {
        .name = "lpush",
        PUSH_COMMAND,
        .form = LIST_END_HEAD,
        .id = COMMAND_ID_LPUSH,
        .since = "1.0.0",
        .summary = "Prepend one or multiple elements to a list",
    },
    {
        .name = "rpush",
        PUSH_COMMAND,
        .form = LIST_END_TAIL,
        .id = COMMAND_ID_RPUSH,
        .since = "1.0.0",
        .summary = "Append one or multiple elements to a list",
    },
    {
        .name = "lpushx",
        PUSH_COMMAND,
        .form = LIST_END_HEAD,
        .id = COMMAND_ID_LPUSHX,
        .since = "2.2.0",
        .summary = "Prepend an element to a list, only if the list exists",
    },
    {
        .name = "rpushx",
        PUSH_COMMAND,
        .form = LIST_END_TAIL,
        .id = COMMAND_ID_RPUSHX,
        .since = "2.2.0",
        .summary = "Append an element to a list, only if the list exists",
    },
    {
        .name = "lpop",
        POP_COMMAND,
        .form = LIST_END_HEAD,
        .id = COMMAND_ID_LPOP,
        .summary = "Remove and get the first elements in a list",
    },
    {
        .name = "rpop",
        POP_COMMAND,
        .form = LIST_END_TAIL,
        .id = COMMAND_ID_RPOP,
        .summary = "Remove and get the last elements in a list",
    },
    {
        .name = "lmpop",
        .handler = lmpop_run,
        .id = COMMAND_ID_LMPOP,
        LIST_COMMAND,
        .arity = -4,
        .syntax = "numkeys:int key ... <LEFT | RIGHT> [COUNT count:int]",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys =
            {.first = 2, .last = -1, .step = 1, .is_counted = true, .access = "RW access delete"},
        .since = "7.0.0",
        .complexity = "O(N+M) where N is the number of provided keys and M is the number of "
                      "elements returned.",
        .summary = "Pop elements from a list",
    },
    {
        .name = "lmove",
        .handler = lmove_run,
        .id = COMMAND_ID_LMOVE,
        LIST_COMMAND,
        .arity = 5,
        .syntax = "source:key destination:key <LEFT | RIGHT> <LEFT | RIGHT>",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access delete|RW insert"},
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Pop an element from a list, push it to another list and return it",
    },
    {
        .name = "rpoplpush",
        .handler = rpoplpush_run,
        .id = COMMAND_ID_RPOPLPUSH,
        LIST_COMMAND,
        .arity = 3,
        .syntax = "source:key destination:key",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access delete|RW insert"},
        .since = "1.2.0",
        .complexity = "O(1)",
        .summary = "Remove the last element in a list, prepend it to another list and return it",
    },
    {.name = NULL},
};

static bool read_end(struct bytes text, enum list_end *out_end)
{
    *out_end = bytes_equal_nocase(text, "left") ? LIST_END_HEAD : LIST_END_TAIL;
    return *out_end == LIST_END_HEAD || bytes_equal_nocase(text, "right");
}

/* ---- pushing --------------------------------------------------------------------------------- */

static enum command_result push_run(struct command_call *call)
{
    enum list_end end = (enum list_end)call->command->form;
    bool may_create =
        call->command->id == COMMAND_ID_LPUSH || call->command->id == COMMAND_ID_RPUSH;
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (may_create || c.tree.count > 0) {
        for (size_t i = 2; i < call->arg_count && collection_is_good(&c); i++) {
            list_push(&c.tree, end, call->args[i]);
        }
    }
    resp_write_integer(call->reply, (int64_t)c.tree.count);
    return collection_finish(&c);
}

/* ---- popping --------------------------------------------------------------------------------- */

static void write_end(struct collection *c, enum list_end end, uint64_t count)
{
    list_range(&c->tree, end, 0, count);
    collection_write_range(c, COLLECTION_VALUES);
}

static void pop_array(struct collection *c, enum list_end end, uint64_t most)
{
    uint64_t count = MIN(most, c->tree.count);
    resp_write_array(c->call->reply, count);
    write_end(c, end, count);
    list_pop(&c->tree, end, count);
}

static enum command_result pop_run(struct command_call *call)
{
    enum list_end end = (enum list_end)call->command->form;
    bool has_count = call->arg_count == 3;
    uint64_t most = 0;
    if (call->arg_count > 3) {
        return command_refuse_arity(call->command, call->reply);
    }
    if (has_count && !collection_read_count(call->args[2], 0, &most)) {
        return command_fail(call, COLLECTION_NOT_POSITIVE);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (c.tree.count == 0 && has_count) {
        resp_write_null_array(call->reply, call->resp);
    } else if (c.tree.count == 0) {
        resp_write_null(call->reply, call->resp);
    } else if (has_count) {
        pop_array(&c, end, most);
    } else {
        write_end(&c, end, 1);
        list_pop(&c.tree, end, 1);
    }
    return collection_finish(&c);
}

static void pop_from_any(struct collection *c, bool is_last, uint64_t most)
{
    pop_array(c, is_last ? LIST_END_TAIL : LIST_END_HEAD, most);
}

static enum command_result lmpop_run(struct command_call *call)
{
    return collection_pop_any(call, pop_from_any);
}

/* ---- moving ---------------------------------------------------------------------------------- */

static enum command_result move(struct command_call *call,
                                enum list_end from_end,
                                enum list_end to_end)
{
    struct collection from;
    struct collection to;
    if (!collection_open(&from, call, call->args[1])) {
        return from.stop;
    }
    if (from.tree.count == 0) {
        resp_write_null(call->reply, call->resp);
        return collection_finish(&from);
    }
    bool is_same = bytes_equal(call->args[1], call->args[2]);
    if (!is_same && !collection_open(&to, call, call->args[2])) {
        collection_close(&from);
        return to.stop;
    }
    write_end(&from, from_end, 1);
    list_move(&from.tree, from_end, is_same ? &from.tree : &to.tree, to_end);
    return is_same ? collection_finish(&from) : collection_finish_both(&from, &to);
}

static enum command_result lmove_run(struct command_call *call)
{
    enum list_end from_end;
    enum list_end to_end;
    if (!read_end(call->args[3], &from_end) || !read_end(call->args[4], &to_end)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    return move(call, from_end, to_end);
}

static enum command_result rpoplpush_run(struct command_call *call)
{
    return move(call, LIST_END_TAIL, LIST_END_HEAD);
}
