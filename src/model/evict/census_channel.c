/*
 * A message is its kind, the sender's disk limit in 8 bytes, and a record for each group that has
 * changed. A greeting has all groups that the sender has ever led.
 */
#include "model/evict/census_channel.h"

#include "base/codec.h"
#include "base/mem.h"

#define RECORD_BYTES 80u
#define RECORD_LEADS 1u
#define RECORD_HAS_HISTORY 2u /* That follows the record. */
/* All leaders together keep quiet about changes up to this fraction of the limit. */
#define UNTOLD_PART 256u
/* Those wait this long for each leader, so a node gets no more of them in a large cluster. */
#define DELAY_MS 5u

struct record {
    struct group_usage usage;
    uint16_t group;
    bool leads;
};

struct census_channel {
    struct channel channel;
    struct env *env;
    struct census *census;
    struct env_timer timer;
    bool is_stopped;
    bool was_exhausted;
    uint64_t told_us;
    uint64_t told_disk_limit;
    struct buf message;
    struct record told[LIMIT_GROUPS + 1]; /* `group` is 0 until this node has led it. */
};

/* ---- records --------------------------------------------------------------------------------- */

static void record_append(struct buf *out, const struct record *r)
{
    const struct history_usage *history = &r->usage.history;
    struct encoder e = encoder_append(out, RECORD_BYTES);
    encode_u16(&e, r->group);
    encode_u8(
        &e,
        (uint8_t)((r->leads ? RECORD_LEADS : 0) | (history->bytes > 0 ? RECORD_HAS_HISTORY : 0)));
    encode_u8(&e, r->usage.can_evict);
    encode_u16(&e, r->usage.range.first);
    encode_u16(&e, r->usage.range.end);
    encode_u64(&e, r->usage.term);
    encode_u64(&e, r->usage.settings_version);
    encode_u64(&e, r->usage.bytes);
    encode_u64(&e, r->usage.evictable);
    encode_u64(&e, r->usage.keys);
    encode_u64(&e, r->usage.leaving);
    encode_u64(&e, r->usage.evicted);
    encode_u64(&e, (uint64_t)r->usage.rank_low);
    encode_u64(&e, (uint64_t)r->usage.rank_median);
    if (history->bytes > 0) {
        buf_append_u64(out, history->bytes);
        for (unsigned i = 0; i < HISTORY_SLICES; i++) {
            buf_append_u64(out, history->written_ms[i]);
        }
    }
}

static struct record record_take(struct decoder *d)
{
    struct record r = {0};
    struct group_usage *u = &r.usage;
    r.group = decode_u16(d);
    uint8_t flags = decode_u8(d);
    r.leads = (flags & RECORD_LEADS) != 0;
    u->can_evict = decode_bool(d);
    u->range.first = decode_u16(d);
    u->range.end = decode_u16(d);
    u->term = decode_u64(d);
    u->settings_version = decode_u64(d);
    u->bytes = decode_u64(d);
    u->evictable = decode_u64(d);
    u->keys = decode_u64(d);
    u->leaving = decode_u64(d);
    u->evicted = decode_u64(d);
    u->rank_low = (int64_t)decode_u64(d);
    u->rank_median = (int64_t)decode_u64(d);
    if ((flags & RECORD_HAS_HISTORY) != 0) {
        u->history.bytes = decode_u64(d);
        for (unsigned i = 0; i < HISTORY_SLICES; i++) {
            u->history.written_ms[i] = decode_u64(d);
        }
    }
    decoder_require(d, flags <= (RECORD_LEADS | RECORD_HAS_HISTORY));
    decoder_require(d, u->history.bytes <= CENSUS_BYTES_MAX);
    decoder_require(d, r.group >= 1 && r.group <= LIMIT_GROUPS);
    decoder_require(d, u->range.first < u->range.end && u->range.end <= SLOT_COUNT);
    decoder_require(d, u->leaving <= u->evictable && u->evictable <= u->bytes);
    decoder_require(d, u->bytes <= CENSUS_BYTES_MAX && u->rank_low <= u->rank_median);
    return r;
}

/* ---- receiving ------------------------------------------------------------------------------- */

static enum status on_received(struct channel *channel, uint32_t node, struct bytes message)
{
    struct census *census = container_of(channel, struct census_channel, channel)->census;
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d);
    uint64_t disk_limit = decode_u64(&d);
    struct decoder trial = d;
    while (trial.rest.size > 0) {
        (void)record_take(&trial);
    }
    if (trial.has_failed || disk_limit > CENSUS_BYTES_MAX || !channel_is_up(channel, node)) {
        return STATUS_MALFORMED;
    }
    census_set_disk_limit(census, node, disk_limit);
    while (d.rest.size > 0) {
        struct record r = record_take(&d);
        if (r.leads) {
            census_note(census, node, r.group, &r.usage);
        } else {
            census_resign(census, node, r.group);
        }
    }
    return STATUS_OK;
}

static void on_disconnected(struct channel *channel, uint32_t node)
{
    census_lose_node(container_of(channel, struct census_channel, channel)->census, node);
}

/* ---- sending --------------------------------------------------------------------------------- */

static uint64_t distance(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

/* Returns by how many bytes the others are wrong about a group, and 0 only if they know all. */
static uint64_t untold_bytes(const struct census_channel *c, uint32_t group)
{
    const struct group_usage *is = &c->census->groups[group].usage;
    const struct group_usage *was = &c->told[group].usage;
    bool leads = c->census->groups[group].node == c->census->self;
    if (leads != c->told[group].leads) {
        return CENSUS_BYTES_MAX;
    }
    if (!leads || group_usage_equal(is, was)) {
        return 0;
    }
    bool has_got_ranks = was->rank_low == CENSUS_RANK_UNKNOWN && is->rank_low != was->rank_low;
    if (is->can_evict != was->can_evict || is->settings_version != was->settings_version ||
        has_got_ranks) {
        return CENSUS_BYTES_MAX;
    }
    return 1 + distance(is->bytes - is->evictable, was->bytes - was->evictable) +
           distance(is->evictable, was->evictable) + distance(is->leaving, was->leaving);
}

/* While writes are refused, a deletion is told no later than it is answered. */
static bool is_due(struct census_channel *c)
{
    const struct census *census = c->census;
    uint64_t untold =
        c->told_disk_limit != census->disk_limits[census->self] ? CENSUS_BYTES_MAX : 0;
    for (uint32_t group = 1; group <= census->group_last; group++) {
        untold += untold_bytes(c, group);
    }
    bool is_refusing = c->was_exhausted || census_is_exhausted(census);
    c->was_exhausted = census_is_exhausted(census);
    if (untold == 0) {
        return false;
    }
    bool has_limit = census->limit > 0 && census->limit < CENSUS_BYTES_MAX;
    uint64_t untold_max = (has_limit ? census->limit : CENSUS_BYTES_MAX) / UNTOLD_PART;
    uint64_t delay_ms = (uint64_t)DELAY_MS * census->leaders;
    if (is_refusing || untold > untold_max / census->leaders ||
        env_now_us(c->env) - c->told_us >= delay_ms * MS_US) {
        return true;
    }
    env_timer_start_if_idle(c->env, &c->timer, delay_ms);
    return false;
}

static void begin_message(struct census_channel *c)
{
    buf_clear(&c->message, CHANNEL_BYTES_KEPT);
    buf_append(&c->message, &(uint8_t){MESSAGE_CENSUS}, 1);
    buf_append_u64(&c->message, c->told_disk_limit);
}

static void send_to(struct census_channel *c, uint32_t node)
{
    bool is_sent = channel_send(&c->channel, node, buf_bytes(&c->message), (struct bytes){0});
    channel_set_gap(&c->channel, node, !is_sent);
}

static void tell_changes(struct census_channel *c)
{
    const struct census *census = c->census;
    c->told_us = env_now_us(c->env);
    c->told_disk_limit = census->disk_limits[census->self];
    begin_message(c);
    for (uint32_t group = 1; group <= census->group_last; group++) {
        struct record *r = &c->told[group];
        if (untold_bytes(c, group) > 0) {
            r->group = (uint16_t)group;
            r->leads = census->groups[group].node == census->self;
            if (r->leads) {
                r->usage = census->groups[group].usage;
            }
            record_append(&c->message, r);
        }
    }
    for (uint32_t node = 1; node <= c->channel.last; node++) {
        if (channel_is_up(&c->channel, node) && !c->channel.links[node].has_gap) {
            send_to(c, node);
        }
    }
}

static void greet(struct census_channel *c, uint32_t node)
{
    begin_message(c);
    for (uint32_t group = 1; group <= c->census->group_last; group++) {
        if (c->told[group].group != 0) {
            record_append(&c->message, &c->told[group]);
        }
    }
    send_to(c, node);
}

void census_channel_flush(struct census_channel *c)
{
    if (c->is_stopped || c->channel.last == 0) {
        return;
    }
    if (is_due(c)) {
        tell_changes(c);
    }
    uint32_t peers = 0;
    for (uint32_t node = 1; node <= c->channel.last; node++) {
        if (c->channel.links[node].has_gap && channel_has_room(&c->channel, node, false)) {
            greet(c, node);
        }
        peers += channel_is_up(&c->channel, node) ? 1 : 0;
    }
    census_set_peers(c->census, peers);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct census_channel *census_channel_create(struct env *env,
                                             struct channels *channels,
                                             struct census *census)
{
    static const struct channel_protocol protocol = {
        .kind = MESSAGE_CENSUS,
        .class = PEER_NEWS,
        .level = LEVEL_EVICTION,
        .disconnected = on_disconnected,
        .received = on_received,
    };
    struct census_channel *c = mem_alloc_zero(sizeof *c);
    channel_init(&c->channel, channels, &protocol);
    c->env = env;
    c->census = census;
    c->timer.cb = env_timer_do_nothing;
    buf_init(&c->message, BUF_UNBOUNDED);
    return c;
}

void census_channel_stop(struct census_channel *c)
{
    c->is_stopped = true;
    env_timer_stop(c->env, &c->timer);
}

void census_channel_destroy(struct census_channel *c)
{
    if (c != NULL) {
        channel_deinit(&c->channel);
        buf_deinit(&c->message);
        mem_free(c);
    }
}
