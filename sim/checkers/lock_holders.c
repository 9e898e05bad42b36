#include "sim/checkers/lock_holders.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"

void ledger_init(struct ledger *l, struct world *world)
{
    *l = (struct ledger){.world = world};
    list_init(&l->holdings);
    for (unsigned i = 0; i < LEDGER_NAMES; i++) {
        list_init(&l->locks[i].claims);
    }
}

static struct ledger_claim *claim_of(const struct list *link)
{
    return container_of(link, struct ledger_claim, link);
}

void ledger_deinit(struct ledger *l)
{
    struct list *link = NULL;
    while ((link = list_take_first(&l->holdings)) != NULL) {
        mem_free(container_of(link, struct holding, link));
    }
    for (unsigned i = 0; i < LEDGER_NAMES; i++) {
        while ((link = list_take_first(&l->locks[i].claims)) != NULL) {
            mem_free(claim_of(link));
        }
    }
}

/* Lists have their newest items first, because most searches are for those. */
struct holding *ledger_add_holding(struct ledger *l, const struct holding *holding)
{
    struct holding *copy = mem_alloc(sizeof *copy);
    *copy = *holding;
    list_insert_before(l->holdings.next, &copy->link);
    return copy;
}

static void fail(const struct ledger *l, const struct ledger_claim *c, const char *what)
{
    world_fail(l->world,
               "claim %" PRIu64 " of %s to " LEDGER_NAME " with token %" PRIu64 " %s",
               c->number,
               c->holding->id,
               c->name,
               c->token,
               what);
}

/* ---- what clients know ----------------------------------------------------------------------- */

struct ledger_claim *ledger_find(const struct ledger *l, unsigned name, uint64_t token)
{
    list_each(link, &l->locks[name].claims) {
        if (token != 0 && claim_of(link)->token == token) {
            return claim_of(link);
        }
    }
    return NULL;
}

bool ledger_is_held_by(const struct ledger *l, unsigned name, const struct holding *holding)
{
    list_each(link, &l->locks[name].claims) {
        if (claim_of(link)->holding == holding && !ledger_has_ended(claim_of(link))) {
            return true;
        }
    }
    return false;
}

bool ledger_was_free(const struct ledger *l, unsigned name, uint64_t since_us)
{
    const struct ledger_lock *lock = &l->locks[name];
    return lock->holders == 0 && !lock->may_be_delayed && lock->freed_us < since_us;
}

static void check_promise(const struct ledger *l, const struct ledger_claim *c)
{
    if (c->ended_us < c->promised_us && !c->is_excused) {
        fail(l, c, "ends before the time that was confirmed to its client");
    }
}

void ledger_promise(struct ledger *l, struct ledger_claim *c, uint64_t from_us, uint64_t ms)
{
    uint64_t until_us = from_us + ledger_reliable_us(ms);
    c->promised_us = MAX(c->promised_us, until_us);
    check_promise(l, c);
}

void ledger_begin_break(struct ledger *l, unsigned name)
{
    l->locks[name].breaks++;
    l->locks[name].closed_us = 0;
}

void ledger_end_break(struct ledger *l, unsigned name)
{
    ensure(l->locks[name].breaks > 0);
    l->locks[name].breaks--;
}

/* ---- what replicas do ------------------------------------------------------------------------ */

static bool are_all_readers(const struct ledger_lock *lock)
{
    list_each(link, &lock->claims) {
        if (!ledger_has_ended(claim_of(link)) && !claim_of(link)->holding->is_shared) {
            return false;
        }
    }
    return true;
}

static void see_grant(struct ledger *l, struct ledger_claim *c)
{
    struct ledger_lock *lock = &l->locks[c->name];
    unsigned permits = c->name == LEDGER_SEMAPHORE ? LEDGER_PERMITS : 1;
    if (lock->last_granted != NULL && c->token <= lock->last_granted->token) {
        fail(l, c, "has no higher token than the one before");
    }
    if (++lock->holders > permits && !are_all_readers(lock)) {
        fail(l, c, "is one holder too many");
    }
    if (l->world->now_us < lock->closed_us) {
        fail(l, c, "is granted during a delay");
    }
    c->granted_us = l->world->now_us;
    lock->last_granted = c;
    lock->may_be_delayed = false;
}

/* A grant that no client has been told of may be given back by its gateway. */
static void see_end(struct ledger *l, struct ledger_claim *c, enum lock_event end)
{
    struct ledger_lock *lock = &l->locks[c->name];
    bool is_lost = end == LOCK_EVENT_LOST;
    lock->holders--;
    l->lost += is_lost ? 1 : 0;
    lock->may_be_delayed = lock->may_be_delayed || (is_lost && c->holding->delay_ms > 0);
    c->ended_us = lock->freed_us = l->world->now_us;
    c->end = end;
    c->is_excused = is_lost ? lock->breaks > 0 : c->is_releasing || c->holding->is_closing;
    if (!is_lost && !c->is_excused && c->promised_us > 0) {
        fail(l, c, "is released, but not by its holder");
    }
    check_promise(l, c);
    uint64_t closed_us = c->ended_us + ledger_reliable_us(c->holding->delay_ms);
    if (is_lost && lock->breaks == 0 && closed_us > lock->closed_us) {
        lock->closed_us = closed_us;
    }
}

static struct holding *find_holding(const struct ledger *l, struct bytes id)
{
    list_each(link, &l->holdings) {
        struct holding *holding = container_of(link, struct holding, link);
        if (bytes_equal_text(id, holding->id)) {
            return holding;
        }
    }
    return NULL;
}

/* A waiter that has been passed over shows when it is granted or leaves. */
static void see_claim(struct ledger *l, unsigned name, const struct lock_notice *notice)
{
    struct ledger_lock *lock = &l->locks[name];
    struct holding *holding = find_holding(l, notice->owner);
    bool is_granted = notice->event == LOCK_EVENT_GRANTED;
    if (holding == NULL || (!is_granted && notice->event != LOCK_EVENT_LEFT)) {
        world_fail(l->world, "claim %" PRIu64 " comes from nowhere", notice->number);
        return;
    }
    struct ledger_claim *c = mem_alloc(sizeof *c);
    *c = (struct ledger_claim){
        .holding = holding,
        .name = name,
        .number = notice->number,
        .token = notice->token,
        .ended_us = is_granted ? LEDGER_NEVER : l->world->now_us,
        .end = LOCK_EVENT_LEFT,
    };
    list_insert_before(lock->claims.next, &c->link);
    if ((holding->wanted >> name & 1) == 0) {
        fail(l, c, "exists although its owner was refused");
    }
    if (lock->last_granted != NULL && c->number < lock->last_granted->number) {
        fail(l, c, "was overtaken in the queue");
    }
    l->left += is_granted ? 0 : 1;
    if (is_granted) {
        see_grant(l, c);
    }
}

static struct ledger_claim *find_number(const struct ledger_lock *lock, uint64_t number)
{
    list_each(link, &lock->claims) {
        if (claim_of(link)->number == number) {
            return claim_of(link);
        }
    }
    return NULL;
}

const struct ledger_claim *ledger_see(struct ledger *l, const struct lock_notice *notice)
{
    unsigned name = (unsigned)(notice->name.data[notice->name.size - 1] - '0');
    ensure(name < LEDGER_NAMES);
    struct ledger_claim *c = find_number(&l->locks[name], notice->number);
    bool is_end = notice->event == LOCK_EVENT_RELEASED || notice->event == LOCK_EVENT_LOST;
    if (c != NULL &&
        (c->token != notice->token || !bytes_equal_text(notice->owner, c->holding->id) ||
         (is_end && ledger_has_ended(c) && c->end != notice->event))) {
        fail(l, c, "is not the same whenever it is applied");
        return NULL;
    }
    if (c != NULL && (!is_end || ledger_has_ended(c))) {
        return NULL;
    }
    world_trace(l->world,
                LEDGER_NAME " has event %d for claim %" PRIu64 " of %.*s with token %" PRIu64,
                name,
                notice->event,
                notice->number,
                (int)notice->owner.size,
                (const char *)notice->owner.data,
                notice->token);
    if (c == NULL) {
        see_claim(l, name, notice);
    } else {
        see_end(l, c, notice->event);
    }
    return c;
}
