/*
 * Writers count on a few keys, by scripts and transactions that also call TIME and publish. The
 * counts give the order of the commits on each key. The times must rise in that order, and on each
 * connection (TIME-1). A listener must hear the messages in that order and without a hole, as long
 * as it stays connected (PUBSUB-13).
 */
#ifndef SIM_CLIENTS_COMMIT_ORDER_H
#define SIM_CLIENTS_COMMIT_ORDER_H

#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define COMMIT_WRITERS 4u
#define COMMIT_LISTENERS 2u
#define COMMIT_KEYS 3u

struct commit_writer {
    struct commit_clients *all;
    struct asker asker;
    uint32_t connection; /* Each connection of any writer has its own number. */
    uint32_t first;      /* The batch in flight has the commits from this number on. */
    uint32_t count;
};

struct commit_listener {
    struct commit_clients *all;
    struct sim_conn *conn;
    const struct sim_env *machine;
    uint64_t boot;
    struct buf input;
    bool is_confirmed;
    bool is_pinging;
    uint32_t owed; /* It must hear the commits from this number on. */
    /* For each key: the count after the last message, or -1, and whether that one was owed. */
    int64_t counts[COMMIT_KEYS];
    bool is_strict[COMMIT_KEYS];
    uint32_t last[COMMIT_WRITERS]; /* the last commit that it has heard of each, plus 1 */
    unsigned pongs;                /* since it has been behind, after the writers have ended */
};

struct commit_clients {
    struct workload *workload;
    struct tally heard;
    /* private */
    struct commit_writer writers[COMMIT_WRITERS];
    struct commit_listener listeners[COMMIT_LISTENERS];
    struct prng prng;
    struct buf commits; /* struct commit, by number */
    uint32_t connections;
    bool is_on;
    bool has_level;
};

void commit_clients_init(struct commit_clients *c, struct workload *workload, bool is_on);
void commit_clients_deinit(struct commit_clients *c);
void commit_clients_start(struct commit_clients *c);
/* The writers stop, and each listener leaves once it has heard the last commit on each key. */
void commit_clients_drain(struct commit_clients *c);
bool commit_clients_are_idle(const struct commit_clients *c);
void commit_clients_check(struct commit_clients *c, struct buf *out_report);

#endif
