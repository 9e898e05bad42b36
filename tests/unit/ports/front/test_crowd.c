/* These tests give a node 100,000 subscribers, whose sockets only count bytes (SERVER-27). */
#include <malloc.h>
#include <time.h>

#include "server_world.h"

#define DEVICES 100000u
#define FEW_DEVICES 6000u
#define DEVICE_BYTES_MAX 3072u /* A real socket adds less than 1 KiB. */
#define TURN_CALLS_MAX (SERVER_TURN_WRITES + SERVER_BACKGROUND_WRITES)
#define MESSAGE "*3\r\n$7\r\nmessage\r\n$3\r\nall\r\n$2\r\nhi\r\n"

struct device {
    struct env_conn conn;
    size_t got;
    bool is_closed;
};

static struct scene s;
static struct pubsub *pubsub;
static struct device devices[DEVICES + 1]; /* The first is an ordinary client. */
static unsigned device_count;
static unsigned socket_calls;

static bool on_write(struct env_conn *conn, struct bytes bytes)
{
    container_of(conn, struct device, conn)->got += bytes.size;
    socket_calls += bytes.size > 0;
    return true;
}

static void on_pause_or_resume(struct env_conn *conn)
{
    (void)conn;
    socket_calls++;
}

static void on_close(struct env_conn *conn)
{
    container_of(conn, struct device, conn)->is_closed = true;
    socket_calls++;
}

/* Returns the calls of sockets that it has made. */
static unsigned take_turn(void)
{
    socket_calls = 0;
    front_resume(&s.front);
    pubsub_flush(pubsub);
    front_flush(&s.front);
    return socket_calls;
}

static void rest(void)
{
    do {
        fake_env_advance(&s.below.env, 0);
        CHECK(take_turn() <= TURN_CALLS_MAX);
    } while (timers_next_due_us(&s.below.env.timers) <= s.below.env.now_us);
}

static void feed(struct device *d, const char *text)
{
    d->got = 0;
    d->conn.events->read(&d->conn, bytes_of_text(text));
}

static void add_devices(unsigned count, bool subscribes)
{
    static const struct env_ops ops = {.conn_write = on_write,
                                       .conn_pause = on_pause_or_resume,
                                       .conn_resume = on_pause_or_resume,
                                       .conn_close = on_close};
    static struct env sockets = {.ops = &ops};
    struct env_listener *port = &s.front.listeners[LISTEN_PLAIN][0].port;
    for (; count > 0; count--) {
        char text[64];
        struct device *d = &devices[device_count++];
        *d = (struct device){.conn.env = &sockets};
        port->accepted(port, &d->conn, "device:1");
        (void)snprintf(text, sizeof text, "SUBSCRIBE all device:%u\r\n", device_count);
        feed(d, subscribes ? text : "PING\r\n");
        (void)take_turn();
        d->got = 0;
    }
}

static void start(void)
{
    static const uint32_t level = LEVEL_NEWEST;
    scene_start(&s);
    s.settings.max_clients = DEVICES + 1;
    s.server.facts.pubsub = pubsub = pubsub_create(&(struct pubsub_options){
        .events = server_pubsub_events(),
        .env = &s.below.env.base,
        .node = 1,
        .node_count = 1,
        .level = &level,
        .capacity = {&s.settings.max_clients, &level},
    });
    server_set_level(&s.server, level, level);
    device_count = 0;
    add_devices(1, false);
}

static void release(struct device *d)
{
    if (d->conn.events != NULL) {
        d->conn.events->broken(&d->conn);
        d->conn.events->closed(&d->conn);
        d->conn.events = NULL;
    }
}

static void stop(void)
{
    server_check(&s.server);
    for (unsigned i = 0; i < device_count; i++) {
        release(&devices[i]);
    }
    CHECK_EQ(s.server.dormant.connected, 0u);
    pubsub_stop(pubsub);
    scene_stop(&s);
    pubsub_destroy(pubsub);
}

static struct server_client_counts counts(void)
{
    struct server_client_counts c;
    server_count_clients(&s.server, &c);
    return c;
}

static void check_answered_in_one_turn(struct device *d)
{
    feed(d, "PING\r\n");
    (void)take_turn();
    CHECK(d->got > 0);
}

/* Returns the least processor time of several commands, each beside what INFO counts. */
static clock_t cost_of_commands(void)
{
    clock_t least = 0;
    for (unsigned round = 0; round < 10; round++) {
        clock_t began = clock();
        for (unsigned i = 0; i < 20; i++) {
            check_answered_in_one_turn(devices);
            CHECK_EQ(counts().subscribers, device_count - 1);
        }
        clock_t took = clock() - began;
        least = round == 0 ? took : MIN(least, took);
    }
    return least;
}

TEST(idle_subscribers_cost_little_memory_and_no_time)
{
    start();
    size_t before = mallinfo2().uordblks; /* It stays 0 under a sanitizer. */
    add_devices(SERVER_ACTIVE_CONNECTIONS, true);
    clock_t among_few = cost_of_commands();
    add_devices(DEVICES - SERVER_ACTIVE_CONNECTIONS, true);
    clock_t among_all = cost_of_commands();
    size_t each = (mallinfo2().uordblks - before) / DEVICES;
    printf("    %zu bytes each; %ld us among all, %ld among few\n", each, among_all, among_few);
    CHECK(each <= DEVICE_BYTES_MAX);
    CHECK(among_all < 10 * among_few); /* Visiting all would take 50 times as long. */
    CHECK(s.server.memory < SERVER_ACTIVE_CONNECTIONS * 2 * KIB);
    stop();
}

TEST(replies_pass_a_message_to_all)
{
    start();
    add_devices(FEW_DEVICES, true);
    feed(devices, "PUBLISH all hi\r\n");
    while (devices[0].got == 0) {
        (void)take_turn();
    }
    CHECK_EQ(devices[FEW_DEVICES].got, 0u);
    check_answered_in_one_turn(devices);
    check_answered_in_one_turn(&devices[FEW_DEVICES]);
    rest();
    for (unsigned i = 1; i < FEW_DEVICES; i++) {
        CHECK_EQ(devices[i].got, strlen(MESSAGE));
    }
    CHECK(!front_is_crowded(&s.front));
    stop();
}

TEST(messages_gather_between_two_waves_unless_memory_is_short)
{
    const unsigned last = 4 * SERVER_TURN_WRITES;
    start();
    add_devices(last, true);
    feed(devices, "PUBLISH all hi\r\n");
    (void)take_turn();
    for (unsigned i = 0; i < 4; i++) {
        feed(devices, "PUBLISH all hi\r\n");
        rest();
        CHECK_EQ(devices[last].got, 2 * strlen(MESSAGE));
    }
    check_answered_in_one_turn(&devices[last - 1]);
    fake_env_advance(&s.below.env, last / SERVER_TURN_WRITES);
    rest();
    CHECK_EQ(devices[last].got, 5 * strlen(MESSAGE));
    feed(devices, "PUBLISH all hi\r\n");
    server_set_memory_below(&s.server, front_budget(&s.front) / 2);
    rest();
    CHECK_EQ(devices[last].got, 6 * strlen(MESSAGE));
    fake_env_advance(&s.below.env, 1000);
    stop();
}

TEST(no_pause_drives_subscribers_over_a_low_limit)
{
    const unsigned last = 4 * SERVER_TURN_WRITES;
    start();
    add_devices(last, true);
    s.settings.subscriber_bytes = 10 * strlen(MESSAGE);
    for (unsigned i = 0; i < 30; i++) {
        feed(devices, "PUBLISH all hi\r\n");
        (void)take_turn();
    }
    fake_env_advance(&s.below.env, 1000);
    rest();
    CHECK_EQ(devices[last].got, 30 * strlen(MESSAGE));
    fake_env_advance(&s.below.env, 1000);
    stop();
}

TEST(replies_pass_a_storm_of_closes)
{
    start();
    add_devices(FEW_DEVICES, true);
    for (unsigned i = 1; i <= FEW_DEVICES; i++) {
        devices[i].conn.events->ended(&devices[i].conn);
    }
    check_answered_in_one_turn(devices);
    rest();
    CHECK_EQ(counts().connected, 1u);
    stop();
}

TEST(dormant_connections_are_counted_as_they_change)
{
    start();
    add_devices(FEW_DEVICES, true);
    feed(&devices[1], "UNSUBSCRIBE\r\n");
    devices[2].conn.events->broken(&devices[2].conn);
    CHECK_EQ(counts().subscribers, FEW_DEVICES - 2);
    CHECK_EQ(counts().connected, FEW_DEVICES);
    stop();
}

TEST(dormant_sockets_are_paused_only_at_the_hard_limit)
{
    start();
    add_devices(FEW_DEVICES, true);
    server_set_memory_below(&s.server, front_budget(&s.front) + 1);
    CHECK_EQ(take_turn(), 0u); /* They may still bring renewals. */
    s.front.reserves.used[RESERVE_OTHERS] = front_budget(&s.front);
    CHECK_EQ(take_turn(), SERVER_ACTIVE_CONNECTIONS);
    server_set_memory_below(&s.server, server_memory_max(&s.server) + 1);
    CHECK_EQ(take_turn(), device_count - SERVER_ACTIVE_CONNECTIONS);
    server_set_memory_below(&s.server, 0);
    CHECK_EQ(take_turn(), device_count);
    fake_env_advance(&s.below.env, 1000);
    stop();
}

TEST(the_idle_check_pauses_and_outlives_the_connection_at_which_it_stands)
{
    start();
    add_devices(FEW_DEVICES, false);
    fake_env_advance(&s.below.env, 1);
    s.settings.client_timeout_s = 1;
    (void)take_turn();
    fake_env_advance(&s.below.env, 1000);
    CHECK(socket_calls > 0 && socket_calls < FEW_DEVICES / 4);
    release(&devices[socket_calls]);
    for (unsigned ms = 0; ms < 100; ms++) {
        fake_env_advance(&s.below.env, 1);
    }
    CHECK_EQ(counts().connected, 0u);
    stop();
}

TEST(a_stop_closes_a_few_in_each_turn)
{
    start();
    add_devices(FEW_DEVICES, true);
    front_stop(&s.front);
    do {
        /* The first turn also pauses the active ones. */
        CHECK(take_turn() <= TURN_CALLS_MAX + SERVER_ACTIVE_CONNECTIONS);
    } while (!front_is_stopped(&s.front));
    CHECK(devices[FEW_DEVICES].is_closed);
    stop();
}
