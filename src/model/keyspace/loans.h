/*
 * A split copies no row. The child's objects, pages and expiry rows stay in the generation where
 * they lie, their *home*, and a *loan* says so. A node has one table of loans, which it never sends
 * to another. Whoever drops more than a keyspace's own rows asks this table first (SPLIT-4).
 */
#ifndef KEYSPACE_LOANS_H
#define KEYSPACE_LOANS_H

#include "model/keyspace/database.h"
#include "storage/store/store.h"

/* No group has this number, so the rows of loans lie under it. */
#define LOANS_GROUP 0xffffu

/* A loan that has ended stays in the table, because its home must never be filled again. */
struct loan {
    uint16_t child;
    uint16_t home_group;
    uint32_t home_generation;
    bool has_ended; /* The child's state of GENERATION_BIRTH has been dropped. */
    /* The rest is not stored. */
    struct omap birth; /* that state's head rows, until a replica has adopted it */
    uint64_t syncs;    /* They are durable after so many syncs of the store. */
    bool is_adopted;
};

struct loans {
    struct store *store;
    uint32_t founded_groups;
    uint32_t count;
    struct loan list[BAND_COUNT]; /* Invariant: at most one for each child. */
    struct buf dropped; /* the ranges of loans_drop_slots since the start, for store_compact */
};

#define loans_each(it, l) for (struct loan *it = (l)->list; it < (l)->list + (l)->count; it++)

/* Reads the table, before store_ready. A zeroed table may be deinitialized. */
MUST_CHECK enum status loans_load(struct loans *l, struct store *store, uint32_t founded_groups);
void loans_deinit(struct loans *l);
/* Lends rows of the keyspace to a child. Returns NULL if no such child can be born here. */
struct loan *loans_begin(struct loans *l, uint16_t child, const struct keyspace *home);
/* Drops the rows of all these databases that lie within the bounds of `home`. */
void loans_drop_slots(struct loans *l, struct keyspace home, const struct database *databases);
/*
 * Returns true if a replica has adopted the birth state, and the store has not synced it yet. After
 * a crash, only the parent's log can then bring that state back (SPLIT-27).
 */
bool loans_needs_replay(const struct loans *l, const struct loan *loan);

/* The functions below take NULL for an empty table. */

/* Returns the loan that this state lives on, or NULL. */
struct loan *loans_find(struct loans *l, uint32_t group, uint32_t generation);
bool loans_was_home(const struct loans *l, uint32_t group, uint32_t generation);
/* Returns the first generation that a snapshot of the group may be written to. */
uint32_t loans_generation_floor(const struct loans *l, uint32_t group);
/* Returns where a state has its database 0, before any flush. */
struct keyspace loans_keyspace(struct loans *l,
                               uint16_t group,
                               uint32_t generation,
                               struct slot_range range,
                               uint8_t range_version);

/* Drops the state that loans_keyspace has found, and ends its loan. */
void loans_drop_state(struct loans *l,
                      struct store *store,
                      struct keyspace home,
                      const struct database *databases);

/* This number sorts like the rows of a group's generation. */
static inline uint64_t generation_order(uint32_t group, uint32_t generation)
{
    return (uint64_t)group << 32 | generation;
}
/*
 * Appends, with store_drops_append, the generations from one such number to before another, but
 * none that a loan needs.
 */
void loans_append_unlent(const struct loans *l, uint64_t first, uint64_t end, struct buf *drops);
/* Drops the same ranges. */
void loans_drop_unlent(const struct loans *l, struct store *store, uint64_t first, uint64_t end);

#endif
