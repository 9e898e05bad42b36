/* Gateways and leaders tell each other about waiters in records (docs/internals/protocol.md). */
#ifndef WAIT_RECORD_H
#define WAIT_RECORD_H

#include "base/codec.h"

#define WAIT_RECORD_HEADER_BYTES 43u

/* These numbers are on the wire, so only append to them. */
enum wait_record_type {
    WAIT_LEADS = 1,      /* The sender leads the group in this term, and has no waiters yet. */
    WAIT_REGISTER = 2,   /* The sender waits under this id, with its earlier ticket or none. */
    WAIT_REGISTERED = 3, /* The sender has registered all that waited when it heard of the term. */
    WAIT_LEAVE = 4,      /* The sender waits no more under this id. */
    WAIT_TICKET = 5,     /* Nothing is there for a new registration, which has this ticket. */
    WAIT_NOTICE = 6,     /* Something may be there for the registration with this ticket. */
};

/* Tickets order waiters without a clock. They outlive the leader that gave them out. */
struct wait_ticket {
    uint64_t term; /* 0 if there is no ticket */
    uint64_t serial;
};

struct wait_record {
    enum wait_record_type type;
    uint16_t group;
    uint32_t wanted;
    uint64_t term;
    uint64_t id;
    struct wait_ticket ticket;
    struct bytes name;
};

void wait_record_append(struct buf *out, const struct wait_record *record);
/* The record borrows from the input. An invalid one fails the decoder. */
struct wait_record wait_record_decode(struct decoder *d, uint32_t group_count);

#endif
