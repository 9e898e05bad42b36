/*
 * This file starts a session's commands. Each passes three stages, and any of them may refuse it or
 * make it wait. A command that waits is not kept: its request is released, and the front offers it
 * again later. So it is judged by the rights and the level that hold when it really starts, and no
 * check may have an effect that must not be repeated.
 *
 *   session_run ─► admit ────────► prepare ─────────► start ─┬─ inside MULTI: queued
 *       ▲          rights, level,  a routine finds           ├─ LOCAL: its handler, at once
 *       │          time, pause,    a script, or stores       ├─ a named lock: the locker
 *       │          password        a user                    ├─ blocking: a waiter (blocking.c)
 *       │            │               │                       ├─ several groups, a script: txn
 *       └── waits ───┴───────────────┘                       └─ otherwise: the router
 *
 * There is one exception. What a routine has begun may have had its effect, so it is not admitted
 * a second time. Commands start in order but may end in any, and reply.c puts their replies back.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "command/admin/client_tracking.h"
#include "command/admin/cluster_mode.h"
#include "command/admin/config.h"
#include "command/growth.h"
#include "command/pubsub.h"
#include "command/uses.h"
#include "gateway/session/internal.h"
#include "gateway/txn/standby.h"
#include "security/acl/rights.h"

/* Starting a command takes about this many steps, and so many more for each argument. */
#define COMMAND_STEPS 200u
#define ARGUMENT_STEPS 100u

static void send_on(struct session_request *r, const struct txn_command *c, struct buf *memory);

void session_on_routed(struct router_request *route)
{
    struct session_request *r = container_of(route, struct session_request, route);
    struct session *session = r->session;
    uint64_t now_us =
        route->answered_us != 0 ? route->answered_us : env_now_us(session->server->env);
    if (route->outcome == ROUTER_MOVED) {
        struct txn_command c = {route->command,
                                route->args,
                                route->arg_count,
                                .database = route->database};
        uint8_t current = session->client.resp; /* A later HELLO may have changed it. */
        session->client.resp = route->resp;
        if (c.command->follows_links) {
            session_multi_submit(r, &c, NULL); /* Its one key cannot have been divided. */
        } else {
            send_on(r, &c, NULL);
        }
        session->client.resp = current;
        return;
    }
    if (session->is_gone && route->outcome == ROUTER_REFUSED) {
        session_forget(r);
        return;
    }
    stat_stage_add(&session->server->stats->stage_reply, now_us - r->started_us);
    if (route->command->policy == COMMAND_ALL_GROUPS) {
        session_flush_note(r, route->command, route->database, buf_bytes(&r->reply));
    }
    if (!r->has_flushed || !session_flush_delays(r)) {
        session_finish(r, now_us);
    }
    session_destroy_if_unused(session);
}

/* Applies the state of CLIENT REPLY and of tracking to a command that has started. */
static void apply_client_modes(struct session_request *r)
{
    struct client *client = &r->session->client;
    r->is_silent = client->is_silent || client->is_skipping;
    client->is_skipping = client->will_skip;
    client->will_skip = false;
    if (client->tracker != NULL) {
        session_tracking_update(r);
    }
}

void session_run_handler(struct session *session, const struct txn_command *c, struct buf *reply)
{
    struct server *s = session->server;
    session_measure(session, env_now_us(s->env));
    struct command_call call = {
        .command = c->command,
        .args = c->args,
        .arg_count = c->arg_count,
        .resp = session->client.resp,
        .reply = reply,
        .client = &session->client,
        .server = &s->facts,
    };
    enum command_result result = c->command->handler(&call);
    ensure(result == COMMAND_DONE || result == COMMAND_ERROR);
    session_certify(session); /* RESET makes the connection what it was when it was new. */
    if (session->client.staleness_ms != session->pipeline.staleness.bound_ms &&
        !session->is_closing) {
        router_pipeline_bound(s->router, &session->pipeline, session->client.staleness_ms);
    }
}

void session_finish_local(struct session_request *r)
{
    struct session *session = r->session;
    session_pubsub_note(r);
    if (session->relay == NULL || !session_relay_start(r)) {
        uint64_t sleep_us = session->client.sleep_us;
        session->client.sleep_us = 0;
        session_finish_after(r, sleep_us);
    }
}

void session_finish_after(struct session_request *r, uint64_t sleep_us)
{
    struct session *session = r->session;
    if (sleep_us > 0) {
        /* DEBUG SLEEP delays only this session, whereas in Redis it blocks the whole server. */
        uint64_t sleep_ms = sleep_us / MS_US + (sleep_us % MS_US > 0 ? 1 : 0);
        reached("server: connection sleeps");
        session_wait_begin(session, AWAIT_SLEEP, r);
        session_wait_limit(session, MIN(sleep_ms, LIMIT_SLEEP_MS));
        session_mark_dirty(session); /* its client may have gone meanwhile */
    } else {
        session_pubsub_finish(r);
    }
}

/* Returns false if the command has to wait and must be run again. */
static bool run_local(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    r->started_us = env_now_us(session->server->env);
    bool was_monitor = session->client.is_monitor;
    session_run_handler(session, c, &r->reply);
    enum session_multi_next next = session_multi_advance(r, c);
    if (next == SESSION_MULTI_WAITS) {
        return false;
    }
    r->starts_monitor = session->client.is_monitor && !was_monitor;
    if (was_monitor && !session->client.is_monitor) {
        session_monitor_stop(session);
    }
    apply_client_modes(r);
    if (next == SESSION_MULTI_ANSWERED) {
        session_finish_local(r);
    }
    return true;
}

/* Works like run_local. A wait ends with its client, which must not drop the earlier commands. */
static bool run_locker(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    struct lock_order order;
    bool is_good = session_lock_read(r, c, &order);
    if (is_good && session_lock_needs_place(r, &order) && session_pubsub_awaits_place(session)) {
        return false;
    }
    apply_client_modes(r);
    if (is_good) {
        session_lock(r, &order, c);
    } else {
        session_finish(r, session->taken_us);
    }
    return true;
}

/* A large command takes its input buffer along, unless monitors or a routine have its arguments.
 */
static bool may_give(const struct session *session, const struct command *command)
{
    return session->command_bytes >= ROUTER_LARGE_BYTES && (command->flags & COMMAND_SCRIPT) == 0 &&
           !server_is_monitored(session->server);
}

void session_fill_route(struct session_request *r,
                        const struct txn_command *c,
                        struct buf *memory,
                        void (*done)(struct router_request *route))
{
    struct session *session = r->session;
    /* A command that comes again, after a wait or a split, has its arguments elsewhere. */
    bool is_from_note = c->args == r->kept_args;
    r->route = (struct router_request){
        .command = c->command,
        .args = c->args,
        .arg_count = c->arg_count,
        .keeps_args = is_from_note,
        .is_by_key = session_is_by_key(session) && (c->command->flags & COMMAND_BLOCKING) == 0,
        .staleness_ms = r->staleness_ms,
        .arrived_us = is_from_note ? r->started_us : 0,
        .resp = session->client.resp,
        .database = c->database,
        .pipeline = &session->pipeline,
        .reply = &r->reply,
        .memory = memory,
        .done = done,
    };
}

void session_route(struct session_request *r,
                   const struct txn_command *c,
                   struct buf *memory,
                   void (*done)(struct router_request *route))
{
    session_fill_route(r, c, memory, done);
    router_submit(r->session->server->router, &r->route);
}

/* A flush is atomic in one group, and must stay so when that splits (SPLIT-13). */
static bool flushes_groups(const struct server *s, const struct command *command)
{
    return command->policy == COMMAND_ALL_GROUPS && (command->flags & COMMAND_WRITE) != 0 &&
           s->level >= LEVEL_SPLITS && router_slots(s->router)->group_count > 1;
}

/* A master of Cluster mode answers only for its slots, which no transaction can do (SLOTS-4). */
static bool reads_standby(const struct session *session, const struct command *command)
{
    return command->policy != COMMAND_ONE_SHARD && session->client.topology == NULL &&
           txn_reads_standby(session->server->options.txn, command);
}

/* After a split a command comes here again. */
static void send_on(struct session_request *r, const struct txn_command *c, struct buf *memory)
{
    struct session *session = r->session;
    if (txn_needs(session->server->router, c->command, c->args, c->arg_count) ||
        flushes_groups(session->server, c->command) || reads_standby(session, c->command)) {
        session_multi_submit(r, c, memory);
    } else if (session->client.topology == NULL || !session_route_own(r, c)) {
        session_route(r, c, memory, session_on_routed);
    }
}

static void submit(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    apply_client_modes(r);
    r->staleness_ms = session_staleness_ms(session, c->command);
    if ((c->command->flags & COMMAND_BLOCKING) != 0 && session_block(r, c)) {
        return;
    }
    struct txn_command variant = *c;
    variant.command = command_variant(c->command, c->args, c->arg_count);
    if (may_give(session, variant.command)) {
        struct buf memory = buf_empty(BUF_UNBOUNDED);
        session->front->give(session, &memory);
        session->command_bytes = 0;
        send_on(r, &variant, &memory);
        buf_deinit(&memory);
        return;
    }
    /* SLOWLOG's copy lacks the argument that a routine appends to a prepared command. */
    if (r->kept_args != NULL && (c->command->flags & COMMAND_PREPARED) == 0) {
        variant.args = r->kept_args;
    }
    send_on(r, &variant, NULL);
}

/*
 * Copies the arguments for SLOWLOG, because they are gone by the time the reply arrives. The same
 * copy lets a read be a rider (ROUTER-22).
 */
static void take_note(struct session_request *r, const struct bytes *args, size_t arg_count)
{
    const struct settings *settings = server_settings(r->session->server);
    bool is_wanted = (r->command->flags & COMMAND_READ) != 0 ||
                     (settings->slowlog_slower_than_us >= 0 && settings->slowlog_max_len > 0);
    if (is_wanted && (r->command->flags & COMMAND_SKIP_SLOWLOG) == 0) {
        r->kept_args = slowlog_note(r->command, args, arg_count, &r->note);
        r->session->note_bytes += r->note.size;
    }
}

/* Finishes a command that cannot run. Its reply already has the error. */
static bool reject(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    struct txn_command named = *c;
    named.command = command_find(c->args, c->arg_count); /* A wrong arity has left that NULL. */
    if (!session->is_inquiry) {
        command_stats_reject(&session->server->command_stats, named.command);
    }
    session_multi_rejected(session, &named, &r->reply);
    apply_client_modes(r);
    session_finish(r, session->taken_us);
    return true;
}

/* Queues a command inside MULTI. */
static bool gather(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    session_multi_add(session, c, &r->reply);
    if (!list_is_empty(&r->audited)) {
        session_audit_queue(r);
    }
    r->is_of_multi = true;
    apply_client_modes(r);
    session_finish(r, session->taken_us);
    return true;
}

static bool is_queued(const struct session *session, const struct command *command)
{
    return session->client.is_multi && (command->flags & COMMAND_NOT_QUEUED) == 0;
}

/* Noting uses here covers every way that a command may take from now on. */
static void note_uses(struct session_request *r, const struct txn_command *c)
{
    const struct session *session = r->session;
    struct recency *recency = session->server->facts.recency;
    if (command_may_use(recency, c->command, session->client.is_no_touch)) {
        if (c->command->id == COMMAND_ID_RESTORE) {
            r->restored_id = use_id(c->database, c->args[1]);
        }
        command_note_uses(&(struct command_call){
            .command = c->command,
            .args = c->args,
            .arg_count = c->arg_count,
            .database = session->client.is_multi ? session->multi.database : c->database,
            .recency = recency,
        });
    }
}

/* Returns false if the command has to wait and must be run again. */
static bool start(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    size_t own_count = command_own_arg_count(c->command, c->arg_count);
    bool is_traffic = c->command->policy != COMMAND_LOCAL && !session->is_inquiry;
    if (is_traffic && hot_keys_is_due(&session->server->hot_keys)) {
        hot_keys_sample(&session->server->hot_keys,
                        c->command,
                        c->args,
                        own_count,
                        session->client.is_multi ? session->multi.database : c->database);
    }
    if (is_traffic) {
        note_uses(r, c);
    }
    if (is_queued(session, c->command)) {
        return gather(r, c);
    }
    r->command = c->command;
    take_note(r, c->args, own_count);
    if (is_traffic) {
        session_sample(session, c);
    }
    if (tracker_has(session->client.tracker, TRACKING_ON)) {
        session_tracking_start(r, c, 1);
    }
    if (c->command->policy == COMMAND_LOCKER) {
        if (!run_locker(r, c)) {
            return false;
        }
    } else if (c->command->policy == COMMAND_CHANGE_FEED) {
        apply_client_modes(r);
        session_read_changes(r, c);
    } else if (c->command->policy != COMMAND_LOCAL && c->command->policy != COMMAND_BY_INDEX) {
        submit(r, c);
    } else if ((c->command->flags & COMMAND_PUBLISHES) != 0 && !session_is_in_place(session, 1)) {
        apply_client_modes(r);
        session_pend(r, c);
    } else if (!run_local(r, c)) {
        return false;
    }
    if (!session->is_closing) { /* closing has freed the arguments */
        /* This must be the last use of the arguments, because it may close this connection. */
        session_monitor_feed(session, c);
    }
    return true;
}

/*
 * Redis gives ERR and NOSCRIPT when EXEC reaches the command, and runs the others. Any other error
 * says that the cluster could not be asked, which must not leave a transaction half done.
 */
static bool aborts_multi(struct bytes prepared)
{
    return script_is_refusal(prepared) && reply_kind_of(prepared) != REPLY_INVALID;
}

/* Works like start. What MULTI refuses must not be prepared, because that would carry it out. */
static bool prepare_and_start(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    if (is_queued(session, c->command) && command_prepares_effect(c->command)) {
        return gather(r, c);
    }
    /* CONFIG SET gets here because the password and the limit are the cluster's. */
    struct txn_command prepared = *c;
    if ((c->command->flags & COMMAND_PREPARED) == 0) {
        bool sets_limit = config_limit_change(c->command, c->args, c->arg_count).named != 0;
        prepared.command = sets_limit ? &command_set_limit : &command_set_password;
    }
    bool sets_password = prepared.command == &command_set_password;
    if (!session_prepare(session, &prepared)) {
        return false;
    }
    struct bytes result = prepared.args[c->arg_count];
    if (is_queued(session, c->command) && aborts_multi(result)) {
        reached("server: a script in MULTI cannot be looked up");
        buf_append_bytes(&r->reply, result);
        (void)reject(r, c);
    } else if (sets_password || (script_is_refusal(result) && !is_queued(session, c->command))) {
        r->command = c->command;
        buf_append_bytes(&r->reply, result);
        apply_client_modes(r);
        session_finish(r, env_now_us(session->server->env));
    } else {
        (void)start(r, prepared.command != c->command ? c : &prepared);
    }
    session_prepare_end(session);
    return true;
}

/* HELLO, RESET and QUIT change what a subscriber gets, so they wait like commands of pub/sub. */
static bool is_of_pubsub(const struct session *session, const struct command *command)
{
    return !is_queued(session, command) && ((command->flags & COMMAND_PUBSUB) != 0 ||
                                            (command->policy == COMMAND_LOCAL &&
                                             subscriber_is_active(&session->client.subscriber)));
}

/*
 * A blocking pop waits too, because the earlier commands may change its keys. A restricted user
 * stays logged in until its scripts are answered, because only then do their refusals reach ACL
 * LOG. With an audit log any user does, since a script may flush.
 */
static bool needs_place(const struct session *session, const struct command *command)
{
    if (command->section == SECTION_SEARCH || command->policy == COMMAND_BY_INDEX) {
        return true; /* It must see the earlier writes, and that an earlier flush took its index. */
    }
    if (is_queued(session, command) || session_may_pend(session, command)) {
        return false;
    }
    if ((command->flags & COMMAND_TIMED) != 0 && session->multi.running > 0 &&
        (!session->client.is_multi ||
         (session->multi.queue.times > 0 && session->multi.queue.keyed == 0))) {
        return true; /* A TIME that is taken here must exceed those of earlier scripts (TIME-1). */
    }
    if (command->preparation == PREPARE_LOAD) {
        return true; /* It changes the connection's pass, which earlier commands still need. */
    }
    if (command->preparation == PREPARE_STANDBY) {
        return true; /* Its COMMIT counts the records of earlier commands. */
    }
    if (command_changes_libraries(command)) {
        return true; /* An earlier FCALL finds its function only when it runs. */
    }
    return is_of_pubsub(session, command) || session_is_blocking_pop(command) ||
           command->policy == COMMAND_CHANGE_FEED ||
           ((command->flags & COMMAND_NO_AUTH) != 0 &&
            (audit_is_on(session->server->env) ||
             !bytes_equal_text(buf_bytes(&session->client.user->rights), RIGHTS_ALL)));
}

static bool fits_memory(struct session_request *r, const struct txn_command *c)
{
    const struct session *session = r->session;
    uint64_t queued = is_queued(session, c->command) ? session->multi.queue.weight : 0;
    return command_fits_memory(session->server->env,
                               c->command,
                               c->args,
                               c->arg_count,
                               queued,
                               &r->reply);
}

/* Decides whether a command may start now. `level_of` is the command whose level it needs. */
static enum admission admit(struct session_request *r,
                            const struct txn_command *c,
                            const struct command *level_of)
{
    struct session *session = r->session;
    enum admission admission = session_admit(session, c, &r->reply);
    if (admission != ADMISSION_GRANTED) {
        return admission;
    }
    bool listens = command_listens(c->command, c->args, c->arg_count);
    if (((needs_place(session, c->command) || level_of->preparation == PREPARE_SET_LIMIT) &&
         session_pubsub_awaits_place(session)) ||
        session_level_awaits(session, level_of, listens)) {
        return ADMISSION_WAITS;
    }
    if (!command_fits_subscriber(c->command, &session->client, &r->reply) ||
        !server_level_permits(session->server, level_of, listens, &r->reply) ||
        (memory_is_any_small(session->server->env) && !fits_memory(r, c))) {
        return ADMISSION_REFUSED;
    }
    if (c->arg_count > LIMIT_OLD_ARGUMENTS && session->server->level < LEVEL_LARGE) {
        resp_write_errorf(&r->reply,
                          "ERR a command has at most %u arguments until all nodes are upgraded "
                          "to level %u",
                          LIMIT_OLD_ARGUMENTS,
                          (unsigned)LEVEL_LARGE);
        return ADMISSION_REFUSED;
    }
    if ((c->command->flags & COMMAND_GUARDS) != 0 && !session->client.is_multi) {
        resp_write_errorf(&r->reply,
                          "ERR '%s' guards nothing outside MULTI or a script",
                          c->command->name);
        return ADMISSION_REFUSED;
    }
    if (session->server->env->time.is_unknown) {
        admission = session_await_time(session, c->command, &r->reply);
        if (admission != ADMISSION_GRANTED) {
            return admission;
        }
    }
    session->client.last_command = c->command;
    if (session->server->is_pausing && session_pause_holds(session, c->command)) {
        return ADMISSION_WAITS;
    }
    struct credentials credentials;
    if (command_credentials(c->command, c->args, c->arg_count, &credentials)) {
        admission = session_prepare_login(session, &credentials, &r->reply);
        client_watch_attempt(&session->client, c->command, c->args, c->arg_count);
        if (admission != ADMISSION_GRANTED) {
            return admission;
        }
    }
    if (is_of_pubsub(session, c->command) && session_pubsub_awaits_work_queue(session)) {
        return ADMISSION_WAITS;
    }
    if (listens && session_awaits_target(session, c)) {
        return ADMISSION_WAITS;
    }
    session_audit(r, c);
    return ADMISSION_GRANTED;
}

/* Returns what a routine prepares in the place of this command, or NULL. */
static const struct command *stand_in_for(struct session *session, const struct txn_command *c)
{
    const struct server *s = session->server;
    if ((c->command->flags & COMMAND_ADMIN) == 0 || is_queued(session, c->command)) {
        return NULL;
    }
    if (command_sets_password(c->command, c->args, c->arg_count, &s->acl)) {
        return &command_set_password;
    }
    struct evict_change change = config_limit_change(c->command, c->args, c->arg_count);
    /* Beside an older build the defaults hold, and clients may go on setting them. */
    bool is_idle = s->level_possible < LEVEL_EVICTION &&
                   evict_settings_have(&(struct evict_settings){0}, &change);
    if (change.named == 0 || is_idle ||
        !config_accepts(&s->facts, &session->client, c->args, c->arg_count)) {
        return NULL;
    }
    struct evict_settings wanted = evict_settings_changed(&(struct evict_settings){0}, &change);
    return evict_settings_have_history(&wanted) ? &command_set_history : &command_set_limit;
}

/* Works like start. A command that is NULL is invalid, and the reply has the error. */
static bool admit_and_start(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    if (c->command == NULL) {
        return reject(r, c);
    }
    /* What a routine has begun has been admitted, and may have had its effect. */
    if (session_prepare_has_begun(session)) {
        return prepare_and_start(r, c);
    }
    const struct command *stand_in = stand_in_for(session, c);
    const struct command *extended = command_extended(c->command, c->args, c->arg_count);
    enum admission admission = admit(r, c, stand_in != NULL ? stand_in : extended);
    if (session->client.topology != NULL && admission == ADMISSION_GRANTED) {
        admission = session_redirect(session, c, &r->reply);
    }
    if (admission == ADMISSION_WAITS) {
        return false;
    }
    if (admission == ADMISSION_REFUSED) {
        session_forget_password(session);
        client_drop_attempt(&session->client);
        session->pubsub.ticket = 0;
        session_relay_end(session);
        return reject(r, c);
    }
    bool needs_preparation = stand_in != NULL || (c->command->flags & COMMAND_PREPARED) != 0;
    return needs_preparation ? prepare_and_start(r, c) : start(r, c);
}

bool session_take_turn(struct session *session)
{
    if (session->wait.cause != AWAIT_NOTHING) {
        ensure(session->wait.cause == AWAIT_PLACE);
        session_wait_end(session, AWAIT_PLACE);
    }
    const struct session_front *front = session->front;
    if ((session->server->steps >= SERVER_TURN_STEPS &&
         (front->passes_turn == NULL || !front->passes_turn(session))) ||
        tracker_must_wait(session->client.tracker)) {
        session_wait_begin(session, AWAIT_TURN, NULL);
        return false;
    }
    return true;
}

bool session_run(struct session *session, const struct bytes *args, size_t arg_count, size_t size)
{
    ensure_slow(session->wait.cause == AWAIT_NOTHING && session_is_ready(session));
    session->command_bytes = size;
    session->server->steps += COMMAND_STEPS + arg_count * ARGUMENT_STEPS;
    if (arg_count == 0) {
        return true;
    }
    struct session_request *r = session_request_create(session);
    r->input_bytes = size;
    session->input_bytes += size;
    const struct command *command = command_resolve(args, arg_count, &r->reply);
    if (session->client.topology != NULL && command != NULL &&
        (command->flags & COMMAND_REFUSED) != 0) {
        command = cluster_mode_command(command);
    }
    session->current =
        (struct txn_command){command, args, arg_count, .database = session->client.database};
    list_move_all(&r->audited, &session->audited.waiting);
    if (admit_and_start(r, &session->current)) {
        return true;
    }
    list_move_all(&session->audited.waiting, &r->audited);
    session_tracking_drop_writes(r);
    session_request_release(r);
    return false;
}

/* The request names no command, because statistics and monitors have had the first piece. */
void session_run_next_piece(struct session *session)
{
    struct session_request *r = session_request_create(session);
    session_run_handler(session, &session->current, &r->reply);
    session_finish_local(r);
}

void session_answer_last(struct session *session, struct bytes reply, bool is_silent)
{
    struct session_request *r = session_request_create(session);
    buf_append_bytes(&r->reply, reply);
    r->is_silent = is_silent;
    session->client.must_close = true;
    session_finish(r, session->taken_us);
}
