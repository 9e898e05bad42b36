/* This service changes the cluster's users, and keeps the node's copy of them current. */
#ifndef GATEWAY_USERS_USERS_H
#define GATEWAY_USERS_USERS_H

#include "gateway/routine/routine.h"
#include "security/acl/acl.h"

#define USERS_KEY "users" /* of their series */

/* The owner sets the first two fields. A link has a gap until its node has heard of the users. */
struct gateway_users {
    struct routines *routines;
    struct acl *acl; /* not used before users_start_renewer */
    struct series series;
    struct buf user_patches; /* this node's version of the users; empty if it is stored whole */
    struct routine *renewer; /* NULL while the users need no lease */
    bool is_renewer_asleep;
    uint64_t hashed_us; /* when a change of users last waited for scrypt; UINT64_MAX meanwhile */
    bool was_away[LIMIT_NODES + 1]; /* That node has connected after this one learned of users. */
    uint64_t connected_us[LIMIT_NODES + 1];
};

extern const struct service users_service;

static inline struct gateway_users *users_of(const struct routine *routine)
{
    return routine_state(routine, &users_service);
}

/* Begins to keep the users current. */
void users_start_renewer(struct gateway_users *g);
/* Reads the users, and gives the default one the password of --requirepass if that is new. */
MUST_CHECK bool users_read(struct routine *routine);
/* Replaces all users with those of a backup. */
MUST_CHECK bool users_restore(struct routine *routine, struct bytes stored);

/* The rest is private to this room. */
/* A notice is a version in eight bytes, and one that is 1 if its receiver has been away. */
#define USERS_NOTICE_BYTES 9u
/* Returns true if this node has yet to read the change. */
bool users_take_notice(void *state, const struct peer_question *q);
/* Notes that users are stored, or are about to be. */
void users_guard(struct gateway_users *g, int64_t version, bool is_late);
void users_connected(void *state, uint32_t node);

#endif
