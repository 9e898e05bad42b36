/* These tests cover a replica that leaves during a transfer, and the progress of a transfer. */
#include "snapshots_world.h"

#define ROWS 60u

static void start_transfer(struct world *w)
{
    world_create(w);
    w->options.chunk_bytes = KIB;
    w->is_log_held = true;
    world_start(w, ROWS, 0);
    world_heartbeat(w, 2);
}

static void creep(struct world *w)
{
    if (!world_step(w)) {
        world_advance(w, 50);
    }
}

static void remove_and_add(struct world *w, uint32_t number)
{
    struct machine *m = machine_of(w, number);
    bool has_begun = stats_of(w, 2)->taken + stats_of(w, 2)->receiving > 0;
    uint32_t highest = number == 2 && has_begun ? 1 : replica_generation(&m->replica);
    CHECK_EQ(snapshots_remove(m->snapshots, GROUP), highest);
    while (snapshots_has_group(m->snapshots, GROUP)) {
        CHECK(fake_env_run(&m->env));
    }
    m->replica.held = 1; /* The replica may be freed now, so nothing may change this. */
    world_settle(w);
    CHECK_EQ(m->replica.held, 1);
    snapshots_add(m->snapshots, GROUP, &m->replica);
}

TEST(either_replica_leaves_at_any_step)
{
    for (uint32_t number = 1; number <= 2; number++) {
        for (unsigned steps = 0, is_last = 0; !is_last; steps++) {
            struct world w;
            CHECK(steps < 200);
            start_transfer(&w);
            for (unsigned i = 0; i < steps; i++) {
                creep(&w);
            }
            struct machine *taker = machine_of(&w, 2);
            is_last = taker->replica.is_installing;
            remove_and_add(&w, number);
            taker->replica.is_installing = false;
            w.is_log_held = false;
            CHECK(world_run(&w, 60000));
            store_write_back_soon(&taker->store);
            world_settle(&w);
            CHECK_EQ(leftovers(&w, 2), 0);
            CHECK_EQ(stats_of(&w, 1)->sending + stats_of(&w, 2)->receiving, 0);
            world_destroy(&w);
        }
    }
}

TEST(the_rows_of_a_receiver_that_leaves_go_without_a_further_write)
{
    struct world w;
    start_transfer(&w);
    for (unsigned i = 0; leftovers(&w, 2) == 0; i++) {
        CHECK(i < 200);
        creep(&w);
    }
    remove_and_add(&w, 2);
    CHECK_EQ(leftovers(&w, 2), 0);
    world_destroy(&w);
}

TEST(progress_rises_to_the_total)
{
    struct world w;
    struct snapshot_progress last = {0};
    struct snapshot_progress now = {0};
    unsigned rises = 0;
    start_transfer(&w);
    struct machine *taker = machine_of(&w, 2);
    CHECK(!snapshots_progress(taker->snapshots, GROUP, &now));
    CHECK(!snapshots_progress(taker->snapshots, GROUP + 1, &now));
    for (unsigned i = 0; !taker->replica.is_installing; i++, last = now) {
        CHECK(i < 200);
        creep(&w);
        (void)snapshots_progress(taker->snapshots, GROUP, &now);
        CHECK(now.rows >= last.rows && now.rows <= now.rows_total && now.bytes >= last.bytes);
        rises += now.rows > last.rows ? 1 : 0;
    }
    CHECK(rises > 2 && now.rows > ROWS && now.rows == now.rows_total);
    CHECK_EQ(now.bytes, stats_of(&w, 2)->taken_bytes);
    world_destroy(&w);
}
