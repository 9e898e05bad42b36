/* The files of this room share these functions. A front uses only session.h and server.h. */
#ifndef GATEWAY_SESSION_INTERNAL_H
#define GATEWAY_SESSION_INTERNAL_H

#include "base/endian.h"
#include "base/protocol/error_texts.h"
#include "command/admin/client_audit.h"
#include "command/admin/login.h"
#include "command/rights.h"
#include "gateway/session/session.h"

#define REPLY_BYTES_KEPT 256u
/* An unanswered command is charged this overhead: its request and a small reply. */
#define REQUEST_BYTES (sizeof(struct session_request) + REPLY_BYTES_KEPT)

/* Work is counted in the steps of src/messaging/pubsub. A turn starts no command after this many.
 */
#define SERVER_TURN_STEPS 2000000u

static inline struct session *session_of(struct list *link)
{
    return container_of(link, struct session, link);
}

static inline struct session *session_of_queue(struct list *link)
{
    return container_of(link, struct session, wait.link);
}

/* Frees the session if its front has released it and it has no requests left (SERVER-3). */
static inline void session_destroy_if_unused(struct session *session)
{
    if (session->is_released && session->request_count == 0) {
        session->front->destroy(session);
    }
}

/* session.c */
/* Updates the figures in session->client that commands such as CLIENT LIST show. */
void session_measure(struct session *session, uint64_t now_us);

/* dispatch.c */
/* Gives the router a command in the pipeline of the session. See router_request for `memory`. */
void session_route(struct session_request *r,
                   const struct txn_command *c,
                   struct buf *memory,
                   void (*done)(struct router_request *route));
/* Does the same without submitting r->route. */
void session_fill_route(struct session_request *r,
                        const struct txn_command *c,
                        struct buf *memory,
                        void (*done)(struct router_request *route));
/* This `done` finishes the request, or routes it anew after a split. */
void session_on_routed(struct router_request *route);
/* Runs a LOCAL command and appends its reply. The command may set client.sleep_us. */
void session_run_handler(struct session *session, const struct txn_command *c, struct buf *reply);
/* Finishes a request whose reply is complete, now or after the sleep that it asked for. */
void session_finish_local(struct session_request *r);
/* Does the part of that which follows a relay. */
void session_finish_after(struct session_request *r, uint64_t sleep_us);

/* admission.c */
#define SESSION_NO_MAJORITY "CLUSTERDOWN this node does not reach a majority of group 0"
#define SESSION_NO_USERS                                                                           \
    ERROR_CONSEQUENCE "it cannot tell who may do what; the command was not executed"
#define SESSION_USERS_UNKNOWN SESSION_NO_MAJORITY SESSION_NO_USERS
#define SESSION_TIME_UNKNOWN                                                                       \
    "CLUSTERDOWN this node does not reach a majority of nodes whose clocks agree; the command "    \
    "was not executed"
void server_acl_init(struct server *s);
enum admission session_admit(struct session *session,
                             const struct txn_command *c,
                             struct buf *reply);
/* These two return false after writing the error. */
MUST_CHECK bool session_may_exec(struct session *session, struct buf *reply);
MUST_CHECK bool session_may_use_owner(const struct session *session,
                                      struct bytes owner,
                                      struct buf *reply);
void session_log_denial(struct session *session, const struct verdict *v, const char *context);
/* Call this for a client that goes on without a user from its certificate. It may have none. */
void session_log_unknown_certificate(struct session *session);
/* A refusal closes the connection. After a grant, the caller settles the client's attempt. */
enum admission session_pass_throttle(struct session *session, const struct guess *guess);
/* Waits for the throttle and for scrypt. A grant only allows the check. `reply` may be NULL. */
enum admission session_prepare_login(struct session *session,
                                     const struct credentials *credentials,
                                     struct buf *reply);
/* Returns true if the command has to wait for scrypt. The user may be NULL. */
bool session_awaits_hash(struct session *session, struct user *user, const struct digest *digest);
void session_forget_password(struct session *session);
void session_refuse_stranger(const struct session *session,
                             const struct command *command,
                             struct buf *reply);
/* Judges a command by the connection's login. */
enum admission session_judge(struct session *session,
                             const struct txn_command *c,
                             struct buf *reply);
/* Interrupts a blocked command that its user may not run any more. */
void session_check_blocked_rights(struct session *session);

/* outage.c */
/* Works like session_admit, for a recovery, a provisional login, or users that are not current. */
enum admission session_admit_in_outage(struct session *session,
                                       const struct txn_command *c,
                                       struct buf *reply);
void session_refuse_without_users(struct session *session, struct buf *reply);
void session_forget_login(struct session *session);
/* The users must be current. A login that fails, or needs scrypt, is left to its next command. */
void server_confirm_logins(struct server *s);

/* cluster_mode.c: Call these only for a client with a topology. */
/* Refuses an admitted command with MOVED if that is due and safe. */
enum admission session_redirect(struct session *session,
                                const struct txn_command *c,
                                struct buf *reply);
void session_redirect_deinit(struct session *session);
/* Returns true if the subscriber may have gone on to another master while this node hung. */
bool session_may_have_resubscribed(const struct session *session);

/* master_keys.c: The same holds here. */
/* Routes a read of a whole database to this master's groups. Returns false for other commands. */
bool session_route_own(struct session_request *r, const struct txn_command *c);

/* audit.c */
/* Call this for each command that is admitted. An administrative one may enter r->audited. */
void session_audit(struct session_request *r, const struct txn_command *c);
/* Moves the command of r, which MULTI has just taken, to those that are queued. */
void session_audit_queue(struct session_request *r);
/* Gives the queued commands to the request of their EXEC. */
void session_audit_exec(struct session_request *r);
/* Writes the outcome of the command at this position of the transaction, if r->audited has it. */
void session_audit_part(struct session_request *r, size_t position, struct bytes reply);
/* Writes the outcome of all that r->audited still has. */
void session_audit_reply(struct session_request *r);
void session_audit_end(struct session *session, struct list *audited, enum audit_outcome outcome);
/* Only frees memory. */
void session_audit_free(struct list *audited);
/* This is for the refusals that ACL LOG does not have. The command may be NULL. */
static inline void session_audit_refusal(const struct session *session,
                                         const struct command *command,
                                         const char *reason)
{
    client_audit_refused_command(&session->server->acl, &session->client, command, reason);
}

/* lock.c */
/* Parses a LOCKER command. Returns false after writing the error. */
MUST_CHECK bool session_lock_read(struct session_request *r,
                                  const struct txn_command *c,
                                  struct lock_order *out_order);
/* Returns true if the command starts only when the earlier ones are answered. */
bool session_lock_needs_place(const struct session_request *r, const struct lock_order *order);
void session_lock(struct session_request *r,
                  const struct lock_order *order,
                  const struct txn_command *c);
bool session_is_release(const struct session_request *r);

/* changes.c */
/* Starts a CHANGE_FEED command. All earlier commands must be answered. */
void session_read_changes(struct session_request *r, const struct txn_command *c);
/* Works like session_interrupt, and does nothing unless the session reads changes. */
void session_interrupt_changes(struct session *session, const char *error);

/* blocking.c */
static inline struct txn_command session_blocked_command(const struct session *session)
{
    const struct session_wait *w = &session->wait;
    uint8_t database = session->client.database;
    return (struct txn_command){w->request->command, w->args, w->arg_count, .database = database};
}
void session_block_interrupt(struct session *session, const char *error);
/* Lets a pop go on that has had its notice while the users were not current. */
void session_block_release(struct session *session);
/* A blocking pop must follow the replies to earlier commands. A read of streams need not. */
static inline bool session_is_blocking_pop(const struct command *command)
{
    return (command->flags & COMMAND_BLOCKING) != 0 && command->section != SECTION_STREAM;
}
/* Starts a command with COMMAND_BLOCKING. Returns false if its arguments make it an ordinary one.
 */
bool session_block(struct session_request *r, const struct txn_command *c);
/* Lets invalidations pass a reader that sleeps, once the earlier replies are out (STREAM-9). */
void session_block_end_read(struct session *session);
/* A client that has ended its input may be dead, so nothing is popped for it any more (WAIT-6). */
void session_block_end_if_closed(struct session *session);
bool session_is_popping(const struct session *session);
/* Ends a session that is in a blocking pop, because the node stops (NODE-20). */
void session_stop_pop(struct session *session);
/* Returns true if the last request is a wait that has been ended, and will get no reply. */
bool session_block_ends_silently(const struct session *session);
void session_block_deinit(struct session *session);

/* level.c */
/* Returns true if the command has to wait for its level, and must be run again. */
bool session_level_awaits(struct session *session, const struct command *command, bool listens);
/* Lets the next command wait for at most the request timeout. Returns false once that is over. */
bool session_level_wait(struct session *session);
/* Lets the waiting commands try again if the node has just got its majority, its changes or its
 * users. */
void server_resume_ready(struct server *s);
/* Decides about a command while the node does not know cluster time. */
enum admission session_await_time(struct session *session,
                                  const struct command *command,
                                  struct buf *reply);
/* If the command lacks what it may wait for, writes the error reply and returns false. */
bool server_level_permits(const struct server *s,
                          const struct command *command,
                          bool listens,
                          struct buf *reply);

/* pause.c */
/* During a pause, these postpone the connection and return true if the command has to wait. */
bool session_pause_holds(struct session *session, const struct command *command);
/* Whether a script may write is known only when it is prepared. */
bool session_pause_holds_script(struct session *session,
                                const struct txn_command *c,
                                struct buf *prepared);

/* prepare.c */
void session_prepare_deinit(struct session *session);
/*
 * Adds the prepared argument to the command, where it is valid until session_prepare_end. Returns
 * false if the command has to wait, and must be run again.
 */
bool session_prepare(struct session *session, struct txn_command *c);
void session_prepare_end(struct session *session);
/* These return whether a routine has begun on the next command, and on one with an effect. */
bool session_prepare_has_begun(const struct session *session);
bool session_prepare_has_effect(const struct session *session);

/* pending.c */
/* Returns whether the command may start ahead of its place, as a pending message. */
bool session_may_pend(const struct session *session, const struct command *command);
void session_pend(struct session_request *r, const struct txn_command *c);
/* Call this after a request has been answered, or has come to wait for acknowledgements. */
void session_publish_pending(struct session *session);
/* Call this before the messages of a request that has committed are published. */
void session_publish_before(struct session_request *r);
/* A message must not announce a command that is dropped. */
void session_forget_pending_after(struct session_request *r);
void session_pending_deinit(struct session *session);

/* pubsub.c */
/*
 * The cost of a message is its bytes plus its steps. A connection publishes no more once this much
 * is not acknowledged, so that it does not outrun the other nodes.
 */
#define SESSION_PUBLISH_COST_MAX (1u * MIB)
/* Returns true if the newest request has to wait for earlier ones, and must be run again. */
bool session_pubsub_awaits_place(struct session *session);
/* Returns true if the next command has to wait for the backlog, and must be run again. */
bool session_pubsub_awaits_work_queue(struct session *session);
/* Lets the connections go on whose part of the backlog is done. */
void server_resume_publishers(struct server *s);
/* Passes on the refusals and messages that have come with a script's reply, and returns the reply
 * alone. */
struct bytes session_pubsub_unwrap(struct session_request *r, struct bytes reply);
/* Notes in the request what its handlers have published or subscribed to. */
void session_pubsub_note(struct session_request *r);
/* Calls session_finish, now or once the other nodes know of that and a flush is complete. */
void session_pubsub_finish(struct session_request *r);
/* Replaces the reply of a request that has run with UNKNOWNRESULT and this text. */
void session_doubt_reply(struct session_request *r, const char *text);

/* flush.c */
/* Notes that the request has flushed database 0, and holds its pipeline until the indexes go. */
void session_flush_expect(struct session_request *r);
/* Does so if this reply says that the command has flushed database 0. */
void session_flush_note(struct session_request *r,
                        const struct command *command,
                        uint8_t database,
                        struct bytes reply);
/* Removes the indexes after such a flush. If it returns true, session_pubsub_finish comes later. */
bool session_flush_delays(struct session_request *r);
void session_flush_destroy(struct session_flush *f);

/* trace.c */
/* Returns the parts of a trace that the connection's next script has to bring. */
unsigned session_trace_parts(const struct session *session);
/* Passes on all that has come with the reply to a command of r, and returns the reply alone. */
struct bytes session_trace_unwrap(struct session_request *r,
                                  const struct command *command,
                                  struct bytes reply);

/* tracking.c */
/* Call this before the commands of a request start, if the client has tracking on. */
void session_tracking_start(struct session_request *r,
                            const struct txn_command *commands,
                            size_t count);
/* Does the same for a blocked read that runs once more. */
void session_tracking_read_again(struct session_request *r, const struct txn_command *c);
/* Says that invalidations need not wait for the request any longer. Reads end in their order. */
static inline void session_tracking_end_read(struct session_request *r)
{
    if (r->tracked_read != 0 && r->session->client.tracker != NULL) {
        tracker_end_read(r->session->client.tracker, r->tracked_read, r->route.read_index);
    }
    r->tracked_read = 0;
}
/* Notes that the request may have changed this key, or any if it is NULL. */
void session_tracking_write(struct session_request *r, const struct bytes *key);
/* Call this if the reply is an error. */
void session_tracking_note_error(struct session_request *r);
/* Invalidates the request's own_writes. Its reply must be in the output (NOTIFY-8). */
void session_tracking_end_write(struct session_request *r);
void session_tracking_drop_writes(struct session_request *r);
/* Call this once for each command of a client that has a tracker, after it has started. */
void session_tracking_update(struct session_request *r);

/* reply.c */
static inline struct session_request *session_request_of(struct list *link)
{
    return container_of(link, struct session_request, link);
}
struct session_request *session_request_create(struct session *session);
/* Removes a request from its connection without a reply. */
void session_request_release(struct session_request *r);
void session_request_destroy(struct session_request *r);
/* Discards an unexecuted request of a departed client, uncounted. May free the connection. */
void session_forget(struct session_request *r);
/* Finishes a request whose reply is complete. */
void session_finish(struct session_request *r, uint64_t now_us);

/* monitor.c */
static inline bool server_is_monitored(const struct server *s)
{
    return !list_is_empty(&s->monitors) || s->monitoring_nodes > 0;
}
void session_monitor_start(struct session *session);
void session_monitor_stop(struct session *session);
/* Shows a whole line of another node to the monitors of the cluster. */
void server_monitor_show(struct server *s, struct bytes line);
/* Shows a call of a script to the monitors. It closes none before the end of the turn. */
void session_monitor_feed_line(struct server *s, struct bytes text);
/* Shows a command of `from` to the monitors. May close any monitor, including `from`. */
void session_monitor_feed(struct session *from, const struct txn_command *c);

/* clients.c */
void server_clients_init(struct server *s);
/* Returns the client of this node with that id, or NULL if there is none or it is closing. */
struct session *server_find_session(const struct server *s, uint64_t id);

struct id_key {
    uint8_t bytes[sizeof(uint64_t)];
};

/* Such keys sort like their numbers. */
static inline struct bytes id_key(struct id_key *memory, uint64_t id)
{
    put_u64_be(memory->bytes, id);
    return bytes_of(memory->bytes, sizeof memory->bytes);
}

/* remote/answers.c */
/* Keeps the outcome for the node that polls for it. Returns false if the change was not relayed. */
bool server_end_relayed_tls_change(struct server *s, const struct error *error);

/* remote/links.c */
void server_remote_init(struct server *s);
void server_remote_deinit(struct server *s);
void session_monitor_cluster(struct session *session, bool is_on);
/* Sends a whole line to the nodes that have monitors of the cluster. */
void server_forward_line(struct server *s, struct bytes line);

/* remote/redirects.c */
/* Tells the nodes that redirect invalidations to a closing connection. */
void session_end_redirects(struct session *session);

/* remote/relay.c */
/* Returns true if the request's handlers have relayed something. It is then finished later. */
bool session_relay_start(struct session_request *r);
/* Says that the handlers' replies have been discarded. */
void session_relay_mute(struct session *session);
/* Returns true if the command has to wait for the node of its REDIRECT, and must be run again. */
bool session_awaits_target(struct session *session, const struct txn_command *c);
/* Forgets the outcome of that wait, or an unfinished relay. */
void session_relay_end(struct session *session);

/*
 * Returns how stale the command may be, or 0 (STALE-5). Under WATCH an old value would pass for the
 * watched one, and a tracking client would cache it although its invalidation has gone by.
 */
static inline uint32_t session_staleness_ms(const struct session *session,
                                            const struct command *command)
{
    const struct client *c = &session->client;
    if (c->staleness_ms == 0) {
        return 0;
    }
    bool is_plain_read =
        (command->flags & (COMMAND_READ | COMMAND_BLOCKING | COMMAND_ADMIN)) == COMMAND_READ;
    bool is_watching = session->multi.watches.count > 0 || session->multi.watches_pending > 0;
    bool is_strict = c->is_multi || is_watching || tracker_has(c->tracker, TRACKING_ON) ||
                     session->pipeline.pass != 0;
    return is_plain_read && !is_strict ? c->staleness_ms : 0;
}

/* sample.c */
static inline bool session_is_by_key(const struct session *session)
{
    return !session->is_foreign &&
           client_order_of(&session->client, server_settings(session->server)) == CLIENT_ORDER_KEY;
}

/* Call this for each request that goes to the groups, and server_sample if it returns true. */
static inline bool server_sample_is_due(struct server *s)
{
    return s->traffic_countdown-- == 0;
}
/* Looks only at the request's commands and watches. */
void server_sample(struct server *server, const struct txn_request *r);
/* Does both for a command outside MULTI, and also samples the pipeline that it is in. */
void session_sample(struct session *session, const struct txn_command *c);

#endif
