/*
 * A tool takes one backup after the other, full or incremental, while the other clients work. Each
 * that succeeds enters their histories as a read of everything, between its start and its end.
 */
#ifndef SIM_CLIENTS_BACKUP_BACKUPS_H
#define SIM_CLIENTS_BACKUP_BACKUPS_H

#include "sim/clients/backup/relay.h"
#include "sim/clients/objects.h"
#include "sim/clients/series/series.h"
#include "sim/clients/txn/transactions.h"

#define BACKUPS_MAX 24u

struct saved_file {
    struct backup_memory memory;
    struct saved_file *base; /* NULL for a full backup */
    struct bytes secret;
    bool may_be_partial;
    unsigned steps;  /* of the relay */
    uint32_t groups; /* that the cluster had */
};

struct backups {
    struct relay relay;
    struct series_clients *series;
    struct saved_file files[BACKUPS_MAX]; /* the whole ones */
    unsigned count;
    uint64_t version_max; /* In the end, no version or token of the cluster is higher. */
    bool has_recovered;   /* One has succeeded that began after healing. */
    bool has_survived;    /* One has succeeded although a fault struck meanwhile. */
    bool has_crossed;     /* A group has split between one and its base. */
    /* private */
    struct tool tool;
    struct deals *deals;
    struct objects *objects;
    struct buf ends; /* DOUGONG BACKUP END for each one that was begun */
    size_t end_count;
    unsigned cuts; /* attempts of the current one */
};

void backups_init(struct backups *b,
                  struct deals *deals,
                  struct objects *objects,
                  struct faults *faults,
                  const struct admin *admin);
void backups_deinit(struct backups *b);
/* Takes backups until it has recovered. */
void backups_start(struct backups *b);
/* Checks that nothing stays frozen, and takes a last backup. The cluster must be quiet. */
void backups_finish(struct backups *b);
bool backups_are_idle(const struct backups *b);

/* This is what the clients knew when a backup began. */
struct backup_start {
    uint64_t us;
    uint64_t faults;
    size_t reads[HISTORY_KEYS_MAX];
    struct objects_known objects;
    unsigned steps;
};

struct backup_start backups_note_start(struct backups *b);
/* Enters a read of everything into the histories. Returns how many steps of the relay it has. */
unsigned backups_judge(struct backups *b, struct image *m, const struct backup_start *s);

/* The rest runs on a tool's fiber, and fails the run if something is wrong. */
/* Fills a file whose base and secret are set. */
MUST_CHECK enum status saved_file_take(struct saved_file *file, struct tool *t);
/* Returns true if faults explain that a backup or a delta fails so. */
bool backup_may_fail(const struct tool *t, enum status s);
/* Opens a file with its bases. Returns NULL after a failure. */
struct backup_chain *saved_file_open(struct saved_file *file, struct tool *t);
/* Fills an empty image. Returns false after a failure. */
bool saved_file_read(struct saved_file *file, struct tool *t, struct image *out_image);
/* Does that with a new full backup. */
bool backup_take_image(struct tool *t, struct image *out_image);
/* Returns the time of the first machine's clock, which must not have jumped. */
uint64_t backup_wall_ms(const struct tool *t);
/* Reads all keys of a quiet cluster as a client, except for one database. */
void backup_compare(struct image *m, struct tool *t, uint8_t ignored);
/* Takes a lock for a moment and returns its token. Different numbers mostly ask different groups.
 */
uint64_t backup_draw_token(struct tool *t, unsigned number);
#define BACKUP_TOKENS 8u

#endif
