/* Command line of the simulator. Each seed runs in a process of its own, unless it is traced. */
#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"
#include "sim/run.h"

#define REPORT_BYTES_MAX (16u * MIB)
#define SEED_SECONDS_MAX 180u
#define SPAN_MAX 100000000u
/* Two failures count as the same if so many of their first letters are. */
#define FAILURE_LETTERS 24u

/* A child process leaves its results in this memory, which it shares with its parent. */
static struct {
    struct run_result result;
    uint64_t cpu_ms;
    struct coverage coverage;
} * shared;

struct arguments {
    struct recipe demands; /* Its rows must be on, and its seed is the first. */
    uint64_t without;
    uint64_t count;
};

static int usage(const char *problem)
{
    (void)fprintf(stderr,
                  "dougong-sim: %s\n"
                  "usage: dougong-sim run --seed N [--trace]\n"
                  "       dougong-sim suite|hash --from A --count N\n"
                  "       dougong-sim rows       lists the plans, the rows and their conflicts\n"
                  "These overrule the seed:\n"
                  "  --with A,B  --without C  --only A,B|none    rows\n"
                  "  --plan NAME\n"
                  "  --layout loopback|zones|regions|far|uneven|distant\n"
                  "  --older LEVEL                               that of older builds\n",
                  problem);
    return 2;
}

static bool parse_number(const char *text, uint64_t most, uint64_t *out)
{
    int64_t value = 0;
    bool is_number = bytes_to_i64(bytes_of_text(text), &value) && value >= 0;
    *out = (uint64_t)value;
    return is_number && *out <= most;
}

/* The name of a row stands for the plan `swarm` with that row. */
static bool parse_plan(const char *text, struct recipe *out)
{
    for (out->plan = 0; out->plan < PLAN_KIND_COUNT; out->plan++) {
        if (strcmp(text, plan_name(out->plan)) == 0) {
            return true;
        }
    }
    out->plan = PLAN_SWARM;
    return rows_parse(text, &out->rows);
}

static bool parse_layout(const char *text, struct arguments *a)
{
    for (enum layout_kind kind = 0; kind <= LAYOUT_DISTANT; kind++) {
        if (strcmp(text, layout_name(kind)) == 0) {
            *(kind == LAYOUT_LOOPBACK ? &a->without : &a->demands.rows) |= WITH(DISTANCE);
            a->demands.layout = kind == LAYOUT_LOOPBACK ? LAYOUT_DISTANT : kind;
            return true;
        }
    }
    return false;
}

static bool parse_option(const char *name, const char *value, struct arguments *a)
{
    struct recipe *d = &a->demands;
    if (strcmp(name, "--seed") == 0 || strcmp(name, "--from") == 0) {
        return parse_number(value, INT64_MAX, &d->seed);
    }
    if (strcmp(name, "--older") == 0) {
        d->rows |= WITH(UPGRADE);
        return parse_number(value, LEVEL_NEWEST - 1, &d->older_level);
    }
    if (strcmp(name, "--only") == 0) {
        a->without = ROWS_ALL;
        return rows_parse(value, &d->rows);
    }
    return (strcmp(name, "--count") == 0 && parse_number(value, SPAN_MAX, &a->count)) ||
           (strcmp(name, "--with") == 0 && rows_parse(value, &d->rows)) ||
           (strcmp(name, "--without") == 0 && rows_parse(value, &a->without)) ||
           (strcmp(name, "--plan") == 0 && parse_plan(value, d)) ||
           (strcmp(name, "--layout") == 0 && parse_layout(value, a));
}

/* ---- one seed -------------------------------------------------------------------------------- */

static void run_here(const struct recipe *recipe, bool is_explained)
{
    struct buf report = buf_empty(REPORT_BYTES_MAX);
    shared->result = run_seed(recipe, &shared->coverage, &report);
    if (shared->result.is_failed && is_explained && report.size > 0) {
        (void)fwrite(report.data, 1, report.size, stdout);
    }
    buf_deinit(&report);
}

static void note_assertion(const char *text)
{
    struct run_result *r = &shared->result;
    (void)snprintf(r->failure, sizeof r->failure, "%.*s", (int)strcspn(text, "\n"), text);
}

static uint64_t ms_of(struct timeval time)
{
    return (uint64_t)(time.tv_sec * 1000 + time.tv_usec / 1000);
}

/* A failed assertion, a leak or an endless loop ends only the child. */
static struct run_result run_apart(const struct recipe *recipe, bool is_explained)
{
    struct run_result *r = &shared->result;
    *r = (struct run_result){.is_failed = true};
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        (void)setrlimit(RLIMIT_CPU, &(struct rlimit){SEED_SECONDS_MAX, SEED_SECONDS_MAX + 1});
        assert_report_to(note_assertion);
        run_here(recipe, is_explained);
        exit(0);
    }
    int status = 0;
    struct rusage used;
    if (pid < 0 || wait4(pid, &status, 0, &used) != pid) {
        perror("fork");
        exit(1);
    }
    shared->cpu_ms = ms_of(used.ru_utime) + ms_of(used.ru_stime);
    r->is_failed |= status != 0;
    if (r->is_failed && r->failure[0] == '\0') {
        (void)snprintf(r->failure,
                       sizeof r->failure,
                       WIFSIGNALED(status) ? "signal %d" : "exit status %d (see above)",
                       WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    }
    return *r;
}

static void print_result(const struct recipe *recipe, const struct run_result *r)
{
    (void)printf("%s seed=%" PRIu64, r->is_failed ? "FAIL" : "ok", recipe->seed);
    (void)printf(" plan=%s", plan_name(recipe->plan));
    if (r->is_failed) {
        rows_print(" rows=", recipe->rows);
        (void)printf(" %s\n", r->failure);
        return;
    }
    rows_print(" active=", r->active_rows);
    rows_print(" idle=", recipe->rows & ~r->active_rows);
    if ((r->active_rows & WITH(UPGRADE)) != 0) {
        (void)printf(" older=%u", r->older_level);
    }
    (void)printf(" nodes=%u groups=%" PRIu32, r->nodes, r->groups);
    (void)printf(" layout=%s", layout_name(r->layout.kind));
    (void)printf(" round_trip_ms=%" PRIu64, r->layout.round_trip_us / MS_US);
    (void)printf(" virtual_s=%" PRIu64 " events=%" PRIu64, r->virtual_us / SECOND_US, r->events);
    (void)printf(" ops=%" PRIu64 " faults=%" PRIu64, r->operations, r->faults);
    (void)printf(" leader_changes=%" PRIu64 " cpu_ms=%" PRIu64, r->leader_changes, shared->cpu_ms);
    (void)printf(" hash=%016" PRIx64 "\n", r->hash);
}

/* ---- shrinking ------------------------------------------------------------------------------- */

/* Shrinking a long seed with many rows can take minutes, so no run begins after this time. */
#define SUITE_SHRINK_SECONDS 30

static const char *next_letter(const char *text)
{
    while (*text != '\0' && !isalpha((unsigned char)*text)) {
        text++;
    }
    return text;
}

static bool is_same_failure(const char *a, const char *b)
{
    for (unsigned i = 0; i < FAILURE_LETTERS; i++, a++, b++) {
        a = next_letter(a);
        b = next_letter(b);
        if (*a != *b || *a == '\0') {
            return *a == *b;
        }
    }
    return true;
}

/* Drops one row after the other while the seed fails alike, until each that is left is needed. */
static void shrink(struct recipe recipe, const char *failure, bool has_deadline)
{
    struct coverage coverage = shared->coverage;
    time_t deadline = time(NULL) + SUITE_SHRINK_SECONDS;
    for (unsigned i = 0, kept = 0; kept < ROW_COUNT; i = (i + 1) % ROW_COUNT, kept++) {
        if (has_deadline && time(NULL) >= deadline) {
            (void)printf("    `dougong-sim run` without --trace may drop more of these rows\n");
            break;
        }
        struct recipe fewer = recipe;
        fewer.rows &= ~(UINT64_C(1) << i);
        fewer = plan_choose(&fewer, ROWS_ALL);
        if (fewer.rows != recipe.rows && run_apart(&fewer, false).is_failed &&
            is_same_failure(failure, shared->result.failure)) {
            recipe = fewer;
            kept = 0;
        }
    }
    shared->coverage = coverage;
    (void)printf("    shrunk: dougong-sim run --trace --seed %" PRIu64, recipe.seed);
    (void)printf(" --plan %s", plan_name(recipe.plan));
    rows_print(" --only ", recipe.rows);
    if ((recipe.rows & WITH(DISTANCE)) != 0 && recipe.layout != LAYOUT_DISTANT) {
        (void)printf(" --layout %s", layout_name(recipe.layout));
    }
    if ((recipe.rows & WITH(UPGRADE)) != 0 && recipe.older_level != LEVEL_NEWEST) {
        (void)printf(" --older %" PRIu64, recipe.older_level);
    }
    (void)printf("\n");
}

/* ---- commands -------------------------------------------------------------------------------- */

static int command_run(const struct arguments *a)
{
    struct recipe recipe = plan_choose(&a->demands, a->without);
    if (recipe.is_traced) {
        run_here(&recipe, true);
    }
    struct run_result result = recipe.is_traced ? shared->result : run_apart(&recipe, true);
    print_result(&recipe, &result);
    if (result.is_failed && !recipe.is_traced) {
        shrink(recipe, result.failure, false);
    }
    return result.is_failed ? 1 : 0;
}

/* Only the first failure is shrunk, and at the end, because that takes many runs. */
static int command_suite(struct arguments *a, bool has_only_hashes)
{
    struct recipe first = {0};
    struct run_result of_first = {0};
    uint64_t failed = 0;
    for (uint64_t i = 0; i < a->count; i++, a->demands.seed++) {
        struct recipe recipe = plan_choose(&a->demands, a->without);
        struct run_result result = run_apart(&recipe, false);
        if (result.is_failed && failed++ == 0) {
            first = recipe;
            of_first = result;
        }
        if (has_only_hashes) {
            (void)printf("%" PRIu64 " %016" PRIx64 "\n", recipe.seed, result.hash);
        } else {
            print_result(&recipe, &result);
        }
    }
    if (!has_only_hashes) {
        coverage_print(&shared->coverage);
        if (failed > 0) {
            shrink(first, of_first.failure, true);
        }
        (void)printf("%" PRIu64 " passed, %" PRIu64 " failed\n", a->count - failed, failed);
    }
    return failed > 0 ? 1 : 0;
}

static int command_rows(void)
{
    for (enum plan_kind kind = 0; kind < PLAN_KIND_COUNT; kind++) {
        (void)printf("%s%s", kind == 0 ? "plans: " : ",", plan_name(kind));
    }
    (void)printf("\n");
    rows_print_table();
    return 0;
}

int main(int argc, char **argv)
{
    /* Freed memory stays in the process, because faulting it in again is a large part of a run. */
    (void)mallopt(M_MMAP_MAX, 0);
    (void)mallopt(M_TRIM_THRESHOLD, INT_MAX);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ensure(shared != MAP_FAILED);
    struct arguments a = {.demands = RECIPE_ANY(1), .count = 1};
    for (int i = 2; i < argc; i++) {
        if (strcmp(argv[i], "--trace") == 0) {
            a.demands.is_traced = true;
        } else if (++i == argc || !parse_option(argv[i - 1], argv[i], &a)) {
            char problem[128];
            (void)snprintf(problem,
                           sizeof problem,
                           "%s is unknown or has no valid value",
                           argv[i - 1]);
            return usage(problem);
        }
    }
    const char *command = argc > 1 ? argv[1] : "";
    if (plan_objection(&a.demands) != NULL) {
        return usage(plan_objection(&a.demands));
    }
    if (strcmp(command, "suite") == 0 || strcmp(command, "hash") == 0) {
        return command_suite(&a, strcmp(command, "hash") == 0);
    }
    if (strcmp(command, "rows") == 0) {
        return command_rows();
    }
    return strcmp(command, "run") == 0 ? command_run(&a) : usage("no such command");
}
