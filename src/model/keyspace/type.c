#include "model/keyspace/type.h"

#include "model/keyspace/set.h"
#include "model/keyspace/stream/stream.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/timeseries/series.h"
#include "model/keyspace/verify.h"
#include "model/keyspace/zset.h"

static uint64_t count_items(const struct tree *t)
{
    return t->count;
}

static struct element_parts parts_of_value(struct tree *t, const struct item *item)
{
    (void)t;
    return (struct element_parts){.name = item->value};
}

static struct element_parts parts_of_field(struct tree *t, const struct item *item)
{
    return (struct element_parts){
        .name = item->field,
        .value = item->value,
        .expires_ms = hash_expiry(t, item),
    };
}

static struct element_parts parts_of_scored(struct tree *t, const struct item *item)
{
    struct element_parts parts = {0};
    zset_decode(t, item, &parts.name, &parts.score);
    return parts;
}

static bool list_verify(struct verifier *v, const struct item *item)
{
    return item->key.size == 0 && item->field.size == 0 && v->tree.seed == 0;
}

const struct type_ops type_table[OBJECT_TYPE_END] = {
    [OBJECT_TYPE_STRING] = {.name = "string",
                            .layout = LAYOUT_BYTES,
                            .page_bytes = STRING_PAGE_BYTES},
    [OBJECT_TYPE_LIST] =
        {
            .name = "list",
            .small_encoding = "quicklist",
            .large_encoding = "quicklist",
            .count = count_items,
            .decode = parts_of_value,
            .verify = list_verify,
            .is_sortable = true,
            .is_awaited = true,
        },
    [OBJECT_TYPE_HASH] =
        {
            .name = "hash",
            .small_encoding = "listpack",
            .large_encoding = "hashtable",
            .count = hash_count,
            .decode = parts_of_field,
            .remove = hash_delete,
            .load = hash_load,
            .verify = hash_verify,
            .has_values = true,
        },
    [OBJECT_TYPE_SET] =
        {
            .name = "set",
            .small_encoding = "intset",
            .large_encoding = "hashtable",
            .count = count_items,
            .decode = parts_of_field,
            .remove = set_remove,
            .load = set_load,
            .verify = set_verify,
            .is_sortable = true,
        },
    [OBJECT_TYPE_ZSET] =
        {
            .name = "zset",
            .small_encoding = "listpack",
            .large_encoding = "skiplist",
            .count = zset_count,
            .decode = parts_of_scored,
            .remove = zset_remove,
            .load = zset_load,
            .verify = zset_verify,
            .verify_row = zset_verify_row,
            .verify_whole = zset_verify_whole,
            .needs_chore = zset_needs_chore,
            .sweep = zset_sweep,
            .has_scores = true,
            .is_sortable = true,
            .is_awaited = true,
        },
    [OBJECT_TYPE_STREAM] =
        {
            .name = "stream",
            .small_encoding = "stream",
            .large_encoding = "stream",
            .verify = stream_verify,
            .verify_row = stream_verify_row,
            .verify_whole = stream_verify_whole,
            .is_log = true,
            .needs_chore = stream_needs_chore,
            .sweep = stream_sweep,
        },
    [OBJECT_TYPE_JSON] = {.name = "ReJSON-RL",
                          .layout = LAYOUT_BYTES,
                          .page_bytes = STRING_PAGE_BYTES},
    /* Each bit of an item is in another page, which is rewritten, so pages are small. */
    [OBJECT_TYPE_BLOOM] = {.name = "MBbloom--",
                           .layout = LAYOUT_BYTES,
                           .page_bytes = SPARSE_PAGE_BYTES_MIN},
    [OBJECT_TYPE_TIMESERIES] =
        {
            .name = "TSDB-TYPE",
            .small_encoding = "raw",
            .large_encoding = "raw",
            .verify = ts_verify,
            .verify_row = ts_verify_row,
            .verify_whole = ts_verify_whole,
            .is_log = true,
            .needs_chore = ts_needs_chore,
            .sweep = ts_sweep,
        },
};
