/*
 * Plays another node towards the server of a whole node: any records, questions and answers, while
 * a client sends commands that are relayed. The client must get only whole replies, and nothing may
 * stay behind. The input is a series of steps, each with its size in one byte and then its bytes.
 */
#include "base/protocol/resp_reply.h"
#include "gateway/session/remote/internal.h"
#include "node/zookeeper_world.h"

#define PEER 2u
#define STEPS_MAX 32u

enum step {
    STEP_RECORDS,
    STEP_QUESTION,
    STEP_ANSWER,
    STEP_COMMAND,
    STEP_RECONNECT,
    STEP_COUNT,
};

static const char *const commands[] = {
    "CLIENT LIST\r\n",
    "CLIENT LIST ID 20000000000001 10097000000001 5\r\n",
    ("MULTI\r\nCLIENT KILL a:9\r\nCONFIG SET timeout 99\r\nCLIENT UNBLOCK "
     "20000000000001\r\nEXEC\r\n"),
    "HELLO 3\r\nCLIENT TRACKING ON BCAST REDIRECT 20000000000001\r\nSET a 1\r\n",
    "MONITOR\r\n",
    "RESET\r\n",
};

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)owner;
    (void)class;
    (void)is_late;
    return node == PEER;
}

static void discard(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)owner;
    (void)class;
    ensure(node == PEER && head.size + body.size > 0);
}

static void answer(struct server *s, struct bytes bytes)
{
    list_each(link, &s->sessions) {
        struct relay *relay = session_of(link)->relay;
        if (relay != NULL && relay->parts != NULL && relay->poll.routine != NULL) {
            poll_answered(&relay->poll, PEER, bytes);
        }
    }
}

static void take_step(struct world *w, struct caller *c, unsigned step, struct bytes bytes)
{
    struct channels *channels = &w->node->channels;
    struct buf out = buf_empty(LIMIT_SCRIPT_BYTES);
    if (step == STEP_RECORDS) {
        enum status s = channels_received(channels, MESSAGE_CLIENTS, PEER, bytes);
        ensure(s == STATUS_OK || s == STATUS_MALFORMED);
    } else if (step == STEP_QUESTION) {
        struct peer_question q = {.node = PEER, .about = bytes, .text = &out};
        (void)server_answer_poll(&w->node->server, &q);
    } else if (step == STEP_ANSWER) {
        answer(&w->node->server, bytes);
    } else if (step == STEP_RECONNECT) {
        channels_disconnected(channels, PEER);
        channels_connected(channels, PEER, LEVEL_HOSTS);
    } else if (c->conn != NULL) {
        say(c, bytes_of_text(commands[bytes.size % COUNT_OF(commands)]));
    }
    buf_deinit(&out);
    pass(w, WORLD_STEP_MS);
    server_check(&w->node->server);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world *w = world_start(NULL);
    struct decoder d = decoder_of(bytes_of(data, size));
    struct caller c;
    w->node->channels.has_room = has_room;
    w->node->channels.send = discard;
    channels_connected(&w->node->channels, PEER, LEVEL_HOSTS);
    caller_dial(&c, w, w->node->options.listen.at[LISTEN_PLAIN][0]);
    for (unsigned i = 0; i < STEPS_MAX && d.rest.size > 0; i++) {
        unsigned step = decode_u8(&d) % STEP_COUNT;
        take_step(w, &c, step, decode_bytes(&d, decode_u8(&d)));
    }
    channels_disconnected(&w->node->channels, PEER);
    pass(w, 2000);
    struct bytes rest = buf_bytes(&c.got);
    for (struct bytes reply; resp_reply_take(&rest, &reply);) {
    }
    ensure(rest.size == 0);
    caller_leave(&c);
    world_stop(w);
    return 0;
}
