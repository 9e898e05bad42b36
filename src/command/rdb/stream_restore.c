#include "command/rdb/stream_reader.h"

static void take_entries(struct rdb_stream_reader *r, struct stream *s)
{
    struct tree_loader loader;
    struct stream_id id;
    uint64_t pairs = 0;
    struct buf body;
    buf_init(&body, BUF_UNBOUNDED); /* The size of a node bounds it. */
    tree_loader_begin(&loader, s->tree);
    while (rdb_stream_next_entry(r, &id, &pairs)) {
        stream_body_begin(&body, 2 * pairs);
        for (struct bytes string; rdb_stream_next_string(r, &string);) {
            stream_body_add(s, &body, string);
        }
        if (rdb_stream_require(r, pairs > 0 && stream_id_is_before(s->summary.last, id)) &&
            rdb_stream_judge(r,
                             stream_body_fits(body.size, 2 * pairs) ? RDB_GOOD : RDB_TOO_LARGE)) {
            stream_append(s, id, buf_bytes(&body), &loader);
        }
    }
    tree_loader_end(&loader);
    buf_deinit(&body);
}

static void take_summary(struct rdb_stream_reader *r, struct stream_summary *m)
{
    struct stream_summary stated = rdb_stream_summary(r);
    m->last = stated.last;
    m->max_deleted = stated.max_deleted;
    m->added = stated.added;
    (void)rdb_stream_require(r,
                             stated.length == m->length && !stream_id_is_before(m->last, m->top));
}

/*
 * Returns the number of its pending entries. Those that XNACK has released go to a consumer with
 * the empty name, as XPENDING shows them.
 */
static uint64_t take_consumer(struct rdb_stream_reader *r,
                              struct stream *s,
                              uint64_t group,
                              struct stream_consumer stated)
{
    struct stream_consumer c = {0};
    uint64_t count = 0;
    if (stream_consumer_find(s, group, stated.name, &c)) {
        (void)rdb_stream_require(r, r->is_released);
    } else {
        if (!r->is_released) {
            c = stated;
        }
        stream_consumer_put(s, group, &c);
    }
    for (struct stream_id id; rdb_stream_next_owned(r, &id); count++) {
        struct stream_pending pending = {0};
        bool is_pending = stream_pending_find(s, group, id, &pending);
        if (rdb_stream_require(r, is_pending && pending.consumer == STREAM_ALL_CONSUMERS)) {
            pending.consumer = c.number;
            stream_pending_put(s, group, &pending);
        }
    }
    return count;
}

/* Entries are pending for STREAM_ALL_CONSUMERS until the list of a consumer names them. */
static void take_group(struct rdb_stream_reader *r, struct stream *s, struct stream_group group)
{
    struct stream_group twin;
    uint64_t unowned = 0;
    if (!rdb_stream_require(r, !stream_group_find(s, group.name, &twin))) {
        return;
    }
    if (r->type < RDB_TYPE_STREAM_2) {
        group.read = stream_read_at(s, stream_first_id(s), group.delivered);
    }
    stream_group_put(s, &group);
    for (struct stream_pending pending; rdb_stream_next_pending(r, &pending); unowned++) {
        stream_pending_put(s, group.number, &pending);
    }
    for (struct stream_consumer c; rdb_stream_next_consumer(r, &c);) {
        unowned -= take_consumer(r, s, group.number, c);
    }
    (void)rdb_stream_require(r, unowned == 0);
}

enum rdb_verdict rdb_stream_restore(struct stream *s, struct bytes payload)
{
    struct rdb_value value = rdb_value_of(payload);
    struct rdb_stream_reader r;
    rdb_stream_open(&r, s->tree->pages.view, &value);
    r.pages = &s->tree->pages;
    take_entries(&r, s);
    take_summary(&r, &s->summary);
    for (struct stream_group group; rdb_stream_next_group(&r, &group);) {
        take_group(&r, s, group);
    }
    s->exists = rdb_stream_require(&r, true);
    stream_seal(s);
    rdb_stream_close(&r);
    return r.in.verdict;
}
