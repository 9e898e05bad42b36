/*
 * A request binds its paths before it is sent, so that no later change passes unseen. Its watches
 * are set or removed only with its reply, which gives them their place among the changes (ZK-14).
 */
#include "base/limits.h"
#include "base/mem.h"
#include "ports/watches/internal.h"

struct item {
    struct watch_binding *binding; /* pinned */
    uint8_t kinds;
};

struct watch_request {
    struct list link;
    uint64_t number; /* among all requests of the watcher */
    int32_t opcode;
    int32_t error; /* If not 0, the request has no effect. */
    size_t count;
    struct item items[];
};

/* ---- decoding -------------------------------------------------------------------------------- */

/* A request is decoded twice: to count its paths, and then to bind them. */
struct scan {
    struct decoder d;
    struct watcher *watcher;
    struct item *items; /* NULL while counting */
    size_t count;
};

static void note(struct scan *s, struct bytes path, unsigned kinds)
{
    if (kinds != 0 && s->items != NULL) {
        struct watch_binding *m = watch_binding_pin(s->watcher, path, kinds == WATCH_RECURSIVE);
        s->items[s->count] = (struct item){m, (uint8_t)kinds};
    }
    s->count += kinds != 0 ? 1 : 0;
}

static void scan_read(struct scan *s, int32_t opcode)
{
    struct bytes path = jute_bytes(&s->d);
    unsigned kind = opcode == ZK_EXISTS || opcode == ZK_GET_DATA ? WATCH_DATA : WATCH_CHILDREN;
    note(s, path, jute_bool(&s->d) ? kind : 0);
}

static void scan_lists(struct scan *s, int32_t opcode)
{
    static const uint8_t lists[] = {WATCH_DATA,
                                    WATCH_DATA,
                                    WATCH_CHILDREN,
                                    WATCH_PERSISTENT,
                                    WATCH_RECURSIVE};
    (void)jute_i64(&s->d);
    for (size_t i = 0; i < (opcode == ZK_SET_WATCHES ? 3 : sizeof lists); i++) {
        for (uint32_t left = jute_count(&s->d); left > 0; left--) {
            note(s, jute_bytes(&s->d), lists[i]);
        }
    }
}

/* Decodes a path, and a number that chooses from the kinds. */
static void scan_choice(struct scan *s, const uint8_t *kinds, size_t count)
{
    struct bytes path = jute_bytes(&s->d);
    uint32_t choice = (uint32_t)jute_i32(&s->d);
    unsigned chosen = choice < count ? kinds[choice] : 0;
    decoder_require(&s->d, chosen != 0);
    note(s, path, chosen);
}

static void scan_request(struct scan *s, int32_t opcode)
{
    static const uint8_t modes[] = {WATCH_PERSISTENT, WATCH_RECURSIVE};
    static const uint8_t types[] = {
        [1] = WATCH_CHILDREN | WATCH_PERSISTENT_CHILDREN,
        [2] = WATCH_DATA | WATCH_PERSISTENT_DATA | WATCH_RECURSIVE,
        [3] = WATCH_ONE_SHOT | WATCH_PERSISTENT | WATCH_RECURSIVE,
        [4] = WATCH_PERSISTENT, /* These two came with ZooKeeper 3.9. */
        [5] = WATCH_RECURSIVE,
    };
    switch (opcode) {
    case ZK_EXISTS:
    case ZK_GET_DATA:
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
        scan_read(s, opcode);
        break;
    case ZK_SET_WATCHES:
    case ZK_SET_WATCHES2:
        scan_lists(s, opcode);
        break;
    case ZK_ADD_WATCH:
        scan_choice(s, modes, sizeof modes);
        break;
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        scan_choice(s, types, sizeof types);
        break;
    default: /* ZooKeeper ignores the watch flags in a multiRead. */
        break;
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_restoring(int32_t opcode)
{
    return opcode == ZK_SET_WATCHES || opcode == ZK_SET_WATCHES2;
}

static bool is_removing(int32_t opcode)
{
    return opcode == ZK_CHECK_WATCHES || opcode == ZK_REMOVE_WATCHES;
}

static size_t request_bytes(size_t count)
{
    return sizeof(struct watch_request) + count * sizeof(struct item);
}

static struct watch_request *add_request(struct watcher *w, int32_t opcode, size_t count)
{
    struct watch_request *r = mem_alloc_zero(request_bytes(count));
    r->number = w->begun;
    r->opcode = opcode;
    r->count = count;
    list_append(&w->requests, &r->link);
    w->memory += request_bytes(count);
    return r;
}

static void free_request(struct watcher *w, struct watch_request *r)
{
    for (size_t i = 0; i < r->count; i++) {
        watch_binding_unpin(r->items[i].binding);
    }
    list_remove(&r->link);
    w->memory -= request_bytes(r->count);
    mem_free(r);
}

static void bind_paths(struct watcher *w, int32_t opcode, struct bytes body, size_t count)
{
    uint64_t before = w->binding_count;
    struct watch_request *r = add_request(w, opcode, count);
    scan_request(&(struct scan){.d = decoder_of(body), .watcher = w, .items = r->items}, opcode);
    if (w->binding_count > LIMIT_WATCHED_PATHS && w->binding_count > before &&
        !is_removing(opcode)) {
        free_request(w, r);
        add_request(w, opcode, 0)->error = ZK_BAD_ARGUMENTS;
    }
}

bool watcher_request(struct watcher *w, int32_t opcode, struct bytes body)
{
    struct scan s = {.d = decoder_of(body)};
    scan_request(&s, opcode);
    if (s.count > 0 && !notify_is_ready(w->watches->options.feed)) {
        w->awaits_feed = true;
        watcher_wait(w);
        return false;
    }
    w->begun++;
    if (s.d.has_failed) {
        add_request(w, opcode, 0)->error = ZK_MARSHALLING_ERROR;
    } else if (s.count > LIMIT_ZNODE_PARTS) {
        add_request(w, opcode, 0)->error = ZK_BAD_ARGUMENTS;
    } else if (s.count > 0) {
        bind_paths(w, opcode, body, s.count);
    }
    return true;
}

void watch_requests_clear(struct watcher *w)
{
    list_drain(link, &w->requests) {
        free_request(w, container_of(link, struct watch_request, link));
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static void arm(const struct item *item)
{
    watch_binding_set(item->binding, item->binding->kinds | item->kinds);
}

/* `missed` has an event or ZK_EVENT_NONE for each one-shot watch. */
static void restore(struct watcher *w, const struct watch_request *r, struct bytes missed)
{
    for (size_t i = 0; i < r->count; i++) {
        const struct watched_path *p = r->items[i].binding->path;
        if (i < missed.size && missed.data[i] != ZK_EVENT_NONE) {
            watcher_send(w, (enum zk_event)missed.data[i], bytes_of(p->path, p->size));
        } else {
            arm(&r->items[i]);
        }
    }
}

static int32_t check_or_remove(const struct watch_request *r)
{
    const struct item *item = r->items;
    unsigned found = item->binding->kinds & item->kinds;
    bool is_any = (item->kinds & WATCH_ONE_SHOT) == WATCH_ONE_SHOT;
    /* A client that removes a one-shot watch still relies on the persistent one beside it. */
    if (!is_any && (found & WATCH_ONE_SHOT) != 0) {
        found &= WATCH_ONE_SHOT;
    }
    if (r->opcode == ZK_REMOVE_WATCHES) {
        watch_binding_set(item->binding, item->binding->kinds & ~found);
    }
    return found != 0 ? ZK_OK : ZK_NO_WATCHER;
}

/* Returns the error for the client. */
static int32_t settle(struct watcher *w, const struct watch_request *r, struct watcher_reply reply)
{
    if (reply.error != ZK_OK && (reply.error != ZK_NO_NODE || r->opcode != ZK_EXISTS)) {
        return reply.error;
    }
    if (r->error != ZK_OK) {
        return r->error;
    }
    if (is_removing(r->opcode)) {
        return check_or_remove(r);
    }
    if (is_restoring(r->opcode)) {
        restore(w, r, reply.body);
    } else {
        arm(r->items);
    }
    return reply.error;
}

void watch_requests_settle(struct watcher *w, struct watcher_reply *inout_reply)
{
    if (list_is_empty(&w->requests)) {
        return;
    }
    struct watch_request *r = container_of(w->requests.next, struct watch_request, link);
    if (r->number != w->answered) {
        return;
    }
    inout_reply->error = settle(w, r, *inout_reply);
    if (inout_reply->error != ZK_OK || is_restoring(r->opcode)) {
        inout_reply->body.size = 0;
    }
    /* Clients ignore this reply, and would wait for their events for ever. */
    if (inout_reply->error != ZK_OK && is_restoring(r->opcode)) {
        watcher_lose(w);
    }
    free_request(w, r);
}
