/*
 * A client id is unique in the cluster and names its node (CONN-1). In decimal it reads
 *
 *     node | 4 digits for the node's start | 9 digits that count the connections
 *
 * so 20097000000005 is the fifth connection of node 2 after its first start.
 */
#ifndef COMMAND_ADMIN_CLIENT_ID_H
#define COMMAND_ADMIN_CLIENT_ID_H

#include <stdint.h>

#include "base/limits.h"

#define CLIENT_IDS_PER_NODE UINT64_C(10000000000000)
/*
 * A start begins this far behind the one before, so the count may carry into the four digits. The
 * factor is coprime to 10,000, so that many starts pass before one begins at the same id.
 */
#define CLIENT_IDS_PER_START (97 * UINT64_C(1000000000))
#define CLIENT_ID_STARTS 10000u

_Static_assert((LIMIT_NODES + 1) * CLIENT_IDS_PER_NODE < UINT64_C(1) << 53,
               "JavaScript and Lua keep an id in a double");

static inline uint64_t client_id_make(uint32_t node, uint32_t start_number, uint64_t count)
{
    uint64_t first = start_number % CLIENT_ID_STARTS * CLIENT_IDS_PER_START;
    return node * CLIENT_IDS_PER_NODE + (first + count) % CLIENT_IDS_PER_NODE;
}

/* Returns 0 for a number that no node hands out. */
static inline uint32_t client_id_node(uint64_t id)
{
    uint64_t node = id / CLIENT_IDS_PER_NODE;
    return node <= LIMIT_NODES ? (uint32_t)node : 0;
}

#endif
