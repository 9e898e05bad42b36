/*
 * This file raises the cluster's level (base/level.h) in two steps:
 *
 *     all nodes understand a higher level ─► each writes it to DIR/node and reports it
 *     all nodes have reported it ─► each group's leader records it in an entry
 *
 * Each step is idempotent and depends only on durable state and reported status, so any node can
 * continue where another one stopped.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "cluster/internal.h"
#include "cluster/members/levels.h"
#include "model/keyspace/loans.h"

/* Writes wait so long for LEVEL_TERM_FLOOR, which is less than the default request timeout. */
#define FLOOR_WAIT_MS 3000u
#define FLOOR_WAIT_TRIPS 12u

void cluster_all_facts(const struct cluster *c, struct node_fact out_facts[LIMIT_NODES])
{
    memcpy(out_facts, c->facts, c->map->node_count * sizeof c->facts[0]);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (!map_has_node(c->map, n) || c->is_lost[n - 1]) {
            out_facts[n - 1].level = NODE_MESSAGE_LEVEL_MAX; /* It holds no level back. */
        }
    }
    levels_reached(out_facts, c->map->node_count, c->level);
    out_facts[c->identity.number - 1] = (struct node_fact){
        .is_heard = true,
        .replica_epoch = c->identity.replica_epoch,
        .level = c->identity.level,
        .level_newest = c->options.level_newest,
    };
}

/* ---- DIR/node -------------------------------------------------------------------------------- */

static void write_run(struct env_work *work)
{
    struct identity_write *w = container_of(work, struct identity_write, work);
    w->status = identity_store(w->env, w->dir, &w->identity, &w->error);
}

static void note_level(struct cluster *c, uint32_t level)
{
    c->identity.level = level;
    log_set_level(c->log, level);
    env_log(c->env,
            ENV_LEVEL_INFO,
            "level written level=%" PRIu32 ": an older build cannot open this directory any more",
            level);
    cluster_status_broadcast(c);
}

static bool takes_replicas_away(const struct cluster *c)
{
    group_set_each(g, c->held) {
        if (g < c->map->group_count && map_replica(c->map, g, c->identity.number) == NULL) {
            return true;
        }
    }
    return false;
}

bool cluster_keeps_replica(const struct cluster *c, uint32_t group)
{
    const struct replica *r = c->groups[group].replica;
    const struct map_replica *own = map_replica(c->map, group, c->identity.number);
    return r != NULL && own != NULL && own->placed == replica_placed(replica_id(r));
}

/*
 * A restart replays only the groups of the stored map. So that map must not lose a parent while its
 * child stays and depends on the replay (SPLIT-27).
 */
static bool may_write_map(const struct cluster *c)
{
    const struct loans *loans = c->disk->loans;
    for (uint32_t i = 0; i < loans->count; i++) {
        uint32_t child = loans->list[i].child;
        if (loans_needs_replay(loans, &loans->list[i]) && cluster_keeps_replica(c, child) &&
            !cluster_keeps_replica(c, c->map->groups[child].parent)) {
            reached("split: the map waits for the sync of a birth state");
            return false;
        }
    }
    return true;
}

static void write_done(struct env_work *work)
{
    struct identity_write *w = container_of(work, struct identity_write, work);
    struct cluster *c = container_of(w, struct cluster, identity_write);
    w->is_under_way = false;
    if (w->status == STATUS_NO_SPACE) {
        reached("node: no space to write down the level"); /* The timer retries. */
        c->map_due_us = 0;
        if (takes_replicas_away(c)) {
            disk_reclaim_soon(c->disk); /* This is worth the last reserve. */
        }
        return;
    }
    if (w->status != STATUS_OK) {
        env_halt(c->env, "%s", w->error.text);
        return;
    }
    ensure(w->identity.map == NULL || w->identity.map->epoch <= c->map->epoch);
    identity_deinit(&c->identity);
    c->identity.map = w->identity.map;
    w->identity.map = NULL;
    memcpy(c->identity.is_lost, w->identity.is_lost, sizeof c->is_lost);
    c->identity.evicted = w->identity.evicted;
    cluster_set_damage_hint(c);
    if (w->identity.level > c->identity.level) {
        note_level(c, w->identity.level);
    }
    if (c->state == NODE_STATE_RUNNING) {
        c->options.update_replicas(c->options.owner);
    }
    cluster_level_update(c);
}

/* Writing a copy is safe, because nothing else changes the identity of a running, formed node. */
void cluster_write_identity(struct cluster *c,
                            const struct identity *next,
                            void (*done)(struct env_work *work))
{
    struct identity_write *w = &c->identity_write;
    ensure(!w->is_under_way);
    ensure(next->level >= c->identity.level && next->start_number >= c->identity.start_number);
    identity_deinit(&w->identity);
    *w = (struct identity_write){
        .work = {.run = write_run, .done = done},
        .env = c->env,
        .dir = c->options.data_dir,
        .identity = *next,
        .is_under_way = true,
    };
    const struct map *map = may_write_map(c) ? c->map : c->identity.map;
    w->identity.map = map->epoch > 0 ? map_copy(map) : NULL;
    if (next->level >= LEVEL_HOSTS) {
        memcpy(w->identity.is_lost, c->is_lost, sizeof c->is_lost);
    }
    c->map_due_us = map == c->map ? UINT64_MAX : c->map_due_us;
    env_work_submit(c->env, &w->work);
}

/* While keys are evicted, their number is written down at most so often. */
#define EVICTED_EVERY_US (2u * SECOND_US)

void cluster_note_evictions(struct cluster *c, uint64_t count)
{
    uint64_t now_ms = env_time_ms(c->env);
    c->evicted = (struct evicted_keys){evicted_keys_at(c->evicted, now_ms).count + count, now_ms};
}

/* A map is written even on a full disk, because it may let the node drop replicas. */
static void update_identity(struct cluster *c, uint32_t level)
{
    const struct map *durable = c->identity.map;
    bool has_level = level > c->identity.level && !disk_is_full(c->disk);
    bool has_map = c->map->epoch > (durable != NULL ? durable->epoch : 0) &&
                   env_now_us(c->env) >= c->map_due_us && may_write_map(c);
    bool has_fence = c->identity.level >= LEVEL_HOSTS &&
                     memcmp(c->is_lost, c->identity.is_lost, sizeof c->is_lost) != 0;
    bool has_evictions = c->identity.level >= LEVEL_EVICTED_KEYS && !disk_is_full(c->disk) &&
                         c->evicted.last_ms != c->identity.evicted.last_ms &&
                         env_now_us(c->env) >= c->evicted_due_us;
    if (c->identity_write.is_under_way || !(has_level || has_map || has_fence || has_evictions)) {
        return;
    }
    struct identity next = c->identity;
    next.evicted = c->evicted;
    c->evicted_due_us = has_evictions ? env_now_us(c->env) + EVICTED_EVERY_US : c->evicted_due_us;
    if (has_level) {
        next.level = level;
    }
    cluster_write_identity(c, &next, write_done);
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* A group's level proves that all nodes confirmed it, even those that are disconnected now. */
static uint32_t level_of_groups(const struct cluster *c)
{
    uint32_t highest = c->map->epoch > 0 ? LEVEL_MAP : LEVEL_FIRST;
    group_set_each(g, c->held) {
        highest = MAX(highest, shard_level(c->groups[g].shard));
    }
    return highest;
}

uint32_t cluster_level(const struct cluster *c)
{
    uint32_t lowest = c->level;
    for (uint32_t g = 0; g < c->group_count; g++) {
        const struct shard *shard = c->groups[g].shard;
        if (shard != NULL && !c->groups[g].is_passing && shard_level(shard) < lowest) {
            lowest = shard_level(shard);
        }
    }
    return lowest;
}

bool cluster_level_rises(const struct cluster *c)
{
    struct node_fact facts[LIMIT_NODES];
    cluster_all_facts(c, facts);
    return cluster_level(c) < levels_understood(facts, c->map->node_count);
}

/* ---- raising the level ----------------------------------------------------------------------- */

/* Only connected nodes count, because one that is away may return with a newer build. */
uint32_t cluster_level_possible(const struct cluster *c)
{
    uint32_t lowest = c->options.level_newest;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (n != c->identity.number && peers_is_connected(c->peers, n)) {
            lowest = MIN(lowest, peers_level(c->peers, n));
        }
    }
    return lowest;
}

bool cluster_lacks_level(const struct cluster *c, uint32_t level)
{
    bool is_new = c->identity.level == LEVEL_FIRST;
    return (is_new ? cluster_level_possible(c) : c->identity.level) < level;
}

void cluster_level_update(struct cluster *c)
{
    struct node_fact facts[LIMIT_NODES];
    if (!c->has_started_groups || c->state != NODE_STATE_RUNNING || c->env->is_halted ||
        c->ban.reason != IDENTITY_BAN_NONE) {
        return;
    }
    cluster_all_facts(c, facts);
    uint32_t confirmed = MAX(levels_confirmed(facts, c->map->node_count), level_of_groups(c));
    if (confirmed > c->level) {
        env_log(c->env, ENV_LEVEL_INFO, "level confirmed level=%" PRIu32, confirmed);
        c->level = confirmed;
        cluster_status_broadcast(c);
    }
    server_set_level(c->server, c->level, cluster_level_possible(c));
    group_set_each(g, c->held) {
        shard_raise_level(c->groups[g].shard, c->level);
    }
    update_identity(c, levels_understood(facts, c->map->node_count));
}

uint32_t cluster_level_holders(const struct cluster *c, uint32_t out_nodes[LIMIT_NODES])
{
    struct node_fact facts[LIMIT_NODES];
    uint32_t count = 0;
    cluster_all_facts(c, facts);
    for (uint32_t n = 0; n < c->map->node_count; n++) {
        if (levels_holds_back(&facts[n], c->options.level_newest)) {
            out_nodes[count++] = n + 1;
        }
    }
    return count;
}

/*
 * A node that starts below LEVEL_TERM_FLOOR may have been restored from a backup, and would repeat
 * its tokens until the level has risen. That needs all nodes, and one may never come, so the wait
 * ends, once for all groups. A rolling upgrade must not pause, and a full disk takes no level.
 */
bool cluster_awaits_floor(struct cluster *c)
{
    if (c->options.level_newest < LEVEL_TERM_FLOOR || c->has_met_older_build) {
        return false;
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (cluster_is_disk_full(c, n)) {
            return false;
        }
    }
    uint64_t now_us = env_now_us(c->env);
    if (c->floor_due_us == 0) {
        c->floor_due_us = now_us + env_patience_ms(c->env, FLOOR_WAIT_MS, FLOOR_WAIT_TRIPS) * MS_US;
    }
    return now_us < c->floor_due_us;
}
