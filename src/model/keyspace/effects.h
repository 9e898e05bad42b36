/*
 * Effects are the serialized changes that a transaction makes to its keys in one group. They are
 * computed at prepare and applied at commit. The format is in docs/internals/disk-format.md, with
 * golden bytes in tests/unit/model/keyspace/test_effects.c.
 */
#ifndef KEYSPACE_EFFECTS_H
#define KEYSPACE_EFFECTS_H

#include "model/keyspace/view.h"

/* These numbers are stored on disk, so only append to them. */
enum effect_kind {
    EFFECT_PUT = 1,
    EFFECT_DELETE = 2,
    EFFECT_FLUSH = 3,   /* empties a database; precedes its other effects */
    EFFECT_PAGE = 4,    /* writes a page of an object that the same effects put */
    EFFECT_EVENT = 5,   /* changes nothing; names what has happened to a key (LEVEL_CHANGES) */
    EFFECT_STAGE = 6,   /* changes nothing; starts a piece whose pages are staged (LEVEL_SPLITS) */
    EFFECT_INTERIM = 7, /* precedes the PUT or DELETE of its key, for the history (LEVEL_HISTORY) */
};

/* Versions are assigned when effects are applied (TXN-18). Until then they have this value. */
#define EFFECT_VERSION 1u

struct effect {
    enum effect_kind kind;
    uint8_t database;
    struct bytes key;      /* for PUT, DELETE, EVENT and INTERIM */
    struct object object;  /* for PUT: the object (the view sets the versions) */
    struct page_name name; /* for PAGE; for STAGE: the last page so far */
    struct bytes page;
    struct interim interim;
    uint32_t epoch; /* for STAGE in a record: the database's flush epoch */
    uint8_t event;  /* for EVENT: an enum event */
};

static inline bool effect_has_key(const struct effect *e)
{
    return e->kind == EFFECT_PUT || e->kind == EFFECT_DELETE;
}
/* Returns the slot, and so the group, that an effect other than FLUSH belongs to. */
uint16_t effect_slot(const struct effect *e);

void effect_append(struct buf *out, const struct effect *effect);
/* Works like effect_append, but may pause as view_append does. */
MUST_CHECK bool effect_write(struct view *view, struct buf *out, const struct effect *effect);
/*
 * Removes the first effect from *effects. The result borrows from those bytes. Returns MALFORMED if
 * they do not start with a valid effect, and UNSUPPORTED if a newer build wrote it.
 */
MUST_CHECK enum status effect_take(struct bytes *effects, struct effect *out_effect);
/* Returns OK if all effects are valid, or else the first error of effect_take. */
MUST_CHECK enum status effects_check(struct bytes effects);
/* Returns true if valid effects put nothing but plain strings, as every level allows. */
bool effects_are_plain(struct bytes effects);

/*
 * Applies effects that passed effects_check. All their keys must be cached, and unchanged by others
 * since the transaction was prepared. NOT_CACHED therefore means damaged data: the view has the
 * details, and the replica must halt. Pages may make it pause before it writes; BUSY means that it
 * could not, and has changed nothing.
 */
MUST_CHECK enum status effects_apply(struct bytes effects, struct view *view);
/* Applies one effect other than a PAGE. The caller has spared the extents that stay. */
MUST_CHECK enum status effect_apply(const struct effect *effect, struct view *view);

#endif
