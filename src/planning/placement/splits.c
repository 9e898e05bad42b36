/*
 * Groups never merge, and work across a border costs more for ever. So a split needs a cause:
 *
 *   nodes      cause                                        what splits
 *   1 to 3     none, as each node holds everything anyway
 *   4 or more  a disk is half full, or a leader is busy     a series, up to splits_goal
 *   6 or more  one group uses only five nodes               the same
 *   4 or more  a group has twice the mean bytes or load     that group
 *
 * Each split halves the heaviest group, by load if that is the cause and otherwise by bytes.
 */
#include "planning/placement/splits.h"

#include <inttypes.h>
#include <stdio.h>

#include "planning/placement/map_edit.h"
#include "planning/placement/planner.h"

/* Each band weighs this much more, so that a few keys or samples do not decide a border. */
#define BAND_BYTES_BASE ((uint64_t)256 * KIB)
#define BAND_LOAD_BASE 16u
/* Several groups make any request so much dearer, and one across a border so much again. */
#define PRICE_OF_GROUPS 1.2
#define PRICE_OF_CROSSING 2.5
/* In a strict pipeline that changes groups, a request costs so much more than with one group. */
#define PRICE_OF_PIPELINED_WRITES 2.2
#define PRICE_OF_PIPELINED_READS 2.0
/* A smaller share of requests across the new borders never prevents a split. */
#define CROSSING_FREE 0.05
/* More nodes are worth advising if they make a cluster so much faster. */
#define GAIN_MIN 1.3

#define SAY(text, ...) ((void)snprintf((text), SPLITS_TEXT_BYTES, __VA_ARGS__))

/* ---- borders --------------------------------------------------------------------------------- */

struct weights {
    uint64_t bands[BAND_COUNT];
};

static struct weights weights_of(const struct split_facts *facts, enum map_cause cause)
{
    struct weights w;
    if (cause == MAP_CAUSE_LOAD) {
        traffic_by_band(facts->traffic, w.bands);
    } else {
        memcpy(w.bands, facts->bytes, sizeof w.bands);
    }
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        w.bands[band] += cause == MAP_CAUSE_LOAD ? BAND_LOAD_BASE : BAND_BYTES_BASE;
    }
    return w;
}

static uint32_t next_border(uint32_t slot)
{
    return (slot / BAND_SLOTS + 1) * BAND_SLOTS;
}

/* A founded group may have only a part of a band. */
static uint64_t weigh(const struct weights *w, uint32_t first, uint32_t end)
{
    uint64_t sum = 0;
    for (uint32_t slot = first; slot < end; slot = next_border(slot)) {
        uint32_t stop = MIN(next_border(slot), end);
        sum += w->bands[slot / BAND_SLOTS] * (stop - slot) / BAND_SLOTS;
    }
    return sum;
}

struct cut {
    uint32_t parent;
    uint32_t border; /* 0 if the group cannot split */
    uint64_t whole;
    uint64_t lighter; /* the weight of the lighter side */
};

static struct cut halve(const struct slot_table *slots, const struct weights *w, uint32_t group)
{
    struct slot_range range = slots->ranges[group];
    struct cut cut = {.parent = group, .whole = weigh(w, range.first, range.end)};
    for (uint32_t border = next_border(range.first); slot_table_can_split(slots, group, border);
         border += BAND_SLOTS) {
        uint64_t lower = weigh(w, range.first, border);
        uint64_t lighter = MIN(lower, cut.whole - lower);
        if (cut.border == 0 || lighter > cut.lighter) {
            cut.border = border;
            cut.lighter = lighter;
        }
    }
    return cut;
}

/* Finds the split that takes the most off a group. Weight in a single band cannot be taken off. */
static struct cut best_cut(const struct slot_table *slots, const struct weights *w, uint32_t failed)
{
    struct cut best = {0};
    for (uint32_t g = 1; g <= slots->group_count; g++) {
        struct cut cut = halve(slots, w, g);
        bool is_better = best.parent == failed || (g != failed && cut.lighter > best.lighter);
        if (cut.border != 0 && (best.border == 0 || is_better)) {
            best = cut;
        }
    }
    return best;
}

/* ---- what the map says ----------------------------------------------------------------------- */

static uint32_t count_wanted(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        count += map_is_wanted(map_node(map, n)) ? 1 : 0;
    }
    return count;
}

/* Returns the first node with this setting, or 0. */
static uint32_t node_with(const struct map *map, enum map_splitting splitting)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && map_node(map, n)->splitting == splitting) {
            return n;
        }
    }
    return 0;
}

/* Halving gives equal groups only at a power of two. More groups would make smaller batches. */
uint32_t splits_goal(uint32_t nodes)
{
    uint32_t goal = 1;
    while (2 * goal < 3 * nodes && goal < BAND_COUNT) {
        goal *= 2;
    }
    return goal;
}

static bool do_options_forbid(const struct map *map, char out_text[SPLITS_TEXT_BYTES])
{
    uint32_t unable = node_with(map, MAP_SPLITTING_NEVER);
    uint32_t unwilling = node_with(map, MAP_SPLITTING_OFF);
    if (unable != 0) {
        SAY(out_text, "none: node %" PRIu32 " has --store mem", unable);
    } else if (unwilling != 0) {
        SAY(out_text, "none: node %" PRIu32 " has --split off", unwilling);
    } else if (map->has_chosen_groups && node_with(map, MAP_SPLITTING_ON) == 0) {
        SAY(out_text, "none: founded with --groups, and no node has --split on");
    } else {
        return false;
    }
    return true;
}

bool splits_are_ruled_out(const struct map *map, char out_text[SPLITS_TEXT_BYTES])
{
    if (do_options_forbid(map, out_text)) {
        return true;
    }
    if (count_wanted(map) > map_copies(map)) {
        return false;
    }
    SAY(out_text,
        "none: up to %s nodes each hold all data",
        map_copies(map) == MAP_COPIES_MAX ? "five" : "three");
    return true;
}

/* Spare replicas that come or go do not count, because a series does without them. */
static bool are_votes_moving(const struct map *map)
{
    for (const struct map_group *g = map->groups + 1; g < map->groups + map->group_count; g++) {
        for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
            if ((r->role == MAP_VOTER) != (r->wish == MAP_VOTER)) {
                return true;
            }
        }
    }
    return false;
}

/* ---- the decision ---------------------------------------------------------------------------- */

struct decision {
    const struct map *map;
    const struct split_facts *facts;
    struct slot_table slots;
    uint32_t nodes;
    uint32_t goal; /* the number of groups after the splits in question */
    enum map_cause cause;
    struct cut cut;
};

static enum map_cause cause_of_series(const struct decision *d)
{
    if (d->map->series != MAP_CAUSE_NONE) {
        return d->map->series;
    }
    if (d->nodes > PLANNER_COPIES_WIDE) {
        return MAP_CAUSE_NODES;
    }
    if (d->facts->disk_percent > SPLITS_DISK_PERCENT) {
        return MAP_CAUSE_SPACE;
    }
    return d->facts->is_busy ? MAP_CAUSE_LOAD : MAP_CAUSE_NONE;
}

/* Looks for a group with twice the mean weight, of which a split would take off a quarter. */
static bool find_outlier(struct decision *d, enum map_cause cause, uint64_t least)
{
    struct weights w = weights_of(d->facts, cause);
    uint64_t mean = weigh(&w, 0, SLOT_COUNT) / d->slots.group_count;
    d->cause = cause;
    d->goal = d->slots.group_count + 1;
    d->cut = best_cut(&d->slots, &w, d->facts->failed);
    return d->cut.whole >= least && d->cut.whole >= 2 * mean && d->cut.lighter >= d->cut.whole / 4;
}

static bool find_series(struct decision *d)
{
    d->cause = cause_of_series(d);
    d->goal = splits_goal(d->nodes);
    if (d->cause == MAP_CAUSE_NONE || d->slots.group_count >= d->goal) {
        return false;
    }
    struct weights w = weights_of(d->facts, d->cause);
    d->cut = best_cut(&d->slots, &w, d->facts->failed);
    ensure(d->cut.border != 0); /* With fewer groups than bands, one has a border inside. */
    return true;
}

static bool is_in_one_group(const struct slot_table *slots, size_t low, size_t high)
{
    return slots->owners[low * BAND_SLOTS] == slots->owners[high * BAND_SLOTS];
}

/* Returns the share of the requests that go to one group now, and to several at the goal. */
static double crossing_share(const struct decision *d, enum traffic_kind kind)
{
    struct weights w = weights_of(d->facts, d->cause);
    struct slot_table then = d->slots;
    for (struct cut cut = d->cut; then.group_count < d->goal; cut = best_cut(&then, &w, 0)) {
        (void)slot_table_split(&then, cut.parent, cut.border);
    }
    uint64_t count = 0;
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low; high < BAND_COUNT; high++) {
            if (is_in_one_group(&d->slots, low, high) && !is_in_one_group(&then, low, high)) {
                count += d->facts->traffic->counts[kind][low][high];
            }
        }
    }
    return (double)count / (double)d->facts->traffic->total;
}

static double hottest_share(const struct traffic *traffic)
{
    uint64_t loads[BAND_COUNT];
    uint64_t most = 0;
    traffic_by_band(traffic, loads);
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        most = MAX(most, loads[band]);
    }
    return (double)most / (double)(2 * traffic->total);
}

static double price_of(double crossing, double writes, double reads)
{
    return PRICE_OF_GROUPS * (1 + (PRICE_OF_CROSSING - 1) * crossing) +
           (PRICE_OF_PIPELINED_WRITES - PRICE_OF_GROUPS) * writes +
           (PRICE_OF_PIPELINED_READS - PRICE_OF_GROUPS) * reads;
}

/* The busiest node keeps its share of all copies, or at least the hottest band (SPLIT-23). */
static bool is_too_dear(const struct decision *d, char out_text[SPLITS_TEXT_BYTES])
{
    if (d->facts->traffic->total < SPLITS_SAMPLES_MIN || d->map->series != MAP_CAUSE_NONE ||
        d->facts->disk_percent > SPLITS_DISK_PERCENT) {
        return false;
    }
    double crossing = crossing_share(d, TRAFFIC_REQUESTS);
    double writes = crossing_share(d, TRAFFIC_PIPELINED_WRITES);
    double reads = crossing_share(d, TRAFFIC_PIPELINED_READS);
    double dearer = crossing + writes + reads;
    double hottest = hottest_share(d->facts->traffic);
    double held = (double)map_copies(d->map) / d->nodes;
    double kept = MAX(hottest, held);
    double price = price_of(crossing, writes, reads);
    if (dearer >= CROSSING_FREE && kept * price > 1) {
        SAY(out_text,
            "none: %.0f %% of the requests would cross the new borders%s, which costs more than "
            "%" PRIu32 " nodes gain",
            100 * dearer,
            writes + reads > crossing ? ", most in strict pipelines (see CLIENT ORDER)" : "",
            d->nodes);
    } else if (d->cause == MAP_CAUSE_LOAD && 2 * hottest >= 1) {
        SAY(out_text, "none: one band has %.0f %% of the load; see dougong hotkeys", 100 * hottest);
    } else {
        return false;
    }
    return true;
}

static bool must_wait(const struct decision *d, char out_text[SPLITS_TEXT_BYTES])
{
    uint32_t troubled = map_troubled_node(d->map);
    if (troubled != 0) {
        SAY(out_text, "waiting: node %" PRIu32 " is down or leaving", troubled);
    } else if (are_votes_moving(d->map)) {
        SAY(out_text, "waiting: copies are moving");
    } else if (d->facts->is_counting && d->map->series == MAP_CAUSE_NONE) {
        SAY(out_text, "waiting: the data is being counted");
    } else {
        return false;
    }
    return true;
}

static void say_no_cause(const struct decision *d, char out_text[SPLITS_TEXT_BYTES])
{
    if (d->slots.group_count < splits_goal(d->nodes)) {
        SAY(out_text,
            "none: %" PRIu32 " nodes split only for a disk over %u %% full or a leader over "
            "%u %% busy",
            d->nodes,
            SPLITS_DISK_PERCENT,
            SPLITS_BUSY_PERCENT);
    } else if (d->cut.border == 0) {
        SAY(out_text, "none: no group can split any further");
    } else {
        SAY(out_text,
            "none: %" PRIu32 " groups are enough for %" PRIu32 " nodes",
            d->slots.group_count,
            d->nodes);
    }
}

struct split_choice splits_choose(const struct map *map, const struct split_facts *facts)
{
    static const char *const purposes[MAP_CAUSE_COUNT] = {
        [MAP_CAUSE_NODES] = "use all nodes",
        [MAP_CAUSE_SPACE] = "spread the data",
        [MAP_CAUSE_LOAD] = "spread the load",
    };
    struct split_choice choice = {0};
    if (splits_are_ruled_out(map, choice.text)) {
        return choice;
    }
    struct decision d = {.map = map, .facts = facts, .nodes = count_wanted(map)};
    map_slots(map, &d.slots);
    bool is_series = find_series(&d);
    if (!is_series && !find_outlier(&d, MAP_CAUSE_SPACE, SPLITS_LARGE_BYTES) &&
        !(facts->is_busy && find_outlier(&d, MAP_CAUSE_LOAD, SPLITS_SAMPLES_MIN))) {
        say_no_cause(&d, choice.text);
    } else if (!is_too_dear(&d, choice.text) && !must_wait(&d, choice.text)) {
        choice = (struct split_choice){
            .cause = d.cause,
            .parent = d.cut.parent,
            .border = d.cut.border,
            .is_series = is_series,
            .is_prompt =
                d.cause == MAP_CAUSE_NODES || facts->disk_percent > SPLITS_DISK_URGENT_PERCENT,
        };
        SAY(choice.text,
            "planned: from %" PRIu32 " to %" PRIu32 " groups, to %s",
            d.slots.group_count,
            d.goal,
            purposes[d.cause]);
    }
    return choice;
}

/* ---- an operator's order --------------------------------------------------------------------- */

enum status splits_order(struct map *draft,
                         const struct split_facts *facts,
                         uint32_t group,
                         struct error *error)
{
    uint32_t unable = node_with(draft, MAP_SPLITTING_NEVER);
    if (group >= draft->group_count) {
        return error_set(error, STATUS_INVALID, "there is no group %" PRIu32, group);
    }
    if (unable != 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "no group can split, because node %" PRIu32 " has --store mem",
                         unable);
    }
    if (map_count_voting_nodes(draft) < PLANNER_COPIES) {
        return error_set(error,
                         STATUS_INVALID,
                         "a split needs three nodes that vote; join more first");
    }
    struct slot_table slots;
    map_slots(draft, &slots);
    struct weights w = weights_of(facts, MAP_CAUSE_SPACE);
    struct cut cut = group != 0 ? halve(&slots, &w, group) : best_cut(&slots, &w, 0);
    if (cut.border == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s split any further: borders are multiples of %u slots, and there are "
                         "at most %u groups",
                         group != 0 ? "this group cannot" : "no group can",
                         BAND_SLOTS,
                         LIMIT_GROUPS);
    }
    return map_plan_split(draft, cut.parent, cut.border, error);
}

/* ---- advice ---------------------------------------------------------------------------------- */

static double share_across_bands(const struct traffic *traffic, enum traffic_kind kind)
{
    uint64_t count = 0;
    for (uint32_t low = 0; low < BAND_COUNT; low++) {
        for (uint32_t high = low + 1; high < BAND_COUNT; high++) {
            count += traffic->counts[kind][low][high];
        }
    }
    return (double)count / (double)traffic->total;
}

/* This reckons like is_too_dear, but with a border after each band, to be safe. */
uint32_t splits_nodes_to_gain(const struct map *map, const struct traffic *traffic)
{
    char reason[SPLITS_TEXT_BYTES];
    if (traffic->total < SPLITS_SAMPLES_MIN) {
        return 0;
    }
    double price = price_of(share_across_bands(traffic, TRAFFIC_REQUESTS),
                            share_across_bands(traffic, TRAFFIC_PIPELINED_WRITES),
                            share_across_bands(traffic, TRAFFIC_PIPELINED_READS));
    uint32_t copies = map_copies(map);
    uint32_t nodes = count_wanted(map);
    double kept_most = (double)copies / MAX(nodes, copies) / price / GAIN_MIN;
    if (hottest_share(traffic) > kept_most ||
        (do_options_forbid(map, reason) && kept_most * (map->group_count - 1) < copies)) {
        return 0;
    }
    return MAX((uint32_t)(copies / kept_most), PLANNER_COPIES_WIDE) + 1;
}
