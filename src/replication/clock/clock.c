#include "replication/clock/clock.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/units.h"
#include "replication/clock/message.h"

static int64_t monotonic_ms(const struct clock *c)
{
    return (int64_t)(env_now_us(c->options.env) / MS_US);
}

static bool is_known(const struct clock *c)
{
    return c->state == CLOCK_AGREED || c->state == CLOCK_GUESSED;
}

const char *clock_state_name(enum clock_state state)
{
    static const char *const names[] = {"agreed", "guessed", "unknown", "disputed"};
    return names[state];
}

/* ---- bounds ---------------------------------------------------------------------------------- */

static void insert_sorted(int64_t *values, uint32_t count, int64_t value)
{
    for (; count > 0 && values[count - 1] > value; count--) {
        values[count] = values[count - 1];
    }
    values[count] = value;
}

static void add_answer(struct clock *c, struct clock_bounds b)
{
    ensure(c->answer_count < LIMIT_NODES && b.earliest_ms <= b.latest_ms);
    insert_sorted(c->earliest_ms, c->answer_count, b.earliest_ms);
    insert_sorted(c->latest_ms, c->answer_count, b.latest_ms);
    c->answer_count++;
}

static struct clock_bounds bounds_of_majority(const struct clock *c)
{
    uint32_t majority = c->members / 2 + 1;
    ensure(majority <= c->answer_count && c->answer_count <= c->members);
    return (struct clock_bounds){c->earliest_ms[c->answer_count - majority],
                                 c->latest_ms[majority - 1]};
}

static bool is_agreement(struct clock_bounds b)
{
    return b.latest_ms - b.earliest_ms <= CLOCK_AGREEMENT_MS;
}

static int64_t clamp(int64_t ms, struct clock_bounds b)
{
    ms = MAX(ms, b.earliest_ms);
    return MIN(ms, b.latest_ms);
}

static int64_t middle(struct clock_bounds b)
{
    return b.earliest_ms + (b.latest_ms - b.earliest_ms) / 2;
}

/* ---- deciding -------------------------------------------------------------------------------- */

static void judge_own_clock(struct clock *c)
{
    int64_t error_ms = clock_error_ms(c);
    bool is_off = imaxabs(error_ms) > (c->is_off ? CLOCK_OFF_MS / 2 : CLOCK_OFF_MS);
    if (is_off == c->is_off || c->is_in_doubt || c->state != CLOCK_AGREED) {
        return;
    }
    c->is_off = is_off;
    if (is_off) {
        env_log(c->options.env,
                ENV_LEVEL_WARNING,
                "clock_off %s_ms=%jd: this node ignores its clock and leaves the lead to others; "
                "set the clock right",
                error_ms > 0 ? "ahead" : "behind",
                imaxabs(error_ms));
    } else {
        env_log(c->options.env, ENV_LEVEL_INFO, "clock_right error_ms=%" PRId64, error_ms);
    }
    c->options.off_changed(c->options.owner);
}

/* Clients on this machine compare times with its clock, so that wins if it is close enough. */
static void set_time(struct clock *c, enum clock_state state, int64_t offset_ms)
{
    struct env *env = c->options.env;
    ensure(c->state != CLOCK_AGREED || state == CLOCK_AGREED);
    if (is_known(c) && imaxabs(offset_ms - c->offset_ms) > CLOCK_OFF_MS) {
        env_log(env, ENV_LEVEL_WARNING, "time_stepped by_ms=%" PRId64, offset_ms - c->offset_ms);
    }
    if (state == CLOCK_DISPUTED && c->state != state) {
        env_log(env,
                ENV_LEVEL_WARNING,
                "time_disputed clocks=%" PRIu32 ": they disagree, so this node cannot serve; set "
                "them right, or start the other nodes",
                c->answer_count);
    }
    bool is_close = imaxabs(offset_ms - c->wall_offset_ms) <= CLOCK_CLOSE_MS;
    c->state = state;
    c->offset_ms = offset_ms;
    env->time.offset_ms = is_close ? c->wall_offset_ms : offset_ms;
    env->time.has_offset = is_known(c) && c->members > 1;
    env->time.is_unknown = !is_known(c);
    judge_own_clock(c);
}

/* Takes a first time from an agreement, such that it errs by at most half of the widest one. */
static void adopt(struct clock *c, enum clock_state state, struct clock_bounds b)
{
    ensure(is_agreement(b));
    bool fits = clamp(c->wall_offset_ms, b) == c->wall_offset_ms &&
                b.latest_ms - b.earliest_ms <= CLOCK_AGREEMENT_MS / 2;
    set_time(c, state, fits ? c->wall_offset_ms : middle(b));
}

static bool needs_time(const struct clock *c, struct clock_bounds b)
{
    return c->state != CLOCK_AGREED ||
           imaxabs(clamp(c->offset_ms, b) - c->offset_ms) > CLOCK_AGREEMENT_MS;
}

static bool would_step(const struct clock *c)
{
    return c->answer_count > c->members / 2 &&
           imaxabs(clamp(c->offset_ms, bounds_of_majority(c)) - c->offset_ms) > CLOCK_CLOSE_MS;
}

static void follow_majority(struct clock *c)
{
    struct clock_bounds b = bounds_of_majority(c);
    if (is_agreement(b) || c->awaited == 0) {
        c->is_in_doubt = false;
    }
    c->has_stalled = c->has_stalled && !is_agreement(b);
    if (is_agreement(b) && needs_time(c, b)) {
        adopt(c, CLOCK_AGREED, b);
    } else if (c->state == CLOCK_AGREED) {
        set_time(c, CLOCK_AGREED, clamp(c->offset_ms, b));
    }
}

/* Half of the members have a right clock among them. Fewer may all share one error (CLOCK-3). */
static bool may_guess(struct clock *c)
{
    if (2 * c->answer_count >= c->members ||
        monotonic_ms(c) >= c->patience_ms + c->options.down_out_ms) {
        return true;
    }
    if (!is_known(c) && !c->has_warned) {
        c->has_warned = true;
        env_log(c->options.env,
                ENV_LEVEL_WARNING,
                "time_unconfirmed clocks=%" PRIu32 " members=%" PRIu32 ": this node serves once "
                "half of the members run, or after --down-out",
                c->answer_count,
                c->members);
    }
    return false;
}

/* No third node will decide, and the earlier of two times ends no key that exists. */
static void follow_earlier_of_two(struct clock *c, struct clock_bounds b)
{
    bool is_set = c->turn_ms + c->latest_ms[0] >= CLOCK_PLAUSIBLE_MS;
    if (c->earliest_ms[1] - c->latest_ms[0] > CLOCK_OFF_MS) {
        env_log(c->options.env,
                ENV_LEVEL_WARNING,
                "clocks_differ by_ms=%" PRId64 ": both nodes follow the %s one; set them right",
                b.latest_ms - b.earliest_ms,
                is_set ? "earlier" : "later");
    }
    set_time(c, CLOCK_GUESSED, is_set ? c->latest_ms[0] : c->earliest_ms[1]);
}

/*
 * Groups can have their majorities while the cluster has none, and must serve then (CLOCK-3). Most
 * of so few clocks may be wrong, so all have to agree.
 */
static void follow_fewer(struct clock *c)
{
    struct clock_bounds b = {c->earliest_ms[0], c->latest_ms[c->answer_count - 1]};
    bool is_patient = c->patience_ms == 0 || monotonic_ms(c) < c->patience_ms;
    c->is_in_doubt = false;
    if (c->has_older) {
        int64_t median_ms = c->latest_ms[(c->answer_count - 1) / 2];
        set_time(c, CLOCK_GUESSED, is_agreement(b) ? c->wall_offset_ms : median_ms);
    } else if (c->members == 2 && c->answer_count == 2 && !is_known(c)) {
        follow_earlier_of_two(c, b);
    } else if (c->answer_count == 1 || is_patient) {
        return;
    } else if (is_agreement(b)) {
        if (may_guess(c)) {
            adopt(c, CLOCK_GUESSED, b);
        }
    } else if (!is_known(c) &&
               c->earliest_ms[c->answer_count - 1] <= c->latest_ms[0] + CLOCK_CLOSE_MS) {
        /* The links are too slow for an agreement, but no answer contradicts this node's clock. */
        if (may_guess(c)) {
            set_time(c, CLOCK_GUESSED, c->wall_offset_ms);
        }
    } else if (!is_known(c)) {
        set_time(c, CLOCK_DISPUTED, c->wall_offset_ms);
    }
}

static void decide(struct clock *c)
{
    if (c->answer_count > c->members / 2) {
        follow_majority(c);
    }
    if (c->state != CLOCK_AGREED && c->awaited == 0) {
        follow_fewer(c);
    }
}

void clock_guess(struct clock *c)
{
    if (!is_known(c)) {
        set_time(c, CLOCK_GUESSED, c->wall_offset_ms);
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* The offsets stand for the clocks, so a message cannot have a step that steady_ms lacks. */
static void tell(struct clock *c, uint32_t node, bool is_answer, int64_t asked_ms)
{
    uint8_t bytes[CLOCK_MESSAGE_BYTES];
    int64_t now_ms = monotonic_ms(c);
    struct clock_message m = {
        .is_answer = is_answer,
        .asked_ms = asked_ms,
        .wall_ms = now_ms + c->wall_offset_ms,
        .steady_ms = now_ms - c->stepped_ms,
        .time_ms = c->state == CLOCK_AGREED && !c->has_stalled ? now_ms + c->offset_ms : 0,
    };
    clock_message_encode(&m, bytes);
    c->options.send(c->options.owner, node, bytes_of(bytes, sizeof bytes));
}

static void ask(struct clock *c, uint32_t node, enum clock_peer peer)
{
    c->has_older |= peer == CLOCK_PEER_OLDER;
    if (peer == CLOCK_PEER_UP && c->parts[node] == CLOCK_PART_UNASKED) {
        c->parts[node] = CLOCK_PART_AWAITED;
        c->awaited++;
    }
    if (peer == CLOCK_PEER_UP && c->parts[node] == CLOCK_PART_AWAITED) {
        tell(c, node, false, monotonic_ms(c));
    }
}

static void begin_round(struct clock *c)
{
    c->round_ms = monotonic_ms(c);
    c->members = 1;
    c->awaited = c->answer_count = 0;
    c->has_older = c->has_newcomer = false;
    add_answer(c, (struct clock_bounds){c->wall_offset_ms, c->wall_offset_ms});
    for (uint32_t node = 1; node <= LIMIT_NODES; node++) {
        enum clock_peer peer =
            node != c->options.node ? c->options.peer(c->options.owner, node) : CLOCK_PEER_NONE;
        c->members += peer != CLOCK_PEER_NONE ? 1 : 0;
        c->parts[node] = peer != CLOCK_PEER_NONE ? CLOCK_PART_UNASKED : CLOCK_PART_NONE;
        ask(c, node, peer);
    }
    int64_t stretched_ms = (int64_t)c->members * CLOCK_ROUND_MS_PER_MEMBER;
    if (c->state == CLOCK_AGREED) {
        c->round_length_ms =
            !c->is_in_doubt && stretched_ms > CLOCK_ROUND_MS ? stretched_ms : CLOCK_ROUND_MS;
    }
    env_timer_start(c->options.env, &c->timer, (uint64_t)c->round_length_ms);
    decide(c);
}

/* The thread may lose its core between two reads, so the wall clock is read between two others. */
static struct clock_bounds read_wall_clock(struct clock *c)
{
    int64_t before_ms = monotonic_ms(c);
    int64_t wall_ms = (int64_t)env_wall_ms(c->options.env);
    c->turn_ms = monotonic_ms(c);
    return (struct clock_bounds){wall_ms - c->turn_ms, wall_ms - before_ms};
}

/* Returns true if a clock has jumped, upon which a round has begun. */
static bool notice_jump(struct clock *c)
{
    int64_t last_turn_ms = c->turn_ms;
    int64_t step_ms = clamp(c->wall_offset_ms, read_wall_clock(c)) - c->wall_offset_ms;
    c->wall_offset_ms += step_ms;
    if (imaxabs(step_ms) > CLOCK_CLOSE_MS) {
        c->stepped_ms = c->turn_ms;
    } else if (c->turn_ms - last_turn_ms <= CLOCK_STALL_MS) {
        return false;
    }
    c->has_stalled |= c->turn_ms - last_turn_ms > CLOCK_STALL_MS;
    c->is_in_doubt = true;
    begin_round(c);
    return true;
}

static void round_due(struct env_timer *timer)
{
    struct clock *c = container_of(timer, struct clock, timer);
    if (notice_jump(c)) {
        return;
    }
    c->awaited = 0;
    c->is_in_doubt = false;
    c->patience_ms = c->answer_count > 1 ? c->patience_ms : 0;
    decide(c);
    judge_own_clock(c);
    begin_round(c);
}

void clock_turn(struct clock *c)
{
    if (c->is_running) {
        (void)notice_jump(c);
    }
}

void clock_connected(struct clock *c, uint32_t node)
{
    if (c->is_running) {
        c->has_newcomer = true;
        ask(c, node, c->options.peer(c->options.owner, node));
        decide(c);
    }
}

static void take_answer(struct clock *c, uint32_t node, const struct clock_message *m)
{
    int64_t now_ms = monotonic_ms(c);
    if (now_ms - m->asked_ms >= c->round_length_ms &&
        2 * c->round_length_ms <= CLOCK_ROUND_MS_MAX) {
        c->round_length_ms *= 2;
    } else if (now_ms - m->asked_ms < CLOCK_ROUND_MS / 2) {
        c->round_length_ms = CLOCK_ROUND_MS;
    }
    if (c->parts[node] != CLOCK_PART_AWAITED || m->asked_ms < c->round_ms || m->asked_ms > now_ms) {
        return;
    }
    c->parts[node] = CLOCK_PART_NONE;
    c->awaited--;
    c->patience_ms = c->patience_ms != 0 ? c->patience_ms : now_ms + CLOCK_PATIENCE_MS;
    struct clock_bounds told = {m->time_ms - now_ms, m->time_ms - m->asked_ms};
    if ((c->state != CLOCK_AGREED || c->has_stalled) && m->time_ms != 0 && is_agreement(told)) {
        c->has_stalled = false;
        if (needs_time(c, told)) {
            adopt(c, CLOCK_AGREED, told);
        }
    }
    /* Clocks that were wrong one after the other must not add up to a majority (CLOCK-1). */
    if (m->steady_ms < now_ms - c->round_ms) {
        reached("clock: a clock has stepped during a round");
        begin_round(c);
        return;
    }
    add_answer(c, (struct clock_bounds){m->wall_ms - now_ms, m->wall_ms - m->asked_ms});
    /* A node that has just started does not know whether its clock has stepped meanwhile. */
    if (c->has_newcomer && would_step(c)) {
        begin_round(c);
        return;
    }
    decide(c);
}

enum status clock_received(struct clock *c, uint32_t node, struct bytes message)
{
    struct clock_message m;
    enum status status = clock_message_decode(message, &m);
    if (status != STATUS_OK || !c->is_running) {
        return status;
    }
    (void)notice_jump(c);
    if (m.is_answer) {
        take_answer(c, node, &m);
        return STATUS_OK;
    }
    tell(c, node, true, m.asked_ms);
    /* The asker's step may complete a majority, and a frozen virtual machine falls behind unawares.
     */
    bool is_behind = c->awaited == 0 && m.time_ms > c->turn_ms + c->offset_ms + CLOCK_OFF_MS;
    if (m.steady_ms < c->turn_ms - c->round_ms || is_behind) {
        begin_round(c);
    }
    return STATUS_OK;
}

void clock_start(struct clock *c, const struct clock_options *options)
{
    *c = (struct clock){
        .state = CLOCK_UNKNOWN,
        .options = *options,
        .timer.cb = round_due,
        .round_length_ms = CLOCK_ROUND_MS,
        .stepped_ms = -CLOCK_MESSAGE_MS_MAX / 2,
        .is_running = true,
    };
    c->wall_offset_ms = read_wall_clock(c).earliest_ms;
    set_time(c, CLOCK_UNKNOWN, c->wall_offset_ms);
    begin_round(c);
}

void clock_stop(struct clock *c)
{
    if (c->is_running) {
        c->is_running = c->is_in_doubt = false;
        env_timer_stop(c->options.env, &c->timer);
    }
}
