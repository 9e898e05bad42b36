#include "data/topology.h"

#include "base/assert.h"

/* Node n's spare slot is the last of the n-th so many. Hence no group has only spare slots. */
#define SPARE_DISTANCE (SLOT_COUNT / LIMIT_NODES)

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
    if (part->master == t->self || master == t->self) {
        part->announced_until_us = t->now_us + TOPOLOGY_OVERLAP_US + t->news_us;
    }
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
}

static void finish_part(struct topology *t,
                        const struct topology_part *part,
                        struct slot_range range)
{
    t->nodes[part->master].has_spare = false;
    if (part->master == t->self) {
        slot_set_add(&t->own, range);
    }
    if (t->now_us < part->announced_until_us) {
        slot_set_add(&t->announced, range);
    }
}

void topology_finish(struct topology *t)
{
    t->own = t->announced = (struct slot_set){{0}};
    for (uint32_t n = 1; n <= t->node_count; n++) {
        t->nodes[n].has_spare = t->nodes[n].is_listed && !t->nodes[n].is_leaving;
    }
    for (uint32_t group = 1; group <= t->slots->group_count; group++) {
        ensure(t->is_spread != is_listed(t, t->groups[group].master));
        finish_part(t, &t->groups[group], t->slots->ranges[group]);
    }
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        uint16_t first = (uint16_t)(band * BAND_SLOTS);
        if (!t->is_spread) {
            set_master(t, &t->bands[band], 0, false);
        }
        finish_part(t, &t->bands[band], (struct slot_range){first, (uint16_t)(first + BAND_SLOTS)});
    }
}

uint64_t topology_own_bands(const struct topology *t)
{
    uint64_t bands = 0;
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        bands |= (uint64_t)(t->bands[band].master == t->self) << band;
    }
    return bands;
}

/* Returns the node that is shown with this slot as its spare one, or 0. */
static uint32_t spare_holder(const struct topology *t, uint32_t slot)
{
    uint32_t node = (slot + 1) / SPARE_DISTANCE;
    return (slot + 1) % SPARE_DISTANCE == 0 && t->nodes[node].has_spare ? node : 0;
}

void topology_ranges(const struct topology *t, struct topology_ranges *out)
{
    uint32_t before = 0;
    out->count = 0;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint32_t holder = spare_holder(t, slot);
        uint32_t master = holder != 0 ? holder : topology_part_of(t, slot)->master;
        ensure(master != 0);
        if (master != before) {
            ensure(out->count < TOPOLOGY_RANGES_MAX);
            out->items[out->count++] =
                (struct topology_range){.first = slot, .master = (uint16_t)master};
        }
        out->items[out->count - 1].last = slot;
        before = master;
    }
}

uint32_t topology_redirect(const struct topology *t, uint16_t slot)
{
    const struct topology_part *g = topology_part_of(t, slot);
    bool is_settled =
        g->is_first_choice && t->now_us >= g->since_us + TOPOLOGY_SETTLED_US + t->news_us;
    return g->master != t->self && is_settled && spare_holder(t, slot) == 0 ? g->master : 0;
}

/* ---- the slots of SCANs ---------------------------------------------------------------------- */

static uint32_t first_tag(const struct topology *t)
{
    return 1 + t->start_number % TOPOLOGY_SCAN_STARTS * TOPOLOGY_SCANS;
}

uint8_t topology_scan_begin(struct topology *t)
{
    struct topology_scan *chosen = t->scans;
    bool is_same = false;
    for (struct topology_scan *s = t->scans; s < t->scans + TOPOLOGY_SCANS && !is_same; s++) {
        is_same = memcmp(&s->slots, &t->own, sizeof t->own) == 0;
        if (is_same || s->kept_until_us < chosen->kept_until_us) {
            chosen = s;
        }
    }
    if (!is_same && t->now_us < chosen->kept_until_us) {
        return 0;
    }
    chosen->slots = t->own;
    chosen->kept_until_us = t->now_us + TOPOLOGY_SCAN_KEPT_US;
    return (uint8_t)(first_tag(t) + (uint32_t)(chosen - t->scans));
}

const struct slot_set *topology_scan_slots(struct topology *t, uint8_t tag)
{
    if (tag < first_tag(t) || tag >= first_tag(t) + TOPOLOGY_SCANS) {
        return NULL;
    }
    struct topology_scan *s = &t->scans[tag - first_tag(t)];
    if (s->kept_until_us == 0) {
        return NULL;
    }
    s->kept_until_us = t->now_us + TOPOLOGY_SCAN_KEPT_US;
    return &s->slots;
}
