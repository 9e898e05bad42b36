#include "base/metrics/recent_events.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/protocol/resp_writer.h"

static const struct recent_event_kind {
    const char *start; /* of the line, with the space before its details */
    const char *name;
    bool is_per_group;
} kinds[] = {
    {"ready ", "started", false},
    {"joined ", "joined", false},
    {"stopping ", "stopping", false},
    {"cluster formed ", "cluster_formed", false},
    {"level confirmed ", "level_confirmed", false},
    {"map ", "node_changed", false},
    {"peer_lost ", "peer_lost", false},
    {"peer_stopped ", "peer_stopped", false},
    {"peer_regained ", "peer_regained", false},
    {"majority_lost ", "majority_lost", false},
    {"majority_regained", "majority_regained", false},
    {"copies_changed ", "copies_changed", false},
    {"disk full ", "disk_full", false},
    {"disk has space again ", "disk_has_space", false},
    {"clock_off ", "clock_off", false},
    {"clock_right ", "clock_right", false},
    {"time_stepped ", "time_stepped", false},
    {"time_disputed ", "time_disputed", false},
    {"backup_done ", "backup_done", false},
    {RECENT_EVENTS_BACKUP_ABANDONED, "backup_abandoned", false},
    {"tls_loaded ", "tls_loaded", false},
    {"tls_not_loaded ", "tls_not_loaded", false},
    {"tls_expires ", "tls_expires", false},
    {"leader_elected ", "leader_elected", true},
    {"leadership handed over ", "leadership_handed_over", true},
    {"replica created ", "replica_created", true},
    {"replica dropped ", "replica_dropped", true},
    {"snapshot_abandoned ", "snapshot_abandoned", true},
    {"split ", "split", true},
    {"time_rewound ", "time_rewound", true},
};

static const struct recent_event_kind *kind_of(const char *line)
{
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        if (strncmp(line, kinds[i].start, strlen(kinds[i].start)) == 0) {
            return &kinds[i];
        }
    }
    return NULL;
}

static size_t count_kept(const struct recent_events *r)
{
    return MIN(r->total, LIMIT_EVENTS);
}

/* The newest event has the age 0. */
static size_t index_of(const struct recent_events *r, size_t age)
{
    ensure(age < count_kept(r));
    return (r->total - 1 - age) % LIMIT_EVENTS;
}

/* A line never folds past an event of a whole node, which may be its cause. */
static bool fold(struct recent_events *r, const struct recent_event_kind *kind, uint64_t wall_ms)
{
    for (size_t age = 0; age < count_kept(r); age++) {
        struct recent_event *e = &r->ring[index_of(r, age)];
        if (!e->kind->is_per_group || wall_ms < e->wall_ms ||
            wall_ms - e->wall_ms >= RECENT_EVENTS_FOLD_MS) {
            return false;
        }
        if (e->kind == kind) {
            e->count++;
            return true;
        }
    }
    return false;
}

void recent_events_note(struct recent_events *r,
                        uint64_t wall_ms,
                        bool is_warning,
                        const char *line)
{
    const struct recent_event_kind *kind = kind_of(line);
    if (kind == NULL || fold(r, kind, wall_ms)) {
        return;
    }
    r->total++;
    struct recent_event *e = &r->ring[index_of(r, 0)];
    *e = (struct recent_event){
        .kind = kind,
        .wall_ms = wall_ms,
        .count = 1,
        .is_warning = is_warning,
    };
    (void)snprintf(e->details, sizeof e->details, "%s", line + strlen(kind->start));
}

void recent_events_write(const struct recent_events *r, int resp, struct buf *reply)
{
    resp_write_array(reply, count_kept(r));
    for (size_t age = 0; age < count_kept(r); age++) {
        const struct recent_event *e = &r->ring[index_of(r, age)];
        resp_write_map(reply, resp, 5);
        resp_field_count(reply, "time_ms", e->wall_ms);
        resp_field_text(reply, "level", e->is_warning ? "warning" : "info");
        resp_field_text(reply, "event", e->kind->name);
        resp_field_text(reply, "details", e->details);
        resp_field_count(reply, "count", e->count);
    }
}
