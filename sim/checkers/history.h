/*
 * Records the operations on each key, with their times and results, and checks them key by key.
 * Keys with a short time to live are checked by expiry.h, all others by linearizability.h.
 */
#ifndef SIM_CHECKERS_HISTORY_H
#define SIM_CHECKERS_HISTORY_H

#include "sim/checkers/linearizability.h"
#include "sim/machine/world.h"

#define HISTORY_KEYS_MAX 40u

struct history_key {
    char name[16];
    bool is_expiring;
    bool is_counter; /* most values set are integers */
    bool was_there;  /* the last answered read found the key */
    bool is_slow;    /* an expiring key with longer times to live */
    struct linear_operation *operations;
    bool *is_void; /* per operation: it was not executed, or reveals nothing */
    size_t count;
    size_t capacity;
};

struct key_histories {
    struct world *world;
    struct history_key keys[HISTORY_KEYS_MAX];
    unsigned key_count;
    uint64_t undecided; /* keys whose check ran out of budget */
};

/* The expiring keys come last. */
void history_init(struct key_histories *h,
                  struct world *world,
                  unsigned keys,
                  unsigned expiring_keys);
void history_deinit(struct key_histories *h);
/* Adds an operation that has no outcome yet. Returns its index among the key's operations. */
size_t history_key_add(struct history_key *key, const struct linear_operation *op);
/* Adds a DEL that takes effect just now, if there is a key of that name. */
void history_note_eviction(struct key_histories *h, struct bytes name);
/* Checks all keys, once, at the end. A violation fails the run and is explained in out_report. */
void history_check(struct key_histories *h, struct buf *out_report);

#endif
