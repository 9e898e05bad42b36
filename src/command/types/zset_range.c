/* Commands on a range of a sorted set. Whatever its ends are given by, it becomes one of ranks. */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "command/types/number.h"

static enum command_result zrange_run(struct command_call *call);
static enum command_result zrangestore_run(struct command_call *call);
static enum command_result zcount_run(struct command_call *call);
static enum command_result zremrange_run(struct command_call *call);

#define RANGE_COMMAND                                                                              \
    .handler = zrange_run, ZSET_COMMAND, .arity = -4, .flags = COMMAND_READ,                       \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}

#define LIMITED_RANGE_COMMAND                                                                      \
    RANGE_COMMAND,                                                                                 \
        .complexity =                                                                              \
            "O(log(N)+M) with N being the number of elements in the sorted set and M the "         \
            "number of elements being returned. If M is constant (e.g. always asking for "         \
            "the first 10 elements with LIMIT), you can consider it O(log(N))."

#define COUNT_COMMAND                                                                              \
    .handler = zcount_run, ZSET_COMMAND, .arity = 4, .flags = COMMAND_READ | COMMAND_FAST,         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},                             \
    .complexity = "O(log(N)) with N being the number of elements in the sorted set."

#define REMOVE_COMMAND                                                                             \
    .handler = zremrange_run, ZSET_COMMAND, .arity = 4, .flags = COMMAND_WRITE | COMMAND_FREES,    \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},                             \
    .complexity = "O(log(N)+M) with N being the number of elements in the sorted set and M the "   \
                  "number of elements removed by the operation."

const struct command command_table_zset_range[] = {
    {
        .name = "zrange",
        RANGE_COMMAND,
        .id = COMMAND_ID_ZRANGE,
        .syntax = "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset:int count:int] "
                  "[WITHSCORES]",
        .since = "1.2.0",
        .complexity = "O(log(N)+M) with N being the number of elements in the sorted set and M the "
                      "number of elements returned.",
        .summary = "Return a range of members in a sorted set",
    },
    {
        .name = "zrevrange",
        RANGE_COMMAND,
        .id = COMMAND_ID_ZREVRANGE,
        .syntax = "key start:int stop:int [WITHSCORES]",
        .since = "1.2.0",
        .complexity = "O(log(N)+M) with N being the number of elements in the sorted set and M the "
                      "number of elements returned.",
        .summary = "Return a range of members in a sorted set, by index, with scores ordered from "
                   "high to low",
    },
    {
        .name = "zrangebyscore",
        LIMITED_RANGE_COMMAND,
        .id = COMMAND_ID_ZRANGEBYSCORE,
        .syntax = "key min:double max:double [WITHSCORES] [LIMIT offset:int count:int]",
        .since = "1.0.5",
        .summary = "Return a range of members in a sorted set, by score",
    },
    {
        .name = "zrevrangebyscore",
        LIMITED_RANGE_COMMAND,
        .id = COMMAND_ID_ZREVRANGEBYSCORE,
        .syntax = "key max:double min:double [WITHSCORES] [LIMIT offset:int count:int]",
        .since = "2.2.0",
        .summary = "Return a range of members in a sorted set, by score, with scores ordered from "
                   "high to low",
    },
    {
        .name = "zrangebylex",
        LIMITED_RANGE_COMMAND,
        .id = COMMAND_ID_ZRANGEBYLEX,
        .syntax = "key min max [LIMIT offset:int count:int]",
        .since = "2.8.9",
        .summary = "Return a range of members in a sorted set, by lexicographical range",
    },
    {
        .name = "zrevrangebylex",
        LIMITED_RANGE_COMMAND,
        .id = COMMAND_ID_ZREVRANGEBYLEX,
        .syntax = "key max min [LIMIT offset:int count:int]",
        .since = "2.8.9",
        .summary = "Return a range of members in a sorted set, by lexicographical range, ordered "
                   "from higher to lower strings.",
    },
    {
        .name = "zrangestore",
        .handler = zrangestore_run,
        .id = COMMAND_ID_ZRANGESTORE,
        ZSET_COMMAND,
        .arity = -5,
        .syntax = "dst:key src:key min max [BYSCORE | BYLEX] [REV] [LIMIT offset:int count:int]",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "OW update|RO access"},
        .since = "6.2.0",
        .complexity = "O(log(N)+M) with N being the number of elements in the sorted set and M the "
                      "number of elements stored into the destination key.",
        .summary = "Store a range of members from sorted set into another key",
    },
    {
        .name = "zcount",
        COUNT_COMMAND,
        .id = COMMAND_ID_ZCOUNT,
        .syntax = "key min:double max:double",
        .since = "2.0.0",
        .summary = "Count the members in a sorted set with scores within the given values",
    },
    {
        .name = "zlexcount",
        COUNT_COMMAND,
        .id = COMMAND_ID_ZLEXCOUNT,
        .syntax = "key min max",
        .since = "2.8.9",
        .summary =
            "Count the number of members in a sorted set between a given lexicographical range",
    },
    {
        .name = "zremrangebyrank",
        REMOVE_COMMAND,
        .id = COMMAND_ID_ZREMRANGEBYRANK,
        .syntax = "key start:int stop:int",
        .since = "2.0.0",
        .summary = "Remove all members in a sorted set within the given indexes",
    },
    {
        .name = "zremrangebyscore",
        REMOVE_COMMAND,
        .id = COMMAND_ID_ZREMRANGEBYSCORE,
        .syntax = "key min:double max:double",
        .since = "1.2.0",
        .summary = "Remove all members in a sorted set within the given scores",
    },
    {
        .name = "zremrangebylex",
        REMOVE_COMMAND,
        .id = COMMAND_ID_ZREMRANGEBYLEX,
        .syntax = "key min max",
        .since = "2.8.9",
        .summary = "Remove all members in a sorted set between the given lexicographical range",
    },
    {.name = NULL},
};

/* ---- arguments ------------------------------------------------------------------------------- */

enum range_kind {
    BY_RANK,
    BY_SCORE,
    BY_NAME,
};

/* Which fields count depends on the kind of the range. */
struct bound {
    int64_t index;
    double score;
    struct bytes name;
    int infinity; /* -1 or 1 for a bound before or behind all names */
    bool is_excluded;
};

struct range {
    enum range_kind kind;
    bool is_reversed;
    bool has_scores;
    int64_t offset;
    int64_t most; /* negative for no limit */
    struct bound low;
    struct bound high;
};

/* Returns what the name of a command says about its range. */
static struct range range_of(const struct command *command)
{
    static const struct {
        enum command_id id;
        enum range_kind kind;
        bool is_reversed;
    } names[] = {
        {COMMAND_ID_ZREVRANGE, BY_RANK, true},
        {COMMAND_ID_ZRANGEBYSCORE, BY_SCORE, false},
        {COMMAND_ID_ZREVRANGEBYSCORE, BY_SCORE, true},
        {COMMAND_ID_ZCOUNT, BY_SCORE, false},
        {COMMAND_ID_ZREMRANGEBYSCORE, BY_SCORE, false},
        {COMMAND_ID_ZRANGEBYLEX, BY_NAME, false},
        {COMMAND_ID_ZREVRANGEBYLEX, BY_NAME, true},
        {COMMAND_ID_ZLEXCOUNT, BY_NAME, false},
        {COMMAND_ID_ZREMRANGEBYLEX, BY_NAME, false},
    };
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (names[i].id == command->id) {
            return (struct range){.kind = names[i].kind,
                                  .is_reversed = names[i].is_reversed,
                                  .most = -1};
        }
    }
    return (struct range){.kind = BY_RANK, .most = -1};
}

/* This and the next two functions return the first error text in the order of Redis, or NULL. */
static const char *read_bound(enum range_kind kind, struct bytes text, struct bound *out)
{
    uint8_t first = text.size > 0 ? text.data[0] : 0;
    struct bytes rest = text.size > 0 ? bytes_from(text, 1) : text;
    out->is_excluded = first == '(';
    switch (kind) {
    case BY_RANK:
        return bytes_to_i64(text, &out->index) ? NULL : ERROR_NOT_AN_INTEGER;
    case BY_SCORE:
        return number_loose_parse(out->is_excluded ? rest : text, &out->score) != NUMBER_LOOSE_BAD
                   ? NULL
                   : "ERR min or max is not a float";
    case BY_NAME:
        out->name = rest;
        out->infinity = rest.size == 0 || rest.data[0] == 0 ? (first == '+') - (first == '-') : 0;
        return first == '(' || first == '[' || out->infinity != 0
                   ? NULL
                   : "ERR min or max not valid string range item";
    }
    unreachable("every kind of range is handled");
}

static const char *read_options(const struct command_call *call, size_t first, struct range *r)
{
    bool stores = call->command->id == COMMAND_ID_ZRANGESTORE;
    bool may_choose = stores || call->command->id == COMMAND_ID_ZRANGE;
    for (size_t i = first; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        if (!stores && bytes_equal_nocase(word, "withscores")) {
            r->has_scores = true;
        } else if (i + 2 < call->arg_count && bytes_equal_nocase(word, "limit")) {
            if (!bytes_to_i64(call->args[i + 1], &r->offset) ||
                !bytes_to_i64(call->args[i + 2], &r->most)) {
                return ERROR_NOT_AN_INTEGER;
            }
            i += 2;
        } else if (may_choose && !r->is_reversed && bytes_equal_nocase(word, "rev")) {
            r->is_reversed = true;
        } else if (may_choose && r->kind == BY_RANK && bytes_equal_nocase(word, "byscore")) {
            r->kind = BY_SCORE;
        } else if (may_choose && r->kind == BY_RANK && bytes_equal_nocase(word, "bylex")) {
            r->kind = BY_NAME;
        } else {
            return ERROR_SYNTAX;
        }
    }
    if (r->most != -1 && r->kind == BY_RANK) {
        return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or "
               "BYLEX";
    }
    if (r->has_scores && r->kind == BY_NAME) {
        return "ERR syntax error, WITHSCORES not supported in combination with BYLEX";
    }
    return NULL;
}

/* The two bounds follow the key in args[key_at], and then come the options. */
static const char *read_range(const struct command_call *call, size_t key_at, struct range *out)
{
    *out = range_of(call->command);
    const char *error = read_options(call, key_at + 3, out);
    bool is_swapped = out->is_reversed && out->kind != BY_RANK;
    if (error == NULL) {
        error = read_bound(out->kind, call->args[key_at + (is_swapped ? 2 : 1)], &out->low);
    }
    if (error == NULL) {
        error = read_bound(out->kind, call->args[key_at + (is_swapped ? 1 : 2)], &out->high);
    }
    return error;
}

/* ---- ranks ----------------------------------------------------------------------------------- */

static uint64_t rank_of(struct tree *t, enum range_kind kind, const struct bound *b, bool is_high)
{
    enum zset_side side = b->is_excluded == is_high ? ZSET_BEFORE : ZSET_BEHIND;
    if (kind == BY_SCORE) {
        return zset_rank_by_score(t, b->score, side);
    }
    if (b->infinity != 0) {
        return b->infinity < 0 ? 0 : zset_count(t);
    }
    return zset_rank_by_name(t, b->name, side);
}

static struct collection_span span_of(struct collection *c, const struct range *r)
{
    if (r->kind == BY_RANK) {
        struct collection_span span = collection_span(c, r->low.index, r->high.index);
        span.first = r->is_reversed ? collection_count(c) - span.first - span.count : span.first;
        return span;
    }
    uint64_t first = rank_of(&c->tree, r->kind, &r->low, false);
    uint64_t end = rank_of(&c->tree, r->kind, &r->high, true);
    uint64_t offset = (uint64_t)r->offset; /* A negative one passes over all members. */
    if (end <= first || end - first <= offset) {
        return (struct collection_span){0};
    }
    uint64_t count = end - first - offset;
    count = MIN(count, (uint64_t)r->most);
    return (struct collection_span){
        .first = r->is_reversed ? end - offset - count : first + offset,
        .count = count,
    };
}

/* Works like collection_open for args[key_at], and finds the range that the arguments describe. */
static bool open_range(struct collection *c,
                       struct command_call *call,
                       size_t key_at,
                       struct range *out_range,
                       struct collection_span *out_span)
{
    const char *error = read_range(call, key_at, out_range);
    if (error != NULL) {
        c->stop = command_fail(call, error);
        return false;
    }
    if (!collection_open(c, call, call->args[key_at])) {
        return false;
    }
    *out_span = span_of(c, out_range);
    return true;
}

/* ---- the commands ---------------------------------------------------------------------------- */

static enum command_result zrange_run(struct command_call *call)
{
    struct collection c;
    struct range range;
    struct collection_span span;
    if (!open_range(&c, call, 1, &range, &span)) {
        return c.stop;
    }
    unsigned parts = range.has_scores ? collection_pairs(call) : COLLECTION_FIELDS;
    collection_write_header(&c, span.count, parts);
    if (range.is_reversed) {
        tree_range(&c.tree, span.first + span.count - 1, span.count, TREE_BACKWARD);
    } else {
        tree_range(&c.tree, span.first, span.count, TREE_FORWARD);
    }
    collection_write_range(&c, parts);
    return collection_finish(&c);
}

/*
 * Redis adds the members one by one, so those that come while the result is small lose the sign of
 * the score -0. Only of a range of ranks does it know beforehand that there are too many.
 */
static void drop_early_signs(struct worktable *w, const struct range *r)
{
    if (r->kind == BY_RANK && w->count > ZSET_SMALL_MEMBERS_MAX) {
        return;
    }
    for (uint32_t i = 0; i < w->count && i < ZSET_SMALL_MEMBERS_MAX; i++) {
        struct element *e = worktable_at(w, r->is_reversed ? w->count - 1 - i : i);
        if (e->name_bytes > ZSET_SMALL_MEMBER_BYTES_MAX) {
            return;
        }
        e->score = e->score == 0 ? 0 : e->score;
    }
}

static enum command_result zrangestore_run(struct command_call *call)
{
    struct collection from;
    struct collection to;
    struct range range;
    struct collection_span span;
    struct worktable table;
    if (!open_range(&from, call, 2, &range, &span)) {
        return from.stop;
    }
    if (!collection_create(&to, call, &call->args[1], OBJECT_TYPE_ZSET)) {
        collection_close(&from);
        return to.stop;
    }
    tree_range(&from.tree, span.first, span.count, TREE_FORWARD);
    tree_expect_range(&from.tree);
    worktable_init(&table, &to.tree, span.count, call->seed);
    zset_gather(&from.tree, &table);
    pages_fail(&to.tree.pages, tree_status(&from.tree));
    collection_close(&from);
    drop_early_signs(&table, &range);
    zset_load(&table);
    worktable_deinit(&table);
    resp_write_integer(call->reply, (int64_t)span.count);
    return collection_finish(&to);
}

static enum command_result zcount_run(struct command_call *call)
{
    struct collection c;
    struct range range;
    struct collection_span span;
    if (!open_range(&c, call, 1, &range, &span)) {
        return c.stop;
    }
    resp_write_integer(call->reply, (int64_t)span.count);
    return collection_finish(&c);
}

static enum command_result zremrange_run(struct command_call *call)
{
    struct collection c;
    struct range range;
    struct collection_span span;
    if (!open_range(&c, call, 1, &range, &span)) {
        return c.stop;
    }
    zset_remove_ranks(&c.tree, span.first, span.count);
    resp_write_integer(call->reply, (int64_t)span.count);
    return collection_finish(&c);
}
