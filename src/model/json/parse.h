/* Checks a client's JSON (RFC 8259), and turns it into the stored form. It takes any bytes. */
#ifndef JSON_PARSE_H
#define JSON_PARSE_H

#include "model/json/text.h"

/* Appends the stored form, and returns how deeply its arrays and objects nest. */
unsigned json_parse(struct json_job *job, struct bytes text, struct buf *out);
/* Fails the job unless a value that nests so deeply may lie within so many others. */
bool json_may_nest(struct json_job *job, unsigned depth, unsigned enclosing);

/* The parser of paths shares the rest. */
struct json_reader {
    struct json_job *job;
    struct bytes text;
    size_t at;
    struct buf *out;
    bool is_of_path;
    unsigned depth_max;
    size_t lines;   /* before the current one */
    size_t line_at; /* where that begins */
};

/* Returns the next byte, or 0 at the end. */
static inline uint8_t json_peek(const struct json_reader *r)
{
    return r->at < r->text.size ? r->text.data[r->at] : 0;
}

/* Fails the job with the current position, and returns false. */
bool json_refuse(struct json_reader *r, const char *problem);
void json_skip_blanks(struct json_reader *r);
/* Passes these bytes if they come next. */
bool json_accept(struct json_reader *r, const char *text);
/* Reads a string in the quotes that come next, a number, true, false or null, and appends it. */
bool json_read_scalar(struct json_reader *r);

#endif
