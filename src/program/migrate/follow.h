/* A follower keeps the cluster behind all masters. switch.c ends that. */
#ifndef MIGRATE_FOLLOW_H
#define MIGRATE_FOLLOW_H

#include "program/migrate/results.h"

#define FOLLOW_LOSS_HINT "; if it is gone for good, --accept-loss opens the copy as it is"
#define FOLLOW_LOGIN_HINT "; a source that has restarted empty may need another login, or none"

enum follow_stage {
    FOLLOW_UNCONNECTED,
    FOLLOW_LOST, /* The switch does without it. Only the stages below have a replication. */
    FOLLOW_SYNCING,
    FOLLOW_DUMPED, /* A dump has arrived, and waits for those of the other masters. */
    FOLLOW_STREAMING,
};

struct follower {
    struct target *target;
    struct masters masters;
    uint64_t layout; /* of the masters when the run began */
    enum follow_stage stages[IMPORT_MASTERS_MAX];
    struct master_info infos[IMPORT_MASTERS_MAX]; /* as of their last syncs */
    bool has_followed; /* This run has had the streams of all masters, which uses --replace up. */
    bool is_urgent;    /* The masters are paused. */
    /* private */
    struct replication *replications[IMPORT_MASTERS_MAX];
    struct results results[IMPORT_MASTERS_MAX];
    uint64_t retry_ms;
    uint64_t noted_ms; /* when the lag was last told, or was small */
    uint64_t alive_ms; /* when another run has last shown a sign of life */
    bool is_current;
};

/*
 * Does a little work, or sleeps briefly. While the import belongs to another run that lives, it
 * only reads the checkpoint. Like the other calls, it returns false once the target has failed.
 */
bool follow_step(struct follower *f);
bool follow_take_over(struct follower *f);
uint32_t follow_count_at(const struct follower *f, enum follow_stage stage);

/* Returns true while the copy is of another layout, so that its positions are of no use. */
static inline bool follow_have_slots_moved(const struct follower *f)
{
    return f->target->checkpoint.layout != f->layout;
}

/* Fails the target unless the dumps that have arrived may overwrite the copy. */
bool follow_may_replace(struct follower *f);
/* Finds the masters that are lost. If there are any, it takes over and says what the copy lacks. */
bool follow_give_up_lost(struct follower *f);

/* Pauses the masters, takes their last writes, and opens the cluster. */
bool follow_switch(struct follower *f);

#endif
