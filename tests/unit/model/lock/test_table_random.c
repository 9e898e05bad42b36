/*
 * Runs random requests on a leader, on a replica with another clock that restarts often, and on a
 * model. They must agree, and no lease may end before the time that its owner was told.
 */
#include "base/prng.h"
#include "lock_world.h"

#define NAMES 3u
#define OWNERS 5u /* The first is a session. */
#define SEEDS 30u
#define STEPS 500u

static const char *const names[NAMES] = {"a", "b", "c"};
static const char *const owners[OWNERS] = {SESSION, "p", "q", "r", "s"};
static const uint32_t permits[NAMES] = {1, 1, 2};

struct model_claim {
    uint64_t place; /* in the queue; 0 if there is no claim */
    bool holds;
    bool is_shared;
    bool has_delay;
    uint64_t promised_us;
    struct lock_stub stub;
};

struct trial {
    struct lock_world leader;
    struct lock_world replica;
    struct prng prng;
    struct model_claim claims[NAMES][OWNERS];
    unsigned delays[NAMES];
    uint64_t place_last;
    uint64_t session; /* the number of its lease, or 0 */
    uint64_t ends;
};

/* ---- the model ------------------------------------------------------------------------------- */

static bool fits(const struct trial *t, size_t name, bool is_shared)
{
    unsigned holders = 0;
    for (const struct model_claim *c = t->claims[name]; c < t->claims[name] + OWNERS; c++) {
        holders += c->holds ? 1 : 0;
        is_shared = is_shared && (!c->holds || c->is_shared);
    }
    return t->delays[name] == 0 && (is_shared || holders < permits[name]);
}

static struct model_claim *first_waiter(struct trial *t, size_t name)
{
    struct model_claim *first = NULL;
    for (struct model_claim *c = t->claims[name]; c < t->claims[name] + OWNERS; c++) {
        first = c->place > 0 && !c->holds && (first == NULL || c->place < first->place) ? c : first;
    }
    return first;
}

static void settle(struct trial *t, size_t name)
{
    struct model_claim *c = NULL;
    while ((c = first_waiter(t, name)) != NULL && fits(t, name, c->is_shared)) {
        c->holds = true;
    }
}

static void drop(struct trial *t, size_t name, size_t owner, bool is_lost)
{
    struct model_claim *c = &t->claims[name][owner];
    t->delays[name] += is_lost && c->holds && c->has_delay ? 1 : 0;
    *c = (struct model_claim){0};
}

static void compare(struct trial *t, size_t name)
{
    struct lock_table *table = t->leader.table;
    const struct lock *l = lock_find(table, TEXT(names[name]));
    CHECK_EQ(l != NULL ? l->delay_count : 0, t->delays[name]);
    for (size_t owner = 0; owner < OWNERS; owner++) {
        struct model_claim *m = &t->claims[name][owner];
        const struct claim *c = claim_find(table, l, TEXT(owners[owner]));
        CHECK_EQ(c != NULL, m->place > 0);
        uint64_t token = c != NULL ? c->token : 0;
        CHECK_EQ(token != 0, m->holds);
        CHECK(m->stub.token == 0 || m->stub.token == token);
        m->stub.token = token;
    }
    struct object here = holders_of(&t->leader, names[name]);
    struct object there = holders_of(&t->replica, names[name]);
    CHECK_EQ(here.version, there.version);
    CHECK_BYTES(here.value, there.value);
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Applies a request with the leader's items to both tables. */
static struct bytes apply(struct trial *t, struct lock_request r)
{
    buf_append_bytes(&t->replica.items, buf_bytes(&t->leader.items));
    t->replica.term = t->leader.term;
    t->replica.clock_us = t->leader.clock_us + prng_below(&t->prng, 2); /* the same group time */
    CHECK_BYTES(run(&t->replica, r), run(&t->leader, r));
    return buf_bytes(&t->leader.reply);
}

static void promise(struct trial *t, struct model_claim *c, uint64_t ms)
{
    uint64_t until_us = t->leader.clock_us + ms * MS_US;
    c->promised_us = until_us > c->promised_us ? until_us : c->promised_us;
}

static void acquire(struct trial *t, size_t name, size_t owner)
{
    struct model_claim *c = &t->claims[name][owner];
    unsigned flags = (unsigned)prng_below(&t->prng, 16) & (permits[name] > 1 ? ~1u : ~0u);
    struct lock_request r = wish(owners[owner], flags | LOCK_IS_ROOT);
    bool is_shared = (flags & LOCK_IS_SHARED) != 0;
    bool is_open =
        c->place > 0 ? c->holds : first_waiter(t, name) == NULL && fits(t, name, is_shared);
    r.count = permits[name];
    r.ttl_ms = (uint32_t)prng_between(&t->prng, 1, TTL_MS);
    r.delay_ms = prng_chance(&t->prng, 100) ? 700 : 0;
    r.data = bytes_of("data", prng_below(&t->prng, 5));
    lock_name_append(&t->leader.items, TEXT(names[name]));
    struct lock_stub stub = stub_at(apply(t, r), 0);
    CHECK_EQ(stub.number != 0,
             (owner > 0 || t->session != 0) && (is_open || (flags & LOCK_MAY_WAIT) != 0) &&
                 !(c->holds && c->is_shared && !is_shared));
    if (stub.number != 0) {
        c->place = c->place > 0 ? c->place : ++t->place_last;
        c->is_shared = is_shared;
        c->has_delay = c->has_delay || r.delay_ms > 0;
        c->stub = stub;
        promise(t, c, stub.left_ms);
    }
}

static void leave(struct trial *t, size_t name, size_t owner)
{
    static const enum lock_verb verbs[] = {LOCK_RELEASE, LOCK_CANCEL, LOCK_ABANDON};
    struct model_claim *c = &t->claims[name][owner];
    enum lock_verb verb = verbs[prng_below(&t->prng, 3)];
    if (verb == LOCK_RELEASE) {
        lock_name_append(&t->leader.items, TEXT(names[name]));
    } else {
        lock_stub_append(&t->leader.items, &c->stub);
    }
    (void)apply(t,
                (struct lock_request){verb, .number = c->stub.token, .owner = TEXT(owners[owner])});
    if (verb == LOCK_ABANDON || c->holds == (verb == LOCK_RELEASE)) {
        drop(t, name, owner, false);
    }
}

static void break_lock(struct trial *t, size_t name)
{
    bool has_holders = false;
    lock_name_append(&t->leader.items, TEXT(names[name]));
    (void)apply(t, (struct lock_request){.verb = LOCK_BREAK});
    for (size_t owner = 0; owner < OWNERS; owner++) {
        if (t->claims[name][owner].holds) {
            has_holders = true;
            drop(t, name, owner, true);
        }
    }
    t->delays[name] = has_holders ? t->delays[name] : 0;
}

static void renew(struct trial *t, size_t name, size_t owner)
{
    struct model_claim *c = &t->claims[name][owner];
    struct lock_request r = {LOCK_EXTEND, .number = c->stub.token, .owner = TEXT(owners[owner])};
    if (prng_chance(&t->prng, 500)) {
        promise(t,
                c,
                look(&t->leader, c->stub, prng_chance(&t->prng, 500) ? LOCK_PICKS_UP : 0).left_ms);
        return;
    }
    int64_t left_ms = value_of(run_named(&t->leader, names[name], r)).integer;
    CHECK_EQ(left_ms > 0, c->holds);
    promise(t, c, (uint64_t)left_ms);
}

static void open_or_close(struct trial *t)
{
    enum lock_verb verb = t->session == 0 ? LOCK_OPEN : LOCK_CLOSE;
    (void)apply(t, (struct lock_request){verb, .owner = TEXT(SESSION)});
    t->session = verb == LOCK_OPEN ? t->leader.operations : 0;
    for (size_t name = 0; name < NAMES; name++) {
        drop(t, name, 0, false);
    }
}

static void end_lease(struct trial *t, struct lock_stub due)
{
    const struct lease *l = lease_find(t->leader.table, due.number);
    if (l->kind == LEASE_DELAY) {
        t->delays[claim_of_lease(l)->lock->name.data[0] - 'a']--;
    }
    for (size_t name = 0; name < NAMES; name++) {
        for (size_t owner = 0; owner < OWNERS; owner++) {
            const struct model_claim *c = &t->claims[name][owner];
            if (c->stub.number == due.number || (owner == 0 && due.number == t->session)) {
                CHECK(c->promised_us <= t->leader.clock_us);
                t->ends += c->promised_us > 0 ? 1 : 0;
                drop(t, name, owner, true);
            }
        }
        settle(t, name);
    }
    t->session = due.number == t->session ? 0 : t->session;
    lock_stub_append(&t->leader.items, &due);
    (void)apply(t, (struct lock_request){LOCK_END, .number = t->leader.term});
}

static void pass_time(struct trial *t)
{
    struct lock_stub due = pass_to_due(&t->leader, prng_below(&t->prng, 1500));
    for (; due.number != 0; due = pass_to_due(&t->leader, 0)) {
        end_lease(t, due);
    }
}

static void change_leader(struct trial *t)
{
    struct lock_world *w = &t->leader;
    if (prng_chance(&t->prng, 500)) {
        lock_table_times(w->table, w->clock_us, &w->items);
    }
    world_lead(w);
    if (w->items.size > 0) {
        (void)run(w, (struct lock_request){LOCK_TIMES, .number = w->term - 1});
    }
    world_reload(&t->replica);
}

static void step(struct trial *t)
{
    size_t name = prng_below(&t->prng, NAMES);
    size_t owner = prng_below(&t->prng, OWNERS);
    uint64_t dice = prng_below(&t->prng, 100);
    if (dice < 40) {
        acquire(t, name, owner);
    } else if (dice < 52) {
        leave(t, name, owner);
    } else if (dice < 72) {
        renew(t, name, owner);
    } else if (dice < 90) {
        pass_time(t);
    } else if (dice < 92) {
        break_lock(t, name);
    } else {
        (dice < 95 ? open_or_close : change_leader)(t);
    }
}

TEST(leader_replica_and_model_agree)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct trial t = {0};
        prng_init(&t.prng, seed);
        world_start(&t.leader);
        world_start(&t.replica);
        world_reload(&t.replica);
        for (unsigned i = 0; i < STEPS; i++) {
            step(&t);
            for (size_t name = 0; name < NAMES; name++) {
                settle(&t, name);
                compare(&t, name);
            }
            CHECK_EQ(lock_table_hash(t.replica.table), lock_table_hash(t.leader.table));
            CHECK_EQ(t.replica.operations, t.leader.operations);
        }
        CHECK(t.ends > 0);
        for (unsigned i = 0; i < 3; i++) {
            pass(&t.leader, TTL_MS);
        }
        CHECK_EQ(t.leader.rows.count, 0);
        CHECK_EQ(t.leader.table->bytes + t.leader.table->locks.count, 0);
        world_stop(&t.leader);
        world_stop(&t.replica);
    }
}
