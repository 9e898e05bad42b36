/*
 * These helpers serve randomised store tests: values derived from a number, and jobs that run and
 * complete in any order.
 */
#ifndef UNIT_STORE_DISORDER_H
#define UNIT_STORE_DISORDER_H

#include "base/prng.h"
#include "fake_env.h"
#include "harness.h"
#include "storage/store/engine.h"

#define RAN_MAX 32u

/* The number, and bytes that follow from it. */
static inline struct blob *value_of(uint64_t number)
{
    struct blob *b = blob_create(sizeof number + number * 37 % 600);
    memset(b->data, (int)(number % 251), b->size);
    memcpy(b->data, &number, sizeof number);
    return b;
}

/* A seek may return only the head of a value. */
static inline void check_head(const struct blob *b, uint64_t number)
{
    struct blob *expected = value_of(number);
    CHECK(b->size <= expected->size);
    CHECK(b->size == expected->size || b->size >= STORE_HEAD_BYTES);
    CHECK_BYTES(blob_bytes(b), bytes_of(expected->data, b->size));
    blob_unref(expected);
}

/* Jobs that have run; their done() is to come. */
struct ran_jobs {
    struct env_work *jobs[RAN_MAX];
    size_t count;
};

static inline struct env_work *take_any(struct env_work **jobs, size_t *count, struct prng *prng)
{
    size_t i = prng_below(prng, *count);
    struct env_work *work = jobs[i];
    jobs[i] = jobs[--*count];
    return work;
}

/* Some job runs, or some that ran is done. */
static inline void random_job(struct fake_env *env, struct ran_jobs *ran, struct prng *prng)
{
    if (env->job_count > 0 && prng_chance(prng, 500)) {
        struct env_work *work = take_any(env->jobs, &env->job_count, prng);
        CHECK(ran->count < RAN_MAX);
        work->run(work);
        ran->jobs[ran->count++] = work;
    } else if (ran->count > 0) {
        struct env_work *work = take_any(ran->jobs, &ran->count, prng);
        work->done(work);
    }
}

#endif
