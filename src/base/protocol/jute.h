/*
 * Jute is the encoding of ZooKeeper's protocol. Integers are big-endian and signed. Packets,
 * strings, buffers and vectors start with a length of 32 bits, where -1 means null.
 *
 *     request   length, xid, opcode, body
 *     reply     length, xid, zxid, error, body (only if the error is 0)
 */
#ifndef PROTOCOL_JUTE_H
#define PROTOCOL_JUTE_H

#include "base/codec.h"

enum zk_opcode {
    ZK_CLOSE = -11,
    ZK_FAILED_PART = -1,
    ZK_CREATE = 1,
    ZK_DELETE = 2,
    ZK_EXISTS = 3,
    ZK_GET_DATA = 4,
    ZK_SET_DATA = 5,
    ZK_GET_ACL = 6,
    ZK_SET_ACL = 7,
    ZK_GET_CHILDREN = 8,
    ZK_SYNC = 9,
    ZK_PING = 11,
    ZK_GET_CHILDREN2 = 12,
    ZK_CHECK = 13,
    ZK_MULTI = 14,
    ZK_CREATE2 = 15,
    ZK_RECONFIG = 16,
    ZK_CHECK_WATCHES = 17,
    ZK_REMOVE_WATCHES = 18,
    ZK_CREATE_CONTAINER = 19,
    ZK_CREATE_TTL = 21,
    ZK_MULTI_READ = 22,
    ZK_AUTH = 100,
    ZK_SET_WATCHES = 101,
    ZK_SASL = 102,
    ZK_GET_EPHEMERALS = 103,
    ZK_GET_ALL_CHILDREN_NUMBER = 104,
    ZK_SET_WATCHES2 = 105,
    ZK_ADD_WATCH = 106,
    ZK_WHO_AM_I = 107,
    /* These are Dougong's own; see znode/znode.h. */
    ZK_LOAD = 1000,
    ZK_SUMMARY = 1001,
    ZK_SESSIONS = 1002,
};

enum zk_error {
    ZK_OK = 0,
    ZK_SYSTEM_ERROR = -1,
    ZK_NOT_TRIED = -2, /* ZooKeeper calls this a runtime inconsistency. */
    ZK_MARSHALLING_ERROR = -5,
    ZK_UNIMPLEMENTED = -6,
    ZK_BAD_ARGUMENTS = -8,
    ZK_NO_NODE = -101,
    ZK_NO_AUTH = -102,
    ZK_BAD_VERSION = -103,
    ZK_NO_CHILDREN_FOR_EPHEMERALS = -108,
    ZK_NODE_EXISTS = -110,
    ZK_NOT_EMPTY = -111,
    ZK_SESSION_EXPIRED = -112,
    ZK_INVALID_ACL = -114,
    ZK_AUTH_FAILED = -115,
    ZK_SESSION_MOVED = -118,
    ZK_NO_WATCHER = -121,
    ZK_RECONFIG_DISABLED = -123,
    ZK_AUTH_REQUIRED = -124,
    ZK_QUOTA_EXCEEDED = -125,
    ZK_THROTTLED = -127,
};

enum zk_xid {
    ZK_XID_EVENT = -1,
    ZK_XID_PING = -2,
    ZK_XID_AUTH = -4,
    ZK_XID_SET_WATCHES = -8,
};

enum zk_event {
    ZK_EVENT_NONE,
    ZK_EVENT_CREATED,
    ZK_EVENT_DELETED,
    ZK_EVENT_DATA,
    ZK_EVENT_CHILDREN,
};

enum zk_mode {
    ZK_MODE_PLAIN,
    ZK_MODE_EPHEMERAL,
    ZK_MODE_SEQUENTIAL,
    ZK_MODE_EPHEMERAL_SEQUENTIAL,
    ZK_MODE_CONTAINER,
    ZK_MODE_TTL,
    ZK_MODE_TTL_SEQUENTIAL,
};

enum zk_permission {
    ZK_MAY_READ = 1,
    ZK_MAY_WRITE = 2,
    ZK_MAY_CREATE = 4,
    ZK_MAY_DELETE = 8,
    ZK_MAY_ADMIN = 16,
    ZK_MAY_ALL = 31,
};

#define ZK_ANY_VERSION (-1)
#define ZK_PASSWORD_BYTES 16u

struct zk_stat {
    int64_t czxid;
    int64_t mzxid;
    int64_t ctime;
    int64_t mtime;
    int32_t version;
    int32_t cversion;
    int32_t aversion;
    int64_t ephemeral_owner;
    int32_t data_length;
    int32_t children;
    int64_t pzxid;
};

int32_t jute_i32(struct decoder *d);
int64_t jute_i64(struct decoder *d);
bool jute_bool(struct decoder *d);
/* Decodes a string or a buffer. Its `data` is NULL exactly if it is null. */
struct bytes jute_bytes(struct decoder *d);
/* Decodes the length of a vector, which is 0 for null, and at most the number of bytes left. */
uint32_t jute_count(struct decoder *d);
/* Returns a whole ACL as it is encoded, with its length. */
struct bytes jute_acl(struct decoder *d);
struct zk_stat jute_stat(struct decoder *d);

void jute_put_i32(struct buf *out, int32_t value);
void jute_put_i64(struct buf *out, int64_t value);
void jute_put_bool(struct buf *out, bool value);
/* Appends a string or a buffer that is not null. */
void jute_put_bytes(struct buf *out, struct bytes bytes);
/* Appends what jute_bytes has returned, so null stays null. */
void jute_put_nullable(struct buf *out, struct bytes bytes);
void jute_put_stat(struct buf *out, const struct zk_stat *stat);
/* Appends the header of a part of a multi, or the one that ends the parts. */
void jute_put_part(struct buf *out, int32_t opcode, int32_t error);
void jute_put_parts_end(struct buf *out);

/* Leaves room for a packet's length. jute_end_packet takes the result, and fills the length in. */
size_t jute_begin_packet(struct buf *out);
void jute_end_packet(struct buf *out, size_t begin);

#endif
