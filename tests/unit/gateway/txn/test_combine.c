/* These tests show the rules COMBINE-1 to COMBINE-6, and the limits of a combination. */
#include <stdio.h>

#include "combine_world.h"

#define HOLD_MS 200u
#define OVERDUE_MS (TIMEOUT_MS / 4)
#define SOON_MS 30u
#define HOLDER 4u

/* Scripts have tabs in place of spaces. */
#define COUNT_BOTH "EVAL redis.call('INCR',KEYS[1])\treturn\tredis.call('INCR',KEYS[2]) 2 b c"
#define ENDLESS "EVAL while\ttrue\tdo\tend 2 b c"
#define THREE_ROUNDS "INCR b; INCR c; INCR d"

static uint64_t combined(void)
{
    return txn_counts(gw->m).combined;
}

static uint64_t dissolved(void)
{
    return txn_counts(gw->m).dissolved;
}

static uint64_t prepared_in(uint32_t group)
{
    return shard_txn_counts(gw->groups[group].shard).prepared;
}

/* Locks a key until group 4 thaws, by a transaction of which the combiner knows nothing. */
static void hold(const char *key)
{
    char text[32];
    (void)snprintf(text, sizeof text, "INCR %s & INCR m", key);
    gw->is_frozen[4] = true;
    gw->clients[HOLDER].is_strict = true;
    say(HOLDER, text);
    pass(2);
}

/* ---- COMBINE-1 ------------------------------------------------------------------------------- */

TEST(a_pipeline_takes_one_round_and_keeps_its_order)
{
    start();
    say(0, "SET b 1; SET c 2; INCR b; MSET b 7 d 8; GET b; INCR c & INCR g; MGET c d; DEL a b");
    CHECK_EQ(await(0), 1u);
    CHECK_TEXT(told(0), "+OK +OK :2 +OK $17 :3:1 *2$13$18 :1");
    CHECK_EQ(combined(), 8u);
    stop();
}

TEST(a_script_without_keys_does_not_end_a_combination)
{
    start();
    CHECK_TEXT(reply_to("EVAL return(7) 0; INCR b; EVAL return(8) 0; INCR c; INCR d"),
               ":7 :1 :8 :1 :1");
    CHECK_EQ(combined(), 5u);
    stop();
}

TEST(a_backlog_is_combined_although_it_has_long_runs_of_reads)
{
    start();
    gw->is_frozen[1] = true;
    say(0, "INCR b");
    pass(1);
    for (unsigned i = 0; i < 2; i++) {
        say_often(0, "GET c; GET d", 40);
        say(0, COUNT_BOTH);
    }
    pass(HOLD_MS);
    gw->is_frozen[1] = false;
    (void)await(0);
    CHECK_EQ(combined(), 162u);
    stop();
}

TEST(nothing_is_combined_below_the_level)
{
    start();
    gw->level = LEVEL_MANY_GROUPS - 1;
    CHECK_TEXT(reply_to(THREE_ROUNDS), ":1 :1 :1");
    CHECK_EQ(combined(), 0u);
    stop();
}

TEST(no_later_write_is_seen_before_an_earlier_one)
{
    start();
    gw->is_frozen[1] = true;
    say(0, THREE_ROUNDS);
    pass(SOON_MS);
    say(0, "INCR a");
    pass(SOON_MS);
    say(1, "GET a");
    say(2, "GET d");
    CHECK_TEXT(told(1), "$-1");
    pass(SOON_MS);
    CHECK_EQ(gw->clients[2].open, 1u);
    gw->is_frozen[1] = false;
    CHECK_TEXT(told(0), ":1 :1 :1 :1");
    stop();
}

TEST(returned_requests_go_before_those_that_came_meanwhile)
{
    start();
    CHECK_TEXT(reply_to("SET a #1048576"), "+OK"); /* Its reply dissolves the carrier. */
    say(0, "SET b 1; SET c 1; GET a");
    router_flush(gw->router);
    CHECK_TEXT(reply_to("INCR b"), "+OK +OK $1048576 :2");
    stop();
}

TEST(contended_transactions_scripts_and_pops_commit_together)
{
    start();
    say(0, "INCR b & INCR c & RPUSH d x");
    say(1, COUNT_BOTH);
    say(2, "BLPOP a d 0");
    say(3, "BLPOP a d 0");
    CHECK_TEXT(told(0), ":1:1:1");
    CHECK_EQ(combined(), 4u);
    CHECK_TEXT(told(1), ":2");
    CHECK_TEXT(told(2), "*2$1d$1x");
    CHECK_TEXT(told(3), "*-1");
    CHECK_EQ(txn_counts(gw->m).conflicts, 0u);
    stop();
}

/* ---- COMBINE-2 ------------------------------------------------------------------------------- */

static void check_protocols_and_databases(const char *pipeline, const char *two, const char *three)
{
    start();
    gw->clients[1].resp = 3;
    gw->clients[2].database = 5;
    say(0, pipeline);
    say(1, pipeline);
    say(2, pipeline);
    CHECK_TEXT(told(0), two);
    CHECK_TEXT(told(1), three);
    CHECK_TEXT(told(2), two);
    CHECK_EQ(combined(), 12u);
    stop();
}

TEST(each_member_keeps_its_protocol_database_and_errors)
{
    check_protocols_and_databases("INCR b; GET d; LPOP b; MGET a d",
                                  ":1 $-1 -WRONGTYPE *2$-1$-1",
                                  ":2 _ -WRONGTYPE *2__");
    check_protocols_and_databases(COUNT_BOTH "; GET d; EVAL error('x') 2 b c; LPOP b",
                                  ":1 $-1 -ERR -WRONGTYPE",
                                  ":2 _ -ERR -WRONGTYPE");
}

TEST(strict_and_watching_transactions_run_alone)
{
    start();
    gw->clients[1].is_strict = true;
    gw->clients[2].watch = &(struct txn_compare){.key = bytes_of_text("b"), .version = 99};
    say(0, "INCR b & INCR c");
    say(1, "INCR b & INCR c & LPOP c");
    say(2, "INCR b & INCR c");
    CHECK_TEXT(told(0), ":1:1");
    CHECK_TEXT(told(1), "-WRONGTYPE");
    CHECK_TEXT(told(2), "none");
    CHECK_TEXT(reply_to("MGET b c"), "*2$11$11");
    stop();
}

TEST(guards_versions_and_whole_databases_end_a_member)
{
    static const char *const others[] = {
        "FENCE lock 1 & INCR b",
        "OBJECT VERSION b",
        "DBSIZE",
        "DBSIZE & INCR b",
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        start();
        say(0, THREE_ROUNDS);
        (void)reply_to(others[i]);
        CHECK_EQ(combined(), 3u);
        stop();
    }
}

TEST(a_script_that_needs_to_be_alone_fails_no_other)
{
    static const char *const scripts[] = {
        "EVAL return\tredis.call('OBJECT','VERSION',KEYS[1]) 2 b c",
        "EVAL return\tredis.call('FENCE','lock',1) 2 b c",
        "EVAL return\tredis.call('DBSIZE') 2 b c",
    };
    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        start();
        say(0, COUNT_BOTH);
        say(1, scripts[i]);
        CHECK_TEXT(told(0), ":1");
        CHECK_EQ(told(1)[0] == '-', i == 1);
        CHECK_EQ(combined(), 0u);
        CHECK_EQ(dissolved(), 1u);
        stop();
    }
}

/* `beside` counts the bytes of other replies that come from the same place as that of GET a. */
static void check_replies_limit(const char *pipeline, size_t beside)
{
    for (size_t beyond = 0; beyond <= 1; beyond++) {
        char text[32];
        size_t size = TXN_COMBINED_REPLIES_BYTES - strlen("$1048000\r\n\r\n") - beside + beyond;
        start();
        (void)snprintf(text, sizeof text, "SET a #%zu", size);
        CHECK_TEXT(reply_to(text), "+OK");
        (void)snprintf(text, sizeof text, ":1 :1 $%zu", size);
        CHECK_TEXT(reply_to(pipeline), text);
        CHECK_EQ(dissolved(), beyond);
        stop();
    }
}

TEST(replies_beyond_the_limit_dissolve_a_carrier)
{
    check_replies_limit("INCR b; INCR c; GET a", 0);
    check_replies_limit(COUNT_BOTH "; INCR d; GET a", 2 * strlen(":1\r\n"));
}

TEST(a_pipeline_with_large_replies_dissolves_a_shared_carrier_only_once)
{
    start();
    CHECK_TEXT(reply_to("SET a #1048576"), "+OK");
    for (unsigned i = 0; i < 4; i++) {
        say(0, THREE_ROUNDS);
        say(1, "INCR f; INCR g; GET a");
        pass(HOLD_MS);
        CHECK_EQ(combined(), 3 * i);
    }
    stop();
}

TEST(a_paused_pipeline_lends_no_reads)
{
    start();
    router_pipeline_pause(gw->router, &gw->clients[0].pipeline, true);
    say(0, THREE_ROUNDS "; GET b");
    pass(SOON_MS);
    CHECK_EQ(gw->clients[0].open, 1u);
    router_pipeline_pause(gw->router, &gw->clients[0].pipeline, false);
    stop();
}

TEST(a_noloop_client_shares_no_carrier)
{
    start();
    gw->clients[1].pipeline.writer = 1;
    say(0, "MSET b 1 c 1");
    say(1, "MSET b 2 c 2");
    CHECK_TEXT(told(1), "+OK");
    CHECK(gw->writes_of[1] > 0);
    CHECK_EQ(combined(), 0u);
    stop();
}

TEST(a_noloop_pipeline_holds_up_no_other)
{
    start();
    gw->clients[1].pipeline.writer = 1;
    say(0, THREE_ROUNDS);
    say(1, "INCR f; INCR g; INCR h");
    say(2, THREE_ROUNDS);
    turn();
    CHECK_EQ(combined(), 9u);
    CHECK_EQ(gw->writes_of[1], 3u);
    stop();
}

/* ---- COMBINE-3 ------------------------------------------------------------------------------- */

TEST(a_full_disk_refuses_only_the_writes_that_need_it)
{
    start();
    CHECK_TEXT(reply_to("SET h 1"), "+OK");
    gw->groups[3].space = SHARD_SPACE_TO_FREE;
    say(0, THREE_ROUNDS);
    say(1, "INCR f; DEL h; INCR g; GET d");
    CHECK_TEXT(told(0), ":1 :1 -MISCONF");
    CHECK_TEXT(told(1), ":1 :1 :1 $-1");
    CHECK_EQ(dissolved(), 1u);
    stop();
}

TEST(an_unknown_outcome_is_told_and_nothing_runs_twice)
{
    start();
    gw->is_frozen[3] = true;
    say(0, "INCR b; GET c; INCR d; MGET b c; INCR b & INCR c");
    pass(TIMEOUT_MS + OVERDUE_MS);
    gw->is_frozen[3] = false;
    CHECK_TEXT(told(0), "-UNKNOWNRESULT -CLUSTERDOWN -UNKNOWNRESULT -CLUSTERDOWN -UNKNOWNRESULT");
    CHECK_TEXT(reply_to("MGET b c d"), "*3$12$11$11");
    stop();
}

static void check_kill(bool does_other_leave)
{
    start();
    say(0, COUNT_BOTH);
    say(1, COUNT_BOTH "; " ENDLESS);
    pass(SCRIPT_KILL_AGE_MS + 5);
    CHECK(scripts_kill(&gw->scripts, false));
    if (does_other_leave) {
        drop(0);
    }
    pass(SOON_MS);
    CHECK_EQ(gw->clients[1].open, 0u);
    CHECK_TEXT(told(1) + strlen(":1 "), "-ERR");
    CHECK_TEXT(told(0), does_other_leave ? "none" : ":1");
    stop();
}

TEST(a_killed_script_does_not_run_again)
{
    check_kill(false);
}

TEST(a_kill_is_not_lost_when_another_member_leaves)
{
    check_kill(true);
}

TEST(a_killed_script_gets_no_reply_of_another_member)
{
    start();
    CHECK_TEXT(reply_to("SET a #1048550"), "+OK"); /* The error takes the replies over the limit. */
    say(0, "INCR b & GET a");
    say(1, ENDLESS);
    pass(2 * SCRIPT_KILL_AGE_MS);
    CHECK(scripts_kill(&gw->scripts, false));
    CHECK_TEXT(told(1), "-ERR");
    stop();
}

TEST(a_kill_is_not_lost_when_the_carrier_meets_a_conflict)
{
    start();
    CHECK_TEXT(reply_to("SETRANGE d 2000000 x"), ":2000001");
    say(0, COUNT_BOTH);
    say(1, "EVAL redis.call('GET','a')\treturn\tredis.call('GETRANGE','d',-1,-1) 2 b d");
    gw->is_frozen[4] = true;
    pass(SOON_MS);
    say(2, "SETRANGE d 2000000 y");
    (void)await(2);
    gw->is_frozen[3] = true; /* The script will wait for a page of the changed value. */
    gw->is_frozen[4] = false;
    pass(SCRIPT_KILL_AGE_MS);
    CHECK(scripts_kill(&gw->scripts, false));
    gw->is_frozen[3] = false;
    CHECK_TEXT(told(1), "-ERR");
    CHECK_TEXT(told(0), ":1");
    stop();
}

/* ---- COMBINE-4 ------------------------------------------------------------------------------- */

TEST(a_client_that_leaves_while_gathering_takes_no_job)
{
    start();
    gw->is_frozen[1] = true;
    say(0, "RPUSH b job & INCR d");
    pass(2);
    say(1, "BLPOP b c 0");
    say(2, "BLPOP b c 0");
    pass(2);
    CHECK_EQ(combiner_counts(gw->combiner).gathering, 1u);
    drop(1);
    gw->is_frozen[1] = false;
    CHECK_TEXT(told(1), "none");
    CHECK_TEXT(told(2), "*2$1b$3job");
    stop();
}

TEST(a_client_that_leaves_is_in_no_further_attempt)
{
    start();
    hold("b");
    for (unsigned i = 0; i < 3; i++) {
        say(i, "INCR b & INCR c");
    }
    router_flush(gw->router);
    drop(1);
    pass(SOON_MS);
    gw->is_frozen[4] = false;
    CHECK_TEXT(told(1), "none");
    CHECK_TEXT(told(2), ":3:2");
    CHECK_EQ(combined(), 2u);
    stop();
}

TEST(a_reply_may_drop_any_member)
{
    for (unsigned victim = 0; victim < 3; victim++) {
        start();
        gw->clients[1].victim = &gw->clients[victim];
        for (unsigned i = 0; i < 3; i++) {
            say(i, THREE_ROUNDS "; DBSIZE");
        }
        CHECK(strstr(told(victim), "none") != NULL);
        CHECK_EQ(combined(), 9u);
        stop();
    }
}

/* ---- COMBINE-5 ------------------------------------------------------------------------------- */

TEST(a_group_without_a_leader_holds_up_only_its_own_clients)
{
    start();
    world_lose(&gw->groups[4]);
    say(1, "INCR f; INCR g; INCR a");
    say(2, "INCR j; INCR k; MSET l 1 e 1");
    say(0, THREE_ROUNDS);
    CHECK_EQ(await(0), 1u);
    world_win(&gw->groups[4]);
    router_leader_changed(gw->router, 4);
    stop();
}

TEST(a_leader_that_is_lost_while_members_gather_fails_no_other)
{
    start();
    gw->is_frozen[1] = true;
    say(2, THREE_ROUNDS);
    pass(1);
    say(1, "INCR f; INCR g; INCR a");
    say(0, THREE_ROUNDS);
    pass(1);
    world_lose(&gw->groups[4]);
    gw->is_frozen[1] = false;
    CHECK(await(0) < SOON_MS);
    CHECK_TEXT(told(0), ":2 :2 :2");
    world_win(&gw->groups[4]);
    router_leader_changed(gw->router, 4);
    stop();
}

TEST(a_group_whose_vote_is_late_joins_no_further_carrier)
{
    static const char *const first[] = {"INCR j; INCR k; INCR e", "MSET f 0 e 1"};
    for (size_t i = 0; i < sizeof first / sizeof first[0]; i++) {
        start();
        gw->is_frozen[4] = true;
        say(2, first[i]);
        pass(1);
        say(1, "INCR f; INCR g; INCR a");
        say(0, THREE_ROUNDS);
        CHECK(await(0) < HOLD_MS + SOON_MS);
        CHECK_TEXT(told(0), ":1 :1 :1");
        gw->is_frozen[4] = false;
        CHECK_TEXT(told(1), ":1 :1 :1");
        say(1, "INCR f; INCR g; INCR a");
        CHECK_EQ(await(1), 1u);
        stop();
    }
}

TEST(an_overdue_carrier_that_has_not_asked_all_groups_needs_no_answer)
{
    start();
    hold("b");
    say(1, "INCR b; INCR g; INCR b");
    say(0, "INCR c; INCR d; INCR c");
    pass(SOON_MS);
    gw->is_frozen[1] = true;
    CHECK(await(0) < OVERDUE_MS);
    CHECK_TEXT(told(0), ":1 :1 :2");
    memset(gw->is_frozen, 0, sizeof gw->is_frozen);
    CHECK_TEXT(told(1), ":2 :1 :3");
    stop();
}

TEST(a_key_that_stays_locked_fails_no_other_member)
{
    static const char *const stuck[] = {"INCR b & INCR c", COUNT_BOTH};
    for (size_t i = 0; i < sizeof stuck / sizeof stuck[0]; i++) {
        start();
        hold("b");
        say(1, stuck[i]);
        say(0, "INCR c & INCR d");
        pass(OVERDUE_MS - 1);
        CHECK_EQ(dissolved(), 0u);
        CHECK(await(0) < SOON_MS);
        CHECK_TEXT(told(0), ":1:1");
        stop();
    }
}

TEST(an_overdue_carrier_enters_no_further_lock_queue)
{
    start();
    gw->level = LEVEL_PIPELINES - 1;
    hold("c");
    say(1, "INCR b & INCR c");
    say(0, "INCR b & INCR d");
    while (txn_counts(gw->m).conflicts < 3) {
        pass(1);
    }
    turn();                  /* The ABORTs arrive. */
    gw->is_frozen[1] = true; /* Its next yes will come before the CHECK. */
    pass(OVERDUE_MS);
    gw->is_frozen[1] = false;
    pass(SOON_MS);
    CHECK_EQ(dissolved(), 1u);
    stop();
}

TEST(pipelines_wait_only_briefly_for_a_stuck_carrier)
{
    start();
    gw->is_frozen[4] = true;
    say(1, "INCR f; INCR g; INCR a");
    pass(1);
    say(0, THREE_ROUNDS);
    CHECK_EQ(await(0), HOLD_MS + 1); /* Its keys add a millisecond. */
    stop();
}

TEST(a_long_line_on_a_slow_node_stays_combined)
{
    start();
    for (unsigned i = 0; i < CLIENTS; i++) {
        say_often(i, THREE_ROUNDS, 400); /* No two of these fit into one carrier. */
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        gw->is_frozen[1] = true;
        pass(2 * HOLD_MS);
        gw->is_frozen[1] = false;
        (void)await(i);
    }
    CHECK_EQ(dissolved(), 0u);
    CHECK_EQ(txn_counts(gw->m).conflicts, 0u);
    stop();
}

/* ---- COMBINE-6 ------------------------------------------------------------------------------- */

TEST(after_a_conflict_a_carrier_waits_only_in_its_first_group)
{
    start();
    gw->level = LEVEL_PIPELINES - 1;
    hold("b");
    say(0, "MSET b 1 c 1 d 1");
    say(1, "MSET b 2 c 2 d 2");
    pass(SOON_MS);
    CHECK_EQ(prepared_in(2) + prepared_in(3), 0u);
    gw->is_frozen[2] = true;
    gw->is_frozen[4] = false;
    pass(SOON_MS);
    CHECK_EQ(prepared_in(3), 1u);
    stop();
}

TEST(after_two_more_conflicts_it_waits_in_every_group)
{
    start();
    gw->level = LEVEL_PIPELINES - 1;
    hold("c");
    say(0, "MSET b 1 c 1 d 1");
    say(1, "MSET b 2 c 2 d 2");
    pass(HOLD_MS);
    CHECK_EQ(txn_counts(gw->m).conflicts, 3u);
    gw->is_frozen[4] = false;
    CHECK_TEXT(told(1), "+OK");
    CHECK_EQ(combined(), 2u);
    stop();
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* Returns how many requests the first carrier answers, of a pipeline with a repeated rest. */
static uint64_t first_carried(const char *head, const char *rest, unsigned times)
{
    start();
    say(0, head);
    say_often(0, rest, times);
    while (gw->clients[0].told.size == 0) {
        pass(1);
    }
    uint64_t count = combined();
    CHECK(strstr(told(0), " -") == NULL);
    stop();
    return count;
}

TEST(limits_of_rounds_runs_and_reads)
{
    CHECK_EQ(first_carried("INCR b; INCR c", "INCR c", 1), 0u);
    CHECK_EQ(first_carried("INCR b; INCR c", "INCR b", 1), 3u);
    CHECK_EQ(first_carried(THREE_ROUNDS, "INCR a", 65), 3u + 64);
    CHECK_EQ(first_carried(THREE_ROUNDS, "GET a", 33), 3u + 32);
    CHECK_EQ(first_carried(COUNT_BOTH, "INCR a", 33), 1u + 32);
}

TEST(limits_of_keys_and_commands)
{
    CHECK_EQ(first_carried("INCR a", "INCR b; INCR c", 1024), 2048u);
    CHECK_EQ(first_carried(COUNT_BOTH, COUNT_BOTH, 256), 256u);
    CHECK_EQ(first_carried("BLPOP a b c d 0", "BLPOP a b c d e 0", 204), 205u); /* 1,024 keys */
    CHECK_EQ(first_carried("BLPOP a b c d e 0", "BLPOP a b c d e 0", 204), 204u);
}

/* Returns the size of a value with which the encoded `SET b value` has so many bytes. */
static size_t value_for(size_t bytes)
{
    const struct bytes args[] = {{.size = 1}, {.size = bytes}};
    return 2 * bytes - entry_command_size(args, 2);
}

TEST(limits_of_bytes)
{
    char head[64];
    char rest[64];
    size_t most = value_for(64 * KIB);
    size_t half = value_for(32 * KIB);
    for (size_t beyond = 0; beyond <= 1; beyond++) {
        (void)snprintf(rest, sizeof rest, "SET a #%zu", most + beyond);
        CHECK_EQ(first_carried(THREE_ROUNDS, rest, 1), 4 - beyond);
        (void)snprintf(head, sizeof head, "SET b #%zu; SET c #%zu", half, half + beyond);
        (void)snprintf(rest, sizeof rest, "SET a #%zu", most);
        CHECK_EQ(first_carried(head, rest, 15), 17 - beyond);
    }
    CHECK_EQ(first_carried(THREE_ROUNDS, "MSET a #65536 b 1", 1), 3u);
}
