/* Austin Appleby's MurmurHash64A, which decides the bits of HyperLogLogs and Bloom filters. */
#ifndef KEYSPACE_MURMUR_H
#define KEYSPACE_MURMUR_H

#include "model/keyspace/view.h"

/* Hashes in steps. False is as in view_spend. */
MUST_CHECK bool murmur_hash(struct view *view,
                            struct bytes bytes,
                            uint64_t seed,
                            uint64_t *out_hash);

#endif
