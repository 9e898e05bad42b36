/* This gathers from the histories of all groups which keys and pages a delta must have. */
#ifndef BACKUP_CHANGED_H
#define BACKUP_CHANGED_H

#include "base/omap.h"
#include "model/format/cut_message.h"

/* An object of which more pages have changed goes whole, so that its key fits a selection. */
#define CHANGED_PAGES_MAX (128u * KIB)

struct changed {
    uint32_t flushed; /* a bit for each database that goes whole, and so has no keys here */
    /* private */
    struct omap keys;  /* by database, place and name; the extent of a patch, `removal`, or NULL */
    struct omap pages; /* by extent and number */
    struct blob *removal;
    struct buf scratch;
};

void changed_init(struct changed *c);
void changed_deinit(struct changed *c);
/* The records of one key must come in their order. */
void changed_add(struct changed *c, const struct history_record *record);
uint64_t changed_memory(const struct changed *c);

struct changed_key {
    struct cut_key key;
    uint16_t slot;
    uint8_t database;
    bool is_removed; /* by its last record */
};

/* Lends the next key in the order of a backup. *at is NULL before the first. */
bool changed_next(struct changed *c, const struct omap_node **at, struct changed_key *out);

#endif
