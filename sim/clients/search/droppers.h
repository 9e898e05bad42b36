/*
 * In each round a dropper creates an index with a few documents, lets users try it who lack the
 * right, and drops it with DD. Meanwhile a rival turns the documents into strings, or replaces the
 * index. Each round has names of its own, and is given up if its preparation fails.
 */
#ifndef SIM_CLIENTS_DROPPERS_H
#define SIM_CLIENTS_DROPPERS_H

#include "sim/checkers/tally.h"
#include "sim/clients/backup/tool.h"
#include "sim/clients/workload.h"

struct droppers_options {
    bool is_on;
    bool has_users;
};

struct droppers {
    struct tally denied;   /* commands that got NOPERM */
    struct tally spared;   /* strings that have outlasted a drop */
    struct tally replaced; /* indexes that the rival has created anew */
    /* private */
    struct workload *workload;
    struct droppers_options options;
    struct tool dropper;
    struct tool rival;
    bool are_users_made;
    unsigned round;
    unsigned strings; /* a bit for each key that the rival has set in this round */
    bool is_replaced;
};

void droppers_init(struct droppers *d,
                   struct workload *workload,
                   struct faults *faults,
                   const struct admin *admin,
                   const struct droppers_options *options);
void droppers_deinit(struct droppers *d);
void droppers_start(struct droppers *d);
void droppers_stop(struct droppers *d);

static inline bool droppers_are_idle(const struct droppers *d)
{
    return tool_is_idle(&d->dropper) && tool_is_idle(&d->rival);
}

#endif
