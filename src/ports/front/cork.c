/*
 * A socket write costs more than several commands, so some replies wait for those behind them:
 *
 * - Most clients send MULTI, the commands and EXEC together, and wait for the last reply.
 * - Groups that work on one pipeline at once answer in different turns. As one of them may be far
 *   away or down, these replies wait only for a few ticks (SERVER-26).
 *
 * A tick takes a millisecond, or a turn if that is longer. So the patience grows with the load, as
 * the time between the answers does.
 */
#include "base/assert.h"
#include "ports/front/connection.h"

#define CORKED_MULTI_BYTES_MAX (4u * KIB)
#define CORKED_ROUND_BYTES_MAX (16u * KIB)
#define CORK_TICK_MS 1u

static bool awaits_exec(const struct connection *c)
{
    const struct list *requests = &c->session.requests;
    return c->output.size == c->multi_bytes && c->output.size <= CORKED_MULTI_BYTES_MAX &&
           !list_is_empty(requests) &&
           container_of(requests->next, struct session_request, link)->exec != NULL;
}

static bool awaits_round(const struct connection *c)
{
    return !list_is_empty(&c->cork_link) && c->output.size <= CORKED_ROUND_BYTES_MAX;
}

/* Nothing waits when memory is short, since unsent replies then stall commands. */
bool connection_is_corked(const struct connection *c)
{
    const struct front *f = c->front;
    return c->output.size > 0 && (awaits_round(c) || awaits_exec(c)) && !c->session.is_cut &&
           !f->is_over_budget && !f->is_above_max;
}

static void on_tick(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, cork_timer);
    f->cork_ticks++;
    while (!list_is_empty(&f->corked)) {
        struct connection *c = container_of(f->corked.next, struct connection, cork_link);
        if (f->cork_ticks - c->corked_tick < SERVER_CORK_TICKS) {
            env_timer_start(f->env, timer, CORK_TICK_MS);
            return;
        }
        reached("server: replies wait no longer for a slow group");
        connection_uncork(c);
        session_mark_dirty(&c->session);
    }
}

void connection_cork_reply(struct connection *c, const struct session_request *r)
{
    struct front *f = c->front;
    size_t multi_bytes = c->output.size > 0 ? c->multi_bytes : 0;
    c->multi_bytes = r->is_of_multi ? multi_bytes + r->reply.size : 0;
    if (!router_awaits_groups(&c->session.pipeline)) {
        connection_uncork(c);
    } else if (c->output.size == 0 && list_is_empty(&c->cork_link)) {
        reached("server: replies wait for the rest of their round");
        c->corked_tick = f->cork_ticks;
        list_append(&f->corked, &c->cork_link);
        f->cork_timer.cb = on_tick;
        env_timer_start_if_idle(f->env, &f->cork_timer, CORK_TICK_MS);
    }
}

void connection_uncork(struct connection *c)
{
    list_remove(&c->cork_link);
}
