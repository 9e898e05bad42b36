/* The filters with which the subcommands of CLIENT select connections. */
#ifndef COMMAND_ADMIN_CLIENT_FILTER_H
#define COMMAND_ADMIN_CLIENT_FILTER_H

#include "command/command.h"

enum client_type {
    CLIENT_TYPE_ANY,
    CLIENT_TYPE_NORMAL,
    CLIENT_TYPE_PUBSUB,
    CLIENT_TYPE_NOBODY, /* master or replica, which no connection is here */
};

struct client_filter {
    int64_t id;    /* 0 matches any id */
    int64_t age_s; /* Younger connections do not match. */
    struct bytes address, local_address;
    bool has_address, has_local_address;
    const struct user *user; /* NULL matches any user */
    enum client_type type;
    bool skips_me;
};

/* Parses NORMAL, MASTER, REPLICA, SLAVE or PUBSUB. On error, writes the reply and returns false. */
bool client_type_read(struct command_call *call, struct bytes word, enum client_type *out_type);
bool client_has_type(const struct client *client, enum client_type type);
/*
 * Parses the arguments of CLIENT KILL: an address, or option-value pairs. The filter borrows from
 * the arguments. On error, writes the reply and returns false.
 */
bool client_filter_read(struct command_call *call, struct client_filter *out);
bool client_filter_fits(const struct client_filter *f,
                        const struct client *client,
                        const struct client *me);
/* Returns NULL if no connection of this node has the id. */
struct client *client_find(const struct command_clients *clients, uint64_t id);

/* A line of CLIENT LIST (addresses, names and numbers) fits into this size. */
#define CLIENT_LINE_BYTES_MAX (3u * KIB)
/* A page of CLIENT LIST is the work of one turn. It ends once it has reached either of these. */
#define CLIENT_PAGE_VISITS 4096u
#define CLIENT_PAGE_BYTES (768u * KIB)
#define CLIENT_LIST_TOO_LONG                                                                       \
    "ERR the list of clients is too long for one reply; narrow it by TYPE, ID or CLIENT SCOPE "    \
    "NODE"
/* Appends a page of lines. Returns the first id of the next page, or 0 after the last. */
uint64_t client_list_page(const struct command_clients *clients,
                          enum client_type type,
                          uint64_t first_id,
                          struct buf *out);

#endif
