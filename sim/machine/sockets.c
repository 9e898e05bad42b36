/*
 * The nodes' ends of simulated connections. This file provides what env.h promises about sockets,
 * and checks that the node keeps its side of the contract.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/mem.h"
#include "node/node_internal.h"
#include "sim/machine/conn.h"
#include "sim/machine/io_threads.h"
#include "sim/machine/tls.h"

#define SILENT_PER_MILLE 700
#define CLIENT_KEEPALIVE_US_MAX (8 * SECOND_US)
#define NODE_KEEPALIVE_US_MAX (60 * SECOND_US)

static struct sim_end *end_of(struct env_conn *port)
{
    return ((struct sim_socket *)port)->end;
}

static void trace(const struct sim_end *end, const char *what)
{
    world_trace(end->env->world, "%s c%" PRIu64 " %s", end->env->name, end->conn->id, what);
}

static struct sim_socket *socket_create(struct sim_end *end)
{
    ensure(end->socket == NULL);
    struct sim_socket *socket = mem_alloc_zero(sizeof *socket);
    socket->conn.env = &end->env->env;
    socket->end = end;
    end->socket = socket;
    return socket;
}

static void note_relinked(struct sim_end *end)
{
    struct sim_network *n = end->conn->network;
    if (end->conn->port == SIM_PORT_PEER && end->is_connected) {
        n->relinked_us[end->host][sim_end_other(end)->host] = n->world->now_us;
    }
}

static void note_over(struct sim_end *end)
{
    if (end->over_us == 0) {
        end->over_us = end->env->world->now_us;
    }
}

/* ---- what arrives ---------------------------------------------------------------------------- */

static void read_if_due(struct sim_end *end)
{
    bool has_news = end->received.size > 0 || (end->has_end && !end->is_end_told);
    bool is_paused = end->is_paused && end->is_connected; /* pausing cannot hide a failed connect */
    if (end->socket == NULL || end->is_closed || is_paused || !has_news || sim_io_watch(end) ||
        end->is_read_due) {
        return;
    }
    end->is_read_due = true;
    sim_env_deliver(end->env, SIM_DELIVERY_READ, end);
}

static void tell_end(struct sim_end *end)
{
    if (end->waits_for_window && end->socket != NULL) {
        end->waits_for_window = false;
        sim_env_deliver(end->env, SIM_DELIVERY_DRAINED, end);
    }
    read_if_due(end);
}

/*
 * broken() is called even while paused. Without that callback a break appears as the end of input.
 */
static void tell_break_if_due(struct sim_end *end)
{
    if (end->socket == NULL || end->is_closed || !end->is_broken || end->is_break_told) {
        return;
    }
    end->is_break_told = true;
    if (end->socket->conn.events->broken != NULL) {
        sim_env_deliver(end->env, SIM_DELIVERY_BROKEN, end);
    } else {
        tell_end(end);
    }
}

void sim_net_break(struct sim_end *end)
{
    end->has_end = true;
    end->is_broken = true;
    tell_break_if_due(end);
}

void sim_net_receive(struct sim_end *end, const struct sim_chunk *chunk)
{
    if (chunk->kind == SIM_CHUNK_RESET) {
        sim_net_break(end);
        return;
    }
    if (end->is_closed || end->has_end) {
        sim_pipe_consumed(sim_end_other(end), chunk->size);
        return;
    }
    switch (chunk->kind) {
    case SIM_CHUNK_CONNECTED:
        sim_env_deliver(end->env, SIM_DELIVERY_CONNECTED, end);
        return;
    case SIM_CHUNK_BYTES:
        buf_append(&end->received, chunk->data, chunk->size);
        read_if_due(end);
        return;
    case SIM_CHUNK_END:
        end->has_end = true;
        tell_end(end);
        return;
    case SIM_CHUNK_RESET: /* handled above */
    case SIM_CHUNK_KNOCK:
        break;
    }
    unreachable("a knock is not for an end");
}

static void fire_accept(struct sim_end *end)
{
    struct sim_env *e = end->env;
    struct env_listener *listener =
        end->conn->is_tls ? e->tls_listener : e->listeners[end->conn->port];
    const struct sim_env *peer_env = sim_end_other(end)->env;
    char peer[SIM_ADDRESS_BYTES];
    (void)snprintf(peer,
                   sizeof peer,
                   "%s:%" PRIu64,
                   peer_env != NULL ? peer_env->name : "client",
                   end->conn->id);
    struct sim_socket *socket = socket_create(end);
    world_trace(e->world, "%s c%" PRIu64 " accept %s", e->name, end->conn->id, peer);
    note_relinked(end);
    listener->accepted(listener, &socket->conn, peer);
    if (!end->is_closed && !e->env.is_halted && socket->conn.events == NULL) {
        sim_env_misuse(e, "accepted() set no events");
        return;
    }
    tell_break_if_due(end);
    read_if_due(end);
}

static void fire_connected(struct sim_end *end)
{
    if (end->is_closed || end->has_end) {
        return;
    }
    end->is_connected = true;
    note_relinked(end);
    trace(end, "connected");
    end->socket->conn.events->connected(&end->socket->conn);
    if (end->socket != NULL) {
        read_if_due(end);
    }
}

/* Every other accepted connection is parsed as if an I/O thread had read its bytes in two parts. */
static void read_outlined(struct sim_end *end, struct bytes bytes)
{
    const struct env_listener *listener =
        end->conn->is_tls ? end->env->tls_listener : end->env->listeners[end->conn->port];
    struct env_conn *conn = &end->socket->conn;
    struct buf outline;
    buf_init(&outline, bytes.size);
    if (end == &end->conn->end[1] && end->conn->id % 2 == 0 && listener->outline != NULL &&
        !sim_env_is_priced(end->env)) {
        size_t done = listener->outline(bytes_of(bytes.data, bytes.size / 2), &outline);
        (void)listener->outline(bytes_of(bytes.data + done, bytes.size - done), &outline);
    }
    conn->outline = buf_bytes(&outline);
    conn->events->read(conn, bytes);
    buf_deinit(&outline);
}

/* Passes some received bytes to read() in their own allocation, so that a later use is detected. */
static void give_bytes(struct sim_end *end)
{
    struct sim_env *e = end->env;
    size_t size = end->received.size;
    if (!sim_env_is_priced(e) && prng_chance(&e->prng, 300)) {
        size = (size_t)prng_between(&e->prng, 1, size);
    }
    sim_cpu_charge(e, SIM_COST_READ, 1);
    sim_cpu_charge(e, SIM_COST_BYTE, size);
    uint8_t *data = mem_alloc(size);
    memcpy(data, end->received.data, size);
    buf_drop_front(&end->received, size);
    end->read_bytes += size;
    sim_pipe_consumed(sim_end_other(end), size);
    world_trace(e->world,
                "%s c%" PRIu64 " read %zu crc %08" PRIx32,
                e->name,
                end->conn->id,
                size,
                crc32c(0, data, size));
    read_outlined(end, bytes_of(data, size));
    mem_free(data);
}

static void fire_read(struct sim_end *end)
{
    end->is_read_due = false;
    if (end->is_closed || (end->is_paused && end->is_connected)) {
        return;
    }
    if (end->received.size > 0) {
        if (!sim_io_read(end)) {
            give_bytes(end);
        }
    } else if (end->has_end && !end->is_end_told) {
        end->is_end_told = true;
        note_over(end);
        trace(end, "ended");
        end->socket->conn.events->ended(&end->socket->conn);
    }
    read_if_due(end);
}

static void fire_drained(struct sim_end *end)
{
    end->drained_us = end->env->world->now_us;
    end->owes_drained = false;
    if (!end->is_closed) {
        trace(end, "drained");
        end->socket->conn.events->drained(&end->socket->conn);
    }
}

static void fire_broken(struct sim_end *end)
{
    if (end->is_closed) {
        return;
    }
    trace(end, "broken");
    end->socket->conn.events->broken(&end->socket->conn);
    if (!end->is_closed && !end->env->env.is_halted) {
        sim_env_misuse(end->env, "broken() did not close the connection");
    }
}

static void fire_closed(struct sim_end *end)
{
    trace(end, "closed");
    if (end->socket->conn.events != NULL) {
        end->socket->conn.events->closed(&end->socket->conn);
    }
    mem_free(end->socket);
    end->socket = NULL;
}

void sim_net_fire(struct sim_end *end, enum sim_delivery_kind kind)
{
    if (kind != SIM_DELIVERY_ACCEPT && end->socket == NULL) {
        return; /* closed() has already been called */
    }
    switch (kind) {
    case SIM_DELIVERY_ACCEPT:
        fire_accept(end);
        return;
    case SIM_DELIVERY_CONNECTED:
        fire_connected(end);
        return;
    case SIM_DELIVERY_READ:
        fire_read(end);
        return;
    case SIM_DELIVERY_DRAINED:
        fire_drained(end);
        return;
    case SIM_DELIVERY_BROKEN:
        fire_broken(end);
        return;
    case SIM_DELIVERY_CLOSED:
        fire_closed(end);
        return;
    case SIM_DELIVERY_WORK_DONE:
        break;
    }
    unreachable("a delivery of another kind");
}

/* ---- calls made by the node ------------------------------------------------------------------ */

enum status sim_net_listen(struct env *env,
                           const char *address,
                           struct env_listener *listener,
                           struct error *error)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "listen");
    if (strcmp(address, SIM_TLS_ADDRESS) == 0) {
        e->tls_listener = listener;
        return STATUS_OK;
    }
    for (unsigned port = 0; port < SIM_PORT_COUNT; port++) {
        if (strcmp(address, e->addresses[port]) == 0) {
            if (e->listeners[port] != NULL) {
                return error_set(error, STATUS_BUSY, "%s: address in use", address);
            }
            e->listeners[port] = listener;
            return STATUS_OK;
        }
    }
    return error_set(error, STATUS_INVALID, "%s: not an address of this machine", address);
}

struct env_conn *sim_net_connect(struct env *env,
                                 const char *address,
                                 const struct env_conn_events *events,
                                 void *owner)
{
    struct sim_env *e = sim_env_of(env);
    sim_env_check_loop(e, "connect");
    if (events->connected == NULL) {
        sim_env_misuse(e, "connect without connected()");
    }
    struct sim_conn *conn = sim_conn_create(e->network, e->index, address);
    struct sim_end *end = &conn->end[0];
    end->env = e;
    struct sim_socket *socket = socket_create(end);
    socket->conn.events = events;
    socket->conn.owner = owner;
    world_trace(e->world, "%s c%" PRIu64 " connect %s", e->name, conn->id, address);
    return &socket->conn;
}

static void fire_written(void *owner, void *item, uint64_t tag)
{
    struct sim_end *end = owner;
    (void)item;
    if (tag != end->env->boot || end->socket == NULL) {
        return;
    }
    if (end->out.bytes > sim_pipe_window(end) && !end->has_end) {
        end->waits_for_window = true;
    } else {
        sim_env_deliver(end->env, SIM_DELIVERY_DRAINED, end);
    }
}

/* Returns true if the write breaks the env contract or comes after a halt. */
static bool is_bad_write(struct sim_end *end)
{
    struct sim_env *e = end->env;
    sim_env_check_loop(e, "conn_write");
    if (e->env.is_halted) {
        return true; /* the real process would have ended before this */
    }
    if (end->is_closed || end->owes_drained || !end->is_connected) {
        sim_env_misuse(e,
                       end->is_closed      ? "conn_write after close"
                       : end->owes_drained ? "conn_write before drained"
                                           : "conn_write before connected");
        return true;
    }
    return false;
}

bool sim_net_write(struct env_conn *port, struct bytes bytes)
{
    struct sim_end *end = end_of(port);
    struct sim_env *e = end->env;
    struct sim_network *n = end->conn->network;
    if (is_bad_write(end) || bytes.size == 0) {
        return true;
    }
    world_trace(e->world,
                "%s c%" PRIu64 " write %zu crc %08" PRIx32,
                e->name,
                end->conn->id,
                bytes.size,
                crc32c(0, bytes.data, bytes.size));
    end->ready_us = end->drained_us == e->world->now_us ? end->written_us : e->world->now_us;
    end->written_us = e->world->now_us;
    if (sim_io_write(end, bytes)) {
        return true;
    }
    sim_cpu_charge(e, SIM_COST_WRITE, 1);
    sim_cpu_charge(e, SIM_COST_BYTE, bytes.size);
    sim_pipe_send(end, bytes);
    bool is_full = end->out.bytes > sim_pipe_window(end);
    if (!is_full && !prng_chance(&e->prng, n->options.short_write_per_mille)) {
        return true;
    }
    end->owes_drained = true;
    uint64_t most_us =
        prng_chance(&e->prng, n->options.slow_write_per_mille) ? 500 * MS_US : 5 * MS_US;
    uint64_t delay_us = prng_between(&e->prng, 10, most_us);
    sim_network_note_late(n, e->world->now_us + delay_us);
    world_schedule(e->world, delay_us, fire_written, end, NULL, e->boot);
    return false;
}

size_t sim_net_unsent(struct env_conn *port)
{
    struct sim_end *end = end_of(port);
    return end->owes_drained ? (size_t)end->out.bytes : 0;
}

void sim_net_pause(struct env_conn *port)
{
    sim_env_check_loop(end_of(port)->env, "conn_pause");
    end_of(port)->is_paused = true;
}

void sim_net_resume(struct env_conn *port)
{
    struct sim_end *end = end_of(port);
    sim_env_check_loop(end->env, "conn_resume");
    end->is_paused = false;
    read_if_due(end);
}

static void discard_received(struct sim_end *end)
{
    sim_pipe_consumed(sim_end_other(end), end->received.size);
    buf_clear(&end->received, 0);
}

void sim_net_close(struct env_conn *port)
{
    struct sim_end *end = end_of(port);
    sim_env_check_loop(end->env, "conn_close");
    if (end->is_closed) {
        return;
    }
    sim_io_close(end);
    end->is_closed = true;
    note_over(end);
    note_relinked(end);
    end->waits_for_window = false;
    discard_received(end);
    sim_pipe_end(end);
    sim_env_deliver(end->env, SIM_DELIVERY_CLOSED, end);
}

/* ---- the end of the process ------------------------------------------------------------------ */

static void fire_keepalive(void *owner, void *item, uint64_t tag)
{
    (void)item;
    (void)tag;
    sim_end_break(owner);
}

/* The surviving end is not notified, and finds out only through a TCP keepalive. */
static void schedule_keepalive(struct sim_end *end)
{
    struct sim_network *n = end->conn->network;
    uint64_t most_us = end->env != NULL ? NODE_KEEPALIVE_US_MAX : CLIENT_KEEPALIVE_US_MAX;
    uint64_t delay_us = prng_between(&n->prng, most_us / 4, most_us);
    world_schedule(n->world, delay_us, fire_keepalive, end, NULL, 0);
}

static void end_crash(struct sim_end *end, enum sim_crash kind)
{
    mem_free(end->socket);
    end->socket = NULL;
    end->waits_for_window = false;
    discard_received(end);
    end->is_gone = true;
    note_over(end);
    if (end->is_closed && end->env->is_stopped) {
        return; /* A real connection reports closed() only when its output has left. */
    }
    end->is_silent =
        kind == SIM_CRASH_POWER_LOSS && prng_chance(&end->conn->network->prng, SILENT_PER_MILLE);
    sim_pipe_lose(end);
    if (end->is_silent) {
        end->out.is_ended = false; /* lets the restarted machine answer with a reset */
        schedule_keepalive(sim_end_other(end));
    } else {
        sim_pipe_end(end);
    }
}

void sim_net_crash(struct sim_env *e, enum sim_crash kind)
{
    for (unsigned port = 0; port < SIM_PORT_COUNT; port++) {
        e->listeners[port] = NULL;
    }
    list_each(l, &e->network->conns) {
        struct sim_conn *conn = sim_conn_of(l);
        for (unsigned i = 0; i < 2; i++) {
            if (conn->end[i].env == e && !conn->end[i].is_gone) {
                end_crash(&conn->end[i], kind);
            }
        }
    }
}

size_t sim_env_open_conns(const struct sim_env *e)
{
    size_t count = 0;
    list_each(l, &e->network->conns) {
        const struct sim_conn *conn = sim_conn_of(l);
        const struct sim_end *end = &conn->end[1];
        bool is_open = end->env == e && end->socket != NULL && !end->is_closed;
        /* A guest may have tried this port and lost power, or its last bytes are still held up. */
        bool is_unseen =
            conn->end[0].is_silent || conn->end[0].out.held_until_us >= e->world->now_us;
        /* Or it still waits here for a greeting. */
        bool is_held = conn->end[0].socket != NULL && !conn->end[0].is_closed;
        count += is_open && conn->port != SIM_PORT_PEER && !is_unseen && !is_held ? 1 : 0;
    }
    return count;
}

bool sim_env_has_transactions(const struct sim_env *e)
{
    return txn_memory(e->node->txn) > 0;
}
