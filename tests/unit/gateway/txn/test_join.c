/* These tests show the rules JOIN-1 to JOIN-4, with the real router and real shards. */
#include "combine_world.h"

/* Scripts have tabs in place of spaces. */
#define COUNT "EVAL return\tredis.call('INCR',KEYS[1]) 1 "
#define COUNT_THEN(rest) "EVAL local\tn=redis.call('INCR',KEYS[1])" rest "\treturn\tn 1 "
#define LONG COUNT_THEN("for\ti=1,2e6\tdo\tend")
#define SOON_MS 30u

static struct shard_world *group;

static void begin(void)
{
    start();
    group = &gw->groups[1];
}

static void check_one_round(const char *pipeline, const char *replies)
{
    say(0, pipeline);
    CHECK_EQ(await(0), 1u);
    CHECK_TEXT(told(0), replies);
}

/* Lets the leader propose the first round, but nothing is committed. */
static void propose(const char *pipeline)
{
    say(0, pipeline);
    router_flush(gw->router);
    world_turn(group);
}

/* The entries stay, but the leader forgets who has asked for them. */
static void elect_again(void)
{
    shard_replica_events()->leadership(group->shard, true);
    world_apply_all(group);
}

/* ---- JOIN-1 ---------------------------------------------------------------------------------- */

TEST(any_mix_for_one_group_takes_one_round)
{
    begin();
    check_one_round("GET b; SET b 1;" COUNT "b; INCR b & INCR f; GET b & GET f;" COUNT "b; DEL b",
                    "$-1 +OK :2 :3:1 $13$11 :4 :1");
    check_one_round("HSET j x 1; HGETALL j; INCR j; HSET j x 2; HGETALL j",
                    ":1 *2$1x$11 -WRONGTYPE :0 *2$1x$12");
    say_often(0, "INCR n; SMEMBERS b;" COUNT "n", 100);
    CHECK_EQ(await(0), 1u);
    stop();
}

TEST(inexact_reads_and_scripts_without_keys_are_joined_too)
{
    begin();
    check_one_round("EVAL return(7) 0; INCR b; GEODIST f x y; EVAL return(8) 0; INCR b",
                    ":7 :1 $-1 :8 :2");
    CHECK_TEXT(reply_to("INCR b; EVAL return\tredis.call('INCR','c') 0; INCR b"), ":3 :1 :4");
    CHECK_TEXT(reply_to("EVAL return(7) 0; EVAL return(8) 0"), ":7 :8");
    stop();
}

TEST(below_the_level_only_scripts_are_joined)
{
    begin();
    gw->level = LEVEL_PIPELINES - 1;
    say(0, "SET b 1;" COUNT "b;" COUNT "b; INCR b");
    CHECK_EQ(await(0), 3u);
    CHECK_TEXT(told(0), "+OK :2 :3 :4");
    CHECK_TEXT(reply_to(COUNT "b;" LONG "b;" COUNT "b"), ":5 :6 :7");
    stop();
}

TEST(a_failed_compare_repeats_all_in_their_order)
{
    begin();
    say(1, "SET b 10"); /* No script has come yet, so the leader does not note its key. */
    CHECK_TEXT(reply_to("GET f;" COUNT "b; INCR f; INCR b"), "$-1 :11 :1 :12");
    stop();
}

TEST(an_unknown_outcome_is_that_of_each_write)
{
    begin();
    gw->is_frozen[1] = true;
    propose("INCR b; GET b;" COUNT "b");
    pass(TIMEOUT_MS + SOON_MS);
    gw->is_frozen[1] = false;
    CHECK_TEXT(told(0), "-UNKNOWNRESULT -CLUSTERDOWN -UNKNOWNRESULT");
    CHECK_TEXT(reply_to("INCR b"), ":3");
    stop();
}

TEST(nothing_is_sent_again_for_a_client_that_is_gone)
{
    begin();
    say(1, "INCR b;" COUNT "b");
    router_flush(gw->router);
    drop(1);
    elect_again();
    CHECK_TEXT(told(1), "none none");
    CHECK_TEXT(reply_to("GET b"), "$-1");
    stop();
}

static enum shard_space nearly_full(void *owner, uint32_t number)
{
    (void)owner;
    (void)number;
    return SHARD_SPACE_TO_FREE;
}

TEST(full_disks_refuse_only_the_writes_that_need_space)
{
    begin();
    CHECK_TEXT(reply_to("SET b 1"), "+OK");
    group->shard->options.space = nearly_full;
    CHECK_TEXT(reply_to("GET b;" COUNT "b; GET b; DEL b; GET b"), "$11 -MISCONF $11 :1 $-1");
    stop();
}

/* ---- JOIN-2 ---------------------------------------------------------------------------------- */

TEST(a_request_that_must_run_alone_does_so_once_and_in_its_place)
{
    begin();
    CHECK_TEXT(reply_to("INCR b;" LONG "b; INCR b"), ":1 :2 :3");
    CHECK_TEXT(reply_to("INCR b;" COUNT_THEN("redis.call('INCR','c')") "b; INCR b"), ":4 :5 :6");
    CHECK_TEXT(reply_to("INCR b;" COUNT_THEN("string.rep('x',1e10)") "b; INCR b"), ":7 -ERR :8");
    stop();
}

TEST(no_cut_divides_a_transaction)
{
    begin();
    CHECK_TEXT(reply_to("INCR b; INCR b & " LONG "b; INCR b"), ":1 :2:3 :4");
    stop();
}

TEST(a_strict_transaction_is_not_joined)
{
    begin();
    say(0, COUNT "b");
    gw->clients[0].is_strict = true;
    CHECK_TEXT(reply_to("INCR b & LPOP b; GET b"), ":1 -WRONGTYPE $11");
    stop();
}

/* ---- JOIN-3 ---------------------------------------------------------------------------------- */

TEST(reads_of_any_size_outlast_their_leader_and_see_no_later_write)
{
    static const char *const cases[][2] = {
        {"SET f #100", ":1 $100 :1 :2"},
        {"SET f #100000", ":1 $100000 :1 :2"},
        {"SET f #300000", ":1 $300000 :1 :2"},
        {"SET f #1048576", ":1 $1048576 :1 :2"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin();
        CHECK_TEXT(reply_to(cases[i][0]), "+OK");
        propose(COUNT "b; GET f; DEL f; INCR b");
        elect_again();
        CHECK_TEXT(told(0), cases[i][1]);
        stop();
    }
}

TEST(long_replies_behind_the_last_write_stay_out_of_the_log)
{
    begin();
    CHECK_TEXT(reply_to("SET f #100000"), "+OK");
    check_one_round("INCR b; GET f; GET f", ":1 $100000 $100000");
    CHECK(group->replica.entries[group->replica.index_last].size < KIB);
    check_one_round("GET f; INCR b; GET f; DEL f", "$100000 :2 $100000 :1");
    stop();
}

TEST(a_write_whose_own_reply_is_too_long_goes_by_itself)
{
    begin();
    CHECK_TEXT(reply_to("SET f #300000"), "+OK");
    CHECK_TEXT(reply_to(COUNT "b; GETDEL f; INCR b"), ":1 $300000 :2");
    stop();
}

TEST(no_read_is_joined_for_a_client_that_takes_no_replies)
{
    begin();
    router_pipeline_pause(gw->router, &gw->clients[0].pipeline, true);
    say(0, "INCR b;" COUNT "b; GET b; INCR b");
    pass(SOON_MS);
    CHECK_EQ(gw->clients[0].open, 2u);
    router_pipeline_pause(gw->router, &gw->clients[0].pipeline, false);
    CHECK_TEXT(told(0), ":1 :2 $12 :3");
    stop();
}

/* ---- JOIN-4 ---------------------------------------------------------------------------------- */

TEST(a_locked_key_holds_up_only_its_request_and_the_later_ones)
{
    begin();
    gw->is_frozen[4] = true;
    say(1, "INCR f & INCR m");
    pass(SOON_MS);
    say(0, COUNT "b; INCR f; INCR b");
    pass(TIMEOUT_MS / 4);
    CHECK_EQ(gw->clients[0].open, 2u);
    gw->is_frozen[4] = false;
    CHECK_TEXT(told(0), ":1 :2 :2");
    stop();
}

static void refresh_in_vain(void *owner, uint64_t number, bool is_for_leader)
{
    (void)owner;
    (void)number;
    (void)is_for_leader;
}

TEST(a_function_is_refused_for_certain_while_the_libraries_cannot_be_read)
{
    struct functions functions = {.refresh = refresh_in_vain};
    list_init(&functions.waiters);
    begin();
    gw->scripts.functions = &functions;
    gw->scripts.time_limit_ms += SOON_MS; /* A distant leader gives up later than the gateway. */
    CHECK_TEXT(reply_to("INCR b; FCALL f 1 b; INCR b"), ":1 -CLUSTERDOWN :2");
    CHECK_TEXT(reply_to("FCALL f 2 b c"), "-CLUSTERDOWN");
    stop();
}
