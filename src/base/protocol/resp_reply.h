/*
 * Parses replies, for the router, transactions, the command-line tools and tests. It is strict and
 * checks every CRLF, so that it exposes our own mistakes. It knows all RESP2 and RESP3 types except
 * attributes ("|") and streamed values ("$?", "*?"). We never send those, so they count as
 * malformed.
 */
#ifndef PROTOCOL_RESP_REPLY_H
#define PROTOCOL_RESP_REPLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/status.h"

/* Only the replies of scripts nest deeper than this. An array inside an array has depth 2. */
#define RESP_REPLY_LEVELS_MAX 64u
#define RESP_REPLY_LINE_BYTES_MAX ((size_t)64 * KIB)
#define RESP_REPLY_BULK_BYTES_MAX ((size_t)512 * MIB)
#define RESP_REPLY_CHILDREN_MAX 1000000000u

enum resp_type {
    RESP_TYPE_SIMPLE,     /* + */
    RESP_TYPE_ERROR,      /* - */
    RESP_TYPE_INTEGER,    /* : */
    RESP_TYPE_BULK,       /* $ */
    RESP_TYPE_ARRAY,      /* * */
    RESP_TYPE_NULL,       /* _ */
    RESP_TYPE_BOOL,       /* # */
    RESP_TYPE_DOUBLE,     /* , */
    RESP_TYPE_BIG_NUMBER, /* ( */
    RESP_TYPE_BULK_ERROR, /* ! */
    RESP_TYPE_VERBATIM,   /* = */
    RESP_TYPE_MAP,        /* % */
    RESP_TYPE_SET,        /* ~ */
    RESP_TYPE_PUSH,       /* > */
};

struct resp_value {
    enum resp_type type;
    int64_t integer;   /* for INTEGER, and 0 or 1 for BOOL */
    double number;     /* for DOUBLE */
    struct bytes text; /* a scalar's text, borrowed from the input (VERBATIM without "txt:") */
    int64_t count;     /* values that follow (two per MAP pair); -1 for null, 0 for scalars */
};

/* Returns true for "_", "$-1" and "*-1". */
static inline bool resp_value_is_null(const struct resp_value *v)
{
    return v->count < 0;
}

/* These three return false for null. */
bool resp_value_is_text(const struct resp_value *v);
bool resp_value_is_list(const struct resp_value *v);
bool resp_value_is_map(const struct resp_value *v);

/* Returns true if the value is an error whose first word is this code, followed by more. */
bool resp_value_has_code(const struct resp_value *v, const char *code);

/*
 * Finds the size of the first reply in input, including nested values. Returns INCOMPLETE if the
 * reply is still incomplete, and MALFORMED if it is invalid. Each call parses from the start.
 */
MUST_CHECK enum status resp_reply_size(struct bytes input, size_t *out_size);
/* Takes that reply off the front. Returns false, and changes nothing, if there is none. */
MUST_CHECK bool resp_reply_take(struct bytes *inout_rest, struct bytes *out_reply);

/*
 * Reads one value and advances *inout_rest past it. For an aggregate it reads only the header, and
 * the caller then reads `count` values. INCOMPLETE (incomplete input) and MALFORMED leave both
 * arguments unchanged.
 */
MUST_CHECK enum status resp_value_read(struct bytes *inout_rest, struct resp_value *out);

#endif
