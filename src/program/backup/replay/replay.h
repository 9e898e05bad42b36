/*
 * A replay brings a cluster to a moment of a directory that `backup --follow` writes: it restores a
 * full backup, and then has the cluster apply deltas. The cluster stores which moment it has, so
 * the same call goes on where a killed one has ended. Failures are those of backup/restore.h.
 */
#ifndef BACKUP_REPLAY_REPLAY_H
#define BACKUP_REPLAY_REPLAY_H

#include "program/backup/restore.h"
#include "program/backup/timeline.h"

#define REPLAY_LATEST TIMELINE_LATEST
#define REPLAY_WITHOUT_FILES "--accept-loss promotes the standby at the moment that it has"

struct replay_options {
    struct restore_options restore;     /* Its `note` is needed. */
    struct backup_directory *directory; /* Only a promotion can do without. */
    struct bytes secret;
    void (*warn)(const char *line); /* It may be NULL. */
    size_t held_files_max;          /* Further files are opened twice. 0 sets no limit. */
    size_t merged_max;              /* So many deltas may go as one; 0 selects the default. */
    uint64_t gap_ms; /* A standby awaits a delta for so long; 0 selects the default. */
};

struct replay_result {
    uint8_t id[BACKUP_ID_BYTES]; /* of the file whose moment the cluster has */
    uint64_t time_ms;            /* of that moment */
    uint64_t lock_delay_ms;      /* with which the cluster has opened */
    bool was_complete;           /* An earlier call had opened it. */
    bool has_last_delta;         /* A promotion has seen that the source changes no more. */
    bool is_source; /* A switch-over has left it with nothing to follow, until the next one. */
};

struct replay;

/* The link and the options must outlive the replay. */
struct replay *replay_create(struct client_link *link, const struct replay_options *options);
void replay_destroy(struct replay *r);
const struct replay_result *replay_result(const struct replay *r);

/* Checks all files that lead to the last moment up to the time, and notes which that is. */
MUST_CHECK enum status replay_check(struct replay *r, uint64_t time_ms);
/* Does the same, loads them, and opens the cluster. */
MUST_CHECK enum status replay_until(struct replay *r, uint64_t time_ms);

/*
 * Makes an empty cluster a standby, or goes on with one, as far as the files are whole. Call it
 * again and again, with a pause. After OK, IO and BUSY that is worth while; EXISTS with
 * `was_complete` means that the standby has been promoted.
 */
MUST_CHECK enum status replay_follow(struct replay *r);
/* Returns that pause. It is longer where the directory is slow to read. */
uint64_t replay_pause_ms(const struct replay *r);

/* Applies the files at hand, if there is a directory, and opens the standby. If some cannot be
 * applied, or show that the source still takes writes, that takes `accepts_loss`. */
MUST_CHECK enum status replay_promote(struct replay *r);

#endif
