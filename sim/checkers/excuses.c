#include "sim/checkers/excuses.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/units.h"

static const struct {
    const char *name;
    enum {
        ALLOWED,
        KNOWN
    } kind;
    const char *sentence;
} table[] = {
#define EXCUSE(constant, name, kind, page, sentence) {#name, kind, sentence},
#include "sim/checkers/excuses.def"
#undef EXCUSE
};

static struct excuses used;

bool excuse_if(enum excuse excuse, bool applies)
{
    used.counts[excuse] += applies;
    return applies;
}

void excuses_judge_time(enum excuse excuse, uint64_t us)
{
    used.judged_us += us;
    if (excuse != EXCUSE_COUNT) {
        used.counts[excuse]++;
        used.excused_us[excuse] += us;
    }
}

void excuses_add(struct excuses *sums)
{
    sums->judged_us += used.judged_us;
    for (unsigned i = 0; i < EXCUSE_COUNT; i++) {
        sums->counts[i] += used.counts[i];
        sums->excused_us[i] += used.excused_us[i];
    }
}

void excuses_print(const struct excuses *sums)
{
    (void)printf("excuses:");
    for (unsigned i = 0; i < EXCUSE_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, table[i].name, sums->counts[i]);
    }
    (void)printf("\nexcused ms: judged=%" PRIu64, sums->judged_us / MS_US);
    for (unsigned i = 0; i < EXCUSE_COUNT; i++) {
        if (sums->excused_us[i] > 0) {
            (void)printf(" %s=%" PRIu64, table[i].name, sums->excused_us[i] / MS_US);
        }
    }
    (void)printf("\n");
    for (unsigned i = 0; i < EXCUSE_COUNT; i++) {
        if (table[i].kind == KNOWN && sums->counts[i] > 0) {
            (void)printf("KNOWN %s: %s\n", table[i].name, table[i].sentence);
        }
    }
}
