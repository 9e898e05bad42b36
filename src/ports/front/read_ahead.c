/*
 * This file decides when to read a socket whose commands cannot run yet. Many clients write a whole
 * pipeline before reading any reply, so waiting for them to read would deadlock. Most clients do
 * read while they write, however, and TCP flow control slows those down. So the front reads far
 * ahead only for a stuck client, which reads nothing that it is sent.
 */
#include "base/assert.h"
#include "ports/front/connection.h"

/*
 * Send progress is checked at this interval. It is long because a kernel that buffers megabytes for
 * a slow reader accepts nothing for a while even though the client is reading.
 */
#define STUCK_MS 500u
/* An evicted client has this long to read its error. */
#define EVICTED_US (2u * 1000000u)

bool connection_may_read_ahead(const struct connection *c)
{
    const struct front *f = c->front;
    if (f->server->is_stopping) {
        return false;
    }
    if (c->session.client.must_close) {
        /* Keep discarding input: the client may not read the last reply until it has written
         * all. */
        return true;
    }
    /* While the node cannot keep up, reading more would only lengthen its turns. */
    bool is_little = c->input.size < LIMIT_INPUT_AHEAD_BYTES && !session_is_queued(&c->session) &&
                     !connection_has_its_share(c);
    bool is_welcome = (is_little || session_is_waiting(&c->session)) &&
                      server_memory(f->server) <= front_budget(f) / 2;
    /* A blocked client is read like an idle one, or its end would go unnoticed (WAIT-6). */
    bool is_only_blocked = session_is_blocked(&c->session) && c->input.size == 0;
    return (!f->is_over_budget && (c->is_stuck || is_welcome || is_only_blocked)) ||
           connection_listens_for_pings(c);
}

static void look_at(struct connection *c, uint64_t now_us)
{
    uint64_t unsent = env_conn_unsent(c->conn);
    c->is_stuck = unsent > 0 && unsent == c->stuck_bytes;
    c->stuck_bytes = unsent;
    if (c->is_evicted && c->is_stuck && now_us - c->evicted_us > EVICTED_US) {
        reached("server: evicted client does not read");
        session_close(&c->session);
    } else {
        connection_pause_or_resume(c);
    }
}

static void stuck_due(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, stuck_timer);
    uint64_t now_us = env_now_us(f->env);
    list_each(link, &f->server->active) {
        struct connection *c = connection_of_active(link);
        if (!c->session.is_closing && c->is_sending) {
            look_at(c, now_us);
            if (c->is_stuck) {
                front_start_stuck_check(f); /* keep checking while the client is stuck */
            }
        } else if (session_is_blocked(&c->session) && c->is_paused) {
            connection_pause_or_resume(c); /* No event says that memory is plentiful again. */
        }
    }
}

void front_start_stuck_check(struct front *f)
{
    if (!f->server->is_stopping) {
        f->stuck_timer.cb = stuck_due;
        env_timer_start_if_idle(f->env, &f->stuck_timer, STUCK_MS);
    }
}
