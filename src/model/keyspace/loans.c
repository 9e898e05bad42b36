#include "model/keyspace/loans.h"

#include "base/assert.h"
#include "base/codec.h"

#define LOAN_BYTES 9u

/* ---- the table ------------------------------------------------------------------------------- */

/* The table is one row, which shares a write-back with the change that it notes. */
static void save(const struct loans *l)
{
    struct blob *row = blob_create((size_t)l->count * LOAN_BYTES);
    struct encoder e = encoder_of(row->data, row->size);
    for (const struct loan *loan = l->list; loan < l->list + l->count; loan++) {
        encode_u16(&e, loan->child);
        encode_u16(&e, loan->home_group);
        encode_u32(&e, loan->home_generation);
        encode_u8(&e, loan->has_ended);
    }
    struct buf key = buf_empty(ROW_KEY_SPACE_BYTES);
    row_key_append_group(&key, LOANS_GROUP, 0);
    store_put(l->store, buf_bytes(&key), row);
    buf_deinit(&key);
}

static struct loan *add(struct loans *l, struct loan loan)
{
    bool is_good = loan.child > l->founded_groups && loan.child < l->founded_groups + BAND_COUNT &&
                   loan.child <= LIMIT_GROUPS && loan.home_group < loan.child;
    loans_each(other, l) {
        is_good = is_good && other->child != loan.child;
    }
    if (!is_good) {
        return NULL;
    }
    l->list[l->count] = loan;
    return &l->list[l->count++];
}

static enum status decode(struct loans *l, struct bytes row)
{
    struct decoder d = decoder_of(row);
    while (d.rest.size > 0 && !d.has_failed) {
        struct loan loan = {.child = decode_u16(&d)};
        loan.home_group = decode_u16(&d);
        loan.home_generation = decode_u32(&d);
        uint8_t has_ended = decode_u8(&d);
        loan.has_ended = has_ended == 1;
        decoder_require(&d, has_ended <= 1 && add(l, loan) != NULL);
    }
    return d.has_failed ? STATUS_CORRUPT : STATUS_OK;
}

enum status loans_load(struct loans *l, struct store *store, uint32_t founded_groups)
{
    struct store_range range = {0};
    struct omap_item row;
    *l = (struct loans){.store = store, .founded_groups = founded_groups};
    buf_init(&l->dropped, BUF_UNBOUNDED);
    store_range_init(&range);
    range.bytes_max = KIB;
    row_key_append_group(&range.from, LOANS_GROUP, 0);
    row_key_append_head_end(&range.to, LOANS_GROUP, 0);
    enum status status = store_range_now(store, &range);
    if (status == STATUS_OK && omap_last(&range.rows, &row)) {
        status = decode(l, blob_bytes(row.value));
    }
    store_range_deinit(&range);
    return status;
}

void loans_deinit(struct loans *l)
{
    loans_each(loan, l) {
        omap_deinit(&loan->birth);
    }
    buf_deinit(&l->dropped);
}

struct loan *loans_begin(struct loans *l, uint16_t child, const struct keyspace *home)
{
    struct loan *loan = add(l,
                            (struct loan){.child = child,
                                          .home_group = home->group,
                                          .home_generation = home->generation});
    if (loan != NULL) {
        save(l);
        loan->syncs = store_sync_all(l->store);
    }
    return loan;
}

bool loans_needs_replay(const struct loans *l, const struct loan *loan)
{
    return loan->is_adopted && l->store->stats.syncs < loan->syncs;
}

/* ---- looking up ------------------------------------------------------------------------------ */

static uint32_t count_of(const struct loans *l)
{
    return l != NULL ? l->count : 0;
}

struct loan *loans_find(struct loans *l, uint32_t group, uint32_t generation)
{
    for (uint32_t i = 0; i < count_of(l) && generation == GENERATION_BIRTH; i++) {
        if (l->list[i].child == group && !l->list[i].has_ended) {
            return &l->list[i];
        }
    }
    return NULL;
}

bool loans_was_home(const struct loans *l, uint32_t group, uint32_t generation)
{
    for (uint32_t i = 0; i < count_of(l); i++) {
        if (l->list[i].home_group == group && l->list[i].home_generation == generation) {
            return true;
        }
    }
    return false;
}

/* A parent that lags may still write a birth state after its child has taken a snapshot. */
uint32_t loans_generation_floor(const struct loans *l, uint32_t group)
{
    uint32_t floor = l != NULL && group > l->founded_groups ? GENERATION_BIRTH + 1 : 0;
    for (uint32_t i = 0; i < count_of(l); i++) {
        if (l->list[i].home_group == group && l->list[i].home_generation >= floor) {
            floor = l->list[i].home_generation + 1;
        }
    }
    return floor;
}

struct keyspace loans_keyspace(struct loans *l,
                               uint16_t group,
                               uint32_t generation,
                               struct slot_range range,
                               uint8_t range_version)
{
    const struct loan *loan = loans_find(l, group, generation);
    struct keyspace space = {.group = group, .generation = generation};
    if (loan != NULL) {
        space.group = loan->home_group;
        space.generation = loan->home_generation;
        space.borrower = group;
    }
    /* Only a group that has never split can have index rows without a band. */
    if (loan != NULL || range_version > 0) {
        space.bounds = range;
    }
    return space;
}

/* ---- dropping -------------------------------------------------------------------------------- */

/* Returns the first generation from `first` on that a loan needs, or else `end`. */
static uint64_t next_lent(const struct loans *l, uint64_t first, uint64_t end)
{
    for (uint32_t i = 0; i < count_of(l); i++) {
        const struct loan *loan = &l->list[i];
        uint64_t home = generation_order(loan->home_group, loan->home_generation);
        uint64_t head = generation_order(loan->child, GENERATION_BIRTH);
        uint64_t next = home >= first ? home : head;
        if (!loan->has_ended && next >= first && next < end) {
            end = next;
        }
    }
    return end;
}

void loans_append_unlent(const struct loans *l, uint64_t first, uint64_t end, struct buf *drops)
{
    while (first < end) {
        uint64_t lent = next_lent(l, first, end);
        struct buf keys;
        buf_init(&keys, (size_t)2 * ROW_GENERATION_BYTES);
        row_key_append_generation(&keys, (uint16_t)(first >> 32), (uint32_t)first);
        row_key_append_generation(&keys, (uint16_t)(lent >> 32), (uint32_t)lent);
        if (first < lent) {
            store_drops_append(drops,
                               bytes_of(keys.data, ROW_GENERATION_BYTES),
                               bytes_of(keys.data + ROW_GENERATION_BYTES, ROW_GENERATION_BYTES));
        }
        buf_deinit(&keys);
        first = lent + 1;
    }
}

void loans_drop_unlent(const struct loans *l, struct store *store, uint64_t first, uint64_t end)
{
    struct buf drops = buf_empty(MIB);
    struct bytes from;
    struct bytes to;
    loans_append_unlent(l, first, end, &drops);
    for (size_t at = 0; store_drops_next(buf_bytes(&drops), &at, &from, &to);) {
        store_drop(store, from, to);
    }
    buf_deinit(&drops);
}

/* Rows of earlier flush epochs were dropped by their flushes. */
void loans_drop_slots(struct loans *l, struct keyspace home, const struct database *databases)
{
    struct buf from = buf_empty(ROW_KEY_PREFIX_BYTES);
    struct buf to = buf_empty(ROW_KEY_PREFIX_BYTES);
    ensure(home.bounds.first < home.bounds.end);
    for (home.database = 0; home.database < DATABASES_STORED; home.database++) {
        home.epoch = databases[home.database].epoch;
        for (unsigned i = 0; i < DATABASE_KINDS; i++) {
            if (database_rows(&databases[home.database], i) > 0) {
                row_key_range(&home, database_kind(i), &from, &to);
                store_drop(l->store, buf_bytes(&from), buf_bytes(&to));
                store_drops_append(&l->dropped, buf_bytes(&from), buf_bytes(&to));
            }
        }
    }
    buf_deinit(&from);
    buf_deinit(&to);
}

static void drop_head(struct store *store, uint16_t group, uint32_t generation)
{
    struct buf from = buf_empty(ROW_KEY_SPACE_BYTES);
    struct buf to = buf_empty(ROW_KEY_SPACE_BYTES);
    row_key_append_generation(&from, group, generation);
    row_key_append_head_end(&to, group, generation);
    store_drop(store, buf_bytes(&from), buf_bytes(&to));
    buf_deinit(&from);
    buf_deinit(&to);
}

/*
 * A state drops what it owns, and not all that the others do not own. The latter would include the
 * flush epochs that the others have yet to reach (STORE-7).
 */
void loans_drop_state(struct loans *l,
                      struct store *store,
                      struct keyspace home,
                      const struct database *databases)
{
    uint64_t at = generation_order(home.group, home.generation);
    if (next_lent(l, at, at + 1) != at) {
        loans_drop_unlent(l, store, at, at + 1);
        return;
    }
    reached("split: a state leaves a shared home");
    loans_drop_slots(l, home, databases);
    struct loan *loan = loans_find(l, home.borrower, GENERATION_BIRTH);
    if (loan == NULL) {
        drop_head(store, home.group, home.generation);
        return;
    }
    drop_head(store, loan->child, GENERATION_BIRTH);
    omap_deinit(&loan->birth);
    loan->has_ended = true;
    save(l);
}
