/*
 * A client such as Jedis asks for its master once, and then only follows +switch-master. Whenever
 * it has asked, it must end up at the master that the nodes name after the fault (SENTINEL-7).
 */
#include "base/protocol/resp_reply.h"
#include "harness.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define LISTENERS (2 * NODES)
#define ASK_US (20 * MS_US)
#define ASKS 30u
#define REST_US (13 * SECOND_US)
#define ASK "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster\r\n"

/* With RESP3, one connection shows answers and events in their order. */
struct listener {
    struct sim_conn *conn;
    struct buf input;
    bool is_connected;
    unsigned masters; /* a bit for the machine of the last event, and each one named since */
    unsigned events;
};

static void on_connected(void *owner)
{
    struct listener *l = owner;
    l->is_connected = true;
    sim_conn_send(l->conn, bytes_of_text("HELLO 3\r\nSUBSCRIBE +switch-master\r\n" ASK));
}

/* Both an answer and an event end with a host such as n1, and a port. */
static unsigned last_machine(struct bytes reply)
{
    size_t at = reply.size - 1;
    while (reply.data[at] != 'n') {
        at--;
    }
    return 1u << (reply.data[at + 1] - '1');
}

static bool begins(struct bytes reply, const char *text)
{
    return reply.size >= strlen(text) && memcmp(reply.data, text, strlen(text)) == 0;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct listener *l = owner;
    buf_append_bytes(&l->input, bytes);
    struct bytes rest = buf_bytes(&l->input);
    for (struct bytes reply; resp_reply_take(&rest, &reply);) {
        if (begins(reply, "*2")) {
            l->masters |= last_machine(reply);
        } else if (begins(reply, ">3\r\n$7\r\nmessage")) {
            l->masters = last_machine(reply);
            l->events++;
        }
    }
    buf_drop_front(&l->input, l->input.size - rest.size);
}

static void on_ended(void *owner)
{
    struct listener *l = owner;
    buf_deinit(&l->input);
    *l = (struct listener){.events = l->events};
}

static void ask_all(struct testbed *t, struct listener *all)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    for (unsigned i = 0; i < LISTENERS; i++) {
        struct listener *l = &all[i];
        enum sim_port port = i < NODES ? SIM_PORT_SENTINEL : SIM_PORT_CLIENT;
        const char *address = t->machines[i % NODES].addresses[port];
        if (l->conn == NULL) {
            l->input = buf_empty(MIB);
            l->conn = sim_connect(&t->network, sim_host_of_client(0), address, &events, l);
        } else if (l->is_connected) {
            sim_conn_send(l->conn, bytes_of_text(ASK));
        }
    }
    testbed_run_for(t, ASK_US);
}

enum fault {
    FAULT_LINK,
    FAULT_KILL,
    FAULT_STOP,
    FAULT_HANG,
    FAULT_COUNT
};

static void strike(struct testbed *t, enum fault fault, struct sim_env *e)
{
    if (fault == FAULT_LINK) {
        for (unsigned i = 0; i < NODES; i++) {
            (void)sim_network_break_one(&t->network, e);
        }
    } else if (fault == FAULT_KILL) {
        sim_env_crash(e, SIM_CRASH_KILL);
    } else if (fault == FAULT_STOP) {
        sim_env_stop(e);
    } else {
        sim_env_pause(e, SECOND_US);
    }
}

static void follow(uint64_t seed, uint32_t groups)
{
    struct listener all[LISTENERS] = {0};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = seed,
        .founders = NODES,
        .groups = groups,
        .latency_us_max = 5 * MS_US,
        .log_segment_bytes = 64 * KIB,
        .has_sentinel = true,
    });
    testbed_grow(t, NODES);
    for (unsigned fault = 0; fault <= FAULT_COUNT; fault++) {
        for (unsigned i = 0; i < ASKS; i++) {
            ask_all(t, all);
        }
        testbed_run_for(t, REST_US);
        for (unsigned i = 0; i < NODES; i++) {
            ask_all(t, all);
        }
        CHECK_EQ(__builtin_popcount(all[0].masters), 1);
        for (unsigned i = 0; i < LISTENERS; i++) {
            CHECK_EQ(all[i].masters, all[0].masters);
        }
        if (fault < FAULT_COUNT) {
            strike(t, (enum fault)fault, &t->machines[__builtin_ctz(all[0].masters)]);
        }
    }
    for (unsigned i = 0; i < LISTENERS; i++) {
        CHECK(all[i].events > 0);
        sim_conn_hangup(all[i].conn);
        buf_deinit(&all[i].input);
    }
    testbed_destroy(t);
}

TEST(events_lead_to_the_leader_of_one_group)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        follow(seed, 1);
    }
}

TEST(events_lead_to_one_node_with_several_groups)
{
    follow(1, 2);
}
