/* These tests show what becomes of writes once the census says that they must wait or fail. */
#include "model/evict/census.h"
#include "script_world.h"
#include "shard/evict/eviction.h"

#define OOM "-" ERROR_OOM "\r\n"
#define ROOMY ((uint64_t)MIB)

static struct script_world world;
static struct census *census;

static void set_limit(struct shard_world *w, uint64_t max_bytes)
{
    struct evict_settings settings = {shard_limit(w->shard)->version + 1,
                                      max_bytes,
                                      .databases = 1};
    shard_offer_limit(w->shard, &settings);
    world_settle(w);
    census_set_limit(census, max_bytes);
    shard_eviction_report(w->shard, settings.version);
    census_update(census, env_now_us(&w->env.base));
}

static struct shard_world *start_limited(uint64_t max_bytes)
{
    struct shard_world *w = start(&world);
    w->shard->options.census = census = census_create(1);
    shard_raise_level(w->shard, LEVEL_EVICTION);
    world_settle(w);
    set_limit(w, max_bytes);
    return w;
}

static void stop_limited(void)
{
    stop(&world);
    census_destroy(census);
}

static void make_room(struct shard_world *w)
{
    census_settle(census, ROOMY);
    shard_eviction_flush(w->shard);
    world_settle(w);
}

TEST(all_copies_of_a_write_get_one_answer)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask ran;
    struct ask denied;
    struct ask copy;
    ask(w, &ran, "INCR n");
    set_limit(w, 1);
    ask_again(w, &copy, "INCR n", ran.id);
    ask(w, &denied, "INCR n");
    set_limit(w, ROOMY);
    check_reply(&ran, ":1\r\n");
    check_reply(&copy, ":1\r\n");
    check_reply(&denied, OOM);
    ask_again(w, &copy, "INCR n", denied.id);
    world_settle(w);
    check_reply(&copy, OOM);
    check_command(w, "INCR n", ":2\r\n");
    stop_limited();
}

TEST(a_group_that_still_counts_its_keys_denies_too)
{
    struct shard_world *w = start_limited(KIB);
    struct database *d = &w->shard->state.databases[0];
    struct ask denied;
    check_command(w, "SETRANGE k 1000 v", ":1001\r\n");
    d->uncounted++;
    shard_eviction_report(w->shard, shard_limit(w->shard)->version);
    census_update(census, env_now_us(&w->env.base));
    ask(w, &denied, "INCR n");
    CHECK_EQ(w->shard->stats->writes_denied, 1u);
    d->uncounted--;
    world_settle(w);
    check_reply(&denied, OOM);
    stop_limited();
}

TEST(a_waiting_write_holds_back_only_its_pipeline)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask set;
    struct ask del;
    census_admit(census, ROOMY);
    w->order_token = 1;
    ask(w, &set, "SET k v");
    ask(w, &del, "DEL k");
    w->order_token = 2;
    check_command(w, "DEL k", ":0\r\n");
    check_reply(&del, NULL);
    make_room(w);
    check_reply(&set, "+OK\r\n");
    check_reply(&del, ":1\r\n");
    stop_limited();
}

TEST(a_continuation_waits_for_its_pipeline_behind_the_writes_of_others)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask a[3];
    census_admit(census, ROOMY);
    w->order_token = 1;
    ask(w, &a[0], "SET k v");
    w->order_token = 2;
    ask(w, &a[1], "SET other v");
    w->order_token = 1;
    w->is_continuation = true;
    ask(w, &a[2], "DEL k");
    make_room(w);
    check_reply(&a[0], "+OK\r\n");
    check_reply(&a[1], "+OK\r\n");
    check_reply(&a[2], ":1\r\n");
    stop_limited();
}

TEST(a_script_waits_for_room_and_then_runs_once)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask a;
    check_command(w, "RPUSH l a b", ":2\r\n");
    census_admit(census, ROOMY);
    eval(w, &a, "redis.call('lpop', KEYS[1]) return redis.call('rpush', KEYS[1], 'c')", "1 l");
    tick(w);
    tick(w);
    world_settle(w);
    check_reply(&a, NULL);
    make_room(w);
    expect_answer(w, &a, ":2\r\n");
    stop_limited();
}

TEST(waiting_writes_are_refused_with_the_leadership_and_beyond_their_bound)
{
    static uint8_t value[MIB];
    static struct ask asks[ADMISSION_BYTES_MAX / MIB + 1];
    const size_t last = sizeof asks / sizeof asks[0] - 1;
    struct bytes args[] = {bytes_of_text("SET"), bytes_of_text("k"), bytes_of(value, sizeof value)};
    struct shard_world *w = start_limited(2 * ROOMY);
    census_admit(census, ROOMY);
    for (size_t i = 0; i <= last; i++) {
        ask_args(w, &asks[i], args, 3, (struct request_id){0}, 0);
        CHECK_EQ(asks[i].is_done, i == last);
    }
    world_lose(w);
    for (size_t i = 0; i <= last; i++) {
        check_verdict(&asks[i], SHARD_REFUSED);
    }
    stop_limited();
}

/* Does what a node does in a turn, and applies what that has admitted. */
static void take_turn(struct shard_world *w)
{
    shard_eviction_report(w->shard, shard_limit(w->shard)->version);
    census_update(census, env_now_us(&w->env.base));
    shard_eviction_flush(w->shard);
    world_settle(w);
}

TEST(writes_behind_a_lock_take_room_as_they_leave_the_queue)
{
    struct shard_world *w = start_limited(KIB);
    struct ask asks[4];
    check_prepare(w, 1, "EXISTS a b c", TXN_STATE_YES, ":0\r\n");
    ask(w, &asks[0], "SETRANGE a 599 v");
    ask(w, &asks[1], "SETRANGE b 599 v");
    ask(w, &asks[2], "SETRANGE c 599 v");
    ask(w, &asks[3], "DEL c");
    check_command(w, "INCR unlocked", ":1\r\n");
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    for (unsigned i = 0; i < 3; i++) {
        CHECK(!asks[i].is_done && !asks[3].is_done);
        take_turn(w);
        check_reply(&asks[i], i < 2 ? ":600\r\n" : OOM);
    }
    check_reply(&asks[3], ":0\r\n");
    stop_limited();
}

TEST(a_copy_counts_a_source_that_is_still_in_flight)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask asks[4];
    ask(w, &asks[0], "SETRANGE a 11999 v");
    ask(w, &asks[1], "COPY a b");
    ask(w, &asks[2], "COPY b c");
    ask(w, &asks[3], "COPY c d");
    CHECK(w->shard->stats->room_waits > 0);
    for (unsigned i = 0; i < 4; i++) {
        take_turn(w);
        check_reply(&asks[i], i == 0 ? ":12000\r\n" : ":1\r\n");
    }
    take_turn(w);
    CHECK_EQ(census->in_flight, 0u);
    stop_limited();
}

TEST(a_chain_of_copies_keeps_its_size_when_its_origin_is_applied)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask asks[3];
    ask(w, &asks[0], "SETRANGE a 4999 v");
    shard_eviction_report(w->shard, shard_limit(w->shard)->version);
    world_turn(w);
    ask(w, &asks[1], "COPY a b");
    world_apply_all(w);
    check_reply(&asks[0], ":5000\r\n");
    CHECK(!asks[1].is_done);
    uint64_t before = census->in_flight;
    ask(w, &asks[2], "COPY b c");
    CHECK(census->in_flight >= before + 5000);
    take_turn(w);
    check_reply(&asks[1], ":1\r\n");
    check_reply(&asks[2], ":1\r\n");
    stop_limited();
}

TEST(joined_scripts_that_add_too_much_are_sent_back)
{
    struct shard_world *w = start_limited(ROOMY);
    struct ask a;
    struct work k;
    work_init(&k);
    work_add_script(&k, "redis.call('setrange', KEYS[1], 16000, 1)", "1 a");
    work_add_script(&k, "redis.call('setrange', KEYS[1], 16000, 1)", "1 b");
    is_joined = true;
    ask_run(w, &a, &k, (struct request_id){0});
    is_joined = false;
    await(w, &a);
    check_answer(&a, TXN_STATE_NONE, "");
    expect(w, "EXISTS a b", ":0\r\n");
    stop_limited();
}

TEST(late_settings_change_nothing)
{
    struct shard_world *w = start_limited(ROOMY);
    struct buf late;
    struct ask a;
    buf_init(&late, KIB);
    evict_settings_append(&late, &(struct evict_settings){1, 1, EVICT_ALLKEYS_LRU, .databases = 1});
    ask_internal(w, &a, COMMAND_ID_SETLIMIT, buf_bytes(&late), (struct request_id){0}, 0);
    await(w, &a);
    CHECK_EQ(shard_limit(w->shard)->max_bytes, ROOMY);
    buf_deinit(&a.reply);
    buf_deinit(&late);
    stop_limited();
}
