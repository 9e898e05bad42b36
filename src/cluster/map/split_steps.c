/*
 * This file takes a planned split to its end. Each node of the parent begins an empty child, and
 * says READY. Once all voters have, the parent's leader logs SPLIT, or else it logs after down_ms
 * that the plan is off. Only that log decides; the map follows it (SPLIT-1).
 *
 *   the map           plan ──────────────────────────────────────────────► plan ended
 *                      ▼                                                     ▲
 *   parent's nodes    empty child ─────► READY     apply ─► BORN to all     │
 *                                           ▼       ▲   │                    │
 *   parent's leader                        logs SPLIT   ▼                    │
 *   the child                                          state ─► leader ─► majority
 *
 * BORN lets gateways route to the child without waiting for the metadata group. The child's leader
 * ends the plan once a majority has its state, and the parent's leader ends one that is off. Each
 * step follows from the map and the parent's state, and is repeated, so any leader can go on.
 */
#include "base/endian.h"
#include "cluster/internal.h"
#include "cluster/members/members.h"
#include "shard/upkeep/split.h"

/* A plan is called off only after at least so many round trips, which hold several attempts. */
#define PLAN_TRIPS 60u
/* After this part of its time, a plan waits only for a majority, and for nobody to catch up. */
#define LATE_TIME_PART 2u
/* A replica is ready only while it applies entries within this time. A READY lasts about as long.
 */
#define APPLY_LAG_MS 1000u
/* The plan of an overloaded parent waits so many times as long for a lull, if all voters are up. */
#define OVERLOAD_FACTOR 50u

/* Returns the planned child's replica on this node, or NULL. */
static const struct replica *child_of(const struct cluster *c, const struct map_group *plan)
{
    const struct replica *r = c->groups[c->map->group_count].replica;
    return r != NULL && replica_placed(replica_id(r)) == plan->epoch ? r : NULL;
}

/* Says how the plan has ended, as far as the replicas on this node show. */
static enum split_outcome outcome_here(const struct cluster *c, const struct map_group *plan)
{
    const struct shard *parent = c->groups[plan->parent].shard;
    const struct replica *child = child_of(c, plan);
    if (parent != NULL && shard_split_epoch(parent) == plan->epoch) {
        return shard_range(parent).end == plan->border ? SPLIT_BORN : SPLIT_CALLED_OFF;
    }
    bool has_lived = child != NULL && (replica_term(child) > 0 || replica_applied(child) > 0);
    return has_lived ? SPLIT_BORN : SPLIT_OPEN;
}

/* ---- getting ready --------------------------------------------------------------------------- */

static void say(struct cluster *c, enum map_message type, const struct map_group *plan)
{
    uint8_t epoch[sizeof(uint32_t)];
    put_u32_le(epoch, plan->epoch);
    if (type == MAP_MESSAGE_BORN) {
        cluster_map_send_all(c, LEVEL_SPLITS, type, bytes_of(epoch, sizeof epoch));
        return;
    }
    for (uint32_t i = 0; i < plan->count; i++) {
        (void)cluster_map_send(c, plan->replicas[i].node, type, bytes_of(epoch, sizeof epoch));
    }
}

/* The child begins only where the parent has applied all earlier entries (SPLIT-25). */
static bool keeps_up(struct cluster *c, const struct map_group *plan)
{
    const struct router_group *parent = &c->groups[plan->parent];
    struct split_steps *steps = &c->split_steps;
    if (parent->replica == NULL) {
        return true;
    }
    if (steps->index_due != 0 && replica_applied(parent->replica) >= steps->index_due) {
        steps->current_until_ms = steps->due_since_ms + APPLY_LAG_MS;
        steps->index_due = 0;
    }
    if (steps->index_due == 0) {
        steps->index_due = replica_commit_index(parent->replica);
        steps->due_since_ms = steps->age_ms;
    }
    steps->is_overloaded |=
        steps->age_ms > steps->due_since_ms + APPLY_LAG_MS || shard_has_much_garbage(parent->shard);
    return steps->age_ms < steps->current_until_ms;
}

/* A disk that is down to its reserve may still split, as that can be the only way to empty it. */
static void get_ready(struct cluster *c, const struct map_group *plan)
{
    uint32_t *epoch_ready = &c->presences[c->identity.number - 1].epoch_ready;
    if (keeps_up(c, plan) && child_of(c, plan) != NULL && c->snapshots != NULL &&
        *epoch_ready != plan->epoch && !store_lacks_space(c->disk->store)) {
        *epoch_ready = plan->epoch;
        say(c, MAP_MESSAGE_READY, plan);
    }
}

/* ---- at the leaders -------------------------------------------------------------------------- */

static uint64_t plan_ms(const struct cluster *c)
{
    return env_patience_ms(c->env, c->options.down_ms, PLAN_TRIPS);
}

/*
 * A voter that is not ready leaves the child without a spare for a while. But under overload one
 * may never be, and a split is most needed then.
 */
static bool are_voters_ready(const struct cluster *c,
                             const struct map_group *plan,
                             const struct engine_config *config)
{
    const struct replica *r = c->groups[plan->parent].replica;
    bool is_late = c->split_steps.age_ms > plan_ms(c) / LATE_TIME_PART;
    unsigned ready = 0;
    for (const struct engine_member *m = config->members; m < config->members + config->count;
         m++) {
        uint32_t node = replica_node(m->id);
        if (m->is_voter && !cluster_reaches(c, node)) {
            return false;
        }
        bool is_current = is_late || replica_condition(r, m->id) >= MEMBER_CURRENT;
        ready += m->is_voter && c->presences[node - 1].epoch_ready == plan->epoch && is_current;
    }
    unsigned voters = engine_config_voters(config);
    return c->presences[c->identity.number - 1].epoch_ready == plan->epoch &&
           (is_late ? ready > voters / 2 : ready == voters);
}

/* The planner repairs nothing of the parent meanwhile, so a plan does not last long without need.
 */
static bool has_timed_out(const struct cluster *c, const struct map_group *plan)
{
    bool awaits_lull =
        c->split_steps.is_overloaded && cluster_count_voters(c, plan->parent, cluster_reaches) ==
                                            map_count_voters(&c->map->groups[plan->parent]);
    return c->split_steps.age_ms > plan_ms(c) * (awaits_lull ? OVERLOAD_FACTOR : 1);
}

static void lead_parent(struct cluster *c, const struct map_group *plan)
{
    const struct router_group *parent = &c->groups[plan->parent];
    struct engine_config config;
    if (parent->replica == NULL || !replica_is_settled(parent->replica)) {
        return;
    }
    if (shard_range_version(parent->shard) < c->slots->versions[plan->parent]) {
        return; /* It must repeat the earlier splits first, which this one would void. */
    }
    struct split_order order = {.epoch = plan->epoch, .child = (uint16_t)c->map->group_count};
    shard_limit_backlog(parent->shard);
    if (has_timed_out(c, plan)) {
        shard_split(parent->shard, &order);
    } else if (replica_settled_config(parent->replica, &config) &&
               node_members_are_placed(&config,
                                       &c->map->groups[plan->parent],
                                       replica_id(parent->replica)) &&
               are_voters_ready(c, plan, &config)) {
        order.border = (uint16_t)plan->border;
        order.config_index = config.index;
        shard_split(parent->shard, &order);
    }
}

/* Returns true if this replica leads, and a majority of the voters has a state (SPLIT-7). */
static bool serves(const struct replica *r)
{
    struct engine_config config;
    unsigned count = 0;
    if (r == NULL || !replica_settled_config(r, &config)) {
        return false;
    }
    for (const struct engine_member *m = config.members; m < config.members + config.count; m++) {
        count += m->is_voter && (m->id == replica_id(r) || replica_match(r, m->id) > 0) ? 1 : 0;
    }
    return count > engine_config_voters(&config) / 2;
}

enum split_outcome cluster_split_outcome(const struct cluster *c)
{
    const struct map_group *plan = map_planned(c->map);
    if (plan != NULL && serves(child_of(c, plan))) {
        reached("split: child serves");
        return SPLIT_BORN;
    }
    bool is_off = plan != NULL && outcome_here(c, plan) == SPLIT_CALLED_OFF &&
                  replica_is_leader(c->groups[plan->parent].replica);
    return is_off ? SPLIT_CALLED_OFF : SPLIT_OPEN;
}

/* ---- events ---------------------------------------------------------------------------------- */

static void step(struct cluster *c, const struct map_group *plan)
{
    struct split_steps *steps = &c->split_steps;
    if (steps->epoch != plan->epoch) {
        *steps = (struct split_steps){.epoch_born = steps->epoch_born, .epoch = plan->epoch};
    }
    enum split_outcome outcome = outcome_here(c, plan);
    if (outcome == SPLIT_BORN && !steps->has_told_birth) {
        steps->has_told_birth = true;
        steps->epoch_born = plan->epoch;
        say(c, MAP_MESSAGE_BORN, plan);
    } else if (outcome == SPLIT_OPEN && c->state == NODE_STATE_RUNNING) {
        get_ready(c, plan);
        lead_parent(c, plan);
    }
}

void cluster_split_flush(struct cluster *c)
{
    if (!c->has_started_groups || c->state > NODE_STATE_DRAINING) {
        return;
    }
    const struct map_group *plan = map_planned(c->map);
    if (plan != NULL) {
        step(c, plan);
    }
    bool is_born = plan != NULL && c->split_steps.epoch_born == plan->epoch;
    for (uint32_t end = c->map->group_count + (is_born ? 1 : 0); c->group_count < end;) {
        const struct map_group *row = &c->map->groups[c->group_count++];
        uint32_t child = slot_table_split(c->slots, row->parent, row->border);
        c->options.note_split(c->options.owner, c->slots->parents[child], child);
    }
}

/* A recovered parent may lack splits that the map has. It repeats the oldest first (RECOVER-6). */
static void repeat_lost_splits(struct cluster *c)
{
    bool is_repeating[LIMIT_GROUPS + 1] = {0};
    for (uint32_t g = c->identity.groups + 1; g < c->map->group_count; g++) {
        const struct map_group *row = &c->map->groups[g];
        const struct router_group *parent = &c->groups[row->parent];
        struct engine_config config;
        if (row->epoch < c->map->recovered && parent->replica != NULL &&
            !is_repeating[row->parent] && replica_settled_config(parent->replica, &config) &&
            shard_range(parent->shard).end > row->border) {
            reached("recovery: a split is repeated");
            is_repeating[row->parent] = true;
            struct split_order order = {.epoch = row->epoch,
                                        .child = (uint16_t)g,
                                        .border = (uint16_t)row->border,
                                        .config_index = config.index};
            shard_split(parent->shard, &order);
        }
    }
}

/* Messages may get lost, so the next flush repeats them. */
void cluster_split_tick(struct cluster *c)
{
    c->split_steps.age_ms += map_planned(c->map) != NULL ? NODE_MEMBERS_MS : 0;
    c->split_steps.has_told_birth = false;
    repeat_lost_splits(c);
    c->presences[c->identity.number - 1].epoch_ready = 0;
    if (c->split_steps.is_overloaded && c->split_steps.age_ms % APPLY_LAG_MS == 0) {
        for (uint32_t i = 0; i < c->map->node_count; i++) {
            c->presences[i].epoch_ready = 0;
        }
    }
}

enum status cluster_split_receive(struct cluster *c,
                                  uint32_t from,
                                  enum map_message type,
                                  struct bytes body)
{
    if (body.size != sizeof(uint32_t)) {
        return STATUS_MALFORMED;
    }
    uint32_t epoch = get_u32_le(body.data);
    if (type == MAP_MESSAGE_READY) {
        c->presences[from - 1].epoch_ready = epoch;
    } else if (epoch > c->split_steps.epoch_born) {
        c->split_steps.epoch_born = epoch;
    }
    return STATUS_OK;
}
