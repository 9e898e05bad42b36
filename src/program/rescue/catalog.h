/* This module writes the scripts, libraries and users of a copy of the metadata group. */
#ifndef RESCUE_CATALOG_H
#define RESCUE_CATALOG_H

#include "program/backup/writer.h"
#include "shard/shard.h"

MUST_CHECK enum status rescue_catalog_write(struct shard *metadata,
                                            struct backup_writer *writer,
                                            struct error *error);

#endif
