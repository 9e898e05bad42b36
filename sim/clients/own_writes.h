/*
 * A tracking client reads a key, writes it in one of several ways, and reads another. The
 * invalidation of the first key must come before the reply to that last read (NOTIFY-8).
 */
#ifndef SIM_CLIENTS_OWN_WRITES_H
#define SIM_CLIENTS_OWN_WRITES_H

#include "sim/checkers/tally.h"
#include "sim/clients/client.h"

struct own_writes {
    struct workload *workload;
    struct tally invalidated;
    /* private */
    struct prng prng;
    struct sim_conn *conn;
    struct buf input;
    uint64_t sent_us;
    unsigned awaited;    /* replies */
    bool has_cached;     /* The read is answered, and the replies to the write are awaited. */
    bool is_invalidated; /* since then */
    bool is_on;
};

void own_writes_init(struct own_writes *o, struct workload *workload, bool is_on);
void own_writes_deinit(struct own_writes *o);
void own_writes_start(struct own_writes *o);
void own_writes_stop(struct own_writes *o);

static inline bool own_writes_are_idle(const struct own_writes *o)
{
    return o->conn == NULL;
}

#endif
