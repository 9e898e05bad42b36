/*
 * This file does for the node's own files what a scrub of its groups cannot (SCRUB-4, SCRUB-5). All
 * groups share the tables of the store, so only a rebuild gets rid of a damaged one.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/node_internal.h"

#define LOOK_US (100 * MS_US)
#define MARKER_PREFIX "damaged."
/* Without compactions, reads slow down and the disk fills. So they wait for a rebuild only so long.
 */
#define REBUILD_WAIT_US (UINT64_C(3600) * SECOND_US)

static void on_own_rows(struct store_range *range)
{
    struct node *node = container_of(range, struct node, scrub.own_rows);
    node->scrub.has_own_damage |= range->status != STATUS_OK;
    if (range->status == STATUS_OK && !range->is_end && node->cluster.state == NODE_STATE_RUNNING) {
        store_range_start(&node->store, range);
    } else {
        store_range_deinit(range);
        store_range_init(range);
    }
}

/* The loans and the heads of indexes belong to no group, so no digest covers them. */
static void read_own_rows(struct node *node)
{
    struct store_range *range = &node->scrub.own_rows;
    if (range->done == NULL && node_store_lasts(node)) {
        store_range_init(range);
        range->bytes_max = MIB;
        range->may_fail = true;
        range->done = on_own_rows;
        row_key_append_generation(&range->from, LOANS_GROUP, 0);
        row_key_append_generation(&range->to, LOANS_GROUP, 1);
        store_range_start(&node->store, range);
    }
}

/* Only a start reads the log and the node's own rows, so each scrub sees to them once. */
static void scrub_own_files(struct node *node)
{
    struct node_scrub *own = &node->scrub;
    group_set_each(g, &node->held) {
        uint64_t finished_ms = shard_scrub_state(node->groups[g].shard)->finished_ms;
        if (own->has_looked && finished_ms != own->finished_ms) {
            reached("scrub: the log is written anew");
            log_garbage_outdate(&node->disk.garbage);
            read_own_rows(node);
        }
        own->finished_ms = finished_ms;
        own->has_looked = true;
        return;
    }
}

/*
 * An empty file beside the tables names the damaged replica. So it cannot be torn, takes no space,
 * and leaves with the tables in a rebuild.
 */
static void read_marker(void *ctx, const char *name)
{
    struct node *node = ctx;
    char *rest = NULL;
    if (strncmp(name, MARKER_PREFIX, strlen(MARKER_PREFIX)) != 0) {
        return;
    }
    uint64_t group = strtoull(name + strlen(MARKER_PREFIX), &rest, 10);
    if (*rest == '.' && (group <= LIMIT_GROUPS || group == LOANS_GROUP)) {
        node->scrub.damaged_group = (uint32_t)group;
        node->scrub.damaged_id = strtoull(rest + 1, NULL, 10);
        node->scrub.is_damaged = node->scrub.marker.is_written = true;
    }
}

void node_scrub_recall(struct node *node)
{
    /* A new node has no such directory, and the engine reports one that cannot be read. */
    enum status s = env_dir_list(node->env, node->store_dir, read_marker, node);
    (void)s;
}

static void mark_run(struct env_work *work)
{
    struct damage_marker *m = container_of(work, struct damage_marker, work);
    m->status = node_create_file(m->env, m->dir, m->name, (struct bytes){0});
}

/* A failure is only a reason to try again, since a halt would prevent the rebuild. */
static void mark_done(struct env_work *work)
{
    struct damage_marker *m = container_of(work, struct damage_marker, work);
    m->is_under_way = false;
    m->is_written = m->status == STATUS_OK;
    m->retry_us = env_now_us(m->env) + SECOND_US;
}

/* Once the replica has been replaced, no scrub meets the damaged table again. */
static void note_damage(struct node *node)
{
    struct node_scrub *own = &node->scrub;
    struct damage_marker *m = &own->marker;
    uint32_t group = cuts_damaged_group(node->cuts);
    if (group != CUTS_NO_DAMAGE && (!own->is_damaged || own->damaged_group != group)) {
        const struct replica *r = node->groups[group].replica;
        own->damaged_id = r != NULL ? replica_id(r) : 0;
        own->damaged_group = group;
        own->is_damaged = true;
    }
    own->has_own_damage |= indexes_have_met_damage(node->indexes);
    if (own->has_own_damage && !own->is_damaged) {
        own->damaged_group = LOANS_GROUP; /* It has no replica that must be outvoted first. */
        own->is_damaged = true;
    }
    const char *dir = node->disk.options.rocks_dir;
    if (own->is_damaged && dir != NULL && !m->is_written && !m->is_under_way &&
        env_now_us(node->env) >= m->retry_us) {
        *m = (struct damage_marker){
            .work = {.run = mark_run, .done = mark_done},
            .env = node->env,
            .dir = dir,
            .is_under_way = true,
        };
        (void)snprintf(m->name,
                       sizeof m->name,
                       MARKER_PREFIX "%" PRIu32 ".%" PRIu64,
                       own->damaged_group,
                       own->damaged_id);
        env_work_submit(node->env, &m->work);
    }
}

/* Returns true once a majority of the damaged group has agreed without this node's replica. */
static bool is_outvoted(const struct node *node)
{
    const struct node_scrub *own = &node->scrub;
    bool is_known = own->damaged_group < node_groups_max(node);
    const struct replica *r = is_known ? node->groups[own->damaged_group].replica : NULL;
    return r == NULL || replica_id(r) != own->damaged_id ||
           shard_scrub_state(node->groups[own->damaged_group].shard)->outvoted == own->damaged_id;
}

/* The old files are kept, so the new ones must fit beside them. */
static bool may_rebuild(const struct node *node)
{
    /* After a start, the groups' members and disputes are outdated until the node has caught up. */
    if (cuts_damaged_group(node->cuts) == CUTS_NO_DAMAGE &&
        !cluster_has_caught_up(&node->cluster)) {
        return false;
    }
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

uint64_t node_scrub_snapshot_bytes(void *cluster, uint32_t group)
{
    const struct cluster *c = cluster;
    uint64_t most = 0;
    for (unsigned i = 0; group < c->map->group_count && i < c->map->groups[group].count; i++) {
        struct snapshot_progress progress;
        if (cluster_map_progress(c, c->map->groups[group].replicas[i].node, group, &progress)) {
            most = MAX(most, progress.bytes);
        }
    }
    return most;
}

void node_scrub_flush(struct node *node)
{
    uint64_t now_us = env_now_us(node->env);
    if (node->cluster.state == NODE_STATE_RUNNING || node->cluster.state == NODE_STATE_DRAINING) {
        note_damage(node);
    }
    if (node->cluster.state != NODE_STATE_RUNNING) {
        return;
    }
    scrub_flush(&node->services.scrub);
    if (node->scrub.is_damaged) {
        avoid_damage(node, now_us);
    }
    if (now_us < node->scrub.look_us || !node->cluster.has_started_groups) {
        return;
    }
    node->scrub.look_us = now_us + LOOK_US;
    scrub_own_files(node);
    if (node->scrub.is_damaged && !node->scrub.wants_rebuild && is_outvoted(node) &&
        may_rebuild(node) && scrub_has_rebuild_turn(&node->services.scrub) &&
        node_want_stop(node)) {
        reached("scrub: a damaged node rebuilds itself");
        env_log(node->env,
                ENV_LEVEL_WARNING,
                "store_damaged group=%" PRIu32
                ": the node sets its files aside, and is filled anew",
                node->scrub.damaged_group);
        node->scrub.wants_rebuild = true;
    }
}

bool node_wants_rebuild(const struct node *node)
{
    return node->scrub.wants_rebuild;
}
