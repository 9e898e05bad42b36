/*
 * An edit gathers the changes of one zxid in a write set. It keeps all that follows from the nodes
 * in step with them: the sets, the counts and the events (ZK-3). Whether a change is allowed is the
 * caller's business. Failures stick as in rows.h.
 */
#ifndef ZNODE_EDIT_H
#define ZNODE_EDIT_H

#include "model/keyspace/write_set.h"
#include "model/znode/rows.h"

struct znode_edit {
    struct znode_rows rows;
    struct znode_summary summary; /* with the new zxid */
    bool is_changed;              /* Only then does the edit take effect. */
    uint64_t bytes_max;           /* LIMIT_ZNODE_WRITE_BYTES, unless the caller raises it */
    /* private */
    struct write_set changes;
    struct buf events;
    struct buf value;
};

void znode_edit_begin(struct znode_edit *e, struct znode_call *call);
/* Writes the changes and reports them. Returns false as the operations of znode.h do. */
MUST_CHECK bool znode_edit_end(struct znode_edit *e);
/* Lowers bytes_max to what the call's budget allows. */
void znode_edit_keep_budget(struct znode_edit *e);
/* Returns true if more than bytes_max is read, or written. */
bool znode_edit_is_full(const struct znode_edit *e);
bool znode_is_built_in(struct bytes path);

/* Adds a node with this data, and saves it and its parent. Returns false if it exists. */
bool znode_insert(struct znode_edit *e,
                  struct znode *parent,
                  struct znode *node,
                  struct bytes data);
/* Saves a node with new data. */
void znode_update(struct znode_edit *e, struct znode *node, struct bytes data);
/* Saves a node of which no watch needs to hear. */
void znode_save(struct znode_edit *e, struct znode *node);
/* Deletes a node without children, and saves its parent. */
void znode_remove(struct znode_edit *e, struct znode *parent, struct znode *node);

/* ---- for subtrees, which come and go as a whole ---------------------------------------------- */

/* Makes a stored node its parent's child if `step` is 1, or undoes that if it is -1. */
void znode_link(struct znode_edit *e, struct znode *parent, const struct znode *node, int step);
/* Tells all above the path that it has so many more descendants. */
void znode_count_above(struct znode_edit *e, struct bytes path, int64_t more);
/* Notes an event, unless the node is staged. */
void znode_note(struct znode_edit *e, enum zk_event event, const struct znode *node);

#endif
