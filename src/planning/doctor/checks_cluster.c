/* These checks ask whether the nodes reach each other, and whether each group can serve. */
#include "base/config/address.h"
#include "planning/doctor/checks.h"
#include "planning/placement/majorities.h"
#include "planning/placement/redundancy.h"

/* Elections and hand-overs end well within this time. */
#define LEADERLESS_MS 5000u
/* A node that has started is connected to all others within this time. */
#define CONNECTING_MS 3000u
#define LAG_ENTRIES 1000u
/* Reports are not of one instant, and a group may apply so many entries between two of them. */
#define ENTRIES_PER_MS 20u

static const char *address_of(const struct exam *e, uint32_t node)
{
    const struct map_profile *profile = &map_node(e->map, node)->profile;
    struct bytes host = address_host(bytes_of_text(profile->client));
    return host.size == 0 || address_host_is_any(host) ? profile->peer : profile->client;
}

void check_not_formed(const struct exam *e, struct finding *f)
{
    if (e->is_formed && !e->map->is_founding) {
        return;
    }
    buf_append_text(&f->what, "The cluster has not formed yet.");
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_DOWN) {
            finding_add(f, n, "(%s) is missing", address_of(e, n));
        }
    }
}

void check_second_cluster(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_RIVAL_SERVING) != 0) {
            finding_add(f, n, "is called by another cluster, which serves too");
            f->severity = SEVERITY_BROKEN;
        } else if (exam_figure(e, n, HEALTH_HAS_RIVAL) != 0) {
            finding_add(f, n, "has met another cluster that claims the same addresses");
        }
    }
}

void check_loading(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_LOADING) != 0 &&
            exam_figure(e, n, HEALTH_AWAITS_RESTORE) == 0) {
            buf_append_text(&f->what, "A restore or an import keeps the cluster closed.");
            return;
        }
    }
}

static bool is_importing(const struct exam *e, enum health_import what)
{
    exam_each(n, e) {
        if ((exam_figure(e, n, HEALTH_ZK_IS_IMPORTING) & what) != 0) {
            return true;
        }
    }
    return false;
}

void check_tree_closed(const struct exam *e, struct finding *f)
{
    if (is_importing(e, HEALTH_IMPORTS_TREE)) {
        buf_append_text(&f->what, "An import keeps ZooKeeper's tree closed.");
    }
}

void check_subtree_closed(const struct exam *e, struct finding *f)
{
    if (is_importing(e, HEALTH_IMPORTS_SUBTREE)) {
        buf_append_text(&f->what, "An import keeps a subtree of ZooKeeper's tree closed.");
    }
}

/* ---- nodes ----------------------------------------------------------------------------------- */

/* A new node is in the map before it is connected. If it stays away, the map soon says so. */
static bool may_be_joining(const struct map *map, uint32_t node)
{
    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, node);
        if (r != NULL && r->role != MAP_NONE) {
            return false;
        }
    }
    return map_node(map, node)->state == MAP_MEMBER && map_node(map, node)->health == MAP_UP;
}

void check_node_joining(const struct exam *e, struct finding *f)
{
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_DOWN && may_be_joining(e->map, n)) {
            finding_add(f, n, "(%s) has no copies yet, and is not connected", address_of(e, n));
        }
    }
}

void check_node_down(const struct exam *e, struct finding *f)
{
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        const char *problem = e->checkup->nodes[n].problem;
        if (e->attendance[n] == ATTENDANCE_DOWN && !may_be_joining(e->map, n)) {
            finding_add(f, n, "is down (%s)", problem != NULL ? problem : address_of(e, n));
        }
    }
}

void check_node_silent(const struct exam *e, struct finding *f)
{
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_SILENT) {
            finding_add(f, n, "(%s) is connected, but has not answered in time", address_of(e, n));
        }
    }
}

void check_not_joined(const struct exam *e, struct finding *f)
{
    if (e->checkup->guest != NULL) {
        buf_printf(&f->what, "A node runs, but is no member (%s).", e->checkup->guest);
    }
}

void check_peer_unreachable(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_UNREACHABLE) != 0) {
            finding_add(f, n, "cannot be called at %s", map_node(e->map, n)->profile.peer);
        }
    }
}

static bool misses(const struct exam *e, uint32_t node, uint32_t other)
{
    return e->attendance[node] == ATTENDANCE_REPORTED &&
           !health_peer(exam_health(e, node), other).is_heard;
}

static bool are_linked(const struct exam *e, uint32_t a, uint32_t b)
{
    return e->attendance[a] > ATTENDANCE_DOWN && e->attendance[b] > ATTENDANCE_DOWN &&
           !misses(e, a, b) && !misses(e, b, a);
}

static bool is_connecting(const struct exam *e, uint32_t node)
{
    return exam_figure(e, node, HEALTH_UPTIME_MS) < CONNECTING_MS;
}

void check_link_down(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint32_t count = 0;
        uint32_t last = 0;
        exam_each(other, e) {
            if (misses(e, n, other) && !is_connecting(e, n) && !is_connecting(e, other)) {
                count++;
                last = other;
            }
        }
        if (count == 1) {
            finding_add(f, n, "does not hear node %" PRIu32 ", although that runs", last);
        } else if (count > 1) {
            finding_add(f, n, "does not hear %" PRIu32 " nodes that run", count);
        }
    }
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Returns how many voters the best connected one has beyond a majority, or less than 0. */
static int spare_voters(const struct exam *e, uint32_t group)
{
    const struct map_group *row = &e->map->groups[group];
    const struct map_replica *end = row->replicas + row->count;
    int most = 0;
    for (const struct map_replica *a = row->replicas; a < end; a++) {
        int votes = 0;
        for (const struct map_replica *b = row->replicas; b < end && a->role == MAP_VOTER; b++) {
            votes += b->role == MAP_VOTER && are_linked(e, a->node, b->node);
        }
        if (votes > most) {
            most = votes;
        }
    }
    return most - (int)(map_count_voters(row) / 2 + 1);
}

static void add_voters(const struct exam *e, uint32_t group, bool are_down, struct finding *f)
{
    const struct map_group *row = &e->map->groups[group];
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->role == MAP_VOTER && (e->attendance[r->node] == ATTENDANCE_DOWN) == are_down) {
            f->has_node[r->node] = true;
        }
    }
}

/* Writes, for example, "There is no majority in 2 of 17 groups, without nodes 2, 3." */
static void say_of_groups(const struct exam *e,
                          const char *lack,
                          uint32_t count,
                          const char *before_nodes,
                          struct finding *f)
{
    if (count == 0) {
        return;
    }
    buf_printf(&f->what,
               "There is no %s in %" PRIu32 " of %" PRIu32 " groups",
               lack,
               count,
               e->map->group_count);
    if (finding_count_nodes(f) > 0) {
        buf_append_text(&f->what, before_nodes);
        finding_name_nodes(f);
    }
    buf_append_text(&f->what, ".");
}

void check_majority_lost(const struct exam *e, struct finding *f)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        if (spare_voters(e, g) < 0) {
            add_voters(e, g, true, f);
            count++;
        }
    }
    say_of_groups(e, "majority", count, " without ", f);
}

/* Returns true if the moves that are planned give the group a spare voter. */
static bool awaits_spare(const struct exam *e, uint32_t group)
{
    const struct map_group *row = &e->map->groups[group];
    uint32_t wished = 0;
    uint32_t running = 0;
    bool is_moving = false;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->wish == MAP_VOTER) {
            wished++;
            running += e->attendance[r->node] > ATTENDANCE_DOWN || may_be_joining(e->map, r->node);
        }
        is_moving = is_moving || r->role != r->wish;
    }
    return is_moving && running > wished / 2 + 1;
}

void check_no_spare(const struct exam *e, struct finding *f)
{
    uint32_t count = 0;
    bool is_passing = true;
    if (map_count_nodes(e->map) == 1) {
        f->severity = SEVERITY_NOTE; /* Whoever runs a single node has chosen that. */
        buf_append_text(&f->what,
                        "This is a cluster of one node, so there is one copy of the data.");
        return;
    }
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        if (spare_voters(e, g) == 0) {
            add_voters(e, g, true, f);
            is_passing = is_passing && awaits_spare(e, g);
            count++;
        }
    }
    say_of_groups(e, "spare voter", count, " without ", f);
    if (count > 0) {
        buf_append_text(&f->what, " One more failure stops them.");
    }
    if (count > 0 && is_passing) {
        buf_append_text(&f->mend,
                        "Wait for the copies that are being made; `dougong moves` shows them.");
    }
}

uint32_t exam_failures_tolerated(const struct exam *e)
{
    int fewest = spare_voters(e, 0);
    for (uint32_t g = 1; g < e->map->group_count; g++) {
        int spare = spare_voters(e, g);
        fewest = MIN(fewest, spare);
    }
    return (uint32_t)MAX(fewest, 0);
}

void check_copies_missing(const struct exam *e, struct finding *f)
{
    uint32_t count = redundancy_count_short(e->map);
    uint32_t members = redundancy_count_members(e->map);
    if (map_copies(e->map) != MAP_COPIES_MAX || count == 0) {
        return;
    }
    say_of_groups(e, "fifth voter", count, "", f);
    if (e->map->is_founding) {
        buf_append_text(&f->what, " The cluster is new, and its clients wait for that.");
    }
    if (members < MAP_COPIES_MAX) {
        buf_printf(&f->what,
                   " Five copies need five nodes that may vote, and the cluster has %" PRIu32 ".",
                   members);
    } else if (majorities_places(e->map, 0) < MAP_COPIES_MAX) {
        buf_append_text(&f->what, " One host or zone would have three of the five.");
    }
}

void check_copies_option(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint32_t option = redundancy_option(map_node(e->map, n));
        if (option != 0 && option != map_copies(e->map)) {
            finding_add(f,
                        n,
                        "has --copies %" PRIu32 ", but the cluster keeps %" PRIu32,
                        option,
                        map_copies(e->map));
        }
    }
}

/* Skips the replicas that the map does not have, or that are still being filled or dropped. */
static bool next_replica(const struct exam *e,
                         uint32_t node,
                         struct bytes *inout_rest,
                         struct health_replica *out)
{
    while (health_next_replica(inout_rest, out)) {
        const struct map_replica *r =
            out->group < e->map->group_count ? map_replica(e->map, out->group, node) : NULL;
        if (r != NULL && r->role != MAP_NONE && r->wish != MAP_NONE) {
            return true;
        }
    }
    return false;
}

void check_no_leader(const struct exam *e, struct finding *f)
{
    bool is_reported[LIMIT_GROUPS + 1] = {0};
    bool is_led[LIMIT_GROUPS + 1] = {0};
    struct health_replica r;
    uint32_t count = 0;
    exam_each(n, e) {
        for (struct bytes rest = exam_health(e, n)->replicas; next_replica(e, n, &rest, &r);) {
            is_reported[r.group] = true;
            is_led[r.group] = is_led[r.group] || r.leaderless_ms < LEADERLESS_MS;
        }
    }
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        if (is_reported[g] && !is_led[g] && spare_voters(e, g) >= 0) {
            add_voters(e, g, false, f);
            count++;
        }
    }
    say_of_groups(e, "leader", count, ", on ", f);
}

/* A merged report is of another moment, so its indexes cannot be compared. */
static struct bytes comparable_replicas(const struct exam *e, uint32_t node)
{
    return e->checkup->nodes[node].is_merged ? (struct bytes){0} : exam_health(e, node)->replicas;
}

static void add_nodes_behind(const struct exam *e, struct finding *f)
{
    uint64_t newest[LIMIT_GROUPS + 1] = {0};
    struct health_replica r;
    exam_each(n, e) {
        for (struct bytes rest = comparable_replicas(e, n); next_replica(e, n, &rest, &r);) {
            if (r.applied > newest[r.group]) {
                newest[r.group] = r.applied;
            }
        }
    }
    exam_each(n, e) {
        uint64_t lag = 0;
        unsigned group = 0;
        for (struct bytes rest = comparable_replicas(e, n); next_replica(e, n, &rest, &r);) {
            if (newest[r.group] - r.applied > lag) {
                lag = newest[r.group] - r.applied;
                group = r.group;
            }
        }
        if (!f->has_node[n] && lag > LAG_ENTRIES + (uint64_t)ENTRIES_PER_MS * e->checkup->span_ms) {
            finding_add(f, n, "is %" PRIu64 " entries behind in group %u", lag, group);
        }
    }
}

void check_replica_lags(const struct exam *e, struct finding *f)
{
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        uint32_t count = e->stalled_groups[n];
        if (count > 0) {
            finding_add(f,
                        n,
                        "lags and makes no progress in %" PRIu32 " %s",
                        count,
                        count == 1 ? "group" : "groups");
        }
    }
    if (exam_needs_nodes(e, f)) {
        f->severity = SEVERITY_BROKEN;
    }
    add_voters_behind_in_time(e, f);
    add_nodes_behind(e, f);
}
