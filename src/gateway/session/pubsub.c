/*
 * This file connects clients to src/messaging/pubsub. It keeps their commands of pub/sub in order,
 * holds the replies until the other nodes know, and puts messages into the output.
 */
#include "command/pubsub.h"

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/cluster_mode.h"
#include "command/admin/settings.h"
#include "gateway/session/failures.h"
#include "gateway/session/internal.h"

/* A change of subscriptions takes this many steps for each byte of its confirmation. */
#define CONFIRMATION_STEPS 32u

static struct session *session_of_subscriber(struct subscriber *subscriber)
{
    return container_of(subscriber, struct session, client.subscriber);
}

/* ---- order ----------------------------------------------------------------------------------- */

/* What has been given to src/messaging/pubsub keeps its order there, so it need not be waited for.
 */
bool session_is_in_place(const struct session *session, uint64_t own_requests)
{
    return session->request_count == session->pubsub.unsettled + own_requests &&
           session->pubsub.unsettled_cost <= SESSION_PUBLISH_COST_MAX;
}

bool session_pubsub_awaits_place(struct session *session)
{
    if (session_is_in_place(session, 1)) {
        return false;
    }
    session_wait_begin(session, AWAIT_PLACE, NULL);
    return true;
}

/* A subscriber gets what has been published before the reply to its command (PUBSUB-12). */
static void take_bundle(struct session *session)
{
    if (subscriber_is_active(&session->client.subscriber)) {
        pubsub_deliver_bundle(session->server->facts.pubsub);
    }
}

/* The ticket is drawn once, because under steady load the work queue may never be empty. */
bool session_pubsub_awaits_work_queue(struct session *session)
{
    struct server *s = session->server;
    if (session->pubsub.ticket == 0) {
        session->pubsub.ticket = pubsub_ticket(s->facts.pubsub);
    }
    if (pubsub_has_reached(s->facts.pubsub, session->pubsub.ticket)) {
        session->pubsub.ticket = 0;
        take_bundle(session);
        return false;
    }
    session_wait_begin(session, AWAIT_WORK_QUEUE, NULL);
    return true;
}

void server_resume_publishers(struct server *s)
{
    while (!list_is_empty(&s->ticketed) &&
           pubsub_has_reached(s->facts.pubsub, session_of_queue(s->ticketed.next)->pubsub.ticket)) {
        struct session *session = session_of_queue(s->ticketed.next);
        session_wait_end(session, AWAIT_WORK_QUEUE);
        session_wait_begin(session, AWAIT_TURN, NULL);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

struct bytes session_pubsub_unwrap(struct session_request *request, struct bytes reply)
{
    struct session *session = request->session;
    struct bytes records = command_unwrap_reply(&reply);
    struct pubsub_record r;
    struct pubsub *pubsub = session->server->facts.pubsub;
    for (struct verdict v; verdict_take(&records, &v);) {
        session_log_denial(session, &v, "lua");
    }
    if (records.size > 0) {
        session_publish_before(request);
    }
    session->client.published.bytes += records.size;
    while (pubsub_record_take(&records, &r) && r.type == PUBSUB_MESSAGE) {
        session->client.published.steps += pubsub_steps_for(pubsub_audience(pubsub, r.topic));
        pubsub_publish_from(pubsub, &session->client.publisher, &r, true);
    }
    return reply;
}

void session_doubt_reply(struct session_request *r, const char *text)
{
    /* The messages that have waited behind the reply are lost with it. */
    r->session->client.must_close = r->session->client.must_close || r->held_bytes > 0;
    buf_clear(&r->reply, REPLY_BYTES_KEPT);
    resp_write_errorf(&r->reply, "%s %s", status_prefix(STATUS_OUTCOME_UNKNOWN), text);
}

static void on_settled(struct pubsub_waiter *waiter, bool is_in_time)
{
    struct session_request *r = container_of(waiter, struct session_request, waiter);
    struct session *session = r->session;
    r->is_unsettled = false;
    session->pubsub.unsettled--;
    session->pubsub.unsettled_cost -= r->published_cost;
    session->pubsub.held_bytes -= r->held_bytes;
    if (!is_in_time) {
        session_doubt_reply(r,
                            "the command was executed, but no majority of the nodes has "
                            "confirmed its messages; some subscribers may not get them");
    }
    session_finish(r, env_now_us(session->server->env));
    session_destroy_if_unused(session);
}

void session_pubsub_note(struct session_request *r)
{
    struct session *session = r->session;
    struct published published = session->client.published;
    take_bundle(session);
    r->published_cost = published.bytes > 0 ? published.bytes + published.steps : 0;
    session->server->steps += published.bytes + published.steps;
    if (session->client.has_subscribed) {
        session->pubsub.confirmation = r;
        session->server->steps += r->reply.size * CONFIRMATION_STEPS;
        /* As in Redis, CLIENT REPLY applies neither to confirmations nor to messages behind. */
        if (r->is_silent && (r->command->flags & COMMAND_PUSHES) == 0) {
            buf_clear(&r->reply, REPLY_BYTES_KEPT);
        }
        r->is_silent = false;
    }
    session->client.published = (struct published){0};
    session->client.has_subscribed = false;
}

void session_pubsub_finish(struct session_request *r)
{
    struct session *session = r->session;
    if (r->has_flushed && session_flush_delays(r)) {
        return;
    }
    r->waiter.needs_majority = r->published_cost > 0;
    r->waiter.done = on_settled;
    if ((r->published_cost > 0 || session->pubsub.confirmation == r) &&
        pubsub_wait(session->server->facts.pubsub, &r->waiter)) {
        r->is_unsettled = true;
        session->pubsub.unsettled++;
        session->pubsub.unsettled_cost += r->published_cost;
        session_mark_dirty(session);
        session_publish_pending(session);
    } else {
        session->pubsub.held_bytes -= r->held_bytes;
        session_finish(r, env_now_us(session->server->env));
    }
}

void session_end_turn(struct session *session)
{
    if (session->pubsub.is_overrun) {
        session_close(session);
    } else if (session->client.must_close) {
        /* It gets no more messages, so it must not be counted until it has read the last. */
        pubsub_leave(session->server->facts.pubsub, &session->client.subscriber);
    }
}

/* ---- messages -------------------------------------------------------------------------------- */

/* The client still gets what was delivered, and the replies to commands that have started. */
static void on_drop(struct subscriber *subscriber)
{
    struct session *session = session_of_subscriber(subscriber);
    session->server->stats->subscribers_dropped++;
    session->client.must_close = true;
    session_mark_dirty(session);
}

static bool on_deliver(struct subscriber *subscriber, struct buf *frame)
{
    struct session *session = session_of_subscriber(subscriber);
    struct server *s = session->server;
    if (session->client.must_close) {
        return false;
    }
    if (session->client.topology != NULL && session_may_have_resubscribed(session)) {
        on_drop(subscriber);
        return false;
    }
    uint64_t unread =
        s->front->unsent(session) + session->reply_bytes + session->pubsub.held_bytes + frame->size;
    /* A client that only tracks may be reading a reply that exceeds a subscriber's limit. */
    uint64_t most = subscriber_is_active(subscriber) ? server_settings(s)->subscriber_bytes
                                                     : LIMIT_OUTPUT_BYTES;
    /* One message may go to thousands, so the hard limit on memory is checked for each copy. */
    if (unread > most || s->memory + frame->size > server_memory_max(s)) {
        s->stats->output_overflows++;
        session_note_failure(session,
                             unread > most ? FAILURE_OUTPUT : FAILURE_BUFFERS,
                             "too many messages are unread");
        session->pubsub.is_overrun = true;
        session->client.must_close = true;
        s->front->push(session, bytes_of(NULL, 0));
        return false;
    }
    frame->data[0] = session->client.resp == 2 ? '*' : '>';
    struct session_request *before = session->pubsub.confirmation;
    if (before != NULL) {
        /* No message may overtake the confirmation of its subscription (PUBSUB-4). */
        buf_append_bytes(&before->reply, buf_bytes(frame));
        size_t held = before->is_done ? 0 : frame->size;
        before->held_bytes += held;
        session->pubsub.held_bytes += held;
        session->reply_bytes += frame->size - held;
    }
    s->front->push(session, before == NULL ? buf_bytes(frame) : bytes_of(NULL, 0));
    return true;
}

static bool speaks_resp2(struct subscriber *subscriber)
{
    return session_of_subscriber(subscriber)->client.resp == 2;
}

static void on_gap(struct subscriber *subscriber)
{
    const struct session *session = session_of_subscriber(subscriber);
    session_note_failure(session, FAILURE_UNAVAILABLE, "a subscriber may have missed a message");
    on_drop(subscriber);
}

/* Such a client is spared sunsubscribe: on a connection that it is closing, that kills ioredis 5.
 */
static void on_evicted(struct subscriber *subscriber)
{
    struct session *session = session_of_subscriber(subscriber);
    if (cluster_mode_has_habit(&session->client, HABIT_NEEDS_CLOSE)) {
        session->client.must_close = true;
        session_mark_dirty(session);
    }
}

const struct pubsub_events *server_pubsub_events(void)
{
    static const struct pubsub_events events = {
        .deliver = on_deliver,
        .disconnect = on_gap,
        .evicted = on_evicted,
        .speaks_resp2 = speaks_resp2,
    };
    return &events;
}
