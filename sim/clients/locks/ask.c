/* This file decides what a lock client asks next. */
#include <inttypes.h>
#include <stdio.h>

#include "sim/clients/locks/locks.h"

#define TTL_MS_MIN 200u
#define TTL_MS_MAX 3000u
#define DELAY_MS_MAX 800u
#define PATIENCE_US_MAX (4 * SECOND_US)
#define ROLE_PATIENCE_US (20 * SECOND_US)
/* Only the locks from this one on are shared or broken, so nothing excuses a loss of the others. */
#define NAME_ROUGH 2u
#define WORDS_BYTES 64u

static uint64_t now_us(const struct sim_lock_client *c)
{
    return c->all->workload->world->now_us;
}

static bool has_role(const struct sim_lock_client *c)
{
    return c->role.ttl_ms > 0;
}

/* Some clients die just as their command is carried out, and others while they wait. */
static void send(struct sim_lock_client *c, enum lock_client_action action, uint32_t wait_ms)
{
    uint64_t wait_us = wait_ms * MS_US;
    uint64_t patience_us = wait_us + prng_between(&c->prng, SECOND_US / 2, PATIENCE_US_MAX);
    if (has_role(c)) {
        patience_us = wait_us + ROLE_PATIENCE_US;
    } else if (prng_chance(&c->prng, wait_ms > 0 ? 120 : 30) ||
               (action == ACTION_WRITE && c->until_us == 0)) {
        patience_us = prng_between(&c->prng, 1, wait_us / 2 + 20 * MS_US);
    }
    c->action = action;
    asker_send(&c->main, patience_us);
}

/* ---- lives ----------------------------------------------------------------------------------- */

void lock_client_begin(struct sim_lock_client *c, const struct holding *holding)
{
    c->holding = ledger_add_holding(&c->all->ledger, holding);
    c->asleep_us = 0;
    lock_client_beat_later(c, holding->ttl_ms);
}

void lock_client_die(struct sim_lock_client *c)
{
    if (c->holds.count > 0) {
        c->former = c->holds.claims[0];
    }
    c->holds.count = 0;
    c->holding = NULL;
}

static struct holding pick_holding(struct sim_lock_client *c)
{
    struct prng *p = &c->prng;
    struct holding h = {.is_session = c->role.is_session, .ttl_ms = c->role.ttl_ms};
    if (!has_role(c)) {
        h.is_session = prng_chance(p, 300);
        h.is_shared = prng_chance(p, 250);
        uint32_t most_ms = prng_chance(p, 600) ? TTL_MS_MAX / 3 : TTL_MS_MAX;
        h.ttl_ms = (uint32_t)prng_between(p, TTL_MS_MIN, most_ms);
        h.delay_ms = prng_chance(p, 200) ? (uint32_t)prng_between(p, 1, DELAY_MS_MAX) : 0;
    }
    (void)snprintf(h.id, sizeof h.id, "owner%u", c->all->owner_next++);
    return h;
}

/* ---- commands -------------------------------------------------------------------------------- */

static void acquire(struct sim_lock_client *c, uint32_t wait_ms)
{
    struct holding *h = c->holding;
    char names[WORDS_BYTES] = "";
    char options[WORDS_BYTES] = "";
    size_t at =
        c->name_count > 1 ? (size_t)snprintf(names, sizeof names, "ALL %u", c->name_count) : 0;
    for (unsigned i = 0; i < c->name_count; i++) {
        at += (size_t)snprintf(names + at, sizeof names - at, " " LEDGER_NAME, c->names[i]);
        h->wanted |= 1u << c->names[i];
    }
    at = h->is_session ? 0 : (size_t)snprintf(options, sizeof options, " TTL %" PRIu32, h->ttl_ms);
    if (c->names[0] == LEDGER_SEMAPHORE) {
        (void)snprintf(options + at, sizeof options - at, " PERMITS %u", LEDGER_PERMITS);
    }
    asker_add(&c->main,
              "LOCK.ACQUIRE%s %s%s%s WAIT %" PRIu32 " DELAY %" PRIu32 "%s",
              names,
              h->id,
              options,
              h->is_shared ? " SHARED" : "",
              wait_ms,
              h->delay_ms,
              prng_chance(&c->prng, 200) ? " DATA some" : "");
    c->wait_ms = wait_ms;
    send(c, ACTION_ACQUIRE, wait_ms);
}

static void acquire_any(struct sim_lock_client *c)
{
    static const uint32_t most_ms[] = {0, 0, 5, 300, 1500, 1500, 6000};
    struct prng *p = &c->prng;
    unsigned first = c->holding->is_shared ? NAME_ROUGH : 0;
    unsigned choice = LEDGER_SEMAPHORE - first;
    unsigned count = prng_chance(p, 250) ? (unsigned)prng_between(p, 2, LOCK_CLIENT_HOLDS_MAX) : 1;
    unsigned name = (unsigned)prng_below(p, choice);
    unsigned step = prng_chance(p, 500) ? 1 : choice - 1;
    for (c->name_count = 0; c->name_count < count && c->name_count < choice; name += step) {
        c->names[c->name_count++] = first + name % choice;
    }
    if (count == 1 && !c->holding->is_shared && prng_chance(p, 300)) {
        c->names[0] = LEDGER_SEMAPHORE;
    }
    acquire(c, (uint32_t)prng_between(p, 0, most_ms[prng_below(p, COUNT_OF(most_ms))]));
}

/* A holder that asks again keeps its token, also if it becomes a reader by that. */
static void acquire_again(struct sim_lock_client *c)
{
    c->names[0] = c->holds.claims[0]->name;
    c->name_count = 1;
    if (c->holds.count == 1 && c->names[0] >= NAME_ROUGH && c->names[0] != LEDGER_SEMAPHORE) {
        c->holding->is_shared = true;
    }
    acquire(c, 0);
}

static void write_fenced(struct sim_lock_client *c, const struct ledger_claim *claim)
{
    c->write = fences_ask(&c->all->fences, &c->main, claim, &c->prng);
    lock_clients_aim_at_write(c);
    send(c, ACTION_WRITE, 0);
}

static void release(struct sim_lock_client *c)
{
    struct ledger_claim *claim = c->holds.claims[c->holds.count - 1];
    claim->is_releasing = true;
    asker_add(&c->main,
              "LOCK.RELEASE " LEDGER_NAME " %s %" PRIu64,
              claim->name,
              c->holding->id,
              claim->token);
    send(c, ACTION_RELEASE, 0);
}

static void forge(struct sim_lock_client *c)
{
    const struct ledger_claim *claim = c->holds.claims[0];
    bool is_stranger = prng_chance(&c->prng, 500);
    asker_add(&c->main,
              "LOCK.%s " LEDGER_NAME " %s %" PRIu64,
              prng_chance(&c->prng, 700) ? "RELEASE" : "EXTEND",
              claim->name,
              is_stranger ? "stranger" : c->holding->id,
              claim->token - (is_stranger ? 0 : 1));
    send(c, ACTION_FORGE, 0);
}

static void break_any(struct sim_lock_client *c)
{
    c->names[0] = (unsigned)prng_between(&c->prng, NAME_ROUGH, LEDGER_NAMES - 1);
    ledger_begin_break(&c->all->ledger, c->names[0]);
    asker_add(&c->main, "LOCK.BREAK " LEDGER_NAME, c->names[0]);
    send(c, ACTION_BREAK, 0);
}

static void close_session(struct sim_lock_client *c)
{
    c->holding->is_closing = true;
    asker_add(&c->main, "SESSION.CLOSE %s", c->holding->id);
    send(c, ACTION_CLOSE, 0);
}

/* ---- choices --------------------------------------------------------------------------------- */

static void fire_last_moment(void *owner, void *item, uint64_t tag)
{
    struct sim_lock_client *c = owner;
    (void)item;
    (void)tag;
    if (!c->all->is_draining) {
        acquire_again(c);
    }
}

/* Renews by ACQUIRE just as the lease runs out, so that its END may be next in the log. */
static void dawdle(struct sim_lock_client *c)
{
    uint64_t early_us = prng_below(&c->prng, 2 * c->all->workload->network->options.latency_us_max);
    uint64_t at_us = c->holds.claims[0]->promised_us + c->holding->ttl_ms * MS_US / 8 - early_us;
    uint64_t us = at_us > now_us(c) ? at_us - now_us(c) : 1;
    c->asleep_us = now_us(c) + us + c->holding->ttl_ms * MS_US / 4;
    world_schedule(c->all->workload->world, us, fire_last_moment, c, NULL, 0);
}

/* A sleeper goes on writing, and renews again around the end of its lease or long after. */
static void use(struct sim_lock_client *c)
{
    uint64_t x = prng_below(&c->prng, 100);
    if (x < 8 && now_us(c) >= c->asleep_us) {
        uint64_t ttl_us = c->holding->ttl_ms * MS_US;
        c->asleep_us = now_us(c) + prng_between(&c->prng, ttl_us / 2, 2 * ttl_us);
        c->until_us = c->asleep_us + ttl_us / 4;
    }
    if (x < 75 || now_us(c) < c->asleep_us) {
        write_fenced(c, c->holds.claims[prng_below(&c->prng, c->holds.count)]);
    } else if (x < 81) {
        dawdle(c);
    } else if (x < 90) {
        acquire_again(c);
    } else {
        forge(c);
    }
}

static void let_go(struct sim_lock_client *c)
{
    uint64_t x = prng_below(&c->prng, 100);
    if (x < 6) {
        lock_client_die(c);
        lock_client_act_later(c);
    } else if (x < 25 && c->holding->is_session) {
        close_session(c);
    } else {
        release(c);
    }
}

static void act_freely(struct sim_lock_client *c)
{
    uint64_t x = prng_below(&c->prng, 100);
    if (c->holds.count > 0) {
        if (now_us(c) < c->until_us) {
            use(c);
        } else {
            let_go(c);
        }
    } else if (x < 5) {
        break_any(c);
    } else if (x < 15 && c->former != NULL) {
        write_fenced(c, c->former);
    } else if (x < 25 && c->holding->is_session) {
        close_session(c);
    } else {
        acquire_any(c);
    }
}

static void act_in_role(struct sim_lock_client *c)
{
    if (c->holds.count == 0 && !c->role.is_done) {
        c->names[0] = c->role.name;
        c->name_count = 1;
        acquire(c, c->role.wait_ms);
    } else if (c->holds.count > 0 && c->role.is_done) {
        release(c);
    } else {
        lock_client_act_later(c);
    }
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct sim_lock_client *c = owner;
    (void)item;
    (void)tag;
    if (c->all->is_draining) {
        return;
    }
    if (!lock_clients_may_begin(c->all)) {
        lock_client_act_later(c);
        return;
    }
    if (c->holding == NULL) {
        c->wished = pick_holding(c);
        if (c->wished.is_session) {
            asker_add(&c->main, "SESSION.OPEN TTL %" PRIu32, c->wished.ttl_ms);
            send(c, ACTION_OPEN, 0);
            return;
        }
        lock_client_begin(c, &c->wished);
    }
    if (has_role(c)) {
        act_in_role(c);
    } else {
        act_freely(c);
    }
}

void lock_client_act_later(struct sim_lock_client *c)
{
    uint64_t most_us = c->all->options.think_us_max;
    uint64_t us = prng_between(&c->prng, 1, prng_chance(&c->prng, 300) ? MS_US : most_us);
    world_schedule(c->all->workload->world, us, fire_act, c, NULL, 0);
}

/* ---- the heart ------------------------------------------------------------------------------- */

/* Returns a node that does not know that it was replaced as the leader of a group, or any node. */
static unsigned pick_deposed(struct sim_lock_client *c, bool *out_is_deposed)
{
    const struct watch *w = c->all->faults->watch;
    unsigned count = w->network->machine_count;
    unsigned first = (unsigned)prng_below(&c->prng, count);
    for (unsigned i = 0; i < count; i++) {
        unsigned node = (first + i) % count;
        for (uint32_t g = 1; g < w->group_count && w->network->machines[node]->is_up; g++) {
            uint32_t leader = watch_leader(w, g);
            if (watch_seen(w, g, node)->is_leader && leader != node && leader != WATCH_NOBODY) {
                *out_is_deposed = true;
                return node;
            }
        }
    }
    return first;
}

/* A replaced leader must not confirm a renewal, however long the client waits for it (LOCK-3). */
static uint64_t aim_heart(struct sim_lock_client *c)
{
    bool is_deposed = false;
    unsigned node = pick_deposed(c, &is_deposed);
    if (prng_chance(&c->prng, is_deposed ? 600 : 50)) {
        asker_hang_up(&c->heart);
        c->heart.node = node;
        return PATIENCE_US_MAX;
    }
    return prng_chance(&c->prng, 300) ? PATIENCE_US_MAX : c->holding->ttl_ms * MS_US / 4;
}

static void beat(struct sim_lock_client *c)
{
    struct holding *h = c->beating = c->holding;
    c->renewed = c->holds;
    c->renewed_ms = h->ttl_ms;
    if (h->is_session) {
        asker_add(&c->heart, "SESSION.KEEPALIVE %s", h->id);
    } else if (!has_role(c) && prng_chance(&c->prng, 200)) {
        c->renewed_ms = (uint32_t)prng_between(&c->prng, TTL_MS_MIN, TTL_MS_MAX);
    }
    for (unsigned i = 0; !h->is_session && i < c->renewed.count; i++) {
        const struct ledger_claim *claim = c->renewed.claims[i];
        asker_add(&c->heart,
                  "LOCK.EXTEND " LEDGER_NAME " %s %" PRIu64 " TTL %" PRIu32,
                  claim->name,
                  h->id,
                  claim->token,
                  c->renewed_ms);
    }
    asker_send(&c->heart, has_role(c) ? h->ttl_ms * MS_US / 4 : aim_heart(c));
}

static void fire_beat(void *owner, void *item, uint64_t tag)
{
    struct sim_lock_client *c = owner;
    (void)item;
    if (tag != c->beats || c->holding == NULL || c->heart.is_busy || c->all->is_draining ||
        c->role.is_dead) {
        return;
    }
    if (now_us(c) < c->asleep_us) {
        world_schedule(c->all->workload->world, c->asleep_us - now_us(c), fire_beat, c, NULL, tag);
    } else if (c->holding->is_session || c->holds.count > 0) {
        beat(c);
    }
}

void lock_client_beat_later(struct sim_lock_client *c, uint64_t lease_ms)
{
    uint64_t lease_us = lease_ms * MS_US;
    uint64_t us = prng_between(&c->prng, lease_us / 8, lease_us / (has_role(c) ? 4 : 2));
    world_schedule(c->all->workload->world, us + 1, fire_beat, c, NULL, ++c->beats);
}
