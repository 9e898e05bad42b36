/* This file keeps the annex of a series, and the items that are neither chunks nor queues. */
#include "base/mem.h"
#include "model/keyspace/murmur.h"
#include "model/keyspace/timeseries/internal.h"

/* A command removes at most so many chunks that retention has hidden, and leaves more to a chore.
 */
#define TRIM_IN_COMMAND 64u
#define TRIM_IN_CHORE 4096u
#define RULE_BYTES 61u
#define HEAD_BYTES 122u

_Static_assert(HEAD_BYTES + LIMIT_SERIES_RULES * RULE_BYTES + TS_CHUNK_BYTES_MAX <=
                   TREE_ANNEX_BYTES_MAX,
               "the annex has room for a series");

/* The annex begins with these, and then the hash of the labels. */
enum flags {
    FLAG_CHORE = 1,
    FLAG_UNCOMPRESSED = 2,
    FLAG_PARTIAL = 4,
};

/* ---- the annex ------------------------------------------------------------------------------- */

struct ts_facts ts_facts_of(const struct object *object)
{
    if (object == NULL || object->type != OBJECT_TYPE_TIMESERIES) {
        return (struct ts_facts){0};
    }
    if (object->value.data == NULL) {
        return (struct ts_facts){.is_unknown = true};
    }
    struct decoder d = decoder_of(tree_annex_of(object));
    uint8_t flags = decode_u8(&d);
    return (struct ts_facts){.labels_hash = decode_u64(&d),
                             .needs_chore = (flags & FLAG_CHORE) != 0};
}

static uint8_t flags_of(const struct timeseries *s)
{
    unsigned flags = (s->needs_chore ? FLAG_CHORE : 0) | (s->is_partial ? FLAG_PARTIAL : 0) |
                     (s->settings.is_uncompressed ? FLAG_UNCOMPRESSED : 0);
    return (uint8_t)flags;
}

static void encode_rule(struct encoder *e, const struct ts_rule *r)
{
    encode_u64(e, r->id);
    encode_u8(e, (uint8_t)r->bucketing.aggregator);
    encode_u64(e, r->bucketing.duration);
    encode_u64(e, r->bucketing.alignment);
    encode_u64(e, r->open.from);
    encode_u64(e, r->aggregate.count);
    encode_u64(e, ts_bits_of(r->aggregate.a));
    encode_u64(e, ts_bits_of(r->aggregate.b));
    encode_u32(e, r->queued);
}

static void decode_rule(struct decoder *d, struct ts_rule *r)
{
    struct ts_bucketing *b = &r->bucketing;
    r->id = decode_u64(d);
    b->aggregator = decode_u8(d);
    b->duration = decode_u64(d);
    b->alignment = decode_u64(d);
    uint64_t open = decode_u64(d);
    r->aggregate.count = decode_u64(d);
    r->aggregate.a = decode_double(d);
    r->aggregate.b = decode_double(d);
    r->queued = decode_u32(d);
    decoder_require(d,
                    r->id != 0 && r->id < UINT64_MAX && b->aggregator < TS_AGGREGATOR_COUNT &&
                        b->duration - 1 < TS_TIME_MAX && (open | b->alignment) <= TS_TIME_MAX);
    r->open = d->has_failed ? (struct ts_span){0} : ts_bucket_of(b, open);
}

static struct bytes encode(const struct timeseries *s, uint8_t room[TREE_ANNEX_BYTES_MAX])
{
    struct encoder e = encoder_of(room, TREE_ANNEX_BYTES_MAX);
    encode_u8(&e, flags_of(s));
    encode_u64(&e, s->labels_hash);
    encode_u64(&e, s->settings.retention);
    encode_u8(&e, (uint8_t)s->settings.policy);
    encode_u64(&e, s->settings.ignored_time);
    encode_u64(&e, ts_bits_of(s->settings.ignored_change));
    encode_u32(&e, s->settings.chunk_size);
    encode_u64(&e, s->floor);
    encode_u64(&e, s->count);
    encode_u64(&e, s->serial);
    encode_u64(&e, s->source_id);
    encode_u64(&e, s->delivered);
    encode_u64(&e, ts_bits_of(s->newest.value));
    encode_u64(&e, s->tail.first);
    encode_u64(&e, s->tail.context.time);
    encode_u64(&e, s->tail.context.step);
    encode_u64(&e, (uint64_t)s->tail.context.number);
    encode_u8(&e, s->tail.context.scale);
    encode_u16(&e, s->tail.count);
    encode_u8(&e, (uint8_t)s->rule_count);
    for (uint32_t i = 0; i < s->rule_count; i++) {
        encode_rule(&e, &s->rules[i]);
    }
    encode_bytes(&e, bytes_of(s->tail.bytes, s->tail.size));
    return bytes_of(room, (size_t)(encoder_advance(&e, 0) - room));
}

static void decode_tail(struct decoder *d, struct timeseries *s)
{
    struct ts_chunk *tail = &s->tail;
    tail->first = decode_u64(d);
    tail->context.time = s->newest.time = decode_u64(d);
    tail->context.step = decode_u64(d);
    tail->context.number = (int64_t)decode_u64(d);
    tail->context.scale = decode_u8(d);
    tail->count = decode_u16(d);
    decoder_require(d, tail->context.scale <= TS_SCALE_MAX && s->newest.time <= TS_TIME_MAX);
}

static bool decode(struct timeseries *s, struct bytes annex)
{
    struct decoder d = decoder_of(annex);
    uint8_t flags = decode_u8(&d);
    s->needs_chore = s->may_have_waste = (flags & FLAG_CHORE) != 0;
    s->settings.is_uncompressed = (flags & FLAG_UNCOMPRESSED) != 0;
    s->is_partial = (flags & FLAG_PARTIAL) != 0;
    s->labels_hash = decode_u64(&d);
    s->settings.retention = decode_u64(&d);
    s->settings.policy = decode_u8(&d);
    s->settings.ignored_time = decode_u64(&d);
    s->settings.ignored_change = decode_double(&d);
    s->settings.chunk_size = decode_u32(&d);
    s->floor = decode_u64(&d);
    s->count = decode_u64(&d);
    s->serial = decode_u64(&d);
    s->source_id = decode_u64(&d);
    s->delivered = decode_u64(&d);
    s->newest.value = decode_double(&d);
    decode_tail(&d, s);
    s->rule_count = decode_u8(&d);
    s->rules = s->rule_count > 0 ? mem_alloc(s->rule_count * sizeof s->rules[0]) : NULL;
    for (uint32_t i = 0; i < s->rule_count; i++) {
        decode_rule(&d, &s->rules[i]);
    }
    s->tail.size = (uint16_t)MIN(d.rest.size, TS_CHUNK_BYTES_MAX);
    decode_into(&d, s->tail.bytes, s->tail.size);
    return decoder_is_done(&d) && flags == flags_of(s) && s->rule_count <= LIMIT_SERIES_RULES &&
           s->settings.policy < TS_POLICY_COUNT && (s->floor | s->serial) <= TS_TIME_MAX &&
           (s->count == 0) == (s->tail.count == 0) && ts_first_chunk(s) <= s->tree->count;
}

static void clear(struct timeseries *s, struct tree *t)
{
    s->tree = t;
    s->exists = s->is_partial = s->may_have_waste = s->needs_chore = false;
    s->settings = (struct ts_settings){0};
    s->labels_hash = s->floor = s->count = s->serial = s->source_id = s->delivered = 0;
    s->newest = (struct ts_sample){0};
    s->database = 0;
    s->is_overfull = false;
    s->queues = NULL;
    s->rules = NULL;
    s->rule_count = 0;
    ts_chunk_clear(&s->tail);
}

void ts_open(struct timeseries *s, struct tree *t)
{
    clear(s, t);
    s->exists = t->annex.size > 0;
    if (s->exists ? !decode(s, t->annex) : t->count > 0) {
        mem_free(s->rules);
        clear(s, t);
        pages_damaged(&t->pages);
    }
}

void ts_close(struct timeseries *s)
{
    ts_queues_close(s);
    mem_free(s->rules);
}

static void seal(struct timeseries *s, uint64_t trimmed_max)
{
    uint8_t room[TREE_ANNEX_BYTES_MAX];
    s->needs_chore = s->may_have_waste && ts_trim(s, trimmed_max);
    struct bytes annex = encode(s, room);
    if (s->tree->is_changed || !bytes_equal(annex, s->tree->annex)) {
        tree_copy_annex(s->tree, annex);
    }
}

void ts_seal_annex(struct timeseries *s)
{
    if (s->exists && ts_is_good(s)) {
        seal(s, TRIM_IN_COMMAND);
    }
}

void ts_seal(struct timeseries *s)
{
    ts_seal_annex(s);
    ts_queues_seal(s);
}

bool ts_needs_chore(const struct object *object)
{
    return ts_facts_of(object).needs_chore;
}

void ts_sweep(struct tree *t)
{
    struct timeseries s;
    ts_open(&s, t);
    seal(&s, TRIM_IN_CHORE);
    ts_close(&s);
}

/* ---- items ----------------------------------------------------------------------------------- */

struct bytes ts_key(struct ts_key *room, enum ts_tag tag, uint64_t first, uint64_t second)
{
    size_t numbers = tag == TS_TAG_QUEUE ? 2 : tag == TS_TAG_LABELS || tag == TS_TAG_SOURCE ? 0 : 1;
    room->bytes[0] = (uint8_t)tag;
    put_u64_be(room->bytes + 1, first);
    put_u64_be(room->bytes + 1 + sizeof first, second);
    return bytes_of(room->bytes, 1 + numbers * sizeof first);
}

uint64_t ts_first_chunk(const struct timeseries *s)
{
    uint64_t count = (s->labels_hash != 0 ? 1u : 0u) + (s->source_id != 0 ? 1u : 0u);
    for (uint32_t i = 0; i < s->rule_count; i++) {
        count += 1 + (uint64_t)s->rules[i].queued;
    }
    return count;
}

static bool find(struct timeseries *s, struct bytes key, struct item *out_item)
{
    uint64_t rank = tree_rank_of(s->tree, key);
    tree_range(s->tree, rank, rank < s->tree->count ? 1 : 0, TREE_FORWARD);
    return tree_next(s->tree, out_item) && bytes_equal(out_item->key, key);
}

struct bytes ts_item(struct timeseries *s, enum ts_tag tag, uint64_t number)
{
    struct ts_key key;
    struct item item;
    if (!find(s, ts_key(&key, tag, number, 0), &item)) {
        pages_damaged(&s->tree->pages);
        return (struct bytes){0};
    }
    return item.value;
}

void ts_set_item(struct timeseries *s, enum ts_tag tag, uint64_t number, const struct bytes *value)
{
    struct ts_key room;
    struct item old;
    struct bytes key = ts_key(&room, tag, number, 0);
    if (find(s, key, &old)) {
        tree_remove(s->tree, s->tree->rank, 1);
    }
    if (value != NULL) {
        tree_insert_sorted(s->tree, &(struct item){key, .value = *value});
    }
}

struct bytes ts_labels(struct timeseries *s)
{
    return s->labels_hash != 0 ? ts_item(s, TS_TAG_LABELS, 0) : (struct bytes){0};
}

uint64_t ts_hash(struct bytes labels)
{
    struct view unlimited = {0};
    uint64_t hash = 0;
    return labels.size > 0 && murmur_hash(&unlimited, labels, 0, &hash) ? hash | 1 : 0;
}

/* A query by labels notices by this that it must look at the source again (SERIES-2). */
static void note_alteration(struct timeseries *s, bool is_visible)
{
    if (is_visible && s->source_id != 0) {
        s->serial = (s->serial + 1) & TS_TIME_MAX;
    }
}

void ts_set_labels(struct timeseries *s, struct bytes labels)
{
    if (labels.size > 0 || s->labels_hash != 0) {
        uint64_t hash = ts_hash(labels);
        ts_set_item(s, TS_TAG_LABELS, 0, labels.size > 0 ? &labels : NULL);
        note_alteration(s, hash != s->labels_hash);
        s->labels_hash = hash;
    }
}

void ts_set_settings(struct timeseries *s, const struct ts_settings *settings)
{
    s->exists = s->may_have_waste = true;
    note_alteration(s, settings->retention != s->settings.retention);
    s->settings = *settings;
    ts_raise_floor(s);
}
