/*
 * A mirror is what one reader of the change feed has been told about the keys. All mirrors of a run
 * must agree on what each change has replaced, and with the evictions that replicas have applied.
 */
#ifndef SIM_CHECKERS_MIRRORS_H
#define SIM_CHECKERS_MIRRORS_H

#include "base/omap.h"
#include "model/data/history.h"

struct mirrored_key {
    uint64_t version;
    int64_t number; /* the value, or 0 if that is no integer */
    bool is_present;
};

/* In each of these maps, a name is the database's number and the key. Zeros are empty. */
struct mirror {
    struct omap keys; /* struct mirrored_key */
};

struct mirrors {
    struct omap successors; /* by name and version: the change that came next */
    struct omap evicted;    /* by name and version */
};

void mirrors_deinit(struct mirrors *all);
void mirrors_note_eviction(struct mirrors *all,
                           uint8_t database,
                           struct bytes key,
                           uint64_t version);

/* Returns false if the mirror has had no change of that key. */
bool mirror_find(const struct mirror *m,
                 uint8_t database,
                 struct bytes key,
                 struct mirrored_key *out);
/* Returns what is wrong with the change, or NULL. */
const char *mirror_apply(struct mirror *m,
                         struct mirrors *all,
                         const struct history_record *change);

#endif
