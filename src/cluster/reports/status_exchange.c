/*
 * This file runs the node status exchange (MESSAGE_NODE) and acts on it. A leader accepts only
 * writes that free space if its own disk, or at least half of its voters' disks, are full. A leader
 * also makes its group's members those of the map, with the replica epochs that the nodes report.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "cluster/internal.h"
#include "cluster/members/levels.h"
#include "cluster/members/members.h"

/* ---- the smallest node (MEM-2) --------------------------------------------------------------- */

/*
 * An absent member still counts, because it will have to apply what it has missed. One that does
 * not vote limits only its own clients, because no write waits for it.
 */
static void find_least_memory(struct cluster *c)
{
    uint32_t before = c->smallest_voter.number;
    uint32_t number = 0;
    uint64_t least = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        uint64_t bytes =
            n == c->identity.number ? c->env->memory.bytes : c->facts[n - 1].memory_bytes;
        if (memory_lesser(least, bytes) != least && map_has_voting_node(c->map, n)) {
            number = n;
            least = bytes;
        }
    }
    c->smallest_voter.number = number;
    c->smallest_voter.memory_bytes = least;
    c->env->memory.least_bytes = memory_lesser(least, c->env->memory.bytes);
    if (number != before && number != 0 && least != c->env->memory.bytes) {
        env_log(c->env,
                ENV_LEVEL_INFO,
                "smallest_memory node=%" PRIu32 " bytes=%" PRIu64,
                number,
                least);
    }
}

static void tell_memory(struct cluster *c, uint32_t number)
{
    struct node_fact *f = &c->facts[number - 1];
    uint8_t body[sizeof(uint64_t)];
    if (f->said.knows_memory && !f->has_our_memory) {
        put_u64_le(body, c->env->memory.bytes);
        f->has_our_memory =
            cluster_map_send(c, number, MAP_MESSAGE_MEMORY, bytes_of(body, sizeof body));
    }
}

enum status cluster_memory_receive(struct cluster *c, uint32_t from, struct bytes body)
{
    if (body.size != sizeof(uint64_t)) {
        return STATUS_MALFORMED;
    }
    c->facts[from - 1].memory_bytes = memory_shared_bytes(get_u64_le(body.data));
    find_least_memory(c);
    return STATUS_OK;
}

/* ---- sending and receiving ------------------------------------------------------------------- */

void cluster_status_send(struct cluster *c, uint32_t number)
{
    uint32_t level_newest = c->facts[number - 1].level_newest;
    struct node_message m = {
        .is_full = disk_is_full(c->disk),
        .is_spent = disk_is_spent(c->disk) && level_newest >= LEVEL_DELETIONS,
        .is_slow = c->disk->pace.is_slow && level_newest >= LEVEL_READS,
        .pace_us = level_newest >= LEVEL_READS ? cluster_lead_pace_us(c) : 0,
        .replica_epoch = c->identity.replica_epoch,
        .level = c->identity.level,
        .is_confirmed = c->level >= c->identity.level && level_newest >= LEVEL_PAGES,
        .service = c->service,
        .is_behind_barrier = c->is_behind_barrier,
        .knows_memory = c->options.knows_memory,
        .is_clock_off = c->clock.is_off && level_newest >= LEVEL_CLOCKS,
    };
    uint8_t bytes[NODE_MESSAGE_BYTES];
    size_t size = cluster_stop_describe(c, number, &m);
    node_message_encode(&m, bytes);
    struct bytes part = bytes_of(bytes, size);
    if (peers_is_connected(c->peers, number) &&
        !peers_send(c->peers, number, PEER_URGENT, &part, 1)) {
        reached("node: own facts dropped"); /* The timer resends the status. */
    }
    cluster_map_tell(c, number);
}

void cluster_status_broadcast(struct cluster *c)
{
    c->pace_told_us = cluster_lead_pace_us(c);
    find_least_memory(c);
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        if (n != c->identity.number) {
            cluster_status_send(c, n);
        }
    }
}

enum status cluster_status_receive(struct cluster *c, uint32_t from, struct bytes message)
{
    struct node_message m;
    enum status s = node_message_decode(message, &m);
    if (s == STATUS_OK) {
        uint32_t level = c->facts[from - 1].level;
        node_fact_update(&c->facts[from - 1], &m);
        tell_memory(c, from);
        c->has_heard_of_full |= c->facts[from - 1].said.is_full;
        if (c->facts[from - 1].heard_since_us == 0) {
            c->facts[from - 1].heard_since_us = env_now_us(c->env);
        }
        /* While a node is away, one without replicas has no other way to learn the level. */
        bool is_news = m.is_confirmed && m.level > c->level;
        if (is_news) {
            levels_reached(c->facts, c->map->node_count, m.level);
        }
        if (is_news || c->facts[from - 1].level > level) {
            cluster_level_update(c);
        }
        if (c->service == NODE_SERVICE_NONE) {
            cluster_service_update(c);
        }
    }
    return s;
}

/* ---- disk space of a group ------------------------------------------------------------------- */

bool cluster_is_disk_full(const struct cluster *c, uint32_t number)
{
    return number == c->identity.number ? disk_is_full(c->disk) : c->facts[number - 1].said.is_full;
}

/* Returns true if the group cannot commit without a full (or, if is_spent, a spent) disk. */
static bool are_most(const struct cluster *c, uint32_t group, bool is_spent)
{
    bool is_full[LIMIT_NODES];
    bool is_away[LIMIT_NODES];
    struct engine_config config;
    for (uint32_t n = 0; n < c->map->node_count; n++) {
        is_full[n] = is_spent ? c->facts[n].said.is_spent : c->facts[n].said.is_full;
        is_away[n] = n + 1 != c->identity.number && c->facts[n].heard_since_us == 0;
    }
    is_full[c->identity.number - 1] = is_spent ? disk_is_spent(c->disk) : disk_is_full(c->disk);
    replica_config(c->groups[group].replica, &config);
    return node_members_need_full(&config, is_full, is_away, c->map->node_count);
}

bool cluster_are_most_full(const struct cluster *c, uint32_t group)
{
    return are_most(c, group, false);
}

static bool is_other_full(const struct cluster *c)
{
    for (uint32_t n = 0; c->has_heard_of_full && n < c->map->node_count; n++) {
        if (c->facts[n].said.is_full) {
            return true;
        }
    }
    return false;
}

enum shard_space cluster_group_space(const struct cluster *c, uint32_t group)
{
    if (!disk_is_full(c->disk) && !is_other_full(c)) {
        return SHARD_SPACE_ENOUGH; /* This fast path runs for every write. */
    }
    if (disk_is_spent(c->disk) || are_most(c, group, true)) {
        /* Refuse even during a handover: if that failed, the write would have waited in vain. */
        return SHARD_SPACE_NONE;
    }
    if (replica_is_transferring(c->groups[group].replica)) {
        return SHARD_SPACE_ENOUGH; /* The write waits here and goes to the next leader. */
    }
    return disk_is_full(c->disk) || are_most(c, group, false) ? SHARD_SPACE_TO_FREE
                                                              : SHARD_SPACE_ENOUGH;
}

/* ---- members --------------------------------------------------------------------------------- */

static void warn_once(struct cluster *c, uint32_t group)
{
    if (c->is_members_warned) {
        return;
    }
    c->is_members_warned = true;
    env_log(c->env,
            ENV_LEVEL_WARNING,
            "members group=%" PRIu32 ": a replica cannot be replaced or dropped safely with so few "
            "nodes; join another node",
            group);
}

/* A leader with a stale map would undo what its predecessor has done, so it waits for the new. */
void cluster_update_members(struct cluster *c)
{
    struct node_fact facts[LIMIT_NODES];
    if (cluster_map_is_stale(c)) {
        return;
    }
    if (!cluster_has_heard_all(c, c->displaced_us)) {
        return; /* A learner may have died together with the displaced node (MOVE-14). */
    }
    cluster_all_facts(c, facts);
    for (uint32_t g = 0; g < cluster_started_groups(c) && !c->env->is_halted; g++) {
        struct replica *r = c->groups[g].replica;
        struct engine_config now;
        struct members_wish wish;
        if (r == NULL || !replica_settled_config(r, &now) ||
            node_members_are_newer(&now, c->map->epoch)) {
            continue;
        }
        struct members_limits limits = node_members_limits(c->map, g, c->level);
        bool differs = node_members_wished(&now, &c->map->groups[g], limits, facts, &wish);
        differs |= node_members_leave_out(&wish, shard_scrub_state(c->groups[g].shard)->outvoted);
        for (unsigned i = 0; i < wish.count; i++) {
            wish.is_unready[i] = cluster_lead_is_unready(c, replica_node(wish.ids[i]));
        }
        if (differs && replica_set_members(r, &wish) == MEMBERS_BLOCKED) {
            warn_once(c, g);
        }
    }
}
