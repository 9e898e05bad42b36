/* DIR is the directory of a server's first node. The others are DIR/sibling.2 and so on. */
#ifndef MAIN_SIBLINGS_DIRECTORIES_H
#define MAIN_SIBLINGS_DIRECTORIES_H

#include <limits.h>

#include "cluster/identity/identity.h"

void sibling_dir(const char *server_dir, uint32_t index, char out_dir[PATH_MAX]);
/* Returns a number that changes whenever that sibling's identity is written, or 0 without one. */
uint64_t sibling_dir_version(const char *server_dir, uint32_t index);
/* Returns how many siblings there are up to the last that has an identity, and at least 1. */
uint32_t sibling_dir_count(const char *server_dir);
/* The mark says that --nodes, and not an operator, may have had the node removed. It is a hint. */
void sibling_dir_set_leaving(const char *dir, bool is_leaving);
bool sibling_dir_is_leaving(const char *dir);
/*
 * Frees the directory of a node that the cluster has removed (MAIN-9). Unless it has drained, its
 * data is set aside. If the directory is wanted for a new node, only log, store and identity go.
 * After a crash the identity is still there, or the data is gone.
 */
MUST_CHECK enum status sibling_dir_clear(struct env *env,
                                         const char *dir,
                                         const struct identity *identity,
                                         bool has_drained,
                                         bool is_wanted,
                                         struct error *error);

#endif
