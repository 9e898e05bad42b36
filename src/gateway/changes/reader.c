/* After each round, this file decides whether a reader answers, asks again, or waits. */
#include "base/protocol/resp_writer.h"
#include "gateway/changes/internal.h"
#include "security/acl/acl.h"

/* After so many rounds that have brought changes, only a cut is likely to give a whole position. */
#define RESTLESS_ROUNDS_MAX 3u
/* A sleeper reads this often, so that no trim passes it and it notices a lost group (FEED-7). */
#define REFRESH_US SECOND_US
/* It reads this often while the node may miss changes. */
#define DEAF_REFRESH_US (200 * MS_US)

/* These two return false, as feed_advance does without a reply. */
static bool wait_until(struct feed_reader *r, uint64_t until_us)
{
    uint64_t us = until_us - MIN(until_us, feed_now_us(r->feed));
    env_timer_start(r->feed->options.env, &r->timer, us / MS_US + 1);
    return false;
}

static bool retry_later(struct feed_reader *r)
{
    return wait_until(r, feed_now_us(r->feed) + FEED_RETRY_MS * MS_US);
}

static bool answer(struct feed_reader *r)
{
    feed_write_reply(r);
    return true;
}

static uint64_t deadline_us(const struct feed_reader *r)
{
    return r->rested_us + router_request_timeout_ms(r->feed->options.router) * MS_US;
}

static bool is_out_of_time(const struct feed_reader *r)
{
    return feed_now_us(r->feed) >= deadline_us(r);
}

static bool await_round(struct feed_reader *r)
{
    return wait_until(r, MIN(r->round_end_us, deadline_us(r)));
}

static bool give_up(const struct feed_reader *r)
{
    uint32_t silent = 1;
    feed_each_leg(group, r) {
        silent = r->legs[group].is_current ? silent : group;
    }
    resp_write_errorf(r->request.reply,
                      "CLUSTERDOWN group %u has not answered in time; the command was not executed",
                      (unsigned)silent);
    return true;
}

/* ---- CHANGES.POSITION ------------------------------------------------------------------------ */

/* If the groups' slots do not add up, one has split, and its child would be missing (FEED-2). */
static bool advance_position(struct feed_reader *r)
{
    const struct slot_table *slots = r->feed->slots;
    uint32_t slot_count = 0;
    if (r->position.at.last < slots->group_count) {
        for (uint32_t group = slots->group_count; group > 0; group--) {
            feed_add_leg(r, group, (struct history_point){0});
        }
    }
    if (!is_out_of_time(r) && feed_round_begin(r, false)) {
        return await_round(r);
    }
    feed_each_leg(group, r) {
        slot_count += r->legs[group].slot_count;
    }
    if (slot_count == SLOT_COUNT) {
        return answer(r);
    }
    return is_out_of_time(r) ? give_up(r) : retry_later(r);
}

/* ---- CHANGES.READ ---------------------------------------------------------------------------- */

static uint64_t block_end_us(const struct feed_reader *r)
{
    const struct changes_query *q = &r->request.query;
    if (!q->blocks) {
        return 0;
    }
    bool is_endless = q->block_ms == 0 || q->block_ms > INT64_MAX / MS_US;
    return is_endless ? UINT64_MAX : r->began_us + q->block_ms * MS_US;
}

static uint64_t refresh_us(const struct feed_reader *r)
{
    return r->refreshed_us + (r->feed->wakes.is_ready ? REFRESH_US : DEAF_REFRESH_US);
}

static bool has_late_group(const struct feed_reader *r)
{
    bool is_any = false;
    feed_each_leg(group, r) {
        is_any = is_any || feed_is_late(r->feed, group);
    }
    return is_any;
}

static bool are_all_quiet(const struct feed_reader *r)
{
    bool are_quiet = true;
    feed_each_leg(group, r) {
        are_quiet = are_quiet && feed_is_quiet(r, group);
    }
    return are_quiet;
}

/* A reader that read on during a cut could pass it. */
static bool seek_whole(struct feed_reader *r)
{
    struct change_feed *f = r->feed;
    bool is_over = r->request.query.blocks &&
                   feed_now_us(f) >= MAX(block_end_us(r), r->rested_us + feed_patience_us(f));
    if (is_over && (r->has_answer || f->cuts.is_busy)) {
        if (!feed_has_target(r) && r->count > 0) {
            feed_cut_request(f); /* The next command waits for it. */
        }
        return answer(r);
    }
    if (f->cuts.is_busy && !r->position.is_whole) {
        r->restless_rounds = MAX(r->restless_rounds, RESTLESS_ROUNDS_MAX);
    }
    if (!feed_has_target(r) && (r->is_full || r->restless_rounds >= RESTLESS_ROUNDS_MAX)) {
        feed_cut_request(f);
        if (f->cuts.is_busy) {
            return retry_later(r);
        }
        if (!r->is_full && r->restless_rounds > RESTLESS_ROUNDS_MAX + 1) {
            r->restless_rounds = RESTLESS_ROUNDS_MAX;
            return retry_later(r);
        }
    }
    if (r->is_full) {
        return answer(r);
    }
    return feed_round_begin(r, true) ? await_round(r) : retry_later(r);
}

static bool read_on(struct feed_reader *r)
{
    uint64_t now_us = feed_now_us(r->feed);
    bool is_ending = r->has_answer && (r->count > 0 || now_us >= block_end_us(r));
    bool is_overdue = r->count > 0 && now_us >= r->rested_us + feed_patience_us(r->feed);
    if (r->is_full || is_overdue || (is_ending && feed_behind(r) == 0)) {
        return answer(r);
    }
    if (is_ending) {
        feed_each_leg(group, r) {
            r->legs[group].is_due &= !r->legs[group].is_current; /* Newer changes can wait. */
        }
    } else if (now_us >= refresh_us(r)) {
        feed_refresh(r);
    }
    if (feed_round_begin(r, false)) {
        return await_round(r);
    }
    if (is_ending) {
        return answer(r);
    }
    if (feed_behind(r) > 0) {
        return retry_later(r);
    }
    r->is_resting = true;
    return wait_until(r, MIN(refresh_us(r), block_end_us(r)));
}

static bool advance_read(struct feed_reader *r)
{
    bool wants_whole = r->request.query.wants_whole;
    r->is_whole = r->is_whole || are_all_quiet(r);
    if (wants_whole && !r->is_whole && (r->is_full || r->restless_rounds >= RESTLESS_ROUNDS_MAX)) {
        feed_target_adopt(r);
    }
    feed_target_check(r);
    /* A client that holds changes back must hear that they are whole, even if no more come. */
    if (wants_whole && r->is_whole && (r->count > 0 || !r->position.is_whole)) {
        return answer(r);
    }
    if (is_out_of_time(r)) {
        return r->has_answer ? answer(r) : give_up(r);
    }
    return wants_whole && !r->is_whole && !has_late_group(r) ? seek_whole(r) : read_on(r);
}

bool feed_advance(struct feed_reader *r)
{
    uint64_t now_us = feed_now_us(r->feed);
    if (r->is_interrupted) {
        feed_write_interrupted(r);
        return true;
    }
    if (r->is_resting) {
        r->is_resting = false;
        r->rested_us = now_us;
    }
    if (!acl_is_current(r->feed->options.acl, now_us)) { /* FEED-6 */
        if (!is_out_of_time(r)) {
            return retry_later(r);
        }
        resp_write_error(r->request.reply,
                         "CLUSTERDOWN this node cannot tell who may read what; the command was not "
                         "executed");
        return true;
    }
    if (r->has_other_rights) {
        resp_write_error(r->request.reply,
                         "GONE this position was given out under the right to read other keys");
        return true;
    }
    if (r->awaited > 0 && now_us < r->round_end_us && !is_out_of_time(r)) {
        return await_round(r);
    }
    if (!feed_round_end(r)) {
        return true;
    }
    return feed_wants_only_position(r) ? advance_position(r) : advance_read(r);
}
