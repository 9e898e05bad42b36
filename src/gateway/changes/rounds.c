/* This file asks the groups for a reader, one round at a time, and takes their answers. */
#include "base/mem.h"
#include "gateway/changes/internal.h"

/* The rights may hide most records, so a group is asked for at least so many. */
#define SHARE_MIN 32u
/* For this long after a slow answer, rounds wait for that group twice as long as it took. */
#define SLOW_KEPT_US (10 * SECOND_US)
/* A group that nobody has asked for this long may well be back. */
#define LATE_KEPT_US SECOND_US

/* ---- calls ----------------------------------------------------------------------------------- */

bool feed_is_late(const struct change_feed *f, uint32_t group)
{
    const struct feed_group *g = &f->groups[group];
    return group > f->slots->group_count ||
           (g->is_late && (g->calls > 0 || feed_now_us(f) < g->retry_us + LATE_KEPT_US));
}

void feed_call_destroy(struct feed_call *c)
{
    c->feed->memory -= c->memory;
    list_remove(&c->link);
    call_deinit(&c->call);
    mem_free(c);
}

static void stop_awaiting(struct feed_call *c)
{
    c->reader->awaited -= c->is_awaited ? 1 : 0;
    c->is_awaited = false;
}

/* A call that is under way goes on, because its answer shows that a late group is back. */
void feed_abandon_call(struct feed_leg *leg)
{
    struct feed_call *c = leg->call;
    if (c == NULL) {
        return;
    }
    stop_awaiting(c);
    leg->call = NULL;
    leg->is_due = true;
    c->reader = NULL;
    if (!c->call.is_busy) {
        feed_call_destroy(c);
    }
}

static bool has_failed_for_now(const struct call *call)
{
    return call->outcome == REPLY_TRANSIENT || call->outcome == REPLY_UNKNOWN;
}

static void note_pace(struct feed_group *g, const struct feed_call *c)
{
    uint64_t now_us = feed_now_us(c->feed);
    g->calls--;
    g->is_late = has_failed_for_now(&c->call);
    if (g->is_late) {
        g->retry_us = now_us + FEED_RETRY_MS * MS_US;
    } else if (now_us - c->started_us >= feed_patience_us(c->feed)) {
        g->slow_us = now_us - c->started_us;
        g->slow_until_us = now_us + SLOW_KEPT_US;
    }
}

static void on_answered(struct call *call)
{
    struct feed_call *c = container_of(call, struct feed_call, call);
    struct feed_group *g = &c->feed->groups[c->group];
    if (c->awaits_votes) {
        g->held_calls -= c->is_overdue ? 1 : 0;
    } else {
        note_pace(g, c);
    }
    if (c->reader == NULL) {
        feed_call_destroy(c);
        return;
    }
    c->memory += call->reply.capacity;
    c->feed->memory += call->reply.capacity;
    stop_awaiting(c);
    if (c->reader->awaited == 0) {
        feed_make_ready(c->reader);
    }
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* A reader that blocks is woken by the COMMIT, so only a whole position makes it wait for votes. */
static bool needs_open_votes(const struct feed_reader *r)
{
    return r->request.query.wants_whole || !r->request.query.blocks;
}

static bool must_await_votes(const struct feed_reader *r, uint32_t group, bool seeks_whole)
{
    const struct feed_leg *leg = &r->legs[group];
    if (!leg->has_votes || feed_has_target(r) || feed_is_late(r->feed, group)) {
        return false;
    }
    return seeks_whole ||
           (needs_open_votes(r) && !leg->is_current && r->feed->groups[group].held_calls == 0);
}

static bool must_ask(const struct feed_reader *r, uint32_t group, bool seeks_whole)
{
    const struct change_feed *f = r->feed;
    const struct feed_leg *leg = &r->legs[group];
    const struct feed_group *g = &f->groups[group];
    if (leg->call != NULL || group > f->slots->group_count ||
        (g->is_late && (g->calls > 0 || feed_now_us(f) < g->retry_us))) {
        return false;
    }
    if (feed_has_target(r)) {
        return r->position.at.points[group].offset <
               history_position_get(&r->position.target, group).offset;
    }
    if (seeks_whole) {
        return !feed_is_quiet(r, group);
    }
    return leg->is_due || must_await_votes(r, group, false);
}

static void await(struct feed_reader *r, struct feed_call *c)
{
    const struct feed_group *g = &r->feed->groups[c->group];
    uint64_t us = feed_patience_us(r->feed);
    if (c->started_us < g->slow_until_us && !c->awaits_votes &&
        router_is_heard(r->feed->options.router, c->group)) {
        us = MAX(us, 2 * g->slow_us);
    }
    c->is_awaited = true;
    r->awaited++;
    r->round_end_us = MAX(r->round_end_us, c->started_us + us);
}

static void ask(struct feed_reader *r, uint32_t group, uint32_t share, bool awaits_votes)
{
    struct change_feed *f = r->feed;
    struct feed_call *c = mem_alloc(sizeof *c);
    struct buf argument = buf_empty(BUF_UNBOUNDED);
    struct history_request request = {
        .until = history_position_get(&r->position.target, group).offset,
        .prefix = r->request.query.prefix,
        .count = share,
        .databases = r->request.query.databases,
        .awaits_votes = awaits_votes,
    };
    if (!feed_wants_only_position(r)) {
        request.from = r->position.at.points[group];
    }
    *c = (struct feed_call){
        .feed = f,
        .reader = r,
        .started_us = feed_now_us(f),
        .memory = sizeof *c,
        .group = group,
        .count_before = r->count,
        .awaits_votes = awaits_votes,
        .has_target = feed_has_target(r),
    };
    list_append(&f->calls, &c->link);
    f->memory += c->memory;
    f->groups[group].is_late = feed_is_late(f, group);
    f->groups[group].calls += awaits_votes ? 0 : 1;
    r->legs[group].call = c;
    r->legs[group].is_due = false;
    if (!feed_is_late(f, group)) {
        await(r, c);
    }
    history_request_append(&argument, &request);
    call_init(&c->call, on_answered);
    struct call_request call = {group, COMMAND_ID_HISTORYREAD, .args = {buf_bytes(&argument)}};
    call_start(&c->call, f->options.router, &call);
    buf_deinit(&argument);
}

bool feed_round_begin(struct feed_reader *r, bool seeks_whole)
{
    uint32_t asked = 0;
    ensure(r->awaited == 0);
    feed_each_leg(group, r) {
        struct feed_leg *leg = &r->legs[group];
        if (leg->call != NULL && leg->call->awaits_votes && !seeks_whole) {
            reached("changes: a reader goes on beside a vote that hangs");
            feed_abandon_call(leg);
        }
        asked += must_ask(r, group, seeks_whole) ? 1 : 0;
    }
    uint32_t share = MAX((r->request.query.count - r->count) / MAX(asked, 1) + 1, SHARE_MIN);
    r->round_end_us = 0;
    feed_each_leg(group, r) {
        struct feed_leg *leg = &r->legs[group];
        if (feed_is_late(r->feed, group) && (leg->is_due || leg->call != NULL)) {
            leg->is_current = false;
        }
        if (must_ask(r, group, seeks_whole)) {
            ask(r, group, share, must_await_votes(r, group, seeks_whole));
        }
    }
    return r->awaited > 0;
}

/* ---- answers --------------------------------------------------------------------------------- */

/* Returns false if some items are left for a later read. */
static bool take_items(struct feed_reader *r, uint32_t group, const struct history_reply *reply)
{
    struct bytes rest = reply->items;
    for (struct history_item item; history_item_take(&rest, &item);) {
        const struct history_record *record = &item.record;
        if (record->kind == HISTORY_SPLIT) {
            reached("changes: a reader passes a split");
            feed_add_leg(r, record->child, record->birth); /* FEED-2 */
        } else if (!feed_add_change(r, record)) {
            return false;
        }
        r->position.at.points[group] = item.next;
    }
    r->position.at.points[group] = reply->next;
    return true;
}

static void take_reply(struct feed_reader *r,
                       const struct feed_call *c,
                       const struct history_reply *reply)
{
    uint32_t count_before = r->count;
    bool is_end = take_items(r, c->group, reply) && reply->is_end;
    uint32_t taken = r->count - count_before;
    struct feed_leg *leg = &r->legs[c->group];
    r->has_answer = true;
    leg->slot_count = (uint16_t)(reply->slots.end - reply->slots.first);
    leg->has_votes = is_end && reply->has_votes;
    if (!is_end || c->has_target) {
        leg->is_due = true;
        leg->is_current &= c->has_target;
        if (is_end &&
            reply->next.offset < history_position_get(&r->position.target, c->group).offset) {
            feed_target_drop(r);
        }
        return;
    }
    leg->is_current |= !reply->has_votes || c->awaits_votes || !needs_open_votes(r);
    leg->is_quiet = !reply->has_votes || (c->awaits_votes && taken == 0);
    leg->quiet_count = c->count_before + taken;
}

static bool take_answer(struct feed_reader *r, const struct feed_call *c)
{
    const struct call *call = &c->call;
    struct history_reply reply;
    if (has_failed_for_now(call) || call->outcome == REPLY_MOVED) {
        r->legs[c->group].is_due = true;
        r->legs[c->group].has_votes = false;
        return true;
    }
    if (reply_is_error(buf_bytes(&call->reply))) {
        buf_append_bytes(r->request.reply, buf_bytes(&call->reply));
        return false;
    }
    if (call->outcome != REPLY_VALUE || !history_reply_read(call->value.text, &reply)) {
        router_write_unexpected(r->request.reply);
        return false;
    }
    if (reply.result != HISTORY_IS_READ) {
        feed_write_gone(r, c->group, reply.result);
        return false;
    }
    take_reply(r, c, &reply);
    return true;
}

static void note_overdue(struct feed_call *c)
{
    struct feed_group *g = &c->feed->groups[c->group];
    stop_awaiting(c);
    c->is_overdue = true;
    if (c->awaits_votes) {
        g->held_calls++;
    } else {
        reached("changes: a group is late");
        g->is_late = true;
    }
}

/* The first group is a random one, or a busy group could fill all replies for ever. */
bool feed_round_end(struct feed_reader *r)
{
    uint32_t last = r->position.at.last;
    uint32_t first = (uint32_t)prng_below(&r->feed->prng, MAX(last, 1));
    uint32_t count_before = r->count;
    bool is_good = true;
    r->steps = 0;
    for (uint32_t i = 0; is_good && i < last; i++) {
        struct feed_leg *leg = &r->legs[1 + (first + i) % last];
        struct feed_call *c = leg->call;
        if (c != NULL && c->is_awaited) {
            note_overdue(c);
        } else if (c != NULL && !c->call.is_busy) {
            leg->call = NULL;
            is_good = take_answer(r, c);
            feed_call_destroy(c);
        }
    }
    r->restless_rounds += r->count > count_before ? 1 : 0;
    return is_good;
}
