/* This is what a replica can tell monitors about the tree at once, however much waits for it. */
#ifndef SHARD_ZNODES_FIGURES_H
#define SHARD_ZNODES_FIGURES_H

#include "base/metrics/extremes.h"
#include "model/znode/znode.h"

struct shard;

struct tree_figures {
    struct znode_summary summary; /* Only its zxid, its three sizes and its import are sent. */
    uint64_t sessions;
    uint64_t lock_delay_ms;      /* what is left of it */
    struct extremes order_bytes; /* of the orders that this process has applied with a new zxid */
    bool is_loading;             /* A restore has closed the tree. */
    bool has_summary;
    bool has_counts; /* All but the summary is known. */
};

/* Leaves the summary alone while its row is locked, or has to be fetched. */
void tree_figures_update(struct tree_figures *f, struct shard *s);
void tree_figures_append(struct buf *out, const struct tree_figures *f);
void tree_figures_decode(struct decoder *d, struct tree_figures *out);

#endif
