/* A closed loop of clients on a testbed. A task sends its next pipeline once the last is answered.
 */
#ifndef SIM_MEASURE_LOAD_H
#define SIM_MEASURE_LOAD_H

#include "sim/measure/testbed.h"

struct load {
    const char *request; /* commands for testbed_add; @ is a random key, and # a value */
    const char *setup;   /* Each connection sends this first, unless it is NULL. */
    unsigned depth;      /* requests in a pipeline */
    unsigned tasks;      /* on each connection */
    unsigned clients;    /* on each of the machines */
    unsigned machine_first;
    unsigned machine_count;
    unsigned keys;
    unsigned value_bytes; /* 0 means 128. */
    uint64_t warm_up_us;  /* The load runs at least so long before the window. */
    unsigned rounds;      /* The window lasts until the average task has sent so many pipelines. */
};

struct load_result {
    double rate; /* requests a second */
    double latency_us_mean;
    uint64_t latency_us_p99;
    uint64_t latency_us_max;
    double busy_mean; /* the share of its time for which a loop works */
    double busy_most;
    double cores;                  /* what all threads of all nodes use */
    double route_bytes_per_s_most; /* what the busiest route has carried */
    /* These are sums over all nodes, for one request. */
    double costs[SIM_COST_COUNT];
    double messages;
};

/* Gives each key a value. */
void load_fill(struct testbed *t, unsigned keys);
struct load_result load_run(struct testbed *t, const struct load *load);

#endif
