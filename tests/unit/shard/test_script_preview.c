/* Tests when the leader commits a preview. stop() compares it with a replica that has none. */
#include <stdio.h>

#include "script_world.h"

#define PUSH "return redis.call('rpush', KEYS[1], 'x')"
#define FILL "for i = 1, 40 do redis.call('rpush', KEYS[1], string.rep('v', 500)) end"

static void on_point(void *ctx, const struct coverage_point *point)
{
    if (strstr(point->what, "commits the draft") != NULL) {
        *(uint64_t *)ctx = point->count;
    }
}

static uint64_t previews_committed(void)
{
    uint64_t count = 0;
    reached_each(on_point, &count);
    return count;
}

static struct shard_world *start_newest(struct script_world *sw, unsigned misses)
{
    struct shard_world *w = start_missing(sw, misses);
    shard_raise_level(w->shard, LEVEL_NEWEST);
    world_settle(w);
    return w;
}

TEST(batches_in_flight_commit_their_own_previews)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 0);
    struct ask first, second, apart;
    expect_script(w, FILL, "1 list", NIL);
    uint64_t before = previews_committed();
    eval(w, &first, PUSH, "1 list");
    eval(w, &second, PUSH, "1 list");
    world_turn(w);
    eval(w, &apart, PUSH, "1 apart");
    expect_answer(w, &first, ":41\r\n");
    expect_answer(w, &second, ":42\r\n");
    expect_answer(w, &apart, ":1\r\n");
    CHECK_EQ(previews_committed(), before + 2);
    CHECK_EQ(w->shard->script_queue->preview_bytes, 0);
    stop(&sw);
}

TEST(a_key_that_is_deleted_and_put_again_is_new_on_all_replicas)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 0);
    expect(w, "SET k 1", OK);
    expect_script(w, "redis.call('del', KEYS[1]) " PUSH, "1 k", ":1\r\n");
    stop(&sw);
}

TEST(a_run_that_was_given_up_is_in_no_preview)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 0);
    struct ask dropped, apart;
    eval(w, &apart, PUSH, "1 apart");
    eval(w, &dropped, "redis.call('set', KEYS[1], 1) redis.call('dbsize')", "1 k");
    expect_answer(w, &apart, ":1\r\n");
    await(w, &dropped);
    check_answer(&dropped, TXN_STATE_NONE, "");
    expect(w, "GET k", NIL);
    stop(&sw);
}

TEST(a_guess_deletes_no_key)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 1000);
    struct ask guess, apart;
    expect(w, "SET cold 1", OK);
    world_push_out(w);
    eval(w, &guess, "return redis.call('exists', 'cold')", "0");
    eval(w, &apart, "return redis.call('incr', 'new')", "0");
    expect_answer(w, &apart, ":1\r\n");
    expect_answer(w, &guess, ":1\r\n");
    stop(&sw);
}

TEST(pages_that_move_outdate_a_preview)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 0);
    expect_script(w, FILL, "1 old", NIL);
    expect(w, "RENAME old list", OK);
    (void)shard_gather_own(w->shard,
                           COMMAND_ID_CHORE,
                           0,
                           &(struct bytes){(const uint8_t *)"\1", 1},
                           1);
    CHECK_EQ(w->shard->apply.view.rewrites, 0);
    expect_script(w, PUSH, "1 list", ":41\r\n");
    CHECK_EQ(w->shard->apply.view.rewrites, 1);
    stop(&sw);
}

TEST(a_listener_hears_of_a_script_that_ran_before_it_came)
{
    static struct script_world sw;
    struct shard_world *w = start_newest(&sw, 0);
    struct changes changes;
    changes_init(&changes);
    for (unsigned i = 0; i < 16;
         i++) { /* The slow check repeats some, and so names their events. */
        struct ask a;
        eval(w, &a, "return redis.call('set', KEYS[1], 1)", "1 k");
        world_turn(w);
        shard_watch(w->shard, &changes);
        expect_answer(w, &a, OK);
        CHECK(changes.records.size > 0);
        shard_watch(w->shard, NULL);
        changes_clear(&changes);
    }
    stop(&sw);
    changes_deinit(&changes);
}

TEST(previews_are_bounded_and_end_with_the_leadership)
{
    static struct script_world sw;
    static struct ask a[SCRIPT_PREVIEWS_BYTES / (128 * KIB) + 1];
    struct shard_world *w = start_newest(&sw, 0);
    for (unsigned i = 0; i < sizeof a / sizeof a[0]; i++) {
        char keys[16];
        (void)snprintf(keys, sizeof keys, "1 k%u", i);
        eval(w, &a[i], "redis.call('set', KEYS[1], string.rep('12345678', 16384))", keys);
        world_turn(w);
        scripts_end_turn(&sw.scripts);
    }
    CHECK(w->shard->script_queue->preview_bytes > SCRIPT_PREVIEWS_BYTES / 2);
    CHECK(w->shard->script_queue->preview_bytes <= SCRIPT_PREVIEWS_BYTES);
    world_lose(w);
    CHECK_EQ(w->shard->script_queue->preview_bytes, 0);
    for (unsigned i = 0; i < sizeof a / sizeof a[0]; i++) {
        check_verdict(&a[i], SHARD_LOST);
    }
    world_apply_all(w);
    stop(&sw);
}
