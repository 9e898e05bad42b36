/* Commands that tell which fields a hash has: all at once, by a cursor, or at random. */
#include "base/prng.h"
#include "command/collection.h"
#include "command/scan.h"
#include "command/string_get.h"
#include "keyspace/element.h"
#include "keyspace/hash.h"
#include "protocol/resp_writer.h"

static enum command_result hlen_run(struct command_call *call);
static enum command_result hgetall_run(struct command_call *call);
static enum command_result hkeys_run(struct command_call *call);
static enum command_result hvals_run(struct command_call *call);
static enum command_result hscan_run(struct command_call *call);
static enum command_result hrandfield_run(struct command_call *call);

const struct command command_table_hash_scan[] = {
    {
        .name = "hlen",
        .handler = hlen_run,
        .id = COMMAND_ID_HLEN,
        COLLECTION_COMMAND("hash"),
        .arity_min = 2,
        .arity_max = 2,
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Get the number of fields in a hash",
        .acl = "@read @hash @fast",
    },
    {
        .name = "hgetall",
        .handler = hgetall_run,
        .id = COMMAND_ID_HGETALL,
        COLLECTION_COMMAND("hash"),
        .arity_min = 2,
        .arity_max = 2,
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the size of the hash.",
        .summary = "Get all the fields and values in a hash",
        .acl = "@read @hash @slow",
        .tips = "nondeterministic_output_order",
    },
    {
        .name = "hkeys",
        .handler = hkeys_run,
        .id = COMMAND_ID_HKEYS,
        COLLECTION_COMMAND("hash"),
        .arity_min = 2,
        .arity_max = 2,
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the size of the hash.",
        .summary = "Get all the fields in a hash",
        .acl = "@read @hash @slow",
        .tips = "nondeterministic_output_order",
    },
    {
        .name = "hvals",
        .handler = hvals_run,
        .id = COMMAND_ID_HVALS,
        COLLECTION_COMMAND("hash"),
        .arity_min = 2,
        .arity_max = 2,
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the size of the hash.",
        .summary = "Get all the values in a hash",
        .acl = "@read @hash @slow",
        .tips = "nondeterministic_output_order",
    },
    {
        .name = "hscan",
        .handler = hscan_run,
        .id = COMMAND_ID_HSCAN,
        COLLECTION_COMMAND("hash"),
        .arity_min = 3,
        .arity_max = -1,
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.8.0",
        .complexity = "O(1) for every call. O(N) for a complete iteration, including enough "
                      "command calls for the cursor to return back to 0. N is the number of "
                      "elements inside the collection..",
        .summary = "Incrementally iterate hash fields and associated values",
        .acl = "@read @hash @slow",
        .tips = "nondeterministic_output",
    },
    {
        .name = "hrandfield",
        .handler = hrandfield_run,
        .id = COMMAND_ID_HRANDFIELD,
        COLLECTION_COMMAND("hash"),
        .arity_min = 2,
        .arity_max = -1,
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.2.0",
        .complexity = "O(N) where N is the number of fields returned",
        .summary = "Get one or multiple random fields from a hash",
        .acl = "@read @hash @slow",
        .tips = "nondeterministic_output",
    },
    {.name = NULL},
};

#define PAIRS (COLLECTION_FIELDS | COLLECTION_VALUES)

/* ---- all fields ------------------------------------------------------------------------------ */

static enum command_result hlen_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1], OBJECT_TYPE_HASH)) {
        return c.stop;
    }
    resp_write_integer(call->reply, (int64_t)c.tree.count);
    return collection_finish(&c);
}

static void write_all(struct collection *c, unsigned parts)
{
    tree_range(&c->tree, 0, c->tree.count, TREE_FORWARD);
    collection_write_range(c, parts);
}

static enum command_result tell_all(struct command_call *call, unsigned parts)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1], OBJECT_TYPE_HASH)) {
        return c.stop;
    }
    if (parts == PAIRS) {
        resp_write_map(call->reply, call->resp, c.tree.count);
    } else {
        resp_write_array(call->reply, c.tree.count);
    }
    write_all(&c, parts);
    return collection_finish(&c);
}

static enum command_result hgetall_run(struct command_call *call)
{
    return tell_all(call, PAIRS);
}

static enum command_result hkeys_run(struct command_call *call)
{
    return tell_all(call, COLLECTION_FIELDS);
}

static enum command_result hvals_run(struct command_call *call)
{
    return tell_all(call, COLLECTION_VALUES);
}

/* ---- HSCAN ----------------------------------------------------------------------------------- */

/*
 * Appends the ranks of the matching fields and returns the next cursor. A cursor is a place, so the
 * fields that share one are returned together.
 */
static uint32_t scan_ranks(struct tree *t, const struct scan_options *options, struct buf *ranks)
{
    uint64_t most = options->count < SCAN_KEYS_MAX ? (uint64_t)options->count : SCAN_KEYS_MAX;
    uint64_t bytes = 0;
    uint32_t place = 0;
    struct item item;
    hash_range_from(t, (uint32_t)options->cursor);
    for (uint64_t passed = 0; tree_next(t, &item); passed++) {
        bytes += item.field.size + item.value.size;
        bool is_enough = passed >= most || (passed > 0 && bytes > SCAN_REPLY_BYTES);
        if (is_enough && hash_place(&item) != place) {
            return hash_place(&item);
        }
        place = hash_place(&item);
        if (!options->has_pattern || element_matches(t, options->pattern, item.field)) {
            buf_append(ranks, &t->rank, sizeof t->rank);
        }
    }
    return 0;
}

static enum command_result hscan_run(struct command_call *call)
{
    struct scan_options options = {0};
    if (!scan_cursor_read(call->args[2], &options.cursor)) {
        return command_fail(call, scan_invalid_cursor);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1], OBJECT_TYPE_HASH)) {
        return c.stop;
    }
    /* Redis does not look at the options if the key is absent. */
    const char *error = c.tree.count > 0 ? scan_options_read(call, &options) : NULL;
    if (error != NULL) {
        return collection_refuse(&c, error);
    }
    struct buf ranks;
    uint64_t rank = 0;
    buf_init(&ranks, SIZE_MAX / 2); /* at most SCAN_KEYS_MAX plus the fields of one place */
    uint32_t cursor = scan_ranks(&c.tree, &options, &ranks);
    scan_write_header(call->reply, cursor, 2 * (ranks.size / sizeof rank));
    for (size_t at = 0; at < ranks.size; at += sizeof rank) {
        memcpy(&rank, ranks.data + at, sizeof rank);
        collection_write_at(&c, rank, PAIRS);
    }
    buf_deinit(&ranks);
    return collection_finish(&c);
}

/* ---- HRANDFIELD ------------------------------------------------------------------------------ */

#define SHUFFLE_ROUNDS 6u
#define SHUFFLE_HALF_BITS_MIN 3u
#define EMPTY_BULK_BYTES 6u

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

static void write_random(struct collection *c, uint64_t count, bool may_repeat, unsigned parts)
{
    uint64_t seed = prng_mix(c->call->seed);
    uint64_t total = c->tree.count;
    for (uint64_t i = 0; i < count && collection_is_good(c); i++) {
        uint64_t rank = may_repeat ? prng_mix(seed + i) % total : shuffled(i, total, seed);
        collection_write_at(c, rank, parts);
    }
}

/* A negative count allows a field to come several times. */
static void write_random_array(struct collection *c, int64_t asked, unsigned parts)
{
    uint64_t count = collection_magnitude(asked);
    bool is_all = c->tree.count == 0 || (asked > 0 && count >= c->tree.count);
    count = is_all ? c->tree.count : count;
    /* A hopeless count is refused before any work. The first check keeps the product in range. */
    if (!collection_reply_fits(c, count) || !collection_reply_fits(c, count * EMPTY_BULK_BYTES)) {
        return;
    }
    resp_write_array(c->call->reply, parts == PAIRS ? 2 * count : count);
    if (is_all) {
        write_all(c, parts);
    } else {
        write_random(c, count, asked < 0, parts);
    }
}

/* Parses `count [WITHVALUES]`. Returns an error text, or NULL. */
static const char *read_random_count(const struct command_call *call, int64_t *out_count)
{
    const char *error = collection_read_signed(call->args[2], out_count);
    if (error != NULL || call->arg_count == 3) {
        return error;
    }
    if (call->arg_count > 4 || !bytes_equal_nocase(call->args[3], "withvalues")) {
        return STRING_SYNTAX_ERROR;
    }
    return collection_magnitude(*out_count) > INT64_MAX / 2 ? "ERR value is out of range" : NULL;
}

static enum command_result hrandfield_run(struct command_call *call)
{
    int64_t count = 0;
    const char *error = call->arg_count > 2 ? read_random_count(call, &count) : NULL;
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1], OBJECT_TYPE_HASH)) {
        return c.stop;
    }
    if (call->arg_count == 4) {
        write_random_array(&c, count, call->resp == 2 ? PAIRS : PAIRS | COLLECTION_NESTED);
    } else if (call->arg_count == 3) {
        write_random_array(&c, count, COLLECTION_FIELDS);
    } else if (c.tree.count > 0) {
        write_random(&c, 1, true, COLLECTION_FIELDS);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}
