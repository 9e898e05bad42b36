/* `dougong backup --verify FILE...` */
#ifndef VERBS_VERIFY_H
#define VERBS_VERIFY_H

#include "base/bytes.h"

/*
 * Checks each file and prints what it holds. If there are several, each incremental one must also
 * find all its values in its bases among them. Returns the exit status.
 */
int verify_run(const char *const *paths, size_t count, struct bytes secret);

#endif
