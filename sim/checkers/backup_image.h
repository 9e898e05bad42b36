/*
 * An image is the state that a chain of backups holds. It answers read commands as a cluster in
 * that state would, so each checker can judge a backup as it judges a transaction that reads
 * everything.
 */
#ifndef SIM_CHECKERS_BACKUP_IMAGE_H
#define SIM_CHECKERS_BACKUP_IMAGE_H

#include "gateway/scripts/libraries.h"
#include "model/keyspace/view.h"
#include "program/backup/chain.h"
#include "security/acl/users.h"

struct image {
    struct view view;
    uint64_t now_ms;     /* At first this is 0, so that nothing has expired. */
    struct omap objects; /* by key_name */
    struct omap scripts; /* Their texts are the keys. */
    struct libraries libraries;
    struct users users;
    uint64_t cut_ms;      /* the time of its last file, or 0 */
    uint64_t version_min; /* of all objects */
    uint64_t version_max; /* of those, and of the groups' counters */
    uint64_t patches;     /* in the last file */
    /* private */
    struct omap pages;  /* by the sum of their number and their extent's serial */
    uint64_t serial;    /* the highest so far */
    uint64_t page_next; /* A patch's pages count from here. */
    struct blob *stored_users;
    struct blob *stored_libraries;
    struct buf name;
    struct buf replies;
    uint8_t database;
};

void image_init(struct image *m);
void image_deinit(struct image *m);
MUST_CHECK enum status image_read(struct image *m, struct backup_chain *chain, struct error *error);
/* Fills an empty image with what a delta makes of its base, or a full backup of an empty one. */
MUST_CHECK enum status image_fold(struct image *m,
                                  const struct image *base,
                                  struct backup_reader *file,
                                  struct error *error);

/* Lends the view of a database, for as long as the execution lives. */
struct view *image_view(struct image *m, uint8_t database, struct execution *out_execution);

/* Runs commands as a client sends them, and lends their replies in RESP2 until the next call. */
struct bytes image_run(struct image *m, uint8_t database, struct bytes commands);
/* Does that for one command in database 0. */
struct bytes image_ask(struct image *m, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends IMAGE_KEY_READS commands that show all of an object. `name` is a key of `objects`. */
#define IMAGE_KEY_READS 2u
void image_put_reads(const struct image *m, struct bytes name, bool hides_fields, struct buf *out);
/* The DUMP of such a hash changes when its expired fields are purged. */
bool image_hides_fields(const struct image *m, struct bytes name);
/* Returns how many keys of the database have not expired. */
uint64_t image_count(struct image *m, uint8_t database);
/* Returns true if the two are equal but for versions and for the databases of the bit mask. */
bool image_is_equal(struct image *a, struct image *b, uint32_t ignored, struct error *error);
/* Returns true if rows, pages, users and libraries have the same bytes. */
bool image_is_identical(const struct image *a, const struct image *b, struct error *error);

#endif
