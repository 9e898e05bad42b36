/*
 * The store engine of a simulated machine. It wraps the in-memory engine, whose medium outlives the
 * process. The wrapper exposes every write and sync to disk faults, and randomly reports rows as
 * not cached.
 */
#include "storage/store/engine.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "model/data/row.h"
#include "model/index/indexes.h"
#include "node/node_internal.h"
#include "sim/machine/internal.h"

#define CURRENT_TEXT "sim store\n"
#define LOSE_PER_MILLE 300
/*
 * RocksDB also compacts without a request, so overwriting a few keys never fills a disk. Here, dead
 * rows wait for a request only while they take less than this fraction of the disk.
 */
#define DEAD_DISK_PART 4u

struct sim_engine {
    struct store_engine base; /* must be first */
    struct store_engine *inner;
    struct sim_env *machine;
};

static struct sim_engine *engine_of(struct store_engine *e)
{
    return (struct sim_engine *)(void *)e;
}

static const struct store_engine_ops *inner_ops(struct store_engine *e)
{
    return engine_of(e)->inner->ops;
}

/* When the simulator itself reads rows, no fault is injected and no random number is drawn. */
static bool is_outside(const struct sim_engine *s)
{
    return s->machine->place == SIM_PLACE_OUTSIDE || s->machine->place == SIM_PLACE_DESTROY;
}

static bool is_elsewhere(struct sim_engine *s)
{
    if (is_outside(s)) {
        return false;
    }
    return s->machine->row_read_us > 0 ||
           prng_chance(&s->machine->disk.prng, s->machine->options.miss_per_mille);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void count_znode(struct sim_network *n, struct bytes key, enum status status)
{
    struct keyspace space;
    struct buf name;
    buf_init(&name, ROW_KEY_BYTES_MAX);
    if (row_key_decode(key, &space, &name) == STATUS_OK && space.database == DATABASE_ZNODES) {
        n->znodes_missed += status == STATUS_NOT_CACHED ? 1 : 0;
        n->znodes_from_snapshots += space.generation > 0 ? 1 : 0;
    }
    buf_deinit(&name);
}

static enum status sim_engine_get(struct store_engine *e, struct bytes key, struct blob **out_value)
{
    struct sim_engine *s = engine_of(e);
    enum status status =
        is_elsewhere(s) ? STATUS_NOT_CACHED : inner_ops(e)->get(s->inner, key, out_value);
    s->machine->network->rows_missed += status == STATUS_NOT_CACHED ? 1 : 0;
    if (s->machine->options.has_zookeeper && !is_outside(s)) {
        count_znode(s->machine->network, key, status);
    }
    return status;
}

static enum status sim_engine_seek(struct store_engine *e,
                                   struct bytes from,
                                   struct buf *out_key,
                                   struct blob **out_value)
{
    return is_elsewhere(engine_of(e))
               ? STATUS_NOT_CACHED
               : inner_ops(e)->seek(engine_of(e)->inner, from, out_key, out_value);
}

static bool may_read(struct sim_engine *s, const char *what)
{
    s->machine->job_read_us += s->machine->row_read_us;
    return is_outside(s) || sim_disk_pass(s->machine, what, SIM_CALL_LOOK) == SIM_GATE_OPEN;
}

static enum status sim_engine_read(struct store_engine *e,
                                   struct bytes key,
                                   struct blob **out_value)
{
    struct sim_engine *s = engine_of(e);
    return may_read(s, "store read") ? s->inner->ops->read(s->inner, key, out_value) : STATUS_IO;
}

/*
 * Omitted rows must not spread to other replicas or to backups, whose readers count them. A node's
 * own answers trust its engine to report what it cannot read. Indexes read snapshots for those
 * answers, so a node that has any omits nothing.
 */
static bool answers_from_snapshots(const struct node *node)
{
    return node != NULL && node->indexes != NULL && indexes_are_any(node->indexes);
}

/*
 * Drops some consecutive objects or expiry index rows, as if an iterator had skipped an unreadable
 * table. The last row is kept unless the range ends, because the next piece is read from there.
 */
static void lose_rows(struct sim_engine *s, struct omap *rows, bool is_end)
{
    struct prng *p = &s->machine->disk.prng;
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint64_t count = rows->count - (is_end || rows->count == 0 ? 0 : 1);
    if (count == 0 || !prng_chance(p, LOSE_PER_MILLE) || answers_from_snapshots(s->machine->node)) {
        return;
    }
    uint64_t first = prng_below(p, count);
    uint64_t end = first + prng_between(p, 1, count - first);
    struct omap kept;
    omap_init(&kept);
    for (uint64_t i = 0; omap_next(rows, &at, &item); i++) {
        bool is_head = item.key.data[ROW_GENERATION_BYTES] < ROW_KIND_OBJECT;
        if (is_head || i < first || i >= end) {
            omap_put(&kept, item.key, blob_ref(item.value));
        }
    }
    if (kept.count < rows->count) {
        world_trace(s->machine->world, "%s store range lacks rows", s->machine->name);
        s->machine->is_rotten = true;
    }
    omap_deinit(rows);
    *rows = kept;
}

static enum status sim_engine_read_range(struct store_engine *e,
                                         const struct store_scan *scan,
                                         struct omap *out_rows,
                                         bool *out_is_end)
{
    struct sim_engine *s = engine_of(e);
    /* An engine that never misses has no disk to wait for, so the loop may read its snapshots. */
    bool is_at_hand =
        !e->ops->may_miss && scan->snapshot != NULL && s->machine->place == SIM_PLACE_LOOP;
    if (!is_at_hand && !may_read(s, scan->heads_max > 0 ? "store heads" : "store range")) {
        return STATUS_IO;
    }
    enum status status = s->inner->ops->read_range(s->inner, scan, out_rows, out_is_end);
    if (status == STATUS_OK && scan->snapshot != NULL && s->machine->loses_rows) {
        lose_rows(s, out_rows, *out_is_end);
    }
    return status;
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* As in RocksDB, a row is written once to its first table and again when that is compacted. */
#define TIMES_WRITTEN 2u

static enum status sim_engine_write(struct store_engine *e, const struct store_batch *batch)
{
    struct sim_engine *s = engine_of(e);
    struct sim_disk *d = &s->machine->disk;
    if (s->machine->disk_bytes_per_s > 0) {
        uint64_t bytes = TIMES_WRITTEN * store_batch_bytes(batch);
        s->machine->job_read_us += bytes * SECOND_US / s->machine->disk_bytes_per_s;
    }
    enum sim_gate gate = sim_disk_pass(s->machine, "store write", SIM_CALL_STORE);
    enum status status = STATUS_IO;
    if (sim_disk_takes_effect(d, gate)) {
        status = s->inner->ops->write(s->inner, batch);
    }
    if (s->machine->place == SIM_PLACE_START) {
        sim_env_fit_disk(s->machine); /* Replayed rows can take all that is free, but no more. */
    }
    world_trace(s->machine->world,
                "%s store write, %zu batches not synced",
                s->machine->name,
                store_medium_pending(d->medium));
    return gate == SIM_GATE_OPEN ? status : STATUS_IO;
}

/* Writes stay in memory until the sync, so it is the sync that needs disk space. */
static enum status sim_engine_sync(struct store_engine *e)
{
    struct sim_engine *s = engine_of(e);
    struct sim_disk *d = &s->machine->disk;
    enum sim_gate gate = sim_disk_pass(s->machine, "store sync", SIM_CALL_STORE);
    bool is_full = store_medium_pending(d->medium) > 0 && sim_disk_free(d) == 0;
    world_trace(s->machine->world,
                "%s store sync%s",
                s->machine->name,
                is_full ? ": no space" : "");
    if (is_full && gate == SIM_GATE_OPEN) {
        return STATUS_NO_SPACE;
    }
    if (is_full || !sim_disk_takes_effect(d, gate)) {
        return STATUS_IO;
    }
    uint64_t before = store_medium_bytes(d->medium);
    enum status status = s->inner->ops->sync(s->inner);
    uint64_t after = store_medium_bytes(d->medium);
    ensure(after <= before); /* Unsynced rows are counted beside those that they replace. */
    uint64_t dead = d->dead_bytes + before - after;
    uint64_t most = d->capacity_bytes / DEAD_DISK_PART;
    d->dead_bytes = MIN(dead, most);
    return gate == SIM_GATE_OPEN ? status : STATUS_IO;
}

/* Reclaims part of the dead space. Returns true when none is left. */
static bool sim_engine_compact(struct store_engine *e, struct bytes drops)
{
    struct sim_engine *s = engine_of(e);
    struct sim_disk *d = &s->machine->disk;
    (void)drops;
    /* This call cannot report an error, so one that is planned waits for a later operation. */
    uint64_t ops_until_error = d->ops_until_error;
    d->ops_until_error = 0;
    if (sim_disk_pass(s->machine, "store compact", SIM_CALL_STORE) == SIM_GATE_OPEN) {
        d->dead_bytes = d->dead_bytes > KIB ? d->dead_bytes / 2 : 0;
    }
    d->ops_until_error = ops_until_error;
    return d->dead_bytes == 0;
}

static void sim_engine_written(struct store_engine *e, const struct store_batch *batch)
{
    if (inner_ops(e)->written != NULL) {
        inner_ops(e)->written(engine_of(e)->inner, batch);
    }
}

/* ---- the rest -------------------------------------------------------------------------------- */

static struct store_engine_snapshot *sim_engine_snapshot_open(struct store_engine *e)
{
    engine_of(e)->machine->open_snapshots++;
    return inner_ops(e)->snapshot_open(engine_of(e)->inner);
}

static void sim_engine_snapshot_close(struct store_engine *e,
                                      struct store_engine_snapshot *snapshot)
{
    engine_of(e)->machine->open_snapshots--;
    inner_ops(e)->snapshot_close(engine_of(e)->inner, snapshot);
}

static uint64_t sim_engine_disk_bytes(struct store_engine *e)
{
    return store_medium_bytes(engine_of(e)->machine->disk.medium);
}

static uint64_t sim_engine_memory(struct store_engine *e)
{
    return inner_ops(e)->memory(engine_of(e)->inner);
}

static const char *sim_engine_failure(struct store_engine *e)
{
    struct sim_env *machine = engine_of(e)->machine;
    return machine->disk.has_failed ? "injected error" : inner_ops(e)->failure(engine_of(e)->inner);
}

static void sim_engine_destroy(struct store_engine *e)
{
    struct sim_engine *s = engine_of(e);
    s->inner->ops->destroy(s->inner);
    mem_free(s);
}

#define SIM_ENGINE_OPS(needs)                                                                      \
    {                                                                                              \
        .may_miss = (needs), .get = sim_engine_get, .seek = sim_engine_seek,                       \
        .read = sim_engine_read, .read_range = sim_engine_read_range, .write = sim_engine_write,   \
        .written = sim_engine_written, .sync = sim_engine_sync, .failure = sim_engine_failure,     \
        .snapshot_open = sim_engine_snapshot_open, .snapshot_close = sim_engine_snapshot_close,    \
        .disk_bytes = sim_engine_disk_bytes, .memory = sim_engine_memory,                          \
        .compact = sim_engine_compact, .destroy = sim_engine_destroy,                              \
    }

static const struct store_engine_ops ops_cached = SIM_ENGINE_OPS(false);
static const struct store_engine_ops ops_elsewhere = SIM_ENGINE_OPS(true);

/* ---- opening: names on the disk, as RocksDB has them ----------------------------------------- */

/* A missing store starts empty, so moving its directory away also removes its rows. */
static enum status create_store(struct sim_env *e, const char *fresh, const char *current)
{
    struct env *env = &e->env;
    store_medium_wipe(e->disk.medium);
    e->disk.dead_bytes = 0;
    enum status s = env_file_remove(env, fresh);
    if (s != STATUS_OK && s != STATUS_NOT_FOUND) {
        return s;
    }
    struct env_file *file = NULL;
    s = env_file_open(env, fresh, ENV_OPEN_CREATE, &file);
    if (s != STATUS_OK) {
        return s;
    }
    s = env_file_write(env, file, 0, bytes_of_text(CURRENT_TEXT));
    if (s == STATUS_OK) {
        s = env_file_sync(env, file);
    }
    env_file_close(env, file);
    return s == STATUS_OK ? env_file_rename(env, fresh, current) : s;
}

static enum status check_store(struct env *env, struct env_file *file)
{
    char text[sizeof CURRENT_TEXT] = "";
    size_t size = 0;
    enum status s = env_file_read(env, file, 0, text, sizeof text, &size);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_whole = bytes_equal(bytes_of(text, size), bytes_of_text(CURRENT_TEXT));
    return is_whole ? STATUS_OK : STATUS_CORRUPT;
}

static enum status open_store(struct sim_env *e, const char *data_dir)
{
    struct env *env = &e->env;
    char dir[SIM_PATH_BYTES];
    char fresh[SIM_PATH_BYTES + 16];
    char current[SIM_PATH_BYTES + 16];
    (void)snprintf(dir, sizeof dir, "%s/store", data_dir);
    (void)snprintf(fresh, sizeof fresh, "%s/CURRENT.new", dir);
    (void)snprintf(current, sizeof current, "%s/CURRENT", dir);
    enum status s = env_dir_create(env, dir);
    if (s != STATUS_OK && s != STATUS_EXISTS) {
        return s;
    }
    struct env_file *file = NULL;
    s = env_file_open(env, current, ENV_OPEN_READ, &file);
    if (s == STATUS_NOT_FOUND) {
        s = create_store(e, fresh, current);
    } else if (s == STATUS_OK) {
        s = check_store(env, file);
        env_file_close(env, file);
    }
    if (s == STATUS_OK) {
        s = env_dir_sync(env, dir);
    }
    return s == STATUS_OK ? env_dir_sync(env, data_dir) : s;
}

enum status sim_engine_open(void *ctx,
                            const char *data_dir,
                            struct store_engine **out_engine,
                            struct error *error)
{
    struct sim_env *e = ctx;
    enum status s = open_store(e, data_dir);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s/store: cannot open", data_dir);
    }
    struct sim_engine *engine = mem_alloc_zero(sizeof *engine);
    /* Only above an engine that may miss does the store cache and buffer as above RocksDB. */
    bool may_miss = e->options.miss_per_mille > 0 || sim_env_is_priced(e);
    engine->base.ops = may_miss ? &ops_elsewhere : &ops_cached;
    engine->inner = store_engine_mem_create(e->disk.medium);
    engine->machine = e;
    e->rows = engine->inner;
    e->open_snapshots = 0;
    if (may_miss) {
        store_engine_mem_miss(engine->inner, 0, 0); /* this wrapper picks the misses */
    }
    *out_engine = &engine->base;
    return STATUS_OK;
}
