/* The commands of Redis Cluster, which work only on the ports for Cluster clients. */
#ifndef COMMAND_ADMIN_CLUSTER_MODE_H
#define COMMAND_ADMIN_CLUSTER_MODE_H

#include "command/command.h"

extern const struct command command_table_cluster_mode[];

/* Some libraries depend on what Redis Cluster happens to do, in ways that exclude each other. */
enum cluster_habit {
    /* It crashes if a master without replicas sends MOVED for a node that it does not know. */
    HABIT_NEEDS_REPLICAS = 1u << 0,
    /* It shares a connection between callers, and follows MOVED for each of their commands. */
    HABIT_MULTIPLEXES = 1u << 1,
    /* It ignores sunsubscribe, and looks for the new master only when the connection ends. */
    HABIT_NEEDS_CLOSE = 1u << 2,
    /* It sends KEYS and SCAN only to the master of their tag, and never renews its map unasked. */
    HABIT_ROUTES_BY_TAG = 1u << 3,
};

bool cluster_mode_has_habit(const struct client *client, enum cluster_habit habit);

/* Returns what runs on such a port in place of a refused command, which may be that itself. */
const struct command *cluster_mode_command(const struct command *refused);
/* Writes the error that sends a client to another node of its topology. */
void cluster_mode_write_moved(const struct client *client,
                              uint16_t slot,
                              uint32_t node,
                              struct buf *reply);

#endif
