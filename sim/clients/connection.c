#include "sim/clients/connection.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "sim/clients/values.h"

#define ASKERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define COMMAND_BYTES 8192u
#define SHOWN_BYTES_MAX 160u

void asker_init(struct asker *a,
                struct workload *workload,
                uint64_t seed,
                void (*done)(void *owner, enum fate fate, struct bytes replies),
                void *owner)
{
    *a = (struct asker){.workload = workload, .done = done, .owner = owner};
    a->prng = world_prng(workload->world, seed);
    a->node = (unsigned)prng_below(&a->prng, workload->network->machine_count);
    buf_init(&a->output, SIZE_MAX / 2);
    buf_init(&a->input, SIZE_MAX / 2);
}

void asker_deinit(struct asker *a)
{
    buf_deinit(&a->output);
    buf_deinit(&a->input);
}

void asker_abandon(struct asker *a)
{
    a->is_busy = false;
    asker_hang_up(a);
    world_cancel(a->workload->world, a);
    asker_deinit(a);
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Puts the bytes on one line. */
static const char *show(const struct buf *b, char out_text[SHOWN_BYTES_MAX + 1])
{
    size_t size = 0;
    for (size_t i = 0; i < b->size && size < SHOWN_BYTES_MAX; i++) {
        if (b->data[i] != '\r') {
            out_text[size++] = (char)(b->data[i] == '\n' ? ' ' : b->data[i]);
        }
    }
    out_text[size] = '\0';
    return out_text;
}

void asker_fail(const struct asker *a, const char *why)
{
    char asked[SHOWN_BYTES_MAX + 1];
    char told[SHOWN_BYTES_MAX + 1];
    world_fail(a->workload->world,
               "%s: %sgets %s",
               why,
               show(&a->output, asked),
               show(&a->input, told));
}

struct resp_value asker_take(struct bytes *replies)
{
    struct resp_value v;
    return resp_value_read(replies, &v) == STATUS_OK ? v
                                                     : (struct resp_value){.type = RESP_TYPE_ERROR};
}

static void turn_away(struct asker *a)
{
    asker_hang_up(a);
    a->node = (a->node + 1) % a->workload->network->machine_count;
}

enum fate asker_fate_of_error(struct asker *a, const struct resp_value *error)
{
    /* An empty directory lets an older build start again. */
    bool may_be_older = a->workload->network->machines[a->node]->is_wiped;
    enum fate fate = may_be_older && starts_with(error->text, "ERR the command '")
                         ? FATE_REFUSED
                         : client_fate_in_batch(a->workload, error->text, true, a->sent_us);
    if (fate == FATE_BAD) {
        asker_fail(a, "nothing explains this error");
    }
    turn_away(a);
    return fate;
}

static void finish(struct asker *a, enum fate fate)
{
    char told[SHOWN_BYTES_MAX + 1];
    world_trace(a->workload->world,
                "c%" PRIu64 " has fate %d: %s",
                sim_conn_id(a->conn),
                fate,
                show(&a->input, told));
    a->is_busy = false;
    a->count = 0;
}

static void report(struct asker *a, enum fate fate)
{
    a->done(a->owner, fate, buf_bytes(&a->input));
    ensure(!a->is_busy); /* asker_fail needs the old batch, so the next comes in a later event. */
    buf_clear(&a->input, SIZE_MAX);
    buf_clear(&a->output, SIZE_MAX);
}

static void on_ended(void *owner)
{
    struct asker *a = owner;
    enum fate fate = a->is_connected ? FATE_UNKNOWN : FATE_REFUSED;
    bool was_busy = a->is_busy;
    if (was_busy) {
        finish(a, fate);
    }
    a->conn = NULL;
    turn_away(a);
    if (was_busy) {
        report(a, fate);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct asker *a = owner;
    unsigned count = 0;
    size_t size = 0;
    buf_append_bytes(&a->input, bytes);
    struct bytes rest = buf_bytes(&a->input);
    for (; resp_reply_size(rest, &size) == STATUS_OK; count++) {
        struct resp_value first = asker_take(&(struct bytes){rest.data, size});
        /* The close that follows would pass for an unknown outcome, and nothing would be tested. */
        if (first.type == RESP_TYPE_ERROR && starts_with(first.text, "ERR Protocol error")) {
            asker_fail(a, "a client sends what no node can parse");
        }
        if (client_is_eviction(a->workload, &first)) {
            sim_conn_hangup(a->conn);
            on_ended(a);
            return;
        }
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    if (count + 1 >= a->count && a->last_turn_us == 0) {
        a->last_turn_us = a->workload->world->now_us;
    }
    if (count > a->count) {
        asker_fail(a, "a reply comes unasked");
    } else if (a->is_busy && count == a->count && rest.size == 0) {
        finish(a, FATE_TOLD);
        report(a, FATE_TOLD);
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

void asker_add(struct asker *a, const char *format, ...)
{
    char command[COMMAND_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(command, sizeof command, format, arguments);
    va_end(arguments);
    ensure(!a->is_busy && size > 0 && (size_t)size < sizeof command);
    buf_printf(&a->output, "%s\r\n", command);
    a->count++;
}

void asker_add_words(struct asker *a, const struct bytes *words, size_t count)
{
    ensure(!a->is_busy);
    buf_printf(&a->output, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        resp_write_bulk(&a->output, words[i]);
    }
    a->count++;
}

struct buf *asker_add_encoded(struct asker *a)
{
    ensure(!a->is_busy);
    a->count++;
    return &a->output;
}

static void on_connected(void *owner)
{
    struct asker *a = owner;
    char asked[SHOWN_BYTES_MAX + 1];
    a->is_connected = true;
    a->sent_us = a->workload->world->now_us;
    a->last_turn_us = a->count == 1 ? a->sent_us : 0;
    a->sent_on = a->conn;
    a->boot = a->workload->network->machines[a->node]->boot;
    world_trace(a->workload->world,
                "c%" PRIu64 " asks n%u: %s",
                sim_conn_id(a->conn),
                a->node + 1,
                show(&a->output, asked));
    sim_conn_send(a->conn, buf_bytes(&a->output));
}

static void fire_give_up(void *owner, void *item, uint64_t batch)
{
    struct asker *a = owner;
    (void)item;
    if (a->is_busy && a->batch == batch && !a->is_patient) {
        if (a->is_connected && prng_chance(&a->prng, 500)) {
            sim_conn_reset(a->conn);
        } else {
            sim_conn_hangup(a->conn);
        }
        on_ended(a);
    }
}

void asker_send(struct asker *a, uint64_t patience_us)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    struct sim_network *n = a->workload->network;
    ensure(!a->is_busy && a->count > 0);
    a->is_busy = true;
    world_schedule(n->world, world_paced(n->world, patience_us), fire_give_up, a, NULL, ++a->batch);
    if (a->conn != NULL) {
        on_connected(a);
        return;
    }
    for (unsigned i = 0; i < n->machine_count && sim_env_is_away(n->machines[a->node]); i++) {
        a->node = (a->node + 1) % n->machine_count;
    }
    const char *address = n->machines[a->node]->addresses[a->port];
    buf_clear(&a->input, SIZE_MAX);
    a->conn = sim_connect(n, sim_host_of_client(ASKERS_CLIENT), address, &events, a);
}

void asker_hang_up(struct asker *a)
{
    ensure(!a->is_busy);
    if (a->conn != NULL) {
        sim_conn_hangup(a->conn);
    }
    a->conn = NULL;
    a->is_connected = false;
}
