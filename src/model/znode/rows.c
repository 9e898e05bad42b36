#include "model/znode/rows.h"

#include "model/znode/acl.h"

struct bytes znode_key(struct znode_key *key, enum znode_row row, struct bytes name)
{
    struct encoder e = encoder_of(key->memory, sizeof key->memory);
    encode_bytes(&e, bytes_of_text(ZNODE_KEY_TAG));
    encode_u8(&e, (uint8_t)row);
    encode_bytes(&e, name);
    return bytes_of(key->memory, sizeof key->memory - e.room);
}

bool znode_is_key_of_node(struct bytes key)
{
    return key.size > strlen(ZNODE_KEY_TAG) && key.data[strlen(ZNODE_KEY_TAG)] == ZNODE_ROW_NODE;
}

/* ---- values ---------------------------------------------------------------------------------- */

/*
 * Most numbers of most nodes are 0, or equal to those of the creation. So the row has a mask, and
 * then only the others.
 */
void znode_encode(const struct znode *node, struct buf *out)
{
    const struct zk_stat *s = &node->stat;
    const int64_t numbers[] = {
        s->czxid,
        s->mzxid ^ s->czxid,
        s->pzxid ^ s->czxid,
        s->ctime,
        s->mtime ^ s->ctime,
        s->version,
        s->aversion,
        s->ephemeral_owner,
        znode_has_data_row(node) ? s->data_length : 0,
        s->children,
        node->creates,
        node->descendants,
        node->ttl_ms,
        (int64_t)node->due_ms,
        node->staged_zxid,
    };
    size_t at = out->size;
    uint32_t mask = 0;
    jute_put_i32(out, 0);
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        if (numbers[i] != 0) {
            mask |= 1u << i;
            jute_put_i64(out, numbers[i]);
        }
    }
    put_u32_be(out->data + at, mask);
    jute_put_bytes(out, node->acl);
    jute_put_nullable(out, node->data);
}

static int64_t next_number(struct decoder *d, uint32_t *inout_mask)
{
    bool is_stored = (*inout_mask & 1u) != 0;
    *inout_mask >>= 1;
    return is_stored ? jute_i64(d) : 0;
}

static bool decode_node(struct bytes value, struct znode *node)
{
    struct decoder d = decoder_of(value);
    struct zk_stat *s = &node->stat;
    uint32_t mask = (uint32_t)jute_i32(&d);
    s->czxid = next_number(&d, &mask);
    s->mzxid = next_number(&d, &mask) ^ s->czxid;
    s->pzxid = next_number(&d, &mask) ^ s->czxid;
    s->ctime = next_number(&d, &mask);
    s->mtime = next_number(&d, &mask) ^ s->ctime;
    s->version = (int32_t)next_number(&d, &mask);
    s->aversion = (int32_t)next_number(&d, &mask);
    s->ephemeral_owner = next_number(&d, &mask);
    s->data_length = (int32_t)next_number(&d, &mask);
    s->children = (int32_t)next_number(&d, &mask);
    node->creates = (uint32_t)next_number(&d, &mask);
    node->descendants = next_number(&d, &mask);
    node->ttl_ms = next_number(&d, &mask);
    node->due_ms = (uint64_t)next_number(&d, &mask);
    node->staged_zxid = next_number(&d, &mask);
    node->acl = jute_bytes(&d);
    node->data = jute_bytes(&d);
    s->cversion = (int32_t)(2 * node->creates - (uint32_t)s->children);
    if (!znode_has_data_row(node)) {
        s->data_length = (int32_t)node->data.size;
    }
    return decoder_is_done(&d) && mask == 0 && node->acl.size <= LIMIT_ZNODE_ACL_BYTES;
}

void znode_summary_encode(const struct znode_summary *summary, struct buf *out)
{
    jute_put_i64(out, (int64_t)summary->zxid);
    jute_put_i64(out, (int64_t)summary->nodes);
    jute_put_i64(out, (int64_t)summary->ephemerals);
    jute_put_i64(out, (int64_t)summary->bytes);
    jute_put_i64(out, (int64_t)summary->due_ms);
    jute_put_i64(out, (int64_t)summary->import);
    jute_put_i64(out, (int64_t)summary->offset);
}

static bool decode_summary(struct bytes value,
                           struct znode_summary *out_summary,
                           struct bytes *out_stages)
{
    struct decoder d = decoder_of(value);
    out_summary->zxid = (uint64_t)jute_i64(&d);
    out_summary->nodes = (uint64_t)jute_i64(&d);
    out_summary->ephemerals = (uint64_t)jute_i64(&d);
    out_summary->bytes = (uint64_t)jute_i64(&d);
    out_summary->due_ms = (uint64_t)jute_i64(&d);
    out_summary->import = (uint64_t)jute_i64(&d);
    out_summary->offset = (uint64_t)jute_i64(&d);
    out_summary->has_stages = d.rest.size > 0;
    *out_stages = d.rest;
    for (struct znode_stage stage; d.rest.size > 0 && znode_stage_next(&d, &stage);) {
        decoder_require(&d, stage.top.size <= LIMIT_ZNODE_PATH_BYTES);
    }
    return decoder_is_done(&d);
}

bool znode_summary_decode(struct bytes value, struct znode_summary *out_summary)
{
    struct bytes stages;
    return decode_summary(value, out_summary, &stages);
}

/* ---- reading --------------------------------------------------------------------------------- */

bool znode_spend(struct znode_rows *r, uint64_t work)
{
    r->has_stopped = r->has_stopped || !view_spend(r->view, work);
    return !r->has_stopped;
}

bool znode_require(struct znode_rows *r, bool condition)
{
    if (!condition && !r->has_stopped) {
        r->view->ops->damaged(r->view);
        r->has_stopped = true;
    }
    return !r->has_stopped;
}

static bool get_object(struct znode_rows *r, struct bytes key, struct object *out_object)
{
    while (znode_spend(r, WORK_SEEK + key.size)) {
        enum status status = view_get(r->view, key, out_object);
        if (status != STATUS_NOT_CACHED) {
            return status == STATUS_OK;
        }
        r->has_stopped = !r->may_wait || !view_pause(r->view);
    }
    return false;
}

static bool get_string(struct znode_rows *r,
                       enum znode_row row,
                       struct bytes name,
                       struct bytes *out_value)
{
    struct object object;
    if (!get_object(r, znode_key(&r->key, row, name), &object)) {
        return false;
    }
    *out_value = object.value;
    r->read_bytes += name.size + object.value.size;
    return znode_require(r, object_is_plain(&object)) && znode_spend(r, object.value.size);
}

void znode_rows_open(struct znode_rows *r, struct znode_call *call, struct view *v, bool may_wait)
{
    struct bytes value;
    r->call = call;
    r->view = v;
    r->may_wait = may_wait;
    r->has_stopped = false;
    r->sees_staged = call->is_import;
    r->stages = (struct bytes){0};
    r->read_bytes = 0;
    call->summary = (struct znode_summary){0};
    call->has_new_zxid = false;
    call->is_unfinished = false;
    if (get_string(r, ZNODE_ROW_SUMMARY, (struct bytes){0}, &value)) {
        znode_require(r, decode_summary(value, &call->summary, &r->stages));
    }
}

bool znode_has_row(struct znode_rows *r, enum znode_row row, struct bytes name)
{
    struct object object;
    return get_object(r, znode_key(&r->key, row, name), &object);
}

/* Of a stage, a client sees at most the top as it was before, without children (ZK-21). */
static bool show_to_client(const struct znode_rows *r, struct znode *node)
{
    struct znode_stage stage;
    if (!znode_stage_at(r->stages, node->path, &stage)) {
        return true;
    }
    reached("zookeeper: a client asks for a staged znode");
    node->stat.cversion = node->stat.children = 0;
    node->descendants = 0;
    return stage.is_linked && node->path.size == stage.top.size;
}

bool znode_find(struct znode_rows *r, struct bytes path, struct znode *out_node)
{
    struct bytes value;
    *out_node = (struct znode){.path = path};
    return path.size <= LIMIT_ZNODE_PATH_BYTES && get_string(r, ZNODE_ROW_NODE, path, &value) &&
           znode_require(r, decode_node(value, out_node)) &&
           (r->stages.size == 0 || r->sees_staged || show_to_client(r, out_node));
}

enum zk_error znode_reach(struct znode_rows *r,
                          struct bytes path,
                          unsigned permissions,
                          struct znode *out_node)
{
    if (!znode_find(r, path, out_node) || !znode_spend(r, WORK_ITEM * out_node->acl.size)) {
        return ZK_NO_NODE;
    }
    if (znode_is_staged(r, path) && (permissions & (ZK_MAY_READ | ZK_MAY_DELETE)) == 0) {
        return ZK_NO_AUTH;
    }
    return znode_acl_allows(out_node->acl, r->call->auth_ids, permissions) ? ZK_OK : ZK_NO_AUTH;
}

void znode_open_data(struct znode_rows *r, const struct znode *node, struct string *s)
{
    struct bytes key = znode_key(&r->key, ZNODE_ROW_DATA, node->path);
    struct object object = {0};
    ensure(znode_has_data_row(node));
    znode_require(r, get_object(r, key, &object) && object.type == OBJECT_TYPE_STRING);
    r->read_bytes += node->path.size + object.value.size;
    string_open(s, r->view, key, r->has_stopped ? NULL : &object);
    pages_fail(&s->pages, r->has_stopped ? STATUS_NOT_CACHED : STATUS_OK);
}

void znode_close_data(struct znode_rows *r, struct string *s)
{
    r->has_stopped = r->has_stopped || !string_is_ok(s);
    string_close(s);
}

struct comparison {
    struct bytes data;
    bool is_same;
};

static bool compare_piece(void *ctx, size_t offset, struct bytes piece)
{
    struct comparison *c = ctx;
    c->is_same = bytes_equal(piece, bytes_of(c->data.data + offset, piece.size));
    return c->is_same;
}

bool znode_has_data(struct znode_rows *r, const struct znode *node, struct bytes data)
{
    if (!znode_has_data_row(node)) {
        return bytes_equal(node->data, data) && (node->data.data == NULL) == (data.data == NULL);
    }
    struct string s;
    struct comparison c = {.data = data};
    znode_open_data(r, node, &s);
    if (s.size == data.size) {
        string_visit(&s, 0, s.size, compare_piece, &c);
    }
    znode_close_data(r, &s);
    return c.is_same;
}

void znode_open_set(struct znode_rows *r, enum znode_row row, struct bytes name, struct tree *t)
{
    ensure(row == ZNODE_ROW_CHILDREN || row == ZNODE_ROW_EPHEMERALS || row == ZNODE_ROW_DUE ||
           row == ZNODE_ROW_ROSTER);
    struct bytes key = znode_key(&r->key, row, name);
    enum object_type type = row == ZNODE_ROW_DUE ? OBJECT_TYPE_ZSET : OBJECT_TYPE_SET;
    struct object object;
    if (!get_object(r, key, &object) || !znode_require(r, object.type == type)) {
        object = (struct object){.type = type};
    }
    tree_open(t, r->view, key, &object);
    pages_fail(&t->pages, r->has_stopped ? STATUS_NOT_CACHED : STATUS_OK);
}

/* All changes go to the write set of an edit, so that a failure leaves nothing behind. */
static bool is_of_edit(const struct znode_rows *r)
{
    return r->view != r->call->view;
}

void znode_close_set(struct znode_rows *r, struct tree *t)
{
    ensure(tree_status(t) != STATUS_TOO_LARGE); /* Only one member changes at a time. */
    ensure(!t->is_changed || is_of_edit(r));
    r->has_stopped = r->has_stopped || !tree_is_good(t);
    if (!r->has_stopped) {
        tree_save(t);
    }
    tree_close(t);
}

void znode_expect_row(struct znode_rows *r, enum znode_row row, struct bytes name)
{
    struct object object;
    if (!r->has_stopped) {
        enum status status = view_get(r->view, znode_key(&r->key, row, name), &object);
        (void)status; /* The view notes what it has missed. */
    }
}

/* ---- writing --------------------------------------------------------------------------------- */

void znode_know_absent(struct znode_rows *r, enum znode_row row, struct bytes name)
{
    if (!r->has_stopped) {
        view_know_absent(r->view, znode_key(&r->key, row, name));
    }
}

void znode_put_row(struct znode_rows *r, enum znode_row row, struct bytes name, struct bytes value)
{
    struct object object = {.type = OBJECT_TYPE_STRING, .value = value};
    ensure(is_of_edit(r));
    if (!znode_spend(r, WORK_PAGE + name.size + value.size)) {
        return;
    }
    struct bytes key = znode_key(&r->key, row, name);
    if (value.size > STRING_FLAT_BYTES) {
        reached("zookeeper: a znode gets pages");
        r->has_stopped = !string_store(r->view, key, &object);
    } else {
        enum status status = view_put(r->view, key, &object);
        r->has_stopped = status != STATUS_OK; /* The disk may have failed. */
    }
}

void znode_delete_row(struct znode_rows *r, enum znode_row row, struct bytes name)
{
    ensure(is_of_edit(r) && (row == ZNODE_ROW_NODE || row == ZNODE_ROW_DATA));
    if (znode_spend(r, WORK_PAGE + name.size)) {
        enum status status = view_delete(r->view, znode_key(&r->key, row, name));
        r->has_stopped = status != STATUS_OK;
    }
}
