/* Each threshold is tried from both sides. tests/process/monitoring/test_doctor.py has real faults.
 */
#include <stdio.h>

#include "base/codec.h"
#include "base/level.h"
#include "base/units.h"
#include "harness.h"
#include "planning/doctor/diagnosis.h"
#include "planning/doctor/lockout.h"
#include "planning/placement/map_edit.h"

#define NODES 3u
#define NOW_MS ((uint64_t)1800000000000)
#define FORTNIGHT_MS ((uint64_t)14 * 86400 * SECOND_MS)
#define APPLIED 1000000u

/* A healthy cluster, but for what this says of its last nodes. */
struct story {
    uint32_t more_nodes; /* It holds for so many besides the last. */
    enum health_figure figure;
    uint64_t value;
    uint32_t span_ms;
    uint32_t behind;
    uint16_t leaderless_ms;
    uint16_t stalled_groups;
    struct health_link link; /* from the first node to them */
    bool is_silent;
    bool is_unheard;
    bool is_filling;
    bool is_busy; /* This holds for all nodes, which have many idle cores. */
    enum map_health health;
    const char *mend; /* The first finding's must contain this. */
    const char *problem;
    const char *host;
    const char *zones; /* a letter for each node, and for one more that is joining */
    bool is_founding;
    enum failure_cause cause;
    struct failure_summary failures;
    const uint64_t *figures; /* Those that are not 0 hold for all nodes. */
    const char *what;        /* like `mend` */
    const char *endpoint_problem;
    const char *cluster_endpoint;
};

static bool is_about(const struct story *s, uint32_t node)
{
    return node + s->more_nodes >= NODES;
}

static void write_report(const struct story *s, uint32_t node, struct buf *out)
{
    struct health h = {.figures = {
                           [HEALTH_LEVEL] = LEVEL_NEWEST,
                           [HEALTH_IS_FORMED] = 1,
                           [HEALTH_UPTIME_MS] = FORTNIGHT_MS,
                           [HEALTH_WALL_MS] = NOW_MS,
                           [HEALTH_DISK_FREE_BYTES] = 500,
                           [HEALTH_DISK_TOTAL_BYTES] = 1000,
                           [HEALTH_SYNC_US] = 1000,
                           [HEALTH_KEY_RATE] = 1000,
                           [HEALTH_REQUEST_RATE] = 1000,
                       }};
    struct health_replica replica = {.group = 1, .applied = APPLIED};
    struct buf peers;
    struct buf replicas;
    struct buf links = buf_empty(KIB);
    buf_init(&peers, KIB);
    buf_init(&replicas, KIB);
    if (s->is_busy) {
        h.figures[HEALTH_LOOP_PERCENT] = 95;
        h.figures[HEALTH_CORES] = 16;
        h.figures[HEALTH_CLIENTS] = 64;
        h.figures[HEALTH_IDLE_CORES] = 12;
        h.figures[HEALTH_NODES_TO_GAIN] = 6;
    }
    for (size_t i = 0; s->figures != NULL && i < HEALTH_FIGURE_COUNT; i++) {
        h.figures[i] = s->figures[i] != 0 ? s->figures[i] : h.figures[i];
    }
    if (is_about(s, node)) {
        h.failures[s->cause] = s->failures;
        h.figures[s->figure] = s->value;
        replica.applied -= s->behind;
        replica.leaderless_ms = s->leaderless_ms;
    }
    for (uint32_t n = 1; n <= NODES; n++) {
        health_add_link(&links, node == 1 && is_about(s, n) ? s->link : (struct health_link){0});
        health_add_peer(&peers,
                        (struct health_peer){n == node || !is_about(s, n) || !s->is_unheard,
                                             LEVEL_NEWEST,
                                             is_about(s, n) ? s->stalled_groups : 0});
    }
    health_add_replica(&replicas, replica);
    h.figures[HEALTH_NODE] = node;
    h.peers = buf_bytes(&peers);
    h.replicas = buf_bytes(&replicas);
    h.links = buf_bytes(&links);
    health_write(&h, out);
    buf_deinit(&links);
    buf_deinit(&peers);
    buf_deinit(&replicas);
}

/* Returns the verdict as a number, and the ids of the findings. */
static const char *found(struct story s)
{
    static char text[KIB];
    struct map *map = map_create(NODES, 2);
    struct checkup checkup = {.map = map, .span_ms = s.span_ms};
    struct diagnosis d;
    struct buf reports[NODES + 1];
    for (uint32_t n = 1; n <= NODES; n++) {
        buf_init(&reports[n], MIB);
        write_report(&s, n, &reports[n]);
        checkup.nodes[n].is_endpoint_reached[ENDPOINT_CLUSTER] = !is_about(&s, n);
        if (is_about(&s, n)) {
            checkup.nodes[n].endpoint_problems[ENDPOINT_CLUSTER] = s.endpoint_problem;
            map_set_word(map_node(map, n)->endpoints.at[ENDPOINT_CLUSTER - 1], s.cluster_endpoint);
            checkup.nodes[n].problem = s.problem;
            map_set_word(map_node(map, n)->profile.host, s.host);
            map_node(map, n)->health = s.health;
            for (uint32_t g = 0; g < map->group_count && s.is_filling; g++) {
                map_replica(map, g, n)->role = MAP_NONE;
            }
        }
        CHECK((is_about(&s, n) && s.is_silent) ||
              checkup_add(&checkup, buf_bytes(&reports[n])) != NULL);
    }
    map->is_founding = s.is_founding;
    if (s.zones != NULL) {
        CHECK_EQ(map_join(map, &(struct map_profile){.id = {1}, .weight = 1, .peer = "n:1"}),
                 NODES + 1);
        for (uint32_t n = 1; n <= map->node_count; n++) {
            map_node(map, n)->profile.zone[0] = s.zones[n - 1];
        }
    }
    diagnosis_init(&d, &checkup);
    size_t size = (size_t)snprintf(text, sizeof text, "%d", (int)d.verdict);
    for (uint32_t i = 0; i < d.count; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, " %s", d.findings[i].id);
    }
    if (s.what != NULL) {
        buf_append(&d.findings[0].what, "", 1);
        CHECK(strstr((const char *)d.findings[0].what.data, s.what) != NULL);
    }
    if (s.mend != NULL) {
        buf_append(&d.findings[0].mend, "", 1);
        CHECK(strstr((const char *)d.findings[0].mend.data, s.mend) != NULL);
    }
    diagnosis_deinit(&d);
    checkup_deinit(&checkup);
    map_destroy(map);
    for (uint32_t n = 1; n <= NODES; n++) {
        buf_deinit(&reports[n]);
    }
    return text;
}

#define FINDS(text, ...) CHECK_TEXT(found((struct story){__VA_ARGS__}), text)

TEST(a_figure_is_a_finding_from_its_threshold_on)
{
    static const struct {
        uint32_t more_nodes;
        enum health_figure figure;
        uint64_t good;
        uint64_t bad;
        const char *text;
    } rows[] = {
        {0, HEALTH_DISK_FREE_BYTES, 100, 99, "1 disk-filling"},
        {0, HEALTH_DISK_RESERVE_BYTES, 250, 251, "1 disk-filling"},
        {0, HEALTH_IS_DISK_FULL, 0, 1, "1 disk-full"},
        {1, HEALTH_IS_DISK_FULL, 0, 1, "2 disk-full"},
        {0, HEALTH_DISK_EVICTED_KEYS, 0, 1, "1 disk-eviction"},
        {0, HEALTH_IS_OUT_OF_MEMORY, 0, 1, "2 maxmemory-reached"},
        {0, HEALTH_ZK_IS_IMPORTING, 0, 1, "2 tree-closed"},
        {0, HEALTH_ZK_IS_IMPORTING, 0, HEALTH_IMPORTS_SUBTREE, "1 subtree-closed"},
        {0, HEALTH_ZK_LOCKOUT, LOCKOUT_END, LOCKOUT_USER_OFF, "2 zookeeper-locked-out"},
        {0, HEALTH_HAS_RIVAL, 0, 1, "1 second-cluster"},
        {0, HEALTH_IS_RIVAL_SERVING, 0, 1, "2 second-cluster"},
        {0, HEALTH_IS_UNREACHABLE, 0, 1, "1 peer-unreachable"},
        {0, HEALTH_LIMIT_SHARE_BYTES, 500, 501, "1 maxmemory-beyond-disk"},
        {0, HEALTH_SYNC_US, 19999, 20000, "1 disk-slow"},
        {2, HEALTH_SYNC_US, 99999, 100000, "1 disk-slow"},
        {0, HEALTH_WALL_MS, NOW_MS + 250, NOW_MS + 251, "1 clock-skew"},
        {0, HEALTH_WALL_MS, NOW_MS - 250, NOW_MS - 251, "1 clock-skew"},
        {0,
         HEALTH_CERTIFICATE_END_MS,
         NOW_MS + FORTNIGHT_MS,
         NOW_MS + FORTNIGHT_MS - 1,
         "1 certificate-expiry"},
        {0, HEALTH_CERTIFICATE_END_MS, 0, NOW_MS, "2 certificate-expiry"},
        {0, HEALTH_IS_CERTIFICATE_REVOKED, 0, 1, "1 certificate-revoked"},
        {0, HEALTH_CRL_END_MS, NOW_MS, NOW_MS - 1, "1 crl-outdated"},
        {0, HEALTH_HAS_UNLOADED_TLS, 0, 1, "1 tls-not-loaded"},
        {0, HEALTH_LEVEL, LEVEL_NEWEST, LEVEL_NEWEST + 1, "1 mixed-builds"},
        {0, HEALTH_KEY_STATE, HEALTH_KEY_FITS, HEALTH_KEY_MISSING, "1 data-key-lost"},
        {0, HEALTH_IS_ENCRYPTED, 0, 1, "1 mixed-encryption"},
        {0, HEALTH_TRANSACTION_AGE_MS, 9999, 10000, "1 old-transaction"},
        {2, HEALTH_HOT_KEY_RATE, 299, 300, "1 hot-key"},
        {2, HEALTH_CROSSING_RATE, 499, 500, "1 cross-group"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct story s = {.more_nodes = rows[i].more_nodes,
                          .figure = rows[i].figure,
                          .value = rows[i].good};
        CHECK_TEXT(found(s), "0");
        s.value = rows[i].bad;
        CHECK_TEXT(found(s), rows[i].text);
    }
}

TEST(more_nodes_are_advised_only_where_they_help)
{
    static const struct {
        uint32_t more_nodes;
        enum health_figure figure;
        uint64_t silent;
        uint64_t advised;
    } rows[] = {
        {2, HEALTH_LOOP_PERCENT, 70, 71},
        {0, HEALTH_IDLE_CORES, 5, 6},
        {0, HEALTH_CORES, 7, 8},
        {0, HEALTH_CLIENTS, 63, 64},
        {0, HEALTH_NODES_TO_GAIN, 13, 12},
        {2, HEALTH_NODES_TO_GAIN, 0, 6},
        {2, HEALTH_REQUEST_RATE, 33, 34},
        {0, HEALTH_SCRIPT_AGE_MS, 1000, 999},
        {0, HEALTH_HOT_KEY_RATE, 500, 499},
        {2, HEALTH_LEVEL, LEVEL_HOSTS - 1, LEVEL_HOSTS},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct story s = {.more_nodes = rows[i].more_nodes,
                          .figure = rows[i].figure,
                          .value = rows[i].silent,
                          .is_busy = true};
        CHECK_TEXT(found(s), "0");
        s.value = rows[i].advised;
        s.mend = "--nodes auto";
        CHECK_TEXT(found(s), "0 idle-cores");
    }
    struct story shared = {.more_nodes = 1,
                           .figure = HEALTH_SIBLINGS,
                           .is_busy = true,
                           .host = "a"};
    CHECK(strstr(found(shared), "idle-cores") == NULL);
    shared.value = 2;
    CHECK(strstr(found(shared), "idle-cores") != NULL);
    CHECK(strstr(found((struct story){.is_busy = true, .is_silent = true}), "idle-cores") == NULL);
}

TEST(slow_answers_are_neither_skew_nor_lag)
{
    FINDS("0", .figure = HEALTH_WALL_MS, .value = NOW_MS + 750, .span_ms = 500);
    FINDS("0", .behind = 1000);
    FINDS("1 replica-lags", .behind = 1001);
    FINDS("0", .behind = 1001, .span_ms = 1);
}

TEST(a_stalled_majority_is_broken)
{
    FINDS("1 replica-lags", .stalled_groups = 1, .behind = 5000);
    FINDS("2 replica-lags", .stalled_groups = 1, .more_nodes = 1);
}

TEST(an_election_is_no_finding)
{
    FINDS("0", .leaderless_ms = 4999, .more_nodes = 2);
    FINDS("0", .leaderless_ms = 5000);
    FINDS("2 no-leader", .leaderless_ms = 5000, .more_nodes = 2);
}

TEST(a_node_that_others_hear_is_down_only_if_it_was_asked_directly)
{
    FINDS("1 node-silent", .is_silent = true, .more_nodes = 1);
    FINDS("1 node-down no-spare", .is_silent = true, .problem = "late");
    FINDS("2 majority-lost node-down", .is_silent = true, .problem = "late", .more_nodes = 1);
    FINDS("0 port-unreachable", .problem = "refused");
}

TEST(a_join_is_no_failure)
{
    struct story s = {.is_filling = true, .mend = "`dougong moves`"};
    CHECK_TEXT(found(s), "1 no-spare");
    s.is_silent = s.is_unheard = true;
    CHECK_TEXT(found(s), "1 no-spare node-joining");
    s.health = MAP_DOWN;
    s.mend = "Start it again";
    CHECK_TEXT(found(s), "1 node-down no-spare");
}

TEST(a_node_has_time_to_connect)
{
    struct story s = {.is_unheard = true, .figure = HEALTH_UPTIME_MS, .value = 3000};
    CHECK_TEXT(found(s), "1 link-down no-spare");
    s.value--;
    s.mend = "Bring back";
    CHECK_TEXT(found(s), "1 no-spare");
}

TEST(a_zone_with_a_majority_is_a_finding_once_there_are_three)
{
    CHECK(strstr(found((struct story){.zones = "aabc"}), "shared-zone") != NULL);
    CHECK(strstr(found((struct story){.zones = "aabb"}), "shared-zone") == NULL);
    CHECK(strstr(found((struct story){.zones = "abca"}), "shared-zone") == NULL);
}

TEST(a_cluster_has_not_formed_until_its_votes_are_spread)
{
    FINDS("2 not-formed", .is_founding = true);
}

TEST(only_a_real_host_with_several_voters_is_shared)
{
    FINDS("0", .host = "box");
    FINDS("1 shared-host", .host = "box", .more_nodes = 1);
    FINDS("0", .host = "127.0.0.1", .more_nodes = 2);
}

TEST(leaders_and_votes_in_the_wrong_place)
{
    FINDS("1 leader-misplaced", .figure = HEALTH_MISPLACED_GROUPS, .value = 1);
    FINDS("1 vote-kept", .figure = HEALTH_IS_NON_VOTING, .value = 1);
}

TEST(the_worst_finding_comes_first)
{
    FINDS("2 certificate-expiry replica-lags",
          .behind = 5000,
          .figure = HEALTH_CERTIFICATE_END_MS,
          .value = 1);
}

TEST(a_report_may_grow_but_not_be_cut_or_name_any_node)
{
    struct health h;
    struct buf report;
    buf_init(&report, MIB);
    write_report(&(struct story){.figure = HEALTH_READS, .value = UINT64_MAX},
                 LIMIT_NODES,
                 &report);
    CHECK(health_read(buf_bytes(&report), &h) == STATUS_OK);
    size_t older_size = report.size - sizeof(uint32_t) - h.links.size; /* Such a build has none. */
    for (size_t size = 0; size < report.size; size++) {
        CHECK_EQ(health_read(bytes_of(report.data, size), &h) == STATUS_OK, size == older_size);
    }
    struct buf record = buf_empty(KIB);
    for (unsigned field = 0; field < 6; field++) {
        buf_append_u32(&record, field < 2 ? FAILURE_CAUSE_COUNT : 0); /* a later build's cause */
    }
    buf_append_sized(&report, buf_bytes(&record));
    buf_deinit(&record);
    buf_append_sized(&report, bytes_of_text("user"));
    CHECK(health_read(buf_bytes(&report), &h) == STATUS_OK && !h.has_holds && h.holds[0] == 0);
    buf_append_u32(&report, sizeof(uint64_t));
    buf_append_u64(&report, 7);
    buf_append_text(&report, "a section of a later build");
    CHECK(health_read(buf_bytes(&report), &h) == STATUS_OK && h.holds[0] == 7 && h.holds[1] == 0);
    CHECK_EQ(h.figures[HEALTH_READS], HEALTH_FIGURE_MAX);
    CHECK(health_peer(&h, NODES).is_heard && !health_peer(&h, NODES + 1).is_heard);
    buf_clear(&report, 0);
    write_report(&(struct story){0}, LIMIT_NODES + 1, &report);
    CHECK(health_read(buf_bytes(&report), &h) == STATUS_MALFORMED);
    buf_deinit(&report);
}

TEST(a_voter_lags_by_more_than_its_distance_explains)
{
    FINDS("0", .link = {.voter_lag_ms = 1999});
    FINDS("1 replica-lags", .link = {.voter_lag_ms = 2000});
    FINDS("0", .link = {.round_trip_us = 600 * MS_US, .voter_lag_ms = 2399});
    FINDS("1 replica-lags", .link = {.round_trip_us = 600 * MS_US, .voter_lag_ms = 2400});
    struct story down = {.is_silent = true, .is_unheard = true, .link.voter_lag_ms = 9000};
    CHECK(strstr(found(down), "replica-lags") == NULL);
}

TEST(a_link_is_full_unless_it_is_loopback_or_its_window_still_grows)
{
    FINDS("0", .link = {.full_ms = 2999});
    FINDS("1 link-full", .link = {.full_ms = 3000, .kbit_per_s = 99999});
    FINDS("0", .link = {.round_trip_us = 999, .full_ms = 3000, .kbit_per_s = 100000});
    FINDS("1 link-full", .link = {.round_trip_us = 1000, .full_ms = 3000, .kbit_per_s = 100000});
    FINDS("1 link-full", .link = {.full_ms = 3000, .kbit_per_s = 100000}, .host = "other");
    FINDS("0", .link = {.round_trip_us = 400 * MS_US, .full_ms = 6399});
    FINDS("1 link-full", .link = {.round_trip_us = 400 * MS_US, .full_ms = 6400});
}

#define FIGURES(...) .figures = ((const uint64_t[HEALTH_FIGURE_COUNT]){__VA_ARGS__})

static void check_cause(enum failure_cause cause,
                        const char *id,
                        uint32_t note_from,
                        uint32_t warning_from,
                        uint32_t lasts_ms)
{
    char note[64];
    char worst[64];
    uint32_t many = warning_from > 0 ? warning_from : UINT32_MAX;
    (void)snprintf(note, sizeof note, "0 %s", id);
    (void)snprintf(worst, sizeof worst, "%d %s", warning_from > 0, id);
    FINDS("0", .cause = cause, .failures.count = note_from - 1);
    FINDS(many > note_from ? note : "0", .cause = cause, .failures.count = many - 1);
    FINDS(worst, .cause = cause, .failures = {.count = many, .age_ms = lasts_ms / 2 - 1});
    FINDS(note, .cause = cause, .failures = {.count = many, .age_ms = lasts_ms / 2});
    FINDS("0", .cause = cause, .failures = {.count = many, .age_ms = lasts_ms});
}

TEST(each_cause_of_failures_has_a_finding_that_ends)
{
#define CAUSE(name, finding, note_from, warning_from, lasts_s, what)                               \
    check_cause(FAILURE_##name, finding, note_from, warning_from, SECOND_MS *(lasts_s));
#include "planning/doctor/failures.def"
    FINDS("1 logins-fail", .more_nodes = 2, .cause = FAILURE_LOGIN, .failures.count = 4);
    FINDS("2 loading",
          .cause = FAILURE_UNAVAILABLE,
          .failures.count = 9,
          FIGURES([HEALTH_IS_LOADING] = 1));
}

TEST(each_error_has_its_cause)
{
#define REPLY(start, cause, findings)                                                              \
    CHECK(failure_cause_of_error(bytes_of_text(start " x")) == FAILURE_##cause);
#include "base/protocol/error_texts.h"
#include "planning/doctor/failures.def"
    CHECK(failure_cause_of_error(bytes_of_text(ERROR_EXEC_ABORTED "NOPERM x")) == FAILURE_RIGHTS);
    CHECK(failure_cause_of_error(bytes_of_text("")) == FAILURE_MISTAKE);
}

TEST(rare_failures_never_add_up)
{
    static struct failures all;
    struct failure failure = {.reason = bytes_of_text("a\x1b")};
    for (uint64_t ms = 0; ms < 1000000; ms += 25000) {
        failures_add(&all, FAILURE_LOGIN, &failure, ms);
        CHECK_EQ(failures_summarize(&all, FAILURE_LOGIN, ms).count, MIN(ms / 25000 + 1, 3u));
        CHECK_EQ(failures_summarize(&all, FAILURE_LOGIN, ms + 59999).count, 1u);
        CHECK_EQ(failures_summarize(&all, FAILURE_LOGIN, ms + 60000).count, 0u);
    }
    CHECK_TEXT(all.of[FAILURE_LOGIN].reason, "a?");
}

#define CLIENTS(count, files)                                                                      \
    .figure = HEALTH_SERVER_CLIENTS, .value = (count),                                             \
    FIGURES([HEALTH_MAXCLIENTS] = 1000, [HEALTH_FILE_CLIENTS] = (files))

TEST(the_advice_for_maxclients_fits_the_files)
{
    FINDS("0", CLIENTS(900, 5000));
    FINDS("1 maxclients-reached", CLIENTS(901, 5000), .mend = "SET maxclients 2000`");
    FINDS("1 maxclients-reached", CLIENTS(1000, 1500), .mend = "SET maxclients 1500`");
    FINDS("2 maxclients-reached", CLIENTS(1000, 1000), .failures.count = 1, .mend = "-n 4000`");
}

#define AT_LIMIT(text)                                                                             \
    .cause = FAILURE_LIMIT, .failures = {.count = 1, .last.reason = bytes_of_text(text)}

TEST(a_limit_that_grows_with_maxclients_gets_its_figure)
{
    FINDS("1 limit-reached",
          CLIENTS(1, 15000),
          AT_LIMIT("of maxclients"),
          .mend = "clients 15000`");
    FINDS("1 limit-reached", CLIENTS(1, 10000), AT_LIMIT("of maxclients"), .mend = "-n 22000`");
    FINDS("1 limit-reached", CLIENTS(1, 15000), AT_LIMIT("users"), .mend = "Free what");
}

TEST(a_full_disk_names_what_the_whole_server_needs)
{
    FINDS("2 disk-full",
          FIGURES([HEALTH_IS_DISK_FULL] = 1,
                  [HEALTH_SIBLINGS] = 2,
                  [HEALTH_DISK_RESUME_BYTES] = 70 * MIB),
          .what = "again with 141 MiB free");
    FINDS("2 disk-full",
          FIGURES([HEALTH_IS_DISK_FULL] = 1, [HEALTH_DISK_RESUME_BYTES] = 9),
          .what = "quota");
}

TEST(ports_that_are_missing_or_lead_astray)
{
    uint64_t zookeeper = 1 | 1u << HEALTH_PORT_ZOOKEEPER;
    FINDS("0", .figure = HEALTH_PORTS, .value = zookeeper); /* The others are older builds. */
    FINDS("1 port-missing",
          FIGURES([HEALTH_PORTS] = 1),
          .figure = HEALTH_PORTS,
          .value = zookeeper);
    FINDS("0 port-missing",
          FIGURES([HEALTH_PORTS] = zookeeper),
          .figure = HEALTH_PORTS,
          .value = 1);
    FINDS("1 port-missing",
          FIGURES([HEALTH_PORTS] = zookeeper | 1u << ENDPOINT_CLUSTER),
          .figure = HEALTH_PORTS,
          .value = 1,
          .what = "--listen-cluster-clients and --listen-zookeeper");
    FINDS("1 address-unusable", .endpoint_problem = "refused");
    FINDS("0 port-unreachable", .endpoint_problem = "refused", .more_nodes = 2);
    FINDS("0", .cluster_endpoint = "gate:1");
    FINDS("1 address-unusable", .cluster_endpoint = "gate:1", .more_nodes = 1);
}

TEST(a_delta_is_overdue_after_five_minutes_and_ten_intervals)
{
    FINDS("0", FIGURES([HEALTH_DELTA_AGE_MS] = FORTNIGHT_MS));
    FINDS("0", FIGURES([HEALTH_DELTA_EVERY_MS] = 1, [HEALTH_DELTA_AGE_MS] = 300000));
    FINDS("1 delta-old", FIGURES([HEALTH_DELTA_EVERY_MS] = 1, [HEALTH_DELTA_AGE_MS] = 300001));
    FINDS("0", FIGURES([HEALTH_DELTA_EVERY_MS] = 60000, [HEALTH_DELTA_AGE_MS] = 600000));
    FINDS("1 delta-old",
          FIGURES([HEALTH_DELTA_EVERY_MS] = 60000, [HEALTH_DELTA_AGE_MS] = 600001),
          .what = "600 s");
    /* One replica that lags does not make the delta old. */
    FINDS("0",
          FIGURES([HEALTH_DELTA_EVERY_MS] = 1),
          .figure = HEALTH_DELTA_AGE_MS,
          .value = FORTNIGHT_MS);
}

TEST(a_standby_is_behind_after_five_minutes)
{
    FINDS("0 standby",
          FIGURES([HEALTH_IS_STANDBY] = 1, [HEALTH_STANDBY_AGE_MS] = 300000),
          .what = "300 s old");
    FINDS("0 standby",
          FIGURES([HEALTH_IS_STANDBY] = 1,
                  [HEALTH_LIMIT_BYTES] = 100,
                  [HEALTH_LIMIT_USED_BYTES] = 110));
    FINDS("1 standby-over-limit standby",
          FIGURES([HEALTH_IS_STANDBY] = 1,
                  [HEALTH_LIMIT_BYTES] = 100,
                  [HEALTH_LIMIT_USED_BYTES] = 111));
    FINDS("2 switchover-unfinished",
          FIGURES([HEALTH_IS_STANDBY] = 1, [HEALTH_IS_SWITCHING_OVER] = 1));
    FINDS("1 source-lost-writes standby",
          FIGURES([HEALTH_IS_STANDBY] = 1, [HEALTH_REFUSES_LOSS] = 1));
    FINDS("1 standby-behind", FIGURES([HEALTH_IS_STANDBY] = 1, [HEALTH_STANDBY_AGE_MS] = 300001));
}
