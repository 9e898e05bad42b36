/* These tests check when the entries in memory force a write-back. */
#include "cluster/disk/disk.h"
#include "fake_env.h"
#include "harness.h"
#include "replication/consensus/replica_internal.h"

struct world {
    struct fake_env env;
    struct store store;
    struct log log;
    struct stats stats;
    struct replica replica;
    struct router_group group;
    struct group_set held;
    struct disk disk;
};

static void written_back(void *owner)
{
    struct world *w = owner;
    w->replica.kept_bytes = 0;
    disk_written_back(&w->disk);
}

static void world_init(struct world *w, uint64_t entries_memory, unsigned rows)
{
    *w = (struct world){.replica.entry_first = 1, .group.replica = &w->replica};
    fake_env_init(&w->env);
    w->log.gathering.size = LOG_BATCH_HEADER_BYTES; /* This is an empty batch. */
    struct store_options options = {
        .write_back_rows = UINT32_MAX,
        .written_back = written_back,
        .owner = w,
    };
    store_init(&w->store, &w->env.base, &options, store_engine_mem_create(NULL));
    store_ready(&w->store);
    for (unsigned i = 0; i < rows; i++) {
        store_delete(&w->store, bytes_of(&i, sizeof i));
    }
    group_set_put(&w->held, 0, true);
    w->disk = (struct disk){
        .log = &w->log,
        .stats = &w->stats,
        .store = &w->store,
        .groups = &w->group,
        .held = &w->held,
        .options.entries_memory = entries_memory,
        .watch.env = &w->env.base,
        .watch.state = DISK_STATE_FULL, /* The log is then left alone. */
    };
}

static void world_deinit(struct world *w)
{
    fake_env_run_all(&w->env);
    store_deinit(&w->store);
    fake_env_deinit(&w->env);
}

/* Ends a turn with so many bytes of entries. Returns true if a write-back is running. */
static bool turn(struct world *w, uint64_t bytes)
{
    w->replica.kept_bytes = bytes;
    disk_flush(&w->disk);
    store_flush(&w->store);
    return store_is_busy(&w->store);
}

TEST(a_second_write_back_needs_as_much_growth_again)
{
    for (uint64_t beyond = 0; beyond <= 1; beyond++) {
        struct world w;
        world_init(&w, 64 * MIB, 1);
        CHECK(turn(&w, 65 * MIB));
        CHECK(turn(&w, 129 * MIB + beyond));
        fake_env_run_all(&w.env);
        CHECK(turn(&w, 0) == (beyond > 0));
        world_deinit(&w);
    }
}

TEST(many_rows_let_entries_grow_further)
{
    static const struct {
        uint64_t memory;
        unsigned rows;
        uint64_t growth;
    } cases[] = {
        {MIB, 25600, 32 * MIB},
        {1024 * MIB, 1, 64 * MIB},
        {1024 * MIB, 25600, 100 * MIB},
        {180 * MIB, 25600, 90 * MIB},
        {1024 * MIB, 42000, 160 * MIB},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct world w;
        world_init(&w, cases[i].memory, cases[i].rows);
        CHECK(!turn(&w, cases[i].growth));
        CHECK(turn(&w, cases[i].growth + 1));
        world_deinit(&w);
    }
}
