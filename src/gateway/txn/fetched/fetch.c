/*
 * This file fetches the rows and pages that a run lacks, each of them once in an attempt.
 *
 * A script waits for a key, and those that are likely to follow come with it: the other keys of its
 * command, its neighbours in a listing, and what the predictor names. A round trip for each of many
 * keys that nobody can foresee would take too long. So a run that has lost its patience guesses the
 * further keys, all of them are fetched, and it runs again. Where a guess leads to few keys,
 * because the next one depends on the value, the patience grows. Commands without scripts start
 * with none.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "base/env/shares.h"
#include "base/protocol/resp_writer.h"
#include "gateway/txn/fetched/large.h"
#include "model/data/slot.h"

/* A guess that leads to fewer keys than this has not been worth its run. */
#define GOOD_GUESS_KEYS 64u
/* A wrong guess may lead to keys without end, so the guesses of a run grow within these bounds. */
#define GUESSES_MIN 8192u
#define GUESSES_MAX 262144u
#define GROWTH 4u
#define BATCH_DIVISOR 32u
/* A script that has found more keys than this goes on as a large transaction. */
#define FOUND_KEYS_MAX 2048u
/* While many scripts are paused, another one guesses this many times before it waits too. */
#define CROWDED_GUESSES 8u
/*
 * The first fetches of an object's pages bring one each, which is enough to descend a tree. Then
 * they double so many times.
 */
#define SINGLE_PAGES 3u
#define PAGE_DOUBLINGS 8u
/* All runs of a node together may have fetched this much. Beyond it, only small ones go on. */
#define ALL_FETCHED_BYTES (2u * LIMIT_LARGE_FETCHED_BYTES)

uint64_t txn_fetch_guesses_max(const struct txn *t)
{
    uint64_t keys = GUESSES_MIN + GROWTH * view_recorded_key_count(&t->fetched.view);
    return MIN(keys, GUESSES_MAX);
}

void txn_fetch_grant(struct txn *t, uint64_t keys)
{
    t->run->granted_us += keys * TXN_KEY_US;
    t->fetched.runner.granted_us += keys * TXN_KEY_US;
}

bool txn_fetch_fits(struct txn *t)
{
    struct txn_run *r = t->run;
    uint64_t bytes = view_recorded_memory(&t->fetched.view);
    if (t->large != NULL) {
        bytes += omap_memory(&t->large->chunks) + omap_memory(&t->large->answers);
    }
    t->m->large_bytes += bytes - r->charged;
    r->charged = bytes;
    if (bytes > LIMIT_LARGE_FETCHED_BYTES) {
        return txn_run_refuse(t, "bytes of keys and values in memory", LIMIT_LARGE_FETCHED_BYTES);
    }
    uint64_t share = memory_share(t->m->env, SHARE_FETCHED);
    if (bytes > share) {
        return txn_run_refuse(t, "bytes of keys and values in memory " MEMORY_HINT, share);
    }
    if (t->m->large_bytes > MIN(ALL_FETCHED_BYTES, 2 * share) && bytes > TXN_PIECE_BYTES &&
        r->stop == RUN_GOES_ON) {
        resp_write_error(&r->error,
                         "TRYAGAIN other large transactions of this node take all the memory for "
                         "them; the transaction was not executed");
        return txn_run_stop(t, RUN_ERROR);
    }
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void ask(struct txn *t, uint32_t place, enum command_id id, struct bytes argument)
{
    struct call_request request = {
        .group = place + 1,
        .groups_seen = t->plan.groups_seen,
        .id = id,
        .args = {argument},
        .pass = t->pass,
    };
    if (t->stale.is_on) {
        txn_stale_ask(t, &request);
    }
    call_start(txn_run_ask(t, place), t->m->router, &request);
}

void txn_fetch_look(struct txn *t, uint32_t place, bool is_scan, struct bytes body)
{
    struct buf *argument = txn_scratch(t->m);
    struct txn_look look = txn_large_look(t, place);
    look.is_scan = is_scan;
    look.body = body;
    txn_look_append(argument, &look);
    ask(t, place, COMMAND_ID_TXNREAD, buf_bytes(argument));
}

void txn_fetch_ask(struct txn *t, uint32_t place, uint8_t database, struct bytes keys)
{
    /* A fence makes the whole script strict. What a plain read wants among the marks is a queue. */
    t->stale.is_on &= database < LIMIT_DATABASES ||
                      (database == DATABASE_MARKS && t->plan.is_reading && !t->plan.has_script);
    if (txn_large_has_locked(t, database)) {
        txn_fetch_look(t, place, false, keys);
    } else {
        ask(t, place, COMMAND_ID_ROWS, keys);
    }
}

static void gather(struct txn *t, const struct txn_key *key)
{
    txn_key_append(&txn_run_group(t, txn_run_place(t, slot_of_key(key->key)))->keys, key);
}

static void gather_key(struct txn *t, uint8_t database, struct bytes key)
{
    gather(t, &(struct txn_key){.database = database, .key = key});
}

static bool record(struct txn *t, const struct run_group *g)
{
    struct txn_answer answer;
    if (!txn_answer_of(&g->call, &answer) || !txn_gateway_record(t, buf_bytes(&g->keys), &answer) ||
        t->fetched.view.has_any_changed) {
        return txn_run_stop(t, RUN_CONFLICT);
    }
    return true;
}

/* Fetches the gathered keys, which are all of this database. */
static bool fetch(struct txn *t, uint8_t database)
{
    struct txn_run *r = t->run;
    bool is_in_commands = t->fetched.is_in_commands;
    for (uint32_t i = 0; i < t->plan.groups_seen && r->stop == RUN_GOES_ON; i++) {
        struct bytes keys =
            r->groups[i] != NULL ? buf_bytes(&r->groups[i]->keys) : (struct bytes){0};
        if (keys.size > 0) {
            txn_fetch_ask(t, i, database, keys);
        }
    }
    bool goes_on = txn_run_wait(t);
    t->fetched.is_in_commands = false; /* A guess that has gone on long enough must not end this. */
    for (uint32_t i = 0; i < t->plan.groups_seen; i++) {
        if (r->groups[i] != NULL && r->groups[i]->keys.size > 0) {
            goes_on = goes_on && record(t, r->groups[i]);
            buf_clear(&r->groups[i]->keys, TXN_SCRATCH_BYTES_KEPT);
        }
    }
    t->fetched.is_in_commands = is_in_commands;
    return goes_on && txn_fetch_fits(t);
}

static void forget_error(struct txn *t)
{
    t->run->stop = RUN_GOES_ON;
    t->run->is_error_of_group = false;
    buf_clear(&t->run->error, 0);
    txn_extend_deadline(t);
}

bool txn_fetch_forgive(struct txn *t)
{
    bool is_refused = t->run->stop == RUN_ERROR && t->run->is_error_of_group;
    if (is_refused) {
        forget_error(t);
    }
    return is_refused;
}

/* ---- keys ------------------------------------------------------------------------------------ */

bool txn_fetch_count(struct txn *t, uint64_t keys)
{
    struct txn_run *r = t->run;
    uint32_t direct_max = t->is_carrier ? LIMIT_DIRECT_KEYS : FOUND_KEYS_MAX;
    r->needed_keys += keys;
    txn_fetch_grant(t, keys);
    uint64_t used = r->needed_keys + t->fetched.view.used_spares;
    if (r->stop != RUN_GOES_ON) {
        return false;
    }
    bool has_many = r->needed_keys > 0 && txn_is_many(t->m, used, direct_max);
    if (!t->plan.is_large && (has_many || t->fetched.view.has_transfers)) {
        txn_large_create(t);
    }
    if (!t->plan.is_large) {
        return used <= TXN_KEYS_MAX || txn_used_refuse(t);
    }
    if (t->is_carrier) {
        return txn_run_stop(t, RUN_CONFLICT); /* It is dissolved instead of another attempt. */
    }
    return used <= LIMIT_LARGE_KEYS || txn_run_refuse(t, "keys", LIMIT_LARGE_KEYS);
}

/*
 * A group refuses a batch whose values do not fit into one answer. Returns true if the attempt goes
 * on with smaller batches. A run then misses those keys again.
 */
static bool shrink_batch(struct txn *t)
{
    struct txn_run *r = t->run;
    if (r->batch_keys == 1 || !txn_fetch_forgive(t)) {
        return false;
    }
    r->batch_keys = (r->batch_keys + BATCH_DIVISOR - 1) / BATCH_DIVISOR;
    return true;
}

/* These keys come together with one that a script has missed. */
struct company {
    struct txn *t;
    struct bytes missed;
    size_t bytes;
    uint32_t count;
    uint8_t database;
};

/* A script must not wait for a group without a leader because of a key that it may never use. */
static bool add_company(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct company *c = ctx;
    struct txn *t = c->t;
    (void)is_written;
    if (c->count + 1 >= t->run->batch_keys || c->bytes >= TXN_PIECE_BYTES) {
        return false;
    }
    if (database == c->database && !bytes_equal(key, c->missed) &&
        router_is_steady(t->m->router, router_group_of_slot(t->m->router, slot_of_key(key))) &&
        view_recorded_spare(&t->fetched.view, database, key)) {
        gather_key(t, database, key);
        c->count++;
        c->bytes += key.size;
    }
    return true;
}

static void add_predicted(void *ctx, struct bytes key)
{
    (void)add_company(ctx, ((struct company *)ctx)->database, key, false);
}

/* Gathers the keys that are likely to follow a missed one, and returns their number. */
static uint32_t gather_company(struct txn *t, uint8_t database, struct bytes key)
{
    struct txn_run *r = t->run;
    const struct command_call *call = r->call;
    struct company c = {.t = t, .missed = key, .database = database};
    if (call == NULL || r->cannot_predict || database >= LIMIT_DATABASES) {
        return 0;
    }
    (void)command_each_key(call->command,
                           call->args,
                           call->arg_count,
                           call->database,
                           add_company,
                           &c);
    struct prediction wanted = {
        .missed = key,
        /* Each of the later scripts of a transaction is likely to go on with the series. */
        .keys_min = (uint32_t)t->plan.command_count - t->fetched.command_at - 1,
        .keys_max = r->batch_keys - 1 - c.count,
        .fn = add_predicted,
        .ctx = &c,
    };
    predictor_predict(&r->predictor, &wanted);
    txn_fetch_grant(t, c.count);
    return c.count;
}

static void wait_for_key(struct txn *t, uint8_t database, struct bytes key)
{
    reached("txn: a run waits for a key");
    gather_key(t, database, key);
    bool has_company = gather_company(t, database, key) > 0;
    if (!fetch(t, database) && has_company && t->run->stop == RUN_ERROR) {
        /* The error may be about a key that the script will never use (SCRIPT-8). */
        t->run->cannot_predict = true;
        forget_error(t);
        gather_key(t, database, key);
        (void)fetch(t, database);
    }
}

/*
 * Good predictions earn further waits. A waiting script holds one of the node's interpreters, and
 * those that wait for a group without a leader must not take them all.
 */
static bool is_patient(const struct txn *t)
{
    const struct txn_run *r = t->run;
    bool is_crowded = r->call != NULL && r->guesses < CROWDED_GUESSES &&
                      t->m->options.scripts->running_count > SCRIPTS_RUNNING_MAX / 2;
    return !is_crowded && r->waits < r->patience + t->fetched.view.used_spares / GOOD_GUESS_KEYS;
}

static void fetch_key(struct view_recorded *v, uint8_t database, struct bytes key)
{
    struct txn *t = container_of(v, struct txn, fetched.view);
    if (txn_listing_each_from(t, database, key, gather_key)) {
        reached("txn: keys that were listed are fetched together");
        (void)(fetch(t, database) || shrink_batch(t));
    } else if (is_patient(t) && txn_fetch_count(t, 1)) {
        t->run->waits++;
        wait_for_key(t, database, key);
    }
}

/* Decides how the next run guesses. */
static void judge_guess(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    struct txn_run *r = t->run;
    bool was_good = f->view.missed_keys.count >= GOOD_GUESS_KEYS;
    uint64_t patience = r->patience > 0 ? GROWTH * r->patience : TXN_PATIENCE_MIN;
    /* The other kind of guess gets its turn, as the script may have failed on a missing value. */
    f->view.guesses_alike = f->view.guesses_alike == was_good;
    r->patience = was_good ? 0 : patience < LIMIT_LARGE_KEYS ? patience : LIMIT_LARGE_KEYS;
    /* A run that gets no further with the fetched keys has named others, as after TIME or INFO. */
    if (f->view.sure_gets <= r->sure_gets && r->patience_min < LIMIT_LARGE_KEYS) {
        r->patience_min = (r->patience_min + 1) * TXN_PATIENCE_MIN;
    }
    r->sure_gets = f->view.sure_gets;
    r->patience = MAX(r->patience, r->patience_min);
}

/* Fetches the keys that a run has guessed. Returns false if the attempt has stopped. */
static bool fetch_missed(struct txn *t)
{
    struct txn_run *r = t->run;
    struct omap *missed = &t->fetched.view.missed_keys;
    r->guesses++;
    judge_guess(t);
    bool goes_on = txn_fetch_count(t, missed->count);
    struct omap_item first;
    struct buf name = buf_empty(1 + LIMIT_KEY_BYTES);
    while (goes_on && omap_seek(missed, (struct bytes){0}, &first)) {
        uint8_t database = first.key.data[0];
        size_t bytes = 0;
        for (uint32_t i = 0;
             i < r->batch_keys && bytes < TXN_PIECE_BYTES &&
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
    struct omap *runs = &t->run->page_runs;
    uint8_t fetches = omap_get(runs, extent_id_bytes(extent), &item) ? item.value->data[0] : 0;
    if (fetches < SINGLE_PAGES + PAGE_DOUBLINGS) {
        fetches++;
    }
    omap_put(runs, extent_id_bytes(extent), blob_copy(bytes_of(&fetches, 1)));
    return fetches > SINGLE_PAGES ? 1u << (fetches - SINGLE_PAGES) : 1;
}

/* The object's row comes again with its pages, which shows whether it has changed meanwhile. */
static void fetch_page(struct view_recorded *v, const struct page_name *name)
{
    struct txn *t = container_of(v, struct txn, fetched.view);
    struct txn_key key = {0};
    struct object object;
    struct buf numbers = buf_empty(BUF_UNBOUNDED);
    if (!view_recorded_owner(v, &name->extent, &key.database, &key.key) ||
        view_recorded_find(v, key.database, key.key, &object) != STATUS_OK) {
        v->is_damaged = true;
        return;
    }
    reached("txn: a run waits for pages");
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

/* ---- attempts -------------------------------------------------------------------------------- */

void txn_fetch_run(struct txn *t)
{
    struct view_recorded *v = &t->fetched.view;
    do {
        v->has_missed = false;
        v->sure_gets = 0;
        t->run->waits = 0;
        txn_gateway_run_once(t);
    } while (v->has_missed && !v->is_damaged && !txn_run_is_stopped(t) &&
             t->fetched.runner.end != SCRIPT_KILLED && fetch_missed(t));
}

void txn_fetch_forget(struct txn *t)
{
    struct txn_run *r = t->run;
    view_recorded_empty(&t->fetched.view);
    view_empty_map(&t->fetched.view.base, &r->page_runs);
    view_empty_map(&t->fetched.view.base, &r->versions);
    if (t->large != NULL) {
        view_empty_map(&t->fetched.view.base, &t->large->chunks);
        view_empty_map(&t->fetched.view.base, &t->large->answers);
        t->large->scanned_slots = 0;
        t->large->routine_count = 0;
        t->large->searched_us = 0;
    }
    predictor_deinit(&r->predictor);
    predictor_init(&r->predictor);
    r->granted_us = 0;
    r->needed_keys = 0;
    r->sure_gets = 0;
    r->guesses = 0;
    t->m->large_bytes -= r->charged;
    r->charged = 0;
}
