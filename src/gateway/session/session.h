/*
 * A session executes the commands of one client. It knows no socket and no parser: its front offers
 * it lists of arguments, and gets one reply in RESP for each, in the same order.
 */
#ifndef GATEWAY_SESSION_SESSION_H
#define GATEWAY_SESSION_SESSION_H

#include "gateway/session/multi.h"
#include "gateway/session/server.h"
#include "gateway/session/wait.h"

/*
 * A request is a command whose reply is not in the output yet. Replies are sent in request order.
 */
struct session_request {
    uint32_t staleness_ms; /* as it was when the command started, even if that is routed anew */
    struct router_request route;
    struct locker_request lock;
    struct list link; /* in session.requests, or server.free_requests */
    struct session *session;
    const struct command *command; /* NULL if the command was refused or only queued */
    struct buf reply;
    struct buf note;               /* the arguments as SLOWLOG shows them; empty if not needed */
    const struct bytes *kept_args; /* all arguments, in the note; or NULL */
    struct session_exec *exec;     /* the request's transaction, or NULL */
    struct session_watch *watch;   /* the request's WATCH, or NULL */
    struct session_flush *flush;   /* NULL unless it waits for the removal of the indexes */
    struct own_writes *own_writes; /* NULL unless its client tracks keys, and it writes */
    struct pubsub_waiter waiter;
    struct list audited;  /* the commands whose outcome the audit log awaits from it */
    uint64_t input_bytes; /* what the command took in the input */
    uint64_t published_cost;
    uint64_t pending_before; /* So many messages of its session had become pending before it. */
    uint64_t held_bytes;     /* of messages that wait behind the unfinished reply */
    uint64_t tracked_read;   /* its number at the client's tracker, or 0 */
    uint64_t restored_id;    /* the use_id of the key, if the command is RESTORE */
    uint64_t started_us;
    uint16_t scan_slot; /* of a SCAN in Cluster mode: that of its pattern, or SLOT_COUNT */
    uint8_t scan_tag;   /* of such a SCAN without a slot (data/master_scans.h) */
    bool is_done;
    bool is_unsettled;   /* It waits only for the acknowledgements of other nodes. */
    bool has_flushed;    /* It has flushed database 0, and has yet to see to the indexes. */
    bool marks_keys;     /* the keys that it reads are tracked */
    bool marks_late;     /* the keys that its scripts read are tracked once they are known */
    bool is_silent;      /* the reply is dropped because of CLIENT REPLY */
    bool starts_monitor; /* MONITOR starts once this reply is in the output */
    bool is_of_multi;    /* the command is MULTI or was queued after it */
};

/* The commands that have arrived together share one deadline for all their AWAIT_CLUSTER. */
struct session_deadline {
    struct env_timer timer;
    uint64_t set_us;
    bool is_set;       /* always true during that wait */
    bool has_passed;   /* implies is_set, and that the session is not in that wait */
    bool doubts_login; /* The last known users have refused the password that waits (ACL-7). */
};

/* Invariant: without requests, all counts but pending_total and the ticket are zero. */
struct session_pubsub {
    struct session_request *confirmation; /* the last request that has changed subscriptions */
    uint64_t held_bytes;                  /* the sum over all requests */
    uint64_t unsettled_cost;
    struct list pending; /* messages that wait for earlier requests (pending.c) */
    uint64_t pending_cost;
    uint64_t pending_total;
    uint64_t ticket;    /* The next command waits, or has waited, for this much backlog; 0: none. */
    uint32_t unsettled; /* requests that wait only for the acknowledgements of other nodes */
    bool is_publishing; /* Pending messages are being published. */
    bool is_overrun;    /* The client has left too many messages unread. */
};

/* This decides whether a client in Cluster mode gets MOVED (cluster_mode.c). */
struct session_redirect {
    struct session_told *told;       /* NULL before the first redirection */
    struct session_refused *refused; /* NULL unless a subscription has been refused */
    uint64_t subscribed_us;          /* the topology's time when it began to have shard channels */
    bool is_pipelined; /* The front says that the offered command has arrived with others. */
    bool has_pipelined;
    bool needs_map;      /* It has asked about the cluster, or for the keys of this master. */
    bool has_waited;     /* The offered command has been in AWAIT_COMPANY. */
    uint8_t lone_needed; /* So many commands must still come alone after the last pipeline. */
};

/* This remembers a sampled command until the next one shows whether both are pipelined. */
struct session_sampled {
    uint8_t band;
    bool is_set;
    bool writes;
};

/* The audit log awaits the outcomes of these commands, which have no request at present. */
struct session_audited {
    struct list waiting; /* the command that will be offered again */
    struct list queued;  /* those since MULTI */
    uint64_t bytes;      /* of these, and of those of all requests */
};

/* These count the unfinished commands about named locks. */
struct session_locks {
    uint32_t renewals;
    uint32_t ahead; /* those of the renewals that have passed earlier commands */
    uint32_t others;
};

/* INFO counts the sessions by these. */
struct session_traits {
    bool waits;
    bool monitors;
    bool subscribes;
    bool watches;
};

struct session {
    struct list link;         /* server.sessions, or server.inquiries */
    struct list active_link;  /* server.active, unless it is dormant or an inquiry */
    struct list dirty_link;   /* server.dirty, or a list of the front */
    struct list monitor_link; /* server.monitors */
    struct server *server;
    const struct session_front *front;
    struct client client;
    size_t command_bytes; /* size of the current command in the front's input; 0 once given */
    /* The last command that was offered. Its arguments stay valid while client.names_done > 0. */
    struct txn_command current;
    struct router_pipeline pipeline;
    struct session_multi multi;
    struct session_pubsub pubsub;
    struct session_redirect redirect;
    struct session_sampled sampled;
    struct session_audited audited;
    struct preparation *preparation; /* NULL until a command has needed one */
    struct relay *relay;             /* NULL unless the current command involves other nodes */
    struct session_block *block;     /* not NULL exactly during AWAIT_READ and AWAIT_KEY */
    struct password_check *password_check; /* NULL unless the next command needs scrypt */
    struct provisional_login *provisional; /* not NULL with CLIENT_LOGIN_PROVISIONAL */
    const struct user *second_user;        /* whose name SASL has proved after a login, or NULL */
    struct session_locks locks;
    struct session_request *release; /* the last unfinished one that frees named locks */
    /* Invariant: the first is not done, and the next five fields are sums over all of them. */
    struct list requests; /* struct session_request, in order of arrival */
    uint64_t request_count;
    uint64_t input_bytes;
    uint64_t reply_bytes; /* finished replies that wait for an earlier request */
    uint64_t note_bytes;  /* SLOWLOG notes of all requests */
    uint64_t own_writes_bytes;
    uint64_t memory;   /* this connection's share of server.memory */
    uint64_t taken_us; /* The front sets this to the time before it offers commands. */
    struct session_wait wait;
    struct session_deadline deadline;
    struct session_traits dormant_as;
    bool is_dormant;
    bool is_inquiry;       /* no client, and so in no list or figure of clients (inquiry.h) */
    bool is_foreign;       /* a ZooKeeper client (foreign.h) */
    bool has_leases;       /* It has used named locks, or has a session of ZooKeeper. */
    bool is_cut;           /* a final error was queued; all further replies are dropped */
    bool has_ended;        /* the client has ended its input */
    bool is_gone;          /* closing, evicted or ended while blocked; no more commands start */
    bool is_closing;       /* session_close was called; implies is_gone */
    bool is_released;      /* session_release was called; implies is_closing */
    bool monitors_cluster; /* The other nodes send their lines for it. */
    bool takes_deltas;     /* It has sent DOUGONG BACKUP FOLLOW. */
    bool is_parked;    /* a stop has ended its blocking pop; it stays open for the grace period */
    bool is_dismissed; /* its user is gone, so it ends after the command that is being prepared */
};

/* A session calls its front through these. None of them may offer a command. */
struct session_front {
    /* The next reply, which is empty if it is dropped. The callee may take over its memory. */
    void (*reply)(struct session *session, struct session_request *r);
    /* Requests have ended, so the memory and the waiting replies have to be checked. */
    void (*answered)(struct session *session);
    /* Output that the client has not asked for. It is empty if the session has held it back. */
    void (*push)(struct session *session, struct bytes frame);
    /* Returns how many bytes of replies and pushes the front still holds. */
    uint64_t (*unsent)(struct session *session);
    /* Returns true if the next command starts although the turn has no steps left. Optional. */
    bool (*passes_turn)(struct session *session);
    /* Sets the figures about input, output and memory in session->client. */
    void (*measure)(struct session *session);
    /* Hands over the memory that the arguments of a large command lie in (SERVER-22). */
    void (*give)(struct session *session, struct buf *out_memory);
    /* The session was closed. The front calls session_release later, never from here. */
    void (*close)(struct session *session);
    /* The front calls session_deinit and frees the session. */
    void (*destroy)(struct session *session);
};

/* The session must be zeroed except for is_inquiry, and must not move. */
void session_init(struct session *session, struct server *s, const char *peer, const char *local);
/* Logs a new session in if client.certified_names has a user that is on (ACL-15). */
void session_certify(struct session *session);
/* Makes a new session that of a client in Cluster mode. The topology is borrowed. */
void session_set_topology(struct session *session, struct topology *topology);
/* Only frees memory. The session must be closed, unless its env is gone. */
void session_deinit(struct session *session);

/* ---- offering commands ----------------------------------------------------------------------- */

enum admission {
    ADMISSION_GRANTED,
    ADMISSION_REFUSED, /* A command's reply has the error. */
    ADMISSION_WAITS,   /* The command must be run again. */
};

/* Returns whether the earlier commands are answered, given how many requests the next one has. */
bool session_is_in_place(const struct session *session, uint64_t own_requests);

/* Returns true for the commands with which an operator logs in and looks at the cluster. */
bool session_passes_pause(const struct command *command);

/* Returns whether a command may be offered. The session is marked dirty when that becomes true. */
static inline bool session_is_ready(const struct session *session)
{
    enum await cause = session->wait.cause;
    return !session->client.must_close && !session->is_closing && !session->server->is_stopping &&
           session->request_count < session->pipeline.depth_max &&
           session->input_bytes + session->multi.memory_in_txn < session->pipeline.bytes_max &&
           (cause == AWAIT_NOTHING || (cause == AWAIT_PLACE && session_is_in_place(session, 0)));
}

/* Call this on a ready session before each offer. If it returns false, the session waits. */
bool session_take_turn(struct session *session);
/*
 * Offers a command that has `size` bytes in the input. Returns false if it has to wait, and must be
 * offered again. The arguments are borrowed for the call, and then while client.names_done > 0.
 */
bool session_run(struct session *session, const struct bytes *args, size_t arg_count, size_t size);
/* Takes the place of session_run while client.names_done > 0. Each piece has a reply. */
void session_run_next_piece(struct session *session);
/* Takes the place of session_run: the front's own reply follows all others, and is the last. */
void session_answer_last(struct session *session, struct bytes reply, bool is_silent);
/* Call this when no more commands have arrived: later ones get a new deadline. */
void session_reset_deadline(struct session *session);

/* ---- turns ----------------------------------------------------------------------------------- */

/* An inquiry has no front that would visit it. */
void session_wake_inquiry(struct session *session);

static inline void session_mark_dirty(struct session *session)
{
    if (session->is_inquiry) {
        session_wake_inquiry(session);
    } else if (list_is_empty(&session->dirty_link)) {
        list_append(&session->server->dirty, &session->dirty_link);
    }
}

/* Returns whether the session waits because the node has too much work. */
static inline bool session_is_queued(const struct session *session)
{
    return !list_is_empty(&session->wait.link);
}

/* Updates the session's share of server.memory, given what the front holds for it. */
void session_count_memory(struct session *session, uint64_t front_bytes);
/* Call this for a dirty session before its output is sent. It may close the session. */
void session_end_turn(struct session *session);

/* ---- dormancy -------------------------------------------------------------------------------- */

bool session_may_be_dormant(const struct session *session);
void session_make_dormant(struct session *session);
void session_end_dormancy(struct session *session);
void session_check_dormancy(const struct session *session);

static inline void session_activate(struct session *session)
{
    if (session->is_dormant) {
        session_end_dormancy(session);
    }
}

static inline struct session *session_of_active(struct list *link)
{
    return container_of(link, struct session, active_link);
}

/* ---- ending ---------------------------------------------------------------------------------- */

/* Returns whether a command that may have an effect has begun, and is not answered. */
bool session_is_busy(const struct session *session);
/* These return whether the front will get a further reply, or messages from the backlog. */
bool session_owes_reply(const struct session *session);
bool session_owes_messages(const struct session *session);
/* Notes that the client will send nothing more. */
void session_end_input(struct session *session);
/* Drops all replies that the front has not got yet, and starts no more commands. */
void session_cut(struct session *session);
/* Drops the commands that no group has received. The session must have been cut. */
void session_evict(struct session *session);
/* Drops those commands and all replies, and has the front close the connection. */
void session_close(struct session *session);
/* Does the same for a client that has left, but may let its releases of locks run (SERVER-16). */
void session_break(struct session *session);
/* The front has no more use for the session, which is destroyed after its last request. */
void session_release(struct session *session);

#endif
