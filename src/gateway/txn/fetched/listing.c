/*
 * This file runs commands on whole databases at the gateway. The groups SCAN the locked database,
 * and their replies are kept as *chunks*, so that a loop of small SCANs and a further run need no
 * round trips. The transaction's own changes are applied to what the chunks list. Keys that it has
 * created come last.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/glob.h"
#include "base/prng.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/events.h"
#include "command/keys/scan.h"
#include "gateway/txn/fetched/large.h"
#include "model/data/slot.h"
#include "model/keyspace/type.h"

#define PLACE_END ((uint64_t)SLOT_COUNT << SCAN_CURSOR_SLOT_SHIFT)
/* RANDOMKEY chooses among this many keys from a random place on. */
#define RANDOM_AMONG 32u
/* After so many passes over a database, the groups' scans count as a script's own time. */
#define FREE_PASSES 8u
/* One round asks at most so many groups for a chunk. */
#define GROUPS_AT_ONCE 64u

struct listed {
    uint64_t place;
    uint32_t at; /* offset of the key in the chunk */
    uint32_t size;
};

/*
 * A chunk is this header, a struct listed for each key, and the keys. It has all keys that pass a
 * filter from one place up to `end`. Its name is the filter, followed by its last place.
 */
struct chunk {
    uint64_t from;
    uint64_t end;
    uint64_t count;
};

static struct listed listed_at(struct bytes chunk, size_t i)
{
    struct listed listed;
    memcpy(&listed, chunk.data + sizeof(struct chunk) + i * sizeof listed, sizeof listed);
    return listed;
}

static struct bytes key_at(struct bytes chunk, size_t i)
{
    struct listed listed = listed_at(chunk, i);
    return bytes_of(chunk.data + listed.at, listed.size);
}

static struct chunk header_of(struct bytes chunk)
{
    struct chunk header;
    memcpy(&header, chunk.data, sizeof header);
    return header;
}

/* Returns the index of the first key at or behind the place. */
static size_t index_of(struct bytes chunk, uint64_t place)
{
    size_t low = 0;
    for (size_t high = header_of(chunk).count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (listed_at(chunk, middle).place < place) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---- chunks ---------------------------------------------------------------------------------- */

/* A filter is the SCAN that a group gets, with an empty cursor. So no filter begins with another.
 */
static void append_scan(struct buf *out,
                        uint8_t database,
                        const struct scan_options *o,
                        struct bytes cursor)
{
    _Static_assert(SCAN_KEYS_MAX == 4096, "the COUNT below is that");
    struct bytes args[8] = {{0}, cursor, bytes_of_text("COUNT"), bytes_of_text("4096")};
    struct txn_command c = {scan_command(), args, .arg_count = 4, .database = database};
    if (o->has_pattern) {
        args[c.arg_count++] = bytes_of_text("MATCH");
        args[c.arg_count++] = o->pattern;
    }
    if (o->has_type) {
        args[c.arg_count++] = bytes_of_text("TYPE");
        args[c.arg_count++] = o->type;
    }
    buf_clear(out, TXN_SCRATCH_BYTES_KEPT);
    plan_append(out, c, 2);
}

static struct bytes chunk_name(struct txn *t, uint64_t place)
{
    struct buf *name = txn_scratch(t->m);
    buf_append_bytes(name, buf_bytes(&t->large->filter));
    put_u64_be(buf_reserve(name, sizeof place), place);
    buf_extend(name, sizeof place);
    return buf_bytes(name);
}

/* Finds the chunk of the current filter that covers a place. It lasts as long as the attempt. */
static bool find_chunk(struct txn *t, uint64_t place, struct bytes *out_chunk)
{
    struct bytes name = chunk_name(t, place);
    struct omap_item item;
    if (!omap_seek(&t->large->chunks, name, &item) || item.key.size != name.size ||
        memcmp(item.key.data, name.data, name.size - sizeof place) != 0) {
        return false;
    }
    *out_chunk = blob_bytes(item.value);
    return header_of(*out_chunk).from <= place;
}

/* Returns NULL if the reply is not that of a SCAN from this place. */
static struct blob *read_chunk(struct bytes reply, uint64_t from)
{
    struct scan_step step;
    if (!router_read_scan(reply, from, &step)) {
        return NULL;
    }
    struct chunk header = {.from = from, .count = step.count};
    header.end = step.cursor == 0 ? PLACE_END : MIN(step.cursor, PLACE_END);
    size_t at = sizeof header + header.count * sizeof(struct listed);
    struct blob *chunk = blob_create(at + step.keys.size);
    memcpy(chunk->data, &header, sizeof header);
    for (size_t i = 0; i < header.count; i++) {
        struct resp_value key;
        if (resp_value_read(&step.keys, &key) != STATUS_OK || key.type != RESP_TYPE_BULK ||
            key.count < 0 || key.text.size > LIMIT_KEY_BYTES) {
            blob_unref(chunk);
            return NULL;
        }
        struct listed listed = {place_of_key(key.text), (uint32_t)at, (uint32_t)key.text.size};
        memcpy(chunk->data + sizeof header + i * sizeof listed, &listed, sizeof listed);
        memcpy(chunk->data + at, key.text.data, key.text.size);
        at += key.text.size;
    }
    return chunk;
}

static void ask_for_chunk(struct txn *t,
                          uint8_t database,
                          const struct scan_options *o,
                          uint64_t from)
{
    struct buf cursor = buf_empty(KIB);
    struct buf scan = buf_empty(BUF_UNBOUNDED);
    buf_printf(&cursor, "%llu", (unsigned long long)from);
    append_scan(&scan, database, o, buf_bytes(&cursor));
    txn_fetch_look(t, txn_run_place(t, place_slot(from)), true, buf_bytes(&scan));
    buf_deinit(&scan);
    buf_deinit(&cursor);
}

/* Returns false if the attempt has stopped. */
static bool take_chunk(struct txn *t, uint64_t from)
{
    struct txn_answer answer;
    const struct call *c = &txn_run_group(t, txn_run_place(t, place_slot(from)))->call;
    struct blob *chunk = txn_answer_of(c, &answer) ? read_chunk(answer.replies, from) : NULL;
    if (chunk == NULL) {
        return txn_run_stop(t, RUN_CONFLICT);
    }
    struct chunk header = header_of(blob_bytes(chunk));
    /* A chunk that ends within this one would hide it from find_chunk. */
    struct blob *first = blob_copy(chunk_name(t, from));
    omap_remove_range(&t->large->chunks, blob_bytes(first), chunk_name(t, header.end));
    blob_unref(first);
    omap_put(&t->large->chunks, chunk_name(t, header.end - 1), chunk);
    t->large->scanned_slots += (header.end >> SCAN_CURSOR_SLOT_SHIFT) - place_slot(from);
    txn_fetch_grant(t, header.count);
    return txn_fetch_fits(t);
}

/* Returns the first place that no chunk covers in a later group, or PLACE_END. */
static uint64_t next_uncovered(struct txn *t, uint64_t place)
{
    uint32_t group = txn_run_place(t, place_slot(place));
    uint32_t slot = place_slot(place);
    while (slot < SLOT_COUNT && txn_run_place(t, (uint16_t)slot) == group) {
        slot++;
    }
    place = slot < SLOT_COUNT ? (uint64_t)slot << SCAN_CURSOR_SLOT_SHIFT : PLACE_END;
    for (struct bytes chunk; place < PLACE_END && find_chunk(t, place, &chunk);) {
        place = header_of(chunk).end;
    }
    return place;
}

/*
 * The databases stay locked meanwhile, so later groups are asked in the same round, up to
 * `groups_max` in all. Returns false if the attempt has stopped.
 */
static bool fetch_chunks(struct txn *t,
                         const struct command_call *call,
                         const struct scan_options *o,
                         size_t groups_max)
{
    uint64_t places[GROUPS_AT_ONCE];
    size_t count = 0;
    if (t->run->stop != RUN_GOES_ON) {
        return false;
    }
    for (uint64_t at = o->cursor; at < PLACE_END && count < groups_max;
         at = next_uncovered(t, at)) {
        places[count++] = at;
        ask_for_chunk(t, call->database, o, at);
    }
    uint64_t granted_us = t->fetched.runner.granted_us;
    bool goes_on = txn_run_wait(t);
    for (size_t i = 0; i < count && goes_on; i++) {
        goes_on = take_chunk(t, places[i]);
    }
    if (t->large->scanned_slots > (uint64_t)FREE_PASSES * SLOT_COUNT) {
        t->fetched.runner.granted_us = granted_us;
    }
    return goes_on;
}

bool txn_listing_each_from(struct txn *t,
                           uint8_t database,
                           struct bytes key,
                           void (*fn)(struct txn *t, uint8_t database, struct bytes key))
{
    struct bytes chunk;
    uint64_t place = place_of_key(key);
    if (t->large == NULL || t->large->chunks.count == 0 || database != t->large->listed_database ||
        !find_chunk(t, place, &chunk)) {
        return false;
    }
    size_t count = header_of(chunk).count;
    size_t i = index_of(chunk, place);
    while (i < count && listed_at(chunk, i).place == place && !bytes_equal(key_at(chunk, i), key)) {
        i++;
    }
    if (i == count || listed_at(chunk, i).place != place) {
        return false;
    }
    /* The batches are aligned, so a script that goes backwards fetches each of them once, too. */
    i -= i % t->run->batch_keys;
    /* A batch goes on in the next chunks, or a few keys in each group would take a round each. */
    for (size_t left = t->run->batch_keys, chunks = 0; left > 0 && chunks < GROUPS_AT_ONCE;
         chunks++) {
        for (; i < header_of(chunk).count && left > 0; i++, left--) {
            fn(t, database, key_at(chunk, i));
        }
        uint64_t end = header_of(chunk).end;
        if (end == PLACE_END || !find_chunk(t, end, &chunk)) {
            break;
        }
        i = index_of(chunk, end);
    }
    return true;
}

/* ---- listing --------------------------------------------------------------------------------- */

struct listing {
    struct txn *t;
    struct command_call *call;
    struct write_set *write_set;
    struct scan_options options; /* Its cursor moves on, and is 0 at the end. */
    struct buf keys;             /* as bulk strings */
    uint64_t count;
    bool is_stopped;
};

static bool has_type(const struct listing *l, const struct object *object)
{
    return !l->options.has_type ||
           bytes_equal_nocase(l->options.type, type_ops(object->type)->name);
}

static bool spend(struct listing *l, uint64_t work)
{
    l->is_stopped = l->is_stopped || !view_spend(l->call->view, work);
    return !l->is_stopped;
}

static void add_key(struct listing *l, struct bytes key)
{
    resp_write_bulk(&l->keys, key);
    l->count++;
}

/* Adds a key of the write set, unless the groups list it. */
static bool add_own(void *ctx, struct bytes key, const struct object *object)
{
    struct listing *l = ctx;
    struct object before;
    uint8_t database = l->call->database;
    bool is_new = object != NULL && has_type(l, object) &&
                  (write_set_has_flushed(l->write_set, database) ||
                   view_recorded_find(&l->t->fetched.view, database, key, &before) != STATUS_OK ||
                   !has_type(l, &before));
    if (is_new && (!l->options.has_pattern || glob_matches(l->options.pattern, key))) {
        add_key(l, key);
    }
    return spend(l, WORK_SEEK + (is_new ? key.size * (1 + l->options.pattern.size) : 0));
}

/* Adds the chunk's keys from the cursor on. Returns true if there are enough before its end. */
static bool add_chunk(struct listing *l, struct bytes chunk)
{
    size_t count = header_of(chunk).count;
    size_t first = index_of(chunk, l->options.cursor);
    for (size_t i = first; i < count && spend(l, WORK_SEEK); i++) {
        struct bytes key = key_at(chunk, i);
        struct object object;
        /* A cursor cannot point between the keys of one place. */
        if (l->count >= (uint64_t)l->options.count &&
            listed_at(chunk, i).place > l->options.cursor) {
            l->options.cursor = listed_at(chunk, i).place;
            return true;
        }
        l->options.cursor = listed_at(chunk, i).place;
        if (!write_set_has(l->write_set, key) ||
            (view_get(l->call->view, key, &object) == STATUS_OK && has_type(l, &object))) {
            add_key(l, key);
        }
    }
    l->options.cursor = header_of(chunk).end;
    return false;
}

/* Collects COUNT keys that match, or all that are left. Returns false if the run has stopped. */
static bool collect(struct listing *l)
{
    struct txn *t = l->t;
    bool is_flushed = write_set_has_flushed(l->write_set, l->call->database);
    append_scan(&t->large->filter, l->call->database, &l->options, (struct bytes){0});
    t->large->listed_database = l->call->database;
    while (!is_flushed && l->options.cursor < PLACE_END && !l->is_stopped) {
        struct bytes chunk;
        if (!find_chunk(t, l->options.cursor, &chunk)) {
            bool is_random = l->call->arg_count == 1;
            l->is_stopped = !fetch_chunks(t, l->call, &l->options, is_random ? 1 : GROUPS_AT_ONCE);
        } else if (add_chunk(l, chunk)) {
            return true;
        }
    }
    l->options.cursor = 0;
    write_set_each_key(l->write_set, add_own, l);
    return !l->is_stopped;
}

static bool list_random(struct listing *l)
{
    struct prng random;
    prng_init(&random, l->call->seed);
    l->options =
        (struct scan_options){.cursor = prng_below(&random, PLACE_END), .count = RANDOM_AMONG};
    /* The keys at the start have their turn if those up to the end are too few. */
    if (!collect(l) || (l->count < RANDOM_AMONG && !collect(l))) {
        return false;
    }
    uint64_t at = l->count > 0 ? prng_below(&random, l->count) : 0;
    if (!router_pick_value(buf_bytes(&l->keys), &at, l->call->reply)) {
        resp_write_null(l->call->reply, l->call->resp);
    }
    return true;
}

static enum command_result list(struct listing *l)
{
    struct command_call *call = l->call;
    struct command_call scan = *call;
    struct bytes args[] = {call->args[0],
                           bytes_of_text("0"),
                           bytes_of_text("MATCH"),
                           call->args[call->arg_count - 1]};
    bool is_scan = call->command->id == COMMAND_ID_SCAN;
    if (call->arg_count == 1) {
        return list_random(l) ? COMMAND_DONE : COMMAND_NOT_CACHED;
    }
    scan.args = is_scan ? call->args : args;
    scan.arg_count = is_scan ? call->arg_count : COUNT_OF(args);
    const char *error = scan_options_read(&scan, &l->options);
    if (error != NULL) {
        return command_fail(call, error);
    }
    /* Outside a script, a transaction cannot go on with a cursor. */
    if (!is_scan || !call->is_in_script) {
        l->options.count = INT64_MAX;
    }
    if (!collect(l)) {
        return COMMAND_NOT_CACHED;
    }
    if (is_scan) {
        scan_write_header(call->reply, l->options.cursor, l->count);
    } else {
        resp_write_array(call->reply, l->count);
    }
    return view_append(call->view, call->reply, buf_bytes(&l->keys)) ? COMMAND_DONE
                                                                     : COMMAND_NOT_CACHED;
}

enum command_result txn_listing_run(struct txn *t, struct command_call *call)
{
    if (!txn_has_level(t->m, LEVEL_LARGE)) {
        command_refuse_level(call->command, LEVEL_LARGE, call->level, call->reply);
        return COMMAND_ERROR;
    }
    bool is_of_all = call->command->id == COMMAND_ID_FLUSHALL;
    t->fetched.databases |= is_of_all ? (1u << LIMIT_DATABASES) - 1 : 1u << call->database;
    if (txn_run_is_stopped(t)) {
        return COMMAND_NOT_CACHED;
    }
    if (call->command->policy == COMMAND_BY_INDEX) {
        return txn_consult_run(t, call);
    }
    if (!whole_walks(call->command)) {
        return command_run_named(call);
    }
    reached("txn: a gateway lists keys");
    struct listing l = {
        .t = t,
        .call = call,
        .write_set = container_of(call->view, struct write_set, base),
    };
    buf_init(&l.keys, BUF_UNBOUNDED); /* It has no more than the chunks and the write set. */
    enum command_result result = list(&l);
    buf_deinit(&l.keys);
    return result;
}
