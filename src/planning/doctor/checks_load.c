/* These checks look at what the clients do. Each needs a rate, so that a trickle is no finding. */
#include "base/core_budget.h"
#include "base/escape.h"
#include "base/level.h"
#include "planning/doctor/checks.h"
#include "planning/placement/splits.h"

#define HOT_KEY_RATE 500u
#define HOT_KEY_PERCENT 30u
#define CROSSING_RATE 100u
#define CROSSING_PERCENT 50u
#define BUSY_RATE 100u
#define IDLE_CORES_PERCENT 33u
/* With fewer clients for each node, the further hops cost more than the cores gain. */
#define CLIENTS_PER_NODE 16u
/* This is twice the default request timeout. */
#define TRANSACTION_AGE_MS 10000u

static uint64_t sum_of(const struct exam *e, enum health_figure figure)
{
    uint64_t sum = 0;
    exam_each(n, e) {
        sum += exam_figure(e, n, figure);
    }
    return sum;
}

static unsigned percent_of(uint64_t part, uint64_t whole)
{
    return part >= whole ? 100 : (unsigned)(100.0 * (double)part / (double)whole);
}

/* The slot tells keys apart whose names are withheld. */
static uint64_t rate_in_cluster(const struct exam *e, const struct health *h)
{
    uint64_t rate = 0;
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_HOT_KEY_SLOT) == h->figures[HEALTH_HOT_KEY_SLOT] &&
            bytes_equal(exam_health(e, n)->hot_key, h->hot_key)) {
            rate += exam_figure(e, n, HEALTH_HOT_KEY_RATE);
        }
    }
    return rate;
}

void check_hot_key(const struct exam *e, struct finding *f)
{
    struct bytes key = {0};
    uint64_t highest = 0;
    exam_each(n, e) {
        uint64_t rate = rate_in_cluster(e, exam_health(e, n));
        if (rate > highest) {
            highest = rate;
            key = exam_health(e, n)->hot_key;
        }
    }
    unsigned percent = percent_of(highest, sum_of(e, HEALTH_KEY_RATE));
    if (highest < HOT_KEY_RATE || percent < HOT_KEY_PERCENT) {
        return;
    }
    if (key.size > 0) {
        buf_append_text(&f->what, "The key ");
        escape_json(&f->what, key);
    } else {
        buf_append_text(&f->what, "One key");
    }
    buf_printf(&f->what,
               " is hot: it is used %" PRIu64 " times a second, which is %u %% of all uses.",
               highest,
               percent);
}

void check_cross_group(const struct exam *e, struct finding *f)
{
    uint64_t rate = sum_of(e, HEALTH_CROSSING_RATE);
    unsigned percent = percent_of(rate, sum_of(e, HEALTH_REQUEST_RATE));
    if (rate >= CROSSING_RATE && percent >= CROSSING_PERCENT) {
        buf_printf(&f->what,
                   "About %" PRIu64
                   " requests a second, or %u %% of all, have keys in several groups.",
                   rate,
                   percent);
    }
}

void check_old_transaction(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        uint64_t age_ms = exam_figure(e, n, HEALTH_TRANSACTION_AGE_MS);
        if (age_ms >= TRANSACTION_AGE_MS) {
            finding_add(f,
                        n,
                        "has a transaction that has been open for %" PRIu64 " s",
                        age_ms / SECOND_MS);
        }
    }
}

/* ---- more nodes for idle cores --------------------------------------------------------------- */

static uint32_t count_on_host(const struct exam *e, uint32_t node)
{
    const char *host = map_node(e->map, node)->profile.host;
    uint32_t count = 1;
    exam_each(n, e) {
        count +=
            n != node && host[0] != '\0' && strcmp(map_node(e->map, n)->profile.host, host) == 0;
    }
    return count;
}

/* Returns by what factor `--nodes auto` multiplies a server's nodes, if it has its host to itself.
 */
static double growth_of(const struct exam *e, uint32_t node)
{
    uint32_t now = count_on_host(e, node);
    uint32_t then = cores_nodes((uint32_t)exam_figure(e, node, HEALTH_CORES));
    bool has_neighbours = now > 1 && now > exam_figure(e, node, HEALTH_SIBLINGS);
    return has_neighbours || then < now ? 1 : (double)then / now;
}

static bool is_busy(const struct exam *e, uint32_t node)
{
    return exam_figure(e, node, HEALTH_LOOP_PERCENT) > SPLITS_BUSY_PERCENT;
}

static bool has_idle_cores(const struct exam *e, uint32_t node)
{
    return growth_of(e, node) > 1 &&
           percent_of(exam_figure(e, node, HEALTH_IDLE_CORES),
                      exam_figure(e, node, HEALTH_CORES)) >= IDLE_CORES_PERCENT;
}

/* The samples behind HEALTH_NODES_TO_GAIN fade slowly, and would miss a key that has become hot. */
static bool is_mostly_one_key(const struct exam *e, uint32_t node)
{
    uint64_t rate = exam_figure(e, node, HEALTH_HOT_KEY_RATE);
    return rate >= HOT_KEY_RATE &&
           percent_of(rate, exam_figure(e, node, HEALTH_KEY_RATE)) >= HOT_KEY_PERCENT;
}

/* Splits cannot be undone, so the advice is given only where it will help. */
static bool would_more_nodes_help(const struct exam *e)
{
    uint64_t needed = 0;
    double nodes = 0.5; /* This rounds the sum. */
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_LEVEL) < LEVEL_HOSTS ||
            exam_figure(e, n, HEALTH_SCRIPT_AGE_MS) >= SECOND_MS || is_mostly_one_key(e, n) ||
            (is_busy(e, n) && !has_idle_cores(e, n))) {
            return false;
        }
        needed = MAX(needed, exam_figure(e, n, HEALTH_NODES_TO_GAIN));
        nodes += growth_of(e, n);
    }
    return needed > 0 && (uint64_t)nodes >= needed && sum_of(e, HEALTH_REQUEST_RATE) >= BUSY_RATE &&
           sum_of(e, HEALTH_CLIENTS) >= (uint64_t)nodes * CLIENTS_PER_NODE &&
           e->checkup->report_count >= map_count_nodes(e->map);
}

void check_idle_cores(const struct exam *e, struct finding *f)
{
    if (!would_more_nodes_help(e)) {
        return;
    }
    exam_each(n, e) {
        uint64_t cores = exam_figure(e, n, HEALTH_CORES);
        if (is_busy(e, n)) {
            finding_add(f,
                        n,
                        "is %" PRIu64 " %% busy while %" PRIu64 " of its %" PRIu64
                        " cores are idle; they suit --nodes %" PRIu32,
                        exam_figure(e, n, HEALTH_LOOP_PERCENT),
                        exam_figure(e, n, HEALTH_IDLE_CORES),
                        cores,
                        cores_nodes((uint32_t)cores));
        }
    }
}
