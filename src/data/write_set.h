/*
 * A view whose changes stay apart from the one below it: what a transaction would do, seen by its
 * own later commands, and by nobody else until it is decided (design 5b.2).
 */
#ifndef DATA_WRITE_SET_H
#define DATA_WRITE_SET_H

#include "base/limits.h"
#include "data/effects.h"
#include "store/omap.h"

struct write_set {
    struct view base;
    /* Given before commands run; 0: never. What is put and is due by it was deleted. */
    uint64_t now_ms;
    /* Given: it is among the effects even if nothing was there before, as a deletion (TXN-22). */
    bool says_due;
    uint64_t written_bytes; /* taken: of all rows put so far, also of those replaced since */
    /* private */
    struct view *below;
    uint8_t database; /* the one selected */
    struct omap rows; /* database, key → object; NULL: deleted */
    struct buf row_key;
    uint32_t flushed; /* databases, a bit each: of them nothing below is seen */
    struct {
        int64_t keys; /* to be added to what the view below counts, or to nothing, if flushed */
        int64_t expiring;
    } added[LIMIT_DATABASES];
};

/* below: borrowed, and never changed through this view, though it may delete what has expired. */
void write_set_init(struct write_set *v, struct view *below);
void write_set_deinit(struct write_set *v);
/* Forgets all changes. */
void write_set_clear(struct write_set *v);
/* Appends what has been changed, each key once. */
void write_set_effects(const struct write_set *v, struct buf *out_effects);
/* Memory that the changes take, in bytes: more than their effects would. */
uint64_t write_set_bytes(const struct write_set *v);

#endif
