/*
 * A preview is the write set of a batch, which the leader keeps until the batch's outcomes are
 * applied. If it is what their commands would write again, they need not run (SCRIPT-10).
 */
#include "base/mem.h"
#include "shard/script/parts.h"

struct script_preview *script_preview_create(struct script_batch *b)
{
    struct shard *s = b->shard;
    uint64_t bytes = sizeof(struct script_preview) + write_set_bytes(&b->write_set);
    /* The id of a new extent comes from the index of its entry, which is not known yet. */
    bool has_new_extent = b->view.execution.extent_next.serial > 0;
    if (b->has_unlogged || has_new_extent ||
        s->script_queue->preview_bytes + bytes > SCRIPT_PREVIEWS_BYTES) {
        return NULL;
    }
    struct script_preview *d = mem_alloc(sizeof *d);
    d->bytes = bytes;
    d->level = s->state.level;
    d->expired_ms = b->write_set.now_ms;
    d->rewrites = s->apply.view.rewrites;
    write_set_init(&d->write_set, &s->apply.view.base);
    write_set_move(&d->write_set, &b->write_set);
    d->write_set.history = b->write_set.history;
    s->script_queue->preview_bytes += bytes;
    return d;
}

void script_preview_destroy(struct shard *s, struct script_preview *d)
{
    if (d != NULL) {
        s->script_queue->preview_bytes -= d->bytes;
        write_set_deinit(&d->write_set);
        mem_free(d);
    }
}

bool script_preview_holds(const struct shard *s, const struct script_preview *d, uint64_t time_ms)
{
    bool needs_events = s->apply.write_set.base.observer != NULL;
    bool has_same_rows = d->rewrites == s->apply.view.rewrites;
    const struct history_settings *now = &s->apply.write_set.history;
    bool has_same_interims = d->write_set.history.time_ms == now->time_ms &&
                             d->write_set.history.value_bytes == now->value_bytes;
    return !needs_events && has_same_interims && has_same_rows && d->level == s->state.level &&
           d->expired_ms == shard_expired_ms(s, time_ms);
}
