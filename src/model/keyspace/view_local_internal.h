/* The files that make up the local view share these functions. */
#ifndef KEYSPACE_VIEW_LOCAL_INTERNAL_H
#define KEYSPACE_VIEW_LOCAL_INTERNAL_H

#include "model/keyspace/view_local.h"

static inline struct view_local *local_of(struct view *v)
{
    return container_of(v, struct view_local, base);
}

static inline struct database *local_database(const struct view_local *v)
{
    return &v->databases[v->space.database];
}

static inline bool local_is_standby(const struct view_local *v)
{
    return *v->copied_to == VERSION_UNKNOWN;
}

/* Works like overlay_find in the selected database, also without a visible overlay. */
static inline enum status local_overlaid_row(struct view_local *v,
                                             struct bytes row_key,
                                             struct blob **out_row)
{
    bool is_overlaid = overlay_is_visible(v->overlay) && v->space.database != DATABASE_STAGED;
    return is_overlaid ? overlay_find(v, row_key, out_row) : STATUS_NOT_FOUND;
}

/*
 * A long read would replace the whole cache with pages that it needs once. It may hold them itself,
 * because a page that has changed since its start is among the kept rows (STEP-3).
 */
static inline bool local_is_passing(const struct view_local *v)
{
    return v->base.is_passing && v->is_keeping && v->operations == NULL;
}

/* ---- view_local_absence.c -------------------------------------------------------------------- */
/* Hashes a key of the selected database for the table and the log of deletions. */
uint32_t local_hash_of(const struct view_local *v, struct bytes key);
void local_log_deletion(struct view_local *v, uint32_t hash, uint64_t version);
/* Notes it in the table and in the log. */
void local_note_deletion(struct view_local *v, struct bytes key, uint64_t version);

/* ---- view_local.c ---------------------------------------------------------------------------- */

/* Empties and returns v->row_key. All who change it begin with this (DATA-6). */
struct buf *local_new_row_key(struct view_local *v);
/* Works like store_get, but prefers kept rows, notes a miss, and turns damage into NOT_CACHED. */
MUST_CHECK enum status local_row(struct view_local *v, struct bytes row_key, struct blob **out_row);
/* Changes how an object is stored. Its version stays, so WATCH does not notice. */
void local_rewrite(struct view_local *v,
                   struct bytes key,
                   const struct object *old,
                   const struct object *new);
bool local_has_lock(const struct view_local *v, struct bytes key);
/*
 * Reads the first row at or after v->row_key and advances v->row_key past it. Returns NOT_FOUND at
 * the end. After skipping *inout_left deleted rows, or under an overlay, it may return a deleted
 * one, with *out_is_deleted set.
 */
MUST_CHECK enum status local_next_row(struct view_local *v,
                                      uint64_t *inout_left,
                                      struct buf *key,
                                      struct object *out_object,
                                      bool *out_is_deleted);

/* ---- bands.c --------------------------------------------------------------------------------- */

/* Counts and indexes the change of the object at v->row_key. NULL means that the key is absent. */
void bands_change(struct view_local *v,
                  struct bytes key,
                  const struct object *old,
                  const struct object *new);

/* ---- view_local_pages.c ---------------------------------------------------------------------- */

enum status local_get_page(struct view *view, const struct page_name *name, struct blob **out_page);
/* A NULL page deletes the row. */
void local_put_page(struct view *view, const struct page_name *name, struct blob *page);
void local_warm_pages(struct view *view, const struct page_name names[VIEW_WARMED_PAGES]);
void local_spare(struct view *view, const struct extent *extent);
/* Counts the pages, and adds the chores, when a key's extent changes from `old` to `new`. */
void local_change_extent(struct view_local *v,
                         struct bytes key,
                         const struct extent *old,
                         const struct extent *new);

/* ---- chores.c -------------------------------------------------------------------------------- */

/* Has the pages of the key's object moved under the key's slot. */
void chores_move(struct view_local *v, struct bytes key);

#endif
