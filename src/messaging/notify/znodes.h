/* These are the records of the feed of ZooKeeper's tree (docs/internals/protocol.md). Their origin
 * is a zxid.
 */
#ifndef NOTIFY_ZNODES_H
#define NOTIFY_ZNODES_H

#include "base/limits.h"
#include "messaging/notify/changes.h"

/* A part of a multi may cause two changes, each with a path and an ACL. */
#define ZNODE_CHANGES_PER_PACKET_BYTE 8u

/* These numbers are on the wire. Those from 1 to 4 are ZooKeeper's types of events. */
enum znode_change_type {
    ZNODE_CHANGE_END = 0, /* All changes of the zxid have been reported. */
    ZNODE_CHANGE_CREATED = 1,
    ZNODE_CHANGE_DELETED = 2,
    ZNODE_CHANGE_DATA = 3,
    ZNODE_CHANGE_CHILDREN = 4,
    ZNODE_CHANGE_SESSION = 5,
    ZNODE_CHANGE_GAP = 6, /* From LEVEL_SUBTREES: the changes below the path are not reported. */
};

struct znode_change {
    enum znode_change_type type;
    uint64_t zxid;
    struct bytes path;
    struct bytes acl; /* of that node; may be empty if anybody can read it */
    uint64_t session; /* Only ZNODE_CHANGE_SESSION has these two. */
    uint64_t version; /* 0 if the session has ended */
};

/* `index` is that of the entry. A change that does not fit leaves a gap. */
void changes_add_znode(struct changes *c, uint64_t index, const struct znode_change *change);
/* The result borrows from the record. Returns false if that is malformed. */
MUST_CHECK bool znode_change_of(const struct key_change *record, struct znode_change *out_change);

/* Returns how much the changes of one request may take while they wait, at least `usual_bytes`. */
static inline size_t znode_changes_bytes_max(size_t packet_bytes_max, size_t usual_bytes)
{
    size_t bytes = MIN(ZNODE_CHANGES_PER_PACKET_BYTE * packet_bytes_max, LIMIT_ZNODE_EVENTS_BYTES);
    return MAX(bytes, usual_bytes);
}

#endif
