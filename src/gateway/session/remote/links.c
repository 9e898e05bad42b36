/*
 * This file has the channel on which servers tell each other what needs no answer: their state,
 * invalidations, and the lines of MONITOR (docs/internals/protocol.md).
 */
#include "base/mem.h"
#include "gateway/session/failures.h"
#include "gateway/session/remote/internal.h"

/* One turn may gather this much for a node. */
#define OUTBOX_BYTES_MAX LIMIT_MONITOR_BYTES

bool remote_has_node(const struct remote *m, uint32_t node)
{
    const struct server_cluster *c = &m->server->options.cluster;
    return c->node != 0 && node != c->node &&
           (channel_is_up(&m->channel, node) || c->is_member(c->owner, node));
}

/* ---- sending --------------------------------------------------------------------------------- */

struct buf *remote_record(struct remote *m, uint32_t node, enum remote_record type)
{
    struct buf *outbox = channel_outbox(&m->channel, node);
    ensure(outbox != NULL);
    m->has_output = true;
    buf_append_u8(outbox, (uint8_t)type);
    return outbox;
}

/* Lines get less room, so that a monitor is given up before it costs anybody an invalidation. */
bool remote_has_room(const struct remote *m, uint32_t node, enum remote_record type)
{
    bool is_line = type == RECORD_LINE;
    return channel_has_room(&m->channel, node, is_line) &&
           m->channel.links[node].outbox.size < (is_line ? 1 : 2) * (size_t)OUTBOX_BYTES_MAX;
}

void remote_announce(struct remote *m)
{
    for (uint32_t node = 1; node <= m->channel.last; node++) {
        if (channel_is_up(&m->channel, node)) {
            channel_set_gap(&m->channel, node, true);
        }
    }
    m->has_output = true;
}

/* The state is urgent like the questions that carry it, so an older one never follows a newer. */
static void greet(struct remote *m, uint32_t node)
{
    static const uint8_t head[] = {MESSAGE_CLIENTS, RECORD_CLOCK};
    bool has_gap = false;
    if (channel_level(&m->channel, node) >= LEVEL_HOSTS) {
        struct buf state = buf_empty(BUF_UNBOUNDED);
        buf_append_u64(&state, state_clock_ms(m));
        buf_append_u8(&state, RECORD_STATE);
        state_append(m, &state);
        has_gap = !channel_send_as(&m->channel,
                                   node,
                                   PEER_URGENT,
                                   bytes_of(head, sizeof head),
                                   buf_bytes(&state));
        buf_deinit(&state);
    }
    channel_set_gap(&m->channel, node, has_gap);
    m->has_output = m->has_output || has_gap;
}

void server_flush_links(struct server *s)
{
    struct remote *m = s->remote;
    if (!m->has_output) {
        return;
    }
    m->has_output = !channel_flush(&m->channel);
    for (uint32_t node = 1; node <= m->channel.last; node++) {
        if (m->channel.links[node].has_gap) {
            greet(m, node);
        }
    }
}

/* ---- MONITOR --------------------------------------------------------------------------------- */

void session_monitor_cluster(struct session *session, bool is_on)
{
    struct remote *m = session->server->remote;
    if (is_on != session->monitors_cluster) {
        session->monitors_cluster = is_on;
        m->monitor_count = is_on ? m->monitor_count + 1 : m->monitor_count - 1;
        remote_announce(m);
    }
}

void remote_set_monitoring(struct remote *m, uint32_t node, bool is_on)
{
    m->server->monitoring_nodes -= m->is_monitoring[node] ? 1 : 0;
    m->server->monitoring_nodes += is_on ? 1 : 0;
    m->is_monitoring[node] = is_on;
}

void server_forward_line(struct server *s, struct bytes line)
{
    struct remote *m = s->remote;
    for (uint32_t node = 1; node <= m->channel.last; node++) {
        if (!m->is_monitoring[node]) {
            continue;
        }
        if (remote_has_room(m, node, RECORD_LINE)) {
            buf_append_sized(remote_record(m, node, RECORD_LINE), line);
        } else {
            reached("server: a link is too slow for MONITOR");
            (void)remote_record(m, node, RECORD_LINE_LOST);
            remote_set_monitoring(m, node, false);
        }
    }
}

static void take_line(struct remote *m, struct decoder *d)
{
    struct bytes line = decode_sized(d);
    decoder_require(d,
                    line.size > 2 && line.data[0] == '+' &&
                        memchr(line.data, '\r', line.size) == line.data + line.size - 2 &&
                        memchr(line.data, '\n', line.size) == line.data + line.size - 1);
    if (!d->has_failed) {
        server_monitor_show(m->server, line);
    }
}

/* A link that is too slow for the lines ends a monitor, as its own socket would. */
static void close_monitors(struct remote *m)
{
    list_each_safe(link, &m->server->monitors) {
        struct session *monitor = container_of(link, struct session, monitor_link);
        if (monitor->monitors_cluster) {
            m->server->stats->output_overflows++;
            session_note_failure(monitor, FAILURE_OUTPUT, "a link is too slow for MONITOR");
            session_close(monitor);
        }
    }
    remote_announce(m); /* A monitor that still waits for its OK needs the lines again. */
}

/* ---- the channel ----------------------------------------------------------------------------- */

static enum status on_received(struct channel *channel, uint32_t node, struct bytes message)
{
    struct remote *m = container_of(channel, struct remote, channel);
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d); /* The kind has led here. */
    /* A node that closes its links may still receive on them. */
    while (d.rest.size > 0 && channel_is_up(channel, node)) {
        enum remote_record type = (enum remote_record)decode_u8(&d);
        if (type == RECORD_STATE) {
            state_take(m, node, &d);
        } else if (type == RECORD_CLOCK) {
            state_take_clock(m, &d);
        } else if (type == RECORD_LINE) {
            take_line(m, &d);
        } else if (type == RECORD_LINE_LOST) {
            close_monitors(m);
        } else {
            redirects_take(m, node, type, &d);
        }
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

/* The state precedes the answers from which a new node learns the time, and so its first write. */
static void on_connected(struct channel *channel, uint32_t node)
{
    struct remote *m = container_of(channel, struct remote, channel);
    if (m->version_last > 0 || m->monitor_count > 0) {
        greet(m, node);
    } else {
        channel_set_gap(channel, node, false);
    }
}

static void on_disconnected(struct channel *channel, uint32_t node)
{
    struct remote *m = container_of(channel, struct remote, channel);
    remote_set_monitoring(m, node, false);
    redirects_end_link(m, node);
}

/* An older build gets a link but no message, so that it is not taken for a node that is down. */
static const struct channel_protocol protocol = {
    .kind = MESSAGE_CLIENTS,
    .class = PEER_NEWS,
    .level = LEVEL_FIRST,
    .connected = on_connected,
    .disconnected = on_disconnected,
    .received = on_received,
};

void server_remote_init(struct server *s)
{
    s->remote = mem_alloc_zero(sizeof *s->remote);
    s->remote->server = s;
    s->remembered = (struct remembered){s->env, s->facts.admin, .edits = s->options.cluster.edits};
    s->remembered.configured = *server_settings(s);
    channel_init(&s->remote->channel, s->options.cluster.channels, &protocol);
    relay_serve(&s->clients);
}

void server_remote_deinit(struct server *s)
{
    struct remote *m = s->remote;
    for (uint32_t node = 1; node <= m->channel.last; node++) {
        omap_deinit(&m->targets[node]);
        omap_deinit(&m->receivers[node]);
    }
    for (size_t i = 0; i < COUNT_OF(s->remembered.shared); i++) {
        buf_deinit(&s->remembered.shared[i].text);
    }
    channel_deinit(&m->channel);
    mem_free(m);
}
