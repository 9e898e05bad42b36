/*
 * SPLIT leaves the child's first state in the store, its *birth state*. This file gives it to the
 * empty replica that the map has placed here, or drops it. Only the map creates replicas, so a
 * split never races with a message for that (SPLIT-6).
 */
#include "base/endian.h"
#include "model/format/state_row.h"
#include "model/keyspace/history.h"
#include "node/node_internal.h"
#include "shard/upkeep/split.h"

/* An empty child waits at most this long for its parent to catch up, and then takes a snapshot. */
#define BIRTH_WAIT_MS 10000u
#define BIRTH_WAIT_TRIPS 40u

static enum status decode_last(const struct omap *head, struct state_row *out_row)
{
    struct omap_item last;
    bool is_good = omap_last(head, &last) &&
                   state_row_decode(blob_bytes(last.value), out_row) == STATUS_OK &&
                   out_row->split_epoch > 0;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

static void drop(struct node *node,
                 uint16_t group,
                 uint32_t generation,
                 const struct state_row *row)
{
    struct keyspace home =
        loans_keyspace(&node->loans, group, generation, row->range, row->range_version);
    struct history history = row->history;
    /* A home stays for other groups, and with it would the rows of the history. */
    (void)history_trim(&history, &node->store, &home, history.end);
    loans_drop_state(&node->loans, &node->store, home, row->databases);
    store_write_back_soon(&node->store);
    node->disk.reclaim.has_retired = true;
}

/* ---- at the start ---------------------------------------------------------------------------- */

static bool is_in_use(const struct node *node, uint32_t group, uint32_t generation)
{
    const struct replica *r = node->groups[group].replica;
    return r != NULL && replica_generation(r) == generation;
}

/* Reads the head rows of a state that no replica has, unless replay has dropped it. */
static enum status read_head(struct node *node,
                             uint16_t group,
                             uint32_t generation,
                             struct omap *out)
{
    struct omap_item row;
    struct buf from = buf_empty(ROW_KEY_BYTES_MAX);
    enum status status;
    row_key_append_generation(&from, group, generation);
    while ((status = store_seek(&node->store, buf_bytes(&from), ROW_GENERATION_BYTES, &row)) ==
               STATUS_OK &&
           row.key.size > ROW_GENERATION_BYTES &&
           row.key.data[ROW_GENERATION_BYTES] <= ROW_KIND_GROUP) {
        omap_put(out, row.key, blob_ref(row.value));
        buf_clear(&from, SIZE_MAX);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1); /* the next possible key */
    }
    buf_deinit(&from);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The node may have died after the home's own group had left, and before that was in the store. */
static enum status drop_lender(struct node *node, const struct loan *loan)
{
    struct omap head;
    struct state_row row;
    omap_init(&head);
    enum status status = read_head(node, loan->home_group, loan->home_generation, &head);
    if (status == STATUS_OK && head.count > 0 && (status = decode_last(&head, &row)) == STATUS_OK) {
        reached("split: a lender is dropped at the start");
        drop(node, loan->home_group, loan->home_generation, &row);
    }
    omap_deinit(&head);
    return status;
}

static enum status recover(struct node *node, struct loan *loan)
{
    struct state_row row;
    enum status status = STATUS_OK;
    if (!is_in_use(node, loan->home_group, loan->home_generation)) {
        status = drop_lender(node, loan);
    }
    if (status != STATUS_OK || is_in_use(node, loan->child, GENERATION_BIRTH) ||
        loan->birth.count > 0) {
        return status;
    }
    reached("split: a birth state has outlived its process");
    loan->syncs = store_sync_all(&node->store);
    status = read_head(node, loan->child, GENERATION_BIRTH, &loan->birth);
    return status == STATUS_OK ? decode_last(&loan->birth, &row) : status;
}

enum status node_births_recover(struct node *node, struct error *error)
{
    loans_each(loan, &node->loans) {
        enum status s = loan->has_ended ? STATUS_OK : recover(node, loan);
        if (s != STATUS_OK) {
            return error_set(error,
                             s,
                             "group %u: rows of its split: %s",
                             (unsigned)loan->child,
                             status_text(s));
        }
    }
    return STATUS_OK;
}

/* ---- adopting -------------------------------------------------------------------------------- */

/* Returns true if the map has placed this replica for its group's birth, and it is still empty. */
static bool is_unborn(const struct map *map, const struct replica *r)
{
    return r != NULL && replica_last_index(r) == 0 && map->groups[replica_group(r)].parent != 0 &&
           replica_placed(replica_id(r)) == map->groups[replica_group(r)].epoch;
}

/*
 * Returns true if a restart would make the birth state again before it meets any later record, so
 * that the child need not wait for a sync. If space is short it does wait: that sync may succeed
 * only after the parent has left, and an adopted state would keep the parent here (SPLIT-27).
 */
static bool log_birth(struct node *node, uint32_t parent, const struct state_row *row)
{
    return cluster_keeps_replica(&node->cluster, parent) && disk_has_spare(&node->disk) &&
           !store_lacks_space(&node->store) &&
           replica_log_applied(node->groups[parent].replica, row->base.index);
}

static void settle(struct node *node, const struct loan *loan)
{
    const struct map *durable = node->cluster.identity.map;
    struct replica *r = node->groups[loan->child].replica;
    bool is_synced = node->store.stats.syncs >= loan->syncs;
    struct state_row row;
    enum status status = decode_last(&loan->birth, &row);
    ensure(status == STATUS_OK);
    if (durable == NULL || durable->epoch < row.split_epoch) {
        return;
    }
    const struct map_replica *own =
        map_replica(durable, loan->child, node->cluster.identity.number);
    if (own == NULL || own->placed != row.split_epoch || (r != NULL && replica_applied(r) > 0)) {
        if (is_synced) {
            reached("split: birth dropped");
            drop(node, loan->child, GENERATION_BIRTH, &row);
        }
        return;
    }
    uint32_t group = durable->groups[loan->child].parent;
    if (is_unborn(durable, r) && (is_synced || log_birth(node, group, &row))) {
        const struct replica *parent = node->groups[group].replica;
        reached("split: child adopted");
        replica_adopt(r, GENERATION_BIRTH, &row.base, parent != NULL && replica_is_leader(parent));
        node_update_route(node, loan->child);
    }
}

void node_births_flush(struct node *node)
{
    if (!node->cluster.has_started_groups || node->cluster.state > NODE_STATE_DRAINING) {
        return;
    }
    loans_each(loan, &node->loans) {
        if (loan->birth.count > 0 && !node->env->is_halted) {
            settle(node, loan);
        }
    }
}

/* ---- replicas that miss SPLIT ---------------------------------------------------------------- */

bool node_awaits_birth(struct node *node, uint32_t child)
{
    const struct map *map = node->cluster.map;
    if (!is_unborn(map, node->groups[child].replica)) {
        return false;
    }
    if (loans_find(&node->loans, child, GENERATION_BIRTH) != NULL) {
        return true;
    }
    const struct map_group *row = &map->groups[child];
    const struct router_group *parent = &node->groups[row->parent];
    if (row->epoch > node->birth_wait.epoch) {
        uint64_t wait_us = env_patience_ms(node->env, BIRTH_WAIT_MS, BIRTH_WAIT_TRIPS) * MS_US;
        node->birth_wait = (struct birth_wait){row->epoch, env_now_us(node->env) + wait_us};
    }
    return parent->replica != NULL && replica_applied(parent->replica) > 0 &&
           shard_split_epoch(parent->shard) < row->epoch &&
           env_now_us(node->env) < node->birth_wait.until_us;
}

/* Otherwise two nodes could discard the upper slots while only the third has them. */
bool node_may_take_snapshot(void *owner, uint32_t group, const struct state_row *row)
{
    struct node *node = owner;
    const struct map *map = node->cluster.map;
    const struct map_group *plan = map_planned(map);
    if (row->range_version == shard_range_version(node->groups[group].shard)) {
        return true;
    }
    if (row->split_epoch >= node->birth_wait.epoch) {
        node->birth_wait =
            (struct birth_wait){.epoch = row->split_epoch}; /* No log will bring it. */
    }
    if (plan == NULL || plan->epoch != row->split_epoch || plan->border != row->range.end ||
        map_replica(map, map->group_count, node->cluster.identity.number) == NULL) {
        return row->split_epoch <= map->epoch;
    }
    const struct replica *child = node->groups[map->group_count].replica;
    if (child == NULL || replica_applied(child) == 0) {
        reached("split: snapshot waits for the child");
        return false;
    }
    return true;
}

/* ---- for tests ------------------------------------------------------------------------------- */

/* The shards' own audits show that each has all its rows, so equal sums leave no row over. */
bool node_audit_rows(struct node *node)
{
    uint64_t missing = 0;
    group_set_each(g, &node->held) {
        missing += shard_stored_rows(node->groups[g].shard);
    }
    struct omap_item row;
    struct buf from = buf_empty(BUF_UNBOUNDED);
    bool is_sound = true;
    bool was_starting = node->store.is_starting;
    row_key_append_generation(&from, 0, 0);
    node->store.is_starting = true; /* In this mode the store may block. */
    while (is_sound && store_seek(&node->store, buf_bytes(&from), 0, &row) == STATUS_OK &&
           get_u16_be(row.key.data) != LOANS_GROUP) {
        is_sound = row.key.data[ROW_GENERATION_BYTES] >= ROW_KIND_OBJECT
                       ? missing-- > 0
                       : is_in_use(node,
                                   get_u16_be(row.key.data),
                                   get_u32_be(row.key.data + ROW_GROUP_BYTES));
        buf_clear(&from, SIZE_MAX);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1); /* the next possible key */
    }
    node->store.is_starting = was_starting;
    buf_deinit(&from);
    return is_sound && missing == 0;
}
