/*
 * Which requests have been executed, with their replies: replicated state of a group, looked at
 * when a command applies (DUP-2). Per gateway node one incarnation counts: a command of a newer one
 * ends all older ones (their process is dead, nobody waits for them any more), so the table is
 * bounded by the gateways' windows.
 *
 * Sequences of one gateway in one group have no gaps, so records are a ring over mark+1 … newest.
 */
#ifndef SHARD_CLIENT_SESSIONS_H
#define SHARD_CLIENT_SESSIONS_H

#include "base/bytes.h"
#include "shard/entry.h"

/* A gateway keeps fewer requests than this between its mark and its newest one, per group. */
#define CLIENT_SESSION_WINDOW 65536u
/* Larger replies are remembered as "done, reply lost" (DUP-8). */
#define CLIENT_SESSION_REPLY_BYTES_MAX (16u * 1024u)

struct client_sessions;

enum client_sessions_verdict {
    REQUEST_NEW,      /* execute it, then client_sessions_remember */
    REQUEST_EXECUTED, /* executed before: out_reply is the reply it got (empty: lost, DUP-8) */
    REQUEST_FINISHED, /* at or below the mark, of a dead incarnation, or outside the window: never
                       * runs
                       */
};

struct client_sessions *client_sessions_create(void);
void client_sessions_destroy(struct client_sessions *d);

/*
 * Raises the gateway's mark (dropping records at or below it), then judges the request. A request
 * with sequence 0 is always NEW and never remembered. out_reply is borrowed until the next call.
 */
enum client_sessions_verdict client_sessions_judge(struct client_sessions *d,
                                                   const struct request_id *id,
                                                   uint64_t watermark,
                                                   struct bytes *out_reply);
/*
 * The reply of the request that client_sessions_judge called NEW, before its next call; reply may
 * be of any size. Without it the request leaves no trace, and is NEW again (DUP-5).
 */
void client_sessions_remember(struct client_sessions *d,
                              const struct request_id *id,
                              struct bytes reply);

/* ---- as rows (docs/disk-format.md), so that folds and snapshots have the table ----------------
 */

/*
 * Says what has changed since the last call, or since client_sessions_load: put or delete (value
 * NULL) of rows of kind DUP; one row may be deleted, then put. Sequence 0: the gateway's own row.
 * Costs as much as there are changes, not as much as the table holds.
 */
void client_sessions_save(
    struct client_sessions *d,
    void (*row)(void *ctx, uint32_t node, uint64_t sequence, const struct bytes *value),
    void *ctx);
/* The next row, in the order of their keys, into a table that was empty. CORRUPT: not one. */
MUST_CHECK enum status client_sessions_load(struct client_sessions *d,
                                            uint32_t node,
                                            uint64_t sequence,
                                            struct bytes value);
/* Behind the last row. CORRUPT: one is missing. */
MUST_CHECK enum status client_sessions_loaded(const struct client_sessions *d);

/* As many as there are once all is saved. */
uint64_t client_sessions_rows(const struct client_sessions *d);

/* Memory held, in bytes. */
uint64_t client_sessions_memory(const struct client_sessions *d);
/* The same for the same content: to compare replicas in tests. */
uint64_t client_sessions_hash(const struct client_sessions *d);

#endif
