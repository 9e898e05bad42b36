/* Commands that pop the members with the lowest or the highest scores. */
#include "command/argument.h"
#include "command/types/collection.h"

static enum command_result zpop_run(struct command_call *call);
static enum command_result zmpop_run(struct command_call *call);

#define POP_COMMAND                                                                                \
    .handler = zpop_run, ZSET_COMMAND, .arity = -2, .syntax = "key [count:int]",                   \
    .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,                                         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access delete"}, .since = "5.0.0",    \
    .complexity = "O(log(N)*M) with N being the number of elements in the sorted set, and M "      \
                  "being the number of elements popped."

const struct command command_table_zset_pop[] = {
    {
        .name = "zpopmin",
        POP_COMMAND,
        .id = COMMAND_ID_ZPOPMIN,
        .summary = "Remove and return members with the lowest scores in a sorted set",
    },
    {
        .name = "zpopmax",
        POP_COMMAND,
        .id = COMMAND_ID_ZPOPMAX,
        .summary = "Remove and return members with the highest scores in a sorted set",
    },
    {
        .name = "zmpop",
        .handler = zmpop_run,
        .id = COMMAND_ID_ZMPOP,
        ZSET_COMMAND,
        .arity = -4,
        .syntax = "numkeys:int key ... <MIN | MAX> [COUNT count:int]",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys =
            {.first = 2, .last = -1, .step = 1, .is_counted = true, .access = "RW access delete"},
        .since = "7.0.0",
        .complexity =
            "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of "
            "elements in the sorted set, and M being the number of elements popped.",
        .summary = "Remove and return members with scores in a sorted set",
    },
    {.name = NULL},
};

static void pop(struct collection *c, bool is_highest, uint64_t most, unsigned parts)
{
    uint64_t total = zset_count(&c->tree);
    uint64_t count = MIN(most, total);
    collection_write_header(c, count, parts);
    if (count > 0) {
        tree_range(&c->tree,
                   is_highest ? total - 1 : 0,
                   count,
                   is_highest ? TREE_BACKWARD : TREE_FORWARD);
        collection_write_range(c, parts);
        zset_remove_ranks(&c->tree, is_highest ? total - count : 0, count);
    }
}

static enum command_result zpop_run(struct command_call *call)
{
    bool has_count = call->arg_count == 3;
    uint64_t most = 1;
    if (call->arg_count > 3) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (has_count && !collection_read_count(call->args[2], 0, &most)) {
        return command_fail(call, COLLECTION_NOT_POSITIVE);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    pop(&c,
        call->command->id == COMMAND_ID_ZPOPMAX,
        most,
        has_count ? collection_pairs(call) : COLLECTION_PAIRS);
    return collection_finish(&c);
}

static void pop_from_any(struct collection *c, bool is_highest, uint64_t most)
{
    pop(c, is_highest, most, COLLECTION_PAIRS | COLLECTION_NESTED);
}

static enum command_result zmpop_run(struct command_call *call)
{
    return collection_pop_any(call, pop_from_any);
}
