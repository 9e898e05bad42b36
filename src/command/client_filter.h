/* The filters with which CLIENT KILL and CLIENT LIST select connections. */
#ifndef COMMAND_CLIENT_FILTER_H
#define COMMAND_CLIENT_FILTER_H

#include "command/command.h"

struct client_filter {
    int64_t id; /* 0 matches any id */
    struct bytes address, local_address;
    bool has_address, has_local_address;
    bool is_nobody; /* TYPE is master, replica or pubsub, which no connection has here */
    bool skips_me;
};

/* Parses NORMAL, MASTER, REPLICA, SLAVE or PUBSUB. On error, writes the reply and returns false. */
bool client_type_read(struct command_call *call, struct bytes word, bool *out_is_normal);
/*
 * Parses the arguments of CLIENT KILL: an address, or option-value pairs. The filter borrows from
 * the arguments. On error, writes the reply and returns false.
 */
bool client_filter_read(struct command_call *call, struct client_filter *out);
bool client_filter_fits(const struct client_filter *f,
                        const struct client *client,
                        const struct client *me);

#endif
