#include "shard/evict/eviction.h"

#include "base/level.h"
#include "model/evict/history_share.h"
#include "shard/evict/parts.h"

/* ---- proposals in flight --------------------------------------------------------------------- */

static struct proposal *last_of(struct list *proposals)
{
    return list_is_empty(proposals) ? NULL : container_of(proposals->prev, struct proposal, link);
}

/*
 * Gives the census back what is no longer in flight. A write is admitted before it is gathered, so
 * it is in the newest proposal or an earlier one.
 */
static void release_settled(struct shard *s)
{
    struct eviction *e = s->eviction;
    struct proposals *all = &s->proposals;
    struct proposal *p = last_of(list_is_empty(&all->gathered) ? &all->proposed : &all->gathered);
    *(p != NULL ? &p->admitted : &e->settled) += e->unplaced;
    census_settle(s->options.census, e->settled);
    e->unplaced = 0;
    e->settled = 0;
}

void shard_eviction_expect(struct shard *s, uint64_t bytes)
{
    struct proposal *p = last_of(&s->proposals.gathered);
    ensure(p != NULL);
    p->leaving += bytes;
    s->eviction->leaving += bytes;
}

/* The census gets the window back only together with what the writes have added. */
void shard_eviction_settle(struct shard *s, const struct proposal *p)
{
    ensure(s->eviction->leaving >= p->leaving);
    s->eviction->leaving -= p->leaving;
    s->eviction->settled += p->admitted + p->guessed;
}

/* ---- the census ------------------------------------------------------------------------------ */

bool shard_can_evict(const struct shard *s)
{
    return replica_is_settled(s->replica) && !s->is_stopped && !s->env->is_halted &&
           s->eviction->settings_version == s->state.maxmemory.version &&
           !loading_is_closed(&s->state.load) && !shard_is_out_of_space(s) && !sweep_is_resting(s);
}

/* Deleting a key that is not counted yet would lower nothing. */
static bool can_make_room(const struct shard *s)
{
    return shard_can_evict(s) && shard_is_counted(s);
}

void shard_eviction_note(struct shard *s)
{
    struct group_usage usage = {
        .term = replica_term(s->replica),
        .settings_version = s->state.maxmemory.version,
        .range = s->state.range,
        .bytes = shard_bytes(s),
        .evicted = s->eviction->evicted,
        .can_evict = can_make_room(s),
    };
    if (s->state.level >= LEVEL_SHARED_HISTORY) {
        usage.history = history_usage_of(&s->state.history);
    }
    sweep_describe(s, &usage);
    usage.leaving = MIN(s->eviction->leaving, usage.evictable);
    census_note(s->options.census, s->options.census->self, s->options.group, &usage);
    s->eviction->noted_steps = s->apply.steps;
}

void shard_eviction_resign(struct shard *s)
{
    if (s->options.census != NULL) {
        release_settled(s);
        census_resign(s->options.census, s->options.census->self, s->options.group);
    }
    sweep_forget(s);
}

static bool is_noted(const struct shard *s)
{
    const struct census_group *g = &s->options.census->groups[s->options.group];
    return g->node == s->options.census->self && s->eviction->noted_steps == s->apply.steps &&
           g->usage.leaving == s->eviction->leaving && g->usage.can_evict == can_make_room(s);
}

void shard_eviction_report(struct shard *s, uint64_t settings_version)
{
    s->eviction->settings_version = settings_version;
    release_settled(s);
    if (replica_is_settled(s->replica) && !is_noted(s)) {
        shard_eviction_note(s);
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

enum shard_room shard_room(struct shard *s, uint64_t bytes)
{
    struct census *census = s->options.census;
    if (census == NULL) {
        return SHARD_ROOM_ENOUGH;
    }
    if (census->max_bytes > 0 && bytes > census->max_bytes) {
        return SHARD_ROOM_NONE; /* It would push out all keys, and then itself. */
    }
    /* A deletion, here or elsewhere, may have made room since the last turn. */
    if (census_is_exhausted(census) && is_noted(s) && !census->has_changed) {
        return SHARD_ROOM_NONE;
    }
    if (!census_is_exhausted(census) && census_has_room(census)) {
        return SHARD_ROOM_ENOUGH;
    }
    s->eviction->is_awaited = true;
    return SHARD_ROOM_SOON;
}

void shard_room_take(struct shard *s, uint64_t bytes)
{
    if (s->options.census != NULL) {
        census_admit(s->options.census, bytes);
        s->eviction->unplaced += bytes;
    }
}

static uint64_t admitted_in(const struct list *proposals)
{
    uint64_t bytes = 0;
    list_each(link, proposals) {
        bytes += container_of(link, struct proposal, link)->admitted;
    }
    return bytes;
}

uint64_t shard_room_taken(const struct shard *s)
{
    return s->eviction->unplaced + admitted_in(&s->proposals.gathered) +
           admitted_in(&s->proposals.proposed);
}

uint64_t shard_room_window(const struct shard *s)
{
    const struct census *census = s->options.census;
    return census != NULL && census->limit > 0 ? census->window : UINT64_MAX;
}

void shard_room_guess(struct shard *s, uint64_t bytes)
{
    struct proposal *p = last_of(&s->proposals.gathered);
    ensure(p != NULL);
    if (bytes > 0 && s->options.census != NULL) {
        bytes = MIN(bytes, shard_room_window(s));
        census_admit(s->options.census, bytes);
        p->guessed += bytes;
    }
}

static bool has_verdict(const struct census *census)
{
    return census_has_room(census) || census_is_exhausted(census);
}

void shard_eviction_flush(struct shard *s)
{
    const struct census *census = s->options.census;
    s->eviction->is_limited = census->limit > 0;
    if (has_verdict(census)) {
        admission_resume(s); /* Those writes have waited longest. */
    }
    if (s->eviction->is_awaited && has_verdict(census)) {
        s->eviction->is_awaited = false;
        script_queue_wake(s);
        script_queue_flush(s);
        admission_flush(s);
    }
    if (census->excess > 0) {
        sweep_flush(s);
    }
}
