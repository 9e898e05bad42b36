/*
 * These deals are scripts on whole databases. They reach the lists, the bank, the token and the
 * trio through KEYS or SCAN, and flush the shelf, so the checks of those judge them
 * (transactions.h).
 */
#include "sim/clients/txn/lists.h"
#include "sim/clients/txn/scripts.h"

#define APPEND_PER_MILLE 600
#define COUNT_PER_MILLE 300

static void put_words(struct txn_client *c,
                      struct buf *out,
                      enum item_kind kind,
                      const char *first,
                      const char *second)
{
    struct words w = {0};
    add(&w, first);
    if (second != NULL) {
        add(&w, second);
    }
    put(c, out, &w);
    (void)expect(&c->inside, kind);
}

static void put_listed(struct txn_client *c,
                       struct buf *out,
                       enum item_kind kind,
                       const char *prefix,
                       unsigned count)
{
    struct words w = {.count = 2, .text = {"@listed"}};
    (void)snprintf(w.text[1], TXN_CLIENT_NAME_BYTES, "%s*", prefix);
    for (unsigned i = 0; i < count; i++) {
        add_key(c, &w, prefix, i);
    }
    put(c, out, &w);
    expect(&c->inside, kind)->count = count;
}

/* A list that the listing leaves out reads as empty, which the history must then explain. */
static void put_listed_lists(struct txn_client *c, struct buf *out)
{
    uint32_t lists[TXN_CLIENT_WATCHED_MAX];
    struct words w = {.count = 2, .text = {"@listed", "list*"}};
    struct item *item = expect(&c->inside, ITEM_MGET);
    item->count = txn_client_pick_lists(c, lists, TXN_CLIENT_WATCHED_MAX);
    for (unsigned i = 0; i < item->count; i++) {
        size_t step = append_step(&c->deals->history, APPEND_READ, lists[i]);
        if (i == 0) {
            item->step = step;
        }
        add_key(c, &w, "list", lists[i]);
    }
    put(c, out, &w);
}

static void put_shelf(struct txn_client *c, struct buf *out)
{
    static const char *const keys[DEALS_SHELF] = {"shelf0", "shelf1", "shelf2"};
    uint64_t way = prng_below(&c->prng, 4);
    put_words(c, out, ITEM_OK, "SELECT", DEALS_SHELF_DATABASE);
    if (way > 0) {
        put_words(c, out, ITEM_OK, "FLUSHDB", NULL);
    }
    for (unsigned i = 0; i < DEALS_SHELF && way > 1; i++) {
        put_words(c, out, ITEM_INTEGER, "INCR", keys[i]);
    }
    put_words(c, out, ITEM_SHELF_COUNT, "DBSIZE", NULL);
    put_words(c, out, ITEM_SHELF_KEYS, "KEYS", "*");
    put_words(c, out, ITEM_OK, "SELECT", "0");
}

/* With one group, even a DBSIZE outside any transaction must not fall between two pieces. */
static void ask_shelf_count(struct txn_client *c, struct buf *out)
{
    put(c, out, &(struct words){.count = 2, .text = {"SELECT", DEALS_SHELF_DATABASE}});
    (void)expect(&c->direct, ITEM_OK);
    put(c, out, &(struct words){.count = 1, .text = {"DBSIZE"}});
    (void)expect(&c->direct, ITEM_SHELF_COUNT);
    put(c, out, &(struct words){.count = 2, .text = {"SELECT", "0"}});
    (void)expect(&c->direct, ITEM_OK);
}

void deal_ask_listing(struct txn_client *c, struct buf *out)
{
    if (c->deals->options.groups == 1 && !c->deals->options.may_split &&
        prng_chance(&c->prng, COUNT_PER_MILLE)) {
        ask_shelf_count(c, out);
        return;
    }
    uint32_t deal = txn_client_begin(c);
    c->inside = (struct items){0};
    struct deal_script script = deal_script_begin(c, out);
    uint64_t way = prng_below(&c->prng, 8);
    if (way < 2 && txn_client_shape(c, c->deals->lists[0]) == SHAPE_STRING) {
        put_listed_lists(c, out);
    } else if (way < 3) {
        put_listed(c, out, ITEM_ACCOUNTS, "bank", c->deals->options.accounts);
    } else if (way < 4) {
        put_listed(c, out, ITEM_PLACES, "place", DEALS_PLACES);
    } else if (way < 5) {
        put_listed(c, out, ITEM_TRIO, "trio", DEALS_TRIO);
    } else if (way < 6) {
        put_words(c, out, ITEM_TRIO_COUNT, "@drop", "trio*");
    } else {
        put_shelf(c, out);
    }
    if (prng_chance(&c->prng, APPEND_PER_MILLE)) {
        deal_put_step(c, out, &c->inside, true, txn_client_pick_list(c));
    }
    deal_script_send(c, out, &script, deal);
}
