/* Command line of the simulator. Each seed of a suite runs in a process of its own. */
#include <inttypes.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"
#include "sim/summary.h"

#define POINTS_MAX 1024u
#define REPORT_BYTES_MAX (16u * MIB)
#define SEED_SECONDS_MAX 180u
#define SPAN_MAX 100000000u

/* The results of a child process, in memory shared with the parent. */
struct child_report {
    bool is_finished;
    struct run_result result;
    uint64_t point_count[POINTS_MAX];
};

struct arguments {
    uint64_t seed;
    uint64_t from;
    uint64_t count;
    enum plan_kind plan; /* PLAN_KIND_COUNT lets the seed choose */
    enum layout_kind layout;
    uint64_t older_level; /* LEVEL_NEWEST lets the seed choose */
    bool is_trace_printed;
};

static int usage(void)
{
    (void)fputs("usage: dougong-sim run --seed N [--trace]\n"
                "       dougong-sim suite --from A --count N\n"
                "       dougong-sim hash --from A --count N\n"
                "each with --plan NAME: not the plan that the seed says\n"
                "and --layout loopback|zones|regions|far|uneven|distant: nor its layout\n"
                "and --older LEVEL: with older builds of that level\n",
                stderr);
    return 2;
}

static bool parse_number(const char *text, uint64_t *out)
{
    int64_t value = 0;
    if (text == NULL || !bytes_to_i64(bytes_of_text(text), &value) || value < 0) {
        return false;
    }
    *out = (uint64_t)value;
    return true;
}

static bool parse_plan(const char *text, enum plan_kind *out_plan)
{
    for (unsigned i = 0; text != NULL && i < PLAN_KIND_COUNT; i++) {
        if (strcmp(text, plan_name((enum plan_kind)i)) == 0) {
            *out_plan = (enum plan_kind)i;
            return true;
        }
    }
    return false;
}

static bool parse_layout(const char *text, enum layout_kind *out_layout)
{
    for (unsigned i = 0; text != NULL && i <= LAYOUT_ANY; i++) {
        if (strcmp(text, layout_name((enum layout_kind)i)) == 0) {
            *out_layout = (enum layout_kind)i;
            return true;
        }
    }
    return false;
}

static bool parse_arguments(int argc, char **argv, struct arguments *out)
{
    *out = (struct arguments){
        .seed = 1,
        .from = 1,
        .count = 1,
        .plan = PLAN_KIND_COUNT,
        .layout = LAYOUT_ANY,
        .older_level = LEVEL_NEWEST,
    };
    for (int i = 2; i < argc; i++) {
        const char *next = i + 1 < argc ? argv[i + 1] : NULL;
        bool is_good = false;
        if (strcmp(argv[i], "--trace") == 0) {
            out->is_trace_printed = true;
            continue;
        }
        if (strcmp(argv[i], "--seed") == 0) {
            is_good = parse_number(next, &out->seed);
        } else if (strcmp(argv[i], "--from") == 0) {
            is_good = parse_number(next, &out->from);
        } else if (strcmp(argv[i], "--plan") == 0) {
            is_good = parse_plan(next, &out->plan);
        } else if (strcmp(argv[i], "--layout") == 0) {
            is_good = parse_layout(next, &out->layout);
        } else if (strcmp(argv[i], "--older") == 0) {
            is_good = parse_number(next, &out->older_level) && out->older_level < LEVEL_NEWEST;
        } else if (strcmp(argv[i], "--count") == 0) {
            is_good = parse_number(next, &out->count) && out->count <= SPAN_MAX;
        }
        if (!is_good) {
            return false;
        }
        i++;
    }
    return true;
}

static uint64_t crashes(const struct run_result *r)
{
    return r->fault_count[SIM_FAULT_KILL] + r->fault_count[SIM_FAULT_POWER_LOSS] +
           r->fault_count[SIM_FAULT_CRASH_IN_START];
}

static void print_layout(const struct layout *l)
{
    (void)printf(" layout=%s round_trip_ms=%" PRIu64 " mbit=%" PRIu64,
                 layout_name(l->kind),
                 l->round_trip_us / MS_US,
                 l->bytes_per_s / SIM_MBIT);
}

/* ---- run ------------------------------------------------------------------------------------- */

static int command_run(const struct arguments *a)
{
    struct buf report;
    buf_init(&report, REPORT_BYTES_MAX);
    struct run_result r;
    run_seed(a->seed,
             a->plan,
             a->layout,
             (unsigned)a->older_level,
             a->is_trace_printed,
             &r,
             &report);
    if (r.is_failed) {
        (void)fwrite(report.data, 1, report.size, stdout);
    }
    buf_deinit(&report);
    if (r.is_failed) {
        (void)printf("FAIL seed=%" PRIu64 " %s\n", a->seed, r.failure);
    }
    (void)printf("%s seed=%" PRIu64 " plan=%s nodes=%u groups=%" PRIu32 " virtual_s=%" PRIu64
                 ".%03" PRIu64 " events=%" PRIu64 " ops=%" PRIu64 " refused=%" PRIu64
                 " unknown=%" PRIu64 " undecided=%" PRIu64 " boots=%" PRIu64
                 " leader_changes=%" PRIu64 " snapshots=%" PRIu64 " released=%" PRIu64
                 " segments_max=%" PRIu64 " no_space=%" PRIu64 " reads_when_full=%" PRIu64
                 " failover_ms=%" PRIu64 " deals=%" PRIu64 " changed=%" PRIu64 " failed=%" PRIu64
                 " orphans=%" PRIu64 " orphans_ms=%" PRIu64 " dying=%" PRIu64 " slow_reads=%" PRIu64
                 " write_ms=%" PRIu64 " large=%" PRIu64 " heavy=%" PRIu64 " light_ms=%" PRIu64
                 " followed=%" PRIu64 " locks=%" PRIu64 " fenced_writes=%" PRIu64,
                 r.is_failed ? "failed" : "ok",
                 a->seed,
                 plan_name(r.kind),
                 r.nodes,
                 r.groups,
                 r.virtual_us / SECOND_US,
                 r.virtual_us % SECOND_US / MS_US,
                 r.events,
                 r.operations,
                 r.refused,
                 r.unknown,
                 r.undecided,
                 r.boots,
                 r.leader_changes,
                 r.snapshots,
                 r.segments_released,
                 r.segments_max,
                 r.no_space,
                 r.reads_when_full,
                 r.failover_us / MS_US,
                 r.deals,
                 r.deals_changed,
                 r.deals_failed,
                 r.orphans,
                 r.orphans_us / MS_US,
                 r.dying_clients,
                 r.slow_reads,
                 r.slow_reads_write_us / MS_US,
                 r.large,
                 r.heavy,
                 r.heavy_write_us / MS_US,
                 r.followed,
                 r.locks,
                 r.fenced_writes);
    print_layout(&r.layout);
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, sim_fault_name((enum sim_fault)i), r.fault_count[i]);
    }
    (void)printf(" hash=%016" PRIx64 "\n", r.hash);
    return r.is_failed ? 1 : 0;
}

/* ---- suite ----------------------------------------------------------------------------------- */

struct point_walk {
    struct child_report *shared;
    uint64_t *totals;
    unsigned at;
};

static void point_save(void *ctx, const struct coverage_point *point)
{
    struct point_walk *walk = ctx;
    ensure(walk->at < POINTS_MAX);
    walk->shared->point_count[walk->at++] = point->count;
}

static void point_print(void *ctx, const struct coverage_point *point)
{
    struct point_walk *walk = ctx;
    if (walk->totals[walk->at++] == 0) {
        (void)printf("not reached: %s\n", point->what);
    }
}

/* Runs one seed in the child. A failed assertion aborts it; an endless loop hits the CPU limit. */
static _Noreturn void child_run(const struct arguments *a, struct child_report *shared)
{
    struct rlimit limit = {.rlim_cur = SEED_SECONDS_MAX, .rlim_max = SEED_SECONDS_MAX + 1};
    (void)setrlimit(RLIMIT_CPU, &limit);
    struct buf report;
    buf_init(&report, REPORT_BYTES_MAX);
    run_seed(a->seed,
             a->plan,
             a->layout,
             (unsigned)a->older_level,
             false,
             &shared->result,
             &report);
    buf_deinit(&report);
    struct point_walk walk = {.shared = shared};
    reached_each(point_save, &walk);
    shared->is_finished = true;
    exit(0); /* a sanitizer's leak check may still fail the process */
}

/* Fills in result.failure if the child did not exit normally. */
static void judge_child(int wait_status, struct child_report *shared)
{
    struct run_result *r = &shared->result;
    if (WIFEXITED(wait_status) && WEXITSTATUS(wait_status) == 0 && shared->is_finished) {
        return;
    }
    r->is_failed = true;
    if (WIFSIGNALED(wait_status)) {
        (void)snprintf(r->failure, sizeof r->failure, "signal %d", WTERMSIG(wait_status));
    } else {
        (void)snprintf(r->failure,
                       sizeof r->failure,
                       "exit status %d after the run (see above)",
                       WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -1);
    }
}

static bool run_child(const struct arguments *a, struct child_report *shared)
{
    memset(shared, 0, sizeof *shared);
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        child_run(a, shared);
    }
    int wait_status = 0;
    if (pid < 0 || waitpid(pid, &wait_status, 0) != pid) {
        perror("fork");
        return false;
    }
    judge_child(wait_status, shared);
    return true;
}

static struct child_report *map_shared(void)
{
    void *memory = mmap(NULL,
                        sizeof(struct child_report),
                        PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS,
                        -1,
                        0);
    return memory != MAP_FAILED ? memory : NULL;
}

static void print_suite_line(uint64_t seed, const struct run_result *r)
{
    if (r->is_failed) {
        (void)printf("FAIL seed=%" PRIu64 " %s\n", seed, r->failure);
        return;
    }
    (void)printf("ok seed=%" PRIu64 " plan=%s nodes=%u groups=%" PRIu32 " ops=%" PRIu64
                 " faults=%" PRIu64 " crashes=%" PRIu64 " leader_changes=%" PRIu64,
                 seed,
                 plan_name(r->kind),
                 r->nodes,
                 r->groups,
                 r->operations,
                 r->faults,
                 crashes(r),
                 r->leader_changes);
    print_layout(&r->layout);
    (void)printf("%s hash=%016" PRIx64 "\n", r->has_missed_goal ? " goal=missed" : "", r->hash);
}

static int command_suite(const struct arguments *a, bool hash_only)
{
    struct child_report *shared = map_shared();
    if (shared == NULL) {
        perror("mmap");
        return 1;
    }
    static uint64_t totals[POINTS_MAX];
    struct summary summary = {0};
    uint64_t failed = 0;
    for (uint64_t seed = a->from; seed < a->from + a->count; seed++) {
        struct arguments of_child = *a;
        of_child.seed = seed;
        if (!run_child(&of_child, shared)) {
            return 1;
        }
        failed += shared->result.is_failed ? 1 : 0;
        for (unsigned i = 0; i < POINTS_MAX; i++) {
            totals[i] += shared->point_count[i];
        }
        if (hash_only) {
            (void)printf("%" PRIu64 " %016" PRIx64 "\n", seed, shared->result.hash);
        } else {
            print_suite_line(seed, &shared->result);
            summary_add(&summary, &shared->result);
        }
    }
    (void)munmap(shared, sizeof *shared);
    if (!hash_only) {
        struct point_walk walk = {.totals = totals};
        reached_each(point_print, &walk);
        bool is_in_vain = !summary_report(&summary, &(struct suite){a->plan, a->from, a->count});
        if (is_in_vain) {
            (void)printf("FAIL too many runs in vain\n");
        }
        (void)printf("%" PRIu64 " passed, %" PRIu64 " failed\n",
                     a->count - failed,
                     failed + (is_in_vain ? 1 : 0));
        failed += is_in_vain ? 1 : 0;
    }
    return failed > 0 ? 1 : 0;
}

int main(int argc, char **argv)
{
    /* Freed memory stays in the process, because faulting it in again is a large part of a run. */
    (void)mallopt(M_MMAP_MAX, 0);
    (void)mallopt(M_TRIM_THRESHOLD, INT_MAX);
    struct arguments a;
    if (argc < 2 || !parse_arguments(argc, argv, &a)) {
        return usage();
    }
    if (strcmp(argv[1], "run") == 0) {
        return command_run(&a);
    }
    if (strcmp(argv[1], "suite") == 0) {
        return command_suite(&a, false);
    }
    if (strcmp(argv[1], "hash") == 0) {
        return command_suite(&a, true);
    }
    return usage();
}
