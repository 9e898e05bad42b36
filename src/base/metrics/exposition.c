#include "base/metrics/exposition.h"

#include "base/assert.h"

/* The bounds of a histogram double from 16 microseconds to 17 seconds. */
#define BUCKET_FIRST 4u
#define BUCKET_LAST 24u
#define NUMBER_BYTES 21u /* the digits of a u64, and a point */

static const unsigned decimals_of[] = {[METRIC_PLAIN] = 0, [METRIC_MS] = 3, [METRIC_US] = 6};

/* A scrape has thousands of numbers, for which printf would take most of its time. */
static void write_number(struct buf *out, uint64_t value, enum metric_unit unit)
{
    char text[NUMBER_BYTES];
    size_t at = sizeof text;
    for (unsigned digits = 0; value > 0 || digits <= decimals_of[unit]; digits++, value /= 10) {
        if (digits > 0 && digits == decimals_of[unit]) {
            text[--at] = '.';
        }
        text[--at] = (char)('0' + value % 10);
    }
    buf_append(out, text + at, sizeof text - at);
}

void exposition_init(struct exposition *e, struct buf *out)
{
    *e = (struct exposition){.out = out};
    buf_init(&e->labels, BUF_UNBOUNDED);
}

void exposition_deinit(struct exposition *e)
{
    buf_deinit(&e->labels);
}

void exposition_begin(struct exposition *e, const struct metric *metric)
{
    static const char *const types[] = {
        [METRIC_GAUGE] = "gauge",
        [METRIC_COUNTER] = "counter",
        [METRIC_HISTOGRAM] = "histogram",
    };
    ensure(e->labels.size == 0);
    e->metric = metric;
    buf_printf(e->out, "# HELP %s %s\n", metric->name, metric->help);
    buf_printf(e->out, "# TYPE %s %s\n", metric->name, types[metric->type]);
}

/*
 * One byte that is not UTF-8 would fail the whole scrape, and the format has no escape for it. So
 * such bytes are encoded as in a URL.
 */
void exposition_label(struct exposition *e, const char *name, const char *text)
{
    buf_append_text(&e->labels, name);
    buf_append_text(&e->labels, "=\"");
    for (const uint8_t *c = (const uint8_t *)text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~' || *c == '"' || *c == '\\' || *c == '%') {
            buf_printf(&e->labels, "%%%02X", (unsigned)*c);
        } else {
            buf_append(&e->labels, c, 1);
        }
    }
    buf_append_text(&e->labels, "\",");
}

static void add_number(struct exposition *e, const char *name, uint64_t n, enum metric_unit unit)
{
    buf_append_text(&e->labels, name);
    buf_append_text(&e->labels, "=\"");
    write_number(&e->labels, n, unit);
    buf_append_text(&e->labels, "\",");
}

void exposition_label_number(struct exposition *e, const char *name, uint64_t number)
{
    add_number(e, name, number, METRIC_PLAIN);
}

static void write_line(struct exposition *e, const char *suffix, uint64_t n, enum metric_unit unit)
{
    buf_append_text(e->out, e->metric->name);
    buf_append_text(e->out, suffix);
    if (e->labels.size > 0) {
        buf_append_text(e->out, "{");
        buf_append(e->out, e->labels.data, e->labels.size - 1);
        buf_append_text(e->out, "}");
    }
    buf_append_text(e->out, " ");
    write_number(e->out, n, unit);
    buf_append_text(e->out, "\n");
}

void exposition_value(struct exposition *e, uint64_t value)
{
    ensure(e->metric->type != METRIC_HISTOGRAM);
    write_line(e, "", value, e->metric->unit);
    buf_clear(&e->labels, SIZE_MAX);
}

void exposition_histogram(struct exposition *e, const struct stat_stage *durations)
{
    ensure(e->metric->type == METRIC_HISTOGRAM && e->metric->unit == METRIC_US);
    size_t shared = e->labels.size;
    uint64_t below = 0;
    for (unsigned b = 0; b <= BUCKET_LAST; b++) {
        below += durations->buckets[b];
        if (b >= BUCKET_FIRST) {
            add_number(e, "le", (uint64_t)1 << b, METRIC_US);
            write_line(e, "_bucket", below, METRIC_PLAIN);
            e->labels.size = shared;
        }
    }
    exposition_label(e, "le", "+Inf");
    write_line(e, "_bucket", durations->count, METRIC_PLAIN);
    e->labels.size = shared;
    write_line(e, "_sum", durations->sum_us, METRIC_US);
    write_line(e, "_count", durations->count, METRIC_PLAIN);
    buf_clear(&e->labels, SIZE_MAX);
}
