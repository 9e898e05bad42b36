/*
 * This file sees to it that one snapshot is enough. It keeps each transfer's backlog within memory
 * and disk (SNAP-8), and sets the speeds of the transfer and of the group's writes (SNAP-9).
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/yield.h"
#include "shard/snapshot/snapshots_internal.h"

/* An operator waits for a copy, or a group lacks a replica meanwhile. */
#define COPY_SHARE_MIN 50u
/* Spooled entries cost the loops' time, which cannot pause. They get their share of this rate. */
#define ENTRIES_RATE ((uint64_t)2 * MIB)
/* A large entry delays the next append, or the next proposal, for no longer than this. */
#define APPEND_PAUSE_US_MAX 100000u
#define PROPOSAL_PAUSE_US_MAX 500000u
/* The spool is short when it has taken this fraction of what it may. */
#define SHORT_PART 4u
/* A receiver that lacks no more entries than this is close enough to be promoted. */
#define NEAR_ENTRIES 64u
/* While the spool has room, a receiver may fail to gain for this long before writers pay for it. */
#define GAIN_US (20u * SECOND_US)
#define SMOOTH_PERIODS 2u
/*
 * A receiver with a slow disk acknowledges a whole window at once, and then nothing for seconds. A
 * shorter mean would swing so far that the throttle lets go between two acknowledgements.
 */
#define TAKEN_PERIODS 16u

static bool has_backlog(const struct sending *x)
{
    return x->state != SENDING_BASE && x->state != SENDING_OVER;
}

void catch_up_tell_replica(struct sending *x)
{
    uint64_t index = REPLICA_PIN_NONE;
    bool holds_writes = false;
    list_each(item, &x->snapshots->sendings) {
        const struct sending *other = container_of(item, struct sending, link);
        if (other->group == x->group && other->state != SENDING_OVER) {
            index = MIN(index, other->backlog.pinned);
            holds_writes = holds_writes || other->holds_writes;
        }
    }
    replica_pin_entries(x->replica, index);
    replica_hold_proposals(x->replica, holds_writes);
}

/* ---- speeds ---------------------------------------------------------------------------------- */

static uint64_t short_bytes(const struct snapshots *s)
{
    return (s->spool.bytes + spool_room(&s->spool)) / SHORT_PART;
}

/* A transfer that runs out of room has no time to yield. */
static bool is_short(const struct snapshots *s)
{
    return s->spool.bytes >= short_bytes(s);
}

unsigned catch_up_share(const struct snapshots *s)
{
    if (list_is_empty(&s->sendings)) {
        return COPY_SHARE_MIN; /* A backup has no backlog. */
    }
    return MAX(yield_share_for(s->spool.bytes, short_bytes(s)), COPY_SHARE_MIN);
}

/* Returns the write rate at which the transfer still comes to its end, with a margin. */
static uint64_t affordable_rate(const struct sending *x)
{
    const struct snapshots *s = x->snapshots;
    const struct snapshot_backlog *b = &x->backlog;
    if (snapshots_is_non_voting(s, x->receiver)) {
        return THROTTLE_NONE;
    }
    if (x->state == SENDING_STAGED) {
        bool is_far = snapshot_backlog_has_blocks(b) || b->applied - b->match > NEAR_ENTRIES;
        bool is_due =
            x->measured_us - x->gained_us >= GAIN_US || is_short(s) || x->throttle.periods > 0;
        return is_far && is_due ? x->taken.rate * 2 / 3 : THROTTLE_NONE;
    }
    if (x->state != SENDING_CHUNKS || !is_short(s) || x->copied.rate == 0) {
        return THROTTLE_NONE;
    }
    uint64_t memory = replica_pinned_bytes_max(x->replica);
    uint64_t room = spool_room(&s->spool) / s->stats.sending;
    room += memory > b->pinned_bytes ? memory - b->pinned_bytes : 0;
    uint64_t seconds = snapshot_rows_missing(&x->rows) / x->copied.rate + 1;
    return room / seconds * 2 / 3;
}

static void measure(struct sending *x, uint64_t now_us)
{
    uint64_t elapsed_us = now_us - x->measured_us;
    if (elapsed_us < SECOND_US) {
        return;
    }
    x->measured_us = now_us;
    meter_update(&x->written, x->written_bytes, elapsed_us, SMOOTH_PERIODS);
    meter_update(&x->taken, x->backlog.taken_bytes, elapsed_us, TAKEN_PERIODS);
    meter_update(&x->copied, x->copied_rows, elapsed_us, SMOOTH_PERIODS);
    uint64_t lag_bytes = x->backlog.added_bytes - x->backlog.taken_bytes;
    if (x->state != SENDING_STAGED) {
        x->growth_rate = lag_bytes / ((now_us - x->began_us) / SECOND_US);
    }
    if (x->state != SENDING_STAGED || lag_bytes < x->lag_bytes_least || x->lag_bytes_least == 0) {
        x->lag_bytes_least = lag_bytes;
        x->gained_us = now_us;
    }
    throttle_update(&x->throttle, x->written.rate, affordable_rate(x));
    x->snapshots->stats.throttled_s += x->throttle.rate > 0 ? 1 : 0;
}

/* Prolongs a pause by `us`, so that at most us_max of it remain. */
static void charge(uint64_t *until_us, uint64_t now_us, uint64_t us, uint64_t us_max)
{
    us += *until_us > now_us ? *until_us - now_us : 0;
    *until_us = now_us + MIN(us, us_max);
}

/* Returns true if the time is still to come, and then asks for a turn at that time. */
static bool must_wait(struct snapshots *s, uint64_t until_us, uint64_t now_us)
{
    if (until_us <= now_us + SNAPSHOTS_BURST_US) {
        return false;
    }
    if (s->wake_us <= now_us || until_us < s->wake_us) {
        s->wake_us = until_us - SNAPSHOTS_BURST_US;
        env_timer_start(s->env, &s->wake, (until_us - now_us) / 1000u);
    }
    return true;
}

/* ---- the backlog ----------------------------------------------------------------------------- */

/*
 * The backlog may always shrink as fast as it grew. The rate limit is not for entries: it may be
 * below the write rate, which they must exceed.
 */
static void send_entries(struct sending *x, uint64_t now_us)
{
    struct snapshots *s = x->snapshots;
    bool yields = s->share < YIELD_SHARE_FULL && x->throttle.rate == 0;
    uint64_t gain = MAX(x->growth_rate, x->written.rate);
    uint64_t rate = x->written.rate + gain + ENTRIES_RATE * s->share / YIELD_SHARE_FULL;
    uint64_t bytes = 0;
    /* An acknowledgement waits for a sync too, which the link's window does not cover. */
    x->backlog.window_bytes = MAX(sending_window_bytes(x), s->options.backlog_bytes / 2);
    x->backlog.delay_us = sending_delay_ms(x) * MS_US;
    while (!must_wait(s, x->append_us, now_us) &&
           (bytes = snapshot_backlog_send(&x->backlog, now_us)) > 0) {
        if (yields) {
            charge(&x->append_us, now_us, bytes * SECOND_US / rate, APPEND_PAUSE_US_MAX);
        }
    }
}

static void abandon(struct sending *x, const char *reason)
{
    env_log(x->snapshots->env,
            ENV_LEVEL_WARNING,
            "snapshot_abandoned group=%u to=%u backlog_bytes=%" PRIu64 " reason=%s",
            (unsigned)x->group,
            (unsigned)replica_node(x->receiver),
            x->backlog.added_bytes - x->backlog.taken_bytes,
            reason);
    store_write_back_soon(x->snapshots->store); /* The next transfer starts without a backlog. */
    sending_end(x, true, SNAPSHOT_PAUSE_MS);
}

/* An older build takes entries however far its apply lags, so a spool could exhaust its memory. */
static bool may_spool(const struct sending *x)
{
    return snapshot_backlog_has_blocks(&x->backlog) ||
           peers_level(x->snapshots->peers, replica_node(x->receiver)) >= LEVEL_MANY_GROUPS;
}

void catch_up_flush(struct sending *x)
{
    struct snapshot_backlog *b = &x->backlog;
    if (!has_backlog(x) || !replica_is_leader(x->replica)) {
        return;
    }
    uint64_t now_us = env_now_us(x->snapshots->env);
    uint64_t before = b->added_bytes;
    if (!snapshot_backlog_update(b, now_us)) {
        abandon(x, "entries_lost");
        return;
    }
    /* Until the receiver accepts the offer, the backlog has mostly older writes, and may be void.
     */
    bool is_accepted = x->number > 0;
    uint64_t written = is_accepted ? b->added_bytes - before : 0;
    x->written_bytes += written;
    measure(x, now_us);
    if (x->throttle.rate > 0) {
        charge(&x->propose_us,
               now_us,
               written * SECOND_US / x->throttle.rate,
               PROPOSAL_PAUSE_US_MAX);
    }
    bool is_over_limit = b->pinned_bytes > replica_pinned_bytes_max(x->replica);
    bool is_spilling = (is_accepted || is_over_limit) && may_spool(x) && snapshot_backlog_spill(b);
    if ((is_over_limit && !is_spilling) ||
        (x->snapshots->is_full && snapshot_backlog_has_blocks(b))) {
        abandon(x, "no_space");
        return;
    }
    x->holds_writes = is_over_limit || must_wait(x->snapshots, x->propose_us, now_us);
    if (x->state == SENDING_STAGED) {
        send_entries(x, now_us);
    }
    catch_up_tell_replica(x);
}
