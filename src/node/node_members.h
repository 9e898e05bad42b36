/* These pure functions decide from the nodes' status which replicas a group should have. */
#ifndef NODE_NODE_MEMBERS_H
#define NODE_NODE_MEMBERS_H

#include "consensus/replica.h"
#include "node/node_message.h"

/*
 * Computes the desired replica ids: one per node, with the higher of the replica epoch in
 * facts[node - 1] and the one in the configuration. A node that has not reported yet stays as it
 * is, member or not. out_ids needs space for count ids. Returns true if the configuration differs.
 */
bool node_members_wished(const struct engine_config *now,
                         const uint32_t *nodes,
                         unsigned count,
                         const struct node_fact *facts,
                         uint64_t *out_ids,
                         unsigned *out_count);
/*
 * Returns true if a majority of the voters has disk space, or if there are no voters. is_full has
 * node_count elements, indexed by node number - 1.
 */
bool node_members_have_space(const struct engine_config *now,
                             const bool *is_full,
                             unsigned node_count);

#endif
