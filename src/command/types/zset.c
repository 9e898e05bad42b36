/* Commands on the members of a sorted set that a client names. */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "command/types/number.h"

static enum command_result zscore_run(struct command_call *call);
static enum command_result zrank_run(struct command_call *call);
static enum command_result zadd_run(struct command_call *call);

#define RANK_ROW(id_, level_)                                                                      \
    .handler = zrank_run, .id = (id_),                                                             \
    COLLECTION_COMMAND(SECTION_SORTED_SET, OBJECT_TYPE_ZSET, level_), .arity = -3, .arity_max = 4, \
    .syntax = "key member [WITHSCORE]", .flags = COMMAND_READ | COMMAND_FAST,                      \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}, .since = "2.0.0",           \
    .complexity = "O(log(N))"
#define ZRANK_ROW(id, level)                                                                       \
    .name = "zrank", RANK_ROW(id, level),                                                          \
    .summary = "Determine the index of a member in a sorted set"
#define ZREVRANK_ROW(id, level)                                                                    \
    .name = "zrevrank", RANK_ROW(id, level), .form = true,                                         \
    .summary =                                                                                     \
        "Determine the index of a member in a sorted set, with scores ordered from high to low"

static const struct command zrank_score = {ZRANK_ROW(COMMAND_ID_ZRANK_SCORE, LEVEL_REDIS_8)};
static const struct command zrevrank_score = {
    ZREVRANK_ROW(COMMAND_ID_ZREVRANK_SCORE, LEVEL_REDIS_8)};

static bool has_option(const struct bytes *args, size_t arg_count)
{
    (void)args;
    return arg_count > 3;
}

const struct command command_table_zset[] = {
    {
        .name = "zcard",
        .handler = collection_tell_count,
        .id = COMMAND_ID_ZCARD,
        ZSET_COMMAND,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "1.2.0",
        .complexity = "O(1)",
        .summary = "Get the number of members in a sorted set",
    },
    {
        .name = "zscore",
        .handler = zscore_run,
        .id = COMMAND_ID_ZSCORE,
        ZSET_COMMAND,
        .arity = 3,
        .syntax = "key member",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "1.2.0",
        .complexity = "O(1)",
        .summary = "Get the score associated with the given member in a sorted set",
    },
    {
        .name = "zmscore",
        .handler = zscore_run,
        .id = COMMAND_ID_ZMSCORE,
        ZSET_COMMAND,
        .arity = -3,
        .syntax = "key member ...",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.2.0",
        .complexity = "O(N) where N is the number of members being requested.",
        .summary = "Get the score associated with the given members in a sorted set",
    },
    {ZRANK_ROW(COMMAND_ID_ZRANK, LEVEL_SETS), .extension = &zrank_score, .is_extended = has_option},
    {
        ZREVRANK_ROW(COMMAND_ID_ZREVRANK, LEVEL_SETS),
        .extension = &zrevrank_score,
        .is_extended = has_option,
    },
    {
        .name = "zadd",
        .handler = zadd_run,
        .id = COMMAND_ID_ZADD,
        ZSET_COMMAND,
        .arity = -4,
        .syntax = "key [NX | XX] [GT | LT] [CH] [INCR] <score:double member> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "1.2.0",
        .complexity =
            "O(log(N)) for each item added, where N is the number of elements in the sorted set.",
        .summary =
            "Add one or more members to a sorted set, or update its score if it already exists",
    },
    {
        .name = "zincrby",
        .handler = zadd_run,
        .id = COMMAND_ID_ZINCRBY,
        ZSET_COMMAND,
        .arity = 4,
        .syntax = "key increment:double member",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "1.2.0",
        .complexity = "O(log(N)) where N is the number of elements in the sorted set.",
        .summary = "Increment the score of a member in a sorted set",
    },
    {
        .name = "zrem",
        .handler = collection_remove_named,
        .id = COMMAND_ID_ZREM,
        ZSET_COMMAND,
        .arity = -3,
        .syntax = "key member ...",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "1.2.0",
        .complexity = "O(M*log(N)) with N being the number of elements in the sorted set and M the "
                      "number of elements to be removed.",
        .summary = "Remove one or more members from a sorted set",
    },
    {.name = NULL},
};

/* ---- reading --------------------------------------------------------------------------------- */

static enum command_result zscore_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (call->command->id == COMMAND_ID_ZMSCORE) {
        resp_write_array(call->reply, call->arg_count - 2);
    }
    for (size_t i = 2; i < call->arg_count && pages_spend(&c.tree.pages, WORK_ITEM); i++) {
        double score = 0;
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 1);
        if (zset_score(&c.tree, call->args[i], &score)) {
            collection_write_score(&c, score);
        } else {
            resp_write_null(call->reply, call->resp);
        }
    }
    return collection_finish(&c);
}

static enum command_result zrank_run(struct command_call *call)
{
    bool with_score = has_option(call->args, call->arg_count);
    if (with_score && !bytes_equal_nocase(call->args[3], "withscore")) {
        return command_fail(call, ERROR_SYNTAX);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    double score = 0;
    if (zset_score(&c.tree, call->args[2], &score)) {
        uint64_t rank = zset_rank(&c.tree, call->args[2], score);
        bool is_reversed = call->command->form != 0;
        if (with_score) {
            resp_write_array(call->reply, 2);
        }
        resp_write_integer(call->reply,
                           (int64_t)(is_reversed ? zset_count(&c.tree) - 1 - rank : rank));
        if (with_score) {
            collection_write_score(&c, score);
        }
    } else if (with_score) {
        resp_write_null_array(call->reply, call->resp);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}

/* ---- changing -------------------------------------------------------------------------------- */

/* This flag of ZADD follows those of zset_put. */
#define COUNTS_CHANGED (ZSET_INCREMENTS << 1)

static unsigned flag_of(struct bytes word)
{
    static const struct {
        const char *word;
        unsigned flag;
    } flags[] = {
        {"nx", ZSET_IF_ABSENT},
        {"xx", ZSET_IF_PRESENT},
        {"gt", ZSET_IF_GREATER},
        {"lt", ZSET_IF_LESS},
        {"incr", ZSET_INCREMENTS},
        {"ch", COUNTS_CHANGED},
    };
    for (size_t i = 0; i < COUNT_OF(flags); i++) {
        if (bytes_equal_nocase(word, flags[i].word)) {
            return flags[i].flag;
        }
    }
    return 0;
}

/* Checks the flags and the number of arguments behind them. Returns an error text, or NULL. */
static const char *problem_of(unsigned flags, size_t left)
{
    if (left == 0 || left % 2 != 0) {
        return ERROR_SYNTAX;
    }
    if ((flags & ZSET_IF_ABSENT) != 0 && (flags & ZSET_IF_PRESENT) != 0) {
        return "ERR XX and NX options at the same time are not compatible";
    }
    if (__builtin_popcount(flags & (ZSET_IF_ABSENT | ZSET_IF_GREATER | ZSET_IF_LESS)) > 1) {
        return "ERR GT, LT, and/or NX options at the same time are not compatible";
    }
    if ((flags & ZSET_INCREMENTS) != 0 && left > 2) {
        return "ERR INCR option supports a single increment-element pair";
    }
    return NULL;
}

static enum command_result increment(struct collection *c, size_t at, unsigned flags)
{
    struct command_call *call = c->call;
    double score = 0;
    (void)number_score_parse(call->args[at], &score);
    enum zset_outcome outcome = zset_put(&c->tree, call->args[at + 1], &score, flags, call->seed);
    if (outcome == ZSET_NOT_A_NUMBER) {
        return collection_refuse(c, "ERR resulting score is not a number (NaN)");
    }
    if (outcome == ZSET_SKIPPED) {
        resp_write_null(call->reply, call->resp);
    } else {
        collection_write_score(c, score);
    }
    return collection_finish(c);
}

static enum command_result put_all(struct collection *c, size_t first, unsigned flags)
{
    struct command_call *call = c->call;
    int64_t count = 0;
    for (size_t i = first;
         i < call->arg_count && pages_spend(&c->tree.pages, number_parse_work(call->args[i]));
         i += 2) {
        double score = 0;
        (void)number_score_parse(call->args[i], &score);
        hash_expect(&c->tree, call->args + i + 1, call->arg_count - i - 1, 2);
        enum zset_outcome outcome =
            zset_put(&c->tree, call->args[i + 1], &score, flags, call->seed);
        count += outcome == ZSET_ADDED || (outcome == ZSET_MOVED && (flags & COUNTS_CHANGED) != 0);
    }
    resp_write_integer(call->reply, count);
    return collection_finish(c);
}

static enum command_result zadd_run(struct command_call *call)
{
    unsigned flags = call->command->id == COMMAND_ID_ZINCRBY ? ZSET_INCREMENTS : 0;
    size_t first = 2;
    for (; first < call->arg_count && flag_of(call->args[first]) != 0; first++) {
        flags |= flag_of(call->args[first]);
    }
    const char *error = problem_of(flags, call->arg_count - first);
    for (size_t i = first; i < call->arg_count && error == NULL; i += 2) {
        double score = 0;
        if (!view_spend(call->view, number_parse_work(call->args[i]))) {
            return COMMAND_NOT_CACHED;
        }
        error = number_score_parse(call->args[i], &score) ? NULL : NUMBER_NOT_A_FLOAT;
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    return (flags & ZSET_INCREMENTS) != 0 ? increment(&c, first, flags) : put_all(&c, first, flags);
}
