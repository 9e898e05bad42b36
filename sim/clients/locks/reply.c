/* This file compares the replies that a lock client gets with the ledger. */
#include <string.h>

#include "sim/clients/locks/locks.h"

/* A lock client keeps a lock for at most this many of its longest thoughts. */
#define HOLD_THOUGHTS_MAX 3u
/* After a failure, the heart tries again as if the lease had this length. */
#define RETRY_LEASE_MS 300u
/* A node's clock may be this much faster, as a divisor. */
#define DRIFT_PART 1000u

static uint64_t now_us(const struct sim_lock_client *c)
{
    return c->all->workload->world->now_us;
}

static void expect(const struct asker *a, bool is_true, const char *otherwise)
{
    if (!is_true) {
        asker_fail(a, otherwise);
    }
}

/*
 * With several groups, the lease in one of them may have begun before a keepalive that did not yet
 * know of it. Only the claims are safe then, and the ledger checks those.
 */
static void lose_session(struct sim_lock_client *c, const struct asker *a, const struct holding *h)
{
    expect(a,
           h->is_closing || now_us(c) >= h->promised_us || c->all->options.groups > 1,
           "a session ends before its time");
    if (c->holding == h) {
        c->until_us = 0;
    }
}

/* ---- ACQUIRE --------------------------------------------------------------------------------- */

static void hold(struct sim_lock_client *c, struct ledger_claim *claim)
{
    unsigned at = 0;
    while (at < c->holds.count && c->holds.claims[at]->name != claim->name) {
        at++;
    }
    if (c->holds.count == 0) {
        uint64_t most_us = HOLD_THOUGHTS_MAX * c->all->options.think_us_max;
        c->until_us = now_us(c) + prng_below(&c->prng, most_us);
    }
    c->holds.count += at == c->holds.count ? 1 : 0;
    c->holds.claims[at] = claim;
}

static void take_grant(struct sim_lock_client *c, unsigned name, struct bytes *rest)
{
    struct asker *a = &c->main;
    int64_t token = 0;
    bool is_triple = asker_take(rest).count == 3 && bytes_to_i64(asker_take(rest).text, &token);
    uint64_t lease_ms = (uint64_t)asker_take(rest).integer;
    c->waited_ms = (uint64_t)asker_take(rest).integer;
    uint64_t from_us = a->sent_us + c->waited_ms * MS_US * (DRIFT_PART - 1) / DRIFT_PART;
    struct ledger_claim *claim = ledger_find(&c->all->ledger, name, (uint64_t)token);
    if (!is_triple || claim == NULL || claim->holding != c->holding) {
        asker_fail(a, "no replica has made this grant");
        return;
    }
    expect(a, claim->ended_us >= a->sent_us, "a grant is told that had ended before");
    expect(a, from_us <= now_us(c), "a client is said to have waited longer than it has");
    expect(a,
           lease_ms >= (c->holding->is_session ? 1 : c->holding->ttl_ms),
           "a lease is too short");
    ledger_promise(&c->all->ledger, claim, from_us, lease_ms);
    if (!c->holding->is_session && c->holds.count == 0) {
        lock_client_beat_later(c, lease_ms);
    }
    hold(c, claim);
    lock_clients_count_success(c->all);
}

/* Neither nil nor an error that denies any effect may leave a claim behind (LOCK-14). */
static void take_refusal(struct sim_lock_client *c)
{
    struct holding *h = c->holding;
    for (unsigned i = 0; !h->is_unsure && c->holds.count == 0 && i < c->name_count; i++) {
        expect(&c->main,
               !ledger_is_held_by(&c->all->ledger, c->names[i], h),
               "an owner that is refused holds the lock");
        h->wanted &= ~(1u << c->names[i]);
    }
}

static void take_nil(struct sim_lock_client *c)
{
    uint64_t wait_us = c->wait_ms * MS_US * (DRIFT_PART - 1) / DRIFT_PART;
    bool were_free = true;
    for (unsigned i = 0; i < c->name_count; i++) {
        were_free = were_free && ledger_was_free(&c->all->ledger, c->names[i], c->main.sent_us);
    }
    expect(&c->main, now_us(c) >= c->main.sent_us + wait_us, "nil comes too early");
    expect(&c->main, !were_free, "a free lock is not granted");
    take_refusal(c);
}

static void take_acquire(struct sim_lock_client *c, enum fate fate, struct bytes replies)
{
    struct bytes rest = replies;
    struct resp_value first = asker_take(&rest);
    if (fate == FATE_UNKNOWN) {
        c->holding->is_unsure = true;
    } else if (fate == FATE_REFUSED) {
        take_refusal(c);
    } else if (resp_value_is_null(&first)) {
        take_nil(c);
    } else {
        for (unsigned i = 0; i < c->name_count; i++) {
            take_grant(c, c->names[i], c->name_count > 1 ? &rest : &replies);
        }
    }
}

/* ---- the other commands ---------------------------------------------------------------------- */

static void take_open(struct sim_lock_client *c, const struct resp_value *id)
{
    if (lock_session_ttl(id->text) != c->wished.ttl_ms || id->text.size >= sizeof c->wished.id) {
        asker_fail(&c->main, "this is no id of a session");
        return;
    }
    memcpy(c->wished.id, id->text.data, id->text.size);
    c->wished.id[id->text.size] = '\0';
    c->wished.promised_us = c->main.sent_us + ledger_reliable_us(c->wished.ttl_ms);
    lock_client_begin(c, &c->wished);
}

/* An owner with leases of its own is sometimes used again. */
static void take_release(struct sim_lock_client *c, const struct resp_value *v)
{
    const struct ledger_claim *claim = c->former = c->holds.claims[--c->holds.count];
    bool is_mine = claim->end == LOCK_EVENT_RELEASED && claim->ended_us >= c->main.sent_us;
    expect(&c->main, ledger_has_ended(claim), "a holder has outlived its RELEASE");
    expect(&c->main, v->integer == 0 || is_mine, "RELEASE has found a holder that had ended");
    if (v->integer == 1) {
        lock_clients_count_success(c->all);
    }
    if (c->holds.count == 0 && !c->holding->is_session && prng_chance(&c->prng, 800)) {
        lock_client_die(c);
    }
}

static void take_close(struct sim_lock_client *c, const struct resp_value *v)
{
    for (unsigned i = 0; v->integer == 1 && i < c->holds.count; i++) {
        expect(&c->main, ledger_has_ended(c->holds.claims[i]), "a holder has outlived its session");
    }
}

static void take_value(struct sim_lock_client *c, const struct resp_value *v)
{
    if (c->action == ACTION_OPEN) {
        take_open(c, v);
    } else if (v->type != RESP_TYPE_INTEGER) {
        asker_fail(&c->main, "a number is due");
    } else if (c->action == ACTION_RELEASE) {
        take_release(c, v);
    } else if (c->action == ACTION_CLOSE) {
        take_close(c, v);
    } else if (c->action == ACTION_FORGE) {
        expect(&c->main, v->integer == 0, "a wrong owner or token is accepted");
    }
}

static void take_reply(struct sim_lock_client *c, enum fate fate, struct bytes replies)
{
    struct resp_value first = asker_take(&(struct bytes){replies.data, replies.size});
    if (fate == FATE_TOLD && c->action == ACTION_ACQUIRE &&
        resp_value_has_code(&first, "NOSESSION")) {
        lose_session(c, &c->main, c->holding);
        lock_client_die(c);
        return;
    }
    if (fate == FATE_TOLD && first.type == RESP_TYPE_ERROR) {
        fate = asker_fate_of_error(&c->main, &first);
    }
    if (c->action == ACTION_ACQUIRE && fate != FATE_BAD) {
        take_acquire(c, fate, replies);
    } else if (fate == FATE_TOLD) {
        take_value(c, &first);
    }
    if (c->action == ACTION_BREAK && fate != FATE_UNKNOWN) {
        ledger_end_break(&c->all->ledger, c->names[0]);
    }
    bool has_vanished = c->action == ACTION_ACQUIRE && fate == FATE_UNKNOWN &&
                        c->role.ttl_ms == 0 && prng_chance(&c->prng, 500);
    if (c->action == ACTION_CLOSE || has_vanished) {
        lock_client_die(c);
    }
}

void lock_client_on_reply(void *owner, enum fate fate, struct bytes replies)
{
    struct sim_lock_client *c = owner;
    struct lock_clients *t = c->all;
    if (c->action != ACTION_WRITE) {
        take_reply(c, fate, replies);
    } else if (fences_take(&t->fences, &c->main, c->write, fate, replies)) {
        tally_add(&t->written, t->workload->world, 1);
    }
    if (t->is_draining) {
        asker_hang_up(&c->main);
    } else {
        lock_client_act_later(c);
    }
}

/* ---- renewals -------------------------------------------------------------------------------- */

/* A keepalive also speaks for the holders that BREAK or RELEASE have ended, which are excused. */
static void take_keepalive(struct sim_lock_client *c, uint64_t ms)
{
    struct holding *h = c->beating;
    uint64_t until_us = c->heart.sent_us + ledger_reliable_us(ms);
    h->promised_us = MAX(h->promised_us, until_us);
    for (unsigned i = 0; i < c->renewed.count; i++) {
        ledger_promise(&c->all->ledger, c->renewed.claims[i], c->heart.sent_us, ms);
    }
}

/* Returns false after an error that is worth another attempt. */
static bool take_renewal(struct sim_lock_client *c, unsigned at, const struct resp_value *v)
{
    struct asker *a = &c->heart;
    struct ledger_claim *claim = c->renewed.claims[at];
    bool is_session = c->beating->is_session;
    if (is_session && resp_value_has_code(v, "NOSESSION")) {
        lose_session(c, a, c->beating);
    } else if (v->type == RESP_TYPE_ERROR) {
        (void)asker_fate_of_error(a, v);
        return false;
    } else if (!is_session && v->type == RESP_TYPE_INTEGER && v->integer == 0) {
        expect(a, ledger_has_ended(claim), "EXTEND does not find a holder");
    } else if (v->integer < c->renewed_ms) {
        asker_fail(a, "a renewal is too short");
    } else if (is_session) {
        take_keepalive(c, (uint64_t)v->integer);
        lock_clients_count_success(c->all);
    } else {
        expect(a, claim->ended_us >= a->sent_us, "EXTEND confirms a holder that had ended");
        ledger_promise(&c->all->ledger, claim, a->sent_us, (uint64_t)v->integer);
        lock_clients_count_success(c->all);
    }
    return true;
}

void lock_client_on_beat(void *owner, enum fate fate, struct bytes replies)
{
    struct sim_lock_client *c = owner;
    bool is_renewed = fate == FATE_TOLD;
    for (unsigned at = 0; is_renewed && replies.size > 0; at++) {
        struct resp_value v = asker_take(&replies);
        is_renewed = take_renewal(c, at, &v);
    }
    if (c->all->is_draining) {
        asker_hang_up(&c->heart);
    } else {
        bool is_same = is_renewed && c->beating == c->holding;
        lock_client_beat_later(c, is_same ? c->renewed_ms : RETRY_LEASE_MS);
    }
}
