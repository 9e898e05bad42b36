/* Makes OpenSSL predictable, for the simulator and for fuzzing. The program never links this. */
#ifndef TLS_SEEDED_H
#define TLS_SEEDED_H

#include <stdint.h>

/* From now on all of OpenSSL's random numbers follow from the seed. Only one thread may use it. */
void tls_seed_openssl(uint64_t seed);

#endif
