#include "sim/clients/largest_value.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "model/data/slot.h"
#include "sim/clients/large_values.h"
#include "sim/clients/values.h"

#define PURPOSE_HEAVY 909u
#define HEAVY_HOST (SIM_CLIENTS_MAX - 1)
#define LIGHT_HOST (SIM_CLIENTS_MAX - 2) /* the small writers have their own host */
#define LINK_BYTES_PER_S 125000000u
#define DISK_BYTES_PER_S 200000000u
#define LATENCY_US_MAX 500u
#define WINDOW_BYTES MIB
#define ROUNDS 1u
#define LIGHT_CLIENTS 3u
#define CLIENTS (1 + LIGHT_CLIENTS)
#define LIGHT_GAP_US_MAX (20 * MS_US)
#define LIGHT_TRIPS 2u /* to the leader, and from there to a majority */
#define LIGHT_US_MAX (500 * MS_US)
#define KEY "heavy"

/* The first client writes the heavy value. Each client has one command in flight. */
struct heavy_client {
    struct heavy *owner;
    struct sim_conn *conn;
    struct buf input;
    bool is_heavy;
    bool is_reading;
    char key[16];
    uint64_t asked_at_us;
};

static uint32_t group_of(const struct heavy *h, const char *key)
{
    return (uint32_t)slot_of_key(bytes_of_text(key)) * h->groups / SLOT_COUNT;
}

static bool is_over(const struct heavy *h)
{
    return h->rounds == ROUNDS;
}

/* ---- commands -------------------------------------------------------------------------------- */

static void put_light(struct heavy_client *c, struct buf *out)
{
    struct heavy *h = c->owner;
    do {
        (void)snprintf(c->key, sizeof c->key, "light%" PRIu64, prng_below(&h->prng, 100));
    } while (group_of(h, c->key) == group_of(h, KEY));
    buf_append_text(out, "*3\r\n");
    resp_put_text(out, "SET");
    resp_put_text(out, c->key);
    resp_put_text(out, "x");
}

static void ask(struct heavy_client *c)
{
    struct heavy *h = c->owner;
    struct buf out;
    buf_init(&out, LARGE_COMMAND_BYTES_MAX);
    if (!c->is_heavy) {
        put_light(c, &out);
    } else if (c->is_reading) {
        buf_append_text(&out, "*2\r\n");
        resp_put_text(&out, "GET");
        resp_put_text(&out, KEY);
    } else {
        large_put_set(&out, KEY, (int64_t)h->rounds, LIMIT_VALUE_BYTES);
    }
    c->asked_at_us = h->world->now_us;
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void fire_ask(void *owner, void *item, uint64_t tag)
{
    struct heavy_client *c = owner;
    (void)item;
    (void)tag;
    if (c->conn != NULL) {
        ask(c);
    }
}

static void come(struct heavy_client *c);

/* ---- replies --------------------------------------------------------------------------------- */

static void judge_light(struct heavy_client *c, const struct resp_value *v)
{
    struct heavy *h = c->owner;
    uint64_t took_us = h->world->now_us - c->asked_at_us;
    h->writes++;
    h->longest_us = MAX(h->longest_us, took_us);
    if (v->type != RESP_TYPE_SIMPLE) {
        world_fail(h->world, "a small write is refused beside a large value");
    } else if (took_us > LIGHT_US_MAX + world_trips_us(h->world, LIGHT_TRIPS)) {
        world_fail(h->world,
                   "a small write waited for %" PRIu64 " ms beside a large value of another group",
                   took_us / MS_US);
    }
}

static void judge_heavy(struct heavy_client *c, const struct resp_value *v)
{
    struct heavy *h = c->owner;
    int64_t number = 0;
    bool is_right = c->is_reading ? v->type == RESP_TYPE_BULK && large_parse(v->text, &number) &&
                                        number == (int64_t)h->rounds
                                  : v->type == RESP_TYPE_SIMPLE;
    world_trace(h->world,
                "a value at the limit was %s after %" PRIu64 " ms",
                c->is_reading ? "read" : "written",
                (h->world->now_us - c->asked_at_us) / MS_US);
    if (!is_right) {
        int size = (int)MIN(v->text.size, 100);
        world_fail(h->world,
                   "a value at the limit is not %s: '%.*s'",
                   c->is_reading ? "read" : "written",
                   size,
                   v->text.data != NULL ? (const char *)v->text.data : "");
    }
    h->rounds += c->is_reading ? 1 : 0;
    c->is_reading = !c->is_reading;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct heavy_client *c = owner;
    struct heavy *h = c->owner;
    buf_append_bytes(&c->input, bytes);
    struct bytes rest = buf_bytes(&c->input);
    struct resp_value v = {0};
    enum status s = resp_value_read(&rest, &v);
    if (s == STATUS_INCOMPLETE) {
        return;
    }
    if (s != STATUS_OK || rest.size > 0) {
        world_fail(h->world, "a malformed reply beside a large value");
        return;
    }
    if (c->is_heavy) {
        judge_heavy(c, &v);
    } else {
        judge_light(c, &v);
    }
    buf_clear(&c->input, 0);
    if (c->is_heavy || is_over(h)) {
        sim_conn_hangup(c->conn);
        c->conn = NULL;
    }
    if (c->is_heavy && !is_over(h)) {
        come(c); /* reconnects, to use another node */
    } else if (c->conn != NULL) {
        uint64_t gap_us = prng_between(&h->prng, 1, LIGHT_GAP_US_MAX);
        world_schedule(h->world, gap_us, fire_ask, c, NULL, 0);
    }
}

static void on_connected(void *owner)
{
    ask(owner);
}

static void on_ended(void *owner)
{
    struct heavy_client *c = owner;
    c->conn = NULL;
    world_fail(c->owner->world, "a connection ended beside a large value");
}

static const struct sim_client_events heavy_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

static void come(struct heavy_client *c)
{
    struct heavy *h = c->owner;
    struct sim_network *n = h->network;
    uint64_t at = prng_below(&h->prng, n->machine_count);
    while (!n->machines[at]->is_up) {
        at = (at + 1) % n->machine_count;
    }
    c->conn = sim_connect(n,
                          sim_host_of_client(c->is_heavy ? HEAVY_HOST : LIGHT_HOST),
                          n->machines[at]->addresses[SIM_PORT_CLIENT],
                          &heavy_events,
                          c);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void heavy_init(struct heavy *h, struct sim_network *network, uint32_t groups)
{
    *h = (struct heavy){.world = network->world, .network = network, .groups = groups};
    h->prng = world_prng(h->world, PURPOSE_HEAVY);
}

void heavy_deinit(struct heavy *h)
{
    for (unsigned i = 0; h->clients != NULL && i < CLIENTS; i++) {
        buf_deinit(&h->clients[i].input);
    }
    mem_free(h->clients);
    *h = (struct heavy){0};
}

static void set_disks(struct heavy *h, uint64_t bytes_per_s)
{
    for (unsigned i = 0; i < h->network->machine_count; i++) {
        h->network->machines[i]->disk_bytes_per_s = bytes_per_s;
    }
}

void heavy_start(struct heavy *h)
{
    ensure(h->clients == NULL);
    ensure(h->groups > 1);
    world_trace(h->world, "links and disks have a speed, and a value at the limit comes");
    struct sim_network_options *o = &h->network->options;
    h->usual = *o;
    o->latency_us_max = LATENCY_US_MAX;
    o->window_bytes = WINDOW_BYTES;
    o->link_bytes_per_s = LINK_BYTES_PER_S;
    o->tiny_chunk_per_mille = 0;
    set_disks(h, DISK_BYTES_PER_S);
    h->clients = mem_alloc_zero(CLIENTS * sizeof h->clients[0]);
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct heavy_client *c = &h->clients[i];
        c->owner = h;
        c->is_heavy = i == 0;
        buf_init(&c->input, LARGE_COMMAND_BYTES_MAX);
        come(c);
    }
}

bool heavy_is_idle(const struct heavy *h)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (h->clients[i].conn != NULL) {
            return false;
        }
    }
    return is_over(h);
}

void heavy_stop(struct heavy *h)
{
    h->network->options = h->usual;
    set_disks(h, 0);
}
