/* Clients in Cluster mode send a pattern of keys to the master of the slot that it names. */
#ifndef DATA_PATTERN_SLOT_H
#define DATA_PATTERN_SLOT_H

#include "model/data/slot.h"

enum pattern_kind {
    PATTERN_OF_ANY_SLOT,
    PATTERN_OF_ONE_KEY,  /* It has neither a wildcard nor a hash tag. */
    PATTERN_OF_TAG,      /* All keys that it matches have one hash tag. */
    PATTERN_OF_LATE_TAG, /* A wildcard before the tag may hide another one. */
};

struct pattern_slot {
    enum pattern_kind kind;
    uint16_t slot; /* SLOT_COUNT for PATTERN_OF_ANY_SLOT */
};

struct pattern_slot pattern_slot_of(struct bytes pattern);

#endif
