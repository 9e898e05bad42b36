/* A parsed query is a tree of clauses. docs/reference/search.md has the syntax. */
#ifndef QUERY_QUERY_H
#define QUERY_QUERY_H

#include <stdatomic.h>

#include "model/query/extract.h"
#include "model/query/text.h"

enum clause_kind {
    CLAUSE_AND, /* Without children it holds for all documents, as `*` does. */
    CLAUSE_OR,
    CLAUSE_NOT,
    CLAUSE_PHRASE, /* Its children are words that follow each other. */
    CLAUSE_WORD,
    CLAUSE_TAG,
    CLAUSE_RANGE,
    CLAUSE_CIRCLE,
    CLAUSE_NEAR, /* VECTOR_RANGE */
    CLAUSE_MISSING,
};

enum text_match {
    MATCH_WHOLE,
    MATCH_PREFIX,
    MATCH_PATTERN, /* The text is a pattern for search_fits_pattern. */
    MATCH_FUZZY,
};

/* This says to which vector the distance of a document is measured. */
struct measure {
    const struct field *field; /* NULL if there is none */
    const float *vector;
    struct bytes name; /* under which a result has the distance; may be empty */
};

struct clause {
    enum clause_kind kind;
    struct clause *child;
    struct clause *next;
    const struct field *field; /* NULL above the leaves, and for words */
    uint64_t text_bits;        /* the fields of a word or a phrase */
    enum text_match match;
    struct bytes text;
    struct bytes stem; /* is empty if only the word itself matches */
    unsigned edits;
    double min; /* Both belong to the range. The radius of a circle or of NEAR is `max`. */
    double max;
    struct geo_point center;
    struct measure measure;
};

struct query {
    /* The caller sets these, and zeroes the rest. */
    const struct schema *schema;
    struct error *error;
    struct omap params; /* name → a pointer to its struct bytes */
    uint64_t text_bits; /* the fields of a word that names none */
    struct stemmer stemmer;
    unsigned dialect;
    bool is_verbatim;
    /* These are the result. */
    struct clause *root; /* an AND */
    uint64_t nearest;    /* K of KNN */
    bool has_nearest;
    struct measure measure; /* that of KNN, or else of the VECTOR_RANGE with a name */
    /* private */
    struct buf allocations;
    uint32_t clause_count;
};

/* Takes any bytes, and borrows them. A failure is in q->error. */
void query_parse(struct query *q, struct bytes text);
/* These add the clause of an option to a parsed query, whose arguments they take. */
void query_add_range(struct query *q, struct search_args *a);
void query_add_circle(struct query *q, struct search_args *a);
void query_deinit(struct query *q);

/* An extract has no vectors, so the caller of query_matches measures. */
struct query_ruler {
    float (*distance)(struct query_ruler *ruler, const struct measure *m);
    const atomic_bool *is_cancelled; /* Once that is set, the verdict is quick and means nothing. */
};

bool query_matches(const struct query *q, struct bytes values, struct query_ruler *ruler);

#endif
