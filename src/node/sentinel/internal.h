/* This header is private to node/sentinel. */
#ifndef NODE_SENTINEL_INTERNAL_H
#define NODE_SENTINEL_INTERNAL_H

#include "base/redis_id.h"
#include "cluster/cluster.h"
#include "command/admin/sentinel.h"
#include "config/master_names.h"
#include "node/sentinel/sentinel.h"

/* A master is chosen among the nodes of the highest rank that any has. */
enum rank {
    RANK_DOWN, /* is never chosen */
    RANK_LEAVING,
    RANK_REMOTE, /* It is far, non-voting, or outside the leader zone. */
    RANK_RETURNING,
    RANK_MEMBER,
    RANK_LEADER, /* of the only group */
};

struct ranking {
    uint8_t ranks[LIMIT_NODES + 1]; /* at [number] */
    bool awaits_leader;             /* The only group has no leader that serves. */
};

struct sentinel {
    const struct cluster *cluster;
    struct master_names configured;
    struct master_names asked; /* other names that clients have used at this node */
    bool reaches_wildcards;
    struct ranking told; /* what the subscribers know */
    uint64_t looked_us;  /* when that was last compared with the present */
    uint64_t led_us;     /* the last such time at which no leader was awaited */
};

/* This is a node as one client reaches it. */
struct instance {
    uint32_t number;
    uint16_t port;
    char host[MAP_WORD_BYTES];
};

/* choice.c */
void sentinel_rank(const struct cluster *c, struct ranking *out);
/* Returns false if the node has no port of the kind that the client uses. */
bool sentinel_locate(const struct cluster *c,
                     const struct client *client,
                     uint32_t number,
                     struct instance *out);
/* Returns false if no node can be this client's master. */
bool sentinel_choose(const struct cluster *c,
                     const struct ranking *ranking,
                     const struct client *client,
                     struct instance *out);
struct redis_id sentinel_id(const struct cluster *c, uint32_t number);

#endif
