/*
 * Tests EVICT and the sweep (EVICT-8, EVICT-9), on a shard that has to fetch every row. Each test
 * ends by comparing it with a replica that never misses.
 */
#include <stdio.h>

#include "script_world.h"
#include "shard/evict/parts.h"

#define NO ":0\r\n"
#define YES ":1\r\n"

static struct script_world sw;
static struct shard_world *const w = &sw.w;
static struct census *census;

static void configure(enum evict_policy policy, uint16_t databases)
{
    struct evict_settings settings = {w->shard->state.maxmemory.version + 1,
                                      0,
                                      policy,
                                      .databases = databases};
    struct buf encoded;
    buf_init(&encoded, KIB);
    evict_settings_append(&encoded, &settings);
    (void)shard_gather_alone(w->shard, COMMAND_ID_SETLIMIT, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

static void begin(enum evict_policy policy, uint16_t databases)
{
    (void)start_missing(&sw, 1000);
    census = census_create(NODE);
    w->shard->options.census = census;
    shard_raise_level(w->shard, LEVEL_EVICTION);
    configure(policy, databases);
    world_settle(w);
    expect(w, "MSET a 1 b 1", OK);
}

static void end(uint64_t evicted)
{
    CHECK_EQ(w->stats.keys_evicted, evicted);
    CHECK(shard_audit_bands(w->shard));
    stop(&sw);
    census_destroy(census);
}

/* Chooses a and b as they are now. */
static struct buf choose(uint64_t bytes)
{
    struct buf argument;
    buf_init(&argument, KIB);
    shard_evict_begin(w->shard, bytes, &argument);
    for (unsigned i = 0; i < 2; i++) {
        const char *key = i == 0 ? "a" : "b";
        struct txn_compare victim = {.version = version_at(w, key), .key = bytes_of_text(key)};
        txn_compare_append(&argument, &victim);
    }
    return argument;
}

static void evict(struct buf argument)
{
    world_push_out(w);
    (void)shard_gather_alone(w->shard, COMMAND_ID_EVICT, buf_bytes(&argument));
    buf_deinit(&argument);
    world_settle(w);
}

/* Takes turns as the node does. */
static void limit_to(uint64_t bytes)
{
    census_set_limit(census, bytes);
    for (unsigned i = 0; i < 100; i++) {
        shard_eviction_report(w->shard, w->shard->state.maxmemory.version);
        census_update(census, 1);
        shard_eviction_flush(w->shard);
        tick(w);
    }
}

static void add_keys(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "SET k%u 1", i);
        expect(w, text, OK);
    }
    world_push_out(w);
}

TEST(it_stops_when_it_has_enough)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    evict(choose(1));
    expect(w, "EXISTS a", NO);
    end(1);
}

/* The row is in the write buffer, on its way to the engine, or in the engine and the row cache. */
TEST(a_key_stays_gone_wherever_its_row_was)
{
    for (unsigned stage = 0; stage < 3; stage++) {
        struct blob *row = NULL;
        begin(EVICT_ALLKEYS_LRU, 1);
        world_push_out(w);
        w->store.options.cache_bytes = MIB;
        struct blob *name = blob_copy(shard_row_key(w->shard, 0, bytes_of_text("c")));
        struct bytes key = blob_bytes(name);
        row_cache_put(&w->store.cache, key, NULL);
        store_put(&w->store, key, blob_create(0));
        store_write_back_soon(&w->store);
        for (unsigned i = 0; i < stage; i++) {
            world_turn(w);
        }
        store_delete(&w->store, key);
        store_forget_deleted(&w->store, key);
        CHECK(omap_has(&w->store.active, key) == (stage > 0));
        CHECK_EQ(store_get(&w->store, key, &row), STATUS_NOT_FOUND);
        blob_unref(name);
        end(0);
    }
}

TEST(a_key_that_came_and_was_evicted_has_another_version)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    expect(w, "DEL a", YES);
    uint64_t watched = version_at(w, "a");
    uint64_t bystander = version_at(w, "c");
    expect(w, "SET a 2", OK);
    evict(choose(KIB));
    CHECK(version_at(w, "a") != watched);
    CHECK_EQ(version_at(w, "c"), bystander);
    end(2);
}

TEST(a_key_that_has_changed_stays)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    struct buf chosen = choose(KIB);
    expect(w, "SET a 2", OK);
    evict(chosen);
    expect(w, "EXISTS a", YES);
    end(1);
}

TEST(a_locked_key_stays)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    struct buf chosen = choose(KIB);
    check_prepare(w, 1, "EXISTS a", TXN_STATE_YES, YES);
    evict(chosen);
    limit_to(1);
    expect(w, "EXISTS a", YES);
    CHECK(w->shard->eviction->rests_until_us > 0 && !census_is_exhausted(census));
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    limit_to(1);
    end(2);
}

TEST(a_choice_by_earlier_settings_is_void)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    struct buf chosen = choose(KIB);
    configure(EVICT_ALLKEYS_LRU, 1);
    evict(chosen);
    end(0);
}

TEST(spared_keys_stay_whoever_chooses_them)
{
    begin(EVICT_ALLKEYS_LRU, 2);
    evict(choose(KIB));
    end(0);
    begin(EVICT_VOLATILE_LRU, 1);
    expect(w, "EXPIRE b 100", YES);
    evict(choose(KIB));
    end(1);
}

TEST(no_entry_names_a_database_of_the_group_itself)
{
    begin(EVICT_ALLKEYS_LRU, EVICT_ALL_DATABASES);
    struct buf chosen = choose(KIB);
    CHECK_EQ(shard_evict_validate(w->shard, buf_bytes(&chosen)), STATUS_OK);
    CHECK_EQ(shard_evict_validate(w->shard, bytes_of(chosen.data, chosen.size - 1)),
             STATUS_CORRUPT);
    txn_compare_append(&chosen, &(struct txn_compare){DATABASE_MARKS, .key = bytes_of_text("a")});
    CHECK_EQ(shard_evict_validate(w->shard, buf_bytes(&chosen)), STATUS_CORRUPT);
    buf_deinit(&chosen);
    end(0);
}

TEST(the_sweep_takes_what_is_needed_and_then_is_idle)
{
    begin(EVICT_ALLKEYS_LRU, 1);
    uint64_t oldest = shard_bytes(w->shard);
    fake_env_advance(&w->env, 5000);
    add_keys(40);
    limit_to(shard_bytes(w->shard) - oldest);
    expect(w, "EXISTS a b", NO);
    shard_eviction_flush(w->shard);
    CHECK(sweep_is_idle(w->shard));
    end(2);
}

/* With 40 other keys it goes over the index. */
TEST(expiring_fields_make_no_key_volatile)
{
    for (unsigned others = 0; others <= 40; others += 40) {
        begin(EVICT_VOLATILE_TTL, 1);
        expect(w, "HSETEX h EX 100 FIELDS 1 f 1", YES);
        expect(w, "EXPIRE a 100", YES);
        add_keys(others);
        limit_to(1);
        CHECK(w->stats.keys_evicted == 1 && census_is_exhausted(census));
        CHECK_EQ(shard_room(w->shard, 1), SHARD_ROOM_NONE);
        expect(w, "EXPIRE h 1000", YES);
        limit_to(1);
        end(2);
    }
}

TEST(lost_writes_give_the_window_back)
{
    struct ask set;
    begin(EVICT_ALLKEYS_LRU, 1);
    limit_to(KIB);
    ask(w, &set, "SET c 1");
    shard_room_take(w->shard, KIB);
    shard_eviction_report(w->shard, 1);
    CHECK_EQ(shard_room(w->shard, 1), SHARD_ROOM_SOON);
    world_lose(w);
    check_verdict(&set, SHARD_REFUSED);
    CHECK(census->in_flight == 0 && census->groups[GROUP].node == 0);
    world_win(w);
    end(0);
}
