#include "sim/checkers/znodes/tree.h"

#include <stdio.h>

#include "base/mem.h"

#define CONTAINER_GRACE_MS 5000

/* This is one request as it is read and answered. */
struct step {
    struct model_tree *tree;
    struct model_call *call;
    struct decoder in;
    struct buf *out;
    bool is_unordered;
};

/* ---- states ---------------------------------------------------------------------------------- */

struct bytes model_parent_of(struct bytes path)
{
    size_t size = path.size - 1;
    while (path.data[size] != '/') {
        size--;
    }
    return bytes_of(path.data, size == 0 && path.size > 1 ? 1 : size);
}

bool model_is_within(struct bytes path, struct bytes top)
{
    while (path.size > top.size) {
        path = model_parent_of(path);
    }
    return bytes_equal(path, top);
}

static const struct model_node *as_of(const struct model_node *n, int64_t zxid)
{
    while (n != NULL && n->zxid > zxid) {
        n = n->before;
    }
    return n != NULL && !n->is_deleted ? n : NULL;
}

const struct model_node *model_tree_find(const struct model_tree *t,
                                         struct bytes path,
                                         int64_t zxid)
{
    return as_of(omap_get_pointer(&t->nodes, path), zxid);
}

const struct model_node *model_tree_next(const struct model_tree *t,
                                         int64_t zxid,
                                         const struct omap_node **at)
{
    for (struct omap_item item; omap_next(&t->nodes, at, &item);) {
        const struct model_node *n = as_of(omap_pointer_of(&item), zxid);
        if (n != NULL && n->path.size > 1) {
            return n;
        }
    }
    return NULL;
}

const struct model_change *model_tree_change(const struct model_tree *t, size_t index)
{
    const struct model_change *all = (const void *)t->changes.data;
    return index < t->changes.size / sizeof all[0] ? &all[index] : NULL;
}

/* Returns a copy of the node, which is its state from this zxid on. */
static struct model_node *revise(struct model_tree *t, const struct model_node *old, int64_t zxid)
{
    struct model_node *n = mem_alloc(sizeof *n + old->path.size);
    *n = *old;
    n->path = bytes_copy(n + 1, old->path);
    n->zxid = zxid;
    n->before = omap_get_pointer(&t->nodes, n->path);
    omap_put_pointer(&t->nodes, n->path, n);
    buf_append(&t->versions, &n, sizeof(void *));
    return n;
}

static void roll_back(struct model_tree *t, size_t versions_size)
{
    while (t->versions.size > versions_size) {
        struct model_node *n = NULL;
        t->versions.size -= sizeof(void *);
        memcpy(&n, t->versions.data + t->versions.size, sizeof(void *));
        omap_put_pointer(&t->nodes, n->path, n->before);
        mem_free(n);
    }
}

void model_tree_init(struct model_tree *t)
{
    omap_init(&t->nodes);
    omap_init(&t->closed);
    buf_init(&t->versions, SIZE_MAX / 2);
    buf_init(&t->changes, SIZE_MAX / 2);
    (void)revise(t, &(struct model_node){.path = bytes_of_text("/")}, 0);
}

void model_tree_deinit(struct model_tree *t)
{
    roll_back(t, 0);
    omap_deinit(&t->nodes);
    omap_deinit(&t->closed);
    buf_deinit(&t->versions);
    buf_deinit(&t->changes);
}

/* The clients use two ACLs, of which the open one has a single entry. */
static bool is_private(const struct model_node *n)
{
    struct decoder d = decoder_of(n->acl);
    return jute_i32(&d) > 1;
}

static int32_t check_access(const struct model_call *call, const struct model_node *n)
{
    if (n == NULL) {
        return ZK_NO_NODE;
    }
    return is_private(n) && !call->has_login ? ZK_NO_AUTH : ZK_OK;
}

/* Returns the opcode of the next part of a multi, or ZK_FAILED_PART at the end. */
static int32_t next_part(struct decoder *in)
{
    int32_t opcode = jute_i32(in);
    (void)jute_bool(in);
    (void)jute_i32(in);
    ensure(!in->has_failed);
    return opcode;
}

static void put_failed_part(struct buf *out, int32_t error)
{
    jute_put_part(out, ZK_FAILED_PART, error);
    jute_put_i32(out, error);
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* Appends a count and the names of children, the paths of ephemerals, or only the count. */
static void list(const struct model_tree *t,
                 const struct model_call *call,
                 int32_t opcode,
                 struct bytes path,
                 struct buf *out)
{
    const struct omap_node *at = NULL;
    size_t begin = out->size;
    uint32_t count = 0;
    jute_put_i32(out, 0);
    for (const struct model_node *n; (n = model_tree_next(t, call->zxid, &at)) != NULL;) {
        if (n->path.size < path.size || memcmp(n->path.data, path.data, path.size) != 0) {
            continue;
        }
        struct bytes rest = bytes_of(n->path.data + path.size, n->path.size - path.size);
        if (opcode == ZK_GET_ALL_CHILDREN_NUMBER) {
            count += rest.size > 0 && rest.data[0] == '/' ? 1 : 0;
        } else if (opcode != ZK_GET_EPHEMERALS && model_parent_of(n->path).size == path.size) {
            jute_put_bytes(out, bytes_of(rest.data + 1, rest.size - 1));
            count++;
        } else if (opcode == ZK_GET_EPHEMERALS &&
                   (uint64_t)n->stat.ephemeral_owner == call->session) {
            jute_put_bytes(out, n->path);
            count++;
        }
    }
    put_u32_be(out->data + begin, count);
}

static int32_t read_node(const struct model_tree *t,
                         const struct model_call *call,
                         int32_t opcode,
                         struct bytes path,
                         struct buf *out)
{
    const struct model_node *n = model_tree_find(t, path, call->zxid);
    int32_t error = check_access(call, n);
    if (n == NULL || (error != ZK_OK && opcode != ZK_EXISTS && opcode != ZK_GET_ACL)) {
        return error;
    }
    if (opcode == ZK_GET_DATA) {
        jute_put_nullable(out, n->data);
    } else if (opcode == ZK_GET_ACL) {
        buf_append_bytes(out, n->acl);
    } else if (opcode != ZK_EXISTS) {
        list(t, call, opcode, path, out);
    }
    if (opcode != ZK_GET_CHILDREN && opcode != ZK_GET_ALL_CHILDREN_NUMBER) {
        jute_put_stat(out, &n->stat);
    }
    return ZK_OK;
}

static void read_many(const struct model_tree *t,
                      const struct model_call *call,
                      struct decoder *in,
                      struct buf *out)
{
    for (int32_t opcode; (opcode = next_part(in)) != ZK_FAILED_PART; (void)jute_bool(in)) {
        size_t begin = out->size;
        jute_put_part(out, opcode, ZK_OK);
        int32_t error = read_node(t, call, opcode, jute_bytes(in), out);
        if (error != ZK_OK) {
            out->size = begin;
            put_failed_part(out, error);
        }
    }
    jute_put_parts_end(out);
}

int32_t model_tree_read(const struct model_tree *t,
                        const struct model_call *call,
                        struct bytes request,
                        struct buf *out)
{
    struct decoder in = decoder_of(request);
    int32_t opcode = jute_i32(&in);
    switch (opcode) {
    case ZK_SET_WATCHES2:
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        return ZK_OK;
    case ZK_ADD_WATCH:
        jute_put_i32(out, 0);
        return ZK_OK;
    case ZK_SYNC:
        jute_put_bytes(out, jute_bytes(&in));
        return ZK_OK;
    case ZK_GET_EPHEMERALS:
        list(t, call, opcode, jute_bytes(&in), out);
        return ZK_OK;
    case ZK_MULTI_READ:
        read_many(t, call, &in, out);
        return ZK_OK;
    default:
        return read_node(t, call, opcode, jute_bytes(&in), out);
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

static const struct model_node *find(const struct step *s, struct bytes path)
{
    return model_tree_find(s->tree, path, INT64_MAX);
}

static struct model_node *change(struct step *s, const struct model_node *old, enum zk_event event)
{
    struct model_node *n = revise(s->tree, old, s->call->zxid);
    struct model_change c = {
        .zxid = n->zxid,
        .event = event,
        .path = n->path,
        .is_private = is_private(n),
        .is_unordered = s->is_unordered,
        .at_us = s->call->at_us,
    };
    if (event != ZK_EVENT_NONE) {
        buf_append(&s->tree->changes, &c, sizeof c);
    }
    s->call->has_changed = true;
    return n;
}

static struct model_node *change_parent(struct step *s, struct bytes path, int32_t more_children)
{
    struct model_node *parent = change(s, find(s, model_parent_of(path)), ZK_EVENT_CHILDREN);
    parent->stat.children += more_children;
    parent->stat.cversion++;
    parent->stat.pzxid = s->call->zxid;
    return parent;
}

static void set_data(const struct step *s, struct model_node *n, struct bytes data)
{
    n->data = data;
    n->stat.data_length = (int32_t)data.size;
    n->stat.mzxid = s->call->zxid;
    n->stat.mtime = s->call->now_ms;
}

static int32_t create(struct step *s, int32_t opcode, struct bytes path)
{
    char name[MODEL_PATH_BYTES];
    struct model_node n = {.path = path};
    set_data(s, &n, jute_bytes(&s->in));
    n.acl = jute_acl(&s->in);
    n.mode = (enum zk_mode)jute_i32(&s->in);
    n.ttl_ms = opcode == ZK_CREATE_TTL ? jute_i64(&s->in) : 0;
    const struct model_node *parent = find(s, model_parent_of(path));
    if (parent == NULL) {
        return ZK_NO_NODE;
    }
    if (n.mode == ZK_MODE_SEQUENTIAL || n.mode == ZK_MODE_EPHEMERAL_SEQUENTIAL ||
        n.mode == ZK_MODE_TTL_SEQUENTIAL) {
        (void)snprintf(name, sizeof name, "%.*s%010d", (int)path.size, path.data, parent->creates);
        n.path = bytes_of_text(name);
    }
    if (find(s, n.path) != NULL) {
        return ZK_NODE_EXISTS;
    }
    if (parent->stat.ephemeral_owner != 0) {
        return ZK_NO_CHILDREN_FOR_EPHEMERALS;
    }
    if (omap_has(&s->tree->closed, n.path) || omap_has(&s->tree->closed, parent->path)) {
        return ZK_NO_AUTH;
    }
    if (n.mode == ZK_MODE_EPHEMERAL || n.mode == ZK_MODE_EPHEMERAL_SEQUENTIAL) {
        n.stat.ephemeral_owner = (int64_t)s->call->session;
    }
    n.stat.czxid = n.stat.pzxid = s->call->zxid;
    n.stat.ctime = s->call->now_ms;
    (void)change(s, &n, ZK_EVENT_CREATED);
    change_parent(s, n.path, 1)->creates++;
    jute_put_bytes(s->out, n.path);
    if (opcode != ZK_CREATE) {
        jute_put_stat(s->out, &n.stat);
    }
    return ZK_OK;
}

static void delete_node(struct step *s, const struct model_node *n)
{
    change(s, n, ZK_EVENT_DELETED)->is_deleted = true;
    change_parent(s, n->path, -1)->emptied_ms = s->call->now_ms;
}

/* All these requests name a node and end with a version. */
static int32_t update(struct step *s, int32_t opcode, const struct model_node *old)
{
    struct bytes value = {0};
    if (opcode == ZK_SET_DATA || opcode == ZK_SET_ACL) {
        value = opcode == ZK_SET_DATA ? jute_bytes(&s->in) : jute_acl(&s->in);
    }
    int32_t version = jute_i32(&s->in);
    int32_t error = check_access(s->call, old);
    if (old == NULL || (error != ZK_OK && (opcode == ZK_SET_DATA || opcode == ZK_CHECK))) {
        return error;
    }
    bool is_closed = omap_has(&s->tree->closed, old->path);
    if (is_closed && (opcode == ZK_SET_DATA || opcode == ZK_SET_ACL)) {
        return ZK_NO_AUTH;
    }
    if (version != ZK_ANY_VERSION &&
        version != (opcode == ZK_SET_ACL ? old->stat.aversion : old->stat.version)) {
        return ZK_BAD_VERSION;
    }
    if (opcode == ZK_DELETE && old->stat.children > 0) {
        return ZK_NOT_EMPTY;
    }
    if (opcode == ZK_DELETE && is_closed) {
        return ZK_NO_AUTH;
    }
    if (opcode == ZK_DELETE) {
        delete_node(s, old);
    } else if (opcode == ZK_SET_DATA) {
        struct model_node *n = change(s, old, ZK_EVENT_DATA);
        set_data(s, n, value);
        n->stat.version++;
        jute_put_stat(s->out, &n->stat);
    } else if (opcode == ZK_SET_ACL) {
        struct model_node *n = change(s, old, ZK_EVENT_NONE);
        n->acl = value;
        n->stat.aversion++;
        jute_put_stat(s->out, &n->stat);
    }
    return ZK_OK;
}

static int32_t write_one(struct step *s, int32_t opcode)
{
    struct bytes path = jute_bytes(&s->in);
    bool is_create = opcode == ZK_CREATE || opcode == ZK_CREATE2 || opcode == ZK_CREATE_CONTAINER ||
                     opcode == ZK_CREATE_TTL;
    return is_create ? create(s, opcode, path) : update(s, opcode, find(s, path));
}

/* The parts behind one that fails run too, because that is the easiest way to count them. */
static void write_many(struct step *s)
{
    size_t versions_size = s->tree->versions.size;
    size_t changes_size = s->tree->changes.size;
    size_t begin = s->out->size;
    unsigned count = 0;
    unsigned good = 0;
    int32_t first = ZK_OK;
    for (int32_t opcode; (opcode = next_part(&s->in)) != ZK_FAILED_PART; count++) {
        jute_put_part(s->out, opcode, ZK_OK);
        int32_t error = write_one(s, opcode);
        if (first == ZK_OK) {
            first = error;
        }
        good += first == ZK_OK ? 1 : 0;
    }
    if (first != ZK_OK) {
        roll_back(s->tree, versions_size);
        s->tree->changes.size = changes_size;
        s->call->has_changed = false;
        s->out->size = begin;
        for (unsigned i = 0; i < count; i++) {
            put_failed_part(s->out, i < good ? ZK_OK : i == good ? first : ZK_NOT_TRIED);
        }
    }
    jute_put_parts_end(s->out);
}

int32_t model_tree_write(struct model_tree *t,
                         struct model_call *call,
                         struct bytes request,
                         struct buf *out)
{
    struct step s = {.tree = t, .call = call, .in = decoder_of(request), .out = out};
    int32_t opcode = jute_i32(&s.in);
    if (opcode != ZK_MULTI) {
        return write_one(&s, opcode);
    }
    write_many(&s);
    return ZK_OK;
}

/* ---- what the server deletes ----------------------------------------------------------------- */

static bool is_owned(const struct model_node *n, const struct model_call *call)
{
    return (uint64_t)n->stat.ephemeral_owner == call->session;
}

static bool is_due(const struct model_node *n, const struct model_call *call)
{
    if (n->stat.children > 0) {
        return false;
    }
    if (n->mode == ZK_MODE_CONTAINER) {
        return n->creates > 0 && n->emptied_ms + CONTAINER_GRACE_MS <= call->now_ms;
    }
    return n->ttl_ms > 0 && n->stat.mtime + n->ttl_ms < call->now_ms;
}

static unsigned delete_all(struct model_tree *t,
                           struct model_call *call,
                           bool (*must_go)(const struct model_node *, const struct model_call *))
{
    struct step s = {.tree = t, .call = call, .is_unordered = true};
    const struct omap_node *at = NULL;
    unsigned count = 0;
    for (const struct model_node *n; (n = model_tree_next(t, INT64_MAX, &at)) != NULL;) {
        if (must_go(n, call)) {
            delete_node(&s, n);
            count++;
            at = NULL; /* Its parent may be due now. */
        }
    }
    return count;
}

unsigned model_tree_end_session(struct model_tree *t, struct model_call *call)
{
    call->has_changed = true;
    return delete_all(t, call, is_owned);
}

unsigned model_tree_sweep(struct model_tree *t, struct model_call *call)
{
    return delete_all(t, call, is_due);
}

bool model_tree_awaits_sweep(const struct model_tree *t, int64_t until_ms)
{
    const struct omap_node *at = NULL;
    for (const struct model_node *n; (n = model_tree_next(t, INT64_MAX, &at)) != NULL;) {
        if (is_due(n, &(struct model_call){.now_ms = until_ms})) {
            return true;
        }
    }
    return false;
}

/* ---- imports --------------------------------------------------------------------------------- */

void model_tree_close(struct model_tree *t, struct model_call *call, struct bytes top, bool stays)
{
    struct step s = {.tree = t, .call = call, .is_unordered = true};
    const struct omap_node *at = NULL;
    omap_put(&t->closed, top, NULL);
    if (stays) {
        struct model_node *n = change(&s, find(&s, top), ZK_EVENT_NONE);
        n->mode = 0;
        n->ttl_ms = 0;
        return;
    }
    for (const struct model_node *n; (n = model_tree_next(t, INT64_MAX, &at)) != NULL;) {
        if (n->stat.children == 0 && model_is_within(n->path, top)) {
            delete_node(&s, n);
            at = NULL;
        }
    }
}

void model_tree_import(struct model_tree *t,
                       struct model_call *call,
                       const struct model_node *node,
                       bool is_counted)
{
    struct step s = {.tree = t, .call = call, .is_unordered = true};
    bool is_new = find(&s, node->path) == NULL;
    change(&s, node, is_new ? ZK_EVENT_CREATED : ZK_EVENT_DATA)->imported_zxid = call->zxid;
    if (is_counted) {
        struct model_node *parent =
            change(&s, find(&s, model_parent_of(node->path)), ZK_EVENT_CHILDREN);
        parent->stat.children++;
        parent->stat.cversion--;
    } else if (is_new) {
        change_parent(&s, node->path, 1)->creates++;
    }
}
