/* These tests cover what a map brings: guests, seeds, new addresses, and dials from both sides. */
#define WORLD_NODES (3u + PEER_GUESTS_MAX)

#include "peer_world.h"

static const char *const seed_one[] = {"nobody:1", "node:1", NULL};

static void on_guest(void *owner,
                     const struct peer_hello *hello,
                     struct bytes message,
                     struct buf *out_answer)
{
    struct node *n = owner;
    fake_env_note(&n->env, "guest %u", hello->node_id[0]);
    buf_append_text(out_answer, bytes_equal_text(message, "ping") ? "pong" : "");
}

static void start_with_map(struct node *n, uint32_t epoch)
{
    static struct peer_events events;
    struct error error;
    events = world_events;
    events.guest = on_guest;
    n->peers = peers_create(&n->env.base, &n->options, &events, n);
    peers_set_epoch(n->peers, epoch);
    CHECK_EQ(peers_start(n->peers, &error), STATUS_OK);
}

/* The first nodes are founders, and the others are guests with node 1 as their seed. */
static void create(struct world *w, uint32_t founders, uint32_t count)
{
    world_create(w, count);
    for (uint32_t i = 1; i <= count; i++) {
        struct peer_options *o = &node_of(w, i)->options;
        o->count = i <= founders ? founders : 0;
        o->self = i <= founders ? i : 0;
        o->seeds = i <= founders ? NULL : seed_one;
    }
}

static void start_all(struct world *w)
{
    for (uint32_t i = 1; i <= w->count; i++) {
        start_with_map(node_of(w, i), node_of(w, i)->options.self > 0 ? 1 : 0);
    }
    world_run(w, 20);
}

/* Checks that the two have one connection, which stays and carries messages. */
static void check_joined(struct world *w, struct node *a, struct node *b)
{
    fake_env_forget(&a->env);
    fake_env_forget(&b->env);
    world_run(w, 2 * PEER_SILENCE_MS);
    check_events(a, "");
    CHECK(node_send(a, b->options.self, PEER_LOG, "hello"));
    world_run(w, 10);
    CHECK_BYTES(buf_bytes(&b->last_message), bytes_of_text("hello"));
    CHECK_EQ(fake_net_count(&w->net, &b->env), 1);
}

/* ---- guests ---------------------------------------------------------------------------------- */

TEST(a_guest_is_answered_and_then_becomes_a_node)
{
    struct world w;
    create(&w, 1, 2);
    start_all(&w);
    struct node *host = node_of(&w, 1);
    struct node *guest = node_of(&w, 2);
    CHECK_EQ(peers_hello(guest->peers, 1)->map_epoch, 1);
    CHECK(node_send(guest, 1, PEER_URGENT, "hush") && node_send(guest, 1, PEER_URGENT, "ping"));
    CHECK(node_send(guest, 1, PEER_URGENT, "ping")); /* One answer is still queued. */
    world_run(&w, 10);
    check_events(host, "guest 2\nguest 2\n");
    check_events(guest, "+1\n1 urgent pong\n");
    CHECK(!node_send(host, 0, PEER_LOG, "x") &&
          !node_send(host, PEER_NODES_MAX + 1, PEER_LOG, "x"));
    peers_set_address(host->peers, 7, "node:2");
    world_run(&w, 500);
    check_events(host, "");
    peers_set_self(guest->peers, 7, 1);
    guest->options.self = 7;
    world_run(&w, PEER_RETRY_MS_MAX);
    check_events(host, "+7\n");
    check_events(guest, "-1\n+1\n");
    CHECK_EQ(peers_last(host->peers), 7);
    check_joined(&w, host, guest);
    world_destroy(&w);
}

TEST(guests_are_limited_in_number_and_time)
{
    struct world w;
    create(&w, 1, 2 + PEER_GUESTS_MAX);
    start_all(&w);
    for (uint32_t i = 2; i <= w.count; i++) {
        CHECK_EQ(peers_is_connected(node_of(&w, i)->peers, 1), i < w.count);
    }
    CHECK_EQ(fake_net_count(&w.net, &node_of(&w, 1)->env), PEER_GUESTS_MAX);
    world_run(&w, PEER_GUEST_MS - 100);
    check_events(node_of(&w, 2), "+1\n");
    world_run(&w, 100);
    CHECK(strncmp(fake_env_events(&node_of(&w, 2)->env), "-1\n", 3) == 0);
    node_close(node_of(&w, 1));
    world_run(&w, 10);
    CHECK_EQ(node_of(&w, 1)->closed_count, 1);
    check_events(node_of(&w, 1), "");
    world_destroy(&w);
}

TEST(a_guest_is_judged_like_a_node)
{
    struct world w;
    create(&w, 1, 2);
    node_of(&w, 1)->dislike = "not yet";
    start_all(&w);
    CHECK(!peers_is_connected(node_of(&w, 2)->peers, 1));
    CHECK(strstr(node_of(&w, 2)->env.last_warning, "join=node:1 reason=not yet") != NULL);
    node_of(&w, 1)->dislike = NULL;
    world_run(&w, PEER_RETRY_MS_MAX);
    CHECK(peers_is_connected(node_of(&w, 2)->peers, 1));
    world_destroy(&w);
}

/* ---- addresses ------------------------------------------------------------------------------- */

TEST(with_a_map_a_node_that_has_moved_dials_the_smaller_number)
{
    for (uint32_t epoch = 0; epoch <= 1; epoch++) {
        struct world w;
        create(&w, 2, 2);
        node_of(&w, 2)->options.listen = "elsewhere:1";
        start_with_map(node_of(&w, 1), epoch);
        start_with_map(node_of(&w, 2), epoch);
        world_run(&w, PEER_PATIENCE_MS - 100);
        check_events(node_of(&w, 1), "");
        world_run(&w, 200);
        check_events(node_of(&w, 1), epoch > 0 ? "+2\n" : "");
        world_destroy(&w);
    }
}

TEST(a_seed_finds_a_node_whose_address_is_stale)
{
    static const char *const seeds[] = {"elsewhere:1", NULL};
    struct world w;
    create(&w, 2, 2);
    node_of(&w, 1)->options.listen = "elsewhere:1";
    node_of(&w, 2)->options.listen = "elsewhere:2";
    node_of(&w, 2)->options.seeds = seeds;
    start_all(&w);
    world_run(&w, PEER_PATIENCE_MS);
    check_events(node_of(&w, 2), "+1\n");
    unsigned connects = w.net.connects;
    check_joined(&w, node_of(&w, 1), node_of(&w, 2));
    CHECK(w.net.connects <= connects);
    world_destroy(&w);
}

TEST(a_dropped_node_is_dialled_only_while_it_has_an_address)
{
    struct world w;
    create(&w, 2, 2);
    start_with_map(node_of(&w, 1), 1);
    start_with_map(node_of(&w, 2), 0);
    struct node *n = node_of(&w, 1);
    world_run(&w, 10);
    peers_set_address(n->peers, 2, "");
    peers_drop(n->peers, 2);
    peers_drop(n->peers, 3);
    world_run(&w, 2 * PEER_PATIENCE_MS);
    check_events(n, "+2\n-2\n");
    CHECK_EQ(w.net.connects, 1);
    peers_set_address(n->peers, 2, "node:2");
    world_run(&w, 10);
    check_events(n, "+2\n");
    world_destroy(&w);
}

/* One dial is ahead of the other by any number of events. */
TEST(dials_that_cross_end_in_one_connection)
{
    for (unsigned i = 0; i < 80; i++) {
        struct world w;
        create(&w, 2, 2);
        w.net.piece_bytes = i < 40 ? 100 : 4096;
        struct node *first = node_of(&w, 1 + i % 2);
        struct node *second = node_of(&w, 2 - i % 2);
        start_with_map(first, 1);
        start_with_map(second, 1);
        fake_env_advance(&first->env, PEER_PATIENCE_MS);
        for (unsigned step = 0; step < i % 40 / 2; step++) {
            (void)fake_net_step(&w.net);
        }
        fake_env_advance(&second->env, PEER_PATIENCE_MS);
        world_run(&w, 2 * PEER_RETRY_MS_MIN);
        check_joined(&w, first, second);
        world_destroy(&w);
    }
}
