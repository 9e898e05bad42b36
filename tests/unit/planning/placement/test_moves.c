#include "map_world.h"

static void list_move(void *ctx, const struct move *m)
{
    if (m->group == 1) {
        buf_printf(ctx, "%s %u: %s\n", move_action_name(m->action), (unsigned)m->node, m->reason);
    }
}

/* Checks the moves of group 1, and the words for all groups. */
static void check_moves(struct map *map, const char *moves, const char *words)
{
    struct buf out;
    buf_init(&out, KIB);
    (void)planner_run(map);
    CHECK_EQ(moves_each(map, list_move, &out), moves_each(map, NULL, NULL));
    CHECK_BYTES(buf_bytes(&out), bytes_of_text(moves));
    buf_clear(&out, 0);
    moves_describe(map, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of_text(words));
    buf_deinit(&out);
}

TEST(a_drain_from_start_to_end)
{
    struct map *map = founded(3, 1);
    check_moves(map, "", "");
    map_node(map, 3)->state = MAP_DRAINING;
    check_moves(map,
                "stuck 3: node 3 is draining\n",
                "node 3 is draining; 2 copies have nowhere to go");
    CHECK(moves_are_done(map));
    CHECK_EQ(join(map), 4);
    check_moves(map,
                "demote 3: node 3 is draining\ncopy 4: node 3 is draining\n",
                "node 3 is draining; 2 copies are being made; 2 copies are giving up their vote");
    CHECK(!moves_are_done(map));
    map_replica(map, 0, 4)->role = MAP_VOTER;
    map_replica(map, 1, 4)->role = MAP_LEARNER;
    check_moves(map,
                "demote 3: node 3 is draining\npromote 4: node 3 is draining\n",
                "node 3 is draining; 1 copy is getting a vote; 1 copy is giving up its vote; "
                "1 copy is being dropped");
    settle(map);
    check_moves(map, "", "node 3 is drained");
    for (enum map_state state = MAP_DRAINING; state <= MAP_GONE; state++) {
        map_node(map, 3)->state = state;
        CHECK_EQ(moves_are_done(map), state == MAP_DRAINING || state == MAP_GONE);
    }
    map_node(map, 3)->health = MAP_OUT;
    check_moves(map, "", "");
    map_destroy(map);
}

TEST(growth_and_outages)
{
    struct map *map = founded(2, 1);
    check_moves(map, "", "no spare: there are two voters, and both are needed");
    CHECK_EQ(join(map), 3);
    settle(map);
    map_node(map, 1)->health = MAP_DOWN;
    check_moves(map, "", "node 1 is down");
    map_node(map, 1)->health = MAP_OUT;
    check_moves(map,
                "stuck 1: node 1 has been down for longer than --down-out\n",
                "node 1 has been down for longer than --down-out; 2 copies have nowhere to go");
    map_node(map, 1)->health = MAP_UP;
    CHECK_EQ(join(map), 4);
    check_moves(map, "copy 4: the group has too few\n", "2 copies are being made");
    map_destroy(map);
}

static void check_reason(void *ctx, const struct move *m)
{
    if (m->action == MOVE_COPY && m->group > 0) {
        CHECK_TEXT(m->reason, (const char *)ctx);
    }
}

TEST(a_move_says_whether_it_is_for_balance_or_for_safety)
{
    char for_balance[] = "another node has more than its share";
    char for_safety[] = "copies share a zone or host";
    struct map *map = founded(3, 8);
    for (uint32_t n = 1; n <= 3; n++) {
        map_set_word(map_node(map, n)->profile.host, "a");
    }
    (void)join_in(map, NULL, "a");
    CHECK(planner_run(map) && moves_each(map, check_reason, for_balance) > 6);
    moves_foresee(map);
    CHECK_EQ(moves_each(map, NULL, NULL), 0);
    (void)join_in(map, NULL, "b");
    CHECK(planner_run(map) && moves_each(map, check_reason, for_safety) > 8);
    map_destroy(map);
}
