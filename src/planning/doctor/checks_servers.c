/* These checks look at a server's supervisor, and at the memory that its nodes have. */
#include "planning/doctor/checks.h"

#define FETCH_RATE_MIN 1000u
#define REQUESTS_PER_FETCH 10u

#define MINUTE_MS ((uint64_t)60 * SECOND_MS)
/* A restart is a warning for the first time, and a note until the second. */
#define RECENT_MINUTES 60u
#define SHOWN_MINUTES (24u * 60u)

void check_restarts(const struct exam *e, struct finding *f)
{
    bool is_recent = false;
    exam_each(n, e) {
        uint64_t restarts = exam_figure(e, n, HEALTH_RESTARTS);
        uint64_t hangs = exam_figure(e, n, HEALTH_HANGS);
        uint64_t minutes = exam_figure(e, n, HEALTH_UPTIME_MS) / MINUTE_MS;
        if (restarts > 0 && minutes < SHOWN_MINUTES) {
            is_recent = is_recent || minutes < RECENT_MINUTES;
            finding_add(f,
                        n,
                        "was restarted after crashes: %" PRIu64 ", and after hangs: %" PRIu64
                        ". The last time was %" PRIu64 " min ago",
                        restarts - MIN(restarts, hangs),
                        hangs,
                        minutes);
        }
    }
    f->severity = is_recent ? SEVERITY_WARNING : SEVERITY_NOTE;
}

void check_nodes_withheld(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_NODES_WANTED) > 0) {
            finding_add(f,
                        n,
                        "is on a server whose %s has no room for %" PRIu64 " nodes",
                        exam_figure(e, n, HEALTH_NODES_LACK_DISK) != 0 ? "disk" : "memory",
                        exam_figure(e, n, HEALTH_NODES_WANTED));
        }
    }
}

static bool is_less_memory(uint64_t bytes, uint64_t other)
{
    return bytes != 0 && (other == 0 || bytes < other);
}

/* An absent node sets the limits too, so the others' word counts. */
void check_small_node(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t least = exam_figure(e, n, HEALTH_LEAST_MEMORY_BYTES);
        uint64_t node = exam_figure(e, n, HEALTH_LEAST_MEMORY_NODE);
        if (is_less_memory(least, exam_figure(e, n, HEALTH_MEMORY_LIMIT_BYTES)) && node > 0 &&
            node <= e->map->node_count && exam_figure(e, n, HEALTH_IS_NON_VOTING) == 0) {
            finding_add(f,
                        (uint32_t)node,
                        "has a memory limit of %" PRIu64
                        " MiB, which limits the writes of all nodes",
                        least / MIB);
            return;
        }
    }
}

void check_small_non_voter(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t own = exam_figure(e, n, HEALTH_MEMORY_LIMIT_BYTES);
        if (exam_figure(e, n, HEALTH_IS_NON_VOTING) != 0 &&
            is_less_memory(own, exam_figure(e, n, HEALTH_LEAST_MEMORY_BYTES))) {
            finding_add(f,
                        n,
                        "has a memory limit of %" PRIu64 " MiB, less than all voting nodes",
                        own / MIB);
        }
    }
}

void check_small_cache(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t rate = exam_figure(e, n, HEALTH_FETCH_RATE);
        if (rate >= FETCH_RATE_MIN &&
            rate * REQUESTS_PER_FETCH >= exam_figure(e, n, HEALTH_REQUEST_RATE)) {
            finding_add(f,
                        n,
                        "reads %" PRIu64 " rows a second that its cache of %" PRIu64 " MiB lacks",
                        rate,
                        exam_figure(e, n, HEALTH_CACHE_BYTES) / MIB);
        }
    }
}

void check_indexes_building(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t lacking = MIN(exam_figure(e, n, HEALTH_INDEXES_LACKING), 1000);
        if (lacking > 0) {
            finding_add(f, n, "has built %" PRIu64 " %% of its indexes", (1000 - lacking) / 10);
        }
    }
}
