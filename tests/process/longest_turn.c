/*
 * Preloaded into a node (LD_PRELOAD), this measures the CPU time that the loop's thread uses
 * between two polls. It keeps a struct longest in the file that LONGEST_TURN names. A client cannot
 * measure this, because a reply may take many turns.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>

#include "../unit/tick_clocks.h"

struct longest {
    int64_t turn_ns;
    int64_t delay_ns; /* The loop was due for so long, and did not run. */
    int64_t user_ns;  /* the most time of a turn outside the kernel */
};

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout)
{
    return epoll_pwait(fd, events, count, timeout, NULL);
}

static int64_t read_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static void keep_most(volatile int64_t *most, int64_t value)
{
    if (value > *most) {
        *most = value;
    }
}

/*
 * A host may stop a virtual processor for 80 ms within one page fault, and that counts as CPU time.
 * No ticks come meanwhile, so those since the last call bound the time that the thread has run.
 */
static int64_t without_stalls(int64_t cpu_ns)
{
    static _Thread_local int64_t before_ns;
    struct timespec tick;
    clock_getres(CLOCK_MONOTONIC_COARSE, &tick);
    int64_t now_ns = read_ns(CLOCK_THREAD_TICKS);
    int64_t most_ns = now_ns - before_ns + 2 * tick.tv_nsec;
    before_ns = now_ns;
    return cpu_ns < most_ns ? cpu_ns : most_ns;
}

static void end_turn(int timeout_ms)
{
    static _Thread_local volatile struct longest *longest;
    static _Thread_local int64_t cpu_before_ns;
    static _Thread_local int64_t user_before_ns;
    static _Thread_local int64_t due_ns;
    int64_t cpu_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
    int64_t user_ns = read_ns(CLOCK_THREAD_USER_TICKS);
    int64_t now_ns = read_ns(CLOCK_MONOTONIC);
    int64_t turn_ns = without_stalls(cpu_ns - cpu_before_ns);
    if (longest == NULL) {
        int file = open(getenv("LONGEST_TURN"), O_RDWR);
        longest = mmap(NULL, sizeof *longest, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    } else {
        keep_most(&longest->turn_ns, turn_ns);
        keep_most(&longest->delay_ns, now_ns - due_ns - turn_ns);
        keep_most(&longest->user_ns, user_ns - user_before_ns);
    }
    user_before_ns = user_ns;
    cpu_before_ns = cpu_ns;
    due_ns = now_ns + (int64_t)(timeout_ms >= 0 ? timeout_ms : INT32_MAX) * 1000000;
}

int epoll_pwait(int fd, struct epoll_event *events, int count, int timeout, const sigset_t *mask)
{
    static _Thread_local int (*next)(int, struct epoll_event *, int, int, const sigset_t *);
    if (next == NULL) {
        *(void **)&next = dlsym(RTLD_NEXT, "epoll_pwait");
    }
    end_turn(timeout);
    return next(fd, events, count, timeout, mask);
}
