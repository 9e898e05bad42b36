/* This file makes the requests of a cache's clients, and enters their replies into the history. */
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "sim/clients/cache/cache.h"
#include "sim/clients/values.h"

#define PREFIX "cached"
#define KEY PREFIX "%u"
#define ITEM_BYTES 160u /* a tag and its padding */
/* A string with so many items still has no pages, so the notice of its eviction shows them. */
#define ITEMS_MAX 24u
#define ELEMENTS 36
#define ELEMENT_BYTES 250
#define TTL_S_MIN 1000000u /* No key expires, even if all clocks go ahead by six days. */
#define REQUEST_STEPS_MAX 3u

static const struct paged_type {
    const char *add; /* the arguments of redis.call that add element `e` to key `k` */
    const char *measure;
    int size;
} paged_types[] = {
    {"'APPEND',k,e..e", "STRLEN", (2 * ELEMENTS * ELEMENT_BYTES)},
    {"'RPUSH',k,e", "LLEN", ELEMENTS},
    {"'HSET',k,i,e", "HLEN", ELEMENTS},
    {"'SADD',k,e", "SCARD", ELEMENTS},
    {"'ZADD',k,i,e", "ZCARD", ELEMENTS},
    {"'XADD',k,'*','f',e", "XLEN", ELEMENTS},
    {"'TS.ADD',k,i,i,'LABELS','cached',i == 1 and e:rep(20) or e", "EXISTS", 1},
};

/* Returns NULL for a string of tags. The last type needs a higher level than evictions do. */
static const struct paged_type *type_of(const struct cache *c, uint32_t key)
{
    size_t count = COUNT_OF(paged_types) - (c->options.has_series ? 0 : 1);
    return key < CACHE_STRINGS ? NULL : &paged_types[key % count];
}

static uint64_t now_us(const struct cache *c)
{
    return c->workload->world->now_us;
}

static bool is_atomic(const struct cache_client *c)
{
    return c->form == CACHE_MULTI || c->form == CACHE_SCRIPT;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* All keys of a request are in the database of this one. */
static void begin(struct cache_client *c, enum cache_form form, uint32_t key)
{
    c->form = form;
    c->step_count = 0;
    asker_add(&c->asker, "SELECT %u", CACHE_DATABASE + key % 2);
}

static void begin_deal(struct cache_client *c)
{
    struct append_history *h = &c->all->history;
    uint32_t deal = append_begin(h, (uint32_t)(c - c->all->clients), now_us(c->all));
    if (c->watch_us > 0) {
        size_t step = append_step(h, APPEND_WATCHED, c->watched.key);
        append_told(h, step, h->steps[c->watched.index].length);
        h->deals[deal].watch_us = c->watch_us;
    }
}

static void add_step(struct cache_client *c, uint32_t key, bool is_write)
{
    struct append_history *h = &c->all->history;
    if (c->step_count == 0 || !is_atomic(c)) {
        begin_deal(c);
    }
    struct cache_step *s = &c->steps[c->step_count++];
    *s = (struct cache_step){.key = key, .deal = (uint32_t)h->deal_count - 1, .is_write = is_write};
    s->gone = evicted_lists_gone(h, key);
    s->index = append_step(h, is_write ? APPEND_WRITE : APPEND_READ, key);
    if (is_write) {
        s->changes_expiry = is_atomic(c) && prng_chance(&c->prng, 800);
        c->all->keys[key].tag = h->steps[s->index].tag;
        c->all->keys[key].at_most++;
    }
}

/* Adds a command to the batch, or a call to the script. `argument` may be empty. */
static void put(struct cache_client *c,
                struct buf *script,
                const char *name,
                uint32_t key,
                const char *argument)
{
    if (c->form != CACHE_SCRIPT) {
        asker_add(&c->asker, "%s " KEY " %s", name, key, argument);
    } else if (argument[0] != '\0') {
        buf_printf(script, "redis.call('%s','" KEY "','%s'),", name, key, argument);
    } else {
        buf_printf(script, "redis.call('%s','" KEY "'),", name, key);
    }
}

static void put_step(struct cache_client *c, struct buf *script, const struct cache_step *s)
{
    const struct paged_type *type = type_of(c->all, s->key);
    char text[ITEM_BYTES + TAG_BYTES];
    if (!s->is_write) {
        put(c, script, type != NULL ? type->measure : "GET", s->key, "");
    } else if (type == NULL) {
        uint32_t tag = c->all->history.steps[s->index].tag;
        (void)snprintf(text, sizeof text, "%06x;%0*d", tag, (int)(ITEM_BYTES - TAG_BYTES), 0);
        put(c, script, "APPEND", s->key, text);
    } else {
        buf_printf(script,
                   "(function(k) for i=1,%d do local e=string.sub(i..string.rep('x',%d),1,%d) "
                   "redis.call(%s) end return 1 end)(KEYS[1]),",
                   ELEMENTS,
                   ELEMENT_BYTES,
                   ELEMENT_BYTES,
                   type->add);
    }
    if (s->changes_expiry && prng_chance(&c->prng, 200)) {
        put(c, script, "PERSIST", s->key, "");
    } else if (s->changes_expiry) {
        unsigned ttl_s = TTL_S_MIN + (unsigned)prng_below(&c->prng, TTL_S_MIN);
        (void)snprintf(text, sizeof text, "%u", ttl_s);
        put(c, script, "EXPIRE", s->key, text);
    }
}

static void put_steps(struct cache_client *c)
{
    struct asker *a = &c->asker;
    struct buf script;
    buf_init(&script, 4 * KIB);
    if (c->form == CACHE_MULTI) {
        asker_add(a, "MULTI");
    } else if (c->form == CACHE_WATCH) {
        asker_add(a, "WATCH " KEY, c->steps[0].key);
    }
    for (unsigned i = 0; i < c->step_count; i++) {
        put_step(c, &script, &c->steps[i]);
    }
    if (c->form == CACHE_MULTI && prng_chance(&c->prng, 300)) {
        /* Any reply is good, but the replicas store it and must stay equal (EVICT-15). */
        const char *estimate = prng_chance(&c->prng, 500) ? "IDLETIME" : "FREQ";
        asker_add(a, "OBJECT %s " KEY, estimate, c->steps[0].key);
    }
    if (c->form == CACHE_MULTI) {
        asker_add(a, "EXEC");
    } else if (c->form == CACHE_SCRIPT) {
        const char *calls = (const char *)script.data;
        asker_add(a, "EVAL \"return {%.*s}\" 1 " KEY, (int)script.size, calls, c->steps[0].key);
    }
    buf_deinit(&script);
}

static void add_random_steps(struct cache_client *c, uint32_t parity)
{
    for (uint64_t n = prng_between(&c->prng, 1, REQUEST_STEPS_MAX); n > 0; n--) {
        bool is_write = prng_chance(&c->prng, 650);
        uint32_t keys = is_write ? CACHE_STRINGS : c->all->history.key_count;
        uint32_t key = (uint32_t)prng_below(&c->prng, keys / 2) * 2 + parity;
        add_step(c, key, is_write && c->all->keys[key].at_most < ITEMS_MAX);
    }
}

void cache_add_request(struct cache_client *c)
{
    struct append_history *h = &c->all->history;
    enum cache_form form = (enum cache_form)prng_below(&c->prng, CACHE_SCRIPT + 1);
    uint32_t key = (uint32_t)prng_below(&c->prng, h->key_count);
    if (!asker_is_connected(&c->asker)) {
        c->watch_us = 0;
    }
    if (c->watch_us > 0) {
        form = CACHE_MULTI;
    }
    bool is_new =
        form == CACHE_SCRIPT && h->key_count < CACHE_KEYS_MAX && prng_chance(&c->prng, 200);
    if (is_new) {
        key = append_add_key(h);
    }
    begin(c, form, key);
    if (is_new || form == CACHE_WATCH) {
        add_step(c, key, is_new);
    } else {
        add_random_steps(c, key % 2);
    }
    put_steps(c);
}

bool cache_add_last_reads(struct cache_client *c)
{
    uint32_t count = c->all->history.key_count;
    uint32_t key = 0;
    while (key < count && !c->all->keys[key].is_unread) {
        key++;
    }
    if (key == count) {
        return false;
    }
    c->watch_us = 0;
    begin(c, CACHE_PIPELINE, key);
    for (; key < count && c->step_count < CACHE_STEPS_MAX; key += 2) {
        add_step(c, key, false);
    }
    put_steps(c);
    return true;
}

/* ---- replies --------------------------------------------------------------------------------- */

struct tags {
    uint32_t each[ITEMS_MAX];
    uint32_t count;
};

static bool parse_items(struct bytes text, struct tags *out)
{
    out->count = (uint32_t)(text.size / ITEM_BYTES);
    bool is_good = text.size % ITEM_BYTES == 0 && out->count <= ITEMS_MAX;
    for (size_t i = 0; is_good && i < out->count; i++) {
        const uint8_t *item = text.data + i * ITEM_BYTES;
        is_good = tag_parse(item, &out->each[i]) &&
                  is_filled_with(bytes_of(item + TAG_BYTES, ITEM_BYTES - TAG_BYTES), '0');
    }
    return is_good;
}

static const char *take_read(struct cache *c, const struct cache_step *s, struct resp_value v)
{
    const struct paged_type *type = type_of(c, s->key);
    struct tags tags = {.each = {c->keys[s->key].tag}, .count = v.integer != 0 ? 1 : 0};
    if (type != NULL ? v.integer != 0 && v.integer != type->size : !parse_items(v.text, &tags)) {
        return "a key holds what nobody has written";
    }
    c->keys[s->key].is_unread = false;
    return evicted_lists_read(&c->history, s->index, s->gone, tags.each, tags.count);
}

static void take_step(struct cache_client *c, const struct cache_step *s, struct bytes *replies)
{
    for (unsigned n = s->changes_expiry ? 2 : 1; n > 0; n--) {
        struct resp_value v = asker_take(replies);
        const char *wrong = v.type == RESP_TYPE_ERROR ? "only a part of a transaction has run"
                            : s->is_write             ? NULL
                                                      : take_read(c->all, s, v);
        if (wrong != NULL) {
            asker_fail(&c->asker, wrong);
        }
    }
}

static void end_step(struct cache *c, const struct cache_step *s, enum append_fate fate)
{
    append_end(&c->history, s->deal, fate, now_us(c));
    if (s->is_write && (fate == APPEND_NEVER || fate == APPEND_CHANGED)) {
        c->keys[s->key].at_most--;
    }
}

static enum append_fate take_error(struct cache_client *c, const struct resp_value *v, bool writes)
{
    if (!client_is_out_of_memory(v->text)) {
        return asker_fate_of_error(&c->asker, v) == FATE_REFUSED ? APPEND_NEVER : APPEND_UNKNOWN;
    }
    if (!writes) {
        asker_fail(&c->asker, "the limit refuses a read");
    }
    c->all->denied++;
    return APPEND_NEVER;
}

static void take_pipeline(struct cache_client *c, struct bytes replies)
{
    uint32_t last_done = APPEND_NO_DEAL;
    for (const struct cache_step *s = c->steps; s < c->steps + c->step_count; s++) {
        struct bytes reply = replies;
        struct resp_value v = asker_take(&replies);
        if (v.type == RESP_TYPE_ERROR) {
            end_step(c->all, s, take_error(c, &v, s->is_write));
            continue;
        }
        take_step(c, s, &reply);
        end_step(c->all, s, APPEND_DONE);
        c->all->history.deals[s->deal].follows = last_done;
        last_done = s->deal;
    }
}

/* An absent key shares its version with others, so only a present one needs a reason for nil. */
static enum append_fate take_nil(struct cache_client *c)
{
    const struct append_history *h = &c->all->history;
    if (c->watch_us == 0) {
        asker_fail(&c->asker, "EXEC answers nil without WATCH");
        return APPEND_NEVER;
    }
    c->all->watches_evicted += evicted_lists_gone(h, c->watched.key) > c->watched.gone ? 1 : 0;
    return h->steps[c->watched.index].length > c->watched.gone ? APPEND_CHANGED : APPEND_NEVER;
}

static void take_transaction(struct cache_client *c, struct bytes replies)
{
    struct resp_value v = asker_take(&replies);
    bool writes = false;
    while (v.type == RESP_TYPE_SIMPLE) {
        v = asker_take(&replies);
    }
    for (unsigned i = 0; i < c->step_count; i++) {
        writes = writes || c->steps[i].is_write;
    }
    enum append_fate fate = v.type == RESP_TYPE_ERROR ? take_error(c, &v, writes)
                            : resp_value_is_null(&v)  ? take_nil(c)
                                                      : APPEND_DONE;
    for (const struct cache_step *s = c->steps; s < c->steps + c->step_count; s++) {
        if (fate == APPEND_DONE) {
            take_step(c, s, &replies);
        }
        end_step(c->all, s, fate);
    }
}

/* An error closes the connection, so that no transaction relies on a WATCH that has failed. */
static void take_ok(struct cache_client *c, struct bytes *replies)
{
    struct resp_value v = asker_take(replies);
    if (v.type == RESP_TYPE_ERROR) {
        (void)take_error(c, &v, false);
    }
}

void cache_take_replies(struct cache_client *c, enum fate fate, struct bytes replies)
{
    if (fate != FATE_TOLD) {
        for (unsigned i = 0; i < c->step_count; i++) {
            end_step(c->all, &c->steps[i], fate == FATE_REFUSED ? APPEND_NEVER : APPEND_UNKNOWN);
        }
        return;
    }
    take_ok(c, &replies);
    if (c->form == CACHE_WATCH) {
        take_ok(c, &replies);
        c->watched = c->steps[0];
    }
    if (is_atomic(c)) {
        take_transaction(c, replies);
    } else {
        take_pipeline(c, replies);
    }
    c->watch_us = c->form == CACHE_WATCH ? c->asker.sent_us : 0;
}

void cache_note_eviction(struct cache *c, struct bytes name, const struct object *object)
{
    size_t skipped = sizeof PREFIX - 1;
    int64_t number = 0;
    if (!starts_with(name, PREFIX) ||
        !bytes_to_i64(bytes_of(name.data + skipped, name.size - skipped), &number)) {
        return;
    }
    uint32_t key = (uint32_t)number;
    ensure(key < c->history.key_count);
    struct tags tags = {.each = {c->keys[key].tag}, .count = 1};
    const char *wrong = "it holds what nobody has written";
    if (type_of(c, key) != NULL || parse_items(object->value, &tags)) {
        wrong = evicted_lists_evict(&c->history, key, now_us(c), tags.each, tags.count);
        c->keys[key].at_most -= tags.count;
    }
    if (wrong != NULL) {
        world_fail(c->workload->world, "the eviction of " KEY ": %s", key, wrong);
    }
}
