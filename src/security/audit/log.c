#include "security/audit/log.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "security/audit/allowances.h"

#define TICK_MS 1000u

/* Each class but the last has allowances of its own, so that a flood stays within its class. */
enum line_class {
    CLASS_STRANGERS,
    CLASS_LOGINS,
    CLASS_USERS,
    CLASS_CHANGES,
};

enum loss {
    LOSS_SENDERS,
    LOSS_DISK,
    LOSS_CHANGES,
    LOSS_SCRIPTS,
    LOSS_COUNT,
};

struct audit_log {
    struct env *env;
    struct audit_options options;
    struct audit_figures figures;
    struct allowances allowances[CLASS_CHANGES];
    uint64_t untold[LOSS_COUNT]; /* lines that the file neither has nor counts yet */
    uint64_t last_id;
    uint64_t appended_bytes;
    uint64_t written_bytes; /* at the last tick */
    uint32_t stalled_ms;
    uint32_t period_ms;
    struct env_timer timer;
    struct buf text;
};

/* ---- writing --------------------------------------------------------------------------------- */

static struct appender_state state_of(const struct audit_log *a)
{
    return a->options.appender->state(a->options.appender);
}

static bool has_room(const struct audit_log *a, bool is_change)
{
    struct appender_state state = state_of(a);
    uint64_t waiting = a->appended_bytes - state.written_bytes;
    if (is_change) {
        return waiting < AUDIT_WAITING_BYTES;
    }
    return waiting < AUDIT_WAITING_BYTES / 2 &&
           state.free_bytes >= a->options.free_bytes_min + waiting;
}

static size_t append(struct audit_log *a, const struct audit_line *line)
{
    const struct audit_options *o = &a->options;
    buf_clear(&a->text, SIZE_MAX);
    audit_line_append(&a->text, line, env_wall_ms(a->env), o->node_number(o->owner));
    o->appender->append(o->appender, buf_bytes(&a->text));
    a->appended_bytes += a->text.size;
    a->figures.lines++;
    return a->text.size;
}

static enum line_class class_of(const struct audit_line *line)
{
    bool may_have_effect =
        line->outcome == AUDIT_OUTCOME_OK || line->outcome == AUDIT_OUTCOME_UNKNOWN;
    if (line->client == NULL || (line->event == AUDIT_EVENT_ADMIN && may_have_effect)) {
        return CLASS_CHANGES;
    }
    if (!line->is_logged_in) {
        return CLASS_STRANGERS;
    }
    return line->event == AUDIT_EVENT_LOGIN ? CLASS_LOGINS : CLASS_USERS;
}

/* Its outcome repeats all of such a line, so it is left out for a sender that keeps failing. */
static void write_beginning(struct audit_log *a, const struct audit_line *line)
{
    struct audit_line failed = *line;
    struct audit_line discarded = *line;
    failed.outcome = AUDIT_OUTCOME_FAILED;
    discarded.outcome = AUDIT_OUTCOME_DISCARDED;
    const struct allowances *allowances = &a->allowances[class_of(line)];
    if (has_room(a, false) && allowances_would_grant(allowances, &failed) &&
        allowances_would_grant(allowances, &discarded)) {
        (void)append(a, line);
    }
}

static void write_if_allowed(struct audit_log *a, const struct audit_line *line)
{
    struct allowances *allowances = &a->allowances[class_of(line)];
    enum allowance allowance = allowances_take(allowances, line);
    if (allowance == ALLOWANCE_GRANTED) {
        /* A command without an effect also pays for the line of its beginning. */
        allowances->bytes += append(a, line) * (line->event == AUDIT_EVENT_ADMIN ? 2 : 1);
    } else {
        a->figures.dropped++;
        a->untold[LOSS_SENDERS] += allowance == ALLOWANCE_CROWDED ? 1 : 0;
    }
}

void audit_write(struct env *env, const struct audit_line *line)
{
    struct audit_log *a = env->audit;
    if (a == NULL) {
        return;
    }
    bool is_change = class_of(line) == CLASS_CHANGES;
    if (line->event == AUDIT_EVENT_LOSS) {
        /* Only scripts report losses. A line for each would be a flood without a sender. */
        a->figures.dropped += line->dropped;
        a->untold[LOSS_SCRIPTS] += line->dropped;
    } else if (line->outcome == AUDIT_OUTCOME_BEGUN && !is_change) {
        write_beginning(a, line);
    } else if (!has_room(a, is_change)) {
        a->figures.lost++;
        a->untold[is_change ? LOSS_CHANGES : LOSS_DISK]++;
    } else if (is_change) {
        (void)append(a, line);
    } else {
        write_if_allowed(a, line);
    }
}

void audit_note(struct env *env,
                enum audit_event event,
                const char *object,
                const char *format,
                ...)
{
    char state[AUDIT_TEXT_BYTES + 1];
    if (!audit_is_on(env)) {
        return;
    }
    va_list args;
    va_start(args, format);
    (void)vsnprintf(state, sizeof state, format, args);
    va_end(args);
    struct audit_line line = {.event = event, .state = state};
    line.object = object != NULL ? bytes_of_text(object) : line.object;
    audit_write(env, &line);
}

uint64_t audit_new_id(struct env *env)
{
    return ++env->audit->last_id;
}

/* ---- counting -------------------------------------------------------------------------------- */

static void summarize(void *owner, const struct audit_line *summary)
{
    struct audit_log *a = owner;
    if (has_room(a, false)) {
        (void)append(a, summary);
    } else {
        a->untold[LOSS_DISK] += summary->dropped;
    }
}

static void end_period(struct audit_log *a)
{
    static const char *const reasons[LOSS_COUNT] = {"senders", "disk", "changes", "scripts"};
    a->period_ms = 0;
    for (size_t i = 0; i < COUNT_OF(a->allowances); i++) {
        allowances_renew(&a->allowances[i], summarize, a);
    }
    for (size_t i = 0; i < LOSS_COUNT; i++) {
        struct audit_line line = {
            .event = AUDIT_EVENT_LOSS,
            .outcome = AUDIT_OUTCOME_UNKNOWN,
            .reason = reasons[i],
            .dropped = a->untold[i],
        };
        if (line.dropped > 0 && has_room(a, true)) {
            (void)append(a, &line);
            a->untold[i] = 0;
        }
    }
}

static void watch_file(struct audit_log *a)
{
    struct appender_state state = state_of(a);
    bool is_stuck = state.written_bytes == a->written_bytes && a->written_bytes < a->appended_bytes;
    a->stalled_ms = is_stuck ? (uint32_t)MIN(a->stalled_ms + TICK_MS, AUDIT_STALL_MS) : 0;
    a->written_bytes = state.written_bytes;
    const char *why = state.failure;
    if (why == NULL && a->stalled_ms == AUDIT_STALL_MS) {
        why = "the file takes no lines";
    } else if (why == NULL && state.free_bytes < a->options.free_bytes_min) {
        why = "its disk is nearly full, so only changes are written";
    }
    if (why != NULL && (!a->figures.is_failing || a->period_ms == 0)) {
        env_log(a->env, ENV_LEVEL_WARNING, "audit_log_failing reason=%s", why);
    } else if (why == NULL && a->figures.is_failing) {
        env_log(a->env, ENV_LEVEL_INFO, "audit_log_recovered");
    }
    a->figures.is_failing = why != NULL;
}

static void tick(struct env_timer *timer)
{
    struct audit_log *a = container_of(timer, struct audit_log, timer);
    a->period_ms += TICK_MS;
    if (a->period_ms >= AUDIT_PERIOD_MS) {
        end_period(a);
    }
    watch_file(a);
    env_timer_start(a->env, timer, TICK_MS);
}

struct audit_figures audit_figures(const struct env *env)
{
    return audit_is_on(env) ? env->audit->figures : (struct audit_figures){0};
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void audit_start(struct env *env, const struct audit_options *options)
{
    ensure(!audit_is_on(env));
    struct audit_log *a = env->audit = mem_alloc_zero(sizeof *a);
    a->env = env;
    a->options = *options;
    for (size_t i = 0; i < COUNT_OF(a->allowances); i++) {
        allowances_init(&a->allowances[i]);
    }
    buf_init(&a->text, BUF_UNBOUNDED);
    a->timer.cb = tick;
    env_timer_start(env, &a->timer, TICK_MS);
}

void audit_reopen(struct env *env)
{
    struct audit_log *a = env->audit;
    if (a != NULL) {
        a->options.appender->reopen(a->options.appender);
        end_period(a);
        audit_write(env, &(struct audit_line){.event = AUDIT_EVENT_REOPEN});
    }
}

void audit_stop(struct env *env)
{
    struct audit_log *a = env->audit;
    if (a == NULL) {
        return;
    }
    end_period(a);
    audit_write(env, &(struct audit_line){.event = AUDIT_EVENT_STOP});
    env_timer_stop(env, &a->timer);
    for (size_t i = 0; i < COUNT_OF(a->allowances); i++) {
        allowances_deinit(&a->allowances[i]);
    }
    buf_deinit(&a->text);
    mem_free(a);
    env->audit = NULL;
}
