#include "base/env/env.h"

#include <stdio.h>

#include "base/assert.h"

#define LINE_BYTES 512

unsigned env_crew_size(enum env_crew crew)
{
    static const unsigned sizes[ENV_CREW_COUNT] = {
        [ENV_CREW_STORE] = 4,
        /* Writing a batch, preparing a segment and removing old ones each get a worker. */
        [ENV_CREW_LOG] = 3,
        [ENV_CREW_APPLY] = ENV_CREW_SIZE_MAX,
        [ENV_CREW_READ] = ENV_CREW_SIZE_MAX, /* Disks are fastest with many parallel reads. */
        /* A flood of wrong passwords may take no more than one core. */
        [ENV_CREW_PASSWORD] = 1,
        [ENV_CREW_TLS] = 3,
    };
    ensure(crew < ENV_CREW_COUNT);
    return sizes[crew];
}

void env_timer_do_nothing(struct env_timer *timer)
{
    (void)timer;
}

void env_log(struct env *env, enum env_level level, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    env->ops->log(env, level, line);
    if (env->logged != NULL) {
        env->logged(env->turn_owner, level, line);
    }
}

void env_halt(struct env *env, const char *format, ...)
{
    char reason[LINE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    env->is_halted = true;
    env->ops->halt(env, reason);
}
