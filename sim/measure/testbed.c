#include "sim/measure/testbed.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/jute.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "planning/placement/moves.h"
#include "sim/machine/io_threads.h"

#define SPREAD_AFTER_MS 1000u
#define CLIENT_BYTES_MAX ((size_t)64 * MIB)
#define FORMATTED_BYTES 1024u

struct testbed *testbed_create(const struct testbed_options *options)
{
    ensure(options->founders <= IDENTITY_INITIAL_MEMBERS_MAX);
    struct testbed *t = mem_alloc_zero(sizeof *t);
    const struct sim_network_options network = {
        .latency_us_max = options->latency_us_max,
        .connect_timeout_us_max = 3 * SECOND_US,
        .window_bytes = MIB,
        .prices = options->prices,
    };
    t->options = *options;
    world_init(&t->world, options->seed, false);
    t->world.is_trace_off = true;
    sim_network_init(&t->network, &t->world, &network);
    for (unsigned n = 1; n <= options->founders; n++) {
        char *end = t->founders + strlen(t->founders);
        (void)snprintf(end, SIM_ADDRESS_BYTES, "%sn%u:17379", n > 1 ? "," : "", n);
    }
    return t;
}

void testbed_destroy(struct testbed *t)
{
    for (unsigned i = 0; i < t->network.machine_count; i++) {
        sim_io_destroy(&t->machines[i]);
        sim_env_deinit(&t->machines[i]);
    }
    sim_network_deinit(&t->network);
    world_deinit(&t->world);
    mem_free(t);
}

void testbed_require(bool is_true, const char *else_failure)
{
    if (!is_true) {
        (void)printf("FAIL %s\n0 passed, 1 failed\n", else_failure);
        exit(1);
    }
}

static bool step(struct testbed *t, uint64_t until_us)
{
    bool has_fired = world_step(&t->world, until_us);
    testbed_require(!t->world.is_failed, t->world.failure);
    return has_fired;
}

void testbed_run_for(struct testbed *t, uint64_t us)
{
    uint64_t until_us = t->world.now_us + us;
    while (step(t, until_us)) {
    }
}

void testbed_run_until_zero(struct testbed *t, const uint64_t *counter)
{
    uint64_t until_us = t->world.now_us + TESTBED_PATIENCE_US;
    while (*counter > 0) {
        testbed_require(step(t, until_us), "a client waits in vain");
    }
}

/* ---- growing --------------------------------------------------------------------------------- */

void testbed_add_machine(struct testbed *t)
{
    const struct testbed_options *o = &t->options;
    unsigned index = t->network.machine_count;
    bool is_founder = index < o->founders;
    struct sim_env *e = &t->machines[index];
    struct sim_env_options options = {
        .log_segment_bytes = o->log_segment_bytes,
        .log_segments = o->log_segments,
        .piece_keys = o->piece_keys,
        .cache_memory = o->cache_memory,
        .buffer_memory = LIMIT_BUFFER_MEMORY_BYTES,
        .disk_reserve = 4 * MIB,
        .job_delay_us_max = 500,
        .down_us_max = TESTBED_LOOK_US,
        .turn_us = o->turn_us,
        .deliveries_max = UINT32_MAX,
        .older_level = UINT_MAX,
        .has_zookeeper = o->has_zookeeper,
        .has_sentinel = o->has_sentinel,
        .has_cluster_port = o->has_cluster_port,
        .cluster = is_founder ? t->founders : NULL,
        .groups = is_founder ? o->groups : 0,
        .copies = o->copies,
        .spread_after_ms = SPREAD_AFTER_MS,
        .host = o->hosts > 0 ? 1 + index % o->hosts : 0,
        .zone = o->zones != NULL ? o->zones[index] : NULL,
        .may_grow = true,
    };
    sim_env_init(e, &t->network, index, &options);
    if (!is_founder) {
        ensure(o->founders > 0);
        e->seeds[0] = t->machines[index % o->founders].addresses[SIM_PORT_PEER];
    }
    sim_env_boot(e);
}

static bool leads(const struct sim_env *e, uint32_t number)
{
    struct node_group group;
    node_group(e->node, number, &group);
    return group.is_leader;
}

unsigned testbed_leader(const struct testbed *t, uint32_t group)
{
    unsigned index = 0;
    while (!leads(&t->machines[index], group)) {
        testbed_require(++index < t->network.machine_count, "a group has no leader");
    }
    return index;
}

bool testbed_is_placed(const struct testbed *t)
{
    unsigned count = t->network.machine_count;
    for (const struct sim_env *e = t->machines; e < t->machines + count; e++) {
        if (e->number == 0 || !sim_env_has_level(e, LEVEL_NEWEST) || e->env.peers_missing > 0 ||
            node_map(e->node)->epoch != node_map(t->machines[0].node)->epoch) {
            return false;
        }
    }
    const struct map *map = node_map(t->machines[0].node);
    return map->epoch > 0 && map->node_count == count && moves_are_done(map);
}

/* Among hundreds of groups, the last hand-overs take long and change little. */
static bool are_leaders_spread(const struct testbed *t)
{
    unsigned count = t->network.machine_count;
    uint32_t groups = t->options.groups;
    uint32_t slack = groups > BAND_COUNT ? 1 : 0;
    for (unsigned i = 0; i < count; i++) {
        uint32_t led = 0;
        for (uint32_t g = 1; g <= groups; g++) {
            led += leads(&t->machines[i], g) ? 1 : 0;
        }
        if (led + slack < groups / count || led > groups / count + 1 + slack) {
            return false;
        }
    }
    return true;
}

void testbed_settle(struct testbed *t)
{
    uint64_t until_us = t->world.now_us + TESTBED_PATIENCE_US;
    while (!testbed_is_placed(t) || !are_leaders_spread(t)) {
        testbed_require(t->world.now_us < until_us, "the cluster does not come to rest");
        testbed_run_for(t, TESTBED_LOOK_US);
    }
}

/* The nodes start within one second, so that their periodic messages do not all come at once. */
void testbed_grow(struct testbed *t, unsigned nodes)
{
    uint64_t gap_us = SECOND_US / (nodes - t->network.machine_count + 1);
    while (t->network.machine_count < nodes) {
        testbed_add_machine(t);
        testbed_run_for(t, gap_us);
    }
    testbed_settle(t);
}

void testbed_give_cores(struct testbed *t, unsigned cores, unsigned io_threads)
{
    ensure(cores > 0 && cores <= SIM_CORES_MAX);
    for (unsigned i = 0; i < t->network.machine_count; i++) {
        struct sim_env *e = &t->machines[i];
        e->cpu.cores = &t->cores[t->options.hosts > 0 ? i % t->options.hosts : i];
        e->cpu.cores->count = cores;
        if (io_threads > 1) {
            sim_io_start(e, io_threads - 1);
        }
    }
}

/* ---- clients --------------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    struct testbed_client *c = owner;
    c->awaited--;
}

static bool take_packet(struct bytes *inout_rest, struct bytes *out_packet)
{
    struct decoder d = decoder_of(*inout_rest);
    *out_packet = jute_bytes(&d);
    if (out_packet->size == 0) {
        return false;
    }
    *inout_rest = bytes_from(*inout_rest, sizeof(int32_t) + out_packet->size);
    return true;
}

static void on_read(void *owner, struct bytes bytes)
{
    struct testbed_client *c = owner;
    bool is_resp = c->port != SIM_PORT_ZOOKEEPER;
    buf_append_bytes(&c->input, bytes);
    struct bytes rest = buf_bytes(&c->input);
    struct bytes reply;
    while (is_resp ? resp_reply_take(&rest, &reply) : take_packet(&rest, &reply)) {
        if (c->awaited == 0 || (is_resp && reply.data[0] == '-' && c->errors_allowed-- == 0)) {
            world_fail(&c->testbed->world, "a client got %.*s", (int)reply.size, reply.data);
            return;
        }
        c->awaited--;
        buf_clear(&c->reply, SIZE_MAX);
        buf_append_bytes(&c->reply, reply);
        if (c->replied != NULL) {
            c->replied(c);
        }
    }
    buf_drop_front(&c->input, c->input.size - rest.size);
    testbed_flush(c);
}

static void on_ended(void *owner)
{
    struct testbed_client *c = owner;
    testbed_require(c->closes_awaited == 1, "a client has lost its connection");
    c->closes_awaited = 0;
    c->conn = NULL;
}

void testbed_connect(struct testbed *t,
                     struct testbed_client *c,
                     unsigned machine,
                     enum sim_port port)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    const char *address = t->machines[machine].addresses[port];
    *c = (struct testbed_client){
        .output = buf_empty(CLIENT_BYTES_MAX),
        .awaited = 1,
        .reply = buf_empty(CLIENT_BYTES_MAX),
        .testbed = t,
        .port = port,
        .conn = sim_connect(&t->network, sim_host_of_client(0), address, &events, c),
        .input = buf_empty(CLIENT_BYTES_MAX),
    };
}

void testbed_hang_up(struct testbed_client *c)
{
    if (c->conn != NULL) {
        sim_conn_hangup(c->conn);
    }
    buf_deinit(&c->output);
    buf_deinit(&c->reply);
    buf_deinit(&c->input);
}

static struct bytes take_until(struct bytes *inout_rest, char separator)
{
    struct bytes all = *inout_rest;
    const uint8_t *end = memchr(all.data, separator, all.size);
    size_t size = end != NULL ? (size_t)(end - all.data) : all.size;
    *inout_rest = bytes_from(all, MIN(size + 1, all.size));
    return bytes_of(all.data, size);
}

void testbed_add(struct testbed_client *c, struct bytes commands)
{
    while (commands.size > 0) {
        struct bytes words = take_until(&commands, ';');
        size_t count = 0;
        for (struct bytes rest = words; rest.size > 0; count++) {
            (void)take_until(&rest, ' ');
        }
        resp_write_array(&c->output, count);
        while (words.size > 0) {
            resp_write_bulk(&c->output, take_until(&words, ' '));
        }
        c->awaited++;
    }
}

void testbed_addf(struct testbed_client *c, const char *format, ...)
{
    char text[FORMATTED_BYTES];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    ensure(size >= 0 && (size_t)size < sizeof text);
    testbed_add(c, bytes_of_text(text));
}

void testbed_flush(struct testbed_client *c)
{
    if (c->output.size > 0) {
        sim_conn_send(c->conn, buf_bytes(&c->output));
        buf_clear(&c->output, SIZE_MAX);
    }
}

void testbed_await(struct testbed_client *c)
{
    testbed_flush(c);
    testbed_run_until_zero(c->testbed, &c->awaited);
}
