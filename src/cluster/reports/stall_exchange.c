/* This file shows the replicas to stalls.c, and adds up the reports of all nodes (NODE-22). */
#include "base/codec.h"
#include "cluster/internal.h"

static uint64_t work_of(const struct cluster *c, uint32_t group, uint32_t number)
{
    struct snapshot_progress progress;
    if (number == c->identity.number) {
        return shard_apply_steps(c->groups[group].shard);
    }
    bool is_receiving =
        map_has_node(c->map, number) && cluster_map_progress(c, number, group, &progress);
    return is_receiving ? progress.bytes : 0;
}

static uint64_t link_ticks(const struct cluster *c, const struct replica_lag *lag)
{
    const struct peer_link *link = peers_link(c->peers, replica_node(lag->id));
    uint64_t ms = STALL_TRIPS * link->round_trip_us / MS_US;
    if (link->full_ms > 0) {
        ms += lag->next_bytes * SECOND_MS / MAX(link->bytes_per_s, STALL_LINK_BYTES_PER_S_MIN);
    }
    return ms / NODE_MESSAGE_EVERY_MS;
}

static void watch_group(struct cluster *c, uint32_t group, struct buf *report)
{
    const struct replica *r = c->groups[group].replica;
    struct replica_lag lags[ENGINE_MEMBERS_MAX];
    struct stall_sample samples[ENGINE_MEMBERS_MAX];
    unsigned count = r != NULL ? replica_lagging_voters(r, lags) : 0;
    for (unsigned i = 0; i < count; i++) {
        samples[i].lag = lags[i];
        samples[i].link_ticks = link_ticks(c, &lags[i]);
        samples[i].work = work_of(c, group, replica_node(lags[i].id));
    }
    stalls_watch(&c->seats[group].stalls, group, samples, count, report);
}

size_t cluster_stalls_measure(struct cluster *c, struct buf *report)
{
    for (uint32_t g = 0; g < c->group_count; g++) {
        watch_group(c, g, report);
    }
    return report->size;
}

enum status cluster_stalls_take(struct cluster *c, uint32_t from, struct bytes body)
{
    (void)from;
    size_t groups = (size_t)c->slots->group_max + 1;
    struct decoder d = decoder_of(body);
    decoder_require(&d, body.size <= groups * ENGINE_MEMBERS_MAX * STALL_RECORD_BYTES);
    while (d.rest.size > 0 && !d.has_failed) {
        reached("node: a stalled voter is reported");
        decoder_require(&d, decode_u16(&d) < groups);
        (void)decode_u16(&d); /* The node is only compared, so it may have any number. */
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

/* A voter and its leader may both name the same group. */
uint32_t cluster_stalled_groups(const struct cluster *c, uint32_t number)
{
    bool is_counted[LIMIT_GROUPS + 1] = {false};
    uint32_t count = 0;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        for (struct decoder d = decoder_of(cluster_report(c, REPORT_STALLS, n)); d.rest.size > 0;) {
            uint32_t group = decode_u16(&d);
            if (decode_u16(&d) == number && !is_counted[group]) {
                is_counted[group] = true;
                count++;
            }
        }
    }
    return count;
}
