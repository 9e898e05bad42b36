/*
 * Clients that speak RESP2 to simulated nodes, pipeline commands, lose their connections and
 * reconnect to the same node or another. checkers/history.h and checkers/order.h check what they
 * observe.
 */
#ifndef SIM_CLIENTS_WORKLOAD_H
#define SIM_CLIENTS_WORKLOAD_H

#include "sim/checkers/history.h"
#include "sim/checkers/order.h"
#include "sim/clients/scripts.h"
#include "sim/machine/env.h"

struct workload_options {
    unsigned clients;         /* ordinary clients */
    unsigned keys;            /* keys checked for linearizability */
    unsigned expiring_keys;   /* short-lived keys, checked by checkers/expiry.h */
    unsigned brief_per_mille; /* share of commands on the two hot expiring keys */
    uint64_t wall_start_ms;   /* what a correct clock shows when the run begins */
    unsigned pipeline_max;
    uint64_t think_us_max;
    unsigned
        idleness; /* Clients of other kinds rest so many times longer, besides their own time. */
    uint64_t timeout_us; /* a client hangs up if replies take longer */
    bool is_pinned;      /* each client reconnects to its first node */
    bool has_order;      /* adds the writer and reader of checkers/order.h */
    unsigned more_order_readers;
    unsigned pipeliners;   /* clients of checkers/pipeline.h, all on one gateway */
    bool is_calm;          /* there are no faults, so an error reply fails the run */
    bool is_gentle;        /* only a removed node may give an error or close a connection */
    bool is_flawless;      /* not even that node may give an error */
    bool has_tight_memory; /* connections may be evicted */
    bool has_full_disks;   /* writes may be refused for lack of space */
    bool has_limit;        /* writes may be refused for maxmemory */
    bool has_users;        /* any command may be refused for lack of a lease */
    bool has_scripts;      /* clients send some of their commands as scripts */
    bool has_many_scripts;
    bool has_spare_databases; /* The first pipeliner may flush those that it names. */
};

struct workload_client; /* defined in client.h */

struct workload {
    struct world *world;
    struct sim_network *network;
    struct workload_options options;
    struct key_histories history;
    struct order order;
    struct scripts scripts;          /* shared with the other kinds of clients */
    struct workload_client *clients; /* the last one reads all keys at the end */
    unsigned client_count;
    uint64_t operations; /* commands with a known outcome */
    uint64_t pipelined;  /* those of pipeliners among them */
    uint64_t refused;    /* commands answered "not executed" */
    uint64_t unknown;    /* commands with an unknown outcome */
    uint64_t no_space;   /* commands refused for lack of space */
    uint64_t no_space_last_us;
    uint64_t healed_us;         /* 0 until then */
    uint64_t no_space_until_us; /* such a refusal after this time fails the run */
    /* If set after workload_init, this is called when a client sees an expiring key disappear. */
    void (*key_ended)(void *owner);
    void *owner;
    uint64_t reads_when_full; /* reads answered while writes were refused for space */
    uint64_t deletions_when_full;
    /* private */
    int64_t value_next;
    uint32_t session_next;
    uint32_t hot_key; /* the first of the two adjacent hot keys */
    uint32_t hot_rounds;
    bool is_light; /* Pipelines are shallow, so that a replica behind a full link catches up. */
    bool is_draining;
};

void workload_init(struct workload *w,
                   struct sim_network *network,
                   const struct workload_options *options);
/* Returns how long a client rests, whose longest rest alone and on loopback is us_max. */
uint64_t workload_rest_us(const struct workload *w, struct prng *p, uint64_t us_max);
void workload_deinit(struct workload *w);
void workload_start(struct workload *w);
/* Disables client timeouts: from now on every command must be answered. */
void workload_expect_answers(struct workload *w);
/*
 * Declares that the disks have space again and are fast. Writes must be accepted within patience_us
 * of the moment when all nodes can see that.
 */
void workload_expect_space(struct workload *w, uint64_t patience_us);
/* Makes the clients wait for their outstanding replies and then close. */
void workload_drain(struct workload *w);
/* Starts a client that reads every key through `node`, retrying until it has all answers. */
void workload_read_all(struct workload *w, unsigned node);
bool workload_is_idle(const struct workload *w);
/* Checks the histories. A violation fails the run and is explained in out_report. */
void workload_check(struct workload *w, struct buf *out_report);

#endif
