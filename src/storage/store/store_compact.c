/* This file has the engine rewrite tables: to free the space of deleted rows, or for its reads. */
#include "base/assert.h"
#include "storage/store/store_internal.h"

/* This pause between two tables gives store_compact its turn. */
#define REWRITE_PAUSE_US SECOND_US

static void compact_run(struct env_work *work)
{
    struct store *s = container_of(work, struct store, compact_work);
    s->is_compact = s->engine->ops->compact(s->engine, buf_bytes(&s->compact_drops));
}

static void compact_done(struct env_work *work)
{
    struct store *s = container_of(work, struct store, compact_work);
    s->is_compacting = false;
    buf_clear(&s->compact_drops, 0);
}

bool store_compact(struct store *s, struct buf *drops)
{
    if (s->engine->ops->compact == NULL) {
        return true;
    }
    if (s->is_compacting) {
        return false;
    }
    /* An answer from before the latest sync does not cover the deletions of that sync. */
    if (s->is_compact && s->compact_syncs == s->stats.syncs && drops->size == 0) {
        s->is_compact = false;
        return true;
    }
    if (list_is_empty(&s->snapshots)) {
        buf_append_bytes(&s->compact_drops, buf_bytes(drops));
        buf_clear(drops, 0);
    } else {
        reached("store: dropped rows stay for a snapshot");
    }
    s->is_compacting = true;
    s->compact_syncs = s->stats.syncs;
    s->compact_work = (struct env_work){.run = compact_run, .done = compact_done};
    env_work_submit(s->env, &s->compact_work);
    return false;
}

static void rewrite_run(struct env_work *work)
{
    struct store *s = container_of(work, struct store, compact_work);
    s->engine->ops->rewrite(s->engine);
}

static void rewrite_done(struct env_work *work)
{
    struct store *s = container_of(work, struct store, compact_work);
    s->is_compacting = false;
    s->rewrite_us = env_now_us(s->env) + REWRITE_PAUSE_US;
}

void store_rewrite(struct store *s)
{
    if (s->engine->wants_rewrite && !s->is_compacting && !s->engine->holds_compactions &&
        !store_lacks_space(s) && env_now_us(s->env) >= s->rewrite_us) {
        s->is_compacting = true;
        s->compact_work = (struct env_work){.run = rewrite_run, .done = rewrite_done};
        env_work_submit(s->env, &s->compact_work);
    }
}

void store_hold_compactions(struct store *s, bool is_held)
{
    s->engine->holds_compactions = is_held;
}
