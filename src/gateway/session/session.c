/* This file has a session's lifecycle. */
#include "base/assert.h"
#include "base/mem.h"
#include "command/admin/client_id.h"
#include "command/admin/login.h"
#include "gateway/session/internal.h"

void session_init(struct session *session, struct server *s, const char *peer, const char *local)
{
    session->server = s;
    session->front = s->front;
    const struct server_cluster *cluster = &s->options.cluster;
    uint64_t id = client_id_make(cluster->node, cluster->start_number, ++s->sessions_begun);
    client_init(&session->client, id, peer, local);
    client_log_out(&session->client, &s->acl);
    session->client.created_us = env_now_us(s->env);
    session->client.active_us = session->client.created_us;
    router_pipeline_init(&session->pipeline);
    session_multi_init(&session->multi);
    list_init(&session->requests);
    list_init(&session->pubsub.pending);
    list_init(&session->audited.waiting);
    list_init(&session->audited.queued);
    list_init(&session->active_link);
    if (!session->is_inquiry) {
        list_append(&s->active, &session->active_link);
    }
    list_init(&session->dirty_link);
    list_init(&session->wait.link);
    list_init(&session->monitor_link);
    list_append(session->is_inquiry ? &s->inquiries : &s->sessions, &session->link);
    if (!session->is_inquiry) {
        s->session_count++;
        omap_put_pointer(&s->by_id, id_key(&(struct id_key){0}, id), session);
    }
}

void session_deinit(struct session *session)
{
    struct server *s = session->server;
    session_pending_deinit(session);
    list_drain(link, &session->requests) {
        session_request_destroy(session_request_of(link));
    }
    session_activate(session);
    list_remove(&session->active_link);
    s->memory -= session->memory;
    s->session_count -= session->is_inquiry ? 0 : 1;
    list_remove(&session->link);
    list_remove(&session->dirty_link);
    list_remove(&session->wait.link);
    session_monitor_stop(session);
    pubsub_leave(s->facts.pubsub, &session->client.subscriber);
    client_deinit(&session->client);
    session_multi_deinit(&session->multi);
    session_prepare_deinit(session);
    session_audit_free(&session->audited.waiting);
    session_audit_free(&session->audited.queued);
    session_redirect_deinit(session);
    session_forget_password(session);
    session_forget_login(session);
    session_block_deinit(session);
    session_relay_end(session);
    omap_remove(&s->by_id, id_key(&(struct id_key){0}, session->client.id));
    mem_free(session->wait.args);
}

void session_count_memory(struct session *session, uint64_t front_bytes)
{
    uint64_t now = front_bytes + session->reply_bytes + session->note_bytes +
                   session->own_writes_bytes + session->pubsub.held_bytes +
                   session->pubsub.pending_cost + session->request_count * REQUEST_BYTES +
                   session_multi_memory(&session->multi) + session->wait.memory +
                   session->audited.bytes + tracker_held_bytes(session->client.tracker);
    session->server->memory += now - session->memory;
    session->memory = now;
}

void session_measure(struct session *session, uint64_t now_us)
{
    struct client *c = &session->client;
    c->now_us = now_us;
    c->is_postponed = session_is_waiting(session);
    c->multi_count = session->multi.queue.count;
    c->multi_bytes = c->multi_count > 0 ? multi_queue_memory(&session->multi.queue) : 0;
    session->front->measure(session);
}

void session_end_input(struct session *session)
{
    session->has_ended = session->pipeline.has_client_ended = true;
    session_block_end_if_closed(session);
    session_mark_dirty(session);
}

static void drop_work(struct session *session)
{
    session->is_gone = true;
    session_monitor_stop(session);
    session_multi_forget(session);
    session_wake(session);
}

void session_evict(struct session *session)
{
    struct server *s = session->server;
    ensure(session->is_cut);
    drop_work(session);
    session->front->answered(session);
    router_pipeline_drop(s->router, &session->pipeline);
}

static void close_connection(struct session *session)
{
    session->is_closing = session->is_gone = true;
    pubsub_leave(session->server->facts.pubsub, &session->client.subscriber);
    session_end_redirects(session);
    tracker_destroy(session->client.tracker);
    session->client.tracker = NULL;
    if (session->wait.cause == AWAIT_THROTTLE) {
        /* Whoever hangs up instead of waiting for the answer must not stay out of the logs. */
        client_fail_attempt(&session->client, &session->server->facts);
        session_wait_end(session, AWAIT_THROTTLE);
    }
    session_forget_password(session);
    drop_work(session);
    if (session->pipeline.staleness.bound_ms != 0) {
        router_pipeline_bound(session->server->router, &session->pipeline, 0);
    }
    session->front->close(session);
}

void session_close(struct session *session)
{
    if (!session->is_closing) {
        close_connection(session);
        router_pipeline_drop(session->server->router, &session->pipeline);
    }
}

/* A late write could land after its lock has run out, and overwrite the next holder's data. */
static bool only_reads_or_releases(const struct session *session)
{
    list_each(link, &session->requests) {
        const struct session_request *r = container_of(link, struct session_request, link);
        if (!r->is_done && !session_is_release(r) &&
            (r->command == NULL || (r->command->flags & COMMAND_READ) == 0)) {
            return false;
        }
    }
    return true;
}

void session_break(struct session *session)
{
    if (session->release != NULL && !session->is_gone && session->block == NULL &&
        only_reads_or_releases(session)) {
        close_connection(session);
    } else {
        session_close(session);
    }
}

void session_release(struct session *session)
{
    ensure(session->is_closing && !session->is_released);
    session->is_released = true;
    session_audit_end(session, &session->audited.waiting, AUDIT_OUTCOME_UNKNOWN);
    session_destroy_if_unused(session);
}

bool session_is_busy(const struct session *session)
{
    return session->request_count > 0 || session_prepare_has_begun(session);
}

/* A stopping node does not keep a client waiting for a request that will end without a reply. */
bool session_owes_reply(const struct session *session)
{
    bool has_silent = session->server->is_stopping && session_block_ends_silently(session);
    return session->request_count > (has_silent ? 1 : 0);
}

/* A node that stops still delivers its backlog, because the publishers are told of success. */
bool session_owes_messages(const struct session *session)
{
    const struct pubsub *pubsub = session->server->facts.pubsub;
    return subscriber_is_active(&session->client.subscriber) &&
           !pubsub_has_reached(pubsub, pubsub_ticket(pubsub));
}
