/*
 * Carries bytes from one end of a connection to the other, with latency, loss, cuts and chunking.
 */
#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "sim/machine/conn.h"

#define CHUNK_BYTES_MAX (256u * KIB) /* lets connections interleave on a rate-limited link */
/* A route with a rate delivers a chunk each millisecond, unless it would be smaller than this. */
#define ROUTE_CHUNK_BYTES_MIN (8u * KIB)
#define ROUTE_QUEUE_BYTES (4u * MIB) /* Linux lets the buffer of a socket grow so far. */
#define US_NS 1000u
#define TINY_CHUNKS_MAX 40u
#define TINY_CHUNK_BYTES_MAX 16u
#define RETRANSMIT_US (200 * MS_US)
#define RETRANSMITS_MAX 5
#define RESUME_US_MAX (300 * MS_US)

static struct sim_chunk *chunk_of(struct list *link)
{
    return container_of(link, struct sim_chunk, link);
}

static struct sim_link *link_of(struct sim_end *from)
{
    return &from->conn->network->links[from->host][sim_end_other(from)->host];
}

/* Returns NULL if one of the ends is a client's. */
static struct sim_route *route_of(struct sim_end *from)
{
    unsigned to = sim_end_other(from)->host;
    return MAX(from->host, to) < SIM_NODES_MAX ? &from->conn->network->routes[from->host][to]
                                               : NULL;
}

static uint64_t distance_us(struct sim_end *from)
{
    const struct sim_route *route = route_of(from);
    return route != NULL ? route->delay_us : 0;
}

static uint64_t rate_of(struct sim_end *from)
{
    const struct sim_route *route = route_of(from);
    return route != NULL ? route->bytes_per_s : 0;
}

/* As with TCP, a long or narrow route holds what fills it, and a queue of seconds on top. */
uint64_t sim_pipe_window(struct sim_end *from)
{
    if (distance_us(from) == 0 && rate_of(from) == 0) {
        return from->conn->network->options.window_bytes;
    }
    return ROUTE_QUEUE_BYTES + 2 * distance_us(from) * rate_of(from) / SECOND_US;
}

static bool is_clogged(const struct sim_env *e)
{
    return e != NULL && e->world->now_us < e->clogged_until_us;
}

static uint64_t latency_us(struct sim_end *from)
{
    struct sim_network *n = from->conn->network;
    const struct sim_link *link = link_of(from);
    uint64_t us = prng_between(&n->prng, 10, n->options.latency_us_max) + distance_us(from);
    if (from->env != NULL) {
        us += sim_cpu_turn_us(from->env);
    }
    if (is_clogged(from->env) || is_clogged(sim_end_other(from)->env)) {
        us += prng_between(&n->prng, 50 * MS_US, 1000 * MS_US);
    }
    if (link->delay_us_max > 0) {
        us += prng_below(&n->prng, link->delay_us_max);
    }
    uint64_t retransmit_us = RETRANSMIT_US;
    for (int i = 0; i < RETRANSMITS_MAX && prng_chance(&n->prng, link->loss_per_mille); i++) {
        us += retransmit_us;
        retransmit_us *= 2;
    }
    return us;
}

/* Returns how long it takes until these bytes have left a queue that is served at that rate. */
static uint64_t queue_us(uint64_t now_us,
                         uint64_t bytes_per_s,
                         size_t size,
                         uint64_t *inout_until_ns)
{
    if (bytes_per_s == 0) {
        return 0;
    }
    *inout_until_ns = MAX(*inout_until_ns, now_us * US_NS) + size * SECOND_US * US_NS / bytes_per_s;
    return *inout_until_ns / US_NS - now_us;
}

/* Everything that a host sends shares one wire, in sending order, and so it is on each route. */
static uint64_t wire_us(struct sim_end *from, size_t size)
{
    struct sim_network *n = from->conn->network;
    struct sim_route *route = route_of(from);
    uint64_t now_us = n->world->now_us;
    uint64_t us =
        queue_us(now_us, n->options.link_bytes_per_s, size, &n->sending_until_ns[from->host]);
    if (route != NULL) {
        us += queue_us(now_us + us, route->bytes_per_s, size, &route->busy_until_ns);
    }
    return us;
}

static size_t chunk_bytes_max(struct sim_end *from)
{
    if (rate_of(from) > 0) {
        return MAX(ROUTE_CHUNK_BYTES_MIN, rate_of(from) * MS_US / SECOND_US);
    }
    return from->conn->network->options.link_bytes_per_s > 0 ? CHUNK_BYTES_MAX : SIZE_MAX;
}

static void fire_arrival(void *owner, void *item, uint64_t tag);

/* Schedules an arrival no earlier than that of any chunk sent before. */
static void schedule_arrival(struct sim_end *from, uint64_t delay_us)
{
    struct world *w = from->conn->network->world;
    uint64_t at_us = w->now_us + delay_us;
    struct sim_pipe *pipe = &from->out;
    pipe->last_at_us = MAX(pipe->last_at_us, at_us);
    if (pipe->last_at_us > w->now_us + distance_us(from) + SIM_USUAL_US_MAX) {
        sim_network_note_late(from->conn->network, pipe->last_at_us);
    }
    world_schedule(w, pipe->last_at_us - w->now_us, fire_arrival, from, NULL, 0);
}

void sim_pipe_put(struct sim_end *from, enum sim_chunk_kind kind, struct bytes bytes)
{
    struct sim_chunk *chunk = mem_alloc(sizeof *chunk + bytes.size);
    *chunk = (struct sim_chunk){.kind = kind, .ready_us = from->ready_us, .size = bytes.size};
    if (bytes.size > 0) {
        memcpy(chunk->data, bytes.data, bytes.size);
    }
    list_append(&from->out.chunks, &chunk->link);
    from->out.bytes += bytes.size;
    schedule_arrival(from, wire_us(from, bytes.size) + latency_us(from));
}

void sim_pipe_send(struct sim_end *from, struct bytes bytes)
{
    struct sim_network *n = from->conn->network;
    bool is_tiny = prng_chance(&n->prng, n->options.tiny_chunk_per_mille);
    size_t pieces = is_tiny ? TINY_CHUNKS_MAX : (size_t)prng_between(&n->prng, 1, 3);
    unsigned whole = is_tiny ? 0 : n->options.whole_per_mille;
    if (n->options.prices != NULL || (whole > 0 && prng_chance(&n->prng, whole))) {
        pieces = 1;
    }
    size_t at = 0;
    size_t full = chunk_bytes_max(from);
    for (; bytes.size - at > full && !from->out.is_ended; at += full) {
        sim_pipe_put(from, SIM_CHUNK_BYTES, bytes_of(bytes.data + at, full));
    }
    while (at < bytes.size && !from->out.is_ended) {
        size_t left = bytes.size - at;
        size_t most = is_tiny && left > TINY_CHUNK_BYTES_MAX ? TINY_CHUNK_BYTES_MAX : left;
        size_t size = pieces-- > 1 ? (size_t)prng_between(&n->prng, 1, most) : left;
        sim_pipe_put(from, SIM_CHUNK_BYTES, bytes_of(bytes.data + at, size));
        at += size;
    }
}

void sim_pipe_end(struct sim_end *from)
{
    if (!from->out.is_ended) {
        sim_pipe_put(from, SIM_CHUNK_END, bytes_of(NULL, 0));
        from->out.is_ended = true;
    }
}

void sim_pipe_reset(struct sim_end *from)
{
    if (!from->out.is_reset) {
        sim_pipe_put(from, SIM_CHUNK_RESET, bytes_of(NULL, 0));
        from->out.is_ended = true;
        from->out.is_reset = true;
    }
}

void sim_pipe_consumed(struct sim_end *from, size_t size)
{
    ensure(size <= from->out.bytes);
    from->out.bytes -= size;
    if (from->waits_for_window && from->out.bytes <= sim_pipe_window(from) / 2) {
        from->waits_for_window = false;
        if (from->socket != NULL && from->env->is_up) {
            sim_env_deliver(from->env, SIM_DELIVERY_DRAINED, from);
        }
    }
}

void sim_pipe_drop(struct sim_end *from, size_t keep)
{
    size_t i = 0;
    for (struct list *l = from->out.chunks.next; l != &from->out.chunks;) {
        struct sim_chunk *chunk = chunk_of(l);
        l = l->next;
        if (i++ >= keep) {
            size_t size = chunk->size;
            list_remove(&chunk->link);
            mem_free(chunk);
            sim_pipe_consumed(from, size);
        }
    }
}

void sim_pipe_lose(struct sim_end *from)
{
    struct prng *p = &from->conn->network->prng;
    size_t count = 0;
    list_each(l, &from->out.chunks) {
        count++;
    }
    if (prng_chance(p, 600)) {
        sim_pipe_drop(from, (size_t)prng_below(p, count + 1));
        from->out.is_ended = false; /* the end of stream may be among the dropped chunks */
        from->out.is_reset = false;
    }
}

/* Returns whether a cut link or a powered-off machine keeps the chunk from arriving. */
static bool is_blocked(struct sim_end *from, const struct sim_chunk *chunk)
{
    struct sim_end *to = sim_end_other(from);
    if (link_of(from)->cuts > 0) {
        return true;
    }
    if (chunk->kind == SIM_CHUNK_KNOCK) {
        const struct sim_env *target = from->conn->target;
        return link_of(to)->cuts > 0 || (target != NULL && target->is_powerless);
    }
    return to->is_gone && to->is_silent && to->env->is_powerless;
}

static void fire_arrival(void *owner, void *item, uint64_t tag)
{
    struct sim_end *from = owner;
    struct sim_pipe *pipe = &from->out;
    (void)item;
    (void)tag;
    if (list_is_empty(&pipe->chunks)) {
        return; /* the chunk was dropped */
    }
    struct world *w = from->conn->network->world;
    if (w->now_us < pipe->held_until_us) {
        schedule_arrival(from, pipe->held_until_us - w->now_us);
        return;
    }
    struct sim_chunk *chunk = chunk_of(pipe->chunks.next);
    if (is_blocked(from, chunk)) {
        pipe->stalled++;
        return;
    }
    list_remove(&chunk->link);
    struct sim_route *route = route_of(from);
    if (route != NULL) {
        route->carried_bytes += chunk->size;
    }
    sim_end_arrive(sim_end_other(from), chunk);
    mem_free(chunk);
}

void sim_pipe_resume(struct sim_end *from)
{
    struct sim_network *n = from->conn->network;
    size_t count = from->out.stalled;
    from->out.stalled = 0;
    if (count > 0) {
        uint64_t pause_us = prng_between(&n->prng, 1, RESUME_US_MAX);
        for (size_t i = 0; i < count; i++) {
            schedule_arrival(from, pause_us + latency_us(from));
        }
    }
}
