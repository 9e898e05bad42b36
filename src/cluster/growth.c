/* This file gathers the facts for placement/splits.c. */
#include "cluster/internal.h"
#include "placement/splits.h"

enum status cluster_order_split(void *owner, struct map *draft, uint32_t group, struct error *error)
{
    const struct cluster *c = owner;
    struct split_facts facts = {0};
    map_node(draft, c->identity.number)->splitting = c->options.splitting;
    return splits_order(draft, &facts, group, error);
}
