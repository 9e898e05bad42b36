#include "sim/clients/large.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/client.h"
#include "sim/clients/large_values.h"
#include "sim/clients/values.h"
#include "sim/faults/faults.h"

#define PURPOSE_LARGE 908u
#define CLIENTS 3u
#define KEYS 2u
#define CLIENTS_HOST (SIM_CLIENTS_MAX - 1)
#define GAP_US_MAX (8 * SECOND_US)
#define SIZE_MAX_OFTEN (2u * MIB)
#define DIES_PER_MILLE 60
#define DIES_US_MAX (300 * MS_US)

struct large_client {
    struct large *owner;
    struct sim_conn *conn;
    struct buf input;
    unsigned node;
    uint32_t session;
    uint64_t life; /* raised to invalidate older timers */
    unsigned key;
    size_t operation; /* index in the key's history */
    bool is_waiting;
    bool is_final; /* reads all keys, from `key` on */
};

static void fire_act(void *owner, void *item, uint64_t tag);

static void act_later(struct large_client *c, uint64_t us_max)
{
    struct large *l = c->owner;
    c->life++;
    world_schedule(l->world, prng_between(&l->prng, 1, us_max), fire_act, c, NULL, c->life);
}

static void leave(struct large_client *c)
{
    c->conn = NULL;
    c->is_waiting = false;
    buf_clear(&c->input, 0);
}

/* ---- commands -------------------------------------------------------------------------------- */

static void remember(struct large_client *c, enum linear_kind kind, int64_t number)
{
    struct large *l = c->owner;
    struct linear_operation op = {
        .session = c->session,
        .kind = kind,
        .call_us = l->world->now_us,
        .return_us = LINEAR_UNKNOWN,
        .argument = {.type = LINEAR_TEXT, .number = number},
    };
    c->operation = history_key_add(&l->history.keys[c->key], &op);
    c->is_waiting = true;
}

/* Most sizes are at the low end of the range, to keep runs short. */
static size_t pick_size(struct prng *p)
{
    uint64_t most = prng_chance(p, 100) ? SIZE_MAX_OFTEN : MIB;
    return (size_t)prng_between(p, LARGE_BYTES_MIN, most);
}

static void fire_death(void *owner, void *item, uint64_t tag)
{
    struct large_client *c = owner;
    (void)item;
    if (tag == c->life && c->is_waiting) {
        reached("sim: a client died in the middle of a large value");
        sim_conn_reset(c->conn);
        leave(c);
        act_later(c, GAP_US_MAX);
    }
}

static void ask(struct large_client *c)
{
    struct large *l = c->owner;
    struct buf out;
    buf_init(&out, LARGE_COMMAND_BYTES_MAX);
    if (!c->is_final) {
        c->key = (unsigned)prng_below(&l->prng, KEYS);
    }
    const char *key = l->history.keys[c->key].name;
    if (!c->is_final && prng_chance(&l->prng, 500)) {
        size_t size = pick_size(&l->prng);
        remember(c, LINEAR_SET, l->value_next);
        large_put_set(&out, key, l->value_next++, size);
    } else {
        remember(c, LINEAR_GET, 0);
        buf_append_text(&out, "*2\r\n");
        resp_put_text(&out, "GET");
        resp_put_text(&out, key);
    }
    world_trace(l->world, "a client of large values asks %s, %zu bytes", key, out.size);
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&out);
    if (!l->is_stopping && prng_chance(&l->prng, DIES_PER_MILLE)) {
        c->life++;
        uint64_t us = prng_between(&l->prng, 1, DIES_US_MAX);
        world_schedule(l->world, us, fire_death, c, NULL, c->life);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static enum fate take(struct large_client *c, const struct resp_value *v)
{
    struct large *l = c->owner;
    struct linear_operation *op = &l->history.keys[c->key].operations[c->operation];
    bool is_write = op->kind == LINEAR_SET;
    if (v->type == RESP_TYPE_ERROR) {
        return client_fate_of_error(l->workload, v->text, is_write);
    }
    if (is_write) {
        return v->type == RESP_TYPE_SIMPLE && bytes_equal_text(v->text, "OK") ? FATE_TOLD
                                                                              : FATE_BAD;
    }
    op->value = (struct linear_value){.type = LINEAR_ABSENT};
    if (resp_value_is_null(v)) {
        return FATE_TOLD;
    }
    op->value.type = LINEAR_TEXT;
    bool is_whole = v->type == RESP_TYPE_BULK && large_parse(v->text, &op->value.number);
    return is_whole ? FATE_TOLD : FATE_BAD;
}

static void note_done(struct large *l)
{
    l->faults_last = faults_count(l->world);
    if (l->done == 0) {
        l->faults_first = l->faults_last;
    }
    l->done++;
}

static void judge(struct large_client *c, const struct resp_value *v)
{
    struct large *l = c->owner;
    struct history_key *key = &l->history.keys[c->key];
    enum fate fate = take(c, v);
    if (fate == FATE_BAD) {
        int size = (int)MIN(v->text.size, 100);
        world_fail(l->world,
                   "%s, of large values: an unexpected reply of %zu bytes: '%.*s'",
                   key->name,
                   v->text.size,
                   size,
                   v->text.data != NULL ? (const char *)v->text.data : "");
        return;
    }
    key->is_void[c->operation] = fate == FATE_REFUSED;
    if (fate == FATE_TOLD) {
        key->operations[c->operation].return_us = l->world->now_us;
        note_done(l);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct large_client *c = owner;
    struct large *l = c->owner;
    buf_append_bytes(&c->input, bytes);
    struct bytes rest = buf_bytes(&c->input);
    struct resp_value v = {0};
    enum status s = resp_value_read(&rest, &v);
    if (s == STATUS_INCOMPLETE) {
        return;
    }
    if (s != STATUS_OK || rest.size > 0 || !c->is_waiting) {
        world_fail(l->world, "a malformed reply about a large value");
        return;
    }
    judge(c, &v);
    buf_clear(&c->input, 0);
    c->is_waiting = false;
    bool is_over = c->is_final && v.type != RESP_TYPE_ERROR && ++c->key == KEYS;
    c->is_final = c->is_final && !is_over;
    act_later(c, c->is_final ? MS_US : GAP_US_MAX);
}

static void on_connected(void *owner)
{
    ask(owner);
}

static void on_ended(void *owner)
{
    struct large_client *c = owner;
    leave(c);
    act_later(c, c->owner->is_stopping ? SECOND_US : GAP_US_MAX);
}

static const struct sim_client_events large_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct large_client *c = owner;
    struct large *l = c->owner;
    struct sim_network *n = l->workload->network;
    (void)item;
    if (tag != c->life || l->world->is_failed) {
        return;
    }
    if (l->is_stopping && !c->is_final) {
        if (c->conn != NULL) {
            sim_conn_hangup(c->conn);
            leave(c);
        }
        return;
    }
    if (c->conn != NULL) {
        ask(c);
        return;
    }
    if (!c->is_final) {
        c->node = (unsigned)prng_below(&l->prng, n->machine_count);
    }
    c->session = l->session_next++;
    c->conn = sim_connect(n,
                          sim_host_of_client(CLIENTS_HOST),
                          n->machines[c->node]->addresses[SIM_PORT_CLIENT],
                          &large_events,
                          c);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void large_init(struct large *l, struct workload *workload, bool is_on)
{
    *l = (struct large){
        .world = workload->world,
        .workload = workload,
        .is_on = is_on,
        .value_next = 1,
    };
    l->prng = world_prng(l->world, PURPOSE_LARGE);
    history_init(&l->history, l->world, KEYS, 0);
    for (unsigned i = 0; i < KEYS; i++) {
        struct history_key *key = &l->history.keys[i];
        (void)snprintf(key->name, sizeof key->name, "large%u", i);
    }
    l->clients = mem_alloc_zero(CLIENTS * sizeof l->clients[0]);
    for (unsigned i = 0; i < CLIENTS; i++) {
        l->clients[i].owner = l;
        buf_init(&l->clients[i].input, LARGE_COMMAND_BYTES_MAX);
    }
}

void large_deinit(struct large *l)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        buf_deinit(&l->clients[i].input);
    }
    mem_free(l->clients);
    history_deinit(&l->history);
    *l = (struct large){0};
}

void large_start(struct large *l)
{
    for (unsigned i = 0; l->is_on && i < CLIENTS; i++) {
        act_later(&l->clients[i], GAP_US_MAX);
    }
}

void large_stop(struct large *l)
{
    l->is_stopping = true;
}

void large_read_all(struct large *l, unsigned node)
{
    struct large_client *c = &l->clients[0];
    if (l->is_on) {
        ensure(large_is_idle(l));
        c->is_final = true;
        c->key = 0;
        c->node = node;
        act_later(c, MS_US);
    }
}

bool large_is_idle(const struct large *l)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (l->clients[i].conn != NULL || l->clients[i].is_final) {
            return false;
        }
    }
    return true;
}

void large_check(struct large *l, struct buf *out_report)
{
    history_check(&l->history, out_report);
}
