/*
 * Wardens create, change and delete users through any node, while bearers log in as those users and
 * try old and new rights. The default user keeps what all other clients need, but loses some
 * commands for good, which bearers try before they log in.
 */
#ifndef SIM_CLIENTS_USERS_H
#define SIM_CLIENTS_USERS_H

#include "sim/checkers/tally.h"
#include "sim/checkers/user_rights.h"
#include "sim/clients/connection.h"

#define WARDENS 2u
#define BEARERS 5u
#define BANS 5u

struct bearers_options {
    bool is_on;
    uint64_t change_gap_us_max;
    uint64_t think_us_max;
    uint64_t begin_us; /* until the wardens begin */
};

struct warden {
    struct bearers *all;
    struct asker asker;
    struct prng prng;
    unsigned user;
    bool is_banning; /* Its open change is one of the default user. */
};

enum bearer_verb {
    BEARER_AUTH,
    BEARER_BANNED,
    BEARER_DIRECT,
    BEARER_SCRIPT,
    BEARER_POP,
    BEARER_QUEUE,
    BEARER_EXEC,
};

struct bearer {
    struct bearers *all;
    struct asker asker;
    struct prng prng;
    unsigned user;
    unsigned life; /* 0 unless the connection has logged in */
    bool is_multi;
    enum bearer_verb verb;
    struct need need; /* With BEARER_BANNED its number is that of the ban. */
    uint64_t queued_us;
};

struct bearers {
    struct workload *workload;
    struct bearers_options options;
    struct tally done;    /* commands of users that have succeeded */
    struct tally refused; /* commands and passwords */
    struct tally changes;
    /* private */
    struct grantee users[GRANTS_USERS_MAX];
    unsigned user_count;
    uint64_t banned_us[BANS]; /* when each ban was acknowledged */
    unsigned ban_count;
    bool has_level;
    bool is_draining;
    /* The process of this `boot` may have missed the first users, until it shows otherwise. */
    uint64_t unaware_boots[SIM_NODES_MAX];
    struct warden wardens[WARDENS];
    struct bearer bearers[BEARERS];
    struct bearer reader;
    unsigned reader_node;
    unsigned steps_left; /* of the reader */
};

void bearers_init(struct bearers *b, struct workload *workload, const struct bearers_options *o);
void bearers_deinit(struct bearers *b);
void bearers_start(struct bearers *b);
/* Makes all wait for their outstanding replies and then close. */
void bearers_drain(struct bearers *b);
/* Tries the last password and the last key of each user, and the last ban, through `node`. */
void bearers_read_all(struct bearers *b, unsigned node);
bool bearers_are_idle(const struct bearers *b);

/* user_changes.c */
void warden_init(struct warden *w, struct bearers *all, uint64_t purpose);
void warden_act_later(struct warden *w, uint64_t us);
/* Returns a command that the default user loses, and that needs nothing but a key. */
const char *ban_command(unsigned ban);

#endif
