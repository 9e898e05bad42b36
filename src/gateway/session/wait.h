/*
 * A session has one way to wait. While it waits it starts no command, and only a command can give
 * it a cause to wait, so it has at most one cause at a time (SERVER-25).
 */
#ifndef GATEWAY_SESSION_WAIT_H
#define GATEWAY_SESSION_WAIT_H

#include "base/env/env.h"
#include "gateway/txn/txn.h"

struct session;
struct session_request;

enum await {
    AWAIT_NOTHING,
    /* The next command has not started, and is offered again after the wait. */
    AWAIT_TURN,        /* a turn with steps left (SERVER-24) */
    AWAIT_WORK_QUEUE,  /* the delivery of earlier messages (PUBSUB-9) */
    AWAIT_PLACE,       /* the replies to earlier commands; session_is_ready checks for them */
    AWAIT_WATCH,       /* the versions that EXEC compares (SERVER-14) */
    AWAIT_PAUSE,       /* the end of CLIENT PAUSE */
    AWAIT_CLUSTER,     /* a level, a majority, the changes of all groups, or current users */
    AWAIT_PREPARATION, /* the prepared argument */
    AWAIT_TARGET,      /* the node of the client that REDIRECT names */
    AWAIT_COMPANY,     /* further commands (SLOTS-3), or a slot to settle (SLOTS-10) */
    AWAIT_THROTTLE,    /* the turn of a password whose sender has sent wrong ones (ACL-14) */
    AWAIT_PASSWORD,    /* scrypt */
    AWAIT_FRONT,       /* what only the front of a foreign session knows */
    /* The last command has started, and the next must not overtake it. */
    AWAIT_EXEC,    /* a transaction whose LOCAL commands may change the session (SERVER-14) */
    AWAIT_SLEEP,   /* DEBUG SLEEP, or a CONFIG SET that loads certificates */
    AWAIT_RELAY,   /* the other nodes' part of a command such as CLIENT KILL */
    AWAIT_LOCKER,  /* a command about named locks that takes several steps */
    AWAIT_LOCK,    /* the same with WAIT */
    AWAIT_READ,    /* the first run of a blocking read of streams, which may turn into the next */
    AWAIT_KEY,     /* a blocking pop or read */
    AWAIT_HISTORY, /* the change feed */
    AWAIT_CHANGE,  /* the same with BLOCK */
    AWAIT_COUNT,
};

struct session_wait {
    enum await cause;
    /* The session's last request, unfinished; NULL unless the cause's row says has_request. */
    struct session_request *request;
    /* An owned copy of that request's arguments; NULL unless the session is or may get blocked. */
    struct bytes *args;
    size_t arg_count;
    struct feed_reader *reader; /* not NULL exactly during AWAIT_HISTORY and AWAIT_CHANGE */
    size_t memory;              /* what the wait is charged for, in bytes; 0 without a wait */
    struct list link; /* in server.deferred (TURN) or server.ticketed (BACKLOG), else in none */
    struct env_timer timer; /* It is never active after the wait that has started it. */
};

void session_wait_check(const struct session *session);
/* These begin a wait, of a session that has none. */
void session_wait_begin(struct session *session, enum await cause, struct session_request *r);
/* This one is for causes that may block. It returns the size of the copy of the arguments. */
size_t session_wait_block(struct session_request *r, enum await cause, const struct txn_command *c);
/* Lets the current wait time out, as its cause's row says. */
void session_wait_limit(struct session *session, uint64_t ms);
/* These end the wait if it has this cause. The second also has the next command offered. */
void session_wait_end(struct session *session, enum await cause);
void session_wait_resume(struct session *session, enum await cause);

/* Returns whether CLIENT LIST and INFO show the wait, which may be long. */
bool session_is_waiting(const struct session *session);
/* Returns whether the session waits in a blocking pop or read, or for a named lock. */
bool session_is_blocked(const struct session *session);
/*
 * Answers a blocked command with this static error text or with nil, and ends a sleep. A pop that
 * is under way is finished first, and its element takes their place. A named lock is given back.
 */
void session_interrupt(struct session *session, const char *error);
/* Does the same with nil, and also ends a wait for the cluster. */
void session_wake(struct session *session);
/*
 * Ends a blocked session, and does nothing to another. There is no reply, unless a pop that is
 * under way has or may have an effect (WAIT-6, NODE-20).
 */
void session_end_blocked(struct session *session, bool drops_pipeline);

#endif
