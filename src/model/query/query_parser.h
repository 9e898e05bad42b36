/* The two files that parse a query share this. After a failure, nothing is left to read. */
#ifndef QUERY_QUERY_PARSER_H
#define QUERY_QUERY_PARSER_H

#include "model/query/query.h"

struct query_parser {
    struct query *q;
    struct bytes text;
    struct bytes rest;
    unsigned depth;
    uint64_t text_bits; /* the fields of the words that come now */
    struct buf word;
};

/* Returns the next byte, or 0 at the end. */
static inline uint8_t parser_peek(const struct query_parser *p)
{
    return p->rest.size > 0 ? p->rest.data[0] : 0;
}

/* Fails with the current position. */
void parser_refuse(struct query_parser *p, const char *problem);
/* Passes blanks, and then these bytes if they come next, in any case. */
bool parser_accept(struct query_parser *p, const char *text);
void parser_expect(struct query_parser *p, const char *text);
/* Returns the quote that opens a phrase or a tag here, or else NULL. */
const char *parser_quote(const struct query_parser *p);
/* Takes the name of a field, a parameter or an attribute. It is valid until the next call. */
struct bytes parser_take_name(struct query_parser *p);
/* Takes the name behind an @. Returns NULL after a failure. */
const struct field *parser_take_field(struct query_parser *p);
/* Takes the name behind a $, and returns the value of that parameter. */
struct bytes parser_take_param(struct query_parser *p);
struct clause *parser_add(struct query *q, struct clause clause);

/* These read what follows `@field:`, or the field alone. They may return NULL after a failure. */
struct clause *parser_read_tags(struct query_parser *p, const struct field *f);
struct clause *parser_read_brackets(struct query_parser *p, const struct field *f);
struct clause *parser_read_comparison(struct query_parser *p, const struct field *f);
/* Reads a word in any of its forms. Returns NULL for a stopword. */
struct clause *parser_read_word(struct query_parser *p);
/* Reads from this quote to the next. */
struct clause *parser_read_phrase(struct query_parser *p, const char *quote);
/* Reads what follows `=>{`. The measure is NULL unless they belong to a vector. */
void parser_read_attributes(struct query_parser *p, struct measure *m);
/* Reads what follows `=>[`. */
void parser_read_nearest(struct query_parser *p);

#endif
