/*
 * Each node adds up the bytes that the leaders report, and deals what is above the limit out to the
 * groups. Nodes that have heard the same deal alike, and each acts for the groups that it leads.
 *
 * The groups are sorted by the median rank of their keys. The first few, which together could give
 * the excess, set the cold rank. A group takes part only if its victims are at least that cold:
 *
 *     rank      cold ──────────────┬──────────────► warm
 *     group 2     low ── median    │                        evicts
 *     group 1          low ───── median                     evicts; with group 2 it has enough
 *     group 4                 low ─┼──── median             evicts
 *     group 3                      │  low ──── median       keeps its keys
 *
 * Those groups get quotas in proportion to their evictable bytes (EVICT-9). Meanwhile each node
 * admits a window of writes. Far above the limit, it must earn even that by evictions (EVICT-10).
 */
#include "model/evict/census.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/prng.h"

/* Groups that cannot evict leave the others this fraction of the room, however large they are. */
#define STUCK_LEAVE_PART 32u
/* The groups that evict have at least this fraction of the evictable bytes. */
#define COLD_PART 32u
/* To save entries, a group evicts a batch: the least of these parts of itself and of the limit. */
#define BATCH_GROUP_PART 8u
#define BATCH_PART 128u
#define BATCH_BYTES_MAX (128u * KIB)

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

struct census *census_create(uint32_t self)
{
    struct census *c = mem_alloc_zero(sizeof *c);
    ensure(self >= 1 && self <= LIMIT_NODES);
    c->self = self;
    c->leaders = 1;
    return c;
}

void census_destroy(struct census *c)
{
    mem_free(c);
}

/* ---- what the nodes say ---------------------------------------------------------------------- */

void census_set_peers(struct census *c, uint32_t peers)
{
    c->peers = peers;
}

void census_set_limit(struct census *c, uint64_t max_bytes)
{
    c->has_changed = c->has_changed || c->max_bytes != max_bytes;
    c->max_bytes = max_bytes;
}

void census_set_policy(struct census *c, uint64_t settings_version, bool evicts)
{
    c->has_changed = c->has_changed || c->settings_version != settings_version;
    c->settings_version = settings_version;
    c->evicts = evicts;
}

void census_set_disk_limit(struct census *c, uint32_t node, uint64_t told)
{
    c->has_changed = c->has_changed || c->disk_limits[node] != told;
    c->disk_limits[node] = told;
}

void census_set_evictable_max(struct census *c, uint64_t bytes)
{
    c->has_changed = c->has_changed || c->evictable_max != bytes;
    c->evictable_max = bytes;
}

void census_set_disk_budget(struct census *c, uint64_t bytes)
{
    c->awaits_disk = bytes > 0;
    c->disk_budget = 1 + bytes / c->leaders;
}

bool group_usage_equal(const struct group_usage *a, const struct group_usage *b)
{
    return a->bytes == b->bytes && a->term == b->term && a->range.first == b->range.first &&
           a->range.end == b->range.end && a->evictable == b->evictable && a->keys == b->keys &&
           a->leaving == b->leaving && a->evicted == b->evicted && a->rank_low == b->rank_low &&
           a->rank_median == b->rank_median && a->can_evict == b->can_evict &&
           memcmp(&a->history, &b->history, sizeof a->history) == 0 &&
           a->settings_version == b->settings_version;
}

/* Takes a child out of what its parent has said before the split. */
static void narrow(struct group_usage *parent, const struct group_usage *child)
{
    reached("census: a child speaks before its parent");
    parent->range.end = child->range.first;
    parent->bytes = minus(parent->bytes, child->bytes);
    parent->evictable = MIN(minus(parent->evictable, child->evictable), parent->bytes);
    parent->leaving = MIN(parent->leaving, parent->evictable);
}

/*
 * Parent and child report a split in either order, and its bytes must count once all the time
 * (EVICT-12). Returns false if the report is from before a split whose child is known.
 */
static bool fit_range(struct census *c, struct census_group *g, const struct group_usage *usage)
{
    struct slot_range range = usage->range;
    bool awaits_child = range.end < g->usage.range.end;
    for (struct census_group *other = c->groups + 1; other <= c->groups + c->group_last; other++) {
        struct slot_range theirs = other->usage.range;
        if (other == g || theirs.end == 0) {
            continue;
        }
        if (range.first < theirs.first && theirs.first < range.end) {
            return false;
        }
        if (theirs.first < range.first && range.first < theirs.end) {
            narrow(&other->usage, usage);
        }
        if (theirs.end == range.first) {
            other->parted = 0;
        }
        awaits_child = awaits_child && theirs.first != range.end;
    }
    g->parted = awaits_child ? minus(g->usage.bytes, usage->bytes) : 0;
    return true;
}

/* All nodes together may write half of what is evicted, so a lowered limit stops no client. */
static void earn(struct census *c, uint64_t evicted)
{
    int64_t credit = c->credit + (int64_t)(MIN(evicted, CENSUS_BYTES_MAX) / 2 / c->leaders);
    c->credit = MIN(credit, (int64_t)c->window);
}

void census_note(struct census *c, uint32_t node, uint32_t group, const struct group_usage *usage)
{
    ensure(node >= 1 && node <= LIMIT_NODES && group >= 1 && group <= LIMIT_GROUPS);
    ensure(usage->leaving <= usage->evictable && usage->evictable <= usage->bytes);
    struct census_group *g = &c->groups[group];
    bool is_deposed = g->node != 0 && g->node != node && usage->term < g->usage.term;
    if (is_deposed || (g->node == node && group_usage_equal(&g->usage, usage))) {
        return;
    }
    c->has_changed = true;
    if (usage->range.end != g->usage.range.end && !fit_range(c, g, usage)) {
        return;
    }
    if (c->is_far_above && usage->term == g->usage.term) {
        earn(c, minus(usage->evicted, g->usage.evicted));
    }
    if (node != c->self && usage->evicted != g->usage.evicted) {
        c->patient_until_us = 0;
    }
    g->usage = *usage;
    g->node = node;
    c->group_last = MAX(c->group_last, group);
}

void census_resign(struct census *c, uint32_t node, uint32_t group)
{
    if (c->groups[group].node == node) {
        c->groups[group].node = 0;
        c->has_changed = true;
    }
}

void census_lose_node(struct census *c, uint32_t node)
{
    census_set_disk_limit(c, node, 0);
    for (uint32_t group = 1; group <= c->group_last; group++) {
        census_resign(c, node, group);
    }
}

/* ---- who evicts ------------------------------------------------------------------------------ */

static bool is_ready(const struct census_group *g)
{
    return g->node != 0 && !g->is_behind && g->usage.can_evict && g->usage.evictable > 0;
}

static bool takes_part(const struct census *c, const struct census_group *g)
{
    return is_ready(g) && (!c->is_alone || g->node == c->self);
}

struct warmth {
    int64_t rank;
    uint64_t bytes;
};

static int compare_warmth(const void *a, const void *b)
{
    int64_t first = ((const struct warmth *)a)->rank;
    int64_t second = ((const struct warmth *)b)->rank;
    return (first > second) - (first < second);
}

/* Returns the median rank of the coldest groups, of which there are enough to give these bytes. */
static int64_t cold_rank(const struct census *c, uint64_t bytes)
{
    struct warmth all[LIMIT_GROUPS];
    size_t count = 0;
    for (const struct census_group *g = c->groups + 1; g <= c->groups + c->group_last; g++) {
        if (takes_part(c, g)) {
            all[count++] = (struct warmth){g->usage.rank_median, g->usage.evictable};
        }
    }
    qsort(all, count, sizeof all[0], compare_warmth);
    for (size_t i = 0; i < count; i++) {
        if (all[i].bytes >= bytes) {
            return all[i].rank;
        }
        bytes -= all[i].bytes;
    }
    return INT64_MAX;
}

/* A group keeps its keys while even its victims are warmer than the usual key of a cold group. */
static uint64_t weight_of(const struct census *c, const struct census_group *g, int64_t cold)
{
    return takes_part(c, g) && g->usage.rank_low <= cold ? g->usage.evictable : 0;
}

/* Draws a group by its weight. Nodes that have heard the same draw the same. */
static uint32_t draw_group(const struct census *c, int64_t cold, uint64_t weights, uint64_t seed)
{
    uint64_t at = prng_mix(seed) % weights;
    uint32_t group = 1;
    for (; at >= weight_of(c, &c->groups[group], cold); group++) {
        at -= weight_of(c, &c->groups[group], cold);
    }
    return group;
}

/*
 * Deals the excess out to the cold groups by their size. Each takes whole keys, so a small excess
 * goes to few groups; a key from each of a thousand could empty the cache.
 *
 * What this node has proposed is dealt again. Otherwise it would take a share of the others' shares
 * in each turn, until it hears that they are evicting too.
 */
static void deal(struct census *c)
{
    uint64_t open = c->excess - c->sums.leaving;
    uint64_t dealt = open;
    uint64_t weights = 0;
    uint64_t seed = c->sums.ready;
    int64_t cold = cold_rank(c, MAX(c->excess, c->sums.ready / COLD_PART));
    for (const struct census_group *g = c->groups + 1; g <= c->groups + c->group_last; g++) {
        weights += weight_of(c, g, cold);
        dealt += g->node == c->self && weight_of(c, g, cold) > 0 ? g->usage.leaving : 0;
        seed += is_ready(g) ? g->usage.evicted : 0;
    }
    if (weights == 0) {
        return;
    }
    uint32_t first = draw_group(c, cold, weights, seed);
    uint64_t left = dealt;
    for (uint32_t i = 0; i < c->group_last; i++) {
        struct census_group *g = &c->groups[1 + (first - 1 + i) % c->group_last];
        uint64_t weight = weight_of(c, g, cold);
        if (weight == 0) {
            continue;
        }
        uint64_t batch =
            MIN(MIN(weight / BATCH_GROUP_PART, c->limit / BATCH_PART), BATCH_BYTES_MAX);
        uint64_t share = 1 + (uint64_t)((double)dealt * (double)weight / (double)weights);
        share = MAX(share, MAX(batch, weight / MAX(g->usage.keys, 1)));
        uint64_t quota = minus(MIN(MIN(share, left), weight), g->usage.leaving);
        g->quota = quota > 0 ? MAX(MIN(quota, open), batch) : 0;
        g->quota_max = MAX(open, batch);
        left = minus(left, share);
    }
}

uint64_t census_renew_quota(const struct census *c, uint32_t group, uint64_t earlier)
{
    return MAX(census_quota(c, group), MIN(earlier, c->groups[group].quota_max));
}

/* ---- conclusions ----------------------------------------------------------------------------- */

/* What a group has spared under earlier settings, it may evict under these (EVICT-11). */
static uint64_t evictable_of(const struct census *c, const struct census_group *g)
{
    if (!g->is_behind) {
        return g->usage.evictable;
    }
    return c->evicts ? g->usage.bytes : 0;
}

static void add_up(struct census *c)
{
    bool leads[LIMIT_NODES + 1] = {[0] = true};
    uint32_t leaders = 0;
    c->sums = (struct census_sums){0};
    c->slots = 0;
    c->do_settings_agree = true;
    for (struct census_group *g = c->groups + 1; g <= c->groups + c->group_last; g++) {
        if (g->usage.range.end > 0 && g->usage.settings_version != c->settings_version) {
            c->do_settings_agree = false;
        }
        g->is_behind = g->usage.settings_version < c->settings_version;
        c->sums.spared += g->usage.bytes - evictable_of(c, g);
        *(is_ready(g) ? &c->sums.ready : &c->sums.stuck) += evictable_of(c, g);
        c->sums.stuck += g->parted;
        c->sums.leaving += is_ready(g) ? g->usage.leaving : 0;
        leaders += leads[g->node] ? 0 : 1;
        leads[g->node] = true;
        g->quota = 0;
        g->quota_max = 0;
        c->slots += (uint32_t)(g->usage.range.end - g->usage.range.first);
    }
    c->leaders = leaders > 0 ? leaders : 1;
}

/* A disk's limit is one on the evictable bytes, and other settings make other keys evictable. */
static uint64_t lowest_limit(const struct census *c)
{
    if (c->evictable_max == 0 || !c->do_settings_agree) {
        return c->max_bytes;
    }
    uint64_t of_disks = c->sums.spared + c->evictable_max;
    return c->max_bytes > 0 ? MIN(c->max_bytes, of_disks) : of_disks;
}

void census_update(struct census *c, uint64_t now_us)
{
    bool is_alone = c->patient_until_us > 0 && now_us >= c->patient_until_us;
    if (!c->has_changed && is_alone == c->is_alone) {
        return;
    }
    c->has_changed = false;
    c->is_alone = is_alone;
    add_up(c);
    const struct census_sums *sums = &c->sums;
    c->limit = lowest_limit(c);
    uint64_t room = minus(c->limit, sums->spared);
    uint64_t stuck = MIN(sums->stuck, room - room / STUCK_LEAVE_PART);
    c->excess = c->limit > 0 ? minus(sums->spared + sums->ready + stuck, c->limit) : 0;
    c->window = 1 + c->limit / 100 * CENSUS_WINDOW_PERCENT / c->leaders;
    c->is_exhausted = c->excess > 0 && sums->ready == 0;
    c->is_far_above = c->excess > c->limit / 100 * CENSUS_EXCESS_PERCENT;
    if (!c->is_far_above) {
        c->credit = 0;
    }
    ensure(!c->is_exhausted || (c->max_bytes > 0 && sums->spared > c->max_bytes));
    if (c->excess == 0 || c->is_exhausted) {
        c->patient_until_us = 0;
    } else if (c->patient_until_us == 0) {
        c->patient_until_us = now_us + CENSUS_PATIENCE_US;
    }
    if (c->excess > sums->leaving) {
        deal(c);
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

void census_admit(struct census *c, uint64_t bytes)
{
    c->in_flight += bytes;
    c->disk_budget = minus(c->disk_budget, bytes);
    c->credit -= c->is_far_above ? (int64_t)bytes : 0;
}

void census_settle(struct census *c, uint64_t bytes)
{
    ensure(c->in_flight >= bytes);
    c->in_flight -= bytes;
}
