/*
 * Clients that write and read large values on a few keys of their own, under all faults. They send
 * one command at a time and sometimes die in the middle of it. Their keys are checked for
 * linearizability.
 */
#ifndef SIM_CLIENTS_LARGE_H
#define SIM_CLIENTS_LARGE_H

#include "sim/clients/workload.h"

struct large_client; /* defined in large.c */

struct large {
    struct world *world;
    struct workload *workload; /* decides which errors are allowed */
    bool is_on;
    uint64_t done;         /* operations with a known outcome */
    uint64_t faults_first; /* the fault count at the first such outcome */
    uint64_t faults_last;  /* the fault count at the last one */
    /* private */
    struct prng prng;
    struct key_histories history;
    struct large_client *clients;
    int64_t value_next;
    uint32_t session_next;
    bool is_stopping;
};

void large_init(struct large *l, struct workload *workload, bool is_on);
void large_deinit(struct large *l);
void large_start(struct large *l);
/* Stops sending commands. Clients still wait for outstanding replies. */
void large_stop(struct large *l);
/* Starts a client that reads all keys through `node`. */
void large_read_all(struct large *l, unsigned node);
bool large_is_idle(const struct large *l);
/* Checks the history. Call it once, at the end. */
void large_check(struct large *l, struct buf *out_report);

#endif
