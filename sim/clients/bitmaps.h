/*
 * A client moves amounts between fields that lie far apart in one sparse string, and reads all of
 * them with the same BITFIELD. They must add up to zero, so a lost or misplaced page shows. That
 * also holds after the whole key is flushed or evicted.
 */
#ifndef SIM_CLIENTS_BITMAPS_H
#define SIM_CLIENTS_BITMAPS_H

#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define BITMAP_FIELDS 12u

struct bitmaps {
    struct tally moved;
    /* private */
    struct asker asker;
    struct prng prng;
    uint64_t offsets[BITMAP_FIELDS]; /* in bits */
    bool is_on;
};

void bitmaps_init(struct bitmaps *b, struct workload *workload, bool is_on);
void bitmaps_deinit(struct bitmaps *b);
void bitmaps_start(struct bitmaps *b);
void bitmaps_stop(struct bitmaps *b);

static inline bool bitmaps_are_idle(const struct bitmaps *b)
{
    return !b->asker.is_busy && !asker_is_connected(&b->asker);
}

#endif
