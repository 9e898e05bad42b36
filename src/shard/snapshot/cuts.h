/*
 * This module keeps the groups that backups and scrubs have frozen on this node, and reads them
 * within a rate limit. Nothing of it is stored: any other replica has the same rows, and goes on
 * (BACKUP-3).
 */
#ifndef SNAPSHOT_CUTS_H
#define SNAPSHOT_CUTS_H

#include "shard/snapshot/records.h"

#define CUTS_BACKUPS_MAX 4u
/* The steps of scrubs have places of their own, so that they never keep a backup out. */
#define CUTS_SCRUBS_MAX 4u
#define CUTS_READS_MAX 32u
/* Frozen rows take disk space, so a backup is forgotten after so long a silence. */
#define CUTS_SILENCE_MS 60000u
/* After this shorter one it gives way to a new backup, if there are too many. */
#define CUTS_IDLE_MS 5000u
#define CUTS_IDLE_TRIPS 40u
/* Freezing copies the keys of the write buffer, which is kept to so many rows until the cut. */
#define CUTS_BUFFERED_ROWS 4096u

struct cuts;

/* The rate is that of snapshots_options. */
struct cuts *cuts_create(struct env *env, struct store *store, uint64_t rate);
/* Forgets all backups and takes no further ones. No reply follows. */
void cuts_stop(struct cuts *c);
/* Accepts NULL. Call it before store_deinit, once no job runs or the env is dead. */
void cuts_destroy(struct cuts *c);
/* Call this in every turn, before store_flush. When the disk becomes full, all is forgotten. */
void cuts_flush(struct cuts *c, bool is_disk_full);

/*
 * Announces a backup. Returns BUSY while the write buffer is still large, and TOO_LARGE, without
 * effect, if there are too many backups.
 */
MUST_CHECK enum status cuts_expect(struct cuts *c, uint64_t backup);
/* Freezes a group with its history, but only for a backup that was announced. */
void cuts_freeze(struct cuts *c,
                 const struct cut_name *name,
                 struct keyspace home,
                 const struct database *databases,
                 const struct history *history);
/* Notes that the backup goes on, and returns true if this node has that state. */
bool cuts_keep(struct cuts *c, const struct cut_name *name);
void cuts_end(struct cuts *c, uint64_t backup);
/* Returns true if a backup that still lacks its cut has been announced within this time. */
bool cuts_are_awaited(const struct cuts *c, uint64_t within_ms);
/* Returns true while a backup has tried for seconds to get its cut. */
bool cuts_are_overdue(const struct cuts *c);
uint32_t cuts_count_frozen(const struct cuts *c);

/* Announces the step of a scrub, and returns true once the node is ready for its cut. */
MUST_CHECK bool cuts_begin_scrub(struct cuts *c, uint64_t id);
bool cuts_expect_for_scrub(struct cuts *c, uint64_t id);
/* Call this right after cuts_freeze. `head` is the hash of the state that has no current rows. */
void cuts_complete_for_scrub(struct cuts *c, const struct cut_name *name, uint64_t head);
#define CUTS_NO_DAMAGE UINT32_MAX
/* Returns the last group whose rows a scrub could not read on this node, or CUTS_NO_DAMAGE. */
uint32_t cuts_damaged_group(const struct cuts *c);

struct cut_asker {
    /* Borrows an encoded reply, which is empty if the state is not here. */
    void (*answer)(const struct cut_asker *asker, struct bytes reply);
    /*
     * If this is set, all chunks up to the end of the section follow, each under the next
     * correlation id. It returns the window of the link to the asker.
     */
    uint64_t (*link_window_bytes)(const struct cut_asker *asker);
    void *owner;
    uint64_t correlation_id;
    uint32_t node;
};

/* Copies both arguments and answers later, unless it refuses the request and returns false. */
MUST_CHECK bool cuts_read(struct cuts *c, struct bytes request, const struct cut_asker *asker);
/*
 * Tells the read that began with this id how many bytes of replies its asker has passed on.
 * CUTS_CANCEL ends it instead. This calls no asker.
 */
#define CUTS_CANCEL UINT64_MAX
void cuts_acknowledge(struct cuts *c, uint32_t node, uint64_t correlation_id, uint64_t bytes);

#endif
