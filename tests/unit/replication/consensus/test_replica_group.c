/* Three replicas: what is committed and applied when, also under another leader. */
#include "replica_world.h"

/* ---- replication ----------------------------------------------------------------------------- */

TEST(entry_reaches_everybody)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    CHECK_EQ(propose(follower, "no"), 0u);
    uint64_t index = propose(leader, "a");
    CHECK(index > 0);
    CHECK_EQ(count_sent(w, leader->number, 0, ENGINE_APPEND), 2u); /* before the own sync */
    world_settle(w);
    world_calm(w);
    check_applied_on(w, index, "a");
    for (uint32_t i = 1; i <= 3; i++) {
        CHECK_EQ(replica_leader(w->nodes[i].replica), leader->number);
        CHECK_EQ(replica_last_index(w->nodes[i].replica), index);
        CHECK_EQ(replica_commit_index(w->nodes[i].replica), index);
        CHECK_EQ(replica_pending_bytes(w->nodes[i].replica), 0u);
        CHECK(replica_memory(w->nodes[i].replica) > 0);
    }
    world_destroy(w);
}

/* LOG-2: a follower acknowledges what it has synced. */
TEST(acknowledgement_waits_for_the_sync)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    CHECK(propose(leader, "a") > 0);
    deliver_to(w, follower->number);
    CHECK_EQ(count_sent(w, follower->number, 0, ENGINE_APPEND_RESULT), 0u);
    node_turn(follower);
    CHECK_EQ(count_sent(w, follower->number, 0, ENGINE_APPEND_RESULT), 0u);
    CHECK(fake_env_run(&follower->env));
    CHECK_EQ(count_sent(w, follower->number, 0, ENGINE_APPEND_RESULT), 1u);
    check_applied(follower, "");
    world_destroy(w);
}

/* The leader counts itself once it has synced; one more makes the majority. */
TEST(leader_counts_itself_after_its_sync)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    uint64_t index = propose(leader, "a");
    deliver_to(w, follower->number);
    node_sync(follower);
    deliver_to(w, leader->number);
    check_applied(leader, ""); /* one of three */
    CHECK(replica_commit_index(leader->replica) < index);
    node_sync(leader);
    CHECK_EQ(replica_commit_index(leader->replica), index);
    CHECK(leader->applied.size > 0);
    world_destroy(w);
}

/* And alone it is no majority. */
TEST(leader_alone_commits_nothing)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    uint64_t index = propose(leader, "a");
    node_sync(leader);
    CHECK(replica_commit_index(leader->replica) < index);
    check_applied(leader, "");
    world_destroy(w);
}

/* NODE-22: a leader knows of all voters what they lack, and a follower of itself. */
TEST(voters_lag_until_they_have_synced)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    struct replica_lag lags[ENGINE_MEMBERS_MAX];
    CHECK_EQ(replica_lagging_voters(leader->replica, lags), 0u);
    uint64_t index = propose(leader, "abc");
    CHECK_EQ(replica_lagging_voters(leader->replica, lags), 3u);
    CHECK_EQ(replica_lagging_voters(follower->replica, lags), 0u);
    deliver_to(w, follower->number);
    CHECK_EQ(replica_lagging_voters(follower->replica, lags), 1u);
    CHECK_EQ(lags[0].id, replica_id(follower->replica));
    CHECK_EQ(lags[0].index, index - 1);
    CHECK_EQ(lags[0].next_bytes, 3u);
    world_settle(w);
    CHECK_EQ(replica_lagging_voters(leader->replica, lags), 0u);
    CHECK_EQ(replica_lagging_voters(follower->replica, lags), 0u);
    /* The entry is committed, but its rows do not come. */
    follower->miss_per_mille = 1000;
    world_calm(w);
    CHECK_EQ(replica_lagging_voters(follower->replica, lags), 1u);
    CHECK_EQ(lags[0].index, index - 1);
    follower->miss_per_mille = 0;
    node_feed(follower);
    CHECK_EQ(replica_lagging_voters(follower->replica, lags), 0u);
    world_destroy(w);
}

/* LOG-3: committed by the others, and still not applied before the own sync. */
TEST(committed_is_not_applied_before_the_own_sync)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    uint64_t index = propose(leader, "a");
    for (uint32_t i = 1; i <= 3; i++) {
        if (&w->nodes[i] != leader) {
            deliver_to(w, i);
            node_sync(&w->nodes[i]);
        }
    }
    deliver_to(w, leader->number);
    CHECK_EQ(replica_commit_index(leader->replica), index);
    check_applied(leader, "");
    uint64_t read = 0;
    uint64_t round = 0;
    CHECK(replica_read_begin(leader->replica, &read, &round));
    CHECK_EQ(read, index); /* a read shows it, or waits */
    CHECK(replica_applied(leader->replica) < read);
    node_sync(leader);
    CHECK(leader->applied.size > 0);
    world_destroy(w);
}

/* A restarted follower applies at once what it knew to be committed, the rest as it hears of it. */
TEST(follower_restarts)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    uint64_t first = propose(leader, "a");
    world_settle(w);
    world_calm(w);
    CHECK(propose(leader, "b") > 0);
    world_settle(w);
    world_calm(w);
    char text[64];
    (void)snprintf(text, sizeof text, "%u:a;%u:b;", (unsigned)first, (unsigned)first + 1);
    check_applied(follower, text);
    node_kill(follower);
    node_revive(follower);
    node_open(follower);
    (void)snprintf(text, sizeof text, "%u:a;", (unsigned)first);
    check_applied(follower, text);
    node_start(follower);
    check_applied(follower, text);
    world_calm(w);
    (void)snprintf(text, sizeof text, "%u:a;%u:b;", (unsigned)first, (unsigned)first + 1);
    check_applied(follower, text);
    CHECK_EQ(leader->leadership_calls, 1u);
    world_destroy(w);
}

static void check_append_sizes(const struct world *w, uint32_t to, size_t *out_count)
{
    *out_count = 0;
    for (size_t i = 0; i < w->packet_count; i++) {
        struct message_route route;
        struct engine_message m;
        struct message_entries entries = {0};
        struct bytes bytes = buf_bytes(&w->packets[i].bytes);
        if (bytes.data[0] != MESSAGE_RAFT) {
            continue;
        }
        CHECK_EQ(message_decode(bytes, &route, &m, &entries), STATUS_OK);
        if (w->packets[i].to == to && m.type == ENGINE_APPEND && m.append.count > 0) {
            CHECK(bytes.size < 1 * MIB + 4 * KIB || m.append.count == 1);
            (*out_count)++;
        }
        message_entries_deinit(&entries);
    }
}

/* Messages to a build that fetches nothing stay small, but for one entry that is large by itself.
 */
TEST(appends_are_cut_by_size)
{
    static const uint32_t sizes[] = {400, 400, 400, 3000, 10, 10, 500, 500, 600};
    struct world *w = world_create(3, 16 * MIB);
    struct node *leader = world_elect(w);
    struct node *behind = other_of(w, leader, NULL);
    w->level = LEVEL_FIRST;
    world_calm(w);
    w->is_cut[behind->number] = true;
    uint64_t last = 0;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        size_t size = (size_t)sizes[i] * KIB;
        uint8_t *payload = mem_alloc(size);
        memset(payload, (int)('a' + i), size);
        last = replica_propose(leader->replica, bytes_of(payload, size), NULL);
        mem_free(payload);
        world_settle(w);
    }
    CHECK_EQ(replica_applied(leader->replica), last);
    w->is_cut[behind->number] = false;
    leader->peers.links[behind->number].connection++;
    size_t most = 0;
    for (unsigned step = 0; step < 200 && replica_last_index(behind->replica) < last; step++) {
        world_advance(w, HEARTBEAT_MS / 2);
        size_t count = 0;
        check_append_sizes(w, behind->number, &count);
        most = count > most ? count : most;
        while (w->packet_count > 0) {
            deliver(w, 0);
            check_append_sizes(w, behind->number, &count);
            most = count > most ? count : most;
        }
        world_settle(w);
    }
    CHECK(most >= 4);
    world_calm(w);
    CHECK_EQ(replica_applied(behind->replica), last);
    CHECK_BYTES(buf_bytes(&behind->applied), buf_bytes(&leader->applied));
    world_destroy(w);
}

/* The window: entries gather in the shard beyond it. */
TEST(window_grows_full_and_empty)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    w->is_cut[leader->number] = true;
    unsigned count = 0;
    while (replica_find_hold(leader->replica, KIB) == HOLD_NONE) {
        CHECK(propose(leader, "0123456789") > 0);
        CHECK(count++ < 1000);
    }
    CHECK(count > 10);
    CHECK_EQ(replica_pending_bytes(leader->replica), (uint64_t)count * 10);
    node_sync(leader);
    CHECK(replica_find_hold(leader->replica, KIB) != HOLD_NONE); /* durable here is not enough */
    packets_drop_all(w);
    w->is_cut[leader->number] = false;
    world_calm(w);
    CHECK(replica_find_hold(leader->replica, KIB) == HOLD_NONE);
    CHECK_EQ(replica_pending_bytes(leader->replica), 0u);
    world_destroy(w);
}

/* ---- another leader -------------------------------------------------------------------------- */

/*
 * LOG-14. A proposed x; it is cut off, and its write of x is in flight. B is elected by C and puts
 * another entry in x's place; C is cut off before it can acknowledge it, so A's word decides. The
 * write of x then completes on A.
 */
TEST(overwritten_write_acknowledges_nothing)
{
    struct node *a = NULL;
    struct world *w = world_with_leader(&a);
    uint64_t index = propose(a, "x");
    node_turn(a); /* with the worker, which is slow */
    struct node *b = replace_leader(w, a);
    struct node *c = other_of(w, a, b);
    packets_drop_all(w);
    w->is_cut[c->number] = true;
    w->is_cut[a->number] = false;
    CHECK(propose(b, "y") >= index);
    node_sync(b);
    unsigned lost = a->leadership_calls;
    probe_with_entries(b, a, index);
    CHECK_EQ(replica_entry(a->replica, index)->term, replica_term(b->replica));
    CHECK_EQ(a->leadership_calls, lost + 1);
    CHECK(!a->is_leader);
    CHECK(a->replica->index_durable < index);
    for (unsigned step = 0; step < 3; step++) {
        fake_env_advance(&b->env, HEARTBEAT_MS);
        deliver_to(w, a->number);
        deliver_to(w, b->number);
    }
    CHECK(replica_commit_index(b->replica) < index);
    CHECK_EQ(fake_env_run(&a->env), true); /* x is durable now: it says nothing about y */
    CHECK(a->replica->index_durable < index);
    deliver_to(w, b->number);
    CHECK(replica_commit_index(b->replica) < index);
    check_applied(b, "");
    node_sync(a); /* now y is */
    deliver_to(w, b->number);
    CHECK(replica_commit_index(b->replica) >= index);
    CHECK(b->applied.size > 0);
    /* The state machine never saw x, nor does it after a restart: the log holds both. */
    w->is_cut[c->number] = false;
    world_calm(w);
    node_restart(a);
    world_calm(w);
    CHECK_BYTES(buf_bytes(&a->applied), buf_bytes(&b->applied));
    CHECK_BYTES(buf_bytes(&c->applied), buf_bytes(&b->applied));
    world_destroy(w);
}

/* Nobody hears of it and it hears of nobody: it gives up by itself, and says so. */
TEST(isolated_leader_steps_down)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    w->is_cut[leader->number] = true;
    CHECK(propose(leader, "x") > 0);
    for (unsigned step = 0; step < 10; step++) {
        fake_env_advance(&leader->env, ELECTION_MS / 2);
        node_sync(leader);
        packets_drop_all(w);
    }
    CHECK_EQ(leader->leadership_calls, 2u);
    CHECK(!leader->is_leader);
    CHECK_EQ(propose(leader, "y"), 0u);
    CHECK_EQ(replica_leader(leader->replica), 0u);
    check_applied(leader, "");
    world_destroy(w);
}

/* Heartbeats keep a leader for as long as they come; then, and only then, there is another. */
TEST(leader_stays_while_it_is_heard)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    uint64_t term = replica_term(leader->replica);
    for (unsigned i = 0; i < 20; i++) {
        world_calm(w);
    }
    for (uint32_t i = 1; i <= 3; i++) {
        CHECK_EQ(replica_term(w->nodes[i].replica), term);
        CHECK_EQ(replica_leader(w->nodes[i].replica), leader->number);
    }
    CHECK_EQ(leader->leadership_calls, 1u);
    node_kill(leader);
    struct node *next = world_elect(w);
    CHECK(next != leader);
    CHECK(replica_term(next->replica) > term);
    world_calm(w);
    CHECK_EQ(replica_leader(other_of(w, leader, next)->replica), next->number);
    world_destroy(w);
}

/* A deposed leader's reads are never confirmed, and it is told so as soon as it hears of it. */
TEST(deposed_leader_confirms_nothing)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t index = 0;
    uint64_t round = 0;
    CHECK(replica_read_begin(old->replica, &index, &round));
    world_settle(w);
    CHECK(replica_confirmed(old->replica) >= round);
    unsigned advanced = old->advanced_calls;
    CHECK(advanced > 0);
    uint64_t term = replica_term(old->replica);

    struct node *new = replace_leader(w, old);
    /* Only what another voter said before the election speaks for the old leader (LOCK-20). */
    CHECK(replica_is_confirmed_by(old->replica, new->number, term));
    CHECK(!replica_is_confirmed_by(old->replica, new->number, replica_term(new->replica)));
    CHECK(!replica_is_confirmed_by(old->replica, old->number, term));
    CHECK(propose(new, "a") > 0);
    world_settle(w);
    CHECK(new->applied.size > 0);
    CHECK(replica_is_leader(old->replica)); /* as far as it knows: its clock stood still */
    CHECK(replica_read_begin(old->replica, &index, &round));
    w->is_cut[old->number] = false;
    read_rounds_flush(old->rounds);
    for (uint32_t i = 1; i <= 3; i++) {
        deliver_to(w, i); /* Its read round arrives in a term that is over. */
    }
    CHECK(replica_confirmed(old->replica) < round);
    world_calm(w);
    CHECK(!old->is_leader);
    CHECK(replica_confirmed(old->replica) < round);
    CHECK(!replica_read_begin(old->replica, &index, &round));
    CHECK_EQ(propose(old, "b"), 0u);
    CHECK_EQ(replica_leader(old->replica), new->number);
    world_destroy(w);
}

/* READ-2: a new leader's reads wait for all in its log, also for what the old one had answered. */
TEST(new_leader_reads_behind_its_noop)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t left = propose(old, "a");
    world_settle(w); /* committed, which nobody but the old leader knows */
    CHECK(old->applied.size > 0);
    struct node *new = replace_leader(w, old);
    CHECK(replica_commit_index(new->replica) < left);
    CHECK(replica_applied(new->replica) < left);
    uint64_t index = 0;
    uint64_t round = 0;
    CHECK(replica_read_begin(new->replica, &index, &round));
    CHECK(index >= left);
    CHECK(round > replica_confirmed(new->replica));
    world_settle(w);
    CHECK(replica_applied(new->replica) >= index);
    CHECK(new->applied.size > 0);
    world_destroy(w);
}

/* LOG-3, LOG-14: x was durable here, and committed nowhere; what stands in its place is not. */
TEST(overwriting_entry_is_not_durable_yet)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t index = propose(old, "x");
    node_sync(old);
    CHECK_EQ(old->replica->index_durable, index);
    struct node *new = replace_leader(w, old);
    world_settle(w);
    CHECK(propose(new, "y") >= index);
    world_settle(w);
    CHECK(new->applied.size > 0);
    w->is_cut[old->number] = false;
    probe_with_entries(new, old, index);
    CHECK(replica_commit_index(old->replica) >= index);
    check_applied(old, ""); /* committed, but not durable here */
    CHECK(replica_applied(old->replica) < index);
    node_sync(old);
    CHECK_BYTES(buf_bytes(&old->applied), buf_bytes(&new->applied));
    CHECK_EQ(replica_pending_bytes(old->replica), 0u);
    CHECK_EQ(old->replica->kept_bytes, new->replica->kept_bytes);
    world_destroy(w);
}

/* What a deposed leader wrote and never committed is not applied when it starts again. */
TEST(uncommitted_is_not_applied_at_restart)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    w->is_cut[old->number] = true;
    CHECK(propose(old, "x") > 0);
    node_sync(old);
    CHECK(propose(old, "y") > 0);
    node_sync(old);
    uint64_t last = replica_last_index(old->replica);
    node_restart(old);
    node_sync(old);
    CHECK_EQ(replica_last_index(old->replica), last);
    check_applied(old, "");
    world_destroy(w);
}

/* A disk that hangs reports no error: the group must not stay with a leader that applies nothing.
 */
TEST(leader_with_a_hung_disk_is_replaced)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t index = propose(old, "x");
    for (unsigned ms = 0; replica_is_leader(old->replica); ms += HEARTBEAT_MS / 2) {
        CHECK(ms < 5000);
        for (uint32_t i = 1; i <= 3; i++) {
            struct node *n = &w->nodes[i];
            fake_env_advance(&n->env, HEARTBEAT_MS / 2);
            deliver_to(w, i);
            if (n == old) {
                node_turn(n); /* its job never ends */
            } else {
                node_sync(n);
            }
        }
    }
    CHECK(replica_applied(old->replica) < index);
    world_settle(w); /* the disk is back */
    struct node *new = world_elect(w);
    CHECK(new != old);
    world_calm(w);
    check_applied_on(w, index, "x");
    world_destroy(w);
}

/* All groups of a node share its log: one must not add to what others cannot get rid of. */
TEST(no_room_while_the_log_is_behind)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    leader->replica->log_bytes_max = 1 * KIB;
    CHECK(replica_find_hold(leader->replica, KIB) == HOLD_NONE);
    uint8_t data[2 * KIB] = {0};
    CHECK(replica_propose(leader->replica, bytes_of(data, sizeof data), NULL) > 0);
    CHECK(replica_find_hold(leader->replica, KIB) != HOLD_NONE);
    node_sync(leader);
    CHECK(replica_find_hold(leader->replica, KIB) == HOLD_NONE);
    world_destroy(w);
}

/* Large entries of other groups that wait for their turn in the log, here and on a follower. */
TEST(small_entries_do_not_wait_for_large_ones_of_other_groups)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    for (uint32_t i = 1; i <= 3; i++) {
        w->nodes[i].replica->log_bytes_max = MIB;
        log_expect(&w->nodes[i].log, 2 * MIB);
    }
    CHECK(replica_find_hold(leader->replica, MIB) != HOLD_NONE);
    CHECK(replica_find_hold(leader->replica, KIB) == HOLD_NONE);
    uint64_t index = propose(leader, "x");
    CHECK(index > 0);
    world_calm(w);
    check_applied_on(w, index, "x");
    for (uint32_t i = 1; i <= 3; i++) {
        log_expect(&w->nodes[i].log, -2 * (int64_t)MIB);
    }
    world_destroy(w);
}

/* A follower whose disk is slow takes no more than it may hold, and gets the rest later. */
TEST(follower_with_a_slow_disk_is_not_flooded)
{
    struct world *w = world_create(3, 4 * MIB);
    struct node *leader = world_elect(w);
    world_calm(w);
    struct node *slow = other_of(w, leader, NULL);
    struct node *good = other_of(w, leader, slow);
    slow->replica->log_bytes_max = 64 * KIB;
    uint8_t data[4 * KIB] = {0};
    for (unsigned i = 0; i < 500; i++) {
        if (replica_find_hold(leader->replica, KIB) == HOLD_NONE) {
            CHECK(replica_propose(leader->replica, bytes_of(data, sizeof data), NULL) > 0);
        }
        if (i % 8 == 0) {
            world_advance(w, HEARTBEAT_MS / 2);
        }
        deliver_to(w, slow->number);
        node_turn(slow); /* its job does not end yet */
        deliver_to(w, good->number);
        node_sync(good);
        deliver_to(w, leader->number);
        node_sync(leader);
        CHECK(log_pending_bytes(&slow->log) < 80 * KIB);
        CHECK(replica_is_leader(leader->replica));
    }
    uint64_t last = replica_last_index(leader->replica);
    CHECK_EQ(replica_applied(leader->replica), last);
    world_settle(w);
    world_calm(w);
    CHECK_EQ(replica_applied(slow->replica), last);
    CHECK_BYTES(buf_bytes(&slow->applied), buf_bytes(&leader->applied));
    world_destroy(w);
}

TEST(refused_entries_come_again_without_a_heartbeat)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    replica_set_full(follower->replica, true);
    CHECK(propose(leader, "first") > 0);
    world_settle(w);
    uint64_t last = propose(leader, "second");
    world_settle(w);
    CHECK_EQ(replica_last_index(follower->replica), last - 2);
    replica_set_full(follower->replica, false);
    world_settle(w);
    CHECK_EQ(replica_last_index(follower->replica), last);
    world_destroy(w);
}

/* What a follower has missed comes in one append, which may be more than its disk has left. */
TEST(follower_with_little_space_catches_up_in_steps)
{
    struct world *w = world_create(3, 4 * MIB);
    struct node *leader = world_elect(w);
    world_calm(w);
    struct node *tight = other_of(w, leader, NULL);
    replica_set_full(tight->replica, true);
    uint8_t data[4 * KIB] = {0};
    for (unsigned i = 0; i < 12; i++) {
        CHECK(replica_propose(leader->replica, bytes_of(data, sizeof data), NULL) > 0);
    }
    world_calm(w);
    replica_set_full(tight->replica, false);
    replica_limit_appends(tight->replica, KIB); /* Even one entry is larger. */
    for (unsigned i = 0; i < 100; i++) {
        world_advance(w, HEARTBEAT_MS / 2);
        for (uint32_t n = 1; n <= 3; n++) {
            deliver_to(w, n);
            CHECK(log_pending_bytes(&tight->log) < 3 * sizeof data);
            node_sync(&w->nodes[n]);
        }
    }
    CHECK_EQ(replica_applied(tight->replica), replica_last_index(leader->replica));
    CHECK_BYTES(buf_bytes(&tight->applied), buf_bytes(&leader->applied));
    world_destroy(w);
}

/* Disks slower than an election time-out: the votes of one term leave before the next one begins.
 */
TEST(slow_disks_elect_a_leader)
{
    for (unsigned sync_ms = ELECTION_MS / 2; sync_ms <= 5 * ELECTION_MS; sync_ms += 25) {
        struct world *w = world_create(3, SEGMENT_BYTES);
        bool has_leader = false;
        for (unsigned ms = 0; !has_leader; ms += 5) {
            CHECK(ms < 20 * sync_ms + 20 * ELECTION_MS);
            for (uint32_t i = 1; i <= 3; i++) {
                struct node *n = &w->nodes[i];
                fake_env_advance(&n->env, 5);
                deliver_to(w, i);
                node_turn(n);
                if ((ms + 5 * i) % sync_ms == 0) {
                    (void)fake_env_run(&n->env);
                }
                has_leader = has_leader || replica_is_leader(n->replica);
            }
        }
        world_destroy(w);
    }
}

/* ---- the leadership is handed over ----------------------------------------------------------- */

/* What was proposed before goes along; what comes meanwhile is for the next leader. */
TEST(leader_hands_over_when_the_other_one_has_all)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    struct node *next = other_of(w, old, NULL);
    uint64_t index = propose(old, "a");
    CHECK(!replica_transfer(next->replica, old->number));
    CHECK(!replica_transfer(old->replica, 17));
    CHECK(replica_transfer(old->replica, next->number));
    CHECK(!replica_transfer(old->replica, next->number));
    CHECK(replica_is_transferring(old->replica));
    CHECK(replica_find_hold(old->replica, 1) != HOLD_NONE);
    CHECK_EQ(propose(old, "b"), 0u);
    CHECK_EQ(count_sent(w, old->number, next->number, ENGINE_TIMEOUT_NOW), 0u);
    world_settle(w);
    CHECK(next->is_leader);
    CHECK(!old->is_leader);
    CHECK(!replica_is_transferring(old->replica));
    CHECK(propose(next, "c") > index);
    world_calm(w);
    CHECK(old->applied.size > 0);
    CHECK_BYTES(buf_bytes(&old->applied), buf_bytes(&next->applied));
    world_destroy(w);
}

/* The other one gets nothing, or the order is lost: nothing happens but a pause. */
static void check_given_up(bool has_all)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *next = other_of(w, leader, NULL);
    world_calm(w);
    w->is_cut[next->number] = !has_all;
    if (!has_all) {
        CHECK(propose(leader, "a") > 0);
        world_settle(w);
    }
    CHECK(replica_transfer(leader->replica, next->number));
    CHECK_EQ(count_sent(w, leader->number, next->number, ENGINE_TIMEOUT_NOW), has_all ? 1u : 0u);
    packets_drop_all(w);
    for (unsigned ms = 0; ms <= ELECTION_MS + HEARTBEAT_MS; ms += HEARTBEAT_MS) {
        CHECK(leader->is_leader);
        fake_env_advance(&leader->env, HEARTBEAT_MS);
        world_settle(w);
    }
    CHECK(!replica_is_transferring(leader->replica));
    CHECK(replica_find_hold(leader->replica, 1) == HOLD_NONE);
    CHECK(propose(leader, "b") > 0);
    CHECK_EQ(leader->leadership_calls, 1u);
    world_destroy(w);
}

TEST(leader_goes_on_if_the_other_one_stays_behind)
{
    check_given_up(false);
}

TEST(leader_goes_on_if_its_order_is_lost)
{
    check_given_up(true);
}

/* Whose disk the group waits for: not a leader's that is as fast as others. */
TEST(group_awaits_the_slowest_disk_of_a_leader)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    world_calm(w);
    CHECK(!replica_is_writing(leader->replica));
    uint64_t index = propose(leader, "a");
    CHECK(replica_is_writing(leader->replica));
    CHECK(!replica_awaits_disk(leader->replica));
    for (uint32_t i = 1; i <= 3; i++) {
        if (&w->nodes[i] != leader) {
            deliver_to(w, i);
            node_sync(&w->nodes[i]);
        }
    }
    deliver_to(w, leader->number);
    CHECK(replica_awaits_disk(leader->replica));
    CHECK_EQ(replica_match(leader->replica, other_of(w, leader, NULL)->number), index);
    node_sync(leader);
    CHECK(!replica_awaits_disk(leader->replica));
    CHECK(!replica_is_writing(leader->replica));
    world_destroy(w);
}

/* ---- beats ----------------------------------------------------------------------------------- */

/* Whenever its last entry was sent, an idle leader falls in with the beats, and is never late. */
TEST(idle_replicas_wake_on_the_beats)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    for (unsigned phase = 1; phase <= HEARTBEAT_MS; phase++) {
        world_advance(w, phase);
        CHECK(propose(leader, "a") > 0);
        world_settle(w);
        unsigned silent_ms = 0;
        for (unsigned ms = 1; ms <= 3 * ELECTION_MS; ms++) {
            world_advance(w, 1);
            silent_ms++;
            CHECK(silent_ms <= HEARTBEAT_MS);
            size_t sent = count_sent(w, leader->number, 0, ENGINE_APPEND);
            silent_ms = sent > 0 ? 0 : silent_ms;
            world_settle(w);
            for (uint32_t i = 1; i <= 3 && ms > 2 * HEARTBEAT_MS; i++) {
                CHECK_EQ(sent, replica_now_ms(leader->replica) % HEARTBEAT_MS == 0 ? 2u : 0u);
                CHECK_EQ(w->nodes[i].replica->timer_due_ms % HEARTBEAT_MS, 0u);
            }
        }
    }
    CHECK_EQ(leader->leadership_calls, 1u);
    world_destroy(w);
}
