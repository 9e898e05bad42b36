/* The copies of a standby are brought to one moment of its source, if they allow that (RESCUE-6).
 */
#ifndef RESCUE_STANDBY_H
#define RESCUE_STANDBY_H

#include "program/rescue/choice.h"

/* Applies a chosen copy's decided delta, if it is to have that. Its transactions must have ended.
 */
MUST_CHECK enum status rescue_standby_settle(const struct choice *c,
                                             const struct node_copy *copy,
                                             struct error *error);
/*
 * Returns the state whose `decided` and `moment` say where a settled copy of slots is, or NULL if
 * that is not of a standby.
 */
const struct loading_delta *rescue_standby_moment(const struct choice *c,
                                                  const struct node_copy *copy);

#endif
