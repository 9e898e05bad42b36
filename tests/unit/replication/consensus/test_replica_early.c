/* These tests check when a follower may commit before its leader, and what reads wait for then. */
#include "replica_world.h"

static struct world *w;
static struct node *leader;
static struct node *writer;
static struct node *third;

static void begin(uint32_t count)
{
    w = world_create(count, SEGMENT_BYTES);
    for (uint32_t i = 1; i <= count; i++) {
        w->nodes[i].round_trip_ms = 1;
    }
    leader = world_elect(w);
    CHECK(propose(leader, "first") > 0);
    world_calm(w);
    writer = other_of(w, leader, NULL);
    third = other_of(w, leader, writer);
}

static uint64_t forward(const char *text)
{
    (void)replica_note_writer(leader->replica, writer->number);
    return propose(leader, text);
}

/* The leader and the writer sync, and the leader does not hear of that yet. */
static bool commits_early(const char *text)
{
    uint64_t index = forward(text);
    node_sync(leader);
    deliver_to(w, writer->number);
    node_sync(writer);
    CHECK(replica_commit_index(leader->replica) < index);
    CHECK_EQ(replica_read_index(leader->replica) == index,
             replica_applied(writer->replica) == index);
    return replica_applied(writer->replica) == index;
}

static void tell(struct node *to, const struct node *from, struct message_sync m)
{
    replica_receive_sync(to->replica, &(struct message_route){GROUP, from->number, to->number}, &m);
}

TEST(both_syncs_are_needed_in_either_order)
{
    begin(3);
    uint64_t index = forward("a");
    node_turn(leader);
    CHECK_EQ(forward("b"), index + 1);
    deliver_to(w, writer->number);
    node_sync(writer);
    CHECK_EQ(replica_applied(writer->replica), index - 1);
    CHECK(fake_env_run(&leader->env));
    deliver_to(w, writer->number);
    CHECK_EQ(replica_applied(writer->replica), index);
    CHECK_EQ(forward("c"), index + 2);
    node_sync(leader);
    deliver_to(w, writer->number);
    CHECK_EQ(replica_applied(writer->replica), index + 1);
    node_sync(writer);
    CHECK_EQ(replica_applied(writer->replica), index + 2);
    CHECK_EQ(writer->early_calls, 3u);
    CHECK_EQ(replica_commit_index(leader->replica), index - 1);
    CHECK_EQ(replica_read_index(leader->replica), index + 2);
    CHECK(replace_leader(w, leader) == writer);
    world_calm(w);
    CHECK_BYTES(buf_bytes(&third->applied), buf_bytes(&writer->applied));
    world_destroy(w);
}

TEST(nothing_is_reported_where_it_does_not_pay)
{
    begin(3);
    uint64_t index = propose(leader, "of the leader's own client");
    node_sync(leader);
    CHECK(replica_read_index(leader->replica) < index);
    third->round_trip_ms = 0;
    CHECK(!commits_early("beside a near voter"));
    w->is_cut[third->number] = true;
    CHECK(commits_early("without it"));
    leader->replica->pull_bytes = 4;
    CHECK(!commits_early("to be fetched"));
    world_destroy(w);
}

TEST(two_of_four_are_no_majority)
{
    begin(4);
    CHECK(!commits_early("a"));
    world_destroy(w);
}

static void demote(const struct node *n)
{
    struct engine_config config;
    uint64_t index = 0;
    replica_config(leader->replica, &config);
    config.members[n->number - 1].is_voter = false;
    struct replica *r = leader->replica;
    replica_settle(r, engine_change(r->engine, replica_now_ms(r), &config, &index));
    CHECK(index > 0);
}

TEST(nothing_is_reported_during_a_change_or_to_a_learner)
{
    begin(3);
    demote(third);
    CHECK(!commits_early("a"));
    world_calm(w);
    CHECK(commits_early("b"));
    for (unsigned i = 0; i < 6; i++) {
        world_calm(w); /* That voter no longer counts as a writer. */
    }
    writer = third;
    CHECK(!commits_early("c"));
    world_destroy(w);
}

TEST(nothing_is_reported_in_a_joint_configuration)
{
    begin(3);
    struct engine_config config;
    uint64_t index = 0;
    struct replica *r = leader->replica;
    replica_config(r, &config);
    config.members[writer->number - 1].side = ENGINE_OUTGOING;
    replica_settle(r, engine_change(r->engine, replica_now_ms(r), &config, &index));
    world_calm(w);
    CHECK(index > 0 && !commits_early("a"));
    world_destroy(w);
}

/* Both have an entry of an earlier term. A third replica with a later one could still replace it.
 */
TEST(an_inherited_entry_needs_one_of_the_new_term)
{
    begin(3);
    uint64_t index = propose(leader, "a");
    world_settle(w);
    struct node *heir = replace_leader(w, leader);
    struct node *follower = other_of(w, leader, heir);
    tell(follower,
         heir,
         (struct message_sync){SYNC_REPORT, replica_term(heir->replica), index + 1, 0});
    CHECK(replica_applied(follower->replica) < index);
    deliver_to(w, follower->number); /* the probe */
    deliver_to(w, heir->number);
    deliver_to(w, follower->number);
    node_sync(follower);
    CHECK_EQ(replica_applied(follower->replica), index + 1);
    world_destroy(w);
}

/* The follower may have voted for a leader that lacks the entry, before another brought it. */
TEST(a_report_ends_with_its_term)
{
    begin(3);
    uint64_t term = replica_term(leader->replica);
    uint64_t index = propose(leader, "a");
    tell(writer, leader, (struct message_sync){SYNC_REPORT, term, index, 0});
    deliver_to(w, third->number);
    node_sync(third);
    CHECK(replace_leader(w, leader) == third);
    for (unsigned step = 0; replica_last_index(writer->replica) < index; step++) {
        CHECK(step < 10);
        deliver_to(w, third->number);
        deliver_to(w, writer->number);
        node_sync(writer);
    }
    CHECK(replica_applied(writer->replica) < index);
    world_destroy(w);
}

static uint64_t ask_from_third(void)
{
    deliver_to(w, third->number);
    packets_drop_all(w);
    uint64_t question = replica_ask_index(third->replica);
    node_turn(third);
    deliver_to(w, leader->number);
    deliver_to(w, third->number);
    return question;
}

TEST(the_other_follower_reads_it_within_one_round_trip)
{
    begin(3);
    CHECK(commits_early("a"));
    uint64_t question = ask_from_third();
    CHECK_EQ(third->answered, question);
    CHECK_EQ(third->point, replica_applied(writer->replica));
    node_sync(third);
    CHECK_EQ(replica_applied(third->replica), third->point);
    world_destroy(w);
}

TEST(a_follower_that_gets_no_report_waits_for_the_commit)
{
    begin(3);
    CHECK(commits_early("a"));
    third->round_trip_ms = 0;
    uint64_t question = ask_from_third();
    replica_settle(leader->replica, STATUS_OK);
    world_settle(w);
    CHECK_EQ(third->answered, question);
    CHECK_EQ(third->point, replica_applied(writer->replica));
    world_destroy(w);
}

/* No disk makes progress meanwhile. */
static void wait_for_recall(void)
{
    for (unsigned step = 0; step < 3; step++) {
        world_advance(w, HEARTBEAT_MS);
        while (w->packet_count > 0) {
            deliver(w, 0);
        }
    }
}

TEST(reads_go_on_while_the_disks_of_the_followers_hang)
{
    begin(3);
    uint64_t index = forward("a");
    node_sync(leader);
    CHECK_EQ(replica_read_index(leader->replica), index);
    wait_for_recall();
    CHECK_EQ(replica_read_index(leader->replica), index - 1);
    CHECK_EQ(leader->fell_calls, 1u);
    node_sync(writer);
    CHECK_EQ(replica_applied(writer->replica), index - 1);
    leader->replica->early.resume_ms = 0;
    CHECK(!commits_early("b"));
    world_settle(w);
    CHECK(commits_early("c"));
    tell(leader,
         writer,
         (struct message_sync){SYNC_RECALLED, replica_term(leader->replica), index, index - 1});
    CHECK_EQ(replica_read_index(leader->replica), index + 2);
    world_destroy(w);
}

TEST(a_recall_leaves_what_an_earlier_process_has_applied)
{
    begin(3);
    CHECK(commits_early("a"));
    uint64_t index = replica_applied(writer->replica);
    node_restart(writer);
    packets_drop_all(w);
    CHECK(replica_applied(writer->replica) < index);
    tell(writer,
         leader,
         (struct message_sync){SYNC_RECALL, replica_term(leader->replica), index, 0});
    CHECK_EQ(w->packet_count, 1u);
    deliver(w, 0);
    CHECK_EQ(replica_read_index(leader->replica), index);
    world_destroy(w);
}

TEST(the_message_has_these_bytes)
{
    uint8_t golden[48] = {23, 1, 5, [4] = 2, [12] = 1, [20] = 3, [24] = 7, [32] = 9, [40] = 8};
    struct message_route route = {GROUP, 2, 1};
    struct message_sync m = {SYNC_RECALLED, 7, 9, 8};
    struct buf out = buf_empty(KIB);
    message_sync_encode(&route, &m, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    CHECK_EQ(message_sync_decode(bytes_of(golden, 47), &route, &m), STATUS_MALFORMED);
    for (golden[20] = 0; golden[20] <= SYNC_RECALLED + 1; golden[20]++) {
        CHECK_EQ(message_sync_decode(bytes_of(golden, sizeof golden), &route, &m) == STATUS_OK,
                 golden[20] == SYNC_RECALLED);
    }
    buf_deinit(&out);
}
