/* Measures how many of the cores that this process may use are idle, for the doctor. */
#ifndef MAIN_IDLE_CORES_H
#define MAIN_IDLE_CORES_H

#include <sched.h>
#include <stdint.h>

/* The times are totals. */
struct core_times {
    uint64_t now_us;
    uint64_t idle_us;   /* of the cores in the affinity mask */
    uint64_t server_us; /* what the server's nodes have used */
};

/* Adds up the idle time of these cores in a file like /proc/stat. Returns 0 if it cannot. */
uint64_t idle_cores_read_us(const char *path, const cpu_set_t *cores);
/* A quota can leave fewer `usable` cores than are idle. */
uint32_t idle_cores_between(struct core_times before, struct core_times after, uint32_t usable);

#endif
