/* DOUGONG STATUS and the doctor show the times that hold clients up. */
#ifndef NODE_REPORT_BLOCKING_H
#define NODE_REPORT_BLOCKING_H

#include "command/admin/cluster.h"
#include "node/node.h"

struct blocking_times node_blocking_times(const struct node *node);

#endif
