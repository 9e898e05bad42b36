/* Keeps a directory up to date with full backups and deltas: `dougong backup --follow`. */
#ifndef BACKUP_FOLLOW_H
#define BACKUP_FOLLOW_H

#include "program/backup/directory.h"
#include "program/backup/take.h"

/* If the names of the changed keys and pages take more memory, a full backup is taken instead. */
#define BACKUP_CHANGED_BYTES_MAX (512u * MIB)

struct backup_follow_options {
    struct backup_directory *directory;
    struct bytes secret;
    uint64_t every_ms;
    uint64_t full_every_ms;
    uint64_t keep_ms;
    void *owner;
    void (*random)(void *owner, uint8_t *out_bytes, size_t size);
    /* These two may be NULL. A file has got its name; or there is a sentence for the operator. */
    void (*written)(void *owner, const struct backup_writer *writer);
    void (*warn)(void *owner, const char *text);
    /* It may be NULL too, and returns true once for each time that an operator has asked. */
    bool (*wants_full)(void *owner);
    /* So may this. Once it returns true, a step leaves out all that no moment depends on. */
    bool (*is_stopping)(void *owner);
    /* Tests set the rest, as in take.h and writer.h. Zeros stand for the defaults. */
    uint32_t chunk_bytes;
    uint32_t pulls_ahead;
    uint32_t patience_ms;
    size_t changed_bytes_max;
    size_t block_bytes;
    bool has_cheap_key;
};

struct backup_follower;

/* This calls no port yet. What the options point to must outlive the follower. */
struct backup_follower *backup_follower_create(struct client_link *link,
                                               const struct backup_follow_options *options);
void backup_follower_destroy(struct backup_follower *f);

/*
 * Sleeps until a cut is due, writes its files, and prunes. The first call does not sleep, and goes
 * on from the directory's last file. A failure is in link->error, and any may be followed by
 * another call. INVALID means that this is of no use until an operator has acted.
 */
MUST_CHECK enum status backup_follower_step(struct backup_follower *f);
/* Writes a last moment, with all writes up to this call, for a follower that is stopping. */
MUST_CHECK enum status backup_follower_finish(struct backup_follower *f);

/* Returns how long a full backup goes on, at least, after it has paused for a delta (DELTA-5). */
uint64_t backup_follower_turn_ms(uint64_t every_ms, uint64_t paused_ms);

#endif
