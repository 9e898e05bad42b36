/*
 * Tests how the fields of a hash expire (EXP-7 to EXP-9), on a shard that has to fetch every row.
 * Each test ends by comparing it with a replica that never misses.
 */
#include <stdio.h>

#include "model/keyspace/hash.h"
#include "script_world.h"

#define NO ":0\r\n"
#define YES ":1\r\n"
#define TTL_MS 5000u
#define HAS_A "return redis.call('HEXISTS', KEYS[1], 'a')"
#define MANY (3 * HASH_PURGED_MAX + 1)

static struct script_world sw;
static struct shard_world *const w = &sw.w;

/* The hash h has a field a that expires in TTL_MS, and a field that stays. */
static void begin(void)
{
    (void)start_missing(&sw, 1000);
    shard_raise_level(w->shard, LEVEL_FIELD_EXPIRY);
    world_settle(w);
    expect(w, "HSET h stays 1", YES);
    expect(w, "HSETEX h PX 5000 FIELDS 1 a 1", YES);
}

static void end(void)
{
    CHECK(shard_audit_bands(w->shard));
    stop(&sw);
}

static void add_many(const char *key)
{
    static unsigned names[MANY];
    static struct bytes args[6 + 2 * MANY];
    char head[64];
    (void)snprintf(head, sizeof head, "HSETEX %s PX 5000 FIELDS %u", key, MANY);
    size_t count = words_of(head, args);
    for (unsigned i = 0; i < MANY; i++) {
        names[i] = i;
        args[count++] = bytes_of(&names[i], sizeof names[i]);
        args[count++] = bytes_of_text("v");
    }
    struct ask a;
    ask_args(w, &a, args, count, (struct request_id){0}, 0);
    await(w, &a);
    check_reply(&a, YES);
    world_push_out(w);
}

static struct object stored(const char *key)
{
    struct blob *row = NULL;
    struct object object;
    w->store.is_starting = true; /* The store then reads what is not cached. */
    CHECK_EQ(store_get(&w->store, shard_row_key(w->shard, 0, bytes_of_text(key)), &row), STATUS_OK);
    w->store.is_starting = false;
    CHECK_EQ(object_of_row(row, &object), STATUS_OK);
    return object;
}

static void ticks(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        tick(w);
    }
}

static void start_active_expiry(void)
{
    w->is_expiring = true;
    shard_watch_expiry(w->shard);
}

/* Votes on a run at a gateway that has read this version of h. */
static void vote_on_run(uint64_t sequence, uint64_t version, bool is_watched, enum txn_state state)
{
    struct work k;
    struct ask a;
    work_init(&k);
    k.work.flags = TXN_IS_EFFECTS | TXN_HAS_RESERVED;
    work_compare(&k, "h", version, is_watched);
    ask_work(w, &a, COMMAND_ID_TXNPREPARE, &k, sequence);
    await(w, &a);
    check_answer(&a, state, "");
    work_deinit(&k);
}

TEST(a_field_that_was_seen_expired_never_returns)
{
    begin();
    expect(w, "HEXISTS h a", YES);
    w->env.wall_ms += TTL_MS;
    expect(w, "HEXISTS h a", NO);
    w->env.wall_ms -= TTL_MS;
    expect(w, "HEXISTS h a", NO);
    CHECK_EQ(shard_counts(w->shard, 0).expiring, 0u);
    end();
}

TEST(a_pause_holds_active_expiry)
{
    bool is_paused = true;
    begin();
    w->shard->options.is_paused = &is_paused;
    w->env.wall_ms += TTL_MS;
    start_active_expiry();
    ticks(2 * SHARD_EXPIRY_TICK_MS);
    CHECK_EQ(w->shard->stats->expired_subkeys, 0u);
    is_paused = false;
    ticks(2 * SHARD_EXPIRY_TICK_MS);
    CHECK_EQ(w->shard->stats->expired_subkeys, 1u);
    end();
}

TEST(a_write_sees_no_due_field)
{
    begin();
    w->env.wall_ms += TTL_MS;
    expect(w, "HPERSIST h FIELDS 1 a", "*1\r\n:-2\r\n");
    expect(w, "HINCRBY h a 1", YES);
    expect(w, "HTTL h FIELDS 1 a", "*1\r\n:-1\r\n");
    end();
}

TEST(the_key_goes_with_its_last_field)
{
    struct changes changes;
    struct key_change c;
    begin();
    add_many("h");
    expect(w, "HDEL h stays", YES);
    changes_init(&changes);
    shard_watch(w->shard, &changes);
    w->env.wall_ms += TTL_MS;
    expect(w, "SCAN 0", "*2\r\n$1\r\n0\r\n*0\r\n");
    expect(w, "DBSIZE", NO);
    struct bytes rest = buf_bytes(&changes.records);
    CHECK(change_take(&rest, &c) && c.event == EVENT_HEXPIRED);
    CHECK(change_take(&rest, &c) && c.event == EVENT_DEL && rest.size == 0);
    end();
    changes_deinit(&changes);
}

TEST(readers_share_one_bounded_purge)
{
    struct ask reads[3];
    begin();
    add_many("h");
    w->env.wall_ms += TTL_MS;
    for (unsigned i = 0; i < 3; i++) {
        ask(w, &reads[i], "HLEN h");
    }
    for (unsigned i = 0; i < 3; i++) {
        await(w, &reads[i]);
        check_reply(&reads[i], YES);
    }
    CHECK_EQ(stored("h").fields.count, MANY + 1 - HASH_PURGED_MAX);
    end();
}

TEST(many_fields_are_purged_unasked_in_many_entries)
{
    begin();
    add_many("h");
    expect(w, "COPY h g", YES);
    world_push_out(w);
    uint64_t index = w->replica.index_last;
    w->env.wall_ms += 2 * TTL_MS;
    start_active_expiry();
    ticks(4 * SHARD_EXPIRY_TICK_MS / SHARD_RESUME_MS);
    CHECK_EQ(shard_counts(w->shard, 0).expiring, 0u);
    CHECK(w->replica.index_last - index > MANY / HASH_PURGED_MAX);
    expect(w, "HKEYS g", "*1\r\n$5\r\nstays\r\n");
    end();
}

TEST(one_entry_purges_only_some_of_many_hashes)
{
    static const char *const names[] = {"h", "1", "2", "3", "4"};
    struct bytes keys[5];
    begin();
    add_many("h");
    for (unsigned i = 0; i < 5; i++) {
        char text[16];
        keys[i] = bytes_of_text(names[i]);
        (void)snprintf(text, sizeof text, "COPY h %u", i);
        expect(w, text, YES);
    }
    world_push_out(w);
    w->env.wall_ms += TTL_MS;
    (void)shard_gather_own(w->shard, COMMAND_ID_EXPIRE_DUE, 0, keys, 5);
    expect(w, "SET behind 1", OK);
    CHECK_EQ(stored("3").fields.count, MANY + 1 - HASH_PURGED_MAX);
    CHECK_EQ(stored("4").fields.count, MANY + 1);
    end();
}

TEST(a_read_waits_only_for_what_was_due_when_it_came)
{
    struct ask read;
    begin();
    expect(w, "HSETEX h PX 9000 FIELDS 1 b 1", YES);
    w->env.wall_ms += TTL_MS;
    uint64_t index = w->replica.index_last;
    ask(w, &read, "HPTTL h FIELDS 2 a b");
    for (unsigned i = 0; i < 9 && w->replica.index_last == index; i++) {
        world_confirm(w);
        world_turn(w);
    }
    w->env.wall_ms += TTL_MS;
    await(w, &read);
    check_reply(&read, "*2\r\n:-2\r\n:1\r\n");
    end();
}

TEST(a_locked_hash_keeps_its_fields)
{
    struct ask read;
    struct bytes key = bytes_of_text("h");
    begin();
    check_prepare(w, 1, "HEXISTS h a", TXN_STATE_YES, YES);
    uint64_t version = stored("h").version;
    w->env.wall_ms += TTL_MS;
    (void)shard_gather_own(w->shard, COMMAND_ID_EXPIRE_DUE, 0, &key, 1);
    ask(w, &read, "HEXISTS h a");
    check_prepare(w, 2, "HEXISTS h a", TXN_STATE_NO_CONFLICT, "");
    CHECK(!read.is_done && stored("h").version == version);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    await(w, &read);
    check_reply(&read, NO);
    end();
}

TEST(a_vote_hides_what_its_run_may_have_seen_expired)
{
    begin();
    uint64_t version = version_at(w, "h");
    w->env.wall_ms += TTL_MS;
    vote_on_run(1, version, false, TXN_STATE_YES);
    check_order(w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    vote_on_run(2, version, false, TXN_STATE_NO_COMPARE); /* Its clock may have been slower. */
    end();
}

TEST(a_script_hides_what_it_has_seen_expired)
{
    begin();
    uint64_t version = version_at(w, "h");
    expect_script(w, HAS_A, "1 h", YES);
    w->env.wall_ms += TTL_MS;
    expect_script(w, HAS_A, "1 h", NO);
    w->env.wall_ms -= TTL_MS;
    vote_on_run(1, version, false, TXN_STATE_NO_COMPARE);
    expect_script(w, HAS_A, "1 h", NO);
    end();
}

TEST(watch_notices_a_field_that_nobody_has_seen_expire)
{
    begin();
    uint64_t version = version_at(w, "h");
    w->env.wall_ms += TTL_MS;
    vote_on_run(1, version, true, TXN_STATE_NO_COMPARE);
    end();
}

TEST(watch_overlooks_a_field_that_has_expired_before)
{
    begin();
    w->env.wall_ms += 2 * TTL_MS;
    expect(w, "HSET h stays 2", NO);
    w->env.wall_ms -= TTL_MS; /* The horizon is now at group time, which stands still. */
    uint64_t version = version_at(w, "h");
    start_active_expiry();
    ticks(2 * SHARD_EXPIRY_TICK_MS / SHARD_RESUME_MS);
    vote_on_run(1, version, true, TXN_STATE_YES);
    end();
}

TEST(expiry_waits_for_a_reservation)
{
    struct ask reserve;
    struct ask read;
    struct buf keys;
    begin();
    uint64_t version = version_at(w, "h");
    buf_init(&keys, KIB);
    txn_key_append(&keys, &(struct txn_key){.key = bytes_of_text("h")});
    ask_internal(w, &reserve, COMMAND_ID_TXNRESERVE, buf_bytes(&keys), (struct request_id){0}, 0);
    expect_answer(w, &reserve, "");
    w->env.wall_ms += TTL_MS;
    start_active_expiry();
    ask(w, &read, "HEXISTS h a");
    ticks(3 * SHARD_EXPIRY_TICK_MS / 2 / SHARD_RESUME_MS);
    vote_on_run(1, version, false, TXN_STATE_YES);
    await(w, &read);
    check_reply(&read, NO);
    buf_deinit(&keys);
    end();
}

TEST(purged_timers_leave_the_size_exact)
{
    char text[2 * LIMIT_PAGE_BYTES];
    uint64_t estimates = 0;
    begin();
    shard_raise_level(w->shard, LEVEL_EVICTION);
    (void)snprintf(text, sizeof text, "HSET h large %05000u", 0u);
    expect(w, text, YES);
    add_many("h");
    w->env.wall_ms += 2 * (uint64_t)TTL_MS;
    start_active_expiry();
    for (unsigned i = 0; stored("h").fields.count > 0; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(w);
    }
    CHECK(shard_audit_bytes(w->shard, &estimates) && estimates == 0);
    end();
}
