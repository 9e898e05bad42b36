/*
 * This file gives a machine backlogs without the load that would cause them, so that the runahead
 * meets all faults. For part of each period, apply waits as it would for a reader. The linker puts
 * these functions in front of the node's own.
 */
#include "shard/shard_internal.h"
#include "sim/machine/internal.h"

#define PERIOD_US (2 * SIM_LAG_US)
/* One of so many steps is taken all the same, so that both lanes are at work. */
#define TRICKLE 24u

enum status real_await_turn(struct shard *s) __asm__("__real_shard_await_turn");
enum status sim_lag_await_turn(struct shard *s) __asm__("__wrap_shard_await_turn");
bool real_is_held(const struct shard *s) __asm__("__real_shard_apply_is_held");
bool sim_lag_is_held(const struct shard *s) __asm__("__wrap_shard_apply_is_held");

static bool lags(const struct shard *s)
{
    const struct sim_env *e = sim_env_of(s->env);
    return e->options.has_lag && s->options.group != 0 && shard_may_pause(s) &&
           (e->world->now_us + prng_mix(e->world->seed + e->index)) % PERIOD_US < SIM_LAG_US;
}

enum status sim_lag_await_turn(struct shard *s)
{
    uint32_t holds = lags(s) && prng_mix(env_now_us(s->env) + s->apply.steps) % TRICKLE != 0;
    if (holds > 0) {
        reached("sim: apply lags");
    }
    s->holding_readers += holds;
    enum status status = real_await_turn(s);
    s->holding_readers -= holds;
    return status;
}

bool sim_lag_is_held(const struct shard *s)
{
    return real_is_held(s) || lags(s);
}
