/*
 * The local view gives command handlers access to a group's rows on this node. It is writable while
 * an entry is applied, and read-only for reads.
 */
#ifndef KEYSPACE_VIEW_LOCAL_H
#define KEYSPACE_VIEW_LOCAL_H

#include "base/limits.h"
#include "base/stat.h"
#include "model/keyspace/database.h"
#include "model/keyspace/deletions.h"
#include "model/keyspace/overlay.h"
#include "model/keyspace/view.h"
#include "storage/store/store.h"

/* A range steps over at most this many deleted rows before it asks its reader to stop. */
#define VIEW_LOCAL_PASSED_MAX 8192u
/* A paused read keeps at most this much of the pages that change meanwhile. */
#define VIEW_LOCAL_KEPT_PAGE_BYTES (8u * MIB)

/* This is later than any value of the operation counter. */
#define VERSION_UNKNOWN UINT64_MAX

struct history;

struct view_change {
    struct bytes key;
    const struct object *old; /* Either of the two may be NULL. */
    const struct object *new;
    uint64_t bytes; /* of the row and the pages that were written */
};

/* Unlike an observer, it hears of every change of an object's row in database 0 (model/index). */
struct view_indexer {
    bool is_on; /* Without this it hears only of time series, whose labels may turn it on. */
    void (*changed)(struct view_indexer *indexer, const struct view_change *change);
};

struct view_local {
    struct view base;
    struct execution execution; /* The owner sets it for each command. */
    struct store *store;
    struct database *databases;  /* the group's databases; changed only during apply */
    struct deletions *deletions; /* changed only during apply */
    const unsigned *level;       /* the group's; may be NULL */
    struct keyspace space;       /* keyspace of the selected database */
    uint64_t now_ms;             /* group time; keys that expire at or before it are gone */
    /*
     * view_get returns no hash with fields that are due by this time: apply hides them first, and a
     * read needs an expiry (EXP-7). view_local_begin sets it to now_ms for apply, and else to 0.
     */
    uint64_t fields_ms;

    /*
     * An expired key for which has_lock is true stays until its transaction is decided (TXN-3); a
     * read of it gets NOT_CACHED with is_locked set. has_lock is NULL while the lock holder's own
     * effects are applied.
     */
    bool (*has_lock)(const void *owner, uint8_t database, struct bytes key);
    /* Lends the row of a key in DATABASE_HOLDERS, or returns NULL. */
    struct blob *(*holders)(void *owner, struct bytes name);
    void *owner;
    bool is_locked;
    bool is_quiet; /* WATCH does not see what the current command changes in a stream. */

    /*
     * If notes_changes is set, no key that the command has got has changed since the operation
     * counter was at changed_at (READ-8).
     */
    bool notes_changes;
    uint64_t changed_at;

    uint64_t *operations; /* the group's operation counter; NULL in a view for reads */
    uint64_t rewrites;    /* how often an object has changed without getting a new version */
    /*
     * Objects up to this version have come to a standby, which has left no chore to sweep them. It
     * is VERSION_UNKNOWN until the promotion: the view then only hides what has expired
     * (STANDBY-5).
     */
    const uint64_t *copied_to;
    const struct overlay *overlay; /* never NULL */
    struct history *history;       /* If not NULL, it gets a record of each change (HISTORY-1). */
    uint64_t history_value_bytes;
    struct view_indexer *indexer; /* never NULL */
    uint64_t page_bytes_told;     /* So much of page_bytes_put it has heard of. */
    /* This optional callback runs right before a page is written or deleted. */
    void (*page_changes)(void *owner, const struct page_name *name, struct bytes row_key);
    uint64_t pages_put; /* by the current command */
    uint64_t page_bytes_put;
    struct omap spared; /* ids of the extents that the command has passed to view_spare */
    struct omap absent; /* row keys of what the command has passed to view_know_absent */
    struct stats *stats;
    struct fronts *fronts[DATABASE_COUNT]; /* NULL until bands_fronts is called */
    /* If not NULL, this memory holds the entry being applied, and new rows may share it. */
    struct shared *memory;
    /*
     * If set, deleting an absent key is also recorded in the deletions table. In a transaction's
     * effects, such a deletion means that the key existed within the transaction.
     */
    bool notes_absent;
    /*
     * This bit mask names the databases flushed since view_local_begin_entry. Nothing could be
     * prefetched for their new flush epoch, but this entry wrote all their rows, so a row that is
     * not cached does not exist.
     */
    uint32_t flushed;
    /*
     * Apply cannot wait for rows, so the databases that an entry walks over are collected
     * beforehand (shard/txn/walk.c). The entry's own changes keep the collection up to date.
     */
    bool is_walking;
    uint32_t walked;         /* bit mask of the databases that are complete in walked_rows */
    struct omap walked_rows; /* Values may be truncated. */

    /*
     * For a read, wall_ms is the leader's clock. The log must decide about a key that is due by
     * this clock but not by group time: the view returns NOT_CACHED and sets is_due and due_key
     * (ORD-5).
     */
    uint64_t wall_ms;
    struct buf due_key;
    bool is_due;
    bool wants_purge;    /* If the owner sets this, even hidden fields are due for a read. */
    bool are_fields_due; /* With is_due: the key itself has not expired. */

    /*
     * These fields explain a NOT_CACHED without is_due or is_locked. If `damage` is not OK, a row
     * is permanently unreadable and the node must halt. Otherwise the row at row_key is not cached
     * or, with is_range, the first row from there on.
     */
    bool is_range;
    enum status damage;

    /*
     * These fields remember the command's last lookup, because handlers read a key and then write
     * it, and the lookup dominates the cost. Every change and view_local_begin reset them.
     */
    struct buf known_key;
    enum status known_status;
    struct blob *known_row; /* borrowed from the store */
    bool is_known;

    /*
     * A command that may pause keeps every object row that it has seen, because the store may evict
     * it or, under a read, replace it. A read also keeps the earlier versions of its objects' pages
     * (STEP-3). NULL stands for an absent object, or for a page that could not be kept.
     */
    bool is_keeping;
    bool is_outdated; /* The command cannot go on, for example because it needs such a page. */
    struct omap kept;
    struct omap kept_extents;
    uint64_t kept_page_bytes;
    uint32_t needed; /* bit mask of the databases that have rows still to be read */
    /* While rows are kept, these hold the keys of those that were not cached. */
    struct omap missed;
    struct buf missed_first;
    struct omap passing; /* the pages of the last fetch, if it went past the cache */

    /* If not NULL, this fetch gets the key of each row that is looked up, cached or not. */
    struct store_fetch *looked_up;

    /* A read pins the large rows that the current command has seen. */
    struct blob **large;
    size_t large_count;
    size_t large_capacity;

    struct buf row_key;     /* row key of the last lookup */
    struct buf range_key;   /* where the last range began */
    struct buf index_key;   /* scratch */
    struct buf overlay_key; /* scratch */
};

/* Borrows `databases`, an array of DATABASE_COUNT. The caller sets the slot range in v->base. */
void view_local_init(struct view_local *v, struct store *store, struct database *databases);
/* Call this before the commands of each entry, and whenever they go on in a later turn. */
void view_local_begin_entry(struct view_local *v);
/* Call these before and after an entry that walks over databases. */
void view_local_begin_walk(struct view_local *v);
void view_local_end_walk(struct view_local *v);
/* Sets the keyspace, the group time and, for a read, the leader's clock before each command. */
void view_local_begin(struct view_local *v,
                      const struct keyspace *space,
                      uint64_t now_ms,
                      uint64_t wall_ms);
/* Starts to keep rows, or stops and releases them. */
void view_local_set_keeping(struct view_local *v, bool is_keeping);
/* Looks up a key's row, so that it is kept. Returns false if it is not cached. */
MUST_CHECK bool view_local_keep(struct view_local *v, uint8_t database, struct bytes key);
/* Keeps the stored version of a page that is about to change, if it belongs to a kept object. */
void view_local_keep_page(struct view_local *v, const struct page_name *name, struct bytes row_key);
/* Moves a missed range or rows into a fetch. The row that was missed first comes first. */
void view_local_take_missed(struct view_local *v, struct store_fetch *fetch);
/* Takes the rows of that fetch that no cache has got. */
void view_local_take_fetched(struct view_local *v, struct store_fetch *fetch);
/* Returns the pinned row that contains these bytes, which view_get returned in this command. */
struct blob *view_local_large(const struct view_local *v, struct bytes bytes);
/* Works like view_put, without the lookup, for a key that is known to have no row. */
void view_local_create(struct view_local *v, struct bytes key, const struct object *object);
/* Replaces a standby's object, or deletes it for NULL. Of the old value it needs only the size. */
void view_local_replace(struct view_local *v,
                        struct bytes key,
                        const struct object *old,
                        const struct object *new);
/* Drops all pages of DATABASE_STAGED, in constant time. */
void view_local_drop_staged(struct view_local *v);
/* Works like view_get, but changes nothing, and also finds an expired key. */
MUST_CHECK enum status view_local_find(struct view_local *v,
                                       struct bytes key,
                                       struct object *out_object);
/* Deletes the key that view_local_find has just found. If its time has come, that is an expiry. */
void view_local_evict(struct view_local *v, struct bytes key, const struct object *object);
/* Hides the fields that are due by group time, even under a lock. Returns OK or NOT_CACHED. */
MUST_CHECK enum status view_local_hide_fields(struct view_local *v, struct bytes key);
/* Reports whether the key or one of its stored fields has expired. It may return NOT_CACHED. */
MUST_CHECK enum status view_local_has_expired(struct view_local *v,
                                              struct bytes key,
                                              bool *out_has);
/*
 * For a key that view_get did not find, returns its last version or a higher one of another key. If
 * a later call returns the same value, the key was absent the whole time.
 */
uint64_t view_local_last_version(struct view_local *v, struct bytes key);
/* Returns true if an absent key has certainly not existed since the counter had this value. */
bool view_local_stayed_absent(struct view_local *v, struct bytes key, uint64_t operations);
void view_local_deinit(struct view_local *v);

#endif
