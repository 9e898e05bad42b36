/* A footprint estimates what data will take on a node's disk, by compressing it as the store does.
 */
#ifndef BACKUP_FOOTPRINT_H
#define BACKUP_FOOTPRINT_H

#include "program/backup/chain.h"

struct footprint;

struct footprint *footprint_create(void);
void footprint_destroy(struct footprint *f);
/* Adds a key or a value. */
void footprint_add(struct footprint *f, struct bytes bytes);
uint64_t footprint_bytes(const struct footprint *f);
/* Measures the objects of a chain that has been checked, and rewinds it. */
uint64_t footprint_of_chain(struct backup_chain *chain);

#endif
