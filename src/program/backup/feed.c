/*
 * The records of a backup form one stream, in the order of their databases and slots. Each group
 * stores its *position*: the offset in that stream up to which it has all of its own records. The
 * feed cuts the stream into DOUGONG FILL commands, each for one group, and sends several before it
 * awaits a reply. Each of those is a *flight*.
 *
 *   window_offset     first_needed                          next
 *   │  acknowledged   │  flight   │  flight   │   flight    │ read ahead │ still in the files
 *   ├─────────────────┼─ group 1 ─┼─ group 1 ─┼── group 2 ──┼────────────┤
 *   └───────────────────── the window, in memory ────────────────────────┘
 *
 * Each turn of feed_run looks at the record at `next`. If its group has it already, the feed passes
 * it. Otherwise it launches a flight, which also takes the following records of that group. When no
 * further flight fits, it awaits the oldest. A very large record goes in pieces, and `next` stays
 * before it until its group's position has reached its end.
 *
 * After a failure nobody knows which flights have arrived. So the caller asks the groups for their
 * positions, `next` goes back to the oldest flight, and the same loop passes what is there. A child
 * inherits the position of its parent, so a split needs nothing more (LOAD-4). A new process does
 * the same from offset 0.
 */
#include "program/backup/feed.h"

#include <inttypes.h>

#include "command/sandbox/sandbox.h"
#include "program/backup/catalog.h"

/* Four of these fit into one request batch of the router, and each into one entry. */
#define BATCH_BYTES (240u * KIB)
/* A record of more than so many batches, or than half of what may be in flight, goes in pieces. */
#define PIECE_BATCHES 16u
/* The bytes in flight follow the links within these bounds. The second fills 1 Gbit/s at 130 ms. */
#define FLIGHT_BATCHES_MIN 2u
#define FLIGHT_BATCHES_MAX 68u
#define FLIGHT_BYTES_MAX (FLIGHT_BATCHES_MAX * BATCH_BYTES)
#define TRIMMED_BYTES_MIN (4u * MIB)

_Static_assert(BATCH_BYTES *PIECE_BATCHES <= LOAD_FILL_BYTES_MAX, "a group takes a piece");

void feed_init(struct feed *f)
{
    if (f->batch_bytes == 0 || f->batch_bytes > BATCH_BYTES) {
        f->batch_bytes = BATCH_BYTES;
    }
    buf_init(&f->window, BUF_UNBOUNDED);
    buf_init(&f->head, BUF_UNBOUNDED);
}

/* Goes back to the first record that is not acknowledged. */
static void recall_flights(struct feed *f)
{
    while (f->flight_count > 0) {
        blob_unref(f->next.open);
        f->next = f->flights[(f->oldest + --f->flight_count) % FEED_FLIGHTS_MAX].start;
    }
}

static void release_records(struct feed *f)
{
    recall_flights(f);
    blob_unref(f->next.open);
    buf_deinit(&f->window);
    buf_deinit(&f->head);
    omap_deinit(&f->wanted_scripts);
}

void feed_deinit(struct feed *f)
{
    release_records(f);
    omap_deinit(&f->scripts);
}

void feed_restart(struct feed *f, struct backup_chain *chain, uint64_t attempt)
{
    release_records(f);
    feed_init(f);
    f->chain = chain;
    f->attempt = attempt;
    f->next = (struct feed_cursor){0};
    f->window_offset = f->catalog_bytes = 0;
    f->has_catalog_record = f->is_at_end = false;
    if (chain != NULL) {
        backup_chain_rewind(chain);
    }
}

bool feed_has_flights(const struct feed *f)
{
    return f->flight_count > 0;
}

void feed_note(struct feed *f, const struct loading_report *report)
{
    for (uint32_t slot = report->range.first; slot < report->range.end; slot++) {
        f->groups[slot] = report->range.first;
        f->positions[slot] = report->state.progress.position;
    }
}

/* ---- the window ------------------------------------------------------------------------------ */

static struct bytes window_from(const struct feed *f, uint64_t offset)
{
    struct decoder d = decoder_of(buf_bytes(&f->window));
    (void)decode_bytes(&d, offset - f->window_offset);
    ensure(!d.has_failed);
    return d.rest;
}

static uint64_t first_needed(const struct feed *f)
{
    return f->flight_count > 0 ? f->flights[f->oldest].start.offset : f->next.offset;
}

static void trim_window(struct feed *f)
{
    struct bytes kept = window_from(f, first_needed(f));
    if (f->window.size - kept.size > kept.size / 2 + TRIMMED_BYTES_MIN) {
        memmove(f->window.data, kept.data, kept.size);
        f->window.size = kept.size;
        f->window_offset = first_needed(f);
    }
}

/*
 * Makes what had expired by its group's time stay so at any time, since that group may have been
 * ahead (CLOCK-6). Returns true if the record has changed. Its size stays, as do all counts.
 */
static bool pin_expiry(const struct feed *f, struct backup_record *r)
{
    if (object_due_ms(&r->object) == 0) {
        return false;
    }
    uint64_t time_ms = backup_chain_range(f->chain, slot_of_key(r->key.name))->time_ms;
    object_hide_due_fields(&r->object, time_ms);
    if (object_is_expired(&r->object, time_ms) ||
        expiry_has_come(r->object.fields.last_ms, r->object.fields.horizon_ms)) {
        r->object.expires_ms = 1;
    }
    return object_due_ms(&r->object) <= time_ms;
}

/* A delta has all scripts if anything in the catalog has changed, and each costs a write. */
static enum status store_script(struct feed *f, const struct backup_record *r)
{
    char digest[SANDBOX_DIGEST_BYTES];
    sandbox_digest(r->bytes, digest);
    struct bytes name = bytes_of(digest, sizeof digest);
    omap_put(&f->wanted_scripts, name, NULL);
    if (omap_has(&f->scripts, name)) {
        return STATUS_OK;
    }
    enum status s = backup_catalog_store(f->link, r, f->attempt);
    if (s == STATUS_OK) {
        omap_put(&f->scripts, name, NULL);
    }
    return s;
}

/* The catalog's records come first, so no reply is outstanding when one is stored. */
static enum status read_record(struct feed *f)
{
    struct backup_record *r = &f->catalog_record;
    enum status s = STATUS_OK;
    if (!f->has_catalog_record) {
        s = backup_chain_next(f->chain, r, &f->link->error);
    }
    if (s != STATUS_OK) {
        f->is_at_end = s == STATUS_NOT_FOUND;
        f->has_bad_file = !f->is_at_end;
        return s;
    }
    if (backup_has_key(r->kind) && pin_expiry(f, r)) {
        backup_record_append(&f->window, r);
        return STATUS_OK;
    }
    if (backup_has_key(r->kind) || backup_is_page(r->kind)) {
        buf_append_bytes(&f->window, backup_chain_encoded(f->chain));
        return STATUS_OK;
    }
    s = r->kind == BACKUP_SCRIPT ? store_script(f, r)
                                 : backup_catalog_store(f->link, r, f->attempt);
    f->has_catalog_record = s != STATUS_OK;
    if (s == STATUS_OK) {
        f->catalog_bytes += backup_chain_encoded(f->chain).size;
        f->sent_bytes += backup_chain_encoded(f->chain).size;
    }
    return s;
}

/* This describes the record at the cursor. */
struct ahead {
    uint64_t size;
    uint32_t pages;
    uint16_t slot;
    uint16_t group;
};

/* Returns NOT_FOUND at the end. */
static enum status look_ahead(struct feed *f, struct ahead *out)
{
    struct backup_record r;
    while (window_from(f, f->next.offset).size == 0) {
        enum status s = f->is_at_end ? STATUS_NOT_FOUND : read_record(f);
        if (s != STATUS_OK) {
            return s;
        }
    }
    struct bytes rest = window_from(f, f->next.offset);
    size_t before = rest.size;
    enum status s = backup_record_take(&rest, &r);
    /* The chain has checked both. */
    ensure(s == STATUS_OK && backup_is_page(r.kind) == (f->next.pages_left > 0));
    out->size = before - rest.size;
    out->pages = backup_pages_after(&r);
    out->slot = backup_has_key(r.kind) ? slot_of_key(r.key.name) : f->next.slot;
    out->group = f->groups[out->slot];
    return STATUS_OK;
}

static void pass(struct feed *f, const struct ahead *a)
{
    struct feed_cursor *c = &f->next;
    if (a->pages > 0) {
        c->open = blob_copy(bytes_of(window_from(f, c->offset).data, a->size));
        c->pages_left = a->pages;
    } else if (c->pages_left > 0 && --c->pages_left == 0) {
        blob_unref(c->open);
        c->open = NULL;
    }
    c->slot = a->slot;
    c->offset += a->size;
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Passes the first record, and those that may share its command. */
static enum status gather(struct feed *f, const struct ahead *first)
{
    uint64_t end = f->next.offset + f->batch_bytes;
    struct ahead a = *first;
    enum status s = STATUS_OK;
    uint32_t count = 0;
    do {
        pass(f, &a);
        s = look_ahead(f, &a);
    } while (s == STATUS_OK && a.group == first->group && f->next.offset + a.size <= end &&
             ++count < LOAD_FILL_RECORDS_MAX);
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

static enum status send_fill(struct feed *f,
                             const struct loading_fill *fill,
                             uint64_t from,
                             size_t size)
{
    struct backup_record owner;
    struct bytes records = fill->open.size > 0 ? fill->open : window_from(f, from);
    enum status s = backup_record_take(&records, &owner);
    ensure(s == STATUS_OK && backup_has_key(owner.kind));
    buf_clear(&f->head, SIZE_MAX);
    loading_fill_append(&f->head, fill);
    struct bytes args[] = {
        bytes_of_text("DOUGONG"),
        bytes_of_text("FILL"),
        owner.key.name,
        buf_bytes(&f->head),
        bytes_of(window_from(f, fill->first).data, size),
    };
    return f->link->send(f->link, args, COUNT_OF(args));
}

static enum status launch(struct feed *f, const struct ahead *a)
{
    uint32_t flight = (f->oldest + f->flight_count++) % FEED_FLIGHTS_MAX;
    uint64_t piece_bytes = MIN((uint64_t)f->batch_bytes * PIECE_BATCHES, f->allowed.bytes / 2);
    uint64_t from = f->next.offset;
    struct loading_fill fill = {.after = f->positions[a->group], .attempt = f->attempt};
    enum status s = STATUS_OK;
    f->flights[flight].start = f->next;
    if (f->next.open != NULL) {
        fill.open = blob_bytes(blob_ref(f->next.open));
    }
    fill.first = MAX(fill.after, from);
    fill.is_piece = from + a->size - fill.first > piece_bytes;
    if (!fill.is_piece) {
        s = gather(f, a);
    }
    uint64_t size = fill.is_piece ? piece_bytes : f->next.offset - fill.first;
    f->flights[flight].sent = client_window_send(&f->allowed, size, f->link->now_ms(f->link));
    f->positions[a->group] = fill.first + size;
    return s == STATUS_OK ? send_fill(f, &fill, from, size) : s;
}

static enum status land(struct feed *f)
{
    struct client_reply reply;
    enum status s = client_receive(f->link, &reply);
    if (s == STATUS_OK) {
        blob_unref(f->flights[f->oldest].start.open);
        f->sent_bytes += f->flights[f->oldest].sent.bytes;
        client_window_land(&f->allowed, &f->flights[f->oldest].sent, f->link->now_ms(f->link));
        f->oldest = (f->oldest + 1) % FEED_FLIGHTS_MAX;
        f->flight_count--;
    }
    return s;
}

/* Records that are passed between two flights take memory too. */
static bool is_full(const struct feed *f)
{
    return f->flight_count == FEED_FLIGHTS_MAX || f->allowed.unanswered >= f->allowed.bytes ||
           f->next.offset - first_needed(f) > FLIGHT_BYTES_MAX;
}

enum status feed_run(struct feed *f)
{
    uint64_t total = backup_chain_summary(f->chain)->counts.bytes;
    enum status s = STATUS_OK;
    recall_flights(f);
    f->allowed = client_window_of((uint64_t)FLIGHT_BATCHES_MIN * f->batch_bytes,
                                  (uint64_t)FLIGHT_BATCHES_MAX * f->batch_bytes);
    while (s == STATUS_OK) {
        struct ahead a;
        trim_window(f);
        f->link->progress(f->link, f->catalog_bytes + first_needed(f), total);
        s = is_full(f) ? STATUS_NOT_FOUND : look_ahead(f, &a);
        if (s == STATUS_NOT_FOUND && f->flight_count > 0) {
            s = land(f);
        } else if (s == STATUS_OK && f->next.offset + a.size <= f->positions[a.group]) {
            pass(f, &a);
        } else if (s == STATUS_OK) {
            s = launch(f, &a);
        }
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* ---- flushed scripts ------------------------------------------------------------------------- */

enum status feed_learn_scripts(struct feed *f)
{
    uint64_t cursor = 0;
    enum status s = STATUS_OK;
    omap_deinit(&f->scripts);
    do {
        struct buf records = buf_empty(BUF_UNBOUNDED);
        s = backup_catalog_scripts(f->link, &cursor, &records);
        struct bytes rest = buf_bytes(&records);
        for (struct backup_record r; backup_record_take(&rest, &r) == STATUS_OK;) {
            char digest[SANDBOX_DIGEST_BYTES];
            sandbox_digest(r.bytes, digest);
            omap_put(&f->scripts, bytes_of(digest, sizeof digest), NULL);
        }
        buf_deinit(&records);
    } while (s == STATUS_OK && cursor != 0);
    return s;
}

enum status feed_stage_flushed_scripts(struct feed *f)
{
    struct buf flushed = buf_empty(BUF_UNBOUNDED);
    struct client_reply reply;
    enum status s = STATUS_OK;
    omap_each(script, &f->scripts) {
        if (!omap_has(&f->wanted_scripts, script.key)) {
            buf_append_bytes(&flushed, script.key);
        }
    }
    if (flushed.size > 0) {
        struct bytes digests = buf_bytes(&flushed);
        s = client_call(f->link, &reply, &digests, "STANDBY STORE %" PRIu64 " SCRIPTS", f->attempt);
    }
    buf_deinit(&flushed);
    /* An older node keeps them, which is no reason to stop. */
    return client_last_error(f->link, s) == CLIENT_SYNTAX ? STATUS_OK : s;
}

void feed_forget_flushed_scripts(struct feed *f)
{
    omap_deinit(&f->scripts);
    omap_each(script, &f->wanted_scripts) {
        omap_put(&f->scripts, script.key, NULL);
    }
}
