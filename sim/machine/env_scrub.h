/* These functions give a node's scrub something to find, and switch it off. */
#ifndef SIM_MACHINE_ENV_SCRUB_H
#define SIM_MACHINE_ENV_SCRUB_H

#include "sim/machine/env.h"

/* Changes, deletes or adds a row of the replica. Returns false if it has no suitable one. */
bool sim_env_alter_row(struct sim_env *e, uint32_t group, struct prng *prng);
/* Returns the id of the replica that a scrub of the group has last outvoted, or 0. */
uint64_t sim_env_outvoted(const struct sim_env *e, uint32_t group);
/* Returns true if the node has frozen rows, apart from those of scrubs, which come and go. */
bool sim_env_has_frozen_rows(const struct sim_env *e);
void sim_env_stop_scrubs(struct sim_env *e);
/* A step whose leader has died counts until the node has released its rows. */
bool sim_env_is_scrubbing(const struct sim_env *e);
/* Does what DOUGONG VERIFY does on each node. It must be repeated, and the order 0 ends it. */
void sim_env_order_scrub(struct sim_env *e, uint64_t order);
/* From now on, any damage that the machine still has fails the run. */
void sim_env_forget_damage(struct sim_env *e);
/* The node must be running for these three. */
bool sim_env_has_replicas(const struct sim_env *e);
bool sim_env_is_scrubbed(const struct sim_env *e, uint64_t order);
uint64_t sim_env_log_segment(const struct sim_env *e, bool is_oldest);

#endif
