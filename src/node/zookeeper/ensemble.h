/* This folder shows the cluster to the ZooKeeper port as an ensemble (front/zookeeper/ensemble.h).
 */
#ifndef NODE_ZOOKEEPER_ENSEMBLE_H
#define NODE_ZOOKEEPER_ENSEMBLE_H

#include "model/format/zk_message.h"
#include "node/node_internal.h"
#include "ports/front/zookeeper/port.h"

#define ENSEMBLE_TICK_MS 200u

struct ensemble {
    struct zk_ensemble face;
    struct node *node;
    struct channel channel;
    struct env_timer timer; /* It runs once this node or another is known to have the port. */
    /* These are by node. One that has not been met, or cannot tell, is taken to have the port. */
    bool lacks_port[LIMIT_NODES + 1];
    struct zk_traffic *traffic[LIMIT_NODES + 1]; /* of a connected sibling, or NULL */
    struct tree_figures own_tree;                /* of the replica here */
    struct tree_figures told_tree;
    uint32_t teller; /* the node that has told that as the leader, or 0 */
    /* The rest is of contact.c. */
    uint32_t leader; /* at the last tick, or 0 */
    uint64_t leader_since_us;
    uint64_t ticked_us;
    uint64_t leaderless_ms; /* Both are counted in ticks, so that a pause here adds nothing. */
    uint64_t minority_ms;
    struct extremes past_leaderless_ms;
};

static inline struct ensemble *ensemble_of(struct zk_ensemble *face)
{
    return container_of(face, struct ensemble, face);
}

/* ensemble.c */
struct ensemble *ensemble_create(struct node *node);
void ensemble_start(struct ensemble *e);
void ensemble_stop(struct ensemble *e);
/* Only frees memory. Accepts NULL. */
void ensemble_destroy(struct ensemble *e);
enum lockout ensemble_lockout(struct ensemble *e);

/* contact.c */
void ensemble_contact_tick(struct ensemble *e);
struct zk_contact ensemble_contact(struct zk_ensemble *face);

/* members.c */
bool ensemble_is_same_server(const struct map *map, uint32_t a, uint32_t b);
struct zk_member ensemble_member(struct zk_ensemble *face);
void ensemble_write_members(struct zk_ensemble *face, struct buf *out);

#endif
