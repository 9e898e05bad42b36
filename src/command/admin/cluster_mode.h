/* The commands of Redis Cluster, which work only on the ports for Cluster clients. */
#ifndef COMMAND_ADMIN_CLUSTER_MODE_H
#define COMMAND_ADMIN_CLUSTER_MODE_H

#include "command/command.h"

extern const struct command command_table_cluster_mode[];

/* Returns what runs on such a port in place of a refused command, which may be that itself. */
const struct command *cluster_mode_command(const struct command *refused);
/* Writes the error that sends a client to another node of its topology. */
void cluster_mode_write_moved(const struct client *client,
                              uint16_t slot,
                              uint32_t node,
                              struct buf *reply);

#endif
