/*
 * This file appends a group's records to the write-ahead log that all groups share. Entries go
 * there in order, but a batch takes only as much as can be synced quickly, so that a vote or
 * another group's small entry never waits long for a large one. The rest waits for later batches,
 * and a large entry is logged in fragments. An entry counts as durable only when all its fragments
 * are.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

uint64_t replica_log_record(struct replica *r,
                            enum log_kind kind,
                            uint64_t term,
                            uint64_t index,
                            struct bytes payload)
{
    struct log_record record = {
        .group = r->options.group,
        .kind = (uint8_t)kind,
        .term = term,
        .index = index,
    };
    return log_append(r->log, &record, payload);
}

void replica_log_state(struct replica *r, uint64_t term, uint64_t vote)
{
    r->term = term;
    r->vote = vote;
    r->state_since_ms = replica_now_ms(r);
    r->state_batch = replica_log_record(r, LOG_KIND_STATE, term, vote, bytes_of(NULL, 0));
}

static void log_commit(struct replica *r, uint64_t commit)
{
    uint64_t term = replica_entry(r, commit)->term;
    (void)replica_log_record(r, LOG_KIND_COMMIT, term, commit, bytes_of(NULL, 0));
    r->index_commit_noted = MAX(r->index_commit_noted, commit);
}

void replica_log_commit(struct replica *r)
{
    uint64_t commit = MIN(r->index_commit, r->index_logged);
    if (commit > r->index_commit_noted) {
        log_commit(r, commit);
    }
}

/* An earlier COMMIT record would not do, as its segment may be about to go. */
bool replica_log_applied(struct replica *r, uint64_t index)
{
    if (r->is_installing || index > MIN(r->index_applied, r->index_logged) ||
        index <= r->index_copied || !replica_has_entry(r, index)) {
        return false;
    }
    log_commit(r, index);
    return true;
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Each kind of entry has these kinds of records. */
static const struct {
    enum log_kind original;
    enum log_kind copy;
} log_kinds[] = {
    [ENGINE_ENTRY_COMMAND] = {LOG_KIND_ENTRY, LOG_KIND_RELOCATED_ENTRY},
    [ENGINE_ENTRY_NOOP] = {LOG_KIND_NOOP, LOG_KIND_RELOCATED_NOOP},
    [ENGINE_ENTRY_CHANGE] = {LOG_KIND_CHANGE, LOG_KIND_RELOCATED_CHANGE},
};

/*
 * Returns how many bytes this group may still add to the gathering batch. Every group gets a small
 * share of every batch, so that busy groups cannot starve it.
 */
static uint64_t room_in_batch(const struct replica *r)
{
    uint64_t gathered = log_gathering_bytes(r->log);
    if (gathered < r->batch_bytes) {
        return MAX(r->batch_bytes - gathered, r->fragment_bytes);
    }
    return r->batch_crowded != log_batch_gathering(r->log) ? r->fragment_bytes : 0;
}

/*
 * A sole voter logs entries whole and at once. In a one-node cluster, a connection's writes to
 * several groups must share a batch (gateway/router/round.c), and a long sync cannot cause an
 * election.
 */
static bool goes_at_once(const struct replica *r)
{
    return r->engine != NULL && replica_has_one_voter(r);
}

static enum log_kind fragment_kind(const struct replica *r, bool is_last)
{
    if (r->logged_bytes == 0) {
        return LOG_KIND_FRAGMENT_FIRST;
    }
    return is_last ? LOG_KIND_FRAGMENT_LAST : LOG_KIND_FRAGMENT;
}

/* Appends the entry or its next fragment. If the entry can be split, at most `room` bytes go. */
static void log_next(struct replica *r, struct kept_entry *e, uint64_t room)
{
    uint64_t index = r->index_logged + 1;
    uint64_t left = e->size - r->logged_bytes;
    bool is_cut =
        left > room && e->kind == ENGINE_ENTRY_COMMAND && log_level(r->log) >= LEVEL_FRAGMENTS;
    if (r->logged_bytes == 0) {
        e->batch_first = log_batch_gathering(r->log);
    }
    if (!is_cut && r->logged_bytes == 0) {
        struct bytes payload = bytes_of(e->payload, e->size);
        e->batch = replica_log_record(r, log_kinds[e->kind].original, e->term, index, payload);
    } else {
        uint64_t size = is_cut ? room : left;
        struct bytes fragment = bytes_of(e->payload + r->logged_bytes, size);
        r->batch_fragment =
            replica_log_record(r, fragment_kind(r, !is_cut), e->term, index, fragment);
        r->logged_bytes += (uint32_t)size;
        if (is_cut) {
            reached("consensus: large entry logged in pieces");
            return;
        }
        e->batch = r->batch_fragment;
    }
    r->logged_bytes = 0;
    r->index_logged = index;
    r->unlogged_bytes -= e->size;
    log_expect(r->log, -(int64_t)e->size);
}

void replica_log_entries(struct replica *r)
{
    bool is_at_once = goes_at_once(r);
    while (r->index_logged < r->entry_last && !r->is_stopped) {
        struct kept_entry *next = replica_entry(r, r->index_logged + 1);
        uint64_t room = is_at_once ? UINT64_MAX : room_in_batch(r);
        if (room == 0) {
            reached("consensus: entry waits for the next batch of the log");
            return;
        }
        if (!is_at_once && next->size > r->fragment_bytes && log_is_short(r->log)) {
            reached("consensus: large entry waits for the next segment of the log");
            return;
        }
        if (log_gathering_bytes(r->log) >= r->batch_bytes) {
            r->batch_crowded = log_batch_gathering(r->log);
        }
        log_next(r, next, room);
    }
}

void replica_segment_ready(struct replica *r)
{
    if (r->engine != NULL && !r->is_installing) {
        replica_log_entries(r);
    }
}

void replica_expect_log(struct replica *r, const struct kept_entry *e)
{
    r->unlogged_bytes += e->size;
    log_expect(r->log, (int64_t)e->size);
}

void replica_forget_unlogged(struct replica *r, uint64_t index)
{
    if (index <= r->index_logged) {
        r->index_logged = index - 1;
        r->logged_bytes = 0;
        return;
    }
    if (index == r->index_logged + 1) {
        r->logged_bytes = 0; /* Replay ignores fragments that lack their last fragment. */
    }
    uint64_t size = replica_entry(r, index)->size;
    r->unlogged_bytes -= size;
    log_expect(r->log, -(int64_t)size);
}

/* ---- copies ---------------------------------------------------------------------------------- */

void replica_log_copy(struct replica *r, uint64_t index)
{
    struct kept_entry *e = replica_entry(r, index);
    ensure(index <= r->index_durable);
    struct bytes payload = bytes_of(e->payload, e->size);
    e->batch = replica_log_record(r, log_kinds[e->kind].copy, e->term, index, payload);
    e->batch_first = e->batch;
}
