/*
 * One operation reaches the rows of the tree through this handle. Its first failure, a row that is
 * not cached or is damaged, sticks: later calls find nothing and do nothing, so it checks only
 * once.
 */
#ifndef ZNODE_ROWS_H
#define ZNODE_ROWS_H

#include "model/keyspace/string/string.h"
#include "model/keyspace/tree/tree.h"
#include "model/znode/stage.h"
#include "model/znode/znode.h"

/* Longer data has a row of its own, so that a new descendant does not rewrite it. */
#define ZNODE_INLINE_BYTES KIB
#define ZNODE_CONTAINER_TTL (-1)
/* A large request has the rows of so many parts fetched together. */
#define ZNODE_PARTS_AHEAD 256u

enum znode_row {
    ZNODE_ROW_NODE = 'n',       /* by path: a string */
    ZNODE_ROW_DATA = 'd',       /* by path: a string */
    ZNODE_ROW_CHILDREN = 'c',   /* by path: a set of names */
    ZNODE_ROW_EPHEMERALS = 'e', /* by session: a set of paths */
    ZNODE_ROW_DUE = 't',        /* a sorted set of paths, by the time of their deletion */
    ZNODE_ROW_IMPORTED = 'i',   /* by the run of an import that has ended: an empty string */
    ZNODE_ROW_GIVEN_UP = 'g',   /* the same for a run that has lost its stage */
    ZNODE_ROW_ROSTER = 's',     /* the shard's set of sessions: a 0 and the id, big-endian */
    ZNODE_ROW_SUMMARY = 'z',
};

struct znode_key {
    uint8_t memory[sizeof ZNODE_KEY_TAG + LIMIT_ZNODE_PATH_BYTES];
};

/* The name is at most as long as a path may be. The result lies in `key`. */
struct bytes znode_key(struct znode_key *key, enum znode_row row, struct bytes name);

/* The order of the bytes is fixed by base/endian.h. */
static inline struct bytes znode_session_name(const uint64_t *session)
{
    return bytes_of(session, sizeof *session);
}

/* A node borrows its ACL and its data until its row is replaced. */
struct znode {
    struct bytes path;
    struct zk_stat stat; /* Its cversion is derived from `creates` when the node is read. */
    uint32_t creates;    /* of children, ever */
    int64_t descendants; /* not kept for the root */
    int64_t ttl_ms;      /* 0 for none, or ZNODE_CONTAINER_TTL */
    uint64_t due_ms;     /* its score in ZNODE_ROW_DUE, or 0 */
    int64_t staged_zxid; /* when it came with a subtree, whose Stats have foreign zxids, or 0 */
    struct bytes acl;
    struct bytes data; /* null if it has a row of its own */
};

static inline bool znode_has_data_row(const struct znode *node)
{
    return (uint32_t)node->stat.data_length > ZNODE_INLINE_BYTES;
}

struct znode_rows {
    struct znode_call *call;
    struct view *view;
    bool may_wait; /* for a row; a read may not, because it would see two states (STEP-3) */
    bool has_stopped;
    bool sees_staged;     /* Only imports and sweeps do. */
    struct bytes stages;  /* the list of stage.h */
    uint64_t read_bytes;  /* of strings and their keys */
    struct znode_key key; /* scratch */
};

static inline bool znode_is_staged(const struct znode_rows *r, struct bytes path)
{
    struct znode_stage stage;
    return r->stages.size > 0 && znode_stage_at(r->stages, path, &stage);
}

/* Reads call->summary. */
void znode_rows_open(struct znode_rows *r, struct znode_call *call, struct view *v, bool may_wait);
/* Works like view_spend. */
bool znode_spend(struct znode_rows *r, uint64_t work);
/* Reports damage unless the condition holds, or the operation has stopped. Returns false then. */
bool znode_require(struct znode_rows *r, bool condition);

bool znode_has_row(struct znode_rows *r, enum znode_row row, struct bytes name);
/* Returns false if there is no such node. The path may be any bytes. */
bool znode_find(struct znode_rows *r, struct bytes path, struct znode *out_node);
/* Finds a node on which the caller needs one of these permissions. */
enum zk_error znode_reach(struct znode_rows *r,
                          struct bytes path,
                          unsigned permissions,
                          struct znode *out_node);
/* Opens a node's data, which may have pages. No other row may be used until it is closed. */
void znode_open_data(struct znode_rows *r, const struct znode *node, struct string *s);
void znode_close_data(struct znode_rows *r, struct string *s);
/* Returns true if the node has this data. Null differs from empty data. */
bool znode_has_data(struct znode_rows *r, const struct znode *node, struct bytes data);
/*
 * Opens a collection, of which only one may be open, and no other row be used meanwhile. Closing it
 * saves its changes.
 */
void znode_open_set(struct znode_rows *r, enum znode_row row, struct bytes name, struct tree *t);
void znode_close_set(struct znode_rows *r, struct tree *t);

/* Has the row fetched as well, when the operation next waits. */
void znode_expect_row(struct znode_rows *r, enum znode_row row, struct bytes name);
/* Does that for the rows of the next parts of a multi (keys.c). */
void znode_expect_parts(struct znode_rows *r, struct decoder list);
/* Says that another row proves this one absent (ZK-2). */
void znode_know_absent(struct znode_rows *r, enum znode_row row, struct bytes name);
/* A row that is put or deleted must have been read, or be known as absent. */
void znode_put_row(struct znode_rows *r, enum znode_row row, struct bytes name, struct bytes value);
void znode_delete_row(struct znode_rows *r, enum znode_row row, struct bytes name);

void znode_encode(const struct znode *node, struct buf *out);
void znode_summary_encode(const struct znode_summary *summary, struct buf *out);

#endif
