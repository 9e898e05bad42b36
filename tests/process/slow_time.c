/*
 * Preloaded into a node (LD_PRELOAD): its time passes SLOWDOWN times slower from the moment in the
 * file SLOW_TIME on. That has 64 bits of nanoseconds for each clock id, which are 0 at first. The
 * file is mapped, so reading a clock takes hardly more instructions than it otherwise does.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SLOWDOWN 256
#define CLOCKS (CLOCK_BOOTTIME + 1)
#define SECOND_NS 1000000000

static const int64_t never_ns[CLOCKS];
static const volatile int64_t *since_ns = never_ns;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("SLOW_TIME");
    int file = path != NULL ? open(path, O_RDONLY) : -1;
    void *mapped = mmap(NULL, sizeof never_ns, PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) {
        abort();
    }
    since_ns = mapped;
    (void)close(file);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved.
int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    int64_t ns = clock >= 0 && clock < CLOCKS ? since_ns[clock] : 0;
    if (ns > 0) {
        ns += (now->tv_sec * SECOND_NS + now->tv_nsec - ns) / SLOWDOWN;
        *now = (struct timespec){.tv_sec = ns / SECOND_NS, .tv_nsec = ns % SECOND_NS};
    }
    return result;
}

int epoll_pwait(int poll, struct epoll_event *events, int count, int ms, const sigset_t *mask)
{
    if (since_ns[CLOCK_MONOTONIC] > 0 && ms > 0 && ms < INT_MAX / SLOWDOWN) {
        ms *= SLOWDOWN;
    }
    return (int)syscall(SYS_epoll_pwait, poll, events, count, ms, mask, _NSIG / CHAR_BIT);
}

int epoll_wait(int poll, struct epoll_event *events, int count, int ms)
{
    return epoll_pwait(poll, events, count, ms, NULL);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
