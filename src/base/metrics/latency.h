/*
 * The samples for LATENCY: one for each second in which a command exceeded the threshold, timed as
 * for SLOWLOG. There are two events, named as in Redis: "fast-command" for commands with the FAST
 * flag, and "command" for the rest. Only the loop thread uses this data.
 */
#ifndef METRICS_LATENCY_H
#define METRICS_LATENCY_H

#include <stdbool.h>
#include <stdint.h>

#define LATENCY_EVENTS 2u
#define LATENCY_SAMPLES 160u

struct latency_sample {
    uint32_t wall_s;
    uint32_t took_ms; /* the longest time in that second */
};

struct latency_event {
    uint32_t count;  /* samples, LATENCY_SAMPLES at most */
    uint32_t next;   /* ring position of the next sample */
    uint32_t max_ms; /* maximum since the last reset */
    struct latency_sample samples[LATENCY_SAMPLES];
};

struct latency {
    /* Read the samples through latency_at. */
    struct latency_event events[LATENCY_EVENTS]; /* command, fast-command */
};

const char *latency_name(unsigned event);
void latency_add(struct latency *l, bool is_fast, uint64_t wall_ms, uint64_t took_ms);
/* Returns the i-th oldest sample. */
const struct latency_sample *latency_at(const struct latency_event *e, uint32_t i);

#endif
