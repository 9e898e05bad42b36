/*
 * The simulated world: virtual time, an event queue, random numbers from one seed, the trace and
 * the verdict. It knows nothing about nodes, clients or how faults work; they all just schedule
 * events.
 */
#ifndef SIM_MACHINE_WORLD_H
#define SIM_MACHINE_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/prng.h"
#include "base/stat.h"
#include "base/units.h"

/* SIM_FAULT(name, text) lists every kind of fault. README.md describes them. */
#define SIM_FAULTS(SIM_FAULT)                                                                      \
    SIM_FAULT(KILL, "kill")                                                                        \
    SIM_FAULT(POWER_LOSS, "power-loss")                                                            \
    SIM_FAULT(CRASH_IN_JOB, "in-job")                                                              \
    SIM_FAULT(CRASH_IN_START, "in-start")                                                          \
    SIM_FAULT(IO_ERROR, "io-error")                                                                \
    SIM_FAULT(CLEAN_STOP, "clean-stop")                                                            \
    SIM_FAULT(SLOW_DISK, "slow-disk")                                                              \
    SIM_FAULT(LOG_STALL, "log-stall")                                                              \
    SIM_FAULT(PAUSE, "pause")                                                                      \
    SIM_FAULT(BREAK, "break")                                                                      \
    SIM_FAULT(CLOG, "clog")                                                                        \
    SIM_FAULT(CLOCK_JUMP, "clock-jump")                                                            \
    SIM_FAULT(ROT, "rot")                                                                          \
    SIM_FAULT(KILL_LEADER, "kill-leader")                                                          \
    SIM_FAULT(KILL_ALL, "kill-all")                                                                \
    SIM_FAULT(DOWN, "down")                                                                        \
    SIM_FAULT(CUT, "cut")                                                                          \
    SIM_FAULT(PARTITION, "partition")                                                              \
    SIM_FAULT(ISOLATE, "isolate-leader")                                                           \
    SIM_FAULT(BRIDGE, "bridge")                                                                    \
    SIM_FAULT(SWIZZLE, "swizzle")                                                                  \
    SIM_FAULT(LOSS, "loss")                                                                        \
    SIM_FAULT(DELAY, "delay")                                                                      \
    SIM_FAULT(REROUTE, "reroute")                                                                  \
    SIM_FAULT(LATE, "late-bytes")                                                                  \
    SIM_FAULT(WIPE, "wipe")                                                                        \
    SIM_FAULT(FILL, "fill")                                                                        \
    SIM_FAULT(INSTALL, "kill-install")                                                             \
    SIM_FAULT(REBUILD, "rebuild")                                                                  \
    SIM_FAULT(GATEWAY, "kill-gateway")                                                             \
    SIM_FAULT(PARTICIPANT, "kill-participant")                                                     \
    SIM_FAULT(APART, "cut-participants")                                                           \
    SIM_FAULT(LOSE_ROWS, "lose-rows")                                                              \
    SIM_FAULT(LONE, "lone-append")                                                                 \
    SIM_FAULT(RESTORE, "restore")                                                                  \
    SIM_FAULT(CLONE, "clone")

enum sim_fault {
#define SIM_FAULT(name, text) SIM_FAULT_##name,
    SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
    SIM_FAULT_COUNT
};

const char *sim_fault_name(enum sim_fault fault);

/*
 * The caller defines item and tag. A tag is often a counter that lets the owner skip stale events.
 */
typedef void (*world_fn)(void *owner, void *item, uint64_t tag);

struct world_event {
    uint64_t at_us;
    uint64_t order;
    world_fn fire;
    void *owner;
    void *item;
    uint64_t tag;
};

struct world {
    uint64_t seed;
    uint64_t now_us;
    bool is_trace_printed;
    bool is_trace_off; /* It is not even hashed. */
    bool is_failed;
    char failure[512]; /* the first failure */
    uint64_t trace_hash;
    uint64_t events;
    uint64_t fault_count[SIM_FAULT_COUNT];
    uint64_t holds[HOLD_COUNT]; /* of the nodes that have ended */
    int64_t clock_least_ms;     /* the furthest that any clock has been set back or ahead */
    int64_t clock_most_ms;
    uint64_t skew_ppm_most;  /* by which the rate of any clock is wrong */
    bool has_wrong_minority; /* Clocks have been wrong that those two do not count. */
    uint64_t time_right_us;  /* Commands that are sent from then on must meet the true time. */
    uint64_t spent_us;       /* when a disk last had no room even for deletions; 0 if never */
    uint64_t round_trip_us;  /* No link of the layout is longer at any time. */
    struct world *partner;   /* If two name each other, they share their time and their failure. */
    /* private */
    struct world_event *heap;
    size_t heap_count;
    size_t heap_capacity;
    uint64_t order_next;
};

void world_init(struct world *w, uint64_t seed, bool is_trace_printed);
void world_deinit(struct world *w);

/* Returns an independent random stream that depends only on the seed and the purpose. */
struct prng world_prng(const struct world *w, uint64_t purpose);
/* Does the same for a purpose with a name. */
struct prng seed_stream(uint64_t seed, const char *purpose);

/* A deadline for something that takes a known number of round trips is extended by this. */
static inline uint64_t world_trips_us(const struct world *w, unsigned trips)
{
    return trips * w->round_trip_us;
}

/*
 * Stretches a time that suits loopback, in any unit, by ten round trips for each second. It is for
 * the pace of a run, and for the patience with work of many steps.
 */
static inline uint64_t world_paced(const struct world *w, uint64_t time)
{
    return time + time * world_trips_us(w, 10) / SECOND_US;
}

/* Calls fire(owner, item, tag) after delay_us. Simultaneous events fire in scheduling order. */
void world_schedule(struct world *w,
                    uint64_t delay_us,
                    world_fn fire,
                    void *owner,
                    void *item,
                    uint64_t tag);
/* Voids all scheduled events of this owner, which may then be freed. */
void world_cancel(struct world *w, const void *owner);
/*
 * Fires the next event due by until_us. If there is none, advances to that time and returns false.
 */
bool world_step(struct world *w, uint64_t until_us);

/* Adds a line to the trace. It must be the same on every machine, so do not print pointers. */
void world_trace(struct world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
void world_fault(struct world *w, enum sim_fault fault);
/* Fails the run, which ends after the current event. Only the first failure is kept. */
void world_fail(struct world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
