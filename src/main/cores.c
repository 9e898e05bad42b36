/* uv_available_parallelism would do, but the libuv of Debian 12 does not look at quotas. */
#include "main/cores.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Sockets are about two thirds of a command's work, so more threads would wait for the loop. */
#define IO_THREADS_DEFAULT_MAX 6u

/* Where a version of control groups keeps a quota, and the period that it refers to. */
static const struct hierarchy {
    const char *controllers; /* as in /proc/self/cgroup */
    const char *mount;
    const char *quota;
    const char *period;
} hierarchies[] = {
    {"::", "/sys/fs/cgroup", "cpu.max", "cpu.max"},
    {":cpu:", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us"},
    {":cpu,cpuacct:", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us"},
    {":cpuacct,cpu:", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us"},
};

static FILE *open_in(const char *dir, const char *name)
{
    char path[PATH_MAX];
    int size = snprintf(path, sizeof path, "%s/%s", dir, name);
    return (size_t)size < sizeof path ? fopen(path, "re") : NULL;
}

/* Returns the first or the last word of a file as a number, or 0. */
static long long read_number(const char *dir, const char *name, bool is_last)
{
    char line[64];
    FILE *file = open_in(dir, name);
    if (file == NULL) {
        return 0;
    }
    bool is_read = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file);
    const char *space = is_read && is_last ? strrchr(line, ' ') : NULL;
    return is_read ? strtoll(space != NULL ? space : line, NULL, 10) : 0;
}

/* The walk ends at the mount itself, which is where a container sees its own group. */
static uint32_t limit_by(const struct hierarchy *h, const char *root, char *group, uint32_t cores)
{
    for (char *end = group + strcspn(group, "\n"); end != NULL; end = strrchr(group, '/')) {
        char dir[PATH_MAX];
        *end = '\0';
        int size = snprintf(dir, sizeof dir, "%s%s%s", root, h->mount, group);
        long long quota = (size_t)size < sizeof dir ? read_number(dir, h->quota, false) : 0;
        long long period = quota > 0 ? read_number(dir, h->period, true) : 0;
        if (period > 0 && quota / period < cores) {
            cores = (uint32_t)(quota / period);
        }
    }
    return cores;
}

uint32_t cores_of_quota(const char *root)
{
    uint32_t cores = UINT32_MAX;
    FILE *groups = open_in(root, "proc/self/cgroup");
    if (groups == NULL) {
        return cores;
    }
    char line[PATH_MAX];
    while (fgets(line, sizeof line, groups) != NULL) {
        char *rest = line + strcspn(line, ":");
        for (size_t i = 0; i < sizeof hierarchies / sizeof hierarchies[0]; i++) {
            size_t size = strlen(hierarchies[i].controllers);
            if (strncmp(rest, hierarchies[i].controllers, size) == 0) {
                cores = limit_by(&hierarchies[i], root, rest + size, cores);
            }
        }
    }
    (void)fclose(groups);
    return cores;
}

uint32_t cores_usable(void)
{
    cpu_set_t set;
    /* The call fails on a machine with more cores than the set can hold. */
    int allowed = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : CPU_SETSIZE;
    uint32_t quota = cores_of_quota("");
    return quota < (uint32_t)allowed ? quota : (uint32_t)allowed;
}

/* A quarter of the cores is left to the log, the store and the kernel. */
uint32_t cores_io_threads(uint32_t cores)
{
    uint32_t threads = cores > 1 ? cores * 3 / 4 : 1;
    return threads < IO_THREADS_DEFAULT_MAX ? threads : IO_THREADS_DEFAULT_MAX;
}
