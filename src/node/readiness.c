#include "node/readiness.h"

#include "node/node_internal.h"

/*
 * The loss of a few groups is the same at all nodes, and must not take them all out of service
 * (HTTP-4). A closed connection shows at once, and a silent one after a while.
 */
static bool is_cut_off(const struct node *node)
{
    uint32_t groups = node_groups(node);
    uint32_t unreached = 0;
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < groups; g++) {
        unreached += cluster_reaches_majority(&node->cluster, g) ? 0 : 1;
    }
    return 2 * unreached > groups - 1 || 2 * cluster_groups_lost(&node->cluster) > groups;
}

const char *node_why_not_ready(const struct node *node)
{
    if (node->cluster.state == NODE_STATE_JOINING) {
        return "the node is joining";
    }
    if (node->cluster.state != NODE_STATE_RUNNING) {
        return "the node is stopping";
    }
    if (!node->cluster.has_started_groups) {
        return "the cluster has not formed yet";
    }
    if (is_cut_off(node)) {
        return "the node reaches no majority";
    }
    if (node_loading(node).size > 0) {
        return "a restore or an import is loading the cluster";
    }
    if (!acl_is_current(&node->server.acl, env_now_us(node->env))) {
        return "the node cannot confirm the users";
    }
    return NULL;
}

struct server *node_server(struct node *node)
{
    return node->cluster.state == NODE_STATE_RUNNING ? &node->server : NULL;
}
