/*
 * A version of the users is stored whole, or as all patches since a whole one, its base
 * (docs/internals/disk-format.md). So no node needs more than two values, however far behind it is.
 */
#ifndef ACL_PATCHES_H
#define ACL_PATCHES_H

#include "security/acl/users.h"

/* Returns the base of a stored version, or 0 if it does not consist of patches. */
int64_t patches_base(struct bytes stored);
/* Turns the version before this one into this one. An empty buffer stands for a whole version. */
void patches_append(struct buf *stored, int64_t version, const struct users *patch);
/* Returns false if it is time to store the users whole, which takes so many bytes. */
bool patches_pay_off(struct bytes stored, int64_t version, size_t whole_bytes);
/* Gathers the patches after the known version into one. It must be cleared in any case. */
MUST_CHECK bool patches_decode(struct bytes stored,
                               int64_t version,
                               int64_t known,
                               struct users *out_patch);

#endif
