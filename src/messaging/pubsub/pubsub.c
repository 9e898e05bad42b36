/* This file has the lifecycle, and lets replies wait for the acknowledgements of other nodes. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/units.h"
#include "messaging/pubsub/pubsub_internal.h"

/* A majority gets at least so many round trips, in which a lost link can also come back. */
#define TIMEOUT_TRIPS 16u
/* On full links it gets up to this long, as other commands do. */
#define CONGESTED_MS_MAX 120000u

/*
 * Two sides of a partition may count different nodes, but only one has most of the voters. Older
 * builds look only at the nodes that count.
 */
bool pubsub_is_majority(const struct pubsub *p, struct quorum others)
{
    uint32_t voters = others.voters + (pubsub_votes(p) ? 1 : 0);
    return others.counted + 1 > (p->counted + 1) / 2 && voters > p->voters / 2;
}

void pubsub_set_voter(struct pubsub *p, uint32_t node, bool is_voter)
{
    struct link *l = links_of(p, node);
    p->voters -= l->is_voter ? 1 : 0;
    l->is_voter = is_voter;
    p->is_quiet = false;
    p->voters += l->is_voter ? 1 : 0;
}

void pubsub_count_node(struct pubsub *p, uint32_t node, bool is_counted)
{
    struct link *l = links_of(p, node);
    p->counted -= l->is_counted ? 1 : 0;
    l->is_counted = is_counted && node != p->options.node;
    p->counted += l->is_counted ? 1 : 0;
}

/* The clock orders this after settings that this node has not heard of, such as before a restart.
 */
void pubsub_share_event_flags(struct pubsub *p, uint32_t flags)
{
    uint64_t now_ms = env_time_ms(p->options.env);
    struct pubsub_record setting = {
        .type = PUBSUB_SETTING,
        .flags = flags,
        .count = now_ms > p->setting.count ? now_ms : p->setting.count + 1,
    };
    links_take_setting(p, &setting);
}

/* ---- waiting --------------------------------------------------------------------------------- */

static bool is_awaited(const struct pubsub *p, const struct link *l, uint64_t position)
{
    uint32_t node = (uint32_t)(l - p->links) + 1;
    return channel_is_up(&p->channel, node) && l->acked < position && l->acked >= l->late_until &&
           (l->distance == DISTANCE_NEAR ||
            (l->distance == DISTANCE_MIDDLE && l->acked < MAX(l->concerned, p->concerns_all)));
}

static bool is_settled(const struct pubsub *p, const struct pubsub_waiter *w)
{
    struct quorum have_it = {0};
    for (const struct link *l = p->links; l < p->links + p->link_count; l++) {
        if (is_awaited(p, l, w->position)) {
            return false;
        }
        if (l->acked >= w->position) {
            quorum_add(&have_it, l);
        }
    }
    return !w->needs_majority ||
           (pubsub_is_majority(p, have_it) && !pubsub_order_holds_own(p, w->position));
}

static struct pubsub_waiter *first_waiter(const struct pubsub *p)
{
    return list_is_empty(&p->waiters) ? NULL
                                      : container_of(p->waiters.next, struct pubsub_waiter, link);
}

void pubsub_await_others(struct pubsub *p, struct pubsub_waiter *w)
{
    w->position = p->position;
    p->is_quiet = false;
    w->started_us = env_now_us(p->options.env);
    list_append(&p->waiters, &w->link);
}

bool pubsub_wait(struct pubsub *p, struct pubsub_waiter *w)
{
    w->position = p->position;
    if (!w->needs_majority) {
        distances_update(p, env_now_us(p->options.env)); /* A message has done that itself. */
    }
    if (work_queue_is_empty(&p->work_queue) && first_waiter(p) == NULL && is_settled(p, w)) {
        return false;
    }
    work_queue_add(p, (struct job){.type = JOB_WAIT, .waiter = w});
    return true;
}

void pubsub_renew_waiters(struct pubsub *p)
{
    if (p->own.published == 0) {
        return;
    }
    /* Any record would do that gives the other nodes a new position to acknowledge. */
    struct pubsub_record own = tally_record(&p->own, p->options.node, false);
    links_tell(p, &own);
    list_each(link, &p->waiters) {
        container_of(link, struct pubsub_waiter, link)->position = p->position;
    }
}

static void mark_late(struct pubsub *p, uint64_t position, uint64_t waited_ms)
{
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        if (is_awaited(p, l, position) &&
            waited_ms >= PUBSUB_LATE_MS + (uint64_t)l->round_trip_ms) {
            l->late_until = p->position;
        }
    }
}

static bool has_time(struct pubsub *p, uint64_t waited_ms)
{
    uint64_t timeout_ms = env_patience_ms(p->options.env, p->options.timeout_ms, TIMEOUT_TRIPS);
    uint64_t now_us = env_now_us(p->options.env);
    distances_update(p, now_us);
    bool is_excused = p->options.excuses_full_links && now_us - p->full_us < timeout_ms * MS_US;
    return waited_ms < timeout_ms ||
           (is_excused && waited_ms < CONGESTED_MS_MAX && pubsub_has_majority(p));
}

static void finish_waiters(struct pubsub *p)
{
    struct pubsub_waiter *w = NULL;
    while ((w = first_waiter(p)) != NULL) {
        uint64_t waited_ms = (env_now_us(p->options.env) - w->started_us) / MS_US;
        if (waited_ms >= PUBSUB_LATE_MS) {
            mark_late(p, w->position, waited_ms);
        }
        bool is_in_time = is_settled(p, w);
        if (!is_in_time && (waited_ms < PUBSUB_LATE_MS || has_time(p, waited_ms))) {
            return;
        }
        list_remove(&w->link);
        w->done(w, is_in_time);
    }
}

static void tick_due(struct env_timer *timer)
{
    struct pubsub *p = container_of(timer, struct pubsub, tick);
    p->is_quiet = false;
    tallies_tick(p);
    tallies_settle(p, true);
    pubsub_order_tick(p);
    finish_waiters(p);
}

/* ---- calls from the node --------------------------------------------------------------------- */

void pubsub_flush(struct pubsub *p)
{
    bool has_work_queue = !work_queue_is_empty(&p->work_queue) && !p->is_stopped;
    if (has_work_queue) {
        work_queue_work(p);
    }
    pubsub_deliver_bundle(p);
    if (has_work_queue || p->order.has_released_own) {
        p->order.has_released_own = false;
        finish_waiters(p);
    }
    p->work_queue.steps = 0;
    if (p->is_quiet && !has_work_queue && p->quiet_level == *p->options.level) {
        return;
    }
    p->is_quiet = true;
    p->quiet_level = *p->options.level;
    links_correct_counts(p);
    if (!list_is_empty(&p->subscribers)) {
        tallies_settle(p, false);
        witnesses_check(p);
    }
    links_send(p);
    if (links_send_untold(p) || has_work_queue) {
        env_timer_start(p->options.env, &p->again, 0);
    }
    if (!p->is_stopped &&
        (first_waiter(p) != NULL || links_have_work(p) || pubsub_order_lacks_commits(p))) {
        env_timer_start_if_idle(p->options.env, &p->tick, PUBSUB_TICK_MS);
    }
}

static void on_connected(struct channel *c, uint32_t node)
{
    struct pubsub *p = container_of(c, struct pubsub, channel);
    p->is_quiet = false;
    links_of(p, node)->received = 0;
    links_of(p, node)->sent = 0;
    links_send(p);
}

static void on_disconnected(struct channel *c, uint32_t node)
{
    struct pubsub *p = container_of(c, struct pubsub, channel);
    p->is_quiet = false;
    links_lose(p, node);
    finish_waiters(p);
}

/* No part of a malformed message is used, so subscribers may have missed something. */
static enum status on_received(struct channel *c, uint32_t node, struct bytes message)
{
    struct pubsub *p = container_of(c, struct pubsub, channel);
    p->is_quiet = false;
    enum status status = links_receive(p, node, message);
    if (status != STATUS_OK) {
        links_lose(p, node);
        subscribers_disconnect_all(p);
    }
    finish_waiters(p);
    return status;
}

static const struct channel_protocol protocol = {
    .kind = MESSAGE_PUBSUB,
    .class = PEER_NEWS,
    .level = LEVEL_PUBSUB,
    .connected = on_connected,
    .disconnected = on_disconnected,
    .received = on_received,
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct pubsub *pubsub_create(const struct pubsub_options *options)
{
    struct pubsub *p = mem_alloc_zero(sizeof *p);
    p->options = *options;
    channel_init(&p->channel, options->channels, &protocol);
    for (uint32_t node = 1; node <= options->node_count; node++) {
        pubsub_count_node(p, node, true);
        pubsub_set_voter(p, node, true);
    }
    p->own = (struct tally){.start_number = options->start_number, .nonce = options->nonce};
    recent_init(&p->recent);
    pubsub_order_init(p);
    buf_init(&p->commit.places, BUF_UNBOUNDED);
    buf_init(&p->commit.encoded, BUF_UNBOUNDED);
    p->topics.seed = options->hash_seed;
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_init(&p->by_kind[kind]);
    }
    list_init(&p->subscribers);
    list_init(&p->waiters);
    list_init(&p->fan_out.rests);
    buf_init(&p->fan_out.channel, BUF_UNBOUNDED);
    buf_init(&p->fan_out.text, BUF_UNBOUNDED);
    list_init(&p->work_queue.jobs);
    buf_init(&p->key, 1 + LIMIT_CHANNEL_BYTES);
    buf_init(&p->bundle.resp2, BUF_UNBOUNDED);
    buf_init(&p->bundle.resp3, BUF_UNBOUNDED);
    buf_init(&p->frame, BUF_UNBOUNDED);
    buf_init(&p->outbox, BUF_UNBOUNDED);
    p->tick.cb = tick_due;
    p->again.cb = env_timer_do_nothing;
    return p;
}

void pubsub_stop(struct pubsub *p)
{
    pubsub_deliver_bundle(p);
    tallies_tell_news(p);
    links_send(p);
    p->is_stopped = true;
    env_timer_stop(p->options.env, &p->tick);
    env_timer_stop(p->options.env, &p->again);
}

void pubsub_destroy(struct pubsub *p)
{
    if (p != NULL) {
        work_queue_deinit(p);
        ensure(p->subscription_count == 0);
        topics_deinit(p);
        recent_deinit(&p->recent);
        pubsub_order_deinit(p);
        buf_deinit(&p->commit.places);
        buf_deinit(&p->commit.encoded);
        hash_index_deinit(&p->subscriptions);
        buf_deinit(&p->key);
        buf_deinit(&p->fan_out.channel);
        buf_deinit(&p->fan_out.text);
        buf_deinit(&p->bundle.resp2);
        buf_deinit(&p->bundle.resp3);
        buf_deinit(&p->frame);
        buf_deinit(&p->outbox);
        channel_deinit(&p->channel);
        mem_free(p);
    }
}
