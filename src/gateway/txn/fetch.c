/*
 * This file fetches the rows and pages of a large transaction, each of them once in an attempt.
 *
 * A round trip for each key would take too long. So a run guesses the keys that it lacks, all of
 * them are fetched, and it runs again. Where a guess leads to few keys, because the next one
 * depends on the value, more and more are fetched one by one. Keys that a listing has shown come in
 * batches.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "data/slot.h"
#include "gateway/txn/large.h"
#include "protocol/resp_writer.h"

/* A guess that leads to fewer keys than this has not been worth its run. */
#define GOOD_GUESS_KEYS 64u
/* A wrong guess may lead to keys without end, so the guesses of a run grow within these bounds. */
#define GUESSES_MIN 8192u
#define GUESSES_MAX 262144u
#define GROWTH 4u
#define BATCH_DIVISOR 32u
/* Each fetch of an object's pages brings twice as many as the one before, up to this number. */
#define PAGES_AT_ONCE 256u
/* All large transactions of a node together may have fetched this much. */
#define ALL_FETCHED_BYTES (2u * LIMIT_LARGE_FETCHED_BYTES)

uint64_t txn_fetch_guesses_max(const struct txn *t)
{
    uint64_t keys = GUESSES_MIN + GROWTH * view_recorded_key_count(&t->recorded);
    return keys < GUESSES_MAX ? keys : GUESSES_MAX;
}

void txn_fetch_grant(struct txn *t, uint64_t keys)
{
    t->large->granted_us += keys * TXN_KEY_US;
    t->runner.granted_us += keys * TXN_KEY_US;
}

bool txn_fetch_fits(struct txn *t)
{
    struct txn_large *l = t->large;
    uint64_t bytes = view_recorded_memory(&t->recorded) + omap_memory(&l->chunks);
    t->m->large_bytes += bytes - l->charged;
    l->charged = bytes;
    if (bytes > LIMIT_LARGE_FETCHED_BYTES) {
        return txn_large_refuse(t, "bytes of keys and values in memory", LIMIT_LARGE_FETCHED_BYTES);
    }
    if (t->m->large_bytes > ALL_FETCHED_BYTES && l->stop == LARGE_GOES_ON) {
        resp_write_error(&l->error,
                         "TRYAGAIN other large transactions of this node take all the memory for "
                         "them; the transaction was not executed");
        return txn_large_stop(t, LARGE_ERROR);
    }
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void ask(struct txn *t, uint32_t place, enum command_id id, struct bytes argument)
{
    struct call_request request = {.group = place + 1, .id = id, .args = {argument}};
    call_start(txn_large_ask(t, place), t->m->router, &request);
}

void txn_fetch_look(struct txn *t, uint32_t place, bool is_scan, struct bytes body)
{
    struct buf *argument = txn_scratch(t->m);
    struct txn_look look = {
        .lock = t->attempt->id,
        .time_ms = t->recorded.now_ms,
        .is_scan = is_scan,
        .body = body,
    };
    look.lock.sequence = t->large->groups[place].lock_id;
    txn_look_append(argument, &look);
    ask(t, place, COMMAND_ID_TXNREAD, buf_bytes(argument));
}

static void gather(struct txn *t, const struct txn_key *key)
{
    txn_key_append(&t->large->groups[txn_large_place(t, slot_of_key(key->key))].keys, key);
}

static void gather_key(struct txn *t, uint8_t database, struct bytes key)
{
    gather(t, &(struct txn_key){.database = database, .key = key});
}

static bool record(struct txn *t, uint32_t place)
{
    struct txn_answer answer;
    if (!txn_answer_of(&t->readings[place].call, &answer) ||
        !txn_gateway_record(t, buf_bytes(&t->large->groups[place].keys), &answer) ||
        t->recorded.has_any_changed) {
        return txn_large_stop(t, LARGE_CONFLICT);
    }
    return true;
}

/* Fetches the gathered keys, which are all of this database. */
static bool fetch(struct txn *t, uint8_t database)
{
    struct txn_large *l = t->large;
    bool is_in_commands = t->is_in_commands;
    for (uint32_t i = 0; i < t->plan.group_count && l->stop == LARGE_GOES_ON; i++) {
        struct bytes keys = buf_bytes(&l->groups[i].keys);
        if (keys.size > 0 && txn_large_has_locked(t, database)) {
            txn_fetch_look(t, i, false, keys);
        } else if (keys.size > 0) {
            ask(t, i, COMMAND_ID_ROWS, keys);
        }
    }
    bool goes_on = txn_large_wait(t);
    t->is_in_commands = false; /* A guess that has gone on long enough must not end this. */
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        goes_on = goes_on && (l->groups[i].keys.size == 0 || record(t, i));
        buf_clear(&l->groups[i].keys, TXN_SCRATCH_BYTES_KEPT);
    }
    t->is_in_commands = is_in_commands;
    return goes_on && txn_fetch_fits(t);
}

/* ---- keys ------------------------------------------------------------------------------------ */

static bool count_needed(struct txn *t, uint64_t keys)
{
    t->large->needed_keys += keys;
    txn_fetch_grant(t, keys);
    return t->large->needed_keys <= LIMIT_LARGE_KEYS ||
           txn_large_refuse(t, "keys", LIMIT_LARGE_KEYS);
}

/*
 * A group refuses a batch whose values do not fit into one answer. Returns true if the attempt goes
 * on with smaller batches. A run then misses those keys again.
 */
static bool shrink_batch(struct txn *t)
{
    struct txn_large *l = t->large;
    if (l->stop != LARGE_ERROR || !l->is_error_of_group || l->batch_keys == 1) {
        return false;
    }
    l->batch_keys = (l->batch_keys + BATCH_DIVISOR - 1) / BATCH_DIVISOR;
    l->stop = LARGE_GOES_ON;
    l->is_error_of_group = false;
    buf_clear(&l->error, 0);
    txn_extend_deadline(t);
    return true;
}

static void fetch_key(struct view_recorded *v, uint8_t database, struct bytes key)
{
    struct txn *t = container_of(v, struct txn, recorded);
    struct txn_large *l = t->large;
    if (txn_listing_each_from(t, database, key, gather_key)) {
        reached("txn: keys that were listed are fetched together");
        (void)(fetch(t, database) || shrink_batch(t));
    } else if (l->fetched_keys++ < l->patience && count_needed(t, 1)) {
        gather_key(t, database, key);
        (void)fetch(t, database);
    }
}

/* Decides how the next run guesses. */
static void judge_guess(struct txn *t)
{
    struct txn_large *l = t->large;
    bool was_good = t->recorded.missed_keys.count >= GOOD_GUESS_KEYS;
    uint64_t patience = l->patience > 0 ? GROWTH * l->patience : TXN_PATIENCE_MIN;
    /* The other kind of guess gets its turn, as the script may have failed on a missing value. */
    t->recorded.guesses_alike = t->recorded.guesses_alike == was_good;
    l->patience = was_good ? 0 : patience < LIMIT_LARGE_KEYS ? patience : LIMIT_LARGE_KEYS;
    /* A run that gets no further with the fetched keys has named others, as after TIME or INFO. */
    if (t->recorded.sure_gets <= l->sure_gets && l->patience_min < LIMIT_LARGE_KEYS) {
        l->patience_min = (l->patience_min + 1) * TXN_PATIENCE_MIN;
    }
    l->sure_gets = t->recorded.sure_gets;
    l->patience = l->patience > l->patience_min ? l->patience : l->patience_min;
}

bool txn_fetch_missed(struct txn *t)
{
    struct txn_large *l = t->large;
    struct omap *missed = &t->recorded.missed_keys;
    judge_guess(t);
    bool goes_on = count_needed(t, missed->count);
    struct omap_item first;
    struct buf name;
    buf_init(&name, 1 + LIMIT_KEY_BYTES);
    while (goes_on && omap_seek(missed, (struct bytes){0}, &first)) {
        uint8_t database = first.key.data[0];
        size_t bytes = 0;
        for (uint32_t i = 0;
             i < l->batch_keys && bytes < TXN_PIECE_BYTES &&
             omap_seek(missed, (struct bytes){0}, &first) && first.key.data[0] == database;
             i++) {
            buf_clear(&name, SIZE_MAX);
            buf_append_bytes(&name, first.key);
            omap_remove(missed, buf_bytes(&name));
            gather_key(t, database, bytes_of(name.data + 1, name.size - 1));
            bytes += name.size;
        }
        goes_on = fetch(t, database) || shrink_batch(t);
    }
    buf_deinit(&name);
    return goes_on;
}

/* ---- pages ----------------------------------------------------------------------------------- */

static uint32_t next_page_run(struct txn *t, const struct extent_id *extent)
{
    struct omap_item item;
    struct omap *runs = &t->large->page_runs;
    uint32_t count =
        omap_get(runs, extent_id_bytes(extent), &item) ? get_u32_le(item.value->data) : 1;
    struct blob *next = blob_create(sizeof count);
    put_u32_le(next->data, count < PAGES_AT_ONCE ? 2 * count : count);
    omap_put(runs, extent_id_bytes(extent), next);
    return count;
}

/* The object's row comes again with its pages, which shows whether it has changed meanwhile. */
static void fetch_page(struct view_recorded *v, const struct page_name *name)
{
    struct txn *t = container_of(v, struct txn, recorded);
    struct txn_key key = {0};
    struct object object;
    struct buf numbers;
    if (!view_recorded_owner(v, &name->extent, &key.database, &key.key) ||
        view_recorded_find(v, key.database, key.key, &object) != STATUS_OK) {
        v->is_damaged = true;
        return;
    }
    reached("txn: a large transaction fetches pages");
    buf_init(&numbers, SIZE_MAX / 2);
    struct page_name next = *name;
    uint32_t count = next_page_run(t, &name->extent);
    for (; next.number < object.extent.count && next.number - name->number < count; next.number++) {
        if (!view_recorded_has_page(v, &next)) {
            buf_append_u32(&numbers, next.number);
        }
    }
    key.pages = buf_bytes(&numbers);
    gather(t, &key);
    buf_deinit(&numbers);
    if (fetch(t, key.database) && !view_recorded_has_page(v, name)) {
        v->is_damaged = true;
    }
}

const struct view_source txn_fetch_source = {.fetch_key = fetch_key, .fetch_page = fetch_page};
