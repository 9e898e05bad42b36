#include "sim/clients/dying.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/protocol/resp_reply.h"
#include "gateway/router/router.h"
#include "model/data/slot.h"
#include "ports/front/front.h"
#include "sim/clients/values.h"
#include "sim/machine/env.h"

#define PURPOSE_DYING_CLIENTS 905u
#define DYING_CLIENTS_CLIENT (SIM_CLIENTS_MAX - 1)
#define INPUT_BYTES_MAX (1u * MIB)
#define NAME_BYTES 32
#define GAP_US_MAX (3 * SECOND_US)
#define LOOK_US MS_US /* interval of polling whether the node has noticed the death */
#define TRY_US_MAX (20 * MS_US)
#define ANSWER_US (2 * SECOND_US) /* timeout before another node is asked */
#define WAIT_US_MAX (500 * MS_US) /* time enough for a few hundred pipelined writes */
#define WRITES_MIN 100u
#define WRITES_MAX 300u
#define REPLIES_MAX 120u

static void ask(struct dying_clients *g);

/* ---- rounds ---------------------------------------------------------------------------------- */

static void fire_round(void *owner, void *item, uint64_t tag);

static void schedule(struct dying_clients *g,
                     uint64_t us_max,
                     void (*fire)(void *, void *, uint64_t))
{
    g->life++;
    world_schedule(g->world, prng_between(&g->prng, 1, us_max), fire, g, NULL, g->life);
}

static void end_round(struct dying_clients *g)
{
    g->phase = DYING_CLIENTS_RESTING;
    g->conn = NULL;
    schedule(g, GAP_US_MAX, fire_round);
}

/* Returns true if no write of the pipeline can have timed out yet, so none can arrive late. */
static bool is_in_time(const struct dying_clients *g)
{
    uint64_t timeout_ms = g->options.request_timeout_ms;
    if (timeout_ms == 0) {
        timeout_ms = ROUTER_REQUEST_TIMEOUT_MS_DEFAULT;
    }
    return g->world->now_us - g->sent_us < timeout_ms * MS_US / 10 * 9;
}

static void fire_ask(void *owner, void *item, uint64_t tag)
{
    struct dying_clients *g = owner;
    (void)item;
    if (tag == g->life) {
        if (g->phase == DYING_CLIENTS_WAITING) {
            g->phase = DYING_CLIENTS_LOOKING_AGAIN;
        }
        ask(g);
    }
}

static bool is_grace_over(struct dying_clients *g)
{
    if (g->stops_us == 0 && sim_conn_is_noticed(g->conn)) {
        uint64_t grace_ms =
            env_patience_ms(&g->gateway->env, DYING_CLIENTS_GRACE_MS, FRONT_RESET_GRACE_TRIPS);
        /* The node has taken its estimate of the round trip a moment earlier. */
        g->stops_us = g->world->now_us + 2 * grace_ms * MS_US;
    }
    return g->stops_us != 0 && g->world->now_us > g->stops_us && !sim_env_is_away(g->gateway);
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct dying_clients *g = owner;
    (void)item;
    if (tag != g->life) {
        return;
    }
    if (!is_in_time(g)) {
        end_round(g);
    } else if (!is_grace_over(g)) {
        schedule(g, LOOK_US, fire_look);
    } else {
        g->phase = DYING_CLIENTS_LOOKING;
        ask(g);
    }
}

static void die(struct dying_clients *g)
{
    world_trace(g->world, "dying client %u dies by a reset", g->round);
    sim_conn_reset(g->conn);
    g->stops_us = 0;
    g->phase = DYING_CLIENTS_DEAD;
    schedule(g, LOOK_US, fire_look);
}

static void judge(struct dying_clients *g, int64_t last)
{
    if (g->phase == DYING_CLIENTS_LOOKING) {
        g->seen = last;
        g->phase = DYING_CLIENTS_WAITING;
        schedule(g, world_paced(g->world, WAIT_US_MAX), fire_ask);
        return;
    }
    world_trace(g->world,
                "dying client %u had written %" PRId64 ", then %" PRId64 " of %" PRId64,
                g->round,
                g->seen,
                last,
                g->write_count);
    if (last < g->seen || last > g->seen + 1) {
        world_fail(g->world,
                   "the pipeline of a dead client goes on: write %" PRId64 " came after %" PRId64,
                   last,
                   g->seen);
        return;
    }
    g->rounds += last < g->write_count ? 1 : 0;
    end_round(g);
}

/* ---- commands -------------------------------------------------------------------------------- */

static void print_name(const struct dying_clients *g, unsigned place, char out_name[NAME_BYTES])
{
    (void)snprintf(out_name, NAME_BYTES, "ghost%u:%u", g->round, place);
}

static uint32_t group_of(const struct dying_clients *g, unsigned place)
{
    char name[NAME_BYTES];
    print_name(g, place, name);
    return (uint32_t)slot_of_key(bytes_of_text(name)) * g->options.groups / SLOT_COUNT;
}

/* Picks a second key, in another group than the first if there are several groups. */
static unsigned other_place(const struct dying_clients *g)
{
    unsigned place = 1;
    while (g->options.groups > 1 && group_of(g, place) == group_of(g, 0)) {
        place++;
    }
    return place;
}

static void put(struct buf *out, unsigned count, const char *const words[])
{
    buf_printf(out, "*%u\r\n", count);
    for (unsigned i = 0; i < count; i++) {
        resp_put_text(out, words[i]);
    }
}

/* Appends a write of a random form, then a read of all keys, which ends the router's run. */
static void put_write(struct dying_clients *g, int64_t number, struct buf *out)
{
    char name[NAME_BYTES];
    char other[NAME_BYTES];
    char value[NAME_BYTES];
    uint64_t way = prng_below(&g->prng, 10);
    print_name(g, 0, name);
    print_name(g, other_place(g), other);
    (void)snprintf(value, sizeof value, "%" PRId64, number);
    if (way == 0) {
        put(out, 1, (const char *[]){"MULTI"});
    }
    if (way == 1) {
        put(out, 5, (const char *[]){"MSET", other, value, name, value});
    } else {
        put(out, 3, (const char *[]){"SET", name, value});
    }
    if (way == 0) {
        put(out, 3, (const char *[]){"SET", other, value});
        put(out, 1, (const char *[]){"EXEC"});
    }
    if (way == 2) {
        put(out, 2, (const char *[]){"KEYS", other});
    } else {
        put(out, 1, (const char *[]){"DBSIZE"});
    }
}

static void on_connected(void *owner)
{
    struct dying_clients *g = owner;
    struct buf out;
    buf_init(&out, INPUT_BYTES_MAX);
    if (g->phase == DYING_CLIENTS_PIPELINING) {
        for (int64_t i = 1; i <= g->write_count; i++) {
            put_write(g, i, &out);
        }
        g->sent_us = g->world->now_us;
        world_trace(g->world,
                    "dying client %u asks for %" PRId64 " writes at c%" PRIu64,
                    g->round,
                    g->write_count,
                    sim_conn_id(g->conn));
    } else {
        char name[NAME_BYTES];
        print_name(g, 0, name);
        put(&out, 2, (const char *[]){"GET", name});
    }
    sim_conn_send(g->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- replies --------------------------------------------------------------------------------- */

static void ask_again(struct dying_clients *g)
{
    g->conn = NULL;
    schedule(g, TRY_US_MAX, fire_ask);
}

/* A refused write leaves a gap in the numbers, so the round is abandoned. */
static void pipeline_told(struct dying_clients *g)
{
    size_t size = 0;
    while (resp_reply_size(buf_bytes(&g->input), &size) == STATUS_OK) {
        bool is_error = g->input.data[0] == '-';
        buf_drop_front(&g->input, size);
        if (is_error) {
            sim_conn_reset(g->conn); /* After a clean close, all the rest would still run. */
            end_round(g);
            return;
        }
        /* Over long links the pipeline takes minutes, and a round that late is never judged. */
        if (--g->replies_left == 0 || (g->is_stopping && !is_in_time(g))) {
            die(g);
            return;
        }
    }
}

static void look_told(struct dying_clients *g)
{
    struct bytes rest = buf_bytes(&g->input);
    struct resp_value v = {0};
    int64_t last = 0;
    if (resp_value_read(&rest, &v) != STATUS_OK) {
        return; /* the reply is incomplete */
    }
    sim_conn_hangup(g->conn);
    if (v.type == RESP_TYPE_ERROR) {
        ask_again(g);
        return;
    }
    if (!resp_value_is_null(&v) && !bytes_to_i64(v.text, &last)) {
        world_fail(g->world, "a strange reply to a GET of a dying client's key");
        return;
    }
    g->conn = NULL;
    judge(g, last);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct dying_clients *g = owner;
    buf_append_bytes(&g->input, bytes);
    if (g->phase == DYING_CLIENTS_PIPELINING) {
        pipeline_told(g);
    } else {
        look_told(g);
    }
}

static void on_ended(void *owner)
{
    struct dying_clients *g = owner;
    if (g->phase == DYING_CLIENTS_PIPELINING) {
        end_round(g);
    } else {
        ask_again(g);
    }
}

static const struct sim_client_events dying_client_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

static void fire_no_answer(void *owner, void *item, uint64_t tag)
{
    struct dying_clients *g = owner;
    (void)item;
    if (tag == g->life) {
        sim_conn_hangup(g->conn);
        ask_again(g);
    }
}

/* Connects to a random node. */
static void ask(struct dying_clients *g)
{
    struct sim_network *n = g->network;
    const struct sim_env *node = n->machines[prng_below(&g->prng, n->machine_count)];
    g->gateway = g->phase == DYING_CLIENTS_PIPELINING ? node : g->gateway;
    buf_clear(&g->input, 0);
    g->conn = sim_connect(n,
                          sim_host_of_client(DYING_CLIENTS_CLIENT),
                          node->addresses[SIM_PORT_CLIENT],
                          &dying_client_events,
                          g);
    g->life++;
    if (g->phase != DYING_CLIENTS_PIPELINING) {
        world_schedule(g->world,
                       world_paced(g->world, ANSWER_US),
                       fire_no_answer,
                       g,
                       NULL,
                       g->life);
    }
}

static void fire_round(void *owner, void *item, uint64_t tag)
{
    struct dying_clients *g = owner;
    (void)item;
    if (tag != g->life || g->is_stopping) {
        return;
    }
    g->round++;
    g->phase = DYING_CLIENTS_PIPELINING;
    g->write_count = (int64_t)prng_between(&g->prng, WRITES_MIN, WRITES_MAX);
    /* Each reply takes a round trip, and at a distance the client must still die amid the faults.
     */
    unsigned most = g->world->round_trip_us > 0 ? DYING_CLIENTS_REPLIES_MIN : REPLIES_MAX;
    g->replies_left = (unsigned)prng_between(&g->prng, DYING_CLIENTS_REPLIES_MIN, most);
    ask(g);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void dying_clients_init(struct dying_clients *g,
                        struct sim_network *network,
                        const struct dying_clients_options *options)
{
    *g = (struct dying_clients){
        .world = network->world,
        .network = network,
        .options = *options,
    };
    g->prng = world_prng(g->world, PURPOSE_DYING_CLIENTS);
    buf_init(&g->input, INPUT_BYTES_MAX);
}

void dying_clients_deinit(struct dying_clients *g)
{
    buf_deinit(&g->input);
    *g = (struct dying_clients){0};
}

void dying_clients_start(struct dying_clients *g)
{
    if (g->options.is_on) {
        schedule(g, GAP_US_MAX, fire_round);
    }
}

void dying_clients_stop(struct dying_clients *g)
{
    g->is_stopping = true;
}

bool dying_clients_is_idle(const struct dying_clients *g)
{
    return g->phase == DYING_CLIENTS_RESTING;
}
