/* How a server divides its cores. The doctor and the simulator's measurements follow the same. */
#ifndef BASE_CORE_BUDGET_H
#define BASE_CORE_BUDGET_H

#include "base/limits.h"
#include "base/numbers.h"

/* Sockets are about two thirds of a command's work, so more threads would wait for the loop. */
#define IO_THREADS_DEFAULT_MAX 6u
#define CORES_PER_NODE 4u

/* Returns what `--nodes auto` means with so many cores. */
static inline uint32_t cores_nodes(uint32_t cores)
{
    uint32_t nodes = MAX(cores / CORES_PER_NODE, 1);
    return MIN(nodes, LIMIT_SIBLINGS);
}

/*
 * Returns the default of --io-threads, which counts the loop, for a node with so many cores. A
 * quarter of them is left to the peers, the log, the store and the kernel.
 */
static inline uint32_t cores_io_threads(uint32_t cores)
{
    uint32_t threads = cores > 1 ? cores * 3 / 4 : 1;
    return MIN(threads, IO_THREADS_DEFAULT_MAX);
}

#endif
