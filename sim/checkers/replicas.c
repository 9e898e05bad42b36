#include "sim/checkers/replicas.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/node_internal.h"
#include "sim/checkers/excuses.h"
#include "sim/checkers/tally.h"

#define LOOK_US (10 * MS_US)
/* Samples of more groups than this are rarer, or they would take a quarter of a run. */
#define GROUPS_MANY 20u
#define LOOK_MANY_US (50 * MS_US)
#define PASS_US (2 * SECOND_US) /* A hand-over has ended by then. */
#define COMPARE_LOOKS 40u       /* samples between two comparisons of a group's states */

/* A replica's state changes only with its applied index or a restart, and hashing it is costly. */
struct hashed {
    uint64_t boot;
    uint64_t index;
    uint64_t hash;
};

struct watch_group {
    uint64_t term; /* the highest term with a known leader */
    uint32_t leader;
    uint64_t inherited_index; /* that leader's last index when it was first seen leading */
    uint64_t fixed_term;
    uint64_t commit_index_max; /* the highest commit index seen on any node */
    uint32_t *leaders;         /* the machine that led each term, or WATCH_NOBODY */
    size_t leader_capacity;
    struct node_group seen[SIM_NODES_MAX];
    struct hashed hashed[SIM_NODES_MAX];
};

static void begin(struct watch *w)
{
    roster_init(&w->roster, w->network);
    w->groups = mem_alloc_zero(WATCH_GROUPS_MAX * sizeof w->groups[0]);
    for (uint32_t g = 0; g < WATCH_GROUPS_MAX; g++) {
        w->groups[g].leader = WATCH_NOBODY;
    }
}

static void end(struct watch *w)
{
    for (uint32_t g = 0; g < WATCH_GROUPS_MAX; g++) {
        mem_free(w->groups[g].leaders);
    }
    mem_free(w->groups);
    roster_deinit(&w->roster);
}

void watch_init(struct watch *w, struct sim_network *network, uint32_t groups)
{
    *w = (struct watch){.world = network->world, .network = network};
    w->early = mem_alloc_zero(sizeof *w->early);
    slot_table_init(&w->slots, groups);
    begin(w);
}

void watch_deinit(struct watch *w)
{
    end(w);
    mem_free(w->early);
    *w = (struct watch){0};
}

void watch_forget(struct watch *w)
{
    end(w);
    begin(w);
}

/* ---- one sample ------------------------------------------------------------------------------ */

static uint32_t *leader_of_term(struct watch_group *group, uint64_t term)
{
    if (term >= group->leader_capacity) {
        size_t capacity = (size_t)term + 64;
        group->leaders = mem_realloc(group->leaders, capacity * sizeof group->leaders[0]);
        for (size_t i = group->leader_capacity; i < capacity; i++) {
            group->leaders[i] = WATCH_NOBODY;
        }
        group->leader_capacity = capacity;
    }
    return &group->leaders[term];
}

static void note_leader(struct watch *w, uint32_t g, uint32_t node, const struct node_group *now)
{
    struct watch_group *group = &w->groups[g];
    uint64_t term = now->term;
    uint32_t *leader = leader_of_term(group, term);
    if (*leader != WATCH_NOBODY && *leader != node) {
        world_fail(w->world,
                   "group %" PRIu32 " term %" PRIu64 ": both n%" PRIu32 " and n%" PRIu32 " lead",
                   g,
                   term,
                   *leader + 1,
                   node + 1);
    }
    *leader = node;
    if (term > group->term) {
        w->leader_changes += group->leader != WATCH_NOBODY && group->leader != node ? 1 : 0;
        group->term = term;
        group->leader = node;
        group->inherited_index = now->last_index;
        world_trace(w->world,
                    "group %" PRIu32 " term %" PRIu64 ": n%" PRIu32 " leads",
                    g,
                    term,
                    node + 1);
    }
}

static void check_indexes(struct watch *w,
                          uint32_t g,
                          const struct sim_env *e,
                          const struct node_group *now,
                          const struct node_group *before)
{
    bool is_sound = now->applied_index <= now->commit_index;
    /* A follower's commit index may be beyond the end of its log, but a leader's may not. */
    is_sound = is_sound && (!now->is_leader || now->commit_index <= now->last_index);
    bool has_grown = !before->is_here ||
                     (now->term >= before->term && now->commit_index >= before->commit_index &&
                      now->applied_index >= before->applied_index);
    if (!is_sound || !has_grown) {
        world_fail(w->world,
                   "%s group %" PRIu32 ": term %" PRIu64 " last %" PRIu64 " commit %" PRIu64
                   " applied %" PRIu64 " after term %" PRIu64 " commit %" PRIu64
                   " applied %" PRIu64,
                   e->name,
                   g,
                   now->term,
                   now->last_index,
                   now->commit_index,
                   now->applied_index,
                   before->term,
                   before->commit_index,
                   before->applied_index);
    }
}

static bool is_losing_a_voter(const struct map *map, uint32_t g)
{
    for (uint32_t i = 0; map != NULL && g < map->group_count && i < map->groups[g].count; i++) {
        const struct map_replica *r = &map->groups[g].replicas[i];
        if (r->role == MAP_VOTER && r->wish != MAP_VOTER) {
            return true;
        }
    }
    return false;
}

/* Each hand-over excuses one term. So does a move, which may follow a late split. */
static void excuse_term(struct watch *w, uint32_t g, uint64_t term)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        uint64_t *passed_us = &w->network->machines[i]->passed_us[g];
        if (*passed_us > 0 && w->world->now_us < *passed_us + world_paced(w->world, PASS_US)) {
            *passed_us = 0;
            w->groups[g].fixed_term++;
        }
    }
    if (term == w->groups[g].fixed_term + 1 && is_losing_a_voter(w->roster.map, g)) {
        w->groups[g].fixed_term = term;
    }
    if (!excuse_if(EXCUSE_HAND_OVER, term <= w->groups[g].fixed_term)) {
        world_fail(w->world, "group %" PRIu32 ": an election without a fault", g);
    }
}

static void look_at_group(struct watch *w, struct sim_env *e, uint32_t g)
{
    struct watch_group *group = &w->groups[g];
    struct node_group now = {0};
    node_group(e->node, g, &now);
    struct node_group *before = &group->seen[e->index];
    if (now.replica_id != before->replica_id) {
        roster_see_replica(&w->roster, g, before->replica_id, now.replica_id);
        *before = (struct node_group){0};
    }
    if (!now.is_here) {
        *before = now;
        return;
    }
    check_indexes(w, g, e, &now, before);
    w->transfers += before->is_transferring && !now.is_leader ? 1 : 0;
    if (now.is_leader && e->is_wiped) {
        world_fail(w->world, "%s leads group %" PRIu32 " although it was emptied", e->name, g);
    }
    if (now.is_leader) {
        note_leader(w, g, e->index, &now);
    }
    if (group->fixed_term == 0 && w->slots.parents[g] != 0) {
        group->fixed_term = group->term; /* A child needs its first election. */
    } else if (w->are_terms_fixed && now.term > group->fixed_term) {
        excuse_term(w, g, now.term);
    }
    if (now.commit_index > group->commit_index_max) {
        group->commit_index_max = now.commit_index;
    }
    *before = now;
}

bool watch_has_refusal(const struct watch *w)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        if (w->network->machines[i]->has_refused) {
            return true;
        }
    }
    return false;
}

/* Returns whether the node has just the replicas of its map, and their groups are as it wishes. */
static bool has_its_replicas(const struct watch *w, unsigned node)
{
    const struct sim_env *e = w->network->machines[node];
    if (!sim_env_is_running(e) || node_group_count(e->node) == 0) {
        return false;
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        const struct map_replica *own = map_replica(node_map(e->node), g, e->number);
        const struct node_group *seen = &w->groups[g].seen[node];
        if (seen->is_here != (own != NULL)) {
            return false;
        }
        if (own != NULL && !seen->is_settled && !(watch_has_refusal(w) && own->role == own->wish)) {
            return false;
        }
    }
    return true;
}

/* Returns whether the newest map has a replica of the group on this machine. */
static bool is_member(const struct watch *w, uint32_t g, unsigned node)
{
    const struct sim_env *e = w->network->machines[node];
    return !sim_env_is_away(e) && w->roster.map != NULL &&
           map_replica(w->roster.map, g, e->number) != NULL;
}

static void look_at_disk(struct watch *w, struct sim_env *e)
{
    struct node_disk_stats *before = &w->disk[e->index];
    struct node_disk_stats now = {0};
    node_disk_stats(e->node, &now);
    for (uint32_t g = 0; now.snapshots_taken > before->snapshots_taken && g < w->group_count; g++) {
        w->has_snapshot_amid_pages |= w->groups[g].seen[e->index].pages.pages > 0;
    }
    w->snapshots += now.snapshots_taken - before->snapshots_taken;
    w->segments_released += now.segments_released - before->segments_released;
    w->segments_max = MAX(w->segments_max, now.segments);
    *before = now;
    if (sim_env_is_spent(e)) {
        w->world->spent_us = w->world->now_us;
    }
    if (!watch_is_whole(w, e->index) && has_its_replicas(w, e->index)) {
        w->rebuilds[e->index] = e->rebuilds;
    }
}

static void look_at_reads(struct watch *w, struct sim_env *e)
{
    uint64_t now = node_stats(e->node)->reads_followed;
    if (now > w->followed_seen[e->index]) {
        w->followed_faults_last = faults_count(w->world);
        w->followed_faults_first =
            w->followed == 0 ? w->followed_faults_last : w->followed_faults_first;
        w->followed += now - w->followed_seen[e->index];
        w->followed_seen[e->index] = now;
    }
}

static void look_at_node(struct watch *w, struct sim_env *e)
{
    if (w->boots[e->index] != e->boot || !e->is_up) {
        w->boots[e->index] = e->boot;
        w->disk[e->index] = (struct node_disk_stats){0};
        w->followed_seen[e->index] = 0;
        w->early_seen[e->index] = 0;
        for (uint32_t g = 0; g < WATCH_GROUPS_MAX; g++) {
            w->groups[g].seen[e->index] = (struct node_group){0};
        }
    }
    if (!e->is_up || e->env.is_halted || e->is_copy) {
        return;
    }
    uint32_t count = node_group_count(e->node);
    ensure(count <= WATCH_GROUPS_MAX);
    w->group_count = MAX(w->group_count, count);
    if (count > 0) {
        roster_see_map(&w->roster, e);
    }
    for (uint32_t g = 0; g < count; g++) {
        look_at_group(w, e, g);
    }
    look_at_disk(w, e);
    look_at_reads(w, e);
    uint64_t early = node_stats(e->node)->requests_answered_early;
    tally_add(w->early, w->world, early - MIN(early, w->early_seen[e->index]));
    w->early_seen[e->index] = early;
}

/* A read must see all that any replica in its leader's term has applied (EARLY-3). */
static void check_read_index(struct watch *w, uint32_t g)
{
    const struct watch_group *group = &w->groups[g];
    if (group->leader == WATCH_NOBODY || !group->seen[group->leader].is_leader ||
        w->network->machines[group->leader]->env.is_halted) {
        return;
    }
    const struct node_group *leader = &group->seen[group->leader];
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        if (group->seen[i].term == leader->term &&
            group->seen[i].applied_index > leader->read_index) {
            world_fail(w->world,
                       "group %" PRIu32 ": n%u has applied %" PRIu64
                       ", and the read index is %" PRIu64,
                       g,
                       i + 1,
                       group->seen[i].applied_index,
                       leader->read_index);
        }
    }
}

static bool is_comparable(const struct watch *w, uint32_t g, unsigned node)
{
    const struct sim_env *e = w->network->machines[node];
    bool is_alive = e->is_up && !e->env.is_halted && !e->has_rotten_rows;
    return is_alive && w->groups[g].seen[node].is_here && !w->groups[g].seen[node].is_inside_entry;
}

static uint64_t hash_of(struct watch *w, uint32_t g, unsigned node)
{
    const struct sim_env *e = w->network->machines[node];
    struct hashed *last = &w->groups[g].hashed[node];
    uint64_t index = w->groups[g].seen[node].applied_index;
    if (last->boot != e->boot || last->index != index) {
        *last =
            (struct hashed){.boot = e->boot, .index = index, .hash = node_group_hash(e->node, g)};
        /* So two builds with the same trace also have the same rows, even those never read. */
        world_trace(w->world,
                    "n%u group %" PRIu32 " index %" PRIu64 " state %016" PRIx64,
                    node + 1,
                    g,
                    index,
                    last->hash);
    }
    return last->hash;
}

/* Replicas at the same applied index must have the same state. Returns false if they differ. */
static bool compare_states(struct watch *w, uint32_t g)
{
    const struct watch_group *group = &w->groups[g];
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        for (unsigned j = 0; j < i; j++) {
            uint64_t index = group->seen[i].applied_index;
            if (!is_comparable(w, g, i) || !is_comparable(w, g, j) ||
                group->seen[j].applied_index != index) {
                continue;
            }
            if (hash_of(w, g, i) != hash_of(w, g, j)) {
                world_fail(w->world,
                           "group %" PRIu32 " index %" PRIu64 ": n%u and n%u differ in state",
                           g,
                           index,
                           j + 1,
                           i + 1);
                return false;
            }
            break; /* one match is enough, as equality is transitive */
        }
    }
    return true;
}

void watch_see_slots(struct watch *w, const struct sim_env *e)
{
    if (sim_env_is_running(e) && node_group_count(e->node) > w->slots.group_count + 1) {
        w->slots = *node_slots(e->node);
    }
}

void watch_look(struct watch *w)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        look_at_node(w, w->network->machines[i]);
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        check_read_index(w, g);
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        uint32_t leader = watch_leader(w, g);
        if (leader != WATCH_NOBODY) {
            roster_see_members(&w->roster, g, w->network->machines[leader], w->groups[g].seen);
        }
    }
    w->looks++;
    if (w->group_count > 0 && w->looks % (COMPARE_LOOKS / w->group_count + 1) == 0) {
        (void)compare_states(w, w->compare_next++ % w->group_count);
    }
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct watch *w = owner;
    (void)item;
    (void)tag;
    watch_look(w);
    uint64_t gap_us = w->group_count > GROUPS_MANY ? LOOK_MANY_US : LOOK_US;
    world_schedule(w->world, world_paced(w->world, gap_us), fire_look, w, NULL, 0);
}

void watch_start(struct watch *w)
{
    world_schedule(w->world, LOOK_US, fire_look, w, NULL, 0);
}

/* ---- queries --------------------------------------------------------------------------------- */

const struct node_group *watch_seen(const struct watch *w, uint32_t group, unsigned node)
{
    return &w->groups[group].seen[node];
}

uint32_t watch_leader(const struct watch *w, uint32_t group)
{
    if (group >= w->group_count) {
        return WATCH_NOBODY;
    }
    const struct watch_group *g = &w->groups[group];
    bool leads = g->leader != WATCH_NOBODY && w->network->machines[g->leader]->is_up &&
                 g->seen[g->leader].is_leader && g->seen[g->leader].term == g->term;
    return leads ? g->leader : WATCH_NOBODY;
}

bool watch_is_led(const struct watch *w)
{
    for (uint32_t g = 0; g < w->group_count; g++) {
        if (watch_leader(w, g) == WATCH_NOBODY) {
            return false;
        }
    }
    return w->group_count > 0;
}

/* A voter that lacks committed entries cannot acknowledge new ones, and may need a snapshot. */
static bool has_majority(const struct watch *w, const struct watch_group *group, unsigned without)
{
    const struct node_group *leader = &group->seen[group->leader];
    unsigned count = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct node_group *seen = &group->seen[i];
        bool votes =
            i != without && w->network->machines[i]->is_up && seen->is_here && seen->is_voter;
        count += votes && seen->last_index >= leader->commit_index ? 1 : 0;
    }
    return count > leader->voters / 2;
}

bool watch_can_spare(const struct watch *w, unsigned node)
{
    for (uint32_t g = 0; g < w->group_count; g++) {
        uint32_t leader = watch_leader(w, g);
        const struct watch_group *group = &w->groups[g];
        if (leader == WATCH_NOBODY || group->seen[leader].applied_index < group->inherited_index ||
            !has_majority(w, group, node)) {
            return false;
        }
    }
    return w->group_count > 0;
}

bool watch_can_commit(const struct watch *w)
{
    return watch_can_spare(w, WATCH_NOBODY);
}

bool watch_is_placed(const struct watch *w)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        if (!sim_env_is_away(w->network->machines[i]) && !has_its_replicas(w, i)) {
            return false;
        }
    }
    return roster_is_agreed(&w->roster);
}

bool watch_is_whole(const struct watch *w, unsigned node)
{
    return w->rebuilds[node] == w->network->machines[node]->rebuilds;
}

/* A follower may keep an uncommitted entry of an old term until a new entry replaces it. */
static bool is_at_end(const struct node_group *seen)
{
    bool is_all_committed = !seen->is_leader || seen->commit_index == seen->last_index;
    return seen->applied_index == seen->commit_index && is_all_committed;
}

static bool is_group_settled(const struct watch *w, uint32_t g)
{
    const struct watch_group *group = &w->groups[g];
    const struct node_group *first = NULL;
    unsigned members = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *e = w->network->machines[i];
        const struct node_group *seen = &group->seen[i];
        if (!is_member(w, g, i)) {
            continue;
        }
        if (!e->is_up || !seen->is_here || !is_at_end(seen)) {
            return false;
        }
        if (seen->prepared > 0 || (seen->txn_records > 0 && !watch_has_refusal(w))) {
            return false; /* the finished watermarks must have passed every transaction */
        }
        if (first == NULL) {
            first = seen;
        }
        members++;
        if (seen->applied_index != first->applied_index) {
            return false;
        }
    }
    return members > 1 && first->applied_index >= group->commit_index_max;
}

static bool are_disks_settled(const struct watch *w, uint64_t segments_max)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        bool is_up = w->network->machines[i]->is_up;
        if (is_up && w->disk[i].segments > segments_max) {
            return false;
        }
    }
    return true;
}

bool watch_is_settled(struct watch *w, uint64_t segments_max)
{
    watch_look(w);
    if (!are_disks_settled(w, segments_max) || !watch_is_placed(w)) {
        return false;
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        if (!is_group_settled(w, g)) {
            return false;
        }
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        /* The verdict does not trust that a state has stayed as it was. */
        memset(w->groups[g].hashed, 0, sizeof w->groups[g].hashed);
        if (!compare_states(w, g)) {
            return false;
        }
    }
    return w->group_count > 0;
}

/* A single node is not sampled, so this and its callers ask the nodes themselves. */
static uint32_t count_groups(const struct sim_env *e)
{
    return e->is_up && !e->env.is_halted ? node_group_count(e->node) : 0;
}

bool watch_has_chores(const struct watch *w)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *e = w->network->machines[i];
        for (uint32_t g = 0; g < count_groups(e); g++) {
            struct node_group group = {0};
            node_group(e->node, g, &group);
            if (group.pages.chores > 0) {
                return true;
            }
        }
    }
    return false;
}

uint64_t watch_spool_bytes(const struct watch *w)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *e = w->network->machines[i];
        if (sim_env_is_running(e) && e->node->snapshots != NULL) {
            bytes += snapshots_spool_bytes(e->node->snapshots);
        }
    }
    return bytes;
}

static void note_estimate(void *ctx, const struct coverage_point *point)
{
    static const char prefix[] = "keyspace: a size is estimated";
    bool *has_estimated = ctx;
    *has_estimated |= point->count > 0 && strncmp(point->what, prefix, strlen(prefix)) == 0;
}

/* All sizes must be exact, unless this run has met a collection of an earlier level (EVICT-2). */
static bool are_bytes_right(const struct sim_env *e, uint32_t g)
{
    uint64_t estimates = 0;
    bool has_estimated = false;
    reached_each(note_estimate, &has_estimated);
    return node_group_audit_bytes(e->node, g, &estimates) && (estimates == 0 || has_estimated);
}

void watch_audit(struct watch *w)
{
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *e = w->network->machines[i];
        for (uint32_t g = 0; g < count_groups(e) && !w->world->is_failed; g++) {
            struct node_group group = {0};
            node_group(e->node, g, &group);
            if (group.is_here && !node_group_audit(e->node, g)) {
                world_fail(w->world,
                           "%s group %" PRIu32 ": objects disagree with their pages or bands",
                           e->name,
                           g);
            } else if (group.is_here && !are_bytes_right(e, g)) {
                world_fail(w->world, "%s group %" PRIu32 ": its bytes are miscounted", e->name, g);
            }
        }
    }
}

void watch_print(const struct watch *w, struct buf *out)
{
    roster_print(&w->roster, out);
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        buf_printf(out,
                   "n%u: %" PRIu64 " segments, %s\n",
                   i + 1,
                   w->disk[i].segments,
                   has_its_replicas(w, i) ? "placed" : "not placed");
    }
    for (uint32_t g = 0; g < w->group_count; g++) {
        if (is_group_settled(w, g) && watch_is_placed(w)) {
            continue;
        }
        buf_printf(out, "group %" PRIu32, g);
        for (unsigned i = 0; i < w->network->machine_count; i++) {
            const struct node_group *seen = &w->groups[g].seen[i];
            if (!seen->is_here) {
                continue;
            }
            buf_printf(out,
                       ", n%u%s term %" PRIu64 " last %" PRIu64 " commit %" PRIu64
                       " applied %" PRIu64 " replica %" PRIx64 "%s of %" PRIu32 " voters, %" PRIu64
                       " prepared, %" PRIu64 " records",
                       i + 1,
                       seen->is_leader ? " leads" : "",
                       seen->term,
                       seen->last_index,
                       seen->commit_index,
                       seen->applied_index,
                       seen->replica_id,
                       seen->is_voter ? ", one" : ", none",
                       seen->voters,
                       seen->prepared,
                       seen->txn_records);
        }
        buf_append_text(out, "\n");
    }
}

void watch_fix_terms(struct watch *w)
{
    w->are_terms_fixed = true;
    for (uint32_t g = 0; g < w->group_count; g++) {
        w->groups[g].fixed_term = w->groups[g].term;
    }
}
