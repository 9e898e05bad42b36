#include "files.h"
#include "program/backup/changed.h"
#include "program/backup/follow.h"
#include "program/backup/retention.h"

/* ---- files ----------------------------------------------------------------------------------- */

static struct backup_manifest delta_of(uint32_t flushed)
{
    struct backup_manifest m = manifest_of(2, 1);
    m.level = LEVEL_HISTORY;
    m.sequence = 2;
    m.is_delta = true;
    m.flushed = flushed;
    return m;
}

/* Patches two of five pages. A digit is such a page, and `p` one without a number. */
static enum status write_patch(struct backup_manifest m, const char *pages)
{
    struct backup_memory file;
    struct buf records = buf_empty(MIB);
    struct backup_record r = {BACKUP_PATCH,
                              .object = {OBJECT_TYPE_LIST, 1, 1, .extent.count = 5},
                              .number = 2};
    backup_record_append(&records, &r);
    for (; *pages != '\0'; pages++) {
        r.kind = *pages == 'p' ? BACKUP_PAGE : BACKUP_PATCH_PAGE;
        r.number = (uint32_t)(*pages - '0');
        backup_record_append(&records, &r);
    }
    backup_memory_init(&file, "file");
    enum status s = write_records(config_of(&file, NO_SECRET), &m, buf_bytes(&records));
    backup_memory_deinit(&file);
    buf_deinit(&records);
    return s;
}

TEST(a_patch_needs_a_base_and_its_pages_in_order)
{
    static const char *const wrong[] = {"0", "012", "11", "21", "05", "0p"};
    CHECK_EQ(write_patch(delta_of(2), "04"), STATUS_OK);
    CHECK_EQ(write_patch(delta_of(1), "04"), STATUS_CORRUPT);
    CHECK_EQ(write_patch(delta_of(1u << DATABASE_HOLDERS), "04"), STATUS_CORRUPT);
    CHECK_EQ(write_patch(manifest_of(2, 1), "04"), STATUS_CORRUPT);
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        CHECK_EQ(write_patch(delta_of(0), wrong[i]), STATUS_CORRUPT);
    }
}

TEST(files_share_a_master_key_but_not_their_own)
{
    enum {
        KEY_CHECK_AT = 44,
        KEY_CHECK_BYTES = 16
    };
    struct backup_manifest m = delta_of(0);
    struct backup_key_cache writers = {0};
    struct backup_key_cache readers = {0};
    struct backup_memory files[2];
    for (int i = 0; i < 2; i++) {
        struct backup_source *source = &files[i].source;
        struct backup_reader *r = NULL;
        backup_memory_init(&files[i], "file");
        struct backup_writer_config config = config_of(&files[i], SECRET);
        config.key_cache = &writers;
        memset(config.salt, i + 1, sizeof config.salt);
        CHECK_EQ(write_text(config, &m, "0b=3"), STATUS_OK);
        CHECK_EQ(backup_reader_open(source, bytes_of_text("wrong"), &r, &error), STATUS_INVALID);
        struct bytes secret = i == 0 ? SECRET : bytes_of_text("not needed again");
        CHECK_EQ(backup_reader_open_cached(source, secret, &readers, &r, &error), STATUS_OK);
        CHECK_EQ(backup_reader_finish(r, &error), STATUS_OK);
        backup_reader_close(r);
    }
    CHECK(memcmp(files[0].bytes.data + KEY_CHECK_AT,
                 files[1].bytes.data + KEY_CHECK_AT,
                 KEY_CHECK_BYTES) != 0);
    backup_memory_deinit(&files[0]);
    backup_memory_deinit(&files[1]);
}

TEST(only_exact_names_are_files_of_a_directory)
{
    static const char *const others[] = {"",
                                         "42-20270105T140200.123Z.delta",
                                         "0000000000-20270105T140200.123Z.full",
                                         "0000000042-20270230T140200.123Z.full",
                                         "0000000042-20270105T140200.123Z.delta.partial",
                                         "0000000042-99999999T999999.999Z.full"};
    struct backup_file file;
    CHECK(backup_file_parse("0000000042-20270105T140200.123Z.delta", &file));
    CHECK(file.sequence == 42 && file.time_ms == 1799157720123 && file.is_delta);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        CHECK(!backup_file_parse(others[i], &file));
    }
}

/* ---- changed keys ---------------------------------------------------------------------------- */

static struct cut_key first_key(struct changed *c)
{
    const struct omap_node *at = NULL;
    struct changed_key key = {0};
    CHECK(changed_next(c, &at, &key));
    return key.key;
}

TEST(a_new_extent_goes_whole_whatever_comes_before_or_after)
{
    for (unsigned new_at = 0; new_at <= 3; new_at++) {
        struct changed c;
        changed_init(&c);
        for (unsigned i = 0; i < 3; i++) {
            struct history_record r = {HISTORY_SET,
                                       .has_pages = true,
                                       .is_new_extent = i == new_at};
            changed_add(&c, &r);
        }
        CHECK_EQ(first_key(&c).is_patch, new_at == 3);
        changed_deinit(&c);
    }
}

TEST(a_key_is_removed_only_if_its_last_record_says_so)
{
    struct changed c;
    changed_init(&c);
    for (enum history_kind kind = HISTORY_SET; history_has_key(kind); kind++) {
        const struct omap_node *at = NULL;
        struct changed_key key = {0};
        changed_add(&c, &(struct history_record){.kind = kind});
        CHECK(changed_next(&c, &at, &key) && !key.key.is_patch);
        CHECK_EQ(key.is_removed, kind != HISTORY_SET && kind != HISTORY_REWRITTEN);
    }
    changed_deinit(&c);
}

TEST(an_object_with_too_many_changed_pages_goes_whole)
{
    struct changed c;
    struct history_record page = {.kind = HISTORY_PAGE};
    changed_init(&c);
    changed_add(&c, &(struct history_record){HISTORY_REWRITTEN, .has_pages = true});
    changed_add(&c, &(struct history_record){HISTORY_PAGE, .extent.serial = 1});
    for (; page.page < CHANGED_PAGES_MAX; page.page++) {
        changed_add(&c, &page);
    }
    CHECK_EQ(first_key(&c).pages.size / sizeof(uint32_t), CHANGED_PAGES_MAX);
    changed_add(&c, &page);
    CHECK(!first_key(&c).is_patch);
    changed_deinit(&c);
}

TEST(a_selection_has_a_limit)
{
    static const uint8_t zeros[CUT_SELECTION_BYTES_MAX + 1];
    for (size_t size = sizeof zeros - 1; size <= sizeof zeros; size++) {
        struct cut_request r = {.bytes = 1, .subject = CUT_KEYS, .selection = {zeros, size}};
        struct buf encoded = buf_empty(MIB);
        cut_request_append(&encoded, &r);
        CHECK_EQ(cut_request_read(buf_bytes(&encoded), &r), size < sizeof zeros);
        buf_deinit(&encoded);
    }
}

/* ---- pauses ---------------------------------------------------------------------------------- */

TEST(deltas_of_any_duration_leave_a_full_backup_half_of_the_time)
{
    for (uint64_t every_ms = 1; every_ms <= 100000; every_ms *= 10) {
        for (uint64_t delta_ms = 1; delta_ms <= 1000000; delta_ms *= 3) {
            uint64_t turn_ms = backup_follower_turn_ms(every_ms, delta_ms);
            CHECK(turn_ms >= delta_ms);
            /* A quick delta is not put off beyond its interval. */
            CHECK(2 * delta_ms >= every_ms || delta_ms + turn_ms <= every_ms);
        }
    }
}

/* ---- retention ------------------------------------------------------------------------------- */

static uint64_t sequence_of(const struct backup_file *file)
{
    return file != NULL ? file->sequence : 0;
}

TEST(the_oldest_kept_moment_keeps_its_full_backup)
{
    struct backup_file files[] = {{1, 10, false},
                                  {2, 20, true},
                                  {3, 30, true},
                                  {3, 30, false},
                                  {4, 40, true},
                                  {5, 50, true}};
    struct backup_listing listing = {files, COUNT_OF(files)};
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 1, 15)), 3);
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 20, 15)), 3);
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 21, 15)), 1);
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 41, 15)), 0);
    CHECK_EQ(sequence_of(retention_next_due(&listing, 0, 100, 129)), 0);
    CHECK_EQ(sequence_of(retention_next_due(&listing, 0, 100, 130)), 3);
    CHECK_EQ(sequence_of(retention_next_due(&listing, 3, 100, 9000)), 0);
    files[5].time_ms = 9000; /* The clocks jump ahead, */
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 26, 15)), 1);
    files[5].time_ms = 31; /* or are set back. */
    CHECK_EQ(sequence_of(retention_oldest_needed(&listing, 2, 15)), 1);
    CHECK_EQ(sequence_of(retention_current_full(&listing)), 3);
    files[5].sequence++;
    CHECK_EQ(sequence_of(retention_current_full(&listing)), 0);
}
