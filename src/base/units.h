/* Units of size and time. SECOND_US is a second in microseconds. */
#ifndef BASE_UNITS_H
#define BASE_UNITS_H

#include <stdint.h>

#define KIB (1024u)
#define MIB (1024u * 1024u)

/* Microseconds have 64 bits, because 32 overflow after 71 minutes. */
#define MS_US ((uint64_t)1000)
#define SECOND_US ((uint64_t)1000000)
#define SECOND_MS 1000u

#endif
