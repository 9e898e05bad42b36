/*
 * An ACL is kept as it is on the wire: a vector of permissions, scheme and id. The empty string
 * stands for the usual one, which allows anyone everything.
 *
 * The *auth ids* of a connection are pairs of Jute strings, scheme and id, without a count:
 * "ip" with an address, "digest" with user:hash, "sasl" with a user's name, "x509" with the subject
 * of a certificate, and "super", which passes all ACLs.
 */
#ifndef ZNODE_ACL_H
#define ZNODE_ACL_H

#include "base/protocol/jute.h"
#include "base/status.h"

/* Adds an auth id unless it is there. Returns false beyond LIMIT_ZNODE_AUTH_IDS(_BYTES). */
bool znode_auth_id_add(struct buf *auth_ids, const char *scheme, struct bytes id);
/* Does that for the digest of user:password. */
bool znode_auth_id_add_digest(struct buf *auth_ids, struct bytes secret);
/* Appends the body of the reply to ZK_WHO_AM_I. */
void znode_who_am_i(struct bytes auth_ids, struct buf *out);

/* Returns true if the ACL gives the auth ids at least one of these zk_permissions. */
bool znode_acl_allows(struct bytes acl, struct bytes auth_ids, unsigned permissions);
/*
 * Replaces `out` with the ACL to store for the one that a client has sent: without repetitions, and
 * with its digests, name and subject in the place of "auth". Returns false if it is too large, or
 * invalid at that level.
 */
MUST_CHECK bool znode_acl_resolve(struct bytes sent,
                                  struct bytes auth_ids,
                                  unsigned level,
                                  struct buf *out);
/* Appends a stored ACL for a client. Only one with ZK_MAY_ADMIN sees the hashes. */
void znode_acl_show(struct bytes acl, struct bytes auth_ids, struct buf *out);

#endif
