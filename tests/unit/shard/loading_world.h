/* The tests of loads share this fixture. */
#ifndef SHARD_LOADING_WORLD_H
#define SHARD_LOADING_WORLD_H

#include "locks_world.h"

static struct loading_order order; /* that is sent from now on, but for its phase */

static inline struct shard_world *start_loads(struct script_world *sw, unsigned misses)
{
    struct shard_world *w = start_missing(sw, misses);
    order = (struct loading_order){.number = 1, .id_size = 1, .id = "x"};
    shard_raise_level(w->shard, LEVEL_BACKUP);
    world_settle(w);
    return w;
}

static inline void ask_phase(struct shard_world *w, struct ask *a, enum loading_phase phase)
{
    struct buf argument;
    buf_init(&argument, KIB);
    order.phase = phase;
    loading_order_append(&argument, &order);
    ask_internal(w, a, COMMAND_ID_LOADSTEP, buf_bytes(&argument), (struct request_id){0}, 0);
    buf_deinit(&argument);
}

/* Returns the phase that the group is in afterwards. Later commands have its pass. */
static inline enum loading_phase enter(struct shard_world *w, enum loading_phase phase)
{
    struct ask a;
    ask_phase(w, &a, phase);
    await(w, &a);
    buf_deinit(&a.reply);
    w->pass = loading_pass(&w->shard->state.load);
    return w->shard->state.load.order.phase;
}

static inline void expect_refusal(struct shard_world *w, const char *text, const char *part)
{
    struct ask a;
    ask(w, &a, text);
    expect_error(w, &a, part);
}

#endif
