/*
 * Each node tells all others how full its disk is, and how large the groups are that it leads.
 * Sizes are kept by section and not by group, so they outlast a leader and stay true across a
 * split, whichever of sender and receiver learns of it first.
 */
#include <math.h>

#include "base/mem.h"
#include "cluster/internal.h"
#include "planning/placement/space.h"

/* The figures of a disk keep this many binary digits, so that an idle node has nothing to tell. */
#define DISK_DIGITS 10u
#define SECTION_COUNTED (UINT64_C(1) << 63)
/* A disk that is full for a shorter time may only be compacting. */
#define FULL_FOR_GOOD_US UINT64_C(5000000)

struct sizes {
    struct disk_use disks[LIMIT_NODES];     /* at [number - 1] */
    uint64_t full_for_good_us[LIMIT_NODES]; /* from when that holds; 0 for a disk with room */
    uint64_t sections[SLOT_COUNT]; /* at [first slot]: bytes, and perhaps SECTION_COUNTED */
};

void cluster_sizes_create(struct cluster *c)
{
    c->sizes = mem_alloc_zero(sizeof *c->sizes);
}

static uint32_t section_end(const struct cluster *c, uint32_t slot)
{
    uint32_t band_end = (slot / BAND_SLOTS + 1) * BAND_SLOTS;
    uint32_t group_end = c->slots->ranges[c->slots->owners[slot]].end;
    return MIN(band_end, group_end);
}

/* ---- the reports of all nodes ---------------------------------------------------------------- */

enum status cluster_sizes_take(struct cluster *c, uint32_t from, struct bytes body)
{
    struct disk_use use;
    struct bytes sections;
    struct section s;
    if (body.size > MIB || size_report_read(body, &use, &sections) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    c->sizes->disks[from - 1] = use;
    while (size_report_next(&sections, &s)) {
        c->sizes->sections[s.slot] = s.bytes | (s.is_counted ? SECTION_COUNTED : 0);
    }
    return STATUS_OK;
}

struct disk_use cluster_disk_use(const struct cluster *c, uint32_t number)
{
    return c->sizes->disks[number - 1];
}

uint64_t cluster_range_bytes(const struct cluster *c, struct slot_range range)
{
    uint64_t bytes = 0;
    for (uint32_t slot = range.first; slot < range.end; slot = section_end(c, slot)) {
        bytes += c->sizes->sections[slot] & ~SECTION_COUNTED;
    }
    return bytes;
}

uint64_t cluster_group_bytes(const struct cluster *c, uint32_t group)
{
    return cluster_range_bytes(c, c->slots->ranges[group]);
}

static bool is_range_counted(const struct cluster *c, struct slot_range range)
{
    for (uint32_t slot = range.first; slot < range.end; slot = section_end(c, slot)) {
        if ((c->sizes->sections[slot] & SECTION_COUNTED) == 0) {
            return false;
        }
    }
    return range.first < range.end;
}

bool cluster_group_is_counted(const struct cluster *c, uint32_t group)
{
    return is_range_counted(c, c->slots->ranges[group]);
}

/* ---- this node's report ---------------------------------------------------------------------- */

static uint64_t rounded(uint64_t figure)
{
    unsigned cut = 0;
    while (figure >> cut >> DISK_DIGITS > 0) {
        cut++;
    }
    return figure >> cut << cut;
}

/* Returns the bytes of the group's replica here, and appends its sections if it leads. */
static uint64_t measure_group(const struct cluster *c, uint32_t group, struct buf *sections)
{
    uint64_t bands[BAND_COUNT];
    uint64_t sum = 0;
    bool is_counted = shard_band_bytes(c->groups[group].shard, bands);
    bool leads = replica_is_settled(c->groups[group].replica);
    struct slot_range range = shard_range(c->groups[group].shard);
    for (uint32_t slot = range.first; slot < range.end; slot = section_end(c, slot)) {
        struct section section = {bands[slot / BAND_SLOTS], (uint16_t)slot, is_counted};
        sum += section.bytes;
        if (leads) {
            size_report_add(sections, &section);
        }
    }
    return sum;
}

size_t cluster_sizes_measure(struct cluster *c, struct buf *report)
{
    struct disk_use use = {
        .total = c->disk->watch.total,
        .free = rounded(c->disk->watch.free),
        .capacity = rounded(c->disk->watch.total > 0 ? disk_capacity(c->disk) : UINT64_MAX),
        .stored = rounded(store_disk_bytes(c->disk->store)),
    };
    struct buf sections = buf_empty(MIB);
    group_set_each(g, c->held) {
        use.counted += measure_group(c, g, &sections);
    }
    size_report_start(report, &use);
    buf_append_bytes(report, buf_bytes(&sections));
    buf_deinit(&sections);
    return report->size;
}

/* ---- figures for the map --------------------------------------------------------------------- */

/*
 * A new copy compresses like the existing ones. The densest store among them is the measure, since
 * the others may be receiving a snapshot or still have deleted rows. A much smaller store is left
 * out, because more of it is only in memory. Returns false if none is known.
 */
static bool find_compression(const struct cluster *c, const struct map_group *row, double *out)
{
    uint64_t largest = 0;
    for (uint32_t i = 0; i < row->count; i++) {
        largest = MAX(largest, cluster_disk_use(c, row->replicas[i].node).counted);
    }
    *out = 1;
    for (uint32_t i = 0; i < row->count; i++) {
        struct disk_use use = cluster_disk_use(c, row->replicas[i].node);
        if (use.counted > largest / 2) {
            *out = fmin(*out, (double)use.stored / (double)use.counted);
        }
    }
    return largest > 0;
}

static bool stays_full(struct cluster *c, uint32_t number)
{
    uint64_t *from_us = &c->sizes->full_for_good_us[number - 1];
    if (!cluster_is_disk_full(c, number)) {
        *from_us = 0;
        return false;
    }
    *from_us = *from_us != 0 ? *from_us : env_now_us(c->env) + FULL_FOR_GOOD_US;
    return env_now_us(c->env) >= *from_us;
}

bool cluster_sizes_estimate(struct cluster *c, const struct map *map, struct space_figures *out)
{
    struct slot_table slots;
    if (!space_is_known(map) &&
        cluster_range_bytes(c, (struct slot_range){0, SLOT_COUNT}) / MIB < SPACE_MIB_MIN) {
        return false;
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        struct disk_use use = cluster_disk_use(c, n);
        bool has_reported = use.total > 0 || use.capacity > 0;
        out->capacities[n] =
            has_reported ? (uint32_t)(use.capacity / MIB) + 1 : map_node(map, n)->capacity_mib;
    }
    map_slots(map, &slots);
    for (uint32_t g = 1; g < map->group_count; g++) {
        double mib = (double)cluster_range_bytes(c, slots.ranges[g]) / MIB;
        double compression = 1;
        bool is_known = is_range_counted(c, slots.ranges[g]) &&
                        (find_compression(c, &map->groups[g], &compression) || mib < 1);
        out->sizes[g] = is_known ? (uint32_t)fmin(round(mib * compression), UINT32_MAX)
                                 : map->groups[g].size_mib;
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (stays_full(c, n)) {
            space_note_full(map, n, out);
        }
    }
    return true;
}
