/* Generates the commands that transaction clients send. */
#include "base/assert.h"
#include "base/level.h"
#include "sim/clients/txn/lists.h"
#include "sim/clients/txn/scripts.h"

#define COMMANDS_MAX 5u
#define BRIEF_KEYS 3u
#define BRIEF_PX_MS_MAX 30u
#define SORT_PER_MILLE 500     /* share of the transactions that may write */
#define SCRIPTS_PER_MILLE 290  /* share of all deals */
#define SCRIPT_PER_MILLE 300   /* share of the transactions that a script could replace */
#define LISTINGS_PER_MILLE 400 /* share of all deals */
#define AMOUNT_MAX 100u
#define FINAL_LISTS 12u    /* lists per MGET of the final reader */
#define EXPIRE_PX_MS "300" /* long enough for the key to exist at WATCH */
#define BEAT_SPREAD_US (4 * MS_US)
#define WATCH_US_MAX (150 * MS_US)
/* After this long the watched key has expired by any correct clock. */
#define EXPIRE_US (900 * MS_US)

/* ---- commands -------------------------------------------------------------------------------- */

static void put_text(struct txn_client *c, struct buf *out, const char *text)
{
    struct words w = {0};
    add(&w, text);
    put(c, out, &w);
}

static void ask_ok(struct txn_client *c, struct buf *out, const char *text)
{
    put_text(c, out, text);
    (void)expect(&c->direct, ITEM_OK);
}

/* ---- lists ----------------------------------------------------------------------------------- */

uint32_t txn_client_begin(struct txn_client *c)
{
    return append_begin(&c->deals->history, c->index, c->deals->world->now_us);
}

static void put_mget(struct txn_client *c,
                     struct buf *out,
                     struct items *items,
                     const uint32_t *lists,
                     unsigned count)
{
    struct words w = {0};
    struct item *item = expect(items, ITEM_MGET);
    item->count = count;
    item->is_write = true; /* after three failed reads it falls back to logged votes */
    add(&w, "MGET");
    for (unsigned i = 0; i < count; i++) {
        size_t step = append_step(&c->deals->history, APPEND_READ, lists[i]);
        if (i == 0) {
            item->step = step;
        }
        add_key(c, &w, "list", lists[i]);
    }
    put(c, out, &w);
}

/* Writes one append or read as a deal of its own. */
static void ask_step(struct txn_client *c, struct buf *out, bool is_write, uint32_t list)
{
    uint32_t deal = txn_client_begin(c);
    deal_put_step(c, out, &c->direct, is_write, list);
    c->direct.items[c->direct.count - 1].deal = deal;
}

static void ask_mget(struct txn_client *c, struct buf *out)
{
    uint32_t lists[TXN_CLIENT_WATCHED_MAX];
    unsigned count = txn_client_pick_lists(c, lists, TXN_CLIENT_WATCHED_MAX);
    uint32_t deal = txn_client_begin(c);
    put_mget(c, out, &c->direct, lists, count);
    c->direct.items[c->direct.count - 1].deal = deal;
}

/* ---- MULTI ----------------------------------------------------------------------------------- */

static void put_multi(struct txn_client *c, struct buf *out, bool is_strict)
{
    struct words w = {0};
    add(&w, "MULTI");
    if (is_strict) {
        add(&w, "STRICT");
    }
    put(c, out, &w);
    (void)expect(&c->direct, ITEM_OK);
    c->inside = (struct items){0};
}

/* Even a read-only EXEC may need a log entry: if it watches an absent key, or its reads fail. */
static void put_exec(struct txn_client *c, struct buf *out, uint32_t deal)
{
    put_text(c, out, "EXEC");
    struct item *item = expect(&c->direct, ITEM_EXEC);
    item->deal = deal;
    item->is_write = true;
}

/* Queues an append and then an INCR, which must fail because the list is not a number. */
static void put_error(struct txn_client *c, struct buf *out, uint32_t list)
{
    deal_put_step(c, out, &c->inside, true, list);
    put_queued(c);
    struct words w = {0};
    add(&w, "INCR");
    add_key(c, &w, "list", list);
    put(c, out, &w);
    (void)expect(&c->inside,
                 shape_has_string(txn_client_shape(c, list)) ? ITEM_NO_INTEGER : ITEM_WRONG_TYPE);
    put_queued(c);
}

/* Sets or reads a short-lived key, so that keys sometimes expire while they are locked. */
static void put_brief(struct txn_client *c, struct buf *out, struct items *items, bool is_set)
{
    struct words w = {0};
    add(&w, is_set ? "SET" : "GET");
    add_key(c, &w, "brief", (unsigned)prng_below(&c->prng, BRIEF_KEYS));
    if (is_set) {
        add(&w, "v");
        add(&w, "PX");
        add_number(&w, (int64_t)prng_between(&c->prng, 1, BRIEF_PX_MS_MAX));
    }
    put(c, out, &w);
    expect(items, is_set ? ITEM_OK : ITEM_BRIEF)->is_write = true; /* logs the expiry */
}

/* Queues a few random commands, most of them on lists. */
static void put_commands(struct txn_client *c, struct buf *out, bool may_write)
{
    unsigned count = (unsigned)prng_between(&c->prng, 1, COMMANDS_MAX);
    uint32_t lists[TXN_CLIENT_WATCHED_MAX];
    unsigned list_count = txn_client_pick_lists(c, lists, TXN_CLIENT_WATCHED_MAX);
    ensure(list_count > 0);
    if (may_write && prng_chance(&c->prng, 150)) {
        put_brief(c, out, &c->inside, prng_chance(&c->prng, 500));
        put_queued(c);
    }
    for (unsigned i = 0; i < count; i++) {
        bool is_mget = prng_chance(&c->prng, 100) && txn_client_shape(c, lists[0]) == SHAPE_STRING;
        bool is_write = prng_chance(&c->prng, 600) && may_write && !is_mget;
        if (is_mget) {
            put_mget(c, out, &c->inside, lists, list_count);
        } else {
            deal_put_step(c, out, &c->inside, is_write, lists[i % list_count]);
        }
        put_queued(c);
    }
    if (may_write && c->deals->options.has_sets && prng_chance(&c->prng, SORT_PER_MILLE)) {
        deal_put_sort(c, out);
    }
}

/* Writes a script that has the effect and the replies of a MULTI. */
static void ask_as_script(struct txn_client *c, struct buf *out, bool may_write, bool has_error)
{
    uint32_t deal = txn_client_begin(c);
    c->inside = (struct items){0};
    struct deal_script script = deal_script_begin(c, out);
    put_commands(c, out, may_write);
    if (has_error) {
        put_error(c, out, txn_client_pick_list(c));
    }
    deal_script_send(c, out, &script, deal);
}

/* Queues a script, sometimes between commands that it must see and that must see it. */
static void put_script(struct txn_client *c, struct buf *out, bool may_write)
{
    uint32_t list = txn_client_pick_list(c);
    if (prng_chance(&c->prng, 300)) {
        deal_put_step(c, out, &c->inside, may_write, list);
        put_queued(c);
    }
    struct deal_script script = deal_script_begin(c, out);
    put_commands(c, out, may_write);
    deal_script_queue(c, out, &script);
    if (prng_chance(&c->prng, 300)) {
        deal_put_step(c, out, &c->inside, false, list);
        put_queued(c);
    }
}

/* Writes MULTI, some commands and EXEC. With has_error, one of the commands fails. */
static void ask_multi(struct txn_client *c, struct buf *out, bool may_write, bool has_error)
{
    struct append_history *h = &c->deals->history;
    bool is_strict = c->kind == DEAL_STRICT;
    bool has_script = deal_script_chance(c, SCRIPT_PER_MILLE);
    if (has_script && c->round == 0 && !is_strict && prng_chance(&c->prng, 600)) {
        ask_as_script(c, out, may_write, has_error);
        return;
    }
    uint32_t deal = txn_client_begin(c);
    h->deals[deal].watch_us = c->watched_count > 0 ? c->began_us : 0;
    for (unsigned i = 0; i < c->watched_count; i++) {
        size_t step = append_step(h, APPEND_WATCHED, c->watched[i]);
        append_told(h, step, c->lengths[i]);
    }
    c->may_change = c->watched_count > 0;
    c->must_fail = has_error && is_strict;
    put_multi(c, out, is_strict);
    /* A script that gets OOM leaves the rest of its transaction standing, which no deal can say. */
    if (has_script && !(may_write && c->deals->workload->options.has_limit)) {
        put_script(c, out, may_write);
    } else {
        put_commands(c, out, may_write);
    }
    if (has_error) {
        put_error(c, out, txn_client_pick_list(c));
    }
    put_exec(c, out, deal);
}

/* Queues commands and discards them, so they must never take effect. */
static void ask_discard(struct txn_client *c, struct buf *out)
{
    uint32_t deal = txn_client_begin(c);
    put_multi(c, out, false);
    put_commands(c, out, true);
    append_end(&c->deals->history, deal, APPEND_NEVER, 0);
    ask_ok(c, out, "DISCARD");
}

/* The first round sends WATCH and GETs, the second a transaction that depends on them. */
static void ask_watch(struct txn_client *c, struct buf *out)
{
    if (c->round == 1) {
        ask_multi(c, out, true, prng_chance(&c->prng, 50));
        return;
    }
    struct words w = {0};
    c->watched_count = txn_client_pick_lists(c, c->watched, 3);
    add(&w, "WATCH");
    for (unsigned i = 0; i < c->watched_count; i++) {
        deal_add_holder(c, &w, c->watched[i]);
    }
    put(c, out, &w);
    (void)expect(&c->direct, ITEM_OK);
    for (unsigned i = 0; i < c->watched_count; i++) {
        ask_step(c, out, false, c->watched[i]);
    }
}

/* ---- watched keys that change ---------------------------------------------------------------- */

/*
 * A write with an unknown outcome may take effect at any time, even between a later deal's SET and
 * WATCH. It would remove the key or its expiry, and EXEC would rightly see no change. So a key is
 * used again only if its last deal reached the second round, which proves that all was answered.
 */
static void pick_own(struct txn_client *c)
{
    if (c->round == 0 && c->is_own_in_doubt) {
        c->own_given_up++;
    }
    c->is_own_in_doubt = c->round == 0;
}

static void put_own(struct txn_client *c, struct buf *out, const char *command, const char *px)
{
    struct words w = {0};
    add(&w, command);
    add_key(c, &w, "own", c->own_given_up * DEALS_CLIENTS_MAX + c->index);
    if (command[0] == 'S') {
        add(&w, "v");
    }
    if (px != NULL) {
        add(&w, "PX");
        add(&w, px);
    }
    put(c, out, &w);
    (void)expect(&c->direct, command[0] == 'D' ? ITEM_INTEGER : ITEM_OK);
    c->direct.items[c->direct.count - 1].is_write = true;
}

/*
 * Each of these must count as a change of a watched key: setting the same value again, deleting the
 * key, doing both, and creating and then deleting it.
 */
static void ask_touch(struct txn_client *c, struct buf *out)
{
    pick_own(c);
    if (c->round == 1) {
        ask_multi(c, out, true, false);
        c->must_change = !c->is_untold;
        c->may_change = true;
        return;
    }
    uint64_t way = prng_below(&c->prng, 4);
    c->is_untold = way == 3 && !deals_know_deletions(c->deals);
    if (way == 3) {
        put_own(c, out, "DEL", NULL);
        put_own(c, out, "WATCH", NULL);
        put_own(c, out, "SET", NULL);
        put_own(c, out, "DEL", NULL);
        return;
    }
    put_own(c, out, "SET", NULL);
    put_own(c, out, "WATCH", NULL);
    if (way != 0) {
        put_own(c, out, "DEL", NULL);
    }
    if (way != 1) {
        put_own(c, out, "SET", NULL);
    }
}

static void ask_expire(struct txn_client *c, struct buf *out)
{
    pick_own(c);
    if (c->round == 0) {
        put_own(c, out, "SET", EXPIRE_PX_MS);
        put_own(c, out, "WATCH", NULL);
        return;
    }
    const struct world *w = c->deals->world;
    c->must_change = w->clock_least_ms == 0 && w->clock_most_ms == 0;
    c->may_change = true;
    ask_multi(c, out, true, false);
    c->may_change = true;
}

/* ---- bank ------------------------------------------------------------------------------------ */

static void put_account(struct txn_client *c,
                        struct buf *out,
                        const char *command,
                        unsigned account,
                        const int64_t *number)
{
    struct words w = {0};
    add(&w, command);
    add_key(c, &w, "bank", account);
    if (number != NULL) {
        add_number(&w, *number);
    }
    put(c, out, &w);
}

void txn_client_pick_accounts(struct txn_client *c)
{
    unsigned count = c->deals->options.accounts;
    c->accounts[0] = (unsigned)prng_below(&c->prng, count);
    c->accounts[1] = (c->accounts[0] + 1 + (unsigned)prng_below(&c->prng, count - 1)) % count;
    c->told_count = 0;
}

static void ask_balances(struct txn_client *c, struct buf *out)
{
    struct words w = {0};
    txn_client_pick_accounts(c);
    add(&w, "WATCH");
    add_key(c, &w, "bank", c->accounts[0]);
    add_key(c, &w, "bank", c->accounts[1]);
    put(c, out, &w);
    (void)expect(&c->direct, ITEM_OK);
    for (unsigned i = 0; i < 2; i++) {
        put_account(c, out, "GET", c->accounts[i], NULL);
        (void)expect(&c->direct, ITEM_ACCOUNT);
    }
}

static void ask_transfer(struct txn_client *c, struct buf *out)
{
    if (c->round == 0) {
        ask_balances(c, out);
        return;
    }
    int64_t amount = (int64_t)prng_between(&c->prng, 1, AMOUNT_MAX);
    const int64_t after[] = {c->balances[0] - amount, c->balances[1] + amount};
    uint32_t deal = txn_client_begin(c);
    c->may_change = true;
    put_multi(c, out, prng_chance(&c->prng, 300));
    if (prng_chance(&c->prng, 500)) {
        struct words w = {0};
        add(&w, "MSET");
        for (unsigned i = 0; i < 2; i++) {
            add_key(c, &w, "bank", c->accounts[i]);
            add_number(&w, after[i]);
        }
        put(c, out, &w);
        (void)expect(&c->inside, ITEM_OK);
        put_queued(c);
    } else {
        for (unsigned i = 0; i < 2; i++) {
            put_account(c, out, "SET", c->accounts[i], &after[i]);
            (void)expect(&c->inside, ITEM_OK);
            put_queued(c);
        }
    }
    put_exec(c, out, deal);
}

static void ask_count(struct txn_client *c, struct buf *out)
{
    int64_t amount = (int64_t)prng_between(&c->prng, 1, AMOUNT_MAX);
    txn_client_pick_accounts(c);
    uint32_t deal = txn_client_begin(c);
    put_multi(c, out, prng_chance(&c->prng, 300));
    for (unsigned i = 0; i < 2; i++) {
        put_account(c, out, i == 0 ? "DECRBY" : "INCRBY", c->accounts[i], &amount);
        (void)expect(&c->inside, ITEM_INTEGER);
        put_queued(c);
    }
    put_exec(c, out, deal);
}

/* Writes a command on the first `count` keys with this prefix. */
static void put_all(struct txn_client *c,
                    struct buf *out,
                    const char *command,
                    const char *prefix,
                    unsigned count)
{
    struct words w = {0};
    add(&w, command);
    for (unsigned i = 0; i < count; i++) {
        add_key(c, &w, prefix, i);
    }
    put(c, out, &w);
}

static void ask_sum(struct txn_client *c, struct buf *out)
{
    unsigned count = c->deals->options.accounts;
    bool is_multi = prng_chance(&c->prng, 500);
    c->balances[0] = 0;
    c->told_count = 0;
    if (!is_multi) {
        size_t from = out->size;
        put_all(c, out, "MGET", "bank", count);
        if (deal_script_chance(c, SCRIPT_PER_MILLE)) {
            (void)
                scripts_wrap(&c->deals->workload->scripts, &c->prng, out, from, SCRIPT_REPLY_FIRST);
        }
        expect(&c->direct, ITEM_ACCOUNTS)->count = count;
        return;
    }
    uint32_t deal = txn_client_begin(c);
    put_multi(c, out, false);
    put_all(c, out, "MGET", "bank", count);
    expect(&c->inside, ITEM_ACCOUNTS)->count = count;
    put_queued(c);
    put_exec(c, out, deal);
}

/* ---- places ---------------------------------------------------------------------------------- */

static void ask_first_token(struct txn_client *c, struct buf *out)
{
    uint32_t deal = txn_client_begin(c);
    c->may_change = true;
    put_multi(c, out, false);
    struct words w = {0};
    add(&w, "SET");
    add_key(c, &w, "place", 0);
    add(&w, "token");
    put(c, out, &w);
    (void)expect(&c->inside, ITEM_OK);
    put_queued(c);
    put_exec(c, out, deal);
}

static void put_move(struct txn_client *c, struct buf *out, const char *command, unsigned to)
{
    struct words w = {0};
    add(&w, command);
    add_key(c, &w, "place", (unsigned)c->place);
    add_key(c, &w, "place", to);
    put(c, out, &w);
}

static void ask_move(struct txn_client *c, struct buf *out)
{
    unsigned from = (unsigned)c->place;
    unsigned to = (from + 1 + (unsigned)prng_below(&c->prng, DEALS_PLACES - 1)) % DEALS_PLACES;
    if (prng_chance(&c->prng, 600)) {
        put_move(c, out, prng_chance(&c->prng, 500) ? "RENAME" : "RENAMENX", to);
        expect(&c->direct, ITEM_MOVED)->is_write = true;
        ask_ok(c, out, "UNWATCH");
        return;
    }
    uint32_t deal = txn_client_begin(c);
    c->may_change = true;
    put_multi(c, out, false);
    put_move(c, out, "COPY", to);
    (void)expect(&c->inside, ITEM_INTEGER);
    put_queued(c);
    struct words w = {0};
    add(&w, "DEL");
    add_key(c, &w, "place", from);
    put(c, out, &w);
    (void)expect(&c->inside, ITEM_INTEGER);
    put_queued(c);
    put_exec(c, out, deal);
}

/* The first round watches and reads all places; the second moves or creates the token. */
static void ask_find(struct txn_client *c, struct buf *out)
{
    if (c->round == 1 && c->place < 0) {
        ask_first_token(c, out);
        return;
    }
    if (c->round == 1) {
        ask_move(c, out);
        return;
    }
    put_all(c, out, "WATCH", "place", DEALS_PLACES);
    (void)expect(&c->direct, ITEM_OK);
    put_all(c, out, "MGET", "place", DEALS_PLACES);
    expect(&c->direct, ITEM_PLACES)->count = DEALS_PLACES;
}

/* ---- trio ------------------------------------------------------------------------------------ */

static void ask_trio_write(struct txn_client *c, struct buf *out)
{
    uint64_t way = prng_below(&c->prng, 4);
    if (way == 0) {
        put_all(c, out, "DEL", "trio", DEALS_TRIO);
        expect(&c->direct, ITEM_TRIO_COUNT)->is_write = true;
        return;
    }
    struct words w = {0};
    add(&w, way == 1 ? "MSETNX" : "MSET");
    int64_t value = c->deals->value_next++;
    for (unsigned i = 0; i < DEALS_TRIO; i++) {
        add_key(c, &w, "trio", i);
        add_number(&w, value);
    }
    put(c, out, &w);
    expect(&c->direct, way == 1 ? ITEM_INTEGER : ITEM_OK)->is_write = true;
}

static void ask_trio_read(struct txn_client *c, struct buf *out)
{
    bool is_count = prng_chance(&c->prng, 300);
    put_all(c, out, is_count ? "EXISTS" : "MGET", "trio", DEALS_TRIO);
    expect(&c->direct, is_count ? ITEM_TRIO_COUNT : ITEM_TRIO)->count = DEALS_TRIO;
}

/* ---- shelf ----------------------------------------------------------------------------------- */

/* Queues a command inside MULTI. `more` is its argument, or NULL. */
static void put_inside(struct txn_client *c,
                       struct buf *out,
                       enum item_kind kind,
                       const char *command,
                       const char *more)
{
    struct words w = {0};
    add(&w, command);
    if (more != NULL) {
        add(&w, more);
    }
    put(c, out, &w);
    (void)expect(&c->direct, ITEM_QUEUED_WHOLE);
    (void)expect(&c->inside, kind);
}

static void ask_shelf(struct txn_client *c, struct buf *out)
{
    static const char *const keys[DEALS_SHELF] = {"shelf0", "shelf1", "shelf2"};
    bool is_write = prng_chance(&c->prng, 400);
    bool is_filling = is_write && prng_chance(&c->prng, 800);
    uint32_t deal = txn_client_begin(c);
    put_multi(c, out, false);
    put_inside(c, out, ITEM_OK, "SELECT", DEALS_SHELF_DATABASE);
    if (is_write) {
        put_inside(c, out, ITEM_OK, "FLUSHDB", NULL);
    }
    for (unsigned i = 0; i < DEALS_SHELF && is_filling; i++) {
        put_inside(c, out, ITEM_INTEGER, "INCR", keys[i]);
    }
    put_inside(c, out, ITEM_SHELF_COUNT, "DBSIZE", NULL);
    put_inside(c, out, ITEM_SHELF_KEYS, "KEYS", "*");
    put_inside(c, out, ITEM_OK, "SELECT", "0");
    put_exec(c, out, deal);
}

static void ask_single(struct txn_client *c, struct buf *out)
{
    if (prng_chance(&c->prng, 200)) {
        put_brief(c, out, &c->direct, prng_chance(&c->prng, 100));
        return;
    }
    bool is_write = prng_chance(&c->prng, 600);
    uint32_t list = txn_client_pick_list(c);
    if (is_write && shape_needs_multi(txn_client_shape(c, list))) {
        uint32_t deal = txn_client_begin(c);
        put_multi(c, out, false);
        deal_put_step(c, out, &c->inside, true, list);
        put_queued(c);
        put_exec(c, out, deal);
    } else {
        ask_step(c, out, is_write, list);
    }
}

/* ---- all kinds ------------------------------------------------------------------------------- */

static void ask_final(struct txn_client *c, struct buf *out)
{
    const struct deals *d = c->deals;
    uint32_t lists[FINAL_LISTS];
    unsigned count = 0;
    uint32_t strings = MIN(d->real_first, d->history.key_count);
    if (c->final_next >= strings && c->final_next < d->history.key_count) {
        ask_step(c, out, false, c->final_next);
        return;
    }
    for (uint32_t i = c->final_next; i < strings && count < FINAL_LISTS; i++) {
        lists[count++] = i;
    }
    if (count > 0) {
        uint32_t deal = txn_client_begin(c);
        put_mget(c, out, &c->direct, lists, count);
        c->direct.items[c->direct.count - 1].deal = deal;
        return;
    }
    if (c->final_next == d->history.key_count) {
        put_all(c, out, "MGET", "bank", d->options.accounts);
        expect(&c->direct, ITEM_ACCOUNTS)->count = d->options.accounts;
        put_all(c, out, "MGET", "place", DEALS_PLACES);
        expect(&c->direct, ITEM_PLACES)->count = DEALS_PLACES;
        put_all(c, out, "MGET", "trio", DEALS_TRIO);
        expect(&c->direct, ITEM_TRIO)->count = DEALS_TRIO;
        deal_ask_loaded(c, out);
    }
}

static void begin_deal(struct txn_client *c)
{
    c->kind = c->is_final ? DEAL_FINAL : txn_client_pick_kind(&c->prng);
    if (!c->is_final && deal_script_chance(c, SCRIPTS_PER_MILLE)) {
        c->kind = DEAL_SCRIPTS;
    }
    if (!c->is_final && c->deals->options.has_listings &&
        sim_cluster_has_level(c->deals->network, LEVEL_LARGE) &&
        deal_script_chance(c, LISTINGS_PER_MILLE)) {
        c->kind = DEAL_LISTING;
    }
    if (c->kind == DEAL_MGET && txn_client_shape(c, c->deals->lists[0]) != SHAPE_STRING) {
        c->kind = DEAL_READS; /* No single command reads several real lists. */
    }
    c->began_us = c->deals->world->now_us;
    c->must_fail = c->must_change = c->may_change = false;
    c->watched_count = 0;
    c->told_count = 0;
    c->place = -1;
    c->group_count = 0;
}

static bool has_second_round(const struct txn_client *c)
{
    return c->kind == DEAL_WATCH || c->kind == DEAL_TOUCH || c->kind == DEAL_EXPIRE ||
           c->kind == DEAL_TRANSFER || c->kind == DEAL_FIND;
}

static bool is_too_slow(const struct txn_client *c)
{
    return c->kind == DEAL_EXPIRE &&
           c->deals->world->now_us - c->began_us > WATCH_US_MAX + EXPIRE_US;
}

uint64_t deal_pause_us(struct txn_client *c)
{
    if (c->is_auditor) {
        return TXN_CLIENT_AUDIT_US;
    }
    if (c->kind == DEAL_EXPIRE && c->round == 1) {
        return EXPIRE_US;
    }
    uint64_t most_us = c->deals->options.think_us_max;
    uint64_t us = prng_between(&c->prng, 1, most_us);
    if (!c->deals->workload->scripts.is_on) {
        return us;
    }
    /* Clients wake at the same moments, so that their scripts meet at the leader. */
    uint64_t beat_us = most_us / 2 + 1;
    uint64_t next_us = beat_us - c->deals->world->now_us % beat_us;
    return next_us + (us > most_us / 2 ? beat_us : 0) + prng_below(&c->prng, BEAT_SPREAD_US);
}

/* Goes on with the second round of the deal, or begins another. */
static void pick_round(struct txn_client *c, struct buf *out)
{
    bool goes_on = c->round == 1 && has_second_round(c) && !c->has_trouble && !is_too_slow(c);
    if (c->round == 1 && has_second_round(c) && !goes_on) {
        ask_ok(c, out, "UNWATCH");
    }
    c->has_trouble = false;
    if (!goes_on) {
        c->round = 0;
        begin_deal(c);
    }
}

void deal_ask(struct txn_client *c, struct buf *out)
{
    pick_round(c, out);
    switch (c->kind) {
    case DEAL_SINGLE:
        ask_single(c, out);
        break;
    case DEAL_MGET:
        ask_mget(c, out);
        break;
    case DEAL_MULTI:
        ask_multi(c, out, true, false);
        break;
    case DEAL_READS:
        ask_multi(c, out, false, false);
        break;
    case DEAL_WATCH:
        ask_watch(c, out);
        break;
    case DEAL_STRICT:
        ask_multi(c, out, true, prng_chance(&c->prng, 500));
        break;
    case DEAL_FAULTY:
        ask_multi(c, out, true, true);
        break;
    case DEAL_DISCARD:
        ask_discard(c, out);
        break;
    case DEAL_TOUCH:
        ask_touch(c, out);
        break;
    case DEAL_EXPIRE:
        ask_expire(c, out);
        break;
    case DEAL_TRANSFER:
        ask_transfer(c, out);
        break;
    case DEAL_COUNT:
        ask_count(c, out);
        break;
    case DEAL_SUM:
        ask_sum(c, out);
        break;
    case DEAL_FIND:
        ask_find(c, out);
        break;
    case DEAL_TRIO_WRITE:
        ask_trio_write(c, out);
        break;
    case DEAL_TRIO_READ:
        ask_trio_read(c, out);
        break;
    case DEAL_SHELF:
        ask_shelf(c, out);
        break;
    case DEAL_SCRIPTS:
        deal_ask_scripts(c, out);
        break;
    case DEAL_LISTING:
        deal_ask_listing(c, out);
        break;
    case DEAL_FINAL:
        ask_final(c, out);
        break;
    }
}
