/* Checks of the Lua libraries, each of which runs a script on the shared host. */
#ifndef UNIT_SANDBOX_LIB_CHECKS_H
#define UNIT_SANDBOX_LIB_CHECKS_H

#include "harness.h"

/* Sanitizers need longer to allocate 64 MiB, so only checks with smaller strings are timed. */
#define GAP_NS_MAX 60000000u
#define ENDLESS_WORK 10000000u
#define OUT_OF_MEMORY "ERR script needs more than 256 MiB of memory"

/* Returns the start of the reply, as far as it is expected, or what happened instead. */
static inline const char *reply_start(const char *script,
                                      const char *expected,
                                      bool is_timed,
                                      uint64_t work_max)
{
    struct fake_host *h = shared_host();
    h->is_timed = is_timed;
    h->work_max = work_max;
    (void)fake_run(h, script);
    if (h->longest_gap_ns > GAP_NS_MAX) {
        return "a long stretch without a pause";
    }
    if (strncmp((const char *)h->reply.data, expected, strlen(expected)) == 0) {
        h->reply.data[strlen(expected)] = '\0';
    }
    return h->result == SANDBOX_STOPPED ? "stopped" : (const char *)h->reply.data;
}

#define CHECK_STARTS(script, start) CHECK_TEXT(reply_start(script, start, false, UINT64_MAX), start)
/* The script returns true. */
#define CHECK_HOLDS(script) CHECK_STARTS(script, ":1\r\n")
/* The script raises this error in its first line. */
#define CHECK_FAILS(script, error) CHECK_STARTS(script, "-ERR user_script:1: " error)
/* The script ends at a limit, although it runs inside pcall. */
#define CHECK_EXCEEDS(script, error)                                                               \
    do {                                                                                           \
        CHECK_STARTS("pcall(function() " script " end)", "-" error);                               \
        CHECK_EQ(shared_host()->result, SANDBOX_OVER_LIMIT);                                       \
    } while (0)
/* The script returns true, and pauses often enough. */
#define CHECK_PAUSES(script) CHECK_TEXT(reply_start(script, ":1", true, UINT64_MAX), ":1")
/* The script would run for long, and the host can stop it. */
#define CHECK_STOPS(script)                                                                        \
    CHECK_TEXT(reply_start(script, "stopped", true, ENDLESS_WORK), "stopped")

#endif
