#include "snapshot/flow.h"

#include "base/assert.h"
#include "base/numbers.h"

/* A mean needs so many samples. With fewer in this time, as from monitoring, a node is idle. */
#define SAMPLES_MIN 16u
#define SAMPLES_US 300000u
/* A mean is high above 1.5 times the usual one plus this, which no client would notice. */
#define SLACK_US 200u
/* The running median moves by this fraction in a period. */
#define MEDIAN_PART 8u
/* A good period adds this fraction and a bad one halves the rate, so about 1 in 45 is bad. */
#define GROWTH_PART 64u

/* These are ordered so that the larger of two decides. */
enum verdict {
    VERDICT_NONE,
    VERDICT_USUAL,
    VERDICT_HIGH,
};

static void learn(struct latency *l, uint64_t mean_us)
{
    uint64_t step_us = l->usual_us / MEDIAN_PART + 1;
    if (l->usual_us > 0 && mean_us > l->usual_us + step_us) {
        l->usual_us += step_us;
    } else if (mean_us + step_us < l->usual_us) {
        l->usual_us -= step_us;
    } else {
        l->usual_us = mean_us;
    }
}

static enum verdict judge(struct latency *l,
                          const struct stat_stage *stage,
                          bool may_learn,
                          uint64_t now_us)
{
    enum verdict verdict = VERDICT_NONE;
    bool was_reset = stage->count < l->count || stage->sum_us < l->sum_us;
    if (!was_reset && stage->count - l->count >= SAMPLES_MIN) {
        uint64_t mean_us = (stage->sum_us - l->sum_us) / (stage->count - l->count);
        verdict = mean_us > l->usual_us + l->usual_us / 2 + SLACK_US ? VERDICT_HIGH : VERDICT_USUAL;
        if (may_learn || mean_us < l->usual_us / 2) {
            learn(l, mean_us);
        }
    } else if (!was_reset && now_us - l->since_us < SAMPLES_US) {
        return VERDICT_NONE;
    }
    l->count = stage->count;
    l->sum_us = stage->sum_us;
    l->since_us = now_us;
    return verdict;
}

void yield_init(struct yield *y, uint64_t rate_max)
{
    ensure(rate_max > YIELD_RATE_MIN);
    *y = (struct yield){.rate = rate_max, .rate_max = rate_max};
}

void yield_update(struct yield *y, const struct stats *stats, bool is_sending, uint64_t now_us)
{
    if (now_us - y->looked_us < YIELD_PERIOD_US) {
        return;
    }
    y->looked_us = now_us;
    /* Latency that stays high at the lowest rate has another cause, and becomes the usual one. */
    bool may_learn = !is_sending || y->rate == YIELD_RATE_MIN;
    enum verdict commits = judge(&y->commits, &stats->stage_commit, may_learn, now_us);
    enum verdict replies = judge(&y->replies, &stats->stage_reply, may_learn, now_us);
    enum verdict verdict = MAX(commits, replies);
    if (verdict != VERDICT_NONE) {
        y->busy_until_us = now_us + SECOND_US;
    }
    if (now_us >= y->busy_until_us) {
        y->rate = y->rate_max;
    } else if (!is_sending) {
        y->rate = YIELD_RATE_MIN; /* A transfer among clients starts slowly. */
    } else if (verdict == VERDICT_HIGH) {
        y->rate = MAX(y->rate / 2, YIELD_RATE_MIN);
    } else if (verdict == VERDICT_USUAL) {
        uint64_t more = y->rate / GROWTH_PART;
        y->rate += MIN(more, y->rate_max - y->rate);
    }
}

void throttle_update(struct throttle *t, uint64_t written, uint64_t affordable)
{
    if (t->periods < THROTTLE_PERIODS || written > t->demand) {
        t->demand = written;
    }
    t->periods = affordable < t->demand ? t->periods + 1 : 0;
    uint64_t lowest = t->demand / THROTTLE_PART;
    t->periods_stalled = affordable < lowest ? t->periods_stalled + 1 : 0;
    if (t->periods < THROTTLE_PERIODS || t->periods_stalled > THROTTLE_PERIODS) {
        t->rate = 0;
    } else if (affordable >= lowest) {
        t->rate = affordable;
    } else if (t->rate > 0) {
        t->rate = lowest; /* A period at full speed would undo the gains of many. */
    }
}

void meter_update(struct meter *m, uint64_t total, uint64_t elapsed_us)
{
    ensure(total >= m->total && elapsed_us > 0);
    uint64_t rate = (total - m->total) * SECOND_US / elapsed_us;
    m->rate = m->rate == 0 ? rate : (m->rate + rate) / 2;
    m->total = total;
}
