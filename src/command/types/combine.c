/* Commands that combine several sets or sorted sets: unions, intersections and differences. */
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "command/types/number.h"
#include "command/types/string_access.h"
#include "model/keyspace/algebra.h"
#include "model/keyspace/set.h"

static enum command_result combine_run(struct command_call *call);

#define SET_READ_COMMAND                                                                           \
    .handler = combine_run, SET_COMMAND, .arity = -2, .syntax = "key ...", .flags = COMMAND_READ,  \
    .keys = {.first = 1, .last = -1, .step = 1, .access = "RO access"}, .since = "1.0.0",          \
    .tips = "nondeterministic_output_order"

#define SET_STORE_COMMAND                                                                          \
    .handler = combine_run, SET_COMMAND, .arity = -3, .syntax = "destination:key key ...",         \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES, .since = "1.0.0"

#define ZSET_READ_COMMAND                                                                          \
    .handler = combine_run, ZSET_COMMAND, .arity = -3, .flags = COMMAND_READ,                      \
    .keys = {.first = 2, .last = -1, .step = 1, .is_counted = true, .access = "RO access"}

#define ZSET_STORE_COMMAND                                                                         \
    .handler = combine_run, ZSET_COMMAND, .arity = -4,                                             \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES,                    \
    .keys = {.first = 3,                                                                           \
             .last = -1,                                                                           \
             .step = 1,                                                                            \
             .is_counted = true,                                                                   \
             .has_destination = true,                                                              \
             .access = "OW update|RO access"}

const struct command command_table_combine[] = {
    {
        .name = "sunion",
        SET_READ_COMMAND,
        .id = COMMAND_ID_SUNION,
        .complexity = "O(N) where N is the total number of elements in all given sets.",
        .summary = "Add multiple sets",
    },
    {
        .name = "sunionstore",
        SET_STORE_COMMAND,
        .id = COMMAND_ID_SUNIONSTORE,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "OW update|RO access"},
        .complexity = "O(N) where N is the total number of elements in all given sets.",
        .summary = "Add multiple sets and store the resulting set in a key",
    },
    {
        .name = "sinter",
        SET_READ_COMMAND,
        .id = COMMAND_ID_SINTER,
        .complexity = "O(N*M) worst case where N is the cardinality of the smallest set and M is "
                      "the number of sets.",
        .summary = "Intersect multiple sets",
    },
    {
        .name = "sinterstore",
        SET_STORE_COMMAND,
        .id = COMMAND_ID_SINTERSTORE,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RW update|RO access"},
        .complexity = "O(N*M) worst case where N is the cardinality of the smallest set and M is "
                      "the number of sets.",
        .summary = "Intersect multiple sets and store the resulting set in a key",
    },
    {
        .name = "sdiff",
        SET_READ_COMMAND,
        .id = COMMAND_ID_SDIFF,
        .complexity = "O(N) where N is the total number of elements in all given sets.",
        .summary = "Subtract multiple sets",
    },
    {
        .name = "sdiffstore",
        SET_STORE_COMMAND,
        .id = COMMAND_ID_SDIFFSTORE,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "OW update|RO access"},
        .complexity = "O(N) where N is the total number of elements in all given sets.",
        .summary = "Subtract multiple sets and store the resulting set in a key",
    },
    {
        .name = "sintercard",
        .handler = combine_run,
        .id = COMMAND_ID_SINTERCARD,
        SET_COMMAND,
        .arity = -3,
        .syntax = "numkeys:int key ... [LIMIT limit:int]",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = -1, .step = 1, .is_counted = true, .access = "RO access"},
        .since = "7.0.0",
        .complexity = "O(N*M) worst case where N is the cardinality of the smallest set and M is "
                      "the number of sets.",
        .summary = "Intersect multiple sets and return the cardinality of the result",
    },
    {
        .name = "zunion",
        ZSET_READ_COMMAND,
        .id = COMMAND_ID_ZUNION,
        .syntax = "numkeys:int key ... [WEIGHTS weight:double ...] [AGGREGATE <SUM | MIN | MAX>] "
                  "[WITHSCORES]",
        .since = "6.2.0",
        .complexity = "O(N)+O(M*log(M)) with N being the sum of the sizes of the input sorted "
                      "sets, and M being the number of elements in the resulting sorted set.",
        .summary = "Add multiple sorted sets",
    },
    {
        .name = "zunionstore",
        ZSET_STORE_COMMAND,
        .id = COMMAND_ID_ZUNIONSTORE,
        .syntax = "destination:key numkeys:int key ... [WEIGHTS weight:double ...] [AGGREGATE <SUM "
                  "| MIN | MAX>]",
        .since = "2.0.0",
        .complexity = "O(N)+O(M log(M)) with N being the sum of the sizes of the input sorted "
                      "sets, and M being the number of elements in the resulting sorted set.",
        .summary = "Add multiple sorted sets and store the resulting sorted set in a new key",
    },
    {
        .name = "zinter",
        ZSET_READ_COMMAND,
        .id = COMMAND_ID_ZINTER,
        .syntax = "numkeys:int key ... [WEIGHTS weight:double ...] [AGGREGATE <SUM | MIN | MAX>] "
                  "[WITHSCORES]",
        .since = "6.2.0",
        .complexity = "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K "
                      "being the number of input sorted sets and M being the number of elements in "
                      "the resulting sorted set.",
        .summary = "Intersect multiple sorted sets",
    },
    {
        .name = "zinterstore",
        ZSET_STORE_COMMAND,
        .id = COMMAND_ID_ZINTERSTORE,
        .syntax = "destination:key numkeys:int key ... [WEIGHTS weight:double ...] [AGGREGATE <SUM "
                  "| MIN | MAX>]",
        .since = "2.0.0",
        .complexity = "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K "
                      "being the number of input sorted sets and M being the number of elements in "
                      "the resulting sorted set.",
        .summary = "Intersect multiple sorted sets and store the resulting sorted set in a new key",
    },
    {
        .name = "zdiff",
        ZSET_READ_COMMAND,
        .id = COMMAND_ID_ZDIFF,
        .syntax = "numkeys:int key ... [WITHSCORES]",
        .since = "6.2.0",
        .complexity =
            "O(L + (N-K)log(N)) worst case where L is the total number of elements in all the "
            "sets, N is the size of the first set, and K is the size of the result set.",
        .summary = "Subtract multiple sorted sets",
    },
    {
        .name = "zdiffstore",
        ZSET_STORE_COMMAND,
        .id = COMMAND_ID_ZDIFFSTORE,
        .syntax = "destination:key numkeys:int key ...",
        .since = "6.2.0",
        .complexity =
            "O(L + (N-K)log(N)) worst case where L is the total number of elements in all the "
            "sets, N is the size of the first set, and K is the size of the result set.",
        .summary = "Subtract multiple sorted sets and store the resulting sorted set in a new key",
    },
    {
        .name = "zintercard",
        ZSET_READ_COMMAND,
        .id = COMMAND_ID_ZINTERCARD,
        .syntax = "numkeys:int key ... [LIMIT limit:int]",
        .since = "7.0.0",
        .complexity = "O(N*K) worst case with N being the smallest input sorted set, K being the "
                      "number of input sorted sets.",
        .summary = "Intersect multiple sorted sets and return the cardinality of the result",
    },
    {.name = NULL},
};

enum outcome {
    TOLD,
    STORED, /* in the key args[1] */
    COUNTED,
};

struct form {
    enum algebra_kind kind;
    enum outcome outcome;
};

static const struct form forms[] = {
    [COMMAND_ID_SUNION] = {ALGEBRA_UNION, TOLD},
    [COMMAND_ID_SUNIONSTORE] = {ALGEBRA_UNION, STORED},
    [COMMAND_ID_SINTER] = {ALGEBRA_INTERSECTION, TOLD},
    [COMMAND_ID_SINTERSTORE] = {ALGEBRA_INTERSECTION, STORED},
    [COMMAND_ID_SINTERCARD] = {ALGEBRA_INTERSECTION, COUNTED},
    [COMMAND_ID_SDIFF] = {ALGEBRA_DIFFERENCE, TOLD},
    [COMMAND_ID_SDIFFSTORE] = {ALGEBRA_DIFFERENCE, STORED},
    [COMMAND_ID_ZUNION] = {ALGEBRA_UNION, TOLD},
    [COMMAND_ID_ZUNIONSTORE] = {ALGEBRA_UNION, STORED},
    [COMMAND_ID_ZINTER] = {ALGEBRA_INTERSECTION, TOLD},
    [COMMAND_ID_ZINTERSTORE] = {ALGEBRA_INTERSECTION, STORED},
    [COMMAND_ID_ZINTERCARD] = {ALGEBRA_INTERSECTION, COUNTED},
    [COMMAND_ID_ZDIFF] = {ALGEBRA_DIFFERENCE, TOLD},
    [COMMAND_ID_ZDIFFSTORE] = {ALGEBRA_DIFFERENCE, STORED},
};

struct request {
    struct command_call *call;
    const struct form *form;
    struct algebra algebra;
    size_t first_key;
    bool has_scores;
    uint64_t limit; /* 0 for none */
};

/* ---- arguments ------------------------------------------------------------------------------- */

/* Finds out how many keys there are to combine. */
static enum command_result read_key_count(struct request *r)
{
    struct command_call *call = r->call;
    size_t left = call->arg_count - r->first_key;
    int64_t stated = (int64_t)left;
    bool is_number =
        !call->command->keys.is_counted || bytes_to_i64(call->args[r->first_key - 1], &stated);
    bool is_set = call->command->type == OBJECT_TYPE_SET;
    if (is_set && (!is_number || stated < 1)) {
        return command_fail(call, COLLECTION_NO_KEYS);
    }
    if (!is_number) {
        return command_fail(call, ERROR_NOT_AN_INTEGER);
    }
    if (stated < 1) {
        return command_failf(call,
                             "ERR at least 1 input key is needed for '%s' command",
                             call->command->name);
    }
    if ((uint64_t)stated > left) {
        return command_fail(call,
                            is_set ? "ERR Number of keys can't be greater than number of args"
                                   : ERROR_SYNTAX);
    }
    r->algebra.operand_count = (size_t)stated;
    return COMMAND_DONE;
}

static enum command_result read_weights(struct request *r, const struct bytes *texts)
{
    for (size_t i = 0; i < r->algebra.operand_count; i++) {
        if (!view_spend(r->call->view, number_parse_work(texts[i]))) {
            return COMMAND_NOT_CACHED;
        }
        if (!number_score_parse(texts[i], &r->algebra.operands[i].weight)) {
            return command_fail(r->call, "ERR weight value is not a float");
        }
    }
    return COMMAND_DONE;
}

static enum command_result read_aggregate(struct request *r, struct bytes word)
{
    static const char *const words[] =
        {[ALGEBRA_SUM] = "sum", [ALGEBRA_MIN] = "min", [ALGEBRA_MAX] = "max"};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (bytes_equal_nocase(word, words[i])) {
            r->algebra.aggregate = (enum algebra_aggregate)i;
            return COMMAND_DONE;
        }
    }
    return command_fail(r->call, ERROR_SYNTAX);
}

static enum command_result read_options(struct request *r)
{
    struct command_call *call = r->call;
    size_t count = r->algebra.operand_count;
    enum outcome outcome = r->form->outcome;
    bool has_weights = r->form->kind != ALGEBRA_DIFFERENCE && outcome != COUNTED;
    enum command_result result = COMMAND_DONE;
    for (size_t i = r->first_key + count; i < call->arg_count && result == COMMAND_DONE; i++) {
        struct bytes word = call->args[i];
        size_t left = call->arg_count - i - 1;
        if (has_weights && left >= count && bytes_equal_nocase(word, "weights")) {
            result = read_weights(r, call->args + i + 1);
            i += count;
        } else if (has_weights && left > 0 && bytes_equal_nocase(word, "aggregate")) {
            result = read_aggregate(r, call->args[++i]);
        } else if (outcome == TOLD && bytes_equal_nocase(word, "withscores")) {
            r->has_scores = true;
        } else if (outcome != COUNTED || left == 0 || !bytes_equal_nocase(word, "limit")) {
            result = command_fail(call, ERROR_SYNTAX);
        } else if (!collection_read_count(call->args[++i], 0, &r->limit)) {
            result = command_fail(call, "ERR LIMIT can't be negative");
        }
    }
    return result;
}

/* The commands of sorted sets take sets, too. */
static enum command_result read_operands(struct request *r)
{
    struct command_call *call = r->call;
    for (size_t i = 0; i < r->algebra.operand_count; i++) {
        struct algebra_operand *operand = &r->algebra.operands[i];
        struct collection c;
        *operand = (struct algebra_operand){.key = call->args[r->first_key + i],
                                            .weight = 1,
                                            .position = i};
        enum status status = view_spend(call->view, WORK_PAGE)
                                 ? command_look_up(call, operand->key, &operand->object)
                                 : STATUS_NOT_CACHED;
        if (status == STATUS_NOT_CACHED) {
            return COMMAND_NOT_CACHED;
        }
        if (status == STATUS_NOT_FOUND) {
            operand->object = (struct object){.type = OBJECT_TYPE_SET};
        }
        if (operand->object.type != OBJECT_TYPE_SET &&
            operand->object.type != call->command->type) {
            return command_fail(call, STRING_WRONG_TYPE);
        }
        if (!collection_open_object(&c, call, operand->key, &operand->object)) {
            return c.stop;
        }
        operand->count = collection_count(&c);
        collection_close(&c);
    }
    return COMMAND_DONE;
}

/* ---- results --------------------------------------------------------------------------------- */

static void tell(const struct request *r, struct collection *c, struct worktable *w)
{
    unsigned parts = r->has_scores ? collection_pairs(r->call) : COLLECTION_FIELDS;
    if (c->tree.type == OBJECT_TYPE_SET) {
        (void)set_sort_small(w);
        resp_write_set(r->call->reply, r->call->resp, w->count);
    } else {
        worktable_sort_by_score(w);
        collection_write_header(c, w->count, parts);
    }
    for (uint32_t i = 0; i < w->count && pages_spend(&c->tree.pages, WORK_MISS); i++) {
        const struct element *e = worktable_at(w, i);
        collection_write_member(c, element_name(e), e->score, parts);
    }
}

static enum command_result combine(const struct request *r)
{
    struct command_call *call = r->call;
    enum outcome outcome = r->form->outcome;
    struct collection c;
    struct worktable table;
    if (!collection_create(&c,
                           call,
                           outcome == STORED ? &call->args[1] : NULL,
                           call->command->type)) {
        return c.stop;
    }
    if (outcome == COUNTED) {
        uint64_t count = algebra_count(&r->algebra, &c.tree, r->limit > 0 ? r->limit : UINT64_MAX);
        resp_write_integer(call->reply, (int64_t)count);
        return collection_finish(&c);
    }
    algebra_combine(&r->algebra, &c.tree, &table);
    if (outcome == TOLD) {
        tell(r, &c, &table);
    } else {
        type_ops(c.tree.type)->load(&table);
        resp_write_integer(call->reply, table.count);
    }
    worktable_deinit(&table);
    return collection_finish(&c);
}

static enum command_result combine_run(struct command_call *call)
{
    const struct form *form = &forms[call->command->id];
    const struct command_keys *keys = &call->command->keys;
    struct request r = {
        .call = call,
        .form = form,
        .algebra = {.kind = form->kind, .seed = call->seed},
        .first_key = (size_t)keys->first + (form->outcome == STORED && !keys->is_counted ? 1 : 0),
    };
    enum command_result result = read_key_count(&r);
    if (result != COMMAND_DONE) {
        return result;
    }
    r.algebra.operands = mem_alloc(r.algebra.operand_count * sizeof r.algebra.operands[0]);
    /* Redis finds a wrong type before a wrong option, except in SINTERCARD. */
    bool is_set = call->command->type == OBJECT_TYPE_SET;
    result = is_set ? read_options(&r) : COMMAND_DONE;
    result = result == COMMAND_DONE ? read_operands(&r) : result;
    result = result == COMMAND_DONE && !is_set ? read_options(&r) : result;
    result = result == COMMAND_DONE ? combine(&r) : result;
    mem_free(r.algebra.operands);
    return result;
}
