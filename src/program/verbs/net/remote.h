/*
 * A remote is the blocking connection of a verb to a node or to a Redis, with TLS and AUTH.
 * Commands may be pipelined. It reads while it waits to write, so both sides may write at once.
 *
 * The calls return IO if the connection fails or time runs out, MALFORMED if the other side speaks
 * another protocol, INVALID if TLS or AUTH has failed, and BUSY if nobody can log in just now. Then
 * it can only be closed.
 */
#ifndef VERBS_NET_REMOTE_H
#define VERBS_NET_REMOTE_H

#include "program/verbs/net/ask.h"

struct remote_options {
    const struct asker *access; /* Only its TLS context, user and password are used. */
    const char *address;        /* borrowed */
    struct error *error;
    enum client_error *out_refusal; /* If set, it gets the kind of an error reply to the login. */
    size_t input_bytes_max;         /* for all that has arrived and is not yet taken */
    /* If set, it is called after each ASK_QUIET_MS of silence, and false ends the wait. */
    bool (*keeps_waiting)(void *owner);
    void *owner;
    unsigned timeout_ms;      /* for each silence */
    bool is_timeout_total;    /* The timeout is for the connection's whole life instead. */
    bool needs_current_users; /* A login that is only provisional fails with BUSY. */
};

struct remote;

/* Connects and logs in. Name resolution cannot be interrupted. */
MUST_CHECK enum status remote_open(const struct remote_options *options,
                                   struct remote **out_remote);
/* Takes over a connected socket that does not block, and needs no TLS or login. */
struct remote *remote_adopt(const struct remote_options *options, int fd);
/* Discards what is unsent. Accepts NULL. */
void remote_close(struct remote *c);
void remote_set_timeout(struct remote *c, unsigned timeout_ms);

/* Asks for RESP3. The first call only queues HELLO, and the second checks its reply. */
void remote_queue_hello(struct remote *c);
MUST_CHECK enum status remote_await_hello(struct remote *c);

/* Adds a command to what will be sent. The words end with NULL. */
void remote_queue(struct remote *c, const struct bytes *args, size_t arg_count);
void remote_queue_words(struct remote *c, const char *const *words);
void remote_queue_raw(struct remote *c, struct bytes bytes);
size_t remote_queued_bytes(const struct remote *c);
MUST_CHECK enum status remote_flush(struct remote *c);

/* Flushes, and lends the next whole reply until the next flush or read. Pushes are left out. */
MUST_CHECK enum status remote_receive(struct remote *c, struct bytes *out_reply);

/* Flushes, and lends so many bytes of another protocol for as long. */
MUST_CHECK enum status remote_take(struct remote *c, size_t size, struct bytes *out_bytes);

/* These are for input that is no reply. Reading never waits, and may find nothing new. */
MUST_CHECK enum status remote_read(struct remote *c);
struct bytes remote_input(const struct remote *c);
void remote_skip(struct remote *c, size_t size);
int remote_fd(const struct remote *c);

#endif
