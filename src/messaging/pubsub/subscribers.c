/* This file keeps the subscriptions of this node's clients, and delivers messages to them. */
#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "messaging/pubsub/pins.h"
#include "messaging/pubsub/pubsub_internal.h"
#include "model/data/pattern_slot.h"
#include "model/data/slot_set.h"

/* So many subscribers are not in the CPU's caches, and a delivery takes this many times as long. */
#define COLD_FACTOR 4u
/* These are about what the two take with their places in the maps, besides the name. */
#define SUBSCRIPTION_BYTES 112u
#define TOPIC_BYTES 200u

struct subscriptions {
    struct list link; /* in pubsub.subscribers; unlinked once it is dropped or has left */
    struct subscriber *subscriber;
    struct list by_kind[TOPIC_KIND_COUNT]; /* struct subscription, oldest first */
    size_t counts[TOPIC_KIND_COUNT];
    size_t total;
    size_t key_count; /* those that keyspace notifications may reach */
    size_t reserved_count;
    size_t reserved_bytes;
};

struct pair {
    struct subscriptions *owner;
    struct topic *topic;
};

struct subscription {
    struct hash_link index_link; /* in pubsub.subscriptions, by its pair */
    struct pair pair;
    struct list owner_link;
    struct list topic_link;
    uint16_t pinned_slot; /* or SLOT_COUNT */
};

/* These subscriptions of a topic have yet to get a message. Later ones are not owed it. */
struct rest {
    struct list link; /* in fan_out.rests */
    struct topic *topic;
    struct list *next; /* These two are links in topic.subscriptions. */
    struct list *last;
};

/* ---- subscribing ----------------------------------------------------------------------------- */

static uint32_t hash_of(struct pair pair)
{
    return (uint32_t)omap_hash(bytes_of(&pair, sizeof pair), 0);
}

static struct subscription *find(const struct pubsub *p, struct pair pair)
{
    struct hash_link *link =
        p->subscription_count > 0 ? *hash_index_bucket(&p->subscriptions, hash_of(pair)) : NULL;
    for (; link != NULL; link = link->next) {
        struct subscription *s = container_of(link, struct subscription, index_link);
        if (s->pair.owner == pair.owner && s->pair.topic == pair.topic) {
            return s;
        }
    }
    return NULL;
}

static void change_interest(struct pubsub *p, struct topic *t, bool is_more)
{
    uint32_t count = topic_count_at(t, p->options.node);
    count = is_more ? count + 1 : count - 1;
    links_tell(p,
               &(struct pubsub_record){.type = PUBSUB_INTEREST,
                                       .topic = t->id,
                                       .count = links_told_count(p, count)});
    topic_set_count(p, t, p->options.node, count);
}

static struct subscriptions *subscriptions_of(struct pubsub *p, struct subscriber *s)
{
    if (s->all == NULL) {
        if (list_is_empty(&p->subscribers)) {
            /* Nobody here is owed what was published up to now. */
            tallies_settle(p, false);
            witnesses_begin(p);
        }
        s->all = mem_alloc_zero(sizeof *s->all);
        s->all->subscriber = s;
        list_append(&p->subscribers, &s->all->link);
        for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
            list_init(&s->all->by_kind[kind]);
        }
    }
    return s->all;
}

/* Every node keeps all names, so those of other nodes count, and the smallest node decides. */
bool pubsub_has_memory(const struct pubsub *p, size_t count, size_t name_bytes)
{
    count += p->reserved_count;
    name_bytes += p->reserved_bytes;
    uint64_t names = p->topics.bytes - p->topics.count * sizeof(struct topic) + name_bytes;
    uint64_t each = TOPIC_BYTES + p->link_count * sizeof(uint32_t);
    return capacity_has_memory(p->options.capacity,
                               memory_least_share(p->options.env, SHARE_SUBSCRIPTIONS),
                               names + (p->topics.count + count) * each +
                                   (p->subscription_count + count) * SUBSCRIPTION_BYTES);
}

bool pubsub_has_room(const struct pubsub *p, size_t count, size_t name_bytes)
{
    return p->subscription_count + p->reserved_count + count <=
               capacity_here(p->options.capacity, LIMIT_SUBSCRIPTIONS) &&
           p->name_bytes + p->reserved_bytes + name_bytes <=
               capacity_here(p->options.capacity, LIMIT_SUBSCRIPTIONS_BYTES);
}

void pubsub_reserve(struct pubsub *p, struct subscriber *s, size_t count, size_t name_bytes)
{
    p->reserved_count = p->reserved_count - s->all->reserved_count + count;
    p->reserved_bytes = p->reserved_bytes - s->all->reserved_bytes + name_bytes;
    s->all->reserved_count = count;
    s->all->reserved_bytes = name_bytes;
}

void pubsub_subscribe(struct pubsub *p, struct subscriber *s, struct topic_name topic)
{
    pubsub_deliver_bundle(p);
    struct pair pair = {subscriptions_of(p, s), topic_find_or_add(p, topic)};
    if (find(p, pair) != NULL) {
        return;
    }
    struct subscription *subscription = mem_alloc(sizeof *subscription);
    *subscription = (struct subscription){
        .index_link.hash = hash_of(pair),
        .pair = pair,
        .pinned_slot = SLOT_COUNT,
    };
    list_append(&pair.owner->by_kind[topic.kind], &subscription->owner_link);
    list_append(&pair.topic->subscriptions, &subscription->topic_link);
    hash_index_add(&p->subscriptions, &subscription->index_link, ++p->subscription_count);
    pair.owner->counts[topic.kind]++;
    pair.owner->total++;
    p->name_bytes += topic.name.size;
    pair.owner->key_count += topic_is_of_keys(topic) ? 1 : 0;
    p->key_count += topic_is_of_keys(topic) ? 1 : 0;
    change_interest(p, pair.topic, true);
}

uint16_t topic_key_slot(struct topic_name topic)
{
    struct bytes name = topic.name;
    size_t start = strlen(PUBSUB_KEYSPACE);
    const uint8_t *colon = name.size > start ? memchr(name.data, ':', name.size) : NULL;
    if (colon == NULL || memcmp(name.data, PUBSUB_KEYSPACE, start) != 0) {
        return SLOT_COUNT;
    }
    struct bytes key = bytes_from(name, (size_t)(colon - name.data) + 1);
    return topic.kind == TOPIC_PATTERN ? pattern_slot_of(key).slot : slot_of_key(key);
}

void pubsub_pin(struct pubsub *p, struct subscriber *s, struct topic_name topic, uint16_t slot)
{
    struct subscription *subscription = find(p, (struct pair){s->all, topic_find(p, topic)});
    ensure(subscription != NULL);
    subscription->pinned_slot = slot;
}

static void rest_destroy(struct rest *r)
{
    r->topic->rest = NULL;
    list_remove(&r->link);
    mem_free(r);
}

static void rest_leave(struct rest *r, struct list *leaver)
{
    if (leaver == r->next && leaver == r->last) {
        rest_destroy(r);
    } else if (leaver == r->next) {
        r->next = leaver->next;
    } else if (leaver == r->last) {
        r->last = leaver->prev;
    }
}

/* Returns whether its owner has others. If not, the owner is freed too. */
static bool end(struct pubsub *p, struct subscription *subscription)
{
    struct pair pair = subscription->pair;
    struct topic_name topic = pair.topic->id;
    /* Only a subscriber that has left can find a bundle here, and the last one takes the topic. */
    if (pair.topic == p->bundle.topic && topic_count_at(pair.topic, p->options.node) == 1) {
        pubsub_deliver_bundle(p);
    }
    if (pair.topic->rest != NULL) {
        rest_leave(pair.topic->rest, &subscription->topic_link);
    }
    list_remove(&subscription->owner_link);
    list_remove(&subscription->topic_link);
    hash_index_remove(&p->subscriptions, &subscription->index_link);
    p->subscription_count--;
    mem_free(subscription);
    pair.owner->counts[topic.kind]--;
    p->name_bytes -= topic.name.size;
    pair.owner->key_count -= topic_is_of_keys(topic) ? 1 : 0;
    p->key_count -= topic_is_of_keys(topic) ? 1 : 0;
    change_interest(p, pair.topic, false);
    if (--pair.owner->total > 0) {
        return true;
    }
    list_remove(&pair.owner->link);
    mem_free(pair.owner);
    return false;
}

void pubsub_unsubscribe(struct pubsub *p, struct subscriber *s, struct topic_name topic)
{
    pubsub_deliver_bundle(p);
    struct pair pair = {s->all, topic_find(p, topic)};
    struct subscription *subscription = s->all != NULL && pair.topic != NULL ? find(p, pair) : NULL;
    if (subscription != NULL && !end(p, subscription)) {
        s->all = NULL;
    }
}

void pubsub_leave(struct pubsub *p, struct subscriber *s)
{
    if (s->all != NULL) {
        pubsub_reserve(p, s, 0, 0);
        list_remove(&s->all->link);
        s->all->subscriber = NULL;
        work_queue_add(p, (struct job){.type = JOB_LEAVE, .leaver = s->all});
        s->all = NULL;
    }
}

bool subscribers_end_next(struct pubsub *p, struct subscriptions *all)
{
    const struct list *head = all->by_kind;
    while (list_is_empty(head)) {
        head++;
    }
    struct subscription *oldest = container_of(head->next, struct subscription, owner_link);
    p->work_queue.steps += PUBSUB_INTEREST_STEPS + oldest->pair.topic->id.name.size;
    return end(p, oldest);
}

size_t subscriber_count(const struct subscriber *s, enum topic_kind kind)
{
    return s->all != NULL ? s->all->counts[kind] : 0;
}

bool subscriber_all(const struct subscriber *s,
                    bool (*fn)(void *ctx, struct topic_name topic),
                    void *ctx)
{
    for (size_t kind = 0; s->all != NULL && kind < TOPIC_KIND_COUNT; kind++) {
        list_each(link, &s->all->by_kind[kind]) {
            if (!fn(ctx, container_of(link, struct subscription, owner_link)->pair.topic->id)) {
                return false;
            }
        }
    }
    return true;
}

struct topic_name subscriber_oldest(const struct subscriber *s, enum topic_kind kind)
{
    ensure(subscriber_count(s, kind) > 0);
    struct list *first = s->all->by_kind[kind].next;
    return container_of(first, struct subscription, owner_link)->pair.topic->id;
}

/* ---- delivering ------------------------------------------------------------------------------ */

static void disconnect(const struct pubsub *p, struct subscriptions *all)
{
    if (!list_is_empty(&all->link)) {
        list_remove(&all->link);
        p->options.events->disconnect(all->subscriber);
    }
}

void subscribers_disconnect_all(struct pubsub *p)
{
    pubsub_deliver_bundle(p);
    while (!list_is_empty(&p->subscribers)) {
        disconnect(p, container_of(p->subscribers.next, struct subscriptions, link));
    }
}

bool pubsub_has_key_subscribers(const struct pubsub *p)
{
    return p->key_count > 0;
}

void pubsub_disconnect_key_subscribers(struct pubsub *p)
{
    pubsub_deliver_bundle(p);
    list_each_safe(link, &p->subscribers) {
        struct subscriptions *all = container_of(link, struct subscriptions, link);
        if (all->key_count > 0) {
            disconnect(p, all);
        }
    }
}

static struct subscriptions *owner_of(struct list *topic_link)
{
    return container_of(topic_link, struct subscription, topic_link)->pair.owner;
}

void subscribers_write_frame(struct buf *out,
                             const struct topic *t,
                             struct bytes channel,
                             struct bytes text)
{
    static const char *const words[TOPIC_KIND_COUNT] = {"message", "pmessage", "smessage"};
    bool is_pattern = t->id.kind == TOPIC_PATTERN;
    resp_write_push(out, 3, is_pattern ? 4 : 3);
    resp_write_bulk_text(out, words[t->id.kind]);
    if (is_pattern) {
        resp_write_bulk(out, t->id.name);
    }
    resp_write_bulk(out, channel);
    resp_write_bulk(out, text);
}

/*
 * Returns the steps that it has taken, and sets r->next to NULL if nobody is left. `key` is that of
 * a key event, or NULL.
 */
static uint64_t deliver_some(struct pubsub *p,
                             struct rest *r,
                             struct bytes channel,
                             struct bytes text,
                             const struct bytes *key,
                             uint64_t steps_max)
{
    const struct topic *t = r->topic;
    uint64_t steps = 0;
    while (r->next != NULL && steps < steps_max) {
        const struct subscription *one = container_of(r->next, struct subscription, topic_link);
        struct subscriptions *all = one->pair.owner;
        r->next = r->next != r->last ? r->next->next : NULL;
        steps += PUBSUB_DELIVERY_STEPS;
        if (list_is_empty(&all->link)) {
            continue;
        }
        if (key != NULL && all->subscriber->slots != NULL) {
            steps += key->size;
            uint16_t slot = slot_of_key(*key);
            if (slot != one->pinned_slot && !slot_set_has(all->subscriber->slots, slot)) {
                continue;
            }
        }
        if (p->frame.size == 0) {
            subscribers_write_frame(&p->frame, t, channel, text);
        }
        steps += p->frame.size;
        if (!p->options.events->deliver(all->subscriber, &p->frame)) {
            list_remove(&all->link);
        }
    }
    buf_clear(&p->frame, PUBSUB_BYTES_KEPT);
    return steps;
}

void subscribers_give_bundle(struct pubsub *p, struct bundle *b)
{
    list_each(link, &b->topic->subscriptions) {
        struct subscriptions *all = owner_of(link);
        if (list_is_empty(&all->link)) {
            continue;
        }
        struct buf *frames =
            p->options.events->speaks_resp2(all->subscriber) ? &b->resp2 : &b->resp3;
        if (!p->options.events->deliver(all->subscriber, frames)) {
            list_remove(&all->link);
        }
    }
}

/* Key events do not pass the work queue, so they cannot wait in it. */
static uint64_t deliver(struct pubsub *p,
                        struct topic *t,
                        struct bytes channel,
                        struct bytes text,
                        const struct bytes *key)
{
    struct fan_out *f = &p->fan_out;
    struct rest all = {.topic = t, .next = t->subscriptions.next, .last = t->subscriptions.prev};
    if (list_is_empty(&t->subscriptions)) {
        return 0;
    }
    bool fits_turn =
        topic_count_at(t, p->options.node) <= PUBSUB_FAN_OUT && !subscribers_are_owed(p);
    if (key == NULL && fits_turn && bundle_takes(p, t, channel.size + text.size)) {
        return bundle_add(p, t, channel, text);
    }
    pubsub_deliver_bundle(p); /* This message must not overtake those. */
    if (key != NULL || fits_turn) {
        return deliver_some(p, &all, channel, text, key, UINT64_MAX);
    }
    if (!subscribers_are_owed(p)) {
        f->channel.size = f->text.size = 0;
        buf_append_bytes(&f->channel, channel);
        buf_append_bytes(&f->text, text);
    }
    ensure(t->rest == NULL);
    t->rest = mem_alloc(sizeof all);
    *t->rest = all;
    list_append(&f->rests, &t->rest->link);
    return PUBSUB_VISIT_STEPS;
}

uint64_t subscribers_deliver_more(struct pubsub *p)
{
    struct fan_out *f = &p->fan_out;
    struct rest *r = container_of(f->rests.next, struct rest, link);
    uint64_t steps = deliver_some(p,
                                  r,
                                  buf_bytes(&f->channel),
                                  buf_bytes(&f->text),
                                  NULL,
                                  PUBSUB_TURN_STEPS / COLD_FACTOR);
    if (r->next == NULL) {
        rest_destroy(r);
    }
    if (!subscribers_are_owed(p)) {
        buf_clear(&f->text, PUBSUB_BYTES_KEPT);
    }
    return steps * COLD_FACTOR;
}

/* Nobody can refuse a key event that is too costly to match, so other patterns stay out of it. */
static uint64_t deliver_to_all(struct pubsub *p,
                               struct topic_name channel,
                               struct bytes text,
                               const struct bytes *key)
{
    struct topic *t = topic_find(p, channel);
    uint64_t delivered = t != NULL ? deliver(p, t, channel.name, text, key) : 0;
    if (channel.kind != TOPIC_CHANNEL) {
        return delivered;
    }
    uint64_t steps = 0;
    list_each(link, &p->by_kind[TOPIC_PATTERN]) {
        t = topic_of(link);
        if (key != NULL && !topic_is_of_keys(t->id)) {
            continue;
        }
        if (!list_is_empty(&t->subscriptions) && topic_matches(t, channel.name, &steps)) {
            delivered += deliver(p, t, channel.name, text, key);
        } else if (steps > LIMIT_MATCH_STEPS) {
            /* The publisher's node did not know all patterns yet, or it would have refused. */
            list_each(member, &t->subscriptions) {
                disconnect(p, owner_of(member));
            }
        }
    }
    return delivered + steps + p->topic_counts[TOPIC_PATTERN] * PUBSUB_DELIVERY_STEPS;
}

uint64_t subscribers_deliver(struct pubsub *p, struct topic_name channel, struct bytes text)
{
    return deliver_to_all(p, channel, text, NULL);
}

uint64_t pubsub_deliver_here(struct pubsub *p,
                             struct bytes channel,
                             struct bytes text,
                             struct bytes key)
{
    return deliver_to_all(p, (struct topic_name){TOPIC_CHANNEL, channel}, text, &key);
}

/* ---- evicting (SLOTS-10) --------------------------------------------------------------------- */

struct eviction {
    const struct slot_set *whose;
    struct slot_set slots;
    bool has_begun;
};

void pubsub_evict(struct pubsub *p, const struct slot_set *whose, const struct slot_set *slots)
{
    if (p->topic_counts[TOPIC_SHARD_CHANNEL] > 0) {
        struct eviction *eviction = mem_alloc(sizeof *eviction);
        *eviction = (struct eviction){.whose = whose, .slots = *slots};
        work_queue_add(p, (struct job){.type = JOB_EVICT, .eviction = eviction});
    }
}

static void evict(struct pubsub *p, struct subscription *subscription)
{
    struct subscriptions *all = subscription->pair.owner;
    struct subscriber *s = all->subscriber;
    if (all->reserved_count > 0) {
        disconnect(p, all); /* It is amid a command, which relies on its subscriptions. */
        return;
    }
    p->options.events->evicted(s);
    resp_write_push(&p->frame, 3, 3);
    resp_write_bulk_text(&p->frame, "sunsubscribe");
    resp_write_bulk(&p->frame, subscription->pair.topic->id.name);
    resp_write_integer(&p->frame, (int64_t)all->counts[TOPIC_SHARD_CHANNEL] - 1);
    p->work_queue.steps += PUBSUB_INTEREST_STEPS + p->frame.size;
    if (!p->options.events->deliver(s, &p->frame)) {
        list_remove(&all->link);
    }
    buf_clear(&p->frame, PUBSUB_BYTES_KEPT);
    if (!end(p, subscription)) {
        s->all = NULL;
    }
}

/* Returns false if some are left for a later step. Otherwise the topic may have been freed. */
static bool evict_from(struct pubsub *p, struct topic *t, const struct slot_set *whose)
{
    struct list *next = t->subscriptions.next;
    uint32_t evicted = 0;
    for (uint32_t left = topic_count_at(t, p->options.node); left > 0; left--) {
        struct subscription *subscription = container_of(next, struct subscription, topic_link);
        const struct subscriptions *all = subscription->pair.owner;
        next = next->next;
        p->work_queue.steps += PUBSUB_VISIT_STEPS;
        if (!list_is_empty(&all->link) && all->subscriber->slots == whose) {
            if (evicted++ == PUBSUB_FAN_OUT) {
                return false;
            }
            evict(p, subscription);
        }
    }
    return true;
}

bool subscribers_evict_next(struct pubsub *p, struct eviction *eviction)
{
    struct topic *t = eviction->has_begun ? p->unforgotten : topic_after(p, NULL);
    if (t == NULL) {
        mem_free(eviction);
        return false;
    }
    pubsub_deliver_bundle(p);
    eviction->has_begun = true;
    p->unforgotten = topic_after(p, t);
    p->work_queue.steps += t->id.name.size;
    if (t->id.kind == TOPIC_SHARD_CHANNEL &&
        slot_set_has(&eviction->slots, slot_of_key(t->id.name)) &&
        !evict_from(p, t, eviction->whose)) {
        p->unforgotten = t;
    }
    return true;
}

/* ---- announcing ------------------------------------------------------------------------------ */

/* Each pattern has the whole budget of steps, because the channel's name is short. */
static bool reaches(const struct pubsub_announcement *a, const struct topic *pattern)
{
    struct bytes name = pattern->id.name;
    bool is_wildcard = name.size > 0 && (name.data[0] == '*' || name.data[0] == '?');
    uint64_t steps = 0;
    return (a->reaches_wildcards || !is_wildcard) && topic_matches(pattern, a->channel, &steps);
}

static void announce_to(struct pubsub *p, struct topic *t, const struct pubsub_announcement *a)
{
    struct buf text = buf_empty(LIMIT_MESSAGE_BYTES);
    pubsub_deliver_bundle(p);
    list_each(link, &t->subscriptions) {
        struct subscriptions *all = owner_of(link);
        size_t index = 0;
        while (!list_is_empty(&all->link) && a->write(a->ctx, all->subscriber, index++, &text)) {
            subscribers_write_frame(&p->frame, t, a->channel, buf_bytes(&text));
            if (!p->options.events->deliver(all->subscriber, &p->frame)) {
                list_remove(&all->link);
            }
            buf_clear(&p->frame, PUBSUB_BYTES_KEPT);
            buf_clear(&text, PUBSUB_BYTES_KEPT);
        }
    }
    buf_deinit(&text);
}

void pubsub_announce(struct pubsub *p, const struct pubsub_announcement *a)
{
    struct topic *t = topic_find(p, (struct topic_name){TOPIC_CHANNEL, a->channel});
    if (t != NULL) {
        announce_to(p, t, a);
    }
    list_each(link, &p->by_kind[TOPIC_PATTERN]) {
        t = topic_of(link);
        if (!list_is_empty(&t->subscriptions) && reaches(a, t)) {
            announce_to(p, t, a);
        }
    }
}

bool pubsub_is_awaited(struct pubsub *p, const struct pubsub_announcement *a)
{
    list_each(link, &p->by_kind[TOPIC_PATTERN]) {
        if (reaches(a, topic_of(link))) {
            return true;
        }
    }
    return pubsub_subscribers_of(p, (struct topic_name){TOPIC_CHANNEL, a->channel}) > 0;
}
