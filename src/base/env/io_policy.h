/*
 * When I/O threads work, and on what. The real threads (adapters/uv) and their model in virtual
 * time (sim/machine/io_threads.c) both decide by this, so that the model measures the product.
 */
#ifndef ENV_IO_POLICY_H
#define ENV_IO_POLICY_H

#include "base/env/env.h"
#include "base/units.h"

/*
 * A thread adds two wake-ups to a command, which pays only if the loop has other clients to serve
 * meanwhile. So the threads work after a period with so many reads and writes, for so many clients.
 * They go on until the calls fall to a quarter, because moving a socket has a cost too.
 */
#define IO_PERIOD_MS 100u
#define IO_ACTIVE_CALLS 1000u
#define IO_ACTIVE_CONNS 8u
/* The thread for peers then works too, if so many peers have had so many calls each (UV-21). */
#define IO_BUSY_PEERS 3u
#define IO_BUSY_PEER_CALLS 40u
/* While a thread is awake, reports gather up to this number and this age (UV-17). */
#define IO_GATHER_REPORTS 32u
#define IO_GATHER_US 1000u
/* A pass of a thread makes at most this many reads. */
#define IO_PASS_READS 64
/* The thread for peers looks for input after so many writes, because many commands wait for it. */
#define IO_PASS_PEER_WRITES 4u
/* The loop gives a thread at most this much output of one socket. */
#define IO_OUTPUT_BYTES_MAX (16u * KIB)
/* The loop keeps a socket after a read of this size, to which a thread would only add a copy. */
#define IO_BULK_INPUT_BYTES (32u * KIB)

/* This is the load of all sockets of a loop. It keeps env.io_threads.is_active up to date. */
struct io_load {
    struct env *env;
    bool is_always_active;
    bool serves_peers;
    struct env_timer period_timer;
    uint32_t period;
    unsigned calls; /* reads and writes for clients in this period */
    unsigned conns; /* the clients that had any */
    unsigned busy_peers;
};

/* This is the part of one socket. Its owner sets is_peer, and zeros the rest. */
struct io_use {
    uint32_t period; /* the last one in which it was counted */
    uint8_t calls;   /* of a peer in that period, up to IO_BUSY_PEER_CALLS */
    bool is_peer;
};

/* These are the reports of input for which the loop has not been woken yet. */
struct io_gathering {
    unsigned reports;
    uint64_t since_us;
};

void io_load_init(struct io_load *load, struct env *env, bool is_always_active);
void io_load_deinit(struct io_load *load);
/* Counts a read or a write, and returns whether the socket's thread is to be used. */
bool io_load_count(struct io_load *load, struct io_use *use);
/* Adds the reports of a thread's pass, and returns whether the thread is to wake the loop. */
bool io_gather(struct io_gathering *g,
               unsigned reports,
               bool are_of_peers,
               unsigned threads_awake,
               uint64_t now_us);

#endif
