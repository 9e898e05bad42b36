/*
 * A testbed is a simulated cluster without faults and checkers, on which something is measured in
 * virtual time. Whatever goes wrong on it, such as an error in a reply, ends the program.
 */
#ifndef SIM_MEASURE_TESTBED_H
#define SIM_MEASURE_TESTBED_H

#include "cluster/identity/identity.h"
#include "sim/machine/env.h"

#define TESTBED_LOOK_US (100 * MS_US)
#define TESTBED_PATIENCE_US (120 * SECOND_US)

struct testbed_options {
    uint64_t seed;
    unsigned founders;
    uint32_t groups;
    uint32_t copies;
    const char *const *zones;        /* of each machine; may be NULL */
    const struct sim_prices *prices; /* may be NULL */
    unsigned hosts; /* The machines are dealt out to so many hosts; 0 gives each its own. */
    uint64_t latency_us_max;
    uint64_t log_segment_bytes; /* This and the rest are as in sim_env_options. */
    uint32_t log_segments;
    uint32_t piece_keys;
    uint64_t cache_memory;
    uint64_t turn_us;
    bool has_zookeeper;
    bool has_sentinel;
    bool has_cluster_port;
};

struct testbed {
    struct testbed_options options;
    struct world world;
    struct sim_network network;
    struct sim_env machines[SIM_NODES_MAX];
    struct sim_cores cores[SIM_NODES_MAX]; /* by host */
    char founders[IDENTITY_INITIAL_MEMBERS_MAX * SIM_ADDRESS_BYTES];
};

/* Returns a testbed without machines. */
struct testbed *testbed_create(const struct testbed_options *options);
void testbed_destroy(struct testbed *t);
void testbed_require(bool is_true, const char *else_failure);
void testbed_run_for(struct testbed *t, uint64_t us);
/* Runs up to the event that makes the counter 0. */
void testbed_run_until_zero(struct testbed *t, const uint64_t *counter);

void testbed_add_machine(struct testbed *t);
/* Returns true if all nodes are connected and have one map, in which nothing moves any more. */
bool testbed_is_placed(const struct testbed *t);
/* Runs until the replicas are placed and the leaders are spread. */
void testbed_settle(struct testbed *t);
/* Adds machines until there are so many, and lets the cluster settle. */
void testbed_grow(struct testbed *t, unsigned nodes);
/* From now on, the nodes of a host share its cores. As in --io-threads, the loop is one of them. */
void testbed_give_cores(struct testbed *t, unsigned cores, unsigned io_threads);
/* Returns the index of the machine that leads the group. */
unsigned testbed_leader(const struct testbed *t, uint32_t group);

/* A client speaks RESP, or ZooKeeper's protocol on that port. */
struct testbed_client {
    struct buf output; /* what the next flush sends */
    uint64_t awaited;  /* replies that are due, also to the commands in `output` */
    struct buf reply;  /* the latest one */
    /* If set, this follows each reply. The commands that it adds are sent without a flush. */
    void (*replied)(struct testbed_client *c);
    struct testbed *testbed;
    unsigned errors_allowed; /* Each error in a reply takes one. */
    uint64_t closes_awaited; /* Unless this is set to 1, the node must not close the connection. */
    /* private */
    enum sim_port port;
    struct sim_conn *conn;
    struct buf input;
};

/* Starts to connect. That counts as one awaited reply. */
void testbed_connect(struct testbed *t,
                     struct testbed_client *c,
                     unsigned machine,
                     enum sim_port port);
void testbed_hang_up(struct testbed_client *c);
/* Adds commands to the output. Semicolons separate the commands, and single spaces their words. */
void testbed_add(struct testbed_client *c, struct bytes commands);
void testbed_addf(struct testbed_client *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void testbed_flush(struct testbed_client *c);
/* Flushes, and runs until all replies have come. */
void testbed_await(struct testbed_client *c);

#endif
