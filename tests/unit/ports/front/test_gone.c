/* However a client goes away, none of its remaining commands start once it is gone. */
#include "server_world.h"

#define PIPELINE "SET b 1\r\nSET c 1\r\nMULTI\r\nSET b 2\r\nEXEC\r\nKEYS *\r\nSET b 3\r\n"

/* Only the first one was sent to its group: it is finished, and the rest never begins. */
static void check_only_the_first(struct scene *s, uint64_t processed)
{
    fake_txn_end(&s->txn, TXN_NOT_EXECUTED, ""); /* src/gateway/txn drops it by itself */
    CHECK_EVENTS(&s->below, "here g1 set b 1 #1/0\n");
    CHECK_EQ(s->server.session_count, 1u);
    answer_here(&s->below, 1, SHARD_DONE, "+OK\r\n");
    pass(s, 1000);
    CHECK_EVENTS(&s->below, "");
    CHECK_EQ(s->server.session_count, 0u);
    CHECK_EQ(s->below.stats.commands_processed, processed);
}

TEST(gone_by_a_reset)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    say(&a, PIPELINE);
    fake_net_reset(a.conn);
    settle(&s);
    pass(&s, FRONT_RESET_GRACE_MS);
    check_only_the_first(&s, 2); /* with MULTI */
    caller_leave(&a);
    scene_stop(&s);
}

/* The last one that a dead client waited for never began: what was done behind it goes, too. */
TEST(gone_with_nothing_under_way)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    s.below.shards[1].mode = FAKE_REFUSE;
    caller_start(&a, &s);
    say(&a, "SET b 1\r\nPING\r\nSET b 2\r\nPING\r\n");
    fake_net_reset(a.conn);
    settle(&s);
    CHECK_EQ(s.server.session_count, 1u);
    pass(&s, FRONT_RESET_GRACE_MS);
    pass(&s, 100);
    CHECK_EVENTS(&s.below, "here g1 set b 1 #1/0 refused\n");
    CHECK_EQ(s.server.session_count, 0u);
    caller_leave(&a);
    scene_stop(&s);
}

/* What stood behind the first one is done, the last is still to come: until then the loop rests. */
TEST(gone_with_a_reply_in_between)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    say(&a, "SET b 1\r\nPING\r\nSET b 2\r\n");
    fake_net_reset(a.conn);
    settle(&s);
    pass(&s, FRONT_RESET_GRACE_MS);
    answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
    settle(&s);
    CHECK_EQ(s.server.session_count, 1u);
    answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
    fake_env_forget(&s.below.env);
    caller_leave(&a);
    scene_stop(&s);
}

/* The limit of what is taken up stops the reading, but not the news. */
TEST(gone_while_nobody_reads)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    for (unsigned i = 0; i <= LIMIT_PIPELINE_COMMANDS / 16; i++) {
        (void)env_conn_write(a.conn,
                             bytes_of_text("GET b\r\nGET c\r\nGET b\r\nGET c\r\n"
                                           "GET b\r\nGET c\r\nGET b\r\nGET c\r\n"
                                           "GET b\r\nGET c\r\nGET b\r\nGET c\r\n"
                                           "GET b\r\nGET c\r\nGET b\r\nGET c\r\n"));
        settle(&s);
    }
    struct buf more;
    buf_init(&more, SIZE_MAX / 2);
    while (more.size <= LIMIT_INPUT_AHEAD_BYTES) {
        buf_append_text(&more, "GET b\r\n");
    }
    (void)env_conn_write(a.conn, buf_bytes(&more));
    buf_deinit(&more);
    settle(&s);
    CHECK(last_connection(&s)->is_paused);
    CHECK_EQ(last_session(&s)->request_count, LIMIT_PIPELINE_COMMANDS);
    fake_net_reset(a.conn);
    settle(&s);
    pass(&s, FRONT_RESET_GRACE_MS);
    CHECK_EQ(last_session(&s)->request_count, 1u);
    answer_here(&s.below, 1, SHARD_DONE, "$-1\r\n");
    fake_env_forget(&s.below.env);
    caller_leave(&a);
    scene_stop(&s);
}

/* The reply to PING breaks the connection. After QUIT the commands have all the time they need. */
TEST(commands_before_a_close_go_on)
{
    for (unsigned has_quit = 0; has_quit < 2; has_quit++) {
        struct scene s;
        struct caller a;
        scene_start(&s);
        caller_start(&a, &s);
        say(&a, has_quit ? "PING\r\nSET b 1\r\nSET j 1\r\nQUIT\r\n" : "SET b 1\r\nSET j 1\r\n");
        fake_net_reset(a.conn);
        settle(&s);
        pass(&s, has_quit ? 2 * FRONT_RESET_GRACE_MS : FRONT_RESET_GRACE_MS / 2);
        answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
        settle(&s);
        answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
        pass(&s, 1);
        pass(&s, 1);
        CHECK_EQ(s.below.stats.commands_processed, has_quit ? 4u : 2u);
        CHECK_EQ(s.server.session_count, 0u);
        fake_env_forget(&s.below.env);
        caller_leave(&a);
        scene_stop(&s);
    }
}

TEST(gone_by_client_kill)
{
    struct scene s;
    struct caller a;
    struct caller b;
    scene_start(&s);
    caller_start(&b, &s);
    caller_start(&a, &s);
    say(&a, PIPELINE);
    CHECK_SAYS(&b, "CLIENT KILL ID 2\r\n", ":1\r\n");
    caller_leave(&b);
    check_only_the_first(&s, 3);
    caller_leave(&a);
    scene_stop(&s);
}

/* It ended its input, and reads: everything is run and answered, and then it is closed. */
TEST(half_closed_is_not_gone)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    say(&a, "SET b 1\r\nSET j 1\r\nGET b\r\n");
    struct session *session = last_session(&s);
    struct env_conn *conn = connection_of(&session->link)->conn;
    conn->events->ended(conn);
    settle(&s);
    answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
    answer_here(&s.below, 1, SHARD_DONE, "+OK\r\n");
    settle(&s);
    answer_here(&s.below, 1, SHARD_DONE, "$1\r\n1\r\n");
    settle(&s);
    CHECK_TEXT(heard(&a), "+OK\r\n+OK\r\n$1\r\n1\r\n");
    CHECK(a.has_ended);
    fake_env_forget(&s.below.env);
    caller_leave(&a);
    scene_stop(&s);
}

static const struct env_ops *plain_ops;

/* Like an I/O thread at a full socket, this admits only to an empty write that it holds output. */
static bool write_on_thread(struct env_conn *conn, struct bytes bytes)
{
    return bytes.size > 0 && plain_ops->conn_write(conn, bytes);
}

/* UV-15 */
TEST(a_close_waits_for_what_a_thread_holds)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    struct env_conn *conn = connection_of(&last_session(&s)->link)->conn;
    plain_ops = conn->env->ops;
    struct env_ops ops = *plain_ops;
    ops.conn_write = write_on_thread;
    conn->env->ops = &ops;
    say(&a, "QUIT\r\n");
    CHECK_TEXT(heard(&a), "+OK\r\n");
    CHECK(!a.has_ended);
    conn->env->ops = plain_ops;
    conn->events->drained(conn);
    settle(&s);
    CHECK(a.has_ended);
    caller_leave(&a);
    scene_stop(&s);
}
