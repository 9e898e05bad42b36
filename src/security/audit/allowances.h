/* Decides which lines of a flood are written, and counts the others by their sender (AUDIT-3). */
#ifndef AUDIT_ALLOWANCES_H
#define AUDIT_ALLOWANCES_H

#include "base/omap.h"
#include "base/units.h"
#include "security/audit/line.h"

/* These three hold for one period. */
#define AUDIT_SENDER_LINES 100u
#define AUDIT_SENDERS 1024u
/* Once all senders together have written this much, each gets only its first line. */
#define AUDIT_PERIOD_BYTES ((uint64_t)MIB)

struct allowances {
    uint64_t bytes; /* The owner adds what it writes. */
    /* private */
    struct omap senders;
    uint32_t sender_count;
};

enum allowance {
    ALLOWANCE_GRANTED,
    ALLOWANCE_SPENT,   /* The line counts in the summary of its sender. */
    ALLOWANCE_CROWDED, /* There are too many senders to count this one apart. */
};

void allowances_init(struct allowances *a);
void allowances_deinit(struct allowances *a);
/* The line must have a client. */
enum allowance allowances_take(struct allowances *a, const struct audit_line *line);
bool allowances_would_grant(const struct allowances *a, const struct audit_line *line);
/* Begins a new period, after giving a summary for each sender that has had lines dropped. */
void allowances_renew(struct allowances *a,
                      void (*summarize)(void *owner, const struct audit_line *summary),
                      void *owner);

#endif
