/* Finds out where on the loopback addresses a node of `local` can listen. */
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
/*
 * Returns the port if it is free on 127.0.0.1, and otherwise 0. For 0 the kernel chooses one. Until
 * this process ends, the kernel chooses it for nobody else, but a node can listen there.
 */
uint16_t loopback_reserve(uint16_t port);

#endif
