#include "model/data/topology.h"

#include "base/assert.h"

/* A home is the last slot of a block, so no group has only homes, and none begins with one. */
#define BLOCK_SLOTS (SLOT_COUNT / LIMIT_NODES)
/*
 * These permute the blocks, so that homes are spread over the groups. Those of three founders lie
 * in the slots that they get anyway, with one group and with sixteen.
 */
#define HOME_FACTOR 141u
#define HOME_OFFSET 93u
_Static_assert(LIMIT_NODES == 256, "all builds agree on the homes");

/* Stand-ins that last longer than this after a start are no part of it. */
#define FOUNDING_US ((uint64_t)30 * SECOND_US)
#define EPOCH_MAX ((uint64_t)1 << 62)

/* ---- masters --------------------------------------------------------------------------------- */

static bool is_listed(const struct topology *t, uint32_t node)
{
    return node <= t->node_count && t->nodes[node].is_listed;
}

/* A replica may become the leader, and can answer reads. The search begins at `first`. */
static uint32_t stand_in(const struct topology *t,
                         uint32_t first,
                         const uint32_t *replicas,
                         uint32_t replica_count)
{
    for (uint32_t i = 0; i < replica_count; i++) {
        uint32_t node = replicas[(first + i) % replica_count];
        if (is_listed(t, node)) {
            return node;
        }
    }
    for (uint32_t i = 0; i < t->node_count; i++) {
        uint32_t node = 1 + (first + i) % t->node_count;
        if (is_listed(t, node)) {
            return node;
        }
    }
    unreachable("this node is listed");
}

static void set_master(const struct topology *t,
                       struct topology_part *part,
                       uint32_t master,
                       bool is_first_choice)
{
    if (master != part->master || part->is_first_choice != is_first_choice) {
        part->master = master;
        part->is_first_choice = is_first_choice;
        part->since_us = t->now_us;
    }
}

/* All bands of a missing replica go to the next one and no others move, as in a failover. */
static void spread(struct topology *t, const uint32_t *replicas, uint32_t replica_count)
{
    ensure(t->slots->group_count == 1 && replica_count > 0);
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        uint32_t at = band * replica_count / BAND_COUNT;
        uint32_t master = stand_in(t, at, replicas, replica_count);
        set_master(t, &t->bands[band], master, master == replicas[at]);
    }
}

void topology_place(struct topology *t,
                    uint32_t group,
                    uint32_t leader,
                    const uint32_t *replicas,
                    uint32_t replica_count)
{
    ensure(group >= 1 && group <= t->slots->group_count);
    struct topology_part *g = &t->groups[group];
    if (t->is_spread) {
        set_master(t, g, 0, false);
        spread(t, replicas, replica_count);
        return;
    }
    if (g->master == 0) {
        *g = t->groups[t->slots->parents[group]];
    }
    /* During an election the master stays, so that a hand-over is one change and not two. */
    uint32_t master = leader != 0 ? leader : g->master;
    if (!is_listed(t, master)) {
        master = stand_in(t, group, replicas, replica_count);
    }
    set_master(t, g, master, master == leader);
    g->lacks_leader = leader == 0;
}

uint64_t topology_own_bands(const struct topology *t)
{
    uint64_t bands = 0;
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        bands |= (uint64_t)(t->bands[band].master == t->self) << band;
    }
    return bands;
}

/* ---- ranges ---------------------------------------------------------------------------------- */

/* Returns the node that is shown with this slot as its home, or 0. */
static uint32_t resident(const struct topology *t, uint32_t slot)
{
    uint32_t block = slot / BLOCK_SLOTS;
    uint32_t node = 1 + (t->has_homes ? (block * HOME_FACTOR + HOME_OFFSET) % LIMIT_NODES : block);
    if ((slot + 1) % BLOCK_SLOTS != 0 || !is_listed(t, node)) {
        return 0;
    }
    bool is_shown = t->nodes[node].has_parts ? t->has_homes : !t->nodes[node].is_leaving;
    return is_shown ? node : 0;
}

static void list_ranges(const struct topology *t, bool with_homes, struct topology_ranges *out)
{
    out->count = 0;
    for (uint32_t slot = 0, end = 0; slot < SLOT_COUNT; slot = end) {
        uint32_t home = slot | (BLOCK_SLOTS - 1);
        uint32_t master = with_homes ? resident(t, slot) : 0;
        master = master != 0 ? master : topology_part_of(t, slot)->master;
        end = slot == home ? slot + 1 : MIN(home, t->slots->ranges[t->slots->owners[slot]].end);
        ensure(is_listed(t, master));
        if (slot == 0 || master != out->items[out->count - 1].master) {
            ensure(out->count < TOPOLOGY_RANGES_MAX);
            out->items[out->count++] =
                (struct topology_range){.first = (uint16_t)slot, .master = (uint16_t)master};
        }
        out->items[out->count - 1].last = (uint16_t)(end - 1);
    }
}

void topology_ranges(const struct topology *t, struct topology_ranges *out)
{
    list_ranges(t, true, out);
}

/* ---- changes --------------------------------------------------------------------------------- */

/* The time keeps epochs rising across a restart of all nodes, and the remainder names the node. */
static void raise_epoch(struct topology *t, uint32_t node)
{
    t->epoch = MAX(t->epoch / LIMIT_NODES + 1, t->time_ms) * LIMIT_NODES + node - 1;
    t->nodes[node].epoch = t->epoch;
}

bool topology_merge_epoch(struct topology *t, uint32_t node, uint64_t epoch)
{
    if (epoch > EPOCH_MAX || (epoch != 0 && epoch % LIMIT_NODES != node - 1)) {
        return false;
    }
    t->nodes[node].epoch = MAX(t->nodes[node].epoch, epoch);
    t->epoch = MAX(t->epoch, epoch);
    return true;
}

/* After a wrong clock, the epochs are ahead of the time, and a restart alone gives no higher one.
 */
bool topology_merge_own_epoch(struct topology *t, uint32_t sender, uint64_t epoch)
{
    bool may_be_old =
        !t->nodes[sender].has_told_ours && epoch > 0 && epoch >= t->nodes[t->self].epoch;
    if (!topology_merge_epoch(t, t->self, epoch)) {
        return false;
    }
    t->nodes[sender].has_told_ours = true;
    if (may_be_old) {
        raise_epoch(t, t->self);
    }
    return true;
}

static void note_changes(struct topology *t)
{
    uint64_t epoch_before = t->epoch;
    t->own = (struct slot_set){{0}};
    t->changed_us = t->now_us;
    for (uint32_t slot = 0, i = 0; slot < SLOT_COUNT; slot++) {
        i += slot > t->ranges.items[i].last ? 1 : 0;
        uint32_t master = t->ranges.items[i].master;
        struct topology_slot *s = &t->by_slot[slot];
        if (master == t->self) {
            slot_set_add_one(&t->own, slot);
        } else if (s->master == t->self) {
            slot_set_add_one(&t->departed, slot);
            s->lost_us = t->now_us;
        }
        if (s->master != master) {
            s->master = master;
            s->changed_us = t->now_us;
            if (t->nodes[master].epoch <= epoch_before) {
                raise_epoch(t, master);
            }
        }
    }
}

static void choose_announced(struct topology *t)
{
    struct slot_set before = t->announced;
    t->announced = t->own;
    t->overlap_end_us = 0;
    for (uint32_t slot = 0; (slot = slot_set_next(&before, slot)) < SLOT_COUNT; slot++) {
        uint64_t end_us = t->by_slot[slot].lost_us + TOPOLOGY_OVERLAP_US + t->news_us;
        if (slot_set_has(&t->own, slot)) {
            continue;
        }
        slot_set_add_one(t->now_us < end_us ? &t->announced : &t->departed, slot);
        if (t->now_us < end_us && (t->overlap_end_us == 0 || end_us < t->overlap_end_us)) {
            t->overlap_end_us = end_us;
        }
    }
}

static void note_parts(struct topology *t)
{
    t->counted = (struct slot_set){{0}};
    for (uint32_t n = 1; n <= t->node_count; n++) {
        t->nodes[n].has_parts = false;
    }
    for (uint32_t group = 1; group <= t->slots->group_count; group++) {
        t->nodes[t->groups[group].master].has_parts = true;
        if (t->groups[group].master == t->self) {
            slot_set_add(&t->counted, t->slots->ranges[group]);
        }
    }
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        if (!t->is_spread) {
            set_master(t, &t->bands[band], 0, false);
        }
        t->nodes[t->bands[band].master].has_parts = true;
    }
}

static bool has_stand_ins(const struct topology *t)
{
    const struct topology_part *parts = t->is_spread ? t->bands : t->groups + 1;
    for (uint32_t i = 0; i < (t->is_spread ? BAND_COUNT : t->slots->group_count); i++) {
        if (!parts[i].is_first_choice) {
            return true;
        }
    }
    return !t->has_homes;
}

/* Founders stand in for each other until they have a level, leaders and each other's addresses. */
static void settle(struct topology *t)
{
    if (t->why_down == NULL && t->settled_us == 0) {
        t->settled_us = t->now_us + FOUNDING_US;
    }
    if (t->now_us + TOPOLOGY_SETTLED_US < t->settled_us && !has_stand_ins(t)) {
        t->settled_us = t->now_us + TOPOLOGY_SETTLED_US;
    }
}

void topology_finish(struct topology *t)
{
    struct topology_ranges ranges;
    t->down_us = t->why_down != NULL ? t->now_us : t->down_us;
    note_parts(t);
    /* An older build lists the keys of a spare slot at the master of its group. */
    list_ranges(t, t->has_homes, &ranges);
    size_t size = ranges.count * sizeof ranges.items[0];
    bool has_changed = memcmp(ranges.items, t->ranges.items, size) != 0;
    if (has_changed) {
        t->ranges.count = ranges.count;
        memcpy(t->ranges.items, ranges.items, size);
        note_changes(t);
    }
    if (has_changed || (t->overlap_end_us != 0 && t->now_us >= t->overlap_end_us)) {
        choose_announced(t);
        t->has_departed = slot_set_next(&t->departed, 0) < SLOT_COUNT;
    }
    settle(t);
}

/* ---- clients with an old map ----------------------------------------------------------------- */

uint32_t topology_redirect(const struct topology *t, uint16_t slot)
{
    const struct topology_part *g = topology_part_of(t, slot);
    uint64_t since_us = MAX(g->since_us, t->by_slot[slot].changed_us);
    bool is_settled =
        g->is_first_choice && t->now_us >= since_us + TOPOLOGY_SETTLED_US + t->news_us;
    return g->master != t->self && is_settled && resident(t, slot) == 0 ? g->master : 0;
}

/*
 * The others have chosen a stand-in while this node hung, was cut off or had not started. Each side
 * keeps its choice until the group has a leader. A woken leader takes a moment to step down.
 */
bool topology_is_disputed(const struct topology *t, uint16_t slot)
{
    const struct topology_part *g = topology_part_of(t, slot);
    return g->master == t->self && g->lacks_leader && resident(t, slot) == 0 &&
           g->since_us < MAX(t->woke_us, t->down_us) + TOPOLOGY_SETTLED_US + t->news_us;
}

/* A node stands in for all others at its start, and has forgotten what it had before that. */
bool topology_is_former(const struct topology *t, uint16_t slot)
{
    uint64_t lost_us = t->by_slot[slot].lost_us;
    if (t->settled_us == 0) {
        return t->has_restarted;
    }
    return (t->has_restarted || lost_us >= t->settled_us) &&
           t->now_us < MAX(lost_us, t->settled_us) + TOPOLOGY_FORMER_US;
}
