/*
 * This file tells how far a follower lags in time. Entries leave the memory, so the replica keeps
 * marks of when its commit index passed them. Old marks are thinned, so a few cover any age.
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

#define MARK_GAP_MS 10u
/* Thinning leaves gaps of at most this fraction of their age, which bounds the error of a lag. */
#define AGE_PART 4u

static void thin(struct commit_times *t, uint64_t now_ms)
{
    unsigned kept = 1;
    for (unsigned i = 1; i < t->count; i++) {
        uint64_t end_ms = i + 1 < t->count ? t->marks[i + 1].ms : now_ms;
        if (end_ms - t->marks[kept - 1].ms > (now_ms - end_ms) / AGE_PART) {
            t->marks[kept++] = t->marks[i];
        }
    }
    t->count = kept;
    if (kept == COMMIT_MARKS_MAX) {
        t->count--;
        memmove(t->marks + 1, t->marks + 2, (t->count - 1) * sizeof t->marks[0]);
    }
}

void replica_note_commit_time(struct replica *r)
{
    struct commit_times *t = &r->commit_times;
    uint64_t now_ms = replica_now_ms(r);
    if (t->count > 0 && now_ms - t->marks[t->count - 1].ms < MARK_GAP_MS) {
        return;
    }
    if (t->count == COMMIT_MARKS_MAX) {
        thin(t, now_ms);
    }
    t->marks[t->count++] = (struct commit_mark){.index = r->index_commit, .ms = now_ms};
}

uint64_t replica_lag_ms(const struct replica *r, uint64_t id)
{
    const struct commit_times *t = &r->commit_times;
    uint64_t match = replica_match(r, id);
    if (!replica_is_leader(r) || match >= r->index_commit) {
        return 0;
    }
    uint64_t now_ms = env_now_us(r->env) / MS_US;
    if (match == 0) {
        unsigned at = replica_find_follower(r, id);
        return at < r->follower_count ? now_ms - r->followers[at].since_ms : 0;
    }
    ensure(t->count > 0);
    unsigned i = t->count - 1;
    while (i > 0 && t->marks[i].index > match) {
        i--;
    }
    return now_ms - t->marks[i].ms;
}
