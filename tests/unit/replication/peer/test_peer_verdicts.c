/* These tests cover connections that are neither admitted nor refused at once. */
#include "peer_world.h"

static void start_with_roll_call(struct world *w, uint32_t number)
{
    node_start(node_of(w, number));
    peers_set_epoch(node_of(w, number)->peers, 1);
    peers_call_roll(node_of(w, number)->peers);
}

static void start_others(struct world *w)
{
    for (uint32_t number = 1; number < w->count; number++) {
        node_start(node_of(w, number));
        peers_set_epoch(node_of(w, number)->peers, 1);
    }
    world_run(w, 3 * PEER_RETRY_MS_MAX);
}

static void make_wait(struct node *n, uint32_t whom)
{
    n->dislike = "not yet";
    n->disliked = whom;
    n->verdict = PEER_WAIT;
}

TEST(a_roll_call_dials_smaller_numbers_at_once)
{
    struct world w;
    world_create(&w, 3);
    start_others(&w);
    start_with_roll_call(&w, 3);
    world_run(&w, 30);
    check_events(node_of(&w, 3), "+1\n+2\n");
    world_destroy(&w);
}

TEST(a_roll_call_does_not_wait_for_a_closed_port)
{
    struct world w;
    world_create(&w, 3);
    start_others(&w);
    node_kill(&w, node_of(&w, 1));
    start_with_roll_call(&w, 3);
    world_run(&w, 30);
    check_events(node_of(&w, 3), "+2\n");
    world_destroy(&w);
}

TEST(nothing_opens_while_a_node_may_still_answer)
{
    struct world w;
    world_create(&w, 3);
    make_wait(node_of(&w, 1), 3);
    start_others(&w);
    peers_set_address(node_of(&w, 1)->peers, 3, ""); /* Its own call would be an answer. */
    start_with_roll_call(&w, 3);
    world_run(&w, PEER_ROLL_CALL_MS - 20);
    CHECK(!peers_is_connected(node_of(&w, 2)->peers, 3));
    CHECK(!peers_is_connected(node_of(&w, 3)->peers, 2));
    world_run(&w, 60);
    CHECK(peers_is_connected(node_of(&w, 2)->peers, 3));
    world_destroy(&w);
}

TEST(a_slow_look_up_ends_neither_the_roll_call_nor_the_dial)
{
    struct world w;
    world_create(&w, 3);
    start_others(&w);
    peers_set_address(node_of(&w, 1)->peers, 3, "");
    w.net.slow_name = "node:1";
    start_with_roll_call(&w, 3);
    world_run(&w, 2 * PEER_HELLO_MS + 100);
    check_events(node_of(&w, 3), "");
    w.net.slow_name = NULL;
    world_run(&w, 30);
    CHECK(peers_is_connected(node_of(&w, 3)->peers, 1));
    world_destroy(&w);
}

TEST(a_probe_tells_who_answers_and_disturbs_nobody)
{
    static const char *const cases[][2] = {
        {"node:2", "probed 2 well\n"},
        {"node:3", "probed 2 meant for another node\n"},
        {"node:4", "probed 2 the connection ends without a greeting\n"},
    };
    struct world w;
    world_create(&w, 3);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    fake_env_forget(&one->env);
    fake_env_forget(&node_of(&w, 2)->env);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        peers_set_address(one->peers, 2, cases[i][0]);
        peers_probe(one->peers, 2);
        peers_probe(one->peers, 2);
        world_run(&w, 30);
        check_events(one, cases[i][1]);
        check_events(node_of(&w, 2), "");
    }
    peers_probe(one->peers, 2);
    node_close(one);
    world_run(&w, 30);
    CHECK_EQ(one->closed_count, 1u);
    world_destroy(&w);
}

TEST(nodes_that_all_call_the_roll_connect_once)
{
    struct world w;
    world_create(&w, 3);
    for (uint32_t number = 1; number <= 3; number++) {
        start_with_roll_call(&w, number);
    }
    world_run(&w, 50);
    for (uint32_t number = 1; number <= 3; number++) {
        struct node *n = node_of(&w, number);
        CHECK_EQ(strlen(fake_env_events(&n->env)), strlen("+1\n+2\n"));
        fake_env_forget(&n->env);
    }
    world_run(&w, 2 * PEER_PATIENCE_MS);
    for (uint32_t number = 1; number <= 3; number++) {
        check_events(node_of(&w, number), "");
    }
    world_destroy(&w);
}

TEST(a_peer_that_waits_is_judged_again)
{
    for (uint32_t judge = 1; judge <= 2; judge++) {
        struct world w;
        world_create(&w, 2);
        make_wait(node_of(&w, judge), 0);
        world_start(&w);
        check_events(node_of(&w, 1), "");
        check_events(node_of(&w, 2), "");
        node_of(&w, judge)->dislike = NULL;
        world_run(&w, 2 * PEER_JUDGE_MS);
        check_events(node_of(&w, 1), "+2\n");
        check_events(node_of(&w, 2), "+1\n");
        CHECK_EQ(w.net.connects, 1u);
        world_destroy(&w);
    }
}

/* Node 3 holds its proof back, and node 2 changes its mind meanwhile. */
TEST(a_hello_is_judged_again_at_its_proof)
{
    struct world w;
    world_create(&w, 3);
    make_wait(node_of(&w, 1), 3);
    start_others(&w);
    peers_set_address(node_of(&w, 1)->peers, 3, "");
    start_with_roll_call(&w, 3);
    world_run(&w, 100);
    fake_env_forget(&node_of(&w, 2)->env);
    make_wait(node_of(&w, 2), 3);
    world_run(&w, PEER_ROLL_CALL_MS);
    check_events(node_of(&w, 2), "");
    world_destroy(&w);
}

TEST(a_peer_that_waits_too_long_is_refused)
{
    struct world w;
    world_create(&w, 2);
    make_wait(node_of(&w, 2), 0);
    world_start(&w);
    world_run(&w, PEER_WAIT_MS);
    CHECK(strstr(fake_env_events(&node_of(&w, 1)->env), "refused 2 not yet\n") != NULL);
    world_destroy(&w);
}

TEST(a_refusal_may_follow_a_hello_with_a_note)
{
    for (enum peer_verdict verdict = PEER_REFUSE; verdict <= PEER_REFUSE_WITH_HELLO; verdict++) {
        struct world w;
        world_create(&w, 2);
        struct node *judge = node_of(&w, 2);
        judge->dislike = "no";
        judge->verdict = verdict;
        judge->note_size = PEER_NOTE_BYTES_MAX;
        world_start(&w);
        const struct peer_hello *hello = &node_of(&w, 1)->last_hello;
        CHECK(strstr(fake_env_events(&node_of(&w, 1)->env), "refused 2 no\n") != NULL);
        CHECK_EQ(hello->note_size, verdict == PEER_REFUSE ? 0 : PEER_NOTE_BYTES_MAX);
        CHECK_EQ(hello->note[PEER_NOTE_BYTES_MAX - 1], verdict == PEER_REFUSE ? 0u : 1u);
        world_destroy(&w);
    }
}
