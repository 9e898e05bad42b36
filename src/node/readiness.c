#include "node/readiness.h"

#include "model/format/loading.h"
#include "node/node_internal.h"

/*
 * A change of the users, or an election in group 0, lets commands wait at all nodes at once. That
 * counts only when they begin to fail (HTTP-4).
 */
static bool lacks_users(const struct node *node)
{
    const struct acl *acl = &node->server.acl;
    uint64_t now_us = env_now_us(node->env);
    uint64_t known_us =
        acl->lease_until_us > 0 && !acl->has_preset ? acl->lease_until_us : acl->open_until_us;
    uint64_t wait_us = (uint64_t)router_request_timeout_ms(node->router) * MS_US;
    return !acl_is_current(acl, now_us) && (known_us == 0 || now_us >= known_us + wait_us);
}

bool node_is_guest(const struct node *node)
{
    return node->cluster.state == NODE_STATE_JOINING;
}

const char *node_why_not_ready(const struct node *node)
{
    if (node_is_guest(node)) {
        return "the node is joining";
    }
    if (node->cluster.state != NODE_STATE_RUNNING) {
        return "the node is stopping";
    }
    if (!node->cluster.has_started_groups) {
        return "the cluster has not formed yet";
    }
    if (cluster_is_cut_off(&node->cluster)) {
        return "the node reaches no majority";
    }
    if (node->server.is_founding) {
        return "the new cluster is spreading its votes";
    }
    if (node->env->time.is_unknown) {
        return "the node cannot confirm the time";
    }
    if (node->server.holds_clients || bytes_equal_text(node_loading(node), LOAD_ID_AWAITED)) {
        return "the cluster awaits a restore";
    }
    if (node_loading(node).size > 0) {
        return "a restore or an import is loading the cluster";
    }
    if (lacks_users(node)) {
        return "the node cannot confirm the users";
    }
    return NULL;
}

const char *node_why_read_only(const struct node *node)
{
    return node_role(node) != REPLICATION_MASTER ? "the cluster is a standby" : NULL;
}

const char *node_why_not_started(struct node *node)
{
    const char *why = node_why_not_ready(node);
    if (why == NULL && !node->has_caught_up) {
        node->has_caught_up = cluster_has_caught_up(&node->cluster);
    }
    return why != NULL || node->has_caught_up ? why : "the node is catching up";
}

const char *node_why_needed(const struct node *node, const uint32_t *numbers, uint32_t count)
{
    if (!node->cluster.has_started_groups || cluster_can_spare(&node->cluster, numbers, count)) {
        return NULL;
    }
    return "a majority needs this node";
}

struct server *node_server(struct node *node)
{
    return node->cluster.state == NODE_STATE_RUNNING ? &node->server : NULL;
}

struct cluster *node_cluster(struct node *node)
{
    return &node->cluster;
}
