/* These checks look at maxmemory. A cache that evicts at its limit is healthy. */
#include "doctor/checks.h"

/* For so long an eviction for short disks is a warning, and from then on a note. */
#define RECENT_MINUTES 60u
#define MINUTE_MS 60000u

void check_limit_reached(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_OUT_OF_MEMORY) != 0) {
            buf_printf(&f->what,
                       "The data has %" PRIu64 " bytes, maxmemory is %" PRIu64
                       ", and the policy allows no key to be evicted.",
                       exam_figure(e, n, HEALTH_LIMIT_USED_BYTES),
                       exam_figure(e, n, HEALTH_LIMIT_BYTES));
            return;
        }
    }
}

void check_limit_beyond_disk(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t share = exam_figure(e, n, HEALTH_LIMIT_SHARE_BYTES);
        uint64_t disk = exam_figure(e, n, HEALTH_DISK_TOTAL_BYTES);
        if (disk > 0 && share > disk / 2) {
            finding_add(f,
                        n,
                        "would hold %" PRIu64 " MiB at maxmemory, on a disk of %" PRIu64 " MiB",
                        share / MIB,
                        disk / MIB);
        }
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
                        " min ago",
                        keys,
                        minutes);
        }
    }
    f->severity = is_recent ? SEVERITY_WARNING : SEVERITY_NOTE;
}
