/*
 * This module encodes and decodes a group's log entries (docs/internals/disk-format.md; golden
 * bytes in tests/unit/model/format/test_entry.c). An entry of kind COMMANDS holds the time and
 * random seed that the leader stamped on it, followed by the writes that the leader gathered. Every
 * replica runs these commands when it applies the entry.
 */
#ifndef FORMAT_ENTRY_H
#define FORMAT_ENTRY_H

#include "base/bytes.h"
#include "base/status.h"

/* These numbers are stored on disk: only append to the list. */
enum entry_kind {
    ENTRY_KIND_COMMANDS = 1,
    ENTRY_KIND_EFFECTS = 2, /* reserved for rows computed at a gateway; unused */
};

#define ENTRY_HEADER_BYTES 24u
#define ENTRY_COMMAND_HEADER_BYTES 40u
/* entry_join needs this much space in front of the only argument of a command. */
#define ENTRY_JOIN_BYTES (ENTRY_HEADER_BYTES + ENTRY_COMMAND_HEADER_BYTES + sizeof(uint32_t))
/* Larger replies are remembered as "done, reply lost" (DUP-8). */
#define CLIENT_SESSION_REPLY_BYTES_MAX (16u * 1024u)

struct entry_header {
    uint32_t count; /* number of commands */
    uint64_t stamp_ms;
    uint64_t seed;
    bool rewinds;       /* The stamp replaces a group time that is ahead of it (LEVEL_CLOCKS). */
    uint8_t budget_mib; /* of each command, or 0 (LEVEL_BUDGETS) */
    uint8_t lock_steps; /* the memory of the group's locks, or 0 for any (LEVEL_LOCK_MEMORY) */
};

/* Sets lock_steps to at least so many bytes, or to the most that it can say. Set the budget first.
 */
void entry_limit_locks(struct entry_header *h, uint64_t bytes);
/* Returns how much memory the group's locks may grow to in this entry, or 0 for no limit. */
uint64_t entry_lock_bytes_max(const struct entry_header *h);

/* Identifies a request for all time (DUP-1). The group is implied by the log that holds it. */
struct request_id {
    uint32_t node;
    uint32_t start_number; /* incremented and synced each time that node starts */
    uint64_t sequence;
};

struct entry_command {
    uint16_t id; /* enum command_id */
    uint8_t semantics;
    uint8_t resp; /* RESP version of the reply */
    uint8_t database;
    uint8_t range_version; /* of the group, as the command was routed */
    uint16_t pass;         /* of a connection that loads the cluster (format/loading.h), or 0 */
    struct request_id request;
    uint64_t watermark; /* the gateway's acked watermark (DUP-3) */
    uint32_t arg_count; /* not counting the command name */
};

/* entry_start reserves the header in an empty buffer; entry_finish fills it in at `entry`. */
void entry_start(struct buf *entry);
void entry_finish(uint8_t *entry, const struct entry_header *h);

/* Returns the encoded size of a command. The arguments do not include the command name. */
size_t entry_command_size(const struct bytes *args, size_t arg_count);
/* Appends a command to any buffer. Entries and forwarded requests use the same encoding. */
void entry_append(struct buf *out, const struct entry_command *c, const struct bytes *args);
/*
 * Encodes a command in place, without copying its largest argument. The arguments must lie in
 * `memory` in order, with a few bytes between them. The others are moved next to the largest, which
 * invalidates `args`. On success there is space for an entry header in front of *out_command.
 * Returns false and changes nothing if space is lacking.
 */
MUST_CHECK bool entry_join(struct buf *memory,
                           const struct entry_command *c,
                           const struct bytes *args,
                           struct bytes *out_command);
/* Overwrites the sequence and the acked watermark of an encoded command. */
void entry_stamp(uint8_t *command, uint64_t sequence, uint64_t watermark);
void entry_set_range_version(uint8_t *command, uint8_t range_version);

struct entry_reader {
    struct entry_header header;
    /* private */
    const uint8_t *at;
    const uint8_t *end;
};

/* Opens an entry. Returns UNSUPPORTED if a newer build wrote it, CORRUPT if it is invalid. */
MUST_CHECK enum status entry_read(struct bytes entry, struct entry_reader *out_reader);
/* Opens a sequence of encoded commands that has no entry header. */
void entry_reader_of(struct bytes commands, struct entry_reader *out_reader);
/*
 * Reads the next command; errors are as for entry_read. On success all arguments are known to be
 * present, and the caller must call entry_next_arg arg_count times.
 */
MUST_CHECK enum status entry_next(struct entry_reader *r, struct entry_command *out_command);
/* Reads the next argument, which is borrowed from the entry. */
MUST_CHECK enum status entry_next_arg(struct entry_reader *r, struct bytes *out_arg);
/* Reads the header of the next command, and steps over its arguments without validating them. */
MUST_CHECK enum status entry_skip(struct entry_reader *r, struct entry_command *out_command);
/* Validates and lists the `count` arguments of a command that entry_skip has stepped over. */
MUST_CHECK enum status entry_args(struct bytes command, uint32_t count, struct bytes *out_args);
/* Returns true once the last byte has been read. */
static inline bool entry_is_read(const struct entry_reader *r)
{
    return r->at == r->end;
}

#endif
