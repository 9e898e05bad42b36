#include "model/query/schema.h"

#include "base/codec.h"
#include "base/mem.h"
#include "model/json/path.h"
#include "model/query/labels.h"
#include "model/query/text.h"

#define DEFINITION_FORMAT 1u
#define NO_SCORES "results are not scored by relevance"

_Static_assert(LIMIT_INDEX_TEXT_FIELDS <= 64 && LIMIT_INDEX_FIELDS <= UINT16_MAX,
               "they have numbers");

const char *const field_kind_names[FIELD_KIND_COUNT] = {"TAG", "TEXT", "NUMERIC", "GEO", "VECTOR"};
const char *const field_flag_names[FIELD_FLAG_COUNT] = {"CASESENSITIVE",
                                                        "SORTABLE",
                                                        "UNF",
                                                        "NOSTEM",
                                                        "NOINDEX",
                                                        "WITHSUFFIXTRIE",
                                                        "INDEXEMPTY",
                                                        "INDEXMISSING"};

/* These are RediSearch's. */
static const char default_stopwords[] =
    "a an and are as at be but by for if in into is it no not of on or such that the their then "
    "there these they this to was will with";

/* These only make RediSearch keep less, or more, for features that are left out here. */
static const char *const storage_options[] = {"MAXTEXTFIELDS",
                                              "NOOFFSETS",
                                              "NOHL",
                                              "NOFIELDS",
                                              "NOFREQS"};
/* These tune an approximate search. An exact one is at least as good as any of their values. */
static const char *const tuning_options[] =
    {"INITIAL_CAP", "BLOCK_SIZE", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON"};

static const struct search_refusal refusals[] = {
    {"FILTER", "give such keys a PREFIX of their own, or filter in the query"},
    {"LANGUAGE_FIELD", "make one index for each LANGUAGE"},
    {"SCORE_FIELD", NO_SCORES},
    {"PAYLOAD_FIELD", "RETURN that field instead"},
    {"TEMPORARY", "call FT.DROPINDEX when the index is no longer needed"},
    {"SKIPINITIALSCAN", "an index always has all keys with its prefixes"},
    {"PHONETIC", "%word% finds words that are spelled alike"},
    {"GEOSHAPE", "a GEO field finds the points within a circle"},
    {"SVS-VAMANA", "use FLAT"},
    {NULL, NULL},
};

/* Passes the next argument if it is one of these names, and returns its index, or else `count`. */
static size_t accept_one(struct search_args *a, const char *const *names, size_t count)
{
    size_t i = 0;
    while (i < count && !search_accept(a, names[i])) {
        i++;
    }
    return i;
}

static size_t take_one(struct search_args *a, const char *const *names, size_t count)
{
    size_t i = accept_one(a, names, count);
    if (i == count) {
        search_refuse(a, refusals);
    }
    return i < count ? i : 0;
}

/* ---- fields ---------------------------------------------------------------------------------- */

static void read_vector(struct search_args *a, struct field *f)
{
    static const char *const algorithms[] = {"FLAT", "HNSW"};
    f->is_hnsw = take_one(a, algorithms, COUNT_OF(algorithms)) == 1;
    struct search_args options = search_take_list(a, "VECTOR", LIMIT_ARGUMENTS);
    f->shape = (struct vector_shape){VECTOR_TYPE_COUNT, VECTOR_METRIC_COUNT, 0};
    while (search_has_more(&options)) {
        if (search_accept(&options, "TYPE")) {
            f->shape.type =
                (enum vector_type)take_one(&options, vector_type_names, VECTOR_TYPE_COUNT);
        } else if (search_accept(&options, "DISTANCE_METRIC")) {
            f->shape.metric =
                (enum vector_metric)take_one(&options, vector_metric_names, VECTOR_METRIC_COUNT);
        } else if (search_accept(&options, "DIM")) {
            f->shape.dimensions =
                (uint32_t)search_take_count(&options, "DIM", LIMIT_VECTOR_DIMENSIONS);
        } else {
            size_t i = take_one(&options, tuning_options, COUNT_OF(tuning_options));
            (void)search_take_number(&options, tuning_options[i]);
        }
    }
    if (f->shape.type == VECTOR_TYPE_COUNT || f->shape.metric == VECTOR_METRIC_COUNT ||
        f->shape.dimensions == 0) {
        (void)search_fail(a->error, "ERR a VECTOR field needs TYPE, DIM and DISTANCE_METRIC");
    }
}

/* Returns false if the next argument is no option, and so begins the next field. */
static bool read_field_option(struct search_args *a, struct field *f)
{
    size_t flag = accept_one(a, field_flag_names, FIELD_FLAG_COUNT);
    if (flag < FIELD_FLAG_COUNT) {
        f->flags |= 1u << flag;
    } else if (f->kind == FIELD_TAG && search_accept(a, "SEPARATOR")) {
        f->separator = search_take(a, "SEPARATOR");
        return f->separator.size == 1 || search_fail(a->error, "ERR a SEPARATOR is one character");
    } else if (f->kind == FIELD_TEXT && search_accept(a, "WEIGHT")) {
        f->weight = search_take_number(a, "WEIGHT");
    } else if (f->kind == FIELD_TEXT && search_has_more(a) &&
               bytes_equal_nocase(a->list[0], "PHONETIC")) {
        search_refuse(a, refusals);
    } else {
        return false;
    }
    return true;
}

static void check_path(struct bytes text, struct error *error)
{
    struct json_job job;
    struct json_path path;
    json_job_init(&job, 0);
    json_path_parse(&job, text, &path);
    json_path_deinit(&path);
    if (!json_is_good(&job)) {
        (void)search_fail(error, "%s '%.*s'", job.error, SEARCH_QUOTE(text));
    }
}

static void read_field(struct search_args *a, struct schema *s, unsigned *inout_texts)
{
    struct field f = {.identifier = search_take(a, "SCHEMA"), .weight = 1};
    f.name = search_accept(a, "AS") ? search_take(a, "AS") : f.identifier;
    f.kind = (enum field_kind)take_one(a, field_kind_names, FIELD_KIND_COUNT);
    f.separator = bytes_of_text(s->type == OBJECT_TYPE_HASH ? "," : "");
    if (f.kind == FIELD_VECTOR) {
        read_vector(a, &f);
    }
    while (read_field_option(a, &f)) {
    }
    if (s->type == OBJECT_TYPE_JSON) {
        check_path(f.identifier, a->error);
    }
    if (schema_find(s, f.name) != NULL) {
        (void)search_fail(a->error, "ERR Duplicate field in schema - %.*s", SEARCH_QUOTE(f.name));
    }
    *inout_texts += f.kind == FIELD_TEXT ? 1 : 0;
    if (s->field_count == LIMIT_INDEX_FIELDS || *inout_texts > LIMIT_INDEX_TEXT_FIELDS) {
        (void)search_fail(a->error,
                          "ERR an index has at most %u fields, %u of them TEXT",
                          LIMIT_INDEX_FIELDS,
                          LIMIT_INDEX_TEXT_FIELDS);
        return;
    }
    f.text_bit = f.kind == FIELD_TEXT ? UINT64_C(1) << (*inout_texts - 1) : 0;
    s->fields = mem_realloc(s->fields, (s->field_count + 1) * sizeof f);
    s->fields[s->field_count++] = f;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static void add_stopwords(struct schema *s, struct bytes text)
{
    struct buf word = buf_empty(BUF_UNBOUNDED);
    while (search_next_word(&text, &word)) {
        omap_put(&s->stopwords, buf_bytes(&word), NULL);
    }
    buf_deinit(&word);
}

static void read_option(struct search_args *a, struct schema *s)
{
    static const char *const types[] = {"HASH", "JSON"};
    if (search_accept(a, "ON")) {
        s->type = take_one(a, types, COUNT_OF(types)) == 0 ? OBJECT_TYPE_HASH : OBJECT_TYPE_JSON;
    } else if (search_accept(a, "PREFIX")) {
        struct search_args list = search_take_list(a, "PREFIX", LIMIT_INDEX_PREFIXES);
        s->prefixes = list.left > 0 ? list.list : s->prefixes;
        s->prefix_count = list.left > 0 ? list.left : s->prefix_count;
    } else if (search_accept(a, "LANGUAGE")) {
        struct bytes name = search_take(a, "LANGUAGE");
        if ((s->language = search_find_language(name)) == NULL) {
            (void)search_fail(a->error, "ERR there is no stemmer for '%.*s'", SEARCH_QUOTE(name));
        }
    } else if (search_accept(a, "STOPWORDS")) {
        s->has_own_stopwords = true;
        for (struct search_args list = search_take_list(a, "STOPWORDS", LIMIT_ARGUMENTS);
             search_has_more(&list);) {
            add_stopwords(s, search_take(&list, "STOPWORDS"));
        }
    } else if (search_accept(a, "SCORE")) {
        (void)search_take_number(a,
                                 "SCORE"); /* Clients send it unasked. Alone it orders nothing. */
    } else {
        (void)take_one(a, storage_options, COUNT_OF(storage_options));
    }
}

static void read_schema(struct search_args *a, struct schema *s)
{
    static const struct bytes all_keys = {(const uint8_t *)"", 0};
    s->name = search_take(a, "FT.CREATE");
    s->type = s->id == LABELS_INDEX_ID ? OBJECT_TYPE_TIMESERIES : OBJECT_TYPE_HASH;
    s->prefixes = &all_keys;
    s->prefix_count = 1;
    s->language = "english";
    if (s->name.size == 0) {
        (void)search_fail(a->error, "ERR an index needs a name");
    }
    while (search_has_more(a) && !search_accept(a, "SCHEMA")) {
        read_option(a, s);
    }
    for (unsigned texts = 0; search_has_more(a);) {
        read_field(a, s, &texts);
    }
    if (s->field_count == 0) {
        (void)search_fail(a->error, "ERR an index needs SCHEMA and at least one field");
    }
    if (!s->has_own_stopwords) {
        add_stopwords(s, bytes_of_text(default_stopwords));
    }
}

void schema_definition_append(struct buf *out,
                              uint64_t id,
                              uint64_t era,
                              const struct bytes *args,
                              size_t count)
{
    buf_append_u8(out, DEFINITION_FORMAT);
    buf_append_u64(out, id);
    buf_append_u64(out, era);
    search_args_append(out, args, count);
}

struct schema *schema_create(struct bytes definition, struct error *error)
{
    error->code = STATUS_OK;
    if (definition.size > LIMIT_INDEX_DEFINITION_BYTES) {
        (void)search_fail(error,
                          "ERR the arguments of FT.CREATE may have at most %u bytes",
                          LIMIT_INDEX_DEFINITION_BYTES);
        return NULL;
    }
    struct schema *s = mem_alloc_zero(sizeof *s);
    s->refs = 1;
    s->definition = blob_copy(definition);
    struct decoder d = decoder_of(blob_bytes(s->definition));
    if (decode_u8(&d) != DEFINITION_FORMAT) {
        (void)search_fail(error, "ERR the definition of an index is of an unknown format");
    }
    s->id = decode_u64(&d);
    s->era = decode_u64(&d);
    struct search_args args = search_args_decode(d.rest, &s->args, error);
    read_schema(&args, s);
    if (error->code != STATUS_OK) {
        schema_unref(s);
        return NULL;
    }
    return s;
}

struct schema *schema_ref(struct schema *s)
{
    s->refs++;
    return s;
}

void schema_unref(struct schema *s)
{
    if (s != NULL && --s->refs == 0) {
        omap_deinit(&s->stopwords);
        buf_deinit(&s->args);
        blob_unref(s->definition);
        mem_free(s->fields);
        mem_free(s);
    }
}

bool schema_covers(const struct schema *s, struct bytes key)
{
    size_t i = 0;
    while (i < s->prefix_count && !bytes_has_prefix(key, s->prefixes[i])) {
        i++;
    }
    return i < s->prefix_count;
}

bool schema_lists_keys(const struct schema *s)
{
    return !schema_covers(s, bytes_of_text(""));
}

const struct field *schema_find(const struct schema *s, struct bytes name)
{
    for (uint32_t i = 0; i < s->field_count; i++) {
        if (bytes_equal(s->fields[i].name, name)) {
            return &s->fields[i];
        }
    }
    return NULL;
}
