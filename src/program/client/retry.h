/* This is the one loop in which a tool repeats a step, each time on a new connection. */
#ifndef CLIENT_RETRY_H
#define CLIENT_RETRY_H

#include "program/client/link.h"

struct client_retry {
    struct client_link *link; /* It gives the clock. */
    void *owner;
    enum status (*connect)(void *owner); /* NULL selects that of the link. */
    enum status transient[2];            /* These are repeated, beside IO. */
    uint64_t patience_ms;
    uint64_t pause_ms;
    uint64_t pause_ms_max; /* The pause doubles while it is shorter than this. */
    /* The owner may change the rest, also within a step. */
    uint64_t end_ms; /* 0 lets the patience count from the next failure. Each loop ends with 0. */
    bool is_connected;
    bool is_hopeless; /* The failure is not the cluster's, whatever its status. */
};

/* Returns one that is not connected, and has the usual pause. */
struct client_retry client_retry_of(struct client_link *l,
                                    enum status transient,
                                    uint64_t patience_ms);
/* Connects once. A tool begins with this, because a wrong address is no reason to wait. */
MUST_CHECK enum status client_connect(struct client_retry *r);
/* Runs the step until it succeeds, fails for good or is out of time. Returns the last status. */
MUST_CHECK enum status client_persist(struct client_retry *r,
                                      enum status (*step)(void *context),
                                      void *context);

#endif
