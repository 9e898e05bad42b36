/*
 * A node without a replica has seconds of data queued on its narrow link to the leader. Its other
 * clients' locks and znodes must not wait for that (ROUTER-33).
 */
#include "base/protocol/jute.h"
#include "gateway/router/forward_message.h"
#include "harness.h"
#include "node/node_internal.h"
#include "sim/measure/testbed.h"

#define BYTES(text) bytes_of(text, sizeof(text) - 1)
#define NODES 6u
#define READERS 100u
#define VALUE_BYTES 100000
#define CLOG_BYTES 8000000
#define PROMPT_US (600 * MS_US)
#define HANDSHAKE "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\17\240\0\0\0\0\0\0\0\0\0\0\0\0"
#define PING "\377\377\377\376\0\0\0\13"
#define WATCH "\0\0\0\1\0\0\0\3\0\0\0\1/\1"
#define SET_DATA "\0\0\0\2\0\0\0\5\0\0\0\1/\0\0\0\0\377\377\377\377"

static struct testbed *t;
static unsigned gateway;
static void (*usual_turn)(void *owner);
static struct testbed_client readers[READERS];

static void await_promptly(struct testbed_client *c)
{
    uint64_t began_us = t->world.now_us;
    testbed_await(c);
    CHECK(t->world.now_us - began_us < PROMPT_US);
}

static void ask_tree(struct testbed_client *c, struct bytes packet, unsigned replies)
{
    jute_put_bytes(&c->output, packet);
    c->awaited += replies;
    await_promptly(c);
}

static void dial(struct testbed_client *c, enum sim_port port)
{
    testbed_connect(t, c, gateway, port);
    testbed_await(c);
}

/* Events and users may come from any node, so each sends a long reply that nobody waits for. */
static void clog_and_turn(void *owner)
{
    struct node *node = owner;
    struct buf value = buf_empty(BUF_UNBOUNDED);
    struct buf message = buf_empty(BUF_UNBOUNDED);
    buf_printf(&value, "$%d\r\n%0*d\r\n", CLOG_BYTES, CLOG_BYTES, 0);
    forward_replies_start(&message, 0);
    forward_reply_append(
        &message,
        &(struct forward_reply){.verdict = FORWARD_DONE, .reply = buf_bytes(&value)});
    struct bytes bytes = buf_bytes(&message);
    uint32_t number = t->machines[gateway].node->cluster.identity.number;
    (void)peers_send(node->peers, number, PEER_BULK, &bytes, 1);
    buf_deinit(&value);
    buf_deinit(&message);
    node->env->turn = usual_turn;
    usual_turn(owner);
}

static bool has_replica(uint32_t group)
{
    return t->machines[gateway].node->groups[group].shard != NULL;
}

static void begin(void)
{
    t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = 3,
        .groups = 2,
        .latency_us_max = 50,
        .log_segment_bytes = MIB,
        .log_segments = 64,
        .cache_memory = 256 * MIB,
        .has_zookeeper = true,
    });
    sim_network_set_links(&t->network, 70 * MS_US, 10 * SIM_MBIT);
    testbed_grow(t, NODES);
    for (gateway = 0; has_replica(0) || has_replica(1); gateway++) {
        CHECK(gateway + 1 < NODES);
    }
    for (unsigned i = 0; i < READERS; i++) {
        dial(&readers[i], SIM_PORT_CLIENT);
    }
    struct buf command = buf_empty(MIB);
    buf_printf(&command, "ACL SETUSER other;SET b %0*d", VALUE_BYTES, 0);
    testbed_add(&readers[0], buf_bytes(&command));
    testbed_await(&readers[0]);
    buf_deinit(&command);
    for (unsigned i = 0; i < READERS; i++) {
        testbed_addf(&readers[i], "GET b");
        testbed_flush(&readers[i]);
    }
    usual_turn = t->machines[gateway].node->env->turn;
    for (unsigned i = 0; i < NODES; i++) {
        t->machines[i].node->env->turn = i != gateway ? clog_and_turn : usual_turn;
    }
    testbed_run_for(t, SECOND_US);
}

TEST(locks_and_znodes_pass_the_replies_to_readers)
{
    struct testbed_client holder;
    struct testbed_client zk;
    struct resp_value id;
    begin();
    dial(&holder, SIM_PORT_CLIENT);
    dial(&zk, SIM_PORT_ZOOKEEPER);
    ask_tree(&zk, BYTES(HANDSHAKE), 1);
    ask_tree(&zk, BYTES(WATCH), 1);
    ask_tree(&zk, BYTES(SET_DATA), 2);
    testbed_run_for(t, 2 * SECOND_US);
    ask_tree(&zk, BYTES(PING), 1);
    testbed_addf(&holder, "SESSION.OPEN TTL 2000");
    await_promptly(&holder);
    struct bytes reply = buf_bytes(&holder.reply);
    CHECK_EQ(resp_value_read(&reply, &id), STATUS_OK);
    testbed_addf(&holder, "SESSION.KEEPALIVE %.*s", (int)id.text.size, id.text.data);
    await_promptly(&holder);
    uint64_t unanswered = 0;
    for (unsigned i = 0; i < READERS; i++) {
        unanswered += readers[i].awaited;
        testbed_hang_up(&readers[i]);
    }
    CHECK(unanswered > 0);
    testbed_hang_up(&holder);
    testbed_hang_up(&zk);
    testbed_destroy(t);
}
