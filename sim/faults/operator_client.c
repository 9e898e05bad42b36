#include "sim/faults/operator_client.h"

#include <inttypes.h>

#include "base/protocol/resp_reply.h"
#include "sim/clients/values.h"

#define PURPOSE_ORDERS 940u
#define ORDERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define PATIENCE_US (6 * SECOND_US)
#define AGAIN_US (300 * MS_US)

void orders_init(struct orders *o, const struct roster *roster)
{
    *o = (struct orders){.roster = roster};
    o->prng = world_prng(roster->network->world, PURPOSE_ORDERS);
    buf_init(&o->input, MIB);
}

void orders_deinit(struct orders *o)
{
    buf_deinit(&o->input);
}

void orders_wish(struct orders *o, uint32_t number, enum map_state state, bool is_forced)
{
    struct sim_env *e = roster_machine(o->roster, number);
    o->wishes[number] = (struct order_wish){.state = state, .is_forced = is_forced};
    if (e != NULL && state == MAP_REMOVING) {
        e->is_removed = true;
    }
}

static bool is_met(const struct orders *o, uint32_t number)
{
    const struct map_node *node = map_node(o->roster->map, number);
    const struct order_wish *wish = &o->wishes[number];
    return node->state >= MAP_CLOSING ||
           (node->state == wish->state && (node->is_forced || !wish->is_forced));
}

static bool has_copies(const struct orders *o)
{
    return o->copies == 0 || o->copies == map_copies(o->roster->map);
}

bool orders_are_done(const struct orders *o)
{
    for (uint32_t n = 1; n <= o->roster->map->node_count; n++) {
        if (!is_met(o, n)) {
            return false;
        }
    }
    return o->conn == NULL && has_copies(o);
}

static void end(struct orders *o, uint64_t pause_us)
{
    o->conn = NULL;
    o->gateway = NULL;
    o->due_us = o->roster->network->world->now_us + pause_us;
    buf_clear(&o->input, 0);
}

static void on_connected(void *owner)
{
    struct orders *o = owner;
    const struct order_wish *wish = &o->wishes[o->number];
    const char *verb = wish->state == MAP_REMOVING ? "REMOVE" : "DRAIN";
    const char *word = wish->state == MAP_MEMBER ? " UNDO" : wish->is_forced ? " FORCE" : "";
    struct buf out;
    buf_init(&out, KIB);
    if (o->number == 0) {
        buf_printf(&out, "DOUGONG COPIES %" PRIu32 "\r\n", o->copies);
    } else {
        buf_printf(&out, "DOUGONG %s %" PRIu32 "%s\r\n", verb, o->number, word);
    }
    world_trace(o->gateway->world,
                "operator to %s: %.*s",
                o->gateway->name,
                (int)out.size - 2,
                out.data);
    sim_conn_send(o->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static bool is_refusal(struct bytes text)
{
    static const char *const prefixes[] = {
        "ERR fewer than two nodes would be left",
        "ERR without node ",
        "ERR five copies need five nodes",
        "ERR the disks have no room for five",
        "MISCONF ",
        "TRYAGAIN ",
        "CLUSTERDOWN ",
        "UNKNOWNRESULT ",
    };
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (starts_with(text, prefixes[i])) {
            return true;
        }
    }
    return false;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct orders *o = owner;
    struct world *world = o->gateway->world;
    struct resp_value v = {0};
    buf_append_bytes(&o->input, bytes);
    struct bytes rest = buf_bytes(&o->input);
    if (resp_value_read(&rest, &v) == STATUS_INCOMPLETE) {
        return;
    }
    bool is_ok = v.type == RESP_TYPE_SIMPLE && bytes_equal_text(v.text, "OK");
    world_trace(world, "operator is told %.*s", (int)v.text.size, v.text.data);
    if (!is_ok && !is_refusal(v.text)) {
        world_fail(world, "operator: unexpected reply '%.*s'", (int)v.text.size, v.text.data);
    }
    sim_conn_hangup(o->conn);
    end(o, is_ok ? 0 : AGAIN_US);
}

static void on_ended(void *owner)
{
    end(owner, 0);
}

static const struct sim_client_events events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

/* The nodes take turns, so that an order that is refused does not keep back the one it needs. */
void orders_tick(struct orders *o)
{
    struct sim_network *n = o->roster->network;
    if (n->world->now_us < o->due_us) {
        return;
    }
    if (o->conn != NULL) {
        sim_conn_hangup(o->conn);
        end(o, 0);
    }
    uint32_t count = o->roster->map->node_count;
    uint32_t first = o->copies != 0 ? 0 : 1;
    for (uint32_t i = first; i <= count && o->conn == NULL; i++) {
        o->number = o->number < count ? o->number + 1 : first;
        if (o->number == 0 ? !has_copies(o) : !is_met(o, o->number)) {
            do {
                o->gateway = n->machines[prng_below(&o->prng, n->machine_count)];
            } while (o->gateway->is_vacant);
            const char *address = o->gateway->addresses[SIM_PORT_CLIENT];
            o->conn = sim_connect(n, sim_host_of_client(ORDERS_CLIENT), address, &events, o);
            o->due_us = n->world->now_us + world_paced(n->world, PATIENCE_US);
        }
    }
}
