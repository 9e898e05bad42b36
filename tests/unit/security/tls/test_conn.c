#include "tls_world.h"

static struct world w;

static void open_world(enum tls_port port)
{
    world_init(&w, port);
    world_start(&w);
    (void)dial(&w);
    world_run(&w);
    CHECK(w.a.end.is_connected && w.b.end.is_connected);
}

static void refuse_secret(void *owner, struct env_conn *reader, uint8_t *data, size_t size)
{
    (void)owner;
    (void)reader;
    CHECK(memmem(data, size, "secret", 6) == NULL);
}

TEST(bytes_travel_encrypted_in_pieces_of_any_size)
{
    open_world(TLS_PORT_CLIENTS);
    w.net.tap = refuse_secret;
    CHECK(env_conn_write(w.a.end.conn, bytes_of_text("a secret")));
    world_run(&w);
    w.net.piece_bytes = 1;
    CHECK(env_conn_write(w.b.end.conn, bytes_of_text("another")));
    world_run(&w);
    CHECK_GOT(w.b, "a secret");
    CHECK_GOT(w.a, "another");
    world_deinit(&w);
}

/* The bytes travel singly, so the reader's text grows exactly where a record ends. */
TEST(packets_share_no_record_wherever_a_write_ends)
{
    static const uint8_t packets[6 + 4 + 262 + 5] = {[3] = 2, [12] = 1, [13] = 2, [275] = 1};
    for (size_t cut = 1; cut < 16; cut++) {
        open_world(TLS_PORT_CLIENTS);
        tls_conn_separate_packets(w.b.end.conn);
        w.net.piece_bytes = 1;
        CHECK(env_conn_write(w.b.end.conn, bytes_of(packets, cut)));
        CHECK(env_conn_write(w.b.end.conn, bytes_of(packets + cut, sizeof packets - cut)));
        bool ends_at[sizeof packets + 1] = {false};
        while (world_step(&w)) {
            ends_at[w.a.end.got.size] = true;
        }
        for (size_t at = 1; at < sizeof packets; at++) {
            CHECK_EQ(ends_at[at], at == cut || at == 6 || at == 10 || at == 272);
        }
        CHECK_BYTES(buf_bytes(&w.a.end.got), bytes_of(packets, sizeof packets));
        world_deinit(&w);
    }
}

TEST(a_paused_reader_holds_the_writer_back)
{
    static uint8_t large[MIB];
    open_world(TLS_PORT_PEERS);
    w.net.piece_bytes = 50000;
    env_conn_pause(w.b.end.conn);
    CHECK(!env_conn_write(w.a.end.conn, bytes_of(large, sizeof large)));
    world_run(&w);
    CHECK_EQ(w.b.end.got.size + w.a.end.drains, 0);
    CHECK(env_conn_unsent(w.a.end.conn) >= sizeof large);
    env_conn_resume(w.b.end.conn);
    world_run(&w);
    CHECK_BYTES(buf_bytes(&w.b.end.got), bytes_of(large, sizeof large));
    CHECK_EQ(w.a.end.drains, 1);
    world_deinit(&w);
}

TEST(what_came_with_the_handshake_waits_for_a_paused_owner)
{
    world_init(&w, TLS_PORT_CLIENTS);
    world_start(&w);
    w.b.end.pauses_at_once = true;
    struct env_conn *conn = dial(&w);
    while (!w.a.end.is_connected) {
        CHECK(world_step(&w));
    }
    CHECK(env_conn_write(conn, bytes_of_text("early")));
    env_conn_close(conn);
    world_run(&w);
    env_conn_resume(w.b.end.conn);
    CHECK_EQ(w.b.end.got.size + w.b.end.ends, 0);
    fake_env_advance(&w.b.env, 0);
    world_run(&w);
    CHECK_GOT(w.b, "early");
    CHECK_EQ(w.b.end.ends, 1);
    world_deinit(&w);
}

/* In TLS 1.2 the accepter has the last word of the handshake, which here fills its socket. */
TEST(last_words_are_sent_behind_a_blocked_handshake)
{
    world_init(&w, TLS_PORT_CLIENTS);
    set(&w.b.settings, TLS_PROTOCOLS, "TLSv1.2");
    world_start(&w);
    w.net.socket_bytes = 1;
    w.b.end.closes_at_once = true;
    (void)dial(&w);
    world_run(&w);
    CHECK_GOT(w.a, "bye");
    CHECK_EQ(w.a.end.ends, 1);
    CHECK_EQ(w.b.end.closes, 1);
    CHECK_EQ(w.a.end.drains + w.b.end.drains, 0);
    world_deinit(&w);
}

static void flip_last_bit(void *owner, struct env_conn *reader, uint8_t *data, size_t size)
{
    (void)owner;
    (void)reader;
    data[size - 1] ^= 1;
    w.net.tap = NULL;
}

TEST(a_damaged_record_ends_the_connection_after_the_good_ones)
{
    for (unsigned port = 0; port < WORLD_PORTS; port++) {
        open_world((enum tls_port)port);
        CHECK(env_conn_write(w.a.end.conn, bytes_of_text("good")));
        CHECK(env_conn_write(w.a.end.conn, bytes_of_text("bad")));
        w.net.tap = flip_last_bit;
        world_run(&w);
        CHECK_GOT(w.b, "good");
        CHECK_EQ(w.b.end.breaks, port == TLS_PORT_CLIENTS);
        CHECK_EQ(w.b.end.ends, port == TLS_PORT_PEERS);
        CHECK_EQ(w.a.end.ends, 1);
        CHECK_WARNED(w.b, "a record from it is damaged");
        world_deinit(&w);
    }
}

TEST(the_dialler_may_close_at_any_moment)
{
    bool was_open = false;
    for (unsigned steps = 0; !was_open; steps++) {
        world_init(&w, TLS_PORT_PEERS);
        world_start(&w);
        struct env_conn *conn = dial(&w);
        for (unsigned i = 0; i < steps; i++) {
            (void)(fake_net_step(&w.net) || world_step(&w));
        }
        was_open = w.a.end.is_connected;
        env_conn_close(conn);
        fake_net_run(&w.net, 100);
        world_run(&w);
        CHECK_EQ(w.a.end.closes, 1);
        CHECK_EQ(w.a.end.is_connected, was_open);
        CHECK_EQ(w.b.end.ends, w.b.end.is_connected);
        CHECK_EQ(fake_net_count(&w.net, &w.b.env), w.b.end.is_connected);
        world_deinit(&w);
    }
}
