/* Frozen groups keep their moment, in chunks of any size, and are not kept for ever. */
#include "fake_env.h"
#include "harness.h"
#include "shard/snapshot/cuts.h"

#define RATE (1u * MIB)

static struct {
    struct fake_env env;
    struct store store;
    struct cuts *cuts;
    struct database databases[DATABASE_COUNT];
    struct buf key;
    struct buf reply;
    struct buf text;
    unsigned answers;
} w;

static const struct keyspace home = {.group = 1};
static const struct cut_name first = {.backup = 1, .index = 10, .group = 1};

static void begin(void)
{
    memset(&w, 0, sizeof w);
    fake_env_init(&w.env);
    store_init(&w.store,
               &w.env.base,
               &(struct store_options){.write_back_rows = MIB},
               store_engine_mem_create(NULL));
    store_ready(&w.store);
    w.cuts = cuts_create(&w.env.base, &w.store, RATE);
    buf_init(&w.key, MIB);
    buf_init(&w.reply, SIZE_MAX / 2);
    buf_init(&w.text, SIZE_MAX / 2);
    CHECK_EQ(cuts_expect(w.cuts, first.backup), STATUS_OK);
}

static void end(void)
{
    cuts_stop(w.cuts);
    fake_env_run_all(&w.env);
    cuts_destroy(w.cuts);
    CHECK(list_is_empty(&w.store.snapshots));
    store_deinit(&w.store);
    fake_env_deinit(&w.env);
    buf_deinit(&w.key);
    buf_deinit(&w.reply);
    buf_deinit(&w.text);
}

static void turn(uint64_t ms)
{
    fake_env_advance(&w.env, ms);
    cuts_flush(w.cuts, false);
    store_flush(&w.store);
    fake_env_run_all(&w.env);
}

static struct bytes row_of(const char *key)
{
    buf_clear(&w.key, MIB);
    row_key_append(&w.key, &home, bytes_of_text(key));
    return buf_bytes(&w.key);
}

static void put(const char *key, const char *value, uint64_t version)
{
    struct object o = {OBJECT_TYPE_STRING, version, 1, .value = bytes_of_text(value)};
    store_put(&w.store, row_of(key), object_row(&o, NULL));
}

/* Each letter is a page, and a blank a missing one. The first two still lie under another slot. */
static void put_pages(const char *key, const char *pages)
{
    struct object o = {OBJECT_TYPE_LIST,
                       1,
                       1,
                       .extent = {{1, 1}, (uint32_t)strlen(pages), 2, 5, 9}};
    store_put(&w.store, row_of(key), object_row(&o, NULL));
    for (uint32_t i = 0; i < o.extent.count; i++) {
        struct page_name name = extent_page(&o.extent, i);
        buf_clear(&w.key, MIB);
        row_key_append_page(&w.key, &home, &name);
        if (pages[i] != ' ') {
            store_put(&w.store, buf_bytes(&w.key), blob_copy(bytes_of(pages + i, 1)));
        }
    }
}

static void freeze(struct cut_name name)
{
    cuts_freeze(w.cuts, &name, home, w.databases, &(struct history){0});
}

static void on_answer(const struct cut_asker *asker, struct bytes reply)
{
    (void)asker;
    buf_clear(&w.reply, 0);
    buf_append_bytes(&w.reply, reply);
    w.answers++;
}

static bool ask(struct cut_request request)
{
    buf_clear(&w.key, MIB);
    cut_request_append(&w.key, &request);
    return cuts_read(w.cuts, buf_bytes(&w.key), &(struct cut_asker){.answer = on_answer});
}

/* Returns the records as text. The keys lie in the order "", b, c, d, a. */
static const char *pull(struct cut_request request)
{
    struct buf records;
    buf_init(&records, SIZE_MAX / 2);
    do {
        unsigned before = w.answers;
        CHECK(ask(request));
        while (w.answers == before) {
            turn(1);
        }
        struct decoder d = decoder_of(buf_bytes(&w.reply));
        request.at = cut_reply_decode(&d).next;
        CHECK(d.rest.size <= request.bytes * CUT_PIECE_CHUNKS);
        buf_append_bytes(&records, d.rest);
    } while (request.at.has_key || request.at.offset > 0);
    buf_clear(&w.text, 0);
    struct bytes rest = buf_bytes(&records);
    for (struct backup_record r; backup_record_take(&rest, &r) == STATUS_OK;) {
        buf_append_bytes(&w.text, r.key.name);
        buf_append_text(&w.text, r.kind == BACKUP_OBJECT ? "=" : "");
        buf_append_bytes(&w.text, r.kind == BACKUP_OBJECT ? r.object.value : r.bytes);
        buf_append_text(&w.text, ";");
    }
    CHECK_EQ(rest.size, 0u);
    buf_deinit(&records);
    buf_append(&w.text, "", 1);
    return (const char *)w.text.data;
}

TEST(a_frozen_group_has_the_engine_and_both_halves_of_the_write_buffer)
{
    begin();
    put("a", "stored", 1);
    put("b", "stored", 2);
    put("c", "stored", 3);
    store_write_back_soon(&w.store);
    turn(1);
    put("b", "leaving", 4);
    put("d", "leaving", 5);
    store_write_back_soon(&w.store);
    store_flush(&w.store);
    CHECK(w.store.is_writing_back);
    put("d", "active", 6);
    store_delete(&w.store, row_of("c"));
    freeze(first);
    put("a", "late", 7);
    put("c", "late", 8);
    store_delete(&w.store, row_of("d"));
    store_write_back_soon(&w.store);
    turn(1);
    turn(1);
    CHECK_TEXT(pull((struct cut_request){first, .bytes = MIB}), "b=leaving;d=active;a=stored;");
    CHECK_TEXT(pull((struct cut_request){first, 4, .bytes = MIB}), "b;d=active;a;");
    CHECK_TEXT(pull((struct cut_request){first, 3, .bytes = MIB}), "b=leaving;d=active;a;");
    end();
}

TEST(a_selection_gives_only_its_keys_and_pages)
{
    static const uint8_t pages[] = {1, 0, 0, 0, 4, 0, 0, 0, 5, 0, 0, 0};
    struct buf keys = buf_empty(KIB);
    begin();
    put("", "left out", 2);
    put_pages("c", "vwxyz");
    put("a", "last", 2);
    freeze(first);
    cut_key_append(&keys, &(struct cut_key){.name = bytes_of_text("b")});
    cut_key_append(&keys, &(struct cut_key){bytes_of_text("c"), {pages, sizeof pages}, true});
    cut_key_append(&keys, &(struct cut_key){.name = bytes_of_text("c")});
    cut_key_append(&keys, &(struct cut_key){bytes_of_text("a"), .is_patch = true});
    struct cut_request r = {first, .subject = CUT_KEYS, .selection = buf_bytes(&keys)};
    for (r.bytes = 1; r.bytes < 900; r.bytes += 7) {
        CHECK_TEXT(pull(r), "b;c;w;z;c=;v;w;x;y;z;a=last;");
    }
    /* A client may send any position, and must not make the node give the backup up. */
    uint8_t at[4] = {0};
    for (; at[0] <= keys.size + 1; at[0]++) {
        r.at = (struct cut_position){{at, sizeof at}, UINT32_MAX, .has_key = true};
        (void)pull(r);
    }
    r.subject = CUT_HISTORY;
    CHECK_TEXT(pull(r), "");
    CHECK_EQ(cuts_count_frozen(w.cuts), 1);
    buf_deinit(&keys);
    end();
}

TEST(chunks_of_any_size_give_the_same_records)
{
    begin();
    put("", "empty", 2);
    put_pages("c", "vwxyz");
    put("a", "last", 2);
    freeze(first);
    for (uint32_t bytes = 1; bytes < 400; bytes++) {
        CHECK_TEXT(pull((struct cut_request){first, .bytes = bytes}),
                   "=empty;c=;v;w;x;y;z;a=last;");
        CHECK_TEXT(pull((struct cut_request){first, 1, .bytes = bytes}), "=empty;c;a=last;");
    }
    CHECK(!ask((struct cut_request){first, .bytes = CUT_CHUNK_BYTES_MAX + 1}));
    CHECK(!ask((struct cut_request){first, .bytes = 1, .database = DATABASES_STORED}));
    end();
}

TEST(a_missing_page_leaves_the_backup_to_other_replicas)
{
    static const char *const damaged[] = {" wxy", "v xy", "vw y", "vwx "};
    for (size_t i = 0; i < sizeof damaged / sizeof damaged[0]; i++) {
        begin();
        put_pages("c", damaged[i]);
        freeze(first);
        CHECK_TEXT(pull((struct cut_request){first, .bytes = MIB}), "");
        CHECK(!cuts_keep(w.cuts, &first) && strstr(w.env.last_warning, "damaged") != NULL);
        end();
    }
}

TEST(each_attempt_has_its_own_state)
{
    struct cut_name names[] = {{1, 10, 0, 1}, {1, 10, 1, 1}, {1, 11, 1, 1}, {2, 12, 0, 1}};
    begin();
    for (unsigned i = 0; i < 4; i++) {
        put("a", (char[]){(char)('0' + i), '\0'}, 1);
        freeze(names[i]);
    }
    CHECK(!cuts_keep(w.cuts, &names[0]) && !cuts_keep(w.cuts, &names[3]));
    CHECK_TEXT(pull((struct cut_request){names[1], .bytes = MIB}), "a=1;");
    CHECK_TEXT(pull((struct cut_request){names[2], .bytes = MIB}), "a=2;");
    end();
}

TEST(silence_or_a_disk_that_fills_ends_a_backup)
{
    begin();
    freeze(first);
    for (unsigned i = 0; i < 2; i++) {
        turn(CUTS_SILENCE_MS - 1);
        CHECK(cuts_keep(w.cuts, &first));
    }
    turn(CUTS_SILENCE_MS);
    CHECK_EQ(cuts_count_frozen(w.cuts), 0u);
    for (unsigned was_full = 0; was_full <= 1; was_full++) {
        CHECK_EQ(cuts_expect(w.cuts, first.backup), STATUS_OK);
        freeze(first);
        cuts_flush(w.cuts, true);
        CHECK_EQ(cuts_count_frozen(w.cuts), was_full);
    }
    end();
}

TEST(one_backup_too_many_waits_until_another_is_idle)
{
    begin();
    freeze(first);
    for (uint64_t id = 2; id <= CUTS_BACKUPS_MAX; id++) {
        CHECK_EQ(cuts_expect(w.cuts, id), STATUS_OK);
    }
    CHECK_EQ(cuts_expect(w.cuts, CUTS_BACKUPS_MAX + 1), STATUS_TOO_LARGE);
    turn(CUTS_IDLE_MS);
    CHECK(cuts_keep(w.cuts, &first));
    CHECK_EQ(cuts_expect(w.cuts, CUTS_BACKUPS_MAX + 1), STATUS_OK);
    CHECK(cuts_keep(w.cuts, &first));
    end();
}

TEST(reads_are_bounded_keep_the_rate_and_outlive_their_backup)
{
    static char value[RATE / 10];
    memset(value, 'x', sizeof value - 1);
    begin();
    put("a", value, 1);
    freeze(first);
    for (unsigned i = 0; i <= CUTS_READS_MAX; i++) {
        CHECK_EQ(ask((struct cut_request){first, .bytes = MIB}), i < CUTS_READS_MAX);
    }
    for (unsigned ms = 0; ms < 450; ms++) {
        turn(1);
    }
    CHECK_EQ(w.answers, 5u);
    cuts_end(w.cuts, first.backup);
    turn(1);
    CHECK(w.answers == CUTS_READS_MAX && w.reply.size == 0);
    end();
}

static uint64_t link_window_bytes(const struct cut_asker *asker)
{
    return *(const uint64_t *)asker->owner;
}

static void on_section(const struct cut_asker *asker, struct bytes reply)
{
    CHECK_EQ(asker->correlation_id, 100 + w.answers++);
    buf_append_bytes(&w.text, reply);
}

static uint64_t bytes_after_a_while(void)
{
    for (unsigned i = 0; i < 200; i++) {
        turn(1);
    }
    return w.text.size;
}

static void ask_for_section(const struct cut_asker *asker)
{
    static char pages[1000];
    memset(pages, 'x', sizeof pages - 1);
    put_pages("c", pages);
    freeze(first);
    buf_clear(&w.key, MIB);
    cut_request_append(&w.key, &(struct cut_request){first, .bytes = 20});
    CHECK(cuts_read(w.cuts, buf_bytes(&w.key), asker));
}

TEST(a_section_is_sent_within_a_window_until_it_is_cancelled)
{
    uint64_t window = 230;
    begin();
    ask_for_section(&(struct cut_asker){on_section, link_window_bytes, &window, 100, 2});
    CHECK_EQ(bytes_after_a_while() / 100, 5u);
    window += 250;
    CHECK_EQ(bytes_after_a_while() / 100, 10u);
    cuts_acknowledge(w.cuts, 2, 100, 300);
    cuts_acknowledge(w.cuts, 3, 100, 900);
    cuts_acknowledge(w.cuts, 2, 100, MIB);
    CHECK_EQ(bytes_after_a_while() / 100, 13u);
    cuts_acknowledge(w.cuts, 2, 100, CUTS_CANCEL);
    CHECK_EQ(bytes_after_a_while() / 100, 13u);
    end();
}

static const struct store_engine_ops *plain_ops;
static unsigned scans;

static enum status count_scan(struct store_engine *e,
                              const struct store_scan *scan,
                              struct omap *out_rows,
                              bool *out_is_end)
{
    scans++;
    return plain_ops->read_range(e, scan, out_rows, out_is_end);
}

static void on_piece(const struct cut_asker *asker, struct bytes reply)
{
    struct decoder d = decoder_of(reply);
    (void)asker, (void)cut_reply_decode(&d);
    buf_append_bytes(&w.text, d.rest);
    w.answers++;
}

TEST(a_large_record_is_read_once_for_all_its_pieces)
{
    static char values[2][1000];
    uint64_t window = MIB;
    begin();
    for (size_t i = 0; i + 1 < sizeof values[0]; i++) {
        values[0][i] = (char)('a' + i % 23);
        values[1][i] = (char)('A' + i % 23);
    }
    put("b", values[0], 1);
    put("a", values[1], 1);
    freeze(first);
    plain_ops = w.store.engine->ops;
    struct store_engine_ops ops = *plain_ops;
    ops.read_range = count_scan;
    w.store.engine->ops = &ops;
    buf_clear(&w.key, MIB);
    cut_request_append(&w.key, &(struct cut_request){first, .bytes = 20});
    CHECK(cuts_read(w.cuts,
                    buf_bytes(&w.key),
                    &(struct cut_asker){on_piece, link_window_bytes, &window, 100, 2}));
    (void)bytes_after_a_while();
    struct bytes rest = buf_bytes(&w.text);
    for (size_t i = 0; i < 2; i++) {
        struct backup_record r;
        CHECK_EQ(backup_record_take(&rest, &r), STATUS_OK);
        CHECK(bytes_equal_text(r.object.value, values[i]));
    }
    CHECK(rest.size == 0 && w.answers > 20);
    CHECK_EQ(scans, 2u);
    end();
}

TEST(sections_that_nobody_takes_give_way)
{
    uint64_t window = 0;
    begin();
    for (uint32_t i = 0; i < 2 * CUTS_READS_MAX; i++) {
        ask_for_section(&(struct cut_asker){on_answer, link_window_bytes, &window, 100, i});
        (void)bytes_after_a_while();
    }
    end();
}

TEST(the_write_buffer_shrinks_before_the_cut)
{
    begin();
    for (uint32_t i = 0; i <= 2 * CUTS_BUFFERED_ROWS; i++) {
        store_delete(&w.store, bytes_of(&i, sizeof i));
    }
    CHECK_EQ(cuts_expect(w.cuts, first.backup), STATUS_BUSY);
    turn(1);
    CHECK_EQ(cuts_expect(w.cuts, first.backup), STATUS_OK);
    end();
}

TEST(a_scrub_that_has_found_no_place_is_next)
{
    const uint64_t waiting = 100;
    begin();
    for (uint64_t id = 10; id < 10 + CUTS_SCRUBS_MAX; id++) {
        CHECK(cuts_begin_scrub(w.cuts, id));
    }
    CHECK(!cuts_begin_scrub(w.cuts, waiting));
    cuts_end(w.cuts, 10);
    CHECK(!cuts_begin_scrub(w.cuts, 20));
    CHECK(cuts_begin_scrub(w.cuts, waiting));
    /* One that asks no more loses its turn. */
    CHECK(!cuts_begin_scrub(w.cuts, 20));
    cuts_end(w.cuts, waiting);
    turn(2000);
    CHECK(cuts_begin_scrub(w.cuts, 21));
    end();
}
