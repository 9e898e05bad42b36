/*
 * Consistent hashing: which node holds a key. The manual page is dougong-ring(3).
 *
 * Results are the same on every platform. A call that fails changes neither the ring nor its
 * outputs. There is no global state and no lock: any number of threads may use a ring through the
 * functions that take it as const, while a call of another function needs the ring for itself.
 */
#ifndef DOUGONG_RING_H
#define DOUGONG_RING_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#ifdef __GNUC__
#define DOUGONG_RING_API __attribute__((visibility("default")))
#else
#define DOUGONG_RING_API
#endif

#define DOUGONG_RING_NODES_MAX 16384
#define DOUGONG_RING_NAME_SIZE_MAX 1024 /* without the final NUL */
#define DOUGONG_RING_REPLICAS_MAX 64
#define DOUGONG_RING_POINTS_MAX 4194304 /* of all nodes together */
#define DOUGONG_RING_POINTS_DEFAULT 160
#define DOUGONG_RING_LOAD_MAX UINT32_MAX /* of all nodes together */
#define DOUGONG_RING_LOAD_PERCENT_MIN 100
#define DOUGONG_RING_LOAD_PERCENT_MAX 10000
#define DOUGONG_RING_LOAD_PERCENT_DEFAULT 125

enum dougong_ring_scheme {
    /* A circle with the points of libmemcached's weighted ketama. Names are "host:port". */
    DOUGONG_RING_KETAMA = 1,
    /* A circle on which the points of a node do not depend on the other nodes. */
    DOUGONG_RING_KARGER = 2,
    /* The node with the highest dougong_ring_score. A lookup visits every node. */
    DOUGONG_RING_RENDEZVOUS = 3,
    /* Nodes are numbered in the order of adding. All weigh 1, and only the last can be removed. */
    DOUGONG_RING_JUMP = 4
};

/* These numbers never change. */
enum dougong_ring_status {
    DOUGONG_RING_OK = 0,
    DOUGONG_RING_NO_MEMORY = 1,
    DOUGONG_RING_NULL_ARGUMENT = 2,
    DOUGONG_RING_BAD_OPTION = 3,
    DOUGONG_RING_BAD_NAME = 4,
    DOUGONG_RING_BAD_WEIGHT = 5,
    DOUGONG_RING_DUPLICATE = 6,
    DOUGONG_RING_NOT_FOUND = 7,
    DOUGONG_RING_NOT_LAST = 8,
    DOUGONG_RING_TOO_FEW_NODES = 9,
    DOUGONG_RING_TOO_MANY_NODES = 10,
    DOUGONG_RING_TOO_MANY_POINTS = 11,
    DOUGONG_RING_TOO_MANY_REPLICAS = 12,
    DOUGONG_RING_TOO_MUCH_LOAD = 13,
    DOUGONG_RING_NO_LOAD = 14,
    DOUGONG_RING_UNSUPPORTED = 15
};

/* A number that is 0 stands for its default. */
struct dougong_ring_options {
    enum dougong_ring_scheme scheme;
    uint32_t points_per_weight; /* only for DOUGONG_RING_KARGER */
    uint32_t load_percent;      /* the bound of dougong_ring_acquire, in percent of a fair share */
};

/* A node that the ring returns belongs to the ring, and lasts until that node is removed. */
struct dougong_ring_node {
    const char *name;
    uint32_t weight; /* at least 1 */
    void *data;      /* the caller's own */
};

struct dougong_ring;

/* Gives a ring without nodes. */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_create(
    const struct dougong_ring_options *options,
    struct dougong_ring **out_ring);

/* Accepts NULL. */
DOUGONG_RING_API void dougong_ring_destroy(struct dougong_ring *ring);

/*
 * Copies the nodes and their names into the ring, all or none. Each call builds the ring anew, so
 * pass many nodes at once.
 */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_add(struct dougong_ring *ring,
                                                           const struct dougong_ring_node *nodes,
                                                           size_t count);

/* The node's load is forgotten with it. */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_remove(struct dougong_ring *ring,
                                                              const char *name);

/* Finds the node that holds the key. An empty key may be NULL. */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_lookup(
    const struct dougong_ring *ring,
    const void *key,
    size_t key_size,
    const struct dougong_ring_node **out_node);

/*
 * Fills out_nodes with the first `count` nodes in the key's order of preference. They are distinct,
 * the first is that of dougong_ring_lookup, and a larger count only appends.
 */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_replicas(
    const struct dougong_ring *ring,
    const void *key,
    size_t key_size,
    size_t count,
    const struct dougong_ring_node **out_nodes);

/*
 * Bounded loads: adds 1 to the load of the first node in the key's order of preference that stays
 * within load_percent of its fair share, rounded up. The caller remembers the node, because the
 * ring keeps no keys. DOUGONG_RING_JUMP does not support this.
 */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_acquire(
    struct dougong_ring *ring,
    const void *key,
    size_t key_size,
    const struct dougong_ring_node **out_node);

/* Takes 1 from the load of a node. */
DOUGONG_RING_API enum dougong_ring_status dougong_ring_release(struct dougong_ring *ring,
                                                               const char *name);

/* Returns a static English text, also for an unknown number. */
DOUGONG_RING_API const char *dougong_ring_status_text(enum dougong_ring_status status);

/* The 64-bit XXH3 of a key or of a node's name. NULL counts as no bytes. */
DOUGONG_RING_API uint64_t dougong_ring_hash(const void *bytes, size_t size);

/*
 * Weighted rendezvous hashing: the node with the highest score holds the key, which happens in
 * proportion to its weight. The score is finite, and positive unless the weight is 0.
 */
DOUGONG_RING_API double dougong_ring_score(uint64_t key_hash, uint64_t node_hash, uint32_t weight);

#ifdef __cplusplus
}
#endif

#endif
