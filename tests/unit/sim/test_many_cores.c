/* Checks the model behind `bench/run cores`. Only sockets have a price here, and a high one. */
#include "base/env/io_policy.h"
#include "harness.h"
#include "sim/measure/load.h"

#define CALL_US 60u

static struct load_result run(unsigned nodes, unsigned cores, unsigned threads, unsigned clients)
{
    static const struct sim_prices prices = {
        .cpu_ps[SIM_COST_READ] = (uint64_t)CALL_US * US_PS,
        .cpu_ps[SIM_COST_WRITE] = (uint64_t)CALL_US * US_PS / 2,
    };
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = nodes,
        .groups = nodes,
        .prices = &prices,
        .hosts = 1,
        .latency_us_max = 50,
        .log_segment_bytes = MIB,
    });
    testbed_grow(t, nodes);
    testbed_give_cores(t, cores, threads);
    const struct load load = {
        .request = "GET @",
        .depth = 1,
        .tasks = 1,
        .clients = clients,
        .machine_count = 1,
        .keys = 100,
        .warm_up_us = 3 * MS_US * IO_PERIOD_MS,
        .rounds = 20,
    };
    struct load_result result = load_run(t, &load);
    testbed_destroy(t);
    return result;
}

TEST(threads_do_no_more_than_the_cores_of_their_host_can)
{
    struct load_result r = run(1, 2, 6, 100);
    CHECK(r.cores > 1.5 && r.cores < 2.05);
    CHECK(r.costs[SIM_COST_READ] > 0.95 && r.costs[SIM_COST_WRITE] > 0.95);
    CHECK(run(1, 8, 6, 100).rate > 1.5 * r.rate);
}

TEST(peers_leave_the_loop_only_for_many_clients_and_over_three_nodes)
{
    CHECK(run(4, 16, 3, 1).costs[SIM_COST_HAND_OVER] == 0);
    CHECK(run(3, 16, 3, 30).costs[SIM_COST_HAND_OVER] < 2.1);
    CHECK(run(4, 16, 3, 30).costs[SIM_COST_HAND_OVER] > 2.3);
}
