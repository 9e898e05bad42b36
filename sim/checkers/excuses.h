/*
 * This counts how often the checkers have needed each excuse of excuses.def. Like coverage points,
 * the counts belong to the process, so they include the second cluster of a run.
 */
#ifndef SIM_CHECKERS_EXCUSES_H
#define SIM_CHECKERS_EXCUSES_H

#include <stdbool.h>
#include <stdint.h>

enum excuse {
#define EXCUSE(constant, ...) EXCUSE_##constant,
#include "sim/checkers/excuses.def"
#undef EXCUSE
    EXCUSE_COUNT
};

struct excuses {
    uint64_t counts[EXCUSE_COUNT];
    uint64_t excused_us[EXCUSE_COUNT]; /* the parts of judged_us in which no delay has counted */
    uint64_t judged_us;                /* the time without faults, in which delays are judged */
};

/* Counts one use of the excuse if it applies, and returns whether it does. */
bool excuse_if(enum excuse excuse, bool applies);
/* Notes a span without faults. Unless the excuse is EXCUSE_COUNT, it covers that span. */
void excuses_judge_time(enum excuse excuse, uint64_t us);

/* Adds the counts of this process to `sums`. */
void excuses_add(struct excuses *sums);
/* Prints the sums for tools/seeds.py, and a line for each known failure among them. */
void excuses_print(const struct excuses *sums);

#endif
