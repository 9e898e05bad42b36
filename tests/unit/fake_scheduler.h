/* A machine in virtual time, for base/yield.h. Each thread has its own clocks. */
#ifndef TESTS_FAKE_SCHEDULER_H
#define TESTS_FAKE_SCHEDULER_H

#include <stdatomic.h>
#include <stddef.h>

#include "base/yield.h"

struct fake_machine {
    uint64_t work_us;  /* So much is computed before each reading of the time. */
    uint64_t rival_us; /* Another thread keeps an offered core for so long. */
    atomic_uint offers;
};

static struct fake_machine machine;
static _Thread_local uint64_t thread_cpu_us = 1;
static _Thread_local uint64_t thread_away_us;

static uint64_t machine_now_us(void)
{
    thread_cpu_us += machine.work_us;
    return thread_cpu_us + thread_away_us;
}

static uint64_t machine_cpu_us(void)
{
    return thread_cpu_us;
}

static void machine_offer_core(void)
{
    machine.offers++;
    thread_away_us += machine.rival_us;
}

static void machine_sleep(uint64_t us)
{
    thread_away_us += us;
}

static inline void machine_start(uint64_t work_us, uint64_t rival_us, unsigned share)
{
    static const struct yield_scheduler scheduler = {machine_now_us,
                                                     machine_cpu_us,
                                                     machine_offer_core,
                                                     machine_sleep,
                                                     .remove_file = NULL};
    machine = (struct fake_machine){.work_us = work_us, .rival_us = rival_us};
    yield_reset(&scheduler);
    yield_set_share(YIELD_WRITE, share);
    yield_set_share(YIELD_TIDY, share);
    yield_begin(YIELD_WRITE);
}

#endif
