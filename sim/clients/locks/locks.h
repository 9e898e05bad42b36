/*
 * Tenants are the clients of named locks. They take, renew, use and release locks, fall asleep past
 * their leases and die. checkers/lock_holders.h and checkers/fences.h check what happens.
 */
#ifndef SIM_CLIENTS_LOCKS_LOCKS_H
#define SIM_CLIENTS_LOCKS_LOCKS_H

#include "sim/checkers/fences.h"
#include "sim/checkers/tally.h"

#define TENANTS_MAX 6u
#define TENANT_HOLDS_MAX 3u

/* A tenant with a role takes one lock once, and keeps it as well as it can until it is told. */
struct role {
    unsigned name;
    uint32_t ttl_ms; /* 0 for a tenant without a role */
    uint32_t wait_ms;
    bool is_session;
    bool is_dead; /* It does not renew. */
    bool is_done; /* It releases the lock. */
};

/* This is what a tenant's main connection is busy with. */
enum tenant_task {
    TASK_OPEN,
    TASK_ACQUIRE,
    TASK_WRITE,
    TASK_RELEASE,
    TASK_FORGE, /* RELEASE or EXTEND with a wrong owner or token */
    TASK_BREAK,
    TASK_CLOSE,
};

struct holds {
    struct ledger_claim *claims[TENANT_HOLDS_MAX];
    unsigned count;
};

struct tenant {
    struct tenants *all;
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
    enum tenant_task task;
    struct holding wished; /* the session that it opens */
    unsigned names[TENANT_HOLDS_MAX];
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

struct tenants_options {
    unsigned count; /* tenants without a role */
    bool is_on;
    bool may_cut; /* Some fenced writes have the link to their data cut. */
    uint32_t groups;
    uint64_t think_us_max;
};

/* A run has each of these amid locks if it has struck between the first success and the last. */
enum tenants_trouble {
    TROUBLE_CLOCK_JUMP,
    TROUBLE_PAUSE,
    TROUBLE_PARTITION,
    TROUBLE_RESTART_OF_ALL,
    TROUBLE_COUNT,
};

struct tenants {
    struct workload *workload;
    struct faults *faults;
    struct tenants_options options;
    struct ledger ledger;
    struct fences fences;
    struct tenant each[TENANTS_MAX];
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

void tenants_init(struct tenants *t,
                  struct workload *workload,
                  struct faults *faults,
                  const struct tenants_options *options);
void tenants_deinit(struct tenants *t);
void tenants_start(struct tenants *t);
/* Starts a further tenant. */
struct tenant *tenants_cast(struct tenants *t, const struct role *role);
/* Takes the notice of any replica. */
void tenants_see(struct tenants *t, const struct lock_notice *notice);
/* Makes the tenants wait for their outstanding replies and then die, with whatever they hold. */
void tenants_drain(struct tenants *t);
bool tenants_is_idle(const struct tenants *t);
/* Returns whether no running replica has a holder, waiter, delay or session. */
bool tenants_are_gone(const struct tenants *t);
/* Starts to read the guarded keys and the lists of locks and sessions, which must be empty. */
void tenants_read_all(struct tenants *t, unsigned node);

/* ---- for ask.c and reply.c ------------------------------------------------------------------- */

/* Returns whether all nodes have had LEVEL_LOCKS at one moment. */
bool tenants_may_begin(struct tenants *t);
void tenants_count_success(struct tenants *t);
/* May cut the gateway of a fenced write off from the leader of its key. */
void tenants_aim_at_write(struct tenant *c);

void tenant_act_later(struct tenant *c);
/* Lets the heart renew again before a lease of this length is in danger. */
void tenant_beat_later(struct tenant *c, uint64_t lease_ms);
/* Begins a life with this owner. */
void tenant_begin(struct tenant *c, const struct holding *holding);
/* Ends the life. What the owner holds is left to its leases. */
void tenant_die(struct tenant *c);
/* These take the outcomes of `main` and `heart`. */
void tenant_on_reply(void *owner, enum fate fate, struct bytes replies);
void tenant_on_beat(void *owner, enum fate fate, struct bytes replies);

#endif
