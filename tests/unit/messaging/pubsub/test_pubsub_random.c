/*
 * Nodes publish and subscribe while connections break, windows fill and processes restart. At the
 * end the partitions stay as they are. Whoever has not been dropped must have every confirmed
 * message that was published after it subscribed (PUBSUB-1).
 */
#include "messaging/pubsub/pubsub_world.h"

#define SEEDS sample_or_all(450u, 6000u)
/* In these further runs, work often stays in the work queues. */
#define BUSY_SEEDS sample_or_all(150u, 2000u)
#define STEPS 250u
#define LISTENERS 10u

struct run {
    struct world *w;
    struct prng prng;
    bool has_busy_nodes;
    struct listener listeners[LISTENERS];
};

static void kill_with_listeners(struct run *r, uint32_t node)
{
    for (struct listener *l = r->listeners; l < r->listeners + LISTENERS; l++) {
        if (l->node == node) {
            leave(r->w, l);
        }
    }
    kill_node(r->w, node);
}

static void break_something(struct run *r, uint32_t node, uint32_t other)
{
    struct member *m = &r->w->members[node];
    uint64_t way = prng_below(&r->prng, 10);
    if (m->pubsub == NULL) {
        start_node(r->w, node);
    } else if (way < 4) {
        close_end(r->w, node, other);
        if (way < 3) {
            close_end(r->w, other, node);
        }
    } else if (way < 7) {
        dial(r->w, node, other);
    } else if (way < 8) {
        m->ends[other].is_full = !m->ends[other].is_full;
    } else {
        kill_with_listeners(r, node);
        /* A power loss takes what the node has sent with it. */
        for (uint32_t to = 1; way == 8 && to <= r->w->count; to++) {
            buf_clear(&m->ends[to].sent, SIZE_MAX);
        }
    }
}

static void step(struct run *r, unsigned faults_per_mille)
{
    struct world *w = r->w;
    uint32_t node = 1 + (uint32_t)prng_below(&r->prng, w->count);
    uint32_t other = 1 + (node + (uint32_t)prng_below(&r->prng, w->count - 1)) % w->count;
    struct listener *l = &r->listeners[prng_below(&r->prng, LISTENERS)];
    struct pubsub *pubsub = w->members[node].pubsub;
    uint64_t way = prng_below(&r->prng, 100);
    w->members[node].is_busy = r->has_busy_nodes && prng_chance(&r->prng, 400);
    if (prng_chance(&r->prng, faults_per_mille)) {
        break_something(r, node, other);
    } else if (way < 10 && pubsub != NULL) {
        (void)publish(w, node);
    } else if (way < 30 && pubsub != NULL && pubsub_has_majority(pubsub)) {
        if (l->is_dropped || !subscriber_is_active(&l->subscriber)) {
            leave(w, l);
            subscribe(w, l, node);
        }
    } else if (way < 40) {
        pass_time(w, prng_below(&r->prng, PUBSUB_TICK_MS));
    } else if (way < 45) {
        carry_all(w, other);
    } else {
        (void)carry(w, node, other);
    }
}

/* Windows drain, and each end notices if the other has closed. No new connection is made. */
static void come_to_rest(struct world *w)
{
    for (uint32_t node = 1; node <= w->count; node++) {
        w->members[node].is_busy = false;
    }
    for (unsigned round = 0; round < 3; round++) {
        carry_all(w, 0);
        for (uint32_t i = 0; i < w->count * w->count; i++) {
            uint32_t node = 1 + i / w->count;
            uint32_t other = 1 + i % w->count;
            struct end *e = &w->members[node].ends[other];
            e->is_full = false;
            if (e->connection != w->members[other].ends[node].connection) {
                close_end(w, node, other);
            }
        }
        pass_time(w, PUBSUB_TICK_MS);
    }
    carry_all(w, 0);
    pass_grace(w);
}

static bool is_in_order(const struct world *w, const struct listener *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        for (uint32_t j = i + 1; j < l->count; j++) {
            bool is_same_node = w->publications[l->got[i]].node == w->publications[l->got[j]].node;
            if (is_same_node && l->got[i] >= l->got[j]) {
                return false;
            }
        }
    }
    return true;
}

/* Returns the number of messages that the listener was owed and has, or -1 if it lacks one. */
static int count_owed(const struct world *w, const struct listener *l)
{
    int owed = 0;
    for (uint32_t i = l->since; i < w->published; i++) {
        if (w->publications[i].is_confirmed && memchr(l->got, (int)i, l->count) == NULL) {
            return -1;
        }
        owed += w->publications[i].is_confirmed ? 1 : 0;
    }
    return owed;
}

/* Once all is mended, every node counts the same subscribers again. */
static bool are_counts_right(struct run *r)
{
    struct world *w = r->w;
    uint64_t active = 0;
    for (uint32_t node = 1; node <= w->count; node++) {
        if (w->members[node].pubsub == NULL) {
            start_node(w, node);
        }
    }
    connect_all(w);
    for (struct listener *l = r->listeners; l < r->listeners + LISTENERS; l++) {
        active += subscriber_is_active(&l->subscriber) ? 1 : 0;
    }
    for (uint32_t node = 1; node <= w->count; node++) {
        if (pubsub_subscribers_of(w->members[node].pubsub, CHANNEL) != active) {
            return false;
        }
    }
    return true;
}

static bool run_seed(uint64_t seed, uint64_t *inout_owed)
{
    uint32_t level = seed % 5 == 0 ? LEVEL_FAREWELL - 1 : LEVEL_NEWEST;
    struct run r = {.w = world_start_at(seed % 3 == 0 ? 5 : 3, level),
                    .has_busy_nodes = seed > SEEDS};
    bool is_right = true;
    prng_init(&r.prng, seed);
    for (unsigned i = 0; i < STEPS; i++) {
        step(&r, i < STEPS / 4 ? 100 : 15);
    }
    come_to_rest(r.w);
    for (struct listener *l = r.listeners; l < r.listeners + LISTENERS; l++) {
        int owed = subscriber_is_active(&l->subscriber) && !l->is_dropped ? count_owed(r.w, l) : 0;
        is_right = is_right && owed >= 0 && is_in_order(r.w, l);
        *inout_owed += owed > 0 ? (uint64_t)owed : 0;
    }
    is_right = are_counts_right(&r) && is_right;
    for (struct listener *l = r.listeners; l < r.listeners + LISTENERS; l++) {
        leave(r.w, l);
    }
    world_stop(r.w);
    return is_right;
}

TEST(no_gap_is_silent)
{
    uint64_t owed = 0;
    uint64_t failed_seed = 0;
    for (uint64_t seed = 1; seed <= SEEDS + BUSY_SEEDS && failed_seed == 0; seed++) {
        failed_seed = run_seed(seed, &owed) ? 0 : seed;
    }
    CHECK_EQ(failed_seed, 0u);
    CHECK(owed > (uint64_t)10 * SEEDS); /* Dropping everybody would pass otherwise. */
}
