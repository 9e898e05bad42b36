/* These checks show what the scrub has found. Each leader reports its own groups. */
#include <inttypes.h>

#include "planning/doctor/checks.h"

#define MINUTE_MS (UINT64_C(60) * SECOND_MS)
#define HOUR_MS (60 * MINUTE_MS)
/* For so long a replaced replica is a warning, and from then on a note. */
#define RECENT_MS (24 * HOUR_MS)
/* A scrub is due after one interval, and should take half of one. */
#define OVERDUE_INTERVALS 3u

void summarize_scrub(const struct checkup *c, struct buf *out)
{
    uint64_t age_ms = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct health *h = c->nodes[n].health;
        if (h != NULL && h->figures[HEALTH_IS_SCRUBBED] == 0) {
            return;
        }
        age_ms = h != NULL ? MAX(age_ms, h->figures[HEALTH_SCRUB_AGE_MS]) : age_ms;
    }
    if (age_ms > 0) {
        buf_printf(out, " The last scrub is %" PRIu64 " min old.", age_ms / MINUTE_MS);
    }
}

void check_replicas_differ(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t count = exam_figure(e, n, HEALTH_SCRUB_DISPUTES);
        if (count > 0) {
            finding_add(f,
                        n,
                        "leads groups whose replicas are damaged or differ: %" PRIu64
                        ", such as group %" PRIu64,
                        count,
                        exam_figure(e, n, HEALTH_SCRUB_DISPUTED_GROUP));
        }
    }
}

void check_replica_replaced(const struct exam *e, struct finding *f)
{
    bool is_recent = false;
    exam_each(n, e) {
        uint64_t node = exam_figure(e, n, HEALTH_SCRUB_FOUND_NODE);
        uint64_t age_ms = exam_figure(e, n, HEALTH_SCRUB_FOUND_AGE_MS);
        if (node > 0 && node <= e->map->node_count) {
            is_recent = is_recent || age_ms < RECENT_MS;
            finding_add(f,
                        (uint32_t)node,
                        "had a replica of group %" PRIu64 " that was damaged or differed, %" PRIu64
                        " min ago",
                        exam_figure(e, n, HEALTH_SCRUB_FOUND_GROUP),
                        age_ms / MINUTE_MS);
        }
    }
    f->severity = is_recent ? SEVERITY_WARNING : SEVERITY_NOTE;
}

void check_store_damaged(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_STORE_DAMAGED) != 0) {
            finding_add(f, n, "has a damaged table, and has not rebuilt itself yet");
        }
    }
}

/* A cluster that has been switched off gets an hour to catch up. */
void check_scrub_overdue(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t interval_ms = exam_figure(e, n, HEALTH_SCRUB_INTERVAL_MS);
        uint64_t age_ms = exam_figure(e, n, HEALTH_SCRUB_AGE_MS);
        if (interval_ms > 0 && age_ms > MAX(OVERDUE_INTERVALS * interval_ms, HOUR_MS) &&
            exam_figure(e, n, HEALTH_UPTIME_MS) > HOUR_MS) {
            finding_add(f,
                        n,
                        "leads a group that was not scrubbed for %" PRIu64 " h",
                        age_ms / HOUR_MS);
        }
    }
}
