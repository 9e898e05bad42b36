/* These tests write entries during a transfer: backlog, spool and throttle (SNAP-8, SNAP-9). */
#include "shard/snapshot/backlog.h"
#include "snapshots_world.h"

#define WEIGHT (ENTRY_BYTES + BACKLOG_ENTRY_BYTES)
#define BACKLOG_BYTES 160000u
#define STEP_MS 100u
#define SPARE_BYTES (100 * MIB)
#define ALL 10000u

static struct world w;
static struct machine *leader;
static struct replica *r;
static uint32_t non_voting_node;

static bool is_non_voting(void *owner, uint32_t node)
{
    (void)owner;
    return node == non_voting_node;
}

/* Starts a transfer that takes about ten seconds. */
static void start(uint64_t spare_bytes)
{
    world_create(&w);
    w.options = (struct snapshots_options){
        .rate = 1700,
        .chunk_bytes = 200,
        .backlog_bytes = BACKLOG_BYTES,
        .dir = "d",
        .is_non_voting = is_non_voting,
    };
    non_voting_node = 0;
    world_start(&w, 200, 0);
    leader = machine_of(&w, 1);
    leader->spare_bytes = spare_bytes;
    r = &leader->replica;
    r->appended = r->applied;
    CHECK(!world_run(&w, 100));
}

static bool is_over(void)
{
    return r->held == REPLICA_PIN_NONE;
}

/* Clients write so many entries, and the receiver takes at most so many, from spool or memory. */
static void step(unsigned writes, unsigned takes)
{
    r->applied += r->holds_proposals ? 0 : writes;
    world_settle(&w);
    if (w.installs > 0 && r->match == 0) {
        r->match = w.install_index;
    }
    for (unsigned i = 0; i < takes && r->match > 0 && r->match < r->applied; i++) {
        if (r->match >= replica_first_payload(r) && r->match == r->appended) {
            r->appended++;
        }
        if (r->match == r->appended) {
            break;
        }
        r->match++;
        world_settle(&w);
    }
    world_advance(&w, STEP_MS);
    CHECK(snapshots_spool_bytes(leader->snapshots) <= leader->spare_bytes);
}

static void copy(unsigned writes)
{
    while (w.installs == 0) {
        CHECK(!is_over());
        step(writes, 0);
    }
}

static void finish(unsigned warnings)
{
    world_settle(&w);
    CHECK(is_over() && !r->holds_proposals);
    CHECK_EQ(leader->env.warnings, warnings);
    CHECK_EQ(leader->env.file_count, 0u);
    CHECK_EQ(snapshots_spool_bytes(leader->snapshots), 0u);
    world_destroy(&w);
}

static void catch_up(unsigned writes)
{
    for (unsigned i = 0; i < 100 && !is_over(); i++) {
        step(writes, ALL);
    }
    CHECK_EQ(r->match, r->applied);
    finish(0);
}

TEST(a_backlog_beyond_the_memory_arrives)
{
    start(SPARE_BYTES);
    copy(8);
    CHECK(snapshots_spool_bytes(leader->snapshots) > 3 * PINNED_BYTES_MAX);
    CHECK((r->applied - r->held) * WEIGHT <= BACKLOG_BYTES);
    CHECK_EQ(stats_of(&w, 1)->throttled_s, 0u);
    struct engine_entry entry;
    CHECK(snapshots_find_entry(leader->snapshots, GROUP, r->match + 200, &entry));
    CHECK_BYTES(entry.payload, entry_at(r->match + 200).payload);
    CHECK(!snapshots_find_entry(leader->snapshots, GROUP + 1, r->match + 200, &entry));
    CHECK(!snapshots_find_entry(leader->snapshots, GROUP, r->match, &entry));
    CHECK(!snapshots_find_entry(leader->snapshots, GROUP, r->held, &entry)); /* not read yet */
    catch_up(8);
}

TEST(a_small_backlog_stays_in_memory)
{
    start(SPARE_BYTES);
    step(BACKLOG_BYTES / WEIGHT, 0);
    CHECK_EQ(leader->env.file_count, 0u);
    step(1, 0);
    CHECK_EQ(leader->env.file_count, 1u);
    world_destroy(&w);
}

TEST(a_log_that_begins_behind_the_base_arrives)
{
    start(SPARE_BYTES);
    r->first = r->held + 1;
    step(5, 0);
    copy(0);
    catch_up(0);
}

TEST(lost_appends_are_repeated_and_refusals_ignored)
{
    start(SPARE_BYTES);
    copy(8);
    for (unsigned ms = 0; ms < SNAPSHOT_STALL_MS - 1000; ms += STEP_MS) {
        snapshots_offer(leader->snapshots, GROUP, replica_id_of(2, 0));
        step(0, 0);
        r->appended = r->match;
    }
    CHECK(r->entries_sent < 40);
    for (unsigned i = 0; i < 20; i++) {
        CHECK(i > 5 || !is_over());
        step(0, 0);
    }
    CHECK(r->entries_sent > 10);
    finish(0);
}

TEST(appends_that_are_only_slow_are_not_repeated)
{
    start(SPARE_BYTES);
    copy(8);
    step(0, 300);
    for (unsigned ms = 0; ms < 3000; ms += STEP_MS) {
        step(0, 0);
    }
    CHECK_EQ(r->entries_sent, r->appended - w.install_index);
    CHECK_EQ((r->appended - r->match) * WEIGHT, BACKLOG_BYTES / 2);
    leader->peers.backlog_ms = 2000;
    for (unsigned ms = 0; ms < 10000; ms += STEP_MS) {
        step(0, 0);
    }
    CHECK_EQ(r->entries_sent, r->appended - w.install_index);
    leader->peers.link.window_bytes = BACKLOG_BYTES / 2;
    step(0, 1);
    CHECK((r->appended - r->match) * WEIGHT < BACKLOG_BYTES / 2); /* The silence has narrowed it. */
    for (unsigned i = 0; (r->appended - r->match) * WEIGHT < BACKLOG_BYTES; i++) {
        CHECK(i < BACKLOG_BYTES / WEIGHT);
        step(0, 1);
    }
    catch_up(8);
}

TEST(a_slow_receiver_slows_the_writes)
{
    start(SPARE_BYTES);
    copy(6);
    for (unsigned i = 0; r->applied - r->match > 100; i++) {
        CHECK(i < 2000 && !is_over());
        CHECK(i > 150 || stats_of(&w, 1)->throttled_s == 0);
        step(6, 4);
    }
    CHECK(stats_of(&w, 1)->throttled_s > 0);
    catch_up(6);
}

TEST(a_non_voting_receiver_slows_no_writes)
{
    start(SPARE_BYTES);
    non_voting_node = 2;
    copy(6);
    for (unsigned ms = 0; ms < 30000; ms += STEP_MS) {
        step(6, 5);
        CHECK(!r->holds_proposals);
    }
    catch_up(6);
}

TEST(a_small_disk_slows_the_writes)
{
    start(500000);
    copy(8);
    CHECK(stats_of(&w, 1)->throttled_s > 0);
    catch_up(8);
}

TEST(without_space_the_memory_is_the_limit)
{
    start(0);
    step(PINNED_BYTES_MAX / WEIGHT, 0);
    CHECK(!is_over());
    step(1, 0);
    finish(1);
}

TEST(for_an_older_build_the_memory_is_the_limit)
{
    start(SPARE_BYTES);
    leader->peers.are_old = true;
    step(PINNED_BYTES_MAX / WEIGHT, 0);
    CHECK(!is_over());
    CHECK_EQ(leader->env.file_count, 0u);
    step(1, 0);
    finish(1);
}

TEST(a_block_that_the_disk_refuses_is_sent_from_memory)
{
    start(SPARE_BYTES);
    leader->env.space = 1;
    step(300, 0);
    copy(0);
    catch_up(1);
}

TEST(writes_wait_for_a_slow_spool)
{
    start(SPARE_BYTES);
    leader->is_hung = true;
    for (unsigned i = 0; i < 20; i++) {
        step(50, 0);
    }
    CHECK((r->applied - r->held - 50) * WEIGHT <= PINNED_BYTES_MAX);
    leader->is_hung = false;
    copy(0);
    catch_up(1);
}

TEST(a_damaged_block_is_not_sent)
{
    start(SPARE_BYTES);
    step(180, 0);
    fake_env_file(&leader->env, "d/spool.1")->bytes.data[100] ^= 1;
    copy(0);
    CHECK_EQ(r->entries_sent, 0u);
    finish(1);
}

TEST(every_end_frees_the_spool)
{
    for (unsigned end = 0; end < 4; end++) {
        start(SPARE_BYTES);
        step(180, 0);
        r->applied += 100;
        world_turn(leader); /* A second block is being written. */
        if (end == 0) {
            snapshots_set_full(leader->snapshots, true);
        } else if (end == 1) {
            r->is_leader = false;
        } else if (end == 2) {
            (void)snapshots_remove(leader->snapshots, GROUP);
        } else {
            snapshots_stop(leader->snapshots);
            CHECK(snapshots_is_busy(leader->snapshots));
        }
        step(0, 0);
        finish(end == 0 ? 1 : 0);
    }
}

TEST(a_start_removes_only_the_spool)
{
    start(SPARE_BYTES);
    step(180, 0);
    struct env_file *file = NULL;
    CHECK_EQ(env_file_open(&leader->env.base, "d/spool.txt", ENV_OPEN_CREATE, &file), STATUS_OK);
    env_file_close(&leader->env.base, file);
    CHECK_EQ(spool_remove_files(&leader->env.base, "d"), STATUS_OK);
    CHECK(leader->env.file_count == 1 && fake_env_file(&leader->env, "d/spool.txt") != NULL);
    world_destroy(&w);
}
