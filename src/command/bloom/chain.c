#include "command/bloom/chain.h"

#include <limits.h>
#include <math.h>

#include "base/mem.h"
#include "command/types/float80.h"
#include "model/keyspace/murmur.h"

#define HEADER_BYTES 20u
#define PART_BYTES 53u
#define COUNT_BYTES 4u
/* RedisBloom computes with these roundings of ln 2 and of its square. */
#define LN_2 0.693147180559945
#define LN_2_SQUARED 0.480453013918201
#define SERIES_TERMS 36
/* The least error rate that a double can hold needs fewer probes than this. */
#define PROBES_MAX 1100u
/* The counts of all parts together stay far below INT64_MAX. */
#define COUNT_MAX (UINT64_C(1) << 53)
#define FIRST_SEED UINT64_C(0xc6a4a7935bd1e995)
/* In a larger filter, each probe waits for memory several times. */
#define CPU_CACHED_BYTES MIB
#define ITEMS_AHEAD 16u

/* ---- the header ------------------------------------------------------------------------------ */

size_t bloom_bits_bytes(const struct bloom_header *h)
{
    return h->count > 0 ? h->parts[h->count - 1].at + h->parts[h->count - 1].bytes : 0;
}

static size_t trailer_bytes(size_t count)
{
    return HEADER_BYTES + count * PART_BYTES + COUNT_BYTES;
}

void bloom_header_add(struct bloom_header *h, struct bloom_part part)
{
    part.at = bloom_bits_bytes(h);
    h->parts = mem_realloc(h->parts, (h->count + 1) * sizeof part);
    h->parts[h->count++] = part;
}

void bloom_header_deinit(struct bloom_header *h)
{
    mem_free(h->parts);
    *h = (struct bloom_header){0};
}

static bool is_sound_part(const struct bloom_part *p)
{
    return p->bytes <= LIMIT_BLOOM_BYTES && p->bits > 0 && p->bits <= p->bytes * CHAR_BIT &&
           (p->exponent == 0 || (p->exponent < 64 && p->bits == UINT64_C(1) << p->exponent)) &&
           p->probes > 0 && p->probes <= PROBES_MAX && p->error > 0 && p->error < 1 &&
           isfinite(p->bits_per_item) && p->capacity > 0 && p->capacity <= COUNT_MAX &&
           p->items <= COUNT_MAX;
}

bool bloom_header_is_sound(const struct bloom_header *h)
{
    uint64_t options = h->options & ~(uint64_t)(BLOOM_EXACT_SIZES | BLOOM_NEVER_GROWS);
    bool is_sound = h->count > 0 && h->count <= LIMIT_BLOOM_PARTS && options == BLOOM_WIDE_HASHES &&
                    h->items <= COUNT_MAX && h->expansion <= UINT32_MAX &&
                    (h->expansion > 0 || (h->options & BLOOM_NEVER_GROWS) != 0);
    for (size_t i = 0; is_sound && i < h->count; i++) {
        is_sound = is_sound_part(&h->parts[i]);
    }
    return is_sound && bloom_bits_bytes(h) + trailer_bytes(h->count) <= LIMIT_BLOOM_BYTES;
}

bool bloom_header_decode(struct bytes bytes, struct bloom_header *out_header)
{
    struct decoder d = decoder_of(bytes);
    struct bloom_header *h = out_header;
    *h = (struct bloom_header){.items = decode_u64(&d)};
    uint32_t count = decode_u32(&d);
    h->options = decode_u32(&d);
    h->expansion = decode_u32(&d);
    while (h->count < MIN(count, LIMIT_BLOOM_PARTS) && !d.has_failed) {
        struct bloom_part p = {.bytes = decode_u64(&d)};
        p.bits = decode_u64(&d);
        p.items = decode_u64(&d);
        p.error = decode_double(&d);
        p.bits_per_item = decode_double(&d);
        p.probes = decode_u32(&d);
        p.capacity = decode_u64(&d);
        p.exponent = decode_u8(&d);
        bloom_header_add(h, p);
    }
    return decoder_is_done(&d) && h->count == count && bloom_header_is_sound(h);
}

void bloom_header_append(struct buf *out, const struct bloom_header *h)
{
    (void)buf_reserve(out, trailer_bytes(h->count));
    buf_append_u64(out, h->items);
    buf_append_u32(out, (uint32_t)h->count);
    buf_append_u32(out, (uint32_t)h->options);
    buf_append_u32(out, (uint32_t)h->expansion);
    for (const struct bloom_part *p = h->parts; p < h->parts + h->count; p++) {
        buf_append_u64(out, p->bytes);
        buf_append_u64(out, p->bits);
        buf_append_u64(out, p->items);
        buf_append_double(out, p->error);
        buf_append_double(out, p->bits_per_item);
        buf_append_u32(out, (uint32_t)p->probes);
        buf_append_u64(out, p->capacity);
        buf_append_u8(out, (uint8_t)p->exponent);
    }
}

void bloom_trailer_append(struct buf *out, const struct bloom_header *h)
{
    bloom_header_append(out, h);
    buf_append_u32(out, (uint32_t)h->count);
}

struct bytes bloom_header_in(struct bytes stored)
{
    size_t size = trailer_bytes(get_u32_le(stored.data + stored.size - COUNT_BYTES));
    return bytes_of(stored.data + stored.size - size, size - COUNT_BYTES);
}

bool bloom_header_read(struct string *s, struct bloom_header *out_header)
{
    uint8_t count[COUNT_BYTES] = {0};
    *out_header = (struct bloom_header){0};
    if (s->size >= COUNT_BYTES) {
        string_read(s, s->size - COUNT_BYTES, COUNT_BYTES, count);
    }
    size_t size = trailer_bytes(get_u32_le(count));
    if (size > MIN(s->size, trailer_bytes(LIMIT_BLOOM_PARTS))) {
        return false;
    }
    uint8_t *trailer = mem_alloc_zero(size);
    string_read(s, s->size - size, size - COUNT_BYTES, trailer);
    bool is_sound = bloom_header_decode(bytes_of(trailer, size - COUNT_BYTES), out_header);
    mem_free(trailer);
    return is_sound && bloom_bits_bytes(out_header) + size == s->size && string_is_ok(s);
}

/* ---- sizes ----------------------------------------------------------------------------------- */

/* Returns the logarithm of a number from 1/2 to 1, by the series of 2 atanh((x - 1) / (x + 1)). */
static binary128 log_of_fraction(binary128 x)
{
    binary128 z = (x - 1) / (x + 1);
    binary128 sum = 0;
    for (int i = SERIES_TERMS; i-- > 0;) {
        sum = sum * z * z + (binary128)1 / (2 * i + 1);
    }
    return 2 * z * sum;
}

/* A filter grows on each replica, and the last bit of libm's log differs between processors. */
static double exact_log(double x)
{
    int exponent = 0;
    binary128 fraction = (binary128)frexp(x, &exponent);
    return (double)(log_of_fraction(fraction) - exponent * log_of_fraction((binary128)1 / 2));
}

struct bloom_part bloom_part_for(double capacity, double error)
{
    double bits_per_item = -exact_log(error) / LN_2_SQUARED;
    uint64_t bits = (uint64_t)MIN(MAX(capacity * bits_per_item, 1.0), (double)COUNT_MAX);
    bits = (bits + 63) / 64 * 64;
    return (struct bloom_part){
        .bytes = bits / CHAR_BIT,
        .bits = bits,
        .capacity = (uint64_t)MIN(capacity, (double)COUNT_MAX),
        .error = error,
        .bits_per_item = bits_per_item,
        .probes = (uint64_t)ceil(LN_2 * bits_per_item),
    };
}

/* ---- an open filter -------------------------------------------------------------------------- */

bool bloom_open(struct bloom *b, struct command_call *call)
{
    struct object object;
    struct bytes key = call->args[1];
    bool is_read = (call->command->flags & COMMAND_READ) != 0;
    enum status s =
        is_read ? command_look_up(call, key, &object) : view_get(call->view, key, &object);
    bool is_there = s == STATUS_OK && object.type == OBJECT_TYPE_BLOOM;
    *b = (struct bloom){.call = call, .reply_start = call->reply->size};
    string_open(&b->stored, call->view, key, is_there ? &object : NULL);
    string_set_type(&b->stored, OBJECT_TYPE_BLOOM);
    if (is_there && object_has_pages(&object)) {
        pages_keep(&b->stored.pages);
    }
    if (s == STATUS_NOT_CACHED) {
        pages_fail(&b->stored.pages, s);
    } else if (s == STATUS_OK && !is_there) {
        b->error = STRING_WRONG_TYPE;
    } else if (is_there && !bloom_header_read(&b->stored, &b->header)) {
        b->error = "ERR the stored filter is unsound; delete it"; /* as from a forged backup */
    }
    return bloom_is_good(b);
}

bool bloom_open_existing(struct bloom *b, struct command_call *call)
{
    if (bloom_open(b, call) && !b->stored.is_there) {
        b->error = BLOOM_NOT_FOUND;
    }
    return bloom_is_good(b);
}

void bloom_extend(struct bloom *b)
{
    const struct bloom_header *h = &b->header;
    /* The new part begins where the trailer was. */
    if (b->stored.size > 0) {
        size_t old_size = trailer_bytes(h->count - 1);
        uint8_t *zeros = mem_alloc_zero(old_size);
        string_change(&b->stored, b->stored.size - old_size, bytes_of(zeros, old_size));
        mem_free(zeros);
    }
    size_t size = bloom_bits_bytes(h) + trailer_bytes(h->count);
    string_change(&b->stored, size, (struct bytes){0});
}

enum command_result bloom_finish(struct bloom *b)
{
    struct command_call *call = b->call;
    struct string *s = &b->stored;
    if (s->is_changed && bloom_is_good(b)) {
        struct buf trailer = buf_empty(BUF_UNBOUNDED);
        bloom_trailer_append(&trailer, &b->header);
        string_change(s, bloom_bits_bytes(&b->header), buf_bytes(&trailer));
        buf_deinit(&trailer);
    }
    if (s->is_changed && bloom_is_good(b)) {
        string_save(s);
    }
    string_close(s);
    bloom_header_deinit(&b->header);
    if (!string_is_ok(s)) {
        return command_stop(call, s->pages.status, b->reply_start);
    }
    if (b->error != NULL) {
        call->reply->size = b->reply_start;
        return command_fail(call, b->error);
    }
    return COMMAND_DONE;
}

/* ---- items ----------------------------------------------------------------------------------- */

struct hashes {
    uint64_t first;
    uint64_t step;
};

static struct hashes hashes_of(struct bloom *b, struct bytes item)
{
    struct view *view = b->call->view;
    struct hashes h = {0};
    if (pages_spend(&b->stored.pages, WORK_ITEM) &&
        (!murmur_hash(view, item, FIRST_SEED, &h.first) ||
         !murmur_hash(view, item, h.first, &h.step))) {
        pages_fail(&b->stored.pages, STATUS_NOT_CACHED);
    }
    return h;
}

/* Returns the place of a probe's byte, and sets its bit. */
static size_t place_of(const struct bloom_part *p,
                       struct hashes h,
                       uint64_t probe,
                       uint8_t *out_bit)
{
    uint64_t bit = (h.first + probe * h.step) % p->bits;
    *out_bit = (uint8_t)(1u << bit % CHAR_BIT);
    return p->at + bit / CHAR_BIT;
}

/* Each probe may lie in another page, so waiting for them one by one would take many reads. */
static void fetch_ahead(struct bloom *b, const struct bytes *items, size_t count)
{
    unsigned missed = 0;
    for (size_t i = 0; i < MIN(count, ITEMS_AHEAD) && missed < PAGES_AHEAD_MAX; i++) {
        struct hashes h = hashes_of(b, items[i]);
        for (size_t n = b->header.count; n-- > 0 && missed < PAGES_AHEAD_MAX;) {
            const struct bloom_part *p = &b->header.parts[n];
            uint8_t bit = 0;
            uint8_t byte = UINT8_MAX;
            bool is_last = n + 1 == b->header.count;
            for (uint64_t probe = 0; probe < p->probes && missed < PAGES_AHEAD_MAX; probe++) {
                if (!string_peek(&b->stored, place_of(p, h, probe, &bit), &byte)) {
                    missed++;
                } else if ((byte & bit) == 0 && !is_last) {
                    break;
                }
            }
        }
    }
}

static uint8_t byte_at(struct bloom *b, size_t at, const struct bytes *items, size_t count)
{
    uint8_t byte = 0;
    if (string_is_ok(&b->stored) && !string_peek(&b->stored, at, &byte)) {
        fetch_ahead(b, items, count);
        string_read(&b->stored, at, 1, &byte);
    }
    return byte;
}

static void count_probes(struct bloom *b, uint64_t probes)
{
    b->probes += probes;
    uint64_t each = b->stored.size > CPU_CACHED_BYTES ? WORK_PAGE : WORK_ITEM;
    (void)pages_spend(&b->stored.pages, probes * each);
}

static bool has_hashes(struct bloom *b, struct hashes h, const struct bytes *items, size_t count)
{
    bool has = false;
    for (size_t n = b->header.count; !has && n-- > 0;) {
        const struct bloom_part *p = &b->header.parts[n];
        uint64_t probe = 0;
        for (has = true; has && probe < p->probes; probe++) {
            uint8_t bit = 0;
            size_t at = place_of(p, h, probe, &bit);
            has = (byte_at(b, at, items, count) & bit) != 0;
        }
        count_probes(b, probe);
    }
    if (b->probes > LIMIT_BLOOM_PROBES) {
        b->error = "ERR the command would test too many bits; send fewer items at once";
    }
    return has;
}

bool bloom_has(struct bloom *b, const struct bytes *items, size_t count)
{
    return has_hashes(b, hashes_of(b, items[0]), items, count);
}

static const char *grow(struct bloom *b)
{
    struct bloom_header *h = &b->header;
    struct bloom_part last = h->parts[h->count - 1];
    if ((h->options & BLOOM_NEVER_GROWS) != 0) {
        return "ERR non scaling filter is full";
    }
    bloom_header_add(h,
                     bloom_part_for((double)last.capacity * (double)h->expansion, last.error / 2));
    if (!bloom_header_is_sound(h)) {
        h->count--;
        return "ERR the filter is full: it may have at most 512 MiB in 512 parts";
    }
    reached("bloom: a filter grows");
    bloom_extend(b);
    return NULL;
}

_Static_assert(LIMIT_BLOOM_BYTES == 512 * MIB && LIMIT_BLOOM_PARTS == 512, "the error names them");

const char *bloom_add(struct bloom *b, const struct bytes *items, size_t count, bool *out_is_new)
{
    struct bloom_header *header = &b->header;
    struct hashes h = hashes_of(b, items[0]);
    *out_is_new = !has_hashes(b, h, items, count);
    if (!*out_is_new || !bloom_is_good(b)) {
        return NULL;
    }
    struct bloom_part *p = &header->parts[header->count - 1];
    const char *error = p->items >= p->capacity ? grow(b) : NULL;
    if (error != NULL) {
        return error;
    }
    p = &header->parts[header->count - 1];
    for (uint64_t probe = 0; probe < p->probes; probe++) {
        uint8_t bit = 0;
        size_t at = place_of(p, h, probe, &bit);
        uint8_t byte = byte_at(b, at, items, count);
        if ((byte & bit) == 0) {
            byte |= bit;
            string_change(&b->stored, at, bytes_of(&byte, 1));
        }
    }
    count_probes(b, p->probes);
    p->items++;
    header->items = MIN(header->items + 1, COUNT_MAX);
    return NULL;
}
