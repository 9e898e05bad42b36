/*
 * ZooKeeper's tree, as operations on a view. A *request* is a client's packet from its opcode on,
 * and a *reply* is the answer from its zxid on. Any bytes are safe as a request.
 *
 * An operation that returns false means STATUS_NOT_CACHED (view.h): it has written, appended and
 * reported nothing. One that returns true may have paused, but only before its first write (ZK-1).
 * So a caller reads its own rows before, and writes them afterwards.
 */
#ifndef ZNODE_ZNODE_H
#define ZNODE_ZNODE_H

#include "base/protocol/jute.h"
#include "model/keyspace/view.h"

/* All keys start with this tag of slot 0, and a letter of enum znode_row. */
#define ZNODE_KEY_TAG "{06S}"
#define ZNODE_SUMMARY_KEY ZNODE_KEY_TAG "z"
/* The first operation that writes makes /, /zookeeper, /zookeeper/config and /zookeeper/quota. */
#define ZNODE_BUILT_IN 4u
/* A container stays this long after its last child, so that a busy lock keeps its parent. */
#define ZNODE_CONTAINER_GRACE_MS 5000u
/* An imported zxid must leave room for all later ones. */
#define ZNODE_LOADED_ZXID_MAX (UINT64_C(1) << 62)
/* The zxid and the error precede the body of a reply. */
#define ZNODE_REPLY_HEAD_BYTES 12u

/* One row describes the whole tree. Without the row, all of this is 0. */
struct znode_summary {
    uint64_t zxid;
    uint64_t nodes;
    uint64_t ephemerals;
    uint64_t bytes;  /* of paths and data */
    uint64_t due_ms; /* when znode_sweep next has something to do, or 0 */
    uint64_t import; /* the import that is filling the tree, or 0 */
    uint64_t offset; /* by how much an import has put the zxids ahead of zxid_min (ZK-5) */
    bool has_stages; /* Subtrees are being imported. Their znodes count only in `bytes`. */
};

/* Decodes the value of ZNODE_SUMMARY_KEY, which is also the body of the reply to ZK_SUMMARY. */
MUST_CHECK bool znode_summary_decode(struct bytes value, struct znode_summary *out_summary);

/* Returns true for the one key that each node has. */
bool znode_is_key_of_node(struct bytes key);

/* This stands for the events of all znodes below its path, which are too many to report (ZK-22). */
#define ZNODE_EVENT_GAP 6

/* This is what a watch on the path would tell. Its bytes are borrowed for the call. */
struct znode_event {
    uint64_t zxid;
    enum zk_event event;
    struct bytes path;
    struct bytes acl; /* for znode_acl_allows; empty if anyone may read */
};

struct znode_call {
    struct view *view; /* with the database selected */
    uint8_t database;
    uint64_t session;       /* The caller has checked that it is alive. */
    struct bytes auth_ids;  /* see znode/acl.h */
    size_t reply_bytes_max; /* If not 0, this replaces LIMIT_ZNODE_REPLY_BYTES for a read. */
    uint64_t node_bytes; /* A read outside the log follows this limit of memory, unless it is 0. */
    bool may_wait; /* Nothing is applied while this read pauses, so it may fetch rows as it runs. */

    /* The rest concerns only operations that write. */
    unsigned level;  /* of the group */
    uint64_t budget; /* of the entry, or 0 (MEM-5) */
    uint64_t now_ms;
    uint64_t seed;     /* random, but the same on all replicas */
    uint64_t zxid_min; /* A new zxid is the last one plus 1, but at least this plus the offset. */
    /* If not NULL, this gets the changes in ZooKeeper's order, once all are written. */
    void (*changed)(void *ctx, const struct znode_event *change);
    void *ctx;
    bool is_import;

    /* These are results. */
    struct znode_summary summary; /* after the operation */
    bool has_new_zxid;            /* Even then there may be no change to report, as for setACL. */
    bool is_unfinished;           /* znode_end_session has left ephemerals. */
    bool may_pass_lock;           /* It has removed an ephemeral that had siblings. */
};

enum znode_access {
    ZNODE_FOREIGN, /* The opcode is not about the tree, or unknown. */
    ZNODE_READS,
    ZNODE_WRITES,
    ZNODE_FREES, /* a write that only deletes and checks, and so may run on a full disk */
};

enum znode_access znode_access_of(struct bytes request);

/*
 * Visits all keys that a read may need, or those that a write usually needs; for others a write
 * pauses. The first is ZNODE_SUMMARY_KEY, and some may repeat. An empty request stands for the
 * operations that have none. A key is valid only during the call. Returns false once fn has.
 */
typedef bool (*znode_key_fn)(void *ctx, struct bytes key);
bool znode_each_key(struct bytes request, uint64_t session, znode_key_fn fn, void *ctx);

/* Sets only the call's summary. */
MUST_CHECK bool znode_read_summary(struct znode_call *call);

/*
 * Appends the reply to a request that READS. Watches are the caller's business, with this help:
 * ZK_ADD_WATCH, ZK_CHECK_WATCHES and ZK_REMOVE_WATCHES get the reply of a success. The body for
 * ZK_SET_WATCHES and ZK_SET_WATCHES2 has a byte for each path of their first three lists: the
 * zk_event that the watch has missed, or ZK_EVENT_NONE.
 */
MUST_CHECK bool znode_read(struct znode_call *call, struct bytes request, struct buf *out_reply);

/*
 * Appends the reply to a request that WRITES or FREES. One that fails takes no zxid.
 *
 * ZK_LOAD, alone or as a part of a multi, has a path, data, an ACL and a Stat, and no body in its
 * reply. It needs is_import, and makes or overwrites a plain node with that Stat. Of the
 * parent's Stat only the number of children changes. The tree's zxid rises above those given.
 */
MUST_CHECK bool znode_write(struct znode_call *call, struct bytes request, struct buf *out_reply);

/* Takes a new zxid without changing a node. A new session needs this before it reads. */
MUST_CHECK bool znode_advance(struct znode_call *call);
/*
 * Deletes the session's ephemerals under a new zxid, and never fails. Beyond LIMIT_ZNODES_AT_ONCE
 * or LIMIT_ZNODE_WRITE_BYTES it sets is_unfinished, and a later command must call it again.
 */
MUST_CHECK bool znode_end_session(struct znode_call *call);
/* Deletes containers and TTL nodes that are due. summary.due_ms tells whether more are. */
MUST_CHECK bool znode_sweep(struct znode_call *call);

#endif
