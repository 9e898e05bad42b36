/* These checks look at what the nodes run on: disks, clocks, builds, hosts and certificates. */
#include <stdlib.h>

#include "base/config/address.h"
#include "planning/doctor/checks.h"
#include "planning/placement/domains.h"
#include "replication/clock/clock.h"

/* A disk is filling below twice its reserve, or below a tenth of its size up to this. */
#define FILLING_BYTES_MAX ((uint64_t)10 * KIB * MIB)
#define FILLING_PART 10u
/* A sync is slow from the first time on, or from the second if most disks are much faster. */
#define SYNC_SLOW_US (100 * MS_US)
#define SYNC_SUSPECT_US (20 * MS_US)
#define SYNC_SUSPECT_TIMES 4u
/* This is half of the skew at which leaders refuse transactions. */
#define SKEW_MS 250u
#define HOUR_MS ((uint64_t)3600 * SECOND_MS)
#define DAY_MS (24 * HOUR_MS)
#define CERTIFICATE_LEFT_MS (14 * DAY_MS)

struct spread {
    uint64_t least;
    uint64_t median;
    uint64_t most;
    size_t count;
};

static int compare_figures(const void *left, const void *right)
{
    const uint64_t *a = left;
    const uint64_t *b = right;
    return *a < *b ? -1 : *a > *b;
}

/* Leaves out the merged reports, which are of other moments. */
static struct spread spread_of(const struct exam *e, enum health_figure figure)
{
    uint64_t values[LIMIT_NODES];
    size_t count = 0;
    exam_each(n, e) {
        if (!e->checkup->nodes[n].is_merged) {
            values[count++] = exam_figure(e, n, figure);
        }
    }
    if (count == 0) {
        return (struct spread){0};
    }
    qsort(values, count, sizeof values[0], compare_figures);
    return (struct spread){values[0], values[(count - 1) / 2], values[count - 1], count};
}

/* ---- disks ----------------------------------------------------------------------------------- */

/* Returns the free space at which no finding is left, even after the reserve files are made. */
static uint64_t ample_mib(const struct exam *e, uint32_t node)
{
    uint64_t siblings = exam_figure(e, node, HEALTH_SIBLINGS);
    uint64_t most = FILLING_BYTES_MAX * MAX(siblings, 1);
    uint64_t part = exam_server_figure(e, node, HEALTH_DISK_TOTAL_BYTES) / FILLING_PART;
    uint64_t reserves = 2 * exam_server_figure(e, node, HEALTH_DISK_RESERVE_BYTES);
    part = MIN(part, most);
    return (MAX(part, reserves) + exam_server_figure(e, node, HEALTH_DISK_MISSING_BYTES)) / MIB + 1;
}

/* The figures are those of the whole server, as df(1) and its options have them. */
static void add_disk(const struct exam *e, uint32_t node, const char *state, struct finding *f)
{
    uint64_t left = exam_server_figure(e, node, HEALTH_DISK_FREE_BYTES);
    uint64_t resume = exam_server_figure(e, node, HEALTH_DISK_RESUME_BYTES);
    struct buf goal = buf_empty(BUF_UNBOUNDED);
    if (exam_figure(e, node, HEALTH_IS_DISK_FULL) == 0 || resume == 0) {
        buf_printf(&goal, "It is out of danger with %" PRIu64 " MiB free", ample_mib(e, node));
    } else if (left <= resume) {
        buf_printf(&goal,
                   "It takes writes again with %" PRIu64
                   " MiB free, and is out of danger with %" PRIu64 " MiB",
                   resume / MIB + 1,
                   ample_mib(e, node));
    } else {
        buf_printf(&goal,
                   "Writes fail despite that space, so its quota must allow %" PRIu64 " MiB more",
                   resume / MIB + 1);
    }
    finding_add(f,
                node,
                "has a disk that is %s: %" PRIu64 " of %" PRIu64
                " MiB are free, and the reserve is %" PRIu64 " MiB. %.*s",
                state,
                left / MIB,
                exam_server_figure(e, node, HEALTH_DISK_TOTAL_BYTES) / MIB,
                exam_server_figure(e, node, HEALTH_DISK_RESERVE_BYTES) / MIB,
                (int)goal.size,
                (const char *)goal.data);
    buf_deinit(&goal);
}

void check_disk_full(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_DISK_FULL) != 0) {
            add_disk(e, n, "full", f);
        }
    }
    if (exam_needs_nodes(e, f)) {
        f->severity = SEVERITY_BROKEN;
    }
}

void check_disk_filling(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t left = exam_figure(e, n, HEALTH_DISK_FREE_BYTES);
        bool is_little = left < exam_figure(e, n, HEALTH_DISK_TOTAL_BYTES) / FILLING_PART &&
                         left < FILLING_BYTES_MAX;
        bool nears_reserve = left < 2 * exam_figure(e, n, HEALTH_DISK_RESERVE_BYTES);
        if ((is_little || nears_reserve) && exam_figure(e, n, HEALTH_IS_DISK_FULL) == 0) {
            add_disk(e, n, "filling up", f);
        }
    }
}

/* A node finds its own disk slow only while it leads, so the times are compared here too. */
void check_disk_slow(const struct exam *e, struct finding *f)
{
    uint64_t usual_us = spread_of(e, HEALTH_SYNC_US).median;
    exam_each(n, e) {
        uint64_t us = exam_figure(e, n, HEALTH_SYNC_US);
        if (exam_figure(e, n, HEALTH_IS_DISK_SLOW) != 0 || us >= SYNC_SLOW_US ||
            (us >= SYNC_SUSPECT_US && us >= SYNC_SUSPECT_TIMES * usual_us)) {
            finding_add(f, n, "has a slow disk: a sync takes %" PRIu64 " ms", us / MS_US);
        }
    }
}

/* ---- clocks and certificates ----------------------------------------------------------------- */

/*
 * Nodes that agree on cluster time know their errors. Otherwise clocks are compared with each
 * other, where equal clocks differ by up to the checkup's span, so that a slow answer is never
 * taken for skew.
 */
void check_clock_skew(const struct exam *e, struct finding *f)
{
    struct spread clocks = spread_of(e, HEALTH_WALL_MS);
    struct spread times = spread_of(e, HEALTH_TIME_MS);
    uint64_t allowed_ms = (uint64_t)e->checkup->span_ms + SKEW_MS;
    exam_each(n, e) {
        uint64_t ms = exam_figure(e, n, HEALTH_WALL_MS);
        uint64_t time_ms = exam_figure(e, n, HEALTH_TIME_MS);
        bool knows = time_ms != 0 && exam_figure(e, n, HEALTH_CLOCK_STATE) == CLOCK_AGREED &&
                     times.most - times.least <= allowed_ms;
        /* Of two clocks either may be wrong, so each is compared with the other. */
        uint64_t others_ms = clocks.count == 2 ? clocks.least + clocks.most - ms : clocks.median;
        uint64_t right_ms = knows ? time_ms : others_ms;
        uint64_t off_ms = ms > right_ms ? ms - right_ms : right_ms - ms;
        bool differs = !e->checkup->nodes[n].is_merged && clocks.most - clocks.least > allowed_ms &&
                       off_ms > allowed_ms / 2;
        if (differs || (knows && off_ms > SKEW_MS)) {
            finding_add(f,
                        n,
                        "has a clock that is %.1f s %s the others",
                        (double)off_ms / SECOND_MS,
                        ms > right_ms ? "ahead of" : "behind");
        }
    }
}

void check_time_disputed(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_CLOCK_STATE) == CLOCK_DISPUTED) {
            finding_add(f, n, "cannot tell which clock is right");
        }
    }
}

void check_time_ahead(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t ms = exam_figure(e, n, HEALTH_TIME_AHEAD_MS);
        if (ms > 0) {
            finding_add(f, n, "leads a group whose time is %.1f s ahead", (double)ms / SECOND_MS);
        }
    }
}

void check_certificate(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t end_ms = exam_figure(e, n, HEALTH_CERTIFICATE_END_MS);
        uint64_t now_ms = exam_figure(e, n, HEALTH_WALL_MS);
        if (end_ms == 0 || end_ms >= now_ms + CERTIFICATE_LEFT_MS) {
            continue;
        }
        if (end_ms <= now_ms) {
            f->severity = SEVERITY_BROKEN;
            finding_add(f, n, "has a certificate that has expired");
        } else if (end_ms - now_ms < 2 * DAY_MS) {
            finding_add(f,
                        n,
                        "has a certificate that expires in %" PRIu64 " h",
                        (end_ms - now_ms) / HOUR_MS);
        } else {
            finding_add(f,
                        n,
                        "has a certificate that expires in %" PRIu64 " days",
                        (end_ms - now_ms) / DAY_MS);
        }
    }
}

void check_revoked(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_CERTIFICATE_REVOKED) != 0) {
            finding_add(f, n, "has a certificate that is revoked");
        }
    }
}

void check_crl(const struct exam *e, struct finding *f)
{
    uint64_t first_mark = 0;
    exam_each(n, e) {
        first_mark = first_mark != 0 ? first_mark : exam_figure(e, n, HEALTH_CRL_MARK);
    }
    exam_each(n, e) {
        uint64_t mark = exam_figure(e, n, HEALTH_CRL_MARK);
        uint64_t end_ms = exam_figure(e, n, HEALTH_CRL_END_MS);
        if (end_ms != 0 && end_ms < exam_figure(e, n, HEALTH_WALL_MS)) {
            finding_add(f, n, "has a CRL that is past its date");
        } else if (mark != first_mark && mark != 0) {
            finding_add(f, n, "has a CRL that differs from another node's");
        } else if (mark != first_mark && exam_figure(e, n, HEALTH_CERTIFICATE_END_MS) != 0) {
            finding_add(f, n, "has no CRL, although another node has one");
        }
    }
}

void check_unloaded_tls(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_HAS_UNLOADED_TLS) != 0) {
            finding_add(f, n, "cannot use its changed files of TLS");
        }
    }
}

/* ---- builds and hosts ------------------------------------------------------------------------ */

void check_mixed_builds(const struct exam *e, struct finding *f)
{
    uint32_t newest = exam_next(e, 0);
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_LEVEL) > exam_figure(e, newest, HEALTH_LEVEL)) {
            newest = n;
        }
    }
    const struct health *model = exam_health(e, newest);
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_OLDER) {
            finding_add(f, n, "runs an older build, which cannot be examined");
        }
    }
    exam_each(n, e) {
        const struct health *h = exam_health(e, n);
        if (h->figures[HEALTH_LEVEL] != model->figures[HEALTH_LEVEL] ||
            !bytes_equal(h->version, model->version)) {
            finding_add(f,
                        n,
                        "runs %.*s (level %" PRIu64 "), but node %" PRIu32
                        " runs %.*s (level %" PRIu64 ")",
                        (int)h->version.size,
                        (const char *)h->version.data,
                        h->figures[HEALTH_LEVEL],
                        newest,
                        (int)model->version.size,
                        (const char *)model->version.data,
                        model->figures[HEALTH_LEVEL]);
        }
    }
}

/* Returns true if the node's host has several voters of the group, and no majority is elsewhere. */
static bool has_crucial_host(const struct domains *d, const struct map_group *row, uint32_t node)
{
    uint32_t count = 0;
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        count += r->role == MAP_VOTER && d->of[DOMAIN_HOST][r->node] == d->of[DOMAIN_HOST][node];
    }
    return count > 1 && 2 * count >= map_count_voters(row);
}

/* A cluster on loopback addresses, such as that of `dougong local`, is on one host by design. */
void check_shared_host(const struct exam *e, struct finding *f)
{
    struct domains d;
    uint32_t groups[LIMIT_NODES + 1] = {0};
    domains_init(&d, e->map);
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        const struct map_group *row = &e->map->groups[g];
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            groups[r->node] += r->role == MAP_VOTER && has_crucial_host(&d, row, r->node);
        }
    }
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        const char *host = map_node(e->map, n)->profile.host;
        if (groups[n] > 0 && !address_host_is_loopback(bytes_of_text(host))) {
            finding_add(f,
                        n,
                        "shares the host %s with other copies in %" PRIu32 " of its groups",
                        host,
                        groups[n]);
        }
    }
}

void check_data_key(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t state = exam_figure(e, n, HEALTH_KEY_STATE);
        if (state == HEALTH_KEY_REPLACED) {
            finding_add(f, n, "now gets another data key than the one that opens its directory");
        } else if (state == HEALTH_KEY_MISSING) {
            finding_add(f, n, "can no longer fetch its data key, and its log says why");
        }
    }
}

void check_mixed_encryption(const struct exam *e, struct finding *f)
{
    uint32_t encrypted = exam_next(e, 0);
    while (encrypted != 0 && exam_figure(e, encrypted, HEALTH_IS_ENCRYPTED) == 0) {
        encrypted = exam_next(e, encrypted);
    }
    exam_each(n, e) {
        if (encrypted != 0 && exam_figure(e, n, HEALTH_IS_ENCRYPTED) == 0) {
            finding_add(f, n, "does not encrypt its data, but node %" PRIu32 " does", encrypted);
        }
    }
}
