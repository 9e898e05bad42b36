#include "planning/doctor/health.h"

#include "base/codec.h"
#include "base/limits.h"

#define PEER_BYTES ((size_t)4)
#define LINK_BYTES ((size_t)16)
#define REPLICA_BYTES ((size_t)12)

void health_add_peer(struct buf *peers, struct health_peer peer)
{
    struct encoder e = encoder_append(peers, PEER_BYTES);
    encode_u8(&e, peer.is_heard);
    encode_u8(&e, peer.level);
    encode_u16(&e, peer.stalled_groups);
}

void health_add_link(struct buf *links, struct health_link link)
{
    struct encoder e = encoder_append(links, LINK_BYTES);
    encode_u32(&e, (uint32_t)MIN(link.round_trip_us, UINT32_MAX));
    encode_u32(&e, (uint32_t)MIN(link.full_ms, UINT32_MAX));
    encode_u32(&e, (uint32_t)MIN(link.kbit_per_s, UINT32_MAX));
    encode_u32(&e, (uint32_t)MIN(link.voter_lag_ms, UINT32_MAX));
}

void health_add_replica(struct buf *replicas, struct health_replica replica)
{
    struct encoder e = encoder_append(replicas, REPLICA_BYTES);
    encode_u16(&e, replica.group);
    encode_u16(&e, replica.leaderless_ms);
    encode_u64(&e, replica.applied);
}

static void write_numbers(const uint64_t *numbers, uint32_t count, struct buf *out)
{
    buf_append_u32(out, count * (uint32_t)sizeof numbers[0]);
    for (uint32_t i = 0; i < count; i++) {
        buf_append_u64(out, numbers[i]);
    }
}

static void write_failures(const struct health *h, struct buf *out)
{
    struct buf section = buf_empty(BUF_UNBOUNDED);
    for (uint32_t cause = 0; cause < FAILURE_CAUSE_COUNT; cause++) {
        const struct failure_summary *s = &h->failures[cause];
        if (s->count > 0) {
            buf_append_u32(&section, cause);
            buf_append_u32(&section, s->count);
            buf_append_u32(&section, s->age_ms);
            buf_append_sized(&section, s->last.port);
            buf_append_sized(&section, s->last.client);
            buf_append_sized(&section, s->last.reason);
        }
    }
    if (section.size > 0 || h->zookeeper_user.size > 0 || h->has_holds) {
        buf_append_sized(out, buf_bytes(&section));
    }
    buf_deinit(&section);
}

void health_write(const struct health *h, struct buf *out)
{
    write_numbers(h->figures, HEALTH_FIGURE_COUNT, out);
    write_numbers(h->read_latency, HEALTH_BUCKETS, out);
    write_numbers(h->write_latency, HEALTH_BUCKETS, out);
    buf_append_sized(out, h->version);
    buf_append_sized(out, h->hot_key);
    buf_append_sized(out, h->peers);
    buf_append_sized(out, h->replicas);
    buf_append_sized(out, h->links);
    write_failures(h, out);
    if (h->zookeeper_user.size > 0 || h->has_holds) {
        buf_append_sized(out, h->zookeeper_user);
    }
    if (h->has_holds) {
        write_numbers(h->holds, HOLD_COUNT, out);
    }
}

static uint64_t decode_figure(struct decoder *d)
{
    uint64_t figure = decode_u64(d);
    return MIN(figure, HEALTH_FIGURE_MAX);
}

/* A decoder yields zeros behind its end, which stand for the numbers that an older build lacks. */
static void decode_numbers(struct decoder *d, uint64_t *out_numbers, uint32_t count)
{
    struct decoder section = decoder_of(decode_sized(d));
    for (uint32_t i = 0; i < count; i++) {
        out_numbers[i] = decode_figure(&section);
    }
}

static struct bytes decode_records(struct decoder *d, size_t record_bytes, size_t count_max)
{
    struct bytes records = decode_sized(d);
    decoder_require(d,
                    records.size % record_bytes == 0 && records.size <= count_max * record_bytes);
    return records;
}

static void decode_failures(struct decoder *d, struct health *out)
{
    struct decoder section = decoder_of(d->rest.size > 0 ? decode_sized(d) : d->rest);
    memset(out->failures, 0, sizeof out->failures);
    while (section.rest.size > 0 && !section.has_failed) {
        struct failure_summary s;
        uint32_t cause = decode_u32(&section);
        s.count = decode_u32(&section);
        s.age_ms = decode_u32(&section);
        s.last.port = decode_records(&section, 1, FAILURE_TEXT_BYTES);
        s.last.client = decode_records(&section, 1, FAILURE_TEXT_BYTES);
        s.last.reason = decode_records(&section, 1, FAILURE_TEXT_BYTES);
        if (cause < FAILURE_CAUSE_COUNT) {
            out->failures[cause] = s;
        }
    }
    decoder_require(d, !section.has_failed);
}

enum status health_read(struct bytes bytes, struct health *out)
{
    struct decoder d = decoder_of(bytes);
    decode_numbers(&d, out->figures, HEALTH_FIGURE_COUNT);
    decode_numbers(&d, out->read_latency, HEALTH_BUCKETS);
    decode_numbers(&d, out->write_latency, HEALTH_BUCKETS);
    out->version = decode_records(&d, 1, HEALTH_VERSION_BYTES_MAX);
    out->hot_key = decode_records(&d, 1, LIMIT_HOT_KEY_BYTES);
    out->peers = decode_records(&d, PEER_BYTES, LIMIT_NODES);
    out->replicas = decode_records(&d, REPLICA_BYTES, LIMIT_GROUPS + 1);
    out->links = d.rest.size > 0 ? decode_records(&d, LINK_BYTES, LIMIT_NODES) : d.rest;
    decode_failures(&d, out);
    out->zookeeper_user = d.rest.size > 0 ? decode_records(&d, 1, LIMIT_USER_NAME_BYTES) : d.rest;
    out->has_holds = d.rest.size > 0;
    decode_numbers(out->has_holds ? &d : &(struct decoder){0}, out->holds, HOLD_COUNT);
    decoder_require(&d, out->figures[HEALTH_NODE] >= 1 && out->figures[HEALTH_NODE] <= LIMIT_NODES);
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

struct health_peer health_peer(const struct health *h, uint32_t node)
{
    struct health_peer peer;
    struct decoder d = decoder_of(h->peers);
    ensure(node >= 1);
    (void)decode_bytes(&d, (node - 1) * PEER_BYTES);
    peer.is_heard = decode_u8(&d) != 0;
    peer.level = decode_u8(&d);
    peer.stalled_groups = decode_u16(&d);
    return peer;
}

struct health_link health_link(const struct health *h, uint32_t node)
{
    struct health_link link;
    struct decoder d = decoder_of(h->links);
    ensure(node >= 1);
    (void)decode_bytes(&d, (node - 1) * LINK_BYTES);
    link.round_trip_us = decode_u32(&d);
    link.full_ms = decode_u32(&d);
    link.kbit_per_s = decode_u32(&d);
    link.voter_lag_ms = decode_u32(&d);
    return link;
}

bool health_next_replica(struct bytes *inout_replicas, struct health_replica *out)
{
    struct decoder d = decoder_of(*inout_replicas);
    out->group = decode_u16(&d);
    out->leaderless_ms = decode_u16(&d);
    out->applied = decode_figure(&d);
    *inout_replicas = d.rest;
    return !d.has_failed;
}
