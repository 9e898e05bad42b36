/* The two passes over the dump of a master. Those over files are behind import_dumps. */
#ifndef MIGRATE_DUMPS_H
#define MIGRATE_DUMPS_H

#include "program/migrate/masters.h"
#include "program/migrate/survey.h"

void dumps_survey(struct survey *s, struct master master, struct bytes dump);
/* Stores the keys, and gives the database in which the stream goes on. */
bool dumps_store(struct target *t, struct master master, struct bytes dump, uint64_t *out_database);

#endif
