/* An import stores each znode with the Stat that it has at the source. */
#ifndef ZNODE_LOAD_H
#define ZNODE_LOAD_H

#include "model/znode/edit.h"
#include "model/znode/request.h"

/* Runs a ZK_LOAD, as znode_write describes it. */
enum zk_error znode_load(struct znode_edit *e, const struct znode_request *q);
/* Raises the edit's zxid above an imported one. Returns false if that is out of range. */
bool znode_surpass(struct znode_edit *e, int64_t zxid);

static inline bool znode_may_have_child(const struct znode *parent)
{
    return parent->stat.ephemeral_owner == 0 && parent->stat.children < INT32_MAX;
}

#endif
