/* The successor of RAND_METHOD is a whole provider, which would be ten times as long. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "security/tls/seeded.h"

#include <openssl/rand.h>

#include "base/assert.h"
#include "base/prng.h"

static struct prng prng;

static int give_bytes(unsigned char *out, int size)
{
    for (int i = 0; i < size; i++) {
        out[i] = (unsigned char)prng_next(&prng);
    }
    return 1;
}

static int is_ready(void)
{
    return 1;
}

void tls_seed_openssl(uint64_t seed)
{
    static const RAND_METHOD method = {.bytes = give_bytes,
                                       .pseudorand = give_bytes,
                                       .status = is_ready};
    prng_init(&prng, seed);
    int is_set = RAND_set_rand_method(&method);
    ensure(is_set == 1);
}
