/*
 * A client that caches reads the key from its cache as soon as its own write is answered. The feed
 * may bring the change only later, so this file invalidates the key with the reply (NOTIFY-8).
 * The feed still does its work, and nothing here lets it leave out a change of a later turn.
 */
#include "base/codec.h"
#include "base/protocol/resp_writer.h"
#include "messaging/notify/notify_internal.h"

/* A read that is under way may put a key into the cache again. */
static bool is_reading(const struct tracker *t)
{
    return t->read_ended != t->read_last;
}

/* The name changes with each read that begins. The empty key stands for all keys. */
static struct bytes told_name(struct tracker *t, struct bytes key)
{
    struct buf *name = &t->notify->tracking.name;
    buf_clear(name, NOTIFY_BYTES_KEPT);
    buf_append(name, &t->client.id, sizeof t->client.id);
    buf_append(name, &t->read_last, sizeof t->read_last);
    buf_append_bytes(name, key);
    return buf_bytes(name);
}

static void note_told(struct tracker *t, struct bytes key)
{
    if (!is_reading(t)) {
        omap_put(&t->notify->tracking.told, told_name(t, key), NULL);
    }
}

bool tracker_was_told(struct tracker *t, struct bytes key)
{
    const struct omap *told = &t->notify->tracking.told;
    return told->count > 0 && omap_has(told, told_name(t, key));
}

static void tell_marked(struct tracker *t, struct bytes keys)
{
    struct tracking *k = &t->notify->tracking;
    /* The key's mark may be yet to come, or its invalidation may wait for a later read. */
    bool is_unsure = k->owed.size > 0 || t->held.size > 0;
    for (struct decoder d = decoder_of(keys); d.rest.size > 0;) {
        struct bytes key = decode_sized(&d);
        if (marks_take(t, key) || is_unsure) {
            resp_write_bulk(&k->keys, key);
            tracker_transmit(t, buf_bytes(&k->keys), 1);
            buf_clear(&k->keys, NOTIFY_BYTES_KEPT);
        }
    }
}

static void tell_prefix(const struct prefix *p, struct bytes keys)
{
    struct tracker *t = p->tracker;
    struct tracking *k = &t->notify->tracking;
    size_t count = 0;
    for (struct decoder d = decoder_of(keys); d.rest.size > 0;) {
        struct bytes key = decode_sized(&d);
        if (prefix_matches(p, key)) {
            resp_write_bulk(&k->keys, key);
            count++;
            if (key.size > 0) {
                note_told(t, key);
            }
        }
    }
    if (count > 0) {
        tracker_transmit(t, buf_bytes(&k->keys), count);
        buf_clear(&k->keys, NOTIFY_BYTES_KEPT);
    }
}

void tracker_wrote(struct tracker *t, struct bytes keys)
{
    if (!tracker_has(t, TRACKING_ON) || tracker_has(t, TRACKING_NOLOOP)) {
        return;
    }
    if (!tracker_has(t, TRACKING_BCAST)) {
        tell_marked(t, keys);
    }
    list_each(link, &t->prefixes) {
        tell_prefix(container_of(link, struct prefix, link), keys);
    }
}

void tracker_wrote_all(struct tracker *t)
{
    if (!tracker_has(t, TRACKING_ON)) {
        return;
    }
    if (is_reading(t)) {
        tracker_transmit(t, (struct bytes){0}, 0);
    }
    tracker_invalidate_all(t);
    note_told(t, (struct bytes){0});
}
