/* Decodes the requests that concern the tree. */
#ifndef ZNODE_REQUEST_H
#define ZNODE_REQUEST_H

#include "base/limits.h"
#include "base/protocol/jute.h"
#include "base/status.h"

/* The first vectors of setWatches are those of the watches that fire once. */
enum znode_vector {
    ZNODE_DATA_WATCHES,
    ZNODE_EXISTS_WATCHES,
    ZNODE_CHILD_WATCHES,
    ZNODE_ONE_SHOT_VECTORS,
};

/* This is a request, or a part of a multi. It borrows its bytes. Fields that it lacks are 0. */
struct znode_request {
    int32_t opcode;
    struct bytes path;
    struct bytes data; /* may be null, as from jute_bytes */
    struct bytes acl;
    int32_t mode; /* of a new node, or of a watch */
    int32_t version;
    int64_t ttl_ms;
    bool watches;
    struct zk_stat stat;
    int64_t zxid;        /* the last that the sender of setWatches has seen */
    struct bytes list;   /* the parts of a multi, or the vectors of setWatches */
    enum zk_error error; /* for the client, if decoding has failed */
};

/* Returns false if the opcode is foreign, a part is malformed, or the parts are too many. */
MUST_CHECK bool znode_request_decode(struct bytes bytes, struct znode_request *out_request);
/* Takes the next part off the `list` of a multi. Returns false at the end. */
bool znode_request_next(struct decoder *list, struct znode_request *out_part);

/* Only a raised --zookeeper-max-buffer lets such a request in, from LEVEL_LARGE_ZNODES on. */
static inline bool znode_request_is_large(struct bytes request)
{
    return request.size > LIMIT_ZNODE_REQUEST_BYTES;
}

#endif
