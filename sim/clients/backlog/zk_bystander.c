/* This client pings after a third of its timeout, and moves on after two, as Java's does. */
#include "sim/clients/backlog/bystanders.h"

#define BYSTANDERS_CLIENT (SIM_CLIENTS_MAX - 3)
#define THINK_US (300 * MS_US)
#define REDIAL_US (100 * MS_US)
#define ALL_RIGHTS 31
#define MODE_EPHEMERAL 1

static uint64_t now_us(const struct zk_bystander *b)
{
    return b->network->world->now_us;
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Sends a packet that consists of a number and the rest, which it frees. */
static void send_packet(struct zk_bystander *b, int32_t first, struct buf *rest)
{
    struct buf packet = buf_empty(BUF_UNBOUNDED);
    size_t at = jute_begin_packet(&packet);
    jute_put_i32(&packet, first);
    buf_append_bytes(&packet, buf_bytes(rest));
    jute_end_packet(&packet, at);
    sim_conn_send(b->conn, buf_bytes(&packet));
    b->sent_us = now_us(b);
    buf_deinit(&packet);
    buf_deinit(rest);
}

/* Each client has one ephemeral, which a letter names. */
static void ask(struct zk_bystander *b, enum zk_opcode opcode, unsigned owner)
{
    const uint8_t path[] = {'/', (uint8_t)('a' + owner)};
    struct buf out = buf_empty(BUF_UNBOUNDED);
    jute_put_i32(&out, opcode);
    jute_put_bytes(&out, bytes_of(path, sizeof path));
    if (opcode == ZK_GET_DATA) {
        jute_put_bool(&out, owner != b->number);
    } else if (opcode == ZK_SET_DATA) {
        jute_put_bytes(&out, bytes_of_text("changed"));
        jute_put_i32(&out, -1);
    } else {
        jute_put_bytes(&out, bytes_of_text("new"));
        jute_put_i32(&out, 1);
        jute_put_i32(&out, ALL_RIGHTS);
        jute_put_bytes(&out, bytes_of_text("world"));
        jute_put_bytes(&out, bytes_of_text("anyone"));
        jute_put_i32(&out, MODE_EPHEMERAL);
    }
    send_packet(b, zk_talk_ask(b->talk, buf_bytes(&out)), &out);
}

static void ping(struct zk_bystander *b)
{
    struct buf out = buf_empty(BUF_UNBOUNDED);
    world_trace(b->network->world, "zk bystander %u pings n%u", b->number, b->node + 1);
    jute_put_i32(&out, ZK_PING);
    send_packet(b, ZK_XID_PING, &out);
}

static void shake_hands(struct zk_bystander *b)
{
    static const struct zk_past_session none;
    const struct zk_past_session *s = b->known != NULL ? b->known->session : &none;
    struct buf out = buf_empty(BUF_UNBOUNDED);
    jute_put_i64(&out, b->talk->zxid);
    jute_put_i32(&out, (int32_t)b->talk->timeout_ms);
    jute_put_i64(&out, (int64_t)s->id);
    jute_put_bytes(&out, bytes_of(s->password, sizeof s->password));
    send_packet(b, 0, &out);
}

static void log_in(struct zk_bystander *b)
{
    struct buf out = buf_empty(BUF_UNBOUNDED);
    jute_put_i32(&out, ZK_AUTH);
    jute_put_i32(&out, 0);
    jute_put_bytes(&out, bytes_of_text("digest"));
    jute_put_bytes(&out, bytes_of_text(BYSTANDER_USER ":" BYSTANDER_PASSWORD));
    send_packet(b, ZK_XID_AUTH, &out);
}

static void restore_watches(struct zk_bystander *b)
{
    struct buf out = buf_empty(BUF_UNBOUNDED);
    model_watches_save(&b->known->watches, b->known->zxid, &out);
    if (out.size > 0) {
        send_packet(b, zk_talk_ask(b->talk, buf_bytes(&out)), &out);
    } else {
        buf_deinit(&out);
    }
}

/* ---- the connection -------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    struct zk_bystander *b = owner;
    b->talk = zk_talk_begin(b->history, BYSTANDER_SESSION_S, b->has_login);
    b->talk->id = sim_conn_id(b->conn);
    if (b->known != NULL) {
        b->talk->session = b->known->session;
        b->talk->zxid = b->known->zxid;
    }
    shake_hands(b);
    if (b->has_login) {
        log_in(b);
    }
    if (b->known != NULL) {
        restore_watches(b);
        return;
    }
    ask(b, ZK_CREATE, b->number);
    for (unsigned i = 0; b->number >= BYSTANDER_DEATHS && i < BYSTANDER_DEATHS; i++) {
        ask(b, ZK_GET_DATA, i);
    }
}

static void move_on(struct zk_bystander *b)
{
    world_trace(b->network->world, "zk bystander %u leaves n%u", b->number, b->node + 1);
    b->conn = NULL;
    b->talk = NULL;
    b->node = (b->node + 1) % b->network->machine_count;
    buf_deinit(&b->input);
}

static void hang_up(struct zk_bystander *b)
{
    if (b->conn != NULL) {
        sim_conn_hangup(b->conn);
        move_on(b);
    }
}

static void on_ended(void *owner)
{
    struct zk_bystander *b = owner;
    b->dropped_by = b->node;
    b->was_dropped |= b->talk != NULL && b->talk->is_greeted &&
                      bystander_node_is_well(b->network->machines[b->node], b->boot);
    move_on(b);
}

static void take_packet(struct zk_bystander *b, struct bytes packet)
{
    struct zk_talk *t = b->talk;
    if (zk_talk_hear(t, packet, b->network->answered_us) || b->network->world->is_failed) {
        zk_bystander_kill(b);
        return;
    }
    b->heard_us = now_us(b);
    if (t->unanswered == NULL || t->unanswered->opcode != ZK_SET_WATCHES2) {
        b->known = t;
    }
    /* An event ends with its path. The history has checked the rest. */
    unsigned owner = (unsigned)packet.data[packet.size - 1] - 'a';
    if ((int32_t)get_u32_be(packet.data) == ZK_XID_EVENT && owner < BYSTANDER_DEATHS) {
        b->has_seen_gone[owner] = true;
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct zk_bystander *b = owner;
    buf_append_bytes(&b->input, bytes);
    while (b->conn != NULL) {
        struct decoder d = decoder_of(buf_bytes(&b->input));
        struct bytes packet = jute_bytes(&d);
        if (d.has_failed) {
            return;
        }
        take_packet(b, packet);
        if (b->conn != NULL) {
            buf_drop_front(&b->input, b->input.size - d.rest.size);
        }
    }
}

static void dial(struct zk_bystander *b)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    const struct sim_env *e = b->network->machines[b->node];
    unsigned host = sim_host_of_client(BYSTANDERS_CLIENT);
    b->boot = e->boot;
    b->dialled_us = now_us(b);
    buf_init(&b->input, BUF_UNBOUNDED);
    b->conn = sim_connect(b->network, host, e->addresses[SIM_PORT_ZOOKEEPER], &events, b);
}

void zk_bystander_tick(struct zk_bystander *b)
{
    const struct zk_talk *t = b->talk;
    if (b->is_dead) {
        return;
    }
    if (t == NULL || !t->is_greeted) {
        uint64_t patience_us = BYSTANDER_SESSION_S * SECOND_US / b->network->machine_count;
        if (now_us(b) >= b->dialled_us + (b->conn != NULL ? patience_us : REDIAL_US)) {
            hang_up(b);
            dial(b);
        }
    } else if (now_us(b) > b->heard_us + zk_talk_patience_us(t)) {
        hang_up(b);
    } else if (b->is_active && t->unanswered == NULL && now_us(b) >= b->sent_us + THINK_US) {
        bool has_read = t->last != NULL && t->last->opcode == ZK_GET_DATA;
        ask(b, has_read ? ZK_SET_DATA : ZK_GET_DATA, b->number);
    } else if (now_us(b) >= b->sent_us + zk_talk_patience_us(t) / 2) {
        ping(b);
    }
}

bool zk_bystander_is_served(const struct zk_bystander *b)
{
    return b->talk != NULL && b->talk->is_greeted && b->talk->unanswered == NULL;
}

void zk_bystander_hang(struct zk_bystander *b)
{
    b->is_dead = true;
}

void zk_bystander_kill(struct zk_bystander *b)
{
    b->is_dead = true;
    hang_up(b);
}
