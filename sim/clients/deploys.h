/*
 * One client keeps replacing a function with one that returns the number of its deploy, and others
 * call it. No call may get a function that was known to be replaced when it was sent (SCRIPT-7).
 */
#ifndef SIM_CLIENTS_DEPLOYS_H
#define SIM_CLIENTS_DEPLOYS_H

#include "sim/clients/connection.h"

#define DEPLOYS_MAX 64u
#define DEPLOYS_CLIENTS 3u

struct deploy_client {
    struct deploys *deploys;
    struct asker asker;
    unsigned number;      /* of the deploy in its batch, or 0 */
    uint64_t replaced_us; /* that of all deploys when the batch was made */
};

struct deploys {
    struct deploy_client clients[DEPLOYS_CLIENTS];
    struct prng prng;
    bool is_on;
    unsigned count;
    /* A deploy takes effect between these two times, of which the second is 0 while unknown. */
    uint64_t sent_us[DEPLOYS_MAX + 1];
    uint64_t seen_us[DEPLOYS_MAX + 1];
    uint64_t replaced_us; /* All deploys that were seen before this time have been replaced. */
};

void deploys_init(struct deploys *d, struct workload *workload, bool is_on);
void deploys_deinit(struct deploys *d);
void deploys_start(struct deploys *d);
void deploys_stop(struct deploys *d);
bool deploys_are_idle(const struct deploys *d);

#endif
