/* Commands on the members of one set, and SMOVE. */
#include "model/keyspace/set.h"

#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"

static enum command_result sismember_run(struct command_call *call);
static enum command_result smembers_run(struct command_call *call);
static enum command_result sadd_run(struct command_call *call);
static enum command_result spop_run(struct command_call *call);
static enum command_result smove_run(struct command_call *call);

const struct command command_table_set[] = {
    {
        .name = "scard",
        .handler = collection_tell_count,
        .id = COMMAND_ID_SCARD,
        SET_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Get the number of members in a set",
    },
    {
        .name = "sismember",
        .handler = sismember_run,
        .id = COMMAND_ID_SISMEMBER,
        SET_COMMAND,
        .arity = 3,
        .syntax = "key member",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Determine if a given value is a member of a set",
    },
    {
        .name = "smismember",
        .handler = sismember_run,
        .id = COMMAND_ID_SMISMEMBER,
        SET_COMMAND,
        .arity = -3,
        .syntax = "key member ...",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.2.0",
        .complexity = "O(N) where N is the number of elements being checked for membership",
        .summary = "Returns the membership associated with the given elements for a set",
    },
    {
        .name = "smembers",
        .handler = smembers_run,
        .id = COMMAND_ID_SMEMBERS,
        SET_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the set cardinality.",
        .summary = "Get all the members in a set",
        .tips = "nondeterministic_output_order",
    },
    {
        .name = "sadd",
        .handler = sadd_run,
        .id = COMMAND_ID_SADD,
        SET_COMMAND,
        .arity = -3,
        .syntax = "key member ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},
        .since = "1.0.0",
        .complexity = "O(1) for each element added, so O(N) to add N elements when the command is "
                      "called with multiple arguments.",
        .summary = "Add one or more members to a set",
    },
    {
        .name = "srem",
        .handler = collection_remove_named,
        .id = COMMAND_ID_SREM,
        SET_COMMAND,
        .arity = -3,
        .syntax = "key member ...",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of members to be removed.",
        .summary = "Remove one or more members from a set",
    },
    {
        .name = "spop",
        .handler = spop_run,
        .id = COMMAND_ID_SPOP,
        SET_COMMAND,
        .arity = -2,
        .syntax = "key [count:int]",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access delete"},
        .since = "1.0.0",
        .complexity = "Without the count argument O(1), otherwise O(N) where N is the value of the "
                      "passed count.",
        .summary = "Remove and return one or multiple random members from a set",
        .tips = "nondeterministic_output",
    },
    {
        .name = "smove",
        .handler = smove_run,
        .id = COMMAND_ID_SMOVE,
        SET_COMMAND,
        .arity = 4,
        .syntax = "source:key destination:key member",
        .flags = COMMAND_WRITE | COMMAND_FAST,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RW access delete|RW insert"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Move a member from one set to another",
    },
    {.name = NULL},
};

/* ---- reading --------------------------------------------------------------------------------- */

static enum command_result sismember_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (call->command->id == COMMAND_ID_SMISMEMBER) {
        resp_write_array(call->reply, call->arg_count - 2);
    }
    for (size_t i = 2; i < call->arg_count && pages_spend(&c.tree.pages, WORK_ITEM); i++) {
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 1);
        resp_write_integer(call->reply, set_has(&c.tree, call->args[i]) ? 1 : 0);
    }
    return collection_finish(&c);
}

static void write_all(struct collection *c)
{
    resp_write_set(c->call->reply, c->call->resp, c->tree.count);
    tree_range(&c->tree, 0, c->tree.count, TREE_FORWARD);
    tree_expect_range(&c->tree);
    collection_write_range(c, COLLECTION_FIELDS);
}

static enum command_result smembers_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    write_all(&c);
    return collection_finish(&c);
}

/* ---- changing -------------------------------------------------------------------------------- */

static enum command_result sadd_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    int64_t added = 0;
    for (size_t i = 2; i < call->arg_count && collection_is_good(&c); i++) {
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 1);
        added += set_add(&c.tree, call->args[i], call->seed) ? 1 : 0;
    }
    resp_write_integer(call->reply, added);
    return collection_finish(&c);
}

static void pop_random(struct collection *c, uint64_t count)
{
    uint64_t seed = prng_mix(c->call->seed);
    for (uint64_t i = 0; i < count && collection_is_good(c); i++) {
        uint64_t rank = prng_mix(seed + i) % c->tree.count;
        collection_write_at(c, rank, COLLECTION_FIELDS);
        tree_remove(&c->tree, rank, 1);
    }
}

static enum command_result spop_run(struct command_call *call)
{
    bool has_count = call->arg_count == 3;
    uint64_t count = 1;
    if (call->arg_count > 3) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (has_count && !collection_read_count(call->args[2], 0, &count)) {
        return command_fail(call, COLLECTION_NOT_POSITIVE);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (has_count && count >= c.tree.count) {
        write_all(&c);
        tree_remove(&c.tree, 0, c.tree.count);
    } else if (c.tree.count == 0) {
        resp_write_null(call->reply, call->resp);
    } else {
        if (has_count) {
            resp_write_set(call->reply, call->resp, count);
        }
        pop_random(&c, count);
    }
    return collection_finish(&c);
}

static enum command_result smove_run(struct command_call *call)
{
    struct bytes member = call->args[3];
    struct collection from;
    struct collection to;
    if (!collection_open(&from, call, call->args[1])) {
        return from.stop;
    }
    if (from.tree.count == 0 || bytes_equal(call->args[1], call->args[2])) {
        resp_write_integer(call->reply, set_has(&from.tree, member) ? 1 : 0);
        return collection_finish(&from);
    }
    if (!collection_open(&to, call, call->args[2])) {
        collection_close(&from);
        return to.stop;
    }
    bool is_moved = set_remove(&from.tree, member);
    if (is_moved) {
        (void)set_add(&to.tree, member, call->seed);
    }
    resp_write_integer(call->reply, is_moved ? 1 : 0);
    return collection_finish_both(&from, &to);
}
