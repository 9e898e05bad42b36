/* Leases are renewed and pings answered, whatever other clients use up (SERVER-29, ZK-30). */
#include "gateway/session/internal.h"
#include "harness.h"
#include "node/zookeeper_world.h"
#include "ports/front/connection.h"

#define BYTES(text) bytes_of(text, sizeof(text) - 1)
#define PING "\0\0\0\10\377\377\377\376\0\0\0\13"
#define EXISTS "\0\0\0\16\0\0\0\1\0\0\0\3\0\0\0\1/\0"
#define PONG_BYTES 20u
#define STAT_REPLY_BYTES 88u
#define TIMEOUT_MS 4000
#define BALLAST (3 * WORLD_MEMORY)
#define CROWD 300u

static struct world *w;
static struct caller zk;
static struct caller holder;
static struct caller crowd[CROWD];
static unsigned crowd_count;
static struct buf keepalive;

static struct caller *dial(void)
{
    caller_dial(&crowd[crowd_count], w, "a:1");
    return &crowd[crowd_count++];
}

static void start(void)
{
    struct resp_value id;
    w = world_start(NULL);
    caller_open(&zk, w, TIMEOUT_MS);
    caller_dial(&holder, w, "a:1");
    say(&holder, BYTES("SESSION.OPEN TTL 2000\r\n"));
    struct bytes reply = buf_bytes(&holder.got);
    CHECK_EQ(resp_value_read(&reply, &id), STATUS_OK);
    keepalive = buf_empty(KIB);
    buf_printf(&keepalive, "SESSION.KEEPALIVE %.*s\r\n", (int)id.text.size, id.text.data);
}

static void stop(void)
{
    while (crowd_count > 0) {
        caller_leave(&crowd[--crowd_count]);
    }
    caller_leave(&zk);
    caller_leave(&holder);
    for (unsigned i = 0; i < RESERVE_COUNT; i++) {
        CHECK_EQ(w->node->front.reserves.used[i], 0u);
    }
    buf_deinit(&keepalive);
    world_stop(w);
}

static bool renews(struct caller *c)
{
    say(c, buf_bytes(&keepalive));
    return c->got.size > 0 && c->got.data[0] == ':';
}

static void keep_leases(unsigned seconds)
{
    for (; seconds > 0; seconds--) {
        CHECK(holder.conn != NULL && zk.conn != NULL && renews(&holder));
        say(&zk, BYTES(PING));
        pass(w, 1000);
        CHECK_EQ(zk.got.size, PONG_BYTES);
    }
}

static void add_ballast(int sign)
{
    w->node->server.memory += (uint64_t)sign * BALLAST;
    settle(w);
}

TEST(leases_and_znodes_are_served_far_over_the_budget)
{
    struct caller late;
    start();
    add_ballast(1);
    keep_leases(8);
    say(&zk, BYTES(EXISTS EXISTS));
    CHECK_EQ(zk.got.size, 2 * STAT_REPLY_BYTES);
    caller_open(&late, w, TIMEOUT_MS);
    CHECK(late.got.size > 0);
    caller_leave(&late);
    struct caller *fresh = dial();
    say(fresh, BYTES("HELLO 3\r\nCLIENT SETNAME a\r\nSELECT 0\r\nPING\r\n"));
    CHECK(renews(fresh));
    say(fresh, BYTES("SET a 1\r\n"));
    CHECK_EQ(fresh->got.size, 0u);
    add_ballast(-1);
    CHECK(fresh->got.size > 0);
    stop();
}

TEST(data_fills_only_its_own_reserve)
{
    struct buf command = buf_empty(MIB);
    start();
    buf_printf(&command, "SET a %030000d\r\n", 0);
    add_ballast(1);
    while (crowd_count < 60) {
        say(dial(), buf_bytes(&command));
    }
    CHECK(w->node->server.memory - BALLAST < WORLD_MEMORY / 4);
    CHECK(renews(&holder));
    add_ballast(-1);
    buf_deinit(&command);
    stop();
}

TEST(pings_pass_a_request_that_waits_in_the_input)
{
    start();
    w->node->front.reserves.used[RESERVE_TREE] += BALLAST;
    add_ballast(1);
    say(&zk, BYTES(EXISTS));
    keep_leases(8);
    w->node->front.reserves.used[RESERVE_TREE] -= BALLAST;
    add_ballast(-1);
    CHECK_EQ(zk.got.size, PONG_BYTES + STAT_REPLY_BYTES);
    keep_leases(1);
    stop();
}

static void ignore(struct router_request *request)
{
    (void)request;
}

TEST(pings_pass_an_open_request_but_not_the_renewal)
{
    start();
    struct router *router = w->node->router;
    struct router_pipeline *renewals = &w->node->front.zookeeper->renewals.call.pipeline;
    struct session *session = &connection_of(w->node->server.sessions.next)->session;
    struct router_request slow[] = {{.pipeline = &session->pipeline, .done = ignore},
                                    {.pipeline = renewals, .done = ignore}};
    CHECK(session->pipeline.is_patient);
    router_submit_barrier(router, &slow[0]);
    say(&zk, BYTES(EXISTS));
    keep_leases(8);
    router_submit_barrier(router, &slow[1]);
    pass(w, 1000);
    say(&zk, BYTES(PING));
    pass(w, 1000);
    CHECK_EQ(zk.got.size, 0u);
    router_end_barrier(router, &slow[0]);
    router_end_barrier(router, &slow[1]);
    settle(w);
    CHECK_EQ(zk.got.size, PONG_BYTES + STAT_REPLY_BYTES);
    stop();
}

TEST(a_pause_of_all_clients_ends_no_lease)
{
    start();
    say(dial(), BYTES("CLIENT PAUSE 3500 ALL\r\n"));
    keep_leases(4);
    stop();
}

/* Lets the bytes on all connections arrive, without a turn of the node. */
static void transmit(void)
{
    void (*turn)(void *owner) = w->env.base.turn;
    w->env.base.turn = NULL;
    fake_net_run(&w->net, WORLD_TURNS_MAX);
    w->env.base.turn = turn;
}

static void deliver(struct caller *c, struct bytes bytes)
{
    buf_clear(&c->got, 0);
    (void)env_conn_write(c->conn, bytes);
    transmit();
}

static void turn(void)
{
    w->env.base.turn(w->env.base.turn_owner);
    transmit();
}

TEST(renewals_queue_neither_for_steps_nor_for_socket_writes)
{
    start();
    while (crowd_count < CROWD) {
        (void)dial();
    }
    for (unsigned i = 0; i < CROWD; i++) {
        deliver(&crowd[i], BYTES("TIME\r\n"));
    }
    turn();
    w->node->server.steps = SERVER_TURN_STEPS;
    deliver(&crowd[0], BYTES("TIME\r\n"));
    deliver(&holder, buf_bytes(&keepalive));
    deliver(&zk, BYTES(PING));
    turn();
    CHECK(crowd[0].got.size == 0 && crowd[CROWD - 1].got.size == 0);
    CHECK(holder.got.size > 0 && zk.got.size > 0);
    stop();
}
