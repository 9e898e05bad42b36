/* Declarations shared by the files that inject faults. */
#ifndef SIM_FAULTS_INTERNAL_H
#define SIM_FAULTS_INTERNAL_H

#include "sim/faults/faults.h"

/* Returns the leader of a random group, or NULL if none is known. */
struct sim_env *faults_pick_leader(struct faults *f);
/* Returns a machine that is up, preferring leaders, or NULL if all are down. */
struct sim_env *faults_pick_machine(struct faults *f);
/* Returns whether a majority with all data remains if one more machine stays down for long. */
bool faults_can_spare_one(const struct faults *f);
/* Once the machine has crashed, it stays down until so much time from now has passed. */
void faults_keep_down(struct faults *f, struct sim_env *e, uint64_t us);

/* Fills the disks of one, some or all machines, as another program would. */
void faults_inject_fill(struct faults *f, struct sim_env *e);
/* Flips a bit on a machine that can be spared, whether it is up or down. */
void faults_inject_rot(struct faults *f);
void faults_inject_lost_rows(struct faults *f);
/* Turns some slow disks into a stall of the log, and puts one before some losses of power. */
bool faults_try_log_stall(struct faults *f, enum sim_fault fault, struct sim_env *e);
/*
 * Keeps the machine down until it needs snapshots, then kills a sender or receiver during the
 * transfer, up to three times.
 */
void faults_inject_install(struct faults *f, struct sim_env *e);

/*
 * Call this just before all machines crash. A minority gets one wrong clock, and boots long before
 * the others (CLOCK-3).
 */
void faults_boot_wrong_clocks_first(struct faults *f);
void faults_inject_clock_jump(struct faults *f, const struct sim_env *e);
/* Sets clocks back as far as the plan allows, which might bring expired keys back. */
void faults_set_clocks_back(struct faults *f);
void faults_heal_clocks(struct faults *f);

#endif
