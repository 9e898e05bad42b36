/*
 * This file tells an outage from an election (ZK-23). In both the node hears no leader of the tree,
 * but in an election it hears a majority of the voters. No command is involved, so a backlog looks
 * like neither. cluster_misses would take too long for a session of 4 s.
 */
#include "base/units.h"
#include "node/zookeeper/ensemble.h"

/* A node counts as unheard once it has missed a keepalive. */
#define HEARD_MS (PEER_KEEPALIVE_MS + ENSEMBLE_TICK_MS)
/* A node that starts, or whose connections have broken, is connected within this time. */
#define CONNECT_MS 800u
#define CONNECT_TRIPS 8u
/* An election that takes longer has failed, or the leader is behind a cut link. */
#define ELECTION_MS 5000u
#define ELECTION_TRIPS 30u
#define ELECTION_TIMEOUTS 5u

/* What has come since the last tick counts, however long this node has worked after reading it. */
static bool hears(const struct node *node, uint32_t number)
{
    uint64_t heard_us = peers_heard_us(node->peers, number);
    return number == node->cluster.identity.number || heard_us > node->ensemble->ticked_us ||
           (heard_us != 0 && env_now_us(node->env) < heard_us + HEARD_MS * MS_US);
}

/* The map learns of new voters later than their group does. */
static bool hears_majority(const struct node *node)
{
    const struct router_group *group = &node->groups[ZK_GROUP];
    uint32_t voters = 0;
    uint32_t heard = 0;
    if (node->cluster.has_started_groups && group->replica != NULL &&
        (!group->is_passing || replica_is_leader(group->replica))) {
        struct engine_config config;
        replica_config(group->replica, &config);
        for (unsigned i = 0; i < config.count; i++) {
            voters += config.members[i].is_voter;
            heard += config.members[i].is_voter && hears(node, replica_node(config.members[i].id));
        }
    }
    if (voters == 0) {
        const struct map_group *row = &node->cluster.map->groups[ZK_GROUP];
        voters = map_count_voters(row);
        for (uint32_t i = 0; i < row->count; i++) {
            heard += row->replicas[i].role == MAP_VOTER && hears(node, row->replicas[i].node);
        }
    }
    return heard > voters / 2;
}

/* A leader that is cut off takes an election timeout to step down, which may be set long. */
static uint32_t heard_leader(const struct node *node)
{
    uint32_t leader =
        node->cluster.has_started_groups ? router_leader_of(node->router, ZK_GROUP) : 0;
    if (leader == node->cluster.identity.number) {
        return hears_majority(node) ? leader : 0;
    }
    return leader != 0 && hears(node, leader) ? leader : 0;
}

void ensemble_contact_tick(struct ensemble *e)
{
    uint32_t leader = heard_leader(e->node);
    if (leader != 0 && leader != e->leader) {
        e->leader_since_us = env_now_us(e->node->env);
        extremes_add(&e->past_leaderless_ms, e->leaderless_ms);
    }
    e->leader = leader;
    e->leaderless_ms = leader == 0 ? e->leaderless_ms + ENSEMBLE_TICK_MS : 0;
    e->minority_ms =
        leader == 0 && !hears_majority(e->node) ? e->minority_ms + ENSEMBLE_TICK_MS : 0;
    e->ticked_us = env_now_us(e->node->env);
}

static const char *find_outage(const struct ensemble *e)
{
    const struct node *node = e->node;
    bool is_formed = node->cluster.has_started_groups;
    uint64_t election_ms = (uint64_t)ELECTION_TIMEOUTS * node->options.config.election_timeout_ms;
    bool is_minority = e->minority_ms >= env_patience_ms(node->env, CONNECT_MS, CONNECT_TRIPS) &&
                       !hears_majority(node);
    if (!is_minority &&
        e->leaderless_ms <
            env_patience_ms(node->env, MAX(election_ms, ELECTION_MS), ELECTION_TRIPS)) {
        return NULL;
    }
    if (!is_formed) {
        return "the cluster has not formed yet";
    }
    return is_minority ? "this node reaches no majority of group 1"
                       : "this node hears no leader of group 1";
}

struct zk_contact ensemble_contact(struct zk_ensemble *face)
{
    const struct ensemble *e = ensemble_of(face);
    uint32_t leader = heard_leader(e->node);
    if (leader == 0) {
        return (struct zk_contact){.outage = find_outage(e), .leaderless_ms = e->leaderless_ms};
    }
    return (struct zk_contact){
        .has_leader = true,
        .round_trip_ms = peers_link(e->node->peers, leader)->round_trip_us / MS_US,
    };
}
