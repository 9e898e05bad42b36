/* This reads the five encodings of streams, each of which adds fields to the one before. */
#include "command/rdb/stream.h"
#include "command/types/number.h"

/* A node starts with the numbers of live entries, of deleted ones and of fields. */
struct node {
    struct rdb_packed items;
    struct rdb_packed fields;
    uint64_t field_count;
    struct stream_id base;
};

struct reader {
    struct stream *stream;
    struct pages *pages;
    enum rdb_type type;
    enum rdb_verdict verdict; /* The first failure sticks. */
    struct decoder left;
    uint64_t unpacked_bytes;
    struct buf scratch;
    struct buf body;
};

/* This and `require` return true while neither the reader nor the tree has failed. */
static bool judge(struct reader *r, enum rdb_verdict verdict)
{
    r->verdict = r->verdict == RDB_GOOD ? verdict : r->verdict;
    pages_fail(r->pages, verdict == RDB_STOPPED ? STATUS_NOT_CACHED : STATUS_OK);
    return r->verdict == RDB_GOOD && pages_spend(r->pages, WORK_ITEM);
}

static bool require(struct reader *r, bool condition)
{
    return judge(r, condition && !r->left.has_failed ? RDB_GOOD : RDB_BAD_FORMAT);
}

/* Counts down the parts of a list, whose stated number may be any. */
static bool has_more(struct reader *r, uint64_t *inout_left)
{
    return require(r, true) && (*inout_left)-- > 0;
}

/* The string is borrowed until the next one is taken. It is empty after a failure. */
static struct bytes take_string(struct reader *r)
{
    struct bytes string = {0};
    buf_clear(&r->scratch, SIZE_MAX);
    if (!require(r, true) ||
        !judge(r, rdb_take_string(r->pages->view, &r->left, &r->scratch, &string))) {
        return (struct bytes){0};
    }
    r->unpacked_bytes += string.size;
    (void)judge(r, r->unpacked_bytes > LIMIT_WORKTABLE_BYTES ? RDB_TOO_MUCH : RDB_GOOD);
    return string;
}

static struct bytes take_name(struct reader *r)
{
    struct bytes name = take_string(r);
    return judge(r, name.size > LIMIT_STREAM_NAME_BYTES ? RDB_TOO_LARGE : RDB_GOOD)
               ? name
               : (struct bytes){0};
}

static struct stream_id take_id(struct reader *r)
{
    uint64_t ms = rdb_decode_count(&r->left);
    return (struct stream_id){ms, rdb_decode_count(&r->left)};
}

/* ---- entries --------------------------------------------------------------------------------- */

static struct rdb_entry take_item(struct reader *r, struct rdb_packed *p)
{
    return require(r, p->count > 0) ? rdb_packed_next(p) : (struct rdb_entry){0};
}

static uint64_t take_integer(struct reader *r, struct rdb_packed *p)
{
    struct rdb_entry item = take_item(r, p);
    return require(r, item.is_integer) ? (uint64_t)item.integer : 0;
}

static void take_into_body(struct reader *r, struct rdb_packed *p, bool is_live)
{
    uint8_t digits[NUMBER_INTEGER_TEXT_BYTES];
    struct rdb_entry item = take_item(r, p);
    if (is_live) {
        struct bytes text = item.is_integer
                                ? bytes_of(digits, number_integer_text(item.integer, digits))
                                : item.text;
        stream_body_add(r->stream, &r->body, text);
    }
}

static void take_entry(struct reader *r, struct node *n, struct tree_loader *loader)
{
    struct stream_id id = n->base;
    struct rdb_packed fields = n->fields;
    uint64_t flags = take_integer(r, &n->items);
    bool is_live = (flags & RDB_STREAM_DELETED) == 0;
    bool has_fields = (flags & RDB_STREAM_SAME_FIELDS) == 0;
    id.ms += take_integer(r, &n->items);
    id.sequence += take_integer(r, &n->items);
    uint64_t pairs = has_fields ? take_integer(r, &n->items) : n->field_count;
    stream_body_begin(&r->body, 2 * pairs);
    for (uint64_t left = pairs; has_more(r, &left);) {
        take_into_body(r, has_fields ? &n->items : &fields, is_live);
        take_into_body(r, &n->items, is_live);
    }
    (void)take_integer(r, &n->items); /* Redis walks backwards by this count. */
    if (is_live && require(r, pairs > 0 && stream_id_is_before(r->stream->summary.last, id)) &&
        judge(r, stream_body_fits(r->body.size, 2 * pairs) ? RDB_GOOD : RDB_TOO_LARGE)) {
        stream_append(r->stream, id, buf_bytes(&r->body), loader);
    }
}

static void take_node(struct reader *r, struct tree_loader *loader)
{
    struct decoder key = decoder_of(take_string(r));
    struct node n = {.base = stream_id_decode(&key)};
    struct bytes listpack = take_string(r);
    if (!require(r, decoder_is_done(&key)) ||
        !judge(r, rdb_packed_open(&n.items, r->pages->view, RDB_LISTPACK, listpack))) {
        return;
    }
    uint64_t entries = take_integer(r, &n.items);
    entries += take_integer(r, &n.items);
    n.field_count = take_integer(r, &n.items);
    n.fields = n.items;
    for (uint64_t left = n.field_count; has_more(r, &left);) {
        (void)take_item(r, &n.items);
    }
    (void)require(r, take_integer(r, &n.items) == 0);
    while (has_more(r, &entries)) {
        take_entry(r, &n, loader);
    }
    (void)require(r, n.items.count == 0);
}

static void take_entries(struct reader *r)
{
    struct stream_summary *m = &r->stream->summary;
    struct tree_loader loader;
    tree_loader_begin(&loader, r->stream->tree);
    for (uint64_t left = rdb_decode_count(&r->left); has_more(r, &left);) {
        take_node(r, &loader);
    }
    tree_loader_end(&loader);
    uint64_t length = rdb_decode_count(&r->left);
    m->last = take_id(r);
    if (r->type >= RDB_TYPE_STREAM_2) {
        (void)take_id(r); /* The first id follows from the entries. */
        m->max_deleted = take_id(r);
        m->added = rdb_decode_count(&r->left);
    }
    (void)require(r, length == m->length && !stream_id_is_before(m->last, m->top));
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Entries are pending for STREAM_ALL_CONSUMERS until the list of a consumer names them. */
static uint64_t take_pending(struct reader *r, uint64_t group)
{
    uint64_t count = rdb_decode_count(&r->left);
    for (uint64_t left = count; has_more(r, &left);) {
        struct stream_pending pending = {.id = stream_id_decode(&r->left)};
        pending.delivered_ms = (int64_t)decode_u64(&r->left);
        pending.deliveries = rdb_decode_count(&r->left);
        stream_pending_put(r->stream, group, &pending);
    }
    return count;
}

static uint64_t take_owned(struct reader *r, uint64_t group, uint64_t consumer, uint64_t count)
{
    for (uint64_t left = count; has_more(r, &left);) {
        struct stream_pending pending = {0};
        bool is_pending =
            stream_pending_find(r->stream, group, stream_id_decode(&r->left), &pending);
        if (require(r, is_pending && pending.consumer == STREAM_ALL_CONSUMERS)) {
            pending.consumer = consumer;
            stream_pending_put(r->stream, group, &pending);
        }
    }
    return count;
}

/* Returns the number of its pending entries. */
static uint64_t take_consumer(struct reader *r, uint64_t group)
{
    struct stream_consumer c;
    (void)require(r, !stream_consumer_find(r->stream, group, take_name(r), &c));
    c.seen_ms = (int64_t)decode_u64(&r->left);
    c.active_ms = r->type >= RDB_TYPE_STREAM_3 ? (int64_t)decode_u64(&r->left) : c.seen_ms;
    stream_consumer_put(r->stream, group, &c);
    return take_owned(r, group, c.number, rdb_decode_count(&r->left));
}

/* Entries that XNACK has released go to a consumer with the empty name, as XPENDING shows them. */
static uint64_t take_released(struct reader *r, uint64_t group)
{
    struct stream_consumer c = {0};
    uint64_t count = r->type >= RDB_TYPE_STREAM_5 ? rdb_decode_count(&r->left) : 0;
    if (count > 0 && !stream_consumer_find(r->stream, group, bytes_of_text(""), &c)) {
        stream_consumer_put(r->stream, group, &c);
    }
    return take_owned(r, group, c.number, count);
}

static void take_group(struct reader *r)
{
    struct stream *s = r->stream;
    struct stream_group group;
    (void)require(r, !stream_group_find(s, take_name(r), &group));
    group.delivered = take_id(r);
    group.read = r->type >= RDB_TYPE_STREAM_2
                     ? (int64_t)rdb_decode_count(&r->left)
                     : stream_read_at(s, stream_first_id(s), group.delivered);
    stream_group_put(s, &group);
    uint64_t unowned = take_pending(r, group.number);
    for (uint64_t left = rdb_decode_count(&r->left); has_more(r, &left);) {
        unowned -= take_consumer(r, group.number);
    }
    (void)require(r, take_released(r, group.number) == unowned);
}

/* XADD has no option IDMP here, so its two settings, its producers and two counters are skipped. */
static void skip_producers(struct reader *r)
{
    (void)take_id(r);
    for (uint64_t producers = rdb_decode_count(&r->left); has_more(r, &producers);) {
        (void)take_string(r);
        for (uint64_t left = rdb_decode_count(&r->left); has_more(r, &left);) {
            (void)take_string(r);
            (void)take_id(r);
        }
    }
    (void)take_id(r);
}

enum rdb_verdict rdb_stream_restore(struct stream *s, struct bytes payload)
{
    struct reader r = {
        .stream = s,
        .pages = &s->tree->pages,
        .left = decoder_of(bytes_of(payload.data, payload.size - RDB_FOOTER_BYTES)),
    };
    r.type = (enum rdb_type)decode_u8(&r.left);
    buf_init(&r.scratch, LIMIT_VALUE_BYTES);
    buf_init(&r.body, SIZE_MAX / 2); /* The size of a node bounds it. */
    take_entries(&r);
    for (uint64_t left = rdb_decode_count(&r.left); has_more(&r, &left);) {
        take_group(&r);
    }
    if (r.type >= RDB_TYPE_STREAM_4) {
        skip_producers(&r);
    }
    s->exists = require(&r, true);
    stream_seal(s);
    buf_deinit(&r.scratch);
    buf_deinit(&r.body);
    return r.verdict;
}
