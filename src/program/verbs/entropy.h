/* The rooms below the verbs make no system calls, and get their random numbers from here. */
#ifndef VERBS_ENTROPY_H
#define VERBS_ENTROPY_H

#include <stdint.h>
#include <sys/random.h>

#include "base/assert.h"

static inline void entropy_draw(void *owner, uint8_t *out_bytes, size_t size)
{
    (void)owner;
    int result = getentropy(out_bytes, size);
    ensure(result == 0);
}

#endif
