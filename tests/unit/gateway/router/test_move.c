/* These tests cover requests to a group whose replicas come and go. */
#include "router_world.h"

/* A replica that is no member yet, or no more, would wait for a leader in vain. */
TEST(a_passing_replica_is_not_waited_for)
{
    struct world w;
    struct ask a[2] = {0};
    world_start(&w);
    w.replicas[2].leader = 0;
    submit(&w, &a[0], 0, "set c 1");
    turn(&w);
    CHECK_EVENTS(&w, "");
    w.groups[2].is_passing = true;
    router_group_changed(w.router, 2);
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 set c 1 #1/0\n");
    refused(&w, 2, 1, 0, 3);
    turn(&w);
    CHECK_EVENTS(&w, "to 3: t2 g2 set c 1 #1/0\n");
    done(&w, 3, 2, 0, "+OK\r\n");
    submit(&w, &a[1], 0, "set c 2");
    turn(&w);
    CHECK_EVENTS(&w, "done set c 1: +OK\nto 3: t3 g2 set c 2 #2/1\n");
    done(&w, 3, 3, 0, "+OK\r\n");
    ask_end(a, 2);
    world_stop(&w);
}

TEST(a_write_outlives_the_replica_that_it_was_given_to)
{
    struct world w;
    struct ask a = {0};
    world_start(&w);
    submit(&w, &a, 0, "incr b");
    turn(&w);
    w.replicas[1].leader = 0;
    answer_here(&w, 1, SHARD_LOST, NULL);
    world_place(&w, 1, false, 0);
    router_group_changed(w.router, 1);
    turn(&w);
    CHECK_EVENTS(&w, "here g1 incr b #1/0\nto 3: t1 g1 incr b #1/0\n");
    done(&w, 3, 1, 0, ":1\r\n");
    ask_end(&a, 1);
    world_stop(&w);
}

TEST(a_node_is_believed_only_about_itself_and_without_a_settled_replica)
{
    struct world w;
    world_start(&w);
    router_note_leader(w.router, 3, 3, true);
    router_note_leader(w.router, 3, 2, false);
    CHECK_EQ(router_leader_of(w.router, 3), 3);
    router_note_leader(w.router, 3, 3, false);
    CHECK_EQ(router_leader_of(w.router, 3), 0);
    w.replicas[2].leader = 0;
    router_note_leader(w.router, 2, 3, true);
    CHECK_EQ(router_leader_of(w.router, 2), 0);
    world_stop(&w);
}

/* A leader that has lost power leaves its connections open. */
TEST(a_request_under_way_follows_a_leader_that_announces_itself)
{
    struct world w;
    struct ask a = {0};
    world_start(&w);
    submit(&w, &a, 0, "set d 1");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g3 set d 1 #1/0\n");
    router_note_leader(w.router, 3, 2, true);
    turn(&w);
    CHECK_EVENTS(&w, "");
    router_note_leader(w.router, 3, 3, true);
    turn(&w);
    CHECK_EVENTS(&w, "to 3: t2 g3 set d 1 #1/0\n");
    done(&w, 3, 2, 0, "+OK\r\n");
    ask_end(&a, 1);
    world_stop(&w);
}

TEST(a_leader_that_has_left_the_group_is_forgotten)
{
    struct world w;
    struct ask a = {0};
    world_start(&w);
    submit(&w, &a, 0, "set d 1");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g3 set d 1 #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    router_group_changed(w.router, 3);
    CHECK_EQ(router_leader_of(w.router, 3), 2);
    w.groups[3] = (struct router_group){.node_count = 1, .nodes = {3}};
    router_group_changed(w.router, 3);
    CHECK_EQ(router_leader_of(w.router, 3), 0);
    ask_end(&a, 1);
    world_stop(&w);
}
