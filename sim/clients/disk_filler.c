#include "sim/clients/disk_filler.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/values.h"

#define DISK_FILLER_CLIENT (SIM_CLIENTS_MAX - 1)
#define DATABASE "15" /* no other client flushes it or counts its keys */
#define VALUE_BYTES (8u * KIB)
#define KEYS_MAX 1500u /* more than the disks have room for */
#define KEYS_ENOUGH 400u
#define COMMAND_BYTES_MAX (VALUE_BYTES + KIB)
#define RETRY_US (50 * MS_US)
#define PATIENCE_US (15 * SECOND_US)
/* This much of a disk is left free beyond three times the reserve, which an idle node wants. */
#define ROOM_BYTES ((uint64_t)MIB)

static void ask(struct disk_filler *g);

void disk_filler_init(struct disk_filler *g, struct sim_network *network)
{
    *g = (struct disk_filler){.world = network->world, .network = network};
    buf_init(&g->input, 64u * KIB);
}

void disk_filler_deinit(struct disk_filler *g)
{
    buf_deinit(&g->input);
}

/* ---- commands -------------------------------------------------------------------------------- */

static void put_words(struct buf *out, const char *first, const char *second, const char *third)
{
    const char *const words[] = {first, second, third};
    size_t count = third != NULL ? 3 : second != NULL ? 2 : 1;
    buf_printf(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        resp_put_text(out, words[i]);
    }
}

static void put_command(const struct disk_filler *g, struct buf *out)
{
    char key[24];
    char value[VALUE_BYTES + 1];
    memset(value, 'x', VALUE_BYTES);
    value[VALUE_BYTES] = 0;
    bool is_deleting = g->state == DISK_FILLER_FREEING;
    (void)snprintf(key, sizeof key, "glut%u", is_deleting ? g->keys - 1 : g->keys);
    if (!g->is_selected) {
        put_words(out, "SELECT", DATABASE, NULL);
    } else if (!is_deleting) {
        put_words(out, "SET", key, value);
    } else if (g->is_flushed) {
        put_words(out, "FLUSHDB", NULL, NULL);
    } else {
        put_words(out, "DEL", key, NULL);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static void finish(struct disk_filler *g)
{
    world_trace(g->world, "full disks take writes again");
    g->state = DISK_FILLER_IDLE;
    g->rounds++;
    sim_conn_hangup(g->conn);
    g->conn = NULL;
    for (unsigned i = 0; i < g->network->machine_count; i++) {
        sim_env_crowd(g->network->machines[i], UINT64_MAX);
    }
}

static void fire_ask(void *owner, void *item, uint64_t tag)
{
    (void)item;
    (void)tag;
    ask(owner);
}

static void crowd(struct sim_env *e)
{
    sim_env_crowd(e, 3 * e->options.disk_reserve + ROOM_BYTES);
}

static void take_filling(struct disk_filler *g, bool is_ok)
{
    if (!is_ok && g->keys == 0) {
        world_schedule(g->world, RETRY_US, fire_ask, g, NULL, 0); /* still full from last round */
        return;
    }
    g->keys += is_ok ? 1 : 0;
    uint64_t bytes = (uint64_t)g->keys * VALUE_BYTES;
    g->bytes_most = MAX(g->bytes_most, bytes);
    /* A node that is short of space compacts its store, which may make much room. */
    for (unsigned i = 0; g->keys == KEYS_MAX / 2 && i < g->network->machine_count; i++) {
        crowd(g->network->machines[i]);
    }
    bool is_enough = g->keys > (g->may_fit ? KEYS_ENOUGH : KEYS_MAX);
    if (is_enough && !g->may_fit) {
        world_fail(g->world, "full disks take all that comes");
    } else if (!is_ok || is_enough) {
        world_trace(g->world, "disks are full with %u keys of one client", g->keys);
        g->state = DISK_FILLER_FREEING;
        g->since_us = g->world->now_us;
    }
    ask(g);
}

/*
 * A burst of writes may have used up the reserve for deletions. A refused deletion is therefore
 * retried, but it must succeed soon.
 */
static void take_freeing(struct disk_filler *g, struct bytes error)
{
    if (error.size == 0) {
        g->keys = g->is_flushed ? 0 : g->keys - 1;
        g->since_us = g->world->now_us;
        g->state = g->keys == 0 ? DISK_FILLER_WAITING : DISK_FILLER_FREEING;
        ask(g);
    } else if (g->world->now_us - g->since_us <= world_paced(g->world, PATIENCE_US)) {
        world_schedule(g->world, RETRY_US, fire_ask, g, NULL, 0);
    } else {
        world_fail(g->world,
                   "no deletion on full disks: %.*s",
                   (int)error.size,
                   (const char *)error.data);
    }
}

static void take_waiting(struct disk_filler *g, bool is_ok)
{
    bool is_late = g->world->now_us - g->since_us > world_paced(g->world, PATIENCE_US);
    if (is_ok) {
        finish(g);
    } else if (is_late) {
        world_fail(g->world, "all was deleted, and disks stay full");
    } else {
        world_schedule(g->world, RETRY_US, fire_ask, g, NULL, 0);
    }
}

static void take_reply(struct disk_filler *g, const struct resp_value *value)
{
    bool is_error = value->type == RESP_TYPE_ERROR;
    if (!g->is_selected) {
        g->is_selected = true;
        ask(g);
        return;
    }
    switch (g->state) {
    case DISK_FILLER_FILLING:
        take_filling(g, !is_error);
        return;
    case DISK_FILLER_FREEING:
        take_freeing(g, is_error ? value->text : bytes_of("", 0));
        return;
    case DISK_FILLER_WAITING:
        take_waiting(g, !is_error);
        return;
    case DISK_FILLER_IDLE:
        return;
    }
}

/* ---- the connection -------------------------------------------------------------------------- */

static void ask(struct disk_filler *g)
{
    struct buf out;
    buf_init(&out, COMMAND_BYTES_MAX);
    put_command(g, &out);
    sim_conn_send(g->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void on_connected(void *owner)
{
    ask(owner);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct disk_filler *g = owner;
    buf_append_bytes(&g->input, bytes);
    struct bytes rest = buf_bytes(&g->input);
    struct resp_value value = {0};
    enum status s = resp_value_read(&rest, &value);
    if (s == STATUS_OK) {
        take_reply(g, &value);
        buf_clear(&g->input, SIZE_MAX);
    } else if (s != STATUS_INCOMPLETE) {
        world_fail(g->world, "a malformed reply on full disks");
    }
}

static void on_ended(void *owner)
{
    struct disk_filler *g = owner;
    g->conn = NULL;
    world_fail(g->world, "a connection ends on full disks");
}

static const struct sim_client_events events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

void disk_filler_start(struct disk_filler *g, unsigned node, unsigned disks, bool is_flushed)
{
    unsigned count = g->network->machine_count;
    ensure(g->state == DISK_FILLER_IDLE);
    for (unsigned i = 0; i < disks; i++) {
        crowd(g->network->machines[(node + i) % count]);
    }
    g->state = DISK_FILLER_FILLING;
    g->keys = 0;
    g->is_selected = false;
    g->is_flushed = is_flushed;
    g->may_fit = disks < count;
    buf_clear(&g->input, SIZE_MAX);
    g->conn = sim_connect(g->network,
                          sim_host_of_client(DISK_FILLER_CLIENT),
                          g->network->machines[node]->addresses[SIM_PORT_CLIENT],
                          &events,
                          g);
}
