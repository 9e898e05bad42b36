/*
 * This file hashes the state that a shard keeps in memory. A scrub compares the result between
 * builds, so any change of it needs a new SCRUB_DIGEST_VERSION.
 */
#include "base/level.h"
#include "shard/shard_internal.h"

uint64_t shard_hash_head(const struct shard *s)
{
    uint64_t hash =
        scrub_mix(scrub_mix(scrub_mix(s->state.level, s->state.time_ms), s->state.operations),
                  client_sessions_hash(s->state.client_sessions));
    hash = scrub_mix(hash, participant_hash(s->state.participant));
    hash = scrub_mix(hash, lock_table_hash(s->state.locks));
    hash = scrub_mix(scrub_mix(hash, s->state.lane.counter), s->state.lane.time_ms);
    if (shard_has_loaded(s)) {
        struct buf load = buf_empty(BUF_UNBOUNDED);
        loading_state_append(&load, &s->state.load);
        if (s->state.overlay.staged_pages > 0) {
            overlay_append(&load, &s->state.overlay);
        }
        hash = scrub_mix_bytes(hash, buf_bytes(&load));
        buf_deinit(&load);
    } else if (s->state.load.locks_from_ms != 0) {
        hash = scrub_mix(hash, s->state.load.locks_from_ms);
    }
    if (commit_order_is_used(&s->state.order)) {
        const struct commit_order *o = &s->state.order;
        hash = scrub_mix(scrub_mix(scrub_mix(hash, o->told_us), o->count), o->parent_count);
    }
    if (s->state.is_new) {
        hash = scrub_mix(hash, 1);
    }
    if (s->state.maxmemory.version > 0) {
        const struct evict_settings *m = &s->state.maxmemory;
        hash = scrub_mix(scrub_mix(scrub_mix(scrub_mix(hash, m->version), m->max_bytes), m->policy),
                         m->databases);
    }
    if (s->state.history.end > 0) {
        struct buf history = buf_empty(BUF_UNBOUNDED);
        evict_settings_append(&history, &s->state.maxmemory);
        history_append(&history, &s->state.history);
        hash = scrub_mix_bytes(hash, buf_bytes(&history));
        buf_deinit(&history);
    }
    if (s->state.split_epoch > 0) {
        hash = scrub_mix(scrub_mix(hash, s->state.split_epoch), s->state.range_version);
        hash = scrub_mix(scrub_mix(hash, s->state.range.first), s->state.range.end);
    }
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &s->state.databases[i];
        hash = scrub_mix(scrub_mix(scrub_mix(hash, d->epoch), d->keys), d->expiring);
        if (s->state.level >= LEVEL_DELETIONS) {
            hash = scrub_mix(hash, d->flushed_at);
        }
        if (d->flushed_empty_at > 0) {
            hash = scrub_mix(hash, d->flushed_empty_at);
        }
        hash =
            scrub_mix(scrub_mix(scrub_mix(scrub_mix(hash, d->pages), d->garbage), d->chore_first),
                      d->chore_end);
        hash = scrub_mix(scrub_mix(scrub_mix(hash, d->sorted_to), d->uncounted), d->counted_to);
        hash = scrub_mix(hash, d->untallied);
        if (d->keys > 0) {
            hash = scrub_mix_bytes(hash, bytes_of(d->bands, sizeof d->bands));
        }
    }
    if (s->state.level >= LEVEL_DELETIONS) {
        hash = scrub_mix(hash, deletions_hash(s->state.deletions));
    }
    return hash;
}
