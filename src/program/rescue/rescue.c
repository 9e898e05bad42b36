#include "program/rescue/rescue.h"

#include "base/endian.h"
#include "base/mem.h"
#include "program/rescue/catalog.h"
#include "program/rescue/standby.h"

#define DAMAGE_HINT "leave this directory out, or restore a backup"

static struct survivor *survivor_of(struct list *link)
{
    return container_of(link, struct survivor, link);
}

struct rescue *rescue_create(struct env *env)
{
    struct rescue *r = mem_alloc_zero(sizeof *r);
    r->env = env;
    list_init(&r->survivors);
    buf_init(&r->copies, BUF_UNBOUNDED);
    return r;
}

void rescue_destroy(struct rescue *r)
{
    ledger_deinit(&r->ledger);
    list_drain(link, &r->survivors) {
        struct survivor *v = survivor_of(link);
        node_rescue_destroy(v->node);
        if (v->engine != NULL) {
            v->engine->ops->destroy(v->engine);
        }
        mem_free(v);
    }
    buf_deinit(&r->copies);
    mem_free(r);
}

const struct survivor *rescue_holder(const struct rescue *r, const struct node_copy *copy)
{
    list_each(link, &r->survivors) {
        if ((size_t)(copy - r->choice.copies) < survivor_of(link)->copies_end) {
            return survivor_of(link);
        }
    }
    unreachable("each copy is of a survivor");
}

/* Names the directory in a failure. A halt is one too, and its reason says the most. */
static enum status blame(const struct survivor *v, enum status s, struct error *error)
{
    if (v->env.port.is_halted) {
        *error = v->env.halt;
        s = error->code;
    }
    return s == STATUS_OK ? s : error_wrap(error, s, "%s", v->dir);
}

/* ---- opening --------------------------------------------------------------------------------- */

static enum status hand_over_engine(void *ctx,
                                    const char *data_dir,
                                    struct store_engine **out_engine,
                                    struct error *error)
{
    struct survivor *v = ctx;
    (void)data_dir;
    (void)error;
    *out_engine = v->engine;
    v->engine = NULL;
    return STATUS_OK;
}

static const uint8_t *cluster_of(const struct survivor *v)
{
    return node_rescue_identity(v->node)->cluster;
}

enum status rescue_add(struct rescue *r,
                       const char *dir,
                       struct data_secret secret,
                       struct store_engine *engine,
                       struct error *error)
{
    struct survivor *v = mem_alloc_zero(sizeof *v);
    struct node_options options = {
        .config.data_dir = dir,
        .config.cache_memory = 2 * RESCUE_CACHE_BYTES,
        .data_secret = secret,
        .trailing_bytes = 1, /* No follower will ask for an entry. */
        .open_engine = hand_over_engine,
        .open_engine_ctx = v,
    };
    v->dir = dir;
    v->engine = engine;
    inert_env_init(&v->env, r->env);
    v->node = node_create(&v->env.port, &options);
    list_append(&r->survivors, &v->link);
    enum status s = node_rescue_open(v->node, DAMAGE_HINT, &r->copies, error);
    v->copies_end = r->copies.size / sizeof(struct node_copy);
    const struct survivor *first = survivor_of(r->survivors.next);
    if (s == STATUS_OK && memcmp(cluster_of(v), cluster_of(first), IDENTITY_ID_BYTES) != 0) {
        s = error_set(error, STATUS_INVALID, "it is of another cluster than %s", first->dir);
    }
    return blame(v, s, error);
}

/* ---- deciding -------------------------------------------------------------------------------- */

static enum status include(struct rescue *r,
                           const struct node_copy *copy,
                           struct slot_range slots,
                           struct error *error)
{
    struct backup_manifest *m = &r->manifest;
    const struct group_state *state = shard_rescue_state(copy->shard);
    enum status s = ledger_settle(&r->ledger, copy, error);
    s = s == STATUS_OK ? rescue_standby_settle(&r->choice, copy, error) : s;
    if (s == STATUS_OK && m->range_count == LIMIT_GROUPS) {
        s = error_set(error, STATUS_CORRUPT, "its groups do not fit those of the other survivors");
    }
    if (s == STATUS_OK && slots.end > 0) {
        m->ranges[m->range_count++] =
            (struct backup_range){state->operations, state->time_ms, .slots = slots};
    }
    m->time_ms = MAX(m->time_ms, state->time_ms);
    m->level = (uint8_t)MAX(m->level, state->level);
    if (state->maxmemory.version > m->settings.limit.version) {
        m->settings.limit = state->maxmemory;
    }
    return blame(rescue_holder(r, copy), s, error);
}

static struct backup_origin origin_of(const struct rescue *r, const struct node_copy *metadata)
{
    struct backup_origin origin = {
        .term = metadata->base.term,
        .index = metadata->base.index,
        .operations = shard_rescue_state(metadata->shard)->operations,
    };
    const struct node_copy *next = metadata + 1; /* Group 0 is the first of a survivor's copies. */
    if (next < r->choice.copies + rescue_holder(r, metadata)->copies_end) {
        origin.witness_operations = shard_rescue_state(next->shard)->operations;
        origin.witness_slot = next->slots.first;
    }
    return origin;
}

enum status rescue_decide(struct rescue *r, struct error *error)
{
    struct backup_manifest *m = &r->manifest;
    struct choice *c = &r->choice;
    enum status s = STATUS_OK;
    if (r->copies.size == 0) {
        return error_set(
            error,
            STATUS_INVALID,
            "no directory has a copy of any group; those amid a restore or an import do not count");
    }
    choice_make(c, (const void *)r->copies.data, r->copies.size / sizeof(struct node_copy));
    ledger_init(&r->ledger, c, LEDGER_BYTES_MAX);
    list_each(link, &r->survivors) {
        const struct survivor *v = survivor_of(link);
        if (s == STATUS_OK) {
            s = blame(v, node_rescue_visit_log(v->node, &r->ledger.visitor, error), error);
        }
    }
    for (size_t at = 0; at < BACKUP_ID_BYTES; at += sizeof(uint64_t)) {
        put_u64_le(m->id + at, env_random(r->env));
    }
    memcpy(m->cluster, cluster_of(survivor_of(r->survivors.next)), BACKUP_ID_BYTES);
    m->is_rescued = true;
    m->has_catalog = c->of_group[0] != NULL;
    if (s == STATUS_OK && m->has_catalog) {
        m->origin = origin_of(r, c->of_group[0]);
        s = include(r, c->of_group[0], (struct slot_range){0}, error);
    }
    for (struct slot_range slots = {0}; s == STATUS_OK && choice_next(c, &slots);) {
        if (c->of_slot[slots.first] != NULL) {
            s = include(r, c->of_slot[slots.first], slots, error);
        }
    }
    return s;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct writing {
    struct rescue *rescue;
    struct backup_writer *writer;
    void (*progress)(uint64_t done, uint64_t total);
    uint64_t total;
    struct record_chunk chunk;
};

static uint64_t estimate_bytes(const struct rescue *r)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < r->manifest.range_count; i++) {
        uint64_t bytes[BAND_COUNT];
        if (!shard_band_bytes(r->choice.of_slot[r->manifest.ranges[i].slots.first]->shard, bytes)) {
            return 0;
        }
        for (unsigned band = 0; band < BAND_COUNT; band++) {
            total += bytes[band];
        }
    }
    return total;
}

static enum status write_keys(struct writing *w,
                              uint8_t database,
                              struct slot_range slots,
                              struct error *error)
{
    const struct node_copy *copy = w->rescue->choice.of_slot[slots.first];
    uint64_t keys_left = shard_rescue_state(copy->shard)->databases[database].keys;
    if (keys_left == 0 || (copy->is_half_loaded && database != DATABASE_ZNODES)) {
        return STATUS_OK;
    }
    struct frozen_group group = shard_rescue_freeze(copy->shard);
    struct cut_request request = {.bytes = CUT_CHUNK_BYTES_MAX, .database = database};
    enum status read = STATUS_OK;
    enum status written = STATUS_OK;
    group.home.bounds = slots;
    do {
        read = frozen_group_read(&group, &request, &w->chunk);
        if (read == STATUS_OK) {
            written = backup_writer_add(w->writer, buf_bytes(&w->chunk.records), error);
        }
        keys_left -= w->chunk.reply.keys;
        request.at = w->chunk.reply.next;
        w->progress(backup_writer_counts(w->writer)->bytes, w->total);
    } while (read == STATUS_OK && written == STATUS_OK && request.at.has_key);
    store_snapshot_close(group.store, group.snapshot);
    bool is_whole = slots.first == copy->slots.first && slots.end == copy->slots.end;
    if (written != STATUS_OK || (read == STATUS_OK && (!is_whole || keys_left == 0))) {
        return written;
    }
    return error_set(error,
                     STATUS_CORRUPT,
                     "%s: rows of group %u are missing or unreadable; " DAMAGE_HINT,
                     rescue_holder(w->rescue, copy)->dir,
                     (unsigned)copy->group);
}

enum status rescue_write(struct rescue *r,
                         struct backup_writer *writer,
                         void (*progress)(uint64_t done, uint64_t total),
                         struct error *error)
{
    const struct node_copy *metadata = r->choice.of_group[0];
    struct writing w = {r, writer, progress, .total = estimate_bytes(r)};
    enum status s = backup_writer_begin(writer, &r->manifest, error);
    if (s == STATUS_OK && metadata != NULL) {
        s = rescue_catalog_write(metadata->shard, writer, error);
        if (s == STATUS_CORRUPT) {
            s = blame(rescue_holder(r, metadata), s, error);
        }
    }
    record_chunk_init(&w.chunk);
    for (uint8_t database = 0; database < DATABASES_STORED; database++) {
        for (uint32_t i = 0; i < r->manifest.range_count && s == STATUS_OK; i++) {
            s = write_keys(&w, database, r->manifest.ranges[i].slots, error);
        }
    }
    record_chunk_deinit(&w.chunk);
    return s == STATUS_OK ? backup_writer_finish(writer, error) : s;
}
