/*
 * Replies come in waves, so counting those within a short window would be off by up to a wave.
 * Instead, a pipeline counts with the share of its time that lies within the window, and the load
 * goes on until all such pipelines are answered.
 */
#include "sim/measure/load.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replication/peer/peers.h"

#define KEY_FORMAT "key:%012u"
#define VALUE_BYTES 128u
#define FILL_DEPTH 1000u
#define WARM_UP_PART 3u /* of the window */
#define PURPOSE_LOAD 7000u

struct loop {
    const struct load *load;
    struct prng prng;
    struct buf text;
    uint64_t replies_each; /* to a pipeline */
    uint64_t from_us;      /* The window's ends are UINT64_MAX until they have come. */
    uint64_t until_us;
    uint64_t pipelines_left; /* in this phase */
    uint64_t unfinished;     /* pipelines that were sent before the window's end */
    double pipelines;        /* within the window */
    struct buf latencies_us; /* a uint64_t for each pipeline that overlaps the window */
};

struct loader {
    struct testbed_client client;
    struct loop *loop;
    uint64_t replies;
    uint64_t *sent_us; /* by task */
};

struct usage {
    struct sim_cpu cpu;
    uint64_t messages;
    uint64_t carried_bytes[SIM_NODES_MAX];
};

void load_fill(struct testbed *t, unsigned keys)
{
    struct testbed_client c;
    testbed_connect(t, &c, 0, SIM_PORT_CLIENT);
    for (unsigned key = 0; key < keys; key++) {
        if (key % FILL_DEPTH == 0) {
            testbed_await(&c);
        }
        testbed_addf(&c, "SET " KEY_FORMAT " %0*u", key, (int)VALUE_BYTES, key);
    }
    testbed_await(&c);
    testbed_hang_up(&c);
}

static struct bytes draw_request(struct loop *loop)
{
    struct buf *text = &loop->text;
    buf_clear(text, SIZE_MAX);
    for (const char *at = loop->load->request; *at != '\0'; at++) {
        if (*at == '@') {
            buf_printf(text, KEY_FORMAT, (unsigned)prng_below(&loop->prng, loop->load->keys));
        } else if (*at == '#') {
            size_t size = loop->load->value_bytes > 0 ? loop->load->value_bytes : VALUE_BYTES;
            memset(buf_reserve(text, size), 'x', size);
            buf_extend(text, size);
        } else {
            buf_append(text, at, 1);
        }
    }
    return buf_bytes(text);
}

static void add_pipeline(struct loader *l, uint64_t task)
{
    uint64_t awaited = l->client.awaited;
    for (unsigned i = 0; i < l->loop->load->depth; i++) {
        testbed_add(&l->client, draw_request(l->loop));
    }
    l->loop->replies_each = l->client.awaited - awaited;
    l->sent_us[task] = l->client.testbed->world.now_us;
}

static void count_pipeline(struct loop *loop, uint64_t sent_us, uint64_t now_us)
{
    uint64_t from_us = MAX(sent_us, loop->from_us);
    uint64_t until_us = MIN(now_us, loop->until_us);
    if (from_us < until_us) {
        loop->pipelines += (double)(until_us - from_us) / (double)(now_us - sent_us);
        uint64_t latency_us = now_us - sent_us;
        buf_append(&loop->latencies_us, &latency_us, sizeof latency_us);
    }
    loop->pipelines_left -= loop->pipelines_left > 0 ? 1 : 0;
    loop->unfinished -= sent_us <= loop->until_us && loop->until_us < now_us ? 1 : 0;
}

static void on_reply(struct testbed_client *c)
{
    struct loader *l = container_of(c, struct loader, client);
    struct loop *loop = l->loop;
    uint64_t task = l->replies / loop->replies_each % loop->load->tasks;
    if (++l->replies % loop->replies_each == 0 && loop->unfinished > 0) {
        count_pipeline(loop, l->sent_us[task], c->testbed->world.now_us);
        add_pipeline(l, task);
    }
}

static void start(struct testbed *t, struct loop *loop, struct loader *loaders, unsigned count)
{
    const struct load *load = loop->load;
    for (unsigned i = 0; i < count; i++) {
        unsigned machine = load->machine_first + i % load->machine_count;
        testbed_connect(t, &loaders[i].client, machine, SIM_PORT_CLIENT);
    }
    for (struct loader *l = loaders; l < loaders + count; l++) {
        testbed_await(&l->client);
        if (load->setup != NULL) {
            testbed_add(&l->client, bytes_of_text(load->setup));
            testbed_await(&l->client);
        }
    }
    for (struct loader *l = loaders; l < loaders + count; l++) {
        l->loop = loop;
        l->sent_us = mem_alloc(load->tasks * sizeof *l->sent_us);
        l->client.replied = on_reply;
        for (unsigned task = 0; task < load->tasks; task++) {
            add_pipeline(l, task);
        }
        testbed_flush(&l->client);
    }
}

/* Returns the time at which so many more pipelines have been answered. */
static uint64_t run_phase(struct testbed *t,
                          struct loop *loop,
                          uint64_t pipelines,
                          struct usage out_usage[SIM_NODES_MAX])
{
    loop->pipelines_left = pipelines;
    testbed_run_until_zero(t, &loop->pipelines_left);
    for (unsigned i = 0; i < t->network.machine_count; i++) {
        const struct sim_env *e = &t->machines[i];
        out_usage[i] =
            (struct usage){.cpu = e->cpu, .messages = peers_sent(node_peers(e->node)).messages};
        for (unsigned to = 0; to < t->network.machine_count; to++) {
            out_usage[i].carried_bytes[to] = t->network.routes[i][to].carried_bytes;
        }
    }
    return t->world.now_us;
}

static int compare_times(const void *a, const void *b)
{
    uint64_t a_us = *(const uint64_t *)a;
    uint64_t b_us = *(const uint64_t *)b;
    return (a_us > b_us) - (a_us < b_us);
}

static void note_tail(struct buf *latencies_us, struct load_result *result)
{
    uint64_t *us = (uint64_t *)(void *)latencies_us->data;
    size_t count = latencies_us->size / sizeof *us;
    ensure(count > 0);
    qsort(us, count, sizeof *us, compare_times);
    result->latency_us_p99 = us[count * 99 / 100];
    result->latency_us_max = us[count - 1];
}

struct load_result load_run(struct testbed *t, const struct load *load)
{
    unsigned count = load->clients * load->machine_count;
    uint64_t tasks = (uint64_t)count * load->tasks;
    struct loader *loaders = mem_alloc_zero(count * sizeof *loaders);
    struct loop loop = {
        .load = load,
        .prng = world_prng(&t->world, PURPOSE_LOAD),
        .text = buf_empty(SIZE_MAX),
        .latencies_us = buf_empty(SIZE_MAX),
        .from_us = UINT64_MAX,
        .until_us = UINT64_MAX,
        .unfinished = tasks,
    };
    struct usage before[SIM_NODES_MAX] = {0};
    struct usage after[SIM_NODES_MAX] = {0};
    start(t, &loop, loaders, count);
    testbed_run_for(t, load->warm_up_us);
    loop.from_us = run_phase(t, &loop, tasks * (1 + load->rounds / WARM_UP_PART), before);
    loop.until_us = run_phase(t, &loop, tasks * load->rounds, after);
    testbed_run_until_zero(t, &loop.unfinished);
    for (struct loader *l = loaders; l < loaders + count; l++) {
        testbed_await(&l->client);
        testbed_hang_up(&l->client);
        mem_free(l->sent_us);
    }
    mem_free(loaders);
    buf_deinit(&loop.text);

    double window_us = (double)(loop.until_us - loop.from_us);
    double requests = loop.pipelines * load->depth;
    struct load_result result = {
        .rate = requests * SECOND_US / window_us,
        .latency_us_mean = (double)tasks * window_us / loop.pipelines, /* by Little's law */
    };
    note_tail(&loop.latencies_us, &result);
    buf_deinit(&loop.latencies_us);
    for (unsigned i = 0; i < t->network.machine_count; i++) {
        double busy =
            (double)(after[i].cpu.loop.used_ps - before[i].cpu.loop.used_ps) / US_PS / window_us;
        result.cores += (double)(after[i].cpu.used_ps - before[i].cpu.used_ps) / US_PS / window_us;
        result.busy_mean += busy / t->network.machine_count;
        result.busy_most = MAX(result.busy_most, busy);
        result.messages += (double)(after[i].messages - before[i].messages) / requests;
        for (unsigned to = 0; to < t->network.machine_count; to++) {
            double bytes = (double)(after[i].carried_bytes[to] - before[i].carried_bytes[to]);
            result.route_bytes_per_s_most =
                MAX(result.route_bytes_per_s_most, bytes * SECOND_US / window_us);
        }
        for (unsigned c = 0; c < SIM_COST_COUNT; c++) {
            result.costs[c] +=
                (double)(after[i].cpu.counts[c] - before[i].cpu.counts[c]) / requests;
        }
    }
    return result;
}
