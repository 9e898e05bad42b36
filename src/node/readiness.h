/* Tells the HTTP port and the supervisor whether a started node can serve. */
#ifndef NODE_READINESS_H
#define NODE_READINESS_H

#include <stdbool.h>
#include <stdint.h>

struct buf;
struct cluster;
struct node;
struct server;

/* Returns NULL if clients should be sent here. Anybody may read the reason. */
const char *node_why_not_ready(const struct node *node);
/* Returns NULL unless the cluster refuses all writes although it is ready. */
const char *node_why_read_only(const struct node *node);
/* Returns NULL if the node is ready and has caught up, so that a rolling restart may go on. */
const char *node_why_not_started(struct node *node);
/* Returns NULL if no majority needs the nodes with these numbers. The number 0 is no node. */
const char *node_why_needed(const struct node *node, const uint32_t *numbers, uint32_t count);
/* Returns whether the node still waits to join or to found a cluster. */
bool node_is_guest(const struct node *node);
/* Writes what such a node waits for, as the reply to DOUGONG DOCTOR in RESP3. */
void node_write_guest_diagnosis(struct node *node, struct buf *reply);
/* Returns NULL while the node joins or stops, and so is not ready. */
struct server *node_server(struct node *node);
struct cluster *node_cluster(struct node *node);

#endif
