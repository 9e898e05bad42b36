#include "gateway/session/wait.h"

#include "base/assert.h"
#include "base/mem.h"
#include "gateway/session/internal.h"

static void interrupt_sleep(struct session *session, const char *error)
{
    struct session_request *r = session->wait.request;
    (void)error;
    session_wait_end(session, AWAIT_SLEEP);
    session_pubsub_finish(r);
}

static void interrupt_lock(struct session *session, const char *error)
{
    locker_interrupt(&session->wait.request->lock, error);
}

/* The waiter has its own timeout. This one is for a pop that is then held back (ACL-4). */
static void time_out_pop(struct session *session)
{
    session_block_interrupt(session, SESSION_USERS_UNKNOWN);
}

static void offer_again(struct session *session)
{
    session_wait_resume(session, session->wait.cause);
}

/* A cause without a row is a short delay that nobody sees or interrupts. */
static const struct {
    void (*interrupt)(struct session *session, const char *error);
    void (*time_out)(struct session *session);
    bool is_shown;
    bool has_request;
    bool blocks; /* The wait ends with its client, its user's rights, or CLIENT UNBLOCK. */
} causes[AWAIT_COUNT] = {
    [AWAIT_PAUSE] = {.is_shown = true},
    [AWAIT_CLUSTER] = {.is_shown = true},
    [AWAIT_PREPARATION] = {.is_shown = true},
    [AWAIT_THROTTLE] = {.time_out = offer_again, .is_shown = true},
    [AWAIT_PASSWORD] = {.is_shown = true},
    [AWAIT_COMPANY] = {.time_out = offer_again},
    [AWAIT_SLEEP] = {interrupt_sleep, session_wake, .is_shown = true, .has_request = true},
    [AWAIT_LOCKER] = {.is_shown = true, .has_request = true},
    [AWAIT_LOCK] = {interrupt_lock, .is_shown = true, .has_request = true, .blocks = true},
    [AWAIT_RELAY] = {.has_request = true},
    [AWAIT_READ] = {.has_request = true},
    [AWAIT_HISTORY] = {session_interrupt_changes, .has_request = true},
    [AWAIT_CHANGE] = {session_interrupt_changes,
                      .is_shown = true,
                      .has_request = true,
                      .blocks = true},
    [AWAIT_KEY] = {session_block_interrupt,
                   time_out_pop,
                   .is_shown = true,
                   .has_request = true,
                   .blocks = true},
};

bool session_is_waiting(const struct session *session)
{
    return causes[session->wait.cause].is_shown;
}

bool session_is_blocked(const struct session *session)
{
    return causes[session->wait.cause].blocks;
}

void session_wait_check(const struct session *session)
{
    const struct session_wait *w = &session->wait;
    ensure(w->request == NULL ||
           (&w->request->link == session->requests.prev && !w->request->is_done));
    ensure(session_is_queued(session) == (w->cause == AWAIT_TURN || w->cause == AWAIT_WORK_QUEUE));
    ensure((session->block != NULL) == (w->cause == AWAIT_KEY || w->cause == AWAIT_READ));
    ensure((w->reader != NULL) == (w->cause == AWAIT_HISTORY || w->cause == AWAIT_CHANGE));
    ensure(w->cause != AWAIT_NOTHING || (w->memory == 0 && w->args == NULL));
    ensure(w->cause != AWAIT_WATCH || session->multi.watches_pending > 0);
    ensure(w->cause != AWAIT_CLUSTER ||
           (session->deadline.is_set && !session->deadline.has_passed));
}

void session_wait_begin(struct session *session, enum await cause, struct session_request *r)
{
    struct session_wait *w = &session->wait;
    ensure(w->cause == AWAIT_NOTHING && list_is_empty(&w->link));
    ensure(causes[cause].has_request == (r != NULL));
    ensure((causes[cause].blocks || cause == AWAIT_READ) == (w->args != NULL));
    ensure(r == NULL || (&r->link == session->requests.prev && !r->is_done));
    w->cause = cause;
    w->request = r;
    if (cause == AWAIT_TURN) {
        list_append(&session->server->deferred, &w->link);
    } else if (cause == AWAIT_WORK_QUEUE) {
        list_append(&session->server->ticketed, &w->link);
    }
}

size_t session_wait_block(struct session_request *r, enum await cause, const struct txn_command *c)
{
    struct session_wait *w = &r->session->wait;
    size_t size = c->arg_count * sizeof c->args[0];
    for (size_t i = 0; i < c->arg_count; i++) {
        size += c->args[i].size;
    }
    w->args = mem_alloc(size);
    w->arg_count = c->arg_count;
    uint8_t *at = (uint8_t *)(w->args + c->arg_count);
    for (size_t i = 0; i < c->arg_count; at += c->args[i++].size) {
        w->args[i] = bytes_copy(at, c->args[i]);
    }
    session_wait_begin(r->session, cause, r);
    return size;
}

static void on_due(struct env_timer *timer)
{
    struct session *session = container_of(timer, struct session, wait.timer);
    causes[session->wait.cause].time_out(session);
}

void session_wait_limit(struct session *session, uint64_t ms)
{
    ensure(causes[session->wait.cause].time_out != NULL);
    session->wait.timer.cb = on_due;
    env_timer_start(session->server->env, &session->wait.timer, ms);
}

void session_wait_end(struct session *session, enum await cause)
{
    struct session_wait *w = &session->wait;
    if (w->cause != cause) {
        return;
    }
    ensure(w->request == NULL || !w->request->is_done);
    if (causes[cause].time_out != NULL) {
        env_timer_stop(session->server->env, &w->timer);
    }
    list_remove(&w->link);
    mem_free(w->args);
    w->args = NULL;
    w->memory = 0;
    w->request = NULL;
    w->cause = AWAIT_NOTHING;
}

void session_wait_resume(struct session *session, enum await cause)
{
    if (session->wait.cause == cause) {
        session_wait_end(session, cause);
        session_mark_dirty(session);
    }
}

void session_interrupt(struct session *session, const char *error)
{
    if (causes[session->wait.cause].interrupt != NULL) {
        causes[session->wait.cause].interrupt(session, error);
    }
}

void session_wake(struct session *session)
{
    session_reset_deadline(session);
    session_wait_end(session, AWAIT_COMPANY);
    session_interrupt(session, NULL);
}

void session_end_blocked(struct session *session, bool drops_pipeline)
{
    if (session_is_blocked(session) && !session->is_gone) {
        session->is_gone = true;
        session->client.must_close = true;
        session_interrupt(session, NULL);
        if (drops_pipeline) {
            router_pipeline_drop(session->server->router, &session->pipeline);
        }
    }
}
