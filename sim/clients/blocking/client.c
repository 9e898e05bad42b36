#include "sim/clients/blocking/client.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/values.h"

#define CALLERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define SHOWN_BYTES_MAX 100u

static void end_call(struct caller *c, enum fate fate, const struct haul *haul)
{
    struct queue_op *call = &c->call;
    c->is_busy = false;
    call->ended_us = c->workload->world->now_us;
    call->fate = call->conn != NULL ? fate : FATE_REFUSED;
    call->given = haul != NULL ? (uint32_t)(haul->elements.size / sizeof(uint32_t)) : 0;
    if (call->conn != NULL) {
        world_trace(c->workload->world, "call %" PRIu32 " ends with fate %d", call->number, fate);
        handouts_end(c->handouts, call, haul);
    }
}

static void send_call(struct caller *c)
{
    struct queue_op *call = &c->call;
    struct buf out;
    c->had_level = sim_env_has_level(c->workload->network->machines[c->node], LEVEL_WAITS);
    call->is_script = call->is_script && scripts_are_usable(&c->workload->scripts);
    call->conn = c->conn;
    call->sent_us = c->workload->world->now_us;
    handouts_begin(c->handouts, call);
    world_trace(c->workload->world,
                "call %" PRIu32 " at n%u c%" PRIu64 ": verb %d, key %" PRIu32
                " and %u more, timeout %" PRIu32 ", next element %" PRIu32,
                call->number,
                c->node + 1,
                sim_conn_id(c->conn),
                call->verb,
                call->keys[0],
                call->key_count - 1,
                call->timeout_ms,
                call->first_element);
    buf_init(&out, SIZE_MAX / 2);
    queue_op_print(call, &out);
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- replies --------------------------------------------------------------------------------- */

static void hang_up(struct caller *c)
{
    sim_conn_hangup(c->conn);
    c->conn = NULL;
}

static enum fate fate_of_error(struct caller *c, struct bytes text)
{
    if (starts_with(text, "ERR the command '")) {
        reached("sim: a call is refused before the level has risen");
        return c->had_level ? FATE_BAD : FATE_REFUSED;
    }
    return client_fate_of_error(c->workload, text, true);
}

static void fail_reply(const struct caller *c)
{
    size_t size = MIN(c->input.size, SHOWN_BYTES_MAX);
    world_fail(c->workload->world,
               "call %" PRIu32 " cannot have the reply %.*s",
               c->call.number,
               (int)size,
               (const char *)c->input.data);
}

static void take_reply(struct caller *c, const struct resp_value *first, struct bytes reply)
{
    struct haul haul;
    enum fate fate = FATE_TOLD;
    buf_init(&haul.elements, SIZE_MAX / 2);
    if (first->type == RESP_TYPE_ERROR) {
        fate = fate_of_error(c, first->text);
    } else if (!queue_op_read_reply(&c->call, reply, &haul)) {
        fate = FATE_BAD;
    }
    if (fate == FATE_BAD) {
        fail_reply(c);
    }
    c->call.is_answered = true;
    end_call(c, fate, fate == FATE_TOLD ? &haul : NULL);
    buf_deinit(&haul.elements);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct caller *c = owner;
    bool was_busy = c->is_busy;
    struct resp_value first;
    size_t size = 0;
    buf_append_bytes(&c->input, bytes);
    while (c->conn != NULL && resp_reply_size(buf_bytes(&c->input), &size) == STATUS_OK) {
        struct bytes rest = buf_bytes(&c->input);
        bool is_evicted =
            resp_value_read(&rest, &first) == STATUS_OK && client_is_eviction(c->workload, &first);
        if (c->is_busy) {
            take_reply(c, &first, bytes_of(c->input.data, size));
        } else if (!is_evicted) {
            fail_reply(c);
        }
        buf_drop_front(&c->input, size);
        if (is_evicted) {
            hang_up(c);
        }
    }
    if (was_busy && !c->is_busy) {
        c->done(c);
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    send_call(owner);
}

static void on_ended(void *owner)
{
    struct caller *c = owner;
    c->conn = NULL;
    if (c->is_busy) {
        end_call(c, FATE_UNKNOWN, NULL);
        c->done(c);
    }
}

static const struct sim_client_events events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

void caller_ask(struct caller *c, unsigned node, const struct queue_op *call)
{
    struct sim_network *n = c->workload->network;
    ensure(!c->is_busy);
    if (c->conn != NULL && c->node != node) {
        hang_up(c);
    }
    c->call = *call;
    c->node = node;
    c->is_busy = true;
    if (c->conn != NULL) {
        send_call(c);
        return;
    }
    const char *address = n->machines[node]->addresses[SIM_PORT_CLIENT];
    buf_clear(&c->input, 0);
    c->conn = sim_connect(n, sim_host_of_client(CALLERS_CLIENT), address, &events, c);
}

void caller_vanish(struct caller *c, bool is_reset)
{
    if (c->conn == NULL) {
        return;
    }
    if (is_reset) {
        sim_conn_reset(c->conn);
    } else {
        sim_conn_hangup(c->conn);
    }
    c->conn = NULL;
    if (c->is_busy) {
        bool has_waited = queue_op_is_blocking(&c->call) && c->call.conn != NULL && c->had_level;
        tally_add(&c->handouts->vanished, c->workload->world, has_waited ? 1 : 0);
        end_call(c, FATE_UNKNOWN, NULL);
    }
}

void caller_init(struct caller *c,
                 struct workload *workload,
                 struct handouts *handouts,
                 void (*done)(struct caller *c),
                 void *owner)
{
    *c = (struct caller){.workload = workload, .handouts = handouts, .done = done, .owner = owner};
    buf_init(&c->input, SIZE_MAX / 2);
}

void caller_deinit(struct caller *c)
{
    buf_deinit(&c->input);
}
