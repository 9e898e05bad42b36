/* A lockout is a setting that keeps ZooKeeper's clients out. The log and the doctor both name it.
 */
#ifndef DOCTOR_LOCKOUT_H
#define DOCTOR_LOCKOUT_H

#include "base/bytes.h"

/* These numbers are sent, so only append to them. */
enum lockout {
    LOCKOUT_NONE,
    LOCKOUT_USER_MISSING,
    LOCKOUT_USER_OFF,
    LOCKOUT_USER_CANNOT_READ,
    LOCKOUT_NOBODY_CAN_READ,
    /* With the rest, clients may still get through. */
    LOCKOUT_TIMEOUT,
    LOCKOUT_NO_PORT,
    LOCKOUT_PLAIN_CLOSED,
    LOCKOUT_END,
};

/*
 * These append what the node "has", and a sentence about what to do. `user` is the value of
 * --zookeeper-user, or empty if the reader may not see it.
 */
void lockout_describe(enum lockout lockout, struct bytes user, struct buf *out);
void lockout_advise(enum lockout lockout, struct bytes user, struct buf *out);

#endif
