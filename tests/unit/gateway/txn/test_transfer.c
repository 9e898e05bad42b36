/* RENAME has the pages of a large object staged in their new group (PIECE-9, PIECE-10). */
#include "combine_world.h"
#include "gateway/txn/internal.h"
#include "shard/txn/internal.h"

#define MOMENTS 24u
#define CHORES_MS 250u

/* The list is in group 1, and each of its pages fills a piece. */
static void start_with_list(void)
{
    start();
    CHECK_TEXT(reply_to("RPUSH n first #3000 #3000 #3000 #3000 #3000 last; SET a old"), ":7 +OK");
    gw->m->options.piece_keys = 2;
}

static void audit_and_stop(void)
{
    pass(CHORES_MS);
    for (uint32_t g = 1; g <= GROUPS; g++) {
        CHECK_EQ(shard_page_counts(gw->groups[g].shard).garbage, 0u);
        CHECK(shard_audit_pages(gw->groups[g].shard));
    }
    stop();
}

/* Returns the most pages that were staged in the group of key a. */
static uint64_t check(const char *pipeline, const char *replies)
{
    uint64_t most = 0;
    start_with_list();
    say(0, pipeline);
    while (gw->clients[0].open > 0) {
        pass(1);
        uint64_t staged = shard_page_counts(gw->groups[4].shard).garbage;
        CHECK(staged == 0 || shard_audit_pages(gw->groups[4].shard));
        most = staged > most ? staged : most;
    }
    CHECK_TEXT(told(0), replies);
    audit_and_stop();
    return most;
}

TEST(pages_are_staged_only_for_an_object_that_stays_in_another_group)
{
    CHECK_EQ(check("RENAME n a; LPOS a last; EXISTS n", "+OK :6 :0"), 5u);
    CHECK_EQ(check("RENAMENX n e; LPOS e last", ":1 :6"), 5u);
    CHECK_EQ(check("RENAMENX n a; GET a", ":0 $3old"), 0u);
    CHECK_EQ(check("RENAME n a & DEL a", "+OK:1"), 0u);
    CHECK_EQ(check("RENAME n a & RENAME a c; LPOS c last", "+OK+OK :6"), 0u);
    CHECK_EQ(check("RENAME n a & RENAME a n; LPOS n last", "+OK+OK :6"), 0u);
}

TEST(the_transaction_may_use_the_object_before_and_after)
{
    (void)check("LPUSH n #3000 x & RENAME n a & RPUSH a #3000 y & LPOS a last; LPOS a y; LPOP a",
                ":9+OK:11:8 :10 $1x");
    (void)check("RENAME n a & RENAME a e & COPY e c; LPOS e last; LPOS c last", "+OK+OK:1 :6 :6");
    (void)check("COPY n c & RENAME c a; LPOS a last", ":1+OK :6");
    (void)check("RENAME n b; RENAME b a; LPOS a last", "+OK +OK :6");
    (void)check("EVAL redis.call('RENAME','n','a')return(redis.call('LPOS','a','last')) 2 n a",
                ":6");
}

TEST(within_a_group_no_page_passes_the_gateway)
{
    start_with_list();
    uint64_t before = gw->groups[1].stats.pages_read;
    CHECK_TEXT(reply_to("RENAME n b & RENAME a c"), "+OK+OK");
    CHECK_EQ(gw->groups[1].stats.pages_read, before);
    CHECK_TEXT(reply_to("LPOS b last"), ":6");
    audit_and_stop();
}

TEST(a_write_to_the_source_is_not_lost)
{
    for (unsigned moment = 0; moment < MOMENTS; moment++) {
        start_with_list();
        say(0, "RENAME n a");
        pass(moment);
        say(1, "LSET n 0 other");
        bool is_before = strcmp(told(1), "+OK") == 0;
        CHECK_TEXT(reply_to("LINDEX a 0"), is_before ? "+OK $5other" : "+OK $5first");
        audit_and_stop();
    }
}

TEST(a_client_that_leaves_leaks_no_page)
{
    for (unsigned moment = 0; moment < MOMENTS; moment++) {
        start_with_list();
        say(1, "RENAME n e");
        pass(moment);
        drop(1);
        CHECK_TEXT(reply_to("EXISTS n e"), ":1");
        audit_and_stop();
    }
}

/* The source may be newer than a flush whose COMMIT reaches the other group late. */
TEST(a_flush_of_staged_pages_makes_the_transfer_start_over)
{
    for (unsigned moment = 0; moment < MOMENTS; moment++) {
        start_with_list();
        struct shard *s = gw->groups[4].shard;
        say(0, "RENAME n e");
        pass(moment);
        if (shard_page_counts(s).garbage > 0 && !participant_has_locks(s->state.participant, 0)) {
            shard_view_begin(s, &s->apply.view, 0);
            view_flush(&s->apply.view.base);
        }
        CHECK_TEXT(reply_to("LPOS e last"), "+OK :6");
        audit_and_stop();
    }
}
