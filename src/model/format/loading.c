#include "model/format/loading.h"

/* This bit of a report's level says that the tree's count follows. Older builds know neither. */
#define REPORT_HAS_ZNODES 0x80u
/* From LEVEL_RESTORED_SETTINGS on, the phase of an order may have this bit. */
#define PHASE_IS_AWAITED 0x80u
#define PHASE_IS_DEMOTION 0x20u /* from LEVEL_SWITCHOVER on */
#define PHASE_IS_HELD 0x10u     /* from LEVEL_CHECKED_LOADS on */
/* The others are of LEVEL_HISTORY. Each says that more fields follow. */
#define PHASE_TAKES_DELTAS 0x40u
#define STATE_HAS_COPIES 0x02u
#define FILL_HAS_ATTEMPT 0x02u

_Static_assert((uint64_t)SLOT_COUNT << 32 == UINT64_C(1) << LOAD_PLACE_BITS, "a place fits");

bool loading_id_is_valid(struct bytes id)
{
    for (size_t i = 0; i < id.size; i++) {
        if (id.data[i] < ' ' || id.data[i] > '~') {
            return false;
        }
    }
    return id.size > 0 && id.size <= LOAD_ID_BYTES_MAX;
}

uint64_t loading_report_count(const struct loading_report *r)
{
    uint64_t count = r->leases;
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        count += r->keys[i];
    }
    return count;
}

uint64_t loading_report_keys(const struct loading_report *r)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        count += r->keys[i];
    }
    return count;
}

void loading_report_add(struct loading_report *sum, const struct loading_report *r)
{
    sum->leases += r->leases;
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        sum->keys[i] += r->keys[i];
    }
}

void loading_report_describe(const struct loading_report *r,
                             const struct loading_order *order,
                             bool has_functions,
                             struct buf *out)
{
    const char *tree = loading_is_restore(order) ? "znodes" : "an unfinished import from ZooKeeper";
    const struct {
        bool is_there;
        const char *name;
    } kinds[] = {
        {r->keys[DATABASE_ZNODES] > 0, tree},
        {loading_report_keys(r) > 0, "keys"},
        {has_functions, "functions"},
        {r->keys[DATABASE_MARKS] > 0, "marks of FENCEMIN or queued buckets"},
        {r->leases > 0, "named locks"},
    };
    for (size_t i = 0, start = out->size; i < COUNT_OF(kinds); i++) {
        if (kinds[i].is_there) {
            buf_printf(out, "%s%s", out->size > start ? ", " : "", kinds[i].name);
        }
    }
}

/* ---- orders ---------------------------------------------------------------------------------- */

static void append_moment(struct buf *out, const struct loading_moment *m)
{
    buf_append_u64(out, m->time_ms);
    buf_append_sized(out, loading_moment_name(m));
}

static void decode_moment(struct decoder *d, struct loading_moment *out)
{
    out->time_ms = decode_u64(d);
    struct bytes name = decode_sized(d);
    decoder_require(d, name.size <= LOAD_MOMENT_BYTES_MAX && out->time_ms <= LOAD_TIME_MS_MAX);
    if (!d->has_failed) {
        out->size = (uint8_t)bytes_copy(out->name, name).size;
    }
}

static void append_delta(struct buf *out, const struct loading_delta *delta)
{
    buf_append_u64(out, delta->attempt);
    buf_append_u64(out, delta->decided);
    append_moment(out, &delta->moment);
    append_moment(out, &delta->next);
    buf_append_u64(out, delta->floor);
    buf_append_u32(out, delta->flushed);
    buf_append_u8(out, delta->will_serve);
    buf_append_u8(out, delta->serves);
    buf_append_u8(out, (uint8_t)delta->stage);
}

static void decode_delta(struct decoder *d, struct loading_delta *out)
{
    out->attempt = decode_u64(d);
    out->decided = decode_u64(d);
    decode_moment(d, &out->moment);
    decode_moment(d, &out->next);
    out->floor = decode_u64(d);
    out->flushed = decode_u32(d);
    out->will_serve = decode_bool(d);
    out->serves = decode_bool(d);
    uint8_t stage = decode_u8(d);
    decoder_require(d,
                    stage < DELTA_STAGE_END && out->decided <= out->attempt &&
                        out->floor <= LOAD_FLOOR_MAX && (out->flushed & ~LOAD_FLUSHES_ALL) == 0);
    out->stage = d->has_failed ? DELTA_IDLE : (enum delta_stage)stage;
}

void loading_order_append(struct buf *out, const struct loading_order *o)
{
    buf_append_u32(out, o->number);
    if (o->number == 0) {
        return;
    }
    buf_append_u8(out,
                  (uint8_t)(o->phase | (o->is_awaited ? PHASE_IS_AWAITED : 0) |
                            (o->takes_deltas ? PHASE_TAKES_DELTAS : 0) |
                            (o->is_demotion ? PHASE_IS_DEMOTION : 0) |
                            (o->is_held ? PHASE_IS_HELD : 0)));
    buf_append_u64(out, o->floor);
    buf_append_u64(out, o->time_ms);
    buf_append_u32(out, o->lock_delay_ms);
    buf_append_sized(out, loading_id(o));
    if (o->takes_deltas) {
        append_delta(out, &o->delta);
    }
}

void loading_order_decode(struct decoder *d, struct loading_order *out)
{
    *out = (struct loading_order){.number = decode_u32(d)};
    if (out->number == 0) {
        return;
    }
    uint8_t phase = decode_u8(d);
    out->is_awaited = (phase & PHASE_IS_AWAITED) != 0;
    out->is_held = (phase & PHASE_IS_HELD) != 0;
    out->takes_deltas = (phase & PHASE_TAKES_DELTAS) != 0;
    out->is_demotion = (phase & PHASE_IS_DEMOTION) != 0;
    decoder_require(d, out->takes_deltas || !out->is_demotion);
    phase &= (uint8_t) ~(PHASE_IS_AWAITED | PHASE_IS_HELD | PHASE_IS_DEMOTION | PHASE_TAKES_DELTAS);
    out->floor = decode_u64(d);
    out->time_ms = decode_u64(d);
    out->lock_delay_ms = decode_u32(d);
    struct bytes id = decode_sized(d);
    if (out->takes_deltas) {
        decode_delta(d, &out->delta);
    }
    decoder_require(d,
                    phase > LOAD_NONE && phase < LOAD_PHASE_END && loading_id_is_valid(id) &&
                        out->floor <= LOAD_FLOOR_MAX && out->time_ms <= LOAD_TIME_MS_MAX);
    if (!d->has_failed) {
        out->phase = (enum loading_phase)phase;
        out->id_size = (uint8_t)bytes_copy(out->id, id).size;
    }
}

/* ---- states ---------------------------------------------------------------------------------- */

static void append_extent(struct buf *out, const struct extent *e)
{
    buf_append_u8(out, e->count > 0);
    if (e->count > 0) {
        extent_encode(e, encoder_append(out, EXTENT_BYTES).at);
    }
}

static void decode_extent(struct decoder *d, struct extent *out)
{
    if (decode_bool(d)) {
        decoder_require(d, extent_decode(decode_bytes(d, EXTENT_BYTES), out) == STATUS_OK);
    }
}

/* Appends a truth value. A number that is not 0 follows it, and sets a second bit. */
static void append_flagged(struct buf *out, bool value, uint8_t bit, uint64_t number)
{
    buf_append_u8(out, (uint8_t)((value ? 1 : 0) | (number != 0 ? bit : 0)));
    if (number != 0) {
        buf_append_u64(out, number);
    }
}

static bool decode_flagged(struct decoder *d, uint8_t bit, uint64_t *out_number)
{
    uint8_t flags = decode_u8(d);
    *out_number = (flags & bit) != 0 ? decode_u64(d) : 0;
    decoder_require(d, (flags & ~1u) == (*out_number != 0 ? bit : 0));
    return (flags & 1u) != 0;
}

void loading_state_append(struct buf *out, const struct loading_state *s)
{
    const struct loading_progress *p = &s->progress;
    loading_order_append(out, &s->order);
    if (s->order.number > 0) {
        buf_append_u64(out, s->locks_from_ms);
        append_flagged(out, s->has_writes, STATE_HAS_COPIES, s->copied_to);
    }
    if (loading_is_closed(s)) {
        buf_append_u64(out, p->position);
        buf_append_u64(out, p->bytes);
        buf_append_u64(out, p->last);
        buf_append_u64(out, p->open_hash);
        buf_append_u64(out, p->balance);
        append_extent(out, &p->pages);
        append_extent(out, &p->pieces);
    }
    if (loading_takes_deltas(s)) {
        buf_append_u8(out, s->has_gap);
        append_extent(out, &p->staged.changes);
        buf_append_u32(out, p->staged.first);
        buf_append_u32(out, p->staged.offset);
        append_extent(out, &p->staged.open);
        buf_append_u32(out, p->staged.taken);
    }
}

void loading_state_decode(struct decoder *d, struct loading_state *out)
{
    struct loading_progress *p = &out->progress;
    *out = (struct loading_state){0};
    loading_order_decode(d, &out->order);
    if (out->order.number > 0) {
        out->locks_from_ms = decode_u64(d);
        out->has_writes = decode_flagged(d, STATE_HAS_COPIES, &out->copied_to);
    }
    if (loading_is_closed(out)) {
        p->position = decode_u64(d);
        p->bytes = decode_u64(d);
        p->last = decode_u64(d);
        p->open_hash = decode_u64(d);
        p->balance = decode_u64(d);
        decode_extent(d, &p->pages);
        decode_extent(d, &p->pieces);
        decoder_require(d, p->last <= (uint64_t)DATABASES_STORED << LOAD_PLACE_BITS);
    }
    if (loading_takes_deltas(out)) {
        out->has_gap = decode_bool(d);
        decode_extent(d, &p->staged.changes);
        p->staged.first = decode_u32(d);
        p->staged.offset = decode_u32(d);
        decode_extent(d, &p->staged.open);
        p->staged.taken = decode_u32(d);
        decoder_require(d, MAX(p->staged.first, p->staged.taken) <= p->staged.changes.count);
    }
}

/* ---- messages -------------------------------------------------------------------------------- */

void loading_report_append(struct buf *out, const struct loading_report *r)
{
    loading_state_append(out, &r->state);
    buf_append_u64(out, r->counter);
    buf_append_u64(out, r->leases);
    for (unsigned i = 0; i <= DATABASE_MARKS; i++) {
        buf_append_u64(out, r->keys[i]);
    }
    buf_append_u16(out, r->range.first);
    buf_append_u16(out, r->range.end);
    bool has_znodes = r->keys[DATABASE_ZNODES] > 0;
    buf_append_u8(out, (uint8_t)(r->level | (has_znodes ? REPORT_HAS_ZNODES : 0)));
    if (has_znodes) {
        buf_append_u64(out, r->keys[DATABASE_ZNODES]);
    }
}

void loading_report_decode(struct decoder *d, struct loading_report *out)
{
    loading_state_decode(d, &out->state);
    out->counter = decode_u64(d);
    out->leases = decode_u64(d);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        out->keys[i] = i <= DATABASE_MARKS ? decode_u64(d) : 0;
    }
    out->range.first = decode_u16(d);
    out->range.end = decode_u16(d);
    out->level = decode_u8(d);
    if ((out->level & REPORT_HAS_ZNODES) != 0) {
        out->level ^= REPORT_HAS_ZNODES;
        out->keys[DATABASE_ZNODES] = decode_u64(d);
        decoder_require(d, out->keys[DATABASE_ZNODES] > 0);
    }
    decoder_require(d, out->range.first <= out->range.end && out->range.end <= SLOT_COUNT);
}

void loading_facts_append(struct buf *out, const struct loading_facts *f)
{
    buf_append_u64(out, f->term);
    buf_append_u64(out, f->index);
    buf_append_u64(out, f->bytes);
    evict_settings_append(out, &f->settings);
    buf_append_u8(out, f->is_used);
}

void loading_facts_decode(struct decoder *d, struct loading_facts *out)
{
    out->term = decode_u64(d);
    out->index = decode_u64(d);
    out->bytes = decode_u64(d);
    evict_settings_decode(d, &out->settings);
    out->is_used = decode_bool(d);
}

void loading_fill_append(struct buf *out, const struct loading_fill *f)
{
    buf_append_u64(out, f->after);
    buf_append_u64(out, f->first);
    append_flagged(out, f->is_piece, FILL_HAS_ATTEMPT, f->attempt);
    buf_append_bytes(out, f->open);
}

void loading_fill_decode(struct decoder *d, struct loading_fill *out)
{
    out->after = decode_u64(d);
    out->first = decode_u64(d);
    out->is_piece = decode_flagged(d, FILL_HAS_ATTEMPT, &out->attempt);
    out->open = decode_rest(d);
    decoder_require(d, out->after <= out->first && out->first <= INT64_MAX);
}
