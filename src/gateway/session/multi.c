/*
 * This file implements MULTI, WATCH and EXEC for a connection. Commands on data go to
 * src/gateway/txn as one transaction. LOCAL commands run here once it has committed, and their
 * replies are merged in order.
 */
#include "gateway/session/multi.h"

#include "base/assert.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "gateway/session/internal.h"

/* ---- connection state ------------------------------------------------------------------------ */

void session_multi_init(struct session_multi *multi)
{
    *multi = (struct session_multi){0};
    multi_queue_init(&multi->queue);
    watch_list_init(&multi->watches);
}

void session_multi_deinit(struct session_multi *multi)
{
    multi_queue_deinit(&multi->queue);
    watch_list_deinit(&multi->watches);
}

uint64_t session_multi_memory(const struct session_multi *multi)
{
    return multi_queue_memory(&multi->queue) + watch_list_memory(&multi->watches) +
           multi->bytes_pending + multi->memory_in_txn;
}

static void unwatch(struct session *session)
{
    struct session_multi *multi = &session->multi;
    watch_list_clear(&multi->watches);
    multi->is_watch_failed = false;
    multi->epoch++; /* results of pending WATCHes will be ignored */
}

void session_multi_forget(struct session *session)
{
    struct client *c = &session->client;
    c->is_multi = false;
    c->is_strict = false;
    c->is_aborted = false;
    session->multi.has_other_rights = false;
    session_audit_end(session, &session->audited.queued, AUDIT_OUTCOME_DISCARDED);
    multi_queue_clear(&session->multi.queue);
    unwatch(session);
}

/* ---- queueing -------------------------------------------------------------------------------- */

/* The transaction will not run, so its commands need not be kept. */
static void abort_multi(struct session *session)
{
    session->client.is_aborted = true;
    multi_queue_clear(&session->multi.queue);
}

void session_multi_rejected(struct session *session, const struct txn_command *c, struct buf *reply)
{
    enum command_role role = c->command != NULL ? c->command->role : ROLE_NONE;
    bool is_exec = role == ROLE_COMMITS;
    if (is_exec && bytes_equal_text(buf_bytes(reply), "-" SESSION_TIME_UNKNOWN "\r\n")) {
        session_multi_forget(session); /* Clients retry it like any EXEC that finds no majority. */
    } else if (is_exec) {
        char text[256];
        size_t prefix = reply->data[1] == 'E' ? sizeof "-ERR " - 1 : 1;
        ensure(reply->size > prefix + 2);
        size_t size = reply->size - prefix - 2;
        size = MIN(size, sizeof text);
        memcpy(text, reply->data + prefix, size);
        buf_clear(reply, reply->capacity);
        resp_write_errorf(reply, ERROR_EXEC_ABORTED "%.*s", (int)size, text);
        session_multi_forget(session);
    } else if (session->client.is_multi) {
        abort_multi(session);
    } else if (c->arg_count > 1 && role == ROLE_WATCHES) {
        session->multi.is_watch_failed = true; /* Its keys are not guarded (SERVER-15). */
    }
}

/* Returns the error text if a transaction may not contain the command, otherwise NULL. */
static const char *refuse(const struct session *session,
                          const struct command *command,
                          const struct bytes *args)
{
    const char *why = NULL;
    if ((command->flags & (COMMAND_NO_MULTI | COMMAND_PUSHES)) != 0 ||
        ((command->flags & COMMAND_PREPARED) != 0 && command_prepares_effect(command))) {
        return "ERR Command not allowed inside a transaction";
    }
    /* It would fail only after the commit, too late to undo a strict transaction. */
    if ((command->flags & COMMAND_REFUSED) != 0 && session->client.is_strict) {
        return command->hint;
    }
    if (command->role == ROLE_SILENCES &&
        (bytes_equal_nocase(args[2], "off") || bytes_equal_nocase(args[2], "skip"))) {
        return "ERR CLIENT REPLY OFF and SKIP are not allowed inside a transaction: EXEC's reply "
               "would be one value short";
    }
    if (command->policy != COMMAND_LOCAL && !txn_allows(command, session->server->level, &why)) {
        return why;
    }
    return NULL;
}

/* SELECT takes effect only at EXEC, but commands queued after it must already use its database. */
static void follow_select(struct session_multi *multi,
                          const struct command *command,
                          const struct bytes *args)
{
    int64_t database = 0;
    if (command->role == ROLE_SELECTS && bytes_to_i64(args[1], &database) && database >= 0 &&
        database < (int64_t)LIMIT_DATABASES) {
        multi->database = (uint8_t)database;
    }
}

void session_multi_add(struct session *session, const struct txn_command *c, struct buf *reply)
{
    struct session_multi *multi = &session->multi;
    struct txn_command queued = {c->command, c->args, c->arg_count, .database = multi->database};
    const char *why = refuse(session, c->command, c->args);
    if (why != NULL) {
        command_stats_reject(&session->server->command_stats, c->command);
        abort_multi(session);
        resp_write_error(reply, why);
        return;
    }
    if (!session->client.is_aborted && multi_queue_add(&multi->queue, &queued) != STATUS_OK) {
        abort_multi(session);
        resp_write_errorf(
            reply,
            "ERR a transaction has at most %u commands, with %u arguments of %u bytes together",
            (unsigned)LIMIT_MULTI_COMMANDS,
            (unsigned)LIMIT_MULTI_ARGUMENTS,
            (unsigned)LIMIT_MULTI_BYTES);
        return;
    }
    follow_select(multi, c->command, c->args);
    resp_write_simple(reply, "QUEUED");
}

/* ---- actions that handlers request ----------------------------------------------------------- */

/* CLIENT PAUSE treats EXEC as a write if any queued command writes. */
static bool is_postponed_by_pause(const struct session *session)
{
    return session->server->is_pausing && session->multi.queue.has_writes &&
           !session->client.is_monitor;
}

static enum session_multi_next exec(struct session_request *r)
{
    struct session *session = r->session;
    if (is_postponed_by_pause(session)) {
        session_wait_begin(session, AWAIT_PAUSE, NULL);
        return SESSION_MULTI_WAITS;
    }
    /* No group would put a transaction that only publishes in its place. */
    const struct multi_queue *queue = &session->multi.queue;
    if (queue->has_writes && queue->keyed == 0 && session_pubsub_awaits_place(session)) {
        return SESSION_MULTI_WAITS;
    }
    if (session->multi.watches_pending > 0) {
        reached("server: EXEC waits for WATCH");
        session_wait_begin(session, AWAIT_WATCH, NULL);
        return SESSION_MULTI_WAITS;
    }
    if (session->multi.is_watch_failed) {
        reached("server: EXEC behind a WATCH that failed");
        resp_write_error(&r->reply, ERROR_EXEC_ABORTED "a WATCH before it failed");
        session_multi_forget(session);
        return SESSION_MULTI_ANSWERED;
    }
    if (!session_may_exec(session, &r->reply)) {
        session_multi_rejected(session, &session->current, &r->reply);
        return SESSION_MULTI_ANSWERED;
    }
    return session_exec_start(r);
}

static enum session_multi_next watch(struct session_request *r, const struct txn_command *c)
{
    const struct session_multi *multi = &r->session->multi;
    size_t count = c->arg_count - 1;
    size_t bytes = 0;
    for (size_t i = 1; i < c->arg_count; i++) {
        bytes += c->args[i].size;
    }
    if (multi->watches.count + multi->keys_pending + count > LIMIT_WATCH_KEYS ||
        watch_list_bytes(&multi->watches) + multi->bytes_pending + bytes > LIMIT_WATCH_BYTES) {
        r->session->multi.is_watch_failed = true;
        resp_write_errorf(&r->reply,
                          "ERR a connection watches at most %u keys of %u bytes together",
                          LIMIT_WATCH_KEYS,
                          LIMIT_WATCH_BYTES);
        return SESSION_MULTI_ANSWERED;
    }
    session_watch_start(r, c->args + 1, count, bytes);
    return SESSION_MULTI_GOES_ON;
}

enum session_multi_next session_multi_advance(struct session_request *r,
                                              const struct txn_command *c)
{
    struct session *session = r->session;
    enum client_wish wish = session->client.wish;
    session->client.wish = CLIENT_WISH_NONE;
    if (session->client.is_aborted) {
        abort_multi(session);
    }
    switch (wish) {
    case CLIENT_WISH_NONE:
        return SESSION_MULTI_ANSWERED;
    case CLIENT_WISH_MULTI:
        session->multi.database = session->client.database;
        r->is_of_multi = true;
        return SESSION_MULTI_ANSWERED;
    case CLIENT_WISH_FORGET:
        session_multi_forget(session);
        return SESSION_MULTI_ANSWERED;
    case CLIENT_WISH_UNWATCH:
        unwatch(session);
        return SESSION_MULTI_ANSWERED;
    case CLIENT_WISH_WATCH:
        return watch(r, c);
    case CLIENT_WISH_EXEC:
        return exec(r);
    }
    unreachable("every wish is handled");
}
