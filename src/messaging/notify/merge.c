/*
 * This file makes one feed of the changes that several sources send. Each change is passed on when
 * it first arrives, so the loss of one source costs neither a change nor time (NOTIFY-6).
 */
#include "messaging/notify/notify_internal.h"

bool merge_add(struct source *s, uint64_t from, uint64_t applied, struct bytes records)
{
    s->is_started = true;
    s->applied = applied;
    s->from = from;
    changes_add_records(&s->held, records);
    return !s->held.has_gap;
}

static bool is_after(struct change_place a, struct change_place b)
{
    return a.index > b.index || (a.index == b.index && a.number > b.number);
}

static void pass_on(struct feed *f, struct source *s, struct changes *queue)
{
    struct bytes rest = buf_bytes(&s->held.records);
    for (struct key_change change; change_take(&rest, &change);) {
        s->last.number = change.index == s->last.index ? s->last.number + 1 : 0;
        s->last.index = change.index;
        if (change.index > f->complete && is_after(s->last, f->last)) {
            f->last = s->last;
            changes_add(queue, &change);
        }
    }
    changes_clear(&s->held);
    f->complete = MAX(f->complete, s->applied);
}

bool merge_continues(const struct feed *f, const struct source *s)
{
    return f->is_started && s->is_started && s->from <= f->complete;
}

void merge_sources(struct feed *f, struct changes *queue)
{
    const struct source *first = f->sources;
    for (const struct source *s = f->sources; s < f->sources + FEED_SOURCES; s++) {
        if (s->is_started && (!first->is_started || s->from < first->from)) {
            first = s;
        }
    }
    if (f->is_newborn && first->is_started) {
        f->is_newborn = false;
        f->is_started = true;
    }
    if (!merge_continues(f, first)) {
        /* Whoever has listened before a feed begins anew has missed the changes up to then. */
        if (f->is_started || first->is_started) {
            changes_lose(queue);
        }
        f->is_started = first->is_started;
        f->complete = first->from;
        f->last = (struct change_place){0};
    }
    /* One source may bring the feed to where another begins. */
    for (unsigned round = 0; round < FEED_SOURCES; round++) {
        for (struct source *s = f->sources; s < f->sources + FEED_SOURCES; s++) {
            if (merge_continues(f, s)) {
                pass_on(f, s, queue);
            }
        }
    }
}
