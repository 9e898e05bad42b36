/* This file shows the replicas to stalls.c, and sends its report to the other nodes (NODE-22). */
#include "base/assert.h"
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

static void watch_group(struct cluster *c, uint32_t group, struct buf *report)
{
    const struct replica *r = c->groups[group].replica;
    struct replica_lag lags[ENGINE_MEMBERS_MAX];
    struct stall_sample samples[ENGINE_MEMBERS_MAX];
    unsigned count = r != NULL ? replica_lagging_voters(r, lags) : 0;
    for (unsigned i = 0; i < count; i++) {
        samples[i].lag = lags[i];
        samples[i].work = work_of(c, group, replica_node(lags[i].id));
    }
    stalls_watch(c->stalls, group, samples, count, report);
}

/* An empty report is sent only to withdraw another, so a healthy cluster sends nothing. */
void cluster_stalls_tick(struct cluster *c)
{
    struct buf report;
    buf_init(&report, MIB);
    stalls_tick(c->stalls);
    for (uint32_t g = 0; g < c->group_count; g++) {
        watch_group(c, g, &report);
    }
    if (report.size > 0 || stalls_has_report(c->stalls, c->identity.number)) {
        reached("node: a stalled voter is reported");
        enum status s = stalls_receive(c->stalls, c->identity.number, buf_bytes(&report));
        ensure(s == STATUS_OK);
        cluster_map_send_all(c, LEVEL_STALLS, MAP_MESSAGE_STALLS, buf_bytes(&report));
    }
    buf_deinit(&report);
}
