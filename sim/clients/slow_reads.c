#include "sim/clients/slow_reads.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/values.h"

#define PURPOSE_SLOW_READS 907u
#define READ_US (100 * MS_US)
#define ROWS_US (2 * READ_US) /* reading the write's own row and an earlier entry's */
#define WAYS_US (100 * MS_US) /* six network hops */
#define WRITE_TRIPS 2u        /* to the leader, and from there to a majority */
#define WRITE_GAP_US_MAX (50 * MS_US)
#define READERS 240u
#define WRITERS 1u /* several writers would wait for each other's rows */
#define ASKERS (READERS + WRITERS)
#define WRITTEN_KEYS 16u
#define ASKER_CLIENT (SIM_CLIENTS_MAX - 1)
#define COLD_KEYS 100000u
#define INPUT_BYTES_MAX (64u * KIB)
#define KEY_BYTES 24

/* One connection with one command at a time. */
struct asker {
    struct slow_reads *owner;
    struct sim_conn *conn;
    struct buf input;
    bool is_writer;
    bool is_waiting;
    uint64_t asked_at_us;
};

void slow_reads_init(struct slow_reads *s, struct sim_network *network)
{
    *s = (struct slow_reads){.world = network->world, .network = network};
    s->prng = world_prng(s->world, PURPOSE_SLOW_READS);
}

void slow_reads_deinit(struct slow_reads *s)
{
    for (unsigned i = 0; s->askers != NULL && i < ASKERS; i++) {
        buf_deinit(&s->askers[i].input);
    }
    mem_free(s->askers);
    *s = (struct slow_reads){0};
}

/* ---- one client ------------------------------------------------------------------------------ */

static void ask(struct asker *a)
{
    struct slow_reads *s = a->owner;
    char key[KEY_BYTES];
    struct buf out;
    uint64_t number = prng_below(&s->prng, a->is_writer ? WRITTEN_KEYS : COLD_KEYS);
    (void)snprintf(key, sizeof key, "%s%" PRIu64, a->is_writer ? "slow" : "cold", number);
    buf_init(&out, INPUT_BYTES_MAX);
    buf_append_text(&out, a->is_writer ? "*3\r\n" : "*2\r\n");
    resp_put_text(&out, a->is_writer ? "SET" : "GET");
    resp_put_text(&out, key);
    if (a->is_writer) {
        resp_put_text(&out, "x");
    }
    sim_conn_send(a->conn, buf_bytes(&out));
    buf_deinit(&out);
    a->is_waiting = true;
    a->asked_at_us = s->world->now_us;
}

static void fire_ask(void *owner, void *item, uint64_t tag)
{
    struct asker *a = owner;
    (void)item;
    (void)tag;
    if (a->conn != NULL) {
        ask(a);
    }
}

static void judge_write(struct asker *a, enum resp_type type)
{
    struct slow_reads *s = a->owner;
    uint64_t took_us = s->world->now_us - a->asked_at_us;
    s->writes++;
    s->longest_us = MAX(s->longest_us, took_us);
    if (type != RESP_TYPE_SIMPLE) {
        world_fail(s->world, "a write is refused while reads are slow");
    } else if (took_us > s->write_us_max) {
        world_fail(s->world,
                   "a write took %" PRIu64 " ms: it waited for reads of %" PRIu64 " ms",
                   took_us / MS_US,
                   READ_US / MS_US);
    }
}

static void leave(struct asker *a)
{
    sim_conn_hangup(a->conn);
    a->conn = NULL;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct asker *a = owner;
    struct slow_reads *s = a->owner;
    buf_append_bytes(&a->input, bytes);
    struct bytes rest = buf_bytes(&a->input);
    struct resp_value value = {0};
    enum status status = resp_value_read(&rest, &value);
    if (status == STATUS_INCOMPLETE) {
        return;
    }
    if (status != STATUS_OK || rest.size > 0 || !a->is_waiting) {
        world_fail(s->world, "a malformed reply while reads are slow");
        return;
    }
    a->is_waiting = false;
    if (a->is_writer) {
        judge_write(a, value.type);
    } else {
        s->reads++;
    }
    buf_clear(&a->input, 0);
    if (s->is_stopped) {
        leave(a);
        return;
    }
    uint64_t gap_us = a->is_writer ? prng_below(&s->prng, WRITE_GAP_US_MAX) : 0;
    world_schedule(s->world, gap_us, fire_ask, a, NULL, 0);
}

static void on_ended(void *owner)
{
    struct asker *a = owner;
    a->conn = NULL;
    world_fail(a->owner->world, "a connection ended while reads were slow");
}

static void on_connected(void *owner)
{
    ask(owner);
}

static const struct sim_client_events asker_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

/* ---- all clients ----------------------------------------------------------------------------- */

static const struct sim_env *pick_machine(struct slow_reads *s)
{
    uint64_t at = prng_below(&s->prng, s->network->machine_count);
    while (!s->network->machines[at]->is_up) {
        at = (at + 1) % s->network->machine_count;
    }
    return s->network->machines[at];
}

static void set_read_time(struct slow_reads *s, uint64_t us)
{
    for (unsigned i = 0; i < s->network->machine_count; i++) {
        s->network->machines[i]->row_read_us = us;
    }
}

void slow_reads_start(struct slow_reads *s, uint64_t heartbeat_us)
{
    ensure(s->askers == NULL);
    s->write_us_max = ROWS_US + MAX(heartbeat_us, WAYS_US) + world_trips_us(s->world, WRITE_TRIPS);
    world_trace(s->world, "rows take %" PRIu64 " ms to read", READ_US / MS_US);
    set_read_time(s, READ_US);
    s->askers = mem_alloc_zero(ASKERS * sizeof s->askers[0]);
    for (unsigned i = 0; i < ASKERS; i++) {
        struct asker *a = &s->askers[i];
        a->owner = s;
        a->is_writer = i < WRITERS;
        buf_init(&a->input, INPUT_BYTES_MAX);
        a->conn = sim_connect(s->network,
                              sim_host_of_client(ASKER_CLIENT),
                              pick_machine(s)->addresses[SIM_PORT_CLIENT],
                              &asker_events,
                              a);
    }
}

void slow_reads_stop(struct slow_reads *s)
{
    set_read_time(s, 0);
    s->is_stopped = true;
    for (unsigned i = 0; i < ASKERS; i++) {
        if (s->askers[i].conn != NULL && !s->askers[i].is_waiting) {
            leave(&s->askers[i]);
        }
    }
}

bool slow_reads_is_idle(const struct slow_reads *s)
{
    for (unsigned i = 0; i < ASKERS; i++) {
        if (s->askers[i].conn != NULL) {
            return false;
        }
    }
    return true;
}
