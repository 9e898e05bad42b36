/* Declarations shared by the parts of the simulated env (env.c, workers.c, sockets.c, disk.c). */
#ifndef SIM_MACHINE_INTERNAL_H
#define SIM_MACHINE_INTERNAL_H

#include "sim/machine/env.h"

struct sim_end; /* defined in conn.h */

enum sim_delivery_kind {
    SIM_DELIVERY_WORK_DONE,
    SIM_DELIVERY_ACCEPT,
    SIM_DELIVERY_CONNECTED,
    SIM_DELIVERY_READ,
    SIM_DELIVERY_DRAINED,
    SIM_DELIVERY_BROKEN,
    SIM_DELIVERY_CLOSED,
};

static inline struct sim_env *sim_env_of(struct env *env)
{
    return (struct sim_env *)env;
}

static inline bool sim_env_is_priced(const struct sim_env *e)
{
    return e->network->options.prices != NULL;
}

/* Puts an event into the loop's inbox and wakes it. */
void sim_env_deliver(struct sim_env *e, enum sim_delivery_kind kind, void *item);
/* Schedules the loop's next turn if there is work. Call it after the node's code has returned. */
void sim_env_wake(struct sim_env *e);
/* Fails the run unless the node's code runs on the loop (or in node_start). */
void sim_env_check_loop(struct sim_env *e, const char *call);
/* Fails the run because the node made a call that the env contract forbids. */
void sim_env_misuse(struct sim_env *e, const char *what);
/* Returns when a paused machine checks again. It polls, because healing may end the pause early. */
uint64_t sim_env_pause_left_us(const struct sim_env *e);
/* Returns whether the disk has the whole file that keeps the space for a start. */
bool sim_env_has_space_for_start(const struct sim_env *e);
/* Fails the run with this static text unless the node's process ends soon. */
void sim_env_expect_end(struct sim_env *e, const char *else_failure);
void sim_env_work_submit(struct env *env, struct env_work *work);

enum status sim_net_listen(struct env *env,
                           const char *address,
                           struct env_listener *listener,
                           struct error *error);
struct env_conn *sim_net_connect(struct env *env,
                                 const char *address,
                                 const struct env_conn_events *events,
                                 void *owner);
bool sim_net_write(struct env_conn *conn, struct bytes bytes);
size_t sim_net_unsent(struct env_conn *conn);
void sim_net_pause(struct env_conn *conn);
void sim_net_resume(struct env_conn *conn);
void sim_net_close(struct env_conn *conn);
/* Delivers a connection event to the node, on the loop. */
void sim_net_fire(struct sim_end *end, enum sim_delivery_kind kind);
/* Frees a dead node's sockets, so destroy the node first. The other ends notice over time. */
void sim_net_crash(struct sim_env *e, enum sim_crash kind);
/* Resumes the traffic that was waiting for this machine to come back. */
void sim_network_machine_up(struct sim_network *n, const struct sim_env *e);

/* The fate of a disk operation. */
enum sim_gate {
    SIM_GATE_OPEN,
    SIM_GATE_DYING,  /* the disk dies within this operation */
    SIM_GATE_FAILED, /* injected error */
    SIM_GATE_DEAD,
};

/* Decides the fate of every disk operation. `what` is the operation's name in the trace. */
enum sim_gate sim_disk_pass(struct sim_env *e, const char *what, enum sim_call call);
/* A sync or name change may or may not take effect on a dying disk; a failed one never does. */
bool sim_disk_takes_effect(struct sim_disk *d, enum sim_gate gate);

void sim_disk_init(struct sim_disk *d, struct prng prng);
void sim_disk_deinit(struct sim_disk *d);
uint64_t sim_disk_free(const struct sim_disk *d);
uint64_t sim_disk_used(const struct sim_disk *d);
/* Takes from the other program what the disk holds beyond its capacity. */
void sim_env_fit_disk(struct sim_env *e);
/*
 * Flips one bit in a row or a file. With is_live it picks only data that the node certainly needs:
 * rows, and log batches that are proven synced. Returns false if there is no such place.
 */
bool sim_disk_rot(struct sim_env *e, bool is_live);
/* Applies the end of the process to the disk. A power loss also loses unsynced file data. */
void sim_disk_crash(struct sim_env *e, enum sim_crash kind);
/* Removes all files and directories except the root, leaving no trace. */
void sim_disk_wipe(struct sim_disk *d, const char *root);
size_t sim_disk_open_files(const struct sim_disk *d);

/* Implements node_options.open_engine on the machine's store medium. ctx is the machine. */
enum status sim_engine_open(void *ctx,
                            const char *data_dir,
                            struct store_engine **out_engine,
                            struct error *error);

/* Returns the options with which the machine's node starts now. */
struct node_options sim_env_node_options(struct sim_env *e);
/* This implements node_options.stop_wanted. The owner is the machine. */
void sim_env_stop_wanted(void *owner);
/* Begins a new process on a machine that is down. */
void sim_env_begin(struct sim_env *e);
/* Ends the node's process immediately. The node restarts unless is_kept_down. */
void sim_env_end(struct sim_env *e, enum sim_crash kind);
/* Schedules a rebuild after the node has correctly reported damaged data. */
void sim_env_call_operator(struct sim_env *e, const char *text);

enum status sim_disk_dir_create(struct env *env, const char *path);
enum status sim_disk_dir_sync(struct env *env, const char *path);
enum status sim_disk_dir_list(struct env *env,
                              const char *path,
                              void (*each)(void *ctx, const char *name),
                              void *ctx);
enum status sim_disk_dir_lock(struct env *env, const char *path);
enum status sim_disk_open(struct env *env,
                          const char *path,
                          enum env_open mode,
                          struct env_file **out_file);
enum status sim_disk_size(struct env *env, struct env_file *file, uint64_t *out_size);
enum status sim_disk_read(struct env *env,
                          struct env_file *file,
                          uint64_t offset,
                          void *data,
                          size_t size,
                          size_t *out_read);
enum status sim_disk_write(struct env *env,
                           struct env_file *file,
                           uint64_t offset,
                           struct bytes bytes);
void sim_disk_direct(struct env *env, struct env_file *file);
enum status sim_disk_sync(struct env *env, struct env_file *file);
void sim_disk_close(struct env *env, struct env_file *file);
enum status sim_disk_rename(struct env *env, const char *from, const char *to);
enum status sim_disk_remove(struct env *env, const char *path);
enum status sim_disk_dir_space(struct env *env,
                               const char *path,
                               uint64_t *out_free,
                               uint64_t *out_total);
bool sim_env_joins_without_space(const struct sim_env *e, const char *reason);

#endif
