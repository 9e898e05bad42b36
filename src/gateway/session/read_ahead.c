/*
 * This file decides when to read a socket whose commands cannot run yet. Many clients write a whole
 * pipeline before reading any reply, so waiting for them to read would deadlock. Most clients do
 * read while they write, however, and TCP flow control slows those down. So the server reads far
 * ahead only for a stuck client, which reads nothing that it is sent.
 */
#include "base/assert.h"
#include "gateway/session/internal.h"

/*
 * Send progress is checked at this interval. It is long because a kernel that buffers megabytes for
 * a slow reader accepts nothing for a while even though the client is reading.
 */
#define STUCK_MS 500u
/* An evicted client has this long to read its error. */
#define EVICTED_US (2u * 1000000u)

bool session_may_read_ahead(const struct session *session)
{
    const struct server *s = session->server;
    if (s->is_stopping) {
        return false;
    }
    if (session->client.must_close) {
        /* Keep discarding input: the client may not read the last reply until it has written
         * all. */
        return true;
    }
    /* While the node cannot keep up, reading more would only lengthen its turns. */
    bool is_little = session->input.size < LIMIT_INPUT_AHEAD_BYTES && !session_is_queued(session);
    bool is_welcome = (is_little || session_is_waiting(session)) &&
                      server_memory(s) <= s->options.buffer_memory / 2;
    /* A blocked client is read like an idle one, or its end would go unnoticed (WAIT-6). */
    bool is_only_blocked = session_is_blocked(session) && session->input.size == 0;
    return !s->is_over_budget && (session->is_stuck || is_welcome || is_only_blocked);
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
                server_mind_stuck(s); /* keep checking while the client is stuck */
            }
        } else if (session_is_blocked(session) && session->is_paused) {
            session_pause_or_resume(session); /* No event says that memory is plentiful again. */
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
