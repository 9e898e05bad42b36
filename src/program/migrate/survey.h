/* A survey lists what cannot be stored, before anything is written. It also collects the libraries.
 */
#ifndef MIGRATE_SURVEY_H
#define MIGRATE_SURVEY_H

#include "gateway/scripts/libraries.h"
#include "program/backup/footprint.h"
#include "program/migrate/rights.h"
#include "program/migrate/target.h"

struct survey {
    struct target *target;
    uint64_t obstacles;
    uint64_t bytes; /* that maxmemory will count for the keys */
    struct footprint *footprint;
    struct libraries libraries;
    struct rights_check rights;
    bool is_partial; /* Other masters may have more libraries. */
};

void survey_init(struct survey *s, struct target *t);
void survey_deinit(struct survey *s);

/* `origin` is the name of a file or the address of a master. */
void survey_list(struct survey *s, const char *origin, const char *what);
void survey_list_key(struct survey *s,
                     const char *origin,
                     uint64_t database,
                     struct bytes key,
                     const char *why);
void survey_add_library(struct survey *s, const char *origin, struct bytes text);
/* Adds those of a reply to FUNCTION DUMP. */
void survey_add_libraries(struct survey *s, const char *origin, struct bytes payload);

/* Fails the target if something was listed, unless that is to be skipped. */
bool survey_permits(struct survey *s);
/* Does the same for dumps, and also says if rights or room are lacking, which cannot be skipped. */
bool survey_conclude(struct survey *s);
/* Makes the collected libraries the only ones of the cluster. A partial survey adds them if it can.
 */
bool survey_store_libraries(struct survey *s);

#endif
