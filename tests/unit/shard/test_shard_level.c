/* Tests that the level is raised by the log, is saved, and keeps newer commands out of the log. */
#include "base/crc.h"
#include "base/level.h"
#include "txn_world.h"

/* Asks for the level as the node does, and has done what comes of it. */
static void raise_level(struct shard_world *w, unsigned level)
{
    shard_raise_level(w->shard, level);
    world_settle(w);
}

static enum status restore(struct shard_world *w, const char *reason)
{
    struct replica_base base;
    struct error error = {0};
    enum status s = shard_replica_events()->restore(w->shard, 0, &base, &error);
    if (s != STATUS_OK) {
        CHECK(strstr(error.text, reason) != NULL);
        CHECK(strstr(error.text, "rebuild") == NULL);
    }
    return s;
}

/* ---- raising --------------------------------------------------------------------------------- */

TEST(rises_with_one_entry)
{
    struct shard_world w;
    world_start(&w);
    CHECK_EQ(shard_level(w.shard), LEVEL_FIRST);
    raise_level(&w, LEVEL_FIRST);
    CHECK_EQ(w.replica.index_last, 0u);
    shard_raise_level(w.shard, LEVEL_DELETIONS);
    shard_raise_level(w.shard, LEVEL_DELETIONS); /* gathered already */
    world_turn(&w);
    shard_raise_level(w.shard, LEVEL_DELETIONS); /* proposed already */
    CHECK_EQ(shard_level(w.shard), LEVEL_FIRST); /* it counts when it applies */
    world_settle(&w);
    CHECK_EQ(shard_level(w.shard), LEVEL_DELETIONS);
    raise_level(&w, LEVEL_DELETIONS);
    raise_level(&w, LEVEL_FIRST);
    CHECK_EQ(shard_level(w.shard), LEVEL_DELETIONS);
    CHECK_EQ(w.replica.index_last, 1u);
    world_stop(&w);
}

/* Only leaders propose; and what one of them lost the next one does. */
TEST(another_leader_raises_it)
{
    struct shard_world w;
    world_start(&w);
    world_lose(&w);
    raise_level(&w, LEVEL_DELETIONS);
    CHECK_EQ(w.replica.index_last, 0u);
    world_win(&w);
    shard_raise_level(w.shard, LEVEL_DELETIONS);
    world_turn(&w);
    world_lose(&w);
    world_truncate(&w, 1);
    world_win(&w);
    raise_level(&w, LEVEL_DELETIONS);
    CHECK_EQ(shard_level(w.shard), LEVEL_DELETIONS);
    world_stop(&w);
}

/* Of two leaders' entries the second one changes nothing. */
TEST(a_second_entry_changes_nothing)
{
    struct shard_world w;
    world_start(&w);
    raise_level(&w, LEVEL_DELETIONS);
    check_command(&w, "SET k v", OK);
    uint64_t hash = shard_hash(w.shard);
    struct buf entry;
    buf_init(&entry, SIZE_MAX / 2);
    buf_append_bytes(&entry, buf_bytes(&w.replica.entries[1]));
    put_u64_le(entry.data + 8, 0); /* the stamp: time does not change either */
    CHECK_EQ(shard_replica_events()->apply(w.shard, 3, buf_bytes(&entry)), STATUS_OK);
    CHECK_EQ(shard_hash(w.shard), hash);
    buf_deinit(&entry);
    world_stop(&w);
}

/* ---- the operation counter and the time (LOCK-18) -------------------------------------------- */

#define NOW_MS UINT64_C(1700000000000)
#define PER_MS 1024u

static void start_at_level(struct shard_world *w, unsigned level)
{
    world_start(w);
    w->env.wall_ms = NOW_MS;
    raise_level(w, level);
    check_command(w, "SET k 1", OK);
}

/* The two worlds are a cluster and its backup. No election tells the backup that time has passed.
 */
TEST(the_counter_rises_over_a_restore)
{
    static struct shard_world original;
    static struct shard_world backup;
    start_at_level(&original, LEVEL_TERM_FLOOR);
    start_at_level(&backup, LEVEL_TERM_FLOOR);
    for (unsigned i = 0; i < 10; i++) {
        fake_env_advance(&original.env, 100);
        check_command(&original, "SET k 2", OK);
    }
    uint64_t entries = backup.replica.index_last;
    fake_env_advance(&backup.env, 1001);
    world_settle(&backup);
    CHECK_EQ(backup.replica.index_last, entries); /* An idle group writes nothing. */
    check_command(&backup, "SET k 3", OK);
    CHECK(version_at(&backup, "k") > version_at(&original, "k"));
    CHECK_EQ(version_at(&backup, "k"), (NOW_MS + 1001) * PER_MS + 1);
    world_stop(&original);
    world_stop(&backup);
}

/* Replicas of 0.1.0 only count, so all do until the level rises. */
TEST(the_counter_ignores_the_time_at_the_level_before)
{
    struct shard_world w;
    start_at_level(&w, LEVEL_TERM_FLOOR - 1);
    fake_env_advance(&w.env, 1000);
    check_command(&w, "SET k 2", OK);
    CHECK_EQ(version_at(&w, "k"), NOW_MS * PER_MS + 2);
    shard_raise_level(w.shard, LEVEL_TERM_FLOOR);
    check_command(&w, "SET k 3", OK); /* It shares the entry that raises the level. */
    CHECK_EQ(version_at(&w, "k"), (NOW_MS + 1000) * PER_MS + 1);
    world_stop(&w);
}

TEST(the_counter_never_goes_back)
{
    struct shard_world w;
    start_at_level(&w, LEVEL_TERM_FLOOR);
    w.shard->state.operations += 5 * PER_MS; /* That many changes came within a millisecond. */
    uint64_t counted = w.shard->state.operations;
    fake_env_advance(&w.env, 1);
    check_command(&w, "SET k 2", OK);
    CHECK_EQ(version_at(&w, "k"), counted + 1);
    w.env.wall_ms = NOW_MS / 2; /* The next leader has a slow clock. */
    check_command(&w, "SET k 3", OK);
    CHECK_EQ(version_at(&w, "k"), counted + 2);
    w.env.wall_ms = UINT64_C(1) << 50;
    check_command(&w, "SET k 4", OK);
    CHECK(version_at(&w, "k") < UINT64_C(1) << 53);
    world_stop(&w);
}

TEST(a_replica_counts_by_the_entry_and_not_by_its_own_clock)
{
    static struct shard_world leader;
    static struct shard_world follower;
    start_at_level(&leader, LEVEL_TERM_FLOOR);
    fake_env_advance(&leader.env, 7);
    check_command(&leader, "SET other 1", OK);
    world_start(&follower);
    world_lose(&follower);
    follower.env.wall_ms = 2 * NOW_MS;
    for (uint64_t i = 1; i <= leader.replica.index_last; i++) {
        struct bytes entry = buf_bytes(&leader.replica.entries[i]);
        CHECK_EQ(shard_replica_events()->apply(follower.shard, i, entry), STATUS_OK);
    }
    CHECK_EQ(shard_hash(follower.shard), shard_hash(leader.shard));
    world_stop(&leader);
    world_stop(&follower);
}

/* A day is more than the offsets of the deletions table can hold. */
TEST(a_jump_of_the_counter_changes_no_watched_version)
{
    struct shard_world w;
    start_at_level(&w, LEVEL_TERM_FLOOR);
    uint64_t present = version_at(&w, "k");
    uint64_t absent = version_at(&w, "absent");
    fake_env_advance(&w.env, 24 * 3600 * 1000);
    check_command(&w, "SET other 1", OK);
    check_command(&w, "DEL other", ":1\r\n");
    CHECK_EQ(version_at(&w, "k"), present);
    CHECK_EQ(version_at(&w, "absent"), absent);
    check_command(&w, "SET absent 1", OK);
    check_command(&w, "DEL absent", ":1\r\n");
    CHECK(version_at(&w, "absent") != absent);
    world_stop(&w);
}

static bool always(void *owner)
{
    (void)owner;
    return true;
}

/* The state may be a backup of the earlier level, which cannot raise its counter. */
TEST(writes_wait_for_the_level_that_raises_the_counter)
{
    struct shard_world w;
    struct ask a;
    start_at_level(&w, LEVEL_TERM_FLOOR - 1);
    w.shard->options.awaits_floor = always;
    fake_env_advance(&w.env, 1000);
    for (unsigned i = 0; i < 2; i++) {
        ask(&w, &a, "SET k 2");
        check_verdict(&a, SHARD_REFUSED);
        check_command(&w, "GET k", "$1\r\n1\r\n");
        /* A proposal of the level that is lost with the leadership does not count. */
        shard_raise_level(w.shard, LEVEL_TERM_FLOOR);
        world_lose(&w);
        world_win(&w);
    }
    shard_raise_level(w.shard, LEVEL_TERM_FLOOR);
    check_command(&w, "SET k 2", OK);
    CHECK_EQ(version_at(&w, "k"), (NOW_MS + 1000) * PER_MS + 1);
    check_command(&w, "SET k 3", OK);
    world_stop(&w);
}

/* ---- state ----------------------------------------------------------------------------------- */

TEST(survives_a_restart)
{
    struct shard_world w;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK);
    world_restart(&w);
    CHECK_EQ(restore(&w, ""), STATUS_OK);
    CHECK_EQ(shard_level(w.shard), LEVEL_FIRST);
    store_ready(&w.store);
    raise_level(&w, LEVEL_DELETIONS);
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(restore(&w, ""), STATUS_OK);
    CHECK_EQ(shard_level(w.shard), LEVEL_DELETIONS);
    CHECK_EQ(shard_hash(w.shard), hash);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

/* ---- older builds ---------------------------------------------------------------------------- */

/* Its rows are as before; those of a higher level stop it, and it is not told that it is damaged.
 */
TEST(an_older_build_and_rows)
{
    struct shard_world w;
    world_start_missing(&w, store_medium_create(), 0);
    check_command(&w, "SET k v", OK);
    w.is_older_build = true;
    world_restart(&w);
    CHECK_EQ(restore(&w, ""), STATUS_OK);
    store_ready(&w.store);
    check_command(&w, "GET k", "$1\r\nv\r\n");
    w.is_older_build = false;
    world_restart(&w);
    CHECK_EQ(restore(&w, ""), STATUS_OK);
    store_ready(&w.store);
    raise_level(&w, LEVEL_DELETIONS);
    w.is_older_build = true;
    world_restart(&w);
    CHECK_EQ(restore(&w, "upgrade this node"), STATUS_UNSUPPORTED);
    struct store_medium *medium = w.medium;
    world_stop(&w);
    store_medium_destroy(medium);
}

TEST(an_older_build_and_the_entry)
{
    struct shard_world w;
    struct buf entry;
    world_start(&w);
    raise_level(&w, LEVEL_DELETIONS);
    buf_init(&entry, SIZE_MAX / 2);
    buf_append_bytes(&entry, buf_bytes(&w.replica.entries[1]));
    w.is_older_build = true;
    world_restart(&w); /* without a medium: nothing is left */
    CHECK_EQ(restore(&w, ""), STATUS_OK);
    CHECK_EQ(shard_replica_events()->apply(w.shard, 1, buf_bytes(&entry)), STATUS_UNSUPPORTED);
    buf_deinit(&entry);
    world_stop(&w);
}

/* LEVEL itself: beyond what this build knows, or none at all. */
TEST(levels_that_cannot_be)
{
    static const struct {
        uint32_t level;
        size_t size;
        enum status status;
    } cases[] = {
        {LEVEL_NEWEST + 1, 4, STATUS_UNSUPPORTED},
        {LEVEL_FIRST, 4, STATUS_CORRUPT},
        {LEVEL_DELETIONS, 3, STATUS_CORRUPT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct shard_world w;
        struct buf entry;
        uint8_t argument[4];
        put_u32_le(argument, cases[i].level);
        struct bytes args = bytes_of(argument, cases[i].size);
        struct entry_command c = {
            .id = COMMAND_ID_LEVEL,
            .semantics = 1,
            .resp = 2,
            .arg_count = 1,
        };
        world_start(&w);
        buf_init(&entry, SIZE_MAX / 2);
        entry_start(&entry);
        entry_append(&entry, &c, &args);
        entry_finish(entry.data, &(struct entry_header){.count = 1});
        CHECK_EQ(shard_replica_events()->apply(w.shard, 1, buf_bytes(&entry)), cases[i].status);
        CHECK_EQ(shard_level(w.shard), LEVEL_FIRST);
        buf_deinit(&entry);
        world_stop(&w);
    }
}

/* ---- commands that need one ------------------------------------------------------------------ */

#define NEEDS_LEVEL                                                                                \
    "-ERR the command 'level' needs level 1 of the cluster; it stands at 0 until all nodes are "   \
    "upgraded (see `dougong status`)\r\n"

/* LEVEL stands for any command that a later level brings: here asked for by a gateway. */
static void ask_later_command(struct shard_world *w, struct ask *a, enum command_id around)
{
    struct bytes argument = bytes_of_text("x");
    struct entry_command c = {.id = COMMAND_ID_LEVEL, .semantics = 1, .resp = 2, .arg_count = 1};
    struct work k;
    if (around == COMMAND_ID_NONE) {
        ask_internal(w, a, COMMAND_ID_LEVEL, argument, (struct request_id){0}, 0);
        return;
    }
    work_init(&k);
    work_add(&k, 0, "GET k");
    entry_append(&k.body, &c, &argument);
    k.work.command_count++;
    ask_work(w, a, around, &k, around == COMMAND_ID_TXNPREPARE ? 1 : 0);
    work_deinit(&k);
}

static const enum command_id places[] = {
    COMMAND_ID_NONE,
    COMMAND_ID_EXEC,
    COMMAND_ID_EXECREAD,
    COMMAND_ID_TXNPREPARE,
};

TEST(command_of_a_later_level)
{
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        struct shard_world w;
        struct ask a;
        world_start(&w);
        ask_later_command(&w, &a, places[i]);
        check_reply(&a, NEEDS_LEVEL);
        world_turn(&w);
        CHECK_EQ(w.replica.index_last, 0u); /* nothing of it is in the log */
        world_stop(&w);
    }
}

/* The log may have a higher level, and a copy of the command behind it: no answer is certain yet.
 */
TEST(new_leader_does_not_know_its_level_yet)
{
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        struct shard_world w;
        struct ask a;
        world_start(&w);
        w.replica.barrier = 1;
        ask_later_command(&w, &a, places[i]);
        check_verdict(&a, SHARD_REFUSED);
        world_stop(&w);
    }
}

/* ---- payloads of RESTORE --------------------------------------------------------------------- */

#define BAD_FOOTER "-ERR DUMP payload version or checksum are wrong\r\n"

/* "abc" as Redis 7.2 dumps it. */
static struct bytes later_payload(void)
{
    static uint8_t payload[] = {0, 3, 'a', 'b', 'c', 11, 0, 0, 0, 0, 0, 0, 0, 0, 0};
    const size_t crc_at = sizeof payload - sizeof(uint64_t);
    put_u64_le(payload + crc_at, crc64_jones(0, payload, crc_at));
    return bytes_of(payload, sizeof payload);
}

static void check_restore(struct shard_world *w, const char *reply)
{
    struct bytes args[] = {
        bytes_of_text("RESTORE"),
        bytes_of_text("k"),
        bytes_of_text("0"),
        later_payload(),
    };
    struct ask a;
    ask_args(w, &a, args, sizeof args / sizeof args[0], (struct request_id){0}, 0);
    world_settle(w);
    check_reply(&a, reply);
}

/* The same in a transaction: of one group (EXEC), or of several (PREPARE, then COMMIT). */
static void check_restore_in(struct shard_world *w, enum command_id around, const char *reply)
{
    bool is_prepare = around == COMMAND_ID_TXNPREPARE;
    struct bytes args[] = {bytes_of_text("k"), bytes_of_text("0"), later_payload()};
    struct entry_command c = {.id = COMMAND_ID_RESTORE, .semantics = 1, .resp = 2, .arg_count = 3};
    struct work k;
    struct ask a;
    work_init(&k);
    entry_append(&k.body, &c, args);
    k.work.command_count++;
    ask_work(w, &a, around, &k, is_prepare ? 1 : 0);
    world_settle(w);
    check_answer(&a, is_prepare ? TXN_STATE_YES : TXN_STATE_COMMITTED, reply);
    if (is_prepare) {
        check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    }
    work_deinit(&k);
}

static void check_restore_by(struct shard_world *w, enum command_id around, const char *reply)
{
    if (around == COMMAND_ID_NONE) {
        check_restore(w, reply);
    } else {
        check_restore_in(w, around, reply);
    }
}

/* Replicas of older builds refuse it when they apply it, so all do until none is in the group. */
TEST(payloads_of_later_versions)
{
    static const enum command_id ways[] = {
        COMMAND_ID_NONE,
        COMMAND_ID_EXEC,
        COMMAND_ID_TXNPREPARE,
    };
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        struct shard_world w;
        world_start(&w);
        check_restore_by(&w, ways[i], BAD_FOOTER);
        check_command(&w, "GET k", NIL);
        world_stop(&w);
        world_start(&w);
        raise_level(&w, LEVEL_DELETIONS);
        check_restore_by(&w, ways[i], OK);
        check_command(&w, "GET k", "$3\r\nabc\r\n");
        world_stop(&w);
    }
}
