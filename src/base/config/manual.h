/*
 * Generates the documentation of the command line: --help, the man page, bash completion and the
 * input of tools/reference-doc. All of it comes from one table of verbs and their option tables.
 */
#ifndef CONFIG_MANUAL_H
#define CONFIG_MANUAL_H

#include "base/bytes.h"
#include "base/status.h"

/* Returns INVALID if there is no such verb. The error then suggests one. */
MUST_CHECK enum status manual_check_verb(const char *verb, struct error *error);
/* Returns true if the arguments behind a verb ask for its help. */
bool manual_is_wanted(const char *verb, int arg_count, char **args);

/* Appends the list of verbs. */
void manual_help(struct buf *out);
/* Appends the usage and the options of a verb, which must exist. */
void manual_help_verb(const char *verb, struct buf *out);
/* Appends the roff source of dougong(1). */
void manual_man(const char *version, struct buf *out);
void manual_bash(struct buf *out);
/*
 * Appends a line for each verb, followed by lines for its topics, options and exit statuses. Fields
 * are separated by tabs. The first verb has no name, and stands for the whole program.
 */
void manual_tables(struct buf *out);

#endif
