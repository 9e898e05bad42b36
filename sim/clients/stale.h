/*
 * These clients raise counters and read them with CLIENT STALENESS, under bounds that keep
 * changing. Each value must obey the rules STALE. The first two counters only rise together, in a
 * transaction.
 */
#ifndef SIM_CLIENTS_STALE_H
#define SIM_CLIENTS_STALE_H

#include "sim/checkers/staleness.h"
#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define STALE_CLIENTS_MAX 8u
#define STALE_COUNTERS 5u
#define STALE_STEPS_MAX 4u

struct stale_options {
    unsigned clients;
    uint32_t bound_ms_min; /* Small bounds make nodes send many messages. */
    uint64_t think_us_max;
};

enum stale_kind {
    STALE_BOUND,
    STALE_INCR,
    STALE_GET,
    STALE_WATCHED_GET,
    STALE_GET_TWO, /* by MGET or a script */
};

struct stale_step {
    enum stale_kind kind;
    unsigned keys[2];
    uint32_t bound_ms; /* that holds for it */
};

struct stale_client {
    struct stale_clients *all;
    struct asker asker;
    struct stale_step steps[STALE_STEPS_MAX];
    unsigned step_count;
    /* The rest is about its connection. */
    uint32_t bound_ms;
    uint64_t strict_us; /* when its last strict command was sent */
    uint32_t seen[STALE_COUNTERS];
};

struct stale_clients {
    struct stale_options options;
    struct stale_client clients[STALE_CLIENTS_MAX];
    struct counter counters[STALE_COUNTERS];
    struct prng prng;
    struct tally answered;
    bool is_stopped;
};

void stale_clients_init(struct stale_clients *s,
                        struct workload *workload,
                        const struct stale_options *options);
void stale_clients_deinit(struct stale_clients *s);
void stale_clients_start(struct stale_clients *s);
void stale_clients_stop(struct stale_clients *s);
bool stale_clients_are_idle(const struct stale_clients *s);

#endif
