/* These checks ask whether the links and the voters keep up with the load. */
#include "planning/doctor/checks.h"

/* A voter that keeps up lags by up to a round trip and a sync. Hiccups stay below this too. */
#define LAG_MS 2000u
#define LAG_TRIPS 4u
/* A window grows to the size of its link within this time, and a burst ends. */
#define FULL_MS 3000u
#define FULL_TRIPS 16u
/* Between nodes of one host that are so near and so fast, the CPU is the limit. */
#define LOOPBACK_US 1000u
#define LOOPBACK_KBIT_PER_S 100000u

/* Two nodes that do not hear each other have findings of their own. */
static struct health_link link_of(const struct exam *e, uint32_t from, uint32_t to)
{
    const struct health *h = exam_health(e, from);
    return health_peer(h, to).is_heard ? health_link(h, to) : (struct health_link){0};
}

static uint64_t limit_ms(const struct health_link *link, uint64_t floor_ms, uint64_t trips)
{
    return MAX(floor_ms, trips * link->round_trip_us / MS_US);
}

void add_voters_behind_in_time(const struct exam *e, struct finding *f)
{
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        struct health_link worst = {0};
        uint32_t leader = 0;
        exam_each(from, e) {
            struct health_link link = link_of(e, from, n);
            if (link.voter_lag_ms > worst.voter_lag_ms &&
                link.voter_lag_ms >= limit_ms(&link, LAG_MS, LAG_TRIPS)) {
                worst = link;
                leader = from;
            }
        }
        if (leader != 0 && !f->has_node[n]) {
            finding_add(f,
                        n,
                        "does not keep up: it is %.1f s behind node %" PRIu32
                        ", at a round trip of %.1f ms",
                        (double)worst.voter_lag_ms / SECOND_MS,
                        leader,
                        (double)worst.round_trip_us / MS_US);
        }
    }
}

static bool is_full(const struct exam *e, uint32_t from, uint32_t to)
{
    struct health_link link = link_of(e, from, to);
    if (link.full_ms < limit_ms(&link, FULL_MS, FULL_TRIPS)) {
        return false;
    }
    return link.round_trip_us >= LOOPBACK_US || link.kbit_per_s < LOOPBACK_KBIT_PER_S ||
           strcmp(map_node(e->map, from)->profile.host, map_node(e->map, to)->profile.host) != 0;
}

void check_link_full(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        struct health_link longest = {0};
        uint32_t other = 0;
        uint32_t count = 0;
        for (uint32_t to = 1; to <= e->map->node_count; to++) {
            if (!is_full(e, n, to)) {
                continue;
            }
            count++;
            if (link_of(e, n, to).full_ms > longest.full_ms) {
                longest = link_of(e, n, to);
                other = to;
            }
        }
        if (count > 0) {
            finding_add(f,
                        n,
                        "has had a full link to node %" PRIu32 " for %" PRIu64
                        " s, at up to %.1f Mbit/s%s",
                        other,
                        longest.full_ms / SECOND_MS,
                        (double)longest.kbit_per_s / 1000,
                        count > 1 ? ", and that is not its only one" : "");
        }
    }
}
