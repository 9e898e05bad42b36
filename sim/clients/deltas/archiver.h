/*
 * The archiver runs `backup --follow` while the other clients work, and is killed at any call of
 * its link or its directory. Each moment enters their histories as a backup does.
 */
#ifndef SIM_CLIENTS_DELTAS_ARCHIVER_H
#define SIM_CLIENTS_DELTAS_ARCHIVER_H

#include "program/backup/follow.h"
#include "sim/checkers/moments.h"
#include "sim/checkers/znodes/history.h"
#include "sim/clients/backup/backups.h"

/* This is what the clients knew when a cut was sent. Its files may be named after later cuts. */
struct archiver_cut {
    struct backup_start start;
    int64_t zxid;
    struct backup_file_name name;
};

struct archiver {
    struct moments moments;
    struct backups *backups; /* It lends its relay and its checks, and takes no backup. */
    const struct zk_history *znodes;
    struct tally churned;
    unsigned kills;
    unsigned amid_faults; /* files that were written before healing */
    unsigned lost;        /* the moment whose writes the cluster has lost by going back, or 0 */
    bool may_break;       /* There is an excuse for a full backup in place of a delta. */
    /* private */
    struct tool tool;
    struct tool churner;
    struct backup_directory port;
    struct backup_directory *directory;
    struct omap writings; /* struct archiver_cut, by the sink of a file */
    struct backup_follow_options options;
    struct backup_follower *process;
    struct archiver_cut last_cut;
    unsigned cuts;     /* attempts at the next moment */
    bool is_unsettled; /* The history is turned off and on, or kept too short. */
    bool has_recovered;
    bool is_quiet; /* The histories of the other clients have ended. */
};

struct archiver *archiver_create(struct backups *backups, const struct zk_history *znodes);
/* This and the next accept NULL. */
void archiver_destroy(struct archiver *a);
bool archiver_is_idle(const struct archiver *a);
/* Follows the cluster until a moment after healing. */
void archiver_start(struct archiver *a);
/* Changes a quiet cluster, perhaps by FLUSHALL, and compares it with the next moment. */
void archiver_add_quietly(struct archiver *a);

#endif
