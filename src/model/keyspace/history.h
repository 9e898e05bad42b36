/* This module appends to a group's history (data/history.h), trims it, and fetches its rows. */
#ifndef KEYSPACE_HISTORY_H
#define KEYSPACE_HISTORY_H

#include "model/data/history.h"
#include "model/keyspace/view_local.h"

/* These four need a view whose history is on, and take the database that it has selected. */
void history_add(struct view_local *v, struct history_record *record);
/* `old` is the object that has the row now, or NULL. */
void history_add_put(struct view_local *v,
                     struct bytes key,
                     const struct object *old,
                     const struct object *new);
void history_add_removal(struct view_local *v,
                         struct bytes key,
                         const struct object *old,
                         enum touch_kind cause);
void history_add_flush(struct view_local *v);
/* This is put_interim of a group's own view. */
enum status history_put_interim(struct view *view, struct bytes key, const struct interim *interim);

/* Turns a history on. No earlier point of it is valid afterwards (HISTORY-3). */
void history_begin(struct history *h, uint64_t seed, uint64_t now_ms);
/* Gives up the bytes before the offset. Returns the size of the rows that it has removed. */
uint64_t history_trim(struct history *h,
                      struct store *store,
                      const struct keyspace *home,
                      uint64_t offset);
/* Turns off a history that is trimmed to its end. */
void history_close(struct history *h);

/*
 * Lends a row to a read, past the caches. After NOT_CACHED the read pauses, which fetches this row
 * and the others before `end`.
 */
MUST_CHECK enum status history_get_row(struct view_local *v,
                                       uint64_t number,
                                       uint64_t end,
                                       struct bytes *out_row);

#endif
