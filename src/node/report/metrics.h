/* Writes the figures that have a name for Prometheus, for DOUGONG METRICS and the HTTP port. */
#ifndef NODE_REPORT_METRICS_H
#define NODE_REPORT_METRICS_H

#include "base/bytes.h"

struct node;

/* The node must have a server (node/readiness.h). */
void node_append_metrics(struct node *node, struct buf *text);
/* Says only that the node is in no cluster yet. */
void node_append_guest_metrics(struct buf *text);

#endif
