/*
 * A node's counters and histograms, all declared in stat.def and holds.def. Only the loop thread
 * uses this data.
 */
#ifndef BASE_STAT_H
#define BASE_STAT_H

#include <stdint.h>

/* Bucket b counts values in [2^(b-1), 2^b) microseconds. Bucket 0 counts the value 0. */
#define STAT_BUCKETS 40u

struct stat_stage {
    uint64_t count;
    uint64_t sum_us;
    uint64_t max_us;
    uint64_t buckets[STAT_BUCKETS];
};

enum hold {
#define PLACE(title)
#define HOLD(id, name, guards, bound, release) HOLD_##id,
#include "base/holds.def"
    HOLD_COUNT,
    HOLD_NONE = HOLD_COUNT,
};

extern const struct hold_text {
    const char *name;
    const char *release;
} hold_texts[HOLD_COUNT];

struct stats {
#define COUNTER(name, text) uint64_t name;
#define STAGE(name, text) struct stat_stage name;
#include "base/stat.def"
#undef COUNTER
#undef STAGE
    uint64_t holds[HOLD_COUNT];
};

void stat_stage_add(struct stat_stage *s, uint64_t value_us);
/* Returns an upper bound for the given quantile, taken from its bucket, or 0 if s is empty. */
uint64_t stat_stage_quantile(const struct stat_stage *s, unsigned per_mille);

/* Calls stage for each histogram, in the order of stat.def. */
void stats_each_stage(const struct stats *s,
                      void (*stage)(void *ctx, const char *name, const struct stat_stage *stage),
                      void *ctx);

#endif
