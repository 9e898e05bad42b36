/* These functions say what the map is about to change, and why. */
#ifndef PLACEMENT_MOVES_H
#define PLACEMENT_MOVES_H

#include "planning/placement/map.h"

#define MOVE_REASON_BYTES 96u
/* The reason of a stuck vote ends so if only MOVE-16 keeps it from another node. */
#define MOVE_REASON_GUARDED " would get a majority"

enum move_action {
    MOVE_COPY,
    MOVE_PROMOTE,
    MOVE_DEMOTE,
    MOVE_REMOVE,
    MOVE_STUCK, /* The replica should leave its node, but no other node can take it. */
    MOVE_ACTION_COUNT
};

struct move {
    uint32_t group;
    uint32_t node;
    enum move_action action;
    char reason[MOVE_REASON_BYTES];
};

const char *move_action_name(enum move_action action);
/* Calls fn, unless it is NULL, for each move in the order of the groups. Returns their number. */
uint32_t moves_each(const struct map *map, void (*fn)(void *ctx, const struct move *m), void *ctx);
/* Returns true if no replica is changing and no node is being removed. Stuck ones do not count. */
bool moves_are_done(const struct map *map);
/* Returns true while a split or a series of them is under way, after which more may move. */
bool moves_await_splits(const struct map *map);
/* Returns true if the node's replica of this data group is new, and can be filled. */
bool moves_is_arriving(const struct map *map, uint32_t group, uint32_t number);
/* Returns true if the group survives fewer failures than it should. */
bool moves_is_urgent(const struct map *map, uint32_t group);
/* Changes a copy of the map to what it will be when all moves have ended. */
void moves_foresee(struct map *map);
/* Appends what is being healed, in words. It appends nothing if all is well. */
void moves_describe(const struct map *map, struct buf *out);

#endif
