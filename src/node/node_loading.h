/* This shows a node's part in a load, for tests. */
#ifndef NODE_NODE_LOADING_H
#define NODE_NODE_LOADING_H

#include "model/data/slot.h"
#include "model/format/loading.h"

struct node;

/* Returns the state of a group and gives its slots, or returns NULL unless this node leads it. */
const struct loading_state *node_led_loading(const struct node *node,
                                             uint32_t group,
                                             struct slot_range *out_slots);

#endif
