/* Finds out whether the cluster's user may do all that an import needs, before it writes. */
#ifndef MIGRATE_RIGHTS_H
#define MIGRATE_RIGHTS_H

#include "program/migrate/rdb_file.h"
#include "program/migrate/target.h"

struct rights_check {
    /* private */
    struct target *target;
    struct batch keys; /* commands on those that are still to be tried */
    uint64_t refusals;
    unsigned needs; /* a bit for each type that has a value in pieces */
    unsigned types; /* a bit for each type that has any value */
    bool tries_keys;
    bool tries_stream;
};

void rights_check_init(struct rights_check *c, struct target *t);
void rights_check_deinit(struct rights_check *c);
/* Asks the cluster whether the user lacks any keys. Only then is each of them tried. */
void rights_check_begin(struct rights_check *c);
void rights_check_key(struct rights_check *c, const struct rdb_item *item);
/* Has the end also try each ordinary write that a master may send after its dump. */
void rights_check_stream(struct rights_check *c);
/* Lists what else is forbidden, and fails the target if anything is. */
bool rights_check_end(struct rights_check *c);

#endif
