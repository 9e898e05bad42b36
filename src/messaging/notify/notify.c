/* This file has the lifecycle and the timers, and hands the queued changes to the clients. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/units.h"
#include "messaging/notify/notify_internal.h"

/* A client that was told to wait has this long to come back. */
#define ASKED_TICKS 2u
/* Taking a change from the queue costs this many steps. */
#define CHANGE_STEPS 20u

/* ---- announcing ------------------------------------------------------------------------------ */

static bool has_subscribers(const struct notify *n)
{
    return !n->options.is_for_znodes && pubsub_has_key_subscribers(n->options.pubsub);
}

static bool is_announcing(const struct notify *n)
{
    return has_subscribers(n) &&
           (*n->options.event_flags & (EVENTS_KEYSPACE | EVENTS_KEYEVENT)) != 0;
}

bool notify_has_audience(const struct notify *n)
{
    return n->tracking.active_count > 0 || n->asked_ticks > 0 || n->reader != NULL ||
           is_announcing(n);
}

static void publish(struct notify *n,
                    const char *start,
                    const struct key_change *c,
                    struct bytes subject,
                    struct bytes text)
{
    buf_clear(&n->topic, NOTIFY_BYTES_KEPT);
    buf_printf(&n->topic, "%s%u__:", start, (unsigned)c->database);
    buf_append_bytes(&n->topic, subject);
    n->steps += pubsub_deliver_here(n->options.pubsub, buf_bytes(&n->topic), text, c->key);
}

static void announce(struct notify *n, const struct key_change *c)
{
    uint64_t flags = *n->options.event_flags;
    if ((flags & event_class(c->event)) == 0 || !has_subscribers(n)) {
        return;
    }
    struct bytes name = bytes_of_text(event_name(c->event));
    if ((flags & EVENTS_KEYSPACE) != 0) {
        publish(n, PUBSUB_KEYSPACE, c, c->key, name);
    }
    if ((flags & EVENTS_KEYEVENT) != 0) {
        publish(n, PUBSUB_KEYEVENT, c, name, c->key);
    }
}

static void clear_queue(struct notify *n)
{
    changes_clear(&n->queue);
    n->delayed_bytes = 0;
}

/* Afterwards no client has a use for the queued changes (NOTIFY-3). */
static void announce_gap(struct notify *n)
{
    clear_queue(n);
    if (n->reader != NULL) {
        n->reader->gap(n->reader);
    }
    tracking_invalidate_all(n);
    if (is_announcing(n)) {
        pubsub_disconnect_key_subscribers(n->options.pubsub);
    }
}

/* One write may have several events, such as `set` and `expire`, but invalidates only once. */
static bool is_same_write(const struct key_change *a, const struct key_change *b)
{
    return a->index == b->index && a->origin == b->origin && bytes_equal(a->key, b->key);
}

static void drain(struct notify *n)
{
    struct bytes rest = buf_bytes(&n->queue.records);
    struct key_change before = {0};
    bool has_flushed = false;
    for (struct key_change c; n->steps < NOTIFY_TURN_STEPS && change_take(&rest, &c);) {
        n->steps += CHANGE_STEPS + c.key.size;
        n->steps += n->reader != NULL ? n->reader->changed(n->reader, &c) : 0;
        if (n->options.is_for_znodes) {
            continue;
        }
        announce(n, &c);
        if (c.event == EVENT_FLUSHED && !has_flushed) {
            has_flushed = true; /* No read can begin before the next flush in this loop. */
            tracking_invalidate_all(n);
        } else if (c.event != EVENT_FLUSHED && c.event != EVENT_NEW &&
                   !is_same_write(&c, &before)) {
            tracking_change(n, &c);
            before = c;
        }
    }
    prefixes_send(n);
    if (rest.size > 0) {
        buf_drop_front(&n->queue.records, n->queue.records.size - rest.size);
        env_timer_start(n->options.env, &n->again, 0);
    } else {
        clear_queue(n);
    }
}

/* ---- turns ----------------------------------------------------------------------------------- */

static void update(struct notify *n)
{
    bool was_wanted = n->is_wanted;
    bool was_active = n->is_active;
    /* Subscribers want the feeds even while events are off, so that CONFIG SET need not wait. */
    n->is_wanted = notify_has_audience(n) || has_subscribers(n);
    n->is_active = n->is_wanted || n->listener_count > 0;
    if (n->is_wanted != was_wanted) {
        n->is_ready = false;
        n->warm_rounds = NOTIFY_WARM_ROUNDS;
    }
    if (n->is_active || was_active) {
        feeds_update(n);
    }
}

bool notify_ask(struct notify *n)
{
    n->asked_ticks = ASKED_TICKS;
    if (!n->is_stopped) {
        update(n);
    }
    return n->is_ready;
}

bool notify_is_ready(const struct notify *n)
{
    return n->is_ready;
}

void notify_read(struct notify *n, struct notify_reader *reader)
{
    n->reader = reader;
}

static void tick_due(struct env_timer *timer)
{
    struct notify *n = container_of(timer, struct notify, tick);
    n->asked_ticks -= n->asked_ticks > 0 && n->is_ready ? 1 : 0;
    feeds_tick(n);
}

/* For znodes, asking subscribes to the commits, and is repeated only in case that has lapsed. */
#define RESUBSCRIBE_MS 10u
#define POLLS_PER_TRIP 8u

static void poll_due(struct env_timer *timer)
{
    struct notify *n = container_of(timer, struct notify, poll_timer);
    n->warm_rounds -= n->warm_rounds > 0 ? 1 : 0;
    (void)feeds_await_commit(n, true);
}

/* An answer takes at least the round trip to the nearest node, so asking faster only fills links.
 */
static uint64_t poll_ms(const struct notify *n)
{
    const struct channels *all = n->channel.all;
    uint64_t floor_ms = n->options.is_for_znodes && n->is_ready ? RESUBSCRIBE_MS : NOTIFY_POLL_MS;
    uint64_t ms = n->options.env->round_trip_ms / POLLS_PER_TRIP;
    for (uint32_t node = 1; ms > floor_ms && node <= n->channel.last; node++) {
        if (channel_is_up(&n->channel, node) && all->measure != NULL) {
            uint64_t trip_ms = all->measure(all->owner, node)->round_trip_us / MS_US;
            ms = MIN(ms, trip_ms / POLLS_PER_TRIP);
        }
    }
    return MAX(ms, floor_ms);
}

static bool must_poll(const struct notify *n)
{
    return n->reader == NULL || n->reader->is_urgent || !n->is_ready || n->listener_count > 0;
}

static void pass_on(struct notify *n)
{
    struct env *env = n->options.env;
    feeds_collect(n);
    n->steps = 0;
    if (n->queue.has_gap) {
        announce_gap(n);
    }
    ensure(n->delayed_bytes <= n->queue.records.size);
    /* A change would miss the marks that are owed (NOTIFY-4). */
    if (n->tracking.owed.size == 0) {
        size_t later_bytes = n->queue.records.size - n->delayed_bytes;
        drain(n);
        n->delayed_bytes =
            n->queue.records.size > later_bytes ? n->queue.records.size - later_bytes : 0;
    } else {
        n->delayed_bytes = n->queue.records.size;
    }
    if (!feeds_await_commit(n, false)) {
        n->warm_rounds = 0;
    } else if (must_poll(n)) {
        env_timer_start_if_idle(env, &n->poll_timer, poll_ms(n));
    }
    if (n->is_wanted && !n->is_ready && n->warm_rounds == 0 && feeds_are_started(n)) {
        n->is_ready = true;
        env_timer_start(env, &n->again, 0);
    }
    if (n->reader != NULL) {
        n->reader->flushed(n->reader);
    }
}

void notify_flush(struct notify *n)
{
    if (n->is_stopped) {
        return;
    }
    update(n);
    if (!marks_catch_up(n)) {
        env_timer_start(n->options.env, &n->again, 0);
    }
    if (n->is_active) {
        pass_on(n);
        env_timer_start_if_idle(n->options.env, &n->tick, NOTIFY_TICK_MS);
    } else {
        clear_queue(n);
    }
}

void notify_end_turn(struct notify *n)
{
    if (n->tracking.told.count > 0) {
        omap_deinit(&n->tracking.told);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void init_changes(const struct notify *n, struct changes *c)
{
    changes_init(c);
    if (n->options.changes_bytes_max != 0) {
        c->records.size_max = n->options.changes_bytes_max;
    }
}

struct notify *notify_create(const struct notify_options *options)
{
    struct notify *n = mem_alloc_zero(sizeof *n + options->slots->group_max * sizeof n->feeds[0]);
    n->options = *options;
    channel_init(&n->channel,
                 options->channels,
                 options->is_for_znodes ? &feeds_znodes_protocol : &feeds_protocol);
    tracking_init(&n->tracking, options);
    init_changes(n, &n->queue);
    buf_init(&n->topic, BUF_UNBOUNDED);
    for (uint32_t group = 1; group <= options->slots->group_max; group++) {
        n->feeds[group - 1].is_here =
            group <= options->slots->group_count && options->look(options->owner, group).is_here;
        init_changes(n, &n->feeds[group - 1].changes);
        for (size_t i = 0; i < FEED_SOURCES; i++) {
            init_changes(n, &n->feeds[group - 1].sources[i].held);
        }
    }
    n->tick.cb = tick_due;
    n->poll_timer.cb = poll_due;
    n->again.cb = env_timer_do_nothing;
    return n;
}

void notify_stop(struct notify *n)
{
    n->is_stopped = true;
    env_timer_stop(n->options.env, &n->tick);
    env_timer_stop(n->options.env, &n->poll_timer);
    env_timer_stop(n->options.env, &n->again);
}

void notify_destroy(struct notify *n)
{
    if (n == NULL) {
        return;
    }
    for (struct feed *f = n->feeds; f < n->feeds + n->options.slots->group_max; f++) {
        changes_deinit(&f->changes);
        for (size_t i = 0; i < FEED_SOURCES; i++) {
            changes_deinit(&f->sources[i].held);
        }
        mem_free(f->listeners);
    }
    tracking_deinit(&n->tracking);
    changes_deinit(&n->queue);
    buf_deinit(&n->topic);
    channel_deinit(&n->channel);
    mem_free(n);
}
