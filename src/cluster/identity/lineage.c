#include "cluster/identity/lineage.h"

#include "base/assert.h"
#include "base/codec.h"
#include "planning/placement/map.h"

/* A stamp stays below 2^63, so that the sequences which start from it cannot overflow. */
#define STAMP_MS_MASK ((UINT64_C(1) << (63u - LINEAGE_STAMP_RANDOM_BITS)) - 1)
#define STAMP_RANDOM_MASK ((UINT64_C(1) << LINEAGE_STAMP_RANDOM_BITS) - 1)

uint64_t lineage_stamp(uint64_t wall_ms, uint64_t random)
{
    uint64_t stamp =
        (wall_ms & STAMP_MS_MASK) << LINEAGE_STAMP_RANDOM_BITS | (random & STAMP_RANDOM_MASK);
    return stamp != 0 ? stamp : 1;
}

/* Earlier starts are capped too, because the log alone may have been replaced by an older one. */
void lineage_add(struct lineage *l, uint32_t number, uint64_t stamp, uint64_t batch)
{
    l->forgotten.batch = MIN(l->forgotten.batch, batch);
    for (uint32_t i = 0; i < l->count; i++) {
        l->starts[i].batch = MIN(l->starts[i].batch, batch);
    }
    if (l->count == LINEAGE_STARTS_MAX) {
        l->forgotten = l->starts[0];
        memmove(l->starts, l->starts + 1, --l->count * sizeof l->starts[0]);
    }
    l->starts[l->count++] = (struct lineage_start){number, stamp, UINT64_MAX};
    ensure(lineage_is_valid(l));
}

bool lineage_is_valid(const struct lineage *l)
{
    const struct lineage_start *before = &l->forgotten;
    if (l->count > LINEAGE_STARTS_MAX) {
        return false;
    }
    for (const struct lineage_start *s = l->starts; s < l->starts + l->count; before = s++) {
        if (s->number <= before->number || s->batch < before->batch || s->stamp == 0) {
            return false;
        }
    }
    return true;
}

const struct lineage_start *lineage_find(const struct lineage *l, uint32_t number)
{
    for (uint32_t i = 0; i < l->count; i++) {
        if (l->starts[i].number == number) {
            return &l->starts[i];
        }
    }
    return NULL;
}

const struct lineage_start *lineage_newest(const struct lineage *l)
{
    ensure(l->count > 0);
    return &l->starts[l->count - 1];
}

bool lineage_contains(const struct lineage *l, uint32_t replica_epoch, const struct sighting *s)
{
    uint32_t number = lineage_newest(l)->number;
    if (s->start_number == 0 ||
        s->start_number / MAP_TENANCY_STARTS != number / MAP_TENANCY_STARTS) {
        return true; /* At most another node with this number was sighted. */
    }
    if (replica_epoch != s->replica_epoch) {
        /* New replicas have promised nothing, but the groups would ignore an old start number. */
        return replica_epoch > s->replica_epoch && number > s->start_number;
    }
    if (s->start_number <= l->waived) {
        return true;
    }
    if (s->start_number <= l->forgotten.number) {
        return s->batch <= l->forgotten.batch;
    }
    const struct lineage_start *start = lineage_find(l, s->start_number);
    return start != NULL && start->stamp == s->stamp && s->batch <= start->batch;
}

bool sighting_is_later(const struct sighting *a, const struct sighting *b)
{
    return a->start_number > b->start_number || (a->stamp == b->stamp && a->batch > b->batch);
}

/* ---- bytes ----------------------------------------------------------------------------------- */

static void encode_start(struct encoder *e, struct lineage_start start)
{
    encode_u32(e, start.number);
    encode_u64(e, start.stamp);
    encode_u64(e, start.batch);
}

static struct lineage_start decode_start(struct decoder *d)
{
    struct lineage_start start = {.number = decode_u32(d)};
    start.stamp = decode_u64(d);
    start.batch = decode_u64(d);
    return start;
}

static void encode_sighting(struct encoder *e, const struct sighting *s)
{
    encode_u32(e, s->replica_epoch);
    encode_start(e, (struct lineage_start){s->start_number, s->stamp, s->batch});
}

static struct sighting decode_sighting(struct decoder *d)
{
    uint32_t replica_epoch = decode_u32(d);
    struct lineage_start start = decode_start(d);
    return (struct sighting){replica_epoch, start.number, start.stamp, start.batch};
}

void sighting_append(struct buf *out, uint32_t number, const struct sighting *s)
{
    struct encoder e = encoder_append(out, SIGHTING_BYTES);
    encode_u32(&e, number);
    encode_sighting(&e, s);
}

uint32_t sighting_decode(const uint8_t bytes[SIGHTING_BYTES], struct sighting *out_sighting)
{
    struct decoder d = decoder_of(bytes_of(bytes, SIGHTING_BYTES));
    uint32_t number = decode_u32(&d);
    *out_sighting = decode_sighting(&d);
    return number;
}

uint32_t lineage_note_encode(const struct lineage_note *note, uint8_t out[LINEAGE_NOTE_BYTES_MAX])
{
    const struct lineage *l = &note->lineage;
    ensure(l->count > 0 && lineage_is_valid(l));
    struct encoder e = encoder_of(out, LINEAGE_NOTE_BYTES_MAX);
    encode_u32(&e, note->replica_epoch);
    encode_u32(&e, l->waived);
    encode_u8(&e, (uint8_t)l->count);
    encode_u8(&e, note->has_leader);
    encode_zeros(&e, 2);
    encode_sighting(&e, &note->of_receiver[SIGHTING_FIRST_HAND]);
    encode_sighting(&e, &note->of_receiver[SIGHTING_HEARSAY]);
    encode_u64(&e, note->twin_stamp);
    encode_u64(&e, note->original_stamp);
    encode_start(&e, l->forgotten);
    for (size_t i = 0; i < l->count; i++) {
        encode_start(&e, l->starts[i]);
    }
    return (uint32_t)(e.at - out);
}

bool lineage_note_decode(struct bytes bytes, struct lineage_note *out_note)
{
    struct decoder d = decoder_of(bytes);
    struct lineage *l = &out_note->lineage;
    *out_note = (struct lineage_note){.replica_epoch = decode_u32(&d)};
    l->waived = decode_u32(&d);
    l->count = decode_u8(&d);
    out_note->has_leader = decode_u8(&d) != 0;
    (void)decode_zeros(&d, 2);
    out_note->of_receiver[SIGHTING_FIRST_HAND] = decode_sighting(&d);
    out_note->of_receiver[SIGHTING_HEARSAY] = decode_sighting(&d);
    out_note->twin_stamp = decode_u64(&d);
    out_note->original_stamp = decode_u64(&d);
    l->forgotten = decode_start(&d);
    for (size_t i = 0; i < l->count && i < LINEAGE_STARTS_MAX; i++) {
        l->starts[i] = decode_start(&d);
    }
    return !d.has_failed && l->count > 0 && lineage_is_valid(l);
}
