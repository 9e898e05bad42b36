#include "sim/clients/bitmaps.h"

#include <inttypes.h>

#include "base/level.h"
#include "command/types/bits.h"
#include "model/keyspace/string/string.h"

#define PURPOSE_BITMAPS 0x62697400u
#define THINK_US_MAX (100 * MS_US)
#define PATIENCE_US (6 * SECOND_US)
#define KEYS 3u
#define NEAR_FIELDS 3u
#define PAGE_BITS ((uint64_t)STRING_PAGE_BYTES * BITS_PER_BYTE)
#define FIELD_BITS 32u
#define AMOUNT_MAX 1000u

static void ask(struct bitmaps *b)
{
    struct buf gets = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0; i < BITMAP_FIELDS; i++) {
        buf_printf(&gets, " GET i32 %" PRIu64, b->offsets[i]);
    }
    uint64_t key = prng_below(&b->prng, KEYS);
    uint64_t amount = prng_between(&b->prng, 1, AMOUNT_MAX);
    uint64_t from = b->offsets[prng_below(&b->prng, BITMAP_FIELDS)];
    uint64_t to = b->offsets[prng_below(&b->prng, BITMAP_FIELDS)];
    asker_add(&b->asker,
              "BITFIELD bitmap%" PRIu64 " INCRBY i32 %" PRIu64 " -%" PRIu64 " INCRBY i32 %" PRIu64
              " %" PRIu64 "%.*s",
              key,
              from,
              amount,
              to,
              amount,
              (int)gets.size,
              (const char *)gets.data);
    asker_send(&b->asker, PATIENCE_US);
    buf_deinit(&gets);
}

static void fire_act(void *owner, void *item, uint64_t tag);

static void act_later(struct bitmaps *b)
{
    uint64_t us = workload_rest_us(b->asker.workload, &b->prng, THINK_US_MAX);
    world_schedule(b->asker.workload->world, us, fire_act, b, NULL, 0);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct bitmaps *b = owner;
    (void)item;
    (void)tag;
    if (!b->is_on) {
        asker_hang_up(&b->asker);
    } else if (sim_cluster_has_level(b->asker.workload->network, LEVEL_SPARSE_STRINGS)) {
        ask(b);
    } else {
        act_later(b);
    }
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct bitmaps *b = owner;
    act_later(b);
    if (fate != FATE_TOLD) {
        return;
    }
    struct resp_value reply = asker_take(&replies);
    if (reply.type == RESP_TYPE_ERROR) {
        (void)asker_fate_of_error(&b->asker, &reply);
        return;
    }
    (void)asker_take(&replies); /* the results of the two changes */
    (void)asker_take(&replies);
    int64_t sum = 0;
    for (unsigned i = 0; i < BITMAP_FIELDS; i++) {
        sum += asker_take(&replies).integer;
    }
    if (sum != 0) {
        asker_fail(&b->asker, "the fields of a bitmap do not add up to zero");
    }
    tally_add(&b->moved, b->asker.workload->world, 1);
}

/* The near fields give a string ordinary pages first. Every other field spans two pages. */
void bitmaps_init(struct bitmaps *b, struct workload *workload, bool is_on)
{
    *b = (struct bitmaps){.is_on = is_on, .prng = world_prng(workload->world, PURPOSE_BITMAPS)};
    uint64_t first = LIMIT_VALUE_BYTES / STRING_PAGE_BYTES;
    uint64_t each = (LIMIT_BITMAP_BYTES / STRING_PAGE_BYTES - first) / BITMAP_FIELDS;
    for (unsigned i = 0; i < BITMAP_FIELDS; i++) {
        uint64_t page = i < NEAR_FIELDS ? i : first + i * each + prng_below(&b->prng, each - 1);
        b->offsets[i] = (page + 1) * PAGE_BITS - (i % 2 == 0 ? FIELD_BITS : FIELD_BITS / 2);
    }
    asker_init(&b->asker, workload, prng_next(&b->prng), on_done, b);
}

void bitmaps_deinit(struct bitmaps *b)
{
    asker_deinit(&b->asker);
}

void bitmaps_start(struct bitmaps *b)
{
    if (b->is_on) {
        act_later(b);
    }
}

void bitmaps_stop(struct bitmaps *b)
{
    b->is_on = false;
}
