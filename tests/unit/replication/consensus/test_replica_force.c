/* One of three replicas survives with an entry that it does not know as committed (RECOVER-2). */
#include "replica_world.h"

#define TERM 1000u

static bool force(struct node *n, uint64_t term)
{
    return replica_force(n->replica, term, bytes_of_text("forced"));
}

static struct world *force_survivor(struct node **out_survivor)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *survivor = *out_survivor = other_of(w, leader, NULL);
    CHECK(!force(leader, TERM));
    CHECK(propose(leader, "a") > 0);
    deliver_to(w, survivor->number);
    CHECK(!force(survivor, TERM)); /* Its log is not durable yet. */
    node_sync(survivor);
    node_kill(other_of(w, leader, survivor));
    node_kill(leader);
    packets_drop_all(w);
    CHECK_BYTES(replica_last_command(survivor->replica), bytes_of_text("a"));
    CHECK(!force(survivor, replica_term(survivor->replica)));
    CHECK(force(survivor, TERM));
    CHECK(!force(survivor, TERM + 1));
    CHECK(!replica_is_leader(survivor->replica));
    return w;
}

static void check_leads_alone(struct world *w, struct node *survivor)
{
    CHECK(world_elect(w) == survivor);
    uint64_t index = propose(survivor, "b");
    world_settle(w);
    CHECK(index > 0 && replica_term(survivor->replica) >= TERM);
    CHECK_EQ(replica_applied(survivor->replica), index);
    CHECK(memchr(survivor->applied.data, 'a', survivor->applied.size) != NULL);
}

TEST(it_commits_its_whole_log_also_after_a_restart)
{
    struct node *survivor = NULL;
    struct world *w = force_survivor(&survivor);
    check_leads_alone(w, survivor);
    node_restart(survivor);
    check_leads_alone(w, survivor);
    world_destroy(w);
}

TEST(a_crash_before_the_sync_changes_nothing)
{
    struct node *survivor = NULL;
    struct world *w = force_survivor(&survivor);
    node_restart(survivor);
    world_settle(w);
    CHECK(replica_last_term(survivor->replica) < TERM);
    CHECK(force(survivor, TERM));
    check_leads_alone(w, survivor);
    world_destroy(w);
}

TEST(a_stop_before_the_sync_leaves_it_to_the_next_start)
{
    struct node *survivor = NULL;
    struct world *w = force_survivor(&survivor);
    replica_stop(survivor->replica);
    node_sync(survivor);
    CHECK(!replica_is_leader(survivor->replica));
    node_restart(survivor);
    check_leads_alone(w, survivor);
    world_destroy(w);
}
