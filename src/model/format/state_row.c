#include "model/format/state_row.h"

#include "base/assert.h"
#include "base/codec.h"

#define STATE_ROW_FIRST 2u   /* format version at LEVEL_FIRST */
#define STATE_ROW_VERSION 3u /* format version above it; the level determines the fields */
#define STATE_ROW_BYTES 48u  /* followed by per-level fields, databases, configuration */

/* This is added to the number of a database whose tallies follow. Without them it has none yet. */
#define HAS_TALLIES 0x100u
/* This is added if the last flush found the database empty, and its counter follows. */
#define HAS_EMPTY_FLUSH 0x200u

/* ---- bands ----------------------------------------------------------------------------------- */

_Static_assert(BAND_COUNT == 64, "a mask has one bit for each band");

static uint64_t mask_of(const struct database *d)
{
    uint64_t mask = 0;
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        mask |= d->bands[i].keys > 0 ? UINT64_C(1) << i : 0;
    }
    return mask;
}

static void append_bands(struct buf *out, const struct database *d)
{
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        if (d->bands[i].keys > 0) {
            buf_append_u64(out, d->bands[i].keys);
            buf_append_u64(out, d->bands[i].expiring);
        }
    }
}

/* BAND_NONE is not stored. It has the keys that the other bands lack. */
static bool decode_bands(struct decoder *in, uint64_t mask, struct database *d)
{
    struct band none = {.keys = d->keys, .expiring = d->expiring};
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        if ((mask >> i & 1) == 0) {
            continue;
        }
        struct band b = {.keys = decode_u64(in)};
        b.expiring = decode_u64(in);
        if (b.keys == 0 || b.keys > none.keys || b.expiring > b.keys ||
            b.expiring > none.expiring) {
            return false;
        }
        d->bands[i] = b;
        none.keys -= b.keys;
        none.expiring -= b.expiring;
    }
    d->bands[BAND_NONE] = none;
    return none.expiring <= none.keys && d->sorted_to >> 32 < SLOT_COUNT &&
           (none.keys > 0 || d->sorted_to == 0);
}

static void append_sizes(struct buf *out, const struct database *d)
{
    buf_append_u64(out, d->uncounted);
    buf_append_u64(out, d->counted_to);
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        if (d->bands[i].keys > 0) {
            buf_append_u64(out, d->bands[i].pages);
            buf_append_u64(out, d->bands[i].bytes);
        }
    }
}

static bool decode_sizes(struct decoder *in, struct database *d)
{
    uint64_t pages_left = d->pages;
    d->uncounted = decode_u64(in);
    d->counted_to = decode_u64(in);
    for (struct band *b = d->bands; b < d->bands + BAND_COUNT; b++) {
        if (b->keys > 0) {
            b->pages = decode_u64(in);
            b->bytes = decode_u64(in);
            decoder_require(in, b->pages <= pages_left);
            pages_left -= b->pages;
            d->bytes += b->bytes;
        }
    }
    if (database_unsorted(d) > 0) {
        return d->uncounted == d->keys && d->counted_to == 0;
    }
    if (database_is_counted(d)) {
        return pages_left == 0 && d->counted_to == 0;
    }
    return d->uncounted <= d->keys && d->counted_to >> 32 < SLOT_COUNT;
}

static bool is_empty(const struct expiry_tally *t)
{
    return t->keys == 0 && t->hashes == 0;
}

static bool has_tallies(const struct database *d, unsigned level)
{
    return level >= LEVEL_FIELD_COUNTS && d->expiring > 0 && d->untallied < DATABASE_PLACES;
}

static void append_tallies(struct buf *out, const struct database *d)
{
    uint64_t mask = 0;
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        mask |= is_empty(&d->bands[i].tally) ? 0 : UINT64_C(1) << i;
    }
    buf_append_u64(out, d->untallied);
    buf_append_u64(out, mask);
    for (; mask != 0; mask &= mask - 1) {
        const struct expiry_tally *t = &d->bands[__builtin_ctzll(mask)].tally;
        buf_append_u64(out, t->keys);
        buf_append_u64(out, t->seconds);
        buf_append_u64(out, t->hashes);
    }
}

static void decode_tallies(struct decoder *in, struct database *d, unsigned level)
{
    d->untallied = decode_u64(in);
    decoder_require(in, has_tallies(d, level));
    for (uint64_t mask = decode_u64(in); mask != 0; mask &= mask - 1) {
        struct expiry_tally *t = &d->bands[__builtin_ctzll(mask)].tally;
        t->keys = decode_u64(in);
        t->seconds = decode_u64(in);
        t->hashes = decode_u64(in);
        decoder_require(in, !is_empty(t));
    }
}

/* ---- databases ------------------------------------------------------------------------------- */

/* A database that is still in its initial state is not stored. */
static bool is_untouched(const struct database *d)
{
    return d->epoch == 0 && d->keys == 0 && d->expiring == 0 && d->chore_end == 0 &&
           d->garbage == 0 && d->flushed_empty_at == 0;
}

static uint8_t append_databases(struct buf *out, const struct database *databases, unsigned level)
{
    uint8_t count = 0;
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &databases[i];
        ensure(d->expiring <= d->keys);
        if (is_untouched(d)) {
            continue;
        }
        uint32_t head = i | (has_tallies(d, level) ? HAS_TALLIES : 0);
        buf_append_u32(out, head | (d->flushed_empty_at > 0 ? HAS_EMPTY_FLUSH : 0));
        buf_append_u32(out, d->epoch);
        buf_append_u64(out, d->keys);
        buf_append_u64(out, d->expiring);
        if (level >= LEVEL_DELETIONS) {
            buf_append_u64(out, d->flushed_at);
        }
        if (d->flushed_empty_at > 0) {
            buf_append_u64(out, d->flushed_empty_at);
        }
        if (level >= LEVEL_PAGES) {
            buf_append_u64(out, d->pages);
            buf_append_u64(out, d->garbage);
            buf_append_u64(out, d->chore_first);
            buf_append_u64(out, d->chore_end);
            buf_append_u64(out, d->sorted_to);
            buf_append_u64(out, mask_of(d));
        }
        append_bands(out, d);
        if (level >= LEVEL_SPLITS) {
            append_sizes(out, d);
        }
        if (has_tallies(d, level)) {
            append_tallies(out, d);
        }
        count++;
    }
    return count;
}

/* Databases must be in ascending order and not untouched, so that equal states have equal bytes. */
static bool decode_databases(struct decoder *in, uint8_t count, struct state_row *row)
{
    uint32_t next = 0;
    for (uint8_t i = 0; i < count; i++) {
        uint64_t mask = 0;
        uint32_t head = decode_u32(in);
        uint32_t number = head & ~(HAS_TALLIES | HAS_EMPTY_FLUSH);
        struct database d = {.epoch = decode_u32(in)};
        d.keys = decode_u64(in);
        d.uncounted = d.keys;
        d.expiring = decode_u64(in);
        d.flushed_at = row->level >= LEVEL_DELETIONS ? decode_u64(in) : 0;
        if ((head & HAS_EMPTY_FLUSH) != 0) {
            d.flushed_empty_at = decode_u64(in);
            decoder_require(in, row->level >= LEVEL_SEARCH && d.flushed_empty_at > d.flushed_at);
        }
        if (row->level >= LEVEL_PAGES) {
            d.pages = decode_u64(in);
            d.garbage = decode_u64(in);
            d.chore_first = decode_u64(in);
            d.chore_end = decode_u64(in);
            d.sorted_to = decode_u64(in);
            mask = decode_u64(in);
        }
        bool is_staged = number == DATABASE_STAGED && row->level >= LEVEL_HISTORY && d.keys == 0;
        if (number < next || !(database_has_rows(number) || is_staged) || is_untouched(&d) ||
            !decode_bands(in, mask, &d) || (d.epoch == 0 && d.flushed_at > 0) ||
            d.chore_first > d.chore_end || (row->level >= LEVEL_SPLITS && !decode_sizes(in, &d))) {
            return false;
        }
        if ((head & HAS_TALLIES) != 0) {
            decode_tallies(in, &d, row->level);
        } else if (d.expiring > 0) {
            d.untallied = DATABASE_PLACES;
        }
        row->databases[number] = d;
        next = number + 1;
    }
    return true;
}

/* ---- the row --------------------------------------------------------------------------------- */

static void append_fields_of_levels(struct buf *out, const struct state_row *row)
{
    if (row->level >= LEVEL_DELETIONS) {
        buf_append_u64(out, row->deletions_floor);
        buf_append_u64(out, row->heads.client_sessions);
        buf_append_u64(out, row->heads.txn);
        buf_append_u64(out, row->heads.deletions);
    }
    if (row->level >= LEVEL_PAGES) {
        buf_append_u32(out, row->is_inside);
        buf_append_u32(out, row->commands);
    }
    if (row->level >= LEVEL_LOCKS) {
        buf_append_u64(out, row->heads.leases);
    }
    if (row->level >= LEVEL_SPLITS) {
        buf_append_u16(out, row->range.first);
        buf_append_u16(out, row->range.end);
        buf_append_u32(out, row->split_epoch);
        buf_append_u8(out, row->range_version);
    }
    if (row->level >= LEVEL_BACKUP) {
        loading_state_append(out, &row->load);
    }
    if (row->level >= LEVEL_HOSTS && row->load.order.number == 0) {
        buf_append_u64(out, row->load.locks_from_ms); /* A recovery needs no load. */
        buf_append_u32(out, row->load.order.lock_delay_ms);
    }
    if (row->level >= LEVEL_EVICTION) {
        evict_settings_append(out, &row->maxmemory);
    }
    if (row->level >= LEVEL_RESTORED_SETTINGS) {
        buf_append_u8(out, row->is_new);
    }
    if (row->level >= LEVEL_LEASE_PRIORITY) {
        buf_append_u64(out, row->lane.counter);
        buf_append_u64(out, row->lane.time_ms);
    }
    if (row->level >= LEVEL_HISTORY) {
        history_append(out, &row->history);
    }
    if (row->level >= LEVEL_STANDBY_READS && loading_takes_deltas(&row->load)) {
        overlay_append(out, &row->overlay);
    }
}

void state_row_encode(struct buf *out, const struct state_row *row)
{
    const struct replica_base *base = &row->base;
    ensure(base->index > 0 && base->term > 0 && base->config.index <= base->index);
    ensure((base->config.index == 0) == (base->config.count == 0));
    struct encoder e = encoder_append(out, STATE_ROW_BYTES);
    encode_u8(&e, row->level == LEVEL_FIRST ? STATE_ROW_FIRST : STATE_ROW_VERSION);
    size_t count_at = (size_t)(encoder_advance(&e, 1) - out->data);
    encode_u16(&e, (uint16_t)row->level);
    encode_u8(&e, commit_order_is_used(&row->order));
    encode_u8(&e, scrub_is_used(&row->scrub));
    encode_zeros(&e, 2);
    encode_u64(&e, base->index);
    encode_u64(&e, base->term);
    encode_u64(&e, row->time_ms);
    encode_u64(&e, row->operations);
    encode_u64(&e, base->config.index);
    append_fields_of_levels(out, row);
    if (commit_order_is_used(&row->order)) {
        buf_append_u64(out, row->order.told_us);
        buf_append_u64(out, row->order.count);
        buf_append_u64(out, row->order.parent_count);
    }
    if (scrub_is_used(&row->scrub)) {
        scrub_state_append(out, &row->scrub);
    }
    uint8_t count = append_databases(out, row->databases, row->level);
    out->data[count_at] = count;
    if (base->config.index > 0) {
        engine_config_encode(&base->config, out);
    }
}

static void decode_fields_of_levels(struct decoder *d, struct state_row *row)
{
    if (row->level >= LEVEL_DELETIONS) {
        row->deletions_floor = decode_u64(d);
        row->heads.client_sessions = decode_u64(d);
        row->heads.txn = decode_u64(d);
        row->heads.deletions = decode_u64(d);
    }
    if (row->level >= LEVEL_PAGES) {
        uint32_t is_inside = decode_u32(d);
        row->is_inside = is_inside == 1;
        row->commands = decode_u32(d);
        decoder_require(d, is_inside == 1 || (is_inside == 0 && row->commands == 0));
    }
    if (row->level >= LEVEL_LOCKS) {
        row->heads.leases = decode_u64(d);
    }
    if (row->level >= LEVEL_SPLITS) {
        row->range.first = decode_u16(d);
        row->range.end = decode_u16(d);
        row->split_epoch = decode_u32(d);
        row->range_version = decode_u8(d);
        decoder_require(d,
                        row->range.end <= SLOT_COUNT && row->range_version < BAND_COUNT &&
                            (row->range.first < row->range.end ||
                             (row->range.end == 0 && row->split_epoch == 0)));
    }
    if (row->level >= LEVEL_BACKUP) {
        loading_state_decode(d, &row->load);
    }
    if (row->level >= LEVEL_HOSTS && row->load.order.number == 0) {
        row->load.locks_from_ms = decode_u64(d);
        row->load.order.lock_delay_ms = decode_u32(d);
    }
    if (row->level >= LEVEL_EVICTION) {
        evict_settings_decode(d, &row->maxmemory);
    }
    if (row->level >= LEVEL_RESTORED_SETTINGS) {
        row->is_new = decode_bool(d);
    }
    if (row->level >= LEVEL_LEASE_PRIORITY) {
        row->lane.counter = decode_u64(d);
        row->lane.time_ms = decode_u64(d);
        decoder_require(d, row->lane.counter <= row->operations);
    }
    if (row->level >= LEVEL_HISTORY) {
        history_decode(d, &row->history);
    }
    if (row->level >= LEVEL_STANDBY_READS && loading_takes_deltas(&row->load)) {
        overlay_decode(d, &row->overlay);
        decoder_require(d, row->overlay.staged_pages <= row->load.progress.staged.changes.count);
    }
}

enum status state_row_decode(struct bytes value, struct state_row *out_row)
{
    struct decoder d = decoder_of(value);
    uint8_t version = decode_u8(&d);
    if (value.size > 0 && version != STATE_ROW_FIRST && version != STATE_ROW_VERSION) {
        return STATUS_UNSUPPORTED;
    }
    uint8_t count = decode_u8(&d);
    struct state_row row = {.level = decode_u16(&d)};
    if (value.size < STATE_ROW_BYTES ||
        (row.level == LEVEL_FIRST) != (version == STATE_ROW_FIRST)) {
        return STATUS_CORRUPT;
    }
    if (row.level > LEVEL_NEWEST) {
        return STATUS_UNSUPPORTED;
    }
    bool has_order = decode_bool(&d);
    bool has_scrub = decode_bool(&d);
    decoder_require(&d, decode_zeros(&d, 2));
    row.base.index = decode_u64(&d);
    row.base.term = decode_u64(&d);
    row.time_ms = decode_u64(&d);
    row.operations = decode_u64(&d);
    uint64_t config_index = decode_u64(&d);
    decode_fields_of_levels(&d, &row);
    if (has_order) {
        row.order.told_us = decode_u64(&d);
        row.order.count = decode_u64(&d);
        row.order.parent_count = decode_u64(&d);
        decoder_require(&d, commit_order_is_used(&row.order));
    }
    if (has_scrub) {
        row.scrub = scrub_state_decode(&d);
        decoder_require(&d, scrub_is_used(&row.scrub));
    }
    decoder_require(&d, decode_databases(&d, count, &row));
    if (config_index > 0) {
        decoder_require(&d, engine_config_decode(decode_rest(&d), &row.base.config) == STATUS_OK);
        row.base.config.index = config_index;
    }
    if (!decoder_is_done(&d) || row.base.index == 0 || row.base.term == 0 ||
        config_index > row.base.index) {
        return STATUS_CORRUPT;
    }
    *out_row = row;
    return STATUS_OK;
}
