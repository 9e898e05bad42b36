/*
 * A mark says that a client may have cached a key. It is made before any change is passed on that
 * comes after the start of the read (NOTIFY-4), and goes with the invalidation.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "messaging/notify/notify_internal.h"

/* A turn frees at most this many void marks. */
#define SWEEP_MARKS 1024u
/* Each new mark frees this many, newest first, so that short-lived clients pile none up on a key.
 */
#define SWEEP_MARKS_EACH 2u
/* In a full table, a new mark and the removal of the oldest take about this many steps. */
#define NEW_MARK_STEPS 5000u
/* Keys that share one of these stamps cause needless invalidations for each other. */
#define STAMPS 16384u
/* A mark takes about this much with its row, besides its key. */
#define MARK_BYTES 256u

/* This says when keys last changed, by the number of the node's latest read at that time. */
struct stamp {
    uint64_t read;
    uint64_t read_of_others; /* the same for the changes that `writer` has not made */
    uint32_t writer;
};

/* This is the value of a row in tracking.marks, whose key is size, key and client id. */
struct mark {
    struct list age_link;
    struct list owner_link; /* in tracker.marks, or in tracking.void_marks */
    struct list fresh_link;
    struct bytes name; /* the key of the row */
    uint64_t client_id;
    uint64_t read;      /* the read that has made it */
    uint64_t read_last; /* the latest read of the key */
    uint64_t seen;      /* That read has seen the entries up to this one. */
    uint64_t changed;   /* the last entry that has changed the key while the mark was fresh */
};

/* In tracking.owed, this precedes each key. */
struct owed {
    uint64_t client_id;
    uint64_t read;
    uint32_t key_size;
    bool is_late;
};

static struct mark *mark_of(const struct omap_item *item)
{
    return (struct mark *)(void *)item->value->data;
}

static struct bytes key_of(const struct mark *m)
{
    return bytes_of(m->name.data + sizeof(uint32_t), get_u32_le(m->name.data));
}

/* The size comes first, so the marks of a key are adjacent. */
static struct bytes name_of(struct tracking *k, struct bytes key, uint64_t client_id)
{
    uint8_t number[sizeof client_id];
    buf_clear(&k->name, NOTIFY_BYTES_KEPT);
    buf_append_sized(&k->name, key);
    put_u64_be(number, client_id);
    buf_append(&k->name, number, sizeof number);
    return buf_bytes(&k->name);
}

/* Returns true if any client has a mark on the key in this name. */
static bool is_marked(const struct tracking *k, struct bytes name)
{
    struct omap_item item;
    struct bytes prefix = bytes_of(name.data, name.size - sizeof(uint64_t));
    return omap_seek(&k->marks, prefix, &item) && item.key.size == name.size &&
           memcmp(item.key.data, prefix.data, prefix.size) == 0;
}

/* Returns NULL if the mark is void. */
static struct tracker *tracker_of(const struct tracking *k, const struct mark *m)
{
    struct tracker *t = tracker_find(k, m->client_id);
    return t != NULL && m->read >= t->marks_from ? t : NULL;
}

static void free_mark(struct notify *n, struct mark *m)
{
    struct tracking *k = &n->tracking;
    n->steps += NOTIFY_MARK_STEPS;
    k->mark_key_bytes -= key_of(m).size;
    list_remove(&m->age_link);
    list_remove(&m->fresh_link);
    list_remove(&m->owner_link);
    struct bytes name = name_of(k, key_of(m), m->client_id);
    omap_remove(&k->marks, name);
    k->marked_keys -= is_marked(k, name) ? 0 : 1;
}

/* Frees the mark, and invalidates its key unless it is void. */
static void remove_mark(struct notify *n, struct mark *m)
{
    struct tracking *k = &n->tracking;
    struct tracker *t = tracker_of(k, m);
    if (t != NULL) {
        resp_write_bulk(&k->keys, key_of(m));
        tracker_invalidate(t, buf_bytes(&k->keys), 1);
        buf_clear(&k->keys, NOTIFY_BYTES_KEPT);
    }
    free_mark(n, m);
}

bool marks_take(struct tracker *t, struct bytes key)
{
    struct tracking *k = &t->notify->tracking;
    struct omap_item item;
    if (!omap_get(&k->marks, name_of(k, key, t->client.id), &item) ||
        mark_of(&item)->read < t->marks_from) {
        return false;
    }
    if (mark_of(&item)->read_last <= t->read_ended) {
        free_mark(t->notify, mark_of(&item));
    }
    return true;
}

static void sweep(struct notify *n, unsigned most)
{
    const struct list *marks = &n->tracking.void_marks;
    for (unsigned i = 0; i < most && !list_is_empty(marks); i++) {
        remove_mark(n, container_of(marks->prev, struct mark, owner_link));
    }
}

static bool has_room(const struct notify *n, struct bytes key)
{
    const struct tracking *k = &n->tracking;
    struct capacity c = n->options.capacity;
    uint64_t key_bytes = k->mark_key_bytes + key.size;
    return k->marks.count < capacity_here(c, LIMIT_TRACKED_KEYS) &&
           key_bytes <= capacity_here(c, LIMIT_TRACKED_KEYS_BYTES) &&
           capacity_has_memory(c,
                               memory_share(n->options.env, SHARE_TRACKING),
                               k->marks.count * MARK_BYTES + key_bytes + k->prefix_bytes);
}

static struct mark *add_mark(struct notify *n, struct bytes key, uint64_t client_id)
{
    struct tracking *k = &n->tracking;
    struct omap_item item;
    k->marking_steps += NEW_MARK_STEPS;
    sweep(n, SWEEP_MARKS_EACH);
    while (k->marks.count > 0 && !has_room(n, key)) {
        remove_mark(n, container_of(k->marks_by_age.next, struct mark, age_link));
    }
    struct bytes name = name_of(k, key, client_id);
    k->marked_keys += is_marked(k, name) ? 0 : 1;
    omap_put(&k->marks, name, blob_create(sizeof(struct mark)));
    bool is_there = omap_get(&k->marks, name, &item);
    ensure(is_there);
    struct mark *m = mark_of(&item);
    *m = (struct mark){.name = item.key, .client_id = client_id};
    list_init(&m->age_link);
    list_init(&m->owner_link);
    list_init(&m->fresh_link);
    k->mark_key_bytes += key.size;
    return m;
}

static struct mark *mark_key(struct tracker *t, uint64_t read, struct bytes key)
{
    struct tracking *k = &t->notify->tracking;
    struct omap_item item;
    bool is_there = omap_get(&k->marks, name_of(k, key, t->client.id), &item);
    struct mark *m = is_there ? mark_of(&item) : add_mark(t->notify, key, t->client.id);
    if (!is_there || m->read < t->marks_from) {
        m->read = read;
        m->changed = 0;
        list_append(&t->fresh, &m->fresh_link);
        list_remove(&m->owner_link);
        list_append(&t->marks, &m->owner_link);
    }
    m->read_last = MAX(m->read_last, read);
    list_remove(&m->age_link);
    list_append(&k->marks_by_age, &m->age_link);
    return m;
}

static struct stamp *stamp_of(const struct tracking *k, struct bytes key)
{
    return &k->stamps[omap_hash(key, k->marks.seed) % STAMPS];
}

static void stamp_change(struct tracking *k, struct bytes key, uint32_t writer)
{
    struct stamp *s = stamp_of(k, key);
    s->read_of_others = s->writer != writer ? s->read : s->read_of_others;
    s->read = k->read_last;
    s->writer = writer;
}

void tracker_expect_late_marks(struct tracker *t)
{
    struct tracking *k = &t->notify->tracking;
    if (k->stamps == NULL) {
        k->stamps = mem_alloc_zero(STAMPS * sizeof k->stamps[0]);
    }
}

/* Which entries the read has seen is not known, so no other read may vouch for the mark. */
static void mark_late(struct tracker *t, uint64_t read, struct bytes key)
{
    const struct stamp *s = stamp_of(&t->notify->tracking, key);
    struct mark *m = mark_key(t, read, key);
    bool is_pending = !list_is_empty(&m->fresh_link) && m->changed > 0;
    list_remove(&m->fresh_link);
    m->seen = 0;
    if (is_pending || (tracker_is_writer(t, s->writer) ? s->read_of_others : s->read) >= read) {
        remove_mark(t->notify, m);
    }
}

/* `t` is NULL if the client has left. */
static void make_mark(struct tracking *k, struct tracker *t, struct owed mark, struct bytes key)
{
    k->marking_steps += NOTIFY_MARK_STEPS + key.size;
    if (t == NULL || mark.read < t->marks_from) {
        return; /* Everything has been invalidated since, or tracking was turned off. */
    }
    if (mark.is_late) {
        mark_late(t, mark.read, key);
        return;
    }
    (void)mark_key(t, mark.read, key);
    if (mark.read <= t->read_ended) {
        marks_end_read(t, mark.read, 0); /* What the read has seen is not known any more. */
    }
}

static void make_or_owe(struct tracker *t, uint64_t read, struct bytes key, bool is_late)
{
    struct tracking *k = &t->notify->tracking;
    struct owed mark = {t->client.id, read, (uint32_t)key.size, is_late};
    if (k->owed.size == 0 && k->marking_steps < NOTIFY_TURN_STEPS) {
        make_mark(k, t, mark, key);
    } else if (sizeof mark + key.size <= buf_room(&k->owed)) {
        buf_append(&k->owed, &mark, sizeof mark);
        buf_append_bytes(&k->owed, key);
    } else if (read >= t->marks_from) {
        tracker_invalidate_all(t);
    }
}

void tracker_mark(struct tracker *t, struct bytes key)
{
    make_or_owe(t, t->read_last, key, false);
}

void tracker_mark_late(struct tracker *t, uint64_t read, struct bytes key)
{
    make_or_owe(t, read, key, true);
}

bool tracker_must_wait(const struct tracker *t)
{
    return tracker_has(t, TRACKING_ON) && !tracker_has(t, TRACKING_BCAST) &&
           (t->notify->tracking.owed.size > 0 || t->notify->delayed_bytes > 0);
}

/*
 * A follower often applies a change only because a read needs it. The client then gets the new
 * value, so the invalidation is decided when it is known what the read has seen.
 */
static void change_mark(struct notify *n, struct mark *m, uint64_t index, uint32_t writer)
{
    const struct tracker *t = tracker_of(&n->tracking, m);
    if (t != NULL && tracker_is_writer(t, writer)) {
        return;
    }
    if (!list_is_empty(&m->fresh_link)) {
        m->changed = MAX(m->changed, index);
    } else if (t == NULL || index > m->seen) {
        remove_mark(n, m);
    }
}

void marks_change(struct notify *n, const struct key_change *change, uint32_t writer)
{
    struct tracking *k = &n->tracking;
    struct omap_item item;
    uint64_t client_id = 0;
    if (k->stamps != NULL) {
        stamp_change(k, change->key, writer);
    }
    while (k->marks.count > 0) {
        n->steps += NOTIFY_MARK_STEPS;
        if (!omap_seek(&k->marks, name_of(k, change->key, client_id), &item) ||
            !bytes_equal(key_of(mark_of(&item)), change->key)) {
            return;
        }
        client_id = mark_of(&item)->client_id + 1;
        change_mark(n, mark_of(&item), change->index, writer);
    }
}

void marks_end_read(struct tracker *t, uint64_t number, uint64_t index)
{
    while (!list_is_empty(&t->fresh)) {
        struct mark *m = container_of(t->fresh.next, struct mark, fresh_link);
        if (m->read > number) {
            return;
        }
        list_remove(&m->fresh_link);
        m->seen = index;
        if (m->changed > m->seen) {
            remove_mark(t->notify, m);
        }
    }
}

void marks_forget(struct tracker *t)
{
    t->marks_from = t->notify->tracking.read_last + 1;
    list_move_all(&t->notify->tracking.void_marks, &t->marks);
    while (list_take_first(&t->fresh) != NULL) {
    }
}

static bool has_too_many(const struct notify *n)
{
    const uint64_t *most = n->options.marks_max;
    return most != NULL && *most > 0 && n->tracking.marks.count > *most;
}

bool marks_catch_up(struct notify *n)
{
    struct tracking *k = &n->tracking;
    k->marking_steps = 0;
    while (k->owed_at < k->owed.size && k->marking_steps < NOTIFY_TURN_STEPS) {
        struct owed mark;
        memcpy(&mark, k->owed.data + k->owed_at, sizeof mark);
        struct bytes key = bytes_of(k->owed.data + k->owed_at + sizeof mark, mark.key_size);
        make_mark(k, tracker_find(k, mark.client_id), mark, key);
        k->owed_at += sizeof mark + key.size;
    }
    if (k->owed_at < k->owed.size) {
        return false;
    }
    k->owed_at = 0;
    buf_clear(&k->owed, NOTIFY_BYTES_KEPT);
    sweep(n, SWEEP_MARKS);
    if (!list_is_empty(&k->void_marks)) {
        return false;
    }
    for (unsigned i = 0; i < SWEEP_MARKS && has_too_many(n); i++) {
        remove_mark(n, container_of(k->marks_by_age.next, struct mark, age_link));
    }
    return !has_too_many(n);
}
