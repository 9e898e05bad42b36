/*
 * The plan `restarts` stops and starts each node in turn, and at last stops all at once. Every node
 * has one prober for each kind of work. A prober never gets an error, loses its connection only if
 * its own node stops, and otherwise waits for no reply longer than PAUSE_US_MAX (NODE-18).
 */
#include <inttypes.h>

#include "base/mem.h"
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define PURPOSE_PROBERS 9400u
#define PAUSE_US_MAX (100 * MS_US)
/* Waiting for an election or for a time limit would take longer. */
#define STOP_US_MAX (200 * MS_US)
/* A node that has just served a blocking pop stops so much later (NODE-20). */
#define GRACE_US (500 * MS_US)
#define TICK_US (2 * MS_US)
#define PATIENCE_US (5 * SECOND_US)
#define DOWN_US_MAX SECOND_US
/* The probers pause for less around a stop, so that it meets requests in every phase. */
#define BUSY_US (20 * MS_US)
#define BUSY_THINK_US_MAX (4 * MS_US)
#define THINK_US_MAX (300 * MS_US)
/* A node that has returned leads its share again after this time. */
#define SPREAD_US (3500 * MS_US)
#define KEYS 32u
#define POPS_PER_MILLE 300
/* A client session table does not remember a reply of this size (DUP-8). */
#define LARGE_REPLY_BYTES 17000u

enum work {
    WORK_WRITE,
    WORK_READ,
    WORK_LARGE_REPLY,
    WORK_TRANSACTION, /* All nodes write the same keys, so they meet each other's locks. */
    WORK_POP,
    WORK_LOCK,
    WORK_PUBLISH,
    WORK_COUNT,
};

struct prober {
    struct asker asker;
    struct restarts *restarts;
    struct sim_env *node;
    enum work work;
    uint64_t due_us;
};

struct restarts {
    struct run *run;
    struct prober probers[SIM_NODES_MAX * WORK_COUNT];
    unsigned prober_count;
    bool is_serving[SIM_NODES_MAX]; /* Its clients are judged. */
    bool is_busy;
    bool has_pops; /* They prolong a stop, which would hide one that ends too early. */
    uint64_t longest_us;
};

/* ---- probers --------------------------------------------------------------------------------- */

static uint64_t think_us(struct restarts *s)
{
    return prng_below(&s->run->prng, s->is_busy ? BUSY_THINK_US_MAX : THINK_US_MAX);
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct prober *b = owner;
    struct restarts *s = b->restarts;
    uint64_t took_us = s->run->world.now_us - b->asker.sent_us;
    b->due_us = s->run->world.now_us + think_us(s);
    while (replies.size > 0 && !s->run->world.is_failed) {
        if (asker_take(&replies).type == RESP_TYPE_ERROR) {
            asker_fail(&b->asker, "a restart causes an error");
        }
    }
    if (!s->is_serving[b->node->index]) {
        return;
    }
    s->longest_us = MAX(s->longest_us, took_us);
    if (fate != FATE_TOLD) {
        asker_fail(&b->asker, "the restart of another node ends a connection");
    } else if (took_us > PAUSE_US_MAX) {
        asker_fail(&b->asker, "the restart of another node causes a long pause");
    }
}

static void ask(struct prober *b)
{
    struct asker *a = &b->asker;
    unsigned node = b->node->index;
    unsigned key = (unsigned)prng_below(&b->restarts->run->prng, KEYS);
    switch (b->work) {
    case WORK_WRITE:
        asker_add(a, "INCR r:count%u", key);
        break;
    case WORK_READ:
        asker_add(a, "GET r:count%u", key);
        break;
    case WORK_LARGE_REPLY:
        asker_add(a, "SETRANGE r:large%u %u x", node, LARGE_REPLY_BYTES);
        asker_add(a, "GETDEL r:large%u", node);
        break;
    case WORK_TRANSACTION:
        asker_add(a, "MSET r:left %u r:right %u", node, node);
        break;
    case WORK_POP:
        asker_add(a, "RPUSH r:list%u x", node);
        if (b->restarts->has_pops) {
            asker_add(a, "BLPOP r:list%u r:other%u 0", node, node);
        } else {
            asker_add(a, "LPOP r:list%u", node);
        }
        break;
    case WORK_LOCK:
        asker_add(a, "LOCK.ACQUIRE r:lock%u owner TTL 1000 WAIT 1000", node);
        break;
    case WORK_PUBLISH:
    case WORK_COUNT:
        asker_add(a, "PUBLISH r:channel %u", node);
        break;
    }
    a->node = node;
    asker_send(a, PATIENCE_US);
}

static void pass_time(struct restarts *s, uint64_t us)
{
    struct world *w = &s->run->world;
    for (uint64_t until_us = w->now_us + us; w->now_us < until_us && !w->is_failed;) {
        for (struct prober *b = s->probers; b < s->probers + s->prober_count; b++) {
            if (!b->asker.is_busy && s->is_serving[b->node->index] && b->due_us <= w->now_us) {
                ask(b);
            }
        }
        run_for(s->run, 1 + prng_below(&s->run->prng, TICK_US));
    }
}

static void set_busy(struct restarts *s, bool is_busy)
{
    s->is_busy = is_busy;
    for (struct prober *b = s->probers; b < s->probers + s->prober_count; b++) {
        b->due_us = s->run->world.now_us + think_us(s);
    }
}

/* ---- the operator ---------------------------------------------------------------------------- */

static bool are_stopped(const struct restarts *s)
{
    for (const struct sim_env *e = s->run->nodes; e < s->run->nodes + s->run->plan.nodes; e++) {
        if (e->is_stopping) {
            return false;
        }
    }
    return true;
}

static bool are_linked(const struct restarts *s)
{
    for (unsigned a = 0; a < s->run->plan.nodes; a++) {
        for (unsigned b = 0; b < a; b++) {
            if (!sim_network_is_linked(&s->run->network, a, b)) {
                return false;
            }
        }
    }
    return watch_can_commit(&s->run->watch);
}

static bool are_idle(const struct restarts *s)
{
    for (const struct prober *b = s->probers; b < s->probers + s->prober_count; b++) {
        if (b->asker.is_busy) {
            return false;
        }
    }
    return true;
}

static void await(struct restarts *s,
                  bool (*is_true)(const struct restarts *s),
                  uint64_t patience_us,
                  const char *otherwise)
{
    struct world *w = &s->run->world;
    uint64_t until_us = w->now_us + patience_us;
    while (!w->is_failed && !is_true(s)) {
        if (w->now_us >= until_us) {
            world_fail(w, "%s", otherwise);
        }
        pass_time(s, TICK_US);
    }
}

/* Restarts `count` nodes at once, and returns when they have caught up. */
static void restart(struct restarts *s, struct sim_env *first, unsigned count)
{
    struct run *r = s->run;
    set_busy(s, true);
    pass_time(s, BUSY_US);
    for (struct sim_env *e = first; e < first + count && !r->world.is_failed; e++) {
        s->is_serving[e->index] = false;
        e->is_kept_down = true;
        sim_env_stop(e);
    }
    pass_time(s, prng_below(&r->prng, BUSY_US));
    set_busy(s, false);
    await(s,
          are_stopped,
          STOP_US_MAX + (s->has_pops ? GRACE_US : 0),
          "a clean stop takes too long");
    pass_time(s, prng_below(&r->prng, DOWN_US_MAX));
    for (struct sim_env *e = first; e < first + count && !r->world.is_failed; e++) {
        sim_env_release(e);
    }
    await(s, are_linked, PATIENCE_US, "a node does not come back");
}

static void serve_all(struct restarts *s)
{
    for (unsigned i = 0; i < s->run->plan.nodes; i++) {
        s->is_serving[i] = true;
    }
}

/* Half of the restarts follow the last one at once, before its node has caught up. */
static void roll(struct restarts *s)
{
    struct run *r = s->run;
    unsigned first = watch_leader(&r->watch, 1);
    for (unsigned i = 0; i < r->plan.nodes && !r->world.is_failed; i++) {
        restart(s, &r->nodes[(first + i) % r->plan.nodes], 1);
        pass_time(s, PAUSE_US_MAX);
        serve_all(s);
        pass_time(s, prng_chance(&r->prng, 500) ? SPREAD_US : 0);
    }
}

void run_restarts(struct run *r)
{
    struct restarts *s = mem_alloc_zero(sizeof *s);
    s->run = r;
    s->has_pops = prng_chance(&r->prng, POPS_PER_MILLE);
    s->prober_count = r->plan.nodes * WORK_COUNT;
    for (unsigned i = 0; i < s->prober_count; i++) {
        struct prober *b = &s->probers[i];
        *b = (struct prober){.restarts = s,
                             .node = &r->nodes[i / WORK_COUNT],
                             .work = i % WORK_COUNT};
        asker_init(&b->asker, &r->workload, PURPOSE_PROBERS + i, on_done, b);
    }
    pass_time(s, SPREAD_US);
    serve_all(s);
    roll(s);
    restart(s, r->nodes, r->plan.nodes);
    await(s, are_idle, PATIENCE_US, "a client of a stopped node still waits");
    world_trace(&r->world, "the longest pause was %" PRIu64 " ms", s->longest_us / MS_US);
    /* The askers' timers must fire before they are freed. */
    run_for(r, world_paced(&r->world, PATIENCE_US));
    for (struct prober *b = s->probers; b < s->probers + s->prober_count; b++) {
        asker_deinit(&b->asker);
    }
    mem_free(s);
}
