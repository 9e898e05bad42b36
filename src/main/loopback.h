/* Checks whether a node can listen on the IPv6 loopback address ::1, in addition to 127.0.0.1. */
#ifndef MAIN_LOOPBACK_H
#define MAIN_LOOPBACK_H

#include <stdint.h>

enum loopback {
    LOOPBACK_FREE,    /* the port is available */
    LOOPBACK_TAKEN,   /* the port is in use */
    LOOPBACK_MISSING, /* this machine has no ::1 */
};

/* Tries to bind the port on ::1, and releases it again. */
enum loopback loopback_try_ipv6(uint16_t port);

#endif
