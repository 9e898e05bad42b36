/*
 * A command reaches the pages of one object through this handle. Changed pages stay in the handle
 * until pages_save, so a command can stop at any read without having written anything (DATA-3).
 *
 * The first failure sticks in `status` and makes later calls do nothing, so a caller checks once:
 * NOT_CACHED is as in view.h, and TOO_LARGE means more changes than LIMIT_CHANGED_PAGES_BYTES.
 */
#ifndef KEYSPACE_PAGES_H
#define KEYSPACE_PAGES_H

#include "base/omap.h"
#include "model/keyspace/view.h"

/* A command that misses a page has at most this many of the following ones fetched with it. */
#define PAGES_AHEAD_MAX 64u
/* Most commands change no more pages than this, and so allocate nothing to remember them. */
#define PAGES_FEW 6u

struct pages {
    enum status status;
    struct view *view;
    struct bytes key;
    struct extent extent; /* includes the pages added so far */
    bool has_waited;      /* A page was not cached. The caller may reset this. */
    bool is_scratch;      /* The caller never saves it, so even a read may add pages. */
    uint32_t charge_min;  /* A changed page counts at least this. The caller may lower it. */
    /* private */
    uint32_t few_count; /* The first pages that were changed are in these arrays. */
    uint32_t few_numbers[PAGES_FEW];
    struct blob *few[PAGES_FEW];
    struct omap *more;      /* It has all further ones, by their numbers; may be NULL. */
    struct kept_page *kept; /* is NULL without pages_keep */
    uint64_t charged_bytes;
    uint64_t budgeted_bytes; /* its part of budget.page_bytes */
};

/* Borrows view and key. The key's database must be selected whenever the handle is used. */
void pages_open(struct pages *p, struct view *view, struct bytes key, const struct extent *extent);
/* Frees memory and forgets unsaved changes. */
void pages_close(struct pages *p);
/* Gives up all pages. The view removes the stored ones when the object is put without them. */
void pages_abandon(struct pages *p);

/* Works like view_spend, and fails the handle if the command must stop. */
static inline bool pages_spend(struct pages *p, uint64_t work)
{
    if (p->status == STATUS_OK && !view_spend(p->view, work)) {
        p->status = STATUS_NOT_CACHED;
    }
    return p->status == STATUS_OK;
}
/* Fails the handle with this status, unless that is OK or the handle has failed before. */
static inline void pages_fail(struct pages *p, enum status status)
{
    if (p->status == STATUS_OK) {
        p->status = status;
    }
}
/* Works like budget_allows_held, and fails the handle if the command must stop. */
void pages_afford(struct pages *p, uint64_t held_bytes);
/* Counts towards LIMIT_CHANGED_PAGES_BYTES. The sum wraps around, so it may also fall. */
void pages_charge(struct pages *p, uint64_t more_bytes);
/* Fails the handle because stored bytes make no sense. */
void pages_damaged(struct pages *p);

/*
 * Returns a new reference to the page, or NULL if it is not cached. It is then fetched by the next
 * pages_get that has to wait, so peeking at further pages is the way to read ahead.
 */
struct blob *pages_peek(struct pages *p, uint32_t number);
/*
 * From now on the handle keeps up to PAGES_AHEAD_MAX pages that it has read. Otherwise a command
 * that jumps between pages may wait for the same ones again and again, if the cache is crowded.
 */
void pages_keep(struct pages *p);
/* Returns a new reference to the page, or NULL after a failure. */
struct blob *pages_get(struct pages *p, uint32_t number);
/* Works like pages_get for a caller that goes on page by page, up or down, to `last`. */
struct blob *pages_get_towards(struct pages *p, uint32_t number, uint32_t last);

/*
 * Estimates the size of all pages from at most `most` that are evenly spread. It reads no further
 * one once it has read bytes_max.
 */
uint64_t pages_sample(struct pages *p, uint64_t most, uint64_t bytes_max);

/* Extends the extent by one page, which the caller must then set, and returns its number. */
uint32_t pages_add(struct pages *p);
/* Replaces a page and takes over the reference. */
void pages_set(struct pages *p, uint32_t number, struct blob *page);
/*
 * Puts bytes into a page that reads as padded with zeros. It takes over the reference to `old`,
 * which is that page as it is now, or NULL after a failure.
 */
void pages_overwrite(struct pages *p,
                     uint32_t number,
                     struct blob *old,
                     size_t offset,
                     struct bytes piece);
/* Returns true if only the handle and the caller refer to the page, so it may be edited in place.
 */
bool pages_is_own(const struct pages *p, uint32_t number, const struct blob *page);

/*
 * Writes the changed pages, and then the object with this extent. The status must be OK and the
 * command must have read the key.
 */
void pages_save(struct pages *p, const struct object *object);

#endif
