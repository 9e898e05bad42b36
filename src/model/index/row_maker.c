/* A key has one row for its extract, one posting for each term, and one row for a field's vectors.
 */
#include "model/index/internal.h"
#include "model/query/labels.h"

void row_maker_init(struct row_maker *m, const struct schema *schema)
{
    extractor_init(&m->extractor, schema);
    m->key = m->value = buf_empty(BUF_UNBOUNDED);
}

void row_maker_deinit(struct row_maker *m)
{
    extractor_deinit(&m->extractor);
    buf_deinit(&m->key);
    buf_deinit(&m->value);
}

struct bytes row_maker_extract(struct row_maker *m,
                               struct view *view,
                               struct bytes key,
                               const struct object *object)
{
    const struct schema *s = m->extractor.schema;
    if (object == NULL || (object->type != s->type && !schema_lists_keys(s))) {
        return (struct bytes){0};
    }
    extractor_run(&m->extractor, view, key, object);
    struct bytes extract = buf_bytes(&m->extractor.extract);
    /* The index does not hear of a series that comes or goes without labels. */
    return s->id == LABELS_INDEX_ID && extract_of(extract).values.size == 0 ? (struct bytes){0}
                                                                            : extract;
}

/* ---- postings -------------------------------------------------------------------------------- */

static void gather_terms(const struct schema *s, struct bytes values, struct omap *out_terms)
{
    struct term term;
    for (struct value v; extract_next(&values, &v);) {
        if (term_of_value(s, v, &term)) {
            omap_put(out_terms, term_bytes(&term), NULL);
        }
    }
}

/* Posts the key under the terms that `others` lacks, or deletes those postings. */
static void post(struct row_maker *m,
                 struct bytes key,
                 const struct omap *terms,
                 const struct omap *others,
                 bool is_put)
{
    omap_each(term, terms) {
        if (!omap_has(others, term.key)) {
            uint8_t size = (uint8_t)term.key.size;
            struct bytes value = bytes_of(&size, sizeof size);
            (void)index_row_begin(&m->key, m->number, INDEX_ROW_POSTING, term.key);
            buf_append_bytes(&m->key, key);
            m->put(m, buf_bytes(&m->key), is_put ? &value : NULL);
        }
    }
}

static void change_postings(struct row_maker *m,
                            struct bytes key,
                            struct bytes old,
                            struct bytes new)
{
    struct omap before = {0};
    struct omap after = {0};
    gather_terms(m->extractor.schema, old, &before);
    gather_terms(m->extractor.schema, new, &after);
    post(m, key, &before, &after, false);
    post(m, key, &after, &before, true);
    omap_deinit(&before);
    omap_deinit(&after);
}

/* ---- vectors --------------------------------------------------------------------------------- */

/* Returns the hash of the field's vectors, or no bytes. */
static struct bytes find_vectors(struct bytes values, uint16_t field)
{
    for (struct value v; extract_next(&values, &v);) {
        if (v.kind == VALUE_VECTOR && v.field == field) {
            return v.bytes;
        }
    }
    return (struct bytes){0};
}

/* Their rows have the time at which the key is due, so that a scan needs no extract. */
static void change_vectors(struct row_maker *m,
                           struct bytes key,
                           struct extract old,
                           struct extract new)
{
    struct decoder floats = decoder_of(buf_bytes(&m->extractor.vectors));
    struct bytes rest = old.values;
    struct value v;
    while (extract_next(&rest, &v)) {
        if (v.kind == VALUE_VECTOR && find_vectors(new.values, v.field).size == 0) {
            m->put(m, index_row_of_vectors(&m->key, m->number, key, v.field), NULL);
        }
    }
    for (rest = new.values; extract_next(&rest, &v);) {
        if (v.kind != VALUE_VECTOR) {
            continue;
        }
        buf_clear(&m->value, SIZE_MAX);
        buf_append_u64(&m->value, new.due_ms);
        buf_append_bytes(&m->value, decode_sized(&floats));
        if (old.due_ms != new.due_ms || !bytes_equal(v.bytes, find_vectors(old.values, v.field))) {
            struct bytes value = buf_bytes(&m->value);
            m->put(m, index_row_of_vectors(&m->key, m->number, key, v.field), &value);
        }
    }
}

void row_maker_change(struct row_maker *m, struct bytes key, struct bytes old, struct bytes new)
{
    struct extract before = extract_of(old);
    struct extract after = extract_of(new);
    m->put(m,
           index_row_begin(&m->key, m->number, INDEX_ROW_EXTRACT, key),
           new.size > 0 ? &new : NULL);
    if (!bytes_equal(before.values, after.values)) {
        change_postings(m, key, before.values, after.values);
    }
    change_vectors(m, key, before, after);
}
