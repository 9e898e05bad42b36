#include "sim/clients/workload.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "sim/clients/client.h"

#define RECONNECT_US_MAX (100 * MS_US)
#define INPUT_BYTES_MAX (64u * MIB)
#define ORDER_CLIENTS 2u      /* a writer and a reader */
#define PIPELINER_PATIENCE 8u /* timeout multiplier, as a pipeliner awaits many replies */
#define DEATHS_PER_MILLE 5u   /* chance per send that the client dies before all replies */
#define DEATH_US_MAX (20 * MS_US)
#define PURPOSE_CLIENTS 1000000u

static void client_lost(struct workload_client *c);

/* ---- one client ------------------------------------------------------------------------------ */

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct workload_client *c = owner;
    /* An extra send happens only while replies are pending, or the client would speed up. */
    bool is_extra = item != NULL;
    if (tag == c->life && c->is_active && (!is_extra || c->pending_count > 0)) {
        client_act(c);
    }
}

void client_act_later(struct workload_client *c, uint64_t us_max)
{
    uint64_t delay_us = prng_between(&c->prng, 1, us_max);
    world_schedule(c->workload->world, delay_us, fire_act, c, NULL, c->life);
}

/* Schedules more commands to be sent before the replies arrive. */
static void act_again_soon(struct workload_client *c)
{
    uint64_t delay_us = prng_between(&c->prng, 1, 2 * MS_US);
    world_schedule(c->workload->world, delay_us, fire_act, c, c, c->life);
}

static void fire_timeout(void *owner, void *item, uint64_t tag)
{
    struct workload_client *c = owner;
    (void)item;
    if (tag == c->batch && c->conn != NULL && c->pending_count > 0 &&
        c->role != CLIENT_FINAL_READER && c->workload->options.timeout_us > 0) {
        world_trace(c->workload->world, "client %u hangs up after a timeout", c->index);
        sim_conn_hangup(c->conn);
        client_lost(c);
    }
}

/* When a client dies, some of its pending commands may take effect and the rest never will. */
static void fire_death(void *owner, void *item, uint64_t tag)
{
    struct workload_client *c = owner;
    (void)item;
    if (tag == c->batch && c->conn != NULL && c->pending_count > 0) {
        world_trace(c->workload->world, "client %u dies", c->index);
        sim_conn_reset(c->conn);
        client_lost(c);
    }
}

static void client_close(struct workload_client *c)
{
    if (c->conn != NULL) {
        sim_conn_hangup(c->conn);
        c->conn = NULL;
    }
    c->life++;
    c->is_active = false;
    world_trace(c->workload->world, "client %u is finished", c->index);
}

/* On a lost connection, unanswered commands keep an unknown outcome. */
static void client_lost(struct workload_client *c)
{
    struct workload *w = c->workload;
    c->conn = NULL;
    c->life++;
    c->batch++;
    w->unknown += c->pending_count;
    if (c->role == CLIENT_ORDER_WRITER && c->pending_count > 0) {
        order_next_pair(&w->order);
    }
    c->pending_count = 0;
    if (c->role == CLIENT_PIPELINER) {
        pipeline_refresh(c->pipeline);
    }
    buf_clear(&c->input, 0);
    client_act_later(c, RECONNECT_US_MAX);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct workload_client *c = owner;
    buf_append_bytes(&c->input, bytes);
    size_t before = c->pending_count;
    client_take_replies(c);
    if (before == 0 || c->pending_count > 0) {
        return;
    }
    c->batch++;
    if (c->role == CLIENT_FINAL_READER || c->workload->is_draining) {
        client_close(c);
    } else {
        client_act_later(c, c->workload->options.think_us_max);
    }
}

static void on_connected(void *owner)
{
    struct workload_client *c = owner;
    c->is_connected = true;
    client_act(c);
}

static void on_ended(void *owner)
{
    struct workload_client *c = owner;
    world_trace(c->workload->world,
                "client %u lost its connection with %zu unanswered",
                c->index,
                c->pending_count);
    const struct sim_env *e = c->workload->network->machines[c->node];
    if (c->workload->options.is_gentle && c->is_connected && c->boot == e->boot &&
        !e->is_stopping) {
        world_fail(e->world, "%s has closed the connection of client %u", e->name, c->index);
    }
    client_lost(c);
}

static const struct sim_client_events client_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

/*
 * Connects to the same node or a random one. Even a pinned client leaves a node that is away.
 */
static void client_connect(struct workload_client *c)
{
    struct sim_network *n = c->workload->network;
    bool is_fixed = c->role == CLIENT_FINAL_READER || c->role == CLIENT_PIPELINER ||
                    c->workload->options.is_pinned;
    if (!is_fixed || sim_env_is_away(n->machines[c->node])) {
        c->node = (unsigned)prng_below(&c->prng, n->machine_count);
    }
    c->session = c->workload->session_next++;
    c->is_connected = false;
    c->boot = n->machines[c->node]->boot;
    c->conn = sim_connect(n,
                          sim_host_of_client(c->index),
                          n->machines[c->node]->addresses[SIM_PORT_CLIENT],
                          &client_events,
                          c);
}

static void client_send(struct workload_client *c, const struct buf *out)
{
    uint64_t timeout_us = c->workload->options.timeout_us;
    c->batch++;
    sim_conn_send(c->conn, buf_bytes(out));
    if (timeout_us > 0 && prng_chance(&c->prng, DEATHS_PER_MILLE)) {
        uint64_t delay_us = prng_between(&c->prng, 1, DEATH_US_MAX);
        world_schedule(c->workload->world, delay_us, fire_death, c, NULL, c->batch);
    }
    if (timeout_us > 0) {
        world_schedule(c->workload->world,
                       c->role == CLIENT_PIPELINER ? PIPELINER_PATIENCE * timeout_us : timeout_us,
                       fire_timeout,
                       c,
                       NULL,
                       c->batch);
    }
}

void client_act(struct workload_client *c)
{
    struct workload *w = c->workload;
    bool is_final = c->role == CLIENT_FINAL_READER;
    if (w->is_draining && !is_final && c->pending_count == 0) {
        client_close(c);
        return;
    }
    if (c->conn == NULL) {
        client_connect(c);
    }
    if (!c->is_connected || w->world->is_failed) {
        return; /* on_connected continues */
    }
    struct buf out;
    buf_init(&out, INPUT_BYTES_MAX);
    client_ask(c, &out);
    /* Reads and deletions need no room, but a script that does the same may be refused. */
    if (!w->options.has_full_disks && !w->options.has_limit && scripts_are_usable(&w->scripts)) {
        scripts_wrap_some(&w->scripts, &c->prng, &out);
    }
    if (out.size > 0) {
        client_send(c, &out);
    }
    buf_deinit(&out);
    if (!is_final && !w->is_draining && prng_chance(&c->prng, 150)) {
        act_again_soon(c);
    }
}

/* ---- all clients ----------------------------------------------------------------------------- */

static unsigned count_order_clients(const struct workload_options *options)
{
    return options->has_order ? ORDER_CLIENTS + options->more_order_readers : 0;
}

static enum client_role role_of(const struct workload *w, unsigned index)
{
    if (index < w->options.clients) {
        return CLIENT_ORDINARY;
    }
    if (index == w->client_count - 1) {
        return CLIENT_FINAL_READER;
    }
    unsigned order_end = w->options.clients + count_order_clients(&w->options);
    if (index >= order_end) {
        return CLIENT_PIPELINER;
    }
    return index == w->options.clients ? CLIENT_ORDER_WRITER : CLIENT_ORDER_READER;
}

void workload_init(struct workload *w,
                   struct sim_network *network,
                   const struct workload_options *options)
{
    *w = (struct workload){
        .world = network->world,
        .network = network,
        .options = *options,
        .scripts = {.network = network,
                    .is_on = options->has_scripts,
                    .are_many = options->has_many_scripts},
        .value_next = 1,
        .no_space_until_us = UINT64_MAX,
    };
    history_init(&w->history, w->world, options->keys, options->expiring_keys);
    order_init(&w->order, w->world);
    w->client_count = options->clients + count_order_clients(options) + options->pipeliners + 1;
    ensure(w->client_count <= SIM_CLIENTS_MAX);
    w->clients = mem_alloc_zero(w->client_count * sizeof w->clients[0]);
    for (unsigned i = 0; i < w->client_count; i++) {
        struct workload_client *c = &w->clients[i];
        c->workload = w;
        c->index = i;
        c->role = role_of(w, i);
        c->node = c->role == CLIENT_PIPELINER ? 0 : i % network->machine_count;
        if (c->role == CLIENT_PIPELINER) {
            c->pipeline = mem_alloc_zero(sizeof *c->pipeline);
            bool is_first = i == 0 || w->clients[i - 1].pipeline == NULL;
            pipeline_init(c->pipeline, i, is_first && options->has_spare_databases);
        }
        c->prng = world_prng(w->world, PURPOSE_CLIENTS + (uint64_t)i);
        buf_init(&c->input, INPUT_BYTES_MAX);
    }
}

void workload_deinit(struct workload *w)
{
    for (unsigned i = 0; i < w->client_count; i++) {
        buf_deinit(&w->clients[i].input);
        mem_free(w->clients[i].pipeline);
    }
    history_deinit(&w->history);
    order_deinit(&w->order);
    mem_free(w->clients);
    *w = (struct workload){0};
}

uint64_t workload_rest_us(const struct workload *w, struct prng *p, uint64_t us_max)
{
    unsigned factor = 1 + (w->is_draining ? 0 : w->options.idleness);
    return prng_between(p, 1, world_paced(w->world, us_max) * factor);
}

void workload_start(struct workload *w)
{
    for (unsigned i = 0; i + 1 < w->client_count; i++) {
        w->clients[i].is_active = true;
        client_act_later(&w->clients[i], w->options.think_us_max);
    }
}

void workload_expect_answers(struct workload *w)
{
    w->options.timeout_us = 0;
}

void workload_expect_space(struct workload *w, uint64_t patience_us)
{
    uint64_t from_us = w->world->now_us;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        uint64_t blind_until_us = sim_env_blind_until_us(w->network->machines[i]);
        from_us = MAX(from_us, blind_until_us);
    }
    w->healed_us = w->world->now_us;
    w->no_space_until_us = from_us + patience_us;
}

void workload_drain(struct workload *w)
{
    w->is_draining = true;
}

void workload_read_all(struct workload *w, unsigned node)
{
    struct workload_client *reader = &w->clients[w->client_count - 1];
    ensure(!reader->is_active);
    reader->is_active = true;
    reader->node = node;
    client_act(reader);
}

bool workload_is_idle(const struct workload *w)
{
    for (unsigned i = 0; i < w->client_count; i++) {
        if (w->clients[i].is_active) {
            return false;
        }
    }
    return true;
}

void workload_check(struct workload *w, struct buf *out_report)
{
    history_check(&w->history, out_report);
    order_check(&w->order);
}
