/* These tests cover large messages: shared send buffers, kept receive buffers and low priority. */
#include "peer_world.h"

static struct shared *shared_bytes(size_t size)
{
    struct buf b;
    buf_init(&b, 512u * MIB);
    uint8_t *to = buf_reserve(&b, size);
    for (size_t i = 0; i < size; i++) {
        to[i] = (uint8_t)((i * 2654435761u) >> 13);
    }
    buf_extend(&b, size);
    return shared_create(&b);
}

static bool send_shared(struct node *n, const char *head, struct shared *memory, size_t from)
{
    struct bytes body = bytes_of(memory->buf.data + from, memory->buf.size - from);
    return peers_send_shared(n->peers, 2, PEER_LARGE, bytes_of_text(head), body, memory);
}

/* Head and body become one message; the memory is free once it has left. */
TEST(shared_bodies_arrive_whole)
{
    const size_t sizes[] = {1, 1000, PEER_FRAME_BYTES_MAX - 16u, PEER_FRAME_BYTES_MAX, 5 * MIB};
    struct world w;
    world_create(&w, 2);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct shared *memory = shared_bytes(sizes[i] + 3);
        struct buf expected;
        buf_init(&expected, 512u * MIB);
        buf_append_text(&expected, "head:");
        buf_append(&expected, memory->buf.data + 3, sizes[i]);
        CHECK(send_shared(one, "head:", memory, 3));
        CHECK_EQ(memory->refs, 2);
        CHECK_EQ(peers_queued_bytes(one->peers, 2, PEER_LARGE), sizes[i] + 5);
        CHECK_EQ(peers_queued_bytes(one->peers, 2, PEER_BULK), 0);
        world_run(&w, 100);
        CHECK_BYTES(buf_bytes(&node_of(&w, 2)->last_message), buf_bytes(&expected));
        CHECK_EQ(memory->refs, 1);
        CHECK_EQ(peers_queued_bytes(one->peers, 2, PEER_LARGE), 0);
        shared_unref(memory);
        buf_deinit(&expected);
    }
    world_destroy(&w);
}

/* Refused, or lost with the connection: nobody holds the memory any more. */
TEST(shared_memory_ends_with_the_connection)
{
    struct world w;
    world_create(&w, 2);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    struct shared *memory = shared_bytes(PEER_WINDOW_BYTES);
    CHECK(send_shared(one, "x", memory, 0)); /* the last one goes beyond the window */
    CHECK(!send_shared(one, "x", memory, 0));
    CHECK_EQ(memory->refs, 2);
    fake_net_cut(&w.net, &one->env, &node_of(&w, 2)->env);
    fake_net_run(&w.net, WORLD_STEPS);
    CHECK_EQ(memory->refs, 1);
    CHECK_EQ(peers_level(one->peers, 2), 0);
    CHECK_EQ(peers_queued_bytes(one->peers, 2, PEER_LARGE), 0);
    CHECK(!send_shared(one, "x", memory, 0));
    shared_unref(memory);
    world_destroy(&w);
}

/* A message of several frames has memory of its own, which the receiver may take. */
TEST(received_messages_are_kept)
{
    struct world w;
    world_create(&w, 2);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    struct node *two = node_of(&w, 2);
    struct shared *memory = shared_bytes(2 * MIB);
    two->keeps = true;
    CHECK(node_send(one, 2, PEER_LARGE, "small"));
    world_run(&w, 10);
    CHECK(!two->has_kept);
    for (unsigned i = 0; i < 3; i++) {
        CHECK(send_shared(one, "h", memory, i));
        world_run(&w, 50);
        CHECK(two->has_kept);
        CHECK_EQ(two->kept.size, 2 * MIB + 1 - i);
        CHECK_BYTES(buf_bytes(&two->kept), buf_bytes(&two->last_message));
        buf_deinit(&two->kept);
    }
    two->keeps = false;
    CHECK(send_shared(one, "h", memory, 0));
    world_run(&w, 50);
    CHECK(!peers_keep_received(two->peers, &two->kept)); /* received() is over */
    shared_unref(memory);
    world_destroy(&w);
}

TEST(all_others_overtake_large_messages)
{
    struct world w;
    world_create(&w, 2);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    struct shared *memory = shared_bytes(5 * MIB);
    fake_env_forget(&node_of(&w, 2)->env);
    CHECK(send_shared(one, "h", memory, 0));
    peers_flush(one->peers);
    CHECK(node_send(one, 2, PEER_LARGE, "next"));
    CHECK(node_send(one, 2, PEER_BULK, "command"));
    CHECK(node_send(one, 2, PEER_LOG, "entry"));
    CHECK(node_send(one, 2, PEER_URGENT, "vote"));
    world_run(&w, 50);
    check_events(node_of(&w, 2),
                 "1 urgent vote\n1 log entry\n1 bulk command\n1 large (5242881)\n1 large next\n");
    shared_unref(memory);
    world_destroy(&w);
}

/* However much else there is to send: they would never arrive. */
TEST(large_messages_have_their_share)
{
    struct world w;
    world_create(&w, 2);
    world_start(&w);
    struct node *one = node_of(&w, 1);
    struct shared *memory = shared_bytes(MIB);
    struct shared *flood = shared_bytes(MIB);
    struct bytes part = buf_bytes(&flood->buf);
    fake_env_forget(&node_of(&w, 2)->env);
    for (unsigned i = 0; i < 20; i++) {
        CHECK(peers_send(one->peers, 2, PEER_BULK, &part, 1));
    }
    CHECK(send_shared(one, "h", memory, 0));
    world_run(&w, 100);
    const char *events = fake_env_events(&node_of(&w, 2)->env);
    const char *large = strstr(events, "1 large (1048577)\n");
    CHECK(large != NULL);
    size_t before = (size_t)(large - events) / strlen("1 bulk (1048576)\n");
    CHECK_EQ(before, 1);
    shared_unref(memory);
    shared_unref(flood);
    world_destroy(&w);
}

/* What a build understands is said in its hello. */
TEST(levels_of_builds)
{
    struct world w;
    world_create(&w, 2);
    node_of(&w, 1)->options.level_newest = 7;
    node_of(&w, 2)->options.level_newest = 3;
    CHECK_EQ(w.count, 2);
    world_start(&w);
    CHECK_EQ(peers_level(node_of(&w, 1)->peers, 2), 3);
    CHECK_EQ(peers_level(node_of(&w, 2)->peers, 1), 7);
    world_destroy(&w);
}
