#include "model/evict/victims.h"

#include <stdlib.h>

#include "base/assert.h"
#include "model/evict/recency.h"

int64_t victims_rank(const struct recency *recency,
                     enum evict_policy policy,
                     uint8_t database,
                     struct bytes key,
                     const struct object *object)
{
    enum evict_order order = evict_policy_order(policy);
    ensure(order != EVICT_NEVER);
    if (order == EVICT_BY_CHANCE) {
        return 0; /* The order of the rows is random enough. */
    }
    if (order == EVICT_BY_EXPIRY) {
        return (int64_t)object->expires_ms;
    }
    if (recency == NULL) {
        return (int64_t)(object->version / VERSIONS_PER_MS);
    }
    struct recency_estimate e = recency_estimate(recency, database, key, object->version);
    return order == EVICT_BY_FREQUENCY ? e.credit_ends_ms : e.used_ms;
}

static int compare_ranks(const void *left, const void *right)
{
    const int64_t *a = left;
    const int64_t *b = right;
    return (*a > *b) - (*a < *b);
}

static int compare_victims(const void *left, const void *right)
{
    const struct victim *a = left;
    const struct victim *b = right;
    int order = compare_ranks(&a->rank, &b->rank);
    return order != 0 ? order : (a->item > b->item) - (a->item < b->item);
}

/* One key in so many is kept. */
static uint64_t stride_of(uint64_t pool)
{
    return (pool + VICTIMS_KEPT - 1) / VICTIMS_KEPT;
}

bool victims_percentile(const struct victims *v,
                        uint64_t population,
                        unsigned percent,
                        int64_t *out_rank)
{
    int64_t ranks[VICTIMS_KEPT];
    uint64_t pool = MIN(population, VICTIMS_POOL_KEYS);
    if (pool == 0 || v->seen < MIN(pool, VICTIMS_WARMUP_KEYS)) {
        return false;
    }
    size_t count = MIN(v->kept, pool / stride_of(pool));
    ensure(count > 0 && count <= VICTIMS_KEPT && percent <= 100);
    for (size_t i = 0; i < count; i++) {
        ranks[i] = v->ranks[(v->kept - 1 - i) % VICTIMS_KEPT];
    }
    qsort(ranks, count, sizeof ranks[0], compare_ranks);
    *out_rank = ranks[(count - 1) * percent / 100];
    return true;
}

/*
 * Ranks are times and not ages. A pool that has become old thus yields too few victims, and is
 * renewed by the further samples that this takes. With ages it would yield keys that are in use.
 */
size_t victims_choose(struct victims *v,
                      struct victim *sample,
                      size_t count,
                      uint64_t population,
                      unsigned percent)
{
    if (count == 0) {
        return 0;
    }
    uint64_t pool = MIN(MAX(population, count), VICTIMS_POOL_KEYS);
    uint64_t stride = stride_of(pool);
    for (size_t i = 0; i < count; i++) {
        if (v->seen++ % stride == 0) {
            v->ranks[v->kept++ % VICTIMS_KEPT] = sample[i].rank;
        }
    }
    int64_t threshold = 0;
    if (!victims_percentile(v, pool, percent, &threshold)) {
        return 0;
    }
    size_t chosen = 0;
    for (size_t i = 0; i < count; i++) {
        struct victim candidate = sample[i];
        if (candidate.rank <= threshold) {
            sample[i] = sample[chosen];
            sample[chosen++] = candidate;
        }
    }
    qsort(sample, chosen, sizeof sample[0], compare_victims);
    return chosen;
}
