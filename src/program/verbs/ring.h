/* `dougong ring` shows or draws which node holds which groups, or what a change would move. */
#ifndef VERBS_RING_H
#define VERBS_RING_H

#include "base/bytes.h"
#include "planning/placement/map.h"

struct ring_view {
    const struct map *map;
    uint32_t leaders[LIMIT_GROUPS + 1]; /* at [group]; 0 if unknown */
    /* These are at [node], and leave out the metadata group. */
    double shares[LIMIT_NODES + 1];
    uint32_t copies[LIMIT_NODES + 1];
    uint32_t leads[LIMIT_NODES + 1];
};

/* ring_svg.c */
void ring_draw(const struct ring_view *view, struct buf *out);

#endif
