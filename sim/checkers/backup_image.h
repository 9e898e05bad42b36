/*
 * An image is the state that a chain of backups holds. It answers read commands as a cluster in
 * that state would, so each checker can judge a backup as it judges a transaction that reads
 * everything.
 */
#ifndef SIM_CHECKERS_BACKUP_IMAGE_H
#define SIM_CHECKERS_BACKUP_IMAGE_H

#include "acl/users.h"
#include "backup/chain.h"
#include "gateway/catalog/libraries.h"
#include "keyspace/view.h"

struct image {
    struct view view;
    uint64_t now_ms;     /* At first this is 0, so that nothing has expired. */
    struct omap objects; /* by key_name */
    struct omap scripts; /* Their texts are the keys. */
    struct libraries libraries;
    struct users users;
    uint64_t version_min; /* of all objects, like the next */
    uint64_t version_max;
    /* private */
    struct omap pages; /* by their number among all pages */
    struct buf name;
    struct buf replies;
    uint8_t database;
};

void image_init(struct image *m);
void image_deinit(struct image *m);
MUST_CHECK enum status image_read(struct image *m, struct backup_chain *chain, struct error *error);

/* Runs commands as a client sends them, and lends their replies in RESP2 until the next call. */
struct bytes image_run(struct image *m, uint8_t database, struct bytes commands);
/* Does that for one command in database 0. */
struct bytes image_ask(struct image *m, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends IMAGE_KEY_READS commands that show all of an object. `name` is a key of `objects`. */
#define IMAGE_KEY_READS 2u
void image_put_reads(struct bytes name, struct buf *out);
/* Returns how many keys of the database have not expired. */
uint64_t image_count(struct image *m, uint8_t database);
/* Returns true if the two are equal but for versions and for one database. */
bool image_is_equal(struct image *a, struct image *b, uint8_t ignored, struct error *error);

#endif
