/*
 * In a role report, a node tells the leader of the metadata group where the groups that it leads
 * differ from its map. It is the body of a MAP_MESSAGE_ROLES (docs/internals/protocol.md).
 */
#ifndef CLUSTER_MAP_ROLE_REPORT_H
#define CLUSTER_MAP_ROLE_REPORT_H

#include "planning/placement/map.h"

#define ROLE_RECORD_BYTES (6u + MAP_REPLICAS_MAX)
#define ROLE_REPORT_BYTES_MAX ((size_t)(LIMIT_GROUPS + 1) * ROLE_RECORD_BYTES)

struct role_record {
    uint32_t epoch; /* of the map to whose row the roles belong */
    uint32_t group;
    uint8_t roles[MAP_REPLICAS_MAX];
};

/* `seen` is the group's row in the map, with other roles and without the replicas that have left.
 */
void role_report_add(struct buf *out,
                     const struct map *map,
                     uint32_t group,
                     const struct map_group *seen);
/* Returns false after the last record. Its fields may have any values. */
bool role_report_next(struct bytes *inout_rest, struct role_record *out);
/* Returns false, and spoils the row, if no leader could have seen this of it. */
MUST_CHECK bool role_record_apply(const struct role_record *record, struct map_group *inout_row);

#endif
