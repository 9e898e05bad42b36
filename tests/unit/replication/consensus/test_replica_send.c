/* What a leader sends on links that are slow, full or new (FLOW), and how it tells a lag. */
#include "replica_world.h"

#define VALUE_BYTES (100u * KIB)

static struct world *w;
static struct node *leader;
static struct node *slow;
static struct node *third;
static uint64_t payload_bytes; /* that were sent to the slow follower */
static uint64_t highest_sent;  /* index of an entry, to the same */
static unsigned rejections;
static unsigned read_rounds;

static void note_sent(struct node *from, uint32_t to, struct bytes message)
{
    (void)from;
    struct message_route route;
    struct engine_message m;
    struct message_fragment fragment;
    struct message_entries entries = {0};
    read_rounds += to == slow->number && message.data[0] == MESSAGE_READ_ROUND;
    if (message_decode(message, &route, &m, &entries) == STATUS_OK) {
        rejections += m.type == ENGINE_APPEND_RESULT && m.append_result.rejected != 0;
        uint32_t count = m.type == ENGINE_APPEND && to == slow->number ? m.append.count : 0;
        highest_sent = MAX(highest_sent, count > 0 ? m.append.prev_index + count : 0);
        for (const struct engine_entry *e = entries.items; count > 0; e++, count--) {
            payload_bytes += e->payload.data != NULL ? e->payload.size : 0;
        }
    } else if (message_fragment_decode(message, &route, &fragment) == STATUS_OK) {
        payload_bytes += to == slow->number ? fragment.bytes.size : 0;
    }
    message_entries_deinit(&entries);
}

static void begin(uint64_t round_trip_ms)
{
    w = world_create(3, 8 * MIB);
    leader = world_elect(w);
    slow = other_of(w, leader, NULL);
    third = other_of(w, leader, slow);
    leader->peers.links[slow->number].round_trip_us = round_trip_ms * MS_US;
    leader->peers.links[third->number].round_trip_us = round_trip_ms * MS_US;
    world_calm(w);
    w->on_sent = note_sent;
    payload_bytes = rejections = read_rounds = 0;
}

static void propose_values(unsigned count, size_t size)
{
    void *value = mem_alloc_zero(size);
    for (unsigned i = 0; i < count; i++) {
        CHECK(replica_propose(leader->replica, bytes_of(value, size), NULL) > 0);
    }
    mem_free(value);
}

/* Lets time pass while the messages of this class stay in their queues. */
static void pass_holding(enum peer_class class, unsigned ms)
{
    for (unsigned passed = 0; passed < ms; passed += HEARTBEAT_MS) {
        for (size_t i = 0; i < w->packet_count;) {
            if (w->packets[i].class == class) {
                i++;
            } else {
                deliver(w, i);
            }
        }
        for (uint32_t n = 1; n <= w->count; n++) {
            node_sync(&w->nodes[n]);
        }
        world_advance(w, HEARTBEAT_MS);
    }
}

static void end(uint64_t expected_bytes)
{
    world_calm(w);
    CHECK_EQ(leader->leadership_calls, 1u);
    CHECK_EQ(replica_applied(slow->replica), replica_last_index(leader->replica));
    CHECK_EQ(payload_bytes, expected_bytes);
    world_destroy(w);
}

TEST(heartbeats_and_answers_overtake_entries)
{
    begin(1);
    propose_values(3, VALUE_BYTES);
    pass_holding(PEER_LOG, 10 * ELECTION_MS);
    CHECK_EQ(rejections, 0u);
    end(3 * VALUE_BYTES);
}

TEST(late_fragments_are_not_sent_again)
{
    begin(1);
    propose_values(1, 2 * MIB);
    pass_holding(PEER_COPY, HEARTBEAT_MS);
    leader->peers.queued_bytes = MIB;
    pass_holding(PEER_COPY, 3000);
    leader->peers.queued_bytes = 0;
    end(2 * MIB);
}

TEST(a_refused_send_leaves_no_gap)
{
    begin(1);
    leader->peers.is_full = true;
    propose_values(1, VALUE_BYTES);
    leader->peers.is_full = false;
    propose_values(1, VALUE_BYTES);
    world_settle(w);
    CHECK_EQ(rejections, 0u);
    end(2 * VALUE_BYTES);
}

TEST(a_new_connection_gets_each_entry_once)
{
    begin(1);
    propose_values(1, VALUE_BYTES);
    packets_drop_all(w);
    leader->peers.links[slow->number].connection++;
    payload_bytes = 0;
    propose_values(2, VALUE_BYTES);
    world_advance(w, HEARTBEAT_MS);
    world_advance(w, HEARTBEAT_MS);
    CHECK_EQ(payload_bytes, 0u);
    end(3 * VALUE_BYTES);
}

TEST(a_follower_that_refuses_entries_is_not_flooded)
{
    begin(1);
    replica_set_full(slow->replica, true);
    propose_values(3, VALUE_BYTES);
    world_calm(w);
    CHECK_EQ(payload_bytes, 3 * VALUE_BYTES);
    replica_set_full(slow->replica, false);
    end(6 * VALUE_BYTES);
}

static void deliver_all(void)
{
    while (w->packet_count > 0) {
        deliver(w, 0);
    }
}

/* The stream goes back to the last acknowledgement, which here lies before the refused entry. */
TEST(a_late_sync_is_not_taken_for_the_end_of_a_refusal)
{
    begin(1);
    propose_values(1, KIB);
    deliver_all();
    replica_set_full(slow->replica, true);
    uint64_t refused = replica_last_index(leader->replica) + 1;
    propose_values(3, KIB);
    deliver_all();
    highest_sent = 0;
    world_advance(w, HEARTBEAT_MS);
    deliver_all();
    CHECK(rejections > 0);
    world_calm(w);
    CHECK_EQ(highest_sent, refused);
    replica_set_full(slow->replica, false);
    world_calm(w);
    CHECK_EQ(replica_applied(slow->replica), refused + 2);
    world_destroy(w);
}

static bool lacks_memory(const void *owner)
{
    (void)owner;
    return false;
}

TEST(a_refused_entry_commits_although_backlogs_fill_the_memory)
{
    begin(1);
    slow->replica->options.has_memory = third->replica->options.has_memory = lacks_memory;
    replica_set_full(slow->replica, true);
    replica_set_full(third->replica, true);
    propose_values(1, VALUE_BYTES);
    world_calm(w);
    replica_set_full(slow->replica, false);
    end(2 * VALUE_BYTES);
}

TEST(the_flight_grows_slowly_after_a_refusal)
{
    begin(1);
    replica_set_full(slow->replica, true);
    propose_values(1, KIB);
    world_calm(w);
    replica_set_full(slow->replica, false);
    world_calm(w);
    payload_bytes = 0;
    propose_values(8, VALUE_BYTES);
    CHECK_EQ(payload_bytes, VALUE_BYTES);
    world_calm(w);
    propose_values(8, VALUE_BYTES);
    CHECK_EQ(payload_bytes, 16 * VALUE_BYTES);
    end(16 * VALUE_BYTES);
}

TEST(the_stream_leaves_entries_to_a_spool_until_that_is_silent)
{
    begin(1);
    struct replica *r = leader->replica;
    propose_values(2, KIB);
    world_calm(w);
    uint64_t last = replica_applied(r);
    struct engine_entry entry = replica_applied_entry(r, last);
    replica_pin_entries(r, last + 1);
    replica_send_committed(r, replica_id(slow->replica), last - 1, entry.term, &entry, 1);
    payload_bytes = 0;
    propose_values(1, KIB);
    pass_holding(PEER_COPY, 500);
    CHECK_EQ(payload_bytes, 0u);
    pass_holding(PEER_COPY, 1000);
    end(KIB);
}

TEST(a_follower_that_gets_a_spool_knows_that_it_lacks_entries)
{
    begin(1);
    struct replica *r = leader->replica;
    uint64_t prev = replica_applied(r);
    uint64_t prev_term = replica_applied_entry(r, prev).term;
    replica_set_full(slow->replica, true);
    propose_values(2, KIB);
    world_calm(w);
    CHECK(replica_lacks_entries(slow->replica));
    replica_send_committed(r, replica_id(slow->replica), prev, prev_term, NULL, 0);
    world_settle(w);
    CHECK(replica_lacks_entries(slow->replica));
    replica_set_full(slow->replica, false);
    world_calm(w);
    CHECK(!replica_lacks_entries(slow->replica));
    world_destroy(w);
}

TEST(a_queue_of_other_groups_holds_back_large_writes_for_a_while)
{
    begin(1);
    leader->peers.queued_bytes = 512 * KIB;
    CHECK(replica_find_hold(leader->replica, VALUE_BYTES) != HOLD_NONE);
    CHECK(replica_find_hold(leader->replica, KIB) == HOLD_NONE);
    propose_values(1, KIB);
    CHECK_EQ(payload_bytes, KIB);
    unsigned ms = 0;
    for (; replica_find_hold(leader->replica, VALUE_BYTES) != HOLD_NONE; ms += HEARTBEAT_MS) {
        CHECK(ms < 1000);
        pass_holding(PEER_COPY, HEARTBEAT_MS);
    }
    CHECK(ms >= 400);
    propose_values(2, VALUE_BYTES);
    CHECK_EQ(payload_bytes, KIB + VALUE_BYTES);
    leader->peers.queued_bytes = 0;
    end(KIB + 2 * VALUE_BYTES);
}

TEST(a_silent_follower_gets_one_flight_and_holds_nobody)
{
    begin(1);
    w->is_cut[slow->number] = true;
    for (unsigned i = 0; i < 180; i++) {
        CHECK(replica_find_hold(leader->replica, VALUE_BYTES) == HOLD_NONE);
        propose_values(1, VALUE_BYTES);
        world_settle(w);
    }
    CHECK(payload_bytes > 15 * MIB && payload_bytes < 16 * MIB + VALUE_BYTES);
    world_destroy(w);
}

/* Two of the three have room, but the new set needs the silent one. */
TEST(a_joint_configuration_needs_room_in_both_sets)
{
    begin(70); /* So many entries may then be pending that the link fills first. */
    propose_values(1, KIB);
    world_calm(w);
    struct engine_config config;
    uint64_t index = 0;
    struct replica *r = leader->replica;
    replica_config(r, &config);
    config.members[third->number - 1].side = ENGINE_OUTGOING;
    replica_settle(r, engine_change(r->engine, replica_now_ms(r), &config, &index));
    world_calm(w);
    CHECK(index > 0 && replica_find_hold(r, VALUE_BYTES) == HOLD_NONE);
    w->is_cut[slow->number] = true;
    for (unsigned mib = 0; replica_find_hold(r, MIB / 2) == HOLD_NONE; mib++) {
        CHECK(mib < 18);
        propose_values(8, MIB / 8);
        world_settle(w);
    }
    world_destroy(w);
}

/* Only what the follower lacks counts, not all that a write-back finds in memory. */
TEST(a_slow_follower_needs_no_snapshot)
{
    begin(1);
    struct replica_options budgets = {.trailing_bytes = 1, .payload_bytes = 1, .missed_bytes = MIB};
    replica_set_budgets(leader->replica, &budgets);
    for (unsigned i = 0; i < 20; i++) {
        w->is_cut[slow->number] = i >= 15;
        propose_values(1, VALUE_BYTES);
        world_settle(w);
    }
    write_back_all(leader);
    CHECK(leader->replica->kept_bytes < MIB);
    w->is_cut[slow->number] = false;
    end(25 * VALUE_BYTES);
}

TEST(a_fetched_entry_stays_however_large_it_is)
{
    begin(1);
    struct replica_options budgets = {.trailing_bytes = 1, .payload_bytes = 1, .pinned_bytes = MIB};
    replica_set_budgets(leader->replica, &budgets);
    propose_values(1, 2 * MIB);
    propose_values(1, 1);
    slow->peers.is_full = true;
    world_settle(w);
    write_back_all(leader);
    slow->peers.is_full = false;
    end(2 * MIB + 1);
}

TEST(a_far_majority_has_many_entries_in_flight)
{
    begin(70);
    for (unsigned i = 0; i < 1000; i++) {
        CHECK(replica_find_hold(leader->replica, 100) == HOLD_NONE);
        propose_values(1, 100);
    }
    CHECK_EQ(payload_bytes, 100000u);
    end(100000);
}

TEST(a_long_conflict_is_found_at_once)
{
    begin(0);
    struct node *old = leader;
    propose_values(100, 1);
    node_sync(old);
    leader = replace_leader(w, old);
    propose_values(100, 2);
    world_calm(w);
    /* The next leader's first probe names the end of the conflict. */
    CHECK(replica_transfer(leader->replica, other_of(w, old, leader)->number));
    world_calm(w);
    w->is_cut[old->number] = false;
    rejections = 0;
    world_calm(w);
    CHECK_BYTES(buf_bytes(&old->applied), buf_bytes(&leader->applied));
    CHECK(rejections <= 3);
    world_destroy(w);
}

TEST(a_read_round_is_repeated_only_when_it_is_overdue)
{
    begin(70);
    uint64_t index = 0;
    uint64_t round = 0;
    CHECK(replica_read_begin(leader->replica, &index, &round));
    for (unsigned ms = 0; ms < 200; ms += READ_ROUNDS_AGAIN_MS) {
        node_turn(leader);
        CHECK_EQ(read_rounds, ms < 150 ? 1u : 2u);
        fake_env_advance(&leader->env, READ_ROUNDS_AGAIN_MS);
    }
    world_destroy(w);
}

/* The fake connections always count as just heard from. */
TEST(arriving_bytes_excuse_a_far_leader_only_for_a_while)
{
    begin(70);
    slow->peers.links[leader->number].round_trip_us = 70 * MS_US;
    for (unsigned ms = 0; ms < 2500; ms += HEARTBEAT_MS) {
        CHECK(ms > 2000 || slow->replica->role == ENGINE_FOLLOWER);
        fake_env_advance(&slow->env, HEARTBEAT_MS);
    }
    CHECK_EQ(slow->replica->role, ENGINE_CANDIDATE);
    world_destroy(w);
}

TEST(the_bytes_of_a_restarted_leader_delay_no_election)
{
    begin(70);
    slow->peers.links[leader->number].round_trip_us = 70 * MS_US;
    slow->peers.links[leader->number].connection++;
    for (unsigned ms = 0; ms < 1500; ms += HEARTBEAT_MS) {
        fake_env_advance(&slow->env, HEARTBEAT_MS);
    }
    CHECK_EQ(slow->replica->role, ENGINE_CANDIDATE);
    world_destroy(w);
}

TEST(a_lag_is_the_age_of_the_first_missing_entry)
{
    begin(0);
    leader->replica->options.trailing_bytes = 1;
    for (unsigned ms = 0; ms < 20000; ms += HEARTBEAT_MS) {
        w->is_cut[slow->number] = ms >= 10000;
        propose_values(1, 2);
        world_settle(w);
        write_back_all(leader);
        uint64_t age_ms = MAX(ms, 10000) - 10000;
        uint64_t lag_ms = replica_lag_ms(leader->replica, slow->number);
        CHECK(lag_ms >= age_ms && lag_ms <= age_ms + age_ms / 4);
        CHECK_EQ(replica_lag_ms(leader->replica, third->number), 0u);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK(!replica_has_entry(leader->replica, replica_last_index(slow->replica) + 1));
    world_destroy(w);
}
