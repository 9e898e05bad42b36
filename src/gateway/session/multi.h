/* This is the MULTI and WATCH state of one session. */
#ifndef GATEWAY_SESSION_MULTI_H
#define GATEWAY_SESSION_MULTI_H

#include "gateway/session/multi_queue.h"
#include "gateway/session/watch_list.h"

struct session;
struct session_request;
struct session_exec;
struct session_watch;

struct session_multi {
    struct multi_queue queue; /* Invariant: it is empty outside MULTI, and once that is aborted. */
    struct watch_list watches;
    uint8_t database;         /* database of the next queued command */
    bool is_watch_failed;     /* a WATCH failed, so EXEC must not run unguarded */
    bool has_other_rights;    /* those of its user have changed since MULTI */
    uint32_t watches_pending; /* WATCHes that are not answered */
    size_t keys_pending;      /* keys of those WATCHes */
    size_t bytes_pending;
    uint64_t epoch;         /* incremented whenever the watch list is cleared */
    uint32_t running;       /* transactions and scripts that are not answered */
    uint64_t memory_in_txn; /* bytes used by running transactions */
};

void session_multi_init(struct session_multi *multi);
void session_multi_deinit(struct session_multi *multi);
uint64_t session_multi_memory(const struct session_multi *multi);

/* Leaves MULTI and discards the queued commands and watched keys. */
void session_multi_forget(struct session *session);
/*
 * Notes that a command was refused before it ran, so that EXEC does not run the others without it.
 */
void session_multi_rejected(struct session *session,
                            const struct txn_command *c,
                            struct buf *reply);
/* Queues a command inside MULTI and writes its reply: QUEUED or an error. */
void session_multi_add(struct session *session, const struct txn_command *c, struct buf *reply);

enum session_multi_next {
    SESSION_MULTI_ANSWERED, /* the reply is complete */
    SESSION_MULTI_GOES_ON,  /* session_finish will be called later */
    SESSION_MULTI_WAITS,    /* leave the command in the input and run it again later */
};
/* Carries out the action that the command's handler requested in client.wish. */
enum session_multi_next session_multi_advance(struct session_request *r,
                                              const struct txn_command *c);

/* Starts EXEC. The queued commands and watched keys move from the connection into r. */
enum session_multi_next session_exec_start(struct session_request *r);
/* Starts a WATCH of keys whose sizes add up to `bytes`. session_finish is called later. */
void session_watch_start(struct session_request *r,
                         const struct bytes *keys,
                         size_t count,
                         size_t bytes);
/*
 * Runs one command as a transaction (txn_needs). session_finish is called later. `memory` is that
 * of struct txn_request.
 */
void session_multi_submit(struct session_request *r,
                          const struct txn_command *c,
                          struct buf *memory);

/* These free a request's transaction or WATCH state. They accept NULL. */
void session_exec_destroy(struct session_exec *exec);
void session_watch_destroy(struct session_watch *watch);

#endif
