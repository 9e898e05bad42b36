/*
 * A SCAN cursor is the position at which to resume, called a place: slot << 32 | hash. Cursor 0
 * starts and ends an iteration. Keys with the same slot and hash are returned together, so a cursor
 * never points between them.
 */
#ifndef COMMAND_KEYS_SCAN_H
#define COMMAND_KEYS_SCAN_H

#include "command/command.h"

#define SCAN_CURSOR_SLOT_SHIFT 32u

/* One SCAN stops after visiting this many keys, including expired ones, whatever its COUNT. */
#define SCAN_KEYS_MAX 4096u
/* A SCAN stops early after this many worst-case steps of pattern matching, about 0.1 s. */
#define SCAN_MATCH_STEPS ((uint64_t)8 * MIB)
/* A SCAN stops early once its reply reaches this size. */
#define SCAN_REPLY_BYTES ((size_t)1 * MIB)

extern const char scan_invalid_cursor[];

/* The `form` of a cluster scan says what it looks for. */
enum scan_form {
    SCAN_FORM_DATABASE,
    SCAN_FORM_SLOT_COUNT, /* CLUSTER COUNTKEYSINSLOT */
    SCAN_FORM_SLOT_KEYS,  /* CLUSTER GETKEYSINSLOT */
};

struct scan_options {
    uint64_t cursor;
    int64_t count;
    struct bytes pattern;
    struct bytes type;
    bool has_pattern;
    bool has_type;
    bool omits_values;
};

/* Parses the arguments of SCAN, or HSCAN and its kind, in the same order as Redis. Returns an error
 * or NULL. */
const char *scan_options_read(const struct command_call *call, struct scan_options *out);
/* Parses a cursor. Returns false for text that Redis would reject. */
bool scan_cursor_read(struct bytes text, uint64_t *out_cursor);
/* Returns the cursor's slot. SLOT_COUNT or more means that the cursor is past all keys. */
static inline uint64_t scan_cursor_slot(uint64_t cursor)
{
    return cursor >> SCAN_CURSOR_SLOT_SHIFT;
}
/* Returns the first place from the cursor on that lies in these slots, or one past all keys. */
uint64_t scan_cursor_within(uint64_t cursor, const struct slot_set *slots);
/* Writes a SCAN reply up to the header of the key array. The caller then appends count keys. */
void scan_write_header(struct buf *out, uint64_t cursor, size_t count);

/* Writes the error for a transaction that would visit more than LIMIT_MULTI_WALK_KEYS keys. */
enum command_result scan_walk_too_many(struct buf *reply);

/* Returns the SCAN command, from which the router builds cluster scans. */
const struct command *scan_command(void);

#endif
