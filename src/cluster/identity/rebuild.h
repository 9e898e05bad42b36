/* These work on the directory of a stopped node. */
#ifndef CLUSTER_IDENTITY_REBUILD_H
#define CLUSTER_IDENTITY_REBUILD_H

#include "base/env/env.h"
#include "security/cipher/data_key.h"

struct identity;

/*
 * Repairs a stopped node whose log or store is damaged. Moves both to DIR/damaged.N and raises the
 * replica epoch, so that the node restarts with new replicas, which the other nodes fill (LOG-7,
 * MOVE-1). The call blocks. It returns INVALID with fewer than three nodes, because the remaining
 * nodes are then no majority. It may be repeated after an error or a crash; until it has completed,
 * the node is either unchanged or refuses to start.
 */
MUST_CHECK enum status node_rebuild(struct env *env, const char *data_dir, struct error *error);
/*
 * Has the other nodes accept a stopped node's directory as it is, although it has gone back in
 * time. What the node has acknowledged since may be lost (COPY-7). The call blocks.
 */
MUST_CHECK enum status node_waive(struct env *env,
                                  const char *data_dir,
                                  struct data_secret secret,
                                  struct error *error);
/*
 * Moves log and store to DIR/replaced.N, beside a copy of the identity. The caller has locked DIR.
 * The call blocks, and may be repeated after an error or a crash.
 */
MUST_CHECK enum status node_set_aside(struct env *env,
                                      const char *data_dir,
                                      const struct identity *identity,
                                      struct error *error);
/*
 * Wraps a stopped node's data key under a new secret. The call blocks. After an error or a crash
 * one of the two secrets works, and the call may be repeated whichever it is (SEAL-4).
 */
MUST_CHECK enum status node_rekey(struct env *env,
                                  const char *data_dir,
                                  struct data_secret secret,
                                  struct data_secret new_secret,
                                  struct error *error);

#endif
