/* SERVER-26: replies wait for the rest of their round. Key b is in group 1, and c in group 2. */
#include "base/level.h"
#include "server_world.h"

static struct scene s;
static struct caller c;

static void answer_get(uint32_t group, const char *reply)
{
    answer_here(&s.below, group, SHARD_DONE, reply);
    settle(&s);
}

/* Leaves the first reply of a span corked. */
static void start(void)
{
    scene_start(&s);
    s.below.peers.level = LEVEL_MANY_GROUPS;
    s.below.shards[2].can_follow = true;
    caller_start(&c, &s);
    say(&c, "GET b\r\nGET c\r\n");
    answer_get(1, ":1\r\n");
    CHECK_TEXT(heard(&c), "");
}

static void stop(void)
{
    caller_leave(&c);
    CHECK(list_is_empty(&s.front.corked));
    pass(&s, 1);
    fake_env_forget(&s.below.env);
    scene_stop(&s);
}

TEST(replies_leave_together_when_the_round_ends)
{
    start();
    answer_get(2, ":2\r\n");
    CHECK_TEXT(heard(&c), ":1\r\n:2\r\n");
    stop();
}

TEST(a_slow_group_holds_replies_for_a_few_ticks)
{
    start();
    for (unsigned i = 0; i < SERVER_CORK_TICKS; i++) {
        CHECK_TEXT(heard(&c), "");
        pass(&s, 1);
    }
    CHECK_TEXT(heard(&c), ":1\r\n");
    answer_get(2, ":2\r\n");
    CHECK_TEXT(heard(&c), ":2\r\n");
    stop();
}

TEST(a_push_does_not_wait)
{
    start();
    connection_front.push(last_session(&s), bytes_of_text(">0\r\n"));
    settle(&s);
    CHECK_TEXT(heard(&c), ":1\r\n>0\r\n");
    answer_get(2, ":2\r\n");
    stop();
}

TEST(a_node_that_stops_sends_corked_replies)
{
    start();
    front_close_all(&s.front);
    answer_get(2, ":2\r\n");
    CHECK(bytes_has_prefix(bytes_of_text(heard(&c)), bytes_of_text(":1\r\n-UNKNOWNRESULT")));
    stop();
}
