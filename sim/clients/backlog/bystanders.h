/*
 * Bystanders hold sessions and locks beside a backlog, and renew them in time. They note what they
 * have seen and when, and plans/backlog.c judges that. The usual checkers see all their replies.
 */
#ifndef SIM_CLIENTS_BACKLOG_BYSTANDERS_H
#define SIM_CLIENTS_BACKLOG_BYSTANDERS_H

#include "sim/checkers/lock_holders.h"
#include "sim/checkers/znodes/history.h"
#include "sim/clients/connection.h"

#define BYSTANDER_SESSION_S 4u
#define BYSTANDER_LEASE_MS 2000u
#define BYSTANDER_USER "bystander"
#define BYSTANDER_PASSWORD "secret"
/* The ZooKeeper clients with the first numbers will die, and the others watch their ephemerals. */
#define BYSTANDER_DEATHS 2u
/* All that ask for this lock share it. For any other they queue. */
#define BYSTANDER_SHARED_LOCK 0u

struct zk_bystander {
    /* The caller sets these, and zeroes the rest. */
    struct sim_network *network;
    struct zk_history *history;
    unsigned number;
    unsigned node;
    bool has_login;
    bool is_active; /* It reads and writes, so its pings may come behind an open request. */
    /* These are what it has seen. */
    const struct zk_talk *known; /* This has its session and watches, or is NULL. */
    uint64_t heard_us;
    bool was_dropped; /* A node that is well has closed its connection. */
    unsigned dropped_by;
    bool has_seen_gone[BYSTANDER_DEATHS];
    /* private */
    struct sim_conn *conn;
    struct zk_talk *talk;
    uint64_t boot;
    uint64_t dialled_us;
    uint64_t sent_us;
    bool is_dead;
    struct buf input;
};

void zk_bystander_tick(struct zk_bystander *b);
/* Returns whether it has a session, and replies to all its requests. */
bool zk_bystander_is_served(const struct zk_bystander *b);
/* Makes it send nothing more, but leaves its connection open. */
void zk_bystander_hang(struct zk_bystander *b);
/* Closes its connection for good, and frees what it has. It may be called again. */
void zk_bystander_kill(struct zk_bystander *b);

struct lock_bystander {
    /* The caller sets these, and zeroes the rest. */
    struct ledger *ledger;
    unsigned number;
    unsigned name;
    bool is_session;
    bool has_login;
    bool is_dead;
    /* These are what it has seen. */
    struct ledger_claim *claim; /* NULL until it is told of its grant */
    uint64_t renewed_us;        /* when it sent the last renewal that was confirmed */
    bool was_refused;           /* A node that is well has given it an error, or nil. */
    struct asker asker;
    /* private */
    struct holding *holding;
    bool is_logging_in;
};

/* In the end, the caller abandons the asker. */
void lock_bystander_init(struct lock_bystander *b, struct workload *workload, unsigned node);
void lock_bystander_tick(struct lock_bystander *b);

static inline bool bystander_node_is_well(const struct sim_env *e, uint64_t boot)
{
    return e->is_up && e->boot == boot && !e->is_stopping;
}

#endif
