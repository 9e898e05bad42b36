/*
 * A leader whose disk is full, or much slower than the others', stalls all writes of its groups. So
 * it hands the groups over to a voter with a better disk, and lets other nodes stand for election
 * first until its disk recovers (leadership.h).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "node/leadership.h"
#include "node/node_internal.h"

static bool is_leaving(const struct node *node, uint32_t number)
{
    return map_node(node->map, number)->state != MAP_MEMBER;
}

static enum disk_health own_health(const struct node *node)
{
    if (node_is_spent(node)) {
        return DISK_HEALTH_SPENT;
    }
    if (node_is_out_of_space(node)) {
        return DISK_HEALTH_FULL;
    }
    if (is_leaving(node, node->identity.number)) {
        return DISK_HEALTH_LEAVING;
    }
    return node->pace.is_slow ? DISK_HEALTH_SLOW : DISK_HEALTH_SOUND;
}

/* A follower does not detect that its disk is slow, so its pace is compared with ours instead. */
static bool is_as_slow(const struct node *node, const struct node_fact *f)
{
    return node->pace.is_slow && f->pace_us * DISK_PACE_SOUND > node->pace_told_us;
}

static enum disk_health health_of(const struct node *node, uint32_t number)
{
    const struct node_fact *f = &node->facts[number - 1];
    if (f->is_spent) {
        return DISK_HEALTH_SPENT;
    }
    if (f->is_full) {
        return DISK_HEALTH_FULL;
    }
    if (is_leaving(node, number)) {
        return DISK_HEALTH_LEAVING;
    }
    return f->is_slow || is_as_slow(node, f) ? DISK_HEALTH_SLOW : DISK_HEALTH_SOUND;
}

/*
 * An older build that is cut off while taking over disrupts leaders forever (guard G13). A node
 * that has reported no pace yet has only just connected, so its disk could be in any state.
 */
static bool is_able(const struct node_fact *f)
{
    return f->pace_us > 0 && f->level_newest >= LEVEL_READS;
}

static unsigned other_voters(const struct node *node,
                             const struct replica *r,
                             struct leadership_voter out_others[ENGINE_MEMBERS_MAX])
{
    unsigned count = 0;
    struct engine_config config;
    replica_config(r, &config);
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        uint32_t number = replica_node(id);
        const struct map_replica *row = map_replica(node->map, replica_group(r), number);
        if (!config.members[i].is_voter || number == node->identity.number || row == NULL ||
            row->wish != MAP_VOTER) {
            continue;
        }
        const struct node_fact *f = &node->facts[number - 1];
        out_others[count++] = (struct leadership_voter){
            .id = id,
            .health = health_of(node, number),
            .is_able = is_able(f) && id == replica_id_placed(number, f->replica_epoch, row->placed),
            .behind = replica_last_index(r) - replica_match(r, id),
        };
    }
    return count;
}

static void hand_over(struct node *node, uint32_t group, uint64_t heir, const char *why)
{
    uint64_t now_ms = env_now_us(node->env) / 1000;
    uint64_t *since_ms = &node->seats[group].leads_since_ms;
    if (heir == 0 || *since_ms == 0 || now_ms - *since_ms < NODE_LEAD_MS_MIN) {
        return;
    }
    *since_ms = now_ms; /* A failed handover is not retried at once. */
    if (replica_transfer(node->groups[group].replica, heir)) {
        env_log(node->env,
                ENV_LEVEL_INFO,
                "leadership handed over group=%" PRIu32 " to=%" PRIu32 " disk=%s",
                group,
                replica_node(heir),
                why);
    }
}

/* Returns true if this node has just been found to lead the group. */
static bool check_group(struct node *node, uint32_t group, enum disk_health own)
{
    static const char *const names[] = {"sound", "slow", "leaving", "full", "spent"};
    struct replica *r = node->groups[group].replica;
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    unsigned count = other_voters(node, r, others);
    replica_set_yielding(r, leadership_should_yield(own, others, count));
    uint64_t *since_ms = &node->seats[group].leads_since_ms;
    if (!replica_is_leader(r)) {
        *since_ms = 0;
        return false;
    }
    bool is_new = *since_ms == 0;
    *since_ms = is_new ? env_now_us(node->env) / 1000 : *since_ms;
    hand_over(node, group, leadership_heir(own, others, count, group), names[own]);
    return is_new;
}

void node_lead_pass(struct node *node, uint32_t group, uint32_t number)
{
    struct replica *r = group < node_group_count(node) ? node->groups[group].replica : NULL;
    struct leadership_voter others[ENGINE_MEMBERS_MAX];
    if (r == NULL || !replica_is_leader(r) || node->state != NODE_STATE_RUNNING ||
        (node->snapshots != NULL && snapshots_has_group(node->snapshots, (uint16_t)group))) {
        return;
    }
    for (unsigned i = other_voters(node, r, others); i-- > 0;) {
        const struct leadership_voter *v = &others[i];
        if (replica_node(v->id) == number && v->is_able && v->health == DISK_HEALTH_SOUND &&
            v->behind <= LEADERSHIP_BEHIND_MAX) {
            hand_over(node, group, v->id, "sound");
        }
    }
}

/* A node without a replica would go on sending to a dead leader until it hears of the new one. */
void node_lead_update(struct node *node)
{
    enum disk_health own = own_health(node);
    bool has_news = false;
    for (uint32_t g = 0; g < node_group_count(node) && !node->env->is_halted; g++) {
        if (node->groups[g].replica != NULL && check_group(node, g, own)) {
            has_news = true;
        }
    }
    for (uint32_t n = 1; has_news && n <= peers_last(node->peers); n++) {
        node_map_tell(node, n);
    }
}

/* ---- the disk's pace ------------------------------------------------------------------------- */

/*
 * Returns true if `does` holds for a group that this node leads; a follower's disk delays no write.
 * If the node is behind while the log is writing, every led group counts: none may propose, so all
 * new writes wait for this disk.
 */
static bool does_any(const struct node *node, bool (*does)(const struct replica *r))
{
    bool is_held_up = node->is_behind && log_wait(&node->log).us > 0;
    for (uint32_t g = 0; g < node_group_count(node); g++) {
        const struct replica *r = node->groups[g].replica;
        if (r != NULL && replica_is_leader(r) && (is_held_up || does(r))) {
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
static uint64_t pace_of_others(const struct node *node)
{
    uint64_t paces[LIMIT_NODES];
    size_t count = 0;
    for (uint32_t n = 0; n < node->map->node_count; n++) {
        if (node->facts[n].pace_us > 0) {
            paces[count++] = node->facts[n].pace_us;
        }
    }
    qsort(paces, count, sizeof paces[0], compare_paces);
    return count > 0 ? paces[count / 2] : 0;
}

/* Only a leader finds out that its disk is slow, so a pace that would lead to that counts too. */
bool node_lead_is_fit(const struct node *node, uint32_t number)
{
    bool is_self = number == node->identity.number;
    const struct node_fact *f = &node->facts[number - 1];
    uint64_t pace_us = is_self ? node_lead_pace_us(node) : f->pace_us;
    if (is_self ? own_health(node) != DISK_HEALTH_SOUND
                : !is_able(f) || health_of(node, number) != DISK_HEALTH_SOUND) {
        return false;
    }
    return map_node(node->map, number)->health == MAP_UP &&
           (pace_us < DISK_PACE_SLOW_US_MIN || pace_us < DISK_PACE_SLOW * pace_of_others(node));
}

static struct disk_pace_mean pace_now(const struct node *node)
{
    struct log_wait wait = log_wait(&node->log);
    return disk_pace_now(&node->pace, wait.us, wait.bytes);
}

uint64_t node_lead_pace_us(const struct node *node)
{
    uint64_t small_us = pace_now(node).small_us;
    bool is_known = node->log.stats.batches > 0;
    return is_known && small_us == 0 ? 1 : small_us;
}

/*
 * Other nodes compare our pace with theirs, so it is sent at once when it has doubled or halved,
 * unless the disk is fast either way. Smaller changes go out with the next periodic status.
 */
static bool is_news(const struct node *node)
{
    uint64_t told_us = node->pace_told_us;
    uint64_t own_us = node_lead_pace_us(node);
    told_us = told_us > DISK_PACE_SOUND_US ? told_us : DISK_PACE_SOUND_US;
    own_us = own_us > DISK_PACE_SOUND_US ? own_us : DISK_PACE_SOUND_US;
    return own_us / 2 > told_us || told_us / 2 > own_us;
}

static void look_due(struct env_timer *timer)
{
    struct node *node = container_of(timer, struct node, lead_timer);
    bool was_slow = node->pace.is_slow;
    env_timer_start(node->env, timer, DISK_PACE_LOOK_MS);
    struct disk_pace_mean now = pace_now(node);
    if (was_slow || does_any(node, replica_is_writing)) {
        disk_pace_look(&node->pace,
                       does_any(node, replica_awaits_disk),
                       &now,
                       pace_of_others(node));
    }
    if (node->pace.is_slow != was_slow || is_news(node)) {
        node_status_broadcast(node);
    }
    node_lead_update(node);
}

void node_lead_wrote(struct node *node)
{
    disk_pace_wrote(&node->pace, node->log.last_write_us, log_writing_bytes(&node->log));
}

void node_lead_start(struct node *node)
{
    node->lead_timer.cb = look_due;
    env_timer_start(node->env, &node->lead_timer, DISK_PACE_LOOK_MS);
}

void node_lead_stop(struct node *node)
{
    env_timer_stop(node->env, &node->lead_timer);
}
