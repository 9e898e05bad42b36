/*
 * Appends replies to a buffer. Where RESP2 and RESP3 differ, a function takes the connection's
 * protocol version, 2 or 3. Aggregates that RESP2 lacks become arrays. The caller must check
 * buf_room() first, because overflowing the buffer aborts (see base/bytes.h).
 */
#ifndef PROTOCOL_RESP_WRITER_H
#define PROTOCOL_RESP_WRITER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

/* Longer error texts are truncated, so that no reply line exceeds what readers accept. */
#define RESP_ERROR_TEXT_BYTES_MAX 4096u
/* Framing adds at most this much to a payload: type byte, count, "txt:" and two line ends. */
#define RESP_FRAME_BYTES_MAX 32u

/* Writes a simple string such as "+OK". text must come from the program and have no CR or LF. */
void resp_write_simple(struct buf *out, const char *text);
/* Writes an error. text starts with its prefix ("ERR", "WRONGTYPE"). CR and LF become spaces. */
void resp_write_error(struct buf *out, const char *text);
void resp_write_errorf(struct buf *out, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void resp_write_integer(struct buf *out, int64_t value);
void resp_write_bulk(struct buf *out, struct bytes bytes);
/* Writes the framing of a bulk string. The caller fills in its size bytes at offset *out_at. */
void resp_write_bulk_room(struct buf *out, size_t size, size_t *out_at);
void resp_write_bulk_text(struct buf *out, const char *text);

/* RESP2 has two kinds of null, "$-1" and "*-1". RESP3 writes "_" for both. */
void resp_write_null(struct buf *out, int version);
void resp_write_null_array(struct buf *out, int version);

/* These write only a header. The caller then writes count values, or a key and a value per pair. */
void resp_write_array(struct buf *out, size_t count);
void resp_write_map(struct buf *out, int version, size_t pairs);
void resp_write_set(struct buf *out, int version, size_t count);
void resp_write_push(struct buf *out, int version, size_t count);

/*
 * Writes the shortest text of the value, inf, -inf or nan; in RESP2 as a bulk string. It never
 * writes "-nan", because all nodes must produce the same bytes.
 */
void resp_write_double(struct buf *out, int version, double value);
/* Writes "%.17g" instead, as groups do below LEVEL_SHORT_SCORES. */
void resp_write_double_17(struct buf *out, int version, double value);
/* Works like resp_write_double for a number that the caller has formatted. */
void resp_write_double_text(struct buf *out, int version, struct bytes text);
/* In RESP2 a boolean becomes the integer 0 or 1. */
void resp_write_bool(struct buf *out, int version, bool value);
/* format has three letters, "txt" or "mkd". In RESP2 the text becomes a bulk string. */
void resp_write_verbatim(struct buf *out, int version, const char *format, struct bytes bytes);

/* These write a name and its value, as one pair of a map. */
void resp_field_integer(struct buf *out, const char *name, int64_t value);
void resp_field_bulk(struct buf *out, const char *name, struct bytes value);
void resp_field_text(struct buf *out, const char *name, const char *value);
void resp_field_count(struct buf *out, const char *name, uint64_t value);

#endif
