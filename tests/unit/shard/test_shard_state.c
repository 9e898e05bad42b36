/* Tests the state as rows: write-backs, restarts, generations and leftovers. */
#include "base/endian.h"
#include "base/level.h"
#include "command/locks.h"
#include "model/format/state_row.h"
#include "shard_random.h"

#define OK "+OK\r\n"
#define NIL "$-1\r\n"
#define TEXT_BYTES 128u

/* ---- write-backs ----------------------------------------------------------------------------- */

static void write_back(struct shard_world *w)
{
    store_write_back_soon(&w->store);
    world_turn(w);
}

/* A group that did not change writes nothing, and one that never had an entry has no rows. */
TEST(write_back_puts_rows_of_what_changed)
{
    struct shard_world w;
    world_start(&w);
    write_back(&w);
    CHECK_EQ(w.store.stats.write_backs, 1u);
    CHECK_EQ(w.store.stats.written_back_rows, 0u);
    check_command(&w, "SET k v", OK);
    write_back(&w);
    CHECK_EQ(w.store.stats.written_back_rows, 4u); /* the key, a gateway, its request, the group */
    CHECK_EQ(w.replica.written_back, 1u);
    write_back(&w);
    write_back(&w);
    CHECK_EQ(w.store.stats.written_back_rows, 4u);
    CHECK_EQ(w.replica.synced, 0u);
    world_stop(&w);
}

/* A write-back starts within one turn, so saving all deletions must not be left to it. */
TEST(write_back_begins_at_once_after_deletions)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    shard_raise_level(w.shard, LEVEL_DELETIONS);
    world_settle(&w);
    check_command(&w, "MSET a 1 b 2 c 3 d 4 e 5 f 6", OK);
    ask(&w, &a, "DEL a b c d e f");
    shard_flush(w.shard);
    world_apply_all(&w);
    check_reply(&a, ":6\r\n");
    uint64_t rows = w.store.active.count;
    shard_write_back_starts(w.shard, false);
    CHECK_EQ(w.store.active.count - rows, 3u); /* a gateway, its request, the group */
    world_stop(&w);
}

/* The replica is told the applied index from the start of the write-back, not from its end. */
TEST(written_back_is_what_went_in)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    check_command(&w, "SET k 1", OK);
    store_sync_soon(&w.store);
    store_flush(&w.store);
    ask(&w, &a, "SET k 2"); /* applied while the worker writes */
    shard_flush(w.shard);
    world_apply_all(&w);
    check_reply(&a, OK);
    CHECK(fake_env_run(&w.env));
    CHECK_EQ(w.replica.written_back, 1u);
    CHECK_EQ(w.replica.synced, 0u);
    /* A write-back that runs during a sync is not covered by that sync. */
    store_flush(&w.store);
    store_write_back_soon(&w.store);
    store_flush(&w.store);
    fake_env_run_all(&w.env);
    CHECK_EQ(w.replica.written_back, 2u);
    CHECK_EQ(w.replica.synced, 1u);
    store_sync_soon(&w.store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
    }
    CHECK_EQ(w.replica.synced, 2u);
    world_stop(&w);
}

/* ---- restarts -------------------------------------------------------------------------------- */

/* Power goes: of the batches since the last sync the first `keep` are left. */
static void crash(struct shard_world *w, size_t keep)
{
    shard_stop(w->shard);
    shard_destroy(w->shard);
    store_deinit(&w->store);
    w->env.job_count = 0;
    size_t pending = store_medium_pending(w->medium);
    store_medium_crash(w->medium, keep < pending ? keep : pending);
    w->replica.is_leader = false;
    w->replica.is_held = false;
    w->replica.confirmed = 0;
    w->replica.written_back = 0;
    w->replica.pending_bytes = 0;
    world_open(w);
}

static enum status restore(struct shard_world *w, uint32_t generation, struct replica_base *out)
{
    struct error error = {0};
    enum status s = shard_replica_events()->restore(w->shard, generation, out, &error);
    CHECK_EQ(s == STATUS_CORRUPT, strstr(error.text, "dougong rebuild") != NULL);
    CHECK_EQ(s == STATUS_UNSUPPORTED, strstr(error.text, "upgrade") != NULL);
    return s;
}

/* What is behind the base is applied again, from the log. */
static void replay(struct shard_world *w, uint64_t base, uint64_t applied)
{
    struct replica *r = &w->replica;
    CHECK(base >= r->synced && base <= applied);
    for (uint64_t i = base + 1; i <= r->index_last; i++) {
        r->pending_bytes += r->entries[i].size;
    }
    r->index_applied = base;
    r->synced = 0;
    world_apply(w, applied);
    CHECK_EQ(r->index_applied, applied); /* Every row is cached here. */
    shard_drop_leftovers(w->shard);
    store_ready(&w->store);
}

/* The state, and what is remembered of requests, come back from rows alone. */
TEST(restart_from_rows)
{
    struct shard_world w;
    struct ask a;
    struct replica_base base;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v PX 100", OK);
    ask(&w, &a, "INCR n");
    struct request_id id = a.id;
    world_settle(&w);
    check_reply(&a, ":1\r\n");
    w.watermark = 1;
    fake_env_advance(&w.env, 200);
    check_command(&w, "INCR n", ":2\r\n");
    uint64_t hash = shard_hash(w.shard);
    store_sync_soon(&w.store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
    }
    CHECK_EQ(w.replica.synced, 3u);
    crash(&w, 0);
    CHECK_EQ(restore(&w, 0, &base), STATUS_OK);
    CHECK_EQ(base.index, 3u);
    CHECK_EQ(base.term, 1u);
    CHECK_EQ(base.config.index, 1u);
    CHECK_EQ(base.config.count, 1u);
    CHECK_EQ(shard_hash(w.shard), hash);
    replay(&w, base.index, 3);
    world_win(&w);
    ask_again(&w, &a, "INCR n", id);
    world_settle(&w);
    check_reply(&a, ":1\r\n"); /* the remembered reply */
    id.sequence = 1;
    ask_again(&w, &a, "SET k again", id);
    world_settle(&w);
    /* This request is below its acked watermark. */
    CHECK(strncmp((const char *)a.reply.data, "-UNKNOWNRESULT", 14) == 0);
    buf_deinit(&a.reply);
    check_command(&w, "MGET n k", "*2\r\n$1\r\n2\r\n$-1\r\n");
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* Flush epochs and counters come back, so that what was flushed stays away, and the rest there. */
TEST(restart_keeps_flushes)
{
    struct shard_world w;
    struct replica_base base;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET gone v PX 100000", OK);
    write_back(&w);
    struct keyspace space = shard_keyspace(w.shard, 0);
    view_local_begin(&w.shard->apply.view, &space, w.shard->state.time_ms, 0);
    view_flush(&w.shard->apply.view.base);
    check_command(&w, "SET k v PX 100000", OK);
    check_command(&w, "SET n v", OK);
    uint64_t hash = shard_hash(w.shard);
    store_sync_soon(&w.store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
    }
    crash(&w, 0);
    CHECK_EQ(restore(&w, 0, &base), STATUS_OK);
    CHECK_EQ(shard_hash(w.shard), hash);
    check_databases(&w);
    CHECK_EQ(shard_counts(w.shard, 0).keys, 2u);
    CHECK_EQ(shard_counts(w.shard, 0).expiring, 1u);
    replay(&w, base.index, 3);
    world_win(&w);
    check_command(&w, "MGET gone k n", "*3\r\n$-1\r\n$1\r\nv\r\n$1\r\nv\r\n");
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* ACQUIRE gives the lock a holder, and BREAK ends it. */
static void change_lock(struct shard_world *w, enum lock_verb verb)
{
    struct lock_request request = {verb, .ttl_ms = 60000, .count = 1, .owner = bytes_of_text("me")};
    const struct command *carrier = lock_carrier(verb);
    struct ask a = {.world = w, .id = {NODE, START_NUMBER, ++w->sequence}};
    struct entry_command c = {
        .id = (uint16_t)carrier->id,
        .semantics = carrier->semantics,
        .resp = 2,
        .request = a.id,
        .arg_count = 1,
    };
    struct buf argument;
    buf_init(&argument, SIZE_MAX / 2);
    buf_init(&a.bytes, SIZE_MAX / 2);
    buf_init(&a.reply, SIZE_MAX / 2);
    lock_request_append(&argument, &request);
    lock_name_append(&argument, bytes_of_text("name"));
    entry_append(&a.bytes, &c, &(struct bytes){argument.data, argument.size});
    submit(&a);
    world_settle(w);
    CHECK_EQ(lock_table_rows(w->shard->state.locks), verb == LOCK_ACQUIRE ? 1u : 0u);
    buf_deinit(&a.reply);
    buf_deinit(&argument);
}

static void restart_as_leader(struct shard_world *w)
{
    struct replica_base base;
    uint64_t hash = shard_hash(w->shard);
    world_restart(w);
    CHECK_EQ(restore(w, 0, &base), STATUS_OK);
    replay(w, base.index, base.index);
    CHECK_EQ(shard_hash(w->shard), hash);
    world_win(w);
}

/* A lease that ends leaves a deletion only if the engine has its row. */
TEST(restart_has_no_ended_lease)
{
    struct shard_world w;
    struct replica_base base;
    world_start_missing(&w, store_medium_create(), 0);
    shard_raise_level(w.shard, LEVEL_LOCKS);
    world_settle(&w);
    uint64_t rows = w.store.active.count;
    change_lock(&w, LOCK_ACQUIRE);
    change_lock(&w, LOCK_BREAK);
    CHECK_EQ(w.store.active.count, rows);
    change_lock(&w, LOCK_ACQUIRE);
    write_back(&w);
    change_lock(&w, LOCK_BREAK);
    restart_as_leader(&w);
    change_lock(&w, LOCK_ACQUIRE);
    restart_as_leader(&w);
    change_lock(&w, LOCK_BREAK);
    uint64_t applied = w.replica.index_applied;
    crash(&w, 0);
    CHECK_EQ(restore(&w, 0, &base), STATUS_OK);
    CHECK_EQ(lock_table_rows(w.shard->state.locks), 1u);
    replay(&w, base.index, applied); /* The lease ends before any write-back of this process. */
    restart_as_leader(&w);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(restart_without_rows)
{
    struct shard_world w;
    struct replica_base base = {.index = 5};
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK); /* never synced */
    uint64_t hash = shard_hash(w.shard);
    crash(&w, 0);
    CHECK_EQ(restore(&w, 0, &base), STATUS_OK);
    CHECK_EQ(base.index, 0u);
    replay(&w, 0, 1);
    CHECK_EQ(shard_hash(w.shard), hash);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* Jobs of the store end, or do not, at any moment. */
static void random_store_event(struct shard_world *w, struct prng *p)
{
    if (prng_chance(p, 300)) {
        store_write_back_soon(&w->store);
    }
    if (prng_chance(p, 200)) {
        store_sync_soon(&w->store);
    }
    store_flush(&w->store);
    while (prng_chance(p, 600) && fake_env_run(&w->env)) {
    }
}

/*
 * Crashes at any moment, with any number of unsynced batches kept: the rows are always the state at
 * some index at or behind the last one that was told to be durable, and the log leads from there to
 * where a replica stands that never crashed.
 */
TEST(crashes_at_random_moments)
{
    static const unsigned misses[] = {0, 300};
    for (unsigned m = 0; m < 2; m++) {
        struct shard_world *w = mem_alloc(sizeof *w);
        struct shard_world *twin = mem_alloc(sizeof *twin);
        struct prng prng;
        unsigned bases = 0;
        prng_init(&prng, 77 + m);
        world_start_missing(w, store_medium_create(), misses[m]);
        world_start(twin);
        world_lose(twin);
        for (unsigned round = 0; round < 150; round++) {
            (void)random_burst(w, &prng);
            random_store_event(w, &prng);
            while (twin->replica.index_applied < w->replica.index_applied) {
                uint64_t index = ++twin->replica.index_applied;
                struct bytes entry = buf_bytes(&w->replica.entries[index]);
                CHECK_EQ(shard_replica_events()->apply(twin->shard, index, entry), STATUS_OK);
            }
            if (prng_chance(&prng, 300)) {
                struct replica_base base;
                uint64_t applied = w->replica.index_applied;
                uint64_t clock_ms = w->env.wall_ms;
                crash(w, (size_t)prng_below(&prng, store_medium_pending(w->medium) + 1));
                w->env.wall_ms = 1; /* replay asks no clock */
                CHECK_EQ(restore(w, 0, &base), STATUS_OK);
                bases += base.index > 0 ? 1 : 0;
                replay(w, base.index, applied);
                w->env.wall_ms = clock_ms;
                CHECK_EQ(shard_hash(w->shard), shard_hash(twin->shard));
                check_databases(w);
                world_win(w);
            }
        }
        CHECK(bases > 20);
        struct store_medium *medium = w->medium;
        world_stop(twin);
        world_stop(w);
        store_medium_destroy(medium);
        mem_free(twin);
        mem_free(w);
    }
}

/* ---- generations ----------------------------------------------------------------------------- */

static bool has_generation(struct shard_world *w, uint32_t generation)
{
    struct buf from;
    struct omap_item item;
    buf_init(&from, 64);
    row_key_append_generation(&from, GROUP, generation);
    enum status s = store_seek(&w->store, buf_bytes(&from), 0, &item);
    bool has = s == STATUS_OK && memcmp(item.key.data, from.data, ROW_GENERATION_BYTES) == 0;
    buf_deinit(&from);
    return has;
}

/* LOG-15: the staged rows become the state; those of before go; a restart finds the new ones. */
TEST(install_switches_the_generation)
{
    struct shard_world sender;
    struct shard_world w;
    struct ask a;
    struct replica_base base;
    uint32_t generation = 0;
    world_start(&sender);
    check_command(&sender, "SET k new", OK);
    ask(&sender, &a, "INCR n");
    world_settle(&sender);
    struct request_id id = a.id;
    check_reply(&a, ":1\r\n");
    write_back(&sender);

    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k old", OK);
    check_command(&w, "SET gone old", OK);
    write_back(&w);
    world_lose(&w);
    const struct replica_events *events = shard_replica_events();
    CHECK(!events->is_staged(w.shard, 2, 1, &generation));
    world_stage(&w, &sender, 7);
    CHECK(!events->is_staged(w.shard, 3, 1, &generation));
    CHECK(!events->is_staged(w.shard, 2, 2, &generation));
    CHECK(events->is_staged(w.shard, 2, 1, &generation));
    CHECK_EQ(generation, 7u);
    CHECK(has_generation(&w, 0));
    CHECK_EQ(restore(&w, 7, &base), STATUS_OK);
    CHECK_EQ(base.index, 2u);
    w.replica.index_applied = 2;
    CHECK_EQ(shard_hash(w.shard), shard_hash(sender.shard)); /* whatever the generation's number */
    CHECK(!has_generation(&w, 0));
    world_win(&w);
    ask_again(&w, &a, "INCR n", id);
    world_settle(&w);
    check_reply(&a, ":1\r\n");
    check_command(&w, "MGET k gone n", "*3\r\n$3\r\nnew\r\n$-1\r\n$1\r\n1\r\n");
    check_command(&w, "INCR n", ":2\r\n");

    uint64_t hash = shard_hash(w.shard);
    uint64_t applied = w.replica.index_applied;
    store_sync_soon(&w.store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
    }
    crash(&w, 0);
    CHECK_EQ(restore(&w, 7, &base), STATUS_OK);
    CHECK_EQ(base.index, applied);
    CHECK_EQ(shard_hash(w.shard), hash);
    CHECK(!has_generation(&w, 0));
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
    world_stop(&sender);
}

/* A write-back that began before the install tells the replica nothing about the new rows. */
TEST(install_during_a_write_back)
{
    struct shard_world sender;
    struct shard_world w;
    struct replica_base base;
    world_start(&sender);
    check_command(&sender, "INCR n", ":1\r\n");
    check_command(&sender, "INCR n", ":2\r\n");
    write_back(&sender);
    world_start(&w);
    check_command(&w, "SET k old", OK);
    world_lose(&w);
    world_stage(&w, &sender, 1);
    store_sync_soon(&w.store);
    store_flush(&w.store);
    CHECK_EQ(restore(&w, 1, &base), STATUS_OK);
    w.replica.index_applied = base.index;
    fake_env_run_all(&w.env);
    CHECK_EQ(w.replica.written_back, 0u);
    CHECK_EQ(w.replica.synced, 0u);
    world_stop(&w);
    world_stop(&sender);
}

/* A crash between the staging and the INSTALL, or between the INSTALL and the drop. */
TEST(leftovers_are_dropped)
{
    static const uint32_t generations[] = {0, 3, 4, UINT32_MAX};
    struct shard_world w;
    struct replica_base base;
    for (unsigned g = 0; g < 4; g++) {
        world_start(&w);
        w.store.is_starting = true;
        CHECK_EQ(restore(&w, generations[g], &base), STATUS_OK);
        for (unsigned i = 0; i < 4; i++) {
            struct buf key;
            struct keyspace space = {.group = GROUP, .generation = generations[i]};
            buf_init(&key, 256);
            row_key_append(&key, &space, bytes_of_text("k"));
            store_put(&w.store, buf_bytes(&key), blob_create(0));
            key.data[1]--; /* of another group */
            store_put(&w.store, buf_bytes(&key), blob_create(0));
            key.data[1] += 2;
            store_put(&w.store, buf_bytes(&key), blob_create(0));
            buf_deinit(&key);
        }
        shard_drop_leftovers(w.shard);
        for (unsigned i = 0; i < 4; i++) {
            CHECK_EQ(has_generation(&w, generations[i]), i == g);
        }
        write_back(&w);
        struct omap_item item;
        unsigned rows = 0;
        struct buf at;
        buf_init(&at, 256);
        while (store_seek(&w.store, buf_bytes(&at), 0, &item) == STATUS_OK) {
            rows++;
            buf_clear(&at, SIZE_MAX);
            buf_append_bytes(&at, item.key);
            buf_append(&at, "", 1);
        }
        buf_deinit(&at);
        CHECK_EQ(rows, 9u); /* ours, and all of both neighbours */
        world_stop(&w);
    }
}

TEST(wants_install_is_passed_on)
{
    struct shard_world w;
    world_start(&w);
    shard_replica_events()->wants_install(w.shard, 0x20003);
    CHECK_EQ(w.snapshots.offered, 0x20003u);
    world_stop(&w);
}

/* ---- rows that cannot be ----------------------------------------------------------------------
 */

static void put_head_row(struct shard_world *w, uint8_t kind, const void *value, size_t size)
{
    struct buf key;
    struct blob *blob = blob_create(size);
    memcpy(blob->data, value, size);
    buf_init(&key, 64);
    row_key_append_generation(&key, GROUP, 0);
    buf_append(&key, &kind, 1);
    store_put(&w->store, buf_bytes(&key), blob);
    buf_deinit(&key);
}

static enum status restore_with(uint8_t kind, const void *value, size_t size)
{
    struct shard_world w;
    struct replica_base base = {.index = 5};
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK);
    write_back(&w);
    put_head_row(&w, kind, value, size);
    write_back(&w);
    world_turn(&w);
    write_back(&w);
    crash(&w, SIZE_MAX);
    enum status s = restore(&w, 0, &base);
    CHECK(s == STATUS_OK || base.index == 5); /* outputs are untouched */
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
    return s;
}

TEST(restore_refuses_what_cannot_be)
{
    struct buf good;
    struct state_row row = {.base = base_at(1), .time_ms = 7, .operations = 8};
    buf_init(&good, 256);
    state_row_encode(&good, &row);
    CHECK_EQ(restore_with(ROW_KIND_GROUP, good.data, good.size), STATUS_OK);
    good.data[0] = 99; /* MOVE-3 */
    CHECK_EQ(restore_with(ROW_KIND_GROUP, good.data, good.size), STATUS_UNSUPPORTED);
    CHECK_EQ(restore_with(ROW_KIND_GROUP, "\x02hort", 5), STATUS_CORRUPT);
    CHECK_EQ(restore_with(ROW_KIND_TXN, "its key is too short", 20), STATUS_CORRUPT);
    CHECK_EQ(restore_with('a', "of a newer build", 16), STATUS_UNSUPPORTED);
    buf_deinit(&good);
}

/* Rows without the one that says how far they go are nobody's state. */
TEST(restore_without_the_groups_row)
{
    struct shard_world w;
    struct replica_base base;
    struct buf key;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK);
    write_back(&w);
    buf_init(&key, 64);
    row_key_append_group(&key, GROUP, 0);
    store_delete(&w.store, buf_bytes(&key));
    write_back(&w);
    world_turn(&w);
    write_back(&w);
    crash(&w, SIZE_MAX);
    CHECK_EQ(restore(&w, 0, &base), STATUS_CORRUPT);
    buf_deinit(&key);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* Objects whose head rows are gone without a word are not taken for a group that begins. */
TEST(restore_of_objects_alone)
{
    struct shard_world w;
    struct replica_base base;
    struct buf key;
    struct keyspace space = {.group = GROUP};
    world_start_missing(&w, store_medium_create(), 0);
    buf_init(&key, 256);
    row_key_append(&key, &space, bytes_of_text("k"));
    store_put(&w.store, buf_bytes(&key), blob_create(0));
    write_back(&w);
    crash(&w, SIZE_MAX);
    CHECK_EQ(restore(&w, 0, &base), STATUS_CORRUPT);
    CHECK_EQ(restore(&w, 1, &base), STATUS_OK);
    buf_deinit(&key);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* Bit rot in a head row: said at start, never loaded. */
TEST(restore_of_rotten_rows)
{
    struct shard_world w;
    struct replica_base base;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK);
    store_sync_soon(&w.store);
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
    }
    CHECK(store_medium_rot(w.medium, 0)); /* The first row belongs to the client session table. */
    crash(&w, 0);
    CHECK_EQ(restore(&w, 0, &base), STATUS_CORRUPT);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}
