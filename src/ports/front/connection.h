/* A connection is a client's socket with its buffers and its session. It is private to the room. */
#ifndef FRONT_CONNECTION_H
#define FRONT_CONNECTION_H

#include "base/protocol/resp_parser.h"
#include "gateway/session/failures.h"
#include "gateway/session/session.h"
#include "ports/front/front.h"
#include "ports/front/input.h"
#include "ports/front/output.h"

enum urgency {
    URGENCY_LOW,
    URGENCY_HIGH,       /* Since its last flush it has had input, a reply, or much to send. */
    URGENCY_BACKGROUND, /* Its session's dirty_link is in front.background or front.wave. */
};

struct connection {
    struct session session;
    struct front *front;
    struct env_conn *conn; /* NULL once closed() was called; it is then closing or broken */
    struct broken *broken; /* not NULL if the socket is closed, but the commands go on */
    struct env_conn *dump; /* the source of the reply to SYNC, or NULL */
    struct zk_client *zk;  /* NULL if the client speaks RESP */
    struct resp_parser parser;
    struct resp_outlined outlined; /* empty except during read() */
    struct input input;
    struct output output;
    struct list cork_link;  /* in front.corked */
    uint64_t corked_tick;   /* front.cork_ticks when it was linked */
    uint64_t multi_bytes;   /* bytes of MULTI and QUEUED replies at the end of the output */
    uint64_t sending_bytes; /* upper bound on bytes written to env but not yet drained */
    uint64_t unsent_bytes;  /* undrained bytes at the last idle check */
    uint64_t stuck_bytes;   /* undrained bytes at the last check for stuck clients */
    uint64_t evicted_us;    /* time of eviction, if is_evicted */
    enum urgency urgency;   /* Invariant: it is not high while the session is dormant. */
    uint32_t charges[RESERVE_COUNT];
    bool is_bulk;        /* It had BULK_BYTES of unanswered input when that was last counted. */
    bool has_charges;    /* Some of its input may be charged to a reserve. */
    bool is_in_pipeline; /* there was more input behind the last command */
    bool is_held;        /* A hold of the front lets it begin no command. */
    bool is_paused;      /* the socket is not read */
    bool is_sending;     /* env_conn_write returned false: wait for drained() */
    bool is_stuck;       /* the client reads nothing, perhaps until it has written everything */
    bool is_evicted;     /* used too much memory; gets an error and is closed */
    bool is_spare;       /* It is in front.spares. */
    bool is_beyond;      /* It does not count as a client: it is there, or was closed there. */
    bool
        is_special; /* It has been there, or is in Cluster mode; one test spares the others both. */
    char local[];   /* the address at which it came in */
};

/* Takes a link of server.sessions. */
static inline struct connection *connection_of(struct list *link)
{
    return container_of(link, struct connection, session.link);
}

/* Takes a link of server.active. */
static inline struct connection *connection_of_active(struct list *link)
{
    return container_of(link, struct connection, session.active_link);
}

static inline bool connection_has_unrun_input(const struct connection *c)
{
    return !c->input.is_short;
}

static inline uint64_t front_budget(const struct front *f)
{
    return f->server->options.buffer_memory;
}

/* A write is in memory about ten times on its way to the disk, so few may be under way. */
#define BULK_BUDGET_PART 64u
#define BULK_WINDOW_BYTES_MIN (1u * MIB)
/* A long link is full only with more under way. This keeps one of a gigabit busy. */
#define BULK_WINDOW_BYTES_PER_TRIP_MS (256u * KIB)
#define BULK_BYTES (16u * KIB)

/* Returns true if the connection has its share of the commands that are under way (SERVER-2). */
static inline bool connection_has_its_share(const struct connection *c)
{
    const struct front *f = c->front;
    if (c->session.input_bytes < BULK_BYTES) {
        return false;
    }
    uint64_t window = MAX(front_budget(f) / BULK_BUDGET_PART, BULK_WINDOW_BYTES_MIN);
    window = MAX(window, (uint64_t)BULK_WINDOW_BYTES_PER_TRIP_MS * f->server->env->round_trip_ms);
    return c->session.input_bytes * (f->bulk_count + (c->is_bulk ? 0 : 1)) >= window;
}

/* connection.c */
extern const struct session_front connection_front;
struct connection *connection_accept(struct front *f,
                                     struct env_conn *conn,
                                     const char *peer,
                                     const struct front_listener *listener);
/* Runs the buffered commands as far as the limits allow. */
void connection_take_input(struct connection *c);
/* Returns whether there is input to run or output to send right now. */
bool connection_has_work(const struct connection *c);
/* Pauses or resumes reading the socket, according to the connection's and the server's limits. */
void connection_pause_or_resume(struct connection *c);
/* Pauses or resumes the connection's read commands in the router. */
void connection_update_pause(struct connection *c);
/* Sends output; closes the connection if nothing more is to come. */
void connection_flush(struct connection *c);
/* Frees the empty buffers that are kept for reuse. */
void connection_trim(struct connection *c);
/* Closes at shutdown, telling the client that unanswered commands may have been executed. */
void connection_abandon(struct connection *c);
/*
 * Drops the connection's work like session_close, to free memory, but sends a final error after any
 * partly sent reply. A second call closes the connection immediately.
 */
void connection_evict(struct connection *c);

/* broken.c */
/* Closes the socket, which has broken. The commands that have arrived may go on. */
void connection_break(struct connection *c);
/* These two are only for a broken connection. The second follows the close of its session. */
void connection_note_lost_reply(struct connection *c, struct bytes reply);
void connection_close_broken(struct connection *c);

/* dump.c */
/* Call this whenever a client that wants a dump has been sent all that it is owed so far. */
void connection_serve_dump(struct connection *c);
void connection_end_dump(struct connection *c);

/* cork.c */
bool connection_is_corked(const struct connection *c);
/* Decides whether the output waits for further replies. Call it before this one is added. */
void connection_cork_reply(struct connection *c, const struct session_request *r);
/* Ends the wait for the rest of a round. */
void connection_uncork(struct connection *c);

/* crowd.c */
static inline bool front_is_crowded(const struct front *f)
{
    return f->server->session_count - f->server->dormant.connected > f->options.active_max;
}

/* Call this at the end of a turn that has flushed so many connections. */
void front_find_dormant(struct front *f, unsigned flushed);
/* Takes a dirty connection of low urgency. The first few of a turn pass, and false is returned. */
bool connection_go_to_background(struct connection *c, unsigned *inout_passed);
void connection_become_urgent(struct connection *c);
bool front_has_background(const struct front *f);
/* Returns whether front_take_background has a connection now. */
bool front_wave_is_due(const struct front *f);
/* Returns the dirty_link of the next connection to serve in the background, or NULL. */
struct list *front_take_background(struct front *f);

static inline void connection_hurry(struct connection *c)
{
    if (c->urgency != URGENCY_HIGH) {
        connection_become_urgent(c);
    }
}

/* spare.c */
/* Returns false if all spare places stay taken. */
bool front_clear_spare_place(struct front *f);
void connection_take_spare_place(struct connection *c);
void connection_leave_spare_place(struct connection *c);
/* Returns false if the connection is refused instead of running this command. */
bool connection_admit_spare(struct connection *c, const struct bytes *args, size_t arg_count);
/* Call it when the input ends. A client that has only come to listen still gets the refusal. */
void connection_end_spare_input(struct connection *c);
/* Keeps it from being counted as refused. */
void connection_excuse_spare(struct connection *c);

/* listen.c */
static inline uint64_t front_own_clients(const struct front *f)
{
    return f->server->session_count - f->beyond_count;
}

/* Returns true if one more client fits. */
bool front_has_room(const struct front *f);
void front_count_refusal(struct front *f, const char *port, const char *peer);
MUST_CHECK enum status front_listen(struct front *f, struct error *error);

/* read_ahead.c */
/* Returns whether the socket may be read although its commands cannot run yet. */
bool connection_may_read_ahead(const struct connection *c);
/* Schedules a check for clients that do not read their replies, or are blocked and not read. */
void front_start_stuck_check(struct front *f);

/* reserve.c */
/* Returns true if a reserve has been used up, or has got room again, since the last call. */
bool front_reserves_have_changed(struct front *f);
/* Call the first for what is read over the budget, and the second after memory has been counted. */
void connection_charge_input(struct connection *c, size_t bytes);
void connection_count_charges(struct connection *c);
void connection_clear_charges(struct connection *c);
/* Returns true for a connection of ZooKeeper while the memory of other clients does not matter. */
bool connection_is_within_reserve(const struct connection *c);
/* Returns whether the next request may start over the budget, or be read if it has not come. */
bool connection_passes_budget(const struct connection *c);
/* Implements session_front.passes_turn. */
bool connection_passes_turn(struct session *session);
/* Returns whether the socket is read although its requests wait. */
bool connection_listens_for_pings(const struct connection *c);
/* Returns true if evicting the client would free little, and might cost it a lease. */
bool connection_is_small_holder(const struct connection *c);

/* idle.c */
/* Watches for idle connections from now on, if a timeout is set. */
void front_start_idle_check(struct front *f);

/* budget.c */
/* Pauses, resumes or evicts connections according to the memory in use (SERVER-6). */
void front_check_budget(struct front *f);

#endif
