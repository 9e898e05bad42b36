#include "sim/clients/whole_pipelines.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/values.h"
#include "sim/machine/env.h"

#define PURPOSE_WRITERS 906u
#define WRITERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define GAP_US_MAX (6 * SECOND_US)
#define LOOK_US (10 * MS_US) /* interval of polling whether everything is written */
/* A pipeline is sized to exceed the widest window and LIMIT_OUTPUT_PAUSE_BYTES. */
#define COMMANDS_MIN 300u
#define COMMANDS_MAX 700u
#define TEXT_BYTES_MAX (16u * KIB)
#define PIPELINE_BYTES_MAX ((size_t)COMMANDS_MAX * (TEXT_BYTES_MAX + 64))
#define COUNTER_EVERY 5u /* one command in this many is INCR; the rest are ECHO */
#define NO_USERS_TEXT "CLUSTERDOWN this node does not reach a majority of group 0"

static void fire_round(void *owner, void *item, uint64_t tag);

static void schedule(struct writers *w, uint64_t us_max, void (*fire)(void *, void *, uint64_t))
{
    w->life++;
    world_schedule(w->world, prng_between(&w->prng, 1, us_max), fire, w, NULL, w->life);
}

static void end_round(struct writers *w)
{
    w->phase = WRITERS_RESTING;
    w->conn = NULL;
    buf_clear(&w->input, 0);
    schedule(w, GAP_US_MAX, fire_round);
}

/* ---- commands -------------------------------------------------------------------------------- */

static bool is_counter(unsigned number)
{
    return number % COUNTER_EVERY == 0;
}

/* The text is derived from the command's number, to expose swapped, lost or duplicated replies. */
static void put_echoed(const struct writers *w, unsigned number, struct buf *out)
{
    size_t size = (number * 7919u + w->round * 104729u) % TEXT_BYTES_MAX;
    buf_printf(out, "%u.%u.", w->round, number);
    memset(buf_reserve(out, size), 'a' + (int)(number % 26), size);
    buf_extend(out, size);
}

static void put_command(const struct writers *w, unsigned number, struct buf *out)
{
    struct buf text;
    buf_init(&text, TEXT_BYTES_MAX + 64);
    buf_append_text(out, "*2\r\n");
    if (is_counter(number)) {
        buf_printf(&text, "writer:%u", w->round);
        resp_put_text(out, "INCR");
    } else {
        put_echoed(w, number, &text);
        resp_put_text(out, "ECHO");
    }
    resp_put_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct writers *w = owner;
    (void)item;
    if (tag != w->life) {
        return;
    }
    if (sim_conn_unread(w->conn) > 0) {
        schedule(w, LOOK_US, fire_look);
        return;
    }
    world_trace(w->world, "writer %u has written all, and reads", w->round);
    w->phase = WRITERS_READING;
    sim_conn_resume(w->conn);
}

static void on_connected(void *owner)
{
    struct writers *w = owner;
    struct buf all;
    buf_init(&all, PIPELINE_BYTES_MAX);
    for (unsigned i = 0; i < w->count; i++) {
        put_command(w, i, &all);
    }
    world_trace(w->world,
                "writer %u writes %u commands to c%" PRIu64 " before it reads",
                w->round,
                w->count,
                sim_conn_id(w->conn));
    w->phase = WRITERS_WRITING;
    sim_conn_pause(w->conn);
    sim_conn_send(w->conn, buf_bytes(&all));
    buf_deinit(&all);
    schedule(w, LOOK_US, fire_look);
}

/* ---- replies --------------------------------------------------------------------------------- */

/* No other client uses the counter, so it must rise. A refused or unknown INCR may leave a gap. */
static bool is_next_count(struct writers *w, const struct resp_value *v)
{
    int64_t asked = w->told / COUNTER_EVERY + 1;
    bool is_next = v->type == RESP_TYPE_INTEGER && v->integer > w->counted && v->integer <= asked;
    w->counted = v->integer;
    return is_next;
}

static bool is_echo(const struct writers *w, const struct resp_value *v)
{
    struct buf text;
    buf_init(&text, TEXT_BYTES_MAX + 64);
    put_echoed(w, w->told, &text);
    bool is_same = v->type == RESP_TYPE_BULK && bytes_equal(v->text, buf_bytes(&text));
    buf_deinit(&text);
    return is_same;
}

static void judge(struct writers *w, const struct resp_value *v)
{
    bool is_good = !w->is_refused && w->told < w->count;
    if (v->type == RESP_TYPE_ERROR) {
        /* ECHO has no error of its own, but like any command it needs current users (ACL-2). */
        w->is_refused = !is_counter(w->told) && !starts_with(v->text, NO_USERS_TEXT);
    } else {
        is_good = is_good && (is_counter(w->told) ? is_next_count(w, v) : is_echo(w, v));
    }
    if (!is_good) {
        world_fail(w->world,
                   "reply %u of a pipeline that was written before it was read is of another "
                   "command",
                   w->told);
    }
    w->told++;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct writers *w = owner;
    buf_append_bytes(&w->input, bytes);
    struct bytes rest = buf_bytes(&w->input);
    struct resp_value v = {0};
    while (resp_value_read(&rest, &v) == STATUS_OK) {
        judge(w, &v);
    }
    buf_drop_front(&w->input, w->input.size - rest.size);
    if (w->told == w->count && !w->is_refused) {
        reached("sim: a pipeline was written before it was read, and answered");
        w->rounds++;
        sim_conn_hangup(w->conn);
        end_round(w);
    }
}

static void on_ended(void *owner)
{
    struct writers *w = owner;
    w->rounds += w->told > 0;
    end_round(w);
}

static const struct sim_client_events writer_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

/* Starts a round on a random node. */
static void fire_round(void *owner, void *item, uint64_t tag)
{
    struct writers *w = owner;
    struct sim_network *n = w->network;
    (void)item;
    if (tag != w->life || w->is_stopping) {
        return;
    }
    const struct sim_env *node = n->machines[prng_below(&w->prng, n->machine_count)];
    w->round++;
    w->count = (unsigned)prng_between(&w->prng, COMMANDS_MIN, COMMANDS_MAX);
    w->told = 0;
    w->counted = 0;
    w->is_refused = false;
    w->phase = WRITERS_CONNECTING;
    w->conn = sim_connect(n,
                          sim_host_of_client(WRITERS_CLIENT),
                          node->addresses[SIM_PORT_CLIENT],
                          &writer_events,
                          w);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void writers_init(struct writers *w, struct sim_network *network, bool is_on)
{
    *w = (struct writers){.world = network->world, .network = network, .is_on = is_on};
    w->prng = world_prng(w->world, PURPOSE_WRITERS);
    buf_init(&w->input, PIPELINE_BYTES_MAX);
}

void writers_deinit(struct writers *w)
{
    buf_deinit(&w->input);
    *w = (struct writers){0};
}

void writers_start(struct writers *w)
{
    if (w->is_on) {
        schedule(w, GAP_US_MAX, fire_round);
    }
}

void writers_stop(struct writers *w)
{
    w->is_stopping = true;
}

bool writers_is_idle(const struct writers *w)
{
    return w->phase == WRITERS_RESTING;
}
