/*
 * Strings in Redis' RDB format, version 10, for DUMP and RESTORE (docs/protocol.md). A payload
 * holds the type (0 for a string), the value and a footer. The footer is the format version as u16
 * and the CRC-64 of all preceding bytes, both little-endian. Later versions add types but encode
 * strings the same way.
 */
#ifndef COMMAND_RDB_STRING_H
#define COMMAND_RDB_STRING_H

#include "keyspace/view.h"

/* A payload adds at most this much to its value: type, encoding byte, two lengths and footer. */
#define RDB_PAYLOAD_EXTRA_BYTES 24u

/* liblzf cannot pause, and compresses this much within a step. */
#define RDB_PIECE_BYTES (1u * MIB)

/*
 * Appends a payload. value has at most LIMIT_VALUE_BYTES. Up to piece_bytes the payload is the one
 * that Redis 7.0 writes; a longer value is compressed in pieces, which Redis reads just as well.
 * The view only takes the work, and false is as in view_spend.
 */
MUST_CHECK bool rdb_string_dump(struct view *view,
                                struct buf *out,
                                struct bytes value,
                                size_t piece_bytes);

enum rdb_verdict {
    RDB_GOOD,
    RDB_BAD_FOOTER, /* not a payload, from a newer version, or damaged */
    RDB_BAD_FORMAT, /* the checksum is right, the contents are not */
    RDB_OTHER_TYPE, /* a list, set, hash, …; only strings are supported */
    RDB_TOO_LARGE,  /* a value beyond LIMIT_VALUE_BYTES */
    RDB_STOPPED,    /* view_spend has returned false */
};

/* Returns an upper bound for the size of the value in the payload. */
uint64_t rdb_string_size_max(struct bytes payload);

/*
 * Checks only the footer, and returns GOOD or BAD_FOOTER. With takes_later it also accepts the
 * known versions after 10: those of Redis up to 8.10 and Valkey up to 9.
 */
enum rdb_verdict rdb_check_footer(struct bytes payload, bool takes_later);

/*
 * Decodes the string in a payload whose footer has been checked. The value borrows from payload or
 * from scratch, whose maximum must be LIMIT_VALUE_BYTES. A claimed length is allocated only if the
 * payload is large enough to produce it.
 */
enum rdb_verdict rdb_string_restore(struct view *view,
                                    struct bytes payload,
                                    struct buf *scratch,
                                    struct bytes *out_value);

#endif
