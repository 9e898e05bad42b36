/* Tests what a group's history records, how long it keeps that, and how it is read (HISTORY-n). */
#include <stdio.h>

#include "base/crc.h"
#include "base/protocol/resp_reply.h"
#include "base/siphash.h"
#include "model/format/history_message.h"
#include "shard/snapshot/rows.h"
#include "txn_world.h"

#define HOUR_MS 3600000u
#define ALL 1000000u

static struct shard_world w;
static struct history_point at; /* the reader's */
static struct history_reply last;
static struct buf shown;

static const struct history *history(void)
{
    return shard_history(w.shard);
}

static void configure(uint64_t time_ms, uint64_t max_bytes, uint64_t value_bytes)
{
    struct evict_settings settings = {
        .version = shard_limit(w.shard)->version + 1,
        .databases = 1,
        .history = {time_ms, max_bytes, value_bytes},
    };
    shard_offer_limit(w.shard, &settings);
    world_settle(&w);
}

static void start(unsigned misses)
{
    world_start_missing(&w, store_medium_create(), misses);
    shard_raise_level(w.shard, LEVEL_HISTORY);
    world_settle(&w);
    configure(HOUR_MS, 0, 3);
    at = history_end(history());
    buf_init(&shown, BUF_UNBOUNDED);
}

static void stop(void)
{
    world_stop(&w);
    store_medium_destroy(w.medium);
    buf_deinit(&shown);
}

static void pass(uint64_t ms)
{
    fake_env_advance(&w.env, ms);
    world_turn(&w);
    world_apply_all(&w);
    world_confirm(&w);
}

static void await(struct ask *a)
{
    for (unsigned turns = 0; !a->is_done; turns++) {
        CHECK(turns < 1000);
        pass(1);
    }
}

static void run(const char *text)
{
    struct ask a;
    ask(&w, &a, text);
    await(&a);
    CHECK(a.reply.size > 0 && a.reply.data[0] != '-');
    buf_deinit(&a.reply);
}

static void set_long_keys(unsigned count, size_t size)
{
    static char text[LIMIT_KEY_BYTES + 16];
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(text, sizeof text, "SET %0*u v", (int)size, i);
        run(text);
    }
}

static void show(const struct history_record *r)
{
    static const char *const kinds[] =
        {"", "set", "del", "expired", "evicted", "rewritten", "flushed", "page", "split"};
    buf_append_text(&shown, kinds[r->kind]);
    if (r->key.size > 0) {
        buf_printf(&shown, " %c", r->key.data[r->key.size - 1]);
    }
    if (r->kind == HISTORY_PAGE) {
        buf_printf(&shown, " %u", (unsigned)r->page);
    }
    if (r->slots.end > 0) {
        buf_printf(&shown, " %u-%u", (unsigned)r->slots.first, (unsigned)r->slots.end);
    }
    buf_append_text(&shown, r->has_value ? "=" : r->is_new_extent ? " new" : "");
    buf_append_bytes(&shown, r->value);
    buf_append_text(&shown, ";");
}

static enum status get_row(void *owner, uint64_t number, struct bytes *out_row)
{
    struct buf key = buf_empty(ROW_KEY_HISTORY_BYTES);
    struct blob *row = NULL;
    (void)owner;
    row_key_append_history(&key, &w.shard->saved.home, number);
    enum status status = store_peek(&w.store, buf_bytes(&key), &row);
    *out_row = status == STATUS_OK ? blob_bytes(row) : (struct bytes){0};
    buf_deinit(&key);
    return status;
}

/* Checks all records behind the reader's point, as a delta sees them. */
static void check_records(const char *expected)
{
    struct history_cursor c = {.history = history(), .get_row = get_row};
    buf_clear(&shown, SIZE_MAX);
    CHECK_EQ(history_cursor_open(&c, at), STATUS_OK);
    for (struct history_record r; history_cursor_next(&c, &r) == STATUS_OK;) {
        show(&r);
    }
    at = history_cursor_point(&c);
    CHECK(history_point_equal(at, history_end(history())));
    CHECK_BYTES(buf_bytes(&shown), bytes_of_text(expected));
    history_cursor_deinit(&c);
}

static void ask_read(struct ask *a, struct history_request request)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    request.from = at;
    request.count = request.count > 0 ? request.count : ALL;
    request.databases = request.databases > 0 ? request.databases : 1;
    history_request_append(&bytes, &request);
    ask_internal(&w, a, COMMAND_ID_HISTORYREAD, buf_bytes(&bytes), (struct request_id){0}, 0);
    buf_deinit(&bytes);
}

static enum history_result take(struct ask *a)
{
    struct resp_value v;
    await(a);
    struct bytes reply = buf_bytes(&a->reply);
    CHECK(resp_value_read(&reply, &v) == STATUS_OK && history_reply_read(v.text, &last));
    buf_clear(&shown, SIZE_MAX);
    for (struct history_item item; history_item_take(&last.items, &item);) {
        show(&item.record);
    }
    at = last.result == HISTORY_IS_READ ? last.next : at;
    buf_deinit(&a->reply);
    return last.result;
}

static enum history_result read_from(struct history_point point)
{
    struct ask a;
    at = point;
    ask_read(&a, (struct history_request){0});
    return take(&a);
}

static void check_read(struct history_request request, const char *expected, bool is_end)
{
    struct ask a;
    ask_read(&a, request);
    CHECK_EQ(take(&a), HISTORY_IS_READ);
    CHECK_BYTES(buf_bytes(&shown), bytes_of_text(expected));
    CHECK_EQ(last.is_end, is_end);
}

static uint64_t stored_rows(void)
{
    uint64_t count = 0;
    struct bytes row;
    for (uint64_t number = 0; number <= history_row_of(history()->end); number++) {
        count += get_row(NULL, number, &row) == STATUS_OK ? 1 : 0;
    }
    return count;
}

/* ---- records --------------------------------------------------------------------------------- */

TEST(records_have_their_golden_bytes)
{
    static const char golden[] = "\x11\x23\7\0\0\0\0\0\0\0\1\2\0kvw"
                                 "\7\x12\5\0\0\0\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0";
    struct history_record set = {
        .kind = HISTORY_SET,
        .type = OBJECT_TYPE_STRING,
        .version = 7,
        .key = bytes_of_text("k"),
        .value = bytes_of_text("vw"),
        .database = 3,
        .has_value = true,
    };
    struct history_record page = {HISTORY_PAGE, .extent = {1, 2}, .page = 5, .database = 18};
    struct buf out = buf_empty(KIB);
    history_record_append(&out, &set);
    history_record_append(&out, &page);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden - 1));
    buf_deinit(&out);
}

TEST(each_change_of_a_key_has_a_record)
{
    start(0);
    run("MSET a 123 b 1234");
    run("DEL a absent");
    run("PEXPIRE b 50");
    run("HSET h f 1 g 2");
    run("HPEXPIRE h 50 FIELDS 1 f");
    check_records("set a=123;set b;del a;set b;set h;set h;");
    pass(100);
    run("GET b");
    check_records("expired b;");
    run("HLEN h");
    check_records("set h;set h;");
    check_prepare(&w, 1, "SET t 1", TXN_STATE_YES, OK);
    check_records("");
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    run("FLUSHALL");
    check_records("set t=1;flushed 0-16384;");
    stop();
}

TEST(pages_and_chores_have_records_that_the_feed_does_not_get)
{
    start(0);
    struct history_point first = at;
    run("SETRANGE a 20000 x");
    check_records("page 0;page 1;page 2;set a new;");
    run("SETRANGE a 9000 x");
    check_records("page 1;set a;");
    run("RENAME a b");
    pass(100);
    pass(100);
    check_records("set b new;del a;page 2;page 1;page 0;rewritten b;");
    at = first;
    check_read((struct history_request){0}, "set a new;set a;set b new;del a;", true);
    stop();
}

TEST(what_a_standby_stages_has_no_record)
{
    start(0);
    struct view *view = &w.shard->apply.view.base;
    view_select(view, DATABASE_STAGED);
    view->ops->put_page(view, &(struct page_name){0}, blob_copy(bytes_of_text("page")));
    check_records("");
    stop();
}

/* ---- reading --------------------------------------------------------------------------------- */

TEST(a_read_filters_and_stops_anywhere)
{
    start(0);
    run("MSET pa 1 qb 2 pc 3");
    uint64_t until = history()->end;
    run("MOVE pa 1");
    struct history_request request = {.prefix = bytes_of_text("p"), .count = 1, .until = until};
    check_read(request, "set a=1;", false);
    check_read(request, "set c=3;", true);
    check_read(request, "", true);
    check_read((struct history_request){.databases = 2}, "set a=1;", true);
    stop();
}

TEST(a_read_waits_for_votes_only_if_asked)
{
    struct ask a;
    start(0);
    check_prepare(&w, 1, "SET t 1", TXN_STATE_YES, OK);
    check_read((struct history_request){0}, "", true);
    CHECK(last.has_votes);
    ask_read(&a, (struct history_request){.awaits_votes = true});
    pass(10);
    check_order(&w, COMMAND_ID_TXNCOMMIT, 1, 0, TXN_STATE_COMMITTED);
    CHECK_EQ(take(&a), HISTORY_IS_READ);
    CHECK(!last.has_votes && bytes_equal_text(buf_bytes(&shown), "set t=1;"));
    stop();
}

TEST(the_longest_keys_are_read_from_disk_after_a_restart)
{
    struct replica_base base;
    struct error error;
    start(1000);
    set_long_keys(6, LIMIT_KEY_BYTES);
    uint64_t hash = shard_hash(w.shard);
    world_restart(&w);
    CHECK_EQ(shard_replica_events()->restore(w.shard, 0, &base, &error), STATUS_OK);
    store_ready(&w.store);
    CHECK_EQ(shard_hash(w.shard), hash);
    run("SET a 1");
    check_read((struct history_request){0}, "set 0=v;set 1=v;set 2=v;set 3=v;", false);
    check_read((struct history_request){0}, "set 4=v;set 5=v;set a=1;", true);
    stop();
}

TEST(a_trim_overtakes_a_paused_read)
{
    struct ask a;
    start(1000);
    set_long_keys(4, LIMIT_KEY_BYTES);
    world_push_out(&w);
    struct evict_settings off = {.version = shard_limit(w.shard)->version + 1, .databases = 1};
    shard_offer_limit(w.shard, &off);
    world_turn(&w);
    ask_read(&a, (struct history_request){0});
    world_confirm(&w);
    CHECK_EQ(w.shard->readers->read_count, 1u);
    world_apply_all(&w);
    CHECK_EQ(take(&a), HISTORY_IS_TRIMMED);
    stop();
}

TEST(a_point_fits_no_other_past)
{
    start(0);
    run("SET a 1");
    struct history_point other = history_end(history());
    stop();
    start(0);
    CHECK_EQ(read_from(other), HISTORY_IS_FOREIGN);
    run("SET b 1");
    CHECK_EQ(history()->end, other.offset);
    CHECK_EQ(read_from(other), HISTORY_IS_FOREIGN);
    struct history_point own = history_end(history());
    configure(0, 0, 0);
    CHECK_EQ(read_from(own), HISTORY_IS_OFF);
    configure(HOUR_MS, 0, 0);
    CHECK_EQ(read_from(own), HISTORY_IS_TRIMMED);
    stop();
}

TEST(a_client_cannot_compute_a_point)
{
    static const uint64_t counting[] = {0x0706050403020100u, 0x0f0e0d0c0b0a0908u};
    CHECK_EQ(siphash(counting, counting, 2), 0x3f2acc7f57c29bdbu);
    start(0);
    run("SET a 1");
    struct bytes own = history_tail(history());
    struct history_point guess = {history()->end, crc64_jones(at.checksum, own.data, own.size)};
    CHECK_EQ(read_from(guess), HISTORY_IS_FOREIGN);
    stop();
}

TEST(a_position_that_is_cut_off_or_changed_is_refused)
{
    struct history_position p = {0};
    struct buf bytes = buf_empty(KIB);
    history_position_set(&p, 3, (struct history_point){5, 6});
    history_position_set(&p, 1, (struct history_point){7, 8});
    history_position_append(&bytes, &p);
    history_position_deinit(&p);
    for (size_t i = 0; i < bytes.size; i++) {
        CHECK(!history_position_read(bytes_of(bytes.data, i), &p));
        history_position_deinit(&p);
        bytes.data[i] ^= 1;
        CHECK(!history_position_read(buf_bytes(&bytes), &p));
        history_position_deinit(&p);
        bytes.data[i] ^= 1;
    }
    CHECK(history_position_read(buf_bytes(&bytes), &p));
    CHECK(history_position_get(&p, 2).offset == 0 && history_position_get(&p, 3).checksum == 6);
    history_position_deinit(&p);
    buf_deinit(&bytes);
}

/* ---- retention ------------------------------------------------------------------------------- */

TEST(an_idle_group_keeps_changes_for_the_time_and_no_longer)
{
    start(0);
    struct history_point first = at;
    set_long_keys(3, 9000);
    struct history_point second = history_end(history());
    pass(HOUR_MS - 1000);
    run("SET a 1");
    CHECK_EQ(read_from(first), HISTORY_IS_READ);
    pass(3000);
    CHECK_EQ(read_from(first), HISTORY_IS_TRIMMED);
    CHECK_EQ(stored_rows(), 0u);
    CHECK_EQ(read_from(second), HISTORY_IS_READ);
    pass(HOUR_MS);
    CHECK_EQ(history()->start, history()->end);
    CHECK_EQ(read_from(at), HISTORY_IS_READ);
    stop();
}

TEST(the_size_holds_to_the_byte_and_rows_go)
{
    start(0);
    set_long_keys(140, LIMIT_KEY_BYTES); /* So many rows are dropped as a range. */
    struct history_point kept = history_end(history());
    set_long_keys(1, LIMIT_KEY_BYTES);
    uint64_t size = history()->end - kept.offset;
    configure(HOUR_MS, size, 0);
    CHECK_EQ(read_from(kept), HISTORY_IS_READ);
    configure(HOUR_MS, size - 1, 0);
    CHECK_EQ(read_from(kept), HISTORY_IS_TRIMMED);
    CHECK_EQ(stored_rows(), history_rows(history()));
    configure(0, 0, 0);
    CHECK_EQ(stored_rows(), 0u);
    stop();
}

TEST(short_disks_halve_it)
{
    start(0);
    set_long_keys(4, LIMIT_KEY_BYTES);
    uint64_t size = history()->end - history()->start;
    pass(10000);
    shard_history_note_short_disks(w.shard);
    pass(1000);
    pass(10000);
    CHECK_EQ(history()->end - history()->start, size / 2);
    stop();
}

TEST(a_snapshot_needs_each_row_in_its_order)
{
    static struct state_row row = {.history = {.start = 9000, .end = 25000}};
    static const struct {
        uint64_t number;
        bool is_taken;
    } steps[] = {{0, false}, {2, false}, {1, true}, {2, true}, {3, false}};
    struct snapshot_rows rows = {0};
    snapshot_rows_expect(&rows, &row);
    CHECK_EQ(snapshot_rows_missing(&rows), 2u);
    for (size_t i = 0; i < COUNT_OF(steps); i++) {
        struct buf key = buf_empty(ROW_KEY_HISTORY_BYTES);
        row_key_append_history(&key, &(struct keyspace){0}, steps[i].number);
        CHECK_EQ(snapshot_rows_count(&rows, bytes_from(buf_bytes(&key), ROW_GENERATION_BYTES)),
                 steps[i].is_taken);
        buf_deinit(&key);
    }
}
