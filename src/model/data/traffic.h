/*
 * Traffic counts sampled requests by the lowest and the highest band of their keys. That is enough
 * to tell, for any set of borders, how many of them would have to go to several groups.
 * If a sampled request has a successor in a strict pipeline, that pair is counted in the same way.
 */
#ifndef DATA_TRAFFIC_H
#define DATA_TRAFFIC_H

#include "base/status.h"
#include "model/data/slot.h"

/* A gateway samples one of so many requests. */
#define TRAFFIC_STRIDE 16u

/* These numbers are on the wire, all but the first from LEVEL_PIPELINES on. */
enum traffic_kind {
    TRAFFIC_REQUESTS,
    TRAFFIC_PIPELINED_READS,
    TRAFFIC_PIPELINED_WRITES, /* At least one of the pair writes. */
    TRAFFIC_KIND_COUNT,
};

struct traffic {
    uint64_t total; /* Invariant: this is the sum of the counts of requests. */
    /* They are at [kind][lowest][highest], and stop at UINT32_MAX. */
    uint32_t counts[TRAFFIC_KIND_COUNT][BAND_COUNT][BAND_COUNT];
};

void traffic_add(struct traffic *t,
                 enum traffic_kind kind,
                 uint32_t lowest,
                 uint32_t highest,
                 uint32_t count);
void traffic_halve(struct traffic *t);
/* Gets each band's load in half requests: a request gives one half to each of its ends. */
void traffic_by_band(const struct traffic *t, uint64_t out_loads[BAND_COUNT]);

void traffic_encode(const struct traffic *t, struct buf *out);
/* Adds what traffic_encode has written. If that is MALFORMED, a part may have been added. */
MUST_CHECK enum status traffic_merge(struct traffic *t, struct bytes encoded);

#endif
