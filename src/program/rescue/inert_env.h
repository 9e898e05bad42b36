/*
 * A node on this env reads real files and has no effect on anything: files are opened only for
 * reading, writes are discarded, and no timer fires (RESCUE-1). It has no sockets and no workers.
 * As in the simulator, env_halt returns.
 */
#ifndef RESCUE_INERT_ENV_H
#define RESCUE_INERT_ENV_H

#include "base/env/env.h"

struct inert_env {
    struct env port;
    struct env *outer;
    struct error halt; /* why it has halted */
};

void inert_env_init(struct inert_env *e, struct env *outer);

#endif
