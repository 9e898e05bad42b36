/*
 * A model of ZooKeeper's tree that keeps all its earlier states. It shares only the codec with the
 * product, and knows only the well-formed requests of clients/znodes/requests.c.
 */
#ifndef SIM_CHECKERS_ZNODES_TREE_H
#define SIM_CHECKERS_ZNODES_TREE_H

#include "base/omap.h"
#include "base/protocol/jute.h"

#define MODEL_PATH_BYTES 512u

/* This is a znode from one change to the next. Its bytes are borrowed from requests. */
struct model_node {
    struct bytes path;
    int64_t zxid; /* of the change */
    bool is_deleted;
    enum zk_mode mode;
    int64_t ttl_ms;
    int64_t emptied_ms;    /* when it last lost a child */
    int64_t imported_zxid; /* or 0 */
    int32_t creates;
    struct bytes data;
    struct bytes acl;
    struct zk_stat stat;
    struct model_node *before;
};

struct model_change {
    int64_t zxid;
    enum zk_event event;
    struct bytes path;
    bool is_private;   /* Only a client that has logged in may read or write the node. */
    bool is_unordered; /* The changes of its zxid may be told in any order. */
    uint64_t at_us;
};

struct model_tree {
    struct buf changes; /* struct model_change */
    struct omap closed; /* the tops of unfinished imports */
    /* private */
    struct omap nodes;   /* the newest struct model_node of each path, or NULL */
    struct buf versions; /* struct model_node *, in the order of their making */
};

struct model_call {
    int64_t zxid; /* that a read sees, or that a write gets if it changes something */
    uint64_t session;
    bool has_login;
    int64_t now_ms;
    uint64_t at_us;
    bool has_changed; /* a result */
};

void model_tree_init(struct model_tree *t);
void model_tree_deinit(struct model_tree *t);

/* These take a request from its opcode on, append the body of the reply, and return its error. */
int32_t model_tree_read(const struct model_tree *t,
                        const struct model_call *call,
                        struct bytes request,
                        struct buf *out);
/* The request must live as long as the tree. */
int32_t model_tree_write(struct model_tree *t,
                         struct model_call *call,
                         struct bytes request,
                         struct buf *out);
/* These return how many nodes they have deleted. */
unsigned model_tree_end_session(struct model_tree *t, struct model_call *call);
unsigned model_tree_sweep(struct model_tree *t, struct model_call *call);
/* Keeps the subtree from clients. It is deleted, unless its top is to stay. */
void model_tree_close(struct model_tree *t, struct model_call *call, struct bytes top, bool stays);
/* Adds or replaces a node. If it comes with its parent, that has counted its creation already. */
void model_tree_import(struct model_tree *t,
                       struct model_call *call,
                       const struct model_node *node,
                       bool is_counted);
/* Returns whether some container or TTL node is due by then without a further write. */
bool model_tree_awaits_sweep(const struct model_tree *t, int64_t until_ms);

/* Returns NULL if the node did not exist then. INT64_MAX stands for now. */
const struct model_node *model_tree_find(const struct model_tree *t,
                                         struct bytes path,
                                         int64_t zxid);
/* Walks over the nodes below the root, by their paths. *at is NULL at first. */
const struct model_node *model_tree_next(const struct model_tree *t,
                                         int64_t zxid,
                                         const struct omap_node **at);
/* Returns NULL beyond the last change. */
const struct model_change *model_tree_change(const struct model_tree *t, size_t index);

/* The root's parent is empty. */
struct bytes model_parent_of(struct bytes path);
bool model_is_within(struct bytes path, struct bytes top);

#endif
