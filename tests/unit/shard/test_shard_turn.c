/* Tests how the shards of a node share a turn. */
#include "shard/apply/apply.h"
#include "shard_world.h"

#define SHARDS 3u
#define WRITES 40u

static void write_many(struct shard_world *w, struct ask *asks, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        ask(w, &asks[i], "SET key value");
    }
    world_turn(w);
}

static void check_replies(struct ask *asks, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        check_reply(&asks[i], "+OK\r\n");
    }
}

/* This clock makes each command take a millisecond. */
static uint64_t now_us_slow(struct env *env)
{
    return container_of(env, struct fake_env, base)->now_us += 1000;
}

TEST(busy_shards_get_a_turn_each_in_order)
{
    static struct shard_world worlds[SHARDS];
    static struct ask asks[SHARDS][WRITES];
    struct fake_env *env = &worlds[0].env;
    struct shard_turn turn;
    shard_turn_init(&turn);
    for (struct shard_world *w = worlds; w < worlds + SHARDS; w++) {
        world_start(w);
        shard_raise_level(w->shard, LEVEL_PAGES);
        world_settle(w);
        check_command(w, "SET a 1", "+OK\r\n");
        check_command(w, "SET a 2", "+OK\r\n");
        write_many(w, asks[w - worlds], WRITES);
        w->shard->turn = &turn;
        w->shard->env = &env->base;
    }
    struct env_ops slow = *env->base.ops;
    slow.now_us = now_us_slow;
    env->base.ops = &slow;
    for (struct shard_world *w = worlds; w < worlds + SHARDS; w++) {
        world_apply_all(w);
    }
    uint32_t done[SHARDS] = {0};
    for (unsigned round = 0; round < 3 * SHARDS; round++) {
        /* The first shard has used up the first turn, and has asked again before the others. */
        unsigned served = round > 0 ? (round - 1) % SHARDS : 0;
        for (unsigned i = 0; i < SHARDS; i++) {
            uint32_t more = worlds[i].shard->progress.commands - done[i];
            CHECK(i == served ? more > 0 && more < 10 : more == 0);
            done[i] += more;
        }
        shard_turn_end(&turn);
        fake_env_advance(env, SHARD_RESUME_MS);
    }
    for (unsigned round = 0; round < SHARDS * WRITES; round++) {
        shard_turn_end(&turn);
        fake_env_advance(env, SHARD_RESUME_MS);
    }
    for (unsigned i = SHARDS; i-- > 0;) {
        check_replies(asks[i], WRITES);
        world_stop(&worlds[i]);
    }
}

TEST(an_entry_has_a_limit_of_words)
{
    static struct ask asks[SHARD_ENTRY_WORDS / 3 + 2];
    unsigned count = sizeof asks / sizeof asks[0];
    struct shard_world w;
    world_start(&w);
    write_many(&w, asks, count);
    CHECK_EQ(w.replica.index_last, 2u);
    world_settle(&w);
    check_replies(asks, count);
    world_stop(&w);
}
