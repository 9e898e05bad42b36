/*
 * This file decides when apply must wait: for the store, for a reader, or for a later turn. All
 * shards of a node share one budget for each turn, and get it in the order in which they ask
 * (STEP-5).
 */
#include "base/assert.h"
#include "base/level.h"
#include "shard/apply/parts.h"

/*
 * Work is only an estimate. A row that is not in the processor's cache, or a busy machine, makes a
 * command many times slower, so the clock ends a turn too.
 */
#define APPLY_US 6000u

void shard_turn_init(struct shard_turn *turn)
{
    *turn = (struct shard_turn){0};
    list_init(&turn->waiting);
}

void shard_turn_end(struct shard_turn *turn)
{
    turn->apply_work = 0;
    turn->apply_us = 0;
    turn->ahead_us = 0;
}

void shard_turn_join(struct shard *s)
{
    s->turn = s->options.turn != NULL ? s->options.turn : &s->turn_share->own;
    shard_turn_init(&s->turn_share->own);
    s->turn_share->shard = s;
    list_init(&s->turn_share->link);
}

void shard_turn_leave(struct shard *s)
{
    ensure(s->is_stopped);
    list_remove(&s->turn_share->link);
}

bool shard_may_pause(const struct shard *s)
{
    return s->state.level >= LEVEL_PAGES && !s->store->is_starting &&
           replica_applied(s->replica) >= ENGINE_SNAPSHOT_INDEX_MIN;
}

static bool is_spent(const struct shard *s)
{
    return s->turn->apply_work > shard_work(s, SHARD_TURN_WORK) || s->turn->apply_us > APPLY_US;
}

bool shard_apply_is_held(const struct shard *s)
{
    return store_is_pressed(s->store) || (shard_may_pause(s) && s->holding_readers > 0);
}

/* The timer of any waiting shard serves the whole queue, so the order of timers does not matter. */
static void on_resume(struct shard *s)
{
    struct shard_turn *turn = s->turn;
    if (list_is_empty(&s->turn_share->link) && !shard_apply_is_held(s)) {
        list_append(&turn->waiting, &s->turn_share->link);
    }
    shard_timer_start(s, &s->turn_share->resume_timer, on_resume, SHARD_RESUME_MS);
    while (!list_is_empty(&turn->waiting) && !is_spent(s) && !s->env->is_halted) {
        turn->served =
            container_of(list_take_first(&turn->waiting), struct turn_share, link)->shard;
        env_timer_stop(s->env, &turn->served->turn_share->resume_timer.timer);
        replica_resume(turn->served->replica);
    }
    turn->served = NULL;
}

static enum status resume_later(struct shard *s)
{
    shard_timer_start(s, &s->turn_share->resume_timer, on_resume, SHARD_RESUME_MS);
    return STATUS_NOT_CACHED;
}

enum status shard_await_room(struct shard *s)
{
    if (!shard_apply_is_held(s)) {
        return STATUS_OK;
    }
    reached("shard: apply waits for room in the store");
    return resume_later(s);
}

enum status shard_await_turn(struct shard *s)
{
    struct shard_turn *turn = s->turn;
    bool is_next = turn->served == s || list_is_empty(&turn->waiting);
    if ((is_next && !is_spent(s)) || !shard_may_pause(s)) {
        return shard_await_room(s);
    }
    reached("shard: apply waits for a later turn");
    if (!s->is_stopped && list_is_empty(&s->turn_share->link)) {
        list_append(&turn->waiting, &s->turn_share->link);
    }
    return resume_later(s);
}

void shard_turn_check(const struct shard *s)
{
    ensure(list_is_empty(&s->turn_share->link) || shard_timer_runs(&s->turn_share->resume_timer));
    ensure(s->turn->served == NULL);
}
