/* One client treats its session and its connections as ZooKeeper's own library does. */
#include <inttypes.h>

#include "base/level.h"
#include "sim/clients/znodes/znodes.h"

#define PIPELINE_MAX 6u
#define RUSH_READS_MAX 3u
#define UNKNOWN_OPCODE 77
#define UNANSWERED_MAX 16
#define CONNECT_PATIENCE_US SECOND_US
#define RETRY_US_MAX (400 * MS_US)

static uint64_t now_us(const struct znodes_client *c)
{
    return c->all->workload->world->now_us;
}

static unsigned number_of(const struct znodes_client *c)
{
    return (unsigned)(c - c->all->clients);
}

static struct znodes_conn *former_of(struct znodes_client *c)
{
    return &c->conns[c->current == c->conns ? 1 : 0];
}

/* ---- sending --------------------------------------------------------------------------------- */

/* The caller appends a request from its opcode on, or nothing, and gives the result to `end`. */
static size_t begin(struct znodes_conn *k)
{
    buf_append_u64(&k->output, 0); /* This is room for the length and the xid. */
    return k->output.size;
}

static void end(struct znodes_conn *k, size_t at)
{
    struct bytes request = bytes_of(k->output.data + at, k->output.size - at);
    struct decoder d = decoder_of(request);
    int32_t opcode = jute_i32(&d);
    if (request.size == 0 || zk_talk_has_twin(k->talk, request)) {
        k->output.size = at - sizeof(uint64_t);
        return;
    }
    int32_t xid = opcode == ZK_PING   ? ZK_XID_PING
                  : opcode == ZK_AUTH ? ZK_XID_AUTH
                                      : zk_talk_ask(k->talk, request);
    put_u32_be(k->output.data + at - sizeof(uint64_t), (uint32_t)(sizeof xid + request.size));
    put_u32_be(k->output.data + at - sizeof xid, (uint32_t)xid);
    bool has_path = xid > 0 && opcode != ZK_MULTI && opcode != ZK_MULTI_READ && opcode != ZK_CLOSE;
    struct bytes path = has_path ? jute_bytes(&d) : bytes_of_text("");
    world_trace(k->machine->world,
                "zk c%" PRIu64 " request %" PRId32 ": opcode %" PRId32 " %.*s",
                k->talk->id,
                xid,
                opcode,
                (int)path.size,
                path.data);
}

static void add_bare(struct znodes_conn *k, enum zk_opcode opcode)
{
    size_t at = begin(k);
    jute_put_i32(&k->output, opcode);
    end(k, at);
}

static void add_some(struct znodes_conn *k,
                     void (*make)(struct zk_author *, struct buf *),
                     uint64_t count)
{
    for (; count > 0; count--) {
        size_t at = begin(k);
        make(&k->client->author, &k->output);
        end(k, at);
    }
}

static void add_pipeline(struct znodes_conn *k)
{
    struct prng *p = &k->client->author.prng;
    add_some(k, zk_author_request, prng_chance(p, 400) ? 1 : prng_between(p, 2, PIPELINE_MAX));
}

static void add_last_reads(struct znodes_conn *k)
{
    const struct model_tree *tree = k->client->author.tree;
    const struct omap_node *walk = NULL;
    for (const struct model_node *n; (n = model_tree_next(tree, INT64_MAX, &walk)) != NULL;) {
        for (unsigned i = 0; i < 2; i++) {
            size_t at = begin(k);
            jute_put_i32(&k->output, i == 0 ? ZK_GET_DATA : ZK_GET_CHILDREN);
            jute_put_bytes(&k->output, n->path);
            jute_put_bool(&k->output, false);
            end(k, at);
        }
    }
    add_bare(k, ZK_CLOSE);
}

static void flush(struct znodes_conn *k)
{
    k->sent_us = now_us(k->client);
    if (k->talk->session != NULL) {
        k->talk->session->touched_us = k->sent_us;
    }
    k->sent_bytes += k->output.size;
    sim_conn_send(k->conn, buf_bytes(&k->output));
    buf_clear(&k->output, SIZE_MAX);
}

static bool is_closing(const struct zk_talk *t)
{
    return t->last != NULL && t->last->opcode == ZK_CLOSE;
}

/* ---- connections ----------------------------------------------------------------------------- */

static void add_handshake(struct znodes_conn *k)
{
    static const struct zk_past_session none;
    const struct zk_past_session *s = k->talk->session != NULL ? k->talk->session : &none;
    size_t at = jute_begin_packet(&k->output);
    jute_put_i32(&k->output, 0);
    jute_put_i64(&k->output, k->talk->zxid);
    jute_put_i32(&k->output, (int32_t)k->talk->timeout_ms);
    jute_put_i64(&k->output, (int64_t)s->id);
    jute_put_bytes(&k->output, bytes_of(s->password, sizeof s->password));
    jute_end_packet(&k->output, at);
    world_trace(k->machine->world,
                "zk c%" PRIu64 " asks %s for session %" PRIu64,
                k->talk->id,
                k->machine->name,
                s->id);
}

static void on_connected(void *owner)
{
    struct znodes_conn *k = owner;
    struct znodes_client *c = k->client;
    bool has_login = number_of(c) % 2 == 0;
    k->heard_us = now_us(c);
    k->talk = zk_talk_begin(&c->all->history, c->all->options.timeout_s, has_login);
    k->talk->id = sim_conn_id(k->conn);
    if (c->known != NULL) {
        k->talk->session = c->known->session;
        k->talk->zxid = c->known->zxid;
    }
    add_handshake(k);
    if (has_login) {
        size_t at = begin(k);
        zk_author_login(&k->output);
        end(k, at);
    }
    if (c->known != NULL) {
        size_t at = begin(k);
        model_watches_save(&c->known->watches, c->known->zxid, &k->output);
        end(k, at);
    }
    if (c->is_reader) {
        add_last_reads(k);
    } else if (prng_chance(&c->author.prng, 300)) {
        add_pipeline(k);
    }
    flush(k);
}

static void forget(struct znodes_conn *k)
{
    world_trace(k->machine->world, "zk c%" PRIu64 " is over", sim_conn_id(k->conn));
    k->conn = NULL;
    k->talk = NULL;
    buf_clear(&k->input, SIZE_MAX);
    buf_clear(&k->output, SIZE_MAX);
}

static void hang_up(struct znodes_conn *k)
{
    if (k->conn != NULL) {
        bool is_reset = k->talk != NULL && prng_chance(&k->client->author.prng, 300);
        if (is_reset) {
            sim_conn_reset(k->conn);
        } else {
            sim_conn_hangup(k->conn);
        }
        forget(k);
    }
}

static void check_loss(const struct znodes_conn *k)
{
    const struct zk_talk *t = k->talk;
    if (k->client->all->options.is_spared && t != NULL && t->is_greeted && t->session->talk == t &&
        k->machine->boot == k->boot && !k->is_excused) {
        zk_talk_fail(t, "it loses its connection although its node is well");
    }
}

static void on_ended(void *owner)
{
    check_loss(owner);
    forget(owner);
}

static void take_packet(struct znodes_conn *k, struct bytes packet)
{
    struct znodes_client *c = k->client;
    struct zk_talk *t = k->talk;
    const struct zk_past_request *before = t->unanswered;
    bool is_over = zk_talk_hear(t, packet, k->machine->network->answered_us);
    bool is_restoring = t->unanswered != NULL && t->unanswered->opcode == ZK_SET_WATCHES2;
    k->heard_us = now_us(c);
    c->all->workload->operations += t->unanswered != before ? 1 : 0;
    if (k == c->current && is_over) {
        c->known = NULL;
        c->silent_until_us = c->idle_until_us = 0;
        c->is_reader = c->is_reader && t->unanswered != t->last;
    } else if (k == c->current && !is_restoring) {
        c->known = t;
    }
    if (is_over || k->machine->world->is_failed) {
        hang_up(k);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct znodes_conn *k = owner;
    buf_append_bytes(&k->input, bytes);
    while (k->conn != NULL) {
        struct decoder d = decoder_of(buf_bytes(&k->input));
        struct bytes packet = jute_bytes(&d);
        if (d.has_failed) {
            return;
        }
        take_packet(k, packet);
        if (k->conn != NULL) {
            buf_drop_front(&k->input, k->input.size - d.rest.size);
        }
    }
}

static void dial(struct znodes_client *c)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    struct sim_network *n = c->all->workload->network;
    struct znodes_conn *k = c->current;
    for (unsigned i = 0; i < n->machine_count && sim_env_is_away(n->machines[c->node]); i++) {
        c->node = (c->node + 1) % n->machine_count;
    }
    k->machine = n->machines[c->node];
    k->boot = k->machine->boot;
    k->heard_us = now_us(c);
    k->is_excused = false;
    k->sent_bytes = 0;
    const char *address = k->machine->addresses[SIM_PORT_ZOOKEEPER];
    k->conn = sim_connect(n, sim_host_of_client(number_of(c)), address, &events, k);
    c->node = (unsigned)prng_below(&c->author.prng, n->machine_count);
}

/* ---- what a client does next ----------------------------------------------------------------- */

/* Returns the change whose event is all that the connection waits for, or NULL. */
static const struct model_change *owed_event(const struct zk_talk *t)
{
    return t->unanswered == NULL ? model_watches_owed(&t->watches, INT64_MAX) : NULL;
}

/* Returns whether the connection waits for a reply or an event, neither of which may be overdue. */
static bool check_waits(const struct znodes_conn *k)
{
    const struct znodes *z = k->client->all;
    const struct zk_talk *t = k->talk;
    const struct model_change *owed = owed_event(t);
    bool is_judged = !k->is_excused && !sim_conn_is_noticed(k->conn);
    if (is_judged && t->unanswered != NULL && znodes_is_overdue(z, t->unanswered->sent_us)) {
        zk_talk_fail(t, "a request gets no reply");
    } else if (is_judged && owed != NULL && znodes_is_overdue(z, owed->at_us)) {
        zk_talk_fail(t, "a watch does not fire");
    }
    return t->unanswered != NULL || owed != NULL;
}

static void die(struct znodes_client *c)
{
    hang_up(c->current);
    hang_up(former_of(c));
    c->known = NULL;
}

/* Neither a stream of events nor half a packet may keep the session of such a client. */
static void hang(struct znodes_client *c, uint64_t us)
{
    struct znodes_conn *k = c->current;
    size_t at = begin(k);
    zk_author_watch_all(&k->output);
    end(k, at);
    flush(k);
    if (prng_chance(&c->author.prng, 300)) {
        add_bare(k, ZK_PING);
        sim_conn_send(k->conn, bytes_of(k->output.data, 1));
        buf_drop_front(&k->output, 1);
        k->sent_bytes++;
    }
    c->silent_until_us = now_us(c) + us;
    k->is_excused = true;
}

/* This is what the C library does. Some then resume the session, which the close must not hit. */
static void close_and_hang_up(struct znodes_client *c)
{
    struct znodes_conn *k = c->current;
    if (prng_chance(&c->author.prng, 500)) {
        size_t at = jute_begin_packet(&k->output); /* The node takes nothing behind this. */
        jute_put_i32(&k->output, 1);
        jute_put_i32(&k->output, UNKNOWN_OPCODE);
        jute_end_packet(&k->output, at);
    }
    add_bare(k, ZK_CLOSE);
    flush(k);
    c->close =
        (struct znodes_close){k->talk, k->conn, k->machine, k->boot, k->sent_bytes, now_us(c)};
    /* Below this level, a close is lost if the node ends the connection before it (ZK-27). */
    if (!sim_env_has_level(k->machine, LEVEL_SESSION_USERS)) {
        c->close.talk = NULL;
    }
    if (prng_chance(&c->author.prng, 600)) {
        die(c);
    } else {
        hang_up(k);
        dial(c);
    }
}

void znodes_client_check_close(struct znodes_client *c)
{
    struct znodes_close *close = &c->close;
    const struct zk_talk *t = close->talk;
    if (t == NULL || t->session->ended_us != 0 || t->session->talk != t ||
        close->machine->boot != close->boot || !sim_env_is_running(close->machine) ||
        sim_env_is_away(close->machine)) {
        close->talk = NULL;
    } else if (sim_conn_read_bytes(close->conn) < close->sent_bytes) {
        close->unread_us = now_us(c);
    } else if (znodes_is_overdue(c->all, close->unread_us)) {
        zk_talk_fail(t, "its close has arrived, but its session stays");
    }
}

void znodes_client_go_away(struct znodes_client *c)
{
    if (c->known == NULL) {
        return;
    }
    hang_up(c->current);
    hang_up(former_of(c));
    c->silent_until_us = now_us(c) + c->all->options.timeout_s * SECOND_US * 3 / 4;
}

/* Whatever a client does to its session, it does with requests under way. */
static void work(struct znodes_client *c)
{
    struct znodes_conn *k = c->current;
    struct prng *p = &c->author.prng;
    uint64_t timeout_us = (uint64_t)k->talk->timeout_ms * MS_US;
    bool is_calm = c->all->options.is_spared && !c->all->options.has_elections;
    uint64_t whim = prng_below(p, 1000);
    add_pipeline(k);
    if (whim < 4) {
        add_bare(k, ZK_CLOSE);
    } else if (whim < 16) {
        close_and_hang_up(c);
        return;
    }
    flush(k);
    if (whim >= 995) {
        die(c);
    } else if (whim >= 980) {
        hang_up(k);
    } else if (whim >= 965) {
        c->current = former_of(c);
        k->is_excused = true;
        hang_up(c->current);
        dial(c);
    } else if (whim >= 958 && number_of(c) > 0) {
        c->idle_until_us = now_us(c) + prng_below(p, 2 * timeout_us);
    } else if (whim >= (is_calm && number_of(c) == 2 ? 800 : 950) && number_of(c) > 1) {
        /* Most wake just when the session runs out. Only a calm run can tell that it ends late. */
        bool is_long = prng_chance(p, is_calm ? 800 : 300);
        hang(c, timeout_us + (is_long ? 2 * timeout_us : prng_below(p, 1500 * MS_US)));
    }
}

static bool is_at_work(const struct znodes_client *c)
{
    const struct zk_talk *t = c->current->talk;
    return t != NULL && t->is_greeted && !is_closing(t) && !c->all->is_draining &&
           now_us(c) >= c->idle_until_us && now_us(c) >= c->silent_until_us &&
           (t->unanswered == NULL || t->last->xid - t->unanswered->xid <= UNANSWERED_MAX);
}

/* Like one who queues for a lock, it asks for nothing whose reply would bring the event along. */
static bool awaits_event(const struct znodes_client *c)
{
    return number_of(c) % 3 != 0 && owed_event(c->current->talk) != NULL;
}

void znodes_client_rush(struct znodes_client *c)
{
    struct znodes_conn *k = c->current;
    struct prng *p = &c->author.prng;
    bool is_paused = now_us(c) < k->machine->paused_until_us;
    if (!is_at_work(c) || (!is_paused && awaits_event(c))) {
        return;
    }
    /* Connections that always have a read queued fall into step, and share each read index. */
    if (k->talk->unanswered != NULL && prng_chance(p, 900)) {
        return;
    }
    if (k->machine == c->all->rushed || prng_chance(p, 300)) {
        add_some(k, zk_author_read, prng_between(p, 1, RUSH_READS_MAX));
    } else {
        add_some(k, zk_author_change, 1);
    }
    flush(k);
}

static void use_connection(struct znodes_client *c)
{
    struct znodes_conn *k = c->current;
    const struct zk_talk *t = k->talk;
    bool is_waiting = check_waits(k);
    if (!t->is_greeted || is_closing(t)) {
        return;
    }
    if (c->all->is_draining && !is_waiting) {
        die(c);
    } else if (is_at_work(c) && k->machine != c->all->rushed && !awaits_event(c)) {
        work(c);
    } else if (now_us(c) >= k->sent_us + zk_talk_patience_us(t) / 2) {
        add_bare(k, ZK_PING);
        flush(k);
    }
}

static void act(struct znodes_client *c)
{
    struct znodes_conn *k = c->current;
    struct znodes_conn *former = former_of(c);
    uint64_t patience_us = k->talk != NULL
                               ? zk_talk_patience_us(k->talk)
                               : world_paced(c->all->workload->world, CONNECT_PATIENCE_US);
    if (former->conn != NULL && prng_chance(&c->author.prng, 800)) {
        add_pipeline(former);
        flush(former);
    } else {
        hang_up(former);
    }
    if (k->conn == NULL) {
        dial(c);
    } else if (now_us(c) > k->heard_us + patience_us) {
        check_loss(k);
        hang_up(k);
    } else if (k->talk != NULL) {
        use_connection(c);
    }
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct znodes_client *c = owner;
    (void)item;
    (void)tag;
    if (c->all->is_draining && !c->is_reader &&
        (c->current->conn == NULL || c->current->is_excused)) {
        die(c);
        return;
    }
    if (now_us(c) >= c->silent_until_us) {
        act(c);
    }
    bool is_retry = c->current->talk == NULL && former_of(c)->conn == NULL;
    uint64_t most_us = is_retry ? RETRY_US_MAX : c->all->options.think_us_max;
    if (prng_chance(&c->author.prng, 300)) {
        most_us = most_us / 10;
    }
    uint64_t us = prng_between(&c->author.prng, 1, most_us);
    world_schedule(c->all->workload->world, us, fire_act, c, NULL, 0);
}

void znodes_client_start(struct znodes_client *c)
{
    fire_act(c, NULL, 0);
}
