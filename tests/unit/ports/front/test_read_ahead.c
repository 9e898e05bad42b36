/* A client that writes before it reads gets all replies or an error, and never blocks others. */
#include "base/level.h"
#include "server_world.h"

#define ECHO_BYTES (10u * KIB)
#define STEP_MS 100u
#define MANY 20u

/* Replies of 10 KiB each, and the commands as long: what is not run yet is not small either. */
static void put_echoes(struct buf *out, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        buf_printf(out, "*2\r\n$4\r\nECHO\r\n$%u\r\n%08u", ECHO_BYTES, i);
        memset(buf_reserve(out, ECHO_BYTES - 8), 'x', ECHO_BYTES - 8);
        buf_extend(out, ECHO_BYTES - 8);
        buf_append_text(out, "\r\n");
    }
}

/* How many replies there are, each the next one; what is behind them goes to out_rest. */
static unsigned count_echoes(const struct buf *got, struct bytes *out_rest)
{
    char head[32];
    struct bytes rest = buf_bytes(got);
    for (unsigned i = 0;; i++) {
        int size = snprintf(head, sizeof head, "$%u\r\n%08u", ECHO_BYTES, i);
        size_t reply = strlen("$10240\r\n") + ECHO_BYTES + 2;
        if (rest.size < reply || memcmp(rest.data, head, (size_t)size) != 0) {
            *out_rest = rest;
            return i;
        }
        rest = bytes_of(rest.data + reply, rest.size - reply);
    }
}

/* Enough to see that a client takes nothing, and to read on. */
static void wait_until_stuck(struct scene *s)
{
    for (unsigned i = 0; i < 20; i++) {
        pass(s, STEP_MS);
    }
}

static void write_without_reading(struct caller *a, unsigned count)
{
    struct buf all;
    buf_init(&all, SIZE_MAX / 2);
    put_echoes(&all, count);
    env_conn_pause(a->conn);
    (void)env_conn_write(a->conn, buf_bytes(&all));
    settle(a->scene);
    buf_deinit(&all);
}

TEST(all_is_read_though_no_reply_is_taken)
{
    struct scene s;
    struct caller a;
    struct bytes rest = {0};
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    caller_start(&a, &s);
    write_without_reading(&a, 1000);
    CHECK(last_connection(&s)->is_paused); /* it may be about to read */
    CHECK_EQ(s.below.stats.holds[HOLD_UNREAD_REPLIES], 1);
    wait_until_stuck(&s);
    CHECK_EQ(env_conn_unsent(a.conn), 0u);
    env_conn_resume(a.conn);
    settle(&s);
    CHECK_EQ(count_echoes(&a.got, &rest), 1000u);
    CHECK_EQ(rest.size, 0u);
    CHECK(!a.has_ended);
    caller_leave(&a);
    scene_stop(&s);
}

/* One that reads, slowly: what it writes meanwhile stays with it. */
TEST(nothing_is_read_ahead_of_a_slow_reader)
{
    struct scene s;
    struct caller a;
    struct bytes rest = {0};
    scene_start(&s);
    s.net.piece_bytes = 16 * KIB;
    caller_start(&a, &s);
    write_without_reading(&a, 1000);
    for (unsigned i = 0; i < 200; i++) {
        env_conn_resume(a.conn);
        CHECK(fake_net_step(&s.net));
        env_conn_pause(a.conn);
        pass(&s, 100);
        CHECK(last_connection(&s)->input.size <= LIMIT_INPUT_AHEAD_BYTES + 16 * KIB);
    }
    env_conn_resume(a.conn);
    settle(&s);
    CHECK_EQ(count_echoes(&a.got, &rest), 1000u);
    CHECK_EQ(rest.size, 0u);
    caller_leave(&a);
    scene_stop(&s);
}

/* Writes of one size leave rests of one size, though the client takes each of them whole. */
TEST(a_steady_reader_is_not_stuck)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    s.net.piece_bytes = 16 * KIB;
    caller_start(&a, &s);
    write_without_reading(&a, 1000);
    for (unsigned i = 0; i < 30; i++) {
        uint64_t writes = s.below.stats.socket_writes;
        env_conn_resume(a.conn);
        while (s.below.stats.socket_writes == writes && fake_net_step(&s.net)) {
        }
        env_conn_pause(a.conn);
        pass(&s, 4 * STEP_MS);
        CHECK(last_connection(&s)->input.size <= LIMIT_INPUT_AHEAD_BYTES + 16 * KIB);
    }
    env_conn_resume(a.conn);
    settle(&s);
    caller_leave(&a);
    scene_stop(&s);
}

/* A read is put back when replies are large. Commands behind it would only take memory. */
TEST(fewer_commands_start_after_a_read_is_put_back)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    caller_start(&a, &s);
    say(&a, "GET b\r\n");
    answer_here(&s.below, 1, SHARD_FULL, NULL);
    pass(&s, STEP_MS);
    answer_here(&s.below, 1, SHARD_DONE, "$-1\r\n");
    for (unsigned i = 0; i < 100; i++) {
        say(&a, "PING\r\n");
    }
    for (unsigned i = 0; i < 1000; i++) {
        say(&a, "GET b\r\nGET c\r\n");
    }
    CHECK_EQ(last_session(&s)->request_count, 1024u + 1 + 100); /* Each reply has added one. */
    fake_net_reset(a.conn);
    settle(&s);
    pass(&s, FRONT_RESET_GRACE_MS);
    answer_here(&s.below, 1, SHARD_DONE, "$-1\r\n");
    fake_env_forget(&s.below.env);
    caller_leave(&a);
    scene_stop(&s);
}

TEST(above_the_budget_the_largest_is_told_and_closed)
{
    struct scene s;
    struct caller a, b, c;
    struct bytes rest = {0};
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    s.server.options.buffer_memory = 8 * MIB;
    caller_start(&a, &s);
    caller_start(&b, &s);
    caller_start(&c, &s);
    write_without_reading(&b, 200);
    write_without_reading(&a, 2000);
    for (unsigned i = 0; i < 20; i++) {
        pass(&s, STEP_MS);
        CHECK(server_memory(&s.server) <= 8 * MIB + 128 * KIB);
        CHECK_SAYS(&c, "PING\r\n", "+PONG\r\n"); /* nobody else notices */
    }
    env_conn_resume(a.conn);
    env_conn_resume(b.conn);
    settle(&s);
    unsigned told = count_echoes(&a.got, &rest);
    CHECK(told > 0 && told < 2000);
    CHECK(rest.size > 0 && memcmp(rest.data, "-UNKNOWNRESULT ", 15) == 0);
    CHECK(a.has_ended);
    CHECK_EQ(count_echoes(&b.got, &rest), 200u);
    CHECK_EQ(rest.size, 0u);
    CHECK(!b.has_ended);
    caller_leave(&a);
    caller_leave(&b);
    caller_leave(&c);
    scene_stop(&s);
}

/* It never reads why: its connection does not stay for ever. */
TEST(who_never_reads_is_closed_all_the_same)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    s.server.options.buffer_memory = 8 * MIB;
    caller_start(&a, &s);
    write_without_reading(&a, 2000);
    wait_until_stuck(&s);
    CHECK_EQ(s.server.session_count, 1u);
    wait_until_stuck(&s);
    wait_until_stuck(&s);
    CHECK_EQ(s.server.session_count, 0u);
    env_conn_resume(a.conn);
    caller_leave(&a);
    scene_stop(&s);
}

/* However much a postponed client has sent, its disconnect is noticed and nothing of it runs. */
TEST(client_that_leaves_during_a_pause_is_noticed)
{
    struct scene s;
    struct caller a, b;
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    caller_start(&a, &s);
    caller_start(&b, &s);
    CHECK_SAYS(&a, "CLIENT PAUSE 10000 WRITE\r\n", "+OK\r\n");
    struct buf all;
    buf_init(&all, SIZE_MAX / 2);
    for (unsigned i = 0; i < 300000; i++) {
        buf_append_text(&all, "SET b 1\r\n");
    }
    (void)env_conn_write(b.conn, buf_bytes(&all));
    settle(&s);
    CHECK_EQ(last_connection(&s)->input.size, all.size);
    buf_deinit(&all);
    caller_leave(&b);
    CHECK_EQ(s.server.session_count, 1u);
    pass(&s, 10000);
    CHECK_EVENTS(&s.below, "");
    caller_leave(&a);
    scene_stop(&s);
}

/* With input behind its pop, the client is read again only once memory is plentiful. */
TEST(blocked_client_that_leaves_is_noticed_when_memory_is_short)
{
    struct scene s;
    struct caller alone, followed;
    scene_start(&s);
    static const struct slot_table slots = {.group_count = LIMIT_GROUPS, .group_max = LIMIT_GROUPS};
    struct waits *waits = waits_create(&(struct waits_options){
        .env = &s.below.env.base,
        .node = 1,
        .slots = &slots,
    });
    s.server.options.waits = waits;
    s.server.options.buffer_memory = 8 * MIB;
    server_set_level(&s.server, LEVEL_WAITS, LEVEL_WAITS);
    server_set_memory_below(&s.server, 5 * MIB);
    caller_start(&alone, &s);
    caller_start(&followed, &s);
    CHECK_SAYS(&alone, "BLPOP a 0\r\n", "");
    CHECK_SAYS(&followed, "BLPOP a 0\r\nPING\r\n", "");
    caller_leave(&alone);
    CHECK_EQ(s.server.session_count, 1u);
    caller_leave(&followed);
    pass(&s, 1000);
    server_set_memory_below(&s.server, 0);
    pass(&s, 1000);
    CHECK_EQ(s.server.session_count, 0u);
    scene_stop(&s);
    waits_destroy(waits);
}

/* Postponed input takes at most half of the memory budget, so it causes no eviction. */
TEST(pause_does_not_fill_the_memory)
{
    struct scene s;
    struct caller a, b;
    struct bytes rest = {0};
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    s.server.options.buffer_memory = 8 * MIB;
    caller_start(&a, &s);
    caller_start(&b, &s);
    CHECK_SAYS(&a, "CLIENT PAUSE 10000\r\n", "+OK\r\n");
    write_without_reading(&b, 1000);
    env_conn_resume(b.conn);
    pass(&s, 9000);
    CHECK(server_memory(&s.server) <= 4 * MIB + 128 * KIB);
    pass(&s, 1000);
    CHECK_EQ(count_echoes(&b.got, &rest), 1000u);
    CHECK_EQ(rest.size, 0u);
    caller_leave(&a);
    caller_leave(&b);
    scene_stop(&s);
}

/* Each client uses little memory. As many as necessary are evicted at once, and no more. */
TEST(many_who_write_without_reading_stop_nobody)
{
    struct scene s;
    struct caller many[MANY];
    struct caller c;
    struct bytes rest = {0};
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    s.server.options.buffer_memory = 48 * MIB;
    for (unsigned i = 0; i < MANY; i++) {
        caller_start(&many[i], &s);
        write_without_reading(&many[i], 480);
    }
    caller_start(&c, &s);
    for (unsigned i = 0; i < 20; i++) {
        pass(&s, STEP_MS);
        CHECK_SAYS(&c, "PING\r\n", "+PONG\r\n");
    }
    unsigned whole = 0;
    for (unsigned i = 0; i < MANY; i++) {
        env_conn_resume(many[i].conn);
        settle(&s);
        whole += count_echoes(&many[i].got, &rest) == 480 ? 1 : 0;
        CHECK_EQ(rest.size > 0, many[i].has_ended); /* all, or an error */
        caller_leave(&many[i]);
    }
    CHECK(whole >= MANY / 4);
    CHECK(whole < MANY);
    caller_leave(&c);
    scene_stop(&s);
}

/* The log is stalled and the groups use the memory, which is not the clients' fault. */
TEST(nobody_is_evicted_for_the_memory_of_groups)
{
    struct scene s;
    struct caller many[MANY];
    scene_start(&s);
    s.server.options.buffer_memory = 8 * MIB;
    for (unsigned i = 0; i < MANY; i++) {
        caller_start(&many[i], &s);
        CHECK_SAYS(&many[i], "*2\r\n$4\r\nECHO\r\n$10\r\n", "");
    }
    server_set_memory_below(&s.server, 9 * MIB);
    CHECK_SAYS(&many[0], "01234", "");
    pass(&s, 3000);
    CHECK_EQ(s.server.session_count, MANY);
    server_set_memory_below(&s.server, 0);
    settle(&s);
    pass(&s, 1000); /* the last over-budget check */
    for (unsigned i = 0; i < MANY; i++) {
        caller_leave(&many[i]);
    }
    scene_stop(&s);
}

/* The client holds little, but without it the node can read again. */
TEST(who_tips_the_balance_is_evicted)
{
    struct scene s;
    struct caller a;
    scene_start(&s);
    s.server.options.buffer_memory = 8 * MIB;
    caller_start(&a, &s);
    CHECK_SAYS(&a, "*2\r\n$4\r\nECHO\r\n$10\r\n", "");
    server_set_memory_below(&s.server, 9 * MIB);
    CHECK_SAYS(&a, "01234", "");
    CHECK(s.front.is_over_budget);
    server_set_memory_below(&s.server, 7 * MIB);
    pass(&s, 1000);
    pass(&s, 1000);
    CHECK(a.has_ended);
    pass(&s, 1000); /* the last over-budget check */
    caller_leave(&a);
    scene_stop(&s);
}

/* No turn ends over the budget, so none resumes all connections. */
TEST(who_connects_while_memory_is_briefly_short_is_served)
{
    struct scene s;
    struct caller a = {.scene = &s};
    scene_start(&s);
    s.server.options.buffer_memory = 8 * MIB;
    s.below.env.base.turn = NULL;
    server_set_memory_below(&s.server, 9 * MIB);
    s.front.reserves.used[RESERVE_OTHERS] = MIB;
    buf_init(&a.got, KIB);
    a.conn = env_connect(&s.outside.base, SCENE_ADDRESS, &caller_events, &a);
    while (fake_net_step(&s.net)) {
    }
    CHECK(last_connection(&s)->is_paused);
    server_set_memory_below(&s.server, 0);
    s.below.env.base.turn = scene_turn;
    CHECK_SAYS(&a, "PING\r\n", "+PONG\r\n");
    caller_leave(&a);
    scene_stop(&s);
}

/* Nothing of it was begun, and the error says so. */
TEST(unfinished_command_above_the_budget_is_refused)
{
    struct scene s;
    struct caller a, b;
    struct buf part;
    scene_start(&s);
    s.net.piece_bytes = 64 * KIB;
    s.server.options.buffer_memory = 8 * MIB;
    caller_start(&a, &s);
    caller_start(&b, &s);
    buf_init(&part, SIZE_MAX / 2);
    buf_append_text(&part, "PING\r\n*2\r\n$4\r\nECHO\r\n$60000000\r\n");
    memset(buf_reserve(&part, 9 * MIB), 'x', 9 * MIB);
    buf_extend(&part, 9 * MIB);
    (void)env_conn_write(a.conn, buf_bytes(&part));
    buf_deinit(&part);
    settle(&s);
    CHECK_SAYS(&b, "UNWATCH\r\n", ""); /* It has no priority. */
    pass(&s, 1000);
    CHECK_TEXT(heard(&b), "+OK\r\n");
    const char *told = heard(&a);
    CHECK(strncmp(told, "+PONG\r\n-TRYAGAIN ", 17) == 0);
    CHECK(strstr(told, " were not executed\r\n") != NULL);
    CHECK(a.has_ended);
    pass(&s, 1000); /* the last over-budget check */
    caller_leave(&a);
    caller_leave(&b);
    scene_stop(&s);
}

static struct connection *write_much(struct caller *a, struct scene *s)
{
    struct buf set = buf_empty(BUF_UNBOUNDED);
    buf_printf(&set, "SET b %0*u\r\n", (int)BULK_BYTES - 8, 0u);
    caller_start(a, s);
    for (unsigned i = 0;
         i < 2 * BULK_WINDOW_BYTES_MIN / BULK_BYTES && !last_connection(s)->is_paused;
         i++) {
        (void)env_conn_write(a->conn, buf_bytes(&set));
        settle(s);
    }
    buf_deinit(&set);
    return last_connection(s);
}

TEST(bulk_writers_share_a_part_of_the_budget)
{
    struct scene s;
    struct caller callers[3];
    scene_start(&s);
    s.server.options.buffer_memory = BULK_BUDGET_PART * (uint64_t)BULK_WINDOW_BYTES_MIN;
    s.below.shards[1].mode = FAKE_REFUSE;
    for (unsigned i = 0; i < 2; i++) {
        const struct connection *c = write_much(&callers[i], &s);
        CHECK_EQ(c->session.input_bytes, BULK_WINDOW_BYTES_MIN / (i + 1));
        CHECK_EQ(s.below.stats.holds[HOLD_CONNECTION_SHARE], i + 1);
        CHECK(c->is_paused);
        s.server.env->round_trip_ms = 70;
        CHECK(!connection_has_its_share(c));
        s.server.env->round_trip_ms = 0;
    }
    caller_start(&callers[2], &s);
    say(&callers[2], "PING\r\n");
    CHECK(strcmp(heard(&callers[2]), "+PONG\r\n") == 0);
    for (unsigned i = 0; i < 3; i++) {
        fake_net_reset(callers[i].conn);
        caller_leave(&callers[i]);
    }
    wait_until_stuck(&s);
    CHECK_EQ(s.front.bulk_count, 0u);
    fake_env_forget(&s.below.env);
    scene_stop(&s);
}
