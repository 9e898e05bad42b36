/* The requests that write. Each checks in ZooKeeper's order, which decides between two errors. */
#include <inttypes.h>

#include "model/znode/acl.h"
#include "model/znode/edit.h"
#include "model/znode/load.h"
#include "model/znode/path.h"
#include "model/znode/reply.h"
#include "model/znode/request.h"

/* ZooKeeper has 40 bits for a TTL. */
#define TTL_MS_MAX ((INT64_C(1) << 40) - 1)

struct writer {
    struct znode_edit edit;
    struct buf *out;
    struct buf acl;
    struct buf path; /* with its sequence number */
    bool is_large;
};

static bool has_ttl(int32_t mode)
{
    return mode == ZK_MODE_TTL || mode == ZK_MODE_TTL_SEQUENTIAL;
}

static bool is_sequential(int32_t mode)
{
    return mode == ZK_MODE_SEQUENTIAL || mode == ZK_MODE_EPHEMERAL_SEQUENTIAL ||
           mode == ZK_MODE_TTL_SEQUENTIAL;
}

static bool is_mode_valid(const struct znode_request *q)
{
    if (has_ttl(q->mode)) {
        return q->ttl_ms > 0 && q->ttl_ms <= TTL_MS_MAX;
    }
    return q->mode >= 0 && q->mode <= ZK_MODE_CONTAINER &&
           (q->opcode != ZK_CREATE_TTL || q->ttl_ms < 0);
}

/* This much of a path is checked before its parent is looked up. */
static bool names_parent(struct bytes path)
{
    return znode_path_name(path).size < path.size && memchr(path.data, 0, path.size) == NULL;
}

static enum zk_error check_version(const struct znode_request *q, int32_t version)
{
    return q->version == ZK_ANY_VERSION || q->version == version ? ZK_OK : ZK_BAD_VERSION;
}

/* A version that has wrapped around skips the one that no client could ask for. */
static int32_t next_version(int32_t version)
{
    int32_t next = (int32_t)((uint32_t)version + 1);
    return next == ZK_ANY_VERSION ? 0 : next;
}

static bool resolve_acl(struct writer *w, const struct znode_request *q)
{
    return znode_spend(&w->edit.rows, WORK_ITEM * q->acl.size) &&
           znode_acl_resolve(q->acl,
                             w->edit.rows.call->auth_ids,
                             w->edit.rows.call->level,
                             &w->acl);
}

static struct znode new_node(struct writer *w, const struct znode_request *q, uint32_t number)
{
    const struct znode_call *call = w->edit.rows.call;
    struct znode node = {.path = q->path, .acl = buf_bytes(&w->acl)};
    node.stat.czxid = node.stat.mzxid = node.stat.pzxid = (int64_t)w->edit.summary.zxid;
    node.stat.ctime = node.stat.mtime = (int64_t)call->now_ms;
    if (q->mode == ZK_MODE_EPHEMERAL || q->mode == ZK_MODE_EPHEMERAL_SEQUENTIAL) {
        node.stat.ephemeral_owner = (int64_t)call->session;
    } else if (q->mode == ZK_MODE_CONTAINER) {
        node.ttl_ms = ZNODE_CONTAINER_TTL;
    } else if (has_ttl(q->mode)) {
        node.ttl_ms = q->ttl_ms;
    }
    if (is_sequential(q->mode)) {
        buf_clear(&w->path, SIZE_MAX);
        buf_append_bytes(&w->path, q->path);
        buf_printf(&w->path, "%010" PRId32, (int32_t)number);
        node.path = buf_bytes(&w->path);
    }
    return node;
}

static enum zk_error insert(struct writer *w,
                            struct znode *parent,
                            struct znode *node,
                            struct bytes data)
{
    if (parent->stat.ephemeral_owner != 0) {
        return ZK_NO_CHILDREN_FOR_EPHEMERALS;
    }
    if (parent->stat.children == INT32_MAX) {
        return ZK_QUOTA_EXCEEDED;
    }
    if (znode_is_staged(&w->edit.rows, node->path)) {
        return znode_find(&w->edit.rows, node->path, node) ? ZK_NODE_EXISTS : ZK_NO_AUTH;
    }
    return znode_insert(&w->edit, parent, node, data) ? ZK_OK : ZK_NODE_EXISTS;
}

static enum zk_error create(struct writer *w, const struct znode_request *q, bool shows_stat)
{
    struct znode parent;
    if (!is_mode_valid(q) || !names_parent(q->path)) {
        return ZK_BAD_ARGUMENTS;
    }
    if (!resolve_acl(w, q)) {
        return ZK_INVALID_ACL;
    }
    enum zk_error error =
        znode_reach(&w->edit.rows, znode_path_parent(q->path), ZK_MAY_CREATE, &parent);
    if (error != ZK_OK) {
        return error;
    }
    struct znode node = new_node(w, q, parent.creates++);
    parent.stat.pzxid = node.stat.czxid;
    error = znode_path_is_valid(node.path) ? insert(w, &parent, &node, q->data) : ZK_BAD_ARGUMENTS;
    jute_put_bytes(w->out, node.path);
    if (shows_stat) {
        jute_put_stat(w->out, &node.stat);
    }
    return error;
}

static enum zk_error delete_node(struct writer *w, const struct znode_request *q)
{
    struct znode_rows *r = &w->edit.rows;
    struct znode parent;
    struct znode node;
    if (!names_parent(q->path) || znode_is_built_in(q->path)) {
        return ZK_BAD_ARGUMENTS;
    }
    enum zk_error error = znode_reach(r, znode_path_parent(q->path), ZK_MAY_DELETE, &parent);
    if (error == ZK_OK) {
        error = znode_find(r, q->path, &node) ? check_version(q, node.stat.version) : ZK_NO_NODE;
    }
    if (error != ZK_OK) {
        return error;
    }
    if (node.stat.children > 0) {
        return ZK_NOT_EMPTY;
    }
    if (znode_is_staged(r, node.path)) {
        return ZK_NO_AUTH;
    }
    znode_remove(&w->edit, &parent, &node);
    return ZK_OK;
}

static enum zk_error check(struct writer *w,
                           const struct znode_request *q,
                           unsigned permission,
                           struct znode *out_node)
{
    if (!znode_path_is_valid(q->path)) {
        return ZK_BAD_ARGUMENTS;
    }
    bool sets_acl = q->opcode == ZK_SET_ACL;
    if (sets_acl && !resolve_acl(w, q)) {
        return ZK_INVALID_ACL;
    }
    enum zk_error error = znode_reach(&w->edit.rows, q->path, permission, out_node);
    int32_t version = sets_acl ? out_node->stat.aversion : out_node->stat.version;
    return error != ZK_OK ? error : check_version(q, version);
}

static enum zk_error set_data(struct writer *w, const struct znode_request *q)
{
    struct znode node;
    enum zk_error error = check(w, q, ZK_MAY_WRITE, &node);
    if (error == ZK_OK) {
        node.stat.version = next_version(node.stat.version);
        node.stat.mzxid = (int64_t)w->edit.summary.zxid;
        node.stat.mtime = (int64_t)w->edit.rows.call->now_ms;
        znode_update(&w->edit, &node, q->data);
        jute_put_stat(w->out, &node.stat);
    }
    return error;
}

static enum zk_error set_acl(struct writer *w, const struct znode_request *q)
{
    struct znode node;
    enum zk_error error = check(w, q, ZK_MAY_ADMIN, &node);
    if (error == ZK_OK) {
        node.stat.aversion = next_version(node.stat.aversion);
        node.acl = buf_bytes(&w->acl);
        znode_save(&w->edit, &node);
        jute_put_stat(w->out, &node.stat);
    }
    return error;
}

/* Runs a request or a part, and appends the body that a reply to `opcode` has. */
static enum zk_error run(struct writer *w, const struct znode_request *q, int32_t opcode)
{
    struct znode node;
    switch (opcode) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
    case ZK_CREATE_TTL:
        return create(w, q, opcode != ZK_CREATE);
    case ZK_DELETE:
        return delete_node(w, q);
    case ZK_SET_DATA:
        return set_data(w, q);
    case ZK_SET_ACL:
        return set_acl(w, q);
    case ZK_CHECK:
        return check(w, q, ZK_MAY_READ, &node);
    case ZK_LOAD:
        return znode_load(&w->edit, q);
    default:
        return ZK_UNIMPLEMENTED;
    }
}

/* Within a multi, it is the mode of a create that decides whether its reply has a Stat. */
static int32_t opcode_of_result(const struct znode_request *part)
{
    switch (part->opcode) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
    case ZK_CREATE_TTL:
        return part->mode >= ZK_MODE_CONTAINER ? ZK_CREATE2 : ZK_CREATE;
    default:
        return part->opcode;
    }
}

/* Returns false if a part has failed. */
static bool run_multi(struct writer *w, struct bytes list)
{
    struct decoder d = decoder_of(list);
    struct znode_request part;
    enum zk_error error = ZK_OK;
    size_t body = w->out->size;
    size_t tried = 0;
    for (; error == ZK_OK && znode_request_next(&d, &part); tried++) {
        if (w->is_large && tried % ZNODE_PARTS_AHEAD == 0) {
            znode_expect_parts(&w->edit.rows, d);
        }
        int32_t opcode = opcode_of_result(&part);
        jute_put_part(w->out, opcode, ZK_OK);
        error = znode_edit_is_full(&w->edit) ? ZK_BAD_ARGUMENTS : run(w, &part, opcode);
    }
    if (error != ZK_OK) {
        w->out->size = body;
        for (size_t i = 1; i <= tried; i++) {
            znode_reply_failed_part(w->out, i < tried ? ZK_OK : error);
        }
        while (znode_request_next(&d, &part)) {
            znode_reply_failed_part(w->out, ZK_NOT_TRIED);
        }
    }
    jute_put_parts_end(w->out);
    return error == ZK_OK;
}

bool znode_write(struct znode_call *call, struct bytes request, struct buf *out_reply)
{
    struct writer w;
    struct znode_request q;
    size_t at = znode_reply_begin(out_reply);
    w.out = out_reply;
    buf_init(&w.acl, BUF_UNBOUNDED);
    buf_init(&w.path, BUF_UNBOUNDED);
    znode_edit_begin(&w.edit, call);
    /* The steps of an import had such sizes at earlier levels too, and so keep their limit. */
    w.is_large = znode_request_is_large(request) && !call->is_import;
    if (w.is_large) {
        w.edit.bytes_max =
            MIN(request.size * (LIMIT_ZNODE_WRITE_BYTES / MIB), LIMIT_ZNODE_LARGE_WRITE_BYTES);
    }
    /* Neither a step of an import nor a deletion may fail for lack of memory. */
    if (call->budget > 0 && !call->is_import && znode_access_of(request) != ZNODE_FREES) {
        znode_edit_keep_budget(&w.edit);
    }
    enum zk_error error = ZK_OK;
    bool is_good = false;
    if (!znode_request_decode(request, &q)) {
        error = q.error;
    } else if (q.opcode == ZK_MULTI) {
        is_good = run_multi(&w, q.list);
    } else {
        error = run(&w, &q, q.opcode);
        is_good = error == ZK_OK;
    }
    w.edit.is_changed = w.edit.is_changed && is_good;
    bool is_done = znode_edit_end(&w.edit);
    ensure(is_good || !call->has_new_zxid); /* A request that fails changes nothing. */
    buf_deinit(&w.acl);
    buf_deinit(&w.path);
    znode_reply_end(out_reply, at, call->summary.zxid, error);
    if (!is_done) {
        out_reply->size = at;
    }
    return is_done;
}
