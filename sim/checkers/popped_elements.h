/*
 * Follows each element from its push to whoever gets it, and checks that none is invented, given
 * twice or lost, that nil is true, and that nobody sleeps beside an element.
 */
#ifndef SIM_CHECKERS_POPPED_ELEMENTS_H
#define SIM_CHECKERS_POPPED_ELEMENTS_H

#include "sim/checkers/tally.h"
#include "sim/clients/blocking/calls.h"
#include "sim/faults/fault_free.h"

/*
 * In a fault-free period, a pop is over within this time. It may first have to wait for the locks
 * of a gateway that has died.
 */
#define PROMPT_US (3 * SECOND_US)

struct handouts {
    struct world *world;
    struct tally served;   /* blocking pops that got elements */
    struct tally vanished; /* clients that left while they waited */
    /* private */
    struct buf calls;    /* struct queue_op, by number */
    struct buf elements; /* struct element, by number */
};

void handouts_init(struct handouts *h, struct world *world);
void handouts_deinit(struct handouts *h);
/* Gives numbers to a call that is being sent, and to the elements that it pushes. */
void handouts_begin(struct handouts *h, struct queue_op *c);
/* Records a call that has ended. The haul is NULL unless its fate is FATE_TOLD. */
void handouts_end(struct handouts *h, const struct queue_op *c, const struct haul *haul);
/* Judges the whole run. All calls must have ended, and each key must have been read once. */
void handouts_check(const struct handouts *h, const struct fault_free *fault_free);

#endif
