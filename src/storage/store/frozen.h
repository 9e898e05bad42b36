/*
 * A snapshot has only what is written back. With a copy of the write buffer's rows it is *frozen*
 * at the present moment, and nobody has to wait for a write-back.
 */
#ifndef STORE_FROZEN_H
#define STORE_FROZEN_H

#include "storage/store/store.h"

/*
 * Adds the buffered rows with from <= key < to, of which none may be dropped. Call it before
 * anything is written after store_snapshot_open. Values are shared, not copied.
 */
void store_freeze(struct store *s,
                  struct store_snapshot *snapshot,
                  struct bytes from,
                  struct bytes to);

/* Returns how many rows store_freeze would add at most. */
uint64_t store_unwritten_rows(const struct store *s);

/* A cursor visits frozen rows in order. It blocks, so it belongs to a visit or to a tool. */
struct store_cursor {
    /* The user sets these to a part of a frozen range, and then calls store_cursor_seek. */
    struct buf from;
    struct buf to;
    uint8_t series;       /* see store_scan */
    uint32_t first_bytes; /* It reads so much after a seek, and then ever more. */
    /* private */
    struct store_engine *engine;
    const struct store_snapshot *snapshot;
    struct omap rows; /* read ahead from the engine, up to `from` */
    const struct omap_node *stored_at;
    const struct omap_node *buffered_at;
    struct omap_item stored; /* the next row of each side, if it has one */
    struct omap_item buffered;
    uint64_t ahead_bytes;
    bool has_stored;
    bool has_buffered;
    bool is_end; /* The engine has nothing behind `rows`. */
};

void store_cursor_init(struct store_cursor *c,
                       const struct store *s,
                       const struct store_snapshot *snapshot);
void store_cursor_deinit(struct store_cursor *c);
void store_cursor_seek(struct store_cursor *c);
/*
 * Lends the next row until the next call. Its value may be joined. Returns NOT_FOUND at the end,
 * and IO if the engine has failed.
 */
MUST_CHECK enum status store_cursor_next(struct store_cursor *c, struct omap_item *out_row);

/* Looks one row up, and blocks like a cursor. It gives a new reference, or NULL. Returns OK or IO.
 */
MUST_CHECK enum status store_snapshot_read(const struct store *s,
                                           const struct store_snapshot *snapshot,
                                           struct bytes key,
                                           struct blob **out_value);
/* Appends the smallest key after all keys with the prefix `name`, or nothing if none exists. */
void store_append_end(struct buf *out, struct bytes name);

/* A visit lets a worker use cursors on a snapshot, which may be closed meanwhile. */
struct store_visit {
    struct store_snapshot *snapshot;
    enum status (*run)(struct store_visit *p); /* IO halts the node instead of calling done(). */
    void (*done)(struct store_visit *p);
    enum status status; /* what run() has returned */
    /* private */
    struct store *store;
    struct env_work work;
};

void store_visit_start(struct store *s, struct store_visit *p);

#endif
