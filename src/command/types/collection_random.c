/* Commands that choose elements of a hash, a set or a sorted set at random. */
#include "base/codec.h"
#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"

static enum command_result choose_run(struct command_call *call);

#define RANDOM_COMMAND                                                                             \
    .handler = choose_run, .arity = -2, .flags = COMMAND_READ,                                     \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},                             \
    .tips = "nondeterministic_output"

const struct command command_table_collection_random[] = {
    {
        .name = "hrandfield",
        RANDOM_COMMAND,
        .id = COMMAND_ID_HRANDFIELD,
        HASH_COMMAND,
        .syntax = "key [count:int [WITHVALUES]]",
        .since = "6.2.0",
        .complexity = "O(N) where N is the number of fields returned",
        .summary = "Get one or multiple random fields from a hash",
    },
    {
        .name = "srandmember",
        RANDOM_COMMAND,
        .id = COMMAND_ID_SRANDMEMBER,
        SET_COMMAND,
        .syntax = "key [count:int]",
        .since = "1.0.0",
        .complexity = "Without the count argument O(1), otherwise O(N) where N is the absolute "
                      "value of the passed count.",
        .summary = "Get one or multiple random members from a set",
    },
    {
        .name = "zrandmember",
        RANDOM_COMMAND,
        .id = COMMAND_ID_ZRANDMEMBER,
        ZSET_COMMAND,
        .syntax = "key [count:int [WITHSCORES]]",
        .since = "6.2.0",
        .complexity = "O(N) where N is the number of elements returned",
        .summary = "Get one or multiple random elements from a sorted set",
    },
    {.name = NULL},
};

#define SHUFFLE_ROUNDS 6u
#define SHUFFLE_HALF_BITS_MIN 3u
#define EMPTY_BULK_BYTES 6u
/* Seeking one item costs about as much as passing over this many. */
#define ITEMS_PER_SEEK 32u

/*
 * Returns the i-th number of a random order of those below `count`, and needs no memory of the
 * others. A Feistel network permutes a power of four, and is repeated until the result is in range.
 */
static uint64_t shuffled(uint64_t i, uint64_t count, uint64_t seed)
{
    unsigned half = SHUFFLE_HALF_BITS_MIN;
    while ((count - 1) >> half >> half != 0) {
        half++;
    }
    uint64_t mask = (UINT64_C(1) << half) - 1;
    do {
        for (unsigned round = 0; round < SHUFFLE_ROUNDS; round++) {
            uint64_t low = i & mask;
            uint64_t noise = prng_mix(seed + low * SHUFFLE_ROUNDS + round) & mask;
            i = low << half | (i >> half ^ noise);
        }
    } while (i >= count);
    return i;
}

static uint64_t draw(const struct collection *c, uint64_t i, uint64_t total, bool may_repeat)
{
    uint64_t seed = prng_mix(c->call->seed);
    return may_repeat ? prng_mix(seed + i) % total : shuffled(i, total, seed);
}

/* Lists the ranks of the fields that are not hidden, and draws from those. */
static void write_from_list(struct collection *c, uint64_t count, bool may_repeat, unsigned parts)
{
    struct tree *t = &c->tree;
    struct buf ranks;
    buf_init(&ranks, BUF_UNBOUNDED); /* at most ITEMS_PER_SEEK for each element of the reply */
    hash_range_from(t, 0);
    for (struct item item; tree_next(t, &item);) {
        if (!hash_hides(t, &item)) {
            buf_append_u64(&ranks, t->rank);
        }
    }
    if (ranks.size / sizeof t->rank != hash_count(t)) {
        pages_damaged(&t->pages);
    }
    for (uint64_t i = 0; i < count && tree_is_good(t); i++) {
        uint64_t at = draw(c, i, hash_count(t), may_repeat);
        collection_write_at(c, get_u64_le(ranks.data + at * sizeof t->rank), parts);
    }
    buf_deinit(&ranks);
}

/* A draw that hits a hidden field writes nothing and does not count. */
static void write_random(struct collection *c, uint64_t count, bool may_repeat, unsigned parts)
{
    uint64_t shown = collection_count(c);
    uint64_t total = shown + c->tree.fields.hidden;
    if (shown < total / 2 && shown < count * ITEMS_PER_SEEK) {
        write_from_list(c, count, may_repeat, parts);
        return;
    }
    for (uint64_t i = 0; count > 0 && collection_is_good(c); i++) {
        size_t before = c->call->reply->size;
        collection_write_at(c, draw(c, i, total, may_repeat), parts);
        count -= c->call->reply->size > before ? 1 : 0;
    }
}

/* A negative count allows an element to come several times. */
static void write_random_array(struct collection *c, int64_t asked, unsigned parts)
{
    uint64_t count = collection_magnitude(asked);
    bool is_all = collection_count(c) == 0 || (asked > 0 && count >= collection_count(c));
    count = is_all ? collection_count(c) : count;
    /* A hopeless count is refused before any work. The first check keeps the product in range. */
    if (!collection_reply_fits(c, count) || !collection_reply_fits(c, count * EMPTY_BULK_BYTES)) {
        return;
    }
    collection_write_header(c, count, parts);
    if (is_all) {
        tree_range(&c->tree, 0, count + c->tree.fields.hidden, TREE_FORWARD);
        collection_write_range(c, parts);
    } else {
        write_random(c, count, asked < 0, parts);
    }
}

/* Parses the count, and the word that asks for pairs. Returns an error text, or NULL. */
static const char *read_random_count(const struct command_call *call, int64_t *out_count)
{
    const struct type_ops *ops = type_ops(call->command->type);
    const char *with = ops->has_scores ? "withscores" : "withvalues";
    if (!ops->has_scores && !ops->has_values && call->arg_count > 3) {
        return ERROR_SYNTAX;
    }
    const char *error = collection_read_signed(call->args[2], out_count);
    if (error != NULL || call->arg_count == 3) {
        return error;
    }
    if (call->arg_count > 4 || !bytes_equal_nocase(call->args[3], with)) {
        return ERROR_SYNTAX;
    }
    return collection_magnitude(*out_count) > INT64_MAX / 2 ? "ERR value is out of range" : NULL;
}

static enum command_result choose_run(struct command_call *call)
{
    int64_t count = 0;
    const char *error = call->arg_count > 2 ? read_random_count(call, &count) : NULL;
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (call->arg_count == 4) {
        write_random_array(&c, count, collection_pairs(call));
    } else if (call->arg_count == 3) {
        write_random_array(&c, count, COLLECTION_FIELDS);
    } else if (collection_count(&c) > 0) {
        write_random(&c, 1, true, COLLECTION_FIELDS);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}
