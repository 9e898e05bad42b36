#include "sim/clients/znodes/requests.h"

#include "base/limits.h"

#define LOGIN ZK_AUTHOR_USER ":" ZK_AUTHOR_PASSWORD
#define LOGIN_DIGEST "sim:7eYT+x/I/V8E09zCvGJNUFskjtw="
#define QUEUE "/a" /* It gets most sequential nodes, like the parent of a lock. */
#define LONG_NAME_BYTES 400
#define DEPTH_MAX 3u
#define PARTS_MAX 4u
#define WATCH_RECURSIVELY 1
#define WATCHES_OF_ANY_TYPE 3

struct choice {
    int32_t opcode;
    unsigned per_cent;
};

static int32_t choose(struct zk_author *a, const struct choice *choices)
{
    for (uint64_t at = prng_below(&a->prng, 100); at >= choices->per_cent; choices++) {
        at -= choices->per_cent;
    }
    return choices->opcode;
}

/* ---- fields ---------------------------------------------------------------------------------- */

static void append_fixed_path(struct zk_author *a, struct buf *out)
{
    for (uint64_t left = prng_between(&a->prng, 1, DEPTH_MAX); left > 0; left--) {
        buf_append_text(out, prng_chance(&a->prng, 500) ? "/a" : "/b");
    }
}

static const struct model_node *pick_node(struct zk_author *a)
{
    const struct model_node *picked = NULL;
    const struct omap_node *at = NULL;
    uint64_t seen = 0;
    for (const struct model_node *n; (n = model_tree_next(a->tree, INT64_MAX, &at)) != NULL;) {
        if (prng_below(&a->prng, ++seen) == 0) {
            picked = n;
        }
    }
    return picked;
}

/* Returns the node at the path, or NULL. A string is framed like a packet. */
static const struct model_node *put_path(struct zk_author *a, struct buf *out)
{
    const struct model_node *n = prng_chance(&a->prng, 400) ? pick_node(a) : NULL;
    size_t begin = jute_begin_packet(out);
    size_t text = out->size;
    if (n != NULL) {
        buf_append_bytes(out, n->path);
    } else {
        append_fixed_path(a, out);
    }
    jute_end_packet(out, begin);
    return model_tree_find(a->tree, bytes_of(out->data + text, out->size - text), INT64_MAX);
}

/* Most of its pages are empty, so that it fits the simulator's small disks and slow snapshots. */
static void put_large_data(struct zk_author *a, struct buf *out)
{
    size_t size = prng_between(&a->prng, MIB + 1, MIB + 32 * KIB);
    jute_put_i32(out, (int32_t)size);
    uint8_t *data = memset(encoder_append(out, size).at, 0, size);
    data[0] = data[prng_below(&a->prng, size)] = data[size - 1] = (uint8_t)prng_next(&a->prng);
}

static void put_data(struct zk_author *a, struct buf *out)
{
    if (a->large_left > 0 && prng_chance(&a->prng, 100)) {
        a->large_left--;
        put_large_data(a, out);
        return;
    }
    /* Half of the long values are too long for a logged read. */
    uint64_t most = prng_chance(&a->prng, 950) ? 12 : a->has_pages ? 32 * KIB : 2 * KIB;
    int32_t size = (int32_t)prng_below(&a->prng, most) - 1;
    jute_put_i32(out, size);
    for (int32_t i = 0; i < size; i++) {
        buf_append(out, &(uint8_t){(uint8_t)prng_next(&a->prng)}, 1);
    }
}

static void put_entry(struct buf *out, int32_t number, const char *scheme, const char *id)
{
    jute_put_i32(out, number);
    jute_put_bytes(out, bytes_of_text(scheme));
    jute_put_bytes(out, bytes_of_text(id));
}

static void put_acl(struct zk_author *a, struct buf *out)
{
    bool is_private = prng_chance(&a->prng, 150);
    jute_put_i32(out, is_private ? 2 : 1);
    put_entry(out, ZK_MAY_ALL - (is_private ? ZK_MAY_READ + ZK_MAY_WRITE : 0), "world", "anyone");
    if (is_private) {
        put_entry(out, ZK_MAY_ALL, "digest", LOGIN_DIGEST);
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static void put_create(struct zk_author *a, int32_t opcode, struct buf *out)
{
    bool is_sequential = opcode != ZK_CREATE_CONTAINER && prng_chance(&a->prng, 400);
    bool is_ephemeral = prng_chance(&a->prng, is_sequential ? 800 : 200);
    size_t begin = jute_begin_packet(out);
    if (is_sequential && prng_chance(&a->prng, 700)) {
        buf_printf(out, QUEUE "/%0*d", a->has_pages ? LONG_NAME_BYTES : 1, 1);
    } else {
        append_fixed_path(a, out);
        buf_append_text(out, is_sequential ? "/" : "");
    }
    jute_end_packet(out, begin);
    put_data(a, out);
    put_acl(a, out);
    if (opcode == ZK_CREATE_TTL) {
        jute_put_i32(out, is_sequential ? ZK_MODE_TTL_SEQUENTIAL : ZK_MODE_TTL);
        jute_put_i64(out, (int64_t)prng_between(&a->prng, 1, 2000));
    } else if (opcode == ZK_CREATE_CONTAINER) {
        jute_put_i32(out, ZK_MODE_CONTAINER);
    } else {
        jute_put_i32(out,
                     (is_sequential ? ZK_MODE_SEQUENTIAL : 0) +
                         (is_ephemeral ? ZK_MODE_EPHEMERAL : 0));
    }
}

static void put_update(struct zk_author *a, int32_t opcode, struct buf *out)
{
    const struct model_node *n = put_path(a, out);
    if (opcode == ZK_SET_DATA) {
        put_data(a, out);
    } else if (opcode == ZK_SET_ACL) {
        put_acl(a, out);
    }
    if (n == NULL || prng_chance(&a->prng, 500)) {
        jute_put_i32(out, ZK_ANY_VERSION);
    } else {
        jute_put_i32(out, opcode == ZK_SET_ACL ? n->stat.aversion : n->stat.version);
    }
}

static void put_body(struct zk_author *a, int32_t opcode, struct buf *out)
{
    switch (opcode) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
    case ZK_CREATE_TTL:
        put_create(a, opcode, out);
        break;
    case ZK_DELETE:
    case ZK_SET_DATA:
    case ZK_SET_ACL:
    case ZK_CHECK:
        put_update(a, opcode, out);
        break;
    case ZK_EXISTS:
    case ZK_GET_DATA:
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
        (void)put_path(a, out);
        jute_put_bool(out, prng_chance(&a->prng, 600));
        break;
    case ZK_ADD_WATCH:
        (void)put_path(a, out);
        jute_put_i32(out, (int32_t)prng_below(&a->prng, 2));
        break;
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        (void)put_path(a, out);
        jute_put_i32(out, WATCHES_OF_ANY_TYPE);
        break;
    default:
        (void)put_path(a, out);
    }
}

static void put_parts(struct zk_author *a, bool is_write, struct buf *out)
{
    static const struct choice writes[] = {
        {ZK_CREATE, 30},
        {ZK_SET_DATA, 40},
        {ZK_DELETE, 15},
        {ZK_CHECK, 15},
    };
    for (uint64_t left = prng_between(&a->prng, 1, PARTS_MAX); left > 0; left--) {
        int32_t opcode = is_write ? choose(a, writes) : ZK_GET_DATA;
        jute_put_part(out, opcode, -1);
        if (is_write) {
            put_body(a, opcode, out);
        } else {
            (void)put_path(a, out);
            jute_put_bool(out, false);
        }
    }
    jute_put_parts_end(out);
}

void zk_author_request(struct zk_author *a, struct buf *out)
{
    static const struct choice choices[] = {
        {ZK_CREATE, 9},
        {ZK_CREATE2, 8},
        {ZK_CREATE_CONTAINER, 2},
        {ZK_CREATE_TTL, 2},
        {ZK_DELETE, 9},
        {ZK_SET_DATA, 14},
        {ZK_SET_ACL, 2},
        {ZK_MULTI, 8},
        {ZK_EXISTS, 10},
        {ZK_GET_DATA, 14},
        {ZK_GET_CHILDREN, 5},
        {ZK_GET_CHILDREN2, 5},
        {ZK_GET_ACL, 1},
        {ZK_SYNC, 1},
        {ZK_MULTI_READ, 2},
        {ZK_GET_EPHEMERALS, 1},
        {ZK_GET_ALL_CHILDREN_NUMBER, 1},
        {ZK_ADD_WATCH, 2},
        {ZK_CHECK_WATCHES, 1},
        {ZK_REMOVE_WATCHES, 3},
    };
    int32_t opcode = choose(a, choices);
    jute_put_i32(out, opcode);
    if (opcode == ZK_MULTI || opcode == ZK_MULTI_READ) {
        put_parts(a, opcode == ZK_MULTI, out);
    } else {
        put_body(a, opcode, out);
    }
}

void zk_author_read(struct zk_author *a, struct buf *out)
{
    static const struct choice reads[] = {
        {ZK_EXISTS, 30},
        {ZK_GET_DATA, 40},
        {ZK_GET_CHILDREN2, 20},
        {ZK_SYNC, 10},
    };
    int32_t opcode = choose(a, reads);
    jute_put_i32(out, opcode);
    put_body(a, opcode, out);
}

void zk_author_change(struct zk_author *a, struct buf *out)
{
    const struct model_node *n = pick_node(a);
    if (n == NULL) {
        zk_author_request(a, out);
        return;
    }
    jute_put_i32(out, ZK_SET_DATA);
    jute_put_bytes(out, n->path);
    put_data(a, out);
    jute_put_i32(out, ZK_ANY_VERSION);
}

void zk_author_watch_all(struct buf *out)
{
    jute_put_i32(out, ZK_ADD_WATCH);
    jute_put_bytes(out, bytes_of_text("/"));
    jute_put_i32(out, WATCH_RECURSIVELY);
}

void zk_author_login(struct buf *out)
{
    jute_put_i32(out, ZK_AUTH);
    put_entry(out, 0, "digest", LOGIN);
}
