#include "model/znode/subtree.h"

#include "model/znode/path.h"

/* So many children are fetched together. */
#define DROP_BATCH 64u
/* One step drops nodes until it has reached either of these. All replicas must agree on them. */
#define DROPPED_MAX 1024u
#define DROP_READ_BYTES (4u * MIB)
/* The events of a subtree must leave room in the feed for those of other applications. */
#define EVENTS_BYTES_MAX (LIMIT_CHANGES_BYTES / 4)

/* ---- lists of paths, in which each has its size on both sides -------------------------------- */

static void push(struct buf *paths, struct bytes path)
{
    buf_append_sized(paths, path);
    buf_append_u32(paths, (uint32_t)path.size);
}

static size_t listed_size(struct bytes path)
{
    return path.size + 2 * sizeof(uint32_t);
}

static struct bytes path_from(const struct buf *paths, size_t at)
{
    return bytes_of(paths->data + at + sizeof(uint32_t), get_u32_le(paths->data + at));
}

static struct bytes path_before(const struct buf *paths, size_t end)
{
    const uint8_t *size = paths->data + end - sizeof(uint32_t);
    return bytes_of(size - get_u32_le(size), get_u32_le(size));
}

/* Lists the first children, and has their rows fetched together. The parent may be in the list. */
static void push_children(struct znode_rows *r, struct bytes parent, size_t most, struct buf *paths)
{
    struct buf path = buf_empty(BUF_UNBOUNDED);
    size_t at = paths->size;
    struct tree t;
    buf_append_bytes(&path, parent);
    buf_append_text(&path, "/");
    znode_open_set(r, ZNODE_ROW_CHILDREN, parent, &t);
    tree_range(&t, 0, MIN(t.count, most), TREE_FORWARD);
    for (struct item item; paths->size - at <= EVENTS_BYTES_MAX && tree_next(&t, &item);) {
        path.size = parent.size + 1;
        buf_append_bytes(&path, item.field);
        znode_require(r, path.size <= LIMIT_ZNODE_PATH_BYTES);
        push(paths, buf_bytes(&path));
    }
    znode_close_set(r, &t);
    znode_require(r, at < paths->size);
    for (; at < paths->size && znode_spend(r, WORK_SEEK); at += listed_size(path_from(paths, at))) {
        znode_expect_row(r, ZNODE_ROW_NODE, path_from(paths, at));
    }
    buf_deinit(&path);
}

static bool get(struct znode_rows *r, struct bytes path, struct znode *out_node)
{
    return znode_require(r, znode_find(r, path, out_node));
}

/* ---- dropping -------------------------------------------------------------------------------- */

/* Leaves go first, so what is left is a tree again, and the next step needs no cursor. */
bool znode_subtree_drop(struct znode_edit *e, struct bytes top)
{
    struct znode_rows *r = &e->rows;
    struct buf stack = buf_empty(BUF_UNBOUNDED);
    struct znode node;
    struct znode parent;
    unsigned dropped = 0;
    push(&stack, top);
    while (dropped < DROPPED_MAX && (dropped == 0 || r->read_bytes < DROP_READ_BYTES) &&
           get(r, path_before(&stack, stack.size), &node)) {
        if (node.stat.children > 0) {
            push_children(r, node.path, DROP_BATCH, &stack);
        } else if (node.path.size > top.size && get(r, znode_path_parent(node.path), &parent)) {
            znode_remove(e, &parent, &node);
            stack.size -= listed_size(node.path);
            dropped++;
        } else {
            break;
        }
    }
    buf_deinit(&stack);
    return get(r, top, &node) && node.stat.children > 0;
}

/* ---- events ---------------------------------------------------------------------------------- */

/* Adds all below the listed top, parents first. Returns false if their events are too many. */
static bool list_all(struct znode_rows *r, struct buf *paths)
{
    struct znode node;
    uint64_t acl_bytes = 0;
    for (size_t at = 0; at < paths->size && get(r, path_from(paths, at), &node);
         at += listed_size(node.path)) {
        /* Each node causes an event of its own, and one of its parent. */
        acl_bytes += node.acl.size * (1 + (uint64_t)node.stat.children);
        if (node.descendants > LIMIT_ZNODES_AT_ONCE ||
            2 * paths->size + acl_bytes > EVENTS_BYTES_MAX) {
            return false;
        }
        if (node.stat.children > 0) {
            push_children(r, node.path, LIMIT_ZNODES_AT_ONCE, paths);
        }
    }
    return true;
}

static void note_at(struct znode_edit *e, struct bytes path, enum zk_event event)
{
    struct znode node;
    if (get(&e->rows, path, &node)) {
        znode_note(e, event, &node);
    }
}

void znode_subtree_note(struct znode_edit *e, struct bytes top, enum zk_event event)
{
    struct buf paths = buf_empty(BUF_UNBOUNDED);
    ensure(event == ZK_EVENT_CREATED || event == ZK_EVENT_DELETED);
    push(&paths, top);
    size_t first = paths.size;
    if (!list_all(&e->rows, &paths)) {
        note_at(e, top, (enum zk_event)ZNODE_EVENT_GAP);
        note_at(e, top, ZK_EVENT_CHILDREN);
        paths.size = first;
    }
    for (size_t done = 0; first + done < paths.size;) {
        struct bytes path = event == ZK_EVENT_CREATED ? path_from(&paths, first + done)
                                                      : path_before(&paths, paths.size - done);
        note_at(e, path, event);
        note_at(e, znode_path_parent(path), ZK_EVENT_CHILDREN);
        done += listed_size(path);
    }
    buf_deinit(&paths);
}

/* ---- ephemerals ------------------------------------------------------------------------------ */

static void list_sessions(struct znode_rows *r, struct buf *out)
{
    struct tree t;
    znode_open_set(r, ZNODE_ROW_ROSTER, (struct bytes){0}, &t);
    tree_range(&t, 0, t.count, TREE_FORWARD);
    for (struct item item;
         tree_next(&t, &item) && znode_require(r, item.field.size == 1 + sizeof(uint64_t));) {
        buf_append_u64(out, get_u64_be(item.field.data + 1));
    }
    znode_close_set(r, &t);
}

static bool owns_any(struct znode_rows *r, uint64_t session, struct bytes top)
{
    struct tree t;
    bool is_found = false;
    znode_open_set(r, ZNODE_ROW_EPHEMERALS, znode_session_name(&session), &t);
    tree_range(&t, 0, t.count, TREE_FORWARD);
    for (struct item item; !is_found && tree_next(&t, &item);) {
        is_found = znode_path_is_within(item.field, top);
    }
    znode_close_set(r, &t);
    return is_found;
}

bool znode_subtree_has_ephemeral(struct znode_rows *r, struct bytes top)
{
    struct buf sessions = buf_empty(BUF_UNBOUNDED);
    bool is_found = false;
    list_sessions(r, &sessions);
    struct decoder all = decoder_of(buf_bytes(&sessions));
    for (struct decoder d = all; d.rest.size > 0 && znode_spend(r, WORK_SEEK);) {
        uint64_t session = decode_u64(&d);
        znode_expect_row(r, ZNODE_ROW_EPHEMERALS, znode_session_name(&session));
    }
    while (all.rest.size > 0 && !is_found) {
        is_found = owns_any(r, decode_u64(&all), top);
    }
    buf_deinit(&sessions);
    return is_found;
}
