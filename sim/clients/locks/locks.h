/*
 * These are the clients of named locks. They take, renew, use and release locks, fall asleep past
 * their leases and die. checkers/lock_holders.h and checkers/fences.h check what happens.
 */
#ifndef SIM_CLIENTS_LOCKS_LOCKS_H
#define SIM_CLIENTS_LOCKS_LOCKS_H

#include "sim/checkers/fences.h"
#include "sim/checkers/tally.h"

#define LOCK_CLIENTS_MAX 6u
#define LOCK_CLIENT_HOLDS_MAX 3u

/* A lock client with a role takes one lock once, and keeps it as well as it can until it is told.
 */
struct role {
    unsigned name;
    uint32_t ttl_ms; /* 0 for a lock client without a role */
    uint32_t wait_ms;
    bool is_session;
    bool is_dead; /* It does not renew. */
    bool is_done; /* It releases the lock. */
};

/* This is what a lock client's main connection is busy with. */
enum lock_client_action {
    ACTION_OPEN,
    ACTION_ACQUIRE,
    ACTION_WRITE,
    ACTION_RELEASE,
    ACTION_FORGE, /* RELEASE or EXTEND with a wrong owner or token */
    ACTION_BREAK,
    ACTION_CLOSE,
};

struct holds {
    struct ledger_claim *claims[LOCK_CLIENT_HOLDS_MAX];
    unsigned count;
};

struct sim_lock_client {
    struct lock_clients *all;
    struct prng prng;
    struct role role;
    struct asker main;
    struct holding *holding; /* NULL between two lives */
    struct holds holds;      /* as far as it knows */
    struct ledger_claim *former;
    uint64_t until_us;  /* when it begins to let go */
    uint64_t asleep_us; /* It renews nothing until then. */
    uint64_t waited_ms; /* of its last grant */
    /* These describe the batch of `main`. */
    enum lock_client_action action;
    struct holding wished; /* the session that it opens */
    unsigned names[LOCK_CLIENT_HOLDS_MAX];
    unsigned name_count;
    uint32_t wait_ms;
    size_t write;
    /* The heart is a second connection, which renews. The rest describes its batch. */
    struct asker heart;
    struct holding *beating;
    struct holds renewed;
    uint32_t renewed_ms;
    uint64_t beats; /* raised to invalidate older timers */
};

struct lock_clients_options {
    unsigned count; /* lock clients without a role */
    bool is_on;
    bool may_cut; /* Some fenced writes have the link to their data cut. */
    uint32_t groups;
    uint64_t think_us_max;
};

/* A run has each of these amid locks if it has struck between the first success and the last. */
enum lock_clients_trouble {
    TROUBLE_CLOCK_JUMP,
    TROUBLE_PAUSE,
    TROUBLE_PARTITION,
    TROUBLE_RESTART_OF_ALL,
    TROUBLE_COUNT,
};

struct lock_clients {
    struct workload *workload;
    struct faults *faults;
    struct lock_clients_options options;
    struct ledger ledger;
    struct fences fences;
    struct sim_lock_client each[LOCK_CLIENTS_MAX];
    struct tally done; /* grants, renewals and releases */
    struct tally written;
    bool has_trouble[TROUBLE_COUNT];
    bool is_draining;
    /* private */
    bool has_level;
    unsigned owner_next;
    uint64_t troubles_first[TROUBLE_COUNT];
    struct asker inspector; /* It reads a key just after a claim with writes in doubt has ended. */
    unsigned inspected;
    struct asker reader; /* It reads everything in the end. */
    bool is_reading;
    bool has_read;
};

void lock_clients_init(struct lock_clients *t,
                       struct workload *workload,
                       struct faults *faults,
                       const struct lock_clients_options *options);
void lock_clients_deinit(struct lock_clients *t);
void lock_clients_start(struct lock_clients *t);
/* Starts a further lock client. */
struct sim_lock_client *lock_clients_cast(struct lock_clients *t, const struct role *role);
/* Takes the notice of any replica. */
void lock_clients_see(struct lock_clients *t, const struct lock_notice *notice);
/* Makes the lock clients wait for their outstanding replies and then die, with whatever they hold.
 */
void lock_clients_drain(struct lock_clients *t);
bool lock_clients_is_idle(const struct lock_clients *t);
/* Returns whether no running replica has a holder, waiter, delay or session. */
bool lock_clients_are_gone(const struct lock_clients *t);
/* Starts to read the guarded keys and the lists of locks and sessions, which must be empty. */
void lock_clients_read_all(struct lock_clients *t, unsigned node);

/* ---- for ask.c and reply.c ------------------------------------------------------------------- */

/* Returns whether all nodes have had LEVEL_LOCKS at one moment. */
bool lock_clients_may_begin(struct lock_clients *t);
void lock_clients_count_success(struct lock_clients *t);
/* May cut the gateway of a fenced write off from the leader of its key. */
void lock_clients_aim_at_write(struct sim_lock_client *c);

void lock_client_act_later(struct sim_lock_client *c);
/* Lets the heart renew again before a lease of this length is in danger. */
void lock_client_beat_later(struct sim_lock_client *c, uint64_t lease_ms);
/* Begins a life with this owner. */
void lock_client_begin(struct sim_lock_client *c, const struct holding *holding);
/* Ends the life. What the owner holds is left to its leases. */
void lock_client_die(struct sim_lock_client *c);
/* These take the outcomes of `main` and `heart`. */
void lock_client_on_reply(void *owner, enum fate fate, struct bytes replies);
void lock_client_on_beat(void *owner, enum fate fate, struct bytes replies);

#endif
