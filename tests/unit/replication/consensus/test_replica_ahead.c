/* A replica applies entries ahead of its own log, and holds their rows back (LOG-3, LOG-18). */
#include "replica_world.h"

/* Delivers all messages, and syncs all logs but one. */
static void settle_without(struct world *w, const struct node *stalled)
{
    do {
        while (w->packet_count > 0) {
            deliver(w, 0);
        }
        for (uint32_t i = 1; i <= w->count; i++) {
            if (&w->nodes[i] != stalled) {
                node_sync(&w->nodes[i]);
            }
        }
    } while (w->packet_count > 0);
}

static uint64_t commit_ahead(struct world *w, struct node *leader, const char *text)
{
    uint64_t index = propose(leader, text);
    settle_without(w, leader);
    replica_allow_ahead(leader->replica, true);
    CHECK_EQ(replica_commit_index(leader->replica), index);
    CHECK(leader->replica->index_durable < index);
    return index;
}

TEST(one_follower_is_not_enough)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    w->is_cut[other_of(w, leader, NULL)->number] = true;
    replica_allow_ahead(leader->replica, true);
    CHECK(propose(leader, "a") > 0);
    settle_without(w, leader);
    check_applied(leader, "");
    world_destroy(w);
}

TEST(what_was_applied_ahead_returns_after_a_crash)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    uint64_t index = commit_ahead(w, leader, "a");
    CHECK_EQ(replica_applied(leader->replica), index);
    node_restart(leader);
    CHECK(replica_last_index(leader->replica) < index);
    CHECK(world_elect(w) != leader);
    world_calm(w);
    check_applied_on(w, index, "a");
    world_destroy(w);
}

/* Otherwise a log that is always a little behind would let no write-back pass. */
TEST(write_back_waits_only_for_its_own_entries)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    (void)commit_ahead(w, leader, "a");
    node_turn(leader);
    replica_write_back_starts(leader->replica);
    uint64_t later = commit_ahead(w, leader, "b");
    CHECK(replica_holds_write_back(leader->replica));
    while (replica_holds_write_back(leader->replica)) {
        CHECK(fake_env_run(&leader->env));
    }
    CHECK_EQ(leader->replica->index_durable, later - 1);
    world_destroy(w);
}

TEST(write_back_waits_for_an_entry_that_is_half_applied)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    leader->miss_per_mille = 1000;
    uint64_t index = commit_ahead(w, leader, "a");
    replica_write_back_starts(leader->replica);
    replica_allow_ahead(leader->replica, false);
    leader->miss_per_mille = 0;
    node_feed(leader);
    CHECK_EQ(replica_applied(leader->replica), index);
    CHECK(replica_holds_write_back(leader->replica));
    world_destroy(w);
}

TEST(write_back_waits_for_the_install_that_voids_its_entries)
{
    struct node *old = NULL;
    struct world *w = world_with_leader(&old);
    (void)commit_ahead(w, old, "a");
    replica_write_back_starts(old->replica);
    struct node *new = replace_leader(w, old);
    CHECK(propose(new, "b") > 0);
    settle_without(w, old);
    write_back_all(new);
    stage(old, new);
    w->is_cut[old->number] = false;
    CHECK(replica_send_install(new->replica, replica_id(old->replica), &old->staged.base));
    deliver_to(w, old->number);
    CHECK(replica_is_installing(old->replica));
    CHECK(replica_holds_write_back(old->replica));
    node_sync(old);
    CHECK(!replica_holds_write_back(old->replica));
    world_destroy(w);
}
