#include "sim/machine/env_scrub.h"

#include "node/node_internal.h"
#include "shard/shard_internal.h"

/* Takes an object that no leader looks at by itself, since it would then halt or spread the harm.
 */
static bool find_object(const struct shard *s, struct buf *out_key, struct blob **out_row)
{
    struct keyspace space = shard_keyspace(s, 0);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    struct omap_item row;
    struct object o;
    *out_row = NULL;
    row_key_range(&space, ROW_KIND_OBJECT, out_key, &to);
    s->store->is_starting = true; /* In this mode the store may block. */
    while (*out_row == NULL &&
           store_seek(s->store, buf_bytes(out_key), ROW_GENERATION_BYTES, &row) == STATUS_OK &&
           bytes_compare(row.key, buf_bytes(&to)) < 0) {
        buf_clear(out_key, SIZE_MAX);
        buf_append_bytes(out_key, row.key);
        if (object_of_row(row.value, &o) == STATUS_OK && object_is_plain(&o) && o.expires_ms == 0) {
            o.version++;
            *out_row = object_row(&o, NULL);
        } else {
            buf_append(out_key, "", 1);
        }
    }
    s->store->is_starting = false;
    buf_deinit(&to);
    return *out_row != NULL;
}

bool sim_env_alter_row(struct sim_env *e, uint32_t group, struct prng *prng)
{
    const struct shard *s = e->node->groups[group].shard;
    struct buf key = buf_empty(BUF_UNBOUNDED);
    struct blob *changed = NULL;
    bool has_object = find_object(s, &key, &changed);
    uint64_t way = prng_below(prng, 3);
    if (has_object && way == 0) {
        reached("sim: a replica loses a row");
        blob_unref(changed);
        store_delete(s->store, buf_bytes(&key));
    } else if (has_object && way == 1) {
        reached("sim: a replica gets another row");
        buf_append(&key, "x", 1);
        store_put(s->store, buf_bytes(&key), changed);
    } else if (has_object) {
        reached("sim: a row of a replica changes");
        store_put(s->store, buf_bytes(&key), changed);
    }
    buf_deinit(&key);
    return has_object;
}

uint64_t sim_env_outvoted(const struct sim_env *e, uint32_t group)
{
    return shard_scrub_state(e->node->groups[group].shard)->outvoted;
}

bool sim_env_has_frozen_rows(const struct sim_env *e)
{
    return e->is_up && e->open_snapshots > 0 &&
           (e->options.scrub_interval_ms == 0 || cuts_count_frozen(e->node->cuts) > 0);
}

/* The option stays above 0, which shows that the rows of a last step may still be frozen. */
void sim_env_stop_scrubs(struct sim_env *e)
{
    e->options.scrub_interval_ms = UINT32_MAX;
    if (sim_env_is_running(e)) {
        e->node->services.scrub.interval_ms = 0;
    }
}

bool sim_env_is_scrubbing(const struct sim_env *e)
{
    return sim_env_is_running(e) &&
           (e->node->services.scrub.is_alive ||
            (e->open_snapshots > 0 && cuts_count_frozen(e->node->cuts) == 0));
}

void sim_env_order_scrub(struct sim_env *e, uint64_t order)
{
    if (sim_env_is_running(e)) {
        struct gateway_scrub *g = &e->node->services.scrub;
        g->order = order;
        e->place = SIM_PLACE_LOOP;
        g->order_us = env_now_us(&e->env);
        e->place = SIM_PLACE_OUTSIDE;
    }
}

bool sim_env_has_replicas(const struct sim_env *e)
{
    group_set_each(g, &e->node->held) {
        return true;
    }
    return false;
}

bool sim_env_is_scrubbed(const struct sim_env *e, uint64_t order)
{
    const struct node *node = e->node;
    group_set_each(g, &node->held) {
        const struct scrub_state *state = shard_scrub_state(node->groups[g].shard);
        if (state->order < order || state->is_running) {
            return false;
        }
    }
    return true;
}

uint64_t sim_env_log_segment(const struct sim_env *e, bool is_oldest)
{
    return is_oldest ? log_segment_oldest(&e->node->log) : log_segment_newest(&e->node->log);
}

/*
 * Unlike RocksDB, the simulated store loses its damage with the replica, so no rebuild is due. But
 * the node's own rows keep theirs, and the operator does what the doctor says.
 */
void sim_env_forget_damage(struct sim_env *e)
{
    if (e->is_rotten && sim_env_is_running(e)) {
        if (e->node->scrub.has_own_damage) {
            sim_env_rebuild(e);
            return;
        }
        e->node->scrub.look_us = UINT64_MAX;
    }
    e->is_rotten = e->has_rotten_rows = false;
}
