/* These checks look at maxmemory. A cache that evicts at its limit is healthy. */
#include "planning/doctor/checks.h"

/* For so long an eviction for short disks is a warning, and from then on a note. */
#define RECENT_MINUTES 60u
#define MINUTE_MS 60000u
/* A limit that is advised leaves this part of the data as room for more. */
#define HEADROOM_PART 4u

void check_limit_reached(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_OUT_OF_MEMORY) != 0) {
            uint64_t used = exam_figure(e, n, HEALTH_LIMIT_USED_BYTES);
            uint64_t limit = exam_figure(e, n, HEALTH_LIMIT_BYTES);
            uint64_t most = MAX(used, limit);
            buf_printf(&f->what,
                       "The data has %" PRIu64 " bytes, maxmemory is %" PRIu64
                       ", and the policy allows no key to be evicted.",
                       used,
                       limit);
            buf_printf(
                &f->mend,
                "Delete keys of more than %" PRIu64
                " bytes, raise the limit as with `CONFIG SET maxmemory %" PRIu64
                "mb`, or let more keys be evicted by maxmemory-policy and maxmemory-databases.",
                most - limit,
                (most + most / HEADROOM_PART) / MIB + 1);
            return;
        }
    }
}

void check_standby_over_limit(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t used = exam_figure(e, n, HEALTH_LIMIT_USED_BYTES);
        uint64_t limit = exam_figure(e, n, HEALTH_LIMIT_BYTES);
        if (exam_figure(e, n, HEALTH_IS_STANDBY) != 0 && health_is_far_above_limit(used, limit)) {
            buf_printf(&f->what,
                       "The standby's data has %" PRIu64 " bytes, and its maxmemory is %" PRIu64
                       ".",
                       used,
                       limit);
            return;
        }
    }
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_STANDBY) != 0 &&
            exam_figure(e, n, HEALTH_IS_DISK_SHORT) != 0) {
            finding_add(f,
                        n,
                        "has so short a disk that keys may be evicted once the standby opens");
        }
    }
}

void check_limit_beyond_disk(const struct exam *e, struct finding *f)
{
    uint64_t fitting = UINT64_MAX;
    exam_each(n, e) {
        uint64_t share = exam_figure(e, n, HEALTH_LIMIT_SHARE_BYTES);
        uint64_t disk = exam_figure(e, n, HEALTH_DISK_TOTAL_BYTES);
        if (disk > 0 && share > disk / 2) {
            finding_add(f,
                        n,
                        "would hold %" PRIu64 " MiB at maxmemory, on a disk of %" PRIu64 " MiB",
                        share / MIB,
                        disk / MIB);
            double part = (double)disk / 2 / (double)share;
            uint64_t fits = (uint64_t)(part * (double)exam_figure(e, n, HEALTH_LIMIT_BYTES));
            fitting = MIN(fitting, fits);
        }
    }
    /* One MiB is left for the rounding of shares, and a limit of 0 would be none. */
    if (f->what.size > 0 && fitting / MIB > 1) {
        buf_printf(
            &f->mend,
            "Lower the limit with `CONFIG SET maxmemory %" PRIu64
            "mb`, or add nodes with --join. Data beyond it is evicted, or makes writes fail.",
            fitting / MIB - 1);
    }
}

void check_disk_eviction(const struct exam *e, struct finding *f)
{
    bool is_recent = false;
    exam_each(n, e) {
        uint64_t keys = exam_figure(e, n, HEALTH_DISK_EVICTED_KEYS);
        uint64_t minutes = exam_figure(e, n, HEALTH_DISK_EVICTED_AGE_MS) / MINUTE_MS;
        if (keys > 0) {
            is_recent = is_recent || minutes < RECENT_MINUTES;
            finding_add(f,
                        n,
                        "has evicted keys for short disks: %" PRIu64 ", the last %" PRIu64
                        " min ago. It needs over %" PRIu64 " MiB free",
                        keys,
                        minutes,
                        (2 * exam_server_figure(e, n, HEALTH_DISK_RESERVE_BYTES) +
                         exam_server_figure(e, n, HEALTH_DISK_MISSING_BYTES)) /
                            MIB);
        }
    }
    f->severity = is_recent ? SEVERITY_WARNING : SEVERITY_NOTE;
}
