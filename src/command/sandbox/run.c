/*
 * A run that is stopped or over a limit is left by a longjmp past all of Lua, so no script can
 * catch that. The interpreter may be in any state then, and is dropped without being looked at.
 */
#include "command/sandbox/run.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/protocol/resp_writer.h"

#define CALL_WORK 100u
#define LOG_WORK 20000u

_Thread_local struct run *running;

/* Other runs may have executed while the host had control. */
static bool come_back(struct run *r, bool may_go_on)
{
    running = r;
    if (!may_go_on) {
        r->result = SANDBOX_STOPPED;
        r->reply->size = r->reply_start;
    }
    return may_go_on;
}

bool run_report(struct run *r)
{
    uint64_t work = r->work;
    r->work = 0;
    return r->result != SANDBOX_STOPPED && come_back(r, r->host->spend(r->host, work));
}

void run_yield(void)
{
    struct run *r = running;
    if (!run_report(r)) {
        longjmp(*r->exit, 1);
    }
}

void run_copy(void *to, const void *from, size_t size)
{
    for (size_t done = 0; done < size; done += RUN_PIECE_BYTES) {
        size_t piece = MIN(size - done, RUN_PIECE_BYTES);
        memcpy((uint8_t *)to + done, (const uint8_t *)from + done, piece);
        run_spend(piece / 4);
    }
}

void run_call(const struct bytes *args, size_t arg_count, struct buf *reply)
{
    struct run *r = running;
    if (!come_back(r, r->host->call(r->host, args, arg_count, r->call_resp, reply))) {
        longjmp(*r->exit, 1);
    }
    run_spend(CALL_WORK);
}

void run_log(unsigned level, struct bytes text)
{
    struct run *r = running;
    r->host->log(r->host, level, text);
    running = r;
    run_spend(LOG_WORK);
}

enum sandbox_permission run_may(const struct bytes *args, size_t arg_count)
{
    struct run *r = running;
    enum sandbox_permission permission =
        r->host->may != NULL ? r->host->may(r->host, args, arg_count) : SANDBOX_ALLOWED;
    running = r;
    return permission;
}

void run_exceed(const char *format, ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);

    struct run *r = running;
    r->result = SANDBOX_OVER_LIMIT;
    r->reply->size = r->reply_start;
    resp_write_error(r->reply, text);
    longjmp(*r->exit, 1);
}
