/*
 * Settings and pauses are state that every node keeps, passes on when it learns something new, and
 * tells each node that connects. Each change has a version, and the highest wins, so the nodes
 * agree in whatever order they hear of changes (CONN-4, CONN-5). No group is involved, because an
 * operator needs these commands most in an outage. Times travel as durations, since a node that has
 * just started does not know cluster time.
 */
#include "gateway/session/remote/internal.h"

/* A version is a time in ms, raised above all that the node knows, and then the node's number. */
#define VERSION_NODE_BITS 9u
/* Without this margin, two nodes would drive each other's clocks on by rounding. */
#define ROUNDING_MS 5u

_Static_assert(LIMIT_NODES < 1u << VERSION_NODE_BITS, "two nodes never make the same version");

static uint64_t now_us(const struct remote *m)
{
    return env_now_us(m->server->env);
}

static void note_change(struct remote *m, uint64_t version)
{
    m->version_last = MAX(m->version_last, version);
    remote_announce(m);
}

uint64_t state_clock_ms(const struct remote *m)
{
    int64_t heard_ms = (int64_t)(now_us(m) / MS_US) + m->clock_offset_ms;
    int64_t own_ms = (int64_t)env_time_ms(m->server->env);
    return (uint64_t)MAX(own_ms, heard_ms);
}

/* A node without a majority may only have guessed the time. */
static bool knows_time(const struct server *s)
{
    return !s->env->time.is_unknown && pubsub_has_majority(s->facts.pubsub);
}

static uint64_t next_version(struct remote *m)
{
    uint64_t time_ms = state_clock_ms(m);
    uint64_t tick = MAX(time_ms, (m->version_last >> VERSION_NODE_BITS) + 1);
    note_change(m, tick << VERSION_NODE_BITS | own_node(m->server));
    if (knows_time(m->server)) {
        m->undated_from = 0;
    } else if (m->undated_from == 0) {
        m->undated_from = m->version_last;
    }
    return m->version_last;
}

static void raise_if_undated(struct remote *m, uint64_t *version, uint64_t step)
{
    if (*version >= m->undated_from &&
        *version % (1u << VERSION_NODE_BITS) == own_node(m->server)) {
        *version += step;
        note_change(m, *version);
    }
}

/* Gives this node's changes the versions that they would have had by the better clock. */
static void raise_undated(struct remote *m, uint64_t step)
{
    struct shared_pause *pause = &m->pauses[own_node(m->server)];
    if (pause->version > m->unpause_version) {
        raise_if_undated(m, &pause->version, step);
    }
    raise_if_undated(m, &m->unpause_version, step);
    for (size_t i = 0; i < COUNT_OF(m->server->remembered.shared); i++) {
        raise_if_undated(m, &m->server->remembered.shared[i].version, step);
    }
    m->undated_from += step;
    m->raised_by += step;
}

void state_take_clock(struct remote *m, struct decoder *d)
{
    uint64_t own_ms = state_clock_ms(m);
    uint64_t heard_ms = decode_u64(d);
    decoder_require(d, heard_ms <= SHARED_AGE_MS_MAX);
    if (!d->has_failed && heard_ms > own_ms + ROUNDING_MS) {
        m->clock_offset_ms = (int64_t)heard_ms - (int64_t)(now_us(m) / MS_US);
        if (m->undated_from != 0) {
            raise_undated(m, (heard_ms - own_ms) << VERSION_NODE_BITS);
        }
    }
    if (knows_time(m->server)) {
        m->undated_from = 0;
    }
}

static uint64_t decode_version(struct decoder *d)
{
    uint64_t version = decode_u64(d);
    decoder_require(d, version < SHARED_VERSION_MAX);
    return version;
}

uint64_t state_share_settings(struct remote *m, const struct bytes *args, size_t arg_count)
{
    uint64_t version = 0;
    for (size_t i = 2; i < arg_count; i += 2) {
        const struct setting *s = setting_find(args[i]);
        if (remembered_find(&m->server->remembered, s) != NULL) {
            if (version == 0) {
                version = next_version(m);
            }
            remembered_note(&m->server->remembered, s, version);
        }
    }
    return version;
}

/* ---- pauses ---------------------------------------------------------------------------------- */

static uint64_t remaining_ms(const struct remote *m, const struct shared_pause *p)
{
    if (p->version <= m->unpause_version) {
        return 0;
    }
    uint64_t at_us = now_us(m);
    return p->until_us > at_us ? (p->until_us - at_us + MS_US - 1) / MS_US : 0;
}

static void apply_pause(struct remote *m, const struct shared_pause *p)
{
    uint64_t pause_ms = remaining_ms(m, p);
    if (pause_ms > 0 && !m->server->is_stopping) {
        m->server->clients.pause(m->server, pause_ms, p->is_all);
    }
}

void state_share_pause(struct remote *m, uint64_t pause_ms, bool is_all)
{
    struct shared_pause *p = &m->pauses[own_node(m->server)];
    uint64_t earlier_ms = remaining_ms(m, p);
    uint64_t new_ms = MIN(pause_ms, LIMIT_PAUSE_MS);
    p->is_all = is_all || (earlier_ms > 0 && p->is_all);
    p->until_us = now_us(m) + MAX(new_ms, earlier_ms) * MS_US;
    p->version = next_version(m);
}

/* The versions stay, so that a node which has been unpaused alone does not hear the pause anew. */
void state_end_pauses(struct remote *m, bool is_shared)
{
    for (size_t node = 0; node < COUNT_OF(m->pauses); node++) {
        m->pauses[node].until_us = 0;
    }
    if (is_shared) {
        m->unpause_version = next_version(m);
    }
}

static void take_unpause(struct remote *m, uint64_t version)
{
    if (version > m->unpause_version) {
        m->unpause_version = version;
        note_change(m, version);
        m->server->clients.unpause(m->server);
        for (size_t node = 0; node < COUNT_OF(m->pauses); node++) {
            apply_pause(m, &m->pauses[node]); /* It may be later than the UNPAUSE. */
        }
    }
}

static void take_pause(struct remote *m, struct decoder *d)
{
    uint64_t version = decode_version(d);
    uint64_t pause_ms = decode_u32(d);
    bool is_all = decode_bool(d);
    uint64_t node = version % (1u << VERSION_NODE_BITS);
    decoder_require(d, node <= LIMIT_NODES && pause_ms <= LIMIT_PAUSE_MS);
    if (!d->has_failed && version > m->pauses[node].version) {
        m->pauses[node] = (struct shared_pause){version, now_us(m) + pause_ms * MS_US, is_all};
        note_change(m, version);
        apply_pause(m, &m->pauses[node]);
    }
}

/* ---- the whole state ------------------------------------------------------------------------- */

void state_append(const struct remote *m, struct buf *out)
{
    buf_append_u8(out, m->monitor_count > 0);
    buf_append_u64(out, m->unpause_version);
    for (const struct shared_pause *p = m->pauses; p < m->pauses + COUNT_OF(m->pauses); p++) {
        uint64_t pause_ms = remaining_ms(m, p);
        if (pause_ms > 0) {
            buf_append_u8(out, true);
            buf_append_u64(out, p->version);
            buf_append_u32(out, (uint32_t)pause_ms);
            buf_append_u8(out, p->is_all);
        }
    }
    buf_append_u8(out, false);
    remembered_append(&m->server->remembered, out);
}

void state_take(struct remote *m, uint32_t node, struct decoder *d)
{
    bool is_monitoring = decode_bool(d);
    uint64_t unpause_version = decode_version(d);
    if (d->has_failed) {
        return;
    }
    remote_set_monitoring(m, node, is_monitoring);
    take_unpause(m, unpause_version);
    while (decode_bool(d)) {
        take_pause(m, d);
    }
    while (decode_bool(d)) {
        uint64_t version = remembered_take(&m->server->remembered, d);
        if (version > 0) {
            note_change(m, version);
        }
    }
}
