/*
 * A gateway finds what is to be removed some time before it removes it. So these internal commands
 * take only what is still the same then (INDEX-7).
 */
#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/search.h"
#include "command/types/collection.h"
#include "model/keyspace/hash.h"

/* DELTYPED type key [key …] deletes those keys that have the type of this name, and counts them. */
enum command_result search_delete_typed(struct command_call *call)
{
    struct object object;
    for (size_t i = 2; i < call->arg_count; i++) {
        if (view_get(call->view, call->args[i], &object) == STATUS_NOT_CACHED) {
            return COMMAND_NOT_CACHED; /* before the first deletion (DATA-3) */
        }
    }
    int64_t deleted = 0;
    for (size_t i = 2; i < call->arg_count; i++) {
        enum status s = view_get(call->view, call->args[i], &object);
        if (s == STATUS_OK && bytes_equal_text(call->args[1], type_ops(object.type)->name)) {
            s = view_delete(call->view, call->args[i]);
            deleted += s == STATUS_OK ? 1 : 0;
        }
        ensure(s != STATUS_NOT_CACHED);
    }
    return command_integer(call, deleted);
}

/*
 * UNDEFINE key name definition removes the field if it has this value, and replies 1 or 0. It adds
 * the empty field that keeps the hash alive, because a full disk would refuse a command for that.
 */
enum command_result search_undefine(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes stored;
    bool is_same = hash_get(&c.tree, call->args[2], &stored) && bytes_equal(stored, call->args[3]);
    if (is_same) {
        (void)hash_set(&c.tree, bytes_of_text(""), bytes_of_text(""), call->seed);
        (void)hash_delete(&c.tree, call->args[2]);
    }
    resp_write_integer(call->reply, is_same ? 1 : 0);
    return collection_finish(&c);
}

enum command_result search_last_flush(struct command_call *call)
{
    return command_integer(call, (int64_t)view_count(call->view).last_flush);
}
