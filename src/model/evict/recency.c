/*
 * A message is a series of records. Times travel as ages, so the nodes' clocks need not agree.
 *
 *     READ, WRITE   type u8 | id u64
 *     KNOWN         type u8 | id u64 | idle ms u64 | value u32 | kind u8
 *     TIMES         type u8 | ms since the sender has skipped a read u64 | since it was asked u64
 */
#include "model/evict/recency.h"

#include "base/codec.h"
#include "base/mem.h"
#include "base/units.h"
#include "model/data/row.h"

enum record_type {
    RECORD_READ = 1,
    RECORD_WRITE = 2,
    RECORD_KNOWN = 3,
    RECORD_TIMES = 4,
};

#define NOTE_BYTES 9u
#define KNOWN_BYTES 22u
#define TIMES_BYTES 17u
#define SHARE_BUCKETS 1024u /* in one message */
#define PREFETCH_AHEAD 8u
/* A RESTORE has written its key if the version's time is this close before or after its arrival. */
#define GIVEN_BEFORE_MS 1000
#define GIVEN_AFTER_MS 10000
/* A version that is further ahead of the clock, as after --token-floor, tells no time. */
#define VERSION_AHEAD_MS 60000

/* The offset makes 0 long ago, and lets any age be subtracted. */
static uint64_t clock_ms(const struct recency *r)
{
    return env_now_us(r->options.env) / MS_US + USE_IDLE_MS_MAX;
}

static void start_timer(struct recency *r, struct env_timer *timer, uint64_t delay_ms)
{
    if (!r->is_stopped) {
        env_timer_start_if_idle(r->options.env, timer, delay_ms);
    }
}

static void flush_soon(struct recency *r)
{
    start_timer(r, &r->flush_timer, RECENCY_DELAY_MS + r->channel.last);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Returns NULL if the node is gone or behind. Nobody waits for uses, so they are dropped then. */
static struct buf *outbox_of(struct recency *r, uint32_t node)
{
    bool has_room = r->channel.links[node].outbox.size > 0 ||
                    (!r->is_stopped && channel_has_room(&r->channel, node, true));
    return has_room ? channel_outbox(&r->channel, node) : NULL;
}

static void send_outboxes(struct recency *r)
{
    bool is_sent = channel_flush(&r->channel);
    ensure(is_sent); /* outbox_of has seen room for each. */
}

static uint32_t holders_of(const struct recency *r, uint64_t id, const uint32_t **out_nodes)
{
    return r->options.holders(r->options.owner, (uint16_t)(id >> USE_SLOT_SHIFT), out_nodes);
}

static void deliver_note(struct recency *r, uint32_t node, struct recency_note n, uint64_t now_ms)
{
    if (node == r->options.node) {
        use_table_count(&r->table, n.id, n.is_write, now_ms);
        return;
    }
    struct buf *out = outbox_of(r, node);
    if (out != NULL) {
        struct encoder e = encoder_append(out, NOTE_BYTES);
        encode_u8(&e, n.is_write ? RECORD_WRITE : RECORD_READ);
        encode_u64(&e, n.id);
    }
}

static void deliver_known(struct recency *r, uint32_t node, const struct use *use)
{
    if (node == r->options.node) {
        use_table_merge(&r->table, use, clock_ms(r));
        return;
    }
    struct buf *out = outbox_of(r, node);
    if (out != NULL) {
        struct encoder e = encoder_append(out, KNOWN_BYTES);
        encode_u8(&e, RECORD_KNOWN);
        encode_u64(&e, use->id);
        encode_u64(&e, use->idle_ms);
        encode_u32(&e, use->value);
        encode_u8(&e, (uint8_t)use->kind);
    }
}

static void deliver_batch(struct recency *r)
{
    uint64_t now_ms = clock_ms(r);
    for (uint32_t i = 0; i < r->batch_count; i++) {
        const uint32_t *nodes = NULL;
        uint32_t count = holders_of(r, r->batch[i].id, &nodes);
        if (i + PREFETCH_AHEAD < r->batch_count) {
            use_table_prefetch(&r->table, r->batch[i + PREFETCH_AHEAD].id);
        }
        for (uint32_t k = 0; k < count; k++) {
            deliver_note(r, nodes[k], r->batch[i], now_ms);
        }
    }
    r->batch_count = 0;
    send_outboxes(r);
}

/* A node tells only its own times. Passing on those of others would make them ever younger. */
static void tell_times(struct recency *r, uint32_t node)
{
    struct buf *out = outbox_of(r, node);
    if (out != NULL) {
        uint64_t now_ms = clock_ms(r);
        struct encoder e = encoder_append(out, TIMES_BYTES);
        encode_u8(&e, RECORD_TIMES);
        encode_u64(&e, now_ms - r->own.skipped_ms);
        encode_u64(&e, now_ms - r->own.asked_ms);
    }
}

static void announce_times(struct recency *r)
{
    for (uint32_t node = 1; node <= r->channel.last; node++) {
        tell_times(r, node);
    }
    send_outboxes(r);
}

/* ---- sharing the table ----------------------------------------------------------------------- */

static bool is_holder(const struct recency *r, uint32_t node, uint64_t id)
{
    const uint32_t *nodes = NULL;
    for (uint32_t i = holders_of(r, id, &nodes); i > 0; i--) {
        if (nodes[i - 1] == node) {
            return true;
        }
    }
    return false;
}

static void share_some(struct recency *r, uint32_t node)
{
    struct use_cursor *cursor = &r->shares[node];
    uint64_t now_ms = clock_ms(r);
    if (r->channel.links[node].has_gap && (r->own.skipped_ms != 0 || r->own.asked_ms != 0)) {
        tell_times(r, node);
    }
    channel_set_gap(&r->channel, node, false);
    for (unsigned i = 0; i < SHARE_BUCKETS && !use_cursor_is_done(*cursor); i++) {
        struct use uses[USE_WAYS];
        unsigned count = use_table_next(&r->table, cursor, now_ms, uses);
        for (unsigned k = 0; k < count; k++) {
            if (is_holder(r, node, uses[k].id)) {
                deliver_known(r, node, &uses[k]);
            }
        }
    }
    send_outboxes(r);
}

static void on_flush(struct env_timer *timer)
{
    struct recency *r = container_of(timer, struct recency, flush_timer);
    deliver_batch(r);
    for (uint32_t i = 0; i < r->channel.last; i++) {
        uint32_t node = r->shared_last = r->shared_last % r->channel.last + 1;
        if (channel_is_up(&r->channel, node) && !use_cursor_is_done(r->shares[node])) {
            flush_soon(r);
            if (channel_has_room(&r->channel, node, true)) {
                share_some(r, node);
                return;
            }
        }
    }
}

void recency_share(struct recency *r, uint32_t node)
{
    if (channel_is_up(&r->channel, node)) {
        r->shares[node] = (struct use_cursor){0};
        flush_soon(r);
    }
}

static void on_connected(struct channel *c, uint32_t node)
{
    recency_share(container_of(c, struct recency, channel), node);
}

/* ---- noting ---------------------------------------------------------------------------------- */

static bool is_ranking(const struct recency *r)
{
    return r->order == EVICT_BY_RECENCY || r->order == EVICT_BY_FREQUENCY;
}

static bool has_skipped(const struct recency *r)
{
    return r->reads > (r->is_skipping ? 0 : RECENCY_TRICKLE_READS);
}

/* Reports the reads that were skipped, and decides which are noted from now on. */
static void update_mode(struct recency *r)
{
    uint64_t now_ms = clock_ms(r);
    if (has_skipped(r)) {
        r->own.skipped_ms = r->cluster.skipped_ms = now_ms;
        announce_times(r);
    }
    r->notes_all = is_ranking(r) || now_ms - r->cluster.asked_ms < RECENCY_INTEREST_MS;
    r->is_skipping = r->reads > RECENCY_TRICKLE_READS;
    r->reads = 0;
    if (r->is_skipping) {
        start_timer(r, &r->second_timer, SECOND_MS);
    }
}

static void on_second(struct env_timer *timer)
{
    update_mode(container_of(timer, struct recency, second_timer));
}

void recency_set_policy(struct recency *r, enum evict_policy policy)
{
    if (r->order != evict_policy_order(policy)) {
        r->order = evict_policy_order(policy);
        r->table.is_by_frequency = recency_is_by_frequency(r);
        update_mode(r);
    }
}

void recency_note(struct recency *r, uint8_t database, struct bytes key, bool is_write)
{
    if (r->is_stopped) {
        return;
    }
    if (r->batch_count == 0) {
        flush_soon(r);
    }
    if (!is_ranking(r)) {
        start_timer(r, &r->second_timer, SECOND_MS);
    }
    r->batch[r->batch_count++] = (struct recency_note){use_id(database, key), is_write};
    if (r->batch_count == RECENCY_BATCH_USES) {
        deliver_batch(r);
    }
}

void recency_ask(struct recency *r)
{
    uint64_t now_ms = clock_ms(r);
    if (now_ms - r->own.asked_ms >= SECOND_MS) {
        r->own.asked_ms = r->cluster.asked_ms = now_ms;
        update_mode(r);
        announce_times(r);
    }
    deliver_batch(r);
}

static void replace(struct recency *r, const struct use *use)
{
    const uint32_t *nodes = NULL;
    for (uint32_t i = holders_of(r, use->id, &nodes); i > 0; i--) {
        deliver_known(r, nodes[i - 1], use);
    }
    send_outboxes(r);
}

void recency_give(struct recency *r,
                  uint8_t database,
                  struct bytes key,
                  enum use_kind kind,
                  uint64_t number)
{
    uint32_t unit = kind == USE_GIVEN_FREQUENCY ? USE_POINT_MS : 1;
    struct use use = {
        .id = use_id(database, key),
        .value = number < USE_VALUE_MAX / unit ? (uint32_t)number * unit : USE_VALUE_MAX,
        .kind = kind,
    };
    recency_ask(r); /* Earlier uses must arrive first, and a later write must be noted. */
    replace(r, &use);
}

void recency_retract(struct recency *r, uint64_t id)
{
    replace(r, &(struct use){.id = id});
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void take_note(struct recency *r, struct decoder *d, bool is_write, uint64_t now_ms)
{
    uint64_t id = decode_u64(d);
    size_t ahead = (size_t)PREFETCH_AHEAD * NOTE_BYTES;
    decoder_require(d, id != 0);
    if (d->rest.size >= ahead) {
        use_table_prefetch(&r->table, get_u64_le(d->rest.data + ahead - sizeof id));
    }
    if (!d->has_failed) {
        use_table_count(&r->table, id, is_write, now_ms);
    }
}

static void take_known(struct recency *r, struct decoder *d, uint64_t now_ms)
{
    struct use use = {.id = decode_u64(d)};
    use.idle_ms = decode_u64(d);
    use.value = decode_u32(d);
    use.kind = (enum use_kind)decode_u8(d);
    decoder_require(d, use.id != 0 && use.idle_ms <= USE_IDLE_MS_MAX);
    decoder_require(d, use.value <= USE_VALUE_MAX && use.kind < USE_KIND_COUNT);
    if (!d->has_failed) {
        use_table_merge(&r->table, &use, now_ms);
    }
}

static void take_time(struct decoder *d, uint64_t now_ms, uint64_t *inout_ms)
{
    uint64_t age_ms = decode_u64(d);
    if (!d->has_failed && age_ms < now_ms - *inout_ms) {
        *inout_ms = now_ms - age_ms;
    }
}

static void take_times(struct recency *r, struct decoder *d)
{
    uint64_t now_ms = clock_ms(r);
    take_time(d, now_ms, &r->cluster.skipped_ms);
    take_time(d, now_ms, &r->cluster.asked_ms);
    if (!r->notes_all && now_ms - r->cluster.asked_ms < RECENCY_INTEREST_MS) {
        update_mode(r);
    }
}

/* The sender's map may be newer than this node's, so keys of any slot are taken. */
static enum status on_received(struct channel *c, uint32_t node, struct bytes message)
{
    struct recency *r = container_of(c, struct recency, channel);
    struct decoder d = decoder_of(message);
    uint64_t now_ms = clock_ms(r);
    (void)node;
    (void)decode_u8(&d);
    while (d.rest.size > 0) {
        uint8_t type = decode_u8(&d);
        if (type == RECORD_READ || type == RECORD_WRITE) {
            take_note(r, &d, type == RECORD_WRITE, now_ms);
        } else if (type == RECORD_KNOWN) {
            take_known(r, &d, now_ms);
        } else {
            decoder_require(&d, type == RECORD_TIMES);
            take_times(r, &d);
        }
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

/* ---- estimates ------------------------------------------------------------------------------- */

static uint32_t points_of(int64_t credit_ms)
{
    return (uint32_t)(MAX(credit_ms + USE_POINT_MS / 2, 0) / USE_POINT_MS);
}

struct recency_estimate recency_of_version(uint64_t version, uint64_t wall_ms)
{
    uint64_t written_ms = MIN(version / VERSIONS_PER_MS, wall_ms);
    struct recency_estimate e = {.used_ms = (int64_t)written_ms, .idle_ms = wall_ms - written_ms};
    e.credit_ends_ms = e.used_ms + (int64_t)USE_POINTS_NEW * USE_POINT_MS;
    e.points = points_of(e.credit_ends_ms - (int64_t)wall_ms);
    return e;
}

struct recency_estimate recency_estimate(const struct recency *r,
                                         uint8_t database,
                                         struct bytes key,
                                         uint64_t version)
{
    struct use use;
    uint64_t now_ms = clock_ms(r);
    int64_t wall_ms = (int64_t)env_time_ms(r->options.env);
    int64_t to_wall_ms = wall_ms - (int64_t)now_ms;
    bool is_known = use_table_find(&r->table, use_id(database, key), now_ms, &use);
    int64_t noted_ms = wall_ms - (int64_t)use.idle_ms;
    bool tells_time = (int64_t)(version / VERSIONS_PER_MS) <= wall_ms + VERSION_AHEAD_MS;
    struct recency_estimate e = recency_of_version(tells_time ? version : 0, (uint64_t)wall_ms);
    /* Up to this time, the key may have had uses of which this node knows nothing. */
    int64_t unsure_ms = has_skipped(r) ? wall_ms : (int64_t)r->cluster.skipped_ms + to_wall_ms;
    if (!is_known) {
        unsure_ms = MAX(unsure_ms, MAX(noted_ms, (int64_t)r->started_ms + to_wall_ms));
    } else if (use.kind != USE_COUNTED && e.used_ms >= noted_ms - GIVEN_BEFORE_MS &&
               MAX(e.used_ms, unsure_ms) <= noted_ms + GIVEN_AFTER_MS) {
        int64_t seconds = use.kind == USE_GIVEN_IDLE_TIME ? use.value : 0;
        e.used_ms = unsure_ms = noted_ms - seconds * SECOND_MS;
        e.credit_ends_ms = noted_ms + use_credit(&use);
    } else {
        e.used_ms = MAX(e.used_ms, noted_ms);
        e.credit_ends_ms = MAX(e.credit_ends_ms, noted_ms + use_credit(&use));
    }
    e.idle_ms = (uint64_t)(wall_ms - MAX(e.used_ms, unsure_ms));
    e.points = points_of(e.credit_ends_ms - wall_ms);
    return e;
}

void recency_prefetch(const struct recency *r, uint8_t database, struct bytes key)
{
    use_table_prefetch(&r->table, use_id(database, key));
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct recency *recency_create(const struct recency_options *options)
{
    static const struct channel_protocol protocol = {
        .kind = MESSAGE_USES,
        .class = PEER_BULK,
        .level = LEVEL_EVICTION,
        .connected = on_connected,
        .received = on_received,
    };
    struct recency *r = mem_alloc_zero(sizeof *r);
    r->options = *options;
    r->flush_timer.cb = on_flush;
    r->second_timer.cb = on_second;
    r->started_ms = clock_ms(r);
    use_table_init(&r->table, options->table_bytes);
    channel_init(&r->channel, options->channels, &protocol);
    return r;
}

void recency_mute(struct recency *r)
{
    if (r != NULL) {
        r->is_stopped = true;
    }
}

void recency_stop(struct recency *r)
{
    recency_mute(r);
    env_timer_stop(r->options.env, &r->flush_timer);
    env_timer_stop(r->options.env, &r->second_timer);
}

void recency_destroy(struct recency *r)
{
    if (r != NULL) {
        channel_deinit(&r->channel);
        use_table_deinit(&r->table);
        mem_free(r);
    }
}

uint64_t recency_memory(const struct recency *r)
{
    return r->table.bytes;
}
