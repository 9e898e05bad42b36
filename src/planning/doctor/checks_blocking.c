/* These checks look at the times for which an operator has had clients held up. */
#include "planning/doctor/checks.h"

/* What ends within this time is routine, such as the default lock delay, and gets only a note. */
#define ROUTINE_MS (60u * SECOND_MS)
#define SCRIPT_AGE_MS (10u * SECOND_MS)

static uint64_t longest(const struct exam *e, enum health_figure figure)
{
    uint64_t ms = 0;
    exam_each(n, e) {
        if (exam_figure(e, n, figure) > ms) {
            ms = exam_figure(e, n, figure);
        }
    }
    return ms;
}

static uint64_t seconds_of(uint64_t ms)
{
    return (ms + SECOND_MS - 1) / SECOND_MS;
}

void check_awaiting_restore(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_AWAITS_RESTORE) != 0) {
            buf_append_text(&f->what,
                            "The cluster was started with --await-restore, and is empty.");
            return;
        }
    }
}

void check_lock_delay(const struct exam *e, struct finding *f)
{
    uint64_t ms = longest(e, HEALTH_LOCK_DELAY_MS);
    if (ms > 0) {
        buf_printf(&f->what,
                   "The lock delay of a restore or a recovery lasts %" PRIu64 " s more.",
                   seconds_of(ms));
    }
    if (ms <= ROUTINE_MS) {
        f->severity = SEVERITY_NOTE;
    }
}

void check_clients_paused(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t ms = exam_figure(e, n, HEALTH_PAUSED_MS);
        if (ms > 0) {
            finding_add(f, n, "pauses its clients for %" PRIu64 " s more", seconds_of(ms));
        }
    }
    if (longest(e, HEALTH_PAUSED_MS) <= ROUTINE_MS) {
        f->severity = SEVERITY_NOTE;
    }
}

void check_long_script(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t ms = exam_figure(e, n, HEALTH_SCRIPT_AGE_MS);
        if (ms >= SCRIPT_AGE_MS) {
            finding_add(f, n, "has been running a script for %" PRIu64 " s", seconds_of(ms));
        }
    }
}
