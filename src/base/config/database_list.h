/* Reads and writes a set of databases: `all`, or numbers and ranges such as `0-3,7`. */
#ifndef CONFIG_DATABASE_LIST_H
#define CONFIG_DATABASE_LIST_H

#include "base/bytes.h"

#define DATABASE_LIST_HINT "must be all, or databases from 0 to 15 such as 0-3,7"

/* The mask has a bit for each database, and is never empty. Blanks separate as commas do. */
bool database_list_parse(struct bytes text, uint16_t *out_mask);
void database_list_append(struct buf *out, uint16_t mask);

#endif
