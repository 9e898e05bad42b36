/*
 * Runs the command of `dougong lock` under a guard: a process of its own that ends the command, and
 * all that it has started, at a deadline. So the deadline holds even if the process that renews the
 * lease is stopped, killed or stuck in a call (MAIN-6). A process can have one guard.
 */
#ifndef VERBS_GUARD_H
#define VERBS_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

struct guard_deadline {
    uint64_t term_ms; /* when SIGTERM is sent, by guard_now_ms */
    uint64_t kill_ms; /* when SIGKILL is sent */
};

enum guard_end {
    GUARD_RUNS,
    GUARD_DONE, /* The command has ended without the guard's doing. */
    GUARD_CUT,  /* It was ended because of the deadline. */
    GUARD_DIED, /* It was ended because somebody has killed the guard. */
};

/* Returns a monotonic time that goes on while the machine is suspended. */
uint64_t guard_now_ms(void);

/* Starts the NULL-terminated command. From now on, the usual signals are passed on to it. */
MUST_CHECK enum status guard_start(char **command,
                                   struct guard_deadline deadline,
                                   struct error *error);
/* Moves the deadline. Once SIGTERM has been sent, it can only come closer. */
void guard_set_deadline(struct guard_deadline deadline);
/*
 * Waits until that time or the end of the command. With GUARD_DONE it gives the exit status as a
 * shell reports it. After any end it must not be called again.
 */
enum guard_end guard_wait(uint64_t until_ms, int *out_exit_status);

#endif
