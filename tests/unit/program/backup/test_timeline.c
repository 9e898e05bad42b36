#include "files.h"
#include "program/backup/merge.h"
#include "program/backup/timeline.h"
#include "sim/machine/backup_directory.h"

static struct timeline t;

/* The cut n has the id n, and the time of n seconds. */
static struct backup_manifest cut(uint8_t n, bool is_delta)
{
    struct backup_manifest m = manifest_of(n, is_delta ? n - 1 : 0);
    m.level = LEVEL_HISTORY;
    m.sequence = n;
    m.is_delta = is_delta;
    m.has_catalog = !is_delta;
    m.base_time_ms = m.time_ms - 1000;
    return m;
}

static struct backup_file_name name_of(struct backup_manifest m)
{
    return backup_file_name(backup_file_of(&m));
}

static struct buf *put(struct backup_manifest m, const char *records)
{
    struct backup_directory *d = t.directory;
    struct backup_writer_config config = {0};
    CHECK_EQ(d->create(d, name_of(m).text, &config.sink, &error), STATUS_OK);
    CHECK_EQ(write_text(config, &m, records), STATUS_OK);
    CHECK_EQ(d->commit(d, config.sink, &error), STATUS_OK);
    CHECK_EQ(timeline_list(&t), STATUS_OK);
    return backup_memory_directory_bytes(d, name_of(m).text);
}

/* Each letter is a cut with a Full backup, a Delta, Both or an Empty delta. */
static void begin(const char *cuts)
{
    t = (struct timeline){.directory = backup_memory_directory_create("dir"),
                          .error = &error,
                          .held_files_max = 2,
                          .merged_max = 4};
    for (uint8_t n = 1; cuts[n - 1] != '\0'; n++) {
        if (strchr("DBE", cuts[n - 1]) != NULL) {
            put(cut(n, true), cuts[n - 1] == 'E' ? "" : "0b=3");
        }
        if (strchr("FB", cuts[n - 1]) != NULL) {
            put(cut(n, false), "0b=3");
        }
    }
}

static void end(void)
{
    timeline_deinit(&t);
    backup_memory_directory_destroy(t.directory);
}

static struct moment check_path(uint64_t time_ms, uint64_t first, uint64_t last)
{
    CHECK_EQ(timeline_find_path(&t, time_ms), STATUS_OK);
    CHECK_EQ(t.path[0].moment.sequence, last);
    CHECK_EQ(t.path_count, last - first + 1);
    return t.path[0].moment;
}

static void check_refused(uint64_t time_ms, enum status s, const char *text)
{
    CHECK_EQ(timeline_find_path(&t, time_ms), s);
    check_error(text);
}

TEST(a_path_begins_at_the_nearest_full_backup)
{
    begin("FDDBDFD");
    check_refused(999, STATUS_INCOMPLETE, "no moment");
    struct moment first = check_path(1000, 1, 1);
    check_path(3999, 1, 3);
    check_path(4000, 4, 4);
    check_path(5999, 4, 5);
    check_path(TIMELINE_LATEST, 6, 7);
    CHECK_EQ(timeline_last_moment(&t, &first).operations, 70);
    end();
}

TEST(deltas_stand_in_for_a_full_backup_that_is_cut_off)
{
    begin("FDDD");
    put(cut(3, false), "")->size--;
    check_path(TIMELINE_LATEST, 1, 4);
    put(cut(5, true), "")->size--;
    check_refused(TIMELINE_LATEST, STATUS_INCOMPLETE, name_of(cut(5, true)).text);
    end();
}

TEST(an_earlier_moment_does_not_stand_in_for_a_missing_one)
{
    begin("FD-D--F");
    check_path(2999, 1, 2);
    check_refused(3000, STATUS_INCOMPLETE, name_of(cut(3, true)).text);
    check_refused(4000, STATUS_INCOMPLETE, name_of(cut(3, true)).text);
    check_refused(6000, STATUS_INCOMPLETE, "0000000005-*");
    check_path(7000, 7, 7);
    end();
}

static void ignore_fault(const struct error *fault)
{
    (void)fault;
}

static void check_review(size_t moments, size_t faults)
{
    struct timeline_review review = {.on_fault = ignore_fault};
    timeline_review(&t, &review);
    CHECK_EQ(review.moments, moments);
    CHECK_EQ(review.faults, faults);
    end();
}

TEST(a_review_finds_each_moment_and_each_fault_once)
{
    static const struct {
        const char *cuts;
        size_t moments;
        size_t faults;
    } cases[] = {{"FDBDFE", 6, 0},
                 {"--BD", 2, 0},
                 {"F-F-BD", 4, 0},
                 {"-DD", 0, 1},
                 {"F-DDBD", 3, 1},
                 {"FD-B", 3, 1}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin(cases[i].cuts);
        check_review(cases[i].moments, cases[i].faults);
    }
    struct backup_manifest m = cut(3, true);
    begin("FD-D");
    put(m, "")->size--;
    check_review(2, 1);
    m.base[1] = 1;
    begin("FD-D");
    put(m, "");
    check_review(2, 1);
}

TEST(a_foreign_delta_with_the_right_name_is_refused)
{
    struct timeline_file f;
    struct backup_manifest m = cut(3, true);
    m.base[1] = 1;
    begin("FD");
    put(m, "");
    check_refused(3000, STATUS_INVALID, name_of(m).text);
    struct moment at = check_path(2000, 1, 2);
    CHECK_EQ(timeline_next_delta(&t, &at, &f), STATUS_INVALID);
    check_error(name_of(m).text);
    end();
}

TEST(a_foreign_full_backup_is_refused_unless_it_is_named)
{
    static const char *const own[] = {"FDD", "FDDDD", "-DD"};
    for (size_t i = 0; i < 2 * COUNT_OF(own); i++) {
        struct timeline_file f;
        struct backup_manifest m = cut(9, false);
        m.cluster[0]++;
        m.sequence = i % 2 == 0 ? 1 : 4;
        begin(own[i / 2]);
        put(m, "");
        check_refused(TIMELINE_LATEST, STATUS_INVALID, name_of(m).text);
        CHECK_EQ(timeline_later_full(&t, &(struct moment){0}, &f), STATUS_INVALID);
        check_error(name_of(m).text);
        check_path(9000, m.sequence, m.sequence);
        if (own[i / 2][0] == 'F') {
            check_path(2500, 1, 2);
        }
        end();
    }
}

TEST(held_files_outlast_pruning)
{
    begin("FDDD");
    check_path(4000, 1, 4);
    for (size_t i = 0; i < t.path_count; i++) {
        CHECK_EQ(t.directory->remove(t.directory, backup_file_name(t.path[i].name).text, &error),
                 STATUS_OK);
        CHECK_EQ(timeline_open(&t, &t.path[i]), i == 2 ? STATUS_INCOMPLETE : STATUS_OK);
    }
    end();
}

TEST(only_a_delta_without_any_effect_is_passed_over)
{
    struct timeline_file f;
    struct backup_manifest flush = cut(4, true);
    struct backup_manifest catalog = cut(6, true);
    flush.flushed = 1;
    catalog.has_catalog = true;
    begin("FEE-E-EDEE");
    put(flush, "");
    put(catalog, "");
    struct moment at = check_path(1000, 1, 1);
    for (uint64_t n = 4; n <= 10; n += 2, at = f.moment) {
        CHECK_EQ(timeline_next_delta(&t, &at, &f), STATUS_OK);
        CHECK_EQ(f.moment.sequence, n);
        timeline_close(&t, &f);
    }
    CHECK_EQ(timeline_next_delta(&t, &at, &f), STATUS_NOT_FOUND);
    end();
}

TEST(a_clock_that_was_ahead_does_not_make_the_latest_moment)
{
    struct backup_manifest m = cut(2, false);
    m.time_ms = 99000;
    begin("F-FD");
    put(m, "");
    check_path(TIMELINE_LATEST, 3, 4);
    check_path(99000, 2, 2);
    end();
}

TEST(a_standby_never_returns_to_an_earlier_numbering)
{
    struct timeline_file f;
    struct backup_manifest m = cut(9, false);
    m.sequence = 1;
    begin("FDBD");
    put(m, "");
    struct moment old = check_path(4000, 3, 4);
    struct moment new = check_path(TIMELINE_LATEST, 1, 1);
    CHECK_EQ(timeline_next_delta(&t, &old, &f), STATUS_INCOMPLETE);
    CHECK_EQ(timeline_later_full(&t, &old, &f), STATUS_OK);
    CHECK(moment_equal(&f.moment, &new));
    timeline_close(&t, &f);
    CHECK_EQ(timeline_next_delta(&t, &new, &f), STATUS_NOT_FOUND);
    CHECK_EQ(timeline_later_full(&t, &new, &f), STATUS_NOT_FOUND);
    old.cluster[0]++;
    CHECK_EQ(timeline_later_full(&t, &old, &f), STATUS_INVALID);
    end();
}

/* Merges from the second cut on, along the path and as a standby does. */
static void check_merged(uint64_t last, uint32_t flushed, const char *text)
{
    struct buf wanted = records_of(text);
    for (int has_path = 0; has_path < 2; has_path++) {
        struct timeline_file first = {.name = t.listing.files[1]};
        struct timeline_file f = {0};
        struct buf got = buf_empty(2 * MERGE_BYTES_MAX);
        CHECK(!has_path || timeline_find_path(&t, TIMELINE_LATEST) == STATUS_OK);
        CHECK_EQ(timeline_open(&t, &first), STATUS_OK);
        CHECK_EQ(timeline_merge(&t, &first, &f), last > 2);
        if (last > 2) {
            for (struct backup_record r; backup_chain_next(f.chain, &r, &error) == STATUS_OK;) {
                backup_record_append(&got, &r);
            }
            CHECK_EQ(f.moment.sequence, last);
            CHECK_EQ(backup_chain_manifest(f.chain)->flushed, flushed);
        }
        CHECK(bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
        buf_deinit(&got);
        timeline_close(&t, &first);
        timeline_close(&t, &f);
    }
    buf_deinit(&wanted);
    end();
}

TEST(a_merge_has_the_last_state_of_each_key_and_page)
{
    begin("F");
    put(cut(2, true), "0f-0 0b+2 P0aa P1aa 0c^2 p1aa 0d^2 p0aa 0a+2 P0aa P1aa");
    put(cut(3, true), "0f=3 0b^3 p1bb 0c^3 p1bb 0d-0 0a=3");
    check_merged(3, 0, "0f=3 0b+3 P0aa P1bb 0c^3 p1bb 0d-0 0a=3");
}

TEST(a_merge_has_each_flush_and_the_last_catalog)
{
    struct backup_manifest m[] = {cut(2, true), cut(3, true)};
    m[0].has_catalog = m[1].has_catalog = true;
    m[1].flushed = 1;
    begin("F");
    put(m[0], "Lold Sold 0b^2 p0aa 0d=2 1b=2");
    put(m[1], "Snew 0f=3 0c=3");
    put(cut(4, true), "0c-0 1c-0");
    check_merged(4, 1, "Snew 0f=3 1b=2 1c-0");
}

TEST(a_patch_that_does_not_fit_is_not_merged)
{
    begin("F");
    put(cut(2, true), "0b-0");
    put(cut(3, true), "0b^3 p0aa");
    check_merged(2, 0, "");
}

TEST(a_merge_has_limits)
{
    static uint8_t zeros[MERGE_BYTES_MAX];
    begin("FDEDDD");
    check_merged(5, 0, "0b=3");
    for (size_t beyond = 0; beyond < 2; beyond++) {
        struct backup_manifest m[] = {cut(3, true), cut(4, true)};
        struct backup_record script = {BACKUP_SCRIPT, .bytes = {zeros, sizeof zeros - 5 + beyond}};
        struct buf records = buf_empty(BUF_UNBOUNDED);
        struct backup_writer_config config = {0};
        m[0].has_catalog = m[1].has_catalog = true;
        begin("FE");
        backup_record_append(&records, &script);
        struct backup_directory *d = t.directory;
        CHECK_EQ(d->create(d, name_of(m[0]).text, &config.sink, &error), STATUS_OK);
        CHECK_EQ(write_records(config, m, buf_bytes(&records)), STATUS_OK);
        CHECK_EQ(d->commit(d, config.sink, &error), STATUS_OK);
        buf_deinit(&records);
        put(m[1], "");
        check_merged(beyond ? 2 : 4, 0, "");
    }
}
