/*
 * Parses one client's requests, both multi-bulk and inline, as Redis 7.0 does. The parser does no
 * I/O. It keeps offsets into the input instead of copies and resumes where the last call stopped,
 * so a request costs the same whether it arrives in one piece or in a thousand.
 */
#ifndef PROTOCOL_RESP_PARSER_H
#define PROTOCOL_RESP_PARSER_H

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

/*
 * An incomplete request occupies at most this much input: the arguments, the framing of each, and
 * one long header.
 */
#define RESP_REQUEST_BYTES_MAX                                                                     \
    ((size_t)LIMIT_COMMAND_BYTES + (size_t)14 * LIMIT_ARGUMENTS + (size_t)2 * LIMIT_INLINE_BYTES)

enum resp_parse {
    RESP_PARSE_COMMAND,
    RESP_PARSE_MORE,
    RESP_PARSE_ERROR,
};

enum resp_parser_state {
    RESP_PARSER_STATE_START,
    RESP_PARSER_STATE_INLINE,
    RESP_PARSER_STATE_COUNT,
    RESP_PARSER_STATE_BULK_HEADER,
    RESP_PARSER_STATE_BULK_BODY,
    RESP_PARSER_STATE_FAILED,
};

struct resp_parser {
    /* private */
    enum resp_parser_state state;
    char error[64];
    size_t offset;        /* start of the element being parsed */
    size_t scanned;       /* input offset up to which its line end has been searched for */
    size_t seen;          /* input size at the previous call */
    size_t bulk_size;     /* in state BULK_BODY, the size given in the header */
    size_t command_bytes; /* sum of the argument sizes so far */
    size_t args_left;
    size_t args_count;
    size_t args_capacity;
    struct bytes *args; /* before the command is complete, data holds an offset */
    struct buf scratch; /* unquoted arguments of an inline command */
};

void resp_parser_init(struct resp_parser *p);
void resp_parser_deinit(struct resp_parser *p);

/*
 * Parses the next request. input holds all unconsumed bytes, starting at the first byte of the
 * current request. Until COMMAND is returned, each call must pass the same bytes again, followed by
 * any new ones. Their address may change.
 *
 * COMMAND: *out_args borrows from the input or the parser until the next call. The caller drops
 * *out_used bytes. An empty request (`*0`, `*-1`, a blank line) has an *out_count of 0.
 * MORE: the outputs are untouched. Call again when more bytes have arrived.
 * ERROR: the outputs are untouched. The stream is unusable, and every later call returns ERROR.
 */
enum resp_parse resp_parser_next(struct resp_parser *p,
                                 struct bytes input,
                                 size_t *out_used,
                                 const struct bytes **out_args,
                                 size_t *out_count);

/*
 * After ERROR, returns the text to send after "-ERR ". It has no CR or LF and is borrowed from p.
 */
const char *resp_parser_error(const struct resp_parser *p);

/*
 * After MORE, returns how many more bytes are known to be needed, or 0 if that is unknown. The
 * number is only the client's claim (up to LIMIT_VALUE_BYTES), so never reserve all of it at once.
 */
size_t resp_parser_wanted(const struct resp_parser *p);

/*
 * Returns the parser's heap usage, excluding the input. For a request made of empty arguments it is
 * several times the size of the request.
 */
size_t resp_parser_memory(const struct resp_parser *p);

/* ---- parsing on another thread (PROTO-9) ----------------------------------------------------- */

/*
 * Assumes that the input begins with a request, and appends where the arguments lie, for as long as
 * requests are short, valid and complete. Returns their size, which is at least what it appends.
 */
size_t resp_outline(struct bytes input, struct buf *outline);

struct resp_outlined {
    struct bytes outline; /* the part that is not yet used */
    size_t input_left;    /* Its first request begins this far before the end of all input. */
};

/* Returns whether the request that begins input_left bytes before the end is next in the outline.
 */
static inline bool resp_is_outlined(const struct resp_outlined *o, size_t input_left)
{
    return o->outline.size > 0 && o->input_left == input_left;
}

/*
 * Takes such a request from the outline and returns its size, with arguments as resp_parser_next
 * gives them. After 0, that function must parse the request.
 */
size_t resp_parser_adopt(struct resp_parser *p,
                         struct resp_outlined *o,
                         struct bytes input,
                         const struct bytes **out_args,
                         size_t *out_count);

#endif
