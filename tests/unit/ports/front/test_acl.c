/* These tests admit commands by users and leases that the test gives, as gateway/users would. */
#include "base/level.h"
#include "base/mem.h"
#include "gateway/session/internal.h"
#include "security/acl/acl_world.h"
#include "server_world.h"

#define OK "+OK\r\n"
#define QUEUED "+QUEUED\r\n"
#define NOAUTH "-NOAUTH Authentication required.\r\n"
#define UNKNOWN "-" SESSION_USERS_UNKNOWN "\r\n"
#define GROUP_OF_A 4u
#define OPEN "on nopass ~* &* +@all"
#define CLOSED "on >d ~* &* +@all"
#define CHECK_BEGINS(text, start) CHECK_BYTES(first_of(text, strlen(start)), bytes_of_text(start))

static struct scene s;
static struct caller a;
static struct waiter *waiter;
static struct routine_request *preparing;

/* ---- fakes ----------------------------------------------------------------------------------- */

bool waits_begin(struct waits *w,
                 struct waiter *who,
                 const struct wait_name *names,
                 size_t name_count,
                 uint64_t timeout_ms)
{
    (void)w;
    (void)names;
    (void)name_count;
    (void)timeout_ms;
    waiter = who;
    return true;
}

void waits_again(struct waits *w, struct waiter *who)
{
    (void)w;
    (void)who;
}

void waits_end(struct waits *w, struct waiter *who)
{
    (void)w;
    waiter = who == waiter ? NULL : waiter;
}

bool routine_prepare(struct routines *c,
                     struct routine_request *r,
                     const struct command *command,
                     const struct bytes *args,
                     size_t arg_count)
{
    (void)c;
    (void)command;
    (void)args;
    (void)arg_count;
    preparing = r;
    return false;
}

void routine_cancel(struct routine_request *r)
{
    preparing = r == preparing ? NULL : preparing;
}

void routines_unwind(struct routines *all)
{
    (void)all;
}

bool routine_submit(struct routines *all, struct routine_request *r, void (*run)(struct routine *))
{
    (void)all, (void)r, (void)run;
    return false;
}

void routine_await_answers(struct routine *routine)
{
    (void)routine;
}

bool question_send(struct routines *all,
                   uint32_t node,
                   enum question_kind kind,
                   uint64_t correlation_id,
                   struct bytes about)
{
    (void)all, (void)node, (void)kind, (void)correlation_id, (void)about;
    return false;
}

bool routine_sleep(struct routine *routine, uint64_t delay_ms)
{
    (void)routine, (void)delay_ms;
    return false;
}

bool function_only_reads(const struct gateway_scripts *c, struct bytes name)
{
    (void)c;
    (void)name;
    return false;
}

/* ---- the world ------------------------------------------------------------------------------- */

static struct bytes first_of(const char *text, size_t size)
{
    return bytes_of(text, strnlen(text, size));
}

static void finish_preparing(const char *prepared)
{
    struct routine_request *r = preparing;
    ensure(r != NULL);
    preparing = NULL;
    buf_append_text(&r->prepared, prepared);
    r->done(r);
    settle(&s);
}

static void renew(void)
{
    s.server.acl.state = ACL_GUARDED;
    s.server.acl.lease_until_us = s.below.env.now_us + (uint64_t)ACL_LEASE_MS * 1000;
}

/* Ann does not exist if `born` is 0. */
static void install(const char *rules_of_default, uint64_t born, const char *rules_of_ann)
{
    struct users users = {0};
    (void)add_user(&users, "default", rules_of_default);
    if (born > 0) {
        add_user(&users, "ann", rules_of_ann)->born = born;
    }
    renew();
    acl_install(&s.server.acl, &users, s.server.acl.version + 1);
    settle(&s);
}

static void start(void)
{
    scene_start(&s);
    server_set_level(&s.server, LEVEL_NEWEST, LEVEL_NEWEST);
    caller_start(&a, &s);
}

static void start_as_ann(const char *rules)
{
    start();
    install(CLOSED, 1, rules);
    CHECK_SAYS(&a, "AUTH ann any\r\n", OK);
}

static void stop(void)
{
    caller_leave(&a);
    fake_env_run_all(&s.below.env);
    scene_stop(&s);
}

static void hash(void)
{
    CHECK(fake_env_run(&s.below.env));
    settle(&s);
}

/* ---- logging in ------------------------------------------------------------------------------ */

TEST(a_pipeline_waits_behind_scrypt_only_once)
{
    start();
    install(CLOSED, 1, "on >a +ping");
    CHECK_SAYS(&a, "PING\r\nAUTH ann b\r\nPING\r\nAUTH ann a\r\nPING\r\n", NOAUTH);
    hash();
    CHECK_TEXT(heard(&a),
               "-WRONGPASS invalid username-password pair or user is disabled.\r\n" NOAUTH);
    hash();
    CHECK_TEXT(heard(&a), OK "+PONG\r\n");
    CHECK_SAYS(&a, "RESET\r\nPING\r\nAUTH ann a\r\n", "+RESET\r\n" NOAUTH OK);
    stop();
}

/* A founder that has lost its disk is in this state, although its cluster may have the user. */
TEST(an_unknown_user_is_not_called_wrong_before_the_level_is_confirmed)
{
    start();
    server_set_level(&s.server, LEVEL_USERS - 1, LEVEL_NEWEST);
    CHECK_SAYS(&a, "AUTH default any\r\n", OK);
    CHECK_SAYS(&a, "AUTH ann a\r\n", "");
    pass(&s, TIMEOUT_MS);
    CHECK_BEGINS(heard(&a), "-CLUSTERDOWN ");
    CHECK_SAYS(&a, "AUTH ann a\r\n", "");
    server_set_level(&s.server, LEVEL_USERS - 1, LEVEL_USERS - 1); /* An older build is met. */
    settle(&s);
    fake_env_run_all(&s.below.env);
    settle(&s);
    CHECK_BEGINS(heard(&a), "-WRONGPASS ");
    stop();
}

TEST(a_password_that_is_removed_during_scrypt_is_wrong)
{
    start();
    install(CLOSED, 1, "on >a");
    CHECK_SAYS(&a, "AUTH ann a\r\n", "");
    install(CLOSED, 1, "on >b");
    hash();
    CHECK_BEGINS(heard(&a), "-WRONGPASS");
    CHECK_SAYS(&a, "AUTH ann b\r\n", "");
    stop();
}

TEST(a_stranger_may_send_only_so_much)
{
    static char text[LIMIT_STRANGER_BYTES + 1];
    static const char head[] = "*2\r\n$4\r\nAUTH\r\n$99999\r\n";
    memset(text, 'x', sizeof text - 1);
    memcpy(text, head, sizeof head - 1);
    start();
    install(CLOSED, 0, NULL);
    CHECK_SAYS(&a, text, "");
    CHECK_SAYS(&a, "x", "-ERR Protocol error: unauthenticated bulk length\r\n");
    CHECK(a.has_ended);
    stop();
}

/* ---- leases ---------------------------------------------------------------------------------- */

TEST(commands_wait_for_a_lease_and_are_then_refused)
{
    start_as_ann("on nopass ~* +@all");
    pass(&s, ACL_LEASE_MS - 1);
    CHECK_SAYS(&a, "PING\r\n", "+PONG\r\n");
    pass(&s, 1);
    CHECK_SAYS(&a, "PING\r\n", "");
    renew();
    settle(&s);
    CHECK_TEXT(heard(&a), "+PONG\r\n");
    s.server.acl.version_heard = s.server.acl.version + 1;
    CHECK_SAYS(&a, "SELECT 1\r\nUNWATCH\r\nMULTI\r\nSET a 1\r\nEXEC\r\n", OK OK OK);
    pass(&s, TIMEOUT_MS);
    CHECK_TEXT(heard(&a),
               UNKNOWN "-EXECABORT Transaction discarded because of: " SESSION_USERS_UNKNOWN
                       "\r\n");
    stop();
}

TEST(a_wait_grows_with_a_distance_that_is_learned_meanwhile)
{
    start_as_ann("on nopass +@all");
    pass(&s, ACL_LEASE_MS);
    CHECK_SAYS(&a, "ECHO a\r\n", "");
    s.below.env.base.round_trip_ms = 300;
    pass(&s, router_request_timeout_ms(s.server.router) - 1);
    CHECK_TEXT(heard(&a), "");
    pass(&s, 1);
    CHECK_TEXT(heard(&a), UNKNOWN);
    stop();
}

/* The router delivers the version after the server has had its share of the turn. */
TEST(a_lease_that_comes_late_in_a_turn_causes_another)
{
    start_as_ann("on nopass +@all");
    pass(&s, ACL_LEASE_MS);
    CHECK_SAYS(&a, "PING\r\n", "");
    renew();
    front_flush(&s.front);
    CHECK(timers_next_due_us(&s.below.env.timers) <= s.below.env.now_us);
    stop();
}

TEST(an_unsure_node_lets_strangers_only_look_at_it)
{
    static const char *const lines[] = {
        "GET a\r\n",
        "ACL LIST\r\n",
        "CONFIG SET requirepass mine\r\n",
        "CLIENT TRACKING ON BCAST\r\n",
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        start();
        s.server.acl.state = ACL_UNSURE;
        CHECK_SAYS(&a, "PING\r\n", "+PONG\r\n");
        CHECK_SAYS(&a, lines[i], "");
        CHECK(preparing == NULL);
        install(CLOSED, 0, NULL);
        CHECK_TEXT(heard(&a), NOAUTH);
        stop();
    }
}

/* ---- outages --------------------------------------------------------------------------------- */

#define DOWN "-" SESSION_NO_MAJORITY " (missing nodes: 2,3)"
#define OUTAGE_WAIT_MS 2000u

static void miss_nodes_after(unsigned ms)
{
    pass(&s, ms);
    server_set_missing(&s.server, "2,3");
    settle(&s);
}

static void start_provisionally(const char *rules_of_ann)
{
    start();
    install(OPEN, 1, rules_of_ann);
    miss_nodes_after(ACL_LEASE_MS);
    CHECK_SAYS(&a, "AUTH ann a\r\n", "");
    hash();
    CHECK_TEXT(heard(&a), OK);
}

TEST(the_last_known_users_let_a_client_only_observe)
{
    static const char *const lines[] = {
        "PING\r\n",
        "GET a\r\n",
        "SUBSCRIBE a\r\n",
        "MONITOR\r\n",
        "HOTKEYS\r\n",
        "DOUGONG SLOWLOG\r\n",
        "ACL LIST\r\n",
        "CONFIG SET timeout 1\r\n",
        "SHUTDOWN\r\n",
    };
    start_provisionally("on >a ~* &* +@all -@dangerous");
    CHECK_SAYS(&a, "SELECT 1\r\nCLIENT SETNAME x\r\n", OK OK);
    CHECK_SAYS(&a,
               "INFO\r\n",
               "-NOPERM this user has no permissions to run the 'info' command\r\n");
    CHECK_SAYS(&a, "SLOWLOG GET\r\n", DOWN SESSION_NO_USERS "\r\n");
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        CHECK_SAYS(&a, lines[i], "");
        miss_nodes_after(OUTAGE_WAIT_MS);
        CHECK_BEGINS(heard(&a), DOWN);
    }
    renew();
    CHECK_SAYS(&a, "ACL WHOAMI\r\n", "$3\r\nann\r\n");
    stop();
}

TEST(a_provisional_login_ends_with_its_password)
{
    static const char *const changes[] = {"on >b +@all", "off >a +@all", NULL};
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        start_provisionally("on >a +@all");
        CHECK_SAYS(&a, "ECHO 1\r\nECHO 2\r\n", "");
        install(OPEN, changes[i] != NULL, changes[i]);
        fake_env_run_all(&s.below.env);
        settle(&s);
        CHECK_TEXT(heard(&a), "-NOAUTH the password of this connection is not valid any more\r\n");
        CHECK(a.has_ended);
        stop();
    }
}

TEST(a_certificate_is_provisional_without_current_users)
{
    static const char names[] = "an\nann\n";
    static const char *const changes[] = {"on +@all", "off +@all", NULL};
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        start();
        install(OPEN, 1, "on +@all");
        pass(&s, ACL_LEASE_MS);
        last_session(&s)->client.certified_names =
            memcpy(mem_alloc(sizeof names), names, sizeof names);
        CHECK_SAYS(&a, "ACL WHOAMI\r\n", "");
        install(OPEN, changes[i] != NULL, changes[i]);
        CHECK_BEGINS(heard(&a), i == 0 ? "$3\r\nann\r\n" : "-NOAUTH the user of this connection");
        CHECK_EQ(a.has_ended, i > 0);
        stop();
    }
}

/* The next password for Ann has to wait for the whole interval. */
static void start_throttled(uint32_t interval_ms)
{
    start();
    s.server.acl.throttle = throttle_create(interval_ms, &(struct digest){0});
    install(OPEN, 1, "on >a +@all");
    for (unsigned i = 0; i < LIMIT_GUESSES_AT_ONCE; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "AUTH ann %u\r\n", i);
        CHECK_SAYS(&a, line, "");
        hash();
        CHECK_BEGINS(heard(&a), "-WRONGPASS");
    }
}

TEST(a_right_password_waits_for_its_turn_once)
{
    start_throttled(100);
    CHECK_SAYS(&a, "AUTH ann a\r\nAUTH ann a\r\n", "");
    pass(&s, 99);
    CHECK(!fake_env_run(&s.below.env));
    pass(&s, 1);
    hash();
    CHECK_TEXT(heard(&a), OK OK);
    stop();
}

TEST(a_password_without_a_turn_is_not_checked)
{
    start_throttled(LIMIT_GUESS_WAIT_MS + 1);
    CHECK_SAYS(&a, "AUTH ann a\r\nPING\r\n", "");
    s.server.acl.lease_until_us = UINT64_MAX;
    pass(&s, LIMIT_GUESS_WAIT_MS);
    CHECK_TEXT(heard(&a), "-" LOGIN_THROTTLED "\r\n");
    CHECK(a.has_ended);
    stop();
}

TEST(a_second_password_in_hello_needs_a_turn)
{
    start_throttled(100);
    CHECK_SAYS(&a, "HELLO 2 AUTH default x AUTH ann b\r\n", "-" LOGIN_THROTTLED "\r\n");
    stop();
}

TEST(a_delayed_guess_is_logged_once_whatever_its_command_does)
{
    static const char *const lines[] = {"AUTH ann b\r\n",
                                        "AUTH ann x b\r\n",
                                        "HELLO 2 AUTH ann b\r\n",
                                        "HELLO 4 AUTH ann b\r\n",
                                        "HELLO 2 x y AUTH ann b\r\n",
                                        "MULTI\r\nAUTH ann b\r\nDISCARD\r\n"};
    start_throttled(100);
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        say(&a, lines[i]);
        settle(&s);
        pass(&s, 100);
        hash();
        CHECK_EQ(s.server.acl.denials.totals[DENIAL_AUTH], LIMIT_GUESSES_AT_ONCE + i + 1);
    }
    stop();
}

TEST(a_guess_that_is_abandoned_is_logged)
{
    start_throttled(100);
    CHECK_SAYS(&a, "MULTI\r\nAUTH ann b\r\n", OK);
    session_break(last_session(&s));
    pass(&s, 100);
    CHECK_EQ(s.server.acl.denials.totals[DENIAL_AUTH], LIMIT_GUESSES_AT_ONCE + 1);
    stop();
}

TEST(an_idle_login_is_confirmed_when_the_outage_ends)
{
    start_provisionally("on >a +@all");
    renew();
    settle(&s);
    install(OPEN, 1, "on >b +@all");
    CHECK_SAYS(&a, "ACL WHOAMI\r\n", "$3\r\nann\r\n");
    stop();
}

TEST(a_node_that_may_have_missed_the_first_password_does_not_deny_it)
{
    start();
    s.server.acl.state = ACL_UNSURE;
    miss_nodes_after(1);
    CHECK_SAYS(&a, "AUTH first\r\n", "");
    miss_nodes_after(OUTAGE_WAIT_MS);
    CHECK_BEGINS(heard(&a), DOWN);
    stop();
}

TEST(a_password_that_the_node_has_missed_is_not_called_wrong)
{
    start();
    install(CLOSED, 1, "on >a");
    miss_nodes_after(ACL_LEASE_MS);
    CHECK_SAYS(&a, "INFO\r\nAUTH ann b\r\n", NOAUTH);
    hash();
    miss_nodes_after(1);
    CHECK(!fake_env_run(&s.below.env));
    install(CLOSED, 1, "on >b");
    hash();
    CHECK_TEXT(heard(&a), OK);
    stop();
}

TEST(observers_wait_only_once_if_no_node_is_missing)
{
    start_as_ann("on nopass +@all");
    for (int outage = 0; outage < 2; outage++) {
        pass(&s, ACL_LEASE_MS);
        CHECK_SAYS(&a, "CLIENT SETNAME x\r\n", "");
        server_set_missing(&s.server, NULL);
        pass(&s, 1200);
        CHECK_TEXT(heard(&a), "");
        server_set_missing(&s.server, NULL);
        CHECK_SAYS(&a, "CLIENT SETNAME x\r\n", OK OK);
        renew();
        settle(&s);
    }
    stop();
}

TEST(a_node_that_has_only_heard_of_users_shows_nothing)
{
    start();
    s.server.acl.state = ACL_GUARDED;
    miss_nodes_after(1);
    CHECK_SAYS(&a, "INFO\r\n", "");
    pass(&s, TIMEOUT_MS);
    CHECK_BEGINS(heard(&a), DOWN);
    stop();
}

/* ---- changes --------------------------------------------------------------------------------- */

TEST(a_first_password_closes_only_connections_that_came_too_late)
{
    for (int is_late = 0; is_late < 2; is_late++) {
        start();
        CHECK_SAYS(&a, "PING\r\n", "+PONG\r\n");
        s.server.acl.has_missed_them = is_late;
        install(CLOSED, 0, NULL);
        CHECK_EQ(a.has_ended, is_late);
        stop();
    }
}

TEST(a_connection_outlives_off_but_not_a_namesake)
{
    start_as_ann("on nopass +@all");
    install(CLOSED, 1, "off +ping");
    CHECK_SAYS(&a, "PING\r\n", "+PONG\r\n");
    install(CLOSED, 2, "on nopass +@all");
    CHECK(a.has_ended);
    stop();
}

TEST(who_deletes_its_own_user_gets_that_reply_only)
{
    start_as_ann("on nopass +@all");
    CHECK_SAYS(&a, "ACL DELUSER ann\r\nPING\r\n", "");
    install(OPEN, 0, NULL);
    finish_preparing(":1\r\n");
    CHECK_TEXT(heard(&a), ":1\r\n");
    CHECK(a.has_ended);
    stop();
}

TEST(a_monitor_is_closed_when_it_loses_the_right)
{
    start_as_ann("on nopass +@all");
    CHECK_SAYS(&a, "MONITOR\r\n", OK);
    install(CLOSED, 1, "on nopass +@admin");
    CHECK(!a.has_ended);
    install(CLOSED, 1, "on nopass +@read");
    CHECK(a.has_ended);
    stop();
}

TEST(exec_checks_its_queue_again)
{
    start_as_ann("on nopass ~* +@all");
    CHECK_SAYS(&a, "MULTI\r\nSET a 1\r\nSET b 1\r\n", OK QUEUED QUEUED);
    install(CLOSED, 1, "on nopass ~a +@all");
    say(&a, "EXEC\r\n");
    CHECK_BEGINS(heard(&a),
                 "-EXECABORT Transaction discarded because of: NOPERM ACLs rules changed");
    CHECK_SAYS(&a, "MULTI\r\nSET a 1\r\n", OK QUEUED);
    install(CLOSED, 1, "on nopass ~a ~c +@all");
    say(&a, "EXEC\r\n");
    CHECK_TEXT(fake_txn_told(&s.txn), "txn 0 SET a 1\n");
    fake_txn_end(&s.txn, TXN_COMMITTED, OK);
    stop();
}

TEST(a_queued_script_has_the_rights_of_exec)
{
    start_as_ann("on nopass ~* +@all");
    CHECK_SAYS(&a, "MULTI\r\nEVAL x 1 a\r\n", OK);
    finish_preparing("\1program");
    install(CLOSED, 1, "on nopass ~a +@all");
    say(&a, "EXEC\r\n");
    CHECK_BEGINS(fake_txn_told(&s.txn), "txn 0 EVAL x 1 a \2program3a\t\t+@all");
    fake_txn_end(&s.txn, TXN_COMMITTED, OK);
    CHECK_SAYS(&a, "MULTI\r\nEVAL x 1 a\r\n", QUEUED "*1\r\n" OK OK);
    finish_preparing("\1program");
    install(CLOSED, 1, "on nopass ~a ~b +@all");
    say(&a, "EXEC\r\n");
    CHECK_BEGINS(fake_txn_told(&s.txn), "txn 0 EVAL x 1 a \2program3a 3b\t\t+@all");
    fake_txn_end(&s.txn, TXN_COMMITTED, OK);
    CHECK_SAYS(&a, "MULTI\r\nEVAL x 1 a\r\n", QUEUED "*1\r\n" OK OK);
    finish_preparing("\1program");
    install(CLOSED, 1, "on nopass ~b +@all");
    say(&a, "EXEC\r\n");
    CHECK_BEGINS(heard(&a), QUEUED "-EXECABORT");
    stop();
}

/* ---- blocking pops --------------------------------------------------------------------------- */

static void start_waiting(void)
{
    start_as_ann("on nopass ~* +@all");
    world_place(&s.below, GROUP_OF_A, true, 1);
    CHECK_SAYS(&a, "BLPOP a 1\r\n", "");
    ensure(waiter != NULL);
}

static void answer(const char *reply)
{
    settle(&s);
    answer_here(&s.below, GROUP_OF_A, SHARD_DONE, reply);
    settle(&s);
}

TEST(a_waiter_is_told_that_it_has_lost_its_key)
{
    start_waiting();
    install(CLOSED, 1, "on nopass ~a +@all");
    CHECK_TEXT(heard(&a), "");
    install(CLOSED, 1, "on nopass %R~a +@all");
    CHECK_BEGINS(heard(&a), "-NOPERM");
    stop();
}

TEST(a_notice_waits_for_a_lease)
{
    start_waiting();
    pass(&s, ACL_LEASE_MS);
    list_each_safe(link, &s.server.active) {
        session_make_dormant(session_of_active(link));
    }
    waiter->noticed(waiter);
    settle(&s);
    CHECK_EQ(s.below.shards[GROUP_OF_A].held_count, 0u);
    renew();
    answer("+popped\r\n");
    CHECK_TEXT(heard(&a), "+popped\r\n");
    stop();
}

/* After each change, a node is behind for a moment. That is no reason for an error. */
TEST(a_last_look_waits_for_the_users_like_any_command)
{
    for (int do_come = 0; do_come < 2; do_come++) {
        start_waiting();
        s.server.acl.version_heard = s.server.acl.version + 1;
        waiter->timed_out(waiter);
        answer(":1\r\n");
        pass(&s, TIMEOUT_MS - 1);
        CHECK_TEXT(heard(&a), "");
        if (do_come) {
            install(CLOSED, 1, "on nopass ~* +@all");
        }
        pass(&s, 1);
        if (do_come) {
            answer("+popped\r\n");
        }
        CHECK_TEXT(heard(&a), do_come ? "+popped\r\n" : UNKNOWN);
        stop();
    }
}
