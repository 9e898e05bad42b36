/* This file keeps the trackers, and sends their invalidations in order with their replies. */
#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "messaging/notify/notify_internal.h"

/* This many recent writes are remembered for NOLOOP. A forgotten one just invalidates. */
#define WRITERS 16384u

struct writer {
    uint64_t origin;
    uint32_t writer;
};

/* In tracker.held, this precedes the keys of each invalidation. */
struct held {
    uint64_t read; /* It follows the reply to this read. */
    uint64_t count;
    uint64_t size;
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

void tracking_init(struct tracking *k, const struct notify_options *options)
{
    k->marks.seed = options->hash_seed;
    list_init(&k->active);
    list_init(&k->marks_by_age);
    list_init(&k->void_marks);
    list_init(&k->prefixes);
    list_init(&k->due);
    buf_init(&k->owed, MIN(LIMIT_TRACKED_KEYS_BYTES, memory_share(options->env, SHARE_TRACKING)));
    buf_init(&k->name, BUF_UNBOUNDED);
    buf_init(&k->keys, BUF_UNBOUNDED);
    buf_init(&k->frame, BUF_UNBOUNDED);
}

void tracking_deinit(struct tracking *k)
{
    ensure(k->trackers.count == 0);
    omap_deinit(&k->trackers);
    omap_deinit(&k->marks);
    omap_deinit(&k->told);
    mem_free(k->writers);
    mem_free(k->stamps);
    buf_deinit(&k->owed);
    buf_deinit(&k->name);
    buf_deinit(&k->keys);
    buf_deinit(&k->frame);
}

struct tracking_counts tracking_counts(const struct notify *n)
{
    const struct tracking *k = &n->tracking;
    return (
        struct tracking_counts){k->active_count, k->marks.count, k->prefix_count, k->marked_keys};
}

struct tracker *tracker_find(const struct tracking *k, uint64_t id)
{
    struct omap_item item;
    bool is_there = omap_get(&k->trackers, bytes_of(&id, sizeof id), &item);
    return is_there ? (struct tracker *)(void *)item.value->data : NULL;
}

struct tracker *tracker_create(struct notify *n, const struct tracked_client *client)
{
    struct blob *blob = blob_create(sizeof(struct tracker));
    struct tracker *t = (struct tracker *)(void *)blob->data;
    *t = (struct tracker){.client = *client, .notify = n};
    list_init(&t->prefixes);
    list_init(&t->link);
    list_init(&t->marks);
    list_init(&t->fresh);
    buf_init(&t->held, LIMIT_HELD_INVALIDATIONS_BYTES);
    omap_put(&n->tracking.trackers, bytes_of(&client->id, sizeof client->id), blob);
    return t;
}

void tracker_destroy(struct tracker *t)
{
    if (t != NULL) {
        uint64_t id = t->client.id;
        tracker_stop(t);
        omap_remove(&t->notify->tracking.trackers, bytes_of(&id, sizeof id));
    }
}

void tracker_start(struct tracker *t, unsigned mode, uint64_t redirect_id)
{
    struct tracking *k = &t->notify->tracking;
    if (t->mode == 0) {
        list_append(&k->active, &t->link);
        k->active_count++;
    }
    if ((mode & TRACKING_NOLOOP) != 0 && t->writer == 0 && k->writer_last < UINT32_MAX) {
        t->writer = ++k->writer_last;
    }
    t->mode = mode | TRACKING_ON;
    t->redirect_id = redirect_id;
}

void tracker_stop(struct tracker *t)
{
    if (tracker_has(t, TRACKING_ON)) {
        t->mode = 0;
        t->redirect_id = 0;
        t->notify->tracking.active_count--;
        list_remove(&t->link);
        marks_forget(t);
        prefixes_forget(t);
        buf_clear(&t->held, 0);
    }
}

/* ---- sending --------------------------------------------------------------------------------- */

static void deliver(struct tracker *to)
{
    struct notify *n = to->notify;
    n->steps += PUBSUB_DELIVERY_STEPS + n->tracking.frame.size;
    /* A client that cannot take it is being disconnected. */
    (void)n->options.events->deliver(to->client.subscriber, &n->tracking.frame);
    buf_clear(&n->tracking.frame, NOTIFY_BYTES_KEPT);
}

static void tell_broken(struct tracker *t)
{
    struct buf *frame = &t->notify->tracking.frame;
    t->mode |= TRACKING_BROKEN;
    if (*t->client.resp == 3) {
        resp_write_push(frame, 3, 2);
        resp_write_bulk_text(frame, "tracking-redir-broken");
        resp_write_integer(frame, (int64_t)t->redirect_id);
        deliver(t);
    }
}

/* As in Redis, RESP2 gets invalidations only by REDIRECT, and only as a subscriber. */
static void push(struct tracker *to, bool is_redirected, struct bytes keys, size_t count)
{
    struct tracking *k = &to->notify->tracking;
    if (*to->client.resp == 3) {
        resp_write_push(&k->frame, 3, 2);
        resp_write_bulk_text(&k->frame, "invalidate");
    } else if (is_redirected && subscriber_is_active(to->client.subscriber)) {
        resp_write_push(&k->frame, 3, 3);
        resp_write_bulk_text(&k->frame, "message");
        resp_write_bulk_text(&k->frame, "__redis__:invalidate");
    } else {
        return;
    }
    if (count == 0) {
        resp_write_null(&k->frame, *to->client.resp);
    } else {
        resp_write_array(&k->frame, count);
        buf_append_bytes(&k->frame, keys);
    }
    deliver(to);
}

void tracker_transmit(struct tracker *t, struct bytes keys, size_t count)
{
    struct notify *n = t->notify;
    const struct notify_options *o = &n->options;
    struct tracker *to = t->redirect_id != 0 ? tracker_find(&n->tracking, t->redirect_id) : t;
    if (to != NULL) {
        push(to, t->redirect_id != 0, keys, count);
    } else if (o->forward != NULL && o->forward(o->owner, t->redirect_id, keys, count)) {
        n->steps += PUBSUB_DELIVERY_STEPS + keys.size;
    } else {
        tell_broken(t);
    }
}

void tracker_receive(struct tracker *to, struct bytes keys, size_t count)
{
    push(to, true, keys, count);
}

void tracking_break_redirects(struct notify *n, uint64_t first_id, uint64_t last_id)
{
    list_each(link, &n->tracking.active) {
        struct tracker *t = container_of(link, struct tracker, link);
        if (t->redirect_id >= first_id && t->redirect_id <= last_id) {
            tell_broken(t);
        }
    }
}

/*
 * Replaces all that is held. One invalidation keeps the time of the oldest, because a client that
 * always has a read under way would otherwise never get any.
 */
static void hold_all(struct tracker *t)
{
    struct held oldest = {.read = t->read_last};
    if (t->held.size > 0) {
        memcpy(&oldest, t->held.data, sizeof oldest);
    }
    buf_clear(&t->held, 0);
    if (oldest.read != t->read_last) {
        buf_append(&t->held, &(struct held){.read = oldest.read}, sizeof oldest);
    }
    buf_append(&t->held, &(struct held){.read = t->read_last}, sizeof oldest);
}

void tracker_invalidate(struct tracker *t, struct bytes keys, size_t count)
{
    struct held held = {.read = t->read_last, .count = count, .size = keys.size};
    if (t->read_ended == t->read_last) {
        tracker_transmit(t, keys, count);
    } else if (count == 0 || sizeof held + keys.size > buf_room(&t->held)) {
        hold_all(t);
    } else {
        buf_append(&t->held, &held, sizeof held);
        buf_append_bytes(&t->held, keys);
    }
}

void tracker_invalidate_all(struct tracker *t)
{
    marks_forget(t);
    tracker_invalidate(t, (struct bytes){0}, 0);
}

void tracking_invalidate_all(struct notify *n)
{
    list_each(link, &n->tracking.active) {
        struct tracker *t = container_of(link, struct tracker, link);
        if (!tracker_was_told(t, (struct bytes){0})) {
            tracker_invalidate_all(t);
        }
    }
}

/* ---- reads ----------------------------------------------------------------------------------- */

uint64_t tracker_begin_read(struct tracker *t)
{
    t->read_last = ++t->notify->tracking.read_last;
    return t->read_last;
}

void tracker_end_read(struct tracker *t, uint64_t number, uint64_t index)
{
    struct held held;
    size_t at = 0;
    t->read_ended = number;
    for (; at < t->held.size; at += sizeof held + held.size) {
        memcpy(&held, t->held.data + at, sizeof held);
        if (held.read > number) {
            break;
        }
        tracker_transmit(t, bytes_of(t->held.data + at + sizeof held, held.size), held.count);
    }
    if (at == t->held.size) {
        buf_clear(&t->held, 0);
    } else if (at > 0) {
        buf_drop_front(&t->held, at);
    }
    marks_end_read(t, number, index);
}

/* ---- writes ---------------------------------------------------------------------------------- */

uint32_t tracker_writer(const struct tracker *t)
{
    return tracker_has(t, TRACKING_NOLOOP) ? t->writer : 0;
}

void tracking_note_write(struct notify *n, uint32_t writer, uint64_t origin)
{
    struct tracking *k = &n->tracking;
    if (k->writers == NULL) {
        k->writers = mem_alloc_zero(WRITERS * sizeof k->writers[0]);
    }
    k->writers[origin % WRITERS] = (struct writer){origin, writer};
}

void tracking_change(struct notify *n, const struct key_change *change)
{
    const struct writer *writers = n->tracking.writers;
    const struct writer *w = writers != NULL ? &writers[change->origin % WRITERS] : NULL;
    uint32_t writer = w != NULL && w->origin == change->origin ? w->writer : 0;
    marks_change(n, change, writer);
    prefixes_change(n, change->key, writer);
}
