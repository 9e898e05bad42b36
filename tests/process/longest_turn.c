/*
 * Preloaded into a node (LD_PRELOAD), this measures the CPU time that the loop's thread uses
 * between two polls. It keeps the maximum, in nanoseconds, in the eight bytes of the file that
 * LONGEST_TURN names. A client cannot measure this, because a reply may take many turns.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout)
{
    return epoll_pwait(fd, events, count, timeout, NULL);
}

static void end_turn(void)
{
    static _Thread_local volatile int64_t *longest_ns;
    static _Thread_local int64_t before_ns;
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    int64_t now_ns = (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
    if (longest_ns == NULL) {
        int file = open(getenv("LONGEST_TURN"), O_RDWR);
        longest_ns = mmap(NULL, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    } else if (now_ns - before_ns > *longest_ns) {
        *longest_ns = now_ns - before_ns;
    }
    before_ns = now_ns;
}

int epoll_pwait(int fd, struct epoll_event *events, int count, int timeout, const sigset_t *mask)
{
    static _Thread_local int (*next)(int, struct epoll_event *, int, int, const sigset_t *);
    if (next == NULL) {
        *(void **)&next = dlsym(RTLD_NEXT, "epoll_pwait");
    }
    end_turn();
    return next(fd, events, count, timeout, mask);
}
