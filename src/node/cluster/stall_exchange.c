/* This file shows the replicas to cluster/stalls.c, and sends its report to the other nodes
 * (NODE-22). */
#include "base/assert.h"
#include "node/node_internal.h"

static uint64_t work_of(const struct node *node, uint32_t group, uint32_t number)
{
    struct snapshot_progress progress;
    if (number == node->identity.number) {
        return shard_apply_steps(node->groups[group].shard);
    }
    bool is_receiving =
        map_has_node(node->map, number) && node_map_progress(node, number, group, &progress);
    return is_receiving ? progress.bytes : 0;
}

static void watch_group(struct node *node, uint32_t group, struct buf *report)
{
    const struct replica *r = node->groups[group].replica;
    struct replica_lag lags[ENGINE_MEMBERS_MAX];
    struct stall_sample samples[ENGINE_MEMBERS_MAX];
    unsigned count = r != NULL ? replica_lagging_voters(r, lags) : 0;
    for (unsigned i = 0; i < count; i++) {
        samples[i].lag = lags[i];
        samples[i].work = work_of(node, group, replica_node(lags[i].id));
    }
    stalls_watch(node->stalls, group, samples, count, report);
}

static void tell(struct node *node, struct bytes report)
{
    static const uint8_t head[MAP_MESSAGE_HEAD_BYTES] = {MESSAGE_MAP, MAP_MESSAGE_STALLS};
    const struct bytes parts[] = {bytes_of(head, sizeof head), report};
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        if (peers_is_connected(node->peers, n) && peers_level(node->peers, n) >= LEVEL_STALLS) {
            (void)peers_send(node->peers, n, PEER_URGENT, parts, report.size > 0 ? 2 : 1);
        }
    }
}

/* An empty report is sent only to withdraw another, so a healthy cluster sends nothing. */
void node_stalls_tick(struct node *node)
{
    struct buf report;
    buf_init(&report, MIB);
    stalls_tick(node->stalls);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        watch_group(node, g, &report);
    }
    if (report.size > 0 || stalls_has_report(node->stalls, node->identity.number)) {
        reached("node: a stalled voter is reported");
        enum status s = stalls_receive(node->stalls, node->identity.number, buf_bytes(&report));
        ensure(s == STATUS_OK);
        tell(node, buf_bytes(&report));
    }
    buf_deinit(&report);
}
