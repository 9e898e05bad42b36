/*
 * The client session table records which requests have been executed, with their replies, so that a
 * retry does not execute twice. Its clients are gateways. The table is replicated state of a group
 * and is consulted when a command is applied (DUP-2).
 *
 * Only the newest start number of each gateway counts. A command with a newer one drops the records
 * of the older ones, whose processes are dead and wait for nothing. The gateways' windows therefore
 * bound the size of the table.
 *
 * A gateway's sequences in one group have no gaps, so its records form a ring that runs from just
 * above its acked watermark to its newest sequence.
 */
#ifndef SHARD_CLIENT_SESSIONS_H
#define SHARD_CLIENT_SESSIONS_H

#include "base/bytes.h"
#include "model/format/entry.h"

/* In each group, a gateway's newest sequence is less than this far above its acked watermark. */
#define CLIENT_SESSION_WINDOW 65536u

struct client_sessions;

enum client_sessions_verdict {
    REQUEST_NEW,      /* Execute the request, then call client_sessions_remember. */
    REQUEST_EXECUTED, /* out_reply is the earlier reply, or empty if it is lost (DUP-8). */
    /*
     * The request must never run: it is at or below the acked watermark, has an old start number,
     * or lies outside the window.
     */
    REQUEST_FINISHED,
};

struct client_sessions *client_sessions_create(void);
/* Creates a table with the start numbers and watermarks of another, but without its records. */
struct client_sessions *client_sessions_fork(const struct client_sessions *from);
void client_sessions_destroy(struct client_sessions *d);

/*
 * Raises the gateway's acked watermark, drops the records at or below it, and classifies the
 * request. A request with sequence 0 is always NEW and never remembered. out_reply is borrowed
 * until the next call.
 */
enum client_sessions_verdict client_sessions_judge(struct client_sessions *d,
                                                   const struct request_id *id,
                                                   uint64_t watermark,
                                                   struct bytes *out_reply);
/* Drops the gateway's records up to this start number. No such request executes any more. */
void client_sessions_close(struct client_sessions *d, uint32_t node, uint32_t start_number);
/* Returns a sequence above which no request of this start of the gateway is EXECUTED. */
uint64_t client_sessions_newest(const struct client_sessions *d,
                                uint32_t node,
                                uint32_t start_number);
/* Returns true if the request is EXECUTED, with out_reply as above. It changes nothing. */
bool client_sessions_find(const struct client_sessions *d,
                          const struct request_id *id,
                          struct bytes *out_reply);
/*
 * Records the reply, of any size, to the request that the last call of client_sessions_judge
 * classified as NEW. Without this call the request leaves no record and stays NEW (DUP-5).
 */
void client_sessions_remember(struct client_sessions *d,
                              const struct request_id *id,
                              struct bytes reply);
/* Does the same for the reply in an outcome, which its leader has bounded. */
void client_sessions_remember_whole(struct client_sessions *d,
                                    const struct request_id *id,
                                    struct bytes reply);

/* ---- the table as rows, for write-backs and snapshots (docs/internals/disk-format.md)
 * ------------------ */

/*
 * Calls row() for each row that changed since the last save or load. A NULL value deletes the row;
 * the same row may be deleted and then put. Sequence 0 names the gateway's own row. The cost
 * depends on the number of changes, not on the size of the table.
 */
void client_sessions_save(
    struct client_sessions *d,
    void (*row)(void *ctx, uint32_t node, uint64_t sequence, const struct bytes *value),
    void *ctx);
/*
 * Loads one row. Start with an empty table and pass the rows in key order. Returns CORRUPT for an
 * invalid row and UNSUPPORTED for a row of a newer build.
 */
MUST_CHECK enum status client_sessions_load(struct client_sessions *d,
                                            uint32_t node,
                                            uint64_t sequence,
                                            struct bytes value);
/* Call this after the last row. Returns CORRUPT if a gateway's newest record is missing. */
MUST_CHECK enum status client_sessions_loaded(const struct client_sessions *d);

/* Returns the number of rows that the table occupies once it is fully saved. */
uint64_t client_sessions_rows(const struct client_sessions *d);

/* Returns the memory in use, in bytes. */
uint64_t client_sessions_memory(const struct client_sessions *d);
/* Returns a hash of the content, which tests use to compare replicas. */
uint64_t client_sessions_hash(const struct client_sessions *d);

#endif
