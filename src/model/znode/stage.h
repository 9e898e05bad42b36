/*
 * A *stage* is a subtree that an import keeps closed while the rest of the tree is in use (ZK-21).
 * Its znodes have their ordinary rows, but clients find none below its top, and nothing above it
 * counts them. So a subtree of any size comes or goes by a change of a few rows.
 *
 * The list of stages ends the summary's row, which every operation reads anyway.
 */
#ifndef ZNODE_STAGE_H
#define ZNODE_STAGE_H

#include "base/protocol/jute.h"

/* Each write copies the list. */
#define ZNODE_STAGES_MAX 16u

struct znode_stage {
    struct bytes top; /* Invariant: it has a node's row, and lies within no other stage. */
    uint64_t run;     /* 0 once the import is given up */
    bool is_linked;   /* The top was an unused znode, which clients still see as it was. */
    bool is_clearing; /* Earlier znodes have to be dropped before any is loaded. */
};

void znode_stage_append(struct buf *list, const struct znode_stage *stage);
/* Takes the next stage off a list. Returns false at its end, or if it is malformed. */
bool znode_stage_next(struct decoder *list, struct znode_stage *out_stage);
/* Finds the stage within which the path lies. */
bool znode_stage_at(struct bytes list, struct bytes path, struct znode_stage *out_stage);
bool znode_stage_of_run(struct bytes list, uint64_t run, struct znode_stage *out_stage);
/* Returns true if a stage may have this top: a valid path, but not / nor within /zookeeper. */
bool znode_stage_is_allowed(struct bytes top);

#endif
