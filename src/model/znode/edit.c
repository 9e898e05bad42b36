#include "model/znode/edit.h"

#include "model/keyspace/budget.h"
#include "model/keyspace/set.h"
#include "model/keyspace/zset.h"
#include "model/znode/acl.h"
#include "model/znode/path.h"

#define CONFIG_PATH "/zookeeper/config"

static const char *const built_in[ZNODE_BUILT_IN] = {
    "/",
    "/zookeeper",
    CONFIG_PATH,
    "/zookeeper/quota",
};
static const struct bytes none;

void znode_note(struct znode_edit *e, enum zk_event event, const struct znode *node)
{
    if (e->rows.call->changed != NULL && !znode_is_staged(&e->rows, node->path)) {
        bool is_public = znode_acl_allows(node->acl, none, ZK_MAY_READ);
        buf_append_u32(&e->events, event);
        buf_append_sized(&e->events, node->path);
        buf_append_sized(&e->events, is_public ? none : node->acl);
    }
}

/* ---- what follows from a node ---------------------------------------------------------------- */

/* Adds a member if `step` is 1, and removes it if that is -1. Returns false if nothing changes. */
static bool change_set(struct znode_edit *e,
                       enum znode_row row,
                       struct bytes name,
                       struct bytes member,
                       int step)
{
    struct tree t;
    znode_open_set(&e->rows, row, name, &t);
    bool is_changed = tree_is_good(&t) &&
                      (step > 0 ? set_add(&t, member, e->rows.call->seed) : set_remove(&t, member));
    znode_close_set(&e->rows, &t);
    return is_changed;
}

static uint64_t due_of(const struct znode *node, uint64_t now_ms)
{
    if (node->ttl_ms == 0 || node->stat.children > 0) {
        return 0;
    }
    if (node->ttl_ms != ZNODE_CONTAINER_TTL) {
        return (uint64_t)node->stat.mtime + (uint64_t)node->ttl_ms + 1;
    }
    bool is_emptied = node->creates > 0 && node->due_ms == 0;
    return is_emptied ? now_ms + ZNODE_CONTAINER_GRACE_MS : node->due_ms;
}

static void set_due(struct znode_edit *e, struct znode *node, uint64_t due_ms)
{
    if (due_ms == node->due_ms) {
        return;
    }
    struct tree t;
    struct bytes first;
    double score = (double)due_ms;
    node->due_ms = due_ms;
    znode_open_set(&e->rows, ZNODE_ROW_DUE, none, &t);
    if (due_ms != 0) {
        (void)zset_put(&t, node->path, &score, 0, e->rows.call->seed);
    } else {
        (void)zset_remove(&t, node->path);
    }
    e->summary.due_ms = 0;
    if (tree_is_good(&t) && t.count > 0) {
        tree_range(&t, 0, 1, TREE_FORWARD);
        e->summary.due_ms = zset_next(&t, &first, &score) ? (uint64_t)score : 0;
    }
    znode_close_set(&e->rows, &t);
}

/* The row must be read before it is replaced, but its pages need not. */
static size_t read_size(struct znode_edit *e, const struct znode *node)
{
    struct string s;
    if (!znode_has_data_row(node)) {
        return node->data.size;
    }
    znode_open_data(&e->rows, node, &s);
    znode_close_data(&e->rows, &s);
    return s.size;
}

static void set_data(struct znode_edit *e, struct znode *node, struct bytes data)
{
    bool had_row = znode_has_data_row(node);
    e->summary.bytes -= read_size(e, node);
    e->summary.bytes += data.size;
    node->stat.data_length = (int32_t)data.size;
    node->data = znode_has_data_row(node) ? none : data;
    if (znode_has_data_row(node)) {
        if (!had_row) {
            znode_know_absent(&e->rows, ZNODE_ROW_DATA, node->path);
        }
        znode_put_row(&e->rows, ZNODE_ROW_DATA, node->path, data);
    } else if (had_row) {
        znode_delete_row(&e->rows, ZNODE_ROW_DATA, node->path);
    }
}

/* The counts of a stage end at its top. */
void znode_count_above(struct znode_edit *e, struct bytes path, int64_t more)
{
    struct znode ancestor;
    bool is_staged = znode_is_staged(&e->rows, path);
    e->summary.nodes += is_staged ? 0 : (uint64_t)more;
    for (path = znode_path_parent(path);
         is_staged ? znode_is_staged(&e->rows, path) : !znode_path_is_root(path);
         path = znode_path_parent(path)) {
        if (!znode_require(&e->rows, znode_find(&e->rows, path, &ancestor))) {
            return;
        }
        ancestor.descendants += more;
        znode_save(e, &ancestor);
    }
}

/* Counts a node that comes, if `step` is 1, or goes, if that is -1. This saves the parent. */
static void count(struct znode_edit *e, struct znode *parent, const struct znode *node, int step)
{
    ensure(step == 1 || step == -1);
    uint64_t owner = (uint64_t)node->stat.ephemeral_owner;
    if (owner != 0) {
        struct bytes name = znode_session_name(&owner);
        znode_require(&e->rows, change_set(e, ZNODE_ROW_EPHEMERALS, name, node->path, step));
        e->summary.ephemerals += (uint64_t)step;
    }
    e->summary.bytes += (uint64_t)step * node->path.size;
    parent->stat.children += step;
    parent->descendants += znode_path_is_root(parent->path) ? 0 : step;
    znode_note(e, ZK_EVENT_CHILDREN, parent);
    znode_save(e, parent);
    znode_count_above(e, parent->path, step);
}

/* ---- changes --------------------------------------------------------------------------------- */

void znode_save(struct znode_edit *e, struct znode *node)
{
    set_due(e, node, due_of(node, e->rows.call->now_ms));
    buf_clear(&e->value, SIZE_MAX);
    znode_encode(node, &e->value);
    znode_put_row(&e->rows, ZNODE_ROW_NODE, node->path, buf_bytes(&e->value));
    e->is_changed = true;
}

bool znode_insert(struct znode_edit *e, struct znode *parent, struct znode *node, struct bytes data)
{
    ensure(bytes_equal(parent->path, znode_path_parent(node->path)));
    ensure(node->path.size <= LIMIT_ZNODE_PATH_BYTES);
    if (parent->stat.children == 0) {
        znode_know_absent(&e->rows, ZNODE_ROW_CHILDREN, parent->path);
    }
    if (znode_path_is_root(node->path) ||
        !change_set(e, ZNODE_ROW_CHILDREN, parent->path, znode_path_name(node->path), 1)) {
        return false;
    }
    znode_know_absent(&e->rows, ZNODE_ROW_NODE, node->path);
    znode_note(e, ZK_EVENT_CREATED, node);
    set_data(e, node, data);
    znode_save(e, node);
    count(e, parent, node, 1);
    return true;
}

void znode_update(struct znode_edit *e, struct znode *node, struct bytes data)
{
    znode_note(e, ZK_EVENT_DATA, node);
    set_data(e, node, data);
    znode_save(e, node);
}

void znode_remove(struct znode_edit *e, struct znode *parent, struct znode *node)
{
    struct bytes name = znode_path_name(node->path);
    ensure(bytes_equal(parent->path, znode_path_parent(node->path)));
    znode_require(&e->rows, node->stat.children == 0);
    znode_require(&e->rows, change_set(e, ZNODE_ROW_CHILDREN, parent->path, name, -1));
    znode_note(e, ZK_EVENT_DELETED, node);
    set_due(e, node, 0);
    set_data(e, node, none);
    znode_delete_row(&e->rows, ZNODE_ROW_NODE, node->path);
    if (!znode_is_staged(&e->rows, parent->path)) {
        parent->stat.pzxid = (int64_t)e->summary.zxid;
    }
    count(e, parent, node, -1);
    e->rows.call->may_pass_lock = node->stat.ephemeral_owner != 0 && parent->stat.children > 0;
}

void znode_link(struct znode_edit *e, struct znode *parent, const struct znode *node, int step)
{
    struct bytes name = znode_path_name(node->path);
    ensure(bytes_equal(parent->path, znode_path_parent(node->path)));
    znode_require(&e->rows, change_set(e, ZNODE_ROW_CHILDREN, parent->path, name, step));
    znode_note(e, step > 0 ? ZK_EVENT_CREATED : ZK_EVENT_DELETED, node);
    parent->creates += step > 0 ? 1 : 0;
    parent->stat.pzxid = (int64_t)e->summary.zxid;
    count(e, parent, node, step);
}

/* ---- the edit -------------------------------------------------------------------------------- */

bool znode_is_built_in(struct bytes path)
{
    for (unsigned i = 0; i < ZNODE_BUILT_IN; i++) {
        if (bytes_equal_text(path, built_in[i])) {
            return true;
        }
    }
    return false;
}

/* Makes the nodes of a new ZooKeeper, with the same Stats. */
static void plant(struct znode_edit *e)
{
    static const char read_only[] = "\0\0\0\1\0\0\0\1\0\0\0\5world\0\0\0\6anyone";
    struct znode parent = {.path = bytes_of_text(built_in[0]), .data = bytes_of_text("")};
    znode_know_absent(&e->rows, ZNODE_ROW_NODE, parent.path);
    znode_save(e, &parent);
    e->summary.nodes = 1;
    e->summary.bytes = parent.path.size;
    for (unsigned i = 1; i < ZNODE_BUILT_IN; i++) {
        struct znode node = {.path = bytes_of_text(built_in[i])};
        if (bytes_equal_text(node.path, CONFIG_PATH)) {
            node.acl = bytes_of(read_only, sizeof read_only - 1);
            node.stat.aversion = -1;
        }
        znode_require(&e->rows,
                      znode_find(&e->rows, znode_path_parent(node.path), &parent) &&
                          znode_insert(e, &parent, &node, bytes_of_text("")));
    }
    buf_clear(&e->events, SIZE_MAX);
}

void znode_edit_begin(struct znode_edit *e, struct znode_call *call)
{
    write_set_init(&e->changes, call->view);
    view_select(&e->changes.base, call->database);
    buf_init(&e->events, BUF_UNBOUNDED);
    buf_init(&e->value, BUF_UNBOUNDED);
    znode_rows_open(&e->rows, call, &e->changes.base, true);
    e->bytes_max = LIMIT_ZNODE_WRITE_BYTES;
    e->summary = call->summary;
    uint64_t least = call->zxid_min + e->summary.offset;
    e->summary.zxid = e->summary.zxid < least ? least : e->summary.zxid + 1;
    if (e->summary.nodes == 0) {
        plant(e);
    }
    e->is_changed = false;
}

void znode_edit_keep_budget(struct znode_edit *e)
{
    uint64_t budget = e->rows.call->budget;
    e->bytes_max = budget > 0 ? MIN(e->bytes_max, BUDGET_HELD_FACTOR * budget) : e->bytes_max;
}

bool znode_edit_is_full(const struct znode_edit *e)
{
    return e->rows.read_bytes > e->bytes_max || e->changes.written_bytes > e->bytes_max;
}

static bool commit(struct znode_edit *e)
{
    struct znode_call *call = e->rows.call;
    ensure(e->is_changed && !call->has_new_zxid); /* An edit takes one zxid, once. */
    buf_clear(&e->value, SIZE_MAX);
    znode_summary_encode(&e->summary, &e->value);
    if (e->summary.has_stages) {
        buf_append_bytes(&e->value, e->rows.stages);
    }
    znode_put_row(&e->rows, ZNODE_ROW_SUMMARY, none, buf_bytes(&e->value));
    enum status status = e->rows.has_stopped ? STATUS_BUSY : write_set_commit(&e->changes);
    /* The edit has read each key, or knows that it is absent, so only a bad disk fails here. */
    if (status == STATUS_BUSY || !znode_require(&e->rows, status == STATUS_OK)) {
        return false;
    }
    call->summary = e->summary;
    call->has_new_zxid = true;
    for (struct decoder d = decoder_of(buf_bytes(&e->events)); d.rest.size > 0;) {
        struct znode_event event = {.zxid = e->summary.zxid};
        event.event = (enum zk_event)decode_u32(&d);
        event.path = decode_sized(&d);
        event.acl = decode_sized(&d);
        ensure(!d.has_failed && call->changed != NULL); /* znode_note has written it. */
        call->changed(call->ctx, &event);
    }
    return true;
}

bool znode_edit_end(struct znode_edit *e)
{
    bool is_done = !e->rows.has_stopped && (!e->is_changed || commit(e));
    ensure(e->rows.call->has_new_zxid == (is_done && e->is_changed));
    write_set_deinit(&e->changes);
    buf_deinit(&e->events);
    buf_deinit(&e->value);
    return is_done;
}
