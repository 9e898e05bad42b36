/* A stream is dumped as Redis 7.0 does, so that every Redis 7 reads it. */
#include "command/rdb/stream.h"

/* These are the defaults of Redis for one listpack of entries, which it calls a node. */
#define NODE_ENTRIES_MAX 100u
#define NODE_BYTES_MAX 4096u
/* No more than this is appended between two checks for room, besides the size that is checked. */
#define SLACK_BYTES 256u
/* An entry's flags, its id and the number of its fields precede its strings. */
#define ENTRY_HEAD_ITEMS 4

struct writer {
    struct stream stream;
    struct rdb_output *out;
    struct stream_id last; /* of the entries so far */
    enum rdb_type type;
    bool is_full;
};

static bool has_room(struct writer *w, uint64_t size)
{
    w->is_full =
        w->is_full || !rdb_output_drain(w->out) || size + SLACK_BYTES > buf_room(w->out->buf);
    return !w->is_full && tree_is_good(w->stream.tree);
}

static void expect(struct writer *w, bool is_sound)
{
    w->out->is_unsound |= !is_sound;
}

static void go_on_if(struct writer *w, bool may_go_on)
{
    pages_fail(&w->stream.tree->pages, may_go_on ? STATUS_OK : STATUS_NOT_CACHED);
}

static void append_string(struct writer *w, struct bytes string)
{
    if (has_room(w, string.size)) {
        go_on_if(w, rdb_append_string(w->stream.tree->pages.view, w->out->buf, string));
    }
}

static void append_number(struct writer *w, uint64_t number)
{
    if (has_room(w, 0)) {
        rdb_append_length(w->out->buf, number);
    }
}

static void append_id(struct writer *w, struct stream_id id)
{
    append_number(w, id.ms);
    append_number(w, id.sequence);
}

static void append_raw_id(struct writer *w, struct stream_id id)
{
    if (has_room(w, 0)) {
        struct encoder e = encoder_append(w->out->buf, STREAM_ID_BYTES);
        stream_id_encode(&e, id);
    }
}

static void append_time(struct writer *w, int64_t ms)
{
    if (has_room(w, 0)) {
        buf_append_u64(w->out->buf, (uint64_t)ms);
    }
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Returns how many entries from the index on share a node. */
static uint64_t measure_node(struct stream *s, uint64_t index)
{
    struct stream_entry entry;
    uint64_t left = s->summary.length - index;
    uint64_t count = 0;
    stream_range(s, index, MIN(left, NODE_ENTRIES_MAX), TREE_FORWARD);
    for (size_t bytes = 0; bytes < NODE_BYTES_MAX && stream_next(s, &entry); count++) {
        bytes += entry.strings.rest.size;
    }
    return count;
}

/* The node names no fields at its start, so each entry has its own. */
static void append_node(struct writer *w, struct buf *node, uint64_t index, uint64_t count)
{
    struct pages *p = &w->stream.tree->pages;
    struct stream_id base = STREAM_ID_MIN;
    struct stream_entry entry;
    rdb_listpack_begin(node);
    rdb_listpack_integer(node, (int64_t)count);
    rdb_listpack_integer(node, 0); /* deleted entries */
    rdb_listpack_integer(node, 0); /* fields */
    rdb_listpack_integer(node, 0); /* This ends the start. */
    stream_range(&w->stream, index, count, TREE_FORWARD);
    for (uint64_t i = 0; stream_next(&w->stream, &entry); i++) {
        base = i == 0 ? entry.id : base;
        rdb_listpack_integer(node, 0); /* flags */
        rdb_listpack_integer(node, (int64_t)(entry.id.ms - base.ms));
        rdb_listpack_integer(node, (int64_t)(entry.id.sequence - base.sequence));
        rdb_listpack_integer(node, entry.string_count / 2);
        for (uint32_t j = 0; j < entry.string_count && pages_spend(p, WORK_MISS); j++) {
            struct bytes string = stream_entry_string(&entry);
            w->out->strings_of_two_forms += rdb_listpack_has_two_forms(string);
            go_on_if(w, rdb_listpack_text(p->view, node, string, w->out->has_new_listpacks));
        }
        rdb_listpack_integer(node, (int64_t)entry.string_count + ENTRY_HEAD_ITEMS);
        expect(w, decoder_is_done(&entry.strings) && entry.string_count % 2 == 0);
        expect(w, index + i == 0 || stream_id_is_before(w->last, entry.id));
        w->last = entry.id;
    }
    rdb_listpack_end(node);
    append_number(w, STREAM_ID_BYTES);
    append_raw_id(w, base);
    append_string(w, buf_bytes(node));
}

static uint64_t count_nodes(struct stream *s)
{
    uint64_t nodes = 0;
    for (uint64_t index = 0; index < s->summary.length && tree_is_good(s->tree); nodes++) {
        index += measure_node(s, index);
    }
    return nodes;
}

/* The number of nodes comes first. That takes a pass of its own if the output does not keep it. */
static void append_entries(struct writer *w)
{
    struct buf node;
    bool is_kept = w->out->drain == NULL;
    size_t count_at = 0;
    uint32_t nodes = 0;
    if (is_kept) {
        count_at = rdb_append_open_length(w->out->buf);
    } else {
        append_number(w, count_nodes(&w->stream));
    }
    buf_init(&node, BUF_UNBOUNDED); /* LIMIT_STREAM_ENTRY_BYTES bounds it. */
    for (uint64_t index = 0; index < w->stream.summary.length && has_room(w, 0); nodes++) {
        uint64_t count = measure_node(&w->stream, index);
        append_node(w, &node, index, count);
        index += count;
    }
    if (is_kept) {
        put_u32_be(w->out->buf->data + count_at, nodes);
    }
    buf_deinit(&node);
}

/* ---- groups ---------------------------------------------------------------------------------- */

static void append_pending(struct writer *w, uint64_t group, uint64_t consumer)
{
    struct stream_cursor cursor = {.group = group, .consumer = consumer};
    struct stream_pending pending;
    uint64_t left = stream_pending_count(&w->stream, group, consumer);
    append_number(w, left);
    for (; !w->is_full && stream_pending_next(&w->stream, &cursor, &pending); left--) {
        append_raw_id(w, pending.id);
        if (consumer == STREAM_ALL_CONSUMERS) {
            append_time(w, pending.delivered_ms);
            append_number(w, pending.deliveries);
        }
    }
    expect(w, left == 0);
}

static void append_group(struct writer *w, const struct stream_group *group)
{
    struct stream_consumer consumer;
    append_string(w, group->name);
    append_id(w, group->delivered);
    append_number(w, (uint64_t)group->read);
    append_pending(w, group->number, STREAM_ALL_CONSUMERS);
    uint64_t count = stream_consumer_count(&w->stream, group->number);
    uint64_t i = 0;
    append_number(w, count);
    for (; !w->is_full && stream_consumer_at(&w->stream, group->number, i, &consumer); i++) {
        append_string(w, consumer.name);
        append_time(w, consumer.seen_ms);
        if (w->type == RDB_TYPE_STREAM_3) {
            append_time(w, consumer.active_ms);
        }
        expect(w, consumer.number != STREAM_ALL_CONSUMERS);
        append_pending(w, group->number, consumer.number);
    }
    expect(w, i == count);
}

bool rdb_stream_append(struct tree *t, enum rdb_type type, struct rdb_output *out)
{
    struct writer w = {.out = out, .type = type};
    struct stream_group group;
    const struct stream_summary *m = &w.stream.summary;
    ensure(type == RDB_TYPE_STREAM_2 || type == RDB_TYPE_STREAM_3);
    stream_open(&w.stream, t);
    view_expect_all(t->pages.view, &t->pages.extent);
    append_entries(&w);
    append_number(&w, m->length);
    append_id(&w, m->last);
    append_id(&w, stream_first_id(&w.stream));
    append_id(&w, m->max_deleted);
    append_number(&w, m->added);
    uint64_t count = stream_group_count(&w.stream);
    uint64_t i = 0;
    append_number(&w, count);
    for (; !w.is_full && stream_group_at(&w.stream, i, &group); i++) {
        append_group(&w, &group);
    }
    expect(&w, i == count && w.stream.exists);
    (void)has_room(&w, 0); /* A footer may follow. */
    return !w.is_full;
}

bool rdb_stream_dump(struct tree *t, struct buf *out)
{
    uint8_t type = RDB_TYPE_STREAM_2;
    buf_append(out, &type, sizeof type);
    bool fits = rdb_stream_append(t, type, &(struct rdb_output){.buf = out});
    if (fits && tree_is_good(t) && !rdb_append_footer(t->pages.view, out, 0)) {
        pages_fail(&t->pages, STATUS_NOT_CACHED);
    }
    return fits;
}
