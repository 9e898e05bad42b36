/*
 * A timeline finds the files of a directory that lead to a moment, and checks them. The directory
 * may be a copy that is under way, so a name is only a hint: the ids in the files decide
 * (REPLAY-1).
 *
 * Errors name the file. They are those of backup/reader.h, INCOMPLETE for a file that is missing,
 * and INVALID for one that is foreign.
 */
#ifndef BACKUP_TIMELINE_H
#define BACKUP_TIMELINE_H

#include "program/backup/chain.h"
#include "program/backup/directory.h"
#include "program/backup/moment.h"

#define TIMELINE_LATEST UINT64_MAX
/* The tool is silent while it reads the files of one merge. */
#define TIMELINE_MERGED_MAX 1024u
/* A review only counts further faults. With a wrong key, each file has one. */
#define TIMELINE_FAULTS_SHOWN 20u
#define TIMELINE_NEXT_FULL "the next full backup; SIGUSR1 makes `backup --follow` take one now"
#define TIMELINE_DECIDE                                                                            \
    "with --accept-loss, `dougong restore DIR --promote` opens the standby as it is, and "         \
    "--follow lets it lose them too"

struct timeline_file {
    struct backup_file name;
    /* These five are known once it has been open. */
    struct moment moment;
    uint64_t moment_bytes;  /* of all data at its moment, as maxmemory counts them */
    uint64_t largest_bytes; /* of one record */
    bool has_users;
    bool is_empty;                /* It is a delta that changes nothing. */
    struct backup_source *source; /* While this is held, pruning does no harm. */
    struct backup_chain *chain;   /* NULL unless it is open */
    struct merged_file *merged;   /* It has the source, if this stands for several deltas. */
};

/* A timeline begins as all zeros but for the first fields. */
struct timeline {
    struct backup_directory *directory;
    struct bytes secret;
    struct error *error;
    size_t held_files_max;
    size_t merged_max;
    bool accepts_loss;         /* A later file may lack writes of the moment that it follows. */
    uint64_t record_bytes_max; /* see backup_merge_create */
    uint64_t refused_ms; /* the time of the last moment behind which it has found such a loss */
    struct backup_listing listing;
    /* The path begins with the file of its moment, and goes back to a full backup, which is open.
     */
    struct timeline_file *path;
    size_t path_count;
    /* private */
    struct backup_key_cache keys;
};

void timeline_deinit(struct timeline *t);
/* Reads the names anew. The other calls go by them. */
MUST_CHECK enum status timeline_list(struct timeline *t);
/* Reads only the manifest. The caller closes the file, also after a failure. */
MUST_CHECK enum status timeline_read_manifest(struct timeline *t, struct timeline_file *f);
/* Checks a whole file, unless it is open. After a failure it is closed. */
MUST_CHECK enum status timeline_open(struct timeline *t, struct timeline_file *f);
void timeline_close(struct timeline *t, struct timeline_file *f);
/* Frees the memory of a file of the path, but holds it as far as the process may. */
void timeline_set_aside(struct timeline *t, size_t i);

struct timeline_review {
    bool trusts_contents; /* The caller has read the files, so their manifests are enough. */
    bool may_lack_key;    /* Without a secret, encrypted files are then judged by name and CRC. */
    void (*on_moment)(struct backup_file name); /* It may be NULL. */
    void (*on_fault)(const struct error *fault);
    /* The rest is the result. */
    struct backup_file first; /* of the moments that can be restored */
    struct backup_file last;
    size_t moments;
    size_t faults;
    bool has_lacked_key;
};

/* Checks every file, and that each has a path to a full backup (REPLAY-1). */
void timeline_review(struct timeline *t, struct timeline_review *review);

/* Gives a warning for each time that the cluster may have lost writes, up to this file. */
void timeline_warn_of_losses(struct timeline *t,
                             struct backup_file last,
                             void (*warn)(const char *line));

/* Finds and checks the path to the last moment up to the time. */
MUST_CHECK enum status timeline_find_path(struct timeline *t, uint64_t time_ms);
/*
 * Opens the delta that follows a moment, passing over empty ones. Returns NOT_FOUND if the
 * directory has nothing later.
 */
MUST_CHECK enum status timeline_next_delta(struct timeline *t,
                                           const struct moment *at,
                                           struct timeline_file *out_file);
/* Works like that for a moment of a switch-over, which lies between two cuts (SWITCH-4). */
MUST_CHECK enum status timeline_spanning_delta(struct timeline *t,
                                               const struct moment *at,
                                               struct timeline_file *out_file);
/*
 * Opens one delta that stands for an open one and some that follow it: on the path if there is one,
 * and otherwise in the directory. Returns false if the first has to go alone, so that a fault is
 * reported with the file that has it. The first may need timeline_open again.
 */
bool timeline_merge(struct timeline *t,
                    struct timeline_file *first,
                    struct timeline_file *out_file);
/* Opens the latest whole full backup behind a moment, which may be none. Likewise NOT_FOUND. */
MUST_CHECK enum status timeline_later_full(struct timeline *t,
                                           const struct moment *at,
                                           struct timeline_file *out_file);
/* Returns true if the cut after a moment has a full backup and no delta. */
bool timeline_breaks_after(const struct timeline *t, const struct moment *at);
/* Returns the last moment that this one's cluster is known to have reached, which may be itself. */
struct moment timeline_last_moment(struct timeline *t, const struct moment *at);

#endif
