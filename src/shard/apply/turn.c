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
/* A shorter entry, of fewer than about 15 commands, hardly delays an acknowledgement. */
#define LONG_ENTRY_BYTES KIB
/* A sync that takes longer than this leaves enough time to apply meanwhile. */
#define SYNC_WAIT_MS 2u
/* With more entries than this to apply, a follower has no time to lose. */
#define BACKLOG_ENTRIES 2u
/* Busy loops answer pings late, so even nodes on one machine can seem this far apart. */
#define NEAR_MS_MAX 4u

void shard_turn_init(struct shard_turn *turn)
{
    *turn = (struct shard_turn){0};
    list_init(&turn->waiting);
    list_init(&turn->tasks);
    list_init(&turn->admission.waiters);
}

void shard_turn_end(struct shard_turn *turn)
{
    turn->apply_work = 0;
    turn->apply_us = 0;
    turn->ahead_us = 0;
    turn->reply_bytes = 0;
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
    s->turn_share->awaits_sync = false;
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

/* A far follower may answer its own writers (EARLY-5). */
static bool is_state_awaited(const struct shard *s)
{
    bool has_listeners = s->changes->out != NULL || s->changes->znodes != NULL;
    bool is_far = replica_leader_round_trip_ms(s->replica) > NEAR_MS_MAX;
    return has_listeners || is_far || shard_follow_has_reads(s);
}

static bool sync_goes_first(const struct shard *s)
{
    return !replica_is_leader(s->replica) && replica_is_writing(s->replica) && !is_state_awaited(s);
}

/*
 * A follower learns of a commit from the next append. Applying at once would delay the sync and the
 * acknowledgement of that append, for which the leader's clients wait (STEP-6).
 */
enum status shard_await_start(struct shard *s, size_t entry_bytes)
{
    bool is_long = entry_bytes >= shard_work(s, LONG_ENTRY_BYTES);
    if (!is_long || !sync_goes_first(s) || !shard_may_pause(s)) {
        return shard_await_turn(s);
    }
    bool has_waited = s->turn->served == s;
    uint64_t ready = replica_ready_index(s->replica);
    if (has_waited || ready > replica_applied(s->replica) + BACKLOG_ENTRIES) {
        return shard_await_turn(s);
    }
    reached("shard: a follower acknowledges before it applies");
    s->turn_share->awaits_sync = true;
    shard_timer_start(s, &s->turn_share->resume_timer, on_resume, SYNC_WAIT_MS);
    return STATUS_NOT_CACHED;
}

/* The acknowledgement leaves at the end of this turn, and the timer fires right after that. */
void shard_turn_flush(struct shard *s)
{
    if (s->turn_share->awaits_sync && !sync_goes_first(s)) {
        s->turn_share->awaits_sync = false;
        shard_timer_start(s, &s->turn_share->resume_timer, on_resume, 0);
    }
}

void shard_turn_check(const struct shard *s)
{
    ensure(list_is_empty(&s->turn_share->link) || shard_timer_runs(&s->turn_share->resume_timer));
    ensure(s->turn->served == NULL);
}
