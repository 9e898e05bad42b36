/* This file hands CHANGES.POSITION and CHANGES.READ to the change feed. */
#include "gateway/changes/change_feed.h"
#include "gateway/session/internal.h"

/* The time of waiting counts neither for SLOWLOG nor towards an idle connection. */
static void on_done(void *owner)
{
    struct session_request *r = owner;
    struct session *session = r->session;
    uint64_t now_us = env_now_us(session->server->env);
    if (session_is_blocked(session)) {
        session->client.active_us = r->started_us = now_us;
        r->is_silent = r->is_silent || session->is_gone;
    }
    session->wait.reader = NULL;
    session_wait_end(session, session->wait.cause);
    /* A client that now fetches a changed key must not get an older value (STALE-2). */
    router_raise_floor(session->server->env, &session->pipeline);
    session_finish(r, now_us);
    session_destroy_if_unused(session);
}

void session_read_changes(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    struct feed_request request = {
        .command = c->command,
        .rights = buf_bytes(&session->client.user->rights),
        .user = buf_bytes(&session->client.user->name),
        .level = session->server->level,
        .resp = session->client.resp,
        .reply = &r->reply,
        .done = on_done,
        .owner = r,
    };
    struct command_call call = {
        .command = c->command,
        .args = c->args,
        .arg_count = c->arg_count,
        .database = c->database,
        .reply = &r->reply,
        .query = &request.query,
    };
    session_tracking_end_read(r); /* It marks no key, so invalidations need not wait for it. */
    if (c->command->handler(&call) == COMMAND_DONE) {
        session->wait.reader = change_feed_submit(session->server->options.change_feed, &request);
    }
    if (session->wait.reader == NULL) {
        session_finish(r, session->taken_us);
    } else if (request.query.blocks) {
        session->wait.memory = session_wait_block(r, AWAIT_CHANGE, c);
        session_block_end_if_closed(session);
    } else {
        session_wait_begin(session, AWAIT_HISTORY, r);
    }
}

void session_interrupt_changes(struct session *session, const char *error)
{
    if (session->wait.reader != NULL) {
        change_feed_interrupt(session->wait.reader, error);
    }
}
