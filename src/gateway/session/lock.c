/* This file hands a connection's commands about named locks to the locker, and pushes notices. */
#include "base/protocol/resp_writer.h"
#include "gateway/session/foreign.h"
#include "gateway/session/internal.h"

/* The connections of a user who is off stay, as in Redis, but its sessions run out. */
static bool may_keep_session(struct session_request *r, const struct lock_request *request)
{
    if ((r->session->client.user->flags & USER_ON) != 0) {
        return true;
    }
    enum lock_verb verb = request->verb;
    bool keeps =
        verb == LOCK_OPEN || verb == LOCK_KEEPALIVE ||
        ((verb == LOCK_ACQUIRE || verb == LOCK_EXTEND) && lock_session_ttl(request->owner) > 0);
    if (keeps) {
        session_audit_refusal(r->session, r->command, "revoked");
        resp_write_error(&r->reply, "NOPERM this user is turned off, and may keep no session");
    }
    return !keeps;
}

bool session_lock_read(struct session_request *r,
                       const struct txn_command *c,
                       struct lock_order *out_order)
{
    struct command_call call = {
        .command = r->command,
        .args = c->args,
        .arg_count = c->arg_count,
        .reply = &r->reply,
        .order = out_order,
    };
    return r->command->handler(&call) == COMMAND_DONE && may_keep_session(r, &out_order->request) &&
           session_may_use_owner(r->session, out_order->request.owner, &r->reply);
}

bool session_is_release(const struct session_request *r)
{
    return r->command != NULL && r->command->policy == COMMAND_LOCKER &&
           (r->command->form == LOCK_RELEASE || r->command->form == LOCK_CLOSE);
}

static bool is_renewal(const struct session_request *r)
{
    return r->command->form == LOCK_EXTEND || r->command->form == LOCK_KEEPALIVE;
}

bool session_lock_needs_place(const struct session_request *r, const struct lock_order *order)
{
    return order->wait_ms > 0 || (r->session->locks.ahead > 0 && !is_renewal(r));
}

/* A lease must not run out behind the data of its own connection (LOCK-21). */
static bool goes_ahead(const struct session_request *r)
{
    const struct session_locks *locks = &r->session->locks;
    return is_renewal(r) && locks->others == 0 && r->session->request_count > locks->renewals + 1;
}

static void count(const struct session_request *r, int32_t change)
{
    struct session_locks *locks = &r->session->locks;
    *(is_renewal(r) ? &locks->renewals : &locks->others) += (uint32_t)change;
    locks->ahead += r->lock.pipeline == NULL ? (uint32_t)change : 0;
}

/* The time of waiting counts neither for SLOWLOG nor towards an idle connection. */
static void on_done(struct locker_request *request)
{
    struct session_request *r = container_of(request, struct session_request, lock);
    struct session *session = r->session;
    uint64_t now_us = env_now_us(session->server->env);
    count(r, -1);
    bool has_waited = session->wait.request == r && session_is_blocked(session);
    if (session->wait.request == r) {
        session_wait_end(session, session->wait.cause);
    }
    if (session->release == r) {
        session->release = NULL;
        if (session->is_closing && !session->pipeline.is_dropped) {
            router_pipeline_drop(session->server->router, &session->pipeline); /* SERVER-16 */
        }
    }
    if (r->reply.size == 0) {
        session_forget(r);
        return;
    }
    if (has_waited) {
        session->client.active_us = r->started_us = now_us;
        r->is_silent = r->is_silent || session->is_gone;
    }
    session_finish(r, now_us);
    session_destroy_if_unused(session);
}

void session_lock(struct session_request *r,
                  const struct lock_order *order,
                  const struct txn_command *c)
{
    struct session *session = r->session;
    struct server *s = session->server;
    session->has_leases = true;
    r->lock = (struct locker_request){
        .resp = session->client.resp,
        .client = session->client.resp == 3 ? session->client.id : 0,
        .user_mark = order->request.verb == LOCK_OPEN ? session_user_mark(session) : 0,
        .pipeline = goes_ahead(r) ? NULL : &session->pipeline,
        .reply = &r->reply,
        .done = on_done,
    };
    enum locker_start start = locker_submit(s->options.locker, &r->lock, order);
    if (start != LOCKER_REFUSED) {
        count(r, 1);
        session->release = session_is_release(r) ? r : session->release;
    }
    switch (start) {
    case LOCKER_REFUSED:
        session_finish(r, session->taken_us);
        break;
    case LOCKER_IN_STEPS:
        if (order->wait_ms > 0) {
            (void)session_wait_block(r, AWAIT_LOCK, c);
            session_block_end_if_closed(session);
        } else {
            session_wait_begin(session, AWAIT_LOCKER, r);
        }
        break;
    case LOCKER_IN_ORDER:
        break;
    }
}

void server_push_notice(struct server *s, const struct lock_notice *notice)
{
    struct session *session = server_find_session(s, notice->client.id);
    struct buf frame;
    if (session != NULL && session->client.resp == 3 && !session->is_gone) {
        buf_init(&frame, BUF_UNBOUNDED);
        lock_notice_push(notice, &frame);
        (void)server_pubsub_events()->deliver(&session->client.subscriber, &frame);
        buf_deinit(&frame);
    }
}
