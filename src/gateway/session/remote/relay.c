/*
 * A command about connections or settings runs on its gateway first, where its handler checks it
 * and leaves a job. The request then waits while the other nodes do their parts, and its reply is
 * amended (CONN-2). Asking afterwards, unlike a preparation, also serves the commands of an EXEC,
 * which must have no effect before the commit. Only REDIRECT has to ask before its handler runs.
 */
#include "base/mem.h"
#include "command/admin/client_tracking.h"
#include "gateway/session/remote/internal.h"

/* All jobs of a request together wait this long for links that are about to come. */
#define RETRY_MS 1500u
#define RETRY_TRIPS 8u

static struct relay_job *job_of(struct list *link)
{
    return container_of(link, struct relay_job, link);
}

void session_relay_end(struct session *session)
{
    struct relay *relay = session->relay;
    if (relay == NULL) {
        return;
    }
    routine_cancel(&relay->poll);
    poll_free_parts(relay);
    list_drain(link, &relay->jobs) {
        buf_deinit(&job_of(link)->arguments);
        buf_deinit(&job_of(link)->reply);
        mem_free(job_of(link));
    }
    mem_free(relay);
    session->relay = NULL;
}

/* ---- running --------------------------------------------------------------------------------- */

static void run_jobs(struct routine *routine)
{
    if (routine->request == NULL) {
        return;
    }
    struct relay *relay = container_of(routine->request, struct relay, poll);
    routine_await_answers(routine);
    list_each(link, &relay->jobs) {
        poll_begin_job(relay, job_of(link));
        if (!poll_run_job(relay)) {
            return;
        }
        merge_job(relay);
    }
}

static void on_done(struct routine_request *request)
{
    struct relay *relay = container_of(request, struct relay, poll);
    struct session *session = relay->session;
    struct session_request *r = relay->request;
    if (r == NULL) {
        session_wait_resume(session, AWAIT_TARGET);
        return;
    }
    /* Nothing would wake a connection that is gone, or whose node stops. */
    uint64_t sleep_us = session->is_gone || session->server->is_stopping ? 0 : relay->sleep_us;
    merge_replies(relay);
    session_relay_end(session);
    session_wait_end(session, AWAIT_RELAY);
    session_finish_after(r, sleep_us);
    session_destroy_if_unused(session);
}

/* If nobody can be asked, all jobs end as if nobody had answered, and this returns false. */
static bool start(struct relay *relay)
{
    struct server *s = relay->session->server;
    relay->poll = (struct routine_request){
        .prepared = buf_empty(BUF_UNBOUNDED),
        .done = on_done,
        .answered = poll_answered,
    };
    relay->retry_until_us =
        env_now_us(s->env) + env_patience_ms(s->env, RETRY_MS, RETRY_TRIPS) * MS_US;
    if (routine_submit(s->options.routines, &relay->poll, run_jobs)) {
        return true;
    }
    relay->cannot_ask = true;
    list_each(link, &relay->jobs) {
        poll_begin_job(relay, job_of(link));
        merge_job(relay);
    }
    merge_replies(relay);
    return false;
}

bool session_relay_start(struct session_request *r)
{
    struct session *session = r->session;
    struct relay *relay = session->relay;
    if (relay->poll.done != NULL) {
        /* The relay is a later command's, unless this is the CLIENT TRACKING that has waited. */
        if (r->command != NULL && r->command->handler == client_tracking_run) {
            session_relay_end(session);
        }
        return false;
    }
    relay->request = r;
    relay->is_muted = relay->is_muted || r->reply.size == 0;
    if (!start(relay)) {
        session_relay_end(session);
        return false;
    }
    relay->sleep_us = session->client.sleep_us;
    session->client.sleep_us = 0;
    session_wait_begin(session, AWAIT_RELAY, r);
    return true;
}

void session_relay_mute(struct session *session)
{
    if (session->relay != NULL) {
        session->relay->is_muted = true;
    }
}

/* Takes the job. Returns false if it concerns no node. */
static bool add_job(struct session *session, struct relay_job *job)
{
    uint32_t node = 1;
    while (!poll_concerns(session->server, job, node)) {
        if (++node > LIMIT_NODES) {
            buf_deinit(&job->arguments);
            return false;
        }
    }
    if (session->relay == NULL) {
        session->relay = mem_alloc_zero(sizeof *session->relay);
        session->relay->session = session;
        list_init(&session->relay->jobs);
    }
    ensure(session->relay->poll.done == NULL);
    struct relay_job *copy = mem_alloc(sizeof *copy);
    *copy = *job;
    list_append(&session->relay->jobs, &copy->link);
    return true;
}

/* ---- for the handlers ------------------------------------------------------------------------ */

/* Clients in Cluster mode ask each node themselves, and so do those of a cluster's older builds. */
static bool has_cluster_scope(void *owner, const struct client *client)
{
    const struct server_cluster *c = &((const struct server *)owner)->options.cluster;
    if (client->scope != CLIENT_SCOPE_DEFAULT) {
        return client->scope == CLIENT_SCOPE_CLUSTER;
    }
    return client->topology == NULL && c->node != 0 && c->is_upgraded(c->owner);
}

static bool reaches_siblings(void *owner, const struct client *client)
{
    const struct server_cluster *c = &((const struct server *)owner)->options.cluster;
    for (uint32_t node = 1; c->node != 0 && node <= LIMIT_NODES; node++) {
        if (c->is_sibling(c->owner, node)) {
            return has_cluster_scope(owner, client);
        }
    }
    return false;
}

/* A command that is too long is sent without arguments, so that no node confirms it. */
static void copy_command(const struct command_call *call, struct buf *out)
{
    for (size_t i = 0; i < call->arg_count; i++) {
        if (out->size + sizeof(uint32_t) + call->args[i].size > POLL_RUN_BYTES_MAX) {
            buf_clear(out, 0);
            return;
        }
        buf_append_sized(out, call->args[i]);
    }
}

static void copy_ids(const struct command_call *call, struct buf *out)
{
    int64_t id = 0;
    for (size_t i = 3; i < call->arg_count && bytes_to_i64(call->args[i], &id); i++) {
        buf_append_u64(out, (uint64_t)id);
    }
}

/* Notes what the other nodes need to know. Returns false if that is nothing. */
static bool share(struct session *session, const struct command_call *call, struct relay_job *job)
{
    struct remote *m = session->server->remote;
    switch (job->order.kind) {
    case RELAY_RUN:
    case RELAY_COUNT:
    case RELAY_TLS:
        copy_command(call, &job->arguments);
        break;
    case RELAY_LIST_IDS:
        copy_ids(call, &job->arguments);
        break;
    case RELAY_PAUSE:
        state_share_pause(m, job->order.pause_ms, job->order.pauses_all);
        break;
    case RELAY_SETTINGS:
        job->version = state_share_settings(m, call->args, call->arg_count);
        if (job->version == 0) {
            return false;
        }
        job->version -= m->raised_by;
        break;
    case RELAY_MONITOR:
        session_monitor_cluster(session, true);
        break;
    case RELAY_LIST:
    case RELAY_UNPAUSE:
    case RELAY_REDIRECT:
        break;
    }
    return true;
}

static void relay_command(void *owner,
                          const struct command_call *call,
                          const struct relay_order *order)
{
    struct session *session = container_of(call->client, struct session, client);
    struct relay_job job = {
        .order = *order,
        .arguments = buf_empty(BUF_UNBOUNDED),
        .reply_at = call->reply->size,
        .resp = call->resp,
        .has_cluster_scope = has_cluster_scope(owner, call->client),
        .reply = buf_empty(BUF_UNBOUNDED),
    };
    if (order->kind == RELAY_UNPAUSE) {
        state_end_pauses(session->server->remote, job.has_cluster_scope);
    }
    if (!job.has_cluster_scope || share(session, call, &job)) {
        (void)add_job(session, &job);
    }
}

/* An id means one connection in every scope. */
bool session_awaits_target(struct session *session, const struct txn_command *c)
{
    struct relay_job job = {
        .order = {RELAY_REDIRECT,
                  .client_id = command_redirect_id(c->command, c->args, c->arg_count)},
        .has_cluster_scope = true,
    };
    if (session->relay != NULL || session->client.is_multi || job.order.client_id == 0 ||
        !add_job(session, &job) || !start(session->relay)) {
        return false;
    }
    session_wait_begin(session, AWAIT_TARGET, NULL);
    return true;
}

static enum redirect_target find_target(void *owner, struct client *client, uint64_t id)
{
    const struct server *s = owner;
    const struct relay *relay = container_of(client, struct session, client)->relay;
    uint32_t node = client_id_node(id);
    if (!remote_has_node(s->remote, node)) {
        return REDIRECT_MISSING;
    }
    if (relay == NULL || node > relay->node_last || relay->parts[node].state != PART_DONE) {
        return REDIRECT_UNKNOWN;
    }
    return relay->count > 0 && redirects_has_target(s->remote, id) ? REDIRECT_FOUND
                                                                   : REDIRECT_MISSING;
}

void relay_serve(struct command_clients *clients)
{
    clients->has_cluster_scope = has_cluster_scope;
    clients->reaches_siblings = reaches_siblings;
    clients->relay = relay_command;
    clients->find_target = find_target;
}
