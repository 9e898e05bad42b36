/* `dougong backup --verify FILE...` */
#ifndef VERBS_VERIFY_H
#define VERBS_VERIFY_H

#include <stdio.h>

#include "program/backup/chain.h"

/*
 * Checks each file and prints what it holds. If there are several, each incremental one and each
 * delta must also find its bases among them. A directory is checked as a whole, and a lone delta
 * with the files beside it. Returns the exit status.
 */
int verify_run(const char *const *paths, size_t count, struct bytes secret);
/* Prints what a partial backup lacks, and its keys in doubt. */
void verify_print_gaps(FILE *to, const struct backup_manifest *m);
/* Prints what the use of partial backups means, if the chain has any. */
void verify_print_partial(const struct backup_summary *summary);

#endif
