#include "model/keyspace/string/hyperloglog.h"

#include <math.h>

#include "base/endian.h"
#include "model/keyspace/murmur.h"

#define MAGIC "HYLL"
#define MAGIC_BYTES 4u
#define ENCODING_AT 4u
#define ENCODING_DENSE 0u
#define ENCODING_SPARSE 1u
#define COUNT_AT 8u
#define COUNT_STALE (UINT64_C(1) << 63)

#define INDEX_BITS 14u
/* A value is one more than the trailing zeros in the rest of the hash, so it is at most this. */
#define VALUE_MAX (64u - INDEX_BITS + 1u)
#define REGISTER_BITS 6u
#define REGISTER_MASK ((1u << REGISTER_BITS) - 1u)
/* Four dense registers fill three bytes. */
#define QUAD_REGISTERS 4u
#define QUAD_BYTES 3u

#define RUN_HAS_VALUE 0x80u
#define RUN_IS_LONG 0x40u
#define RUN_ZEROS_MAX 64u /* in one byte */
#define RUN_VALUES_MAX 4u
#define RUN_VALUE_MAX 32u
/* An edit splits a run into at most three, and the middle one has one byte. */
#define SPLIT_BYTES_MAX 5u
/* Redis tries this often to join runs after an edit. Any other number would give other bytes. */
#define JOIN_TRIES 5u

#define WORK_RUN 5u /* decoding a run */
#define WORK_REGISTERS (2u * HYPERLOGLOG_REGISTERS)
/* Hashing, clearing or moving this many bytes in the cache costs one unit of work. */
#define MOVED_PER_WORK 16u

static void fail(struct hyperloglog *h, enum hyperloglog_state state)
{
    if (hyperloglog_is_ok(h)) {
        h->state = state;
    }
}

static bool spend(struct hyperloglog *h, uint64_t work)
{
    if (hyperloglog_is_ok(h) && !view_spend(h->view, work)) {
        fail(h, HYPERLOGLOG_STOPPED);
    }
    return hyperloglog_is_ok(h);
}

static bool is_dense(const struct hyperloglog *h)
{
    return h->bytes[ENCODING_AT] == ENCODING_DENSE;
}

/* Fails the handle unless all its registers are known. */
static bool require_sound(struct hyperloglog *h)
{
    if (hyperloglog_is_ok(h) && !is_dense(h) && !h->is_sound) {
        fail(h, HYPERLOGLOG_CORRUPT);
    }
    return hyperloglog_is_ok(h);
}

static void mark_changed(struct hyperloglog *h)
{
    put_u64_le(h->bytes + COUNT_AT, get_u64_le(h->bytes + COUNT_AT) | COUNT_STALE);
    h->is_changed = true;
}

static void keep_higher(uint8_t *to, uint32_t value)
{
    *to = (uint8_t)MAX(value, *to);
}

/* ---- dense registers ------------------------------------------------------------------------- */

static size_t quad_at(uint32_t index)
{
    return HYPERLOGLOG_HEADER_BYTES + (size_t)(index / QUAD_REGISTERS) * QUAD_BYTES;
}

static uint32_t get_quad(const uint8_t *quad)
{
    return get_u16_le(quad) | (uint32_t)quad[2] << 16;
}

static void dense_raise(struct hyperloglog *h, uint32_t index, uint32_t value)
{
    uint8_t *quad = h->bytes + quad_at(index);
    uint32_t shift = index % QUAD_REGISTERS * REGISTER_BITS;
    uint32_t bits = get_quad(quad);
    if ((bits >> shift & REGISTER_MASK) < value) {
        bits = (bits & ~(REGISTER_MASK << shift)) | value << shift;
        put_u16_le(quad, (uint16_t)bits);
        quad[2] = (uint8_t)(bits >> 16);
        mark_changed(h);
    }
}

static void dense_gather(const struct hyperloglog *h, uint8_t *registers)
{
    for (uint32_t index = 0; index < HYPERLOGLOG_REGISTERS; index += QUAD_REGISTERS) {
        uint32_t bits = get_quad(h->bytes + quad_at(index));
        keep_higher(&registers[index], bits & REGISTER_MASK);
        keep_higher(&registers[index + 1], bits >> REGISTER_BITS & REGISTER_MASK);
        keep_higher(&registers[index + 2], bits >> (2 * REGISTER_BITS) & REGISTER_MASK);
        keep_higher(&registers[index + 3], bits >> (3 * REGISTER_BITS));
    }
}

static void make_dense(struct hyperloglog *h)
{
    if (!require_sound(h) || is_dense(h) || !spend(h, WORK_REGISTERS)) {
        return;
    }
    h->bytes[ENCODING_AT] = ENCODING_DENSE;
    h->size = HYPERLOGLOG_DENSE_BYTES;
    memset(h->bytes + HYPERLOGLOG_HEADER_BYTES, 0, h->size - HYPERLOGLOG_HEADER_BYTES);
    for (uint32_t index = 0; index < HYPERLOGLOG_REGISTERS; index++) {
        dense_raise(h, index, h->registers[index]);
    }
    mark_changed(h);
}

/* ---- sparse runs ----------------------------------------------------------------------------- */

struct run {
    uint32_t value;
    uint32_t length;
    size_t size; /* in bytes */
};

/* `at` must be within the string. A run that the end of the string cuts off has the length 0. */
static struct run get_run(const struct hyperloglog *h, size_t at)
{
    uint32_t code = h->bytes[at];
    if ((code & RUN_HAS_VALUE) != 0) {
        code -= RUN_HAS_VALUE;
        return (struct run){code / RUN_VALUES_MAX + 1, code % RUN_VALUES_MAX + 1, 1};
    }
    if ((code & RUN_IS_LONG) == 0) {
        return (struct run){0, code + 1, 1};
    }
    if (at + 1 == h->size) {
        return (struct run){0, 0, 1};
    }
    return (struct run){0, ((code - RUN_IS_LONG) << 8 | h->bytes[at + 1]) + 1, 2};
}

/* Returns the number of bytes written, which is 0 for an empty run. */
static size_t put_run(uint8_t *to, uint32_t value, uint32_t length)
{
    if (length == 0) {
        return 0;
    }
    if (value > 0) {
        *to = (uint8_t)(RUN_HAS_VALUE + (value - 1) * RUN_VALUES_MAX + (length - 1));
        return 1;
    }
    if (length <= RUN_ZEROS_MAX) {
        *to = (uint8_t)(length - 1);
        return 1;
    }
    put_u16_be(to, (uint16_t)(RUN_IS_LONG << 8 | (length - 1)));
    return 2;
}

static struct hyperloglog_place first_place(void)
{
    return (struct hyperloglog_place){.at = HYPERLOGLOG_HEADER_BYTES};
}

/* Raises the registers to the values of the runs, and notes how far those can be trusted. */
static void sparse_gather(struct hyperloglog *h, uint8_t *registers)
{
    struct hyperloglog_place place = first_place();
    bool is_cut_off = false;
    while (place.at < h->size && place.first < HYPERLOGLOG_REGISTERS) {
        struct run run = get_run(h, place.at);
        uint32_t end = place.first + run.length;
        for (uint32_t i = place.first; run.value > 0 && i < end && i < HYPERLOGLOG_REGISTERS; i++) {
            keep_higher(&registers[i], run.value);
        }
        is_cut_off = run.length == 0;
        place = (struct hyperloglog_place){place.at + run.size, end};
    }
    h->covered = place.first;
    h->is_sound = !is_cut_off && place.at == h->size && place.first == HYPERLOGLOG_REGISTERS;
}

/*
 * Finds the run of a covered register, and leaves h->resume at the run before it, if there is one.
 * A merge goes through the registers in order, and so passes the string only once.
 */
static struct hyperloglog_place find_run(struct hyperloglog *h, uint32_t index)
{
    if (index < h->resume.first + get_run(h, h->resume.at).length) {
        h->resume = first_place();
    }
    size_t start = h->resume.at;
    struct hyperloglog_place place = h->resume;
    for (struct run run = get_run(h, place.at); index >= place.first + run.length;
         run = get_run(h, place.at)) {
        h->resume = place;
        place = (struct hyperloglog_place){place.at + run.size, place.first + run.length};
    }
    (void)spend(h, (place.at - start) * WORK_RUN + h->size / MOVED_PER_WORK);
    return place;
}

static void replace(struct hyperloglog *h, size_t at, size_t old_size, struct bytes runs)
{
    memmove(h->bytes + at + runs.size, h->bytes + at + old_size, h->size - at - old_size);
    memcpy(h->bytes + at, runs.data, runs.size);
    h->size = h->size - old_size + runs.size;
}

/* Joins neighbors of equal value from `at` on. */
static void join_runs(struct hyperloglog *h, size_t at)
{
    for (unsigned tries = 0; tries < JOIN_TRIES && at + 1 < h->size; tries++) {
        struct run run = get_run(h, at);
        struct run next = run.value > 0 ? get_run(h, at + 1) : run;
        uint32_t length = run.length + next.length;
        if (run.value > 0 && next.value == run.value && length <= RUN_VALUES_MAX) {
            uint8_t joined[SPLIT_BYTES_MAX];
            replace(h, at, 2, bytes_of(joined, put_run(joined, run.value, length)));
        } else {
            at += run.size;
        }
    }
}

/*
 * Returns false if the string has to become dense. Encoding all registers anew would be simpler,
 * but Redis edits in place, and its bytes and the moment when it turns dense depend on that.
 */
static bool sparse_raise(struct hyperloglog *h, uint32_t index, uint32_t value)
{
    if (value > RUN_VALUE_MAX) {
        return false;
    }
    if (index >= h->covered) {
        fail(h, HYPERLOGLOG_CORRUPT);
        return true;
    }
    if (value <= h->registers[index]) {
        return true;
    }
    struct hyperloglog_place place = find_run(h, index);
    struct run run = get_run(h, place.at);
    uint8_t split[SPLIT_BYTES_MAX];
    size_t size = put_run(split, run.value, index - place.first);
    size += put_run(split + size, value, 1);
    size += put_run(split + size, run.value, place.first + run.length - index - 1);
    if (size > run.size && h->size - run.size + size > HYPERLOGLOG_SPARSE_BYTES) {
        return false;
    }
    replace(h, place.at, run.size, bytes_of(split, size));
    join_runs(h, h->resume.at);
    h->registers[index] = (uint8_t)value;
    mark_changed(h);
    return true;
}

static void raise_register(struct hyperloglog *h, uint32_t index, uint32_t value)
{
    if (!is_dense(h) && sparse_raise(h, index, value)) {
        return;
    }
    make_dense(h);
    if (hyperloglog_is_ok(h)) {
        dense_raise(h, index, value);
    }
}

/* ---- loading --------------------------------------------------------------------------------- */

static void create(struct hyperloglog *h)
{
    memset(h->bytes, 0, HYPERLOGLOG_HEADER_BYTES);
    memcpy(h->bytes, MAGIC, MAGIC_BYTES);
    h->bytes[ENCODING_AT] = ENCODING_SPARSE;
    h->size = HYPERLOGLOG_HEADER_BYTES;
    h->size += put_run(h->bytes + h->size, 0, HYPERLOGLOG_REGISTERS);
    mark_changed(h);
}

static bool is_hyperloglog(const struct hyperloglog *h)
{
    return h->size >= HYPERLOGLOG_HEADER_BYTES && memcmp(h->bytes, MAGIC, MAGIC_BYTES) == 0 &&
           (is_dense(h) ? h->size == HYPERLOGLOG_DENSE_BYTES
                        : h->bytes[ENCODING_AT] == ENCODING_SPARSE);
}

/* A string that is too long keeps only its header, and is then corrupt for having no runs. */
static void copy_string(struct hyperloglog *h, struct string *s)
{
    h->size = s->size <= HYPERLOGLOG_BYTES_MAX ? s->size : HYPERLOGLOG_HEADER_BYTES;
    string_read(s, 0, h->size, h->bytes);
    if (!string_is_ok(s)) {
        fail(h, HYPERLOGLOG_STOPPED);
    } else if (!is_hyperloglog(h)) {
        fail(h, HYPERLOGLOG_FOREIGN);
    }
}

void hyperloglog_load(struct hyperloglog *h, struct string *s)
{
    h->state = HYPERLOGLOG_OK;
    h->is_changed = false;
    h->view = s->pages.view;
    h->resume = first_place();
    if (s->is_there) {
        copy_string(h, s);
    } else {
        create(h);
    }
    if (hyperloglog_is_ok(h) && !is_dense(h) &&
        spend(h, h->size * WORK_RUN + sizeof h->registers / MOVED_PER_WORK)) {
        memset(h->registers, 0, sizeof h->registers);
        sparse_gather(h, h->registers);
    }
}

/* ---- adding and merging ---------------------------------------------------------------------- */

#define MURMUR_SEED UINT64_C(0xadc83b19)

static uint64_t hash_element(struct hyperloglog *h, struct bytes element)
{
    uint64_t hash = 0;
    if (hyperloglog_is_ok(h) && !murmur_hash(h->view, element, MURMUR_SEED, &hash)) {
        fail(h, HYPERLOGLOG_STOPPED);
    }
    return hash;
}

void hyperloglog_add(struct hyperloglog *h, struct bytes element)
{
    uint64_t hash = hash_element(h, element);
    uint64_t rest = hash >> INDEX_BITS;
    if (spend(h, WORK_ITEM)) {
        uint32_t value = rest == 0 ? VALUE_MAX : (uint32_t)__builtin_ctzll(rest) + 1;
        raise_register(h, (uint32_t)(hash % HYPERLOGLOG_REGISTERS), value);
    }
}

void hyperloglog_gather(struct hyperloglog *h, struct hyperloglog_union *u)
{
    if (!require_sound(h) || !spend(h, is_dense(h) ? WORK_REGISTERS : h->size * WORK_RUN)) {
        return;
    }
    if (is_dense(h)) {
        dense_gather(h, u->registers);
        u->has_dense = true;
    } else {
        sparse_gather(h, u->registers);
    }
}

void hyperloglog_merge(struct hyperloglog *h, const struct hyperloglog_union *u)
{
    int64_t count = 0;
    if (u->has_dense) {
        make_dense(h);
    }
    for (uint32_t index = 0; index < HYPERLOGLOG_REGISTERS && spend(h, WORK_RUN); index++) {
        if (u->registers[index] > 0) {
            raise_register(h, index, u->registers[index]);
        }
    }
    /* Redis drops the cached count even if no register has changed. */
    if (hyperloglog_cached_count(h, &count)) {
        mark_changed(h);
    }
}

/* ---- counting -------------------------------------------------------------------------------- */

bool hyperloglog_cached_count(const struct hyperloglog *h, int64_t *out_count)
{
    uint64_t count = hyperloglog_is_ok(h) ? get_u64_le(h->bytes + COUNT_AT) : COUNT_STALE;
    *out_count = (int64_t)(count & ~COUNT_STALE);
    return (count & COUNT_STALE) == 0;
}

/*
 * The estimator and its series sigma and tau are from Otmar Ertl, "New cardinality estimation
 * algorithms for HyperLogLog sketches". All replicas must get the same bits, so it uses only
 * operations that IEEE 754 rounds exactly. Each product within a sum has a power of two as a
 * factor, so a fused multiply-add changes nothing either.
 */
#define ALPHA 0.721347520444481703680 /* 1 / (2 ln 2) */
#define COUNT_END 0x1p63

/* Corrects for the share x of registers that are 0, which must be below 1. */
static double sigma(double x)
{
    double sum = x;
    double weight = 1;
    double before = 0;
    do {
        before = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    } while (sum != before);
    return sum;
}

/* Corrects for the registers at VALUE_MAX, given the share x of the others. */
static double tau(double x)
{
    if (x == 0 || x == 1) {
        return 0;
    }
    double sum = 1 - x;
    double weight = 1;
    double before = 0;
    do {
        before = sum;
        x = sqrt(x);
        weight /= 2;
        double square = (1 - x) * (1 - x);
        sum -= square * weight;
    } while (sum != before);
    return sum / 3;
}

/* histogram[v] is the number of registers with the value v. */
static int64_t estimate(const uint32_t *histogram)
{
    const double m = HYPERLOGLOG_REGISTERS;
    if (histogram[0] == HYPERLOGLOG_REGISTERS) {
        return 0;
    }
    double sum = m * tau((m - histogram[VALUE_MAX]) / m);
    for (uint32_t value = VALUE_MAX - 1; value > 0; value--) {
        sum = (sum + histogram[value]) / 2;
    }
    sum += m * sigma(histogram[0] / m);
    double count = sum > 0 ? ALPHA * m * m / sum : COUNT_END;
    /* Only forged registers overflow the count. Redis on x86-64 then replies with this number. */
    return count < COUNT_END ? (int64_t)llround(count) : INT64_MIN;
}

bool hyperloglog_estimate(struct view *view, const struct hyperloglog_union *u, int64_t *out_count)
{
    uint32_t histogram[REGISTER_MASK + 1] = {0};
    if (!view_spend(view, WORK_REGISTERS)) {
        return false;
    }
    for (uint32_t index = 0; index < HYPERLOGLOG_REGISTERS; index++) {
        histogram[u->registers[index]]++;
    }
    *out_count = estimate(histogram);
    return true;
}
