#include "sim/clients/own_writes.h"

#include "base/level.h"
#include "sim/clients/connection.h"

#define PURPOSE_OWN_WRITES 0x6f776e00u
#define TRACKER_CLIENT (SIM_CLIENTS_MAX - 1)
#define THINK_US_MAX (100 * MS_US)
#define PATIENCE_US (6 * SECOND_US)

/* No other client may use these keys. The transaction clients rely on being alone with `own<n>`. */
static const struct {
    const char *commands;
    unsigned count;
    unsigned level;
} writes[] = {
    {"INCR tracked0\r\n", 1, LEVEL_CHANGES},
    {"MSET tracked1 1 tracked0 1 tracked2 1\r\n", 1, LEVEL_CHANGES},
    {"MULTI\r\nINCR tracked2\r\nINCR tracked0\r\nEXEC\r\n", 4, LEVEL_CHANGES},
    {"EVAL \"return redis.call('INCR', 'tracked0')\" 1 tracked1\r\n", 1, LEVEL_TRACED_WRITES},
};

static void send(struct own_writes *o, const char *commands, unsigned count)
{
    o->awaited += count;
    o->sent_us = o->workload->world->now_us;
    sim_conn_send(o->conn, bytes_of_text(commands));
}

static void on_ended(void *owner)
{
    struct own_writes *o = owner;
    o->conn = NULL;
    o->awaited = 0;
    o->has_cached = false;
    buf_clear(&o->input, SIZE_MAX);
}

static void hang_up(struct own_writes *o)
{
    sim_conn_hangup(o->conn);
    on_ended(o);
}

static void take_last_reply(struct own_writes *o)
{
    o->has_cached = !o->has_cached;
    if (o->has_cached) {
        size_t way = prng_below(&o->prng, COUNT_OF(writes));
        way = sim_cluster_has_level(o->workload->network, writes[way].level) ? way : 0;
        o->is_invalidated = false;
        send(o, writes[way].commands, writes[way].count);
        send(o, "GET tracked3\r\n", 1);
    } else if (o->is_invalidated) {
        tally_add(&o->invalidated, o->workload->world, 1);
    } else {
        world_fail(o->workload->world, "a client's own write has not invalidated its key in time");
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct own_writes *o = owner;
    buf_append_bytes(&o->input, bytes);
    for (size_t size = 0; resp_reply_size(buf_bytes(&o->input), &size) == STATUS_OK;) {
        enum resp_type type = asker_take(&(struct bytes){o->input.data, size}).type;
        buf_drop_front(&o->input, size);
        if (type == RESP_TYPE_ERROR) {
            hang_up(o);
            return;
        }
        if (type == RESP_TYPE_PUSH) {
            o->is_invalidated = true;
        } else if (--o->awaited == 0) {
            take_last_reply(o);
        }
    }
}

static void on_connected(void *owner)
{
    struct own_writes *o = owner;
    o->awaited = 0;
    send(o, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET tracked0\r\n", 3);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    struct own_writes *o = owner;
    struct sim_network *n = o->workload->network;
    const struct sim_env *e = n->machines[prng_below(&o->prng, n->machine_count)];
    uint64_t now_us = o->workload->world->now_us;
    (void)item;
    (void)tag;
    if (o->conn != NULL && (!o->is_on || (o->awaited > 0 && now_us > o->sent_us + PATIENCE_US))) {
        hang_up(o);
    }
    if (!o->is_on) {
        return;
    }
    if (o->conn != NULL && o->awaited == 0) {
        send(o, "GET tracked0\r\n", 1);
    } else if (o->conn == NULL && !sim_env_is_away(e) && e->number != 0 && !e->is_older) {
        o->awaited = 1; /* until it is connected */
        o->sent_us = now_us;
        o->conn = sim_connect(n,
                              sim_host_of_client(TRACKER_CLIENT),
                              e->addresses[SIM_PORT_CLIENT],
                              &events,
                              o);
    }
    own_writes_start(o);
}

void own_writes_init(struct own_writes *o, struct workload *workload, bool is_on)
{
    *o = (struct own_writes){.workload = workload, .is_on = is_on};
    o->prng = world_prng(workload->world, PURPOSE_OWN_WRITES);
    buf_init(&o->input, BUF_UNBOUNDED);
}

void own_writes_deinit(struct own_writes *o)
{
    buf_deinit(&o->input);
}

void own_writes_start(struct own_writes *o)
{
    if (o->is_on) {
        uint64_t us = workload_rest_us(o->workload, &o->prng, THINK_US_MAX);
        world_schedule(o->workload->world, us, fire_act, o, NULL, 0);
    }
}

void own_writes_stop(struct own_writes *o)
{
    o->is_on = false;
}
