#include "sim/checkers/znodes/watches.h"

/* These are in the order of the lists of setWatches2. */
enum kind {
    KIND_DATA = 1,
    KIND_EXISTS = 2, /* on a node that is absent */
    KIND_CHILD = 4,
    KIND_PERSISTENT = 8,
    KIND_RECURSIVE = 16,
    KINDS_ALL = 31,
};

/* These are the one-shot watches that each event ends. */
static const unsigned spent_by[] = {
    [ZK_EVENT_CREATED] = KIND_DATA | KIND_EXISTS,
    [ZK_EVENT_DELETED] = KIND_DATA | KIND_EXISTS | KIND_CHILD,
    [ZK_EVENT_DATA] = KIND_DATA | KIND_EXISTS,
    [ZK_EVENT_CHILDREN] = KIND_CHILD,
};

void model_watches_init(struct model_watches *w, const struct model_tree *tree, bool has_login)
{
    *w = (struct model_watches){.tree = tree, .has_login = has_login};
    omap_init(&w->kinds);
    buf_init(&w->due, SIZE_MAX / 2);
}

void model_watches_deinit(struct model_watches *w)
{
    omap_deinit(&w->kinds);
    buf_deinit(&w->due);
}

static unsigned kinds_at(const struct model_watches *w, struct bytes path)
{
    struct omap_item item;
    return omap_get(&w->kinds, path, &item) ? item.value->data[0] : 0;
}

static void edit(struct model_watches *w, struct bytes path, unsigned added, unsigned removed)
{
    uint8_t kinds = (uint8_t)((kinds_at(w, path) | added) & ~removed);
    if (kinds == 0) {
        omap_remove(&w->kinds, path);
    } else {
        omap_put(&w->kinds, path, blob_copy(bytes_of(&kinds, 1)));
    }
}

/* ---- events ---------------------------------------------------------------------------------- */

/* A watch ends even if the client may not read the node, and so is told nothing. */
static bool meet(struct model_watches *w, const struct model_change *c)
{
    bool is_watched = (kinds_at(w, c->path) & (spent_by[c->event] | KIND_PERSISTENT)) != 0;
    if (is_watched) {
        edit(w, c->path, 0, spent_by[c->event]);
    }
    for (struct bytes p = c->path; !is_watched && c->event != ZK_EVENT_CHILDREN && p.size > 0;
         p = model_parent_of(p)) {
        is_watched = (kinds_at(w, p) & KIND_RECURSIVE) != 0;
    }
    return is_watched && (w->has_login || !c->is_private);
}

/* Goes through the changes up to this zxid, and stops at the first that makes an event. */
static const struct model_change *advance(struct model_watches *w, int64_t zxid)
{
    const struct model_change *c = NULL;
    while ((c = model_tree_change(w->tree, w->next)) != NULL && c->zxid <= zxid) {
        w->next++;
        if (meet(w, c)) {
            return c;
        }
    }
    return NULL;
}

/* It works on a copy, because a reply may still set a watch for one of these changes. */
const struct model_change *model_watches_owed(const struct model_watches *w, int64_t zxid)
{
    const struct model_change *c = model_tree_change(w->tree, w->next);
    if (w->due.size > 0) {
        return (const void *)w->due.data;
    }
    if (c == NULL || c->zxid > zxid || w->kinds.count == 0) {
        return NULL;
    }
    struct model_watches copy = *w;
    const struct omap_node *at = NULL;
    omap_init(&copy.kinds);
    for (struct omap_item item; omap_next(&w->kinds, &at, &item);) {
        omap_put(&copy.kinds, item.key, blob_ref(item.value));
    }
    c = advance(&copy, zxid);
    omap_deinit(&copy.kinds);
    return c;
}

int64_t model_watches_fire(struct model_watches *w, enum zk_event event, struct bytes path)
{
    const struct model_change *c = w->due.size == 0 ? advance(w, INT64_MAX) : NULL;
    for (; c != NULL; c = c->is_unordered ? advance(w, c->zxid) : NULL) {
        buf_append(&w->due, c, sizeof *c);
    }
    struct model_change *due = (void *)w->due.data;
    size_t count = w->due.size / sizeof due[0];
    for (size_t i = 0; i < count; i++) {
        if (due[i].event == event && bytes_equal(due[i].path, path)) {
            due[i] = due[count - 1];
            w->due.size -= sizeof due[0];
            return due[0].zxid;
        }
    }
    return 0;
}

/* ---- a new connection ------------------------------------------------------------------------ */

void model_watches_save(const struct model_watches *w, int64_t zxid, struct buf *out)
{
    if (w->kinds.count == 0) {
        return;
    }
    jute_put_i32(out, ZK_SET_WATCHES2);
    jute_put_i64(out, zxid);
    for (unsigned kind = KIND_DATA; kind <= KIND_RECURSIVE; kind *= 2) {
        const struct omap_node *at = NULL;
        size_t begin = out->size;
        uint32_t count = 0;
        jute_put_i32(out, 0);
        for (struct omap_item item; omap_next(&w->kinds, &at, &item);) {
            if ((item.value->data[0] & kind) != 0) {
                jute_put_bytes(out, item.key);
                put_u32_be(out->data + begin, ++count);
            }
        }
    }
}

static enum zk_event missed_by(unsigned kind, const struct model_node *n, int64_t seen)
{
    if (kind == KIND_EXISTS || kind > KIND_CHILD) {
        return kind == KIND_EXISTS && n != NULL ? ZK_EVENT_CREATED : ZK_EVENT_NONE;
    }
    if (n == NULL) {
        return ZK_EVENT_DELETED;
    }
    if (kind == KIND_DATA) {
        return n->stat.mzxid > seen || n->imported_zxid > seen ? ZK_EVENT_DATA : ZK_EVENT_NONE;
    }
    return n->stat.pzxid > seen || n->imported_zxid > seen ? ZK_EVENT_CHILDREN : ZK_EVENT_NONE;
}

static void restore(struct model_watches *w, struct decoder *in, int64_t zxid)
{
    int64_t seen = jute_i64(in);
    for (unsigned kind = KIND_DATA; kind <= KIND_RECURSIVE; kind *= 2) {
        for (uint32_t left = jute_count(in); left > 0; left--) {
            struct model_change c = {.zxid = zxid, .path = jute_bytes(in)};
            c.event = missed_by(kind, model_tree_find(w->tree, c.path, zxid), seen);
            if (c.event == ZK_EVENT_NONE) {
                edit(w, c.path, kind, 0);
            } else {
                buf_append(&w->due, &c, sizeof c);
            }
        }
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Versions of ZooKeeper disagree about narrower types, so the clients always name "any". */
static int32_t look_up(struct model_watches *w, struct bytes path, bool removes)
{
    int32_t error = kinds_at(w, path) != 0 ? ZK_OK : ZK_NO_WATCHER;
    edit(w, path, 0, removes ? KINDS_ALL : 0);
    return error;
}

int32_t model_watches_answer(struct model_watches *w,
                             struct bytes request,
                             int64_t zxid,
                             int32_t error)
{
    struct decoder in = decoder_of(request);
    int32_t opcode = jute_i32(&in);
    const struct model_change *owed = advance(w, zxid);
    ensure(owed == NULL);
    if (opcode == ZK_SET_WATCHES2) {
        restore(w, &in, zxid);
        return error;
    }
    struct bytes path = jute_bytes(&in);
    bool is_listing = opcode == ZK_GET_CHILDREN || opcode == ZK_GET_CHILDREN2;
    if (opcode == ZK_CHECK_WATCHES || opcode == ZK_REMOVE_WATCHES) {
        return look_up(w, path, opcode == ZK_REMOVE_WATCHES);
    }
    if (opcode == ZK_ADD_WATCH) {
        edit(w, path, jute_i32(&in) == 0 ? KIND_PERSISTENT : KIND_RECURSIVE, 0);
    } else if (opcode == ZK_EXISTS && jute_bool(&in)) {
        edit(w, path, error == ZK_OK ? KIND_DATA : KIND_EXISTS, 0);
    } else if ((is_listing || opcode == ZK_GET_DATA) && error == ZK_OK && jute_bool(&in)) {
        edit(w, path, is_listing ? KIND_CHILD : KIND_DATA, 0);
    }
    return error;
}
