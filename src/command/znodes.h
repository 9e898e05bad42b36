/* Three internal commands carry the orders for ZooKeeper's tree. */
#ifndef COMMAND_ZNODES_H
#define COMMAND_ZNODES_H

#include "command/command.h"
#include "model/format/zk_message.h"
#include "model/znode/znode.h"

/* Nearly full disks still take a new session, or nobody could connect to delete something. */
static inline const struct command *zk_carrier(const struct zk_order *order)
{
    if (order->verb == ZK_VERB_READ) {
        return command_by_id(COMMAND_ID_ZKREAD);
    }
    bool grows = order->verb == ZK_VERB_WRITE && znode_access_of(order->body) != ZNODE_FREES;
    return command_by_id(grows ? COMMAND_ID_ZKWRITE : COMMAND_ID_ZKFREE);
}

#endif
