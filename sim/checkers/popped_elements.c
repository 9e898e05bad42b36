#include "sim/checkers/popped_elements.h"

#include <inttypes.h>

#include "sim/checkers/excuses.h"

#define NOBODY UINT32_MAX
/* A timeout may seem this much too short, as a node's clock drifts and is read once in a turn. */
#define EARLY_US (2 * MS_US)

/* A stay is the time of an element in one key. Its ends are the numbers of calls, or NOBODY. */
struct stay {
    uint32_t key;
    uint32_t giver;
    uint32_t taker; /* The last read takes what is left. */
};

/* An element stays in the key that it was pushed to, and then perhaps in KEY_MOVED. */
struct element {
    struct stay stays[2];
};

static struct queue_op *call_at(const struct handouts *h, size_t number)
{
    return (struct queue_op *)(void *)h->calls.data + number;
}

static uint32_t call_count(const struct handouts *h)
{
    return (uint32_t)(h->calls.size / sizeof(struct queue_op));
}

static struct element *element_at(const struct handouts *h, size_t number)
{
    return (struct element *)(void *)h->elements.data + number;
}

static uint32_t element_count(const struct handouts *h)
{
    return (uint32_t)(h->elements.size / sizeof(struct element));
}

static const struct queue_op *push_of(const struct handouts *h, uint32_t element)
{
    return call_at(h, element_at(h, element)->stays[0].giver);
}

/* Returns the stay that the element can have in the key, or NULL. */
static struct stay *stay_in(const struct handouts *h, uint32_t element, uint32_t key)
{
    struct stay *stay = &element_at(h, element)->stays[key == KEY_MOVED ? 1 : 0];
    return stay->key == key ? stay : NULL;
}

void handouts_init(struct handouts *h, struct world *world)
{
    *h = (struct handouts){.world = world};
    buf_init(&h->calls, SIZE_MAX / 2);
    buf_init(&h->elements, SIZE_MAX / 2);
}

void handouts_deinit(struct handouts *h)
{
    buf_deinit(&h->calls);
    buf_deinit(&h->elements);
}

/* ---- recording ------------------------------------------------------------------------------- */

void handouts_begin(struct handouts *h, struct queue_op *c)
{
    c->number = call_count(h);
    c->first_element = element_count(h);
    buf_append(&h->calls, c, sizeof *c);
    for (uint32_t i = 0; c->verb == VERB_PUSH && i < c->count; i++) {
        struct element e = {{{c->keys[0], c->number, NOBODY}, {KEY_MOVED, NOBODY, NOBODY}}};
        e.stays[c->keys[0] == KEY_MOVED ? 1 : 0].giver = c->number;
        buf_append(&h->elements, &e, sizeof e);
    }
}

static void fail(const struct handouts *h, uint32_t call, const char *what, uint32_t element)
{
    world_fail(h->world, "call %" PRIu32 " %s element %" PRIu32, call, what, element);
}

static void hand_out(struct handouts *h, const struct queue_op *c, uint32_t key, uint32_t element)
{
    struct stay *stay = element < element_count(h) ? stay_in(h, element, key) : NULL;
    world_trace(h->world, "call %" PRIu32 " gets element %" PRIu32, c->number, element);
    if (stay == NULL) {
        fail(h, c->number, "gets the invented", element);
    } else if (stay->taker != NOBODY) {
        fail(h, c->number, "is the second to get", element);
    } else {
        stay->taker = c->number;
        if (queue_op_is_move(c)) {
            element_at(h, element)->stays[1].giver = c->number;
        }
    }
}

void handouts_end(struct handouts *h, const struct queue_op *c, const struct haul *haul)
{
    *call_at(h, c->number) = *c;
    for (uint32_t i = 0; i < c->given; i++) {
        hand_out(h, c, haul->key, ((const uint32_t *)(const void *)haul->elements.data)[i]);
    }
    tally_add(&h->served, h->world, queue_op_is_blocking(c) && c->given > 0 ? 1 : 0);
}

/* ---- no element is lost, or popped for a closed connection ----------------------------------- */

static bool is_given(const struct handouts *h, const struct stay *stay)
{
    return stay->giver != NOBODY && call_at(h, stay->giver)->fate == FATE_TOLD;
}

static bool is_seen_moved(const struct element *e)
{
    return e->stays[0].key != KEY_MOVED && e->stays[1].taker != NOBODY;
}

/* Returns whether the element was certainly in the key, and has left it without a reply. */
static bool is_missing(const struct handouts *h, uint32_t element, uint32_t key)
{
    const struct stay *stay = stay_in(h, element, key);
    return stay != NULL && stay->taker == NOBODY &&
           (is_given(h, stay) || is_seen_moved(element_at(h, element)));
}

/* No notice can have come for a call if none of its keys has ever had an element. */
static bool may_be_noticed(const struct handouts *h, const struct queue_op *c, uint64_t by_us)
{
    for (uint32_t i = 0; i < element_count(h) && push_of(h, i)->sent_us <= by_us; i++) {
        if (queue_op_has_key(c, element_at(h, i)->stays[0].key)) {
            return true;
        }
    }
    return queue_op_has_key(c, KEY_MOVED);
}

/* Returns whether the call may, without saying so, have popped what was pushed at that time. */
static bool may_have_popped(const struct handouts *h,
                            const struct fault_free *fault_free,
                            const struct queue_op *c,
                            uint64_t pushed_us)
{
    if (!queue_op_is_pop(c) || c->fate != FATE_UNKNOWN) {
        return false;
    }
    if (c->is_answered || !queue_op_is_blocking(c)) {
        return true;
    }
    uint64_t over_us = sim_conn_over_us(c->conn);
    return may_be_noticed(h, c, over_us) &&
           pushed_us <= fault_free_for(fault_free, over_us, PROMPT_US);
}

/* The elements that are missing from this one on need as many pops that can have taken them. */
static void check_missing(const struct handouts *h,
                          const struct fault_free *fault_free,
                          uint32_t element,
                          uint32_t key)
{
    uint64_t missing = 0;
    uint64_t excused = 0;
    for (uint32_t i = element; i < element_count(h); i++) {
        missing += is_missing(h, i, key) ? 1 : 0;
    }
    for (uint32_t i = 0; i < call_count(h) && excused < missing; i++) {
        const struct queue_op *c = call_at(h, i);
        if (queue_op_has_key(c, key) &&
            may_have_popped(h, fault_free, c, push_of(h, element)->sent_us)) {
            excused += c->count;
        }
    }
    if (missing > 0 && !excuse_if(EXCUSE_LOST_POP, excused >= missing)) {
        world_fail(h->world,
                   "element %" PRIu32 " of key %" PRIu32
                   " or a later one is lost, or was popped for a closed connection",
                   element,
                   key);
    }
}

static void check_element(const struct handouts *h,
                          const struct fault_free *fault_free,
                          uint32_t element)
{
    const struct element *e = element_at(h, element);
    uint32_t taker = e->stays[0].taker;
    for (unsigned i = 0; i < 2; i++) {
        if (e->stays[i].taker != NOBODY && push_of(h, element)->fate == FATE_REFUSED) {
            fail(h, e->stays[i].taker, "gets the refused", element);
        }
        if (is_missing(h, element, e->stays[i].key)) {
            check_missing(h, fault_free, element, e->stays[i].key);
        }
    }
    if (is_seen_moved(e) && taker != NOBODY && !queue_op_is_move(call_at(h, taker))) {
        fail(h, taker, "and a move have both got", element);
    }
}

/* ---- nil is true, and nobody sleeps beside an element ---------------------------------------- */

/* The client of a machine that has lost power may wait on for seconds. */
static uint64_t waited_until_us(const struct queue_op *c)
{
    return MIN(c->ended_us, sim_conn_over_us(c->conn));
}

static bool is_nil(const struct queue_op *c)
{
    return queue_op_is_pop(c) && c->fate == FATE_TOLD && c->given == 0;
}

static void check_beside(const struct handouts *h,
                         const struct fault_free *fault_free,
                         const struct queue_op *c,
                         uint32_t element,
                         const struct stay *stay)
{
    if (stay == NULL || !is_given(h, stay) || stay->taker == NOBODY) {
        return;
    }
    const struct queue_op *taker = call_at(h, stay->taker);
    uint64_t there_us = call_at(h, stay->giver)->ended_us;
    if (is_nil(c) && there_us < c->sent_us && c->ended_us < taker->sent_us) {
        fail(h, c->number, "is told nil in spite of", element);
    }
    uint64_t from_us = MAX(there_us, c->sent_us);
    uint64_t to_us = MIN(waited_until_us(c), taker->ended_us);
    if (from_us + PROMPT_US < to_us && fault_free_for(fault_free, from_us, PROMPT_US) < to_us) {
        fail(h, c->number, "sleeps beside", element);
    }
}

static void check_timeout(const struct handouts *h,
                          const struct fault_free *fault_free,
                          const struct queue_op *c)
{
    uint64_t due_us = c->sent_us + c->timeout_ms * MS_US;
    if (is_nil(c) && (c->timeout_ms == 0 || c->ended_us + EARLY_US < due_us)) {
        world_fail(h->world, "call %" PRIu32 " is told nil before its time is up", c->number);
    }
    if (c->timeout_ms > 0 && fault_free_for(fault_free, due_us, PROMPT_US) < waited_until_us(c)) {
        world_fail(h->world, "call %" PRIu32 " sleeps on after its time is up", c->number);
    }
}

static void check_pop(const struct handouts *h,
                      const struct fault_free *fault_free,
                      const struct queue_op *c)
{
    if (queue_op_is_blocking(c)) {
        check_timeout(h, fault_free, c);
    }
    if (!is_nil(c) && c->sent_us + PROMPT_US > c->ended_us) {
        return;
    }
    for (uint32_t element = 0; element < element_count(h); element++) {
        for (unsigned i = 0; i < c->key_count; i++) {
            check_beside(h, fault_free, c, element, stay_in(h, element, c->keys[i]));
        }
    }
}

/* ---- a pop takes from the first key that has elements ---------------------------------------- */

/* The pop has happened after both it and the push of its element were sent. */
static void check_priority(const struct handouts *h, const struct stay *taken)
{
    if (taken->taker == NOBODY || taken->giver == NOBODY) {
        return;
    }
    const struct queue_op *c = call_at(h, taken->taker);
    uint64_t pushed_us = call_at(h, taken->giver)->sent_us;
    uint64_t from_us = MAX(pushed_us, c->sent_us);
    for (unsigned i = 0; i < c->key_count && c->keys[i] != taken->key; i++) {
        for (uint32_t element = 0; element < element_count(h); element++) {
            const struct stay *stay = stay_in(h, element, c->keys[i]);
            if (stay != NULL && is_given(h, stay) && stay->taker != NOBODY &&
                call_at(h, stay->giver)->ended_us < from_us &&
                c->ended_us < call_at(h, stay->taker)->sent_us) {
                fail(h, c->number, "pops from a later key in spite of", element);
            }
        }
    }
}

void handouts_check(const struct handouts *h, const struct fault_free *fault_free)
{
    for (uint32_t i = 0; i < element_count(h); i++) {
        check_element(h, fault_free, i);
        check_priority(h, &element_at(h, i)->stays[0]);
        check_priority(h, &element_at(h, i)->stays[1]);
    }
    for (uint32_t i = 0; i < call_count(h); i++) {
        if (queue_op_is_pop(call_at(h, i))) {
            check_pop(h, fault_free, call_at(h, i));
        }
    }
}
