/*
 * This file does for the node's own files what a scrub of its groups cannot (SCRUB-4, SCRUB-5). All
 * groups share the tables of the store, so only a rebuild gets rid of a damaged one.
 */
#include <inttypes.h>

#include "node/node_internal.h"

#define LOOK_US (100 * MS_US)
/* Without compactions, reads slow down and the disk fills. So they wait for a rebuild only so long.
 */
#define REBUILD_WAIT_US (UINT64_C(3600) * SECOND_US)

/* Nobody reads the log before the next start, so it is written anew once in each scrub. */
static void renew_log(struct node *node)
{
    struct node_scrub *own = &node->scrub;
    group_set_each(g, &node->held) {
        uint64_t finished_ms = shard_scrub_state(node->groups[g].shard)->finished_ms;
        if (own->has_looked && finished_ms != own->finished_ms) {
            reached("scrub: the log is written anew");
            log_garbage_outdate(&node->disk.garbage);
        }
        own->finished_ms = finished_ms;
        own->has_looked = true;
        return;
    }
}

/* Returns true once a majority of the damaged group has agreed without this node's replica. */
static bool is_outvoted(struct node *node, uint32_t group)
{
    const struct replica *r = node->groups[group].replica;
    struct node_scrub *own = &node->scrub;
    if (r == NULL) {
        return true;
    }
    if (own->damaged_id == 0 || own->damaged_group != group) {
        own->damaged_id = replica_id(r);
        own->damaged_group = group;
    }
    return replica_id(r) != own->damaged_id ||
           shard_scrub_state(node->groups[group].shard)->outvoted == own->damaged_id;
}

/* The old files are kept, so the new ones must fit beside them. */
static bool may_rebuild(const struct node *node)
{
    uint64_t bytes = log_disk_bytes(&node->log);
    group_set_each(g, &node->held) {
        const struct scrub_state *state = shard_scrub_state(node->groups[g].shard);
        if (state->has_dispute || state->had_dispute) {
            return false;
        }
        bytes += shard_bytes(node->groups[g].shard);
    }
    return disk_spare_bytes(&node->disk) > bytes && cluster_can_refill(&node->cluster);
}

/* Dropping the outvoted replica asks for a compaction, which would halt the node. */
static void avoid_damage(struct node *node, uint64_t now_us)
{
    struct node_scrub *own = &node->scrub;
    own->held_until_us = own->held_until_us != 0 ? own->held_until_us : now_us + REBUILD_WAIT_US;
    store_hold_compactions(&node->store, now_us < own->held_until_us);
}

void node_scrub_flush(struct node *node)
{
    uint64_t now_us = env_now_us(node->env);
    uint32_t group = cuts_damaged_group(node->cuts);
    scrub_flush(&node->services.scrub);
    if (group != CUTS_NO_DAMAGE) {
        avoid_damage(node, now_us);
    }
    if (now_us < node->scrub.look_us || !node->cluster.has_started_groups) {
        return;
    }
    node->scrub.look_us = now_us + LOOK_US;
    renew_log(node);
    if (group != CUTS_NO_DAMAGE && !node->scrub.wants_rebuild && is_outvoted(node, group) &&
        may_rebuild(node) && scrub_has_rebuild_turn(&node->services.scrub) &&
        node_want_stop(node)) {
        reached("scrub: a damaged node rebuilds itself");
        env_log(node->env,
                ENV_LEVEL_WARNING,
                "store_damaged group=%" PRIu32
                ": the node sets its files aside, and is filled anew",
                group);
        node->scrub.wants_rebuild = true;
    }
}

bool node_wants_rebuild(const struct node *node)
{
    return node->scrub.wants_rebuild;
}
