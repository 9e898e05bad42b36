/* Finds the names by which a node's HTTP port may be called without --http-hosts (HTTP-2). */
#ifndef MAIN_OWN_NAMES_H
#define MAIN_OWN_NAMES_H

#include "base/config/options.h"

/* Appends the names, with commas between them and a NUL at the end. */
void own_names_find(const struct options *o, struct buf *out);

#endif
