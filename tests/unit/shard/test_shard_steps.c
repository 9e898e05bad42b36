/*
 * Tests commands that pause, and chores, on a shard that has to fetch every row. Each test ends by
 * comparing it with a replica that applies the same log and never misses.
 */
#include "base/env/shares.h"
#include "command/types/awaited.h"
#include "model/keyspace/chores.h"
#include "model/keyspace/tree/tree.h"
#include "shard/task.h"
#include "txn_world.h"

#define ALL 1000u /* per mille */
#define FIRST "$5\r\nfirst\r\n"

static void tick(struct shard_world *w, uint64_t ms)
{
    world_turn(w);
    world_apply_all(w);
    if (w->replica.is_leader) {
        world_confirm(w);
    }
    fake_env_advance(&w->env, ms);
}

static void await(struct shard_world *w, const struct ask *a)
{
    for (unsigned i = 0; !a->is_done; i++) {
        CHECK(i < 200);
        tick(w, SHARD_RESUME_MS);
    }
}

static void expect(struct shard_world *w, const char *text, const char *reply)
{
    struct ask a;
    ask(w, &a, text);
    await(w, &a);
    check_reply(&a, reply);
}

static void idle(struct shard_world *w)
{
    for (unsigned i = 0; i < 40; i++) {
        tick(w, 100);
    }
}

/* Appends elements that take a page each. */
static void push_pages(struct shard_world *w, struct ask *a, const char *key, size_t count)
{
    static const uint8_t element[LIMIT_PAGE_BYTES * 3 / 4];
    struct bytes args[2 + CHORE_PAGES + 1] = {bytes_of_text("RPUSH"), bytes_of_text(key)};
    for (size_t i = 0; i < count; i++) {
        args[2 + i] = bytes_of(element, sizeof element);
    }
    ask_args(w, a, args, 2 + count, (struct request_id){0}, 0);
}

/* The list l starts with "first", and nothing of it is cached. */
static void start(struct shard_world *w, struct store_medium *medium, size_t pages)
{
    struct ask a;
    world_start_missing(w, medium, ALL);
    shard_raise_level(w->shard, LEVEL_PAGES);
    world_settle(w);
    expect(w, "RPUSH l first", ":1\r\n");
    push_pages(w, &a, "l", pages);
    await(w, &a);
    buf_deinit(&a.reply);
    CHECK(shard_page_counts(w->shard).pages >= pages);
    world_push_out(w);
}

static uint64_t count_rows(struct shard_world *w, enum row_kind kind)
{
    struct keyspace space = shard_keyspace(w->shard, 0);
    struct omap_item row;
    struct buf from;
    uint64_t count = 0;
    buf_init(&from, KIB);
    row_key_append_space(&from, &space, kind);
    w->store.is_starting = true; /* The store may then block. */
    for (; store_seek(&w->store, buf_bytes(&from), ROW_KEY_SPACE_BYTES, &row) == STATUS_OK;
         count++) {
        buf_clear(&from, KIB);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1);
    }
    w->store.is_starting = false;
    buf_deinit(&from);
    return count;
}

static void finish(struct shard_world *w, uint64_t pages)
{
    struct shard_world warm;
    idle(w);
    CHECK_EQ(shard_page_counts(w->shard).pages, pages);
    CHECK_EQ(shard_page_counts(w->shard).garbage, 0);
    CHECK_EQ(count_rows(w, ROW_KIND_PAGE), pages);
    CHECK_EQ(count_rows(w, ROW_KIND_CHORE), 0);
    world_start(&warm);
    world_lose(&warm);
    while (warm.replica.index_last < w->replica.index_last) {
        uint64_t index = ++warm.replica.index_last;
        buf_init(&warm.replica.entries[index], SIZE_MAX / 2);
        buf_append_bytes(&warm.replica.entries[index], buf_bytes(&w->replica.entries[index]));
    }
    idle(&warm);
    CHECK_EQ(shard_hash(warm.shard), shard_hash(w->shard));
    world_stop(&warm);
    world_stop(w);
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* Leaves an entry paused in its second command. No rehearsal fetches pages for an EXEC. */
static void pause_entry(struct shard_world *w, struct ask *exec, const char *commands)
{
    struct ask a;
    struct work k;
    ask(w, &a, "INCR n");
    work_init(&k);
    work_add_all(&k, commands);
    ask_work(w, exec, COMMAND_ID_EXEC, &k, 0);
    work_deinit(&k);
    shard_flush(w->shard);
    world_apply_all(w);
    while (w->shard->progress.task == NULL) {
        CHECK(fake_env_run(&w->env));
    }
    CHECK(shard_is_inside_entry(w->shard));
    check_reply(&a, ":1\r\n");
}

TEST(an_exec_ends_its_expired_keys_first_so_a_restart_counts_the_same)
{
    struct shard_world w;
    struct ask a;
    start(&w, NULL, 5);
    expect(&w, "SET e v PX 50", OK);
    idle(&w);
    pause_entry(&w, &a, "DBSIZE;GET e;INCR n;LPOP l");
    await(&w, &a);
    check_answer(&a, TXN_STATE_COMMITTED, ":2\r\n" NIL ":2\r\n" FIRST);
    finish(&w, 5);
}

TEST(a_paused_write_outlives_the_leadership)
{
    struct shard_world w;
    struct ask a;
    start(&w, NULL, 5);
    pause_entry(&w, &a, "LPOP l");
    world_lose(&w);
    await(&w, &a);
    buf_deinit(&a.reply);
    idle(&w);
    world_win(&w);
    expect(&w, "LLEN l", ":5\r\n");
    finish(&w, 5);
}

TEST(a_restart_goes_on_inside_an_entry)
{
    struct store_medium *medium = store_medium_create();
    struct shard_world w;
    struct ask a;
    struct replica_base base;
    struct error error;
    start(&w, medium, 5);
    pause_entry(&w, &a, "INCR n;LPOP l");
    w.replica.apply_to = --w.replica.index_last; /* The task is not resumed before the restart. */
    world_restart(&w);
    w.replica.index_last++;
    forget(&a);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK(shard_is_inside_entry(w.shard));
    CHECK_EQ(w.shard->progress.commands, 1);
    idle(&w);
    expect(&w, "INCR n", ":3\r\n");
    finish(&w, 5);
    store_medium_destroy(medium);
}

TEST(a_snapshot_from_inside_an_entry_replaces_a_paused_write)
{
    struct shard_world w[2];
    struct ask a[2];
    struct replica_base base;
    struct error error;
    for (unsigned i = 0; i < 2; i++) {
        start(&w[i], NULL, 5);
        pause_entry(&w[i], &a[i], "INCR n;LPOP l");
        world_lose(&w[i]);
        check_verdict(&a[i], SHARD_LOST);
    }
    w[0].replica.apply_to--;
    world_push_out(&w[0]);
    w[0].store.is_starting = true;
    world_stage(&w[1], &w[0], 7);
    world_stop(&w[0]);
    CHECK_EQ(shard_replica_events()->restore(w[1].shard, 7, &base, &error), STATUS_OK);
    CHECK(shard_is_inside_entry(w[1].shard));
    replica_resume(&w[1].replica);
    idle(&w[1]);
    world_win(&w[1]);
    expect(&w[1], "INCR n", ":3\r\n");
    finish(&w[1], 5);
}

TEST(two_lists_of_one_entry_get_different_extents)
{
    struct shard_world w;
    struct ask a[2];
    start(&w, NULL, 5);
    push_pages(&w, &a[0], "{l}a", 3);
    push_pages(&w, &a[1], "{l}b", 3);
    await(&w, &a[1]);
    check_reply(&a[0], ":3\r\n");
    check_reply(&a[1], ":3\r\n");
    finish(&w, 11);
}

TEST(a_list_command_raises_the_level)
{
    struct shard_world w;
    world_start_missing(&w, NULL, ALL);
    expect(&w, "RPUSH l first", ":1\r\n");
    CHECK_EQ(shard_level(w.shard), LEVEL_PAGES);
    finish(&w, 0);
}

/* No group row is written for so short a log, so rows of half an entry would look like damage. */
TEST(the_first_entry_of_a_group_does_not_pause)
{
    struct shard_world w;
    struct ask a;
    world_start_missing(&w, NULL, ALL);
    w.shard->options.step_work = WORK_PAGE;
    push_pages(&w, &a, "l", 5);
    shard_flush(w.shard);
    CHECK(w.replica.index_last <= ENGINE_SNAPSHOT_INDEX_MIN);
    await(&w, &a);
    check_reply(&a, ":5\r\n");
    CHECK_EQ(w.stats.commands_paused, 0);
    finish(&w, 5);
}

TEST(a_rehearsal_saves_the_pause_once_a_write_has_waited_for_a_page)
{
    struct shard_world w;
    start(&w, NULL, 5);
    uint64_t paused = w.stats.commands_paused;
    expect(&w, "INCR n", ":1\r\n");
    expect(&w, "LPOP l", FIRST);
    CHECK_EQ(w.stats.commands_paused, paused + 1);
    world_push_out(&w);
    expect(&w, "LPUSH l first", ":6\r\n");
    CHECK_EQ(w.stats.commands_paused, paused + 1);
    finish(&w, 5);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static bool is_count_changed;

static void on_key_changed(void *owner,
                           uint8_t database,
                           const struct bytes *key,
                           enum object_type type)
{
    (void)owner;
    is_count_changed = database == 0 && bytes_equal_text(*key, "s") && type == OBJECT_TYPE_STREAM;
}

TEST(the_count_of_a_consumer_group_is_found_without_a_cache)
{
    struct awaited_key awaited = {OBJECT_TYPE_STREAM,
                                  .has_group = true,
                                  .key = bytes_of_text("s"),
                                  .group = bytes_of_text("g")};
    static const uint8_t value[LIMIT_PAGE_BYTES * 3 / 4];
    struct bytes add[] = {bytes_of_text("XADD"),
                          awaited.key,
                          bytes_of_text("0-*"),
                          bytes_of_text("f"),
                          bytes_of(value, sizeof value)};
    struct shard_world w;
    struct buf name;
    world_start_missing(&w, NULL, ALL);
    shard_raise_level(w.shard, LEVEL_STREAMS);
    idle(&w);
    for (unsigned i = 0; i < 6; i++) {
        struct ask a;
        ask_args(&w, &a, add, 5, (struct request_id){0}, 0);
        await(&w, &a);
        buf_deinit(&a.reply);
    }
    expect(&w, "XGROUP CREATE s g 0-4", "+OK\r\n");
    world_push_out(&w);
    w.shard->options.key_changed = on_key_changed;
    buf_init(&name, KIB);
    awaited_key_append(&name, &awaited);
    /* The object, the page of the group and that of its last entry take a fetch each. */
    for (unsigned i = 0; i < 3; i++) {
        CHECK(shard_available(w.shard, buf_bytes(&name)).is_unknown);
        store_flush(&w.store);
        for (is_count_changed = false; !is_count_changed;) {
            CHECK(fake_env_run(&w.env));
        }
    }
    struct shard_available available = shard_available(w.shard, buf_bytes(&name));
    CHECK(!available.is_unknown && available.count == 2);
    CHECK(shard_available(w.shard, bytes_of(name.data, name.size - 2)).is_wrong);
    buf_deinit(&name);
    world_stop(&w);
}

/* The read sleeps, with the last page still unread, while the write is applied. */
static void read_across(const char *write, const char *reply, bool is_rerun, uint64_t pages)
{
    struct shard_world w;
    struct ask read;
    struct ask a;
    start(&w, NULL, 60);
    expect(&w, "RPUSH l last", ":62\r\n");
    expect(&w, "LPOS l last", ":61\r\n");
    ask(&w, &read, "LPOS l last");
    world_push_out(&w);
    world_confirm(&w);
    while (w.shard->readers->read_count == 0) {
        CHECK(fake_env_run(&w.env));
    }
    ask(&w, &a, write);
    shard_flush(w.shard);
    world_apply_all(&w);
    while (!a.is_done) {
        CHECK(fake_env_run(&w.env));
    }
    buf_deinit(&a.reply);
    CHECK(!read.is_done);
    await(&w, &read);
    check_reply(&read, is_rerun ? reply : ":61\r\n");
    expect(&w, "LPOS l last", reply);
    finish(&w, pages);
}

TEST(a_paused_read_sees_one_moment)
{
    read_across("LSET l -1 other", NIL, false, 60);
    read_across("DEL l", NIL, false, 0);
    read_across("RENAME l m", NIL, false, 60);
    read_across("FLUSHDB", NIL, true, 0);
}

TEST(a_long_read_passes_the_cache_and_sees_one_moment)
{
    struct shard_world w;
    struct ask read;
    struct ask a;
    start(&w, NULL, TREE_CACHED_LEAVES);
    push_pages(&w, &a, "l", TREE_CACHED_LEAVES);
    await(&w, &a);
    check_reply(&a, ":513\r\n");
    expect(&w, "RPUSH l last", ":514\r\n");
    world_push_out(&w);
    w.store.options.cache_bytes = UINT32_MAX;
    ask(&w, &read, "LPOS l last");
    tick(&w, 0);
    while (w.shard->readers->read_count == 0) {
        CHECK(fake_env_run(&w.env));
    }
    ask(&w, &a, "LSET l -1 other");
    shard_flush(w.shard);
    world_apply_all(&w);
    while (!a.is_done) {
        CHECK(fake_env_run(&w.env));
    }
    check_reply(&a, OK);
    CHECK(!read.is_done);
    store_write_back_soon(&w.store);
    await(&w, &read);
    check_reply(&read, ":513\r\n");
    CHECK(w.store.cache.count > TREE_CACHED_LEAVES);
    CHECK(w.store.cache.count < TREE_CACHED_LEAVES + PAGES_AHEAD_MAX + 10);
    world_stop(&w);
}

TEST(the_pages_of_many_fields_are_fetched_together)
{
    static const uint8_t bytes[LIMIT_PAGE_BYTES * 3 / 4];
    struct bytes args[2 + 4 * PAGES_AHEAD_MAX] = {bytes_of_text("HSET"), bytes_of_text("h")};
    size_t count = sizeof args / sizeof args[0];
    struct shard_world w;
    struct ask a;
    for (size_t i = 2; i < count; i++) {
        args[i] = bytes_of(bytes, i % 2 == 0 ? i : sizeof bytes);
    }
    start(&w, NULL, 5);
    ask_args(&w, &a, args, count, (struct request_id){0}, 0);
    await(&w, &a);
    check_reply(&a, ":128\r\n");
    world_push_out(&w);
    ask_args(&w, &a, args, count, (struct request_id){0}, 0);
    shard_flush(w.shard);
    world_apply_all(&w);
    for (unsigned rounds = 0; !a.is_done; rounds++) {
        CHECK(rounds < 16);
        for (size_t jobs = w.env.job_count; jobs > 0; jobs--) {
            CHECK(fake_env_run(&w.env));
        }
    }
    check_reply(&a, ":0\r\n");
    world_stop(&w);
}

TEST(apply_waits_for_the_second_run_of_a_read)
{
    struct shard_world w;
    struct ask read;
    struct ask a;
    start(&w, NULL, 60);
    ask(&w, &read, "LPOS l first RANK -1");
    tick(&w, 0);
    while (w.shard->readers->read_count == 0) {
        CHECK(fake_env_run(&w.env));
    }
    /* This is what the reader sees of a flush, which it ignores. */
    w.shard->state.databases[1].epoch++;
    CHECK(fake_env_run(&w.env));
    struct task *task = container_of(w.shard->tasks.next, struct task, link);
    CHECK(w.shard->readers->read_count == 1 && w.shard->holding_readers == 0);
    task->options.view->is_outdated = true;
    while (w.shard->holding_readers == 0) {
        CHECK(fake_env_run(&w.env));
    }
    ask(&w, &a, "FLUSHDB");
    shard_flush(w.shard);
    world_apply_all(&w);
    await(&w, &a);
    check_reply(&read, ":0\r\n");
    check_reply(&a, OK);
    w.shard->state.databases[1].epoch--;
    finish(&w, 0);
}

TEST(a_read_beyond_the_limit_on_readers_waits_for_one)
{
    struct shard_world w;
    struct ask a[SHARD_READERS_MAX + 1];
    start(&w, NULL, 5);
    for (unsigned i = 0; i <= SHARD_READERS_MAX; i++) {
        ask(&w, &a[i], "LINDEX l 0");
    }
    for (unsigned i = 0; i <= SHARD_READERS_MAX; i++) {
        await(&w, &a[i]);
        check_reply(&a[i], FIRST);
    }
    finish(&w, 5);
}

TEST(reads_get_the_only_reader_in_order_or_return_to_their_gateway)
{
    struct shard_world w;
    struct ask a[4];
    start(&w, NULL, 5);
    w.env.base.memory.bytes = 16 * MIB;
    w.shard->options.step_work = LIMIT_PAGE_BYTES;
    for (unsigned i = 0; i < COUNT_OF(a); i++) {
        ask(&w, &a[i], "LPOS l first RANK -1");
    }
    for (unsigned i = 0; i < 2; i++) {
        await(&w, &a[i]);
        check_reply(&a[i], ":0\r\n");
        CHECK(!a[i + 1].is_done);
    }
    w.shard->turn->admission.delivered_bytes += MIB;
    await(&w, &a[3]);
    check_verdict(&a[3], SHARD_FULL);
    await(&w, &a[2]);
    buf_deinit(&a[2].reply);
    finish(&w, 5);
}

/* ---- chores ---------------------------------------------------------------------------------- */

TEST(no_page_outlives_its_key)
{
    static const char *const ends[][2] = {
        {"DEL l", ":1\r\n"},
        {"SET l v", OK},
        {"PEXPIRE l 50", ":1\r\n"},
        {"LTRIM l 0 0", OK},
    };
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        struct shard_world w;
        start(&w, NULL, i == 0 ? CHORE_PAGES + 1 : CHORE_PAGES_AT_ONCE + 1);
        w.is_expiring = true;
        expect(&w, ends[i][0], ends[i][1]);
        finish(&w, 0);
    }
}

TEST(pages_follow_two_renames_without_changing_the_version)
{
    struct shard_world w;
    start(&w, NULL, CHORE_PAGES + 1);
    expect(&w, "RENAME l m", OK);
    for (unsigned i = 0; w.shard->state.databases[0].chore_first == 0; i++) {
        CHECK(i < 200);
        tick(&w, 10);
    }
    expect(&w, "RENAME m n", OK);
    uint64_t version = version_at(&w, "n");
    CHECK(shard_page_counts(w.shard).chores > 0);
    idle(&w);
    CHECK_EQ(version_at(&w, "n"), version);
    expect(&w, "LPOS n first RANK -1", ":0\r\n");
    finish(&w, CHORE_PAGES + 3); /* Two blocks lie between the root and the leaves. */
}

TEST(pages_of_a_locked_key_stay)
{
    struct shard_world w;
    start(&w, NULL, 5);
    expect(&w, "RENAME l m", OK);
    check_prepare(&w, 1, "LSET m 0 x", TXN_STATE_YES, OK);
    idle(&w);
    CHECK_EQ(shard_page_counts(w.shard).chores, 1);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    idle(&w);
    expect(&w, "LINDEX m 0", "$1\r\nx\r\n");
    finish(&w, 5);
}

TEST(a_list_expires_between_prepare_and_commit)
{
    static const char *const bodies[] = {"LSET l 0 x;PERSIST l", "LSET l 0 x;EXISTS l"};
    for (unsigned i = 0; i < 2; i++) {
        struct shard_world w;
        start(&w, NULL, 5);
        w.is_expiring = true;
        expect(&w, "PEXPIRE l 500", ":1\r\n");
        check_prepare(&w, 1, bodies[i], TXN_STATE_YES, OK ":1\r\n");
        idle(&w);
        check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
        expect(&w, "LPOS l x RANK -1", i == 0 ? ":0\r\n" : NIL);
        finish(&w, i == 0 ? 5 : 0);
    }
}

TEST(pages_move_only_while_the_disks_have_space)
{
    struct shard_world w;
    start(&w, NULL, 5);
    expect(&w, "RENAME l m", OK);
    w.space = SHARD_SPACE_TO_FREE;
    idle(&w);
    CHECK_EQ(shard_page_counts(w.shard).chores, 1);
    expect(&w, "DEL m", ":1\r\n");
    finish(&w, 0);
}

/* Leaves the stream s with a chore of two rounds, after which it has no pending entries. */
static void start_sweep(struct shard_world *w)
{
    static struct ask asks[1500];
    world_start_missing(w, NULL, ALL);
    shard_raise_level(w->shard, LEVEL_STREAMS);
    world_settle(w);
    expect(w, "XGROUP CREATE s g 0 MKSTREAM", OK);
    for (size_t i = 0; i < 1500; i++) {
        ask(w, &asks[i], i < 1499 ? "XADD s 1-* f v" : "XREADGROUP GROUP g c STREAMS s >");
    }
    for (size_t i = 0; i < 1500; i++) {
        await(w, &asks[i]);
        buf_deinit(&asks[i].reply);
    }
    world_push_out(w);
    expect(w, "XGROUP DELCONSUMER s g c", ":1499\r\n");
    CHECK_EQ(shard_page_counts(w->shard).chores, 1);
}

TEST(a_sweep_waits_for_a_lock_but_not_for_space)
{
    struct shard_world w;
    start_sweep(&w);
    check_prepare(&w, 1, "XLEN s;XSETID s 2", TXN_STATE_YES, ":1499\r\n" OK);
    idle(&w);
    CHECK_EQ(shard_page_counts(w.shard).chores, 1);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    w.space = SHARD_SPACE_TO_FREE;
    for (unsigned i = 0; shard_page_counts(w.shard).chores > 0; i++) {
        CHECK(i < 10);
        idle(&w);
    }
    expect(&w, "XPENDING s g - + 1", "*0\r\n");
    finish(&w, shard_page_counts(w.shard).pages);
}

TEST(a_new_leadership_takes_up_chores_that_were_only_gathered)
{
    struct shard_world w;
    start(&w, NULL, 5);
    expect(&w, "DEL l", ":1\r\n");
    fake_env_advance(&w.env, 100);
    CHECK(w.shard->chores->proposal > w.shard->proposals.applied);
    world_lose(&w);
    world_win(&w);
    finish(&w, 0);
}

/* ---- retirement ------------------------------------------------------------------------------ */

/* Takes one small step, so that a test can stop between any two. */
static void creep(struct shard_world *w, unsigned step)
{
    if (step % 3 == 0) {
        shard_flush(w->shard);
        world_apply_all(w);
        world_confirm(w);
    } else if (step % 3 == 1) {
        (void)fake_env_run(&w->env);
    } else {
        fake_env_advance(&w->env, SHARD_RESUME_MS);
    }
}

/* The shard is freed as early as it allows, so that the sanitizer sees any later use of it. */
static void replace_shard(struct shard_world *w)
{
    struct replica *r = &w->replica;
    while (!shard_is_idle(w->shard)) {
        CHECK(fake_env_run(&w->env));
    }
    shard_stop(w->shard);
    shard_destroy(w->shard);
    fake_env_advance(&w->env, 1000);
    fake_env_run_all(&w->env);
    while (r->index_last > 0) {
        buf_deinit(&r->entries[r->index_last--]);
    }
    *r = (struct replica){.is_leader = true, .round = 1};
    world_create_shard(w);
}

TEST(a_shard_retires_at_any_step_and_leaves_nothing)
{
    static const char *const commands[] = {
        "LRANGE l 0 -1",
        "GET cold",
        "SET locked 2",
        "GET locked",
        "LPOP l",
        "LINDEX l 3",
        "DEL l",
        "SET e v PX 1",
        "SCAN 0",
        "INCR colder",
    };
    enum {
        COUNT = sizeof commands / sizeof commands[0]
    };
    for (unsigned steps = 0; steps < 90; steps++) {
        struct shard_world w;
        struct ask asks[COUNT];
        start(&w, NULL, 5);
        w.is_expiring = true;
        check_prepare(&w, 1, "SET locked 1", TXN_STATE_YES, OK);
        world_push_out(&w);
        for (unsigned i = 0; i < COUNT || i < steps; i++) {
            if (i < COUNT) {
                ask(&w, &asks[i], commands[i]);
            }
            if (i < steps) {
                creep(&w, i);
            }
        }
        shard_retire(w.shard);
        for (unsigned i = 0; i < COUNT; i++) {
            CHECK(asks[i].is_done);
            buf_deinit(&asks[i].reply);
        }
        replace_shard(&w);
        CHECK_EQ(count_rows(&w, ROW_KIND_OBJECT) + count_rows(&w, ROW_KIND_PAGE), 0);
        shard_begin(w.shard, 1);
        expect(&w, "INCR locked", ":1\r\n");
        CHECK_EQ(shard_keyspace(w.shard, 0).generation, 1);
        world_stop(&w);
    }
}

/* A write that was proposed may still be committed by the others. */
TEST(a_retired_shard_does_not_call_a_proposed_write_refused)
{
    struct shard_world w;
    struct ask proposed;
    struct ask gathered;
    world_start(&w);
    ask(&w, &proposed, "INCR n");
    shard_flush(w.shard);
    ask(&w, &gathered, "INCR n");
    shard_retire(w.shard);
    check_verdict(&proposed, SHARD_LOST);
    check_verdict(&gathered, SHARD_REFUSED);
    world_stop(&w);
}

/* ---- budgets --------------------------------------------------------------------------------- */

/* The budget is 10 MiB, the size of the string s. The replica in `finish` knows of no limit. */
static void start_small(struct shard_world *w, unsigned level)
{
    world_start_missing(w, NULL, ALL);
    w->shard->env->memory.least_bytes = MEMORY_BYTES_MIN;
    shard_raise_level(w->shard, level);
    world_settle(w);
    expect(w, "SETRANGE s 10485759 x", ":10485760\r\n");
}

static bool is_refused(struct shard_world *w, struct ask *a)
{
    static const char error[] = "-ERR a command or a transaction may return";
    await(w, a);
    bool is_so =
        a->reply.size > sizeof error && memcmp(a->reply.data, error, sizeof error - 1) == 0;
    buf_deinit(&a->reply);
    return is_so;
}

TEST(all_replicas_refuse_by_the_budget_in_the_entry)
{
    struct shard_world w;
    struct ask a;
    start_small(&w, LEVEL_BUDGETS);
    ask(&w, &a, "GETEX s PERSIST");
    CHECK(!is_refused(&w, &a));
    expect(&w, "APPEND s y", ":10485761\r\n");
    ask(&w, &a, "GETDEL s");
    CHECK(is_refused(&w, &a));
    expect(&w, "STRLEN s", ":10485761\r\n");
    finish(&w, shard_page_counts(w.shard).pages);
}

TEST(a_transaction_beyond_its_budget_leaves_nothing)
{
    struct shard_world w;
    struct ask a;
    struct work k;
    start_small(&w, LEVEL_BUDGETS);
    work_init(&k);
    work_add_all(&k, "INCR n;GET s;DEL s");
    ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
    work_deinit(&k);
    CHECK(is_refused(&w, &a));
    ask_prepare(&w, &a, 1, 0, "INCR n;GET s;DEL s");
    CHECK(is_refused(&w, &a));
    expect(&w, "INCR n", ":1\r\n");
    expect(&w, "EXISTS s", ":1\r\n");
    finish(&w, shard_page_counts(w.shard).pages);
}

TEST(entries_for_older_builds_have_no_budget)
{
    struct shard_world w;
    start_small(&w, LEVEL_BUDGETS - 1);
    CHECK_EQ(w.replica.entries[w.replica.index_last].data[3], 0);
    world_stop(&w);
}
