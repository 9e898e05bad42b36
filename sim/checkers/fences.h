/*
 * Each fenced write appends its number to a key. What a key has in the end shows which writes took
 * effect and in which order, and its length at other times shows by when.
 */
#ifndef SIM_CHECKERS_FENCES_H
#define SIM_CHECKERS_FENCES_H

#include "sim/checkers/lock_holders.h"
#include "sim/clients/connection.h"

/* Each lock guards these keys. */
enum fence_key {
    FENCE_NEAR,   /* It has the slot of the lock. */
    FENCE_FAR,    /* It is in another group, if there are several. */
    FENCE_MARKED, /* Its writes have FENCEMIN in place of FENCE. */
    FENCE_KEYS_OF_LOCK,
};

#define FENCE_KEYS (LEDGER_NAMES * FENCE_KEYS_OF_LOCK)
#define FENCE_KEY_BYTES 24u

struct fences {
    struct world *world;
    struct buf writes;              /* struct write */
    struct buf sightings;           /* struct sighting */
    uint64_t highest[LEDGER_NAMES]; /* the highest token that was sent in a FENCEMIN */
    uint64_t fenced;                /* the writes that were answered FENCED */
};

void fences_init(struct fences *f, struct world *world);
void fences_deinit(struct fences *f);
const char *fences_key_name(unsigned key, char out_name[FENCE_KEY_BYTES]);

/* Adds a transaction or script with the claim's token to the batch, and returns its number. */
size_t fences_ask(struct fences *f, struct asker *a, const struct ledger_claim *c, struct prng *p);
unsigned fences_key_of(const struct fences *f, size_t number);
/* Takes the outcome of that batch, and returns whether the write is known to have taken effect. */
bool fences_take(struct fences *f,
                 struct asker *a,
                 size_t number,
                 enum fate fate,
                 struct bytes replies);
/* Returns a key that a write of the claim may yet change, or FENCE_KEYS. */
unsigned fences_key_in_doubt(const struct fences *f, const struct ledger_claim *c);
/* Says that a read that was sent at sent_us has found a key with this length. */
void fences_sight(struct fences *f, unsigned key, uint64_t sent_us, uint64_t bytes);
/* Checks all writes to a key against its last value. */
void fences_check(struct fences *f, unsigned key, struct bytes value);

#endif
