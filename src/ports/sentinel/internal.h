/* This header is private to ports/sentinel. */
#ifndef NODE_SENTINEL_INTERNAL_H
#define NODE_SENTINEL_INTERNAL_H

#include "base/config/master_names.h"
#include "base/redis_id.h"
#include "cluster/cluster.h"
#include "command/admin/sentinel.h"
#include "ports/sentinel/sentinel.h"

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
    bool has_port[LIMIT_NODES + 1]; /* that is only a Sentinel */
    bool awaits_leader;             /* The only group has no leader that serves. */
};

/* The clients of the Sentinel port and those of the other ports learn nothing of each other. */
struct audience {
    struct pubsub *pubsub;
    struct master_names asked; /* names that they have used, besides the configured ones */
    bool reaches_wildcards;
};

struct sentinel {
    const struct cluster *cluster;
    struct sentinel_port *port; /* NULL if the node has none */
    struct master_names configured;
    struct audience ordinary;
    struct audience at_port;
    struct ranking told;     /* what the subscribers know */
    struct ranking answered; /* another by which a master was named since, or else the same */
    uint64_t looked_us;      /* when that was last compared with the present */
    uint64_t led_us;         /* the last such time at which no leader was awaited */
};

/* This is a node as one client reaches it. */
struct instance {
    uint32_t number;
    uint16_t port;
    char host[MAP_WORD_BYTES];
};

/* These are node numbers. */
struct other_sentinels {
    size_t count;
    uint16_t numbers[LIMIT_NODES];
};

static inline bool sentinel_ranks_differ(const struct ranking *a, const struct ranking *b)
{
    return memcmp(a->ranks, b->ranks, sizeof a->ranks) != 0;
}

static inline bool sentinel_is_same_address(const struct instance *a, const struct instance *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* choice.c */
void sentinel_rank(const struct cluster *c, struct ranking *out);
/* Finds a node as a Sentinel. Returns false if it has no port of the kind that the client uses. */
bool sentinel_locate(const struct cluster *c,
                     const struct client *client,
                     uint32_t number,
                     struct instance *out);
/* Siblings share their port, so one stands for all: one that serves, if there is any. */
struct other_sentinels sentinel_find_others(const struct cluster *c, const struct client *client);
/* Returns false if no node can be this client's master. */
bool sentinel_choose(const struct cluster *c,
                     const struct ranking *ranking,
                     const struct client *client,
                     struct instance *out);
struct redis_id sentinel_id(const struct cluster *c, uint32_t number);

#endif
