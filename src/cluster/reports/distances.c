/*
 * This file reports the node's distances, and finds out from the reports of all nodes where it is
 * badly placed (placement/ranks.h). Each node judges itself, because behind a cut link the leader
 * of the metadata group could neither see it nor ask it to hand over.
 */
#include "cluster/internal.h"

/* Nodes report the same event up to a tick apart, so a shorter difference means nothing. */
#define LASTING_MS (3u * NODE_MESSAGE_EVERY_MS)

struct distance_report cluster_distances(const struct cluster *c, uint32_t number)
{
    return distance_report_read(cluster_report(c, REPORT_DISTANCES, number));
}

static struct distance_report report_of(const void *ctx, uint32_t number)
{
    return cluster_distances(ctx, number);
}

struct rank_source cluster_rank_source(const struct cluster *c)
{
    return (struct rank_source){report_of, c};
}

static bool has_lasted(const struct cluster *c, uint32_t ms)
{
    return ms >= MAX(c->options.spread_after_ms, LASTING_MS);
}

/* ---- this node's report ---------------------------------------------------------------------- */

/* An absent node keeps its distance, or each restart would make its neighbour look far (NEAR-2). */
static uint16_t measure(struct cluster *c, uint32_t number)
{
    struct distance *d = &c->presences[number - 1].distance;
    if (number == c->identity.number || !map_has_node(c->map, number)) {
        *d = (struct distance){0};
        return 0;
    }
    uint64_t round_trip_us = peers_link(c->peers, number)->round_trip_us;
    if (round_trip_us > 0 && !cluster_misses(c, number)) {
        distance_sample(d, round_trip_us);
    }
    return d->is_known ? d->ms : DISTANCE_UNKNOWN;
}

/* An older build would spread leaders back to far nodes, so beside one no node reports. */
size_t cluster_distances_measure(struct cluster *c, struct buf *report)
{
    struct distance_report own = {.is_remote = has_lasted(c, c->remote_ms)};
    uint16_t all[LIMIT_NODES] = {0};
    uint16_t voting[LIMIT_NODES];
    uint32_t count = 0;
    if (c->level < LEVEL_LINKS) {
        return 0;
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        all[n - 1] = measure(c, n);
        if (cluster_misses(c, n)) {
            own.unreached++;
        }
        /* Only those that have not restarted since still know how far away a dead node was. */
        if (map_has_voting_node(c->map, n) && map_node(c->map, n)->health != MAP_OUT) {
            voting[count++] = all[n - 1];
        }
    }
    own.median_ms = distance_within(voting, count, (count + 1) / 2);
    distance_report_write(&own, all, c->map->node_count, report);
    return report->size;
}

enum status cluster_distances_take(struct cluster *c, uint32_t from, struct bytes body)
{
    (void)c;
    (void)from;
    return distance_report_check(body);
}

/* ---- where this node stands ------------------------------------------------------------------ */

static void count_while(uint32_t *ms, bool is_so)
{
    if (!is_so) {
        *ms = 0;
    } else if (*ms <= UINT32_MAX - NODE_MESSAGE_EVERY_MS) {
        *ms += NODE_MESSAGE_EVERY_MS;
    }
}

static bool has_better_gateway(const struct cluster *c)
{
    bool is_preferred = map_is_preferred(c->map, c->identity.number);
    uint32_t own_ms = cluster_distances(c, c->identity.number).median_ms;
    for (uint32_t n = 1; n <= c->map->node_count && !is_preferred; n++) {
        if (cluster_serves(c, n) && map_is_wanted(map_node(c->map, n)) &&
            (map_is_preferred(c->map, n) ||
             distance_is_nearer(cluster_distances(c, n).median_ms, own_ms))) {
            return true;
        }
    }
    return false;
}

/* The last report of a node that has fallen silent may still say that it hears everybody. */
static void judge_group(struct cluster *c, uint32_t group)
{
    struct seat *seat = &c->seats[group];
    struct ranks ranks = ranks_of_group(c->map, group, cluster_rank_source(c));
    struct ranked_voter own = ranks_find(&ranks, c->identity.number);
    uint32_t better = 0;
    for (const struct ranked_voter *v = ranks.voters; v < ranks.voters + ranks.count; v++) {
        if (v->rank < own.rank && !cluster_misses(c, v->node) && cluster_lead_is_fit(c, v->node)) {
            better++;
        }
    }
    seat->is_outranked_by_most = better > ranks.count / 2;
    count_while(&seat->outranked_ms, better > 0 && own.rank != UINT32_MAX);
    bool is_unwished = c->map->leader_zone[0] != '\0' || own.is_far || c->remote_ms > 0;
    count_while(&seat->misplaced_ms, is_unwished && !map_is_preferred(c->map, own.node));
}

void cluster_ranks_tick(struct cluster *c)
{
    count_while(&c->remote_ms, has_better_gateway(c));
    group_set_each(g, c->held) {
        if (g < c->map->group_count) {
            judge_group(c, g);
        }
    }
}

bool cluster_is_outranked(const struct cluster *c, uint32_t group)
{
    return has_lasted(c, c->seats[group].outranked_ms);
}

bool cluster_is_remote(const struct cluster *c, uint32_t number)
{
    return map_node(c->map, number)->profile.is_non_voting ||
           cluster_distances(c, number).is_remote;
}

uint32_t cluster_misplaced_groups(const struct cluster *c)
{
    uint32_t count = 0;
    group_set_each(g, c->held) {
        if (c->seats[g].misplaced_ms >= LASTING_MS && replica_is_leader(c->groups[g].replica)) {
            count++;
        }
    }
    return count;
}
