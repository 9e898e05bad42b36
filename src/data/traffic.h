/*
 * Traffic counts sampled requests by the lowest and the highest band of their keys. That is enough
 * to tell, for any set of borders, how many of them would have to go to several groups.
 */
#ifndef DATA_TRAFFIC_H
#define DATA_TRAFFIC_H

#include "base/status.h"
#include "data/slot.h"

/* A gateway samples one of so many requests. */
#define TRAFFIC_STRIDE 16u

struct traffic {
    uint64_t total;                          /* Invariant: this is the sum of the counts. */
    uint32_t counts[BAND_COUNT][BAND_COUNT]; /* at [lowest][highest]; they stop at UINT32_MAX */
};

void traffic_add(struct traffic *t, uint32_t lowest, uint32_t highest, uint32_t count);
void traffic_halve(struct traffic *t);
/* Gets each band's load in half requests: a request gives one half to each of its ends. */
void traffic_by_band(const struct traffic *t, uint64_t out_loads[BAND_COUNT]);

void traffic_encode(const struct traffic *t, struct buf *out);
/* Adds what traffic_encode has written. If that is MALFORMED, a part may have been added. */
MUST_CHECK enum status traffic_merge(struct traffic *t, struct bytes encoded);

#endif
