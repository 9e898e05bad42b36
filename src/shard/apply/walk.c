/*
 * This file collects the keys that an entry walks over (WALK in a transaction's body). They may not
 * be cached, and an entry cannot wait once it has begun to apply. They are therefore collected
 * beforehand, piece by piece, while no other entry of the group is applied. The entry's own changes
 * then keep the collection up to date.
 */
#include "base/assert.h"
#include "base/level.h"
#include "shard/apply/parts.h"
#include "shard/txn/internal.h"

/* Counts the keys that an entry names, since commands before the walk may delete them. */
struct named {
    uint64_t keys;
    uint64_t bytes;
};

static bool add_named(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct named *named = ctx;
    (void)is_written;
    if (database < LIMIT_DATABASES) {
        named->keys++;
        named->bytes += key.size;
    }
    return true;
}

static struct named count_named(struct shard *s, struct bytes entry)
{
    struct named named = {0};
    struct entry_reader reader;
    enum status status = entry_read(entry, &reader);
    for (uint32_t i = 0; status == STATUS_OK && i < reader.header.count; i++) {
        struct shard_command c;
        status = shard_read_command(s, &s->args, &reader, &c);
        if (status == STATUS_OK) {
            (void)shard_each_key(s, &c, add_named, &named);
        }
    }
    return named;
}

/*
 * A replica that is restored inside the entry collects at another moment (STEP-4). Both agree only
 * if keys count as they do in the walk itself. Earlier levels count their escaped form.
 */
static size_t key_bytes(struct shard *s, struct bytes row_key)
{
    struct keyspace space;
    buf_clear(&s->row_key, SIZE_MAX);
    bool is_exact =
        s->state.level >= LEVEL_PAGES && row_key_decode(row_key, &space, &s->row_key) == STATUS_OK;
    return is_exact ? s->row_key.size : row_key.size - ROW_KEY_PREFIX_BYTES;
}

/*
 * Returns OK once the whole database is collected, or is known to be so large that the walk is
 * refused whatever the entry deletes first.
 */
static enum status collect(struct shard *s, uint8_t database, const struct named *spare)
{
    struct view_local *v = &s->apply.view;
    struct walk *w = &s->fetches->walk;
    uint64_t keys = overlay_count(v, database, UINT64_MAX);
    if (keys > LIMIT_MULTI_WALK_KEYS + spare->keys) {
        return STATUS_OK;
    }
    while (keys > 0 && w->bytes <= LIMIT_MULTI_WALK_BYTES + spare->bytes) {
        struct omap_item item;
        enum status status = overlay_step(v, buf_bytes(&w->from), &(uint64_t){UINT64_MAX}, &item);
        if (status == STATUS_NOT_FOUND ||
            (status == STATUS_OK && row_key_is_beyond(&s->saved.home, item.key))) {
            break;
        }
        if (status != STATUS_OK) {
            return status;
        }
        if (item.value != NULL) {
            omap_put(&v->walked_rows, item.key, blob_ref(item.value));
            w->bytes += key_bytes(s, item.key);
        }
        buf_clear(&w->from, SIZE_MAX);
        buf_append_bytes(&w->from, item.key);
        buf_append(&w->from, "", 1); /* the next possible row */
    }
    bool is_complete = w->bytes <= LIMIT_MULTI_WALK_BYTES + spare->bytes;
    v->walked |= is_complete ? 1u << database : 0;
    return STATUS_OK;
}

static void begin_database(struct shard *s, uint8_t database)
{
    struct keyspace space = shard_keyspace(s, database);
    s->fetches->walk.bytes = 0;
    buf_clear(&s->fetches->walk.from, SIZE_MAX);
    row_key_append_prefix(&s->fetches->walk.from, &space, space.bounds.first, 0);
}

enum status shard_walk_entry(struct shard *s,
                             uint64_t index,
                             struct bytes entry,
                             uint32_t databases)
{
    struct walk *w = &s->fetches->walk;
    if (w->index != index) {
        view_local_begin_walk(&s->apply.view);
        w->index = index;
        w->database = 0;
        begin_database(s, 0);
    }
    struct named spare = count_named(s, entry);
    while (w->database < LIMIT_DATABASES) {
        bool is_walked = (databases & 1u << w->database) != 0;
        enum status status = is_walked ? collect(s, w->database, &spare) : STATUS_OK;
        if (status != STATUS_OK) {
            return status;
        }
        if (++w->database < LIMIT_DATABASES) {
            begin_database(s, w->database);
        }
    }
    return STATUS_OK;
}

void shard_walk_fetch(const struct shard *s, struct store_fetch *fetch)
{
    reached("shard: an entry waits for the keys of a database");
    fetch->is_seek = true;
    fetch->same_bytes = ROW_KEY_SPACE_BYTES;
    fetch->rows_wanted =
        s->state.databases[s->fetches->walk.database].keys + s->state.overlay.objects;
    overlay_fetch_step(&s->apply.view, buf_bytes(&s->fetches->walk.from), fetch);
}

void shard_walk_end(struct shard *s)
{
    if (s->apply.view.is_walking) {
        view_local_end_walk(&s->apply.view);
        buf_clear(&s->fetches->walk.from, 0);
        s->fetches->walk.index = 0;
    }
}
