/* This table has the topics of the whole cluster, with the number of subscribers on each node. */
#include "base/assert.h"
#include "base/glob.h"
#include "base/mem.h"
#include "messaging/pubsub/pubsub_internal.h"

/* Trying a pattern at all costs as much as this many steps of matching. */
#define PATTERN_STEPS 4u

static struct bytes key_of(struct pubsub *p, struct topic_name id)
{
    uint8_t kind = (uint8_t)id.kind;
    buf_clear(&p->key, PUBSUB_BYTES_KEPT);
    buf_append(&p->key, &kind, 1);
    buf_append_bytes(&p->key, id.name);
    return buf_bytes(&p->key);
}

struct topic *topic_find(struct pubsub *p, struct topic_name id)
{
    struct omap_item item;
    if (id.name.size > topic_name_bytes_max(id.kind) ||
        !omap_get(&p->topics, key_of(p, id), &item)) {
        return NULL;
    }
    return (struct topic *)(void *)item.value->data;
}

struct topic *topic_find_or_add(struct pubsub *p, struct topic_name id)
{
    struct topic *t = topic_find(p, id);
    if (t != NULL) {
        return t;
    }
    size_t size = sizeof *t;
    struct bytes key = key_of(p, id);
    struct omap_item item;
    omap_put_later(&p->topics, key, blob_create(size));
    bool is_there = omap_get(&p->topics, key, &item);
    ensure(is_there);
    t = memset(item.value->data, 0, size);
    t->id = (struct topic_name){id.kind, bytes_of(item.key.data + 1, id.name.size)};
    list_init(&t->subscriptions);
    list_append(&p->by_kind[id.kind], &t->link);
    p->topic_counts[id.kind]++;
    return t;
}

struct topic *topic_after(const struct pubsub *p, const struct topic *t)
{
    size_t kind = t != NULL ? t->id.kind : 0;
    struct list *next = t != NULL ? t->link.next : p->by_kind[0].next;
    while (next == &p->by_kind[kind]) {
        if (++kind == TOPIC_KIND_COUNT) {
            return NULL;
        }
        next = p->by_kind[kind].next;
    }
    return topic_of(next);
}

/* Walks that take several turns must not be left standing on a topic that is freed. */
static void move_walks_past(struct pubsub *p, const struct topic *t)
{
    struct topic *next = topic_after(p, t);
    p->unforgotten = p->unforgotten == t ? next : p->unforgotten;
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        l->untold = l->untold == t ? next : l->untold;
    }
}

void topic_set_count(struct pubsub *p, struct topic *t, uint32_t node, uint32_t count)
{
    if (node > t->node_last) {
        t->counts = mem_realloc(t->counts, p->link_count * sizeof t->counts[0]);
        memset(t->counts + t->node_last, 0, (p->link_count - t->node_last) * sizeof t->counts[0]);
        t->node_last = p->link_count;
    }
    t->total = t->total - t->counts[node - 1] + count;
    if (t->id.kind == TOPIC_PATTERN) {
        p->links[node - 1].patterns += (uint64_t)count - t->counts[node - 1];
    }
    t->counts[node - 1] = count;
    if (t->total == 0) {
        move_walks_past(p, t);
        mem_free(t->counts);
        p->topic_counts[t->id.kind]--;
        list_remove(&t->link);
        omap_remove(&p->topics, key_of(p, t->id));
    }
}

/* No node that keeps to its limits can fill the table, but a broken one must not fill memory. */
static bool has_room_for_topics(const struct pubsub *p)
{
    uint64_t each = (uint64_t)LIMIT_SUBSCRIPTIONS * (sizeof(struct topic) + 1) +
                    (uint64_t)LIMIT_SUBSCRIPTIONS_BYTES;
    return p->topics.bytes < capacity_of_peer(p->options.capacity, each) * p->link_count;
}

void topics_take_interest(struct pubsub *p, uint32_t node, const struct pubsub_record *r)
{
    struct topic *t =
        has_room_for_topics(p) ? topic_find_or_add(p, r->topic) : topic_find(p, r->topic);
    p->work_queue.steps += PUBSUB_INTEREST_STEPS + r->topic.name.size;
    if (t != NULL) {
        topic_set_count(p, t, node, (uint32_t)r->count);
    }
}

/* If the last topics are freed under the walk, it begins again, which does no harm. */
bool topics_forget_next(struct pubsub *p, uint32_t node)
{
    struct topic *t = p->unforgotten != NULL ? p->unforgotten : topic_after(p, NULL);
    p->unforgotten = topic_after(p, t);
    if (t != NULL && topic_count_at(t, node) > 0) {
        p->work_queue.steps += PUBSUB_INTEREST_STEPS + t->id.name.size;
        topic_set_count(p, t, node, 0);
    }
    return p->unforgotten != NULL;
}

void topics_deinit(struct pubsub *p)
{
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_each(link, &p->by_kind[kind]) {
            mem_free(topic_of(link)->counts);
        }
    }
    omap_deinit(&p->topics);
}

/* ---- matching -------------------------------------------------------------------------------- */

struct meter {
    uint64_t steps;
    uint64_t steps_max;
};

static bool spend(void *ctx, size_t steps)
{
    struct meter *m = ctx;
    m->steps += steps;
    return m->steps <= m->steps_max;
}

static bool matches(struct bytes pattern, struct bytes name, struct meter *m)
{
    return spend(m, PATTERN_STEPS) && glob_matches_metered(pattern, name, spend, m);
}

bool topic_matches(const struct topic *pattern, struct bytes channel, uint64_t *steps)
{
    struct meter m = {*steps, LIMIT_MATCH_STEPS};
    bool is_matched = matches(pattern->id.name, channel, &m);
    *steps = m.steps;
    return is_matched;
}

/* ---- questions ------------------------------------------------------------------------------- */

uint64_t pubsub_topic_count(const struct pubsub *p, enum topic_kind kind)
{
    return p->topic_counts[kind];
}

uint64_t pubsub_subscribers_of(struct pubsub *p, struct topic_name topic)
{
    const struct topic *t = topic_find(p, topic);
    return t != NULL ? t->total : 0;
}

uint64_t pubsub_subscribers_here(struct pubsub *p, struct topic_name topic)
{
    const struct topic *t = topic_find(p, topic);
    return t != NULL && p->options.node <= t->node_last ? t->counts[p->options.node - 1] : 0;
}

struct pubsub_audience pubsub_audience(struct pubsub *p, struct topic_name channel)
{
    struct pubsub_audience audience = {.receivers = pubsub_subscribers_of(p, channel)};
    if (channel.kind == TOPIC_CHANNEL) {
        list_each(link, &p->by_kind[TOPIC_PATTERN]) {
            const struct topic *t = topic_of(link);
            audience.receivers += topic_matches(t, channel.name, &audience.steps) ? t->total : 0;
        }
    }
    return audience;
}

bool pubsub_each_topic(const struct pubsub *p,
                       enum topic_kind kind,
                       const struct bytes *pattern,
                       uint64_t steps_max,
                       void (*fn)(void *ctx, struct bytes name),
                       void *ctx)
{
    struct meter m = {.steps_max = steps_max};
    list_each(link, &p->by_kind[kind]) {
        struct bytes name = topic_of(link)->id.name;
        if (pattern == NULL || matches(*pattern, name, &m)) {
            fn(ctx, name);
        }
    }
    return m.steps <= steps_max;
}
