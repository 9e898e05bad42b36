/*
 * These clients add short-lived fields to a few hashes, and then look at them or prolong them:
 * directly, in transactions and in scripts. Each field is set only once, so these must hold:
 * - A field that was seen expired never returns (EXP-7, EXP-8).
 * - It expires neither earlier nor later than the clocks have ever differed.
 */
#ifndef SIM_CLIENTS_FIELDS_H
#define SIM_CLIENTS_FIELDS_H

#include "sim/clients/connection.h"

#define FIELDS_CLIENTS 4u

enum field_action {
    FIELD_SET,
    FIELD_READ,
    FIELD_PROLONG,
};

struct field_client {
    struct fields *all;
    struct asker asker;
    struct prng prng;
    /* The rest describes the batch in flight. */
    size_t field;
    uint64_t ttl_ms;
    enum field_action action;
    bool was_set;  /* The field was known to have been set before. */
    bool was_gone; /* Somebody had seen it expired before. */
};

struct fields {
    struct workload *workload;
    /* private */
    struct field_client clients[FIELDS_CLIENTS];
    struct buf records; /* of struct field */
    bool is_on;
};

void fields_init(struct fields *f, struct workload *workload, bool is_on);
void fields_deinit(struct fields *f);
void fields_start(struct fields *f);
/* Makes the clients wait for their outstanding replies and then close. */
void fields_drain(struct fields *f);
bool fields_are_idle(const struct fields *f);

#endif
