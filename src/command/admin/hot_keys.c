#include "command/admin/hot_keys.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "model/data/slot.h"

#define COUNT_DEFAULT 10
/* Each tick takes this fraction from all counts, so they stand for about as many seconds. */
#define DECAY_PART 4u
/* A key that has had fewer samples may have had them by chance, among very many keys. */
#define SAMPLES_MIN 3u
/* A sample takes at most this many of a command's keys. */
#define COMMAND_KEYS_MAX 16u
#define STRIDE_MAX (1u << 20)

static enum command_result hotkeys_run(struct command_call *call);

const struct command command_table_hot_keys[] = {
    {
        .name = "hotkeys",
        .audit = AUDIT_NEVER,
        .preparation = PREPARE_HOT_KEYS,
        .only_asks_nodes = true,
        .handler = hotkeys_run,
        .arity = -1,
        .syntax = "[COUNT count:int]",
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK | COMMAND_PREPARED,
        .section = SECTION_SERVER,
        .since = "7.0.0",
        .complexity = "O(N*log(N)) where N is the number of nodes",
        .summary = "Lists the most used keys of the whole cluster, with their reads and writes",
        .tips = "nondeterministic_output",
    },
    {.name = NULL},
};

/* ---- sampling -------------------------------------------------------------------------------- */

/* A fixed distance could meet the same command of a client's loop every time. */
static void count_down(struct hot_keys *h)
{
    h->countdown = prng_between(&h->prng, 1, 2 * h->stride - 1);
}

static void set_stride(struct hot_keys *h, uint64_t stride)
{
    h->stride = stride < 1 ? 1 : stride < STRIDE_MAX ? stride : STRIDE_MAX;
    h->samples = 0;
}

void hot_keys_init(struct hot_keys *h, uint64_t seed, uint64_t now_ms)
{
    memset(h, 0, sizeof *h);
    prng_init(&h->prng, seed);
    h->ticked_ms = now_ms;
    h->span_ms = (uint64_t)(DECAY_PART - 1) * SECOND_MS;
    set_stride(h, 1);
    count_down(h);
}

static int compare_numbers(uint64_t a, uint64_t b)
{
    return a < b ? -1 : a > b;
}

static int compare_names(const void *left, const void *right)
{
    const struct hot_key *a = left;
    const struct hot_key *b = right;
    int order = bytes_compare(a->start, b->start);
    order = order != 0 ? order : compare_numbers(a->database, b->database);
    order = order != 0 ? order : compare_numbers(a->size, b->size);
    order = order != 0 ? order : compare_numbers(a->checksum, b->checksum);
    return order;
}

static void find_floor(struct hot_keys *h)
{
    h->floor = UINT64_MAX;
    h->cursor = 0;
    for (size_t i = 0; i < HOT_KEYS_PLACES; i++) {
        h->floor = MIN(h->floor, h->ranks[i]);
    }
}

/* Ranks only rise between two ticks, and many share the lowest, so one pass serves many keys. */
static size_t lowest_place(struct hot_keys *h)
{
    while (h->ranks[h->cursor] != h->floor) {
        if (++h->cursor == HOT_KEYS_PLACES) {
            find_floor(h);
        }
    }
    return h->cursor;
}

/* Returns the key's place. A new key gets the one with the lowest rank, and keeps that rank. */
static size_t place_of(struct hot_keys *h, uint8_t database, struct bytes key)
{
    struct hot_key name = {
        .start = bytes_of(key.data, MIN(key.size, LIMIT_HOT_KEY_BYTES)),
        .size = (uint32_t)key.size,
        .checksum = crc32c(0, key.data, key.size),
        .database = database,
    };
    uint8_t tag = (uint8_t)name.checksum;
    const uint8_t *end = h->tags + HOT_KEYS_PLACES;
    for (const uint8_t *at = h->tags; (at = memchr(at, tag, (size_t)(end - at))) != NULL; at++) {
        size_t i = (size_t)(at - h->tags);
        if (h->places[i].key.checksum == name.checksum && h->ranks[i] > 0 &&
            compare_names(&h->places[i].key, &name) == 0) {
            return i;
        }
    }
    size_t lowest = lowest_place(h);
    struct hot_keys_place *place = &h->places[lowest];
    if (key.size > 0) {
        memcpy(place->start, key.data, name.start.size);
    }
    name.start.data = place->start;
    name.slot = slot_of_key(key);
    place->key = name;
    place->samples = 0;
    h->tags[lowest] = tag;
    return lowest;
}

static void add(struct hot_keys *h, size_t at, bool is_write, uint64_t count)
{
    struct hot_keys_place *place = &h->places[at];
    *(is_write ? &place->key.writes : &place->key.reads) += count;
    place->samples += place->samples < SAMPLES_MIN ? 1 : 0;
    h->ranks[at] += count;
    h->samples++;
    h->demand += h->stride;
}

void hot_keys_sample(struct hot_keys *h,
                     const struct command *command,
                     const struct bytes *args,
                     size_t arg_count,
                     uint8_t database)
{
    bool is_write = (command_variant(command, args, arg_count)->flags & COMMAND_WRITE) != 0;
    size_t count = command_key_count(command, args, arg_count);
    size_t step = count > COMMAND_KEYS_MAX ? (count - 1) / COMMAND_KEYS_MAX + 1 : 1;
    for (size_t i = step > 1 ? prng_below(&h->prng, step) : 0; i < count; i += step) {
        size_t at = command_key_at(command, args, arg_count, i);
        uint8_t own = i > 0 && command->database_of != NULL
                          ? command->database_of(args, arg_count, at, database)
                          : database;
        size_t place = place_of(h, own < LIMIT_DATABASES ? own : database, args[at]);
        add(h, place, is_write, h->stride * step * HOT_KEYS_UNIT);
    }
    /* A burst after a quiet time must not be sampled densely until the next tick. */
    if (h->samples >= (uint64_t)2 * HOT_KEYS_SAMPLES) {
        set_stride(h, 2 * h->stride);
    }
    count_down(h);
}

static uint64_t decayed(uint64_t count)
{
    return count * (DECAY_PART - 1) / DECAY_PART;
}

void hot_keys_tick(struct hot_keys *h, uint64_t now_ms)
{
    h->span_ms = decayed(h->span_ms + (now_ms - h->ticked_ms)) + 1;
    h->ticked_ms = now_ms;
    for (size_t i = 0; i < HOT_KEYS_PLACES; i++) {
        h->ranks[i] = decayed(h->ranks[i]);
        h->places[i].key.reads = decayed(h->places[i].key.reads);
        h->places[i].key.writes = decayed(h->places[i].key.writes);
    }
    find_floor(h);
    set_stride(h, h->demand / HOT_KEYS_SAMPLES);
    h->demand = 0;
    count_down(h);
}

/* ---- listing --------------------------------------------------------------------------------- */

static int compare_heats(const void *left, const void *right)
{
    const struct hot_key *a = left;
    const struct hot_key *b = right;
    int order = compare_numbers(b->reads + b->writes, a->reads + a->writes);
    return order != 0 ? order : compare_names(a, b);
}

/* A key that takes a place inherits its rank, so the ranks add up to all that was counted. */
uint64_t hot_keys_total(const struct hot_keys *h, uint64_t now_ms)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < HOT_KEYS_PLACES; i++) {
        sum += h->ranks[i];
    }
    return sum * SECOND_MS / (h->span_ms + (now_ms - h->ticked_ms));
}

/* The inherited part of a rank is left out, or keys that pass through would all look hot. */
size_t hot_keys_top(const struct hot_keys *h, uint64_t now_ms, struct hot_key out[LIMIT_HOT_KEYS])
{
    struct hot_key keys[HOT_KEYS_PLACES];
    uint64_t span_ms = h->span_ms + (now_ms - h->ticked_ms);
    size_t count = 0;
    for (size_t i = 0; i < HOT_KEYS_PLACES; i++) {
        struct hot_key key = h->places[i].key;
        key.reads = key.reads * SECOND_MS / span_ms;
        key.writes = key.writes * SECOND_MS / span_ms;
        if (h->places[i].samples >= SAMPLES_MIN && key.reads + key.writes > 0) {
            keys[count++] = key;
        }
    }
    qsort(keys, count, sizeof keys[0], compare_heats);
    count = MIN(count, LIMIT_HOT_KEYS);
    memcpy(out, keys, count * sizeof keys[0]);
    return count;
}

static uint64_t rounded(uint64_t rate)
{
    return (rate + HOT_KEYS_UNIT / 2) / HOT_KEYS_UNIT;
}

size_t hot_keys_merge(struct hot_key *keys, size_t count)
{
    size_t kept = 0;
    qsort(keys, count, sizeof keys[0], compare_names);
    for (size_t i = 0; i < count;) {
        struct hot_key sum = keys[i];
        for (i++; i < count && compare_names(&keys[i], &sum) == 0; i++) {
            sum.reads += keys[i].reads;
            sum.writes += keys[i].writes;
        }
        if (rounded(sum.reads) + rounded(sum.writes) > 0) {
            keys[kept++] = sum;
        }
    }
    qsort(keys, kept, sizeof keys[0], compare_heats);
    return kept;
}

void hot_keys_write(struct buf *reply, int resp, const struct hot_key *key, uint32_t group)
{
    resp_write_map(reply, resp, 6);
    resp_field_bulk(reply, "key", key->start);
    resp_field_count(reply, "database", key->database);
    resp_field_count(reply, "group", group);
    resp_field_count(reply, "reads_per_second", rounded(key->reads));
    resp_field_count(reply, "writes_per_second", rounded(key->writes));
    resp_write_bulk_text(reply, "truncated");
    resp_write_bool(reply, resp, key->size > key->start.size);
}

static enum command_result hotkeys_run(struct command_call *call)
{
    const struct command_server *server = call->server;
    int64_t count = COUNT_DEFAULT;
    size_t arg_count = call->arg_count - 1; /* A routine has appended the nodes' answers. */
    bool has_count = arg_count == 3 && bytes_equal_nocase(call->args[1], "count");
    if (arg_count > 1 && !has_count) {
        return command_fail(call, "ERR syntax error; say HOTKEYS [COUNT count]");
    }
    if (has_count && (!bytes_to_i64(call->args[2], &count) || count < 1)) {
        return command_fail(call, "ERR COUNT must be a positive integer");
    }
    ensure(server->hot_keys != NULL);
    server->hot_keys(server->owner,
                     call->args[arg_count],
                     (uint64_t)count,
                     call->resp,
                     call->reply);
    return COMMAND_DONE;
}
