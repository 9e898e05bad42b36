/*
 * These are the clocks of the tests that bound CPU time. Under an emulator, DOUGONG_SLOWDOWN says
 * how many times slower the processor is, so that the bounds need not be wide on a real one.
 */
#ifndef UNIT_CPU_TIME_H
#define UNIT_CPU_TIME_H

#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "tick_clocks.h"

static inline uint64_t read_cpu_clock(clockid_t clock)
{
    static uint64_t slowdown;
    if (slowdown == 0) {
        const char *text = getenv("DOUGONG_SLOWDOWN");
        slowdown = text != NULL ? strtoull(text, NULL, 10) : 1;
        ensure(slowdown > 0);
    }
    struct timespec now;
    int failed = clock_gettime(clock, &now);
    ensure(failed == 0);
    return ((uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec) / slowdown;
}

/*
 * This clock is fine, but it goes on while a host stops the virtual processor, which may be for
 * 80 ms. So take the least of several measurements.
 */
static inline uint64_t cpu_ns(void)
{
    return read_cpu_clock(CLOCK_THREAD_CPUTIME_ID);
}

/*
 * This one counts only time outside the kernel, in ticks of up to 10 ms. Unless the kernel runs
 * without ticks, a stop of the processor adds at most one. So it can judge the longest of many
 * stretches.
 */
static inline uint64_t user_ns(void)
{
    return read_cpu_clock(CLOCK_THREAD_USER_TICKS);
}

#endif
