/*
 * The log sets the rhythm of a node. Writes gather while one batch is synced, and go to the log and
 * the followers with the next; with an entry per turn, every node would spend more on overhead than
 * on the contents. If a batch takes far longer than usual, the log is *overdue*. A timer then keeps
 * the rhythm, and the replicas apply what the others have synced (LOG-3).
 *
 *   state    event                                                   next state
 *   on time  no batch has ended within the limit                     overdue
 *   overdue  one ends within it, and the next has all that is left   on time
 *   overdue  nothing is left to write                                on time
 */
#include "base/assert.h"
#include "cluster/disk/disk.h"

/* The limit is so many times the usual write, within these bounds. */
#define LIMIT_WRITES 4u
#define LIMIT_MS_MIN 10u
#define LIMIT_MS_MAX 100u
/* Beside an overdue log, writes gather for the time of a usual write, but at most so long. */
#define GATHER_MS_MAX 10u
/* Entries are applied ahead only while the free space is so many times the log's backlog. */
#define FREE_BACKLOGS 2u

static uint64_t limit_ms(const struct overdue *o)
{
    uint64_t ms = MIN(LIMIT_WRITES * o->usual_us / MS_US, LIMIT_MS_MAX);
    return MAX(ms, LIMIT_MS_MIN);
}

/* A log without space waits for a sync of the store, which must then not wait for it (LOG-18). */
static bool has_space(const struct disk *d)
{
    return !disk_is_full(d) &&
           (d->watch.total == 0 || FREE_BACKLOGS * log_behind_bytes(d->log) <= d->watch.free);
}

static void allow_ahead(struct disk *d, bool is_allowed)
{
    group_set_each(g, d->held) {
        replica_allow_ahead(d->groups[g].replica, is_allowed);
    }
}

/* Applying begins here and not in a flush, so that a whole turn follows and sends the replies. */
static void on_time_up(struct env_timer *timer)
{
    struct disk *d = container_of(timer, struct disk, overdue.timer);
    d->overdue.is_overdue = true;
    allow_ahead(d, has_space(d));
}

static void note_batch(struct disk *d)
{
    struct overdue *o = &d->overdue;
    uint64_t limit_us = limit_ms(o) * MS_US;
    uint64_t took_us = MIN(d->log->last_write_us, limit_us);
    uint64_t backlog = log_behind_bytes(d->log);
    o->batches = d->log->stats.batches;
    o->usual_us = disk_pace_mean_with(o->usual_us, took_us);
    env_timer_stop(d->watch.env, &o->timer);
    if (o->is_overdue &&
        (backlog == 0 || (took_us < limit_us && backlog == log_pending_bytes(d->log)))) {
        reached("node: an overdue log has caught up");
        o->is_overdue = false;
        allow_ahead(d, false);
    }
}

void disk_watch_log(struct disk *d)
{
    struct overdue *o = &d->overdue;
    bool has_proposed = o->proposed != d->stats->entries_proposed;
    o->proposed = d->stats->entries_proposed;
    o->timer.cb = on_time_up;
    if (o->batches != d->log->stats.batches) {
        note_batch(d);
    }
    if (!o->is_overdue) {
        if (log_behind_bytes(d->log) > 0) {
            env_timer_start_if_idle(d->watch.env, &o->timer, limit_ms(o));
        }
        return;
    }
    if (!has_space(d)) {
        allow_ahead(d, false);
    }
    if (has_proposed) {
        env_timer_start(d->watch.env, &o->timer, MIN(o->usual_us / MS_US + 1, GATHER_MS_MAX));
    }
}

bool disk_gathers_writes(const struct disk *d)
{
    const struct overdue *o = &d->overdue;
    return log_writing_us(d->log) > 0 && (!o->is_overdue || o->timer.deadline.is_set);
}
