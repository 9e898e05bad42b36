/*
 * The server is what the sessions of a node share: users, levels, statistics, the steps of a turn
 * and the count of their memory. Each node has one.
 */
#ifndef GATEWAY_SESSION_SERVER_H
#define GATEWAY_SESSION_SERVER_H

#include "base/distinct.h"
#include "base/env/env.h"
#include "base/metrics/error_counts.h"
#include "base/metrics/latency.h"
#include "base/stat.h"
#include "command/admin/clients.h"
#include "command/admin/command_stats.h"
#include "command/admin/hot_keys.h"
#include "command/admin/slowlog.h"
#include "command/command.h"
#include "gateway/locker/locker.h"
#include "gateway/router/router.h"
#include "gateway/scripts/scripts.h"
#include "gateway/settings/settings.h"
#include "gateway/txn/txn.h"
#include "messaging/wait/waits.h"
#include "model/data/traffic.h"
#include "model/lock/notice.h"
#include "security/acl/acl.h"

/* A stop serves on for this long if a blocking pop has been served within this time (NODE-20). */
#define SERVER_GRACE_MS 500u

struct session;
struct session_front;

/* This places a server among the other nodes. It is all zeros for one that can have none. */
struct server_cluster {
    uint32_t node;
    uint32_t start_number;
    struct channels *channels;        /* borrowed */
    const struct option_edits *edits; /* borrowed */
    bool (*is_member)(void *owner, uint32_t node);
    bool (*is_sibling)(void *owner, uint32_t node);
    /* Returns false until the cluster is formed, and while an older build holds LEVEL_HOSTS back.
     */
    bool (*is_upgraded)(void *owner);
    void *owner;
};

struct server_options {
    uint64_t hash_seed;
    uint64_t buffer_memory;          /* in bytes; 0 selects LIMIT_BUFFER_MEMORY_BYTES */
    struct txn_manager *txn;         /* borrowed */
    struct routines *routines;       /* borrowed; needed from LEVEL_SCRIPTS on */
    struct gateway_scripts *scripts; /* borrowed; needed from LEVEL_SCRIPTS on */
    struct waits *waits;             /* borrowed; needed from LEVEL_WAITS on */
    struct locker *locker;           /* borrowed; needed from LEVEL_LOCKS on */
    struct change_feed *change_feed; /* borrowed; needed from LEVEL_HISTORY on */
    struct acl_options acl;
    struct server_cluster cluster;
};

#define SERVER_CROWDS 256u

/* This counts the blocking pops over several groups whose first keys have one hash. */
struct pop_crowd {
    uint64_t popping;
    uint64_t
        wide_period; /* In this period of the wall clock, none of them is narrow (blocking.c). */
};

/* INFO shows these counts of connections. */
struct server_client_counts {
    uint64_t connected;
    uint64_t waiting; /* blocked, sleeping, postponed or waiting for the level */
    uint64_t monitors;
    uint64_t subscribers;
    uint64_t watchers;
    uint64_t input_bytes_max; /* the largest input of any connection */
    uint64_t output_bytes_max;
};

struct server {
    const struct session_front *front; /* The front sets this before its first session. */
    struct env *env;
    struct router *router;
    struct stats *stats;
    struct error_counts errors; /* replies that were errors */
    struct failures *failures;  /* see gateway/session/failures.h */
    struct server_options options;
    struct command_server facts;    /* the interface through which commands query the server */
    struct command_clients clients; /* the target of facts.clients */
    struct remembered remembered;
    struct slowlog slowlog;
    struct latency latency;
    struct command_stats command_stats;
    struct list sessions;  /* struct session */
    struct list active;    /* those of them that are not dormant (dormant.c) */
    struct list inquiries; /* struct session that are no clients */
    struct list dirty;     /* sessions that the front has to visit in this turn */
    struct list deferred;  /* connections whose input waits for a turn with steps left, in order */
    struct list ticketed;  /* connections that wait for the backlog of pub/sub, in order */
    uint64_t steps;        /* that the commands of this turn have taken (SERVER-24) */
    struct list monitors;  /* connections in MONITOR mode */
    uint32_t monitoring_nodes; /* other nodes whose monitors see this node's commands */
    /* These count for INFO the keys that sessions wait for, that XREADGROUP does, and that they
     * watch. */
    struct distinct blocking_keys;
    struct distinct group_keys;
    struct distinct watched_keys;
    struct omap by_id;         /* each of `sessions`, under its big-endian id */
    struct remote *remote;     /* remote/internal.h */
    struct buf monitor_line;   /* scratch for the next MONITOR line */
    struct list free_requests; /* struct session_request, for reuse */
    uint64_t free_request_count;
    struct server_client_counts dormant;
    uint64_t session_count;
    uint64_t sessions_begun;
    uint64_t memory;       /* Invariant: this is the sum of session.memory. */
    uint64_t memory_below; /* see server_set_memory_below */
    unsigned level;        /* see server_set_level */
    unsigned level_possible;
    bool awaits_time;   /* A command has waited for cluster time. */
    bool is_founding;   /* Clients wait until the votes are spread (MOVE-18). */
    bool holds_clients; /* Until server_release_clients, no client reaches a group (LOAD-12). */
    bool awaits_links;  /* A command has waited for a majority of the nodes. */
    bool awaits_commits;
    bool awaits_changes; /* A command has waited until the changes of all groups arrive. */
    bool awaits_users;   /* A command has waited until the node's copy of the users is current. */
    bool are_users_overdue;    /* That has lasted for too long for those who observe (ACL-7). */
    uint64_t users_awaited_us; /* about when it began, or 0 */
    const char *missing;       /* see server_set_missing */
    uint64_t popped_us;        /* when a blocking pop was last served; 0: never */
    struct pop_crowd crowds[SERVER_CROWDS];
    uint64_t pause_until_us; /* end of CLIENT PAUSE, if is_pausing */
    struct env_timer pause_timer;
    bool is_pausing;     /* CLIENT PAUSE postpones writes */
    bool is_pausing_all; /* CLIENT PAUSE postpones all other commands too */
    uint64_t started_us;
    bool sends_clients_away; /* A stop tells clients to go elsewhere, which takes them a moment. */
    bool is_in_grace; /* The node stops: no blocking pop starts, but other commands still do. */
    bool is_stopping;
    struct hot_keys hot_keys;   /* The node ticks and reads this. */
    struct traffic traffic;     /* The node takes this, and clears it. */
    uint64_t traffic_countdown; /* requests before the next sample */
    struct prng traffic_prng;
    uint64_t keyed_requests;    /* estimated from the same samples */
    uint64_t crossing_requests; /* those of them with keys in several groups */
    struct acl acl;             /* gateway/users keeps this current. */
};

/*
 * Initializes the server, which borrows all pointers and fills in facts->clients in its own copy.
 * If facts->admin is NULL, SETTINGS_DEFAULT applies.
 */
void server_init(struct server *s,
                 struct env *env,
                 struct router *router,
                 struct stats *stats,
                 const struct server_options *options,
                 const struct command_server *facts);

/*
 * Sets the confirmed level (base/level.h), and the highest that no known build rules out. Commands
 * that need more than the first wait for it. Those that need more than the second are refused.
 */
void server_set_level(struct server *s, unsigned level, unsigned level_possible);
void server_release_clients(struct server *s);
void server_set_founding(struct server *s, bool is_founding);
/*
 * Names the missing nodes while a majority of the metadata group has been silent for longer than a
 * lease lasts, and is NULL otherwise. The text is borrowed until the next call. Repeat the call
 * several times a second, because it also ends the waits of logins.
 */
void server_set_missing(struct server *s, const char *missing);
/* Returns the callbacks for the pubsub in the server's facts. */
const struct pubsub_events *server_pubsub_events(void);
/* Pushes the notice to its client, if that is still connected. */
void server_push_notice(struct server *s, const struct lock_notice *notice);
/* Answers the CONFIG SET of a client, if that still waits. `error` is NULL after a success. */
void server_answer_tls_change(struct server *s, uint64_t client_id, const struct error *error);
/* With this service, whose state is the server, it answers the polls of other nodes. */
extern const struct service server_service;
bool server_answer_poll(void *server, const struct peer_question *q);
/* This implements notify_options.forward. */
bool server_forward_invalidation(struct server *s,
                                 uint64_t client_id,
                                 struct bytes keys,
                                 size_t count);
/* Sends other nodes what this turn has for their clients. Call it before the peers are flushed. */
void server_flush_links(struct server *s);
/* Reports the memory that commands use below the router (groups, log, peers). Call every turn. */
void server_set_memory_below(struct server *s, uint64_t bytes);

/* Ends the waits that are over, and calls `resume` for each session that may go on in this turn. */
void server_resume(struct server *s, void (*resume)(struct session *session));
/* Asserts the invariants of the server and of all sessions, which hold between turns. */
void server_check(const struct server *s);
/* Returns the current settings, never NULL. They can change, so do not cache them. */
const struct settings *server_settings(const struct server *s);

/* These return the memory used for clients, and the hard limit above which replies are dropped. */
uint64_t server_memory(const struct server *s);
uint64_t server_memory_max(const struct server *s);

/* Counts by visiting the active sessions. */
void server_count_clients(const struct server *s, struct server_client_counts *out);

/* Ends all blocking pops. Returns true if other commands get SERVER_GRACE_MS before server_stop. */
bool server_begin_stop(struct server *s);
/* Starts no more commands, and ends the waits that could last. */
void server_stop(struct server *s);

/* Frees memory and does nothing else, so it is safe even after env is gone. */
void server_deinit(struct server *s);

#endif
