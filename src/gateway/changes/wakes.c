/*
 * This file tells blocked readers which groups to ask again. It listens to src/messaging/notify,
 * whose changes are only hints here: one that is lost or needless costs time, and nothing else
 * (FEED-7).
 */
#include "base/mem.h"
#include "gateway/changes/internal.h"
#include "model/data/group_set.h"

/* The node listens for this long after its last reader, whose client is likely to come again. */
#define LINGER_MS 5000u

/* The readers of one prefix share this, so that a change costs the same however many they are. */
struct feed_interest {
    struct list readers;
    struct list touched_link; /* in feed_wakes.touched, if the next two are not empty */
    struct group_set groups;
    uint32_t databases;
};

static struct change_feed *feed_of(struct notify_reader *listener)
{
    return container_of(listener, struct change_feed, wakes.listener);
}

static void on_gap(struct notify_reader *listener)
{
    feed_of(listener)->wakes.wakes_all = true;
}

static uint64_t on_changed(struct notify_reader *listener, const struct key_change *change)
{
    struct change_feed *f = feed_of(listener);
    struct feed_wakes *w = &f->wakes;
    uint64_t steps = 0;
    w->wakes_all |= change->event == EVENT_FLUSHED;
    for (uint64_t sizes = w->size_mask; sizes != 0; sizes &= sizes - 1) {
        struct bytes prefix = bytes_of(change->key.data, (size_t)__builtin_ctzll(sizes));
        if (prefix.size > change->key.size || change->database >= LIMIT_DATABASES) {
            break;
        }
        struct feed_interest *interest = omap_get_pointer(&w->interests, prefix);
        steps += FEED_WAKE_PREFIX_BYTES;
        if (interest != NULL) {
            group_set_put(&interest->groups, f->slots->owners[slot_of_key(change->key)], true);
            interest->databases |= 1u << change->database;
            list_remove(&interest->touched_link);
            list_append(&w->touched, &interest->touched_link);
        }
    }
    return steps;
}

/* A reader that seeks a whole position keeps its own pace. */
static void wake(struct feed_reader *r)
{
    if (r->awaited == 0 && r->count == 0) {
        feed_make_ready(r);
    }
}

static void tell(struct feed_reader *r, const struct feed_interest *interest)
{
    if ((interest->databases & r->request.query.databases) == 0) {
        return;
    }
    group_set_each(group, &interest->groups) {
        if (group <= r->position.at.last && r->legs[group].is_used) {
            r->legs[group].is_due = true;
        } else {
            feed_refresh(r); /* Its parent has the record of the split. */
        }
    }
    wake(r);
}

static void on_flushed(struct notify_reader *listener)
{
    struct change_feed *f = feed_of(listener);
    struct feed_wakes *w = &f->wakes;
    bool wakes_all = w->wakes_all || w->is_ready != notify_is_ready(f->options.notify);
    w->wakes_all = false;
    w->is_ready = notify_is_ready(f->options.notify);
    list_drain(touched, &w->touched) {
        struct feed_interest *interest = container_of(touched, struct feed_interest, touched_link);
        list_each(link, &interest->readers) {
            tell(container_of(link, struct feed_reader, wake_link), interest);
        }
        interest->groups = (struct group_set){0};
        interest->databases = 0;
    }
    if (!wakes_all) {
        return;
    }
    list_each(link, &f->readers) {
        struct feed_reader *r = container_of(link, struct feed_reader, link);
        if (r->interest != NULL) {
            feed_refresh(r);
            wake(r);
        }
    }
}

static void on_lingered(struct env_timer *timer)
{
    struct change_feed *f = container_of(timer, struct change_feed, wakes.linger);
    if (f->wakes.interests.count == 0) {
        f->wakes.is_ready = false;
        notify_read(f->options.notify, NULL);
    }
}

void feed_wakes_init(struct change_feed *f)
{
    f->wakes = (struct feed_wakes){
        .listener = {on_changed, on_gap, on_flushed, .is_urgent = true},
        .interests = {.seed = f->options.hash_seed},
        .linger = {.cb = on_lingered},
    };
    list_init(&f->wakes.touched);
}

static struct bytes prefix_of(const struct feed_reader *r)
{
    struct bytes prefix = r->request.query.prefix;
    return bytes_of(prefix.data, MIN(prefix.size, FEED_WAKE_PREFIX_BYTES));
}

void feed_wakes_add(struct feed_reader *r)
{
    struct feed_wakes *w = &r->feed->wakes;
    struct bytes prefix = prefix_of(r);
    r->interest = omap_get_pointer(&w->interests, prefix);
    if (r->interest == NULL) {
        r->interest = mem_alloc_zero(sizeof *r->interest);
        r->feed->memory += sizeof *r->interest;
        list_init(&r->interest->readers);
        list_init(&r->interest->touched_link);
        omap_put_pointer(&w->interests, prefix, r->interest);
        w->sizes[prefix.size]++;
        w->size_mask |= UINT64_C(1) << prefix.size;
    }
    list_append(&r->interest->readers, &r->wake_link);
    notify_read(r->feed->options.notify, &w->listener);
}

void feed_wakes_remove(struct feed_reader *r)
{
    struct feed_wakes *w = &r->feed->wakes;
    struct bytes prefix = prefix_of(r);
    if (r->interest == NULL) {
        return;
    }
    list_remove(&r->wake_link);
    if (!list_is_empty(&r->interest->readers)) {
        return;
    }
    list_remove(&r->interest->touched_link);
    omap_remove(&w->interests, prefix);
    r->feed->memory -= sizeof *r->interest;
    mem_free(r->interest);
    if (--w->sizes[prefix.size] == 0) {
        w->size_mask &= ~(UINT64_C(1) << prefix.size);
    }
    if (w->interests.count == 0 && !r->feed->is_stopped) {
        env_timer_start(r->feed->options.env, &w->linger, LINGER_MS);
    }
}
