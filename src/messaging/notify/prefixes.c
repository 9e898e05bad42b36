/* This file implements BCAST: a client hears of all changed keys that begin with its prefixes. */
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "messaging/notify/notify_internal.h"

/* The keys of a prefix are sent before the turn ends once they take this many bytes. */
#define BATCH_BYTES (64u * KIB)

bool tracker_has_room(const struct tracker *t, size_t count)
{
    return t->prefix_count + count <= LIMIT_CLIENT_PREFIXES &&
           t->notify->tracking.prefix_count + count <= LIMIT_PREFIXES;
}

/* No prefix can be dropped to make room, so they leave half of the share to the marks. */
bool tracker_has_memory(const struct tracker *t, size_t count)
{
    const struct notify *n = t->notify;
    return n->tracking.prefix_bytes + count * (sizeof(struct prefix) + LIMIT_PREFIX_BYTES) <=
           memory_share(n->options.env, SHARE_TRACKING) / 2;
}

void tracker_add_prefix(struct tracker *t, struct bytes name)
{
    struct list *at = t->prefixes.next;
    int order = 1;
    while (at != &t->prefixes &&
           (order = bytes_compare(name, container_of(at, struct prefix, link)->name)) > 0) {
        at = at->next;
    }
    if (order == 0) {
        return;
    }
    struct prefix *p = mem_alloc_zero(sizeof *p + name.size);
    p->name = bytes_copy(p + 1, name);
    p->tracker = t;
    buf_init(&p->keys, BUF_UNBOUNDED);
    list_init(&p->due_link);
    list_insert_before(at, &p->link);
    list_append(&t->notify->tracking.prefixes, &p->all_link);
    t->prefix_count++;
    t->notify->tracking.prefix_count++;
    t->notify->tracking.prefix_bytes += sizeof *p + name.size;
}

void prefixes_forget(struct tracker *t)
{
    list_drain(link, &t->prefixes) {
        struct prefix *p = container_of(link, struct prefix, link);
        list_remove(&p->all_link);
        list_remove(&p->due_link);
        t->notify->tracking.prefix_bytes -= sizeof *p + p->name.size;
        buf_deinit(&p->keys);
        mem_free(p);
    }
    t->notify->tracking.prefix_count -= t->prefix_count;
    t->prefix_count = 0;
}

static void send_keys(struct prefix *p)
{
    tracker_invalidate(p->tracker, buf_bytes(&p->keys), p->key_count);
    buf_clear(&p->keys, 0);
    p->key_count = 0;
    list_remove(&p->due_link);
}

static void add_key(struct notify *n, struct prefix *p, struct bytes key)
{
    n->steps += PUBSUB_DELIVERY_STEPS + key.size;
    resp_write_bulk(&p->keys, key);
    if (p->key_count++ == 0) {
        list_append(&n->tracking.due, &p->due_link);
    }
    if (p->keys.size >= BATCH_BYTES) {
        send_keys(p);
    }
}

bool prefix_matches(const struct prefix *p, struct bytes key)
{
    return p->name.size <= key.size && bytes_equal(p->name, bytes_of(key.data, p->name.size));
}

/* Each client gets a copy without a pause. Beyond the share, a null stands for a long key. */
void prefixes_change(struct notify *n, struct bytes key, uint32_t writer)
{
    uint64_t copied = 0;
    list_each(link, &n->tracking.prefixes) {
        struct prefix *p = container_of(link, struct prefix, all_link);
        n->steps += 2 + p->name.size / sizeof(uint64_t);
        if (!prefix_matches(p, key) || tracker_is_writer(p->tracker, writer) ||
            tracker_was_told(p->tracker, key)) {
            continue;
        }
        copied += key.size;
        if (copied <= memory_share(n->options.env, SHARE_TRACKING)) {
            add_key(n, p, key);
        } else {
            tracker_invalidate_all(p->tracker);
        }
    }
}

void prefixes_send(struct notify *n)
{
    while (!list_is_empty(&n->tracking.due)) {
        send_keys(container_of(n->tracking.due.next, struct prefix, due_link));
    }
}
