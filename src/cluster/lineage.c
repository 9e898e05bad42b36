#include "cluster/lineage.h"

#include <assert.h>

#include "base/assert.h"
#include "base/endian.h"
#include "placement/map.h"

/* A stamp stays below 2^63, so that the sequences which start from it cannot overflow. */
#define STAMP_MS_MASK ((UINT64_C(1) << (63u - LINEAGE_STAMP_RANDOM_BITS)) - 1)
#define STAMP_RANDOM_MASK ((UINT64_C(1) << LINEAGE_STAMP_RANDOM_BITS) - 1)

uint64_t lineage_stamp(uint64_t wall_ms, uint64_t random)
{
    uint64_t stamp =
        (wall_ms & STAMP_MS_MASK) << LINEAGE_STAMP_RANDOM_BITS | (random & STAMP_RANDOM_MASK);
    return stamp != 0 ? stamp : 1;
}

static void cap(struct lineage_start *start, uint64_t batch)
{
    start->batch = start->batch < batch ? start->batch : batch;
}

/* Earlier starts are capped too, because the log alone may have been replaced by an older one. */
void lineage_add(struct lineage *l, uint32_t number, uint64_t stamp, uint64_t batch)
{
    cap(&l->forgotten, batch);
    for (uint32_t i = 0; i < l->count; i++) {
        cap(&l->starts[i], batch);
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

enum sighting_field {
    SIGHTING_NODE = 0,
    SIGHTING_EPOCH = 4,
    SIGHTING_START = 8,
};

enum start_field {
    START_NUMBER = 0,
    START_STAMP = 4,
    START_BATCH = 12,
    START_BYTES = 20,
};

enum note_field {
    NOTE_EPOCH = 0,
    NOTE_WAIVED = 4,
    NOTE_COUNT = 8,
    NOTE_HAS_LEADER = 9,
    NOTE_FIRST_HAND = 12,
    NOTE_HEARSAY = 36,
    NOTE_TWIN_STAMP = 60,
    NOTE_ORIGINAL_STAMP = 68,
    NOTE_FORGOTTEN = 76,
    NOTE_STARTS = NOTE_FORGOTTEN + START_BYTES,
};

static_assert(SIGHTING_START + START_BYTES == SIGHTING_BYTES, "a sighting ends with a start");
static_assert(NOTE_STARTS + START_BYTES * LINEAGE_STARTS_MAX == LINEAGE_NOTE_BYTES_MAX,
              "a note ends with its starts");

static void put_start(uint8_t *at, struct lineage_start start)
{
    put_u32_le(at + START_NUMBER, start.number);
    put_u64_le(at + START_STAMP, start.stamp);
    put_u64_le(at + START_BATCH, start.batch);
}

static struct lineage_start get_start(const uint8_t *at)
{
    return (struct lineage_start){
        .number = get_u32_le(at + START_NUMBER),
        .stamp = get_u64_le(at + START_STAMP),
        .batch = get_u64_le(at + START_BATCH),
    };
}

/* The start follows the replica epoch, in a list of sightings as in a note. */
static void put_sighting(uint8_t *at, const struct sighting *s)
{
    put_u32_le(at, s->replica_epoch);
    put_start(at + sizeof(uint32_t), (struct lineage_start){s->start_number, s->stamp, s->batch});
}

static struct sighting get_sighting(const uint8_t *at)
{
    struct lineage_start start = get_start(at + sizeof(uint32_t));
    return (struct sighting){get_u32_le(at), start.number, start.stamp, start.batch};
}

void sighting_append(struct buf *out, uint32_t number, const struct sighting *s)
{
    uint8_t *at = buf_reserve(out, SIGHTING_BYTES);
    put_u32_le(at + SIGHTING_NODE, number);
    put_sighting(at + SIGHTING_EPOCH, s);
    buf_extend(out, SIGHTING_BYTES);
}

uint32_t sighting_decode(const uint8_t bytes[SIGHTING_BYTES], struct sighting *out_sighting)
{
    *out_sighting = get_sighting(bytes + SIGHTING_EPOCH);
    return get_u32_le(bytes + SIGHTING_NODE);
}

uint32_t lineage_note_encode(const struct lineage_note *note, uint8_t out[LINEAGE_NOTE_BYTES_MAX])
{
    const struct lineage *l = &note->lineage;
    ensure(l->count > 0 && lineage_is_valid(l));
    memset(out, 0, NOTE_STARTS);
    put_u32_le(out + NOTE_EPOCH, note->replica_epoch);
    put_u32_le(out + NOTE_WAIVED, l->waived);
    out[NOTE_COUNT] = (uint8_t)l->count;
    out[NOTE_HAS_LEADER] = note->has_leader ? 1 : 0;
    put_sighting(out + NOTE_FIRST_HAND, &note->of_receiver[SIGHTING_FIRST_HAND]);
    put_sighting(out + NOTE_HEARSAY, &note->of_receiver[SIGHTING_HEARSAY]);
    put_u64_le(out + NOTE_TWIN_STAMP, note->twin_stamp);
    put_u64_le(out + NOTE_ORIGINAL_STAMP, note->original_stamp);
    put_start(out + NOTE_FORGOTTEN, l->forgotten);
    for (size_t i = 0; i < l->count; i++) {
        put_start(out + NOTE_STARTS + i * START_BYTES, l->starts[i]);
    }
    return NOTE_STARTS + l->count * START_BYTES;
}

bool lineage_note_decode(struct bytes bytes, struct lineage_note *out_note)
{
    const uint8_t *at = bytes.data;
    uint32_t count = bytes.size >= NOTE_STARTS ? at[NOTE_COUNT] : 0;
    if (count == 0 || count > LINEAGE_STARTS_MAX ||
        bytes.size < NOTE_STARTS + (size_t)count * START_BYTES) {
        return false;
    }
    *out_note = (struct lineage_note){
        .replica_epoch = get_u32_le(at + NOTE_EPOCH),
        .lineage.waived = get_u32_le(at + NOTE_WAIVED),
        .lineage.forgotten = get_start(at + NOTE_FORGOTTEN),
        .lineage.count = count,
        .has_leader = at[NOTE_HAS_LEADER] != 0,
        .of_receiver = {get_sighting(at + NOTE_FIRST_HAND), get_sighting(at + NOTE_HEARSAY)},
        .twin_stamp = get_u64_le(at + NOTE_TWIN_STAMP),
        .original_stamp = get_u64_le(at + NOTE_ORIGINAL_STAMP),
    };
    for (size_t i = 0; i < count; i++) {
        out_note->lineage.starts[i] = get_start(at + NOTE_STARTS + i * START_BYTES);
    }
    return lineage_is_valid(&out_note->lineage);
}
