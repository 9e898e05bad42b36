/*
 * What the lock clients share, so that they count and time alike. All are called as
 *
 *     PROGRAM PORT CLIENTS ROUNDS own|shared PAUSE_US [what the program adds]
 *
 * With "own", each client takes a lock of its own and releases it, and a round is timed from the
 * first request to the last reply. With "shared", all ask for one lock again and again, and a round
 * is timed from the sending of a release until the next holder knows. A client waits for PAUSE_US
 * before each timed round. They print rounds per second, and the median and 99th percentile of
 * milliseconds.
 */
#ifndef BENCH_ROUNDS_H
#define BENCH_ROUNDS_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ROUNDS_ARGUMENTS 6

struct rounds {
    uint16_t port;
    size_t clients;
    size_t total;
    bool is_shared;
    uint64_t pause_ns;
    size_t begun;
    size_t ended;
    float *times_ms; /* [total] */
    uint64_t first_ns;
    uint64_t last_ns;
    bool is_held;         /* of the shared lock, as are the next two */
    uint64_t token;       /* of the latest holder */
    uint64_t released_ns; /* when the latest release was sent */
};

static inline _Noreturn void fail(const char *what)
{
    (void)fprintf(stderr, "%s: %s\n", program_invocation_short_name, what);
    exit(1);
}

static inline void *take(size_t count, size_t size)
{
    void *memory = calloc(count, size);
    if (memory == NULL) {
        fail("no memory");
    }
    return memory;
}

static inline uint64_t now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static inline struct timespec timespec_of(uint64_t ns)
{
    return (struct timespec){(time_t)(ns / 1000000000u), (long)(ns % 1000000000u)};
}

static inline void rounds_init(struct rounds *r, char **argv)
{
    *r = (struct rounds){
        .port = (uint16_t)strtoul(argv[1], NULL, 10),
        .clients = strtoul(argv[2], NULL, 10),
        .total = strtoul(argv[3], NULL, 10),
        .is_shared = strcmp(argv[4], "shared") == 0,
        .pause_ns = strtoull(argv[5], NULL, 10) * 1000u,
    };
    if (!r->is_shared && strcmp(argv[4], "own") != 0) {
        fail("a lock is own or shared");
    }
    if (r->clients == 0 || r->total <= 2 * r->clients) {
        fail("there must be clients, and more than two rounds for each");
    }
    r->times_ms = take(r->total, sizeof *r->times_ms);
}

/* Returns false if no round is left. */
static inline bool rounds_begin(struct rounds *r)
{
    return r->begun++ < r->total;
}

/* The first and the last round of each client do not count, because the queue is not full then. */
static inline void rounds_end(struct rounds *r, uint64_t since_ns)
{
    uint64_t at_ns = now_ns();
    r->times_ms[r->ended++] = (float)(at_ns - since_ns) / 1e6f;
    if (r->ended == r->clients) {
        r->first_ns = at_ns;
    } else if (r->ended == r->total - r->clients) {
        r->last_ns = at_ns;
    }
}

/* Ends a round on the shared lock. Figures of a lock that does not exclude would be worthless. */
static inline void rounds_grant(struct rounds *r, uint64_t token)
{
    if (r->is_held || token <= r->token) {
        fail("the lock has two holders, or its token did not rise");
    }
    r->is_held = true;
    r->token = token;
    rounds_end(r, r->released_ns);
}

static inline void rounds_release(struct rounds *r)
{
    r->is_held = false;
    r->released_ns = now_ns();
}

static inline int compare_times(const void *a, const void *b)
{
    float left = *(const float *)a;
    float right = *(const float *)b;
    return (left > right) - (left < right);
}

static inline void rounds_print(struct rounds *r)
{
    float *times_ms = r->times_ms + r->clients;
    size_t count = r->total - 2 * r->clients;
    qsort(times_ms, count, sizeof *times_ms, compare_times);
    printf("%.1f %.4f %.4f\n",
           (double)count * 1e9 / (double)(r->last_ns - r->first_ns),
           (double)times_ms[count / 2],
           (double)times_ms[count * 99 / 100]);
}

#endif
