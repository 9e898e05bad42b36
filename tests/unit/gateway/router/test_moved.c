/* Tests commands whose group splits (SPLIT-9). Group 2 keeps the key bar, and group 5 gets c. */
#include "router_world.h"

#define OK "+OK\r\n"

static struct world w;

static void split(void)
{
    world_place(&w, slot_table_split(&w.slots, 2, 6144), true, 3);
    router_group_split(w.router, 2);
    turn(&w);
    turn(&w);
}

static void moved(uint64_t correlation_id, uint32_t item)
{
    receive(
        &w,
        2,
        &(struct answer){.correlation_id = correlation_id, .item = item, .verdict = FORWARD_MOVED},
        1);
    turn(&w);
    turn(&w);
}

TEST(a_write_in_doubt_stays_with_the_parent)
{
    struct ask a[3] = {0};
    world_start(&w);
    submit(&w, &a[0], 0, "incr c");
    submit(&w, &a[1], 0, "set c 1");
    turn(&w);
    fake_env_forget(&w.env);
    submit(&w, &a[2], 0, "set bar 1");
    router_disconnected(w.router, 2);
    split();
    CHECK_EVENTS(&w, "to 2: t2 g2 incr c #1/0, set c 1 #2/0\n");
    done(&w, 2, 2, 0, ":1\r\n");
    moved(2, 1);
    CHECK_EVENTS(&w, "done incr c: :1\nto 3: t3 g5 set c 1 #1/0\n");
    done(&w, 3, 3, 0, OK);
    turn(&w);
    CHECK_EVENTS(&w, "done set c 1: +OK\nto 2: t4 g2 set bar 1 #3/2 v1\n");
    done(&w, 2, 4, 0, OK);
    ask_end(a, 3);
    world_stop(&w);
}

TEST(a_moved_read_waits_for_the_slot_table)
{
    struct ask a = {0};
    world_start(&w);
    submit(&w, &a, 0, "get c");
    turn(&w);
    moved(1, 0);
    CHECK_EVENTS(&w, "to 2: t1 g2 get c\n");
    split();
    CHECK_EVENTS(&w, "to 3: t2 g5 get c\n");
    done(&w, 3, 2, 0, "$-1\r\n");
    ask_end(&a, 1);
    world_stop(&w);
}

static void submit_instead(struct ask *a)
{
    CHECK_EQ(a->request.outcome, ROUTER_MOVED);
    CHECK_BYTES(a->request.args[2], bytes_of_text("c"));
    submit(&w, a + 2, 0, "del c");
}

TEST(the_owner_of_a_command_over_the_border_keeps_its_place)
{
    struct ask a[4] = {[1].then = submit_instead};
    world_start(&w);
    submit(&w, &a[0], 0, "set bar 1");
    submit(&w, &a[1], 0, "del bar c");
    submit(&w, &a[2], 0, "set c 2");
    split();
    CHECK_EVENTS(&w, "to 2: t1 g2 set bar 1 #1/0 v1\n");
    done(&w, 2, 1, 0, OK);
    fake_env_forget(&w.env);
    turn(&w);
    CHECK_EVENTS(&w, "done del bar c: \nto 3: t2 g5 del c #1/0, set c 2 #2/0\n");
    done(&w, 3, 2, 0, ":0\r\n");
    done(&w, 3, 2, 1, OK);
    ask_end(a, 4);
    world_stop(&w);
}

TEST(a_fan_out_repeats_only_the_moved_part)
{
    struct ask a = {0};
    world_start(&w);
    world_place(&w, 1, true, 2);
    submit(&w, &a, 0, "dbsize");
    turn(&w);
    done(&w, 2, 1, 0, ":1\r\n");
    done(&w, 2, 3, 0, ":10\r\n");
    done(&w, 2, 4, 0, ":100\r\n");
    fake_env_forget(&w.env);
    split();
    moved(2, 0);
    CHECK_EVENTS(&w, "to 2: t5 g2 dbsize v1\nto 3: t6 g5 dbsize\n");
    done(&w, 2, 5, 0, ":1000\r\n");
    done(&w, 3, 6, 0, ":10000\r\n");
    CHECK_EVENTS(&w, "done dbsize: :11111\n");
    ask_end(&a, 1);
    world_stop(&w);
}
