#include "sim/checkers/stream_entries.h"

#include <inttypes.h>

/* Without faults, a reader is woken within this time, even if a promise has to lapse. */
#define WAKE_US (1500 * MS_US)
/* The clocks of nodes run at slightly different rates. */
#define EARLY_US (2 * MS_US)

void stream_history_init(struct stream_history *h, struct world *world)
{
    h->world = world;
    buf_init(&h->entries, SIZE_MAX / 2);
    buf_init(&h->reads, SIZE_MAX / 2);
}

void stream_history_deinit(struct stream_history *h)
{
    buf_deinit(&h->entries);
    buf_deinit(&h->reads);
}

static uint32_t entry_count(const struct stream_history *h)
{
    return (uint32_t)(h->entries.size / sizeof(struct added_entry));
}

static struct added_entry *entries_of(const struct stream_history *h)
{
    return (struct added_entry *)(void *)h->entries.data;
}

static void fail(const struct stream_history *h, const struct added_entry *e, const char *what)
{
    world_fail(h->world, "entry %td of stream %u %s", e - entries_of(h), e->key, what);
}

static void fail_read(const struct stream_history *h,
                      const struct entries_read *r,
                      const char *what)
{
    world_fail(h->world, "the read of stream %u at %" PRIu64 " us %s", r->key, r->sent_us, what);
}

/* ---- recording ------------------------------------------------------------------------------- */

uint32_t stream_history_add(struct stream_history *h, unsigned key)
{
    struct added_entry e = {.key = key, .sent_us = h->world->now_us, .seen_us = STREAM_NEVER_US};
    buf_append(&h->entries, &e, sizeof e);
    return entry_count(h) - 1;
}

struct added_entry *stream_history_at(const struct stream_history *h, uint32_t number)
{
    return number < entry_count(h) ? &entries_of(h)[number] : NULL;
}

struct added_entry *stream_history_find(const struct stream_history *h, unsigned key, uint64_t id)
{
    for (uint32_t i = 0; i < entry_count(h); i++) {
        if (entries_of(h)[i].key == key && entries_of(h)[i].id == id) {
            return &entries_of(h)[i];
        }
    }
    return NULL;
}

void stream_history_see(struct stream_history *h, struct added_entry *e, unsigned key, uint64_t id)
{
    if (e->key != key || (e->id != 0 && e->id != id)) {
        fail(h, e, "is doubled");
    } else if (e->id == 0 && stream_history_find(h, key, id) != NULL) {
        fail(h, e, "has the id of another");
    } else if (e->id == 0) {
        e->id = id;
        e->seen_us = h->world->now_us;
    }
}

void stream_history_give(struct stream_history *h, struct added_entry *e, struct entries_read *r)
{
    bool is_old = r->after == STREAM_DOLLAR ? e->seen_us < r->sent_us : e->id <= r->after;
    if (is_old || e->id <= r->last) {
        fail(h, e, "is read out of order");
    }
    if (r->given++ == 0) {
        r->first = e->id;
    }
    r->last = e->id;
    if (r->group == STREAM_NO_GROUP) {
        return;
    }
    struct entry_delivery *d = &e->deliveries[r->group];
    if (d->given_us != 0) {
        fail(h, e, "is delivered twice in a group");
    }
    d->asked_us = r->sent_us;
    d->given_us = h->world->now_us;
    d->consumer = r->consumer;
}

void stream_history_end_read(struct stream_history *h, const struct entries_read *r)
{
    buf_append(&h->reads, r, sizeof *r);
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Checks the order of ids, and finds when enough entries can have come behind this one. */
static void place(const struct stream_history *h, struct added_entry *e)
{
    unsigned behind = 0;
    e->trimmable_us = STREAM_NEVER_US;
    for (uint32_t i = 0; i < entry_count(h); i++) {
        const struct added_entry *other = &entries_of(h)[i];
        if (other == e || other->key != e->key || other->is_refused) {
            continue;
        }
        bool is_earlier = other->seen_us < e->sent_us;
        bool is_lower = other->id != 0 && other->id < e->id;
        if (is_earlier && e->id != 0 && !is_lower) {
            fail(h, e, "has a lower id than an earlier one");
        }
        if (!is_earlier && !is_lower && ++behind == STREAM_KEPT) {
            e->trimmable_us = other->sent_us;
        }
    }
}

static bool is_absent(const struct added_entry *e)
{
    return e->id == 0 && e->trimmable_us == STREAM_NEVER_US;
}

static void check_entry(const struct stream_history *h, const struct added_entry *e)
{
    if (e->id != 0 && e->is_refused) {
        fail(h, e, "exists although it was refused");
    }
    if (e->is_with_previous && (e->id != 0 ? is_absent(e - 1) : is_absent(e) && e[-1].id != 0)) {
        fail(h, e, "is part of a transaction that is half done");
    }
    for (const struct entry_delivery *d = e->deliveries; d < e->deliveries + STREAM_GROUPS; d++) {
        if (d->is_acked && d->is_pending) {
            fail(h, e, "is pending after its XACK");
        }
        if (e->id != 0 && e->trimmable_us == STREAM_NEVER_US && !d->is_pending &&
            !d->may_be_acked) {
            fail(h, e, "is lost for a group");
        }
    }
}

/* ---- reads ----------------------------------------------------------------------------------- */

static uint64_t waited_until_us(const struct entries_read *r)
{
    return MIN(r->ended_us, r->over_us);
}

/* A read cannot sleep while the writes before it wait, as they do for a backup's cut. */
static uint64_t waited_from_us(const struct entries_read *r)
{
    return r->turn_us != 0 ? r->turn_us : r->ended_us;
}

static uint64_t due_us_of(const struct entries_read *r)
{
    return r->sent_us + r->timeout_ms * MS_US;
}

/* Returns whether the read has asked for this entry, and no other consumer has got it unseen. */
static bool is_wanted(const struct entries_read *r, const struct added_entry *e, uint64_t begun_us)
{
    if (r->group != STREAM_NO_GROUP) {
        return e->deliveries[r->group].given_us != 0;
    }
    return r->after == STREAM_DOLLAR ? e->sent_us > begun_us : e->id > r->after;
}

/* Judges a read by an entry that it wants, and that is not in its reply. */
static void check_left_out(const struct stream_history *h,
                           const struct entries_read *r,
                           const struct added_entry *e)
{
    bool may_be_taken =
        r->group != STREAM_NO_GROUP && e->deliveries[r->group].asked_us <= r->ended_us;
    if (may_be_taken || e->trimmable_us <= r->ended_us) {
        return;
    }
    bool is_full = r->most > 0 && r->given == r->most;
    if (e->id < r->first) {
        fail_read(h, r, "skips an entry");
    } else if (!is_full && e->seen_us < r->sent_us) {
        fail_read(h, r, "misses an entry");
    } else if (r->is_nil && e->seen_us + EARLY_US < due_us_of(r)) {
        fail_read(h, r, "is told nil in spite of an entry");
    }
}

static void check_sleep(const struct stream_history *h,
                        const struct fault_free *fault_free,
                        const struct entries_read *r,
                        const struct added_entry *e)
{
    uint64_t from_us = MAX(e->seen_us, waited_from_us(r));
    uint64_t to_us = MIN(waited_until_us(r), e->trimmable_us);
    if (r->group != STREAM_NO_GROUP) {
        to_us = MIN(to_us, e->deliveries[r->group].given_us);
    }
    if (from_us + WAKE_US < to_us && fault_free_for(fault_free, from_us, WAKE_US) < to_us) {
        fail_read(h, r, "sleeps beside an entry");
    }
}

static void check_read(const struct stream_history *h,
                       const struct fault_free *fault_free,
                       const struct entries_read *r)
{
    uint64_t begun_us = fault_free_for(fault_free, r->sent_us, WAKE_US);
    unsigned covered = 0;
    for (uint32_t i = 0; i < entry_count(h); i++) {
        const struct added_entry *e = &entries_of(h)[i];
        if (e->key != r->key || e->id == 0) {
            continue;
        }
        bool is_covered = e->id >= r->first && e->id <= r->last;
        covered += is_covered ? 1 : 0;
        if (is_wanted(r, e, begun_us)) {
            check_sleep(h, fault_free, r, e);
            if (r->is_told && !is_covered) {
                check_left_out(h, r, e);
            }
        }
    }
    if (covered != r->given || (r->most > 0 && r->given > r->most)) {
        fail_read(h, r, "has a gap, or too many entries");
    }
    if (r->blocks && r->is_nil && (r->timeout_ms == 0 || r->ended_us + EARLY_US < due_us_of(r))) {
        fail_read(h, r, "is told nil before its time is up");
    }
    /* The time runs from when the gateway reads the command, which a fault may delay. */
    uint64_t read_us = fault_free_for(fault_free, waited_from_us(r), 0);
    if (r->timeout_ms > 0 && read_us != UINT64_MAX &&
        fault_free_for(fault_free, read_us + r->timeout_ms * MS_US, WAKE_US) < waited_until_us(r)) {
        fail_read(h, r, "sleeps on after its time is up");
    }
}

void stream_history_check(struct stream_history *h, const struct fault_free *fault_free)
{
    const struct entries_read *reads = (const void *)h->reads.data;
    for (uint32_t i = 0; i < entry_count(h); i++) {
        place(h, &entries_of(h)[i]);
        check_entry(h, &entries_of(h)[i]);
    }
    for (size_t i = 0; i < h->reads.size / sizeof reads[0]; i++) {
        check_read(h, fault_free, &reads[i]);
    }
}
