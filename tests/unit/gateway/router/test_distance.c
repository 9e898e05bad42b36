/* What the router does differently when its peers are far away, or their links are full. */
#include "gateway/router/internal.h"
#include "router_world.h"

static void start_far(struct world *w)
{
    world_start(w);
    w->peers.level = LEVEL_LINKS;
    w->env.base.round_trip_ms = 70;
}

static void send(struct world *w, struct ask *a, const char *command)
{
    submit(w, a, 0, command);
    turn(w);
}

TEST(a_late_answer_causes_no_second_copy)
{
    struct world w;
    struct ask a = {0};
    start_far(&w);
    send(&w, &a, "set c 1");
    advance(&w, TIMEOUT_MS - 100);
    done(&w, 2, 1, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0\ndone set c 1: +OK\n");
    ask_end(&a, 1);
    world_stop(&w);
}

TEST(writes_continue_a_run_until_it_fails)
{
    struct world w;
    struct ask a[3] = {0};
    start_far(&w);
    send(&w, &a[0], "set c 1");
    send(&w, &a[1], "set c 2");
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0\nto 2: t1 g2 set c 2 #2/0\n");
    refused(&w, 2, 1, 0, 3);
    send(&w, &a[2], "set c 3");
    CHECK_EVENTS(&w, "to 3: t2 g2 set c 1 #1/0, set c 2 #2/0\n");
    CHECK_EQ(w.stats.holds[HOLD_RETRY], 1);
    done(&w, 3, 2, 0, "+OK\r\n");
    done(&w, 3, 2, 1, "+OK\r\n");
    turn(&w);
    done(&w, 3, 3, 0, "+OK\r\n");
    ask_end(a, 3);
    world_stop(&w);
}

TEST(no_write_continues_a_local_run_behind_a_refused_one)
{
    struct world w;
    struct ask a[3] = {0};
    start_far(&w);
    send(&w, &a[0], "set b 1");
    w.shards[1].mode = FAKE_REFUSE;
    send(&w, &a[1], "set b 2");
    w.shards[1].mode = FAKE_HOLD;
    fake_env_forget(&w.env);
    send(&w, &a[2], "set b 3");
    CHECK_EVENTS(&w, "");
    for (unsigned i = 0; i < 3; i++) {
        answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
        CHECK(a[i].is_done);
        advance(&w, ROUTER_BACKOFF_MS_MAX);
    }
    ask_end(a, 3);
    world_stop(&w);
}

TEST(an_older_build_gets_no_parts)
{
    struct world w;
    struct ask a[2] = {0};
    start_far(&w);
    w.peers.level = LEVEL_LINKS - 1;
    send(&w, &a[0], "set c 1");
    send(&w, &a[1], "set c 2");
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    turn(&w);
    done(&w, 2, 2, 0, "+OK\r\n");
    ask_end(a, 2);
    world_stop(&w);
}

TEST(full_links_excuse_a_delay_up_to_their_limit)
{
    struct world w;
    struct ask a = {0};
    start_far(&w);
    w.peers.is_congested = true;
    send(&w, &a, "set c 1");
    for (unsigned ms = 0; ms < ROUTER_CONGESTED_MS_MAX + TIMEOUT_MS; ms += 500) {
        CHECK(ms >= ROUTER_CONGESTED_MS_MAX || !a.is_done);
        w.peers.heard_us = w.env.now_us;
        advance(&w, 500);
    }
    CHECK_EQ(a.request.outcome, ROUTER_UNKNOWN);
    ask_end(&a, 1);
    world_stop(&w);
}

#define VALUE_BYTES (400u * KIB)

static void submit_bulk(struct world *w, struct ask *a, unsigned pipeline)
{
    static uint8_t value[VALUE_BYTES];
    struct bytes args[] = {bytes_of_text("set"), bytes_of_text("c"), bytes_of(value, sizeof value)};
    *a = (struct ask){.world = w, .name = "bulk", .reply = buf_empty(KIB)};
    a->request = (struct router_request){
        .command = command_find(args, COUNT_OF(args)),
        .args = args,
        .arg_count = COUNT_OF(args),
        .resp = 2,
        .pipeline = &w->pipelines[pipeline],
        .reply = &a->reply,
        .done = on_done,
    };
    router_submit(w->router, &a->request);
}

TEST(a_run_in_an_open_window_stays_small_enough_for_a_retry)
{
    static struct ask a[ROUTER_SERVED_BYTES_MAX / VALUE_BYTES + 1];
    struct world w;
    start_far(&w);
    router_window_open(w.router, &w.router->routes[2]);
    for (size_t i = 0; i < COUNT_OF(a); i++) {
        submit_bulk(&w, &a[i], 0);
    }
    turn(&w);
    CHECK(w.router->routes[2].window.flight > ROUTER_SERVED_BYTES_MAX / 2);
    CHECK(w.router->routes[2].window.flight < ROUTER_SERVED_BYTES_MAX);
    router_pipeline_drop(w.router, &w.pipelines[0]);
    advance(&w, 2 * TIMEOUT_MS);
    ask_end(a, COUNT_OF(a));
    world_stop(&w);
}

TEST(writes_behind_a_long_timeout_time_out_together)
{
    struct world w;
    struct ask a[3 * PIPELINES];
    start_far(&w);
    w.env.base.round_trip_ms = 450;
    for (unsigned i = 0; i < COUNT_OF(a); i++) {
        submit_bulk(&w, &a[i], i % PIPELINES);
    }
    turn(&w);
    CHECK(w.stats.holds[HOLD_GROUP_WINDOW] > 0);
    advance(&w, router_request_timeout_ms(w.router) + SECOND_MS);
    CHECK(w.answered > 0 && w.answered < PIPELINES);
    advance(&w, router_request_timeout_ms(w.router) + SECOND_MS);
    ask_end(a, COUNT_OF(a));
    world_stop(&w);
}

TEST(full_links_do_not_excuse_a_fan_out_to_a_lost_group)
{
    struct world w;
    struct ask a = {0};
    start_far(&w);
    w.peers.is_congested = true;
    w.replicas[2].leader = 0;
    send(&w, &a, "dbsize");
    answer_here(&w, 1, SHARD_DONE, ":0\r\n");
    advance(&w, TIMEOUT_MS + ROUTER_TICK_MS);
    ask_end(&a, 1);
    world_stop(&w);
}

TEST(a_node_that_was_asked_before_it_led_is_asked_again)
{
    struct world w;
    struct ask a = {0};
    start_far(&w);
    send(&w, &a, "set d 1");
    router_note_leader(w.router, 3, 2, true);
    advance(&w, ROUTER_RESEND_MS + ROUTER_TICK_MS);
    done(&w, 2, 2, 0, "+OK\r\n");
    ask_end(&a, 1);
    world_stop(&w);
}
