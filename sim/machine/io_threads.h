/*
 * A model of the I/O threads of adapters/uv, for measurements in virtual time. It decides by the
 * same env/io_policy.h, and its threads take the same steps. It knows no faults and no TLS.
 */
#ifndef SIM_MACHINE_IO_THREADS_H
#define SIM_MACHINE_IO_THREADS_H

#include "base/bytes.h"

#define SIM_IO_THREADS_MAX 15u

struct sim_env;
struct sim_end;

/* The node must have the cores of a host, and run until the world ends. */
void sim_io_start(struct sim_env *e, unsigned threads);

/* The others do nothing without threads. */
void sim_io_destroy(struct sim_env *e);
/* Gives the threads the output of a pass of the loop. */
void sim_io_flush(struct sim_env *e);
void sim_io_close(struct sim_end *end);
/* These return false if it is up to the loop to notice the input, to read it, or to write. */
bool sim_io_watch(struct sim_end *end);
bool sim_io_read(struct sim_end *end);
bool sim_io_write(struct sim_end *end, struct bytes bytes);

#endif
