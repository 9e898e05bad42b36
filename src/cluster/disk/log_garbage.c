#include "cluster/disk/log_garbage.h"

#include "base/assert.h"

void log_garbage_init(struct log_garbage *g,
                      uint64_t segments_max,
                      uint64_t segment_bytes,
                      const struct log_garbage_port *port,
                      void *owner)
{
    ensure(segments_max > 0);
    ensure(segment_bytes > 0);
    *g = (struct log_garbage){
        .port = port,
        .owner = owner,
        .segments_max = segments_max,
        .segment_bytes = segment_bytes,
    };
}

void log_garbage_set_pending(struct log_garbage *g, uint64_t bytes)
{
    g->pending_bytes = bytes;
}

/*
 * Returns how many closed segments stay even with is_short: one, if the pending entries and their
 * copies may overflow a segment. Otherwise each copy would close another segment with pending
 * entries, and copying would never end.
 */
static uint64_t closed_least(const struct log_garbage *g)
{
    return g->is_short && 2 * g->pending_bytes > g->segment_bytes ? 1 : 0;
}

/* Segments are counted too, because one with a large batch can exceed the byte limit by itself. */
bool log_garbage_is_long(const struct log_garbage *g, uint64_t disk_bytes, bool was_long)
{
    uint64_t segments = g->port->newest(g->owner) - g->port->oldest(g->owner) + 1;
    uint64_t closed = g->segments_max * (was_long ? 1 : LOG_GARBAGE_LONG);
    uint64_t pending = 2 * g->pending_bytes;
    uint64_t bytes = (closed + LOG_GARBAGE_SEGMENTS_OPEN) * g->segment_bytes + pending;
    bool is_long = segments > closed + pending / g->segment_bytes + 1 || disk_bytes > bytes;
    /* Never wait for segments that must stay: pending entries may need new entries to commit. */
    return is_long && segments > 1 + closed_least(g);
}

static uint64_t oldest(const struct log_garbage *g)
{
    /* A worker deletes the files later, so released segments may still exist. They do not count. */
    uint64_t there = g->port->oldest(g->owner);
    return there > g->released ? there : g->released + 1;
}

static bool is_too_long(const struct log_garbage *g)
{
    uint64_t most = g->is_short ? closed_least(g) : g->segments_max;
    most = oldest(g) <= g->outdated ? 0 : most;
    return g->port->newest(g->owner) - oldest(g) > most;
}

static void release(struct log_garbage *g, uint64_t segment)
{
    ensure(segment < g->port->newest(g->owner));
    if (segment > g->released && segment >= oldest(g)) {
        g->released = segment;
        g->port->release(g->owner, segment);
    }
}

void log_garbage_flush(struct log_garbage *g)
{
    if (g->state == LOG_GARBAGE_IDLE && !g->is_waiting && is_too_long(g)) {
        g->state = LOG_GARBAGE_SYNCING;
        g->port->sync(g->owner);
    }
}

void log_garbage_tick(struct log_garbage *g)
{
    g->is_waiting = false;
}

void log_garbage_set_short(struct log_garbage *g, bool is_short)
{
    g->is_short = is_short;
}

void log_garbage_outdate(struct log_garbage *g)
{
    g->outdated = g->port->newest(g->owner);
}

bool log_garbage_wants_rotation(const struct log_garbage *g)
{
    return g->outdated > 0 && g->port->newest(g->owner) <= g->outdated;
}

void log_garbage_sync_began(struct log_garbage *g)
{
    ensure(g->newest_at_sync == 0); /* one sync at a time */
    g->newest_at_sync = g->port->newest(g->owner);
}

/* Returns the highest segment, at most `last`, up to which no group needs any entry. */
static uint64_t covered_up_to(const struct log_garbage *g, uint64_t last)
{
    uint64_t covered = oldest(g) - 1;
    while (covered < last && g->port->is_covered(g->owner, covered + 1)) {
        covered++;
    }
    return covered;
}

void log_garbage_synced(struct log_garbage *g)
{
    ensure(g->newest_at_sync > 0);
    uint64_t last = g->newest_at_sync - 1;
    g->newest_at_sync = 0;
    if (g->state == LOG_GARBAGE_COPYING) {
        /* The copied segments go once the copies are durable; the next sync handles the rest. */
        return;
    }
    g->state = LOG_GARBAGE_IDLE;
    uint64_t covered = covered_up_to(g, last);
    release(g, covered);
    if (covered >= last || !is_too_long(g)) {
        return;
    }
    reached("node: a group lags behind the log");
    if (!g->port->copy(g->owner, last)) {
        reached("node: entries to copy are not in memory");
        g->is_waiting = true;
        return;
    }
    g->state = LOG_GARBAGE_COPYING;
    g->copied = last;
    g->copies_batch = g->port->batch(g->owner);
    if (g->copies_batch == 0) {
        reached("node: nothing of a group that lags is alive");
        log_garbage_durable(g, 0);
    }
}

void log_garbage_durable(struct log_garbage *g, uint64_t batch)
{
    if (g->state == LOG_GARBAGE_COPYING && batch >= g->copies_batch) {
        g->state = LOG_GARBAGE_IDLE;
        release(g, g->copied);
    }
}
