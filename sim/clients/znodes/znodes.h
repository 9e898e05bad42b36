/*
 * These clients speak ZooKeeper's protocol. They pipeline requests, watch, move their sessions,
 * fall silent and die. checkers/znodes/history.h checks what happens.
 */
#ifndef SIM_CLIENTS_ZNODES_ZNODES_H
#define SIM_CLIENTS_ZNODES_ZNODES_H

#include "sim/checkers/znodes/history.h"
#include "sim/clients/connection.h"
#include "sim/clients/znodes/requests.h"
#include "sim/faults/fault_free.h"

#define ZNODES_CLIENTS_MAX 6u
/* A reply, an event or the end of a session may be overdue for this long without faults. */
#define ZNODES_PATIENCE_US (2 * SECOND_US)

struct znodes_options {
    unsigned clients; /* 0 turns all of this off. */
    uint32_t timeout_s;
    unsigned large_writes; /* of each client */
    uint64_t think_us_max;
    bool has_pages;
    bool has_imports;
    bool has_flushes;   /* A client of Redis flushes, swaps and evicts all that it can. */
    bool has_users;     /* The user of the clients that log in keeps changing. */
    bool loses_users;   /* It is also deleted and turned off. */
    bool is_spared;     /* Only the death of its node may end a connection. */
    bool has_elections; /* The tree's leader is killed whenever all is well again. */
};

struct znodes_conn {
    struct znodes_client *client;
    struct sim_conn *conn; /* NULL if there is none */
    struct zk_talk *talk;  /* NULL until it is connected */
    const struct sim_env *machine;
    uint64_t boot;
    uint64_t sent_us;
    uint64_t sent_bytes;
    uint64_t heard_us;
    bool is_excused; /* The client has given the node a reason to close it. */
    struct buf input;
    struct buf output;
};

/* This is a close whose sender has hung up without waiting for the reply. */
struct znodes_close {
    const struct zk_talk *talk; /* NULL if there is none */
    const struct sim_conn *conn;
    const struct sim_env *machine;
    uint64_t boot;
    uint64_t sent_bytes;
    uint64_t unread_us; /* when the node was last seen not to have read it */
};

struct znodes_client {
    struct znodes *all;
    struct zk_author author;
    unsigned node;
    /* The other one is a former connection, on which a client that has moved goes on writing. */
    struct znodes_conn conns[2];
    struct znodes_conn *current;
    struct znodes_close close;
    /* This has its session, zxid and watches. It is NULL before the client has a session. */
    const struct zk_talk *known;
    uint64_t idle_until_us;   /* It only pings. */
    uint64_t silent_until_us; /* It sends nothing. */
    bool is_reader;           /* It reads the whole tree, and closes its session. */
};

struct znodes {
    struct workload *workload;
    struct znodes_options options;
    struct zk_history history;
    struct fault_free fault_free;
    uint64_t flushes;
    uint64_t evictions;
    bool is_draining;
    /* private */
    struct prng prng;
    struct znodes_client clients[ZNODES_CLIENTS_MAX];
    struct faults *faults;
    const struct sim_env *rushed; /* Its clients only read. It is NULL between rushes. */
    struct asker flusher;
    bool has_limit; /* The flusher may have set one. */
    bool is_lifting;
    struct asker importer;
    uint64_t import_steps;
    struct asker admin;
    bool is_deleting; /* That is what the admin has last asked for. */
    uint64_t killed_us;
    bool is_at_rest;
};

void znodes_init(struct znodes *z,
                 struct workload *workload,
                 struct faults *faults,
                 const struct znodes_options *options);
void znodes_deinit(struct znodes *z);
void znodes_start(struct znodes *z);
/* Makes the clients wait for their replies and events, and then die. */
void znodes_drain(struct znodes *z);
bool znodes_are_idle(const struct znodes *z);
/* Returns whether all sessions have ended, and nothing is left to sweep. */
bool znodes_are_at_rest(const struct znodes *z);
void znodes_read_all(struct znodes *z, unsigned node);

/* ---- for this folder ------------------------------------------------------------------------- */

/* Returns whether what was due at this time has no excuse any more. */
bool znodes_is_overdue(const struct znodes *z, uint64_t due_us);
/* Lets the client do its next thing, and so on until it is drained. */
void znodes_client_start(struct znodes_client *c);
/* Makes the client send a request or a few now, if it is at work. */
void znodes_client_rush(struct znodes_client *c);
/* Fails the run if the client's last close has been read, and has not ended its session. */
void znodes_client_check_close(struct znodes_client *c);
/* Makes a client that has a session hang up, and stay away for most of its timeout. */
void znodes_client_go_away(struct znodes_client *c);
/* Schedules the next rush, and so on until the clients are drained. */
void znodes_plan_rush(struct znodes *z);
/* Sends one step of an import. */
void znodes_import(struct znodes *z);
void znodes_on_imported(void *owner, enum fate fate, struct bytes replies);

#endif
