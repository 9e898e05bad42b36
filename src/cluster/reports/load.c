/*
 * This file turns what the replicas have counted into rates, and exchanges them with the other
 * nodes. Every node adds up the same reports, its own among them, so all show the same figures.
 * The hottest keys of a gateway travel only when HOTKEYS asks for them, except to and from builds
 * below LEVEL_MANY_GROUPS, whose reports have them.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "cluster/internal.h"

/* A rate is the mean over this many ticks, so it is exactly 0 that long after the last command. */
#define STEPS 4u

struct load_of_group {
    struct shard_load steps[STEPS]; /* counted here */
    struct group_load sum;          /* of all reports */
};

struct load {
    unsigned step; /* the oldest, which the next tick replaces */
    uint64_t step_ms[STEPS];
    uint64_t ticked_ms;
    struct load_of_group groups[];
};

/* A report may name a group whose birth this node has yet to learn of. */
static uint32_t groups_possible(const struct cluster *c)
{
    return c->slots->group_max + 1;
}

void cluster_load_create(struct cluster *c)
{
    struct load *l = mem_alloc_zero(sizeof *l + groups_possible(c) * sizeof l->groups[0]);
    l->ticked_ms = cluster_now_ms(c);
    for (unsigned i = 0; i < STEPS; i++) {
        l->step_ms[i] = NODE_MESSAGE_EVERY_MS;
    }
    c->load = l;
}

/* ---- the reports of all nodes ---------------------------------------------------------------- */

static struct load_report report_of(const struct cluster *c, uint32_t number)
{
    struct load_report report;
    struct bytes body = cluster_report(c, REPORT_LOAD, number);
    enum status s = load_report_read(body, groups_possible(c), &report);
    ensure(s == STATUS_OK); /* cluster_load_take has checked it. */
    return report;
}

static void add_to_sums(struct load *l, struct load_report report, int sign)
{
    uint32_t group = 0;
    struct group_load told;
    while (load_report_next_group(&report, &group, &told)) {
        struct group_load *sum = &l->groups[group].sum;
        sum->reads += (uint64_t)sign * told.reads;
        sum->writes += (uint64_t)sign * told.writes;
        sum->bytes += (uint64_t)sign * told.bytes;
    }
}

enum status cluster_load_take(struct cluster *c, uint32_t from, struct bytes body)
{
    struct load_report report;
    enum status s = load_report_read(body, groups_possible(c), &report);
    if (s == STATUS_OK) {
        add_to_sums(c->load, report_of(c, from), -1);
        add_to_sums(c->load, report, 1);
    }
    return s;
}

struct group_load cluster_group_load(const struct cluster *c, uint32_t group)
{
    ensure(group < c->group_count);
    return c->load->groups[group].sum;
}

static void collect_keys(struct load_report report, struct buf *keys)
{
    struct hot_key key;
    while (load_report_next_key(&report, &key)) {
        buf_append(keys, &key, sizeof key);
    }
}

void cluster_load_write_hot_keys(const struct cluster *c,
                                 struct bytes answers,
                                 uint64_t count,
                                 uint8_t resp,
                                 struct buf *reply)
{
    struct buf all = buf_empty(BUF_UNBOUNDED);
    struct resp_value answer;
    struct load_report report;
    (void)buf_reserve(&all, sizeof(struct hot_key));
    while (resp_value_read(&answers, &answer) == STATUS_OK) {
        if (load_report_read(answer.text, groups_possible(c), &report) == STATUS_OK) {
            collect_keys(report, &all);
        }
    }
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        collect_keys(report_of(c, n), &all);
    }
    struct hot_key *keys = (struct hot_key *)(void *)all.data;
    size_t found = hot_keys_merge(keys, all.size / sizeof keys[0]);
    found = MIN(found, count);
    resp_write_array(reply, found);
    for (size_t i = 0; i < found; i++) {
        hot_keys_write(reply, resp, &keys[i], router_group_of_slot(c->router, keys[i].slot));
    }
    buf_deinit(&all);
}

/* ---- this node's report ---------------------------------------------------------------------- */

/* This rounds up, so that only an idle group shows 0. */
static uint64_t per_second(uint64_t count, uint64_t span_ms)
{
    return (count * SECOND_MS + span_ms - 1) / span_ms;
}

static struct group_load rates_of(const struct load *l, uint32_t group)
{
    struct shard_load total = {0};
    uint64_t span_ms = 0;
    for (unsigned i = 0; i < STEPS; i++) {
        total.reads += l->groups[group].steps[i].reads;
        total.writes += l->groups[group].steps[i].writes;
        total.bytes += l->groups[group].steps[i].bytes;
        span_ms += l->step_ms[i];
    }
    return (struct group_load){
        .reads = per_second(total.reads, span_ms),
        .writes = per_second(total.writes, span_ms),
        .bytes = per_second(total.bytes, span_ms),
    };
}

static void add_keys(struct cluster *c, struct buf *report)
{
    struct hot_key keys[LIMIT_HOT_KEYS];
    size_t count = hot_keys_top(&c->server->hot_keys, cluster_now_ms(c), keys);
    for (size_t i = 0; i < count; i++) {
        load_report_add_key(report, &keys[i]);
    }
}

void cluster_load_report_hot_keys(void *owner, struct buf *out)
{
    load_report_start(out);
    add_keys(owner, out);
}

/* The metadata group serves the nodes and not their clients, so it is left out. */
size_t cluster_load_measure(struct cluster *c, struct buf *report)
{
    struct load *l = c->load;
    uint64_t now = cluster_now_ms(c);
    l->step_ms[l->step] = now > l->ticked_ms ? now - l->ticked_ms : 1;
    l->ticked_ms = now;
    load_report_start(report);
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < c->group_count; g++) {
        struct shard *shard = c->groups[g].shard;
        l->groups[g].steps[l->step] =
            shard != NULL ? shard_take_load(shard) : (struct shard_load){0};
        struct group_load rates = rates_of(l, g);
        if (rates.reads > 0 || rates.writes > 0) {
            load_report_add_group(report, g, &rates);
        }
    }
    l->step = (l->step + 1) % STEPS;
    size_t without_keys = report->size;
    hot_keys_tick(&c->server->hot_keys, now);
    add_keys(c, report);
    return without_keys;
}
