/*
 * A link is the port through which a tool talks to a cluster: one connection at a time, in RESP3,
 * logged in. Its calls block. The program implements it with a socket, and the simulator on a
 * fiber.
 */
#ifndef CLIENT_LINK_H
#define CLIENT_LINK_H

#include "program/client/errors.h"

struct client_link {
    /*
     * Ends the connection, if there is one, and opens another to the next node that answers. IO may
     * pass with time. Any other failure, such as a wrong password, will not.
     */
    enum status (*connect)(struct client_link *l);
    /* Sends one command. Several may be sent before their replies are received. */
    enum status (*send)(struct client_link *l, const struct bytes *args, size_t arg_count);
    /*
     * Lends the next whole reply, which may be an error reply, until the next call. After IO, from
     * this or from send, the connection is lost.
     */
    enum status (*receive)(struct client_link *l, struct bytes *out_reply);
    void (*sleep)(struct client_link *l, uint64_t duration_ms);
    uint64_t (*now_ms)(struct client_link *l); /* monotonic */
    /* Reports how far the work has come, in bytes. It may be called often. */
    void (*progress)(struct client_link *l, uint64_t done, uint64_t total);
    struct error error; /* of the last failure, whether the link's or its user's */
};

struct client_reply {
    struct resp_value value;
    struct bytes rest;
};

/*
 * Receives a reply, and lends its first value and what follows that. An error reply gives BUSY if
 * it may pass with time, and otherwise INVALID.
 */
MUST_CHECK enum status client_receive(struct client_link *l, struct client_reply *out_reply);

/*
 * Sends DOUGONG with the formatted words, and then `last` unless that is NULL. It goes on like
 * client_receive.
 */
MUST_CHECK enum status client_call(struct client_link *l,
                                   struct client_reply *out_reply,
                                   const struct bytes *last,
                                   const char *format,
                                   ...) __attribute__((format(printf, 4, 5)));
/* Returns the kind of the error reply for which such a call has just returned s. */
enum client_error client_last_error(const struct client_link *l, enum status s);
/* Works like client_call, for CONFIG GET or CONFIG SET. */
MUST_CHECK enum status client_config(struct client_link *l,
                                     struct client_reply *out_reply,
                                     const char *verb,
                                     const char *words);
/* Returns MALFORMED, for a reply of the wrong shape. */
MUST_CHECK enum status client_refuse_reply(struct client_link *l);

#endif
