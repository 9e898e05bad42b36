/* Names the rows of a request beforehand, so that they can be fetched together. */
#include "model/znode/path.h"
#include "model/znode/request.h"
#include "model/znode/rows.h"

/* Naming all ancestors would take time that is quadratic in a path's length, and cannot pause. */
#define ANCESTORS_NAMED 8u

struct naming {
    znode_key_fn fn;
    void *ctx;
    bool goes_on;
    uint64_t session;
    struct bytes parent; /* the last one named; the parts of a multi often share it */
    struct znode_key key;
};

static void name(struct naming *n, enum znode_row row, struct bytes path)
{
    if (n->goes_on && path.size <= LIMIT_ZNODE_PATH_BYTES) {
        n->goes_on = n->fn(n->ctx, znode_key(&n->key, row, path));
    }
}

static void name_ancestors(struct naming *n, struct bytes path)
{
    path = znode_path_parent(path);
    if (bytes_equal(path, n->parent)) {
        return;
    }
    n->parent = path;
    name(n, ZNODE_ROW_CHILDREN, path);
    for (unsigned i = 0; i < ANCESTORS_NAMED && (i == 0 || !znode_path_is_root(path)); i++) {
        name(n, ZNODE_ROW_NODE, path);
        path = znode_path_parent(path);
    }
}

static void name_watched(struct naming *n, struct bytes list)
{
    struct decoder d = decoder_of(list);
    for (unsigned vector = 0; vector < ZNODE_ONE_SHOT_VECTORS; vector++) {
        for (uint32_t left = jute_count(&d); left > 0; left--) {
            name(n, ZNODE_ROW_NODE, znode_path_or_root(jute_bytes(&d)));
        }
    }
}

static void name_rows(struct naming *n, const struct znode_request *q)
{
    struct bytes path = znode_path_or_root(q->path);
    switch (q->opcode) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
    case ZK_CREATE_TTL:
        name_ancestors(n, path);
        if (q->mode == ZK_MODE_EPHEMERAL || q->mode == ZK_MODE_EPHEMERAL_SEQUENTIAL) {
            name(n, ZNODE_ROW_EPHEMERALS, znode_session_name(&n->session));
        }
        return;
    case ZK_GET_EPHEMERALS:
        name(n, ZNODE_ROW_EPHEMERALS, znode_session_name(&n->session));
        return;
    case ZK_SET_WATCHES:
    case ZK_SET_WATCHES2:
        name_watched(n, q->list);
        return;
    case ZK_DELETE:
    case ZK_LOAD:
        name_ancestors(n, path);
        break;
    case ZK_GET_DATA:
    case ZK_SET_DATA:
        if (q->opcode == ZK_GET_DATA || q->data.size > ZNODE_INLINE_BYTES) {
            name(n, ZNODE_ROW_DATA, path);
        }
        break;
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
        name(n, ZNODE_ROW_CHILDREN, path);
        break;
    case ZK_EXISTS:
    case ZK_CHECK:
    case ZK_GET_ACL:
    case ZK_SET_ACL:
    case ZK_GET_ALL_CHILDREN_NUMBER:
        break;
    default:
        return;
    }
    name(n, ZNODE_ROW_NODE, path);
}

bool znode_each_key(struct bytes request, uint64_t session, znode_key_fn fn, void *ctx)
{
    struct naming n; /* An initializer would clear the whole key. */
    struct znode_request q;
    n.fn = fn;
    n.ctx = ctx;
    n.goes_on = fn(ctx, bytes_of_text(ZNODE_SUMMARY_KEY));
    n.session = session;
    n.parent = (struct bytes){0};
    if (request.size == 0 && session != 0) {
        name(&n, ZNODE_ROW_EPHEMERALS, znode_session_name(&session));
    }
    /* Naming cannot pause, so a large multi finds its rows as it runs (znode_expect_parts). */
    bool is_left = znode_request_is_large(request) && get_u32_be(request.data) == ZK_MULTI;
    if (!n.goes_on || is_left || !znode_request_decode(request, &q)) {
        return n.goes_on;
    }
    if (q.opcode == ZK_MULTI || q.opcode == ZK_MULTI_READ) {
        for (struct decoder d = decoder_of(q.list); znode_request_next(&d, &q);) {
            name_rows(&n, &q);
        }
    } else {
        name_rows(&n, &q);
    }
    return n.goes_on;
}

static bool expect(void *ctx, struct bytes key)
{
    struct znode_rows *r = ctx;
    struct object object;
    enum status status = view_get(r->view, key, &object);
    (void)status; /* The view notes what it has missed. */
    return znode_spend(r, WORK_PAGE);
}

void znode_expect_parts(struct znode_rows *r, struct decoder list)
{
    size_t count = ZNODE_PARTS_AHEAD;
    struct naming n = {.fn = expect,
                       .ctx = r,
                       .goes_on = !r->has_stopped,
                       .session = r->call->session};
    for (struct znode_request q; count > 0 && znode_request_next(&list, &q); count--) {
        name_rows(&n, &q);
    }
}
