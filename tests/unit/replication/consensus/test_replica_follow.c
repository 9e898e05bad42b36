/* READ-7 on real replicas: what a follower applies because of its leader's answer, and when. */
#include "replica_world.h"

/* It asks, is answered, and nothing else happens. */
static void ask(struct world *w, struct node *follower, struct node *leader)
{
    uint64_t question = replica_ask_index(follower->replica);
    CHECK(question > follower->answered);
    node_turn(follower);
    deliver_to(w, leader->number);
    deliver_to(w, follower->number);
    CHECK_EQ(follower->answered, question);
}

/* The entry is committed, and the next heartbeat would say so. */
TEST(follower_does_not_wait_for_a_heartbeat)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    uint64_t index = propose(leader, "a");
    world_settle(w);
    CHECK_EQ(replica_applied(leader->replica), index);
    check_applied(follower, "");
    ask(w, follower, leader);
    CHECK_EQ(follower->point, index);
    CHECK_EQ(replica_applied(follower->replica), index);
    CHECK_BYTES(buf_bytes(&follower->applied), buf_bytes(&leader->applied));
    world_calm(w);
    check_applied_on(w, index, "a");
    world_destroy(w);
}

/* LOG-3: the answer may overtake the entry, and the entry its sync. */
TEST(answer_comes_before_the_entry)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    struct node *third = other_of(w, leader, follower);
    uint64_t index = propose(leader, "a");
    struct packet late = {0};
    for (size_t i = 0; i < w->packet_count; i++) {
        if (w->packets[i].to == follower->number) {
            late = packet_take(w, i);
            break;
        }
    }
    deliver_to(w, third->number);
    node_sync(third);
    node_sync(leader);
    deliver_to(w, leader->number);
    CHECK_EQ(replica_applied(leader->replica), index);
    ask(w, follower, leader);
    CHECK_EQ(follower->point, index);
    CHECK(replica_applied(follower->replica) < index);
    node_receive(follower, leader->number, buf_bytes(&late.bytes));
    CHECK(replica_applied(follower->replica) < index); /* not durable here */
    node_sync(follower);
    CHECK_EQ(replica_applied(follower->replica), index);
    buf_deinit(&late.bytes);
    world_destroy(w);
}

/* Where the entry is to come stands another one, which no majority has: it must not be applied. */
TEST(index_without_its_term_says_nothing)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t index = propose(old, "x");
    node_sync(old);
    struct node *new = replace_leader(w, old);
    world_settle(w);
    CHECK(propose(new, "y") >= index);
    world_settle(w);
    CHECK(replica_applied(new->replica) >= index);
    uint64_t term = replica_entry(new->replica, index)->term;
    CHECK(term > replica_entry(old->replica, index)->term);
    replica_read_index_told(old->replica, 1, index, term, 0);
    check_applied(old, "");
    CHECK(replica_applied(old->replica) < index);
    w->is_cut[old->number] = false;
    world_calm(w);
    world_calm(w);
    CHECK_BYTES(buf_bytes(&old->applied), buf_bytes(&new->applied));
    world_destroy(w);
}

/* READ-2: what the old leader had acknowledged the new one does not know to be committed yet. */
TEST(new_leader_names_no_old_index)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    uint64_t left = propose(old, "a");
    world_settle(w);
    CHECK(old->applied.size > 0);
    struct node *new = replace_leader(w, old);
    uint64_t index = 0;
    uint64_t term = 0;
    CHECK(replica_commit_index(new->replica) < left);
    CHECK(!replica_read_point(new->replica, &index, &term));
    struct node *follower = other_of(w, old, new);
    for (unsigned step = 0; !replica_can_ask_index(follower->replica); step++) {
        CHECK(step < 10);
        deliver_to(w, follower->number);
        node_sync(follower);
    }
    uint64_t question = replica_ask_index(follower->replica);
    world_settle(w);
    CHECK(follower->answered >= question);
    CHECK(follower->point >= left);
    CHECK(replica_applied(follower->replica) >= left);
    world_destroy(w);
}

/* Whoever takes no entries, or knows of no leader that understands the question, does not ask. */
TEST(who_does_not_ask)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *follower = other_of(w, leader, NULL);
    CHECK_EQ(replica_ask_index(leader->replica), 0u);
    CHECK(replica_can_ask_index(follower->replica));
    replica_set_full(follower->replica, true);
    CHECK_EQ(replica_ask_index(follower->replica), 0u);
    replica_set_full(follower->replica, false);
    w->level = LEVEL_READS - 1;
    CHECK_EQ(replica_ask_index(follower->replica), 0u);
    w->level = LEVEL_READS;
    CHECK(replica_ask_index(follower->replica) > 0);
    replica_stop(follower->replica);
    CHECK_EQ(replica_ask_index(follower->replica), 0u);
    world_destroy(w);
}
