#include "sim/checkers/series_queues.h"

#include "node/node_internal.h"
#include "shard/shard_internal.h"

static bool has_queue(const struct shard *s)
{
    struct keyspace space = shard_keyspace(s, DATABASE_MARKS);
    struct buf from = buf_empty(BUF_UNBOUNDED);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    struct omap_item row;
    struct object o;
    bool was_starting = s->store->is_starting;
    bool has = false;
    row_key_range(&space, ROW_KIND_OBJECT, &from, &to);
    s->store->is_starting = true; /* In this mode the store may block. */
    while (!has &&
           store_seek(s->store, buf_bytes(&from), ROW_GENERATION_BYTES, &row) == STATUS_OK &&
           bytes_compare(row.key, buf_bytes(&to)) < 0) {
        has = object_of_row(row.value, &o) == STATUS_OK && o.type == OBJECT_TYPE_TIMESERIES;
        buf_clear(&from, SIZE_MAX);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1); /* the next possible key */
    }
    s->store->is_starting = was_starting;
    buf_deinit(&from);
    buf_deinit(&to);
    return has;
}

bool series_queues_are_empty(const struct watch *w)
{
    for (uint32_t g = 1; g < w->group_count; g++) {
        uint32_t leader = watch_leader(w, g);
        if (leader == WATCH_NOBODY) {
            return false;
        }
        const struct sim_env *e = w->network->machines[leader];
        struct node_group group = {0};
        if (g < node_group_count(e->node)) {
            node_group(e->node, g, &group);
        }
        if (!group.is_here || has_queue(e->node->groups[g].shard)) {
            return false;
        }
    }
    return true;
}
