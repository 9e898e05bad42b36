/*
 * Finds cycles in a graph whose edges mean "took effect before". Nodes are numbered from 0. Time
 * and memory are linear in nodes and edges as long as there is no cycle.
 */
#ifndef SIM_CHECKERS_CYCLES_H
#define SIM_CHECKERS_CYCLES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum cycles_kind {
    CYCLES_WW,   /* `to` overwrote what `from` wrote */
    CYCLES_WR,   /* `to` read what `from` wrote */
    CYCLES_RW,   /* `to` overwrote what `from` read */
    CYCLES_TIME, /* `to` began after `from` returned */
    CYCLES_KIND_COUNT,
};

struct cycles_edge {
    uint32_t from;
    uint32_t to;
    enum cycles_kind kind;
    uint32_t key; /* for the caller's use */
};

struct cycles {
    struct cycles_edge *edges;
    size_t edge_count;
    size_t edge_capacity;
};

void cycles_init(struct cycles *c);
void cycles_deinit(struct cycles *c);
void cycles_add(struct cycles *c, const struct cycles_edge *edge);
/*
 * Finds a shortest or nearly shortest cycle among the edges whose kind is in the bit mask `kinds`.
 * Returns false if there is none. *out_edges receives the edges in order; the caller frees it with
 * mem_free.
 */
bool cycles_find(struct cycles *c,
                 uint32_t node_count,
                 unsigned kinds,
                 struct cycles_edge **out_edges,
                 size_t *out_count);

#endif
