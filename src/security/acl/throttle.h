/*
 * The throttle spaces out the passwords that a sender tries. A sender is an address together with a
 * user. It is the check that waits, and not the refusal: a guesser would take the lack of a quick
 * answer for a no, and hang up (ACL-14).
 *
 * Only a password that is new from its sender takes a turn. So an application that repeats an old
 * one takes none from its neighbours, and one that has been right never waits.
 */
#ifndef ACL_THROTTLE_H
#define ACL_THROTTLE_H

#include "security/acl/password.h"

struct throttle;

struct guess {
    const char *peer;   /* "host:port" */
    struct bytes user;  /* as the client has named it */
    bool is_user_known; /* All unknown names count as one, or each would be a new sender. */
    struct digest password;
    bool may_wait;
    bool is_sasl; /* These count apart, because their repetitions take turns. */
};

/* This is one password on its way to the check. */
struct attempt {
    uint32_t delay_ms; /* The caller waits so long before it goes on. */
    bool is_refused;   /* The caller must not check the password, even after that. */
    bool logs_failure; /* The caller sets this if its command may never report a wrong password. */
    struct bytes user;
    /* private */
    struct throttle *throttle;
    uint64_t sender;
    uint64_t subnet; /* the sender that stands for its /64, or 0 */
    uint64_t tag;
    uint8_t text[];
};

struct throttle *throttle_create(uint32_t interval_ms, const struct digest *secret);
/* Accepts NULL. No attempt may be left. */
void throttle_destroy(struct throttle *t);

struct attempt *attempt_create(struct throttle *t, const struct guess *guess, uint64_t now_us);
bool attempt_is_for(const struct attempt *a, const struct guess *guess);
/* Reports the result of the check. An attempt that ends without one has used up its turn. */
void attempt_settle(const struct attempt *a, bool is_right, uint64_t now_us);
/* Accepts NULL. */
void attempt_destroy(struct attempt *a);

#endif
