/* These tests cover the text format of Prometheus. */
#include "base/metrics/error_counts.h"
#include "base/metrics/exposition.h"
#include "base/metrics/merge.h"
#include "harness.h"

struct page {
    struct buf text;
    struct exposition e;
    struct metric metric;
};

static void begin(struct page *p, enum metric_type type, enum metric_unit unit)
{
    p->metric = (struct metric){.name = "m", .help = "some help", .type = type, .unit = unit};
    buf_init(&p->text, SIZE_MAX / 2);
    exposition_init(&p->e, &p->text);
    exposition_begin(&p->e, &p->metric);
}

static bool has(struct page *p, const char *lines)
{
    *buf_reserve(&p->text, 1) = '\0';
    return strstr((const char *)p->text.data, lines) != NULL;
}

static void end(struct page *p)
{
    exposition_deinit(&p->e);
    buf_deinit(&p->text);
}

TEST(values_are_exact_in_each_unit)
{
    static const struct {
        enum metric_unit unit;
        uint64_t value;
        const char *line;
    } cases[] = {
        {METRIC_PLAIN, 0, "\nm 0\n"},
        {METRIC_PLAIN, UINT64_MAX, "\nm 18446744073709551615\n"},
        {METRIC_MS, 0, "\nm 0.000\n"},
        {METRIC_MS, 1000, "\nm 1.000\n"},
        {METRIC_US, 7, "\nm 0.000007\n"},
        {METRIC_US, UINT64_MAX, "\nm 18446744073709.551615\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct page p;
        begin(&p, METRIC_GAUGE, cases[i].unit);
        exposition_value(&p.e, cases[i].value);
        CHECK(has(&p, "# HELP m some help\n# TYPE m gauge\n") && has(&p, cases[i].line));
        end(&p);
    }
}

TEST(labels_stay_text_and_belong_to_one_series)
{
    struct page p;
    begin(&p, METRIC_COUNTER, METRIC_PLAIN);
    exposition_label(&p.e, "a", "x\"\n\\\xff%FF");
    exposition_label_number(&p.e, "b", 12);
    exposition_value(&p.e, 1);
    exposition_value(&p.e, 2);
    CHECK(has(&p, "counter\nm{a=\"x%22%0A%5C%FF%25FF\",b=\"12\"} 1\nm 2\n"));
    end(&p);
}

TEST(buckets_are_cumulative_and_lose_nothing_at_either_end)
{
    struct stat_stage durations = {0};
    struct page p;
    stat_stage_add(&durations, 0);
    stat_stage_add(&durations, 15);
    stat_stage_add(&durations, 17);
    stat_stage_add(&durations, 20000000);
    begin(&p, METRIC_HISTOGRAM, METRIC_US);
    exposition_label(&p.e, "a", "x");
    exposition_histogram(&p.e, &durations);
    CHECK(has(&p, "histogram\nm_bucket{a=\"x\",le=\"0.000016\"} 2\n"));
    CHECK(has(&p, "\nm_bucket{a=\"x\",le=\"0.000032\"} 3\n"));
    CHECK(has(&p, "le=\"16.777216\"} 3\nm_bucket{a=\"x\",le=\"+Inf\"} 4\n"));
    CHECK(has(&p, "\nm_sum{a=\"x\"} 20.000032\nm_count{a=\"x\"} 4\n"));
    end(&p);
}

TEST(an_error_with_a_zero_byte_makes_one_series)
{
    struct error_counts counts = {0};
    error_counts_note(&counts, bytes_of("-A\0B c\r\n", 8));
    error_counts_note(&counts, bytes_of("-A\0B c\r\n", 8));
    CHECK_EQ(counts.size, 1u);
}

#define HEAD(name) "# HELP " name " x\n# TYPE " name " gauge\n"

TEST(merged_texts_have_each_metric_once_whoever_has_its_series)
{
    struct bytes texts[] = {
        {0},
        bytes_of_text(HEAD("a") "a 1\n" HEAD("b") HEAD("c") "c{k=\"{ #\"} 2\n"),
        bytes_of_text(HEAD("a") "a 3\n" HEAD("b") "b 4\n" HEAD("c")),
    };
    struct buf merged = buf_empty(BUF_UNBOUNDED);
    metrics_merge(texts, 3, "n", &merged);
    CHECK_BYTES(buf_bytes(&merged),
                bytes_of_text("# HELP a x\n# TYPE a gauge\na{n=\"2\"} 1\na{n=\"3\"} 3\n"
                              "# HELP b x\n# TYPE b gauge\nb{n=\"3\"} 4\n"
                              "# HELP c x\n# TYPE c gauge\nc{n=\"2\",k=\"{ #\"} 2\n"));
    buf_deinit(&merged);
}
