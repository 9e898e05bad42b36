/*
 * ACL admins create, change and delete users through any node, while ACL clients log in as those
 * users and try old and new rights. The default user keeps what all other clients need, but loses
 * some commands for good, which ACL clients try before they log in.
 */
#ifndef SIM_CLIENTS_USERS_H
#define SIM_CLIENTS_USERS_H

#include "sim/checkers/tally.h"
#include "sim/checkers/user_rights.h"
#include "sim/clients/connection.h"

#define ACL_ADMINS 2u
#define ACL_CLIENTS 5u
#define SASL_CLIENTS 4u
#define BANS 5u

struct acl_clients_options {
    bool is_on;
    bool has_sasl;
    uint64_t change_gap_us_max;
    uint64_t think_us_max;
    uint64_t begin_us; /* until the ACL admins begin */
};

struct acl_admin {
    struct acl_clients *all;
    struct asker asker;
    struct prng prng;
    unsigned user;
    bool is_banning; /* Its open change is one of the default user. */
};

enum acl_client_verb {
    ACL_CLIENT_AUTH,
    ACL_CLIENT_BANNED,
    ACL_CLIENT_DIRECT,
    ACL_CLIENT_SCRIPT,
    ACL_CLIENT_POP,
    ACL_CLIENT_QUEUE,
    ACL_CLIENT_EXEC,
};

struct acl_client {
    struct acl_clients *all;
    struct asker asker;
    struct prng prng;
    unsigned user;
    unsigned life; /* 0 unless the connection has logged in */
    bool is_multi;
    enum acl_client_verb verb;
    struct need need; /* With ACL_CLIENT_BANNED its number is that of the ban. */
    uint64_t queued_us;
    struct need login; /* its password */
    uint64_t login_us; /* when it sent that */
};

enum sasl_step {
    SASL_AWAITS_SESSION,
    SASL_AWAITS_CHALLENGE,
    SASL_HOLDS_RESPONSE,
    SASL_AWAITS_VERDICT,
};

struct sasl_client {
    struct acl_clients *all;
    struct prng prng;
    struct sim_conn *conn; /* NULL if there is none */
    unsigned node;
    uint64_t boot;
    uint64_t plan; /* the tag of the one event that counts */
    enum sasl_step step;
    struct buf input;
    struct buf challenge;
    struct buf confirmation;
    unsigned user;
    struct need need;
    uint64_t sent_us;
};

struct acl_clients {
    struct workload *workload;
    struct acl_clients_options options;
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
    struct acl_admin acl_admins[ACL_ADMINS];
    struct acl_client acl_clients[ACL_CLIENTS];
    struct sasl_client sasl_clients[SASL_CLIENTS];
    struct acl_client reader;
    unsigned reader_node;
    unsigned steps_left; /* of the reader */
};

void acl_clients_init(struct acl_clients *b,
                      struct workload *workload,
                      const struct acl_clients_options *o);
void acl_clients_deinit(struct acl_clients *b);
void acl_clients_start(struct acl_clients *b);
/* Makes all wait for their outstanding replies and then close. */
void acl_clients_drain(struct acl_clients *b);
/* Tries the last password and the last key of each user, and the last ban, through `node`. */
void acl_clients_read_all(struct acl_clients *b, unsigned node);
bool acl_clients_are_idle(const struct acl_clients *b);
const struct grant *recent_grant(const struct grantee *g, struct prng *p);

/* sasl.c; the last two accept a client that has not started */
void sasl_client_start(struct sasl_client *c, struct acl_clients *all, uint64_t purpose);
void sasl_client_stop(struct sasl_client *c);
void sasl_client_deinit(struct sasl_client *c);

/* user_changes.c */
void acl_admin_init(struct acl_admin *w, struct acl_clients *all, uint64_t purpose);
void acl_admin_act_later(struct acl_admin *w, uint64_t us);
/* Returns a command that the default user loses, and that needs nothing but a key. */
const char *ban_command(unsigned ban);

#endif
