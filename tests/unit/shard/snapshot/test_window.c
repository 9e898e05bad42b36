/* A sender runs ahead of its receiver by a window that follows the link (SNAP-5, SNAP-6). */
#include "snapshots_world.h"

#define CHUNK_BYTES ((uint64_t)200)

static struct world w;
static struct machine *leader;

/* The receiver's disk hangs in its first write, so it acknowledges nothing. */
static void start(uint64_t link_window_bytes, bool is_old)
{
    world_create(&w);
    w.options.chunk_bytes = CHUNK_BYTES;
    world_start(&w, 2000, 0);
    leader = machine_of(&w, 1);
    leader->peers.link.window_bytes = link_window_bytes;
    leader->peers.are_old = is_old;
    machine_of(&w, 2)->is_hung = true;
}

static void finish(void)
{
    machine_of(&w, 2)->is_hung = false;
    CHECK(world_run(&w, 1000));
    CHECK_EQ(stats_of(&w, 1)->failed + stats_of(&w, 2)->failed, 0u);
    CHECK_EQ(stats_of(&w, 1)->sent_bytes, stats_of(&w, 2)->taken_bytes);
    world_destroy(&w);
}

TEST(the_window_follows_the_link)
{
    start(0, false);
    for (uint64_t bytes = 1000; bytes <= 8000; bytes *= 2) {
        leader->peers.link.window_bytes = bytes;
        CHECK(!world_run(&w, 500));
        CHECK(stats_of(&w, 1)->sent_bytes >= 2 * bytes);
        CHECK(stats_of(&w, 1)->sent_bytes <= 2 * bytes + 5 * CHUNK_BYTES);
    }
    finish();
}

TEST(a_receiver_takes_the_largest_window)
{
    start(1000 * MIB, false);
    CHECK(!world_run(&w, 500));
    CHECK_EQ(w.sent, 2 + SNAPSHOT_WINDOW_CHUNKS);
    finish();
}

TEST(an_older_build_gets_one_chunk_at_a_time)
{
    start(MIB, true);
    CHECK(!world_run(&w, 500));
    CHECK_EQ(w.sent, 3u);
    finish();
}

static void run_without_chunks(struct list *held)
{
    do {
        list_each_safe(item, &w.letters) {
            struct snapshot_message m = {0};
            struct bytes bytes = buf_bytes(&container_of(item, struct letter, link)->bytes);
            CHECK_EQ(snapshot_message_decode(bytes, &m), STATUS_OK);
            if (m.type == SNAPSHOT_CHUNK) {
                list_remove(item);
                list_append(held, item);
            }
        }
    } while (world_step(&w));
}

TEST(a_slow_link_is_no_silence)
{
    struct list held;
    list_init(&held);
    start(0, false);
    leader->peers.queued_bytes = 1;
    world_heartbeat(&w, 2);
    for (unsigned ms = 0; ms < 3 * SNAPSHOT_SILENCE_MS; ms += 100) {
        run_without_chunks(&held);
        world_advance(&w, 100);
    }
    CHECK(!list_is_empty(&held));
    list_each_safe(item, &held) {
        list_remove(item);
        list_append(&w.letters, item);
    }
    finish();
}
