#include "sim/checkers/object_model.h"

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "model/keyspace/hash.h"
#include "sim/clients/values.h"

/* A collection of at most this size counts as small, and a string beyond that one as large. */
#define SMALL_BYTES (LIMIT_PAGE_BYTES / 4)
#define LARGE_STRING_BYTES (16u * KIB)

/* ---- replies --------------------------------------------------------------------------------- */

struct reply {
    struct bytes rest;
    bool is_right; /* so far */
};

static void require(struct reply *r, bool holds)
{
    r->is_right = r->is_right && holds;
}

static struct resp_value take(struct reply *r, enum resp_type type)
{
    struct resp_value v = {0};
    require(r, r->is_right && resp_value_read(&r->rest, &v) == STATUS_OK && v.type == type);
    return v;
}

static void take_ok(struct reply *r)
{
    require(r, bytes_equal_text(take(r, RESP_TYPE_SIMPLE).text, "OK"));
}

static void take_integer(struct reply *r, unsigned number)
{
    require(r, take(r, RESP_TYPE_INTEGER).integer == number);
}

static void take_array(struct reply *r, unsigned count)
{
    require(r, take(r, RESP_TYPE_ARRAY).count == count);
}

static void take_null(struct reply *r)
{
    require(r, take(r, RESP_TYPE_BULK).count < 0);
}

static void take_element(struct reply *r, struct model_item item)
{
    uint32_t number = 0;
    require(r, element_parse(take(r, RESP_TYPE_BULK).text, &number) && number == item.value);
}

static void take_member(struct reply *r, struct model_item item)
{
    take_element(r, (struct model_item){.value = item.field});
}

static void take_score(struct reply *r, struct model_item item)
{
    int64_t score = 0;
    require(r, bytes_to_i64(take(r, RESP_TYPE_BULK).text, &score) && score == item.value);
}

static void take_wrong_type(struct reply *r)
{
    const char *text = "WRONGTYPE Operation against a key holding the wrong kind of value";
    require(r, bytes_equal_text(take(r, RESP_TYPE_ERROR).text, text));
}

/* ---- items ----------------------------------------------------------------------------------- */

static void insert(struct model_object *o, unsigned at, unsigned value)
{
    ensure(at <= o->count && o->count < MODEL_ITEMS_MAX);
    memmove(o->items + at + 1, o->items + at, (o->count++ - at) * sizeof o->items[0]);
    o->items[at] = (struct model_item){.value = (uint8_t)value};
}

static struct model_item extract(struct model_object *o, unsigned at)
{
    ensure(at < o->count);
    struct model_item item = o->items[at];
    memmove(o->items + at, o->items + at + 1, (--o->count - at) * sizeof item);
    return item;
}

/* Returns the index of a field, a member or a list's element, or o->count. */
static unsigned find(const struct model_object *o, unsigned wanted)
{
    unsigned i = 0;
    while (i < o->count &&
           (o->type == MODEL_LIST ? o->items[i].value : o->items[i].field) != wanted) {
        i++;
    }
    return i;
}

/* Removes those of the command's fields or members that exist. */
static void remove_named(struct model_object *o, const struct model_command *c, struct reply *r)
{
    unsigned before = o->count;
    for (unsigned i = 0; i < c->count; i++) {
        if (find(o, c->at + i) < o->count) {
            (void)extract(o, find(o, c->at + i));
        }
    }
    take_integer(r, before - o->count);
}

/* Adds an item in the order of values and then of fields. */
static void insert_in_order(struct model_object *o, struct model_item item)
{
    unsigned at = 0;
    while (at < o->count && (o->items[at].value != item.value ? o->items[at].value < item.value
                                                              : o->items[at].field < item.field)) {
        at++;
    }
    insert(o, at, item.value);
    o->items[at].field = item.field;
}

/* Returns how many items of the command's range exist. */
static unsigned count_within(const struct model_object *o, const struct model_command *c)
{
    unsigned left = c->at < o->count ? o->count - c->at : 0;
    return MIN(c->count, left);
}

static void set_large(struct model *m, struct model_object *o, bool is_large)
{
    m->converted += o->is_large != is_large ? 1 : 0;
    o->is_large = is_large;
}

static void drop(struct model *m, struct model_object *o)
{
    m->removed += o->is_large ? 1 : 0;
    *o = (struct model_object){0};
}

static bool has_members(const struct model_object *o)
{
    return o->type == MODEL_SET || o->type == MODEL_ZSET;
}

static size_t bytes_in(const struct model_object *o)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < o->count; i++) {
        bytes += has_members(o) ? 0 : element_size(o->items[i].value);
        bytes += has_members(o) || o->type == MODEL_HASH ? element_size(o->items[i].field) : 0;
    }
    return bytes;
}

/* Draws the consequences of an object's new size. */
static void weigh(struct model *m, struct model_object *o)
{
    /* A sorted set that has been large holds each member twice. */
    size_t small = o->type == MODEL_ZSET ? SMALL_BYTES / 2 : SMALL_BYTES;
    if (o->count == 0) {
        drop(m, o);
    } else if (o->type != MODEL_STRING) {
        set_large(m, o, bytes_in(o) > (o->is_large ? small : LIMIT_PAGE_BYTES));
    }
}

/* Replaces the other key with the result of a command. */
static void store(struct model *m,
                  const struct model_command *c,
                  struct model_object result,
                  struct reply *r)
{
    drop(m, &m->keys[c->other]);
    if (result.count > 0) {
        result.is_large = bytes_in(&result) > LIMIT_PAGE_BYTES;
        m->keys[c->other] = result;
    }
    take_integer(r, result.count);
}

/* ---- lists ----------------------------------------------------------------------------------- */

static void run_lmove(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *to = &m->keys[c->other];
    if (to->type != MODEL_NONE && to->type != MODEL_LIST) {
        take_wrong_type(r);
        return;
    }
    struct model_item item = extract(&m->keys[c->key], 0);
    to->type = MODEL_LIST;
    insert(to, to->count, item.value);
    weigh(m, to);
    take_element(r, item);
}

static void run_list(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    unsigned before = o->count;
    switch ((unsigned)c->verb) {
    case VERB_LRANGE:
        take_array(r, count_within(o, c));
        for (unsigned i = 0; i < count_within(o, c); i++) {
            take_element(r, o->items[c->at + i]);
        }
        break;
    case VERB_LPUSH:
    case VERB_RPUSH:
        for (unsigned i = 0; i < c->count; i++) {
            insert(o, c->verb == VERB_LPUSH ? 0 : o->count, c->value + i);
        }
        take_integer(r, o->count);
        break;
    case VERB_LPOP:
    case VERB_RPOP:
        take_array(r, c->count);
        for (unsigned i = 0; i < c->count; i++) {
            take_element(r, extract(o, c->verb == VERB_LPOP ? 0 : o->count - 1));
        }
        break;
    case VERB_LTRIM:
        o->count = count_within(o, c);
        memmove(o->items, o->items + c->at, o->count * sizeof o->items[0]);
        take_ok(r);
        break;
    case VERB_LREM:
        while (find(o, c->at) < o->count) {
            (void)extract(o, find(o, c->at));
        }
        take_integer(r, before - o->count);
        break;
    case VERB_LINSERT:
        insert(o, find(o, c->at), c->value);
        take_integer(r, o->count);
        break;
    case VERB_LSET:
        o->items[c->at].value = (uint8_t)c->value;
        take_ok(r);
        break;
    default:
        run_lmove(m, c, r);
    }
}

/* ---- hashes ---------------------------------------------------------------------------------- */

static void take_hash(struct reply *r, struct model_object left)
{
    take_array(r, 2 * left.count);
    while (left.count > 0 && r->is_right) {
        uint32_t field = 0;
        require(r, element_parse(take(r, RESP_TYPE_BULK).text, &field));
        unsigned at = find(&left, field);
        require(r, left.is_sorted ? at < left.count : at == 0);
        if (r->is_right) {
            take_element(r, extract(&left, at));
        }
    }
}

static void take_fields(struct reply *r,
                        const struct model_object *o,
                        const struct model_command *c)
{
    take_array(r, c->count);
    for (unsigned i = 0; i < c->count; i++) {
        unsigned at = find(o, c->at + i);
        if (at < o->count) {
            take_element(r, o->items[at]);
        } else {
            take_null(r);
        }
    }
}

static void run_hash(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    unsigned before = o->count;
    switch ((unsigned)c->verb) {
    case VERB_HGETALL:
        take_hash(r, *o);
        break;
    case VERB_HMGET:
        take_fields(r, o, c);
        break;
    case VERB_HSET:
        for (unsigned i = 0; i < c->count; i++) {
            unsigned at = find(o, c->at + i);
            if (at == o->count) {
                insert(o, at, 0);
            }
            o->items[at].field = (uint8_t)(c->at + i);
            o->items[at].value = (uint8_t)(c->value + i);
            o->is_sorted |= element_size(c->value + i) > HASH_SMALL_ELEMENT_BYTES_MAX;
        }
        take_integer(r, o->count - before);
        break;
    default:
        remove_named(o, c, r);
    }
}

/* ---- strings --------------------------------------------------------------------------------- */

static void take_cells(struct reply *r, const struct model_item *cells, size_t count)
{
    struct resp_value v = take(r, RESP_TYPE_BULK);
    require(r, !resp_value_is_null(&v) && v.text.size == count * MODEL_CELL_BYTES);
    for (size_t i = 0; i < count && r->is_right; i++) {
        struct bytes cell = bytes_of(v.text.data + i * MODEL_CELL_BYTES, MODEL_CELL_BYTES);
        require(r, is_filled_with(cell, cells[i].value));
    }
}

static void write_cells(struct model_object *o, unsigned at, const struct model_command *c)
{
    o->type = MODEL_STRING;
    while (o->count < at + c->count) {
        insert(o, o->count, 0);
    }
    for (unsigned i = 0; i < c->count; i++) {
        o->items[at + i].value = (uint8_t)(c->value + i);
    }
}

static void run_string(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    if (c->verb == VERB_GET && o->count == 0) {
        take_null(r);
    } else if (c->verb == VERB_GET) {
        take_cells(r, o->items, o->count);
    } else if (c->verb == VERB_GETRANGE) {
        take_cells(r, o->items + c->at, count_within(o, c));
    } else {
        write_cells(o, c->verb == VERB_APPEND ? o->count : c->at, c);
        set_large(m, o, o->count > LARGE_STRING_BYTES / MODEL_CELL_BYTES);
        take_integer(r, o->count * MODEL_CELL_BYTES);
    }
}

/* ---- sets and sorted sets -------------------------------------------------------------------- */

/* The members of a set have this score, which is also what ZUNIONSTORE gives them. */
#define SET_SCORE 1u

static void put_member(struct model_object *o, unsigned member, unsigned score)
{
    if (find(o, member) < o->count) {
        (void)extract(o, find(o, member));
    }
    insert_in_order(o, (struct model_item){.value = (uint8_t)score, .field = (uint8_t)member});
}

static void add_members(struct model_object *o, const struct model_command *c, struct reply *r)
{
    unsigned before = o->count;
    for (unsigned i = 0; i < c->count; i++) {
        put_member(o, c->at + i, o->type == MODEL_SET ? SET_SCORE : model_score(c, i));
    }
    take_integer(r, o->count - before);
}

/* A member of both keeps its higher score. */
static struct model_object union_of(struct model_object all, const struct model_object *more)
{
    for (unsigned i = 0; i < more->count; i++) {
        unsigned at = find(&all, more->items[i].field);
        if (at == all.count || all.items[at].value < more->items[i].value) {
            put_member(&all, more->items[i].field, more->items[i].value);
        }
    }
    return all;
}

static struct model_object intersection_of(const struct model_object *a,
                                           const struct model_object *b)
{
    struct model_object both = {.type = MODEL_SET};
    for (unsigned i = 0; i < a->count; i++) {
        if (find(b, a->items[i].field) < b->count) {
            insert_in_order(&both, a->items[i]);
        }
    }
    return both;
}

/* Expects `count` different members of the set, in any order. */
static void take_members(struct reply *r, struct model_object left, unsigned count)
{
    take_array(r, count);
    for (unsigned i = 0; i < count && r->is_right; i++) {
        uint32_t member = 0;
        require(r, element_parse(take(r, RESP_TYPE_BULK).text, &member));
        require(r, find(&left, member) < left.count);
        if (r->is_right) {
            (void)extract(&left, find(&left, member));
        }
    }
}

static void run_two_sets(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    struct model_object *other = &m->keys[c->other];
    if (other->type != MODEL_NONE && other->type != MODEL_SET) {
        take_wrong_type(r);
    } else if (c->verb == VERB_SUNION) {
        struct model_object all = union_of(*o, other);
        take_members(r, all, all.count);
    } else if (c->verb == VERB_SMOVE) {
        other->type = MODEL_SET;
        put_member(other, extract(o, find(o, c->at)).field, SET_SCORE);
        weigh(m, other);
        take_integer(r, 1);
    } else {
        store(m,
              c,
              c->verb == VERB_SUNIONSTORE ? union_of(*o, other) : intersection_of(o, other),
              r);
    }
}

static void run_set(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    switch ((unsigned)c->verb) {
    case VERB_SMEMBERS:
        take_members(r, *o, o->count);
        break;
    case VERB_SADD:
        add_members(o, c, r);
        break;
    case VERB_SREM:
        remove_named(o, c, r);
        break;
    case VERB_BEFORE_SPOP:
        take_integer(r, o->count);
        break;
    case VERB_SPOP:
        take_members(r, *o, c->count);
        break;
    default:
        run_two_sets(m, c, r);
    }
}

/* Moves the command's range of ranks from the sorted set into a new one. */
static struct model_object cut_ranks(struct model_object *o, const struct model_command *c)
{
    struct model_object cut = {.type = MODEL_ZSET, .count = count_within(o, c)};
    for (unsigned i = 0; i < cut.count; i++) {
        cut.items[i] = extract(o, c->at);
    }
    return cut;
}

static void take_scored(struct reply *r, struct model_object o)
{
    take_array(r, 2 * o.count);
    for (unsigned i = 0; i < o.count; i++) {
        take_member(r, o.items[i]);
        take_score(r, o.items[i]);
    }
}

static void take_rank(struct reply *r, const struct model_object *o, unsigned member)
{
    if (find(o, member) < o->count) {
        take_integer(r, find(o, member));
    } else {
        take_null(r);
    }
}

static void run_zset(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    const struct model_object *other = &m->keys[c->other];
    struct model_object copy = *o;
    switch ((unsigned)c->verb) {
    case VERB_ZRANGE:
    case VERB_ZPOPMIN:
        take_scored(r, cut_ranks(c->verb == VERB_ZPOPMIN ? o : &copy, c));
        break;
    case VERB_ZRANK:
        take_rank(r, o, c->at);
        break;
    case VERB_ZADD:
        add_members(o, c, r);
        break;
    case VERB_ZINCRBY:
        put_member(o, c->at, o->items[find(o, c->at)].value + 1u);
        take_score(r, o->items[find(o, c->at)]);
        break;
    case VERB_ZREM:
        remove_named(o, c, r);
        break;
    case VERB_ZREMRANGEBYRANK:
        take_integer(r, cut_ranks(o, c).count);
        break;
    case VERB_ZRANGESTORE:
        store(m, c, cut_ranks(&copy, c), r);
        break;
    default:
        if (other->type == MODEL_NONE || has_members(other)) {
            store(m, c, union_of(copy, other), r);
        } else {
            take_wrong_type(r);
        }
    }
}

/* ---- SORT ------------------------------------------------------------------------------------ */

/* Elements begin with their tags, so their order as texts is that of their numbers. */
static struct model_object sorted_list_of(const struct model_object *o)
{
    struct model_object list = {.type = MODEL_LIST};
    for (unsigned i = 0; i < o->count; i++) {
        uint8_t element = has_members(o) ? o->items[i].field : o->items[i].value;
        insert_in_order(&list, (struct model_item){.value = element});
    }
    return list;
}

/* Expects what the two patterns find in a key. Each gives nil for a key of another type. */
static void take_found(struct reply *r, const struct model_object *o, unsigned field)
{
    if (o->type == MODEL_STRING) {
        take_cells(r, o->items, o->count);
    } else {
        take_null(r);
    }
    if (o->type == MODEL_HASH && find(o, field) < o->count) {
        take_element(r, o->items[find(o, field)]);
    } else {
        take_null(r);
    }
}

/* ---- any type -------------------------------------------------------------------------------- */

static void run_key(struct model *m, const struct model_command *c, struct reply *r)
{
    struct model_object *o = &m->keys[c->key];
    struct model_object was = *o;
    switch ((unsigned)c->verb) {
    case VERB_SET:
        drop(m, o);
        write_cells(o, 0, c);
        take_ok(r);
        break;
    case VERB_DEL:
        drop(m, o);
        take_integer(r, 1);
        break;
    case VERB_RENAME:
        *o = (struct model_object){0};
        drop(m, &m->keys[c->other]);
        m->keys[c->other] = was;
        m->renamed += was.is_large ? 1 : 0;
        take_ok(r);
        break;
    case VERB_COPY:
        drop(m, &m->keys[c->other]);
        m->keys[c->other] = was;
        take_integer(r, 1);
        break;
    case VERB_SORT_STORE:
        store(m, c, sorted_list_of(o), r);
        break;
    case VERB_BEFORE_SORT_GET:
        (void)take(r, RESP_TYPE_INTEGER);
        break;
    case VERB_SORT_GET:
        take_array(r, 4);
        take_found(r, &m->keys[2], c->at);
        take_found(r, &m->keys[3], c->at);
        break;
    default:
        ensure(c->verb == VERB_PEXPIRE && c->key == MODEL_BRIEF_KEY);
        take_integer(r, 1);
    }
}

static void run_command(struct model *m, const struct model_command *c, struct reply *r)
{
    static const enum model_type types[] = {
#define VERB(name, type, words) MODEL_##type,
        MODEL_VERBS(VERB)
#undef VERB
    };
    static void (*const runs[])(struct model *, const struct model_command *, struct reply *) = {
        [MODEL_LIST] = run_list,
        [MODEL_HASH] = run_hash,
        [MODEL_STRING] = run_string,
        [MODEL_SET] = run_set,
        [MODEL_ZSET] = run_zset,
    };
    struct model_object *o = &m->keys[c->key];
    enum model_type type = types[c->verb];
    if (type == MODEL_NONE) {
        run_key(m, c, r);
    } else if (o->type != MODEL_NONE && o->type != type) {
        take_wrong_type(r);
    } else {
        o->type = type;
        bool was_large = o->is_large;
        runs[type](m, c, r);
        m->on_paged_sets += has_members(o) && (was_large || bytes_in(o) > LIMIT_PAGE_BYTES) ? 1 : 0;
        weigh(m, o);
    }
}

bool model_run(struct model *m, const struct model_request *r, struct bytes reply)
{
    struct reply left = {.rest = reply, .is_right = reply.size > 0};
    if (r->is_multi) {
        take_array(&left, r->count);
    }
    for (unsigned i = 0; i < r->count; i++) {
        run_command(m, &r->commands[i], &left);
    }
    return left.is_right;
}
