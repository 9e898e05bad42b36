/*
 * This program grows one cluster with 1,024 groups to each of the given sizes, and measures what a
 * node sends and holds there: while the last node joins, when all are idle, and with one publisher.
 * It fails if a figure grows faster than the nodes, or if the mean of the messages grows at all.
 */
#include <inttypes.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "replication/peer/peers.h"
#include "sim/measure/testbed.h"

#define FOUNDERS IDENTITY_INITIAL_MEMBERS_MAX
#define STEADY_US (2 * SECOND_US) /* This is a multiple of the period of the node status. */
#define PUBLISHING_US (3 * SECOND_US)
#define PUBLISH_US (20 * MS_US)
#define PUBLISHER 20u /* This machine is no founder. */
#define SUBSCRIBED "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"
#define DELIVERED "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n"

enum phase {
    PHASE_JOIN,
    PHASE_IDLE,
    PHASE_PUBLISH,
    PHASE_COUNT
};

/* Rates are per second. */
enum scale_figure {
    MESSAGES_MEAN,
    MESSAGES_MOST,
    SENT_KIB_MEAN,
    SENT_KIB_MOST,
    MEMORY_KIB_MOST,
    FIGURE_COUNT
};

static const char *const phase_names[PHASE_COUNT] = {"join", "idle", "publisher"};
static const char *const figure_names[FIGURE_COUNT] = {"messages_mean",
                                                       "messages_most",
                                                       "sent_kib_mean",
                                                       "sent_kib_most",
                                                       "memory_kib_most"};

struct costs {
    unsigned nodes;
    uint64_t of[PHASE_COUNT][FIGURE_COUNT];
};

struct reader {
    struct sim_conn *conn;
    uint64_t bytes_read;
    bool is_connected;
};

struct scale {
    struct testbed *testbed;
    struct peer_traffic sent[LIMIT_NODES]; /* when the phase began */
    struct reader subscribers[LIMIT_NODES];
    struct reader publisher;
    uint64_t bytes_due; /* to each subscriber */
    uint64_t began_us;
};

static void grow(struct scale *s, unsigned nodes)
{
    uint64_t began_us = s->testbed->world.now_us;
    testbed_grow(s->testbed, nodes);
    (void)printf("nodes=%u grown took_ms=%" PRIu64 " map_epoch=%" PRIu32 "\n",
                 nodes,
                 (s->testbed->world.now_us - began_us) / MS_US,
                 node_map(s->testbed->machines[0].node)->epoch);
}

/* ---- measuring ------------------------------------------------------------------------------- */

static size_t allocated(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

/*
 * A node's memory is what destroying it frees, which a child process tries out. Asking the
 * allocator is slow, so only the nodes with a special part and one other are measured.
 */
static uint64_t memory_most(const struct scale *s)
{
    uint64_t most = 0;
    int ends[2];
    testbed_require(pipe(ends) == 0, "there is no pipe");
    pid_t child = fork();
    for (unsigned i = 0; child == 0 && i < s->testbed->network.machine_count; i++) {
        struct node_group metadata;
        node_group(s->testbed->machines[i].node, 0, &metadata);
        if (metadata.is_leader || i == PUBLISHER || i + 2 >= s->testbed->network.machine_count) {
            size_t before = allocated();
            node_destroy(s->testbed->machines[i].node);
            most = MAX(most, before - allocated());
        }
    }
    if (child == 0) {
        _exit(write(ends[1], &most, sizeof most) > 0 ? 0 : 1);
    }
    (void)close(ends[1]);
    testbed_require(read(ends[0], &most, sizeof most) > 0 && most > 0, "memory cannot be measured");
    (void)close(ends[0]);
    (void)waitpid(child, NULL, 0);
    return most;
}

static void begin_phase(struct scale *s)
{
    s->began_us = s->testbed->world.now_us;
    for (unsigned i = 0; i < s->testbed->network.machine_count; i++) {
        s->sent[i] = peers_sent(node_peers(s->testbed->machines[i].node));
    }
}

static void end_phase(const struct scale *s, struct costs *costs, enum phase phase)
{
    uint64_t *figures = costs->of[phase];
    uint64_t took_us = s->testbed->world.now_us - s->began_us;
    for (unsigned i = 0; i < costs->nodes; i++) {
        struct peer_traffic sent = peers_sent(node_peers(s->testbed->machines[i].node));
        uint64_t messages = (sent.messages - s->sent[i].messages) * SECOND_US / took_us;
        uint64_t kib = (sent.bytes - s->sent[i].bytes) * SECOND_US / took_us / KIB;
        figures[MESSAGES_MEAN] += messages;
        figures[SENT_KIB_MEAN] += kib;
        figures[MESSAGES_MOST] = MAX(figures[MESSAGES_MOST], messages);
        figures[SENT_KIB_MOST] = MAX(figures[SENT_KIB_MOST], kib);
    }
    ensure(costs->nodes > 0);
    figures[MESSAGES_MEAN] /= costs->nodes;
    figures[SENT_KIB_MEAN] /= costs->nodes;
    figures[MEMORY_KIB_MOST] = MAX(figures[MEMORY_KIB_MOST], memory_most(s) / KIB);
    (void)printf("nodes=%u %s took_ms=%" PRIu64, costs->nodes, phase_names[phase], took_us / MS_US);
    for (unsigned f = 0; f < FIGURE_COUNT; f++) {
        (void)printf(" %s=%" PRIu64, figure_names[f], figures[f]);
    }
    (void)printf("\n");
}

/* ---- clients --------------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    struct reader *c = owner;
    c->is_connected = true;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct reader *c = owner;
    c->bytes_read += bytes.size;
}

static void on_ended(void *owner)
{
    (void)owner;
    testbed_require(false, "a client has lost its connection");
}

static void connect_client(struct scale *s, struct reader *c, unsigned machine)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    const char *address = s->testbed->machines[machine].addresses[SIM_PORT_CLIENT];
    *c = (struct reader){0};
    c->conn = sim_connect(&s->testbed->network, sim_host_of_client(0), address, &events, c);
    while (!c->is_connected) {
        testbed_run_for(s->testbed, 100);
    }
}

/* ---- phases ---------------------------------------------------------------------------------- */

/* The join lasts from the start of the node until it has all its replicas. */
static void measure_join(struct scale *s, struct costs *costs)
{
    begin_phase(s);
    testbed_add_machine(s->testbed);
    testbed_run_for(s->testbed, SECOND_US);
    costs->of[PHASE_JOIN][MEMORY_KIB_MOST] = memory_most(s) / KIB;
    while (!testbed_is_placed(s->testbed)) {
        testbed_require(s->testbed->world.now_us < s->began_us + TESTBED_PATIENCE_US,
                        "the join does not end");
        testbed_run_for(s->testbed, TESTBED_LOOK_US);
    }
    end_phase(s, costs, PHASE_JOIN);
    testbed_settle(s->testbed);
}

static void measure_idle(struct scale *s, struct costs *costs)
{
    begin_phase(s);
    testbed_run_for(s->testbed, STEADY_US);
    end_phase(s, costs, PHASE_IDLE);
}

static void subscribe_all(struct scale *s)
{
    connect_client(s, &s->publisher, PUBLISHER);
    for (unsigned i = 0; i < s->testbed->network.machine_count; i++) {
        connect_client(s, &s->subscribers[i], i);
        sim_conn_send(s->subscribers[i].conn, bytes_of_text("SUBSCRIBE c\r\n"));
    }
    s->bytes_due = strlen(SUBSCRIBED);
    testbed_run_for(s->testbed, TESTBED_LOOK_US);
}

static void publish(struct scale *s)
{
    sim_conn_send(s->publisher.conn, bytes_of_text("PUBLISH c x\r\n"));
    s->bytes_due += strlen(DELIVERED);
    testbed_run_for(s->testbed, PUBLISH_US);
}

static void measure_publisher(struct scale *s, struct costs *costs)
{
    begin_phase(s);
    while (s->testbed->world.now_us < s->began_us + PUBLISHING_US) {
        publish(s);
    }
    end_phase(s, costs, PHASE_PUBLISH);
}

/* The subscribers of all other nodes must stay, and get every message. */
static void restart_first(struct scale *s)
{
    struct sim_env *e = &s->testbed->machines[0];
    uint64_t boots = e->boot_count;
    uint64_t until_us = s->testbed->world.now_us + TESTBED_PATIENCE_US;
    sim_conn_hangup(s->subscribers[0].conn);
    sim_env_stop(e);
    while (e->boot_count == boots || !testbed_is_placed(s->testbed)) {
        testbed_require(s->testbed->world.now_us < until_us, "a node does not come back");
        publish(s);
    }
    testbed_run_for(s->testbed, TESTBED_LOOK_US);
    sim_conn_hangup(s->publisher.conn);
    for (unsigned i = 1; i < s->testbed->network.machine_count; i++) {
        testbed_require(s->subscribers[i].bytes_read == s->bytes_due,
                        "a subscriber lacks a message");
        sim_conn_hangup(s->subscribers[i].conn);
    }
}

/* ---- judging --------------------------------------------------------------------------------- */

/* More nodes have fewer replicas each, and up to LIMIT_NODES that outweighs their statuses. */
static void judge_growth(const struct costs *small, const struct costs *large)
{
    for (unsigned p = 0; p < PHASE_COUNT; p++) {
        for (unsigned f = 0; f < FIGURE_COUNT; f++) {
            char text[SIM_TEXT_BYTES];
            (void)snprintf(text,
                           sizeof text,
                           "%s: %s outgrows the nodes",
                           phase_names[p],
                           figure_names[f]);
            testbed_require(large->of[p][f] * small->nodes <= small->of[p][f] * large->nodes, text);
        }
        testbed_require(large->of[p][MESSAGES_MEAN] <= small->of[p][MESSAGES_MEAN],
                        "the average node sends more messages in the larger cluster");
    }
}

static struct scale *scale_create(void)
{
    static struct scale s;
    s.testbed = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = FOUNDERS,
        .groups = LIMIT_GROUPS,
        .latency_us_max = 200,
        .log_segment_bytes = 256 * KIB,
        .turn_us = 5 * MS_US,
    });
    return &s;
}

int main(int argc, char **argv)
{
    /* Freed memory stays in the process, because faulting it in again is slow. */
    (void)mallopt(M_MMAP_THRESHOLD, MIB);
    (void)mallopt(M_TRIM_THRESHOLD, INT_MAX);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    testbed_require(argc > 1, "usage: dougong-scale NODES...");
    struct scale *s = scale_create();
    struct costs last = {.nodes = PUBLISHER};
    grow(s, FOUNDERS);
    for (int i = 1; i < argc; i++) {
        unsigned long nodes = strtoul(argv[i], NULL, 10);
        testbed_require(nodes > last.nodes && nodes <= LIMIT_NODES,
                        "the sizes must rise, from 21 to 256");
        struct costs costs = {.nodes = (unsigned)nodes};
        grow(s, costs.nodes - 1);
        measure_join(s, &costs);
        measure_idle(s, &costs);
        subscribe_all(s);
        measure_publisher(s, &costs);
        restart_first(s);
        if (i > 1) {
            judge_growth(&last, &costs);
        }
        last = costs;
    }
    (void)printf("%d passed, 0 failed\n", argc - 1);
    return 0;
}
