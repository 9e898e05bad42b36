/* Tests placed reads, which go into the log among the writes of their pipeline. */
#include "base/level.h"
#include "shard_world.h"

static void start(struct shard_world *w)
{
    world_start(w);
    shard_raise_level(w->shard, LEVEL_READS);
    world_settle(w);
}

static struct request_id next_id(struct shard_world *w)
{
    return (struct request_id){NODE, START_NUMBER, ++w->sequence};
}

static bool gives_place(struct shard_world *w, const char *text)
{
    struct bytes args[ARGS_MAX];
    size_t count = words_of(text, args);
    struct buf reply;
    struct buf bytes;
    buf_init(&reply, KIB);
    buf_init(&bytes, MIB);
    const struct command *row = command_resolve(args, count, &reply);
    struct entry_command c = {
        .id = (uint16_t)row->id,
        .semantics = row->semantics,
        .resp = 2,
        .arg_count = (uint32_t)count - 1,
    };
    entry_append(&bytes, &c, args + 1);
    bool gives = shard_gives_place(w->shard, buf_bytes(&bytes));
    buf_deinit(&bytes);
    buf_deinit(&reply);
    return gives;
}

/* One entry: each sees what stands before it. */
TEST(between_writes)
{
    struct shard_world w;
    struct ask a[4];
    start(&w);
    uint64_t entries = w.replica.index_last;
    ask(&w, &a[0], "SET k 1");
    ask_again(&w, &a[1], "GET k", next_id(&w));
    ask(&w, &a[2], "SET k 2");
    ask_again(&w, &a[3], "GET k", next_id(&w));
    world_settle(&w);
    CHECK_EQ(w.replica.index_last, entries + 1);
    check_reply(&a[0], "+OK\r\n");
    check_reply(&a[1], "$1\r\n1\r\n");
    check_reply(&a[2], "+OK\r\n");
    check_reply(&a[3], "$1\r\n2\r\n");
    world_stop(&w);
}

/* Another leader gives the reply that the first one could not deliver any more. */
TEST(comes_again)
{
    struct shard_world w;
    struct ask a[2];
    start(&w);
    struct request_id id = next_id(&w);
    check_command(&w, "SET k 1", "+OK\r\n");
    ask_again(&w, &a[0], "GET k", id);
    world_settle(&w);
    check_reply(&a[0], "$1\r\n1\r\n");
    check_command(&w, "SET k 2", "+OK\r\n");
    ask_again(&w, &a[1], "GET k", id);
    world_settle(&w);
    check_reply(&a[1], "$1\r\n1\r\n");
    world_stop(&w);
}

/* A reply too large to be kept is no unknown result: nothing depends on a read. */
TEST(comes_again_for_a_large_value)
{
    struct shard_world w;
    struct ask a[2];
    start(&w);
    check_command(&w, "SETRANGE k 20000 x", ":20001\r\n");
    struct request_id id = next_id(&w);
    ask_again(&w, &a[0], "GET k", id);
    world_settle(&w);
    CHECK(a[0].is_done && a[0].reply.size > 20000);
    buf_deinit(&a[0].reply);
    ask_again(&w, &a[1], "GET k", id);
    world_settle(&w);
    check_reply(&a[1], "-TRYAGAIN the command was executed; its reply was too large to keep\r\n");
    world_stop(&w);
}

/*
 * If values grow after the gateway checked their size, one is returned, not all that were asked
 * for.
 */
TEST(grown_values)
{
    struct shard_world w;
    static struct ask a[8];
    unsigned told = 0;
    start(&w);
    check_command(&w, "SETRANGE k 1999999 x", ":2000000\r\n");
    for (unsigned i = 0; i < 8; i++) {
        ask_again(&w, &a[i], "GET k", next_id(&w));
    }
    world_settle(&w);
    for (unsigned i = 0; i < 8; i++) {
        CHECK(a[i].is_done);
        told += a[i].reply.data[0] == '$' ? 1 : 0;
        CHECK(a[i].reply.data[0] == '$' || memcmp(a[i].reply.data, "-TRYAGAIN ", 10) == 0);
        buf_deinit(&a[i].reply);
    }
    CHECK_EQ(told, 3u); /* beyond 4 MiB */
    world_stop(&w);
}

TEST(which_reads)
{
    struct shard_world w;
    world_start(&w);
    CHECK(!gives_place(&w, "GET k")); /* the level is too low */
    shard_raise_level(w.shard, LEVEL_READS);
    world_settle(&w);
    CHECK(gives_place(&w, "GET k"));
    CHECK(gives_place(&w, "MGET k l m"));
    CHECK(!gives_place(&w, "DBSIZE"));
    CHECK(!gives_place(&w, "SCAN 0"));
    check_command(&w, "SETRANGE k 4999 x", ":5000\r\n");
    CHECK(!gives_place(&w, "GET k"));
    CHECK(!gives_place(&w, "MGET l k"));
    world_stop(&w);
}

/* A gateway may know of the level before this leader has applied it. */
TEST(below_the_level)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    ask_again(&w, &a, "GET k", next_id(&w));
    check_verdict(&a, SHARD_REFUSED);
    world_stop(&w);
}
