/*
 * A leader whose disk is full, or much slower than the others', stalls all writes of its groups. So
 * it hands the groups over to a voter with a better disk, and lets other nodes stand for election
 * first until its disk recovers (cluster/members/leadership.h). A node that stops does the same, as
 * if it had the worst disk of all (NODE-18), and so does one whose clock is off. A leader with a
 * sound disk hands over to a voter that has been better placed for a while (NEAR-1).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/internal.h"
#include "cluster/members/leadership.h"

/* A follower does not detect that its disk is slow, so its pace is compared with ours instead. */
static bool is_as_slow(const struct cluster *c, const struct node_message *m)
{
    return c->disk->pace.is_slow && m->pace_us * DISK_PACE_SOUND > c->pace_told_us;
}

static enum disk_health health_of(const struct cluster *c,
                                  uint32_t number,
                                  const struct node_message *m)
{
    if (m->is_stopping) {
        return DISK_HEALTH_STOPPING;
    }
    if (m->is_spent) {
        return DISK_HEALTH_SPENT;
    }
    if (m->is_full) {
        return DISK_HEALTH_FULL;
    }
    if (map_node(c->map, number)->state != MAP_MEMBER) {
        return DISK_HEALTH_LEAVING;
    }
    if (m->is_clock_off) {
        return DISK_HEALTH_CLOCK_OFF;
    }
    return m->is_slow || is_as_slow(c, m) ? DISK_HEALTH_SLOW : DISK_HEALTH_SOUND;
}

static enum disk_health own_health(const struct cluster *c)
{
    struct node_message own = {
        .is_stopping = cluster_is_stopping(c),
        .is_spent = disk_is_spent(c->disk),
        .is_full = disk_is_full(c->disk),
        .is_slow = c->disk->pace.is_slow,
        .is_clock_off = c->clock.is_off,
    };
    return health_of(c, c->identity.number, &own);
}

/* An older build that is cut off while taking over disrupts leaders forever (guard G13). */
static bool can_take_over(const struct cluster *c, uint32_t number)
{
    return c->facts[number - 1].level_newest >= LEVEL_READS;
}

/* A node without a pace has only just connected, so its disk could be in any state. */
static bool has_known_disk(const struct cluster *c, uint32_t number)
{
    return can_take_over(c, number) && c->facts[number - 1].said.pace_us > 0;
}

/* A stopping leader takes any disk, but has no time to lose on a node that stands still. */
static bool is_answering(const struct cluster *c, uint32_t number)
{
    uint64_t patience_us = (uint64_t)c->options.election_timeout_ms * 1000;
    return can_take_over(c, number) &&
           env_now_us(c->env) <= peers_heard_us(c->peers, number) + patience_us;
}

/* The other gateways may not have dialled such a node yet, and could not reach its groups. */
static bool has_just_come(const struct cluster *c, uint32_t number)
{
    uint64_t since_us = c->facts[number - 1].heard_since_us;
    return since_us == 0 || env_now_us(c->env) - since_us < (uint64_t)PEER_PATIENCE_MS * 1000;
}

bool cluster_lead_is_unready(const struct cluster *c, uint32_t number)
{
    return has_just_come(c, number) || c->facts[number - 1].said.is_behind_barrier;
}

/* Under load a long link always has many entries in flight, which cost only one round trip. */
static uint64_t entries_behind(const struct cluster *c, const struct replica *r, uint64_t id)
{
    uint64_t behind = replica_last_index(r) - replica_match(r, id);
    bool is_far = c->presences[replica_node(id) - 1].distance.ms > 0;
    bool keeps_up = is_far && replica_condition(r, id) == MEMBER_CURRENT;
    return keeps_up ? MIN(behind, LEADERSHIP_BEHIND_MAX) : behind;
}

static unsigned other_voters(const struct cluster *c,
                             const struct replica *r,
                             cluster_node_fn is_able,
                             struct leadership_voter out_others[ENGINE_MEMBERS_MAX])
{
    unsigned count = 0;
    struct engine_config config;
    replica_config(r, &config);
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        uint32_t number = replica_node(id);
        const struct map_replica *row = map_replica(c->map, replica_group(r), number);
        if (!config.members[i].is_voter || number == c->identity.number || row == NULL ||
            row->wish != MAP_VOTER) {
            continue;
        }
        const struct node_fact *f = &c->facts[number - 1];
        out_others[count++] = (struct leadership_voter){
            .id = id,
            .health = health_of(c, number, &f->said),
            .is_able = is_able(c, number) &&
                       id == replica_id_placed(number, f->replica_epoch, row->placed),
            .behind = entries_behind(c, r, id),
        };
    }
    return count;
}

/* Only a leader that looks for an heir needs the ranks. Returns its own. */
static uint32_t add_ranks(const struct cluster *c,
                          uint32_t group,
                          struct leadership_voter *others,
                          unsigned count)
{
    if (count == 0) {
        return 0; /* The map may not even have the group. */
    }
    struct ranks ranks = ranks_of_group(c->map, group, cluster_rank_source(c));
    for (unsigned i = 0; i < count; i++) {
        others[i].rank = ranks_find(&ranks, replica_node(others[i].id)).rank;
    }
    return ranks_find(&ranks, c->identity.number).rank;
}

static bool may_hand_over(const struct cluster *c, uint32_t group)
{
    uint64_t since_ms = c->seats[group].leads_since_ms;
    if (cluster_has_time_to_hand_over(c)) {
        return cluster_reaches_majority(c, group);
    }
    return since_ms != 0 && cluster_now_ms(c) - since_ms >= NODE_LEAD_MS_MIN;
}

static void hand_over(struct cluster *c, uint32_t group, uint64_t heir, const char *why)
{
    struct seat *seat = &c->seats[group];
    if (heir == 0 || !may_hand_over(c, group)) {
        return;
    }
    /* A failed handover is not retried at once. */
    seat->leads_since_ms = cluster_now_ms(c);
    if (replica_transfer(c->groups[group].replica, heir)) {
        seat->heir = heir;
        env_log(c->env,
                ENV_LEVEL_INFO,
                "leadership handed over group=%" PRIu32 " to=%" PRIu32 " disk=%s",
                group,
                replica_node(heir),
                why);
    }
}

/* A stopping leader takes any voter, but one that it has tried in vain last of all. */
static void rank_for_stop(const struct cluster *c, uint32_t group, struct leadership_voter *v)
{
    if (v->id == c->seats[group].heir && v->health < DISK_HEALTH_SPENT) {
        v->health = DISK_HEALTH_SPENT;
    } else if (v->health == DISK_HEALTH_SOUND && cluster_lead_is_unready(c, replica_node(v->id))) {
        v->health = DISK_HEALTH_SLOW;
    }
}

static bool is_ready_to_lead(const struct cluster *c, uint32_t number)
{
    return cluster_lead_is_fit(c, number) && !cluster_misses(c, number) &&
           !cluster_lead_is_unready(c, number);
}

static bool is_sending_snapshot(const struct cluster *c, uint32_t group)
{
    return c->snapshots != NULL && snapshots_has_group(c->snapshots, (uint16_t)group);
}

/* The next leader would begin a snapshot or a split anew, which only a cut link is worth. */
static void give_way(struct cluster *c, uint32_t group)
{
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    unsigned count = other_voters(c, c->groups[group].replica, is_ready_to_lead, others);
    uint32_t own_rank = add_ranks(c, group, others, count);
    uint64_t heir = leadership_better_placed(own_rank, others, count, group);
    if (heir == 0) {
        return;
    }
    const struct map_group *split = map_planned(c->map);
    bool is_busy = is_sending_snapshot(c, group) || (split != NULL && split->parent == group);
    bool hears_more = cluster_distances(c, replica_node(heir)).unreached <
                      cluster_distances(c, c->identity.number).unreached;
    if (hears_more || !is_busy) {
        reached("node: a leader gives way to a better placed voter");
        hand_over(c, group, heir, hears_more ? "sound cause=reach" : "sound cause=place");
    }
}

/* All nodes build a new index at the same time, and then none has a reason to wait (INDEX-5). */
static bool lacks_indexes_alone(const struct cluster *c,
                                const struct leadership_voter *others,
                                unsigned count)
{
    for (unsigned i = 0; c->indexes_lacking > 0 && i < count; i++) {
        if (others[i].is_able && !cluster_lead_is_unready(c, replica_node(others[i].id))) {
            return true;
        }
    }
    return false;
}

/* Returns true if this node has just been found to lead the group. */
static bool check_group(struct cluster *c, uint32_t group, enum disk_health own)
{
    static const char *const names[] =
        {"sound", "slow", "clock_off", "leaving", "full", "spent", "stopping"};
    struct replica *r = c->groups[group].replica;
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    bool is_stopping = own == DISK_HEALTH_STOPPING;
    unsigned count = other_voters(c, r, is_stopping ? is_answering : has_known_disk, others);
    /* Every majority then has a better placed voter, so no election waits for a dead one (NEAR-3).
     */
    bool stands_back = c->seats[group].is_outranked_by_most && cluster_is_outranked(c, group);
    stands_back = stands_back || shard_is_behind_barrier(c->groups[group].shard) ||
                  lacks_indexes_alone(c, others, count);
    replica_set_yielding(r,
                         is_stopping || stands_back || leadership_should_yield(own, others, count));
    uint64_t *since_ms = &c->seats[group].leads_since_ms;
    if (!replica_is_leader(r)) {
        *since_ms = 0;
        c->seats[group].heir = 0;
        return false;
    }
    cluster_outages_note_leader(c, group, c->identity.number, replica_term(r));
    bool is_new = *since_ms == 0;
    if (is_new) {
        *since_ms = cluster_now_ms(c);
    }
    for (unsigned i = 0; is_stopping && i < count; i++) {
        rank_for_stop(c, group, &others[i]);
    }
    if (own != DISK_HEALTH_SOUND) {
        (void)add_ranks(c, group, others, count);
        hand_over(c, group, leadership_heir(own, others, count, group), names[own]);
    } else if (cluster_is_outranked(c, group) && may_hand_over(c, group)) {
        give_way(c, group);
    }
    return is_new;
}

void cluster_lead_pass(struct cluster *c, uint32_t group, uint32_t number)
{
    struct replica *r = group < cluster_started_groups(c) ? c->groups[group].replica : NULL;
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    if (r == NULL || !replica_is_leader(r) || c->state != NODE_STATE_RUNNING ||
        is_sending_snapshot(c, group)) {
        return;
    }
    unsigned count = other_voters(c, r, has_known_disk, others);
    uint32_t own_rank = add_ranks(c, group, others, count);
    for (unsigned i = 0; i < count; i++) {
        const struct leadership_voter *v = &others[i];
        if (replica_node(v->id) == number && v->is_able && v->health == DISK_HEALTH_SOUND &&
            v->behind <= LEADERSHIP_BEHIND_MAX && v->rank <= own_rank &&
            !cluster_lead_is_unready(c, number)) {
            hand_over(c, group, v->id, "sound");
        }
    }
}

/* A node without a replica would go on sending to a dead leader until it hears of the new one. */
void cluster_lead_update(struct cluster *c)
{
    enum disk_health own = own_health(c);
    bool has_news = false;
    group_set_each(g, c->held) {
        if (c->has_started_groups && !c->env->is_halted && check_group(c, g, own)) {
            has_news = true;
        }
    }
    for (uint32_t n = 1; has_news && n <= peers_last(c->peers); n++) {
        cluster_map_tell(c, n);
    }
}

void cluster_lead_flush(struct cluster *c)
{
    if (!c->has_company || c->state >= NODE_STATE_CLOSING) {
        return;
    }
    bool is_due = cluster_is_stopping(c);
    bool is_behind = c->indexes_lacking > 0; /* It could answer no search (INDEX-5). */
    group_set_each(g, c->held) {
        const struct replica *r = c->groups[g].replica;
        is_due = is_due || replica_is_leader(r) != (c->seats[g].leads_since_ms != 0);
        is_behind = is_behind || shard_is_behind_barrier(c->groups[g].shard);
    }
    if (is_behind != c->is_behind_barrier) {
        c->is_behind_barrier = is_behind;
        cluster_status_broadcast(c);
    }
    if (is_due) {
        cluster_lead_update(c);
    }
}

/* ---- what a stop waits for ------------------------------------------------------------------- */

uint32_t cluster_count_voters(const struct cluster *c, uint32_t group, cluster_node_fn is_such)
{
    const struct map_group *row = &c->map->groups[group];
    uint32_t count = 0;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        count += r->role == MAP_VOTER && is_such(c, r->node) ? 1 : 0;
    }
    return count;
}

bool cluster_reaches_majority(const struct cluster *c, uint32_t group)
{
    uint32_t voters = map_count_voters(&c->map->groups[group]);
    return cluster_count_voters(c, group, cluster_reaches) > voters / 2;
}

/* The heir may need this node's vote, so a handover ends only when the new leader is known. */
static bool awaits_heir(const struct cluster *c, uint32_t group)
{
    const struct replica *r = c->groups[group].replica;
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    if (r == NULL || !cluster_reaches_majority(c, group)) {
        return false;
    }
    bool lacks_leader = replica_leader(r) == 0 && !c->groups[group].is_passing;
    if (!lacks_leader && !replica_is_leader(r)) {
        return false;
    }
    unsigned count = other_voters(c, r, is_answering, others);
    return leadership_should_yield(DISK_HEALTH_STOPPING, others, count);
}

bool cluster_lead_awaits_heirs(const struct cluster *c)
{
    for (uint32_t g = 0; c->has_company && g < c->group_count; g++) {
        if (awaits_heir(c, g)) {
            return true;
        }
    }
    return false;
}

bool cluster_heir_stops(const struct cluster *c, uint32_t group)
{
    uint64_t heir = c->seats[group].heir;
    return cluster_is_stopping(c) && heir != 0 && c->facts[replica_node(heir) - 1].said.is_stopping;
}

/* A transfer that began before the news of the stop may have that node as its target. */
bool cluster_lead_needs(const struct cluster *c, uint32_t number)
{
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    for (uint32_t g = 0; g < c->group_count; g++) {
        const struct replica *r = c->groups[g].replica;
        const struct map_replica *row = map_replica(c->map, g, number);
        if (r == NULL || !replica_is_leader(r) || row == NULL || row->role != MAP_VOTER) {
            continue;
        }
        unsigned count = other_voters(c, r, can_take_over, others);
        if (replica_is_transferring(r) || leadership_needs_stopping(others, count)) {
            return true;
        }
    }
    return false;
}

/* ---- the disk's pace ------------------------------------------------------------------------- */

/*
 * Returns true if `does` holds for a group that this node leads; a follower's disk delays no write.
 * If the node is behind while the log is writing, every led group counts: none may propose, so all
 * new writes wait for this disk.
 */
static bool does_any(const struct cluster *c, bool (*does)(const struct replica *r))
{
    bool is_held_up = c->disk->is_behind && log_wait(c->log).us > 0;
    group_set_each(g, c->held) {
        const struct replica *r = c->groups[g].replica;
        if (replica_is_leader(r) && (is_held_up || does(r))) {
            return true;
        }
    }
    return false;
}

static int compare_paces(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;
    return a < b ? -1 : a > b;
}

/* Returns the upper median of the other nodes' paces, or 0 if none is known. */
static uint64_t pace_of_others(const struct cluster *c)
{
    uint64_t paces[LIMIT_NODES];
    size_t count = 0;
    for (uint32_t n = 0; n < c->map->node_count; n++) {
        if (c->facts[n].said.pace_us > 0) {
            paces[count++] = c->facts[n].said.pace_us;
        }
    }
    qsort(paces, count, sizeof paces[0], compare_paces);
    return count > 0 ? paces[count / 2] : 0;
}

/* Only a leader finds out that its disk is slow, so a pace that would lead to that counts too. */
bool cluster_lead_is_fit(const struct cluster *c, uint32_t number)
{
    bool is_self = number == c->identity.number;
    const struct node_fact *f = &c->facts[number - 1];
    uint64_t pace_us = is_self ? cluster_lead_pace_us(c) : f->said.pace_us;
    if (is_self
            ? own_health(c) != DISK_HEALTH_SOUND
            : !has_known_disk(c, number) || health_of(c, number, &f->said) != DISK_HEALTH_SOUND) {
        return false;
    }
    return map_node(c->map, number)->health == MAP_UP &&
           (pace_us < DISK_PACE_SLOW_US_MIN || pace_us < DISK_PACE_SLOW * pace_of_others(c));
}

static struct disk_pace_mean pace_now(const struct cluster *c)
{
    struct log_wait wait = log_wait(c->log);
    return disk_pace_now(&c->disk->pace, wait.us, wait.bytes);
}

uint64_t cluster_lead_pace_us(const struct cluster *c)
{
    uint64_t small_us = pace_now(c).small_us;
    bool is_known = c->log->stats.batches > 0;
    return is_known && small_us == 0 ? 1 : small_us;
}

/*
 * Other nodes compare our pace with theirs, so it is sent at once when it has doubled or halved,
 * unless the disk is fast either way. Smaller changes go out with the next periodic status.
 */
static bool is_news(const struct cluster *c)
{
    uint64_t told_us = MAX(c->pace_told_us, DISK_PACE_SOUND_US);
    uint64_t own_us = MAX(cluster_lead_pace_us(c), DISK_PACE_SOUND_US);
    return own_us / 2 > told_us || told_us / 2 > own_us;
}

static void look_due(struct env_timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, lead_timer);
    bool was_slow = c->disk->pace.is_slow;
    env_timer_start(c->env, timer, DISK_PACE_LOOK_MS);
    struct disk_pace_mean now = pace_now(c);
    if (was_slow || does_any(c, replica_is_writing)) {
        disk_pace_look(&c->disk->pace, does_any(c, replica_awaits_disk), &now, pace_of_others(c));
    }
    /* Other stopping nodes keep their majority for this one only while they hear from it. */
    if (c->disk->pace.is_slow != was_slow || is_news(c) || c->state == NODE_STATE_DRAINING) {
        cluster_status_broadcast(c);
    }
    cluster_lead_update(c);
}

void cluster_lead_start(struct cluster *c)
{
    c->lead_timer.cb = look_due;
    env_timer_start(c->env, &c->lead_timer, DISK_PACE_LOOK_MS);
}
