/* These steps of an import begin and end a stage: STAGE, REPLACE, GRAFT and ABORT. */
#ifndef ZNODE_GRAFT_H
#define ZNODE_GRAFT_H

#include "model/znode/import.h"

/* Works like znode_import. */
MUST_CHECK bool znode_graft_step(struct znode_call *call,
                                 const struct znode_step *step,
                                 struct buf *out_reply);

#endif
