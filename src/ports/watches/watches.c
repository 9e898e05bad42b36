/* This file reads the feed, and merges its events with each watcher's replies by their zxids. */
#include "base/limits.h"
#include "base/mem.h"
#include "messaging/notify/znodes.h"
#include "model/znode/path.h"
#include "ports/watches/internal.h"

/* Each event tells the client that its session is in this state. */
#define STATE_CONNECTED 3
/* Offering an event to a binding costs this many steps of the feed's turn. */
#define OFFER_STEPS 100u
/* Each byte of its ACL adds so many, because each watcher is checked against that. */
#define ACL_BYTE_STEPS 10u
#define PACKET_BYTES_KEPT (16u * KIB)

/* The watchers that hold an event share it. */
struct watch_event {
    uint64_t refs;
    uint64_t id;
    struct znode_change change; /* points into `bytes` */
    uint8_t bytes[];
};

struct held {
    struct list link;
    struct watch_event *event;
    struct watch_binding *binding; /* pinned */
};

/* ---- events ---------------------------------------------------------------------------------- */

static struct watch_event *event_create(struct watches *all, const struct znode_change *c)
{
    struct watch_event *e = mem_alloc(sizeof *e + c->path.size + c->acl.size);
    *e = (struct watch_event){.refs = 1, .id = ++all->id_last, .change = *c};
    e->change.path = bytes_copy(e->bytes, c->path);
    e->change.acl = bytes_copy(e->bytes + c->path.size, c->acl);
    return e;
}

static void event_unref(struct watch_event *e)
{
    if (--e->refs == 0) {
        mem_free(e);
    }
}

void watcher_send(struct watcher *w, enum zk_event type, struct bytes path)
{
    struct buf *out = &w->watches->packet;
    size_t begin = jute_begin_packet(out);
    jute_put_i32(out, ZK_XID_EVENT);
    jute_put_i64(out, -1);
    jute_put_i32(out, ZK_OK);
    jute_put_i32(out, (int32_t)type);
    jute_put_i32(out, STATE_CONNECTED);
    jute_put_bytes(out, path);
    jute_end_packet(out, begin);
    w->watches->counts.events++;
    w->events->send(w, buf_bytes(out));
    buf_clear(out, PACKET_BYTES_KEPT);
}

/* Returns the binding's watches that the change fires. */
static unsigned kinds_fired(const struct watch_binding *m, const struct znode_change *c)
{
    static const uint8_t by_type[] = {
        [ZNODE_CHANGE_CREATED] = WATCH_DATA | WATCH_PERSISTENT_DATA | WATCH_RECURSIVE,
        [ZNODE_CHANGE_DELETED] = WATCH_ONE_SHOT | WATCH_PERSISTENT | WATCH_RECURSIVE,
        [ZNODE_CHANGE_DATA] = WATCH_DATA | WATCH_PERSISTENT_DATA | WATCH_RECURSIVE,
        [ZNODE_CHANGE_CHILDREN] = WATCH_CHILDREN | WATCH_PERSISTENT_CHILDREN,
    };
    unsigned kinds = m->kinds & by_type[c->type];
    return c->path.size == m->path->size ? kinds : kinds & WATCH_RECURSIVE;
}

/* A connection gets an event once, however many of its watches that fires. */
static void fire(struct watch_binding *m, const struct watch_event *e)
{
    struct watcher *w = m->watcher;
    const struct znode_change *c = &e->change;
    unsigned fired = kinds_fired(m, c);
    watch_binding_set(m, m->kinds & ~(fired & WATCH_ONE_SHOT));
    if (fired != 0 && w->told != e->id && (c->acl.size == 0 || w->events->may_read(w, c->acl))) {
        w->told = e->id;
        watcher_send(w, (enum zk_event)c->type, c->path);
    }
}

/* ---- order ----------------------------------------------------------------------------------- */

static uint64_t held_bytes(const struct watch_event *e)
{
    return sizeof(struct held) + sizeof *e + e->change.path.size + e->change.acl.size;
}

static void hold(struct watch_binding *m, struct watch_event *e)
{
    struct watcher *w = m->watcher;
    size_t most =
        znode_changes_bytes_max(w->watches->options.packet_bytes_max, LIMIT_HELD_EVENTS_BYTES);
    if (w->held_bytes + held_bytes(e) > most) {
        watcher_lose(w);
        return;
    }
    struct held *h = mem_alloc(sizeof *h);
    *h = (struct held){.event = e, .binding = m};
    list_append(&w->held, &h->link);
    m->pins++;
    e->refs++;
    w->held_bytes += held_bytes(e);
    w->memory += held_bytes(e);
    w->events->wake(w);
}

/* Fires the held events up to that zxid. A lost watcher only drops them. */
static void release(struct watcher *w, uint64_t zxid)
{
    list_drain(link, &w->held) {
        struct held *h = container_of(link, struct held, link);
        if (h->event->change.zxid > zxid) {
            list_insert_before(w->held.next, link);
            return;
        }
        if (!w->is_lost) {
            fire(h->binding, h->event);
        }
        w->held_bytes -= held_bytes(h->event);
        w->memory -= held_bytes(h->event);
        watch_binding_unpin(h->binding);
        event_unref(h->event);
        mem_free(h);
    }
}

/* This may free the binding, and its path. */
static void offer(struct watch_binding *m, struct watch_event *e)
{
    struct watcher *w = m->watcher;
    bool may_fire = m->pins > 0 || kinds_fired(m, &e->change) != 0;
    if (!may_fire || w->is_lost || e->change.zxid <= w->zxid) {
        return;
    }
    if (w->begun > w->answered || !list_is_empty(&w->held)) {
        hold(m, e);
        return;
    }
    m->pins++;
    fire(m, e);
    watch_binding_unpin(m);
}

void watcher_wait(struct watcher *w)
{
    if (list_is_empty(&w->wait_link)) {
        list_append(&w->watches->waiting, &w->wait_link);
    }
}

bool watcher_reply(struct watcher *w, struct watcher_reply *inout_reply)
{
    uint64_t zxid = inout_reply->zxid;
    ensure(w->is_lost || w->begun > w->answered); /* The reply that has lost it may come again. */
    release(w, zxid);
    if (w->is_lost) {
        return false;
    }
    if (w->armed > 0 && zxid > w->zxid && zxid > w->watches->zxid) {
        w->awaited = zxid;
        watcher_wait(w);
        return false;
    }
    w->zxid = MAX(w->zxid, zxid);
    w->answered++;
    watch_requests_settle(w, inout_reply);
    return !w->is_lost;
}

void watcher_flush(struct watcher *w)
{
    if (w->begun == w->answered) {
        release(w, UINT64_MAX);
    }
}

void watcher_lose(struct watcher *w)
{
    if (!w->is_lost) {
        w->is_lost = true;
        w->watches->counts.lost++;
        w->events->wake(w);
    }
}

/* ---- the feed -------------------------------------------------------------------------------- */

/* Returns the steps done. */
static uint64_t offer_at(struct watches *all,
                         struct bytes path,
                         bool is_recursive,
                         struct watch_event *e)
{
    struct watched_path *p = watched_path_find(all, path);
    uint64_t steps = path.size;
    if (p == NULL) {
        return steps;
    }
    struct list *bindings = is_recursive ? &p->recursive_bindings : &p->bindings;
    /* The list's head may be freed with its last binding. */
    for (struct list *link = list_is_empty(bindings) ? NULL : bindings->next; link != NULL;) {
        struct watch_binding *m = container_of(link, struct watch_binding, path_link);
        link = link->next != bindings ? link->next : NULL;
        offer(m, e);
        steps += OFFER_STEPS + ACL_BYTE_STEPS * e->change.acl.size;
    }
    return steps;
}

static uint64_t offer_to_all(struct watches *all, const struct znode_change *c)
{
    struct watch_event *e = event_create(all, c);
    uint64_t steps = offer_at(all, c->path, false, e);
    for (struct bytes path = c->path; all->recursive_count > 0; path = znode_path_parent(path)) {
        steps += offer_at(all, path, true, e);
        if (path.size <= 1 || c->type == ZNODE_CHANGE_CHILDREN) {
            break;
        }
    }
    event_unref(e);
    return steps;
}

static void on_gap(struct notify_reader *reader)
{
    struct watches *all = container_of(reader, struct watches, reader);
    list_each(link, &all->watchers) {
        struct watcher *w = container_of(link, struct watcher, link);
        if (w->binding_count > 0) {
            watcher_lose(w);
        }
    }
}

static bool watches_below(const struct watcher *w, struct bytes top)
{
    list_each(link, &w->bindings) {
        const struct watch_binding *m = container_of(link, struct watch_binding, watcher_link);
        struct bytes path = bytes_of(m->path->path, m->path->size);
        if (path.size > top.size ? znode_path_is_within(path, top)
                                 : m->is_recursive && znode_path_is_within(top, path)) {
            return true;
        }
    }
    return false;
}

/* The gap of a subtree leaves the clients of other applications alone (ZK-22). */
static void on_gap_below(struct watches *all, const struct znode_change *c)
{
    list_each(link, &all->watchers) {
        struct watcher *w = container_of(link, struct watcher, link);
        if (c->zxid > w->zxid && watches_below(w, c->path)) {
            watcher_lose(w);
        }
    }
}

static uint64_t on_changed(struct notify_reader *reader, const struct key_change *record)
{
    struct watches *all = container_of(reader, struct watches, reader);
    struct znode_change c;
    if (!znode_change_of(record, &c)) {
        on_gap(reader);
    } else if (c.type == ZNODE_CHANGE_END) {
        all->zxid = c.zxid;
    } else if (c.type == ZNODE_CHANGE_SESSION) {
        all->options.session_changed(all->options.owner, c.session, c.version);
    } else if (c.type == ZNODE_CHANGE_GAP) {
        on_gap_below(all, &c);
    } else if (all->paths.count > 0) {
        return offer_to_all(all, &c);
    }
    return 0;
}

static void on_flushed(struct notify_reader *reader)
{
    struct watches *all = container_of(reader, struct watches, reader);
    bool is_ready = notify_is_ready(all->options.feed);
    struct list waiting;
    list_take_all(&waiting, &all->waiting);
    list_drain(link, &waiting) {
        struct watcher *w = container_of(link, struct watcher, wait_link);
        if (w->awaits_feed && is_ready) {
            w->awaits_feed = false;
            w->events->wake(w);
        }
        if (w->awaited != 0 && w->awaited <= all->zxid) {
            w->awaited = 0;
            w->events->wake(w);
        }
        if (w->awaits_feed || w->awaited != 0) {
            watcher_wait(w);
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void watcher_init(struct watcher *w, struct watches *all, const struct watcher_events *events)
{
    *w = (struct watcher){.watches = all, .events = events, .id = ++all->id_last};
    list_init(&w->wait_link);
    list_init(&w->bindings);
    list_init(&w->requests);
    list_init(&w->held);
    list_append(&all->watchers, &w->link);
    notify_read(all->options.feed, &all->reader);
}

void watcher_deinit(struct watcher *w)
{
    if (w->watches == NULL) {
        return;
    }
    w->is_lost = true;
    release(w, UINT64_MAX);
    watch_requests_clear(w);
    watch_bindings_clear(w);
    ensure(w->memory == 0);
    list_remove(&w->wait_link);
    list_remove(&w->link);
    if (list_is_empty(&w->watches->watchers)) {
        notify_read(w->watches->options.feed, NULL);
    }
    w->watches = NULL;
}

struct watches *watches_create(const struct watches_options *options)
{
    struct watches *all = mem_alloc_zero(sizeof *all);
    all->options = *options;
    all->reader =
        (struct notify_reader){.changed = on_changed, .gap = on_gap, .flushed = on_flushed};
    omap_init(&all->paths);
    omap_init(&all->bindings);
    all->paths.seed = all->bindings.seed = options->hash_seed;
    list_init(&all->watchers);
    list_init(&all->waiting);
    buf_init(&all->packet, BUF_UNBOUNDED);
    return all;
}

void watches_destroy(struct watches *all)
{
    if (all == NULL) {
        return;
    }
    ensure(list_is_empty(&all->watchers) && all->paths.count == 0);
    omap_deinit(&all->paths);
    omap_deinit(&all->bindings);
    buf_deinit(&all->packet);
    mem_free(all);
}

struct watches_counts watches_count(const struct watches *all)
{
    struct watches_counts counts = all->counts;
    counts.paths = all->paths.count;
    return counts;
}
