/*
 * The restorer brings a backup into a new cluster, again and again until it is done, and sometimes
 * gives a load up. Meanwhile an outsider, an ordinary client, must neither see nor change a part.
 */
#ifndef SIM_CLIENTS_BACKUP_RESTORER_H
#define SIM_CLIENTS_BACKUP_RESTORER_H

#include "sim/checkers/znodes/images.h"
#include "sim/clients/backup/backups.h"

/* This is what the tool's own commands and replies prove about the cluster. */
enum restorer_phase {
    RESTORER_EMPTY,  /* It is empty or closed. */
    RESTORER_CLOSED, /* LOAD BEGIN has succeeded. */
    RESTORER_ENDING, /* LOAD END was sent, so it is closed or whole. */
    RESTORER_OPEN,
};

struct restorer {
    enum restorer_phase phase;
    bool must_resume; /* For this and the next, a process is killed once its load has begun. */
    const struct model_tree *tree; /* the model of the old cluster */
    bool keeps_settings;           /* With the limit of a cache, keys would be evicted at once. */
    bool must_abort;
    bool has_resumed; /* A process has found a part of its work done. */
    bool has_aborted;
    bool has_refused; /* The outsider got LOADING. */
    /* private */
    bool is_clock_behind;
    bool is_held;     /* A flush has left the cluster closed, and no abort has opened it. */
    bool is_racing;   /* The outsider writes although the cluster is not closed yet. */
    bool has_written; /* Its key certainly exists. */
    bool awaits_begin;
    bool awaits_abort;
    unsigned begins; /* that were sent */
    unsigned loads;  /* counts the changes to RESTORER_CLOSED */
    unsigned aborts; /* that were not answered with OK, and so may still take effect */
    const struct backups *old;
    struct saved_file *file;
    struct image image;
    struct tool tool;
    struct tool outsider;
};

void restorer_init(struct restorer *r, struct faults *faults, const struct admin *admin);
void restorer_deinit(struct restorer *r);
/* Restores one of the old cluster's backups. The new cluster's clocks may be behind its. */
void restorer_start(struct restorer *r, struct backups *old, bool is_clock_behind);
/* Compares the quiet cluster with that backup. */
void restorer_finish(struct restorer *r);
bool restorer_is_idle(const struct restorer *r);

#endif
