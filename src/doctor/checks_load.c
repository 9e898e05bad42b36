/* These checks look at what the clients do. Each needs a rate, so that a trickle is no finding. */
#include "base/escape.h"
#include "doctor/checks.h"

#define HOT_KEY_RATE 500u
#define HOT_KEY_PERCENT 30u
#define CROSSING_RATE 100u
#define CROSSING_PERCENT 50u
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
