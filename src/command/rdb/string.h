/*
 * Strings in Redis' RDB format, version 10, for DUMP and RESTORE (docs/internals/protocol.md). A
 * payload holds the type (0 for a string), the value and a footer. The footer is the format version
 * as u16 and the CRC-64 of all preceding bytes, both little-endian. Later versions add types but
 * encode strings the same way. Collections are made of the same lengths and strings (collection.h).
 */
#ifndef COMMAND_RDB_STRING_H
#define COMMAND_RDB_STRING_H

#include "base/codec.h"
#include "model/keyspace/view.h"

#define RDB_VERSION 10u
#define RDB_EXPIRING_HASH_VERSION 12u
#define RDB_VALKEY_VERSION_FIRST 80u
/* Redis 7.2 and Valkey 8 write version 11, Redis 8.10 writes 15, and Valkey 9 starts at 80. */
#define RDB_REDIS_VERSION_LAST 15u
#define RDB_VALKEY_VERSION_LAST 81u
#define RDB_FOOTER_BYTES 10u

/* This is the first byte of a payload. Redis and Valkey have gone different ways from 22 on. */
enum rdb_type {
    RDB_TYPE_STRING = 0,
    RDB_TYPE_LIST = 1,
    RDB_TYPE_SET = 2,
    RDB_TYPE_ZSET = 3,
    RDB_TYPE_HASH = 4,
    RDB_TYPE_ZSET_2 = 5,
    RDB_TYPE_MODULE = 6,
    RDB_TYPE_MODULE_2 = 7,
    RDB_TYPE_UNUSED = 8,
    RDB_TYPE_HASH_ZIPMAP = 9,
    RDB_TYPE_LIST_ZIPLIST = 10,
    RDB_TYPE_SET_INTSET = 11,
    RDB_TYPE_ZSET_ZIPLIST = 12,
    RDB_TYPE_HASH_ZIPLIST = 13,
    RDB_TYPE_QUICKLIST = 14,
    RDB_TYPE_STREAM = 15,
    RDB_TYPE_HASH_LISTPACK = 16,
    RDB_TYPE_ZSET_LISTPACK = 17,
    RDB_TYPE_QUICKLIST_2 = 18,
    RDB_TYPE_STREAM_2 = 19,
    RDB_TYPE_LAST_OF_VERSION_10 = RDB_TYPE_STREAM_2,
    RDB_TYPE_SET_LISTPACK = 20,
    RDB_TYPE_STREAM_3 = 21,
    RDB_TYPE_EXPIRING_HASH = 22, /* Valkey has only this one, in a form of its own. */
    RDB_TYPE_EXPIRING_LISTPACK = 23,
    RDB_TYPE_EXPIRING_HASH_2 = 24,
    RDB_TYPE_EXPIRING_LISTPACK_2 = 25,
    RDB_TYPE_STREAM_4 = 26,
    RDB_TYPE_STREAM_5 = 27,
};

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

void rdb_append_length(struct buf *out, uint64_t length);
/* Returns where the caller puts the length once it is known, as 32 big-endian bits. */
size_t rdb_append_open_length(struct buf *out);
/* Appends a string without compressing it. Here and below, false is as in view_spend. */
MUST_CHECK bool rdb_append_string(struct view *view, struct buf *out, struct bytes value);
/* Completes the payload that begins at out->data[start], with the version that its type needs. */
MUST_CHECK bool rdb_append_footer(struct view *view, struct buf *out, size_t start);

enum rdb_verdict {
    RDB_GOOD,
    RDB_BAD_FOOTER, /* not a payload, from a newer version, or damaged */
    RDB_BAD_FORMAT, /* the checksum is right, the contents are not */
    RDB_OTHER_TYPE, /* a type that the called function does not read */
    RDB_TOO_LARGE,  /* a value beyond LIMIT_VALUE_BYTES */
    RDB_TOO_MUCH,   /* strings of more than LIMIT_WORKTABLE_BYTES in all */
    RDB_STREAM,
    RDB_MODULE,
    RDB_EXPIRING_FIELDS,
    RDB_STOPPED, /* view_spend has returned false */
};

/* Returns an upper bound for the size of the value in the payload. */
uint64_t rdb_string_size_max(struct bytes payload);
/* Returns an upper bound for the size of any payload once its strings are decompressed. */
uint64_t rdb_unpacked_size_max(struct bytes payload);

/*
 * Checks only the footer, and returns GOOD, BAD_FOOTER or STOPPED. With takes_later it also accepts
 * the known versions after 10: those of Redis up to 8.10 and Valkey up to 9.
 */
enum rdb_verdict rdb_check_footer(struct view *view, struct bytes payload, bool takes_later);
/* The footer must have been checked. */
unsigned rdb_version_of(struct bytes payload);

/*
 * Decodes the string in a payload whose footer has been checked. The value borrows from payload or
 * from scratch, whose maximum must be LIMIT_VALUE_BYTES. A claimed length is allocated only if the
 * payload is large enough to produce it.
 */
enum rdb_verdict rdb_string_restore(struct view *view,
                                    struct bytes payload,
                                    struct buf *scratch,
                                    struct bytes *out_value);

/* Like those of base/codec.h, the next three calls fail the decoder if their field is not there. */
uint64_t rdb_decode_count(struct decoder *d);
/* Decodes a signed little-endian integer of 1 to 8 bytes. */
int64_t rdb_decode_integer(struct decoder *d, size_t size);
uint64_t rdb_decode_big_endian(struct decoder *d, size_t size);

/* Takes a string in any encoding. The value and `scratch` are as for rdb_string_restore. */
enum rdb_verdict rdb_take_string(struct view *view,
                                 struct decoder *d,
                                 struct buf *scratch,
                                 struct bytes *out_value);
/* Does the same with another limit than LIMIT_VALUE_BYTES. */
enum rdb_verdict rdb_take_string_up_to(struct view *view,
                                       struct decoder *d,
                                       struct buf *scratch,
                                       uint64_t size_max,
                                       struct bytes *out_value);

/* Appends the text that an integer in a payload stands for. */
void rdb_append_decimal(struct buf *out, int64_t number);

#endif
