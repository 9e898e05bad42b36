/* A sender that always has more, on a link with a rate, a delay and a queue without a limit. */
#include "harness.h"
#include "replication/peer/peer_flow.h"

#define PINGS_MAX 4096u
#define MBIT ((uint64_t)125000)
#define OTHER_CLOCK_US (UINT64_MAX - 5 * SECOND_US)

struct path {
    struct peer_flow flow;
    uint64_t now_us;
    uint64_t round_trip_us;
    uint64_t bytes_per_s;
    uint32_t back_queue_us;
    uint64_t free_us; /* when the link's queue is empty */
    uint64_t queue_us_max;
    struct peer_ping pings[PINGS_MAX];
    unsigned sent;
    unsigned answered;
};

static struct path path;

static void send(uint64_t bytes)
{
    struct peer_ping *ping = &path.pings[path.sent++ % PINGS_MAX];
    path.flow.sent += bytes;
    path.free_us = MAX(path.free_us, path.now_us) + bytes * SECOND_US / path.bytes_per_s;
    path.queue_us_max = MAX(path.queue_us_max, path.free_us - path.now_us);
    *ping = peer_flow_ping(&path.flow, path.now_us);
    ping->arrived_us = path.free_us + path.round_trip_us / 2 + OTHER_CLOCK_US;
    ping->queue_us = path.back_queue_us;
}

static void receive(void)
{
    for (; path.answered < path.sent; path.answered++) {
        const struct peer_ping *pong = &path.pings[path.answered % PINGS_MAX];
        uint64_t back_us = path.round_trip_us / 2 + path.back_queue_us;
        if (pong->arrived_us - OTHER_CLOCK_US + back_us > path.now_us) {
            return;
        }
        CHECK(peer_flow_pong(&path.flow, pong, path.now_us));
    }
}

/* Returns the share of the link that was used, in percent. */
static uint64_t run(unsigned seconds)
{
    uint64_t before = path.flow.delivered;
    path.queue_us_max = 0;
    for (unsigned ms = 1; ms <= seconds * SECOND_MS; ms++) {
        path.now_us += MS_US;
        receive();
        if (!path.flow.is_pinging) {
            send(0);
        }
        while (peer_flow_has_room(&path.flow)) {
            send(peer_flow_quantum(&path.flow));
        }
        peer_flow_set_waiting(&path.flow, true, path.now_us);
        if (ms % PEER_KEEPALIVE_MS == 0) {
            peer_flow_tick(&path.flow, path.now_us);
        }
    }
    return 100 * (path.flow.delivered - before) / seconds / path.bytes_per_s;
}

static void begin(uint64_t round_trip_ms, uint64_t mbit)
{
    path = (struct path){.round_trip_us = round_trip_ms * MS_US, .bytes_per_s = mbit * MBIT};
    peer_flow_init(&path.flow);
    (void)run(5);
}

static void check_steady(void)
{
    CHECK(run(30) >= 90);
    CHECK(path.queue_us_max <= 3 * PEER_QUEUE_US + 2 * path.round_trip_us);
    CHECK(path.flow.link.round_trip_us >= path.round_trip_us);
    CHECK(path.flow.link.round_trip_us <= path.round_trip_us + 2 * MS_US);
    CHECK(path.flow.link.full_ms >= 30 * SECOND_MS);
}

TEST(any_link_is_filled_with_a_short_queue_and_load_is_no_distance)
{
    static const unsigned links[][2] =
        {{2, 10}, {2, 1000}, {70, 20}, {70, 1000}, {400, 10}, {400, 200}};
    for (size_t i = 0; i < COUNT_OF(links); i++) {
        begin(links[i][0], links[i][1]);
        check_steady();
    }
}

TEST(the_window_follows_a_route_that_changes_under_load)
{
    begin(2, 100);
    path.round_trip_us = 150 * MS_US;
    (void)run(5);
    check_steady();
    path.bytes_per_s = 10 * MBIT;
    (void)run(5);
    check_steady();
}

TEST(a_queue_on_the_way_back_does_not_shrink_the_window)
{
    begin(70, 100);
    path.back_queue_us = 60 * MS_US;
    (void)run(2);
    check_steady();
}

TEST(a_pong_for_no_ping_is_refused)
{
    begin(70, 20);
    struct peer_ping beyond = {.sent = path.flow.sent + 1};
    struct peer_ping future = {.sent = path.flow.sent, .sent_us = path.now_us + 1};
    struct peer_ping answered = {0};
    CHECK(!peer_flow_pong(&path.flow, &beyond, path.now_us));
    CHECK(!peer_flow_pong(&path.flow, &future, path.now_us));
    CHECK(!peer_flow_pong(&path.flow, &answered, path.now_us));
}
