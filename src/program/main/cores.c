/* uv_available_parallelism would do, but the libuv of Debian 12 does not look at quotas. */
#include "program/main/cores.h"

#include <sched.h>

#include "program/main/cgroup.h"

uint32_t cores_usable(void)
{
    cpu_set_t set;
    /* The call fails on a machine with more cores than the set can hold. */
    int allowed = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : CPU_SETSIZE;
    uint64_t quota = cgroup_limit("", CGROUP_CORES);
    return quota < (uint64_t)allowed ? (uint32_t)quota : (uint32_t)allowed;
}
