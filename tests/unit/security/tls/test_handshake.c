#include "security/tls/engine.h"
#include "tls_world.h"

static struct world w;

static void start_and_dial(void)
{
    world_start(&w);
    (void)dial(&w);
    world_run(&w);
}

TEST(certificates_expire_by_the_clock_of_the_env)
{
    world_init(&w, TLS_PORT_PEERS);
    w.b.env.wall_ms += VALID_MS + DAY_MS;
    start_and_dial();
    CHECK(!w.b.end.is_connected);
    CHECK_WARNED(w.b, "port=peers from=fake:1 count=1 reason=its certificate has expired");
    CHECK_WARNED(w.a, "to=b:1 count=1 reason=it says that our certificate has expired");
    CHECK_EQ(w.a.end.ends, 1);
    world_deinit(&w);
}

TEST(the_dialled_host_must_be_in_the_certificate)
{
    world_init(&w, TLS_PORT_PEERS);
    issue(&w.b.pair, TLS_HOLDER_NODE, "c,bb", &w.authority, NOW_MS + VALID_MS);
    start_and_dial();
    CHECK(!w.a.end.is_connected && !w.b.end.is_connected);
    CHECK_WARNED(w.a, "its certificate is for another host");
    world_deinit(&w);
}

TEST(peers_need_a_trusted_certificate_even_if_clients_do_not)
{
    struct tls_pair other = {0};
    issue(&other, TLS_HOLDER_AUTHORITY, "ca", NULL, NOW_MS + VALID_MS);
    for (unsigned port = 0; port < WORLD_PORTS; port++) {
        world_init(&w, (enum tls_port)port);
        issue(&w.a.pair, TLS_HOLDER_NODE, "a", &other, NOW_MS + VALID_MS);
        set(&w.b.settings, TLS_AUTH_CLIENTS, "no");
        start_and_dial();
        CHECK_EQ(w.b.end.is_connected, port == TLS_PORT_CLIENTS);
        world_deinit(&w);
    }
    tls_pair_deinit(&other);
}

TEST(a_caller_is_only_the_node_that_its_certificate_names)
{
    static const struct {
        enum tls_holder holder;
        const char *names;
        bool is_a;
        bool is_node;
    } cases[] = {
        {TLS_HOLDER_NODE, "x,a", true, true},
        {TLS_HOLDER_NODE, "x", false, true},
        {TLS_HOLDER_NODE, "fake", true, true}, /* It calls from there. */
        {TLS_HOLDER_CLIENT, "a", false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        world_init(&w, TLS_PORT_PEERS);
        issue(&w.a.pair, cases[i].holder, cases[i].names, &w.authority, NOW_MS + VALID_MS);
        start_and_dial();
        CHECK_EQ(tls_conn_objection(w.b.end.conn, "a:1") == NULL, cases[i].is_a);
        CHECK_EQ(tls_conn_objection(w.b.end.conn, NULL) == NULL, cases[i].is_node);
        CHECK_EQ(tls_conn_fits(w.b.end.conn, "a:1"), i == 0);
        world_deinit(&w);
    }
}

TEST(plain_text_gets_in_only_while_the_cluster_switches)
{
    for (unsigned i = 0; i < 4; i++) {
        bool is_optional = i >= WORLD_PORTS;
        world_init(&w, (enum tls_port)(i % WORLD_PORTS));
        set(&w.b.settings, TLS_CLUSTER, is_optional ? "optional" : "yes");
        world_start(&w);
        struct env_conn *conn = dial_plain(&w);
        world_run(&w);
        CHECK(env_conn_write(conn, bytes_of_text("hello")));
        world_run(&w);
        bool is_let_in = is_optional && w.port == TLS_PORT_PEERS;
        CHECK_GOT(w.b, is_let_in ? "hello" : "");
        CHECK_GOT(w.a, is_let_in ? "" : "no");
        CHECK(!is_let_in || !tls_conn_is_encrypted(w.b.end.conn));
        world_deinit(&w);
    }
}

static void dial_silently(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        (void)dial_plain(&w);
    }
    world_run(&w);
}

TEST(clients_beyond_the_limit_wait_for_a_place)
{
    world_init(&w, TLS_PORT_CLIENTS);
    world_start(&w);
    dial_silently(LIMIT_TLS_HANDSHAKES);
    fake_env_advance(&w.b.env, LIMIT_TLS_HANDSHAKE_MS - 1);
    w.a.end.is_connected = false;
    (void)dial(&w);
    world_run(&w);
    CHECK(!w.a.end.is_connected);
    CHECK_EQ(w.b.env.warnings, 0);
    fake_env_advance(&w.b.env, 1);
    world_run(&w);
    CHECK(w.b.end.is_connected);
    CHECK_EQ(fake_net_count(&w.net, &w.b.env), 1);
    CHECK_EQ(w.b.env.warnings, 1);
    CHECK_WARNED(w.b, "its handshake has taken too long");
    dial_silently(1);
    fake_env_advance(&w.b.env, LIMIT_TLS_HANDSHAKE_MS);
    CHECK_WARNED(w.b, "count=1024 ");
    world_deinit(&w);
}

TEST(peers_beyond_the_limit_are_closed)
{
    world_init(&w, TLS_PORT_PEERS);
    world_start(&w);
    dial_silently(TLS_PEER_HANDSHAKES_MAX + 1);
    CHECK_EQ(w.a.end.ends, 1);
    CHECK_WARNED(w.b, "too many handshakes");
    world_deinit(&w);
}

TEST(clients_leave_a_worker_to_the_peers)
{
    world_init(&w, TLS_PORT_CLIENTS);
    world_start(&w);
    for (unsigned i = 0; i < 10; i++) {
        (void)dial(&w);
    }
    while (fake_net_step(&w.net) || fake_env_run(&w.a.env)) {
    }
    CHECK_EQ(w.b.env.job_count, env_crew_size(ENV_CREW_TLS) - 1);
    CHECK_EQ(w.b.env.jobs[0]->crew, ENV_CREW_TLS);
    world_deinit(&w);
}

TEST(a_handshake_has_a_limited_size)
{
    /* A hello of 131,000 bytes comes in records of one byte each. */
    static const uint8_t head[] = {TLS_FIRST_BYTE, 3, 1, 0, 4, 1, 0x01, 0xff, 0xb8};
    static const uint8_t more[] = {TLS_FIRST_BYTE, 3, 1, 0, 1, 0};
    world_init(&w, TLS_PORT_CLIENTS);
    world_start(&w);
    w.net.socket_bytes = SIZE_MAX;
    dial_silently(1);
    CHECK(env_conn_write(w.a.end.conn, bytes_of(head, sizeof head)));
    for (size_t size = sizeof head; size <= LIMIT_TLS_HANDSHAKE_BYTES; size += sizeof more) {
        CHECK(env_conn_write(w.a.end.conn, bytes_of(more, sizeof more)));
    }
    world_run(&w);
    CHECK_WARNED(w.b, "its handshake is too large");
    world_deinit(&w);
}
