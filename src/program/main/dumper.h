/* A dumper writes the dumps that `redis-cli --rdb` asks a node for, each on a thread of its own. */
#ifndef MAIN_DUMPER_H
#define MAIN_DUMPER_H

#include "adapters/uv/uv_env.h"
#include "ports/front/front.h"

struct dumper {
    struct front_dumper port;
    /* private */
    struct uv_env *env;
    struct dump *dumps[LIMIT_DUMPS]; /* NULL where none has been started */
};

void dumper_init(struct dumper *d, struct uv_env *env);
/* Waits for the threads. Call it when the env is destroyed, which makes them end. */
void dumper_deinit(struct dumper *d);

#endif
