#include "sim/checkers/members.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/mem.h"
#include "model/data/row.h"
#include "planning/placement/moves.h"
#include "planning/placement/planner.h"
#include "replication/consensus/replica.h"
#include "sim/machine/env_scrub.h"
#include "storage/store/engine.h"

/* This is the newest replica that one node was seen to have of a group. */
struct life {
    uint64_t id;
    uint64_t destroyed_id; /* the highest id that the node has destroyed */
};

struct roster_group {
    struct life lives[ROSTER_NUMBERS_MAX + 1];
    struct node_member members[ENGINE_MEMBERS_MAX]; /* as last seen committed */
    unsigned member_count;
    unsigned voters;
};

void roster_init(struct roster *r, struct sim_network *network)
{
    *r = (struct roster){.network = network};
    r->groups = mem_alloc_zero(ROSTER_GROUPS_MAX * sizeof r->groups[0]);
    buf_init(&r->sums, SIZE_MAX / 2);
}

void roster_deinit(struct roster *r)
{
    map_destroy(r->map);
    mem_free(r->groups);
    buf_deinit(&r->sums);
}

/* ---- maps ------------------------------------------------------------------------------------ */

static void trace_map(const struct sim_env *e, struct bytes text)
{
    for (size_t from = 0, at = 0; at < text.size; at++) {
        if (text.data[at] == '\n') {
            world_trace(e->world, "%s has %.*s", e->name, (int)(at - from), text.data + from);
            from = at + 1;
        }
    }
}

static void check_sum(struct roster *r, const struct sim_env *e, const struct map *map)
{
    struct buf text;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    map_print(map, &text);
    uint32_t sum = crc32c(0, text.data, text.size) | 1;
    while (r->sums.size <= map->epoch * sizeof sum) {
        buf_append(&r->sums, &(uint32_t){0}, sizeof sum);
    }
    uint32_t *known = (uint32_t *)(void *)r->sums.data + map->epoch;
    if (*known == 0) {
        trace_map(e, buf_bytes(&text));
    } else if (*known != sum) {
        world_fail(e->world, "%s has another map of epoch %" PRIu32, e->name, map->epoch);
    }
    *known = sum;
    buf_deinit(&text);
}

void roster_see_map(struct roster *r, const struct sim_env *e)
{
    const struct map *map = node_map(e->node);
    if (map->epoch > 0 && map->epoch != r->epochs[e->index]) {
        check_sum(r, e, map);
    }
    r->epochs[e->index] = map->epoch;
    if (r->map != NULL && map->epoch <= r->map->epoch) {
        return;
    }
    ensure(map->node_count <= ROSTER_NUMBERS_MAX);
    map_destroy(r->map);
    r->map = map_copy(map);
    r->was_left_alone = r->was_left_alone || planner_voters_min(r->map) == 1;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        r->was_forced = r->was_forced || map_node(map, n)->is_forced;
    }
}

/* ---- replicas -------------------------------------------------------------------------------- */

static struct life *life_of(const struct roster *r, uint32_t group, uint64_t id)
{
    ensure(replica_node(id) <= ROSTER_NUMBERS_MAX);
    return &r->groups[group].lives[replica_node(id)];
}

/* A replica that a crash has kept out of the log may begin again, as it has promised nothing. */
void roster_see_replica(struct roster *r, uint32_t group, uint64_t id_before, uint64_t id)
{
    if (id_before != 0) {
        life_of(r, group, id_before)->destroyed_id = id_before;
        r->destroyed++;
    }
    if (id == 0) {
        return;
    }
    struct life *life = life_of(r, group, id);
    if (id < life->id || id <= life->destroyed_id) {
        world_fail(r->network->world, "group %" PRIu32 ": replica %" PRIx64 " is back", group, id);
    }
    r->created += id > life->id && replica_placed(id) > 0 ? 1 : 0;
    life->id = id;
}

/* A follower of the leader's term has all that it has acknowledged, because that is durable. */
static void check_match(const struct roster *r,
                        uint32_t group,
                        const struct node_member *m,
                        uint64_t term,
                        const struct node_group seen[SIM_NODES_MAX])
{
    for (unsigned i = 0; i < r->network->machine_count; i++) {
        if (seen[i].replica_id == m->id && seen[i].term <= term && seen[i].last_index < m->match) {
            world_fail(r->network->world,
                       "group %" PRIu32 ": replica %" PRIx64 " counts up to %" PRIu64
                       ", but its log ends at %" PRIu64,
                       group,
                       m->id,
                       m->match,
                       seen[i].last_index);
        }
    }
}

/* Returns whether one of the last voters is outvoted, or on a node that was rebuilt since. */
static bool has_rebuilt_voter(const struct roster *r, uint32_t group, uint64_t outvoted)
{
    const struct roster_group *g = &r->groups[group];
    for (const struct node_member *m = g->members; m < g->members + g->member_count; m++) {
        uint64_t newest = life_of(r, group, m->id)->id;
        const struct sim_env *e = roster_machine(r, replica_node(m->id));
        bool is_replaced = newest > m->id && replica_placed(newest) == replica_placed(m->id);
        if (m->is_voter && (is_replaced || m->id == outvoted || (e != NULL && e->rebuilds > 0))) {
            return true;
        }
    }
    return false;
}

void roster_see_members(struct roster *r,
                        uint32_t group,
                        const struct sim_env *leader,
                        const struct node_group seen[SIM_NODES_MAX])
{
    struct roster_group *g = &r->groups[group];
    struct node_member members[ENGINE_MEMBERS_MAX];
    unsigned count = node_group_members(leader->node, group, members);
    unsigned voters = 0;
    for (const struct node_member *m = members; m < members + count; m++) {
        /* A joint configuration counts as its old set, as its two sets never vote as one. */
        voters += m->is_voter && m->side != ENGINE_INCOMING ? 1 : 0;
        check_match(r, group, m, seen[leader->index].term, seen);
        if (m->is_voter && m->id <= life_of(r, group, m->id)->destroyed_id) {
            world_fail(leader->world,
                       "group %" PRIu32 ": voter %" PRIx64 " is destroyed",
                       group,
                       m->id);
        }
    }
    if (count == 0) {
        return;
    }
    bool is_short = voters < g->voters && voters < PLANNER_COPIES;
    if (is_short &&
        ((voters < PLANNER_VOTERS_MIN && !r->was_left_alone) ||
         !(r->was_forced || has_rebuilt_voter(r, group, sim_env_outvoted(leader, group))))) {
        world_fail(leader->world, "group %" PRIu32 ": a voter goes before another votes", group);
    }
    if (is_short && voters == 1) {
        reached("sim: a group goes from two voters to one");
    }
    memcpy(g->members, members, count * sizeof members[0]);
    g->member_count = count;
    g->voters = voters;
}

/* ---- queries --------------------------------------------------------------------------------- */

unsigned roster_voters_least(const struct roster *r)
{
    unsigned least = ENGINE_MEMBERS_MAX;
    for (uint32_t g = 0; g < r->map->group_count; g++) {
        least = MIN(least, r->groups[g].voters);
    }
    return least;
}

struct sim_env *roster_machine(const struct roster *r, uint32_t number)
{
    for (unsigned i = 0; i < r->network->machine_count; i++) {
        if (r->network->machines[i]->number == number) {
            return r->network->machines[i];
        }
    }
    return NULL;
}

static bool is_true_of(const struct roster *r, const struct sim_env *e)
{
    const struct map_node *row = map_node(r->map, e->number);
    if (e->has_refused) {
        return row->health != MAP_UP;
    }
    return sim_env_is_running(e) && node_map(e->node)->epoch == r->map->epoch &&
           row->health == MAP_UP && strcmp(row->profile.peer, e->addresses[SIM_PORT_PEER]) == 0;
}

/* A member that has refused to start may keep the cluster without a map, or a copy unmade. */
bool roster_is_agreed(const struct roster *r)
{
    bool has_refusal = false;
    for (unsigned i = 0; r->map != NULL && i < r->network->machine_count; i++) {
        const struct sim_env *e = r->network->machines[i];
        has_refusal = has_refusal || e->has_refused;
        bool is_listed = map_has_node(r->map, e->number);
        if (r->map->epoch > 0 && !e->is_vacant && !(is_listed && is_true_of(r, e))) {
            return false;
        }
    }
    return r->map != NULL && (has_refusal || (r->map->epoch > 0 && moves_are_done(r->map)));
}

/* ---- rows ------------------------------------------------------------------------------------ */

static void audit_record(const struct roster *r, const struct sim_env *e, struct bytes key)
{
    uint32_t node = 0;
    uint64_t sequence = 0;
    if (key.data[ROW_GENERATION_BYTES] == ROW_KIND_CLIENT_SESSION &&
        row_key_decode_client_sessions(key, &node, &sequence) == STATUS_OK && sequence > 0 &&
        map_node(r->map, node)->state == MAP_GONE) {
        world_fail(e->world, "%s keeps a client record of node %" PRIu32, e->name, node);
    }
}

/* The rows that a snapshot has replaced since the start stay until the next write-back. */
static bool has_new_snapshot(const struct sim_env *e)
{
    struct node_disk_stats stats = {0};
    node_disk_stats(e->node, &stats);
    return stats.snapshots_taken > 0;
}

static void audit_group(const struct roster *r,
                        const struct sim_env *e,
                        uint16_t group,
                        bool is_synced)
{
    struct buf from;
    struct buf to;
    struct omap rows;
    bool is_end = false;
    bool has_split = map_founded_groups(r->map) + 1 < r->map->group_count;
    buf_init(&from, ROW_GENERATION_BYTES);
    buf_init(&to, ROW_GENERATION_BYTES);
    omap_init(&rows);
    row_key_append_generation(&from, group, 0);
    row_key_append_generation(&to, group + 1, 0);
    struct store_scan scan = {
        .from = buf_bytes(&from),
        .to = buf_bytes(&to),
        .bytes_max = UINT64_MAX,
    };
    enum status s = e->rows->ops->read_range(e->rows, &scan, &rows, &is_end);
    ensure(s == STATUS_OK);
    omap_order(&rows, bytes_of(NULL, 0));
    const struct omap_node *at = NULL;
    struct omap_item first;
    bool has_row = omap_seek_at(&rows, bytes_of(NULL, 0), &at, &first);
    for (struct omap_item row = first; has_row && !e->world->is_failed;
         has_row = omap_next(&rows, &at, &row)) {
        if (has_split && row.key.data[ROW_GENERATION_BYTES] >= ROW_KIND_OBJECT) {
            continue; /* It may be on loan, which splitter_audit checks. */
        }
        if (map_replica(r->map, group, e->number) == NULL ||
            (is_synced && !has_split && !has_new_snapshot(e) &&
             memcmp(row.key.data, first.key.data, ROW_GENERATION_BYTES) != 0)) {
            world_fail(e->world, "%s keeps rows of a past replica of group %u", e->name, group);
        } else if (is_synced) {
            audit_record(r, e, row.key);
        }
    }
    omap_deinit(&rows);
    buf_deinit(&from);
    buf_deinit(&to);
}

void roster_audit_rows(const struct roster *r, bool is_synced)
{
    for (unsigned i = 0; r->created + r->destroyed > 0 && i < r->network->machine_count; i++) {
        const struct sim_env *e = r->network->machines[i];
        for (uint32_t g = 0;
             sim_env_is_running(e) && !e->world->is_failed && g < r->map->group_count;
             g++) {
            audit_group(r, e, (uint16_t)g, is_synced);
        }
    }
}

void roster_print(const struct roster *r, struct buf *out)
{
    if (r->map != NULL) {
        map_print(r->map, out);
    }
    for (unsigned i = 0; i < r->network->machine_count; i++) {
        const struct sim_env *e = r->network->machines[i];
        buf_printf(out,
                   "%s: node %" PRIu32 ", epoch %" PRIu32 ", %s\n",
                   e->name,
                   e->number,
                   r->epochs[i],
                   e->is_up       ? "up"
                   : e->is_vacant ? "vacant"
                                  : "down");
    }
}
