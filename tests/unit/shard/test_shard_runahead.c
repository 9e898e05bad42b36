/* Tests that locks and znodes are served while a backlog waits to be applied (AHEAD-1 to AHEAD-8).
 */
#include "base/env/shares.h"
#include "shard/runahead/parts.h"
#include "znodes_world.h"

#define SOON_MS (RUNAHEAD_AFTER_MS + 3 * STEP_MS)

static struct ask slow;

static void wait_ms(uint64_t ms)
{
    for (uint64_t i = 0; i < ms / STEP_MS; i++) {
        world_confirm(here);
        pass(here, STEP_MS);
    }
}

/* Apply stands still in front of a data command, while the entries behind it commit. */
static void stall(void)
{
    here->replica.is_held = true;
    ask(here, &slow, "SET slow 1");
    wait_ms(SOON_MS);
}

static void catch_up(void)
{
    check_reply(&slow, NULL);
    here->replica.is_full = false;
    replica_resume(&here->replica);
    wait_ms(SOON_MS);
    check_reply(&slow, OK);
    CHECK(here->shard->runahead == NULL);
}

static uint64_t begin_with_holder(void)
{
    begin_on(NULL, 0, LEVEL_NEWEST);
    return take(here, "a", "me", 0).token;
}

static struct ask *soon(struct ask *a, const char *name, struct lock_request r)
{
    ask_lock(here, a, name, r);
    wait_ms(SOON_MS);
    return a;
}

static struct lock_stub renewal(uint64_t session, uint64_t version)
{
    struct ask a;
    struct buf items = buf_empty(KIB);
    lock_stub_append(&items, &(struct lock_stub){.number = session, .version = version});
    soon(&a, NULL, (struct lock_request){LOCK_RENEW, .items = buf_bytes(&items)});
    buf_deinit(&items);
    return stub_of(&a);
}

static void elect_anew(void)
{
    world_lose(here);
    here->replica.barrier = here->replica.index_last;
    world_win(here);
    check_verdict(&slow, SHARD_LOST);
    ask(here, &slow, "SET slow 1");
}

TEST(a_lease_is_renewed_and_ends_behind_a_backlog)
{
    struct ask a;
    uint64_t token = begin_with_holder();
    stall();
    here->replica.is_full = true;
    for (unsigned i = 0; i < 5; i++) {
        check_reply(soon(&a, "a", of_holder(LOCK_EXTEND, token, 0)), ":1000\r\n");
        wait_ms(TTL_MS / 2);
    }
    check_reply(soon(&a, "a", wish("you", 0)), NIL);
    wait_ms(TTL_MS / 2);
    uint64_t next = stub_of(soon(&a, "a", wish("me", 0))).token;
    CHECK(next > token && here->stats.locks_lost == 1);
    check_reply(soon(&a, "a", of_holder(LOCK_EXTEND, next, 2000)), ":2000\r\n");
    catch_up();
    CHECK(here->stats.locks_granted == 2 && here->stats.locks_lost == 1);
    wait_ms(2000 - 3 * SOON_MS);
    CHECK(is_held(here, "a"));
    wait_ms(2 * SOON_MS);
    CHECK(!is_held(here, "a"));
    end();
}

TEST(a_session_begins_writes_and_ends_behind_a_backlog)
{
    struct changes feed;
    changes_init(&feed);
    begin_on(NULL, 0, LEVEL_NEWEST);
    shard_watch_znodes(here->shard, &feed);
    stall();
    struct zk_order c = connect_to(0);
    check_done(creation(&c, "/e", ZK_MODE_EPHEMERAL));
    wait_ms(TTL_MS / 2);
    CHECK_EQ(renewal(c.session, c.version).left_ms, TTL_MS);
    wait_ms(TTL_MS - 2 * SOON_MS);
    CHECK_EQ(count_nodes(), 1);
    wait_ms(2 * SOON_MS);
    CHECK_EQ(count_nodes(), 0);
    size_t told = feed.records.size;
    catch_up();
    CHECK(told > 0 && feed.records.size == told);
    end();
    changes_deinit(&feed);
}

/* Apply ensures that it repeats the replies, although the limit is another one by then (MEM-8). */
TEST(both_lanes_take_the_memory_of_locks_from_the_entry)
{
    struct ask a;
    uint64_t token = begin_with_holder();
    stall();
    here->shard->env->memory.least_bytes = MEMORY_BYTES_MIN;
    shard_allow_locks(here->shard, 0);
    check_reply(soon(&a, "b", wish("me", 0)),
                "-ERR there is no room for more holders, waiters and sessions " MEMORY_HINT "\r\n");
    CHECK_EQ(stub_of(soon(&a, "a", wish("me", 0))).token, token);
    CHECK_EQ(run_order(hello(0)).verdict, ZK_VERDICT_NO_MEMORY);
    shard_allow_locks(here->shard, MIB);
    CHECK(stub_of(soon(&a, "c", wish("me", 0))).token > token);
    here->shard->env->memory.least_bytes = 0;
    catch_up();
    CHECK(!is_held(here, "b") && is_held(here, "c"));
    end();
}

TEST(a_fence_in_the_backlog_sees_the_holder_of_its_place)
{
    struct ask a, fence;
    struct work k;
    uint64_t token = begin_with_holder();
    stall();
    work_init(&k);
    work_add_all(&k, with("FENCE a #", token));
    ask_work(here, &fence, COMMAND_ID_EXEC, &k, 0);
    check_reply(soon(&a, "a", of_holder(LOCK_RELEASE, token, 0)), ":1\r\n");
    catch_up();
    check_answer(&fence, TXN_STATE_COMMITTED, OK);
    work_deinit(&k);
    end();
}

TEST(a_new_leader_frees_only_locks_that_no_inherited_vote_fences)
{
    struct ask a, vote;
    uint64_t token = begin_with_holder();
    uint64_t other = take(here, "b", "me", 0).token;
    stall();
    struct work k;
    work_init(&k);
    k.participants[0] = ZK_GROUP;
    work_add_all(&k, with("FENCE a #", token));
    ask_work(here, &vote, COMMAND_ID_TXNPREPARE, &k, 1);
    work_deinit(&k);
    wait_ms(SOON_MS);
    elect_anew();
    check_verdict(&vote, SHARD_LOST);
    check_reply(soon(&a, "b", of_holder(LOCK_RELEASE, other, 0)), ":1\r\n");
    check_reply(soon(&a, "a", of_holder(LOCK_RELEASE, token, 0)), NULL);
    catch_up();
    check_order(here, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    check_reply(&a, ":1\r\n");
    end();
}

TEST(a_watermark_in_the_backlog_cancels_a_later_copy)
{
    struct ask a, b;
    begin_on(NULL, 0, LEVEL_NEWEST);
    struct zk_order c = connect_to(0);
    stall();
    struct request_id given_up = {NODE, START_NUMBER, ++here->sequence};
    here->watermark = given_up.sequence;
    ask(here, &b, "SET k v");
    here->watermark = 0;
    send_as(&a, creation(&c, "/n", ZK_MODE_PLAIN), given_up);
    wait_ms(SOON_MS);
    CHECK(a.is_done);
    expect_error(here, &a, "came too late");
    catch_up();
    check_reply(&b, OK);
    end();
}

TEST(a_gateway_that_is_closed_in_the_backlog_writes_nothing_more)
{
    struct ask a, close;
    struct buf order = buf_empty(KIB);
    begin_on(NULL, 0, LEVEL_NEWEST);
    struct zk_order c = connect_to(0);
    stall();
    txn_order_append(&order, &(struct txn_order){.id = {.node = NODE + 1, .start_number = 1}});
    ask_internal(here, &close, COMMAND_ID_TXNCLOSE, buf_bytes(&order), (struct request_id){0}, 0);
    send_as(&a, creation(&c, "/n", ZK_MODE_PLAIN), (struct request_id){NODE + 1, 1, 1});
    wait_ms(SOON_MS);
    CHECK(a.is_done);
    expect_error(here, &a, "came too late");
    catch_up();
    CHECK(close.is_done);
    buf_deinit(&close.reply);
    buf_deinit(&order);
    end();
}

TEST(a_new_leader_changes_no_znode_behind_an_inherited_cut)
{
    struct ask a, vote;
    struct work k;
    begin_on(NULL, 0, LEVEL_NEWEST);
    struct zk_order c = connect_to(0);
    stall();
    work_init(&k);
    k.participants[0] = ZK_GROUP;
    work_add_all(&k, "DOUGONG CUT 1");
    ask_work(here, &vote, COMMAND_ID_TXNPREPARE, &k, 1);
    work_deinit(&k);
    wait_ms(SOON_MS);
    elect_anew();
    check_verdict(&vote, SHARD_LOST);
    send_order(&a, creation(&c, "/n", ZK_MODE_PLAIN));
    wait_ms(SOON_MS);
    CHECK(!a.is_done && count_nodes() == 0);
    replica_resume(&here->replica);
    wait_ms(SOON_MS);
    check_order(here, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    CHECK_EQ(await_answer(&a).verdict, ZK_VERDICT_DONE);
    check_reply(&slow, OK);
    end();
}

TEST(an_urgent_write_passes_only_those_of_other_connections)
{
    struct ask a, set, release;
    uint64_t token = begin_with_holder();
    stall();
    here->replica.is_full = true;
    struct buf argument = buf_empty(KIB);
    struct lock_request request = of_holder(LOCK_RELEASE, token, 0);
    lock_request_append(&argument, &request);
    lock_name_append(&argument, bytes_of_text("a"));
    here->order_token = 5;
    ask(here, &set, "SET k v");
    ask_internal(here,
                 &release,
                 COMMAND_ID_LOCKFREE,
                 buf_bytes(&argument),
                 (struct request_id){0},
                 5);
    here->order_token = 0;
    check_reply(soon(&a, "a", wish("you", 0)), NIL);
    catch_up();
    check_reply(&set, OK);
    check_reply(&release, ":1\r\n");
    buf_deinit(&argument);
    end();
}

TEST(the_reads_of_a_run_stay_in_one_lane)
{
    struct ask first, second, third, fourth;
    struct buf argument = buf_empty(KIB);
    struct lock_request request = of_holder(LOCK_EXTEND, begin_with_holder(), 0);
    lock_request_append(&argument, &request);
    lock_name_append(&argument, bytes_of_text("a"));
    stall();
    ask_internal(here,
                 &first,
                 COMMAND_ID_LOCKREAD,
                 buf_bytes(&argument),
                 (struct request_id){0},
                 5);
    here->order_token = 5;
    ask(here, &second, "GET slow");
    here->order_token = 6;
    ask(here, &third, "GET slow");
    ask_internal(here,
                 &fourth,
                 COMMAND_ID_LOCKREAD,
                 buf_bytes(&argument),
                 (struct request_id){0},
                 6);
    wait_ms(SOON_MS);
    check_reply(&first, ":1000\r\n");
    check_verdict(&second, SHARD_FULL);
    CHECK(!third.is_done && !fourth.is_done);
    catch_up();
    check_reply(&third, "$1\r\n1\r\n");
    check_verdict(&fourth, SHARD_FULL);
    buf_deinit(&argument);
    end();
}

TEST(a_barrier_stays_out_of_the_log_until_the_backlog_is_gone)
{
    struct ask a;
    uint64_t token = begin_with_holder();
    stall();
    uint64_t barrier = shard_gather_level(here->shard, LEVEL_NEWEST);
    wait_ms(SOON_MS);
    CHECK(shard_may_delay(here->shard));
    CHECK_EQ(here->stats.holds[HOLD_BARRIER], 1);
    check_reply(soon(&a, "a", of_holder(LOCK_RELEASE, token, 0)), ":1\r\n");
    catch_up();
    CHECK(here->shard->proposals.applied >= barrier);
    end();
}

TEST(the_vote_of_a_backup_in_a_backlog_holds_the_tree_only_until_it_lapses)
{
    struct ask vote, a;
    struct work k;
    begin_on(NULL, 0, LEVEL_NEWEST);
    struct zk_order c = connect_to(0);
    stall();
    work_init(&k);
    work_add(&k, 0, "DOUGONG CUT 1");
    k.participants[0] = ZK_GROUP;
    k.work.id = txn(1);
    k.work.flags = TXN_WAITS_FOR_LOCKS;
    k.work.hold_ms = 2 * SOON_MS;
    k.work.participant_count = 1;
    k.work.participants = bytes_of(k.participants, TXN_PARTICIPANT_BYTES);
    here->replica.is_full = true;
    ask_work(here, &vote, COMMAND_ID_TXNPREPARE, &k, 0);
    work_deinit(&k);
    send_order(&a, creation(&c, "/a", ZK_MODE_PLAIN));
    wait_ms(SOON_MS);
    CHECK(!a.is_done);
    CHECK_EQ(await_answer(&a).verdict, ZK_VERDICT_DONE);
    elect_anew();
    check_verdict(&vote, SHARD_LOST);
    check_done(creation(&c, "/b", ZK_MODE_PLAIN));
    catch_up();
    CHECK_EQ(count_nodes(), 2);
    end();
}

TEST(below_its_level_only_renewals_pass)
{
    struct ask a, attach, release;
    begin_on(NULL, 0, LEVEL_LEASE_PRIORITY - 1);
    uint64_t token = take(here, "a", "me", 0).token;
    struct zk_order c = connect_to(0);
    stall();
    send_order(&attach, hello(c.session));
    wait_ms(SOON_MS);
    CHECK_EQ(renewal(c.session, c.version).left_ms, TTL_MS);
    struct lock_stub unknown = renewal(c.session, c.version + 1);
    CHECK(unknown.version == c.version + 1 && unknown.left_ms == 0);
    check_reply(soon(&a, "a", of_holder(LOCK_EXTEND, token, 0)), ":1000\r\n");
    check_reply(soon(&release, "a", of_holder(LOCK_RELEASE, token, 0)), NULL);
    check_reply(soon(&a, "a", of_holder(LOCK_EXTEND, token, 0)), NULL);
    catch_up();
    CHECK(connection_of(await_answer(&attach)).version > c.version);
    check_reply(&release, ":1\r\n");
    check_reply(&a, ":0\r\n");
    end();
}

/* Lets apply go on until it is so many entries behind. */
static void lag_by(uint64_t entries)
{
    struct replica *r = &here->replica;
    r->is_held = false;
    while (r->index_applied + entries < r->index_last) {
        world_apply(here, r->index_last - entries);
        fake_env_advance(&here->env, r->is_held ? 1 : 0);
        world_turn(here);
    }
    r->is_held = true;
}

/* The runahead itself asserts that apply gets the same replies. */
TEST(an_endless_backlog_takes_bounded_memory_with_cold_pages_and_retries)
{
    enum {
        ROUNDS = 600,
        LAG = 40
    };
    static struct ask data[ROUNDS];
    struct zk_order opening = hello(0);
    opening.timeout_ms = 1000 * TTL_MS;
    begin_on(NULL, 100, LEVEL_NEWEST);
    struct zk_order c = connection_of(run_order(opening));
    here->replica.is_held = true;
    for (unsigned i = 0; i < ROUNDS; i++) {
        struct ask a;
        ask(here, &data[i], "MSET a 1 b 2");
        send_order(&a,
                   creation(&c, "/a-name-that-soon-fills-a-page-", ZK_MODE_EPHEMERAL_SEQUENTIAL));
        uint64_t zxid = await_answer(&a).zxid;
        send_as(&a, c, a.id);
        CHECK(await_answer(&a).zxid == zxid && !data[i].is_done);
        const struct runahead *ahead = here->shard->runahead;
        CHECK(ahead->older.rows.count + ahead->newer.rows.count < 2 * LAG);
        lag_by(LAG);
    }
    CHECK(count_nodes() == ROUNDS && shard_page_counts(here->shard).pages > 0);
    check_done(closing(&c));
    CHECK_EQ(count_nodes(), 0);
    replica_resume(&here->replica);
    wait_ms(5 * TTL_MS);
    CHECK(here->shard->runahead == NULL && count_nodes() == 0);
    for (unsigned i = 0; i < ROUNDS; i++) {
        check_reply(&data[i], OK);
    }
    end();
}

/* ---- floods of coordination commands (AHEAD-8) ----------------------------------------------- */

static struct ask flood[1500];
static unsigned flood_count;

static struct zk_order begin_with_writer(void)
{
    struct zk_order opening = hello(0);
    opening.timeout_ms = 1000 * TTL_MS;
    begin_on(NULL, 0, LEVEL_NEWEST);
    return connection_of(run_order(opening));
}

static void send_in_run(struct zk_order *c, uint32_t size, uint64_t token)
{
    begin_packet(ZK_SET_DATA, "/");
    jute_put_i32(&packet, (int32_t)size);
    memset(encoder_append(&packet, size).at, 'x', size);
    jute_put_i32(&packet, ZK_ANY_VERSION);
    struct zk_order order = next_write(c);
    struct buf argument = buf_empty(BUF_UNBOUNDED);
    zk_order_append(&argument, &order);
    ask_internal(here,
                 &flood[flood_count++],
                 COMMAND_ID_ZKWRITE,
                 buf_bytes(&argument),
                 (struct request_id){0},
                 token);
    buf_deinit(&argument);
}

static void end_flood(void)
{
    for (unsigned i = 0; i < flood_count; i++) {
        CHECK_EQ(await_answer(&flood[i]).verdict, ZK_VERDICT_DONE);
    }
    flood_count = 0;
    wait_ms(TTL_MS);
    CHECK(!shard_may_delay(here->shard));
    end();
}

TEST(a_lock_passes_a_flood_of_znodes_that_are_each_small_enough_to_be_urgent)
{
    struct ask a;
    struct zk_order c = begin_with_writer();
    while (flood_count < 100) {
        send_in_run(&c, 50 * KIB, 0);
        world_turn(here);
    }
    CHECK(shard_may_delay(here->shard));
    ask_lock(here, &a, "a", wish("me", 0));
    for (unsigned i = 0; i < 1000 && !a.is_done; i++) {
        fake_env_advance(&here->env, 1);
        world_turn(here);
        world_apply(here, MIN(here->replica.index_applied + 1, here->replica.index_last));
    }
    CHECK(stub_of(&a).token > 0 && !flood[50].is_done);
    end_flood();
}

TEST(a_long_run_of_znodes_is_not_proposed_at_once)
{
    struct zk_order c = begin_with_writer();
    uint64_t before = here->replica.index_last;
    while (flood_count < 12) {
        send_in_run(&c, 300 * KIB, 1);
    }
    world_turn(here);
    CHECK_EQ(here->replica.index_last, before + 4);
    CHECK_EQ(here->stats.holds[HOLD_RUNAHEAD], 1);
    end_flood();
}

TEST(a_run_that_was_promised_no_delay_is_proposed_at_once)
{
    static struct ask asks[8000];
    struct zk_order c = begin_with_writer();
    struct buf argument = buf_empty(KIB);
    struct lock_request request = of_holder(LOCK_RELEASE, 1, 0);
    lock_request_append(&argument, &request);
    lock_name_append(&argument, bytes_of_text("a"));
    send_in_run(&c, MIB - KIB, 1);
    CHECK(!shard_may_delay(here->shard));
    for (size_t i = 0; i < COUNT_OF(asks); i++) {
        ask_internal(here,
                     &asks[i],
                     COMMAND_ID_LOCKFREE,
                     buf_bytes(&argument),
                     (struct request_id){0},
                     2);
    }
    world_turn(here);
    CHECK(shard_may_delay(here->shard) && list_is_empty(&here->shard->proposals.gathered));
    wait_ms(5 * TTL_MS);
    for (size_t i = 0; i < COUNT_OF(asks); i++) {
        check_reply(&asks[i], ":0\r\n");
    }
    buf_deinit(&argument);
    end_flood();
}

static void check_flood_behind_backlog(uint32_t size, uint64_t bytes_max)
{
    struct ask a;
    struct zk_order c = begin_with_writer();
    stall();
    do {
        CHECK((uint64_t)flood_count * size <= bytes_max + size);
        send_in_run(&c, size, 0);
        for (unsigned i = 0; i < 100 && !flood[flood_count - 1].is_done; i++) {
            wait_ms(STEP_MS);
        }
    } while (flood[flood_count - 1].is_done);
    CHECK((uint64_t)flood_count * size > bytes_max / 2);
    CHECK(stub_of(soon(&a, "a", wish("me", 0))).token > 0);
    wait_ms(TTL_MS + SOON_MS);
    CHECK_EQ(here->stats.locks_lost, 1u);
    replica_resume(&here->replica);
    wait_ms(TTL_MS);
    check_reply(&slow, OK);
    end_flood();
}

TEST(znodes_behind_a_backlog_leave_room_for_the_end_of_a_lease)
{
    check_flood_behind_backlog(3 * MIB, RUNAHEAD_BYTES_MAX / 4);
    check_flood_behind_backlog(60 * KIB, RUNAHEAD_BYTES_MAX / 2);
}
