/*
 * This file carries out FT.INFO. Some clients read its lists by position, so it has the fields of
 * RediSearch 2.2 in their order. Those that describe RediSearch's own structures are 0.
 */
#include "gateway/search/internal.h"

static const char *const figures_without_meaning[] = {
    "num_terms",
    "num_records",
    "inverted_sz_mb",
    "vector_index_sz_mb",
    "total_inverted_index_blocks",
    "offset_vectors_sz_mb",
    "doc_table_size_mb",
    "sortable_values_size_mb",
    "key_table_size_mb",
    "records_per_doc_avg",
    "bytes_per_record_avg",
    "offsets_per_term_avg",
    "offset_bits_per_record_avg",
};
static const char *const gc_figures[] = {"bytes_collected",
                                         "total_ms_run",
                                         "total_cycles",
                                         "average_cycle_time_ms",
                                         "last_run_time_ms",
                                         "gc_numeric_trees_missed",
                                         "gc_blocks_denied"};
static const char *const cursor_figures[] = {"global_idle",
                                             "global_total",
                                             "index_capacity",
                                             "index_total"};

static void write_zeros(struct buf *out, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        resp_field_count(out, names[i], 0);
    }
}

static void write_definition(struct buf *out, uint8_t resp, const struct schema *s)
{
    resp_write_map(out, resp, 4);
    resp_field_text(out, "key_type", s->type == OBJECT_TYPE_HASH ? "HASH" : "JSON");
    resp_write_bulk_text(out, "prefixes");
    resp_write_array(out, s->prefix_count);
    for (size_t i = 0; i < s->prefix_count; i++) {
        resp_write_bulk(out, s->prefixes[i]);
    }
    resp_field_text(out, "default_language", s->language);
    resp_write_bulk_text(out, "default_score");
    resp_write_double(out, resp, 1);
}

/* RESP2 has the flags behind the pairs, and RESP3 in a list of their own. */
static void write_field(struct buf *out, uint8_t resp, const struct field *f)
{
    static const size_t more_pairs[FIELD_KIND_COUNT] =
        {[FIELD_TAG] = 1, [FIELD_TEXT] = 1, [FIELD_VECTOR] = 4};
    size_t pairs = 3 + more_pairs[f->kind];
    size_t flags = (size_t)__builtin_popcount(f->flags);
    if (resp == 3) {
        resp_write_map(out, resp, pairs + 1);
    } else {
        resp_write_array(out, 2 * pairs + flags);
    }
    resp_field_bulk(out, "identifier", f->identifier);
    resp_field_bulk(out, "attribute", f->name);
    resp_field_text(out, "type", field_kind_names[f->kind]);
    if (f->kind == FIELD_TAG) {
        resp_field_bulk(out, "SEPARATOR", f->separator);
    } else if (f->kind == FIELD_TEXT) {
        resp_write_bulk_text(out, "WEIGHT");
        resp_write_double(out, resp, f->weight);
    } else if (f->kind == FIELD_VECTOR) {
        resp_field_text(out, "algorithm", f->is_hnsw ? "HNSW" : "FLAT");
        resp_field_text(out, "data_type", vector_type_names[f->shape.type]);
        resp_field_count(out, "dim", f->shape.dimensions);
        resp_field_text(out, "distance_metric", vector_metric_names[f->shape.metric]);
    }
    if (resp == 3) {
        resp_write_bulk_text(out, "flags");
        resp_write_array(out, flags);
    }
    for (enum field_flag flag = 0; flag < FIELD_FLAG_COUNT; flag++) {
        if (field_has(f, flag)) {
            resp_write_bulk_text(out, field_flag_names[flag]);
        }
    }
}

static void write_info(struct buf *out, uint8_t resp, const struct gathering *g)
{
    const struct schema *s = g->schema;
    resp_write_map(out,
                   resp,
                   11 + COUNT_OF(figures_without_meaning) + (s->has_own_stopwords ? 1 : 0));
    resp_field_bulk(out, "index_name", s->name);
    resp_write_bulk_text(out, "index_options");
    resp_write_array(out, 0);
    resp_write_bulk_text(out, "index_definition");
    write_definition(out, resp, s);
    resp_write_bulk_text(out, "attributes");
    resp_write_array(out, s->field_count);
    for (uint32_t i = 0; i < s->field_count; i++) {
        write_field(out, resp, &s->fields[i]);
    }
    resp_field_count(out, "num_docs", g->total);
    resp_field_count(out, "max_doc_id", g->total);
    write_zeros(out, figures_without_meaning, COUNT_OF(figures_without_meaning));
    resp_field_count(out, "hash_indexing_failures", g->failed);
    resp_field_count(out, "indexing", g->is_building ? 1 : 0);
    resp_write_bulk_text(out, "percent_indexed");
    uint32_t per_mille = g->built_slots * 1000 / SLOT_COUNT;
    resp_write_double(out, resp, (double)per_mille / 1000);
    resp_write_bulk_text(out, "gc_stats");
    resp_write_map(out, resp, COUNT_OF(gc_figures));
    write_zeros(out, gc_figures, COUNT_OF(gc_figures));
    resp_write_bulk_text(out, "cursor_stats");
    resp_write_map(out, resp, COUNT_OF(cursor_figures));
    write_zeros(out, cursor_figures, COUNT_OF(cursor_figures));
    if (s->has_own_stopwords) {
        resp_write_bulk_text(out, "stopwords_list");
        resp_write_array(out, s->stopwords.count);
        omap_each(word, &s->stopwords) {
            resp_write_bulk(out, word.key);
        }
    }
}

void search_info(struct routine *routine)
{
    struct schema *schema = search_find(routine, KEY_READ);
    struct gathering g = {.schema = schema};
    if (schema != NULL && search_gather(routine, &g)) {
        write_info(&routine->out, routine->resp, &g);
    }
    omap_deinit(&g.hits);
    schema_unref(schema);
}
