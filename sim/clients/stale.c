#include "sim/clients/stale.h"

#include "base/assert.h"

#define PURPOSE_STALE 0x7374616c6500u
#define PATIENCE_US (2 * SECOND_US)
#define BOUND_MS_MAX 4000u
#define PAIRED 2u       /* So many counters rise together. */
#define WRITER_EVERY 4u /* One client in so many writes often, and the others rarely. */

static void act_later(struct stale_client *c);

/* ---- commands -------------------------------------------------------------------------------- */

static void add_bound(struct stale_client *c)
{
    struct prng *p = &c->all->prng;
    uint32_t most_ms = BOUND_MS_MAX >> prng_below(p, 7);
    uint32_t ms = c->all->options.bound_ms_min + (uint32_t)prng_below(p, most_ms);
    c->bound_ms = c->bound_ms != 0 && prng_chance(p, 300) ? 0 : ms;
    asker_add(&c->asker, "CLIENT STALENESS %u", c->bound_ms);
}

static void add_increment(struct stale_client *c, unsigned key)
{
    if (key >= PAIRED) {
        c->all->counters[key].sent++;
        asker_add(&c->asker, "INCR stale%u", key);
        return;
    }
    asker_add(&c->asker, "MULTI");
    for (unsigned k = 0; k < PAIRED; k++) {
        c->all->counters[k].sent++;
        asker_add(&c->asker, "INCR stale%u", k);
    }
    asker_add(&c->asker, "EXEC");
}

/* A script has to fetch the keys that it does not declare. */
static void add_two(struct stale_client *c, const unsigned keys[2])
{
    struct prng *p = &c->all->prng;
    if (!scripts_are_usable(&c->asker.workload->scripts) || prng_chance(p, 600)) {
        asker_add(&c->asker, "MGET stale%u stale%u", keys[0], keys[1]);
        return;
    }
    asker_add(&c->asker,
              "EVAL_RO \"return {redis.call('GET', KEYS[1] or ARGV[1]), "
              "redis.call('GET', KEYS[2] or ARGV[#ARGV])}\" %u stale%u stale%u",
              (unsigned)prng_below(p, 3),
              keys[0],
              keys[1]);
}

static enum stale_kind add_step(struct stale_client *c, const unsigned keys[2])
{
    struct prng *p = &c->all->prng;
    bool is_writer = (size_t)(c - c->all->clients) % WRITER_EVERY == 0;
    if (prng_chance(p, c->bound_ms == 0 ? 500 : 60)) {
        add_bound(c);
        return STALE_BOUND;
    }
    if (prng_chance(p, is_writer ? 600 : 15) &&
        c->all->counters[keys[0]].sent + 1 < COUNTER_VALUES_MAX) {
        add_increment(c, keys[0]);
        return STALE_INCR;
    }
    if (prng_chance(p, 250)) {
        add_two(c, keys);
        return STALE_GET_TWO;
    }
    if (prng_chance(p, 20)) {
        asker_add(&c->asker, "WATCH stale%u", keys[1]);
        asker_add(&c->asker, "GET stale%u", keys[0]);
        asker_add(&c->asker, "UNWATCH");
        return STALE_WATCHED_GET;
    }
    asker_add(&c->asker, "GET stale%u", keys[0]);
    return STALE_GET;
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct stale_client *c = owner;
    struct prng *p = &c->all->prng;
    struct asker *a = &c->asker;
    (void)item;
    (void)tag;
    if (c->all->is_stopped || prng_chance(p, 20)) {
        asker_hang_up(a);
        a->node = (unsigned)prng_below(p, a->workload->network->machine_count);
    }
    if (c->all->is_stopped) {
        return;
    }
    if (!asker_is_connected(a)) {
        c->bound_ms = 0;
        c->strict_us = 0;
        memset(c->seen, 0, sizeof c->seen);
    }
    c->step_count = prng_chance(p, 500) ? 1 : (unsigned)prng_between(p, 2, STALE_STEPS_MAX);
    for (struct stale_step *step = c->steps; step < c->steps + c->step_count; step++) {
        unsigned key = (unsigned)prng_below(p, STALE_COUNTERS);
        step->keys[0] = key;
        step->keys[1] = key < PAIRED ? PAIRED - 1 - key : (unsigned)prng_below(p, STALE_COUNTERS);
        step->kind = add_step(c, step->keys);
        step->bound_ms = step->kind == STALE_WATCHED_GET ? 0 : c->bound_ms;
    }
    asker_send(a, PATIENCE_US);
}

static void act_later(struct stale_client *c)
{
    uint64_t us = prng_between(&c->all->prng, 1, c->all->options.think_us_max);
    world_schedule(c->asker.workload->world, us, fire_act, c, NULL, 0);
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Skips OK, QUEUED and the heads of arrays. Returns false after an error, which ends the
 * connection. */
static bool take_value(struct stale_client *c, struct bytes *replies, unsigned key, uint32_t *out)
{
    struct resp_value v;
    do {
        v = asker_take(replies);
    } while (v.type == RESP_TYPE_SIMPLE || v.count > 0);
    if (v.type == RESP_TYPE_ERROR) {
        (void)asker_fate_of_error(&c->asker, &v);
        return false;
    }
    int64_t value = v.type == RESP_TYPE_INTEGER ? v.integer : 0;
    bool is_number =
        v.type == RESP_TYPE_INTEGER || resp_value_is_null(&v) || bytes_to_i64(v.text, &value);
    if (!is_number || value < 0 || value > c->all->counters[key].sent) {
        asker_fail(&c->asker, "a counter has a value that nobody has written");
        return false;
    }
    if (value < c->seen[key]) {
        asker_fail(&c->asker, "a connection reads an older value than it has seen");
    }
    *out = c->seen[key] = (uint32_t)value;
    return true;
}

static bool judge_increment(struct stale_client *c, unsigned key, struct bytes *replies)
{
    for (unsigned k = key < PAIRED ? 0 : key; k < MAX(key + 1, PAIRED); k++) {
        uint32_t value = 0;
        if (!take_value(c, replies, k, &value)) {
            return false;
        }
        c->all->counters[k].sent_us[value] = c->asker.sent_us;
        c->all->counters[k].acked_us[value] = c->asker.workload->world->now_us;
    }
    c->strict_us = c->asker.sent_us;
    return true;
}

static void judge_age(struct stale_client *c, uint64_t replaced_us, uint32_t bound_ms)
{
    if (replaced_us >= c->asker.sent_us) {
        return;
    }
    reached("sim: a read with a bound is stale");
    if (replaced_us + bound_ms * MS_US < c->asker.sent_us) {
        asker_fail(&c->asker, "a read is older than its bound");
    } else if (replaced_us < c->strict_us) {
        asker_fail(&c->asker, "a read is older than a strict command of its connection");
    }
}

static bool judge_read(struct stale_client *c, const struct stale_step *step, struct bytes *replies)
{
    const struct counter *counters = c->all->counters;
    const unsigned *keys = step->keys;
    uint32_t values[2] = {0};
    for (unsigned i = 0; i < (step->kind == STALE_GET_TWO ? 2 : 1); i++) {
        if (!take_value(c, replies, keys[i], &values[i])) {
            return false;
        }
        judge_age(c, counter_replaced_us(&counters[keys[i]], values[i]), step->bound_ms);
    }
    if (step->bound_ms == 0) {
        c->strict_us = c->asker.sent_us;
    }
    if (step->kind != STALE_GET_TWO) {
        return true;
    }
    if (keys[0] < PAIRED && values[0] != values[1]) {
        asker_fail(&c->asker, "a read shows half of a transaction");
    } else if (!counters_share_a_moment(&counters[keys[0]],
                                        values[0],
                                        &counters[keys[1]],
                                        values[1])) {
        asker_fail(&c->asker, "a read shows two moments");
    }
    return true;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct stale_client *c = owner;
    bool goes_on = fate == FATE_TOLD;
    act_later(c);
    for (const struct stale_step *s = c->steps; goes_on && s < c->steps + c->step_count; s++) {
        if (s->kind == STALE_INCR) {
            goes_on = judge_increment(c, s->keys[0], &replies);
        } else if (s->kind != STALE_BOUND) {
            goes_on = judge_read(c, s, &replies);
        }
    }
    tally_add(&c->all->answered, c->asker.workload->world, goes_on);
    while (goes_on && replies.size > 0) {
        struct resp_value v = asker_take(&replies);
        if (v.type == RESP_TYPE_ERROR) {
            (void)asker_fate_of_error(&c->asker, &v);
            return;
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void stale_clients_init(struct stale_clients *s,
                        struct workload *workload,
                        const struct stale_options *options)
{
    ensure(options->clients <= STALE_CLIENTS_MAX);
    memset(s, 0, sizeof *s);
    s->options = *options;
    s->prng = world_prng(workload->world, PURPOSE_STALE);
    for (unsigned i = 0; i < options->clients; i++) {
        s->clients[i].all = s;
        asker_init(&s->clients[i].asker, workload, PURPOSE_STALE + 1 + i, on_done, &s->clients[i]);
    }
}

void stale_clients_deinit(struct stale_clients *s)
{
    for (unsigned i = 0; i < s->options.clients; i++) {
        asker_deinit(&s->clients[i].asker);
    }
}

void stale_clients_start(struct stale_clients *s)
{
    for (unsigned i = 0; i < s->options.clients; i++) {
        act_later(&s->clients[i]);
    }
}

void stale_clients_stop(struct stale_clients *s)
{
    s->is_stopped = true;
}

bool stale_clients_are_idle(const struct stale_clients *s)
{
    for (unsigned i = 0; i < s->options.clients; i++) {
        if (asker_is_connected(&s->clients[i].asker)) {
            return false;
        }
    }
    return true;
}
