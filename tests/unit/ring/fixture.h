/* Rings of numbered nodes, and keys that are numbers. */
#ifndef UNIT_RING_FIXTURE_H
#define UNIT_RING_FIXTURE_H

#include <stdio.h>
#include <stdlib.h>

#include "dougong/ring.h"
#include "harness.h"

#define CHECK_OK(call) CHECK_EQ(call, DOUGONG_RING_OK)
#define EACH_SCHEME(scheme)                                                                        \
    enum dougong_ring_scheme scheme = DOUGONG_RING_KETAMA;                                         \
    scheme <= DOUGONG_RING_JUMP;                                                                   \
    scheme++

struct text {
    char bytes[32];
    size_t size;
};

static inline struct text numbered(const char *prefix, unsigned number)
{
    struct text text;
    text.size = (size_t)snprintf(text.bytes, sizeof text.bytes, "%s%u", prefix, number);
    return text;
}

static inline struct dougong_ring *create(struct dougong_ring_options options)
{
    struct dougong_ring *ring = NULL;
    CHECK_OK(dougong_ring_create(&options, &ring));
    return ring;
}

static inline struct dougong_ring *create_empty(enum dougong_ring_scheme scheme)
{
    return create((struct dougong_ring_options){.scheme = scheme});
}

static inline enum dougong_ring_status add_named(struct dougong_ring *ring,
                                                 const char *name,
                                                 uint32_t weight)
{
    return dougong_ring_add(ring, &(struct dougong_ring_node){name, weight, NULL}, 1);
}

static inline void add(struct dougong_ring *ring, unsigned number, uint32_t weight)
{
    struct text name = numbered("n", number);
    struct dougong_ring_node node = {name.bytes, weight, (void *)(uintptr_t)number};
    CHECK_OK(dougong_ring_add(ring, &node, 1));
}

static inline struct dougong_ring *create_equal(enum dougong_ring_scheme scheme, unsigned count)
{
    struct dougong_ring *ring = create_empty(scheme);
    for (unsigned number = 0; number < count; number++) {
        add(ring, number, 1);
    }
    return ring;
}

static inline unsigned number_of(const struct dougong_ring_node *node)
{
    return (unsigned)(uintptr_t)node->data;
}

static inline unsigned lookup(const struct dougong_ring *ring, unsigned key)
{
    struct text text = numbered("key:", key);
    const struct dougong_ring_node *node = NULL;
    CHECK_OK(dougong_ring_lookup(ring, text.bytes, text.size, &node));
    return number_of(node);
}

static inline unsigned acquire(struct dougong_ring *ring, unsigned key)
{
    struct text text = numbered("key:", key);
    const struct dougong_ring_node *node = NULL;
    CHECK_OK(dougong_ring_acquire(ring, text.bytes, text.size, &node));
    return number_of(node);
}

static inline void replicas(const struct dougong_ring *ring,
                            unsigned key,
                            size_t count,
                            unsigned *out_numbers)
{
    struct text text = numbered("key:", key);
    const struct dougong_ring_node *nodes[DOUGONG_RING_REPLICAS_MAX];
    CHECK_OK(dougong_ring_replicas(ring, text.bytes, text.size, count, nodes));
    for (size_t i = 0; i < count; i++) {
        out_numbers[i] = number_of(nodes[i]);
    }
}

/* Random numbers that are the same in every run. */
static inline uint32_t random_below(uint32_t limit)
{
    static uint64_t counter;
    counter++;
    return (uint32_t)(dougong_ring_hash(&counter, sizeof counter) % limit);
}

#endif
