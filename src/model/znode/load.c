#include "model/znode/load.h"

#include "model/znode/acl.h"
#include "model/znode/path.h"

bool znode_surpass(struct znode_edit *e, int64_t zxid)
{
    if ((uint64_t)zxid >= e->summary.zxid) {
        e->summary.zxid = (uint64_t)zxid + 1;
    }
    /* Clients see this zxid at once, unlike that of a tree which is closed as a whole (ZK-5). */
    if (e->summary.has_stages) {
        e->summary.offset = e->summary.zxid - e->rows.call->zxid_min;
    }
    return (uint64_t)zxid <= ZNODE_LOADED_ZXID_MAX;
}

/* Repetitions in an ACL are imported too. */
static bool take_acl(struct znode_rows *r, struct bytes sent, struct bytes *out_acl)
{
    struct buf resolved = buf_empty(BUF_UNBOUNDED);
    bool is_valid = znode_spend(r, WORK_ITEM * sent.size) &&
                    znode_acl_resolve(sent, r->call->auth_ids, r->call->level, &resolved);
    *out_acl = resolved.size > 0 ? sent : (struct bytes){0};
    buf_deinit(&resolved);
    return is_valid;
}

static enum zk_error insert(struct znode_edit *e, struct znode *node, struct bytes data)
{
    struct znode parent;
    if (!znode_find(&e->rows, znode_path_parent(node->path), &parent)) {
        return ZK_NO_NODE;
    }
    if (!znode_may_have_child(&parent)) {
        return ZK_BAD_ARGUMENTS;
    }
    /* To a parent that is in use, the ancestor of a subtree is a new child like any other. */
    if (e->summary.has_stages && !znode_is_staged(&e->rows, parent.path)) {
        parent.creates++;
        parent.stat.pzxid = (int64_t)e->summary.zxid;
    }
    return znode_insert(e, &parent, node, data) ? ZK_OK : ZK_NODE_EXISTS;
}

enum zk_error znode_load(struct znode_edit *e, const struct znode_request *q)
{
    struct znode old;
    struct bytes acl;
    if (!e->rows.call->is_import) {
        return ZK_NO_AUTH;
    }
    if (!znode_path_is_valid(q->path) || q->stat.ephemeral_owner != 0 ||
        !znode_surpass(e, q->stat.czxid) || !znode_surpass(e, q->stat.mzxid) ||
        !znode_surpass(e, q->stat.pzxid)) {
        return ZK_BAD_ARGUMENTS;
    }
    if (!take_acl(&e->rows, q->acl, &acl)) {
        return ZK_INVALID_ACL;
    }
    bool is_there = znode_find(&e->rows, q->path, &old);
    struct znode node = old;
    node.stat = q->stat;
    node.stat.children = old.stat.children;
    node.stat.data_length = old.stat.data_length;
    node.creates = ((uint32_t)q->stat.cversion + (uint32_t)q->stat.children) / 2;
    node.ttl_ms = 0;
    node.acl = acl;
    node.staged_zxid = e->summary.has_stages ? (int64_t)e->summary.zxid : 0;
    if (!is_there) {
        return insert(e, &node, q->data);
    }
    if (old.stat.ephemeral_owner != 0) {
        return ZK_NODE_EXISTS;
    }
    znode_update(e, &node, q->data);
    return ZK_OK;
}
