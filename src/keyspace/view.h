/*
 * A view is the interface through which a command handler reads and writes keys. The handler does
 * not know which implementation it runs on: keyspace/view_local.c, keyspace/write_set.c or
 * keyspace/view_recorded.c.
 *
 * Any call that returns a status may return STATUS_NOT_CACHED: the row is not cached, or its expiry
 * must be decided first. The handler must then return COMMAND_NOT_CACHED at once, and is rerun from
 * the start later. It must not have changed anything by then, so a handler does all its reads
 * before its first write.
 */
#ifndef KEYSPACE_VIEW_H
#define KEYSPACE_VIEW_H

#include "data/row.h"

/* A read keeps a row of this size alive, so that a worker can copy its value into the reply. */
#define VIEW_LARGE_BYTES_MIN (256u * KIB)

struct view;

/* Counts the keys of one database in this view. Expired keys count until they are deleted. */
struct view_counts {
    uint64_t keys;
    uint64_t expiring; /* keys that have an expiry */
};

/*
 * view_range calls this for each key, and stops if it returns false. key and object are valid only
 * during the call. object is NULL for an expired key. The callback must not reveal such a key, but
 * should count it to bound its work, because any number of them may follow each other.
 */
typedef bool (*view_range_fn)(void *ctx, struct bytes key, const struct object *object);

struct view_ops {
    enum status (*get)(struct view *v, struct bytes key, struct object *out_object);
    enum status (*range)(struct view *v, uint16_t slot, uint32_t hash, view_range_fn fn, void *ctx);
    enum status (*put)(struct view *v, struct bytes key, const struct object *object);
    enum status (*delete)(struct view *v, struct bytes key);
    void (*select)(struct view *v, uint8_t database);
    void (*count)(struct view *v, struct view_counts *out_counts);
    void (*flush)(struct view *v);
};

struct view {
    const struct view_ops *ops;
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

/* Stores the object's type, expiry and value. The view assigns version and created version. */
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

#endif
