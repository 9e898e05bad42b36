/* A view that has only the pages of one object of a backup, so that the object can be opened. */
#ifndef MIGRATE_EXPORT_PAGES_H
#define MIGRATE_EXPORT_PAGES_H

#include "model/keyspace/view.h"
#include "program/migrate/export.h"

struct export_pages {
    struct view view;
    /* The first failure of the scratch file sticks here. The view reports it as damage. */
    enum status status;
    /* private */
    const struct export_config *config;
    struct error *error;
    uint8_t *front; /* the part of the scratch file that stays in memory */
    struct buf read;
    struct blob *lent;
};

void export_pages_init(struct export_pages *p,
                       const struct export_config *config,
                       struct error *error);
void export_pages_deinit(struct export_pages *p);
/* Replaces the pages with the next `count` records of the chain, and adds up their sizes. */
MUST_CHECK enum status export_pages_load(struct export_pages *p,
                                         uint32_t count,
                                         uint64_t *inout_bytes);

#endif
