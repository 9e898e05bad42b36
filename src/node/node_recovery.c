/* This file obeys the orders of a recovery, and reports on this node
 * (src/planning/recovery/README.md). */
#include <inttypes.h>

#include "node/node_internal.h"
#include "planning/recovery/message.h"
#include "shard/upkeep/recovery.h"
#include "shard/upkeep/split.h"

/* A replica that the newest map lacks is about to be destroyed, so it is no survivor. */
static bool is_surviving(const struct node *node, uint32_t group)
{
    const struct map_replica *own =
        map_replica(node->cluster.map, group, node->cluster.identity.number);
    return own != NULL && node->groups[group].replica != NULL &&
           own->placed == replica_placed(replica_id(node->groups[group].replica));
}

static void take_slots_from_map(const struct map *map, uint32_t group, struct shard_recovery *out)
{
    struct slot_table slots;
    map_slots(map, &slots);
    out->range = slots.ranges[group];
    out->range_version = slots.versions[group];
    for (uint32_t g = group; g < map->group_count; g++) {
        if (g == group || map->groups[g].parent == group) {
            out->split_epoch = map->groups[g].epoch;
        }
    }
}

static void force(struct node *node,
                  const struct recovery_order *order,
                  const struct recovery_force *f)
{
    const struct router_group *group = &node->groups[f->group];
    struct shard_recovery recovery = {order->token_floor, .lock_delay_ms = order->lock_delay_ms};
    if (replica_id(group->replica) != f->id ||
        replica_last_index(group->replica) != f->last_index ||
        replica_last_term(group->replica) != f->last_term) {
        return;
    }
    if (f->last_index == 0) {
        reached("recovery: a group begins anew");
        take_slots_from_map(node->cluster.map, f->group, &recovery);
    }
    if (shard_recover(group->shard, f->term, &recovery)) {
        env_log(node->env,
                ENV_LEVEL_WARNING,
                "group_recovered group=%u entry=%" PRIu64,
                (unsigned)f->group,
                f->last_index);
    }
}

static void append_replica(struct node *node, uint16_t group, struct buf *out)
{
    const struct replica *r = node->groups[group].replica;
    const struct shard *s = node->groups[group].shard;
    bool is_being_born =
        replica_last_index(r) == 0 && loans_find(&node->loans, group, GENERATION_BIRTH) != NULL;
    struct recovery_replica seen = {
        .group = group,
        .id = replica_id(r),
        .term = replica_term(r),
        .last_term = replica_last_term(r),
        .last_index = replica_last_index(r),
        .last_ms = shard_last_entry_ms(s),
        .counter = shard_counter_now(s),
        .prepared = (uint32_t)shard_txn_counts(s).prepared,
        .split_epoch = shard_split_epoch(s),
        .leads = replica_is_settled(r) && shard_range_version(s) >= node->slots.versions[group],
        .is_at_rest = replica_is_at_rest(r) && !is_being_born,
    };
    replica_config(r, &seen.config);
    recovery_replica_append(out, &seen);
}

static void describe_lost(const struct cluster *c,
                          const bool is_lost[LIMIT_NODES],
                          struct recovery_report *report)
{
    uint64_t last_ms = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        uint64_t heard_ms = MAX(c->presences[n - 1].heard_us, peers_heard_us(c->peers, n)) / MS_US;
        report->has_fence |= c->is_lost[n - 1];
        if (is_lost[n - 1] && map_has_node(c->map, n) && !c->is_lost[n - 1] &&
            heard_ms >= last_ms) {
            last_ms = heard_ms;
            report->heard = (uint16_t)n;
        }
    }
    report->silent_ms = env_now_us(c->env) / MS_US - MAX(last_ms, c->started_ms);
    report->is_fenced = cluster_is_fenced(c, is_lost);
}

void node_recover(void *owner,
                  const struct recovery_order *order,
                  struct recovery_report *report,
                  struct buf *out)
{
    struct node *node = container_of(owner, struct node, cluster);
    struct cluster *c = &node->cluster;
    if (!c->has_started_groups || c->state != NODE_STATE_RUNNING ||
        c->options.level_newest < LEVEL_HOSTS) {
        return;
    }
    if (order->fences) {
        cluster_fence(c, order->is_lost);
    }
    describe_lost(c, order->is_lost, report);
    struct bytes forces = order->forces;
    for (struct recovery_force f; report->is_fenced && recovery_force_take(&forces, &f);) {
        if (is_surviving(node, f.group)) {
            force(node, order, &f);
        }
    }
    report->node = (uint16_t)c->identity.number;
    report->group_count = (uint16_t)c->group_count;
    report->is_full = node_is_out_of_space(node);
    report->map_epoch = c->map->epoch;
    report->recovered = c->identity.map != NULL ? c->identity.map->recovered : 0;
    recovery_report_append(out, report);
    group_set_each(g, &node->held) {
        if (is_surviving(node, g)) {
            append_replica(node, (uint16_t)g, out);
        }
    }
}

/* A feed may have passed on entries that are lost, and would skip those that take their places. */
void node_note_recovery(struct node *node)
{
    if (node->recovered != node->cluster.map->recovered) {
        node->recovered = node->cluster.map->recovered;
        notify_restart_feeds(node->notify);
        notify_restart_feeds(node->znode_feed);
    }
}
