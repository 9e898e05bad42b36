/* A follower keeps the cluster behind all masters. switch.c ends that. */
#ifndef MIGRATE_FOLLOW_H
#define MIGRATE_FOLLOW_H

#include "migrate/masters.h"

enum follow_stage {
    FOLLOW_UNCONNECTED, /* Only in this stage is there no replication. */
    FOLLOW_SYNCING,
    FOLLOW_DUMPED, /* A dump has arrived, and waits for those of the other masters. */
    FOLLOW_STREAMING,
};

struct follower {
    struct target *target;
    struct masters masters;
    uint64_t layout; /* of the masters when the run began */
    /* private */
    struct replication *replications[IMPORT_MASTERS_MAX];
    enum follow_stage stages[IMPORT_MASTERS_MAX];
    uint64_t retry_ms;
    uint64_t noted_ms; /* when the lag was last told, or was small */
    uint64_t quiet_ms; /* for how long another run has shown no sign of life */
    bool is_current;
};

/*
 * Does a little work, or sleeps briefly. While the import belongs to another run that lives, it
 * only reads the checkpoint. Like the other calls, it returns false once the target has failed.
 */
bool follow_step(struct follower *f);
bool follow_take_over(struct follower *f);

/* Pauses the masters, takes their last writes, and opens the cluster. */
bool follow_switch(struct follower *f);

#endif
