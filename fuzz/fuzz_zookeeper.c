/*
 * Sends any bytes to the ZooKeeper port of a whole node. Each complete request must get its reply,
 * or the connection a close, within the memory budget. Nothing may stay behind, and the node must
 * still serve the next client. The first byte has the modes below.
 */
#include "node/zookeeper_world.h"
#include "ports/front/zookeeper/port.h"
#include "security/acl/digest_md5.h"

enum mode {
    HAS_SESSION = 1,   /* A good handshake comes first. */
    SHORT_LENGTHS = 2, /* A length is one byte, so that most mutations leave whole packets. */
    TRICKLES = 4,
    HAS_PASSWORD = 8,
    HAS_SASL = 16, /* In a session, the bytes stand between a challenge and the right response. */
};

static void widen_lengths(struct bytes input, struct buf *out)
{
    for (size_t at = 0; at < input.size;) {
        size_t size = input.data[at++];
        size = size < input.size - at ? size : input.size - at;
        jute_put_bytes(out, bytes_of(input.data + at, size));
        at += size;
    }
}

/* Takes the next whole packet that does not have the xid of events, which a request may share. */
static bool next_xid(struct decoder *stream, int32_t *out_xid)
{
    do {
        struct decoder packet = decoder_of(jute_bytes(stream));
        *out_xid = jute_i32(&packet);
    } while (!stream->has_failed && *out_xid == ZK_XID_EVENT);
    return !stream->has_failed;
}

static void check_replies(const struct caller *c, struct bytes sent)
{
    struct decoder requests = decoder_of(sent);
    struct decoder replies = decoder_of(buf_bytes(&c->got));
    for (;;) {
        struct decoder request = decoder_of(jute_bytes(&requests));
        int32_t wanted = jute_i32(&request);
        int32_t xid = 0;
        wanted = jute_i32(&request) == ZK_PING ? ZK_XID_PING : wanted;
        if (request.has_failed) {
            ensure(!next_xid(&replies, &xid) && (requests.has_failed || c->conn == NULL));
            return;
        }
        ensure(wanted == ZK_XID_EVENT ||
               (next_xid(&replies, &xid) ? xid == wanted : c->conn == NULL));
    }
}

static void add_token(struct buf *out, struct bytes token)
{
    size_t begin = jute_begin_packet(out);
    jute_put_i32(out, 1);
    jute_put_i32(out, ZK_SASL);
    jute_put_bytes(out, token);
    jute_end_packet(out, begin);
}

static void add_response(struct caller *c, struct buf *sent)
{
    struct digest_md5_client client = {.user = bytes_of_text(USER_DEFAULT)};
    struct buf scratch = buf_empty(KIB);
    struct buf response = buf_empty(KIB);
    client.secret = digest_md5_secret(client.user, bytes_of_text("p"));
    add_token(&scratch, bytes_of_text(""));
    say(c, buf_bytes(&scratch));
    struct decoder d = decoder_of(buf_bytes(&c->got));
    (void)decode_bytes(&d, 3 * sizeof(int32_t) + sizeof(int64_t));
    bool is_challenge = digest_md5_respond(&client, jute_bytes(&d), &response, &scratch);
    ensure(is_challenge);
    add_token(sent, buf_bytes(&response));
    buf_deinit(&scratch);
    buf_deinit(&response);
}

static void check_memory(void *owner, struct env_conn *reader, uint8_t *data, size_t size)
{
    (void)reader;
    (void)data;
    (void)size;
    ensure(server_memory(owner) <= server_memory_max(owner));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) {
        return 0;
    }
    struct world *w = world_start((data[0] & HAS_PASSWORD) != 0 ? "p" : NULL);
    struct caller c;
    struct buf sent;
    buf_init(&sent, SIZE_MAX / 2);
    if ((data[0] & SHORT_LENGTHS) != 0) {
        widen_lengths(bytes_of(data + 1, size - 1), &sent);
    } else {
        buf_append(&sent, data + 1, size - 1);
    }
    w->net.tap = check_memory;
    w->net.tap_owner = &w->node->server;
    if ((data[0] & HAS_SESSION) != 0) {
        caller_open(&c, w, 0);
        if ((data[0] & HAS_SASL) != 0) {
            add_response(&c, &sent);
        }
    } else {
        caller_start(&c, w);
    }
    w->net.piece_bytes = (data[0] & TRICKLES) != 0 ? 7 + size / 16 : w->net.piece_bytes;
    say(&c, buf_bytes(&sent));
    pass(w, WORLD_STEP_MS + ((data[0] & HAS_PASSWORD) != 0 ? LIMIT_ZOOKEEPER_LATE_LOGIN_MS : 0));
    if ((data[0] & HAS_SESSION) != 0) {
        check_replies(&c, buf_bytes(&sent));
    }
    caller_leave(&c);
    caller_open(&c, w, 0);
    ensure(c.conn != NULL && c.got.size > 0);
    caller_leave(&c);
    buf_deinit(&sent);
    world_stop(w);
    return 0;
}
