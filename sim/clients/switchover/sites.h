/*
 * A site is a cluster with its directory of deltas, and the tools that write that and follow the
 * other's. An operator switches between two sites, while users try both.
 */
#ifndef SIM_CLIENTS_SWITCHOVER_SITES_H
#define SIM_CLIENTS_SWITCHOVER_SITES_H

#include "program/backup/directory.h"
#include "sim/clients/backup/tool.h"

#define SITES 2u
#define SITES_ROUND_TRIP_US (70 * MS_US)
#define SITES_PATIENCE_MS 4000u

enum site_role {
    SITE_OPERATOR,
    SITE_PAYER_1,
    SITE_PAYER_2,
    SITE_LOCKER,
    SITE_CHURNER,
    SITE_ROLES
};

/* This is one process with a link to each site. */
struct site_user {
    struct sites *sites;
    struct tool links[SITES];
    unsigned site; /* that it asks next */
};

struct site {
    struct backup_directory *directory;
    struct tool writer;
    struct tool follower; /* It brings the directory to the other site. */
    bool has_tools;
    bool has_followed;
};

struct sites {
    struct site at[SITES];
    struct site_user users[SITE_ROLES];
    unsigned round;   /* Each leads to the site round % SITES. */
    bool has_arrived; /* That site has taken a write in this round, or a tool has said it would. */
    uint64_t transfers;
    uint64_t grants;
    bool is_quiet; /* The users are to make their last checks. */
    bool is_over;
};

struct sites *sites_create(void);
void sites_add(struct sites *s, unsigned site, struct faults *faults, const struct admin *admin);
void sites_start(struct sites *s);
void sites_destroy(struct sites *s);

/* ---- for this folder ------------------------------------------------------------------------- */

/* Fails the run unless the failure of a tool may pass with time. */
void site_expect_passing(struct tool *t, enum status s, const struct error *error);
void site_ignore_note(const char *line);
/* These are the functions of the users. */
void site_operator_run(void *ctx);
void site_payer_run(void *ctx);
void site_locker_run(void *ctx);
void site_churner_run(void *ctx);

#endif
