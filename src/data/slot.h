/*
 * Maps a key to its slot as Redis Cluster clients do: CRC16 (XMODEM) mod 16384. If there is
 * anything between the first '{' and the next '}', only that part of the key is hashed.
 */
#ifndef DATA_SLOT_H
#define DATA_SLOT_H

#include "base/bytes.h"

#define SLOT_COUNT 16384u

uint16_t slot_of_key(struct bytes key);

#endif
