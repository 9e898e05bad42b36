/* These checks look at how much a mistake, or the loss of a region, would cost now. */
#include "planning/doctor/checks.h"

/* A rolling restart, or the copying of files, may take so long. */
#define OVERDUE_MS ((uint64_t)300 * SECOND_MS)
#define OVERDUE_INTERVALS 10u

/* A replica may lag, so the node with the youngest figure counts. Returns NULL if none has it. */
static const uint64_t *youngest(const struct checkup *c,
                                enum health_figure is_known,
                                enum health_figure age)
{
    const uint64_t *found = NULL;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct health *h = c->nodes[n].health;
        if (map_has_node(c->map, n) && h != NULL && h->figures[is_known] != 0 &&
            (found == NULL || h->figures[age] < found[age])) {
            found = h->figures;
        }
    }
    return found;
}

static const uint64_t *of_delta(const struct checkup *c)
{
    return youngest(c, HEALTH_DELTA_EVERY_MS, HEALTH_DELTA_AGE_MS);
}

static const uint64_t *of_standby(const struct checkup *c)
{
    return youngest(c, HEALTH_IS_STANDBY, HEALTH_STANDBY_AGE_MS);
}

void summarize_deltas(const struct checkup *c, struct buf *out)
{
    const uint64_t *figures = of_delta(c);
    if (figures != NULL && figures[HEALTH_AWAITS_FIRST_DELTA] != 0) {
        buf_append_text(out, " No delta has been written since it opened.");
    } else if (figures != NULL) {
        buf_printf(out,
                   " The last delta is %" PRIu64 " s old.",
                   figures[HEALTH_DELTA_AGE_MS] / SECOND_MS);
    }
}

void check_delta_old(const struct exam *e, struct finding *f)
{
    const uint64_t *figures = of_delta(e->checkup);
    if (figures != NULL && figures[HEALTH_DELTA_AGE_MS] > OVERDUE_MS &&
        figures[HEALTH_DELTA_AGE_MS] > OVERDUE_INTERVALS * figures[HEALTH_DELTA_EVERY_MS]) {
        buf_printf(&f->what,
                   "No delta has been written for %" PRIu64 " s.",
                   figures[HEALTH_DELTA_AGE_MS] / SECOND_MS);
    }
}

/* A nightly job is seen all day, and one that has been removed is forgotten after a week. */
#define SAVE_SHOWN_MS (UINT64_C(7) * 24 * 3600 * SECOND_MS)

void check_save(const struct exam *e, struct finding *f)
{
    uint64_t age_ms = SAVE_SHOWN_MS;
    exam_each(n, e) {
        uint64_t save_ms = exam_figure(e, n, HEALTH_SAVE_MS);
        uint64_t now_ms = MAX(exam_figure(e, n, HEALTH_TIME_MS), save_ms);
        age_ms = save_ms != 0 ? MIN(age_ms, now_ms - save_ms) : age_ms;
    }
    if (age_ms < SAVE_SHOWN_MS && of_delta(e->checkup) == NULL) {
        buf_printf(&f->what,
                   "A client has sent SAVE or BGSAVE %" PRIu64 " s ago, which made no backup.",
                   age_ms / SECOND_MS);
    }
}

static void describe_standby(const struct exam *e, struct finding *f, bool is_overdue)
{
    const uint64_t *figures = of_standby(e->checkup);
    if (figures != NULL && figures[HEALTH_IS_SWITCHING_OVER] == 0 &&
        (figures[HEALTH_STANDBY_AGE_MS] > OVERDUE_MS) == is_overdue) {
        buf_printf(&f->what,
                   "The cluster is a standby, whose data is %" PRIu64 " s old.",
                   figures[HEALTH_STANDBY_AGE_MS] / SECOND_MS);
    }
}

void check_standby(const struct exam *e, struct finding *f)
{
    describe_standby(e, f, false);
}

void check_standby_behind(const struct exam *e, struct finding *f)
{
    describe_standby(e, f, true);
}

void check_source_loss(const struct exam *e, struct finding *f)
{
    const uint64_t *figures = of_standby(e->checkup);
    if (figures != NULL && figures[HEALTH_REFUSES_LOSS] != 0) {
        buf_append_text(&f->what,
                        "The standby has stopped, because its source may have lost writes.");
    }
}

void check_switchover(const struct exam *e, struct finding *f)
{
    const uint64_t *figures = of_standby(e->checkup);
    if (figures != NULL && figures[HEALTH_IS_SWITCHING_OVER] != 0) {
        buf_printf(&f->what,
                   "A switch-over stopped all writes %" PRIu64 " s ago, and has not finished.",
                   figures[HEALTH_STANDBY_AGE_MS] / SECOND_MS);
    }
}
