#include "model/query/extractor.h"

#include <float.h>
#include <math.h>

#include "base/decimal_double.h"
#include "base/mem.h"
#include "model/keyspace/timeseries/series.h"
#include "model/query/document.h"
#include "model/query/labels.h"

/* SORTBY compares so much of a text. */
#define SORTED_BYTES 256u

void extractor_init(struct extractor *x, const struct schema *schema)
{
    struct buf empty = buf_empty(BUF_UNBOUNDED);
    *x = (struct extractor){schema, empty, empty, .stemmer.language = schema->language};
    x->text = x->word = x->floats = empty;
}

void extractor_deinit(struct extractor *x)
{
    for (uint32_t i = 0; x->paths != NULL && i < x->schema->field_count; i++) {
        json_path_deinit(&x->paths[i]);
    }
    mem_free(x->paths);
    stemmer_deinit(&x->stemmer);
    buf_deinit(&x->extract);
    buf_deinit(&x->vectors);
    buf_deinit(&x->text);
    buf_deinit(&x->word);
    buf_deinit(&x->floats);
}

/* ---- one value. Each function returns false if the document does not fit the schema. --------- */

static bool add(struct extractor *x,
                const struct field *f,
                enum value_kind kind,
                struct bytes bytes)
{
    if (++x->value_count > x->values_max || x->extract.size + bytes.size > LIMIT_EXTRACT_BYTES) {
        return false;
    }
    extract_append_value(&x->extract, (struct value){schema_number_of(x->schema, f), kind, bytes});
    return true;
}

static bool add_text(struct extractor *x,
                     const struct field *f,
                     enum value_kind kind,
                     struct bytes text,
                     bool is_folded)
{
    if (text.size > LIMIT_EXTRACT_BYTES) {
        return false;
    }
    buf_clear(&x->word, SIZE_MAX);
    buf_append_bytes(&x->word, text);
    if (is_folded) {
        search_fold(&x->word, 0);
    }
    return add(x, f, kind, buf_bytes(&x->word));
}

static bool add_start(struct extractor *x, const struct field *f, struct bytes text)
{
    bool is_folded = !field_has(f, FIELD_UNF) && !field_has(f, FIELD_CASESENSITIVE);
    return add_text(x,
                    f,
                    VALUE_START,
                    bytes_of(text.data, MIN(text.size, SORTED_BYTES)),
                    is_folded);
}

static bool add_tags(struct extractor *x, const struct field *f, struct bytes text)
{
    bool is_good = add_start(x, f, text);
    for (bool is_last = false; is_good && !is_last;) {
        const uint8_t *end = f->separator.size > 0 && text.size > 0
                                 ? memchr(text.data, f->separator.data[0], text.size)
                                 : NULL;
        size_t size = end != NULL ? (size_t)(end - text.data) : text.size;
        struct bytes tag = search_trim(bytes_of(text.data, size));
        if (tag.size > 0 || field_has(f, FIELD_INDEXEMPTY)) {
            is_good = add_text(x, f, VALUE_TAG, tag, !field_has(f, FIELD_CASESENSITIVE));
        }
        is_last = end == NULL;
        text = is_last ? text : bytes_from(text, size + 1);
    }
    return is_good;
}

static bool add_words(struct extractor *x, const struct field *f, struct bytes text)
{
    bool is_good = add_start(x, f, text);
    if (text.size == 0 && field_has(f, FIELD_INDEXEMPTY)) {
        return is_good && add(x, f, VALUE_WORD, text);
    }
    while (is_good && !field_has(f, FIELD_NOINDEX) && search_next_word(&text, &x->word)) {
        struct bytes word = buf_bytes(&x->word);
        if (!omap_has(&x->schema->stopwords, word)) {
            struct bytes stem = field_has(f, FIELD_NOSTEM) ? word : stemmer_stem(&x->stemmer, word);
            is_good = add(x, f, VALUE_WORD, word) &&
                      (bytes_equal(stem, word) || add(x, f, VALUE_STEM, stem));
        }
    }
    return is_good;
}

static bool read_number(struct bytes text, double *out_number)
{
    text = search_trim(text);
    return decimal_read_double((const char *)text.data, text.size, out_number);
}

static bool add_number(struct extractor *x, const struct field *f, struct bytes text)
{
    uint8_t room[NUMBER_BYTES];
    double number = 0;
    return read_number(text, &number) && add(x, f, VALUE_NUMBER, number_encode(number, room));
}

/* A point is "longitude,latitude", or has a blank for the comma. */
static bool add_point(struct extractor *x, const struct field *f, struct bytes text)
{
    uint8_t room[2 * NUMBER_BYTES];
    struct geo_point p;
    size_t size = 0;
    text = search_trim(text);
    while (size < text.size && text.data[size] != ',' && text.data[size] != ' ') {
        size++;
    }
    if (size == text.size || !read_number(bytes_of(text.data, size), &p.longitude) ||
        !read_number(bytes_from(text, size + 1), &p.latitude) || !geo_is_on_earth(p)) {
        return false;
    }
    (void)number_encode(p.longitude, room);
    (void)number_encode(p.latitude, room + NUMBER_BYTES);
    return add(x, f, VALUE_POINT, bytes_of(room, sizeof room));
}

static bool add_scalar(struct extractor *x, const struct field *f, struct bytes text)
{
    switch (f->kind) {
    case FIELD_TAG:
        return add_tags(x, f, text);
    case FIELD_TEXT:
        return add_words(x, f, text);
    case FIELD_NUMERIC:
        return add_number(x, f, text);
    case FIELD_GEO:
        return add_point(x, f, text);
    case FIELD_VECTOR:
    case FIELD_KIND_COUNT:
        break;
    }
    return false;
}

/* ---- vectors --------------------------------------------------------------------------------- */

/* A field may have several vectors. They gather in x->floats until end_vectors. */
static float *new_vector(struct extractor *x, const struct field *f)
{
    return (float *)(void *)encoder_append(&x->floats, f->shape.dimensions * sizeof(float)).at;
}

static bool end_vectors(struct extractor *x, const struct field *f)
{
    uint8_t hash[sizeof(uint64_t)];
    struct bytes floats = buf_bytes(&x->floats);
    if (floats.size == 0) {
        return true;
    }
    put_u64_le(hash, omap_hash(floats, 0));
    buf_append_sized(&x->vectors, floats);
    return x->vectors.size <= LIMIT_EXTRACT_BYTES &&
           add(x, f, VALUE_VECTOR, bytes_of(hash, sizeof hash));
}

static bool add_blob(struct extractor *x, const struct field *f, struct bytes blob)
{
    if (blob.size != vector_blob_bytes(f->shape)) {
        return false;
    }
    float *floats = new_vector(x, f);
    vector_decode(f->shape, blob, floats);
    return vector_prepare(f->shape, floats);
}

static bool add_array(struct extractor *x, const struct field *f, struct json_items items)
{
    float *floats = new_vector(x, f);
    uint32_t count = 0;
    for (struct json_item item; json_next(&items, &item); count++) {
        double number = 0;
        if (count == f->shape.dimensions || !read_number(item.value, &number) ||
            fabs(number) > (double)FLT_MAX) {
            return false;
        }
        floats[count] = (float)number;
    }
    return count == f->shape.dimensions && vector_prepare(f->shape, floats) &&
           x->vectors.size + x->floats.size <= LIMIT_EXTRACT_BYTES;
}

/* ---- one field ------------------------------------------------------------------------------- */

static bool add_json_scalar(struct extractor *x,
                            struct search_document *d,
                            const struct field *f,
                            struct bytes value)
{
    enum json_kind kind = json_kind_of(value);
    if (kind == JSON_NULL) {
        return true;
    }
    bool fits = f->kind == FIELD_NUMERIC
                    ? json_is_number(kind)
                    : kind == JSON_STRING || (kind == JSON_BOOLEAN && f->kind == FIELD_TAG);
    if (!fits) {
        return false;
    }
    buf_clear(&x->text, SIZE_MAX);
    search_document_unquote(d, value, &x->text);
    return add_scalar(x, f, x->text.size > 0 ? buf_bytes(&x->text) : bytes_of_text(""));
}

static bool add_json(struct extractor *x,
                     struct search_document *d,
                     const struct field *f,
                     struct bytes value)
{
    if (!json_is_array(value)) {
        return add_json_scalar(x, d, f, value);
    }
    struct json_items items = json_items_of(&d->job, value);
    if (f->kind == FIELD_VECTOR) {
        return add_array(x, f, items);
    }
    bool is_good = true;
    for (struct json_item item; is_good && json_next(&items, &item);) {
        is_good = add_json_scalar(x, d, f, item.value);
    }
    return is_good;
}

static bool add_field(struct extractor *x, struct search_document *d, const struct field *f)
{
    struct bytes text;
    bool is_good = true;
    buf_clear(&x->floats, SIZE_MAX);
    if (d->type == OBJECT_TYPE_JSON) {
        size_t count = search_document_select(d, &x->paths[schema_number_of(x->schema, f)]);
        for (size_t i = 0; is_good && i < count; i++) {
            is_good = add_json(x, d, f, search_document_match(d, i));
        }
    } else if (hash_get(&d->hash, f->identifier, &text)) {
        is_good = f->kind == FIELD_VECTOR ? add_blob(x, f, text) : add_scalar(x, f, text);
    }
    return is_good && end_vectors(x, f);
}

/* The schema has checked them. */
static void parse_paths(struct extractor *x)
{
    x->paths = mem_alloc_zero(x->schema->field_count * sizeof x->paths[0]);
    for (uint32_t i = 0; i < x->schema->field_count; i++) {
        struct json_job job;
        json_job_init(&job, 0);
        json_path_parse(&job, x->schema->fields[i].identifier, &x->paths[i]);
    }
}

static void begin(struct extractor *x, enum extract_state state, const struct object *object)
{
    buf_clear(&x->extract, SIZE_MAX);
    buf_clear(&x->vectors, SIZE_MAX);
    x->value_count = 0;
    extract_append_head(&x->extract, state, object_due_ms(object));
}

static void add_label(struct extractor *x, struct labels_tag tag)
{
    extract_append_value(&x->extract, (struct value){0, VALUE_TAG, bytes_of_text(tag.text)});
}

/* It has no time of expiry, or each EXPIRE would change the index. Each hit is read anyway. */
static void extract_labels(struct extractor *x,
                           struct view *view,
                           struct bytes key,
                           const struct object *object)
{
    struct tree tree;
    struct timeseries series;
    begin(x, EXTRACT_DOCUMENT, &(struct object){0});
    tree_open(&tree, view, key, object);
    ts_open(&series, &tree);
    for (struct decoder d = decoder_of(ts_labels(&series)); d.rest.size > 0 && !d.has_failed;) {
        struct bytes name = decode_sized(&d);
        add_label(x, labels_tag_of(name, decode_sized(&d)));
    }
    ts_close(&series);
    tree_close(&tree);
}

void extractor_run(struct extractor *x,
                   struct view *view,
                   struct bytes key,
                   const struct object *object)
{
    const struct schema *s = x->schema;
    struct search_document d;
    begin(x, object->type == s->type ? EXTRACT_DOCUMENT : EXTRACT_OTHER, object);
    if (object->type != s->type) {
        return;
    }
    if (s->type == OBJECT_TYPE_TIMESERIES) {
        extract_labels(x, view, key, object);
        return;
    }
    if (s->type == OBJECT_TYPE_JSON && x->paths == NULL) {
        parse_paths(x);
    }
    bool is_good = true;
    x->values_max = (uint32_t)MIN(LIMIT_EXTRACT_VALUES, LIMIT_POSTED_KEY_BYTES / MAX(key.size, 1));
    search_document_open(&d, view, key, object);
    for (uint32_t i = 0; is_good && i < s->field_count; i++) {
        is_good = add_field(x, &d, &s->fields[i]);
    }
    if (!search_document_close(&d) || !is_good) {
        begin(x, EXTRACT_FAILED, object);
    }
}
