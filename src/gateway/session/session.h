/* A struct session is one client connection. Only src/gateway/session may include this header. */
#ifndef GATEWAY_SESSION_SESSION_H
#define GATEWAY_SESSION_SESSION_H

#include "gateway/session/input.h"
#include "gateway/session/multi.h"
#include "gateway/session/output.h"
#include "gateway/session/server.h"
#include "gateway/session/wait.h"
#include "protocol/resp_parser.h"

/*
 * A request is a command whose reply is not in the output yet. Replies are sent in request order.
 */
struct session_request {
    struct router_request route;
    struct locker_request lock;
    struct list link; /* in session.requests, or server.free_requests */
    struct session *session;
    const struct command *command; /* NULL if the command was refused or only queued */
    struct buf reply;
    struct buf note;             /* the arguments as SLOWLOG shows them; empty if not needed */
    struct session_exec *exec;   /* the request's transaction, or NULL */
    struct session_watch *watch; /* the request's WATCH, or NULL */
    struct pubsub_waiter waiter;
    uint64_t published_cost;
    uint64_t held_bytes;   /* of messages that wait behind the unfinished reply */
    uint64_t tracked_read; /* its number at the client's tracker, or 0 */
    uint64_t started_us;
    bool is_done;
    bool marks_late;     /* the keys that its scripts read are tracked once they are known */
    bool is_silent;      /* the reply is dropped because of CLIENT REPLY */
    bool starts_monitor; /* MONITOR starts once this reply is in the output */
    bool is_of_multi;    /* the command is MULTI or was queued after it */
};

/* The commands that have arrived together share one deadline for all their AWAIT_CLUSTER. */
struct session_deadline {
    struct env_timer timer;
    uint64_t set_us;
    bool is_set;     /* always true during that wait */
    bool has_passed; /* implies is_set, and that the session is not in that wait */
};

struct session_pubsub {
    struct session_request *confirmation; /* the last request that has changed subscriptions */
    uint64_t held_bytes;                  /* the sum over all requests */
    uint64_t unsettled_cost;
    uint64_t ticket;    /* The next command waits, or has waited, for this much backlog; 0: none. */
    uint32_t unsettled; /* requests that wait only for the acknowledgements of other nodes */
    bool is_overrun;    /* The client has left too many messages unread. */
};

struct session {
    struct list link;         /* server.sessions */
    struct list dirty_link;   /* server.dirty or server.unflushed */
    struct list monitor_link; /* server.monitors */
    struct server *server;
    struct env_conn *conn; /* NULL once closed() was called */
    struct client client;
    struct resp_parser parser;
    struct input input;
    size_t command_bytes; /* size of the current command in the input */
    /* The last command that was offered. Its arguments stay valid while client.names_done > 0. */
    struct txn_command current;
    struct output output;
    struct router_stream stream;
    struct session_multi multi;
    struct session_pubsub pubsub;
    struct preparation *preparation;       /* NULL until a command has needed one */
    struct session_block *block;           /* not NULL exactly during AWAIT_KEY */
    struct password_check *password_check; /* NULL unless the next command needs scrypt */
    struct list requests;                  /* struct session_request, in order of arrival */
    uint64_t request_count;
    uint64_t reply_bytes;   /* finished replies that wait for an earlier request */
    uint64_t multi_bytes;   /* bytes of MULTI and QUEUED replies at the end of the output */
    uint64_t sending_bytes; /* upper bound on bytes written to env but not yet drained */
    uint64_t unsent_bytes;  /* undrained bytes at the last idle check */
    uint64_t stuck_bytes;   /* undrained bytes at the last check for stuck clients */
    uint64_t evicted_us;    /* time of eviction, if is_evicted */
    uint64_t note_bytes;    /* SLOWLOG notes of all requests */
    uint64_t memory;        /* this connection's share of server.memory */
    uint64_t taken_us;      /* when processing of the current input began */
    struct session_wait wait;
    struct session_deadline deadline;
    bool is_paused;    /* the socket is not read */
    bool is_sending;   /* env_conn_write returned false: wait for drained() */
    bool is_stuck;     /* the client reads nothing, perhaps until it has written everything */
    bool is_cut;       /* a final error was queued; all further replies are dropped */
    bool has_ended;    /* the client has ended its input */
    bool is_gone;      /* closing or evicted, so no more commands start */
    bool is_evicted;   /* used too much memory; gets an error and is closed */
    bool is_closing;   /* env_conn_close was called */
    bool has_claimed;  /* the connection is in server.claimants */
    bool is_parked;    /* a stop has ended its blocking pop; it stays open for the grace period */
    bool is_dismissed; /* its user is gone, so it ends after the command that is being prepared */
};

void session_accept(struct server *s, struct env_conn *conn, const char *peer, const char *local);
/* Frees the connection, which must be closed unless its env is gone. */
void session_destroy(struct session *session);

/* Runs the buffered commands as far as the limits allow. */
void session_take_input(struct session *session);
/* Returns whether there is input to run or output to send right now. */
bool session_has_work(const struct session *session);
/* Returns whether all replies have reached the kernel, or the connection is closing anyway. */
bool session_is_answered(const struct session *session);
/* Pauses or resumes reading the socket, according to the connection's and the server's limits. */
void session_pause_or_resume(struct session *session);
/* Pauses or resumes the connection's read commands in the router. */
void session_mind_stream(struct session *session);
/* Updates the figures in session->client that commands such as CLIENT LIST show. */
void session_measure(struct session *session, uint64_t now_us);
/* Sends output; closes the connection if nothing more is to come. */
void session_flush(struct session *session);
/* Frees the empty buffers that are kept for reuse. */
void session_trim(struct session *session);
/* Closes at shutdown, telling the client that unanswered commands may have been executed. */
void session_abandon(struct session *session);
/*
 * Closes the connection. Unprocessed input and commands that no group has received are dropped, and
 * replies not yet handed to the socket are lost.
 */
void session_close(struct session *session);
/*
 * Drops the connection's work like session_close, to free memory, but sends a final error after any
 * partly sent reply. A second call closes the connection immediately.
 */
void session_evict(struct session *session);

#endif
