/* This file makes the reply to a query by labels, and carries out its GROUPBY. */
#include <math.h>

#include "base/mem.h"
#include "command/rights.h"
#include "command/timeseries/many.h"

_Static_assert(LIMIT_SEARCH_HITS == 100000, "TS_TOO_MANY_SERIES has that number");

struct match {
    struct bytes key;
    struct bytes labels;
    struct bytes samples;
};

struct writer {
    const struct ts_findings *findings;
    const struct ts_query *q;
    struct ts_reply *r;
    size_t reply_before;
    uint64_t samples;
};

static struct match match_of(struct omap_item item)
{
    struct decoder d = decoder_of(blob_bytes(item.value));
    struct bytes labels = decode_sized(&d);
    return (struct match){item.key, labels, d.rest};
}

const char *ts_findings_add(struct ts_findings *f, struct bytes key, struct bytes finding)
{
    uint64_t steps = 0;
    if (finding.size == 0) {
        return NULL;
    }
    if (!rights_allow_reading(f->rights, f->command, key, &steps)) {
        return "NOPERM this user has no permissions to access one of the keys that match the "
               "filter";
    }
    omap_put(&f->matches, key, blob_copy(bytes_from(finding, 1)));
    return f->matches.count > LIMIT_SEARCH_HITS ? TS_TOO_MANY_SERIES
           : f->matches.bytes > f->bytes_max    ? TS_FINDINGS_TOO_LARGE
                                                : NULL;
}

/* ---- one series ------------------------------------------------------------------------------ */

static bool goes_on(struct writer *w)
{
    w->r->is_stopped = w->r->is_stopped || !view_spend(w->r->view, WORK_SEEK);
    return !w->r->is_stopped && w->samples <= LIMIT_SERIES_REPLY_SAMPLES &&
           w->r->out->size - w->reply_before <= w->findings->bytes_max;
}

/* `extras` is the number of maps that RESP3 has between the labels and the samples. */
static void write_head(struct writer *w, struct bytes key, struct bytes labels, size_t extras)
{
    struct ts_reply *r = w->r;
    if (r->resp == 2) {
        resp_write_array(r->out, 3);
    }
    resp_write_bulk(r->out, key);
    if (r->resp != 2) {
        resp_write_array(r->out, 2 + extras);
    }
    if (w->q->has_all_labels) {
        ts_write_labels(r, labels);
        return;
    }
    ts_write_pairs(r, w->q->selected.count);
    for (size_t i = 0; i < w->q->selected.count && goes_on(w); i++) {
        struct bytes name = w->q->selected.list[i];
        r->is_stopped = !view_spend(r->view, labels.size);
        ts_write_pair(r, name, ts_label_value(labels, name));
    }
}

static void write_list_head(struct ts_reply *r, const char *name, size_t count)
{
    resp_write_map(r->out, r->resp, 1);
    resp_write_bulk_text(r->out, name);
    resp_write_array(r->out, count);
}

static void write_samples(struct writer *w, struct bytes samples)
{
    w->samples += samples.size / sizeof(struct ts_sample);
    if (goes_on(w)) {
        ts_write_samples(w->r, samples);
    }
}

static void write_match(struct writer *w, struct match m)
{
    const struct ts_bucketing *b = &w->q->bucketing;
    bool is_range = (w->q->form & TS_FORM_RANGE) != 0;
    write_head(w, m.key, m.labels, is_range ? 1 : 0);
    if (!is_range) {
        ts_write_newest(w->r, m.samples);
        return;
    }
    if (w->r->resp != 2) {
        write_list_head(w->r, "aggregators", b->duration > 0 ? 1 : 0);
    }
    if (w->r->resp != 2 && b->duration > 0) {
        resp_write_bulk_text(w->r->out, ts_aggregator_names[b->aggregator]);
    }
    write_samples(w, m.samples);
}

/* ---- GROUPBY --------------------------------------------------------------------------------- */

/* The members of a group are in the order of their keys, which is that in which values add up. */
struct group {
    struct match *members;
    size_t count;
};

/* Puts a member that has samples left into a queue that sorts by their next time. */
static void enqueue(struct writer *w, struct omap *queue, const struct group *g, uint32_t member)
{
    uint8_t name[sizeof(uint64_t) + sizeof member];
    struct bytes samples = g->members[member].samples;
    if (samples.size >= sizeof(struct ts_sample)) {
        uint64_t time = ts_sample_at(samples, 0).time;
        put_u64_be(name, (w->q->form & TS_FORM_REVERSE) != 0 ? ~time : time);
        put_u32_be(name + sizeof time, member);
        omap_put(queue, bytes_of(name, sizeof name), NULL);
    }
}

static void append_reduced(struct buf *out, uint64_t time, struct ts_aggregate *a, unsigned reducer)
{
    struct ts_sample sample = {time, reducer == TS_COUNT ? 0 : (double)NAN};
    sample.value = a->count > 0 ? ts_aggregate_value(a, reducer) : sample.value;
    buf_append(out, &sample, sizeof sample);
    *a = (struct ts_aggregate){0};
}

/* Reduces the samples of each time to one. The empty buckets of a member do not count. */
static void reduce(struct writer *w, struct group *g, struct buf *out)
{
    struct omap queue = {0};
    struct omap_item first;
    struct ts_aggregate a = {0};
    uint64_t time = UINT64_MAX;
    uint64_t left = MIN(w->q->count, LIMIT_SERIES_REPLY_SAMPLES + 1);
    for (uint32_t i = 0; i < g->count && goes_on(w); i++) {
        enqueue(w, &queue, g, i);
    }
    while (left > 0 && omap_seek(&queue, (struct bytes){0}, &first) && goes_on(w)) {
        uint8_t name[sizeof time + sizeof(uint32_t)];
        memcpy(name, first.key.data, sizeof name);
        omap_remove(&queue, bytes_of(name, sizeof name));
        uint32_t member = get_u32_be(name + sizeof time);
        struct bytes *samples = &g->members[member].samples;
        struct ts_sample sample = ts_sample_at(*samples, 0);
        if (time != UINT64_MAX && sample.time != time) {
            append_reduced(out, time, &a, w->q->reducer);
            left--;
        }
        time = sample.time;
        if (!isnan(sample.value)) {
            ts_aggregate_add(&a, w->q->reducer, sample.value);
        }
        *samples = bytes_from(*samples, sizeof sample);
        enqueue(w, &queue, g, member);
    }
    if (left > 0 && time != UINT64_MAX) {
        append_reduced(out, time, &a, w->q->reducer);
    }
    omap_deinit(&queue);
}

/* RESP2 has the reducer and the members among the labels. */
static void append_group_labels(struct writer *w, const struct group *g, struct buf *out)
{
    struct buf sources = buf_empty(BUF_UNBOUNDED);
    buf_append_sized(out, *w->q->group_by);
    buf_append_sized(out, ts_label_value(g->members[0].labels, *w->q->group_by));
    for (size_t i = 0; i < g->count && w->r->resp == 2; i++) {
        buf_append_text(&sources, i > 0 ? "," : "");
        buf_append_bytes(&sources, g->members[i].key);
    }
    if (w->r->resp == 2) {
        buf_append_sized(out, bytes_of_text("__reducer__"));
        buf_append_sized(out, bytes_of_text(ts_aggregator_names[w->q->reducer]));
        buf_append_sized(out, bytes_of_text("__source__"));
        buf_append_sized(out, buf_bytes(&sources));
    }
    buf_deinit(&sources);
}

static void write_group(struct writer *w, struct bytes name, struct group *g)
{
    struct ts_reply *r = w->r;
    struct buf room = buf_empty(BUF_UNBOUNDED);
    append_group_labels(w, g, &room);
    write_head(w, name, buf_bytes(&room), 2);
    if (r->resp != 2) {
        write_list_head(r, "reducers", 1);
        resp_write_bulk_text(r->out, ts_aggregator_names[w->q->reducer]);
        write_list_head(r, "sources", g->count);
        for (size_t i = 0; i < g->count && goes_on(w); i++) {
            resp_write_bulk(r->out, g->members[i].key);
        }
    }
    buf_clear(&room, SIZE_MAX);
    reduce(w, g, &room);
    write_samples(w, buf_bytes(&room));
    buf_deinit(&room);
}

/* A series without the label is in no group. */
static void write_groups(struct writer *w)
{
    struct omap groups = {0}; /* label=value → a pointer to a buffer of struct match */
    struct buf name = buf_empty(BUF_UNBOUNDED);
    struct omap_item known;
    omap_each(item, &w->findings->matches) {
        struct match m = match_of(item);
        struct bytes value = ts_label_value(m.labels, *w->q->group_by);
        if (value.size == 0 || !goes_on(w)) {
            continue;
        }
        buf_clear(&name, SIZE_MAX);
        buf_append_bytes(&name, *w->q->group_by);
        buf_append_text(&name, "=");
        buf_append_bytes(&name, value);
        bool is_known = omap_get(&groups, buf_bytes(&name), &known);
        struct buf *members = is_known ? omap_pointer_of(&known) : mem_alloc(sizeof *members);
        if (!is_known) {
            *members = buf_empty(BUF_UNBOUNDED);
            omap_put_pointer(&groups, buf_bytes(&name), members);
        }
        buf_append(members, &m, sizeof m);
    }
    ts_write_pairs(w->r, groups.count);
    omap_each(item, &groups) {
        struct buf *members = omap_pointer_of(&item);
        struct group g = {(void *)members->data, members->size / sizeof g.members[0]};
        if (goes_on(w)) {
            write_group(w, item.key, &g);
        }
        buf_deinit(members);
        mem_free(members);
    }
    omap_deinit(&groups);
    buf_deinit(&name);
}

const char *ts_findings_write(const struct ts_findings *f, struct ts_reply *r)
{
    struct writer w = {f, f->query, r, r->out->size, 0};
    bool has_only_keys = w.q->form == TS_FORM_BY_LABELS;
    if (w.q->group_by != NULL) {
        write_groups(&w);
    } else if (has_only_keys) {
        resp_write_set(r->out, r->resp, f->matches.count);
    } else {
        ts_write_pairs(r, f->matches.count);
    }
    omap_each(item, &f->matches) {
        if (w.q->group_by != NULL || !goes_on(&w)) {
            break;
        }
        if (has_only_keys) {
            resp_write_bulk(r->out, item.key);
        } else {
            write_match(&w, match_of(item));
        }
    }
    if (w.samples > LIMIT_SERIES_REPLY_SAMPLES) {
        return TS_TOO_MANY_SAMPLES;
    }
    return r->out->size - w.reply_before > f->bytes_max ? TS_FINDINGS_TOO_LARGE : NULL;
}
