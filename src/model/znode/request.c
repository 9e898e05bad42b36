#include "model/znode/request.h"

#include "base/limits.h"
#include "model/znode/znode.h"

enum field {
    END,
    PATH,
    PREFIX, /* a path that may be null */
    DATA,
    ACL,
    MODE,
    WATCH_MODE,
    VERSION,
    TTL,
    WATCHES,
    STAT,
    ZXID,
    LIST,
};

static const struct layout {
    int32_t opcode;
    enum znode_access access;
    enum field fields[6];
    int32_t part_of;  /* the kind of multi that may contain it */
    unsigned vectors; /* of paths, in its list */
} layouts[] = {
    {ZK_GET_DATA, ZNODE_READS, {PATH, WATCHES}, ZK_MULTI_READ, 0},
    {ZK_GET_CHILDREN, ZNODE_READS, {PATH, WATCHES}, ZK_MULTI_READ, 0},
    {ZK_GET_CHILDREN2, ZNODE_READS, {PATH, WATCHES}, 0, 0},
    {ZK_EXISTS, ZNODE_READS, {PATH, WATCHES}, 0, 0},
    {ZK_SET_DATA, ZNODE_WRITES, {PATH, DATA, VERSION}, ZK_MULTI, 0},
    {ZK_DELETE, ZNODE_FREES, {PATH, VERSION}, ZK_MULTI, 0},
    {ZK_CREATE, ZNODE_WRITES, {PATH, DATA, ACL, MODE}, ZK_MULTI, 0},
    {ZK_CREATE2, ZNODE_WRITES, {PATH, DATA, ACL, MODE}, ZK_MULTI, 0},
    {ZK_CREATE_CONTAINER, ZNODE_WRITES, {PATH, DATA, ACL, MODE}, ZK_MULTI, 0},
    {ZK_CREATE_TTL, ZNODE_WRITES, {PATH, DATA, ACL, MODE, TTL}, ZK_MULTI, 0},
    {ZK_CHECK, ZNODE_FREES, {PATH, VERSION}, ZK_MULTI, 0},
    {ZK_LOAD, ZNODE_WRITES, {PATH, DATA, ACL, STAT}, ZK_MULTI, 0},
    {ZK_MULTI, ZNODE_FREES, {LIST}, 0, 0},
    {ZK_MULTI_READ, ZNODE_READS, {LIST}, 0, 0},
    {ZK_SET_ACL, ZNODE_WRITES, {PATH, ACL, VERSION}, 0, 0},
    {ZK_GET_ACL, ZNODE_READS, {PATH}, 0, 0},
    {ZK_SYNC, ZNODE_READS, {PREFIX}, 0, 0},
    {ZK_GET_EPHEMERALS, ZNODE_READS, {PREFIX}, 0, 0},
    {ZK_GET_ALL_CHILDREN_NUMBER, ZNODE_READS, {PATH}, 0, 0},
    {ZK_ADD_WATCH, ZNODE_READS, {PATH, WATCH_MODE}, 0, 0},
    {ZK_CHECK_WATCHES, ZNODE_READS, {PATH, MODE}, 0, 0},
    {ZK_REMOVE_WATCHES, ZNODE_READS, {PATH, MODE}, 0, 0},
    {ZK_SET_WATCHES, ZNODE_READS, {ZXID, LIST}, 0, 3},
    {ZK_SET_WATCHES2, ZNODE_READS, {ZXID, LIST}, 0, 5},
    {ZK_SUMMARY, ZNODE_READS, {END}, 0, 0},
    {0, ZNODE_FOREIGN, {END}, 0, 0},
};

static const struct layout *layout_of(int32_t opcode)
{
    const struct layout *layout = layouts;
    while (layout->opcode != opcode && layout->access != ZNODE_FOREIGN) {
        layout++;
    }
    return layout;
}

static void decode_field(struct decoder *d, enum field field, struct znode_request *r)
{
    switch (field) {
    case PATH:
    case PREFIX:
        r->path = jute_bytes(d);
        decoder_require(d, r->path.data != NULL || field == PREFIX);
        break;
    case DATA:
        r->data = jute_bytes(d);
        decoder_require(d, r->data.size <= LIMIT_ZOOKEEPER_BUFFER_BYTES);
        break;
    case ACL:
        r->acl = jute_acl(d);
        break;
    case MODE:
    case WATCH_MODE:
        r->mode = jute_i32(d);
        decoder_require(d, field == MODE || r->mode == 0 || r->mode == 1);
        break;
    case VERSION:
        r->version = jute_i32(d);
        break;
    case TTL:
        r->ttl_ms = jute_i64(d);
        break;
    case WATCHES:
        r->watches = jute_bool(d);
        break;
    case STAT:
        r->stat = jute_stat(d);
        break;
    case ZXID:
        r->zxid = jute_i64(d);
        break;
    case LIST:
        r->list = d->rest;
        break;
    case END:
        break;
    }
}

static const struct layout *decode_body(struct decoder *d, int32_t opcode, struct znode_request *r)
{
    const struct layout *layout = layout_of(opcode);
    *r = (struct znode_request){.opcode = opcode};
    decoder_require(d, layout->access != ZNODE_FOREIGN);
    for (const enum field *field = layout->fields; *field != END; field++) {
        decode_field(d, *field, r);
    }
    return layout;
}

bool znode_request_next(struct decoder *list, struct znode_request *out_part)
{
    int32_t opcode = jute_i32(list);
    bool is_end = jute_bool(list);
    (void)jute_i32(list);
    if (is_end) {
        return false;
    }
    (void)decode_body(list, opcode, out_part);
    return !list->has_failed;
}

/* As in ZooKeeper, bytes behind the last field are ignored. */
bool znode_request_decode(struct bytes bytes, struct znode_request *out_request)
{
    struct decoder d = decoder_of(bytes);
    int32_t opcode = jute_i32(&d);
    const struct layout *layout = decode_body(&d, opcode, out_request);
    bool has_parts = opcode == ZK_MULTI || opcode == ZK_MULTI_READ;
    uint32_t parts = 0;
    for (struct znode_request part; has_parts && znode_request_next(&d, &part);) {
        decoder_require(&d,
                        layout_of(part.opcode)->part_of == opcode && ++parts <= LIMIT_ZNODE_PARTS);
    }
    for (unsigned i = 0; i < layout->vectors; i++) {
        for (uint32_t left = jute_count(&d); left > 0 && !d.has_failed; left--) {
            decoder_require(&d, jute_bytes(&d).data != NULL && ++parts <= LIMIT_ZNODE_PARTS);
        }
    }
    out_request->error = parts > LIMIT_ZNODE_PARTS ? ZK_BAD_ARGUMENTS : ZK_MARSHALLING_ERROR;
    return !d.has_failed;
}

enum znode_access znode_access_of(struct bytes request)
{
    struct decoder d = decoder_of(request);
    int32_t opcode = jute_i32(&d);
    uint32_t parts = 0;
    for (struct znode_request part; opcode == ZK_MULTI && znode_request_next(&d, &part);) {
        if (layout_of(part.opcode)->access != ZNODE_FREES || ++parts > LIMIT_ZNODE_PARTS) {
            return ZNODE_WRITES;
        }
    }
    return layout_of(opcode)->access;
}
