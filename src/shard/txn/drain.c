/*
 * Sequenced transactions overlap, so a busy key might never be free for the requests that wait for
 * it. A drain frees the keys that are wanted when it begins (SEQ-6). Its cutoff is the latest time
 * of the sequenced transactions that are here by then. Later ones with such a key wait until all up
 * to the cutoff have run, and the waiting requests have had their turn.
 *
 * A PREPARE that waits has locks in other groups. It waits only for older ones, so there is no
 * cycle. That is why one whose time is not beyond the cutoff passes.
 */
#include "shard/txn/parts.h"

static bool add_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    (void)is_written;
    omap_put_later(&s->drain->names, key_name(&s->lock_queue->name, database, key), NULL);
    return true;
}

static void add_requests(struct shard *s, const struct list *queue, bool are_writes)
{
    list_each(link, queue) {
        struct shard_command c;
        shard_decode(s, request_of(link)->bytes, &c);
        if ((lock_queue_prepare_of(s, c.command).flags & TXN_IS_SEQUENCED) == 0) {
            (void)shard_each_key(s, &c, add_key, s);
            /* A read of a whole database does not wait for later votes (READ-4). */
            s->drain->databases |= are_writes ? shard_any_database(shard_databases(s, &c)) : 0;
        }
    }
}

static void begin(struct shard *s)
{
    struct drain *d = s->drain;
    add_requests(s, &s->lock_queue->writes, true);
    add_requests(s, &s->lock_queue->reads, false);
    script_keys_each_held(s, add_key, s);
    d->is_running = true;
    d->proposal = s->proposals.last;
    d->cutoff_ms = MIN(d->latest_ms, env_time_ms(s->env) + SHARD_CLOCK_AHEAD_MS);
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        d->cutoff_ms = MAX(d->cutoff_ms, p.record.work.size > 0 ? p.record.time_ms : 0);
    }
}

void drain_end(struct shard *s)
{
    omap_deinit(&s->drain->names);
    s->drain->databases = 0;
    s->drain->is_running = false;
}

static bool is_over(const struct shard *s)
{
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        if (p.record.work.size > 0 && p.record.time_ms <= s->drain->cutoff_ms) {
            return false;
        }
    }
    return s->drain->proposal <= s->proposals.applied;
}

static bool is_needed(const struct shard *s)
{
    const struct lock_queue *h = s->lock_queue;
    return (h->write_count + h->read_count > 0 || script_keys_are_held(s)) &&
           participant_sequenced_count(s->state.participant) + h->tail_sequenced > 0;
}

void drain_flush(struct shard *s)
{
    if (s->drain->is_running && (!is_needed(s) || is_over(s))) {
        drain_end(s);
        lock_queue_recheck(s);
    }
    if (!s->drain->is_running && is_needed(s)) {
        begin(s);
    }
}

void drain_note_vote(struct shard *s, const struct txn_work *work, uint64_t proposal)
{
    struct drain *d = s->drain;
    d->latest_ms =
        s->lock_queue->tail_sequenced > 0 ? MAX(d->latest_ms, work->time_ms) : work->time_ms;
    if (work->time_ms <= d->cutoff_ms) {
        d->proposal = proposal;
    }
}

static bool is_spared(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    (void)is_written;
    return (s->drain->databases & 1u << database) == 0 &&
           !omap_has(&s->drain->names, key_name(&s->lock_queue->name, database, key));
}

bool drain_delays(struct shard *s, const struct txn_work *work)
{
    if (!s->drain->is_running || work->time_ms <= s->drain->cutoff_ms ||
        shard_each_work_key(s, work, is_spared, s)) {
        return false;
    }
    reached("sequence: a PREPARE waits for a drain");
    return true;
}

void drain_check(const struct shard *s)
{
    ensure(s->drain->is_running || (s->drain->names.count == 0 && s->drain->databases == 0));
}
