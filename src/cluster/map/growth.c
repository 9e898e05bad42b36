/*
 * The leader of the metadata group splits groups when placement/splits.c has called for that for
 * long enough. Each second, gateways send their samples to all nodes of that group, so the next
 * leader knows the work too, and the leader tells all nodes its verdict, for DOUGONG STATUS.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "cluster/internal.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/splits.h"

/* A cause that may pass must last for so many times --split-after. */
#define LASTING_TIMES 30u
/* Samples fade only while there are more than these, so a quiet night forgets nothing (SPLIT-23).
 */
#define SAMPLES_KEPT 65536u
/* How busy the loop is, is a moving mean over about so many ticks. */
#define BUSY_TICKS 8u
/* After so many splits in a row were called off, other groups go first. */
#define FAILURES_TOLERATED 3u
/* Each of those doubles the wait, up to so many times. */
#define FAILURES_COUNTED_MAX 8u
#define VERDICT_BYTES (SPLITS_TEXT_BYTES + 80u)

/* This is all zero unless this node leads the metadata group. */
struct intent {
    uint64_t since_ms; /* The next three fields have been the same since then. */
    enum map_cause cause;
    uint32_t node_count;
    uint32_t group_count;
    uint32_t epoch_judged; /* of the last map that was looked at since the last tick, or 0 */
    uint32_t plan_epoch;   /* of the split that was last seen under way; 0 once its end is noted */
    uint32_t plan_parent;
    uint32_t failures;
    uint32_t failed; /* the parent of the last of those */
};

struct growth {
    struct traffic traffic; /* of all gateways */
    uint64_t faded_ms;
    uint64_t busy_until_ms; /* Some leader counts as busy until then. */
    uint64_t ticked_us;
    uint64_t cpu_us; /* of this node's loop at that time */
    double busy_percent;
    struct intent intent;
    uint64_t verdict_until_ms;
    char verdict[VERDICT_BYTES];
};

static uint64_t lasting_ms(const struct cluster *c)
{
    return (uint64_t)LASTING_TIMES * c->options.split_after_ms;
}

void cluster_growth_create(struct cluster *c)
{
    c->growth = mem_alloc_zero(sizeof *c->growth);
}

/* ---- measuring ------------------------------------------------------------------------------- */

static void measure_loop(struct cluster *c)
{
    struct growth *g = c->growth;
    uint64_t now_us = env_now_us(c->env);
    uint64_t cpu_us = c->options.loop_cpu_us != NULL ? c->options.loop_cpu_us(c->env) : 0;
    if (g->ticked_us > 0 && now_us > g->ticked_us && cpu_us >= g->cpu_us) {
        double percent = 100.0 * (double)(cpu_us - g->cpu_us) / (double)(now_us - g->ticked_us);
        g->busy_percent += (percent - g->busy_percent) / BUSY_TICKS;
    }
    g->ticked_us = now_us;
    g->cpu_us = cpu_us;
}

uint32_t cluster_loop_percent(const struct cluster *c)
{
    return (uint32_t)c->growth->busy_percent;
}

uint32_t cluster_nodes_to_gain(const struct cluster *c)
{
    bool gets_samples = c->groups[NODE_GROUP_METADATA].replica != NULL;
    return gets_samples ? splits_nodes_to_gain(c->map, &c->growth->traffic) : 0;
}

static bool leads_data(const struct cluster *c)
{
    group_set_each(g, c->held) {
        if (g != NODE_GROUP_METADATA && replica_is_leader(c->groups[g].replica)) {
            return true;
        }
    }
    return false;
}

enum status cluster_growth_receive_traffic(struct cluster *c, struct bytes body)
{
    if (body.size == 0) {
        return STATUS_MALFORMED;
    }
    if (body.data[0] != 0) {
        c->growth->busy_until_ms = cluster_now_ms(c) + NODE_PRESENT_MS + c->options.split_after_ms;
    }
    return traffic_merge(&c->growth->traffic, bytes_of(body.data + 1, body.size - 1));
}

static void send_traffic(struct cluster *c)
{
    const struct map_group *row = &c->map->groups[NODE_GROUP_METADATA];
    uint8_t is_busy = c->growth->busy_percent > SPLITS_BUSY_PERCENT && leads_data(c);
    if (!is_busy && c->server->traffic.total == 0) {
        return;
    }
    struct buf body = buf_empty(MIB);
    buf_append(&body, &is_busy, 1);
    traffic_encode(&c->server->traffic, &body);
    memset(&c->server->traffic, 0, sizeof c->server->traffic);
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->node == c->identity.number) {
            enum status s = cluster_growth_receive_traffic(c, buf_bytes(&body));
            ensure(s == STATUS_OK);
        } else {
            (void)cluster_map_send(c, r->node, MAP_MESSAGE_TRAFFIC, buf_bytes(&body));
        }
    }
    buf_deinit(&body);
}

/* Other programs' files are no reason to split, so a store is compared with what it could take. */
static uint32_t fullest_percent(const struct cluster *c)
{
    uint64_t most = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        struct disk_use use = cluster_disk_use(c, n);
        if (map_is_wanted(map_node(c->map, n)) && use.total > 0 && use.counted >= MIB) {
            most = MAX(most, use.stored / (use.capacity / 100 + 1));
        }
    }
    return most < 100 ? (uint32_t)most : 100;
}

static struct split_facts gather_facts(const struct cluster *c)
{
    const struct growth *g = c->growth;
    struct split_facts facts = {
        .traffic = &g->traffic,
        .disk_percent = fullest_percent(c),
        .failed = g->intent.failures >= FAILURES_TOLERATED ? g->intent.failed : 0,
        .is_busy = cluster_now_ms(c) < g->busy_until_ms,
    };
    for (uint32_t band = 0; band < BAND_COUNT; band++) {
        uint16_t first = (uint16_t)(band * BAND_SLOTS);
        facts.bytes[band] = cluster_range_bytes(c, (struct slot_range){first, first + BAND_SLOTS});
    }
    for (uint32_t group = 1; group < c->group_count; group++) {
        facts.is_counting |= !cluster_group_is_counted(c, group);
    }
    return facts;
}

/* ---- deciding -------------------------------------------------------------------------------- */

enum status cluster_order_split(void *owner, struct map *draft, uint32_t group, struct error *error)
{
    const struct cluster *c = owner;
    struct split_facts facts = gather_facts(c);
    if (map_has_node(draft, c->identity.number)) {
        map_node(draft, c->identity.number)->splitting = c->options.splitting;
    }
    return splits_order(draft, &facts, group, error);
}

/* Returns true if the split that was last seen under way has been called off. */
static bool note_outcome(struct intent *in, const struct map *map)
{
    bool has_failed = in->plan_epoch > map->groups[map->group_count - 1].epoch;
    if (has_failed) {
        in->failures += in->failures < FAILURES_COUNTED_MAX ? 1 : 0;
        in->failed = in->plan_parent;
    } else if (in->plan_epoch != 0 &&
               (in->failures < FAILURES_TOLERATED || in->plan_parent == in->failed)) {
        in->failures = 0;
    }
    in->plan_epoch = 0;
    return has_failed;
}

/* Returns for how much longer the choice has to hold. Nodes that join together share one series. */
static uint64_t time_left_ms(struct cluster *c, const struct split_choice *choice, bool has_failed)
{
    struct intent *in = &c->growth->intent;
    if (has_failed || in->cause != choice->cause || in->node_count != c->map->node_count ||
        in->group_count != c->map->group_count) {
        in->since_ms = cluster_now_ms(c);
        in->cause = choice->cause;
        in->node_count = c->map->node_count;
        in->group_count = c->map->group_count;
    }
    if (choice->cause == MAP_CAUSE_NONE ||
        (choice->is_series && c->map->series != MAP_CAUSE_NONE && !has_failed)) {
        return 0;
    }
    uint64_t wait_ms = choice->is_prompt ? c->options.split_after_ms : lasting_ms(c);
    uint64_t due_ms = in->since_ms + (wait_ms << in->failures);
    return due_ms > cluster_now_ms(c) ? due_ms - cluster_now_ms(c) : 0;
}

static void set_verdict(struct cluster *c, const char *text, uint64_t left_ms)
{
    struct growth *g = c->growth;
    int size = snprintf(g->verdict, sizeof g->verdict, "%s", text);
    if (left_ms > 0) {
        (void)snprintf(g->verdict + size,
                       sizeof g->verdict - (size_t)size,
                       ", in %" PRIu64 " s%s",
                       (left_ms + SECOND_MS - 1) / SECOND_MS,
                       g->intent.failures > 0 ? "; the last split was called off" : "");
    }
    g->verdict_until_ms = cluster_now_ms(c) + NODE_PRESENT_MS;
}

/* A series that cannot go on at once ends, because moves wait for it (SPLIT-24). */
static struct map *draft_of(struct cluster *c, const struct split_choice *choice, bool is_due)
{
    struct error error;
    if (!is_due && c->map->series == MAP_CAUSE_NONE) {
        return NULL;
    }
    struct map *draft = map_draft(c->map);
    draft->series = is_due && choice->is_series ? choice->cause : MAP_CAUSE_NONE;
    if (is_due && map_plan_split(draft, choice->parent, choice->border, &error) == STATUS_OK) {
        reached("split: planned by the cluster");
    } else if (draft->series == c->map->series) {
        map_destroy(draft);
        return NULL;
    }
    if (c->map->series == MAP_CAUSE_NONE) {
        env_log(c->env, ENV_LEVEL_INFO, "splits %s", choice->text);
    }
    return draft;
}

struct map *cluster_growth_lead(struct cluster *c)
{
    struct intent *in = &c->growth->intent;
    const struct map_group *plan = map_planned(c->map);
    if (c->level < LEVEL_SPLITS || in->epoch_judged == c->map->epoch) {
        return NULL;
    }
    in->epoch_judged = c->map->epoch;
    if (plan != NULL) {
        in->plan_epoch = plan->epoch;
        in->plan_parent = plan->parent;
        return NULL;
    }
    bool has_failed = note_outcome(in, c->map);
    struct split_facts facts = gather_facts(c);
    struct split_choice choice = splits_choose(c->map, &facts);
    if (choice.cause == MAP_CAUSE_NONE && facts.failed != 0) {
        in->failures = 0; /* The other groups have had their turn. */
    }
    uint64_t left_ms = time_left_ms(c, &choice, has_failed);
    set_verdict(c, choice.text, left_ms);
    return draft_of(c, &choice, choice.cause != MAP_CAUSE_NONE && left_ms == 0);
}

void cluster_growth_follow(struct cluster *c)
{
    c->growth->intent = (struct intent){0};
}

/* ---- telling --------------------------------------------------------------------------------- */

enum status cluster_growth_receive_verdict(struct cluster *c, struct bytes body)
{
    if (body.size == 0 || body.size >= VERDICT_BYTES) {
        return STATUS_MALFORMED;
    }
    memcpy(c->growth->verdict, body.data, body.size);
    c->growth->verdict[body.size] = '\0';
    c->growth->verdict_until_ms = cluster_now_ms(c) + NODE_PRESENT_MS;
    return STATUS_OK;
}

void cluster_growth_describe(const struct cluster *c, struct buf *out)
{
    const struct map_group *plan = map_planned(c->map);
    char text[SPLITS_TEXT_BYTES];
    if (plan != NULL) {
        buf_printf(out,
                   "under way: group %" PRIu32 " gives its slots from %" PRIu32
                   " on to group %" PRIu32,
                   plan->parent,
                   plan->border,
                   c->map->group_count);
    } else if (splits_are_ruled_out(c->map, text)) {
        buf_append_text(out, text);
    } else if (c->level < LEVEL_SPLITS) {
        buf_printf(out, "none: splits need level %u", (unsigned)LEVEL_SPLITS);
    } else if (cluster_now_ms(c) < c->growth->verdict_until_ms) {
        buf_append_text(out, c->growth->verdict);
    } else {
        buf_append_text(out, "unknown: no word from the leader of group 0");
    }
}

void cluster_growth_tick(struct cluster *c)
{
    struct growth *g = c->growth;
    char text[SPLITS_TEXT_BYTES];
    measure_loop(c);
    if (c->level < LEVEL_SPLITS) {
        return;
    }
    send_traffic(c);
    if (g->traffic.total > SAMPLES_KEPT && cluster_now_ms(c) >= g->faded_ms + lasting_ms(c)) {
        g->faded_ms = cluster_now_ms(c);
        traffic_halve(&g->traffic);
    }
    if (g->intent.epoch_judged != 0 && g->verdict[0] != '\0' &&
        !splits_are_ruled_out(c->map, text)) {
        cluster_map_send_all(c, LEVEL_SPLITS, MAP_MESSAGE_VERDICT, bytes_of_text(g->verdict));
    }
    g->intent.epoch_judged = 0;
}
