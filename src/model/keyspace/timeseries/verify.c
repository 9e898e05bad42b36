/* This file checks a series that comes from outside, as from a backup (keyspace/verify.h). */
#include "model/keyspace/timeseries/internal.h"

static uint64_t promise(enum ts_tag tag, uint64_t about)
{
    return promise_hash(PROMISE_OF_SERIES, tag, about);
}

static bool is_tail_sound(const struct timeseries *s)
{
    const struct ts_chunk *tail = &s->tail;
    struct ts_sample samples[TS_CHUNK_SAMPLES_MAX];
    struct ts_context x;
    size_t count = ts_chunk_decode(tail->first, bytes_of(tail->bytes, tail->size), samples, &x);
    return count == tail->count && (count > 0 || tail->size == 0) && x.time == tail->context.time &&
           x.step == tail->context.step && x.number == tail->context.number &&
           x.scale == tail->context.scale &&
           (count == 0 || ts_bits_of(samples[count - 1].value) == ts_bits_of(s->newest.value));
}

bool ts_verify_row(struct verifier *v)
{
    struct timeseries s;
    ts_open(&s, &v->tree);
    v->serial = s.serial;
    v->balance += (s.count - s.tail.count) * promise(TS_TAG_CHUNK, 0);
    v->balance += s.labels_hash != 0 ? promise(TS_TAG_LABELS, s.labels_hash) : 0;
    v->balance += s.source_id != 0 ? promise(TS_TAG_SOURCE, 0) : 0;
    bool is_sound = s.exists && is_tail_sound(&s);
    for (const struct ts_rule *r = s.rules; r != NULL && r < s.rules + s.rule_count; r++) {
        v->balance += promise(TS_TAG_DESTINATION, r->id) + r->queued * promise(TS_TAG_QUEUE, r->id);
        is_sound = is_sound && ts_find_rule(&s, r->id) == r;
    }
    ts_close(&s);
    return is_sound;
}

static bool are_labels(struct bytes labels)
{
    struct decoder d = decoder_of(labels);
    while (d.rest.size > 0 && !d.has_failed) {
        (void)decode_sized(&d);
        (void)decode_sized(&d);
    }
    return !d.has_failed && labels.size <= LIMIT_SERIES_LABELS_BYTES;
}

bool ts_verify(struct verifier *v, const struct item *item)
{
    struct ts_sample samples[TS_CHUNK_SAMPLES_MAX];
    struct ts_key room;
    enum ts_tag tag = item->key.size > 0 ? item->key.data[0] : 0;
    if (item->key.size != ts_key(&room, tag, 0, 0).size) {
        return false;
    }
    uint64_t number = item->key.size > 1 ? get_u64_be(item->key.data + 1) : 0;
    size_t count = tag == TS_TAG_CHUNK ? ts_decode_item(&v->tree, item, samples) : 1;
    uint64_t about = tag == TS_TAG_LABELS ? ts_hash(item->value) : number;
    v->balance -= count * promise(tag, tag == TS_TAG_CHUNK ? 0 : about);
    switch (tag) {
    case TS_TAG_LABELS:
        return are_labels(item->value);
    case TS_TAG_QUEUE:
        return item->value.size == TS_CHANGE_BYTES - sizeof number &&
               get_u64_be(item->key.data + 1 + sizeof number) <= v->serial;
    case TS_TAG_DESTINATION:
    case TS_TAG_SOURCE:
        return item->value.size <= LIMIT_KEY_BYTES;
    case TS_TAG_CHUNK:
        return count > 0 || tree_status(&v->tree) == STATUS_NOT_CACHED;
    }
    return false;
}

/* No chunk may reach into the next. */
bool ts_verify_whole(struct verifier *v)
{
    struct timeseries s;
    struct ts_cursor c;
    uint64_t next = 0;
    uint64_t count = 0;
    bool is_sorted = true;
    ts_open(&s, &v->tree);
    ts_cursor_begin(&c, &s, (struct ts_span){0, TS_TIME_MAX}, TREE_FORWARD);
    while (ts_cursor_next(&c)) {
        is_sorted = is_sorted && c.samples[0].time >= next;
        next = c.samples[c.count - 1].time + 1;
        count += c.count;
    }
    ts_close(&s);
    return !ts_is_good(&s) || (is_sorted && count == s.count);
}
