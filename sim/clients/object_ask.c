/* Picks the requests on a key set of objects, and writes them in RESP. */
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/protocol/resp_writer.h"
#include "sim/checkers/object_model.h"
#include "sim/clients/values.h"

#define BATCH_MAX 28u /* elements or fields in one command */
#define FIELDS 44u
#define MEMBERS_AT_ONCE_MAX 40u
#define CELLS_MAX 24u
#define CELLS_AT_ONCE_MAX 3u
#define VALUE_MAX (UINT8_MAX - MODEL_ITEMS_MAX)
#define BRIEF_MS_MAX 400u
#define WORD_BYTES 32

/* ---- picking --------------------------------------------------------------------------------- */

static unsigned between(struct prng *p, unsigned least, unsigned most)
{
    return (unsigned)prng_between(p, least, most);
}

#define PICK(p, verbs) ((verbs)[prng_below(p, sizeof(verbs) / sizeof(verbs)[0])])

static void pick_for_list(const struct model *m, struct prng *p, struct model_command *c)
{
    static const enum model_verb pushes[] = {VERB_LPUSH, VERB_RPUSH};
    static const enum model_verb edits[] = {VERB_LPOP,
                                            VERB_RPOP,
                                            VERB_LTRIM,
                                            VERB_LREM,
                                            VERB_LINSERT,
                                            VERB_LSET,
                                            VERB_LMOVE,
                                            VERB_LMOVE};
    const struct model_object *o = &m->keys[c->key];
    bool has_room = o->count + BATCH_MAX <= MODEL_ITEMS_MAX;
    if (o->count == 0 || (has_room && prng_chance(p, o->is_large ? 150 : 700))) {
        c->verb = PICK(p, pushes);
        c->count = between(p, BATCH_MAX / 4, BATCH_MAX);
        return;
    }
    bool is_full = o->count == MODEL_ITEMS_MAX || m->keys[c->other].count == MODEL_ITEMS_MAX;
    c->verb = is_full ? VERB_LTRIM : PICK(p, edits);
    c->at = between(p, 0, o->count - 1);
    if (c->verb == VERB_LREM || c->verb == VERB_LINSERT) {
        c->at = o->items[c->at].value;
    } else if (c->verb != VERB_LSET) {
        c->count = between(p, 1, o->count);
    }
    if (c->verb == VERB_LMOVE && prng_chance(p, 100)) {
        c->other = c->key;
    }
}

static void pick_for_hash(const struct model_object *o, struct prng *p, struct model_command *c)
{
    c->verb = o->count > 0 && prng_chance(p, o->is_large ? 500 : 200) ? VERB_HDEL : VERB_HSET;
    bool is_short = !o->is_sorted && prng_chance(p, 650);
    unsigned most = c->verb == VERB_HDEL || is_short ? FIELDS : BATCH_MAX;
    c->value %= is_short ? SHORT_ELEMENTS - FIELDS : VALUE_MAX;
    c->count = prng_chance(p, 400) ? between(p, 1, 3) : between(p, most / 2, most);
    c->at = between(p, 0, FIELDS - c->count);
}

static void pick_for_string(const struct model_object *o, struct prng *p, struct model_command *c)
{
    c->count = between(p, 1, CELLS_AT_ONCE_MAX);
    c->at = between(p, 0, CELLS_MAX - c->count);
    c->verb = o->count + c->count <= CELLS_MAX && prng_chance(p, 300) ? VERB_APPEND : VERB_SETRANGE;
}

/* Picks consecutive members. Short ones alone let an object keep its small encoding. */
static void pick_members(struct prng *p, struct model_command *c)
{
    bool is_short = prng_chance(p, 250);
    unsigned range = is_short ? SHORT_ELEMENTS - MODEL_MEMBER_FIRST : MODEL_ITEMS_MAX;
    c->count = between(p, 1, is_short ? range : MEMBERS_AT_ONCE_MAX);
    c->at = MODEL_MEMBER_FIRST + between(p, 0, range - c->count);
}

/* Prefers another key of the same type, because most others would only give WRONGTYPE. */
static void pick_partner(const struct model *m, struct model_command *c)
{
    for (unsigned key = 0; key < MODEL_BRIEF_KEY; key++) {
        if (key != c->key && m->keys[key].type == m->keys[c->key].type) {
            c->other = key;
        }
    }
}

static void pick_for_set(const struct model *m, struct prng *p, struct model_command *c)
{
    static const enum model_verb edits[] = {VERB_SREM,
                                            VERB_SREM,
                                            VERB_SMOVE,
                                            VERB_SUNIONSTORE,
                                            VERB_SINTERSTORE};
    const struct model_object *o = &m->keys[c->key];
    c->verb = o->count == 0 || prng_chance(p, o->is_large ? 100 : 600) ? VERB_SADD : PICK(p, edits);
    pick_members(p, c);
    if (c->verb == VERB_SMOVE) {
        c->at = o->items[between(p, 0, o->count - 1)].field;
    }
    if (c->verb != VERB_SADD && c->verb != VERB_SREM) {
        pick_partner(m, c);
    }
}

static void pick_for_zset(const struct model *m, struct prng *p, struct model_command *c)
{
    static const enum model_verb edits[] = {VERB_ZINCRBY,
                                            VERB_ZREM,
                                            VERB_ZPOPMIN,
                                            VERB_ZREMRANGEBYRANK,
                                            VERB_ZUNIONSTORE,
                                            VERB_ZRANGESTORE};
    const struct model_object *o = &m->keys[c->key];
    c->verb = o->count == 0 || prng_chance(p, o->is_large ? 100 : 600) ? VERB_ZADD : PICK(p, edits);
    if (c->verb == VERB_ZADD || c->verb == VERB_ZREM) {
        pick_members(p, c);
        return;
    }
    c->at = c->verb == VERB_ZPOPMIN ? 0 : between(p, 0, o->count - 1);
    c->count = between(p, 1, o->count);
    if (c->verb == VERB_ZINCRBY) {
        c->verb = o->items[c->at].value < UINT8_MAX ? VERB_ZINCRBY : VERB_ZREM;
        c->at = o->items[c->at].field;
    } else if (c->verb == VERB_ZUNIONSTORE) {
        pick_partner(m, c);
    }
}

static enum model_type pick_type(const struct model *m, struct prng *p)
{
    static const enum model_type sets[] = {MODEL_SET, MODEL_ZSET};
    static const enum model_type others[] =
        {MODEL_LIST, MODEL_LIST, MODEL_LIST, MODEL_HASH, MODEL_HASH, MODEL_STRING};
    return m->has_sets && prng_chance(p, 450) ? PICK(p, sets) : PICK(p, others);
}

static bool is_sortable(const struct model_object *o)
{
    return o->type == MODEL_LIST || o->type == MODEL_SET || o->type == MODEL_ZSET;
}

static struct model_command pick_write(const struct model *m, struct prng *p, unsigned key)
{
    static const enum model_verb of_keys[] = {VERB_RENAME,
                                              VERB_RENAME,
                                              VERB_RENAME,
                                              VERB_RENAME,
                                              VERB_RENAME,
                                              VERB_COPY,
                                              VERB_COPY,
                                              VERB_DEL,
                                              VERB_SET};
    const struct model_object *o = &m->keys[key];
    struct model_command c = {.key = key, .count = 1};
    c.other = (key + between(p, 1, MODEL_BRIEF_KEY - 1)) % MODEL_BRIEF_KEY;
    c.value = between(p, 1, VALUE_MAX);
    enum model_type type = o->type != MODEL_NONE ? o->type : pick_type(m, p);
    if (o->type != MODEL_NONE && prng_chance(p, o->is_large ? 450 : 50)) {
        c.verb = PICK(p, of_keys);
        c.count = prng_chance(p, 300) ? CELLS_MAX / 2 : 1;
    } else if (m->has_sets && is_sortable(o) && prng_chance(p, 50)) {
        c.verb = VERB_SORT_STORE;
    } else if (type == MODEL_SET) {
        pick_for_set(m, p, &c);
    } else if (type == MODEL_ZSET) {
        pick_for_zset(m, p, &c);
    } else if (type == MODEL_LIST) {
        pick_for_list(m, p, &c);
    } else if (type == MODEL_HASH) {
        pick_for_hash(o, p, &c);
    } else {
        pick_for_string(o, p, &c);
    }
    return c;
}

static struct model_command read_whole(const struct model *m, unsigned key)
{
    static const enum model_verb verbs[] = {
        [MODEL_NONE] = VERB_GET,
        [MODEL_LIST] = VERB_LRANGE,
        [MODEL_HASH] = VERB_HGETALL,
        [MODEL_STRING] = VERB_GET,
        [MODEL_SET] = VERB_SMEMBERS,
        [MODEL_ZSET] = VERB_ZRANGE,
    };
    enum model_verb verb = verbs[m->keys[key].type];
    return (struct model_command){.verb = verb, .key = key, .count = MODEL_ITEMS_MAX + 1};
}

static struct model_command pick_read(const struct model *m, struct prng *p, unsigned key)
{
    struct model_command c = read_whole(m, key);
    if (c.verb == VERB_SMEMBERS) {
        c.verb = prng_chance(p, 300) ? VERB_SUNION : VERB_SMEMBERS;
        c.other = (key + between(p, 1, MODEL_BRIEF_KEY - 1)) % MODEL_BRIEF_KEY;
        pick_partner(m, &c);
    } else if (c.verb == VERB_ZRANGE && prng_chance(p, 300)) {
        c.verb = VERB_ZRANK;
        c.at = MODEL_MEMBER_FIRST + between(p, 0, MODEL_ITEMS_MAX - 1);
    } else if (prng_chance(p, c.verb == VERB_GET ? 700 : 200)) {
        if (c.verb == VERB_GET) {
            c.verb = VERB_GETRANGE;
        } else if (c.verb == VERB_HGETALL) {
            c.verb = VERB_HMGET;
        }
        c.at = between(p, 0, m->keys[key].count);
        c.count = between(p, 1, c.verb == VERB_GETRANGE ? CELLS_AT_ONCE_MAX : BATCH_MAX);
    }
    return c;
}

/* Sometimes ends a MULTI with a pair of commands that use a key outside the model. */
static void pick_pair(const struct model *m, struct prng *p, unsigned key, struct model_request *r)
{
    const struct model_object *o = &m->keys[key];
    if (o->type == MODEL_SET && prng_chance(p, 500)) {
        unsigned count = between(p, 1, o->count);
        r->commands[r->count++] = (struct model_command){.verb = VERB_BEFORE_SPOP, .key = key};
        r->commands[r->count++] =
            (struct model_command){.verb = VERB_SPOP, .key = key, .count = count};
    } else if (prng_chance(p, 100)) {
        unsigned field = between(p, 0, FIELDS - 1);
        r->commands[r->count++] = (struct model_command){.verb = VERB_BEFORE_SORT_GET};
        r->commands[r->count++] = (struct model_command){.verb = VERB_SORT_GET, .at = field};
    }
}

struct model_request model_pick_write(const struct model *m, struct prng *p, unsigned key)
{
    struct model now = *m;
    struct model_request r = {.is_multi = prng_chance(p, 400)};
    unsigned count = r.is_multi ? between(p, 1, MODEL_COMMANDS_MAX - 2) : 1;
    while (r.count < count) {
        bool is_read = r.count > 0 && prng_chance(p, 150);
        struct model_command c = is_read ? pick_read(&now, p, key) : pick_write(&now, p, key);
        struct model_request step = {.count = 1, .commands = {c}};
        (void)model_run(&now, &step, bytes_of(NULL, 0));
        r.commands[r.count++] = c;
        if (!prng_chance(p, 500)) {
            key = c.other;
        }
    }
    if (r.is_multi && now.keys[key].is_large && prng_chance(p, 250)) {
        unsigned ms = between(p, 1, BRIEF_MS_MAX);
        r.commands[r.count++] =
            (struct model_command){.verb = VERB_RENAME, .key = key, .other = MODEL_BRIEF_KEY};
        r.commands[r.count++] =
            (struct model_command){.verb = VERB_PEXPIRE, .key = MODEL_BRIEF_KEY, .count = ms};
    } else if (r.is_multi && m->has_sets) {
        pick_pair(&now, p, key, &r);
    }
    return r;
}

struct model_request model_pick_read(const struct model *m, struct prng *p, unsigned key)
{
    struct model_request r = {.is_multi = prng_chance(p, 250)};
    r.commands[r.count++] = pick_read(m, p, key);
    if (r.is_multi) {
        unsigned other = between(p, 0, MODEL_KEYS - 1);
        r.commands[r.count++] = pick_read(m, p, other);
    }
    return r;
}

struct model_request model_read_whole(const struct model *m, unsigned key, unsigned count)
{
    struct model_request r = {.is_multi = count > 1, .count = count};
    for (unsigned i = 0; i < count; i++) {
        r.commands[i] = read_whole(m, key + i);
    }
    return r;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct arguments {
    struct buf bytes;
    unsigned count;
    struct buf *trace;
};

static void put_word(struct arguments *a, struct bytes word)
{
    resp_put_bulk(&a->bytes, word);
    a->count++;
    buf_append_text(a->trace, " ");
    buf_append_bytes(a->trace, word);
}

static void put_number(struct arguments *a, unsigned number)
{
    char text[WORD_BYTES];
    (void)snprintf(text, sizeof text, "%u", number);
    put_word(a, bytes_of_text(text));
}

/* The first two keys of all key sets share a slot, so that their commands often share an entry. */
static void put_key(struct arguments *a, unsigned key_set, unsigned key)
{
    char text[WORD_BYTES];
    (void)snprintf(text, sizeof text, "%s%u.%u", key < 2 ? "{object}" : "object", key_set, key);
    put_word(a, bytes_of_text(text));
}

static void put_element(struct arguments *a, unsigned number)
{
    resp_put_element(&a->bytes, number);
    a->count++;
}

static void put_items(struct arguments *a, const struct model_command *c, char letter)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (letter != 'e') {
            put_element(a, c->at + i);
        }
        if (letter != 'f') {
            put_element(a, c->value + i);
        }
    }
    buf_printf(a->trace, " (%u at %u from %u)", c->count, c->at, c->value);
}

static void put_scored(struct arguments *a, const struct model_command *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        char score[WORD_BYTES];
        (void)snprintf(score, sizeof score, "%u", model_score(c, i));
        resp_put_text(&a->bytes, score);
        a->count++;
        put_element(a, c->at + i);
    }
    buf_printf(a->trace, " (%u at %u from %u)", c->count, c->at, c->value);
}

/* The pattern matches those keys of the key set that have slots of their own. */
static void put_pattern(struct arguments *a,
                        const struct model_command *c,
                        unsigned key_set,
                        bool has_field)
{
    struct buf pattern;
    buf_init(&pattern, KIB);
    buf_printf(&pattern, "object%u.*%s", key_set, has_field ? "->" : "");
    if (has_field) {
        element_print(c->at, &pattern);
    }
    put_word(a, buf_bytes(&pattern));
    buf_deinit(&pattern);
}

static void put_cells(struct arguments *a, const struct model_command *c)
{
    size_t at = 0;
    resp_write_bulk_room(&a->bytes, (size_t)c->count * MODEL_CELL_BYTES, &at);
    for (size_t i = 0; i < c->count; i++) {
        memset(a->bytes.data + at + i * MODEL_CELL_BYTES, (int)(c->value + i), MODEL_CELL_BYTES);
    }
    a->count++;
    buf_printf(a->trace, " (%u from %u)", c->count, c->value);
}

static void expand(struct arguments *a,
                   const struct model_command *c,
                   unsigned key_set,
                   struct bytes word)
{
    char letter = (char)word.data[0];
    switch (letter) {
    case 'k':
    case 'o':
        put_key(a, key_set, letter == 'k' ? c->key : c->other);
        break;
    case 'a':
    case 'x':
        put_number(a, c->at * (letter == 'x' ? MODEL_CELL_BYTES : 1));
        break;
    case 'z':
    case 'y':
        put_number(a, (c->at + c->count) * (letter == 'y' ? MODEL_CELL_BYTES : 1) - 1);
        break;
    case 'n':
        put_number(a, c->count);
        break;
    case 'p':
        put_element(a, c->at);
        break;
    case 'e':
    case 'f':
    case 'h':
        put_items(a, c, letter);
        break;
    case 'm':
        put_scored(a, c);
        break;
    case 's':
    case 'i':
        put_word(a, bytes_of_text(letter == 's' ? "{object}spare" : "{object}numbers"));
        break;
    case 'g':
    case 'q':
        put_pattern(a, c, key_set, letter == 'q');
        break;
    case 'c':
        put_cells(a, c);
        break;
    default:
        put_word(a, word);
    }
}

void model_put(const struct model_request *r,
               unsigned key_set,
               struct buf *out,
               struct buf *out_trace)
{
    static const char *const patterns[] = {
#define VERB(name, type, words) words,
        MODEL_VERBS(VERB)
#undef VERB
    };
    bool has_exec = r->is_multi && !r->is_script;
    buf_append_text(out, has_exec ? "*1\r\n$5\r\nMULTI\r\n" : "");
    buf_append_text(out_trace, r->is_multi ? " MULTI" : "");
    for (unsigned i = 0; i < r->count; i++) {
        struct arguments a = {.trace = out_trace};
        buf_init(&a.bytes, MIB);
        for (const char *at = patterns[r->commands[i].verb]; *at != '\0'; at += strspn(at, " ")) {
            size_t size = strcspn(at, " ");
            expand(&a, &r->commands[i], key_set, bytes_of(at, size));
            at += size;
        }
        resp_write_array(out, a.count);
        buf_append_bytes(out, buf_bytes(&a.bytes));
        buf_deinit(&a.bytes);
    }
    buf_append_text(out, has_exec ? "*1\r\n$4\r\nEXEC\r\n" : "");
}
