/* The users of a backup replace those of the cluster that it is restored into (ACL-9). */
#ifndef ACL_RESTORED_H
#define ACL_RESTORED_H

#include "security/acl/users.h"

/* Works like users_decode, and also refuses names, flags and rights that no rule can have made. */
MUST_CHECK bool restored_decode(struct users *restored, struct bytes stored);
/*
 * Turns them into the patch that leads from the current users to this version. `preset` is the hash
 * of the node's --requirepass with the salt of the restored default user, or NULL.
 */
void restored_to_patch(struct users *restored,
                       const struct users *current,
                       int64_t version,
                       const struct digest *preset);

#endif
