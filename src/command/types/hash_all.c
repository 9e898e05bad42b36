/* Commands on all fields of a hash. */
#include "base/protocol/resp_writer.h"
#include "command/types/collection.h"

static enum command_result all_run(struct command_call *call);

#define WHOLE_HASH_COMMAND                                                                         \
    .handler = all_run, HASH_COMMAND, .arity = 2, .syntax = "key", .flags = COMMAND_READ,          \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}, .since = "2.0.0",           \
    .complexity = "O(N) where N is the size of the hash.", .tips = "nondeterministic_output_order"

const struct command command_table_hash_all[] = {
    {
        .name = "hlen",
        .handler = collection_tell_count,
        .id = COMMAND_ID_HLEN,
        HASH_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Get the number of fields in a hash",
    },
    {
        .name = "hgetall",
        WHOLE_HASH_COMMAND,
        .form = COLLECTION_PAIRS,
        .id = COMMAND_ID_HGETALL,
        .summary = "Get all the fields and values in a hash",
    },
    {
        .name = "hkeys",
        WHOLE_HASH_COMMAND,
        .form = COLLECTION_FIELDS,
        .id = COMMAND_ID_HKEYS,
        .summary = "Get all the fields in a hash",
    },
    {
        .name = "hvals",
        WHOLE_HASH_COMMAND,
        .form = COLLECTION_VALUES,
        .id = COMMAND_ID_HVALS,
        .summary = "Get all the values in a hash",
    },
    {.name = NULL},
};

static enum command_result all_run(struct command_call *call)
{
    unsigned parts = call->command->form;
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (parts == COLLECTION_PAIRS) {
        resp_write_map(call->reply, call->resp, hash_count(&c.tree));
    } else {
        resp_write_array(call->reply, hash_count(&c.tree));
    }
    tree_range(&c.tree, 0, hash_stored(&c.tree), TREE_FORWARD);
    collection_write_range(&c, parts);
    return collection_finish(&c);
}
