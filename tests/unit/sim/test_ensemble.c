/* These tests show in virtual time whom a ZooKeeper port sends away, and when (ZK-23, ZK-24). */
#include "gateway/session/session.h"
#include "harness.h"
#include "node/zookeeper/ensemble.h"
#include "sim/measure/testbed.h"

#define SHORT_MS 4000
#define LONG_MS 40000
#define FAR_US (70 * MS_US)
#define AT_ONCE_MS 5u
#define NODES_MAX 4u
#define CALLERS_MAX 64u
/* The answer to a handshake has the session and its password from here on. */
#define TICKET_AT 12u
#define TICKET_BYTES 28u
#define PING "\0\0\0\10\377\377\377\376\0\0\0\13"

struct caller {
    struct sim_conn *conn;
    struct buf got;
    bool is_closed;
    bool pings;
};

static struct testbed *t;
static struct caller callers[CALLERS_MAX];
static unsigned caller_count;

static void on_connected(void *owner)
{
    (void)owner;
}

static void on_read(void *owner, struct bytes bytes)
{
    buf_append_bytes(&((struct caller *)owner)->got, bytes);
}

static void on_ended(void *owner)
{
    ((struct caller *)owner)->is_closed = true;
}

static void pass(uint64_t ms)
{
    testbed_run_for(t, ms * MS_US);
}

static void ping_for(unsigned seconds)
{
    for (; seconds > 0; seconds--) {
        for (struct caller *c = callers; c < callers + caller_count; c++) {
            if (c->pings && !c->is_closed && c->got.size > 0) {
                sim_conn_send(c->conn, bytes_of(PING, sizeof PING - 1));
            }
        }
        pass(SECOND_MS);
    }
}

static struct caller *dial(unsigned machine)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    const char *address = t->machines[machine].addresses[SIM_PORT_ZOOKEEPER];
    ensure(caller_count < CALLERS_MAX);
    struct caller *c = &callers[caller_count++];
    *c = (struct caller){.got = buf_empty(MIB)};
    c->conn = sim_connect(&t->network, sim_host_of_client(0), address, &events, c);
    pass(AT_ONCE_MS);
    ensure(!c->is_closed);
    return c;
}

static struct caller *shake(unsigned machine, int32_t timeout_ms, const struct caller *earlier)
{
    static const uint8_t none[TICKET_BYTES];
    struct caller *c = dial(machine);
    struct buf hello = buf_empty(KIB);
    size_t begin = jute_begin_packet(&hello);
    jute_put_i32(&hello, 0);
    jute_put_i64(&hello, 0);
    jute_put_i32(&hello, timeout_ms);
    buf_append(&hello, earlier != NULL ? earlier->got.data + TICKET_AT : none, TICKET_BYTES);
    jute_end_packet(&hello, begin);
    sim_conn_send(c->conn, buf_bytes(&hello));
    buf_deinit(&hello);
    c->pings = true;
    pass(AT_ONCE_MS);
    return c;
}

static bool has_session(const struct caller *c)
{
    return !c->is_closed && c->got.size > TICKET_AT && get_u64_be(c->got.data + TICKET_AT) != 0;
}

static bool says(struct caller *c, const char *word, uint64_t within_ms, const char *part)
{
    sim_conn_send(c->conn, bytes_of_text(word));
    pass(within_ms);
    buf_append(&c->got, "", 1);
    return c->is_closed && strstr((const char *)c->got.data, part) != NULL;
}

static void start(unsigned nodes, uint64_t round_trip_us)
{
    t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = nodes,
        .groups = 1,
        .latency_us_max = 200,
        .log_segment_bytes = 256 * KIB,
        .has_zookeeper = true,
    });
    sim_network_set_links(&t->network, round_trip_us, 0);
    testbed_grow(t, nodes);
}

static void stop(void)
{
    for (; caller_count > 0; caller_count--) {
        buf_deinit(&callers[caller_count - 1].got);
    }
    testbed_destroy(t);
}

static void cut(unsigned a, unsigned b)
{
    sim_network_cut(&t->network, a, b);
    sim_network_cut(&t->network, b, a);
}

static void isolate(unsigned machine)
{
    for (unsigned other = 0; other < t->network.machine_count; other++) {
        if (other != machine) {
            cut(machine, other);
        }
    }
}

/* The four are a leader, two followers, and a node without a replica. */
TEST(a_node_that_is_cut_off_lets_its_clients_go_in_time)
{
    for (unsigned machine = 0; machine < NODES_MAX; machine++) {
        start(NODES_MAX, machine % 2 * FAR_US);
        struct caller *hasty = shake(machine, SHORT_MS, NULL);
        struct caller *patient = shake(machine, LONG_MS, NULL);
        pass(SHORT_MS / 3);
        isolate(machine);
        struct caller *late = shake(machine, LONG_MS, NULL);
        pass(2200);
        CHECK(hasty->is_closed && late->is_closed && has_session(patient));
        CHECK(shake(machine, LONG_MS, NULL)->is_closed);
        CHECK(says(dial(machine), "isro", AT_ONCE_MS, "null"));
        CHECK(says(dial(machine), "ruok", AT_ONCE_MS, "imok"));
        struct caller *moved = shake((machine + 1) % NODES_MAX, SHORT_MS, hasty);
        ping_for(10);
        CHECK(has_session(moved) && patient->is_closed);
        sim_network_heal(&t->network);
        pass(8000);
        struct caller *back = shake(machine, LONG_MS, patient);
        pass(1000);
        CHECK(has_session(back));
        stop();
    }
}

TEST(an_election_turns_nobody_away)
{
    for (uint64_t round_trip_us = 0; round_trip_us <= FAR_US; round_trip_us += FAR_US) {
        start(NODES_MAX, round_trip_us);
        unsigned leader = testbed_leader(t, ZK_GROUP);
        for (unsigned round = 0; round < 8; round++) {
            for (unsigned i = 1; i < NODES_MAX; i++) {
                (void)shake((leader + i) % NODES_MAX, SHORT_MS, NULL);
            }
            pass(250);
            if (round == 1) {
                isolate(leader);
            }
        }
        ping_for(8);
        for (unsigned i = 0; i < caller_count; i++) {
            CHECK(has_session(&callers[i]));
        }
        stop();
    }
}

TEST(an_election_that_fails_is_an_outage_too)
{
    start(3, 0);
    unsigned leader = testbed_leader(t, ZK_GROUP);
    unsigned follower = (leader + 1) % 3;
    sim_env_stall_log(&t->machines[(leader + 2) % 3], 60 * SECOND_US);
    isolate(leader);
    pass(3000);
    CHECK(!shake(follower, LONG_MS, NULL)->is_closed);
    pass(3500);
    CHECK(shake(follower, LONG_MS, NULL)->is_closed);
    stop();
}

TEST(a_follower_whose_disk_hangs_is_not_synced)
{
    start(3, 0);
    unsigned leader = testbed_leader(t, ZK_GROUP);
    sim_env_stall_log(&t->machines[(leader + 1) % 3], 60 * SECOND_US);
    (void)shake(leader, LONG_MS, NULL);
    pass(7000);
    CHECK(says(dial(leader), "mntr", AT_ONCE_MS, "zk_followers\t2\nzk_synced_followers\t1\n"));
    stop();
}

TEST(a_pause_of_the_node_itself_is_no_outage)
{
    start(3, 0);
    unsigned follower = (testbed_leader(t, ZK_GROUP) + 1) % 3;
    struct caller *c = shake(follower, SHORT_MS, NULL);
    pass(100);
    sim_env_pause(&t->machines[follower], 2500 * MS_US);
    ping_for(6);
    CHECK(has_session(c));
    stop();
}

/* Each turn reads from the peers first, and then works for longer than they may be silent. */
TEST(long_turns_of_the_node_itself_are_no_outage)
{
    start(3, 0);
    struct sim_env *follower = &t->machines[(testbed_leader(t, ZK_GROUP) + 1) % 3];
    for (unsigned turn = 0; turn < 8; turn++) {
        sim_env_pause(follower, 1500 * MS_US);
        pass(1499);
        follower->place = SIM_PLACE_LOOP;
        ensemble_contact_tick(follower->node->ensemble);
        follower->place = SIM_PLACE_OUTSIDE;
        CHECK_EQ(follower->node->ensemble->leaderless_ms, 0u);
        pass(AT_ONCE_MS);
    }
    stop();
}

/* No request tells these nodes of the new leader, because all handshakes could be refused. */
TEST(idle_nodes_serve_again_after_an_outage)
{
    start(NODES_MAX, 0);
    for (unsigned machine = 0; machine < NODES_MAX; machine++) {
        isolate(machine);
    }
    pass(12000);
    sim_network_heal(&t->network);
    pass(8000);
    for (unsigned machine = 0; machine < NODES_MAX; machine++) {
        struct caller *c = shake(machine, LONG_MS, NULL);
        pass(1000);
        CHECK(has_session(c));
    }
    stop();
}

/* The word's pipeline is made to look busy, which holds its read back as a backlog would. */
TEST(a_word_does_not_wait_for_a_backlog)
{
    start(NODES_MAX, 0);
    (void)shake(0, LONG_MS, NULL);
    for (unsigned machine = 0; machine < NODES_MAX; machine++) {
        struct node *node = t->machines[machine].node;
        struct caller *c = dial(machine);
        struct session *session = container_of(node->server.sessions.prev, struct session, link);
        session->pipeline.outstanding++;
        CHECK(says(c, "mntr", 600, "zk_global_sessions\t1\n"));
    }
    stop();
}
