#include "sim/clients/blocking/calls.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "model/data/slot.h"
#include "sim/clients/values.h"

#define PUSH_SCRIPT "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
#define COUNT_MAX 3u

struct bytes queue_op_key_name(uint32_t key, char out_name[QUEUE_OP_NAME_BYTES])
{
    (void)snprintf(out_name, QUEUE_OP_NAME_BYTES, "%" PRIu32 ":awaited", key);
    return bytes_of_text(out_name);
}

uint32_t key_group(uint32_t key, const struct slot_table *slots)
{
    char name[QUEUE_OP_NAME_BYTES];
    return slots->owners[slot_of_key(queue_op_key_name(key, name))];
}

bool queue_op_has_key(const struct queue_op *c, uint32_t key)
{
    for (unsigned i = 0; i < c->key_count; i++) {
        if (c->keys[i] == key) {
            return true;
        }
    }
    return false;
}

struct queue_op queue_op_pick_blocking(struct prng *p, uint32_t key)
{
    struct queue_op c = {.keys = {key}, .key_count = 1, .count = 1};
    c.is_left = prng_chance(p, 500);
    if (prng_chance(p, 250)) {
        c.verb = VERB_BLOCKING_MPOP;
        c.count = (uint32_t)prng_between(p, 1, COUNT_MAX);
    } else if (key != KEY_MOVED && !key_is_sorted_set(key) && prng_chance(p, 300)) {
        c.verb = prng_chance(p, 500) ? VERB_BLMOVE : VERB_BRPOPLPUSH;
    }
    return c;
}

/* ---- commands -------------------------------------------------------------------------------- */

struct words {
    struct buf text;
    unsigned count;
};

static void put(struct words *w, const char *word)
{
    resp_put_text(&w->text, word);
    w->count++;
}

static void put_number(struct words *w, uint32_t number)
{
    char text[QUEUE_OP_NAME_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu32, number);
    put(w, text);
}

static void put_timeout(struct words *w, uint32_t ms)
{
    char text[QUEUE_OP_NAME_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu32 ".%03" PRIu32, ms / 1000, ms % 1000);
    put(w, text);
}

static void put_keys(struct words *w, const uint32_t *keys, unsigned count)
{
    char name[QUEUE_OP_NAME_BYTES];
    for (unsigned i = 0; i < count; i++) {
        (void)queue_op_key_name(keys[i], name);
        put(w, name);
    }
}

/* The choices are for the right and the left end of a list, and then of a sorted set. */
static const char *choose(const struct queue_op *c, const char *const choices[4])
{
    return choices[(key_is_sorted_set(c->keys[0]) ? 2 : 0) + (c->is_left ? 1 : 0)];
}

static const char *end_of(const struct queue_op *c)
{
    return choose(c, (const char *[]){"RIGHT", "LEFT", "MAX", "MIN"});
}

static void put_mpop(struct words *w, const struct queue_op *c)
{
    put(w, key_is_sorted_set(c->keys[0]) ? "BZMPOP" : "BLMPOP");
    put_timeout(w, c->timeout_ms);
    put_number(w, c->key_count);
    put_keys(w, c->keys, c->key_count);
    put(w, end_of(c));
    put(w, "COUNT");
    put_number(w, c->count);
}

static void put_move(struct words *w, const struct queue_op *c)
{
    put(w, c->verb == VERB_BLMOVE ? "BLMOVE" : "BRPOPLPUSH");
    put_keys(w, (const uint32_t[]){c->keys[0], KEY_MOVED}, 2);
    if (c->verb == VERB_BLMOVE) {
        put(w, end_of(c));
        put(w, "RIGHT");
    }
    put_timeout(w, c->timeout_ms);
}

static void put_push(struct words *w, const struct queue_op *c)
{
    const char *name = choose(c, (const char *[]){"RPUSH", "LPUSH", "ZADD", "ZADD"});
    if (c->is_script) {
        put(w, "EVAL");
        put(w, PUSH_SCRIPT);
        put(w, "1");
        put_keys(w, c->keys, 1);
        put(w, name);
    } else {
        put(w, name);
        put_keys(w, c->keys, 1);
    }
    for (uint32_t element = c->first_element; element < c->first_element + c->count; element++) {
        if (key_is_sorted_set(c->keys[0])) {
            put_number(w, element);
        }
        resp_put_element(&w->text, element);
        w->count++;
    }
}

static void put_call(struct words *w, const struct queue_op *c)
{
    switch (c->verb) {
    case VERB_BLOCKING_POP:
        put(w, choose(c, (const char *[]){"BRPOP", "BLPOP", "BZPOPMAX", "BZPOPMIN"}));
        put_keys(w, c->keys, c->key_count);
        put_timeout(w, c->timeout_ms);
        return;
    case VERB_BLOCKING_MPOP:
        put_mpop(w, c);
        return;
    case VERB_BLMOVE:
    case VERB_BRPOPLPUSH:
        put_move(w, c);
        return;
    case VERB_POP:
        put(w, choose(c, (const char *[]){"RPOP", "LPOP", "ZPOPMAX", "ZPOPMIN"}));
        put_keys(w, c->keys, 1);
        return;
    case VERB_PUSH:
        put_push(w, c);
        return;
    case VERB_READ:
        put(w, key_is_sorted_set(c->keys[0]) ? "ZRANGE" : "LRANGE");
        put_keys(w, c->keys, 1);
        put(w, "0");
        put(w, "-1");
        return;
    }
}

void queue_op_print(const struct queue_op *c, struct buf *out)
{
    struct words w = {0};
    buf_init(&w.text, SIZE_MAX / 2);
    put_call(&w, c);
    buf_printf(out, "*%u\r\n", w.count);
    buf_append_bytes(out, buf_bytes(&w.text));
    buf_deinit(&w.text);
}

/* ---- replies --------------------------------------------------------------------------------- */

static bool take(struct bytes *rest, enum resp_type type, struct resp_value *out_value)
{
    return resp_value_read(rest, out_value) == STATUS_OK && out_value->type == type;
}

static bool take_key(const struct queue_op *c, struct bytes *rest, struct haul *haul)
{
    char name[QUEUE_OP_NAME_BYTES];
    struct resp_value v;
    bool is_text = take(rest, RESP_TYPE_BULK, &v);
    for (unsigned i = 0; is_text && i < c->key_count; i++) {
        if (bytes_equal(v.text, queue_op_key_name(c->keys[i], name))) {
            haul->key = c->keys[i];
            return true;
        }
    }
    return false;
}

/* The score of a member is its number. */
static bool take_element(struct bytes *rest, bool has_score, struct haul *haul)
{
    struct resp_value v;
    uint32_t element = 0;
    int64_t score = 0;
    if (!take(rest, RESP_TYPE_BULK, &v) || !element_parse(v.text, &element)) {
        return false;
    }
    buf_append(&haul->elements, &element, sizeof element);
    return !has_score ||
           (take(rest, RESP_TYPE_BULK, &v) && bytes_to_i64(v.text, &score) && score == element);
}

static bool take_elements(struct bytes *rest, bool are_pairs, struct haul *haul)
{
    struct resp_value array;
    struct resp_value pair;
    bool is_good = take(rest, RESP_TYPE_ARRAY, &array);
    for (int64_t i = 0; is_good && i < array.count; i++) {
        is_good = (!are_pairs || take(rest, RESP_TYPE_ARRAY, &pair)) &&
                  take_element(rest, are_pairs, haul);
    }
    return is_good;
}

static bool take_popped(const struct queue_op *c, struct bytes *rest, struct haul *haul)
{
    struct resp_value v;
    bool is_sorted = key_is_sorted_set(c->keys[0]);
    if (queue_op_is_move(c) || (c->verb == VERB_POP && !is_sorted)) {
        return take_element(rest, false, haul);
    }
    if (!take(rest, RESP_TYPE_ARRAY, &v)) {
        return false;
    }
    if (c->verb == VERB_POP) {
        return v.count == 0 || take_element(rest, true, haul);
    }
    if (c->verb == VERB_BLOCKING_POP) {
        return take_key(c, rest, haul) && take_element(rest, is_sorted, haul);
    }
    return take_key(c, rest, haul) && take_elements(rest, is_sorted, haul) &&
           haul->elements.size > 0 && haul->elements.size <= c->count * sizeof(uint32_t);
}

bool queue_op_read_reply(const struct queue_op *c, struct bytes reply, struct haul *out_haul)
{
    struct resp_value v;
    struct bytes rest = reply;
    out_haul->key = c->keys[0];
    if (c->verb == VERB_PUSH) {
        return take(&rest, RESP_TYPE_INTEGER, &v) && v.integer >= c->count;
    }
    if (c->verb == VERB_READ) {
        return take_elements(&rest, false, out_haul);
    }
    if (resp_value_read(&rest, &v) == STATUS_OK && resp_value_is_null(&v)) {
        return true;
    }
    return take_popped(c, &reply, out_haul) && reply.size == 0;
}
