/*
 * This file is the leader's side. It keeps a queue of registrations for each name, and sends
 * notices to as many of the oldest as there are elements for (WAIT-3).
 *
 *   REGISTER ─► queued ─(enough is left for it)─► promised ─(time is up)─► passed over
 *
 * A LEAVE, another REGISTER or the end of its link removes a registration in any of these states.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "messaging/wait/waits_internal.h"

/* No event says that a transaction has left a key as it was, so the key is looked at this often. */
#define UNSETTLED_MS 2u
/* Polling is costly, so a leader has room for the full shares of several gateways (MEM-7). */
#define LEADER_SHARES 4u

struct wait_queue {
    struct list service_link;
    struct list link;   /* in waits.changed or waits.unsettled, or in neither */
    struct omap queued; /* ticket, node and id → struct registration without a notice */
    struct list fresh;  /* those of them that have not been told their ticket */
    uint64_t promised;  /* what the registrations with a notice want together */
    uint64_t passing;   /* those of them that want nothing, as they put back what they take */
    uint64_t count;     /* registrations, with or without one */
    uint64_t taken;     /* what was promised to those that have left since the last write */
    uint64_t taken_lapses_us;
    bool is_unknown;          /* The last look has found nothing out. */
    bool has_offered_expired; /* Expired elements are offered once, as the pop may leave them. */
    uint16_t group;
    size_t name_size;
    uint8_t name[];
};

/* The key of a registration sorts by ticket. Its end is the key in waits.registrations. */
enum key_field {
    KEY_TICKET_TERM = 0,
    KEY_TICKET_SERIAL = 8,
    KEY_NODE = 16,
    KEY_ID = 20,
    KEY_BYTES = 28,
};

struct registration {
    struct list link; /* in its queue's `fresh`, in waits.promises or passed_over, or in none */
    struct wait_queue *queue;
    uint64_t promised_us;
    uint32_t wanted;
    bool has_notice;
    bool is_passed_over;
    uint8_t key[KEY_BYTES];
};

static struct registration *registration_of(struct list *link)
{
    return container_of(link, struct registration, link);
}

/* This is computed anew each time: a leader that has just started may not know the distances. */
static uint64_t lapses_us(const struct waits *w, const struct registration *r)
{
    uint64_t promise_ms = env_patience_ms(w->options.env, WAIT_PROMISE_MS, WAIT_PROMISE_TRIPS);
    return r->promised_us + promise_ms * MS_US;
}

static struct bytes ticket_key(const struct registration *r)
{
    return bytes_of(r->key, KEY_BYTES);
}

static struct bytes id_key(const uint8_t key[KEY_BYTES])
{
    return bytes_of(key + KEY_NODE, KEY_BYTES - KEY_NODE);
}

static struct bytes write_id_key(uint8_t key[KEY_BYTES], uint32_t node, uint64_t id)
{
    put_u32_be(key + KEY_NODE, node);
    put_u64_be(key + KEY_ID, id);
    return id_key(key);
}

static uint32_t node_of(const struct registration *r)
{
    return get_u32_be(r->key + KEY_NODE);
}

static struct bytes name_of(const struct wait_queue *q)
{
    return bytes_of(q->name, q->name_size);
}

/* ---- queues ---------------------------------------------------------------------------------- */

static void mark_changed(struct waits *w, struct wait_queue *q)
{
    list_remove(&q->link);
    list_append(&w->changed, &q->link);
}

static struct wait_queue *queue_create(struct waits *w, uint16_t group, struct bytes name)
{
    struct wait_queue *q = mem_alloc_zero(sizeof *q + name.size);
    q->group = group;
    q->name_size = name.size;
    memcpy(q->name, name.data, name.size);
    list_init(&q->link);
    list_init(&q->fresh);
    omap_init(&q->queued);
    list_append(&w->services[group].queues, &q->service_link);
    omap_put_pointer(&w->queues, name, q);
    return q;
}

static void queue_destroy(struct waits *w, struct wait_queue *q)
{
    list_remove(&q->link);
    list_remove(&q->service_link);
    omap_remove(&w->queues, name_of(q));
    omap_deinit(&q->queued);
    mem_free(q);
}

bool waits_has_queues(const struct waits *w)
{
    return w->queues.count > 0;
}

void waits_filled(struct waits *w, struct bytes name)
{
    struct wait_queue *q = omap_get_pointer(&w->queues, name);
    if (q != NULL) {
        q->taken = 0;
        q->has_offered_expired = false;
        mark_changed(w, q);
    }
}

static enum wait_stage stage_of(const struct wait_queue *q)
{
    if (q->promised + q->passing > 0 || q->is_unknown || !list_is_empty(&q->link)) {
        return WAIT_WAKING;
    }
    return q->count > q->queued.count ? WAIT_PASSED_OVER : WAIT_ASLEEP;
}

enum wait_stage waits_stage(const struct waits *w, struct bytes name)
{
    const struct wait_queue *q = omap_get_pointer(&w->queues, name);
    return q != NULL ? stage_of(q) : WAIT_NOBODY;
}

enum wait_stage waits_stage_of_all(const struct waits *w, struct bytes prefix)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    enum wait_stage stage = omap_get(&w->filled, prefix, &item) ? WAIT_WAKING : WAIT_NOBODY;
    bool has_more = omap_seek_at(&w->queues, prefix, &at, &item);
    while (has_more && stage != WAIT_WAKING && bytes_has_prefix(item.key, prefix)) {
        enum wait_stage of_queue = stage_of(omap_pointer_of(&item));
        stage = MAX(stage, of_queue);
        has_more = omap_next(&w->queues, &at, &item);
    }
    return stage;
}

/* The queues are found only once in a turn, because a key may have many, and many writes. */
void waits_filled_all(struct waits *w, struct bytes prefix)
{
    struct omap_item item;
    if (omap_seek(&w->queues, prefix, &item) && bytes_has_prefix(item.key, prefix)) {
        omap_put(&w->filled, prefix, NULL);
    }
}

static void mark_filled(struct waits *w)
{
    struct omap_item prefix;
    for (const struct omap_node *next = NULL; omap_next(&w->filled, &next, &prefix);) {
        const struct omap_node *at = NULL;
        struct omap_item item;
        bool has_more = omap_seek_at(&w->queues, prefix.key, &at, &item);
        while (has_more && bytes_has_prefix(item.key, prefix.key)) {
            waits_filled(w, item.key);
            has_more = omap_next(&w->queues, &at, &item);
        }
    }
    omap_deinit(&w->filled);
}

uint32_t waits_count_queued(const struct waits *w, struct bytes name, uint32_t node)
{
    const struct wait_queue *q = omap_get_pointer(&w->queues, name);
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint32_t count = 0;
    while (q != NULL && omap_next(&q->queued, &at, &item)) {
        count += node_of(omap_pointer_of(&item)) == node ? 1 : 0;
    }
    return count;
}

/* ---- registrations --------------------------------------------------------------------------- */

static void take_back_promise(struct registration *r)
{
    r->queue->promised -= r->wanted;
    r->queue->passing -= r->wanted == 0 ? 1 : 0;
}

/* What was promised to it, or what it has kept those behind it from, may now go to another. */
static void registration_destroy(struct waits *w, struct registration *r)
{
    struct wait_queue *q = r->queue;
    struct wait_load *load = &w->loads[node_of(r)];
    load->count--;
    load->bytes -= q->name_size;
    if (!r->has_notice) {
        omap_remove(&q->queued, ticket_key(r));
    } else if (!r->is_passed_over) {
        take_back_promise(r);
    }
    list_remove(&r->link);
    omap_remove(&w->registrations, id_key(r->key));
    mem_free(r);
    if (--q->count == 0) {
        queue_destroy(w, q);
    } else {
        mark_changed(w, q);
    }
}

static void answer(struct waits *w, const struct registration *r, enum wait_record_type type)
{
    struct wait_record record = {
        .type = type,
        .group = r->queue->group,
        .term = w->services[r->queue->group].term,
        .id = get_u64_be(r->key + KEY_ID),
        .ticket = {get_u64_be(r->key + KEY_TICKET_TERM), get_u64_be(r->key + KEY_TICKET_SERIAL)},
    };
    waits_tell(w, node_of(r), &record);
}

static void enqueue(struct waits *w, uint32_t node, const struct wait_record *record)
{
    struct wait_queue *q = omap_get_pointer(&w->queues, record->name);
    struct registration *r = mem_alloc_zero(sizeof *r);
    bool is_fresh = record->ticket.term == 0;
    r->queue = q != NULL ? q : queue_create(w, record->group, record->name);
    if (r->queue->group < record->group) {
        /* This node leads parent and child, and some gateway has not heard of the split yet. */
        r->queue->group = record->group;
        list_remove(&r->queue->service_link);
        list_append(&w->services[record->group].queues, &r->queue->service_link);
    }
    r->wanted = record->wanted;
    uint64_t term = w->services[r->queue->group].term;
    put_u64_be(r->key + KEY_TICKET_TERM, is_fresh ? term : record->ticket.term);
    put_u64_be(r->key + KEY_TICKET_SERIAL, is_fresh ? ++w->serial_last : record->ticket.serial);
    omap_put_pointer(&w->registrations, write_id_key(r->key, node, record->id), r);
    omap_put_pointer(&r->queue->queued, ticket_key(r), r);
    list_init(&r->link);
    if (is_fresh) {
        list_append(&r->queue->fresh, &r->link);
    }
    r->queue->count++;
    w->loads[node].count++;
    w->loads[node].bytes += record->name.size;
    mark_changed(w, r->queue);
}

static struct registration *registration_find(struct waits *w, uint32_t node, uint64_t id)
{
    uint8_t key[KEY_BYTES];
    return omap_get_pointer(&w->registrations, write_id_key(key, node, id));
}

void queues_leave(struct waits *w, uint32_t node, uint64_t id)
{
    struct registration *r = registration_find(w, node, id);
    if (r == NULL) {
        return;
    }
    if (r->has_notice && !r->is_passed_over) {
        r->queue->taken += r->wanted;
        r->queue->taken_lapses_us = lapses_us(w, r);
    }
    registration_destroy(w, r);
}

static bool has_memory(const struct waits *w)
{
    uint64_t bytes = w->registrations.count * WAIT_REGISTRATION_BYTES +
                     w->queues.count * WAIT_QUEUE_BYTES + 2 * w->queues.bytes;
    return capacity_has_memory(w->options.capacity,
                               memory_share(w->options.env, SHARE_WAITS),
                               bytes / LEADER_SHARES);
}

void queues_register(struct waits *w, uint32_t node, const struct wait_record *record)
{
    if (record->term != w->services[record->group].term) {
        return; /* The gateway will hear of the next leader, and register there. */
    }
    struct registration *old = registration_find(w, node, record->id);
    if (old != NULL) {
        registration_destroy(w, old);
    }
    if (has_memory(w) &&
        w->loads[node].count < capacity_of_peer(w->options.capacity, LIMIT_WAIT_KEYS) &&
        w->loads[node].bytes + record->name.size <=
            capacity_of_peer(w->options.capacity, LIMIT_WAIT_KEYS_BYTES)) {
        enqueue(w, node, record);
        return;
    }
    /* Other gateways or groups that it wrongly believes to lead take the room: the waiter polls. */
    struct wait_record notice = *record;
    notice.type = WAIT_NOTICE;
    notice.name = (struct bytes){0};
    waits_tell(w, node, &notice);
}

/* ---- notices --------------------------------------------------------------------------------- */

static void promise(struct waits *w, struct registration *r)
{
    omap_remove(&r->queue->queued, ticket_key(r));
    r->queue->promised += r->wanted;
    r->queue->passing += r->wanted == 0 ? 1 : 0;
    r->has_notice = true;
    r->promised_us = env_now_us(w->options.env);
    list_remove(&r->link);
    list_append(&w->promises, &r->link);
    waits_wake_at(w, lapses_us(w, r));
    answer(w, r, WAIT_NOTICE);
}

/* Waiters with notices race, so none gets one if it could leave nothing to an older one. */
static bool may_promise(const struct wait_queue *q, const struct registration *r, uint64_t count)
{
    bool is_first = q->promised == 0 && q->passing == 0;
    return is_first || q->promised + r->wanted + (q->passing > 0 ? 1 : 0) <= count;
}

static void promise_elements(struct waits *w, struct wait_queue *q, uint64_t count)
{
    struct registration *r = NULL;
    while (count > q->promised && (r = omap_seek_pointer(&q->queued, bytes_of_text(""))) != NULL &&
           may_promise(q, r, count)) {
        promise(w, r);
    }
}

/* A new waiter for the wrong thing gets a notice, so that its command can report the error. */
static void answer_fresh(struct waits *w, struct wait_queue *q, bool is_wrong)
{
    list_drain(link, &q->fresh) {
        if (is_wrong) {
            promise(w, registration_of(link));
        } else {
            answer(w, registration_of(link), WAIT_TICKET);
        }
    }
}

/*
 * A pop over several groups is answered before it is applied. A notice for what it has taken would
 * let the next waiter overtake older ones at its other keys.
 */
static uint64_t count_left(struct waits *w, struct wait_queue *q, struct wait_available available)
{
    if (!available.is_unsettled || env_now_us(w->options.env) >= q->taken_lapses_us) {
        q->taken = 0;
    }
    return available.count > q->taken ? available.count - q->taken : 0;
}

static void serve(struct waits *w, struct wait_queue *q)
{
    struct wait_available available = w->options.available(w->options.owner, q->group, name_of(q));
    q->is_unknown = available.is_unknown;
    if (available.is_unknown) {
        return;
    }
    if (!available.is_expired || !q->has_offered_expired) {
        uint64_t asleep = q->queued.count;
        promise_elements(w, q, count_left(w, q, available));
        q->has_offered_expired = available.is_expired && q->queued.count < asleep;
    }
    if (!available.is_unsettled) {
        answer_fresh(w, q, available.is_wrong);
    } else if (!list_is_empty(&q->fresh) || q->taken > 0) {
        list_remove(&q->link);
        list_append(&w->unsettled, &q->link);
        waits_wake_at(w, env_now_us(w->options.env) + (uint64_t)UNSETTLED_MS * MS_US);
    }
}

void queues_serve(struct waits *w)
{
    mark_filled(w);
    list_drain(link, &w->changed) {
        struct wait_queue *q = container_of(link, struct wait_queue, link);
        if (q->queued.count > 0 && w->services[q->group].opens_us == 0) {
            serve(w, q);
        }
    }
}

/* ---- leadership ------------------------------------------------------------------------------ */

static void open_service(struct waits *w, struct wait_service *service)
{
    service->opens_us = 0;
    list_each(link, &service->queues) {
        mark_changed(w, container_of(link, struct wait_queue, service_link));
    }
}

static void stop_awaiting(struct waits *w, struct wait_service *service, uint32_t node)
{
    service->is_awaited[node] = false;
    if (service->opens_us != 0 &&
        memchr(service->is_awaited, true, (size_t)w->channel.last + 1) == NULL) {
        open_service(w, service);
    }
}

void queues_hear_registered(struct waits *w, uint32_t node, const struct wait_record *record)
{
    if (record->term == w->services[record->group].term) {
        stop_awaiting(w, &w->services[record->group], node);
    }
}

static void announce(struct waits *w, uint32_t node, uint32_t group)
{
    struct wait_record record = {
        .type = WAIT_LEADS,
        .group = (uint16_t)group,
        .term = w->services[group].term,
    };
    waits_tell(w, node, &record);
}

static void clear_noticed(struct waits *w, struct list *noticed, uint32_t group)
{
    struct list *next = NULL;
    for (struct list *link = noticed->next; link != noticed; link = next) {
        next = link->next;
        if (registration_of(link)->queue->group == group) {
            registration_destroy(w, registration_of(link));
        }
    }
}

static void clear_service(struct waits *w, uint32_t group)
{
    struct list *queues = &w->services[group].queues;
    clear_noticed(w, &w->promises, group);
    clear_noticed(w, &w->passed_over, group);
    while (!list_is_empty(queues)) {
        struct wait_queue *q = container_of(queues->next, struct wait_queue, service_link);
        registration_destroy(w, omap_seek_pointer(&q->queued, bytes_of_text("")));
    }
}

bool waits_is_gathering(const struct waits *w, uint32_t group)
{
    return w->services[group].term == 0 || w->services[group].opens_us != 0;
}

void waits_set_term(struct waits *w, uint32_t group, uint64_t term)
{
    struct wait_service *service = &w->services[group];
    if (service->term == term) {
        return;
    }
    clear_service(w, group);
    service->term = term;
    service->opens_us = 0;
    if (term == 0) {
        return;
    }
    uint64_t gather_ms = env_patience_ms(w->options.env, WAIT_GATHER_MS, WAIT_ANSWER_TRIPS);
    service->opens_us = env_now_us(w->options.env) + gather_ms * MS_US;
    waits_wake_at(w, service->opens_us);
    for (uint32_t node = 1; node <= w->channel.last; node++) {
        service->is_awaited[node] = channel_is_up(&w->channel, node);
        announce(w, node, group);
    }
}

/* ---- nodes and time -------------------------------------------------------------------------- */

void queues_greet_node(struct waits *w, uint32_t node)
{
    for (uint32_t g = 1; g <= w->options.slots->group_max; g++) {
        if (w->services[g].term != 0) {
            announce(w, node, g);
        }
    }
}

void queues_forget_node(struct waits *w, uint32_t node)
{
    uint8_t key[KEY_BYTES];
    while (w->loads[node].count > 0) {
        registration_destroy(w, omap_seek_pointer(&w->registrations, write_id_key(key, node, 0)));
    }
    for (uint32_t g = 1; g <= w->options.slots->group_max; g++) {
        stop_awaiting(w, &w->services[g], node);
    }
}

static void lapse_promises(struct waits *w, uint64_t now_us)
{
    while (!list_is_empty(&w->promises)) {
        struct registration *r = registration_of(w->promises.next);
        if (lapses_us(w, r) > now_us) {
            waits_wake_at(w, lapses_us(w, r));
            return;
        }
        reached("wait: a promise lapses");
        w->options.stats->waiters_passed_over++;
        take_back_promise(r);
        r->is_passed_over = true;
        list_remove(&r->link);
        list_append(&w->passed_over, &r->link);
        mark_changed(w, r->queue);
    }
}

void queues_tick(struct waits *w, uint64_t now_us)
{
    list_move_all(&w->changed, &w->unsettled);
    lapse_promises(w, now_us);
    for (uint32_t g = 1; g <= w->options.slots->group_max; g++) {
        struct wait_service *service = &w->services[g];
        if (service->opens_us > now_us) {
            waits_wake_at(w, service->opens_us);
        } else if (service->opens_us != 0) {
            reached("wait: a node has not registered in time");
            open_service(w, service);
        }
    }
}

void queues_deinit(struct waits *w)
{
    for (uint32_t g = 1; g <= w->options.slots->group_max; g++) {
        clear_service(w, g);
    }
    omap_deinit(&w->queues);
    omap_deinit(&w->filled);
    omap_deinit(&w->registrations);
}
