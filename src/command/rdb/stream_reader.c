#include "command/rdb/stream_reader.h"

bool rdb_stream_judge(struct rdb_stream_reader *r, enum rdb_verdict verdict)
{
    bool is_good = rdb_input_judge(&r->in, verdict);
    if (r->pages == NULL) {
        return is_good;
    }
    pages_fail(r->pages, verdict == RDB_STOPPED ? STATUS_NOT_CACHED : STATUS_OK);
    return is_good && pages_spend(r->pages, WORK_ITEM);
}

bool rdb_stream_require(struct rdb_stream_reader *r, bool condition)
{
    return rdb_stream_judge(r, condition && !r->in.left.has_failed ? RDB_GOOD : RDB_BAD_FORMAT);
}

/* Counts down the parts of a list, whose stated number may be any. */
static bool has_more(struct rdb_stream_reader *r, uint64_t *inout_left)
{
    if (!rdb_stream_require(r, true) || *inout_left == 0) {
        return false;
    }
    (*inout_left)--;
    return true;
}

/* The string is borrowed until the next one is taken. It is empty after a failure. */
static struct bytes take_string(struct rdb_stream_reader *r)
{
    struct bytes string = {0};
    if (rdb_stream_require(r, true)) {
        (void)rdb_stream_judge(r, rdb_input_string(&r->in, &r->scratch, &string));
    }
    return string;
}

static struct bytes take_name(struct rdb_stream_reader *r)
{
    struct bytes name = take_string(r);
    return rdb_stream_judge(r, name.size > LIMIT_STREAM_NAME_BYTES ? RDB_TOO_LARGE : RDB_GOOD)
               ? name
               : (struct bytes){0};
}

static uint64_t take_count(struct rdb_stream_reader *r)
{
    return rdb_decode_count(&r->in.left);
}

static struct stream_id take_id(struct rdb_stream_reader *r)
{
    uint64_t ms = take_count(r);
    return (struct stream_id){ms, take_count(r)};
}

void rdb_stream_open(struct rdb_stream_reader *r, struct view *view, const struct rdb_value *value)
{
    *r = (struct rdb_stream_reader){.in = rdb_input_of(view, value),
                                    .type = (enum rdb_type)value->type};
    buf_init(&r->scratch, LIMIT_VALUE_BYTES);
    r->nodes = take_count(r);
}

void rdb_stream_close(struct rdb_stream_reader *r)
{
    buf_deinit(&r->scratch);
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Each node is a string, so in a file the reader can pass over the rest of them. */
static bool expect(struct rdb_stream_reader *r, bool condition)
{
    if (!condition && rdb_input_contents(&r->in, RDB_BAD_FORMAT) == RDB_GOOD) {
        r->node.items.count = r->entries = r->pairs = 0;
        return false;
    }
    return rdb_stream_require(r, condition);
}

static struct rdb_entry take_item(struct rdb_stream_reader *r, struct rdb_packed *p)
{
    return expect(r, p->count > 0) ? rdb_packed_next(p) : (struct rdb_entry){0};
}

static uint64_t take_integer(struct rdb_stream_reader *r)
{
    struct rdb_entry item = take_item(r, &r->node.items);
    return expect(r, item.is_integer) ? (uint64_t)item.integer : 0;
}

/* Redis reads a node to its end, whatever number of entries it states. */
static bool has_entry(struct rdb_stream_reader *r)
{
    bool has_items = r->node.items.count > 0;
    if (r->in.is_of_file && has_items != (r->entries > 0)) {
        r->in.is_miscounted = true;
        r->entries = has_items ? 1 : 0;
    }
    return has_more(r, &r->entries);
}

static void open_node(struct rdb_stream_reader *r)
{
    struct rdb_stream_node *n = &r->node;
    struct decoder key = decoder_of(take_string(r));
    *n = (struct rdb_stream_node){.base = stream_id_decode(&key)};
    struct bytes listpack = take_string(r);
    if (!rdb_stream_require(r, decoder_is_done(&key)) || r->in.is_too_large || r->in.is_flawed ||
        !rdb_stream_judge(
            r,
            rdb_input_contents(&r->in,
                               rdb_packed_open(&n->items, r->in.view, RDB_LISTPACK, listpack)))) {
        return;
    }
    r->entries = take_integer(r);
    r->entries += take_integer(r);
    n->field_count = take_integer(r);
    n->fields = n->items;
    for (uint64_t left = n->field_count; !r->in.is_flawed && has_more(r, &left);) {
        (void)take_item(r, &n->items);
    }
    (void)expect(r, take_integer(r) == 0);
}

bool rdb_stream_next_string(struct rdb_stream_reader *r, struct bytes *out_string)
{
    if (!r->is_at_value && !has_more(r, &r->pairs)) {
        (void)take_integer(r); /* Redis walks backwards by this count. */
        return false;
    }
    struct rdb_entry item =
        take_item(r, r->is_at_value || r->has_fields ? &r->node.items : &r->fields);
    r->is_at_value = !r->is_at_value;
    *out_string = item.is_integer ? decimal_of_i64(item.integer, r->digits) : item.text;
    return true;
}

bool rdb_stream_next_entry(struct rdb_stream_reader *r,
                           struct stream_id *out_id,
                           uint64_t *out_pairs)
{
    for (;;) {
        while (!has_entry(r)) {
            if (!rdb_stream_require(r, r->node.items.count == 0) || !has_more(r, &r->nodes)) {
                return false;
            }
            open_node(r);
        }
        uint64_t flags = take_integer(r);
        r->has_fields = (flags & RDB_STREAM_SAME_FIELDS) == 0;
        r->fields = r->node.fields;
        out_id->ms = r->node.base.ms + take_integer(r);
        out_id->sequence = r->node.base.sequence + take_integer(r);
        *out_pairs = r->pairs = r->has_fields ? take_integer(r) : r->node.field_count;
        if ((flags & RDB_STREAM_DELETED) == 0) {
            return true;
        }
        for (struct bytes unused; rdb_stream_next_string(r, &unused);) {
        }
    }
}

struct stream_summary rdb_stream_summary(struct rdb_stream_reader *r)
{
    struct stream_summary m = {.length = take_count(r)};
    m.last = take_id(r);
    m.added = m.length;
    if (r->type >= RDB_TYPE_STREAM_2) {
        (void)take_id(r); /* The first id follows from the entries. */
        m.max_deleted = take_id(r);
        m.added = take_count(r);
    }
    r->groups = take_count(r);
    return m;
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* XADD has no option IDMP here, so its two settings, its producers and two counters are skipped. */
static void skip_producers(struct rdb_stream_reader *r)
{
    (void)take_id(r);
    for (uint64_t producers = take_count(r); has_more(r, &producers);) {
        (void)take_string(r);
        for (uint64_t left = take_count(r); has_more(r, &left);) {
            (void)take_string(r);
            (void)take_id(r);
        }
    }
    (void)take_id(r);
    (void)rdb_stream_require(r, true);
}

bool rdb_stream_next_group(struct rdb_stream_reader *r, struct stream_group *out_group)
{
    if (!has_more(r, &r->groups)) {
        if (r->type >= RDB_TYPE_STREAM_4) {
            skip_producers(r);
        }
        return false;
    }
    *out_group = (struct stream_group){.name = take_name(r)};
    out_group->delivered = take_id(r);
    out_group->read = r->type >= RDB_TYPE_STREAM_2 ? (int64_t)take_count(r) : STREAM_UNKNOWN;
    r->pending = take_count(r);
    r->is_released = false;
    return true;
}

struct stream_pending rdb_stream_decode_pending(struct decoder *d)
{
    struct stream_pending pending = {.id = stream_id_decode(d)};
    pending.delivered_ms = (int64_t)decode_u64(d);
    pending.deliveries = rdb_decode_count(d);
    return pending;
}

bool rdb_stream_next_pending(struct rdb_stream_reader *r, struct stream_pending *out_pending)
{
    if (!has_more(r, &r->pending)) {
        r->consumers = take_count(r);
        return false;
    }
    *out_pending = rdb_stream_decode_pending(&r->in.left);
    return true;
}

bool rdb_stream_next_consumer(struct rdb_stream_reader *r, struct stream_consumer *out_consumer)
{
    struct stream_consumer c = {.name = bytes_of_text("")};
    if (has_more(r, &r->consumers)) {
        c.name = take_name(r);
        c.seen_ms = (int64_t)decode_u64(&r->in.left);
        c.active_ms = r->type >= RDB_TYPE_STREAM_3 ? (int64_t)decode_u64(&r->in.left) : c.seen_ms;
    } else if (r->type < RDB_TYPE_STREAM_5 || r->is_released) {
        return false;
    } else {
        r->is_released = true;
    }
    r->owned = take_count(r);
    *out_consumer = c;
    return !r->is_released || r->owned > 0;
}

bool rdb_stream_next_owned(struct rdb_stream_reader *r, struct stream_id *out_id)
{
    if (!has_more(r, &r->owned)) {
        return false;
    }
    *out_id = stream_id_decode(&r->in.left);
    return true;
}
