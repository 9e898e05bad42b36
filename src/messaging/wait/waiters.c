/*
 * This file is the gateway's side. It keeps each waiter registered at the leaders of its names,
 * again after each change of leader or link (WAIT-2), and passes notices and timeouts on.
 */
#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "messaging/wait/waits_internal.h"

/* Registrations are added to an outbox up to this size, which bounds the turns of both nodes. */
#define REGISTER_BYTES_MAX (128u * KIB)
/* A longer timeout counts as none, so that deadlines cannot overflow. It is 300 years. */
#define TIMEOUT_MS_MAX UINT64_C(10000000000000)

/* A demand is one waiter's wait for one name. */
struct demand {
    struct list link; /* in its route's `unsent` or `sent` */
    struct waiter *waiter;
    uint64_t id;
    struct wait_ticket ticket;
    struct bytes name;
    uint16_t group;
    bool was_sent;
    bool is_noticed; /* The leader sends no further notice until it is registered again. */
};

static struct bytes id_key(const uint64_t *id)
{
    return bytes_of(id, sizeof *id);
}

/* ---- registering ----------------------------------------------------------------------------- */

/* A child's leader must not hear that all are registered before they have moved (SPLIT-17). */
static void mark_route(struct waits *w, struct wait_route *route)
{
    bool is_known = (uint32_t)(route - w->routes) <= w->options.slots->group_count;
    if (is_known && route->leader != 0 && list_is_empty(&route->link)) {
        list_append(&w->unsent_routes, &route->link);
    }
}

static void register_soon(struct waits *w, struct demand *demand)
{
    struct wait_route *route = &w->routes[demand->group];
    list_remove(&demand->link);
    list_append(&route->unsent, &demand->link);
    mark_route(w, route);
}

static void register_one(struct waits *w, struct wait_route *route, struct demand *demand)
{
    struct wait_record record = {
        .type = WAIT_REGISTER,
        .group = demand->group,
        .term = route->term,
        .id = demand->id,
        .ticket = demand->ticket,
        .wanted = demand->waiter->wanted,
        .name = demand->name,
    };
    demand->was_sent = true;
    demand->is_noticed = false;
    list_remove(&demand->link);
    list_append(&route->sent, &demand->link);
    waits_tell(w, route->leader, &record);
}

static void unregister(struct waits *w, struct demand *demand)
{
    const struct wait_route *route = &w->routes[demand->group];
    struct wait_record record = {
        .type = WAIT_LEAVE,
        .group = demand->group,
        .term = route->term,
        .id = demand->id,
    };
    if (demand->was_sent) {
        waits_tell(w, route->leader, &record);
    }
    demand->was_sent = false;
}

static void register_route(struct waits *w, struct wait_route *route)
{
    while (!list_is_empty(&route->unsent)) {
        if (w->channel.links[route->leader].outbox.size > REGISTER_BYTES_MAX) {
            return;
        }
        register_one(w, route, container_of(route->unsent.next, struct demand, link));
    }
    list_remove(&route->link);
    if (route->owes_registered) {
        struct wait_record record = {
            .type = WAIT_REGISTERED,
            .group = (uint16_t)(route - w->routes),
            .term = route->term,
        };
        route->owes_registered = false;
        waits_tell(w, route->leader, &record);
    }
}

void waiters_register(struct waits *w)
{
    struct list *next = NULL;
    for (struct list *link = w->unsent_routes.next; link != &w->unsent_routes; link = next) {
        next = link->next;
        register_route(w, container_of(link, struct wait_route, link));
    }
}

/* ---- leaders --------------------------------------------------------------------------------- */

void waiters_hear_leader(struct waits *w, uint32_t node, const struct wait_record *record)
{
    struct wait_route *route = &w->routes[record->group];
    if (record->term < route->term) {
        reached("wait: a deposed leader announces itself");
        return;
    }
    route->term = record->term;
    route->leader = node;
    route->owes_registered = true;
    list_move_all(&route->sent, &route->unsent); /* Those that have been sent are the older ones. */
    list_move_all(&route->unsent, &route->sent);
    mark_route(w, route);
}

void waits_group_split(struct waits *w,
                       uint32_t child,
                       bool (*is_in)(struct slot_range range, struct bytes name))
{
    struct wait_route *parent = &w->routes[w->options.slots->parents[child]];
    struct list *lists[] = {&parent->sent, &parent->unsent};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        for (struct list *link = lists[i]->next; link != lists[i];) {
            struct demand *demand = container_of(link, struct demand, link);
            link = link->next;
            if (is_in(w->options.slots->ranges[child], demand->name)) {
                unregister(w, demand);
                demand->group = (uint16_t)child;
                register_soon(w, demand);
            }
        }
    }
    mark_route(w, &w->routes[child]);
}

void waiters_forget_node(struct waits *w, uint32_t node)
{
    for (uint32_t g = 1; g <= w->options.slots->group_max; g++) {
        if (w->routes[g].leader == node) {
            w->routes[g].leader = 0;
            list_remove(&w->routes[g].link);
        }
    }
}

/* The nearest leader answers first, but the waiter wants the first name that has something. */
static void pass_notice_on(struct waits *w, struct waiter *waiter)
{
    const struct demand *demands = waiter->demands;
    size_t first = waiter->first_noticed;
    ensure(first < waiter->demand_count);
    while (waiter->answered_count < first && demands[waiter->answered_count].ticket.term != 0) {
        waiter->answered_count++;
    }
    if (waiter->answered_count >= first ||
        demands[waiter->answered_count].group == demands[first].group) {
        deadlines_remove(&w->delays, &waiter->delay);
        waiter->noticed(waiter);
    } else if (!waiter->delay.is_set) {
        uint64_t delay_ms = env_patience_ms(w->options.env, WAIT_EARLIER_MS, WAIT_ANSWER_TRIPS);
        uint64_t due_us = env_now_us(w->options.env) + delay_ms * MS_US;
        deadlines_set(&w->delays, &waiter->delay, due_us, demands[0].id);
        waits_wake_at(w, due_us);
    }
}

void waiters_hear_answer(struct waits *w, uint32_t node, const struct wait_record *record)
{
    struct demand *demand = omap_get_pointer(&w->demands, id_key(&record->id));
    if (demand == NULL || w->routes[demand->group].leader != node ||
        w->routes[demand->group].term != record->term) {
        return;
    }
    if (demand->ticket.term == 0) {
        demand->ticket = record->ticket;
        demand->waiter->asleep_count += record->type == WAIT_TICKET ? 1 : 0;
    }
    struct waiter *waiter = demand->waiter;
    size_t index = (size_t)(demand - waiter->demands);
    if (record->type == WAIT_NOTICE) {
        demand->is_noticed = true;
        waiter->first_noticed = MIN(waiter->first_noticed, index);
    }
    if (record->type == WAIT_NOTICE || waiter->delay.is_set) {
        pass_notice_on(w, waiter);
    }
}

/* ---- waiters --------------------------------------------------------------------------------- */

/* Any node may come to lead, and then has a registration and a queue for each demand (MEM-7). */
static bool has_room(const struct waits *w, uint64_t count, uint64_t name_bytes)
{
    struct capacity c = w->options.capacity;
    uint64_t each = WAIT_DEMAND_BYTES + WAIT_REGISTRATION_BYTES + WAIT_QUEUE_BYTES;
    return count <= capacity_here(c, LIMIT_WAIT_KEYS) &&
           name_bytes <= capacity_here(c, LIMIT_WAIT_KEYS_BYTES) &&
           capacity_has_memory(c,
                               memory_least_share(w->options.env, SHARE_WAITS),
                               count * each + 3 * name_bytes);
}

bool waits_begin(struct waits *w,
                 struct waiter *waiter,
                 const struct wait_name *names,
                 size_t name_count,
                 uint64_t timeout_ms)
{
    size_t bytes = 0;
    ensure(name_count > 0);
    for (size_t i = 0; i < name_count; i++) {
        bytes += names[i].name.size;
    }
    if (!has_room(w, w->load.count + name_count, w->load.bytes + bytes)) {
        return false;
    }
    w->load.count += name_count;
    w->load.bytes += bytes;
    waiter->demands = mem_alloc(name_count * sizeof waiter->demands[0] + bytes);
    waiter->demand_count = name_count;
    waiter->asleep_count = 0;
    waiter->answered_count = 0;
    waiter->first_noticed = name_count;
    waiter->delay = (struct deadline){0};
    uint8_t *text = (uint8_t *)(waiter->demands + name_count);
    for (size_t i = 0; i < name_count; i++) {
        struct demand *demand = &waiter->demands[i];
        memcpy(text, names[i].name.data, names[i].name.size);
        *demand = (struct demand){
            .waiter = waiter,
            .id = ++w->id_last,
            .name = bytes_of(text, names[i].name.size),
            .group = (uint16_t)names[i].group,
        };
        text += demand->name.size;
        list_init(&demand->link);
        omap_put_pointer(&w->demands, id_key(&demand->id), demand);
        register_soon(w, demand);
    }
    waiter->deadline = (struct deadline){0};
    if (timeout_ms > 0 && timeout_ms <= TIMEOUT_MS_MAX) {
        uint64_t due_us = env_now_us(w->options.env) + timeout_ms * MS_US;
        deadlines_set(&w->deadlines, &waiter->deadline, due_us, waiter->demands[0].id);
        waits_wake_at(w, due_us);
    }
    return true;
}

void waits_again(struct waits *w, struct waiter *waiter)
{
    deadlines_remove(&w->delays, &waiter->delay);
    waiter->first_noticed = waiter->demand_count;
    for (size_t i = 0; i < waiter->demand_count; i++) {
        if (waiter->demands[i].is_noticed) {
            register_soon(w, &waiter->demands[i]);
        }
    }
}

void waits_end(struct waits *w, struct waiter *waiter)
{
    deadlines_remove(&w->deadlines, &waiter->deadline);
    deadlines_remove(&w->delays, &waiter->delay);
    for (size_t i = 0; i < waiter->demand_count; i++) {
        struct demand *demand = &waiter->demands[i];
        unregister(w, demand);
        list_remove(&demand->link);
        omap_remove(&w->demands, id_key(&demand->id));
        w->load.count--;
        w->load.bytes -= demand->name.size;
    }
    mem_free(waiter->demands);
    waiter->demands = NULL;
}

uint32_t waits_count_tickets(const struct waits *w, struct bytes name)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint32_t count = 0;
    while (omap_next(&w->demands, &at, &item)) {
        const struct demand *demand = omap_pointer_of(&item);
        count += demand->ticket.term != 0 && bytes_equal(demand->name, name) ? 1 : 0;
    }
    return count;
}

uint64_t waits_count_timed(const struct waits *w)
{
    return w->deadlines.count;
}

/* Removes and returns a deadline that has passed, or else sets the timer for the next. */
static struct deadline *take_due(struct waits *w, struct deadlines *set, uint64_t now_us)
{
    struct deadline *first = deadlines_first(set);
    if (first == NULL) {
        return NULL;
    }
    if (first->due_us > now_us) {
        waits_wake_at(w, first->due_us);
        return NULL;
    }
    deadlines_remove(set, first);
    return first;
}

void waiters_tick(struct waits *w, uint64_t now_us)
{
    struct deadline *due = NULL;
    while ((due = take_due(w, &w->delays, now_us)) != NULL) {
        struct waiter *waiter = container_of(due, struct waiter, delay);
        waiter->noticed(waiter);
    }
    while ((due = take_due(w, &w->deadlines, now_us)) != NULL) {
        struct waiter *waiter = container_of(due, struct waiter, deadline);
        waiter->timed_out(waiter);
    }
}
