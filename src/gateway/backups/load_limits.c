/*
 * DOUGONG LOAD LIMITS tells a tool what the cluster can hold, so that whoever may load can also
 * check. Its lines are like those of INFO, which a tool reads instead from an older node.
 */
#include <inttypes.h>

#include "base/env/shares.h"
#include "gateway/backups/internal.h"
#include "model/evict/disk_limit.h"
#include "planning/doctor/health.h"
#include "planning/placement/map.h"

enum disk_measure {
    DISK_CAPACITY,
    DISK_CAPACITY_AMPLE, /* Up to this size the disk is not short (EVICT-13). */
    DISK_FREE,           /* So much more fits before it is full. */
    DISK_FREE_AMPLE,     /* So much more fits before it is short. */
};

/* A node that does not report its disk is taken to have room. */
static uint64_t measure(const struct health *h, enum disk_measure what)
{
    uint64_t capacity = h->figures[HEALTH_DISK_CAPACITY_BYTES];
    uint64_t free = h->figures[HEALTH_DISK_FREE_BYTES];
    uint64_t reserve = h->figures[HEALTH_DISK_RESERVE_BYTES];
    uint64_t short_below = reserve * DISK_LIMIT_SHORT_PERCENT / 100;
    if (capacity == 0) {
        return HEALTH_FIGURE_MAX;
    }
    if (what == DISK_FREE || what == DISK_FREE_AMPLE) {
        return free - MIN(free, what == DISK_FREE ? reserve : short_below);
    }
    return what == DISK_CAPACITY ? capacity : capacity - MIN(capacity, short_below - reserve);
}

/* Returns the largest size of which the nodes have room for so many copies, each for one at most.
 */
static uint64_t largest_copy(const uint64_t room[LIMIT_NODES + 1], uint32_t copies)
{
    uint64_t low = 0;
    uint64_t high = HEALTH_FIGURE_MAX;
    while (low < high) {
        uint64_t size = high - (high - low) / 2;
        uint64_t sum = 0;
        for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
            sum += MIN(room[n], size);
        }
        if (sum >= size * copies) {
            low = size;
        } else {
            high = size - 1;
        }
    }
    return low;
}

/* Where each node has all data, a majority with room is enough to take writes. */
static uint64_t measure_cluster(const struct map *map, struct bytes reports, enum disk_measure what)
{
    uint64_t room[LIMIT_NODES + 1] = {0};
    uint32_t voters = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && !map_node(map, n)->profile.is_non_voting) {
            room[n] = HEALTH_FIGURE_MAX;
            voters++;
        }
    }
    struct health h;
    for (struct resp_value report; resp_value_read(&reports, &report) == STATUS_OK;) {
        if (health_read(report.text, &h) == STATUS_OK && room[h.figures[HEALTH_NODE]] > 0) {
            room[h.figures[HEALTH_NODE]] = measure(&h, what);
        }
    }
    if (voters > map_copies(map)) {
        return largest_copy(room, map_copies(map));
    }
    uint64_t largest = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        uint32_t as_large = 0;
        for (uint32_t other = 1; other <= map->node_count; other++) {
            as_large += room[other] >= room[n];
        }
        if (as_large > voters / 2) {
            largest = MAX(largest, room[n]);
        }
    }
    return largest;
}

static void add_line(struct buf *out, const char *name, uint64_t value)
{
    buf_printf(out, "%s:%" PRIu64 "\r\n", name, value);
}

void load_report_limits(struct routine *routine)
{
    const struct gateway_backups *g = backups_of(routine);
    struct loading_facts facts;
    struct loading_facts sum = {0};
    if (!load_read_facts(routine, &facts) || !load_sum_facts(routine, &sum) ||
        !routine_ask_nodes(routine, QUESTION_HEALTH, (struct bytes){0})) {
        return;
    }
    struct bytes reports = buf_bytes(&routine->out);
    struct buf lines = buf_empty(KIB);
    buf_printf(&lines,
               "# Limits\r\nmaxmemory_policy:%s\r\n",
               evict_policy_name(facts.settings.policy));
    add_line(&lines, "maxmemory", facts.settings.max_bytes);
    add_line(&lines, "maxmemory_used", sum.bytes);
    add_line(&lines, "request_bytes_max", memory_request_bytes_max(routine->all->env));
    add_line(&lines, "element_bytes_max", memory_element_bytes_max(routine->all->env));
    add_line(&lines, "disk_capacity", measure_cluster(*g->map, reports, DISK_CAPACITY));
    add_line(&lines, "disk_capacity_ample", measure_cluster(*g->map, reports, DISK_CAPACITY_AMPLE));
    add_line(&lines, "disk_free", measure_cluster(*g->map, reports, DISK_FREE));
    add_line(&lines, "disk_free_ample", measure_cluster(*g->map, reports, DISK_FREE_AMPLE));
    buf_clear(&routine->out, 0);
    resp_write_bulk(&routine->out, buf_bytes(&lines));
    buf_deinit(&lines);
}
