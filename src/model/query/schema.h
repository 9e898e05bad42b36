/*
 * A schema is what FT.CREATE says of an index. Its stored form, the *definition*, has an id and the
 * command's arguments. A schema never changes, so several threads may read it.
 */
#ifndef QUERY_SCHEMA_H
#define QUERY_SCHEMA_H

#include "base/omap.h"
#include "model/data/row.h"
#include "model/query/arguments.h"
#include "model/query/vector.h"

enum field_kind {
    FIELD_TAG,
    FIELD_TEXT,
    FIELD_NUMERIC,
    FIELD_GEO,
    FIELD_VECTOR,
    FIELD_KIND_COUNT,
};

/* Each is a bit number in field.flags. */
enum field_flag {
    FIELD_CASESENSITIVE,
    FIELD_SORTABLE,
    FIELD_UNF,
    FIELD_NOSTEM,
    FIELD_NOINDEX,
    FIELD_WITHSUFFIXTRIE,
    FIELD_INDEXEMPTY,
    FIELD_INDEXMISSING,
    FIELD_FLAG_COUNT,
};

extern const char *const field_kind_names[FIELD_KIND_COUNT];
extern const char *const field_flag_names[FIELD_FLAG_COUNT];

struct field {
    struct bytes identifier; /* the field of a hash, or a JSONPath */
    struct bytes name;       /* by which queries know it */
    enum field_kind kind;
    unsigned flags;
    struct bytes separator; /* of tags: one byte, or none */
    uint64_t text_bit;      /* tells a TEXT field from the others in a mask; else 0 */
    double weight;          /* is only shown, because nothing is scored */
    struct vector_shape shape;
    bool is_hnsw; /* likewise, because all searches are exact */
};

struct schema {
    uint32_t refs; /* Only the loop changes it. */
    uint64_t id;   /* No other FT.CREATE gives the same. */
    uint64_t era;  /* stands for the time between two flushes in which it was created (INDEX-8) */
    struct blob *definition;
    struct bytes name;
    enum object_type type;
    const struct bytes *prefixes; /* There is at least one, which may be empty. */
    size_t prefix_count;
    const char *language;
    bool has_own_stopwords;
    struct omap stopwords;
    struct field *fields;
    uint32_t field_count;
    /* private */
    struct buf args;
};

static inline bool field_has(const struct field *f, enum field_flag flag)
{
    return (f->flags >> flag & 1u) != 0;
}

/* The arguments are those of FT.CREATE, from the name on. */
void schema_definition_append(struct buf *out,
                              uint64_t id,
                              uint64_t era,
                              const struct bytes *args,
                              size_t count);
/* Takes any bytes, and copies them. Returns NULL with an error reply if they are no definition. */
struct schema *schema_create(struct bytes definition, struct error *error);
struct schema *schema_ref(struct schema *s);
void schema_unref(struct schema *s);

/* Returns true if the name begins with one of the prefixes. */
bool schema_covers(const struct schema *s, struct bytes key);
/*
 * Returns true if the index also lists the covered keys of other types, so that it can answer KEYS.
 * One that covers all keys does not, because every write of the database would pay for that.
 */
bool schema_lists_keys(const struct schema *s);
/* Returns NULL if there is no field of this name. */
const struct field *schema_find(const struct schema *s, struct bytes name);

static inline uint16_t schema_number_of(const struct schema *s, const struct field *f)
{
    return (uint16_t)(f - s->fields);
}

#endif
