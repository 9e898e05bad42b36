/* Each kind of client that works beside the faults is a row of client_kinds.def. */
#ifndef SIM_CLIENT_KINDS_H
#define SIM_CLIENT_KINDS_H

#include <stdbool.h>

struct run;

/* A kind begins no more work from one of these moments on. They come in this order. */
enum clients_end {
    CLIENTS_END_WITH_FAULTS,
    CLIENTS_END_WHEN_HEALED,
    CLIENTS_END_AFTER_WRITERS, /* These wait for the writes of others, and must get them all. */
    CLIENTS_END_LAST,
};

/* These do their step for each kind that has it. A kind that the plan leaves out does nothing. */
void clients_start(struct run *r);
void clients_end(struct run *r, enum clients_end moment);
/* Has each kind read all its keys through this machine. */
void clients_read_all(struct run *r, unsigned node);
/* Returns the name of a kind whose clients await a reply, other than those that block, or NULL. */
const char *clients_find_busy(const struct run *r);
/* Judges the histories of a run that has ended. */
void clients_check(struct run *r);
void clients_deinit(struct run *r);

#endif
