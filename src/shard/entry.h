/*
 * Bytes of a group's log entries (docs/disk-format.md; golden bytes in
 * tests/unit/shard/test_entry.c). An entry of kind COMMANDS holds all proposals of one loop turn:
 * the time and seed the leader stamped, then the commands, which every replica runs when it applies
 * the entry.
 */
#ifndef SHARD_ENTRY_H
#define SHARD_ENTRY_H

#include "base/bytes.h"
#include "base/status.h"

/* Append only: numbers are on disk. */
enum entry_kind {
    ENTRY_KIND_COMMANDS = 1,
    ENTRY_KIND_EFFECTS = 2, /* rows computed at a gateway; nobody writes it yet */
};

#define ENTRY_HEADER_BYTES 24u
#define ENTRY_COMMAND_HEADER_BYTES 40u

struct entry_header {
    uint32_t count; /* commands */
    uint64_t stamp_ms;
    uint64_t seed;
};

/* Who asked, once and for all (DUP-1). The group is the one whose log it stands in. */
struct request_id {
    uint32_t node;
    uint32_t start_number; /* of that node: increased and synced at each start */
    uint64_t sequence;
};

struct entry_command {
    uint16_t id; /* enum command_id */
    uint8_t semantics;
    uint8_t resp; /* RESP version of the reply */
    uint8_t database;
    struct request_id request;
    uint64_t watermark; /* of the gateway: all its sequences up to it are answered (DUP-3) */
    uint32_t arg_count; /* without the name */
};

/* Reserves the header in an empty buffer; entry_finish fills it in, where the entry begins. */
void entry_start(struct buf *entry);
void entry_finish(uint8_t *entry, const struct entry_header *h);

/* Bytes that the command and its arguments (without the name) take. */
size_t entry_command_size(const struct bytes *args, size_t arg_count);
/* The same bytes stand in entries and in forwarded requests; out may be any buffer. */
void entry_append(struct buf *out, const struct entry_command *c, const struct bytes *args);
/*
 * The same without copying the largest argument: the arguments lie in memory, in order, with some
 * bytes between them. The others are moved next to it; what args says of them is no more. False:
 * there is no room, and nothing was changed. Else the command is there, behind room for the header
 * of an entry.
 */
MUST_CHECK bool entry_join(struct buf *memory,
                           const struct entry_command *c,
                           const struct bytes *args,
                           struct bytes *out_command);
/* Gives the one command its sequence and the mark of now. */
void entry_stamp(uint8_t *command, uint64_t sequence, uint64_t watermark);

struct entry_reader {
    struct entry_header header;
    /* private */
    const uint8_t *at;
    const uint8_t *end;
};

/* UNSUPPORTED: of an unknown kind, from a newer version. CORRUPT: not an entry. */
MUST_CHECK enum status entry_read(struct bytes entry, struct entry_reader *out_reader);
/* Reads commands that stand one after the other without an entry header around them. */
void entry_reader_of(struct bytes commands, struct entry_reader *out_reader);
/* The next command, UNSUPPORTED and CORRUPT as above; its arguments are all there and follow by
 * entry_next_arg, arg_count of them. */
MUST_CHECK enum status entry_next(struct entry_reader *r, struct entry_command *out_command);
/* Borrowed from the entry. */
MUST_CHECK enum status entry_next_arg(struct entry_reader *r, struct bytes *out_arg);
/* True behind the last byte. */
static inline bool entry_is_read(const struct entry_reader *r)
{
    return r->at == r->end;
}

#endif
