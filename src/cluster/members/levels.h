/*
 * These pure functions derive the cluster's level (base/level.h) from the status that nodes report.
 * `facts` covers all nodes, including this one.
 */
#ifndef CLUSTER_MEMBERS_LEVELS_H
#define CLUSTER_MEMBERS_LEVELS_H

#include "cluster/reports/status_message.h"

/*
 * Raises all facts to a level that the cluster has reached. Every node had stored that level,
 * including nodes that have not reported since.
 */
void levels_reached(struct node_fact *facts, uint32_t count, uint32_t level);
/*
 * Returns the highest level that every node understands. A connected node counts with its build's
 * level. A disconnected node counts with the level in its DIR/node, because it may return with an
 * older build.
 */
uint32_t levels_understood(const struct node_fact *facts, uint32_t count);
/* Returns the highest level that every DIR/node has. No node can be downgraded below it. */
uint32_t levels_confirmed(const struct node_fact *facts, uint32_t count);
/* Returns true if this node keeps the cluster below the level. */
bool levels_holds_back(const struct node_fact *fact, uint32_t level);

#endif
