#include "program/main/process.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "program/main/cores.h"
#include "program/main/idle_cores.h"

#define OWN_DESCRIPTORS "/proc/self/fd"
#define LINE_BYTES 256u
/* The cores are watched only while the loop works for one of so many parts of its time. */
#define WATCHED_LOOP_PARTS 4u

static struct {
    struct core_times times;
    uint64_t loop_us;
    uint32_t usable;
    uint32_t idle;
} watched;

static uint64_t micros(const struct timeval *time)
{
    return (uint64_t)time->tv_sec * SECOND_US + (uint64_t)time->tv_usec;
}

static uint64_t page_bytes(void)
{
    long size = sysconf(_SC_PAGESIZE);
    return size > 0 ? (uint64_t)size : 0;
}

/* The second number in /proc/self/statm is the count of resident pages. */
static uint64_t resident_bytes(void)
{
    char line[LINE_BYTES];
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL) {
        return 0;
    }
    bool is_read = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file);
    char *second = is_read ? strchr(line, ' ') : NULL;
    return second != NULL ? strtoull(second, NULL, 10) * page_bytes() : 0;
}

void process_describe(struct node_process *out)
{
    *out = (struct node_process){.id = getpid(), .resident_bytes = resident_bytes()};
    out->cores = watched.usable;
    out->idle_cores = watched.idle;
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        out->user_us = micros(&usage.ru_utime);
        out->system_us = micros(&usage.ru_stime);
        out->resident_bytes_max = (uint64_t)usage.ru_maxrss * KIB;
    }
    if (getrusage(RUSAGE_THREAD, &usage) == 0) {
        out->loop_user_us = micros(&usage.ru_utime);
        out->loop_system_us = micros(&usage.ru_stime);
    }
    struct utsname system;
    if (uname(&system) == 0) {
        (void)snprintf(out->os,
                       sizeof out->os,
                       "%s %s %s",
                       system.sysname,
                       system.release,
                       system.machine);
    }
    long pages = sysconf(_SC_PHYS_PAGES);
    out->machine_bytes = pages > 0 ? (uint64_t)pages * page_bytes() : 0;
}

/* From Linux 6.2 on the folder's size is that count, which spares a walk over all clients. */
uint64_t process_count_files(uint64_t *out_max)
{
    struct rlimit limit;
    struct stat folder;
    *out_max = getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
    if (stat(OWN_DESCRIPTORS, &folder) == 0 && folder.st_size > 0) {
        return (uint64_t)folder.st_size;
    }
    DIR *dir = opendir(OWN_DESCRIPTORS);
    if (dir == NULL) {
        return 0;
    }
    uint64_t count = 0;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        count += entry->d_name[0] != '.' ? 1 : 0;
    }
    (void)closedir(dir);
    return count;
}

uint64_t process_loop_cpu_us(struct env *env)
{
    (void)env;
    struct rusage usage;
    if (getrusage(RUSAGE_THREAD, &usage) != 0) {
        return 0;
    }
    return micros(&usage.ru_utime) + micros(&usage.ru_stime);
}

/* Siblings get equal shares of the clients and the groups, so they use about as much. */
void process_watch_cores(struct env *env, uint32_t siblings)
{
    struct core_times times = {.now_us = env_now_us(env)};
    uint64_t loop_us = process_loop_cpu_us(env);
    struct rusage usage;
    cpu_set_t mask;
    if (watched.times.now_us == 0) {
        watched.usable = cores_usable();
    }
    if ((loop_us - watched.loop_us) * WATCHED_LOOP_PARTS >= times.now_us - watched.times.now_us &&
        getrusage(RUSAGE_SELF, &usage) == 0 && sched_getaffinity(0, sizeof mask, &mask) == 0) {
        times.idle_us = idle_cores_read_us("/proc/stat", &mask);
        times.server_us = siblings * (micros(&usage.ru_utime) + micros(&usage.ru_stime));
    }
    watched.idle = idle_cores_between(watched.times, times, watched.usable);
    watched.times = times;
    watched.loop_us = loop_us;
}

static void end_by_signal(int number)
{
    _exit(128 + number);
}

void process_heed_signals(void)
{
    if (getpid() == 1) {
        (void)signal(SIGTERM, end_by_signal);
        (void)signal(SIGINT, end_by_signal);
    }
}
