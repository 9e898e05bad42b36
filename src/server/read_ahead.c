/*
 * Reading a socket though its commands cannot run yet. Many clients write their whole pipeline
 * before they read a reply: if we waited for them to read, each would wait for the other for ever.
 * But most take their replies while they write, and the kernel holds back what comes too fast. So
 * more than a little is read ahead only of a client that is stuck: it takes nothing of what we
 * send.
 */
#include "base/assert.h"
#include "server/session_internal.h"

/*
 * Between two looks at what has left. A kernel that holds some MB for a slow reader takes no more
 * for a while, though it is read.
 */
#define STUCK_MS 500u
/* How long an evicted client may take to read why. */
#define EVICTED_US (2u * 1000000u)

bool session_may_read_ahead(const struct session *session)
{
    const struct server *s = session->server;
    if (s->is_stopping) {
        return false;
    }
    if (session->client.must_close) {
        return true; /* it is dropped: our last reply may be read only behind all that is written */
    }
    bool is_little = session->input.size < LIMIT_INPUT_AHEAD_BYTES;
    bool is_welcome = (is_little || session_is_waiting(session)) &&
                      server_memory(s) <= s->options.buffer_memory / 2;
    return !s->is_over_budget && (session->is_stuck || is_welcome);
}

static void look_at(struct session *session, uint64_t now_us)
{
    uint64_t unsent = env_conn_unsent(session->conn);
    session->is_stuck = unsent > 0 && unsent == session->stuck_bytes;
    session->stuck_bytes = unsent;
    if (session->is_evicted && session->is_stuck && now_us - session->evicted_us > EVICTED_US) {
        reached("server: evicted client does not read");
        session_close(session);
    } else {
        session_pause_or_resume(session);
    }
}

static void stuck_due(struct env_timer *timer)
{
    struct server *s = container_of(timer, struct server, stuck_timer);
    uint64_t now_us = env_now_us(s->env);
    s->is_watching_stuck = false;
    list_each(link, &s->sessions) {
        struct session *session = container_of(link, struct session, link);
        if (session->conn != NULL && !session->is_closing && session->is_sending) {
            look_at(session, now_us);
            if (session->is_stuck) {
                server_mind_stuck(s); /* until it is not */
            }
        }
    }
}

void server_mind_stuck(struct server *s)
{
    if (!s->is_watching_stuck && !s->is_stopping) {
        s->is_watching_stuck = true;
        env_timer_start(s->env, &s->stuck_timer, STUCK_MS);
    }
}

void server_read_ahead_init(struct server *s)
{
    s->stuck_timer.cb = stuck_due;
}
