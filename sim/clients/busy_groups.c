#include "sim/clients/busy_groups.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "model/data/slot.h"

#define SKEW_CLIENT (SIM_CLIENTS_MAX - 1)
#define TICK_US (250 * MS_US)
/* Each group gets so many in a tick. With fewer, other clients could hide that a node is hot. */
#define READS 150u
#define KEY_BYTES 24

void skew_init(struct skew *s, const struct watch *watch)
{
    *s = (struct skew){.watch = watch};
    buf_init(&s->batch, MIB);
}

void skew_deinit(struct skew *s)
{
    buf_deinit(&s->batch);
}

static void on_connected(void *owner)
{
    ((struct skew *)owner)->is_connected = true;
}

/* The keys do not exist, so all replies are nil. */
static void on_read(void *owner, struct bytes bytes)
{
    const struct skew *s = owner;
    for (size_t i = 0; i < bytes.size; i++) {
        if (strchr("$-1\r\n", bytes.data[i]) == NULL) {
            world_fail(s->watch->world, "a busy group answers '%.*s'", (int)bytes.size, bytes.data);
            return;
        }
    }
}

static void on_ended(void *owner)
{
    struct skew *s = owner;
    s->conn = NULL;
    s->is_connected = false;
}

static const struct sim_client_events events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct skew *s = owner;
    (void)item;
    (void)tag;
    if (s->count == 0) {
        return;
    }
    if (s->conn == NULL) {
        const char *address = s->gateway->addresses[SIM_PORT_CLIENT];
        s->conn =
            sim_connect(s->watch->network, sim_host_of_client(SKEW_CLIENT), address, &events, s);
    } else if (s->is_connected) {
        sim_conn_send(s->conn, buf_bytes(&s->batch));
    }
    world_schedule(s->watch->world, TICK_US, fire_tick, s, NULL, 0);
}

static void add_reads(struct skew *s, uint32_t group)
{
    char key[KEY_BYTES];
    unsigned number = 0;
    uint32_t groups = s->watch->group_count - 1;
    do {
        (void)snprintf(key, sizeof key, "busy%u", number++);
    } while (1 + (uint32_t)slot_of_key(bytes_of_text(key)) * groups / SLOT_COUNT != group);
    for (unsigned i = 0; i < READS; i++) {
        buf_printf(&s->batch, "GET %s\r\n", key);
    }
}

/* Returns a bit for each machine that has no copy of the group. */
static unsigned strangers_of(const struct skew *s, uint32_t group)
{
    unsigned bits = 0;
    for (unsigned i = 0; i < s->watch->network->machine_count; i++) {
        bool is_vacant = s->watch->network->machines[i]->is_vacant;
        bits |= is_vacant || watch_seen(s->watch, group, i)->is_here ? 0 : 1u << i;
    }
    return bits;
}

/* Each further node that holds all the groups costs the time of another exchange. */
void skew_start(struct skew *s, const struct sim_env *e)
{
    uint64_t picked = 0;
    unsigned spared = 0;
    s->gateway = e;
    for (unsigned pass = 0; pass < 2; pass++) {
        for (uint32_t g = 1; g < s->watch->group_count && s->count < SKEW_GROUPS; g++) {
            bool is_liked =
                pass == 0 ? (strangers_of(s, g) & ~spared) != 0 : (picked >> g & 1) == 0;
            if (is_liked && watch_leader(s->watch, g) == e->index) {
                world_trace(e->world, "group %u gets busy", g);
                picked |= (uint64_t)1 << g;
                spared |= strangers_of(s, g);
                s->groups[s->count++] = g;
                add_reads(s, g);
            }
        }
    }
    ensure(s->count == SKEW_GROUPS);
    fire_tick(s, NULL, 0);
}

void skew_stop(struct skew *s)
{
    s->count = 0;
    if (s->conn != NULL) {
        sim_conn_hangup(s->conn);
        on_ended(s);
    }
}
