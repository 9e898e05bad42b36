/*
 * Preloaded into a node (LD_PRELOAD): its wall clock is ahead by so many seconds as the symbolic
 * link CLOCK_AHEAD has for its target. The number may be negative, and may change at any time.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's names are reserved.
int clock_gettime(clockid_t clock, struct timespec *now)
{
    char seconds[32] = "";
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    int error = errno;
    if (result == 0 && clock == CLOCK_REALTIME &&
        readlink(getenv("CLOCK_AHEAD"), seconds, sizeof seconds - 1) > 0) {
        now->tv_sec += atol(seconds);
    }
    errno = error;
    return result;
}
