/* The state of one run, and its way to the host. Only this room includes it. */
#ifndef SANDBOX_RUN_H
#define SANDBOX_RUN_H

#include <setjmp.h>

#include "command/sandbox/sandbox.h"

/* The host is told whenever this much work has gathered. */
#define RUN_SLICE_WORK 50000u
/* Long strings and blocks are handled in pieces of this size, with a chance to pause after each. */
#define RUN_PIECE_BYTES ((size_t)256 * KIB)

enum run_stage {
    RUN_STAGE_PREPARING,
    RUN_STAGE_CHECKING_LIBRARY, /* Its top level runs, and all functions are noted. */
    RUN_STAGE_FINDING_FUNCTION, /* Its top level runs, and only the called function is noted. */
    RUN_STAGE_RUNNING,
};

struct run {
    uint64_t work; /* of which the host has not been told */
    struct sandbox_host *host;
    struct interpreter *interpreter;
    const struct sandbox_input *input;
    enum run_stage stage;
    enum sandbox_result result;
    struct buf *reply;
    size_t reply_start;
    uint8_t call_resp; /* as set by redis.setresp */
    uint64_t chance;   /* the state of math.random */
    size_t registered_bytes;
    size_t longest_text; /* of all that this run has compiled or found compiled */
    uint64_t jumps;      /* in the text that is being compiled */
    int collector_settings[2];
    jmp_buf *exit;
};

/* This is the run that is executing now. Most of Lua's inner functions get nothing else to go by.
 */
extern _Thread_local struct run *running;

/* Tells the host of the gathered work. Returns false if the result is now SANDBOX_STOPPED. */
bool run_report(struct run *r);
/* Works like run_report, but leaves the run if it was stopped. */
void run_yield(void);

/*
 * Accounts for work, in units of about a nanosecond. The host may then pause the run, which leaves
 * Lua's memory as it is, or end it past every pcall. So a caller must hold no memory but Lua's.
 */
static inline void run_spend(uint64_t work)
{
    running->work += work;
    if (running->work >= RUN_SLICE_WORK) {
        run_yield();
    }
}

/* Copies like memcpy, with pauses. */
void run_copy(void *to, const void *from, size_t size);
/* Has the host run a command, and leaves the run if it was stopped. */
void run_call(const struct bytes *args, size_t arg_count, struct buf *reply);
void run_log(unsigned level, struct bytes text);
enum sandbox_permission run_may(const struct bytes *args, size_t arg_count);
/* Leaves the run as SANDBOX_OVER_LIMIT, with an error that is formatted as by printf. */
_Noreturn void run_exceed(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
