/*
 * A view is the port through which a command reads and writes objects and their pages. It has three
 * bodies: the store (view_local.c), the changes of a running transaction (write_set.c), and rows
 * fetched from other groups (view_recorded.c).
 *
 * Any call that returns a status may return STATUS_NOT_CACHED: a row is not cached, an expiry must
 * be decided first, or the command takes too long for one step. The handler must then return
 * COMMAND_NOT_CACHED at once, and is rerun from the start later. It must not have changed anything
 * by then, so a handler does all its reads, and spends all its work, before its first write.
 */
#ifndef KEYSPACE_VIEW_H
#define KEYSPACE_VIEW_H

#include "model/data/row.h"

/* A read keeps a row of this size alive, so that a worker can copy its value into the reply. */
#define VIEW_LARGE_BYTES_MIN (256u * KIB)

/*
 * Work is counted in units of about a nanosecond, because the core has no use for a clock that
 * differs between runs. Copying a byte into fresh memory costs one unit.
 */
#define WORK_ITEM 40u   /* visiting an element */
#define WORK_MISS 100u  /* waiting for memory that is not in the processor's cache */
#define WORK_SEEK 500u  /* finding a place in a tree, or editing a block */
#define WORK_PAGE 2000u /* reading or writing a row */
/* A command pauses after this much work, and lets the loop do other things (STEP-1). */
#define WORK_STEP 4000000u

/* budget.h has the functions for this. */
struct budget {
    uint64_t bytes;
    size_t reply_start;
    uint64_t page_bytes; /* of the changed pages in all open handles */
    uint64_t largest;    /* the largest element or page so far */
    bool may_adapt;
    bool is_exceeded;
    bool is_void; /* The command was stopped for another reason too. */
};

/* Whoever runs a command provides this. A write set shares that of the view below it. */
struct execution {
    uint64_t node_bytes; /* A read has this limit: the lower of its node and its gateway, or 0. */
    bool counts_all;     /* The level is below LEVEL_WHOLE_ELEMENTS. */
    bool has_pages;      /* The level allows new pages, and has bands. */
    bool has_sizes;      /* At this level, bands and collections count their bytes. */
    bool has_leaf_sizes; /* At this level, a link may have the size of its leaf. */
    bool has_rewinds;    /* At this level, the horizon of a hash may be far ahead of the time. */
    bool has_tallies;    /* At this level, bands tell their kinds of expiry apart. */
    bool has_stale;      /* At this level, the hash of a sorted set may have stale items. */
    bool counts_flushes; /* At this level, the first group counts every flush of database 0. */
    struct extent_id extent_next; /* id for the next new extent */
    uint64_t work;
    uint64_t work_max;      /* The command pauses when `work` passes this. */
    uint64_t memory;        /* bytes that its worktables hold */
    uint64_t changed_bytes; /* of the pages that it has changed in its latest object */
    struct budget budget;
    /*
     * Returns in a later turn, when the pages that were missed are cached and new work is allowed.
     * False means that the command is cancelled. Without this callback the command ends with
     * NOT_CACHED instead, and must_pause tells its owner to rerun it where it can pause.
     */
    bool (*pause)(struct execution *e);
    void *owner;
    uint64_t *expired_fields; /* a counter of INFO, or NULL */
    bool must_pause;
};

/* Sets the flags above. All who run one command must agree on them, or their rows differ. */
void execution_set_level(struct execution *e, unsigned level);

struct omap;
struct view;

/* Counts the keys of one database in this view. Expired keys count until they are deleted. */
struct view_counts {
    uint64_t keys;
    uint64_t expiring; /* keys that have an expiry, or a field with one */
    /* The operation counter at the last flush. Only view_count of a group's own view sets it. */
    uint64_t last_flush;
};

/*
 * view_range calls this for each key, and stops if it returns false. key and object are valid only
 * during the call. object is NULL for an expired key. The callback must not reveal such a key, but
 * should count it to bound its work, because any number of them may follow each other.
 */
typedef bool (*view_range_fn)(void *ctx, struct bytes key, const struct object *object);

enum touch_kind {
    TOUCH_CREATED,
    TOUCH_CHANGED,
    TOUCH_DELETED,
    TOUCH_EXPIRED,
    TOUCH_EVICTED,
    TOUCH_EMPTIED, /* The last fields of a hash have expired, and the key with them. */
    TOUCH_PURGED,  /* The next change also removes expired fields. This has no database. */
    TOUCH_FLUSHED, /* has no key */
};

/* A touch is one change of a key. The key and the object are borrowed for the call. */
struct touch {
    enum touch_kind kind;
    uint8_t database;
    struct bytes key;
    const struct object *object; /* what was put, or NULL; its value may be freed already */
};

/* An observer must not call the view, because it does not do the same on all replicas. */
struct view_observer {
    void (*touched)(struct view_observer *observer, const struct touch *touch);
};

/* RENAME asks a gateway to bring pages to another slot of their database without reading them. */
struct extent_transfer {
    struct extent extent; /* The view replaces it with the one that the new key gets. */
    uint64_t bytes;       /* about what the transaction would have written after a copy */
    uint16_t slot;
};

/* This is a change that a later one of the same write set has overwritten (FEED-8). */
struct interim {
    struct bytes value;
    enum object_type type; /* of an object that was put, or 0 if none was */
    bool has_value;
    bool is_deleted; /* The key was deleted then. */
};

/* So many loads from memory can overlap. */
#define VIEW_WARMED_PAGES 16u

struct view_ops {
    enum status (*get)(struct view *v, struct bytes key, struct object *out_object);
    enum status (*range)(struct view *v, uint16_t slot, uint32_t hash, view_range_fn fn, void *ctx);
    enum status (*put)(struct view *v, struct bytes key, const struct object *object);
    enum status (*delete)(struct view *v, struct bytes key);
    void (*select)(struct view *v, uint8_t database);
    void (*count)(struct view *v, struct view_counts *out_counts);
    /* Works like bands_count. Only a group's own view has this. */
    struct view_counts (*count_bands)(struct view *v, uint64_t bands);
    /* Only a group's own view has this. It fails as `delete` does. */
    enum status (*put_interim)(struct view *v, struct bytes key, const struct interim *interim);
    void (*flush)(struct view *v);
    void (*spare)(struct view *v, const struct extent *extent);
    /* Commands reach the rest through pages.h. get_page lends a page; put_page takes it over. */
    enum status (*get_page)(struct view *v, const struct page_name *name, struct blob **out_page);
    void (*put_page)(struct view *v, const struct page_name *name, struct blob *page);
    /* Prepares the CPU cache for puts of these pages. It may be NULL. */
    void (*warm_pages)(struct view *v, const struct page_name names[VIEW_WARMED_PAGES]);
    void (*damaged)(struct view *v);
    void (*expect_all)(struct view *v, const struct extent *extent);    /* may be NULL */
    bool (*transfer)(struct view *v, struct extent_transfer *transfer); /* may be NULL */
    void (*know_absent)(struct view *v, struct bytes key);              /* may be NULL */
};

struct view {
    const struct view_ops *ops;
    struct execution *execution;    /* NULL means no pages and no pauses. */
    struct view_observer *observer; /* may be NULL */
    bool spans_groups; /* It is a gateway's, so two slots may belong to different groups. */
    /* The view covers the slots with slot_first <= slot < slot_end. */
    uint32_t slot_first;
    uint32_t slot_end;
    /*
     * The handler sets this read-ahead hint to the number of keys it expects view_range to visit.
     */
    uint32_t range_keys;
    /*
     * view_range sets this when it has passed so many rows that a resumable caller should stop at
     * the current key.
     */
    bool is_range_long;
    /* This hint says that the pages now asked for are part of a long pass, and not worth caching.
     */
    bool is_passing;
    /*
     * While this is not 0, the local view still has the keys that expired after this time, unless a
     * write has removed them. Other views ignore it.
     */
    uint64_t past_ms;
};

/*
 * Returns OK, NOT_FOUND (also for an expired key) or NOT_CACHED. The value is borrowed until the
 * next put or delete.
 */
MUST_CHECK static inline enum status view_get(struct view *v,
                                              struct bytes key,
                                              struct object *out_object)
{
    return v->ops->get(v, key, out_object);
}

/*
 * Visits the keys of the database in row order, starting at slot and hash. Keys written by the
 * running transaction come last, out of order. Values may be truncated. During apply, returns
 * TOO_LARGE if the range exceeds the LIMIT_MULTI_WALK_* limits.
 */
MUST_CHECK static inline enum status view_range(struct view *v,
                                                uint16_t slot,
                                                uint32_t hash,
                                                view_range_fn fn,
                                                void *ctx)
{
    return v->ops->range(v, slot, hash, fn, ctx);
}

/*
 * Stores the object; the view assigns its versions. This and view_delete also see to the removal of
 * the pages that the key had before, unless the new object has the same extent.
 */
MUST_CHECK static inline enum status view_put(struct view *v,
                                              struct bytes key,
                                              const struct object *object)
{
    return v->ops->put(v, key, object);
}

/* Deletes the key. Returns NOT_FOUND if it did not exist. */
MUST_CHECK static inline enum status view_delete(struct view *v, struct bytes key)
{
    return v->ops->delete (v, key);
}

/* Selects the database for later calls. Initially the command's own database is selected. */
static inline void view_select(struct view *v, uint8_t database)
{
    v->ops->select(v, database);
}

static inline struct view_counts view_count(struct view *v)
{
    struct view_counts counts;
    v->ops->count(v, &counts);
    return counts;
}

/* Deletes all keys of the database, in constant time. */
static inline void view_flush(struct view *v)
{
    v->ops->flush(v);
}

/*
 * Announces that this command gives the extent to another key of the same database and group, so
 * its pages stay when the old key goes.
 */
static inline void view_spare(struct view *v, const struct extent *extent)
{
    v->ops->spare(v, extent);
}

/* Returns false, and changes nothing, if the command has to copy the pages itself. */
MUST_CHECK static inline bool view_transfer(struct view *v, struct extent_transfer *transfer)
{
    return v->ops->transfer != NULL && v->ops->transfer(v, transfer);
}

/* Announces that most pages of the extent will be read, so a gateway fetches them all at once. */
static inline void view_expect_all(struct view *v, const struct extent *extent)
{
    if (v->ops->expect_all != NULL && extent->count > 0) {
        v->ops->expect_all(v, extent);
    }
}

/* Says that other rows prove the key absent, so this command need not wait for a look-up of it. */
static inline void view_know_absent(struct view *v, struct bytes key)
{
    if (v->ops->know_absent != NULL) {
        v->ops->know_absent(v, key);
    }
}

/* The bodies of views call this for each change. */
static inline void view_tell(struct view *v, struct touch touch)
{
    if (v->observer != NULL) {
        v->observer->touched(v->observer, &touch);
    }
}

static inline bool view_has_pages(const struct view *v)
{
    return v->execution != NULL && v->execution->has_pages;
}

static inline bool view_has_leaf_sizes(const struct view *v)
{
    return v->execution != NULL && v->execution->has_leaf_sizes;
}

/* Returns what a changed page, which may be NULL, counts towards the limits. */
static inline uint64_t view_page_charge(const struct blob *page, uint32_t least)
{
    return page != NULL ? MAX(page->size, least) : 0;
}

/*
 * The following calls may pause the command. Its arguments, its reply and the objects that it has
 * read stay valid and unchanged meanwhile. False means the same as STATUS_NOT_CACHED.
 */
MUST_CHECK bool view_pause(struct view *v);

MUST_CHECK static inline bool view_spend(struct view *v, uint64_t work)
{
    struct execution *e = v->execution;
    return e == NULL || (e->work += work) <= e->work_max || view_pause(v);
}

/* Empties a large map in steps. It does so at once if the command cannot pause. */
void view_empty_map(struct view *v, struct omap *map);
/* Copies bytes and spends the work for it, piece by piece. */
MUST_CHECK bool view_copy(struct view *v, uint8_t *to, struct bytes from);
/* Appends bytes in the same way, or all at once if v is NULL. */
MUST_CHECK bool view_append(struct view *v, struct buf *out, struct bytes from);
/* Works like view_append for the row of an object. */
MUST_CHECK bool view_append_object(struct view *v, struct buf *out, const struct object *object);
/* Returns a blob with a copy of the bytes, or NULL where view_copy returns false. */
struct blob *view_copy_blob(struct view *v, struct bytes from);

/* Replaces the contents of `out` with a name that tells a key from those of all databases. */
static inline struct bytes key_name(struct buf *out, uint8_t database, struct bytes key)
{
    buf_clear(out, SIZE_MAX);
    buf_append(out, &database, 1);
    buf_append_bytes(out, key);
    return buf_bytes(out);
}

#endif
