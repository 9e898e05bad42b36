/* These tests check a shard whose followers may apply entries before their leader. */
#include "command/types/awaited.h"
#include "script_world.h"

#define GET_SCRIPT "return redis.call('get', KEYS[1])"
#define INCR_SCRIPT "return redis.call('incr', KEYS[1])"

static struct script_world sw;

static struct shard_world *begin(void)
{
    struct shard_world *w = start(&sw);
    shard_raise_level(w->shard, LEVEL_PIPELINES);
    world_settle(w);
    expect(w, "SET k 1", OK);
    return w;
}

/* A follower may have acknowledged this write, and the leader has not applied it. */
static void report_write(struct shard_world *w, struct ask *a)
{
    ask(w, a, "SET k 2");
    world_turn(w);
    w->replica.index_reported = w->replica.index_last;
}

TEST(a_script_that_only_reads_sees_a_reported_write)
{
    struct shard_world *w = begin();
    struct ask write, same, other;
    expect(w, "SET l 3", OK);
    report_write(w, &write);
    eval(w, &same, GET_SCRIPT, "1 k");
    eval(w, &other, GET_SCRIPT, "1 l");
    tick(w);
    check_answer(&other, TXN_STATE_COMMITTED, "$1\r\n3\r\n");
    expect_answer(w, &same, "$1\r\n2\r\n");
    check_reply(&write, OK);
    stop(&sw);
}

TEST(a_recall_frees_the_reads_that_wait_on_full_disks)
{
    struct shard_world *w = begin();
    struct ask write, read, script;
    report_write(w, &write);
    w->space = SHARD_SPACE_NONE;
    ask(w, &read, "GET k");
    eval(w, &script, GET_SCRIPT, "1 k");
    world_turn(w);
    world_confirm(w);
    CHECK(!read.is_done && !script.is_done);
    w->replica.index_reported = 0;
    shard_replica_events()->read_index_fell(w->shard);
    check_reply(&read, "$1\r\n1\r\n");
    world_turn(w);
    world_confirm(w);
    check_answer(&script, TXN_STATE_COMMITTED, "$1\r\n1\r\n");
    await(w, &write);
    check_reply(&write, OK);
    stop(&sw);
}

static bool has_early_reply(struct shard_world *w, struct ask *a, enum command_id id)
{
    struct bytes reply;
    await(w, a);
    CHECK_EQ(shard_newest_executed(w->shard, NODE, START_NUMBER), a->id.sequence);
    bool is_there = shard_early_reply(w->shard, command_by_id((uint16_t)id), &a->id, &reply);
    CHECK(!is_there || reply.size == a->reply.size);
    buf_deinit(&a->reply);
    return is_there;
}

TEST(only_a_whole_reply_stands_for_that_of_the_leader)
{
    struct shard_world *w = begin();
    struct ask a;
    ask(w, &a, "SETRANGE long 20000 x");
    CHECK(has_early_reply(w, &a, COMMAND_ID_SETRANGE));
    ask(w, &a, "GETDEL long");
    CHECK(!has_early_reply(w, &a, COMMAND_ID_GETDEL));
    program_flags = TRACE_COUNTS | TRACE_LINES;
    eval(w, &a, INCR_SCRIPT, "1 k");
    CHECK(!has_early_reply(w, &a, COMMAND_ID_SCRIPTRUN));
    w->replica.has_far_writer = true;
    eval(w, &a, INCR_SCRIPT, "1 k");
    CHECK(has_early_reply(w, &a, COMMAND_ID_SCRIPTRUN));
    eval(w, &a, "redis.call('echo', ('x'):rep(20000)) " INCR_SCRIPT, "1 k");
    CHECK(!has_early_reply(w, &a, COMMAND_ID_SCRIPTRUN));
    program_flags = 0;
    stop(&sw);
}

TEST(joined_requests_are_answered_early_with_long_replies)
{
    struct shard_world *w = begin();
    expect(w, "SETRANGE long 20000 x", ":20001\r\n");
    w->replica.has_far_writer = true;
    struct ask a;
    struct work k;
    work_init(&k);
    work_add(&k, 0, "GET long");
    work_add(&k, 0, "INCR k");
    work_add(&k, 0, "GET k");
    is_joined = true;
    ask_run(w, &a, &k, (struct request_id){0});
    is_joined = false;
    CHECK(has_early_reply(w, &a, COMMAND_ID_SCRIPTRUN));
    stop(&sw);
}

static uint64_t available(struct shard_world *w, enum object_type type, const char *key)
{
    struct buf name = buf_empty(KIB);
    awaited_key_append(&name, &(struct awaited_key){type, .key = bytes_of_text(key)});
    uint64_t count = shard_available(w->shard, buf_bytes(&name)).count;
    buf_deinit(&name);
    return count;
}

TEST(waiters_count_on_a_push_until_it_is_applied)
{
    struct shard_world *w = begin();
    struct ask near, vain, wrong;
    ask(w, &near, "RPUSH near x");
    w->replica.has_far_writer = true;
    ask(w, &wrong, "RPUSH k x");
    CHECK_EQ(available(w, OBJECT_TYPE_LIST, "k"), 0u);
    ask(w, &vain, "RPUSHX l x");
    CHECK_EQ(available(w, OBJECT_TYPE_LIST, "near"), 0u);
    CHECK_EQ(available(w, OBJECT_TYPE_LIST, "l"), 1u);
    CHECK_EQ(available(w, OBJECT_TYPE_ZSET, "l"), 0u);
    expect_error(w, &wrong, "WRONGTYPE");
    CHECK_EQ(available(w, OBJECT_TYPE_LIST, "l"), 0u);
    check_reply(&near, ":1\r\n");
    check_reply(&vain, ":0\r\n");
    stop(&sw);
}

TEST(an_older_level_has_no_early_commits)
{
    struct shard_world *w = start(&sw);
    w->replica.has_far_writer = true;
    CHECK(!shard_note_writer(w->shard, &(struct request_id){NODE, START_NUMBER, 1}));
    stop(&sw);
}
