/* Commands that pass over a hash, a set or a sorted set by a cursor. */
#include "command/keys/scan.h"
#include "command/types/collection.h"
#include "model/keyspace/element.h"
#include "model/keyspace/zset.h"

static enum command_result scan_run(struct command_call *call);

#define SCAN_COMMAND                                                                               \
    .handler = scan_run, .arity = -3, .flags = COMMAND_READ,                                       \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}, .since = "2.8.0",           \
    .complexity = "O(1) for every call. O(N) for a complete iteration, including enough "          \
                  "command calls for the cursor to return back to 0. N is the number of "          \
                  "elements inside the collection..",                                              \
    .tips = "nondeterministic_output"

#define HSCAN_ROW(id_, level_)                                                                     \
    .name = "hscan", SCAN_COMMAND, .form = COLLECTION_PAIRS, .id = (id_),                          \
    .syntax = "key cursor:int [MATCH pattern] [COUNT count:int] [NOVALUES]",                       \
    COLLECTION_COMMAND(SECTION_HASH, OBJECT_TYPE_HASH, level_),                                    \
    .summary = "Incrementally iterate hash fields and associated values"

static const struct command hscan_novalues = {HSCAN_ROW(COMMAND_ID_HSCAN_NOVALUES, LEVEL_REDIS_8)};

/* Every other option has a value, which may be this word too. */
static bool has_novalues(const struct bytes *args, size_t arg_count)
{
    for (size_t i = 3; i < arg_count; i += 2) {
        if (bytes_equal_nocase(args[i], "novalues")) {
            return true;
        }
    }
    return false;
}

const struct command command_table_collection_scan[] = {
    {
        HSCAN_ROW(COMMAND_ID_HSCAN, LEVEL_PAGES),
        .extension = &hscan_novalues,
        .is_extended = has_novalues,
    },
    {
        .name = "sscan",
        SCAN_COMMAND,
        .form = COLLECTION_FIELDS,
        .id = COMMAND_ID_SSCAN,
        SET_COMMAND,
        .syntax = "key cursor:int [MATCH pattern] [COUNT count:int]",
        .summary = "Incrementally iterate Set elements",
    },
    {
        .name = "zscan",
        SCAN_COMMAND,
        .form = COLLECTION_PAIRS | COLLECTION_SCORE_TEXTS,
        .id = COMMAND_ID_ZSCAN,
        ZSET_COMMAND,
        .syntax = "key cursor:int [MATCH pattern] [COUNT count:int]",
        .summary = "Incrementally iterate sorted sets elements and associated scores",
    },
    {.name = NULL},
};

/*
 * Appends the ranks of the matching fields and returns the next cursor. A cursor is a place, so the
 * fields that share one are returned together.
 */
static uint32_t scan_ranks(struct tree *t,
                           const struct scan_options *options,
                           uint64_t most,
                           struct buf *ranks)
{
    uint64_t bytes = 0;
    uint32_t place = 0;
    struct item item;
    hash_range_from(t, (uint32_t)options->cursor);
    for (uint64_t passed = 0; tree_next(t, &item); passed++) {
        bytes += item.field.size + item.value.size;
        bool is_enough = passed >= most || (passed > 0 && bytes > SCAN_REPLY_BYTES);
        if (is_enough && hash_place(t, &item) != place) {
            return hash_place(t, &item);
        }
        place = hash_place(t, &item);
        struct bytes name = type_ops(t->type)->decode(t, &item).name;
        if (!hash_hides(t, &item) &&
            (!options->has_pattern || element_matches(t, options->pattern, name))) {
            buf_append(ranks, &t->rank, sizeof t->rank);
        }
    }
    return 0;
}

static void drop_stale(struct tree *t, struct buf *ranks)
{
    uint64_t rank = 0;
    size_t kept = 0;
    for (size_t at = 0; at < ranks->size; at += sizeof rank) {
        memcpy(&rank, ranks->data + at, sizeof rank);
        if (!zset_is_stale(t, rank)) {
            memcpy(ranks->data + kept, &rank, sizeof rank);
            kept += sizeof rank;
        }
    }
    ranks->size = kept;
}

static enum command_result scan_run(struct command_call *call)
{
    struct scan_options options = {0};
    if (!scan_cursor_read(call->args[2], &options.cursor)) {
        return command_fail(call, scan_invalid_cursor);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    /* Redis does not look at the options if the key is absent. */
    const char *error = c.tree.count > 0 ? scan_options_read(call, &options) : NULL;
    if (error != NULL) {
        return collection_refuse(&c, error);
    }
    unsigned parts = options.omits_values ? COLLECTION_FIELDS : call->command->form;
    struct buf ranks;
    uint64_t rank = 0;
    uint64_t most = (uint64_t)options.count;
    most = call->level >= LEVEL_LONG_SCANS ? most : MIN(most, SCAN_KEYS_MAX);
    buf_init(&ranks, BUF_UNBOUNDED); /* SCAN_REPLY_BYTES bounds the fields. */
    uint32_t cursor = scan_ranks(&c.tree, &options, most, &ranks);
    drop_stale(&c.tree, &ranks);
    scan_write_header(call->reply,
                      cursor,
                      (parts == COLLECTION_FIELDS ? 1 : 2) * (ranks.size / sizeof rank));
    for (size_t at = 0; at < ranks.size; at += sizeof rank) {
        memcpy(&rank, ranks.data + at, sizeof rank);
        collection_write_at(&c, rank, parts);
    }
    buf_deinit(&ranks);
    return collection_finish(&c);
}
