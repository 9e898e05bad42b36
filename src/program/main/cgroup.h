/* Reads the limits of the container or service that this process runs in. */
#ifndef MAIN_CGROUP_H
#define MAIN_CGROUP_H

#include <stdint.h>

enum cgroup_resource {
    CGROUP_CORES,  /* whole ones */
    CGROUP_MEMORY, /* in bytes */
};

/*
 * Returns how much the process's control group and those above it allow, or UINT64_MAX.
 * /proc and /sys are looked for below `root`.
 */
uint64_t cgroup_limit(const char *root, enum cgroup_resource resource);

#endif
