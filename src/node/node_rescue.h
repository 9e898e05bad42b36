/*
 * A rescue opens a node as a start would, but applies its whole log and never runs it. Its env must
 * discard all writes, and its engine must be a temporary one (RESCUE-1).
 */
#ifndef NODE_NODE_RESCUE_H
#define NODE_NODE_RESCUE_H

#include "cluster/identity/identity.h"
#include "node/node.h"
#include "shard/loading/rescue.h"

/* A copy is the state that one replica's log leads to. */
struct node_copy {
    struct shard *shard;
    struct replica_base base; /* the last entry of that log */
    uint64_t replica_id;
    struct slot_range slots;
    uint16_t group;
    /* A SPLIT that may not be committed has made it, so it still counts as a part of its parent. */
    bool is_split_off;
    bool is_half_loaded; /* Then only ZooKeeper's tree counts, which has stayed in service. */
};

/*
 * Takes the place of node_start, and appends the node's copies, as an array, to `copies`. The hint
 * is added to reports of damage. Only node_rescue_destroy may free the node afterwards.
 */
MUST_CHECK enum status node_rescue_open(struct node *node,
                                        const char *hint,
                                        struct buf *copies,
                                        struct error *error);
void node_rescue_destroy(struct node *node);

const struct identity *node_rescue_identity(const struct node *node);
/* Reads the log again. That includes replaced entries, and those that the store already has. */
MUST_CHECK enum status node_rescue_visit_log(struct node *node,
                                             struct txn_visitor *v,
                                             struct error *error);

#endif
