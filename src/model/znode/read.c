/* The requests that read. Each may use only the rows that keys.c names for it. */
#include "base/env/shares.h"
#include "model/znode/acl.h"
#include "model/znode/path.h"
#include "model/znode/reply.h"
#include "model/znode/request.h"
#include "model/znode/rows.h"

struct reader {
    struct znode_rows rows;
    struct buf *out;
    size_t at; /* where the reply begins */
    size_t bytes_max;
};

static bool has_room(const struct reader *r)
{
    return r->out->size - r->at <= r->bytes_max;
}

/* Appends a vector with those members of a set that start with the prefix. */
static void put_members(struct reader *r,
                        enum znode_row row,
                        struct bytes name,
                        struct bytes prefix)
{
    struct tree t;
    size_t at = r->out->size;
    uint32_t count = 0;
    jute_put_i32(r->out, 0);
    znode_open_set(&r->rows, row, name, &t);
    tree_range(&t, 0, t.count, TREE_FORWARD);
    for (struct item item; has_room(r) && tree_next(&t, &item);) {
        if (item.field.size >= prefix.size &&
            bytes_equal(bytes_of(item.field.data, prefix.size), prefix)) {
            jute_put_bytes(r->out, item.field);
            count++;
        }
        (void)pages_spend(&t.pages, item.field.size);
    }
    znode_close_set(&r->rows, &t);
    put_u32_be(r->out->data + at, count);
}

static void put_children(struct reader *r, const struct znode *node)
{
    if (node->stat.children > 0) {
        put_members(r, ZNODE_ROW_CHILDREN, node->path, (struct bytes){0});
    } else {
        jute_put_i32(r->out, 0);
    }
}

static void put_data(struct reader *r, const struct znode *node)
{
    struct string s;
    if (!znode_has_data_row(node)) {
        jute_put_nullable(r->out, node->data);
        return;
    }
    znode_open_data(&r->rows, node, &s);
    if (!string_is_flat(&s) && !r->rows.may_wait) {
        r->rows.view->execution->memory += s.size; /* Reads that hold much memory take turns. */
    }
    if (string_expect(&s, s.size)) {
        jute_put_i32(r->out, (int32_t)s.size);
        /* With room for the Stat, the reply need not grow and be copied. */
        string_read(&s, 0, s.size, buf_reserve(r->out, s.size + sizeof node->stat));
        buf_extend(r->out, s.size);
    }
    znode_close_data(&r->rows, &s);
}

static int32_t descendants_of(const struct reader *r, const struct znode *node)
{
    uint64_t count = znode_path_is_root(node->path) ? r->rows.call->summary.nodes - 1
                                                    : (uint64_t)node->descendants;
    return count < INT32_MAX ? (int32_t)count : INT32_MAX;
}

static enum zk_error exists(struct reader *r, struct bytes path)
{
    struct znode node;
    if (!znode_find(&r->rows, path, &node)) {
        return memchr(path.data, 0, path.size) != NULL ? ZK_BAD_ARGUMENTS : ZK_NO_NODE;
    }
    jute_put_stat(r->out, &node.stat);
    return ZK_OK;
}

static enum zk_error read_node(struct reader *r, const struct znode_request *q)
{
    struct znode node;
    unsigned permissions = q->opcode == ZK_GET_ACL ? ZK_MAY_READ | ZK_MAY_ADMIN : ZK_MAY_READ;
    enum zk_error error = znode_reach(&r->rows, znode_path_or_root(q->path), permissions, &node);
    if (error != ZK_OK) {
        return error;
    }
    if (q->opcode == ZK_GET_DATA &&
        r->out->size - r->at + (size_t)node.stat.data_length > r->bytes_max) {
        r->bytes_max = 0; /* The reply cannot fit, so the data need not be fetched. */
    } else if (q->opcode == ZK_GET_DATA) {
        put_data(r, &node);
    } else if (q->opcode == ZK_GET_ACL) {
        znode_acl_show(node.acl, r->rows.call->auth_ids, r->out);
    } else if (q->opcode == ZK_GET_ALL_CHILDREN_NUMBER) {
        jute_put_i32(r->out, descendants_of(r, &node));
    } else {
        put_children(r, &node);
    }
    if (q->opcode != ZK_GET_CHILDREN && q->opcode != ZK_GET_ALL_CHILDREN_NUMBER) {
        jute_put_stat(r->out, &node.stat);
    }
    return ZK_OK;
}

static void read_parts(struct reader *r, struct bytes list)
{
    struct decoder d = decoder_of(list);
    struct znode_request part;
    for (size_t i = 0; has_room(r) && !r->rows.has_stopped && znode_request_next(&d, &part); i++) {
        if (r->rows.may_wait && i % ZNODE_PARTS_AHEAD == 0) {
            znode_expect_parts(&r->rows, d);
        }
        size_t at = r->out->size;
        jute_put_part(r->out, part.opcode, ZK_OK);
        enum zk_error error = read_node(r, &part);
        if (error != ZK_OK) {
            r->out->size = at;
            znode_reply_failed_part(r->out, error);
        }
    }
    jute_put_parts_end(r->out);
}

static enum zk_event missed_event(struct reader *r,
                                  unsigned vector,
                                  struct bytes path,
                                  int64_t seen)
{
    struct znode node;
    bool is_there = znode_find(&r->rows, znode_path_or_root(path), &node);
    if (vector == ZNODE_EXISTS_WATCHES) {
        return is_there ? ZK_EVENT_CREATED : ZK_EVENT_NONE;
    }
    if (!is_there) {
        return ZK_EVENT_DELETED;
    }
    if (vector == ZNODE_DATA_WATCHES) {
        return MAX(node.stat.mzxid, node.staged_zxid) > seen ? ZK_EVENT_DATA : ZK_EVENT_NONE;
    }
    return MAX(node.stat.pzxid, node.staged_zxid) > seen ? ZK_EVENT_CHILDREN : ZK_EVENT_NONE;
}

static void expect_paths(struct reader *r, struct decoder paths, uint32_t count)
{
    for (; count > 0 && znode_spend(&r->rows, WORK_PAGE); count--) {
        struct bytes path = jute_bytes(&paths);
        if (path.size <= LIMIT_ZNODE_PATH_BYTES) {
            znode_expect_row(&r->rows, ZNODE_ROW_NODE, path);
        }
    }
}

static void put_missed_events(struct reader *r, const struct znode_request *q)
{
    struct decoder d = decoder_of(q->list);
    for (unsigned vector = 0; vector < ZNODE_ONE_SHOT_VECTORS; vector++) {
        for (uint32_t left = jute_count(&d); left > 0 && !r->rows.has_stopped; left--) {
            if (r->rows.may_wait && left % ZNODE_PARTS_AHEAD == 0) {
                expect_paths(r, d, ZNODE_PARTS_AHEAD);
            }
            uint8_t event = (uint8_t)missed_event(r, vector, jute_bytes(&d), q->zxid);
            buf_append(r->out, &event, 1);
        }
    }
}

static enum zk_error run(struct reader *r, const struct znode_request *q)
{
    /* Only its parts can also be read one by one. What was stored must stay readable (MEM-6). */
    if (q->opcode == ZK_MULTI_READ) {
        r->bytes_max = MIN(r->bytes_max, memory_reply_bytes_max(r->rows.call->node_bytes));
    }
    switch (q->opcode) {
    case ZK_EXISTS:
        return exists(r, znode_path_or_root(q->path));
    case ZK_GET_DATA:
    case ZK_GET_ACL:
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
    case ZK_GET_ALL_CHILDREN_NUMBER:
        return read_node(r, q);
    case ZK_MULTI_READ:
        read_parts(r, q->list);
        return ZK_OK;
    case ZK_GET_EPHEMERALS:
        put_members(r, ZNODE_ROW_EPHEMERALS, znode_session_name(&r->rows.call->session), q->path);
        return ZK_OK;
    case ZK_SYNC:
        jute_put_nullable(r->out, q->path);
        return ZK_OK;
    case ZK_SET_WATCHES:
    case ZK_SET_WATCHES2:
        put_missed_events(r, q);
        return ZK_OK;
    case ZK_ADD_WATCH:
        jute_put_i32(r->out, ZK_OK);
        return ZK_OK;
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        return ZK_OK;
    case ZK_SUMMARY:
        znode_summary_encode(&r->rows.call->summary, r->out);
        return ZK_OK;
    default:
        return ZK_UNIMPLEMENTED;
    }
}

bool znode_read(struct znode_call *call, struct bytes request, struct buf *out_reply)
{
    struct reader r;
    struct znode_request q;
    r.out = out_reply;
    r.bytes_max = call->reply_bytes_max > 0 ? call->reply_bytes_max : LIMIT_ZNODE_REPLY_BYTES;
    r.at = znode_reply_begin(out_reply);
    znode_rows_open(&r.rows, call, call->view, call->may_wait);
    enum zk_error error = znode_request_decode(request, &q) ? run(&r, &q) : q.error;
    znode_reply_end(out_reply,
                    r.at,
                    call->summary.zxid,
                    has_room(&r) ? error : ZK_MARSHALLING_ERROR);
    if (r.rows.has_stopped) {
        out_reply->size = r.at;
    }
    ensure(out_reply->size - r.at <= LIMIT_ZNODE_REPLY_BYTES && !call->has_new_zxid);
    return !r.rows.has_stopped;
}

bool znode_read_summary(struct znode_call *call)
{
    struct znode_rows r;
    znode_rows_open(&r, call, call->view, false);
    return !r.has_stopped;
}
