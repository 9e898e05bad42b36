/*
 * A client in Cluster mode scans each master, perhaps one after the other. A slot that changes its
 * master meanwhile could fall between them. So a SCAN has passes: the first covers the slots of its
 * master, and each further one those that have moved between any two nodes (SLOTS-4). A tag in the
 * cursor names the pass.
 */
#ifndef DATA_MASTER_SCANS_H
#define DATA_MASTER_SCANS_H

#include "base/units.h"
#include "model/data/slot_set.h"

/* A pass is kept for at least this long after its last step, or the shorter time if all have ended.
 */
#define MASTER_SCAN_KEPT_US ((uint64_t)3600 * SECOND_US)
#define MASTER_SCAN_ENDED_KEPT_US ((uint64_t)60 * SECOND_US)
/* A slot that was lost so shortly before a SCAN may have moved while its client changed masters. */
#define MASTER_SCAN_GAP_US ((uint64_t)3 * SECOND_US)
/* So many different passes can be under way. Further ones get MASTER_SCAN_TAG_ALL. */
#define MASTER_SCANS 31u
/* So many consecutive starts of a node use different tags. */
#define MASTER_SCAN_STARTS 4u
/* This is the highest tag, and is never known. */
#define MASTER_SCAN_TAG_ALL (MASTER_SCANS * MASTER_SCAN_STARTS + 1u)

struct topology;

/* All SCANs that need the same pass share one of these. */
struct master_scan {
    struct slot_set slots;
    struct slot_set covered; /* by this pass and those before it */
    uint64_t began_us;       /* 0 if it was never used */
    uint64_t used_us;
    uint64_t open; /* SCANs that have not ended it */
};

/* Returns the tag of the first pass, for a connection that was opened at that time. */
uint8_t master_scan_begin(struct topology *t, uint64_t connected_us);
/* Returns the slots of a pass, or NULL if the tag is unknown, so that the SCAN must cover all. */
const struct slot_set *master_scan_slots(struct topology *t, uint8_t tag);
/* Ends a known pass. Returns the tag of the next one, or 0 if the SCAN is complete. */
uint8_t master_scan_next(struct topology *t, uint8_t tag);

#endif
