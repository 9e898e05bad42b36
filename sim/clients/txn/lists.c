#include "sim/clients/txn/lists.h"

static void add_tag(const struct txn_client *c, struct words *w, size_t step)
{
    ensure(w->count < WORDS_MAX);
    uint32_t tag = c->deals->history.steps[step].tag;
    (void)snprintf(w->text[w->count++], TXN_CLIENT_NAME_BYTES, "%06" PRIx32 ";", tag);
}

static size_t expect_step(struct txn_client *c,
                          struct items *items,
                          enum item_kind kind,
                          uint32_t list)
{
    struct item *item = expect(items, kind);
    item->is_write = kind == ITEM_APPEND;
    item->step = append_step(&c->deals->history, item->is_write ? APPEND_WRITE : APPEND_READ, list);
    return item->step;
}

void deal_add_holder(struct txn_client *c, struct words *w, uint32_t list)
{
    add_key(c, w, txn_client_shape(c, list) == SHAPE_SET ? "members" : "list", list);
}

/* Queues the first of the two commands that append to a set or a sorted set. */
static void put_member(struct txn_client *c, struct buf *out, uint32_t list, size_t step)
{
    bool is_sorted = txn_client_shape(c, list) == SHAPE_SORTED_SET;
    struct words w = {.element = &c->deals->history.steps[step].tag};
    add(&w, is_sorted ? "ZADD" : "SADD");
    deal_add_holder(c, &w, list);
    if (is_sorted) {
        add(&w, "-1");
    }
    add_tag(c, &w, step);
    put(c, out, &w);
    put_queued(c);
}

static void put_append(struct txn_client *c, struct buf *out, struct items *items, uint32_t list)
{
    enum shape shape = txn_client_shape(c, list);
    struct words w = {0};
    if (shape_needs_multi(shape)) {
        (void)expect(items, ITEM_ADDED);
    }
    size_t step = expect_step(c, items, ITEM_APPEND, list);
    if (shape_needs_multi(shape)) {
        put_member(c, out, list, step);
    }
    add(&w, shape_has_string(shape) ? "APPEND" : shape == SHAPE_LIST ? "RPUSH" : "ZUNIONSTORE");
    add_key(c, &w, "list", list);
    if (shape == SHAPE_SORTED_SET) {
        add(&w, "1");
        add_key(c, &w, "list", list);
        add(&w, "WEIGHTS");
        add(&w, "2");
    } else {
        add_tag(c, &w, step);
        w.element = shape == SHAPE_LIST ? &c->deals->history.steps[step].tag : NULL;
    }
    put(c, out, &w);
}

static void put_read(struct txn_client *c, struct buf *out, struct items *items, uint32_t list)
{
    enum shape shape = txn_client_shape(c, list);
    struct words w = {0};
    /* The checker needs the whole order in the end, and only the string beside a set shows it. */
    bool is_unordered = shape == SHAPE_SET && !c->is_final && prng_chance(&c->prng, 800);
    (void)expect_step(c, items, is_unordered ? ITEM_MEMBERS : ITEM_GET, list);
    if (is_unordered) {
        add(&w, "SMEMBERS");
        deal_add_holder(c, &w, list);
    } else if (shape_has_string(shape)) {
        add(&w, "GET");
        add_key(c, &w, "list", list);
    } else {
        add(&w, shape == SHAPE_LIST ? "LRANGE" : "ZRANGE");
        deal_add_holder(c, &w, list);
        add(&w, "0");
        add(&w, "-1");
    }
    put(c, out, &w);
}

void deal_put_step(struct txn_client *c,
                   struct buf *out,
                   struct items *items,
                   bool is_write,
                   uint32_t list)
{
    if (is_write) {
        put_append(c, out, items, list);
    } else {
        put_read(c, out, items, list);
    }
}

static bool is_in_use(const struct deals *d, uint32_t list)
{
    for (unsigned i = 0; i < d->options.lists; i++) {
        if (d->lists[i] == list) {
            return true;
        }
    }
    return false;
}

/* Queues a command on the client's own set of list numbers. */
static void put_on_picks(struct txn_client *c,
                         struct buf *out,
                         const char *command,
                         const struct words *more)
{
    struct words w = {0};
    add(&w, command);
    add_key(c, &w, "picks", c->index);
    for (unsigned i = 0; i < more->count; i++) {
        add(&w, more->text[i]);
    }
    put(c, out, &w);
    put_queued(c);
}

void deal_put_sort(struct txn_client *c, struct buf *out)
{
    struct append_history *h = &c->deals->history;
    struct words numbers = {0};
    size_t first = h->step_count;
    for (uint32_t list = 0; list < h->key_count; list++) {
        if (txn_client_shape(c, list) == SHAPE_SET && is_in_use(c->deals, list)) {
            add_number(&numbers, list);
            (void)append_step(h, APPEND_READ, list);
        }
    }
    if (numbers.count == 0) {
        return;
    }
    put_on_picks(c, out, "DEL", &(struct words){0});
    (void)expect(&c->inside, ITEM_INTEGER);
    put_on_picks(c, out, "SADD", &numbers);
    (void)expect(&c->inside, ITEM_INTEGER);
    put_on_picks(c, out, "SORT", &(struct words){.count = 2, .text = {"GET", "list*"}});
    struct item *item = expect(&c->inside, ITEM_SORT);
    item->step = first;
    item->count = numbers.count;
}
