/*
 * A restore fills an empty cluster from a chain. The groups store how far it has come, so the same
 * call goes on where a killed one has ended.
 */
#ifndef BACKUP_RESTORE_H
#define BACKUP_RESTORE_H

#include "program/backup/chain.h"
#include "program/client/link.h"

struct restore_options {
    uint64_t token_floor;   /* No token of the old cluster was higher; 0 trusts the clocks. */
    uint64_t lock_delay_ms; /* No named lock is granted for so long after the cluster has opened. */
    uint64_t patience_ms;   /* It gives up after so long without progress; 0 selects a minute. */
    uint32_t batch_bytes;   /* of records in one command; 0 selects the default */
    bool accepts_loss;      /* Slots that no file has stay empty; a standby may lose data. */
    bool keeps_settings;    /* The cluster keeps its own, whatever the backup has. */
    bool flushes;           /* The cluster is emptied first, and may have users. */
    void (*note)(const char *line); /* Without that, it may be NULL. */
};

struct restore_result {
    uint64_t sent_bytes;    /* of the records that this call has loaded */
    uint64_t lock_delay_ms; /* with which the load was ended, perhaps by an earlier call */
    bool was_complete;      /* An earlier call had done it all, and nothing was written since. */
};

/*
 * Checks all files, connects, loads, compares the counts and opens the cluster. A failure sets
 * link->error. It is EXISTS if the cluster is not empty or loads something else, NO_SPACE if its
 * disks are full, TOO_LARGE if it lacks memory, IO or BUSY if it has not answered in time, and
 * otherwise that of chain or link.
 */
MUST_CHECK enum status backup_restore(struct client_link *link,
                                      struct backup_chain *chain,
                                      const struct restore_options *options,
                                      struct restore_result *out_result);

/* Connects and gives up any load, with all that it has written. NOT_FOUND means there is none. */
MUST_CHECK enum status backup_restore_abort(struct client_link *link,
                                            const struct restore_options *options,
                                            bool *out_awaits_restore);

/* Connects, cuts the lock delay down to that of the options, and gives what is left of it. */
MUST_CHECK enum status backup_restore_shorten_delay(struct client_link *link,
                                                    const struct restore_options *options,
                                                    uint64_t *out_left_ms);

/* Connects and lets clients into a cluster that awaits a restore. An open one stays as it is. */
MUST_CHECK enum status backup_restore_open(struct client_link *link,
                                           const struct restore_options *options);

#endif
