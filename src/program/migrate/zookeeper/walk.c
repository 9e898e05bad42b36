#include "program/migrate/zookeeper/walk.h"

#include "model/znode/path.h"
#include "program/migrate/zookeeper/sasl.h"

#define SESSION_TIMEOUT_MS 40000
/* So many nodes are asked for at once. ZooKeeper throttles beyond 1,000 requests. */
#define WINDOW_NODES 128u
#define PORT_HINT "name ZooKeeper's port for clients, and give --source-tls if that has TLS"

enum question {
    ASK_DATA,
    ASK_ACL,
    ASK_CHILDREN,
    QUESTIONS
};

static const int32_t opcodes[QUESTIONS] = {ZK_GET_DATA, ZK_GET_ACL, ZK_GET_CHILDREN};

/* ---- packets --------------------------------------------------------------------------------- */

static enum status refuse_reply(struct walker *w)
{
    return error_set(&w->link->error,
                     STATUS_MALFORMED,
                     "the source does not answer like ZooKeeper; " PORT_HINT);
}

static void begin_request(struct walker *w, int32_t opcode)
{
    (void)jute_begin_packet(&w->out);
    jute_put_i32(&w->out, opcode == ZK_AUTH ? ZK_XID_AUTH : ++w->xid_sent);
    jute_put_i32(&w->out, opcode);
}

static void send_packet(struct walker *w)
{
    jute_end_packet(&w->out, sizeof(uint32_t));
    w->source->send(w->source, buf_bytes(&w->out));
    buf_clear(&w->out, SIZE_MAX);
}

static enum status read_packet(struct walker *w, struct decoder *out)
{
    struct bytes bytes = {0};
    enum status s = w->source->read(w->source, sizeof(uint32_t), &bytes);
    if (s == STATUS_OK) {
        uint32_t size = get_u32_be(bytes.data);
        s = size <= WALK_PACKET_BYTES_MAX ? w->source->read(w->source, size, &bytes)
                                          : refuse_reply(w);
    }
    *out = decoder_of(bytes);
    return s;
}

/* Lends a reply from its error on. That can only be one about a node. */
static enum status read_reply(struct walker *w, int32_t xid, struct bytes *out_reply)
{
    struct decoder d;
    enum status s = read_packet(w, &d);
    if (s != STATUS_OK) {
        return s;
    }
    decoder_require(&d, jute_i32(&d) == xid);
    int64_t zxid = jute_i64(&d);
    *out_reply = d.rest;
    int32_t error = jute_i32(&d);
    if (d.has_failed) {
        return refuse_reply(w);
    }
    if (zxid > (int64_t)w->zxid) {
        w->zxid = (uint64_t)zxid;
    }
    if (error == ZK_AUTH_FAILED || error == ZK_AUTH_REQUIRED) {
        return error_set(
            &w->link->error,
            STATUS_INVALID,
            "the source wants another login; give --source-user, and for SASL also --source-sasl");
    }
    bool is_known = error == ZK_OK || error == ZK_NO_NODE || error == ZK_NO_AUTH;
    return is_known ? s : error_set(&w->link->error, STATUS_IO, "the source has error %d", error);
}

/* ---- the session ----------------------------------------------------------------------------- */

static enum status shake_hands(struct walker *w)
{
    static const uint8_t no_password[ZK_PASSWORD_BYTES];
    struct decoder d;
    (void)jute_begin_packet(&w->out);
    jute_put_i32(&w->out, 0);
    jute_put_i64(&w->out, (int64_t)w->zxid);
    jute_put_i32(&w->out, SESSION_TIMEOUT_MS);
    jute_put_i64(&w->out, 0);
    jute_put_bytes(&w->out, bytes_of(no_password, sizeof no_password));
    jute_put_bool(&w->out, false);
    send_packet(w);
    enum status s = read_packet(w, &d);
    int32_t version = jute_i32(&d);
    int32_t timeout_ms = jute_i32(&d);
    return s != STATUS_OK || (version == 0 && timeout_ms > 0) ? s : refuse_reply(w);
}

static enum status log_in(struct walker *w)
{
    struct bytes reply;
    begin_request(w, ZK_AUTH);
    jute_put_i32(&w->out, 0);
    jute_put_bytes(&w->out, bytes_of_text("digest"));
    jute_put_bytes(&w->out, w->source->login);
    send_packet(w);
    return read_reply(w, ZK_XID_AUTH, &reply);
}

static enum status open_session(void *context)
{
    struct walker *w = context;
    w->xid_sent = w->xid_read = 0;
    enum status s = w->source->connect(w->source);
    s = s == STATUS_OK ? shake_hands(w) : s;
    if (s == STATUS_OK && w->source->sasl != NULL) {
        return walk_log_in_by_sasl(w->source, &w->link->error);
    }
    return s == STATUS_OK && w->source->login.size > 0 ? log_in(w) : s;
}

enum status walker_connect(struct walker *w)
{
    enum status s = STATUS_IO;
    for (uint32_t i = 0; i < w->source->servers && s == STATUS_IO; i++) {
        s = client_connect(&w->retry);
    }
    return s == STATUS_IO ? error_advise(&w->link->error, s, PORT_HINT) : s;
}

/* ---- the tree -------------------------------------------------------------------------------- */

static void push(struct walker *w, struct bytes parent, struct bytes name)
{
    size_t before = w->stack.size;
    buf_append(&w->stack, parent.data, znode_path_is_root(parent) ? 0 : parent.size);
    buf_append_text(&w->stack, "/");
    buf_append_bytes(&w->stack, name);
    buf_append_u32(&w->stack, (uint32_t)(w->stack.size - before));
}

static void fill_window(struct walker *w)
{
    buf_clear(&w->window, SIZE_MAX);
    for (unsigned i = 0; i < WINDOW_NODES && w->stack.size > 0; i++) {
        uint32_t size = get_u32_le(w->stack.data + w->stack.size - sizeof size);
        w->stack.size -= size + sizeof size;
        buf_append_sized(&w->window, bytes_of(w->stack.data + w->stack.size, size));
    }
    w->open = buf_bytes(&w->window);
}

/* The server may be a follower that lags, so it first catches up (ZK-18). */
static enum status ask_for_window(struct walker *w)
{
    struct bytes reply;
    w->xid_sent = w->xid_read = 0;
    begin_request(w, ZK_SYNC);
    jute_put_bytes(&w->out, bytes_of_text("/"));
    send_packet(w);
    for (struct decoder d = decoder_of(w->open); d.rest.size > 0;) {
        struct bytes path = decode_sized(&d);
        for (enum question q = 0; q < QUESTIONS; q++) {
            begin_request(w, opcodes[q]);
            jute_put_bytes(&w->out, path);
            if (q != ASK_ACL) {
                jute_put_bool(&w->out, false);
            }
            send_packet(w);
        }
    }
    return read_reply(w, ++w->xid_read, &reply);
}

/* Gets the replies about the first open path. */
static enum status read_next(void *context)
{
    struct walker *w = context;
    enum status s = w->xid_read == w->xid_sent ? ask_for_window(w) : STATUS_OK;
    for (enum question q = 0; q < QUESTIONS && s == STATUS_OK; q++) {
        struct bytes reply = {0};
        s = read_reply(w, ++w->xid_read, &reply);
        buf_clear(&w->replies[q], MIB);
        buf_append_bytes(&w->replies[q], reply);
    }
    w->retry.is_connected = s == STATUS_OK;
    return s;
}

static enum status push_children(struct walker *w, struct bytes parent, struct decoder *d)
{
    for (uint32_t left = jute_count(d); left > 0 && !d->has_failed; left--) {
        struct bytes name = jute_bytes(d);
        decoder_require(d, name.size > 0 && memchr(name.data, '/', name.size) == NULL);
        push(w, parent, name);
    }
    return d->has_failed ? refuse_reply(w) : STATUS_OK;
}

static enum status visit(struct walker *w, walk_fn fn, void *ctx)
{
    struct decoder paths = decoder_of(w->open);
    struct walked node = {.path = decode_sized(&paths)};
    struct decoder d[QUESTIONS];
    w->open = paths.rest;
    for (enum question q = 0; q < QUESTIONS; q++) {
        d[q] = decoder_of(buf_bytes(&w->replies[q]));
        if (node.error == ZK_OK) {
            node.error = jute_i32(&d[q]);
        }
    }
    if (node.error == ZK_OK) {
        node.data = jute_bytes(&d[ASK_DATA]);
        node.stat = jute_stat(&d[ASK_DATA]);
        node.acl = jute_acl(&d[ASK_ACL]);
    }
    enum status s =
        d[ASK_DATA].has_failed || d[ASK_ACL].has_failed ? refuse_reply(w) : fn(ctx, &node);
    if (s == STATUS_OK && node.error == ZK_OK) {
        return push_children(w, node.path, &d[ASK_CHILDREN]);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

enum status walker_run(struct walker *w, struct bytes top, walk_fn fn, void *ctx)
{
    enum status s = STATUS_OK;
    push(w, znode_path_parent(top), znode_path_name(top));
    while (s == STATUS_OK && w->open.size + w->stack.size > 0) {
        if (w->open.size == 0) {
            fill_window(w);
        }
        w->retry.end_ms = w->link->now_ms(w->link) + WALK_PATIENCE_MS;
        s = client_persist(&w->retry, read_next, w);
        s = s == STATUS_OK ? visit(w, fn, ctx) : s;
    }
    return s;
}

void walker_init(struct walker *w, struct walk_source *source, struct client_link *link)
{
    _Static_assert(sizeof w->replies == QUESTIONS * sizeof(struct buf), "each has its reply");
    *w = (struct walker){.source = source, .link = link};
    w->retry = client_retry_of(link, STATUS_IO, WALK_PATIENCE_MS);
    w->retry.connect = open_session;
    w->retry.owner = w;
    buf_init(&w->stack, BUF_UNBOUNDED);
    buf_init(&w->window, BUF_UNBOUNDED);
    buf_init(&w->out, BUF_UNBOUNDED);
    for (enum question q = 0; q < QUESTIONS; q++) {
        buf_init(&w->replies[q], BUF_UNBOUNDED);
    }
}

void walker_deinit(struct walker *w)
{
    if (w->retry.is_connected) {
        struct error error = w->link->error;
        struct decoder reply;
        begin_request(w, ZK_CLOSE);
        send_packet(w);
        (void)read_packet(w, &reply); /* Otherwise the session expires. */
        w->link->error = error;
    }
    buf_deinit(&w->stack);
    buf_deinit(&w->window);
    buf_deinit(&w->out);
    for (enum question q = 0; q < QUESTIONS; q++) {
        buf_deinit(&w->replies[q]);
    }
}
