#include "sim/clients/blocking/waiters.h"

#include "base/level.h"

#define PURPOSE_WAITERS 930u
#define CROWD_SIZE (CROWD_POPPERS + CROWD_PUSHERS)
#define PUSHED_MAX 4u
#define MOOD_US (5 * SECOND_US) /* Elements are by turns scarce and plenty for this long. */
#define RETRY_US (50 * MS_US)
#define VANISH_PER_MILLE 150
#define PATIENCE_US_MAX (10 * SECOND_US)

static void fire_act(void *owner, void *item, uint64_t tag);

static void act_later(struct waiters *w, struct caller *c)
{
    uint64_t us_max = w->is_draining ? RETRY_US : w->options.think_us_max;
    world_schedule(w->workload->world, prng_between(&w->prng, 1, us_max), fire_act, w, c, 0);
}

static void on_done(struct caller *c)
{
    struct waiters *w = c->owner;
    if (w->is_draining) {
        caller_vanish(c, false);
    }
    act_later(w, c);
}

/* ---- the crowd ------------------------------------------------------------------------------- */

/* `tag` tells the call from later ones of the same caller. */
static void fire_vanish(void *owner, void *item, uint64_t tag)
{
    struct waiters *w = owner;
    struct caller *c = item;
    if (c->is_busy && !w->is_draining && w->asked[c - w->crowd] == tag) {
        caller_vanish(c, prng_chance(&w->prng, 500));
        act_later(w, c);
    }
}

/* The shortest timeouts end before a leader can have answered. */
static uint32_t pick_timeout_ms(struct prng *p)
{
    static const uint32_t most_ms[] = {0, 0, 2, 20, 500, 2000};
    uint32_t most = most_ms[prng_below(p, COUNT_OF(most_ms))];
    return most > 0 ? (uint32_t)prng_between(p, 1, most) : 0;
}

static struct queue_op pick_pop(struct waiters *w)
{
    struct prng *p = &w->prng;
    uint32_t key = (uint32_t)prng_below(p, LINEUP_KEY_FIRST);
    if (prng_chance(p, 100)) {
        return (struct queue_op){.verb = VERB_POP, .keys = {key}, .key_count = 1, .count = 1};
    }
    struct queue_op call = queue_op_pick_blocking(p, key);
    call.timeout_ms = pick_timeout_ms(p);
    /* A key may be named twice. */
    while (!queue_op_is_move(&call) && call.key_count < QUEUE_OP_KEYS_MAX && prng_chance(p, 400)) {
        uint32_t other = (uint32_t)prng_below(p, LINEUP_KEY_FIRST);
        if (key_is_sorted_set(other) == key_is_sorted_set(key)) {
            call.keys[call.key_count++] = other;
        }
    }
    return call;
}

static struct queue_op pick_push(struct waiters *w, uint32_t key)
{
    struct queue_op call = {.verb = VERB_PUSH, .keys = {key}, .key_count = 1, .count = 1};
    if (w->workload->world->now_us / MOOD_US % 2 == 1) {
        call.count = (uint32_t)prng_between(&w->prng, 1, PUSHED_MAX);
    }
    call.is_left = prng_chance(&w->prng, 500);
    call.is_script = prng_chance(&w->prng, 200);
    return call;
}

static const struct caller *find_waiting(const struct waiters *w)
{
    for (unsigned i = 0; i < CROWD_POPPERS; i++) {
        if (w->crowd[i].is_busy) {
            return &w->crowd[i];
        }
    }
    return NULL;
}

static void ask(struct waiters *w, struct caller *c, struct queue_op call)
{
    unsigned node = c->node;
    if (c->call.fate != FATE_TOLD || c->call.conn == NULL || prng_chance(&w->prng, 50)) {
        node = (unsigned)prng_below(&w->prng, w->workload->network->machine_count);
    }
    /* Half of the early deaths come while a pop may be under way. */
    uint64_t us_max = PATIENCE_US_MAX;
    if (queue_op_is_blocking(&call) && prng_chance(&w->prng, VANISH_PER_MILLE)) {
        us_max = prng_chance(&w->prng, 500) ? 20 * MS_US : SECOND_US;
    }
    uint64_t us = prng_between(&w->prng, us_max / 10, us_max);
    world_schedule(w->workload->world, us, fire_vanish, w, c, ++w->asked[c - w->crowd]);
    caller_ask(c, node, &call);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct waiters *w = owner;
    struct caller *c = item;
    bool is_pusher = c >= w->crowd + CROWD_POPPERS;
    const struct caller *waiting = find_waiting(w);
    (void)tag;
    if (!w->is_draining) {
        uint32_t key = (uint32_t)prng_below(&w->prng, LINEUP_KEY_FIRST);
        ask(w, c, is_pusher ? pick_push(w, key) : pick_pop(w));
    } else if (is_pusher && waiting != NULL) {
        ask(w, c, pick_push(w, waiting->call.keys[0]));
    } else {
        caller_vanish(c, false);
    }
}

static bool waits_at(const struct waiters *w, const struct caller *c, unsigned leader)
{
    return c->is_busy && c->node != leader && queue_op_is_blocking(&c->call) &&
           watch_leader(w->watch, key_group(c->call.keys[0], &w->watch->slots)) == leader;
}

void waiters_note_crash(struct waiters *w, const struct sim_env *e)
{
    for (unsigned i = 0; i < CROWD_POPPERS; i++) {
        w->has_lost_leader = w->has_lost_leader || waits_at(w, &w->crowd[i], e->index);
    }
    for (unsigned i = 0; i < LINEUP_WAITERS_MAX; i++) {
        w->has_lost_leader = w->has_lost_leader || waits_at(w, &w->lineups.waiters[i], e->index);
    }
}

/* ---- the last read --------------------------------------------------------------------------- */

static void fire_read(void *owner, void *item, uint64_t key)
{
    struct waiters *w = owner;
    struct queue_op call = {.verb = VERB_READ, .keys = {(uint32_t)key}, .key_count = 1};
    (void)item;
    caller_ask(&w->reader, w->reader.node, &call);
}

/* KEY_MOVED is read first, so that a move that is very late cannot show an element twice. */
static void on_read(struct caller *c)
{
    struct waiters *w = c->owner;
    uint32_t key = c->call.keys[0];
    uint32_t next = key < LINEUP_KEY_FIRST ? key + 1 : lineups_next_key(key);
    if (c->call.fate != FATE_TOLD) {
        world_schedule(w->workload->world, RETRY_US, fire_read, w, NULL, key);
    } else if (next < LINEUP_KEY_FIRST || next <= w->lineups.key) {
        fire_read(w, NULL, next);
    } else {
        caller_vanish(c, false);
        w->is_reading = false;
        handouts_check(&w->handouts, &w->fault_free);
    }
}

/* Nobody can have waited in a cluster that a wiped member keeps at a low level. */
void waiters_read_all(struct waiters *w, unsigned node)
{
    if (w->options.is_on && !w->has_read &&
        sim_env_has_level(w->workload->network->machines[node], LEVEL_WAITS)) {
        w->has_read = w->is_reading = true;
        w->reader.node = node;
        fire_read(w, NULL, KEY_MOVED);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void waiters_init(struct waiters *w,
                  struct workload *workload,
                  const struct watch *watch,
                  const struct waiters_options *options)
{
    struct lineups_options of_lineups = {options->dwell_us_max, options->may_kill};
    *w = (struct waiters){.workload = workload, .watch = watch, .options = *options};
    w->prng = world_prng(workload->world, PURPOSE_WAITERS);
    handouts_init(&w->handouts, workload->world);
    fault_free_init(&w->fault_free, watch);
    w->fault_free.more_rivals = options->more_rivals;
    lineups_init(&w->lineups, workload, &w->handouts, &w->fault_free, &of_lineups);
    for (unsigned i = 0; i < CROWD_SIZE; i++) {
        caller_init(&w->crowd[i], workload, &w->handouts, on_done, w);
    }
    caller_init(&w->reader, workload, &w->handouts, on_read, w);
}

void waiters_deinit(struct waiters *w)
{
    caller_deinit(&w->reader);
    for (unsigned i = 0; i < CROWD_SIZE; i++) {
        caller_deinit(&w->crowd[i]);
    }
    lineups_deinit(&w->lineups);
    fault_free_deinit(&w->fault_free);
    handouts_deinit(&w->handouts);
}

void waiters_start(struct waiters *w)
{
    if (!w->options.is_on) {
        return;
    }
    fault_free_start(&w->fault_free);
    lineups_start(&w->lineups);
    for (unsigned i = 0; i < CROWD_SIZE; i++) {
        act_later(w, &w->crowd[i]);
    }
}

void waiters_heal(struct waiters *w)
{
    w->lineups.options.may_kill = false;
}

void waiters_drain(struct waiters *w)
{
    w->is_draining = true;
    lineups_drain(&w->lineups);
}

bool waiters_is_idle(const struct waiters *w)
{
    for (unsigned i = 0; i < CROWD_SIZE; i++) {
        if (w->crowd[i].is_busy) {
            return false;
        }
    }
    return !w->is_reading && lineups_is_idle(&w->lineups);
}
