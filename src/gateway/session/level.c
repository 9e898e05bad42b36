/*
 * A node takes connections before it has confirmed the cluster's level (base/level.h), and no group
 * may see a command of a higher level. Such a command waits in its connection's input, for at most
 * the request timeout. It is refused at once only if an older build holds the level back. In the
 * same way, publishing and subscribing wait until the node is linked to a majority (PUBSUB-2), and
 * a command that listens to changes until those of all groups arrive (NOTIFY-2). Any command may
 * have to wait until the node's copy of the users is current (ACL-2), and one on data until the
 * node knows the time (CLOCK-2).
 */
#include "base/protocol/resp_writer.h"
#include "command/admin/config.h"
#include "gateway/session/internal.h"

/* A node has learned the level within this time after its start, unless others are down. */
#define YOUNG_MS 3000u
#define YOUNG_TRIPS 16u
/* Reading the users takes less, unless group 0 is out of order. The console waits for 2 s. */
#define USERS_OVERDUE_MS 1200u
#define USERS_OVERDUE_TRIPS 8u

/* The timer keeps running, so a command that has to wait again keeps its deadline. */
static void try_all_again(struct server *s)
{
    list_each(link, &s->active) {
        session_wait_resume(session_of_active(link), AWAIT_CLUSTER);
    }
    list_each(link, &s->inquiries) {
        session_wait_resume(session_of(link), AWAIT_CLUSTER);
    }
}

void server_set_level(struct server *s, unsigned level, unsigned level_possible)
{
    if (level != s->level || level_possible != s->level_possible) {
        s->level = level;
        s->level_possible = level_possible;
        try_all_again(s);
    }
}

void server_release_clients(struct server *s)
{
    s->holds_clients = false;
    try_all_again(s);
}

void server_set_founding(struct server *s, bool is_founding)
{
    if (is_founding != s->is_founding) {
        s->is_founding = is_founding;
        try_all_again(s);
    }
}

void server_set_missing(struct server *s, const char *missing)
{
    s->missing = missing;
    if (!s->awaits_users) {
        return;
    }
    uint64_t now_us = env_now_us(s->env);
    if (s->users_awaited_us == 0) {
        s->users_awaited_us = now_us;
    }
    bool was_overdue = s->are_users_overdue;
    s->are_users_overdue = now_us - s->users_awaited_us >=
                           env_patience_ms(s->env, USERS_OVERDUE_MS, USERS_OVERDUE_TRIPS) * MS_US;
    if (missing != NULL || s->are_users_overdue != was_overdue) {
        try_all_again(s);
    }
}

void server_resume_ready(struct server *s)
{
    if (s->awaits_links && pubsub_has_majority(s->facts.pubsub)) {
        s->awaits_links = false;
        try_all_again(s);
    }
    if (s->awaits_commits && pubsub_knows_commits(s->facts.pubsub)) {
        s->awaits_commits = false;
        try_all_again(s);
    }
    if (s->awaits_time && !s->env->time.is_unknown) {
        s->awaits_time = false;
        try_all_again(s);
    }
    if (s->awaits_changes && notify_is_ready(s->facts.notify)) {
        s->awaits_changes = false;
        try_all_again(s);
    }
    if (s->awaits_users && acl_is_current(&s->acl, env_now_us(s->env))) {
        s->awaits_users = s->are_users_overdue = false;
        s->users_awaited_us = 0;
        server_confirm_logins(s);
        try_all_again(s);
        list_each(link, &s->active) {
            session_block_release(session_of_active(link));
        }
    }
}

static bool lacks_links(const struct server *s, const struct command *command)
{
    return (command->flags & COMMAND_LINKED) != 0 && command->level <= s->level &&
           !pubsub_has_majority(s->facts.pubsub);
}

static bool lacks_commits(const struct server *s, const struct command *command)
{
    unsigned subscribes = COMMAND_LINKED | COMMAND_PUSHES;
    return (command->flags & subscribes) == subscribes && command->level <= s->level &&
           !pubsub_knows_commits(s->facts.pubsub);
}

static bool lacks_changes(const struct server *s, const struct command *command, bool listens)
{
    return listens && command->level <= s->level && !notify_ask(s->facts.notify);
}

/* A founding that lacks a node for good ends with its removal, or with fewer copies. */
static bool ends_founding(const struct command *command)
{
    return command->preparation == PREPARE_REMOVE || command->preparation == PREPARE_COPIES;
}

static bool is_held(const struct server *s, const struct command *command)
{
    return (s->holds_clients || (s->is_founding && !ends_founding(command))) &&
           command->preparation != PREPARE_RECOVER &&
           (command->policy != COMMAND_LOCAL || command->role == ROLE_WATCHES ||
            command->preparation == PREPARE_SET_LIMIT ||
            (command->flags & (COMMAND_WRITE | COMMAND_SCRIPT)) != 0 ||
            ((command->flags & COMMAND_PREPARED) != 0 && command_prepares_effect(command)));
}

/* The timeout may have grown: a node that has just started does not know how far its peers are. */
static void level_due(struct env_timer *timer)
{
    struct session *session = container_of(timer, struct session, deadline.timer);
    struct server *s = session->server;
    uint64_t waited_ms = (env_now_us(s->env) - session->deadline.set_us) / MS_US;
    uint64_t timeout_ms = router_request_timeout_ms(s->router);
    if (waited_ms < timeout_ms) {
        env_timer_start(s->env, timer, timeout_ms - waited_ms);
        return;
    }
    session->deadline.has_passed = true;
    session_wait_end(session, AWAIT_CLUSTER);
    session_mark_dirty(session);
}

bool session_level_wait(struct session *session)
{
    struct server *s = session->server;
    if (session->deadline.has_passed) {
        return false;
    }
    if (!session->deadline.is_set) {
        session->deadline.is_set = true;
        session->deadline.timer.cb = level_due;
        session->deadline.set_us = env_now_us(s->env);
        env_timer_start(s->env, &session->deadline.timer, router_request_timeout_ms(s->router));
    }
    session_wait_begin(session, AWAIT_CLUSTER, NULL);
    return true;
}

enum admission session_await_time(struct session *session,
                                  const struct command *command,
                                  struct buf *reply)
{
    bool is_queued = session->client.is_multi && (command->flags & COMMAND_NOT_QUEUED) == 0;
    bool is_timed = command->policy != COMMAND_LOCAL ||
                    (command->flags & (COMMAND_SCRIPT | COMMAND_TIMED)) != 0;
    if (is_queued || !is_timed) {
        return ADMISSION_GRANTED;
    }
    session->server->awaits_time = true;
    if (session_level_wait(session)) {
        return ADMISSION_WAITS;
    }
    resp_write_error(reply, SESSION_TIME_UNKNOWN);
    return ADMISSION_REFUSED;
}

/* A script may call commands of any level, and those cannot wait. */
static bool is_early_script(const struct server *s, const struct command *command)
{
    return s->level < s->level_possible && (command->flags & COMMAND_SCRIPT) != 0 &&
           env_now_us(s->env) - s->started_us <
               env_patience_ms(s->env, YOUNG_MS, YOUNG_TRIPS) * MS_US;
}

bool session_level_awaits(struct session *session, const struct command *command, bool listens)
{
    struct server *s = session->server;
    bool lacks_level = (command->level > s->level && command->level <= s->level_possible) ||
                       is_early_script(s, command);
    bool is_unlinked = lacks_links(s, command);
    bool is_deaf = lacks_changes(s, command, listens);
    bool is_early = !is_unlinked && lacks_commits(s, command);
    if (!(lacks_level || is_unlinked || is_early || is_deaf || is_held(s, command)) ||
        !session_level_wait(session)) {
        return false;
    }
    s->awaits_links = s->awaits_links || is_unlinked;
    s->awaits_commits = s->awaits_commits || is_early;
    s->awaits_changes = s->awaits_changes || is_deaf;
    return true;
}

void session_reset_deadline(struct session *session)
{
    if (session->deadline.is_set) {
        session->deadline.is_set = session->deadline.has_passed = false;
        session->deadline.doubts_login = false;
        session_wait_end(session, AWAIT_CLUSTER);
        env_timer_stop(session->server->env, &session->deadline.timer);
    }
}

bool server_level_permits(const struct server *s,
                          const struct command *command,
                          bool listens,
                          struct buf *reply)
{
    if (command->level > s->level && command->level <= s->level_possible) {
        resp_write_errorf(reply,
                          "CLUSTERDOWN not all nodes have confirmed level %u yet; the command was "
                          "not executed",
                          (unsigned)command->level);
        return false;
    }
    if (lacks_links(s, command)) {
        resp_write_error(reply,
                         "CLUSTERDOWN this node does not reach a majority of the nodes; the "
                         "command was not executed");
        return false;
    }
    if (lacks_changes(s, command, listens)) {
        resp_write_error(reply,
                         "CLUSTERDOWN this node does not reach a replica of each group; the "
                         "command was not executed");
        return false;
    }
    if (is_held(s, command)) {
        resp_write_errorf(reply,
                          "CLUSTERDOWN %s; the command was not executed",
                          s->holds_clients
                              ? "with --await-restore this node must first hear from all groups"
                              : "the new cluster needs all founders until it has spread its votes");
        return false;
    }
    return command_level_permits(command, s->level, reply);
}
