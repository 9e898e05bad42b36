/*
 * The runs of a plan must together contain rare things (tools/seeds.py). Left to chance, some would
 * be missing after a change that merely shifts the schedules. So every n-th seed has one of them as
 * its goal: its plan is drawn until it allows that, its story or its faults aim at it, and its
 * faults go on until it has happened.
 */
#ifndef SIM_PLANS_GOALS_H
#define SIM_PLANS_GOALS_H

#include "sim/run.h"

#define GOAL_NONE RUN_CONTENT_COUNT

struct run;

/* `forced` is the kind that was asked for, and `plan` the seed's first draw. */
enum run_content goal_pick(enum plan_kind forced, const struct plan *plan, uint64_t seed);
bool goal_fits(enum run_content goal, const struct plan *plan, uint64_t seed);
/* Does the same for the plan of the cluster into which a backup is restored. */
bool goal_fits_restore(enum run_content goal, const struct plan *plan);
/* Lets clients and faults go on, for a limited time, while that may bring the goal about. */
void goal_pursue(struct run *r);

#endif
