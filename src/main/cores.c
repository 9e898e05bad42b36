/* uv_available_parallelism would do, but the libuv of Debian 12 does not look at quotas. */
#include "main/cores.h"

#include <sched.h>

#include "base/limits.h"
#include "base/numbers.h"
#include "main/cgroup.h"

/* Sockets are about two thirds of a command's work, so more threads would wait for the loop. */
#define IO_THREADS_DEFAULT_MAX 6u
#define CORES_PER_NODE 4u

uint32_t cores_usable(void)
{
    cpu_set_t set;
    /* The call fails on a machine with more cores than the set can hold. */
    int allowed = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : CPU_SETSIZE;
    uint64_t quota = cgroup_limit("", CGROUP_CORES);
    return quota < (uint64_t)allowed ? (uint32_t)quota : (uint32_t)allowed;
}

uint32_t cores_nodes(uint32_t cores)
{
    uint32_t nodes = MAX(cores / CORES_PER_NODE, 1);
    return MIN(nodes, LIMIT_SIBLINGS);
}

/* A quarter of the cores is left to the log, the store and the kernel. */
uint32_t cores_io_threads(uint32_t cores)
{
    uint32_t threads = cores > 1 ? cores * 3 / 4 : 1;
    return MIN(threads, IO_THREADS_DEFAULT_MAX);
}
