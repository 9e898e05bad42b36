/*
 * A password is stored as scrypt over its SHA-256, which is all that Redis' rule "#hash" gives. One
 * that has proved right is remembered by a keyed hash, which never leaves the process.
 */
#ifndef ACL_PASSWORD_H
#define ACL_PASSWORD_H

#include "base/bytes.h"
#include "base/env/env.h"

#define DIGEST_BYTES 32u
#define SALT_BYTES 16u
#define SASL_SECRET_BYTES 16u
/* The cost is the binary logarithm of scrypt's N. With 15 it takes 32 MiB, and about 0.1 s. */
#define PASSWORD_COST_DEFAULT 15u
#define PASSWORD_COST_MAX 18u

struct digest {
    uint8_t bytes[DIGEST_BYTES];
};

/* All passwords of a user share one, so a check takes one run of scrypt however many there are. */
struct salt {
    uint8_t cost;
    uint8_t bytes[SALT_BYTES];
};

/* This is what acl/digest_md5.h needs of a password. All zeros stand for none. */
struct sasl_secret {
    uint8_t bytes[SASL_SECRET_BYTES];
};

static inline bool sasl_secret_is_set(const struct sasl_secret *secret)
{
    return memcmp(secret, &(struct sasl_secret){0}, sizeof *secret) != 0;
}

/* The time that this takes does not depend on the contents. */
bool digest_equal(const struct digest *a, const struct digest *b);
struct digest digest_random(struct env *env);
struct salt salt_random(struct env *env, uint8_t cost);
static inline bool salt_equal(const struct salt *a, const struct salt *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* Returns the SHA-256 of a password. */
struct digest password_digest(struct bytes password);
/* Returns what is stored of it. This is slow on purpose, so it belongs on a worker. */
struct digest password_hash(const struct salt *salt, const struct digest *digest);
/* Returns what is remembered of it. */
struct digest password_tag(const struct digest *secret, const struct digest *digest);

#endif
