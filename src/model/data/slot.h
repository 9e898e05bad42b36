/*
 * Maps a key to its slot as Redis Cluster clients do: CRC16 (XMODEM) mod 16384. If there is
 * anything between the first '{' and the next '}', only that part of the key is hashed.
 */
#ifndef DATA_SLOT_H
#define DATA_SLOT_H

#include "base/bytes.h"

#define SLOT_COUNT 16384u

/* A band is a range of this many slots. Groups keep their key counts and expiries by band. */
#define BAND_SLOTS 256u
#define BAND_COUNT (SLOT_COUNT / BAND_SLOTS)
/* This extra band has the keys that were written before there were bands. */
#define BAND_NONE BAND_COUNT
#define BAND_END (BAND_NONE + 1u)

struct slot_range {
    uint16_t first;
    uint16_t end; /* behind the last */
};

/* Returns true if a split at this slot leaves slots on both sides, and divides no band. */
static inline bool slot_range_has_border(struct slot_range range, uint32_t border)
{
    return border % BAND_SLOTS == 0 && border > range.first && border < range.end;
}

uint16_t slot_of_key(struct bytes key);

#define SLOT_TAG_BYTES 4u

/* Writes a hash tag with its braces. Any key that begins with it lies in the slot. */
void slot_tag(uint16_t slot, uint8_t out[SLOT_TAG_BYTES]);

#endif
