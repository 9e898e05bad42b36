/* This file expands figures.def twice: into a function for each value, and into the table. */
#include "node/report/figures.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/config/address.h"
#include "base/redis_id.h"
#include "base/redis_version.h"
#include "base/units.h"
#include "base/version.h"
#include "model/evict/recency.h"
#include "node/report/lines.h"
#include "node/report/series.h"
#include "planning/placement/moves.h"
#include "security/audit/log.h"

#define DAY_SECONDS 86400u

static const char *address_of(const struct readings *r)
{
    const struct listen_addresses *listen = &r->node->options.listen;
    return r->topology != NULL ? listen_either(listen, LISTEN_CLUSTER)[0] : listen_first(listen);
}

static uint32_t peers_reached(const struct cluster *c)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        count += map_has_node(c->map, n) && n != c->identity.number && cluster_reaches(c, n);
    }
    return count;
}

static uint64_t wall_us(const struct node *node)
{
    return node->admin.wall_us(node->admin.owner);
}

static uint64_t uptime_s(const struct node *node)
{
    return (env_now_us(node->env) - node->server.started_us) / SECOND_US;
}

static uint64_t loop_cpu_us(const struct node *node)
{
    return node->options.loop_cpu_us != NULL ? node->options.loop_cpu_us(node->env) : 0;
}

static double percent(uint64_t part, uint64_t whole)
{
    return whole > 0 ? 100.0 * (double)part / (double)whole : 0;
}

/* ---- the functions --------------------------------------------------------------------------- */

#define TEXT(field, help, ...)                                                                     \
    static void text_of_##field(const struct readings *r, struct buf *out)                         \
    {                                                                                              \
        struct node *node = r->node;                                                               \
        (void)node;                                                                                \
        buf_append_text(out, #field ":");                                                          \
        buf_printf(out, __VA_ARGS__);                                                              \
        buf_append_text(out, "\r\n");                                                              \
    }
#define NUMBER(field, value, help)                                                                 \
    static uint64_t value_of_##field(const struct readings *r)                                     \
    {                                                                                              \
        struct node *node = r->node;                                                               \
        (void)node;                                                                                \
        return (value);                                                                            \
    }
#define FIXED(field, text) TEXT(field, "", text)
#define SIZE(field, value, help) NUMBER(field, value, help)
#define GAUGE(field, unit, value, name, help) NUMBER(field, value, help)
#define TOTAL(field, unit, value, name, help) NUMBER(field, value, help)
#define SECTION(...)
#define LINES(...)
#define SERIES(...)
#include "node/report/figures.def"
#undef TEXT
#undef NUMBER
#undef FIXED
#undef SIZE
#undef GAUGE
#undef TOTAL
#undef SECTION
#undef LINES
#undef SERIES

/* ---- the table ------------------------------------------------------------------------------- */

#define UNIT_PLAIN .metric.unit = METRIC_PLAIN
#define UNIT_MS .metric.unit = METRIC_MS
#define UNIT_US .metric.unit = METRIC_US
#define UNIT_HUMAN UNIT_PLAIN, .style = STYLE_HUMAN
#define UNIT_FRACTION UNIT_US, .style = STYLE_FRACTION
#define FIELD(name) .field = #name, .value = value_of_##name
#define METRIC(type_, unit, name_, help_)                                                          \
    .metric.name = "dougong_" name_, .metric.help = (help_), .metric.type = METRIC_##type_,        \
    UNIT_##unit

#define SECTION(word, title_, shown_, read_, about)                                                \
    {.section = #word, .title = (title_), .shown = SHOWN_##shown_, .read = (read_)},
#define TEXT(field, ...) {.text = text_of_##field},
#define FIXED(field, value) {.text = text_of_##field},
#define NUMBER(field, value, help) {FIELD(field)},
#define SIZE(field, value, help) {FIELD(field), .style = STYLE_HUMAN},
#define LINES(write, field, help) {.text = (write)},
#define GAUGE(field, unit, value, name, help) {FIELD(field), METRIC(GAUGE, unit, name, help)},
#define TOTAL(field, unit, value, name, help)                                                      \
    {FIELD(field), METRIC(COUNTER, unit, name "_total", help)},
#define SERIES(type, unit, write, name, labels, help)                                              \
    {.series = (write), METRIC(type, unit, name, help)},

const struct figure figures[] = {
#include "node/report/figures.def"
};
const size_t figure_count = COUNT_OF(figures);
