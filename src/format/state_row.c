#include "format/state_row.h"

#include "base/assert.h"
#include "base/endian.h"

#define STATE_ROW_FIRST 2u   /* format version at LEVEL_FIRST */
#define STATE_ROW_VERSION 3u /* format version above it; the level determines the fields */
#define STATE_ROW_BYTES 48u  /* followed by per-level fields, databases, configuration */
#define DATABASE_BYTES 24u
/* LEVEL_DELETIONS adds this many bytes to the row and to each database. */
#define DELETIONS_BYTES 32u
#define DATABASE_DELETIONS_BYTES 8u
/* LEVEL_PAGES adds these. */
#define PROGRESS_BYTES 8u
#define DATABASE_PAGES_BYTES 48u
#define BAND_BYTES 16u /* follow a database for each band that has keys */
/* LEVEL_LOCKS adds the number of lease rows. */
#define LEASES_BYTES 8u

enum state_field {
    STATE_VERSION = 0,
    STATE_DATABASES = 1, /* number of databases stored */
    STATE_LEVEL = 2,     /* zero in format version 2 */
    STATE_ZEROS = 4,     /* four bytes */
    STATE_INDEX = 8,
    STATE_TERM = 16,
    STATE_TIME = 24,
    STATE_OPERATIONS = 32,
    STATE_CONFIG_INDEX = 40,
};

/* These fields follow the fixed ones from LEVEL_DELETIONS on. Later levels append their own. */
enum deletions_field {
    DELETIONS_FLOOR = 0,
    DELETIONS_CLIENT_SESSIONS_ROWS = 8,
    DELETIONS_TXN_ROWS = 16,
    DELETIONS_ROWS = 24,
};

enum progress_field {
    PROGRESS_IS_INSIDE = 0,
    PROGRESS_COMMANDS = 4,
};

enum database_field {
    DATABASE_NUMBER = 0,
    DATABASE_ZEROS = 1, /* three bytes */
    DATABASE_EPOCH = 4,
    DATABASE_KEYS = 8,
    DATABASE_EXPIRING = 16,
    DATABASE_FLUSHED = 24, /* from LEVEL_DELETIONS on */
    DATABASE_PAGES = 32,   /* this and the rest from LEVEL_PAGES on */
    DATABASE_GARBAGE = 40,
    DATABASE_CHORE_FIRST = 48,
    DATABASE_CHORE_END = 56,
    DATABASE_SORTED_TO = 64,
    DATABASE_BANDS = 72, /* a bit for each band that follows */
};

enum band_field {
    BAND_KEYS = 0,
    BAND_EXPIRING = 8,
};

/* Returns the size of the per-level fields between the fixed fields and the databases. */
static size_t added_bytes(unsigned level)
{
    return (level >= LEVEL_DELETIONS ? DELETIONS_BYTES : 0) +
           (level >= LEVEL_PAGES ? PROGRESS_BYTES : 0) + (level >= LEVEL_LOCKS ? LEASES_BYTES : 0);
}

static size_t database_bytes(unsigned level)
{
    return DATABASE_BYTES + (level >= LEVEL_DELETIONS ? DATABASE_DELETIONS_BYTES : 0) +
           (level >= LEVEL_PAGES ? DATABASE_PAGES_BYTES : 0);
}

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
            uint8_t *p = buf_reserve(out, BAND_BYTES);
            put_u64_le(p + BAND_KEYS, d->bands[i].keys);
            put_u64_le(p + BAND_EXPIRING, d->bands[i].expiring);
            buf_extend(out, BAND_BYTES);
        }
    }
}

/* Removes `size` bytes from the front of *rest and returns them, or NULL if there are fewer. */
static const uint8_t *take(struct bytes *rest, size_t size)
{
    const uint8_t *p = rest->data;
    if (rest->size < size) {
        return NULL;
    }
    *rest = bytes_of(p + size, rest->size - size);
    return p;
}

/* BAND_NONE is not stored. It has the keys that the other bands lack. */
static bool take_bands(struct bytes *rest, uint64_t mask, struct database *d)
{
    struct band none = {.keys = d->keys, .expiring = d->expiring};
    for (unsigned i = 0; i < BAND_COUNT; i++) {
        if ((mask >> i & 1) == 0) {
            continue;
        }
        const uint8_t *p = take(rest, BAND_BYTES);
        if (p == NULL) {
            return false;
        }
        struct band b = {get_u64_le(p + BAND_KEYS), get_u64_le(p + BAND_EXPIRING)};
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

/* ---- databases ------------------------------------------------------------------------------- */

/* A database that is still in its initial state is not stored. */
static bool is_untouched(const struct database *d)
{
    return d->epoch == 0 && d->keys == 0 && d->expiring == 0 && d->chore_end == 0;
}

static uint8_t append_databases(struct buf *out, const struct database *databases, unsigned level)
{
    size_t size = database_bytes(level);
    uint8_t count = 0;
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &databases[i];
        ensure(d->expiring <= d->keys);
        if (is_untouched(d)) {
            continue;
        }
        uint8_t *p = buf_reserve(out, size);
        memset(p, 0, size);
        p[DATABASE_NUMBER] = i;
        put_u32_le(p + DATABASE_EPOCH, d->epoch);
        put_u64_le(p + DATABASE_KEYS, d->keys);
        put_u64_le(p + DATABASE_EXPIRING, d->expiring);
        if (level >= LEVEL_DELETIONS) {
            put_u64_le(p + DATABASE_FLUSHED, d->flushed_at);
        }
        if (level >= LEVEL_PAGES) {
            put_u64_le(p + DATABASE_PAGES, d->pages);
            put_u64_le(p + DATABASE_GARBAGE, d->garbage);
            put_u64_le(p + DATABASE_CHORE_FIRST, d->chore_first);
            put_u64_le(p + DATABASE_CHORE_END, d->chore_end);
            put_u64_le(p + DATABASE_SORTED_TO, d->sorted_to);
            put_u64_le(p + DATABASE_BANDS, mask_of(d));
        }
        buf_extend(out, size);
        append_bands(out, d);
        count++;
    }
    return count;
}

/* Databases must be in ascending order and not untouched, so that equal states have equal bytes. */
static enum status take_databases(struct bytes *rest,
                                  uint8_t count,
                                  unsigned level,
                                  struct database *out_databases)
{
    static const uint8_t zeros[DATABASE_EPOCH - DATABASE_ZEROS];
    unsigned next = 0;
    for (uint8_t i = 0; i < count; i++) {
        const uint8_t *p = take(rest, database_bytes(level));
        if (p == NULL) {
            return STATUS_CORRUPT;
        }
        uint64_t mask = 0;
        struct database d = {
            .epoch = get_u32_le(p + DATABASE_EPOCH),
            .keys = get_u64_le(p + DATABASE_KEYS),
            .expiring = get_u64_le(p + DATABASE_EXPIRING),
            .flushed_at = level >= LEVEL_DELETIONS ? get_u64_le(p + DATABASE_FLUSHED) : 0,
        };
        if (level >= LEVEL_PAGES) {
            d.pages = get_u64_le(p + DATABASE_PAGES);
            d.garbage = get_u64_le(p + DATABASE_GARBAGE);
            d.chore_first = get_u64_le(p + DATABASE_CHORE_FIRST);
            d.chore_end = get_u64_le(p + DATABASE_CHORE_END);
            d.sorted_to = get_u64_le(p + DATABASE_SORTED_TO);
            mask = get_u64_le(p + DATABASE_BANDS);
        }
        unsigned number = p[DATABASE_NUMBER];
        if (number < next || number >= DATABASES_STORED || is_untouched(&d) ||
            !take_bands(rest, mask, &d) || (d.epoch == 0 && d.flushed_at > 0) ||
            d.chore_first > d.chore_end || memcmp(p + DATABASE_ZEROS, zeros, sizeof zeros) != 0) {
            return STATUS_CORRUPT;
        }
        out_databases[number] = d;
        next = number + 1;
    }
    return STATUS_OK;
}

/* ---- the row --------------------------------------------------------------------------------- */

static void append_deletions(struct buf *out, const struct state_row *row)
{
    uint8_t *p = buf_reserve(out, DELETIONS_BYTES);
    put_u64_le(p + DELETIONS_FLOOR, row->deletions_floor);
    put_u64_le(p + DELETIONS_CLIENT_SESSIONS_ROWS, row->heads.client_sessions);
    put_u64_le(p + DELETIONS_TXN_ROWS, row->heads.txn);
    put_u64_le(p + DELETIONS_ROWS, row->heads.deletions);
    buf_extend(out, DELETIONS_BYTES);
}

static void take_deletions(const uint8_t *p, struct state_row *row)
{
    row->deletions_floor = get_u64_le(p + DELETIONS_FLOOR);
    row->heads = (struct head_rows){
        .client_sessions = get_u64_le(p + DELETIONS_CLIENT_SESSIONS_ROWS),
        .txn = get_u64_le(p + DELETIONS_TXN_ROWS),
        .deletions = get_u64_le(p + DELETIONS_ROWS),
    };
}

static void append_progress(struct buf *out, const struct state_row *row)
{
    uint8_t *p = buf_reserve(out, PROGRESS_BYTES);
    put_u32_le(p + PROGRESS_IS_INSIDE, row->is_inside ? 1 : 0);
    put_u32_le(p + PROGRESS_COMMANDS, row->commands);
    buf_extend(out, PROGRESS_BYTES);
}

static bool take_progress(const uint8_t *p, struct state_row *row)
{
    uint32_t is_inside = get_u32_le(p + PROGRESS_IS_INSIDE);
    row->is_inside = is_inside == 1;
    row->commands = get_u32_le(p + PROGRESS_COMMANDS);
    return is_inside == 1 || (is_inside == 0 && row->commands == 0);
}

void state_row_encode(struct buf *out, const struct state_row *row)
{
    const struct replica_base *base = &row->base;
    ensure(base->index > 0 && base->term > 0 && base->config.index <= base->index);
    ensure((base->config.index == 0) == (base->config.count == 0));
    size_t at = out->size;
    uint8_t *p = buf_reserve(out, STATE_ROW_BYTES);
    memset(p, 0, STATE_ROW_BYTES);
    p[STATE_VERSION] = row->level == LEVEL_FIRST ? STATE_ROW_FIRST : STATE_ROW_VERSION;
    put_u16_le(p + STATE_LEVEL, (uint16_t)row->level);
    put_u64_le(p + STATE_INDEX, base->index);
    put_u64_le(p + STATE_TERM, base->term);
    put_u64_le(p + STATE_TIME, row->time_ms);
    put_u64_le(p + STATE_OPERATIONS, row->operations);
    put_u64_le(p + STATE_CONFIG_INDEX, base->config.index);
    buf_extend(out, STATE_ROW_BYTES);
    if (row->level >= LEVEL_DELETIONS) {
        append_deletions(out, row);
    }
    if (row->level >= LEVEL_PAGES) {
        append_progress(out, row);
    }
    if (row->level >= LEVEL_LOCKS) {
        put_u64_le(buf_reserve(out, LEASES_BYTES), row->heads.leases);
        buf_extend(out, LEASES_BYTES);
    }
    uint8_t count = append_databases(out, row->databases, row->level);
    out->data[at + STATE_DATABASES] = count;
    if (base->config.index > 0) {
        engine_config_encode(&base->config, out);
    }
}

static enum status decode_config(struct bytes bytes, uint64_t index, struct engine_config *out)
{
    if (index == 0) {
        return bytes.size == 0 ? STATUS_OK : STATUS_CORRUPT;
    }
    if (engine_config_decode(bytes, out) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    out->index = index;
    return STATUS_OK;
}

/* Decodes the variable-size parts: per-level fields, databases and configuration. */
static enum status decode_parts(struct bytes value, struct state_row *row)
{
    uint8_t count = value.data[STATE_DATABASES];
    uint64_t config_index = get_u64_le(value.data + STATE_CONFIG_INDEX);
    struct bytes rest = value;
    if (take(&rest, STATE_ROW_BYTES + added_bytes(row->level)) == NULL ||
        config_index > row->base.index) {
        return STATUS_CORRUPT;
    }
    if (row->level >= LEVEL_DELETIONS) {
        take_deletions(value.data + STATE_ROW_BYTES, row);
    }
    if (row->level >= LEVEL_PAGES &&
        !take_progress(value.data + STATE_ROW_BYTES + DELETIONS_BYTES, row)) {
        return STATUS_CORRUPT;
    }
    if (row->level >= LEVEL_LOCKS) {
        row->heads.leases = get_u64_le(value.data + STATE_ROW_BYTES + added_bytes(LEVEL_PAGES));
    }
    enum status s = take_databases(&rest, count, row->level, row->databases);
    return s == STATUS_OK ? decode_config(rest, config_index, &row->base.config) : s;
}

/* Decodes the level, which determines how the rest is read. */
static enum status decode_level(struct bytes value, unsigned *out_level)
{
    if (value.size == 0) {
        return STATUS_CORRUPT;
    }
    unsigned version = value.data[STATE_VERSION];
    if (version != STATE_ROW_FIRST && version != STATE_ROW_VERSION) {
        return STATUS_UNSUPPORTED;
    }
    if (value.size < STATE_ROW_BYTES) {
        return STATUS_CORRUPT;
    }
    *out_level = get_u16_le(value.data + STATE_LEVEL);
    bool is_good = (*out_level == LEVEL_FIRST) == (version == STATE_ROW_FIRST);
    if (is_good && *out_level > LEVEL_NEWEST) {
        return STATUS_UNSUPPORTED;
    }
    is_good = is_good && get_u32_le(value.data + STATE_ZEROS) == 0;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status state_row_decode(struct bytes value, struct state_row *out_row)
{
    const uint8_t *p = value.data;
    unsigned level = LEVEL_FIRST;
    enum status status = decode_level(value, &level);
    if (status != STATUS_OK) {
        return status;
    }
    struct state_row row = {
        .level = level,
        .base.index = get_u64_le(p + STATE_INDEX),
        .base.term = get_u64_le(p + STATE_TERM),
        .time_ms = get_u64_le(p + STATE_TIME),
        .operations = get_u64_le(p + STATE_OPERATIONS),
    };
    if (row.base.index == 0 || row.base.term == 0 || decode_parts(value, &row) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    *out_row = row;
    return STATUS_OK;
}
