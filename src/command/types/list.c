/* Commands that find the elements of a list by index or by value. */
#include "model/keyspace/list.h"

#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"

static enum command_result lindex_run(struct command_call *call);
static enum command_result lset_run(struct command_call *call);
static enum command_result lrange_run(struct command_call *call);
static enum command_result ltrim_run(struct command_call *call);
static enum command_result linsert_run(struct command_call *call);
static enum command_result lrem_run(struct command_call *call);
static enum command_result lpos_run(struct command_call *call);

const struct command command_table_list[] = {
    {
        .name = "llen",
        .handler = collection_tell_count,
        .id = COMMAND_ID_LLEN,
        LIST_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Get the length of a list",
    },
    {
        .name = "lindex",
        .handler = lindex_run,
        .id = COMMAND_ID_LINDEX,
        LIST_COMMAND,
        .arity = 3,
        .syntax = "key index:int",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "1.0.0",
        .complexity =
            "O(N) where N is the number of elements to traverse to get to the element at index. "
            "This makes asking for the first or the last element of the list O(1).",
        .summary = "Get an element from a list by its index",
    },
    {
        .name = "lset",
        .handler = lset_run,
        .id = COMMAND_ID_LSET,
        LIST_COMMAND,
        .arity = 4,
        .syntax = "key index:int element",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the length of the list. Setting either the first or the "
                      "last element of the list is O(1).",
        .summary = "Set the value of an element in a list by its index",
    },
    {
        .name = "lrange",
        .handler = lrange_run,
        .id = COMMAND_ID_LRANGE,
        LIST_COMMAND,
        .arity = 4,
        .syntax = "key start:int stop:int",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "1.0.0",
        .complexity = "O(S+N) where S is the distance of start offset from HEAD for small lists, "
                      "from nearest end (HEAD or TAIL) for large lists; and N is the number of "
                      "elements in the specified range.",
        .summary = "Get a range of elements from a list",
    },
    {
        .name = "ltrim",
        .handler = ltrim_run,
        .id = COMMAND_ID_LTRIM,
        LIST_COMMAND,
        .arity = 4,
        .syntax = "key start:int stop:int",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of elements to be removed by the operation.",
        .summary = "Trim a list to the specified range",
    },
    {
        .name = "linsert",
        .handler = linsert_run,
        .id = COMMAND_ID_LINSERT,
        LIST_COMMAND,
        .arity = 5,
        .syntax = "key <BEFORE | AFTER> pivot element",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},
        .since = "2.2.0",
        .complexity =
            "O(N) where N is the number of elements to traverse before seeing the value pivot. "
            "This means that inserting somewhere on the left end on the list (head) can be "
            "considered O(1) and inserting somewhere on the right end (tail) is O(N).",
        .summary = "Insert an element before or after another element in a list",
    },
    {
        .name = "lrem",
        .handler = lrem_run,
        .id = COMMAND_ID_LREM,
        LIST_COMMAND,
        .arity = 4,
        .syntax = "key count:int element",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "1.0.0",
        .complexity =
            "O(N+M) where N is the length of the list and M is the number of elements removed.",
        .summary = "Remove elements from a list",
    },
    {
        .name = "lpos",
        .handler = lpos_run,
        .id = COMMAND_ID_LPOS,
        LIST_COMMAND,
        .arity = -3,
        .syntax = "key element [RANK rank:int] [COUNT num-matches:int] [MAXLEN len:int]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.0.6",
        .complexity = "O(N) where N is the number of elements in the list, for the average case. "
                      "When searching for elements near the head or the tail of the list, or when "
                      "the MAXLEN option is provided, the command may run in constant time.",
        .summary = "Return the index of matching elements on a list",
    },
    {.name = NULL},
};

/* ---- by index -------------------------------------------------------------------------------- */

/* A negative index counts from the tail. Returns false if there is no such element. */
static bool rank_of(const struct tree *t, int64_t index, uint64_t *out_rank)
{
    *out_rank = index < 0 ? t->count - collection_magnitude(index) : (uint64_t)index;
    return *out_rank < t->count;
}

static enum command_result lindex_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    int64_t index = 0;
    uint64_t rank = 0;
    if (c.tree.count > 0 && !bytes_to_i64(call->args[2], &index)) {
        return collection_refuse(&c, ERROR_NOT_AN_INTEGER);
    }
    if (rank_of(&c.tree, index, &rank)) {
        collection_write_at(&c, rank, COLLECTION_VALUES);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}

static enum command_result lset_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    int64_t index = 0;
    uint64_t rank = 0;
    if (c.tree.count == 0) {
        return collection_refuse(&c, "ERR no such key");
    }
    if (!bytes_to_i64(call->args[2], &index)) {
        return collection_refuse(&c, ERROR_NOT_AN_INTEGER);
    }
    if (!rank_of(&c.tree, index, &rank)) {
        return collection_refuse(&c, "ERR index out of range");
    }
    tree_replace(&c.tree, rank, &(struct item){.value = call->args[3]});
    resp_write_simple(call->reply, "OK");
    return collection_finish(&c);
}

/* Works like collection_open, and finds the elements from the index args[2] to args[3]. */
static bool open_span(struct collection *c,
                      struct command_call *call,
                      struct collection_span *out_span)
{
    int64_t start = 0;
    int64_t stop = 0;
    c->stop = COMMAND_ERROR;
    if (!argument_integer(call, call->args[2], &start) ||
        !argument_integer(call, call->args[3], &stop) || !collection_open(c, call, call->args[1])) {
        return false;
    }
    *out_span = collection_span(c, start, stop);
    return true;
}

static enum command_result lrange_run(struct command_call *call)
{
    struct collection c;
    struct collection_span span;
    if (!open_span(&c, call, &span)) {
        return c.stop;
    }
    resp_write_array(call->reply, span.count);
    tree_range(&c.tree, span.first, span.count, TREE_FORWARD);
    collection_write_range(&c, COLLECTION_VALUES);
    return collection_finish(&c);
}

static enum command_result ltrim_run(struct command_call *call)
{
    struct collection c;
    struct collection_span span;
    if (!open_span(&c, call, &span)) {
        return c.stop;
    }
    if (span.count < c.tree.count) {
        list_trim(&c.tree, span.first, span.count);
    } else if (span.count > 0) {
        pages_save(&c.tree.pages, &c.object); /* In Redis, WATCH takes even this for a change. */
    }
    resp_write_simple(call->reply, "OK");
    return collection_finish(&c);
}

/* ---- by value -------------------------------------------------------------------------------- */

static enum command_result linsert_run(struct command_call *call)
{
    bool is_after = bytes_equal_nocase(call->args[2], "after");
    if (!is_after && !bytes_equal_nocase(call->args[2], "before")) {
        return command_fail(call, ERROR_SYNTAX);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    list_range(&c.tree, LIST_END_HEAD, 0, c.tree.count);
    if (list_find_next(&c.tree, call->args[3])) {
        struct item item = {.value = call->args[4]};
        tree_insert(&c.tree, c.tree.rank + (is_after ? 1 : 0), &item);
        resp_write_integer(call->reply, (int64_t)c.tree.count);
    } else {
        resp_write_integer(call->reply, c.tree.count > 0 ? -1 : 0);
    }
    return collection_finish(&c);
}

static enum list_end end_of_sign(int64_t value)
{
    return value < 0 ? LIST_END_TAIL : LIST_END_HEAD;
}

/* Turns a client's limit, in which 0 means none, into a number of elements. */
static uint64_t at_most(const struct tree *t, uint64_t limit)
{
    return limit > 0 && limit < t->count ? limit : t->count;
}

static enum command_result lrem_run(struct command_call *call)
{
    int64_t count = 0;
    if (!argument_integer(call, call->args[2], &count)) {
        return COMMAND_ERROR;
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    uint64_t most = at_most(&c.tree, collection_magnitude(count));
    uint64_t removed = list_remove_equal(&c.tree, end_of_sign(count), call->args[3], most);
    resp_write_integer(call->reply, (int64_t)removed);
    return collection_finish(&c);
}

struct lpos_options {
    int64_t match; /* RANK: the number of the first match to tell */
    bool has_count;
    uint64_t count;
    uint64_t compared_max;
};

/* Returns an error text, or NULL. */
static const char *read_lpos_option(struct bytes name, struct bytes value, struct lpos_options *o)
{
    if (bytes_equal_nocase(name, "count")) {
        o->has_count = true;
        return collection_read_count(value, 0, &o->count) ? NULL : "ERR COUNT can't be negative";
    }
    if (bytes_equal_nocase(name, "maxlen")) {
        return collection_read_count(value, 0, &o->compared_max) ? NULL
                                                                 : "ERR MAXLEN can't be negative";
    }
    if (!bytes_equal_nocase(name, "rank")) {
        return ERROR_SYNTAX;
    }
    if (bytes_equal_text(value, "0")) {
        return "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
               "or use negative to start from the end of the list";
    }
    return collection_read_signed(value, &o->match);
}

/* Writes an array with the indexes of the next matches in the range. */
static void write_indexes(struct collection *c, struct bytes value, uint64_t most)
{
    struct buf *reply = c->call->reply;
    struct buf indexes = buf_empty(LIMIT_REPLY_ELEMENTS_BYTES + RESP_FRAME_BYTES_MAX);
    size_t count = 0;
    while (collection_reply_fits(c, indexes.size) && count < most &&
           list_find_next(&c->tree, value)) {
        resp_write_integer(&indexes, (int64_t)c->tree.rank);
        count++;
    }
    resp_write_array(reply, count);
    if (collection_is_good(c)) {
        if (view_copy(c->call->view, buf_reserve(reply, indexes.size), buf_bytes(&indexes))) {
            buf_extend(reply, indexes.size);
        } else {
            c->tree.pages.status = STATUS_NOT_CACHED;
        }
    }
    buf_deinit(&indexes);
}

static enum command_result lpos_run(struct command_call *call)
{
    struct lpos_options options = {.match = 1};
    for (size_t i = 3; i < call->arg_count; i += 2) {
        const char *error = i + 1 < call->arg_count
                                ? read_lpos_option(call->args[i], call->args[i + 1], &options)
                                : ERROR_SYNTAX;
        if (error != NULL) {
            return command_fail(call, error);
        }
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes value = call->args[2];
    uint64_t to_skip = collection_magnitude(options.match) - 1;
    list_range(&c.tree, end_of_sign(options.match), 0, at_most(&c.tree, options.compared_max));
    while (to_skip > 0 && list_find_next(&c.tree, value)) {
        to_skip--;
    }
    if (options.has_count) {
        write_indexes(&c, value, at_most(&c.tree, options.count));
    } else if (list_find_next(&c.tree, value)) {
        resp_write_integer(call->reply, (int64_t)c.tree.rank);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}
