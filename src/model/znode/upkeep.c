/* The writes that no request describes: those of sessions, and of time. They check no ACL. */
#include "model/keyspace/zset.h"
#include "model/znode/edit.h"
#include "model/znode/path.h"

/* So many nodes are fetched together. */
#define BATCH 128u
#define SWEPT_MAX 1024u

_Static_assert(LIMIT_ZNODES_AT_ONCE % BATCH == 0, "a session's end stops behind a whole batch");

static bool next_path(struct tree *t, uint64_t now_ms, struct bytes *out_path)
{
    struct item item = {0};
    double due_ms = 0;
    if (t->type == OBJECT_TYPE_ZSET) {
        return zset_next(t, out_path, &due_ms) && due_ms <= (double)now_ms;
    }
    bool is_there = tree_next(t, &item);
    *out_path = item.field;
    return is_there;
}

/* Copies the first paths of a set, because removing their nodes changes it. */
static bool list_batch(struct znode_rows *r, enum znode_row row, struct bytes name, struct buf *out)
{
    struct tree t;
    buf_clear(out, SIZE_MAX);
    znode_open_set(r, row, name, &t);
    uint64_t count = row == ZNODE_ROW_DUE ? zset_count(&t) : t.count;
    tree_range(&t, 0, MIN(count, BATCH), TREE_FORWARD);
    for (struct bytes path; next_path(&t, r->call->now_ms, &path);) {
        znode_require(r, path.size <= LIMIT_ZNODE_PATH_BYTES);
        buf_append_sized(out, path);
    }
    znode_close_set(r, &t);
    return out->size > 0 && !r->has_stopped;
}

static void remove_batch(struct znode_edit *e, struct bytes paths)
{
    struct znode_rows *r = &e->rows;
    for (struct decoder d = decoder_of(paths); d.rest.size > 0;) {
        struct bytes path = decode_sized(&d);
        znode_expect_row(r, ZNODE_ROW_NODE, path);
        znode_expect_row(r, ZNODE_ROW_NODE, znode_path_parent(path));
        znode_expect_row(r, ZNODE_ROW_CHILDREN, znode_path_parent(path));
    }
    for (struct decoder d = decoder_of(paths); d.rest.size > 0 && !znode_edit_is_full(e);) {
        struct bytes path = decode_sized(&d);
        struct znode parent;
        struct znode node;
        if (znode_require(r, znode_find(r, znode_path_parent(path), &parent)) &&
            znode_require(r, znode_find(r, path, &node))) {
            znode_remove(e, &parent, &node);
        }
    }
}

/* Removes up to `most` of the nodes in a set. Returns true if more are left. */
static bool remove_listed(struct znode_edit *e, enum znode_row row, struct bytes name, size_t most)
{
    struct buf paths = buf_empty(BUF_UNBOUNDED);
    znode_edit_keep_budget(e);
    bool has_more = list_batch(&e->rows, row, name, &paths);
    for (size_t done = 0; has_more && done < most && !znode_edit_is_full(e); done += BATCH) {
        remove_batch(e, buf_bytes(&paths));
        has_more = list_batch(&e->rows, row, name, &paths);
    }
    buf_deinit(&paths);
    return has_more;
}

bool znode_advance(struct znode_call *call)
{
    struct znode_edit e;
    znode_edit_begin(&e, call);
    e.is_changed = true;
    return znode_edit_end(&e);
}

bool znode_end_session(struct znode_call *call)
{
    struct znode_edit e;
    struct bytes name = znode_session_name(&call->session);
    znode_edit_begin(&e, call);
    call->is_unfinished = remove_listed(&e, ZNODE_ROW_EPHEMERALS, name, LIMIT_ZNODES_AT_ONCE);
    e.is_changed = true;
    return znode_edit_end(&e);
}

bool znode_sweep(struct znode_call *call)
{
    struct znode_edit e;
    znode_edit_begin(&e, call);
    e.rows.sees_staged = true; /* A flushed subtree may have nodes that are due. */
    (void)remove_listed(&e, ZNODE_ROW_DUE, (struct bytes){0}, SWEPT_MAX);
    return znode_edit_end(&e);
}
