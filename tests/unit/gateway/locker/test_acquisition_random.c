/*
 * Runs acquisitions against real lock tables, with a rival, errors, delays and interrupts at random
 * steps. Each must end, and its reply must be true.
 */
#include "base/protocol/resp_reply.h"
#include "locker_world.h"
#include "model/lock/table_internal.h"

#define SEEDS 3000u

static struct trial {
    struct prng prng;
    struct lock_table *tables[3]; /* by group */
    uint64_t operations;
    const char *names;
    const char *owner;
    struct buf scratch;
    struct buf items;
} t;

static void put_no_row(void *owner, uint64_t number, const struct bytes *value)
{
    (void)owner;
    (void)number;
    (void)value;
}

static void tell_nobody(void *owner, const struct lock_notice *notice)
{
    (void)owner;
    (void)notice;
}

static uint32_t group_of(struct bytes name)
{
    return router_group_of_slot(NULL, slot_of_key(name));
}

static void run(uint32_t group, const struct lock_request *r, struct buf *reply)
{
    struct lock_call call = {.clock_us = w.env.now_us + 1, .term = 1, .resp = 2, .reply = reply};
    struct lock_stub stub;
    if (lock_verb_effect(r->verb) == LOCK_READS) {
        CHECK_EQ(lock_table_read(t.tables[group], r, &call, &stub), LOCK_IS_ANSWERED);
    } else {
        lock_table_apply(t.tables[group], r, &call);
    }
    buf_clear(&t.scratch, SIZE_MAX);
    buf_clear(&t.items, SIZE_MAX);
}

static void pass_time(void)
{
    struct lock_stub stub;
    fake_env_advance(&w.env, prng_below(&t.prng, prng_chance(&t.prng, 100) ? 5000 : 500));
    for (uint32_t group = 1; group <= 2; group++) {
        while (lock_table_next_due(t.tables[group]) <= w.env.now_us + 1) {
            if (lock_table_take_due(t.tables[group], w.env.now_us + 1, &stub)) {
                lock_stub_append(&t.items, &stub);
                struct lock_request end = {LOCK_END, .number = 1, .items = buf_bytes(&t.items)};
                run(group, &end, &t.scratch);
            }
        }
    }
}

static void let_rival_ask(void)
{
    struct bytes name = bytes_of(t.names + prng_below(&t.prng, strlen(t.names)), 1);
    struct lock_request r = {LOCK_ACQUIRE, LOCK_MAY_WAIT, 1500, .count = 1, .owner = TEXT("rival")};
    lock_name_append(&t.items, name);
    r.items = buf_bytes(&t.items);
    run(group_of(name), &r, &t.scratch);
}

static void serve(void)
{
    const struct held_call *c = &w.calls[0];
    bool is_write = lock_verb_effect(c->request.verb) != LOCK_READS;
    if (!prng_chance(&t.prng, 250)) {
        run(c->group, &c->request, next_reply());
        end_call();
    } else if (is_write && prng_chance(&t.prng, 300)) {
        run(c->group, &c->request, &t.scratch);
        answer(UNKNOWN);
    } else {
        answer(DOWN);
    }
}

static void step(uint32_t wait_ms)
{
    uint64_t dice = prng_below(&t.prng, 100);
    if (dice < 60 && w.call_count > 0) {
        serve();
    } else if (dice < 30 && w.waiter != NULL) {
        (dice < 25 ? w.waiter->noticed : w.waiter->timed_out)(w.waiter);
    } else if (dice < 93) {
        pass_time();
    } else if (dice < 99) {
        let_rival_ask();
    } else if (wait_ms > 0) {
        locker_interrupt(&w.request, NULL);
        CHECK(!w.is_done);
    }
}

static struct claim *claim_named(const char *letter)
{
    struct lock_table *table = t.tables[group_of(bytes_of(letter, 1))];
    return claim_find(table, lock_find(table, bytes_of(letter, 1)), TEXT(t.owner));
}

static struct resp_value next_value(struct bytes *rest)
{
    struct resp_value v;
    CHECK_EQ(resp_value_read(rest, &v), STATUS_OK);
    return v;
}

/* Returns true for a grant. */
static bool check_reply(void)
{
    struct bytes rest = buf_bytes(&w.reply);
    struct resp_value head = next_value(&rest);
    for (const char *name = t.names; *name != '\0'; name++) {
        struct claim *c = claim_named(name);
        if (head.count <= 0) {
            /* The locks that a session still has in other groups end with their leases. */
            CHECK(c == NULL || resp_value_has_code(&head, "UNKNOWNRESULT") ||
                  resp_value_has_code(&head, "NOSESSION"));
            continue;
        }
        CHECK(t.names[1] == '\0' || next_value(&rest).count == 3);
        int64_t token = 0;
        CHECK(bytes_to_i64(next_value(&rest).text, &token));
        uint64_t until_us = (uint64_t)next_value(&rest).integer * MS_US;
        until_us += (uint64_t)next_value(&rest).integer * MS_US;
        if (until_us > w.env.now_us + MS_US) {
            CHECK(c != NULL && c->token == (uint64_t)token && !c->lease.is_provisional);
            CHECK(claim_term_lease(c)->deadline_us >= until_us);
        }
    }
    return head.count > 0;
}

static bool run_trial(uint64_t seed)
{
    static const char *const names[] = {"a", "b", "bc", "ab", "dcab"};
    t = (struct trial){.names = names[seed % 5], .owner = seed % 4 == 0 ? SESSION : "me"};
    uint32_t wait_ms = (uint32_t)(seed % 3) * 4000;
    prng_init(&t.prng, seed);
    buf_init(&t.scratch, SIZE_MAX / 2);
    buf_init(&t.items, SIZE_MAX / 2);
    (void)start_acquire(t.names, t.owner, wait_ms);
    for (uint32_t group = 1; group <= 2; group++) {
        t.tables[group] = lock_table_create(&(struct lock_table_options){&t.operations,
                                                                         .put_row = put_no_row,
                                                                         .notice = tell_nobody});
        lock_table_lead(t.tables[group], 1, 1);
    }
    run(1, &(struct lock_request){LOCK_OPEN, .owner = TEXT(SESSION)}, &t.scratch);
    if (prng_chance(&t.prng, 500)) {
        let_rival_ask();
    }
    for (unsigned steps = 0; !w.is_done; steps++) {
        CHECK(steps < 500);
        step(wait_ms);
    }
    bool is_granted = check_reply();
    while (w.call_count > 0) {
        serve();
    }
    CHECK_EQ(locker_memory(w.locker), 0);
    world_free();
    lock_table_destroy(t.tables[1]);
    lock_table_destroy(t.tables[2]);
    buf_deinit(&t.scratch);
    buf_deinit(&t.items);
    return is_granted;
}

TEST(every_acquisition_ends_with_a_true_reply)
{
    unsigned grants = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        grants += run_trial(seed) ? 1 : 0;
    }
    CHECK(grants > SEEDS / 4 && grants < SEEDS * 3 / 4);
}
