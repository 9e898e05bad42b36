/* This program prints the rates of a simulated cluster in virtual time. */
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/core_budget.h"
#include "base/env/io_policy.h"
#include "planning/placement/planner.h"
#include "planning/placement/splits.h"
#include "sim/machine/io_threads.h"
#include "sim/measure/load.h"

#define LATENCY_US_MAX 90u /* A hop takes 50 µs on average. */
#define STEADY_NODES 12u   /* Fewer nodes fall into step for a while, and need a longer window. */
#define WARM_UP_US (2 * MS_US * IO_PERIOD_MS) /* I/O threads start after a period of load. */
#define REST_US (2 * SECOND_US)

/* sim/README.md says how these were fitted. Polls and bytes are only counted. */
static struct sim_prices prices = {
    .cpu_ps[SIM_COST_BLOCK] = 3100,
    .cpu_ps[SIM_COST_READ] = 6600000,
    .cpu_ps[SIM_COST_WRITE] = 14500000,
    .cpu_ps[SIM_COST_SYNC] = 80000000,
    .cpu_ps[SIM_COST_HAND_OVER] = 500000,
    .cpu_ps[SIM_COST_LOOK] = 1000000,
    .cpu_ps[SIM_COST_WAKE] = 8600000,
};

static const char *const cost_names[SIM_COST_COUNT] =
    {"blocks", "polls", "reads", "writes", "bytes", "syncs", "hand_overs", "wakes", "looks"};

struct named_load {
    const char *name;
    struct load load; /* Without a machine_count, all machines get clients. */
};

#define SINGLE .depth = 1, .tasks = 1, .clients = 200, .rounds = 12
#define PIPELINED .depth = 16, .tasks = 1, .clients = 30, .rounds = 12
#define SHARED .depth = 1, .tasks = 50, .clients = 1, .machine_count = 1, .rounds = 200

static const struct named_load loads[] = {
    {"set", {.request = "SET @ #", SINGLE}},
    {"get", {.request = "GET @", SINGLE}},
    {"set-pipeline", {.request = "SET @ #", PIPELINED}},
    {"set-by-key", {.request = "SET @ #", .setup = "CLIENT ORDER KEY", PIPELINED}},
    {"get-pipeline", {.request = "GET @", PIPELINED}},
    {"set-shared", {.request = "SET @ #", SHARED}},
    {"get-shared", {.request = "GET @", SHARED}},
};

enum setting {
    NODES,
    HOSTS,
    CORES,
    IO_THREADS,
    GROUPS,
    KEYS,
    CLIENTS,
    GATEWAYS,
    DEPTH,
    TASKS,
    ROUNDS,
    VALUE_BYTES,
    DISTANCE_US,
    MBIT,
    SYNC_US,
    SEED,
    SETTING_COUNT
};

static struct {
    const char *name;
    unsigned value; /* 0 leaves the choice to the program. */
    unsigned most;
    const char *help;
} settings[SETTING_COUNT] = {
    [NODES] = {"--nodes", 3, SIM_NODES_MAX, "3"},
    [HOSTS] = {"--hosts", 0, SIM_NODES_MAX, "with equally many nodes; one each"},
    [CORES] = {"--cores", 0, SIM_CORES_MAX, "of a host; without it, each node has one"},
    [IO_THREADS] = {"--io-threads", 0, SIM_IO_THREADS_MAX + 1, "of a node, with --cores"},
    [GROUPS] = {"--groups", 0, SIM_GROUPS_MAX - 1, "as many as the nodes would split into"},
    [KEYS] = {"--keys", 21000, 1000000, "21,000"},
    [CLIENTS] = {"--clients", 0, 5000, "connections to each gateway"},
    [GATEWAYS] = {"--gateways", 0, SIM_NODES_MAX, "nodes with clients; a lone one leads group 1"},
    [DEPTH] = {"--depth", 0, 10000, "requests in a pipeline"},
    [TASKS] = {"--tasks", 0, 10000, "pipelines under way on a connection"},
    [ROUNDS] = {"--rounds", 0, 1000000, "pipelines that are measured for each task"},
    [VALUE_BYTES] = {"--value-bytes", 0, 16 * MIB, "128, in what a load writes"},
    [DISTANCE_US] = {"--distance-us", 0, 1000000, "added to each hop between nodes"},
    [MBIT] = {"--mbit", 0, 1000000, "Mbit/s from each node to each other one"},
    [SYNC_US] = {"--sync-us", 200, 1000000, "200"},
    [SEED] = {"--seed", 1, UINT_MAX, "1"},
};

static _Noreturn void exit_with_usage(void)
{
    (void)fprintf(stderr, "usage: dougong-rates [OPTION NUMBER]... LOAD...\n");
    for (unsigned s = 0; s < SETTING_COUNT; s++) {
        (void)fprintf(stderr, "  %-14s %s\n", settings[s].name, settings[s].help);
    }
    (void)fprintf(stderr, "A load is a request such as 'MULTI;SET @ #;GET @;EXEC', or one of\n ");
    for (size_t i = 0; i < COUNT_OF(loads); i++) {
        (void)fprintf(stderr, " %s", loads[i].name);
    }
    (void)fprintf(stderr, "\n");
    exit(2);
}

static void read_setting(const char *name, const char *text)
{
    int64_t value = 0;
    bool is_number = text != NULL && bytes_to_i64(bytes_of_text(text), &value) && value > 0;
    for (unsigned s = 0; is_number && s < SETTING_COUNT; s++) {
        if (strcmp(name, settings[s].name) == 0 && value <= settings[s].most) {
            settings[s].value = (unsigned)value;
            return;
        }
    }
    exit_with_usage();
}

static unsigned setting_or(enum setting s, unsigned otherwise)
{
    return settings[s].value > 0 ? settings[s].value : otherwise;
}

static struct load load_of(const struct testbed *t, const char *name)
{
    unsigned nodes = t->network.machine_count;
    struct load load = {.request = name, SINGLE};
    for (size_t i = 0; i < COUNT_OF(loads); i++) {
        if (strcmp(name, loads[i].name) == 0) {
            load = loads[i].load;
        }
    }
    load.depth = setting_or(DEPTH, load.depth);
    load.tasks = setting_or(TASKS, load.tasks);
    load.clients = setting_or(CLIENTS, load.clients);
    load.rounds = setting_or(ROUNDS, load.rounds * MAX(1, STEADY_NODES / nodes));
    load.value_bytes = settings[VALUE_BYTES].value;
    load.warm_up_us = settings[CORES].value > 0 ? WARM_UP_US : 0;
    load.keys = settings[KEYS].value;
    load.machine_count = setting_or(GATEWAYS, load.machine_count > 0 ? load.machine_count : nodes);
    load.machine_first = load.machine_count == 1 ? testbed_leader(t, 1) : 0;
    return load;
}

static void measure(struct testbed *t, const char *name)
{
    struct load load = load_of(t, name);
    struct load_result r = load_run(t, &load);
    (void)printf("%s: nodes=%u groups=%u rate=%.0f mean_ms=%.2f p99_ms=%.2f max_ms=%.2f busy=%.2f "
                 "busiest=%.2f cores=%.1f link_mbit=%.1f messages=%.3f",
                 name,
                 t->network.machine_count,
                 t->options.groups,
                 r.rate,
                 r.latency_us_mean / MS_US,
                 (double)r.latency_us_p99 / MS_US,
                 (double)r.latency_us_max / MS_US,
                 r.busy_mean,
                 r.busy_most,
                 r.cores,
                 r.route_bytes_per_s_most / SIM_MBIT,
                 r.messages);
    for (unsigned c = 0; c < SIM_COST_COUNT; c++) {
        (void)printf(" %s=%.*f", cost_names[c], r.costs[c] < 100 ? 3 : 0, r.costs[c]);
    }
    (void)printf("\n");
}

int main(int argc, char **argv)
{
    /* Freed memory stays in the process, because faulting it in again is slow. */
    (void)mallopt(M_MMAP_MAX, 0);
    (void)mallopt(M_TRIM_THRESHOLD, INT_MAX);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int at = 1;
    for (; at < argc && argv[at][0] == '-'; at += 2) {
        read_setting(argv[at], argv[at + 1]);
    }
    unsigned nodes = settings[NODES].value;
    if (at == argc || settings[GATEWAYS].value > nodes || nodes % setting_or(HOSTS, nodes) != 0) {
        exit_with_usage();
    }
    prices.sync_wait_us = settings[SYNC_US].value;
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = settings[SEED].value,
        .founders = MIN(nodes, IDENTITY_INITIAL_MEMBERS_MAX),
        .groups = setting_or(GROUPS, nodes > PLANNER_COPIES_WIDE ? splits_goal(nodes) : 1),
        .prices = &prices,
        .hosts = settings[HOSTS].value,
        .latency_us_max = LATENCY_US_MAX,
        .log_segment_bytes = MIB,
        .log_segments = 64,
        .cache_memory = 256 * MIB,
    });
    /* The nodes measure their distance as they connect. */
    sim_network_set_links(&t->network,
                          2 * (uint64_t)settings[DISTANCE_US].value,
                          settings[MBIT].value * SIM_MBIT);
    testbed_grow(t, nodes);
    testbed_require(t->machines[0].cpu.counts[SIM_COST_BLOCK] > 0,
                    "this build counts no basic blocks; use make build-rates");
    testbed_run_for(t, REST_US);
    testbed_settle(t);
    load_fill(t, settings[KEYS].value);
    unsigned cores = settings[CORES].value;
    if (cores > 0) {
        unsigned cores_each = cores * setting_or(HOSTS, nodes) / nodes;
        testbed_give_cores(t, cores, setting_or(IO_THREADS, cores_io_threads(cores_each)));
    }
    for (; at < argc; at++) {
        testbed_run_for(t, REST_US / 4);
        measure(t, argv[at]);
    }
    return 0;
}
