#include "model/query/labels.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/keyspace/timeseries/series.h"

struct schema *labels_schema_create(void)
{
    struct bytes args[] = {bytes_of_text("labels"),
                           bytes_of_text("SCHEMA"),
                           bytes_of_text("l"),
                           bytes_of_text("TAG")};
    struct buf definition = buf_empty(BUF_UNBOUNDED);
    struct error error;
    schema_definition_append(&definition, LABELS_INDEX_ID, 0, args, COUNT_OF(args));
    struct schema *s = schema_create(buf_bytes(&definition), &error);
    ensure(s != NULL);
    buf_deinit(&definition);
    return s;
}

static struct labels_tag tag_of(uint64_t number)
{
    struct labels_tag tag;
    (void)snprintf(tag.text, sizeof tag.text, "%" PRIx64, number);
    return tag;
}

struct labels_tag labels_tag_of(struct bytes name, struct bytes value)
{
    return tag_of(prng_mix(ts_hash(name)) + ts_hash(value));
}

void labels_append_choice(struct buf *query, struct labels_tag tag, bool is_first)
{
    query->size -= is_first ? 0 : 1; /* That is the closing brace. */
    buf_printf(query, "%s%s}", is_first ? " @l:{" : "|", tag.text);
}
