#include "files.h"
#include "program/backup/take.h"

#define FILES 5u

static struct backup_memory files[FILES];
static struct backup_chain *chain;
static const bool *lost;
static struct lost_slots filled;

/* The files are called by their ids, from 1 on. */
static void make(struct backup_manifest m, const char *text)
{
    static const char *const names[FILES] = {"f1", "f2", "f3", "f4", "f5"};
    struct backup_memory *file = &files[m.id[0] - 1];
    backup_memory_deinit(file);
    backup_memory_init(file, names[m.id[0] - 1]);
    CHECK_EQ(write_text(config_of(file, NO_SECRET), &m, text), STATUS_OK);
}

static struct backup_manifest rescued(uint8_t id, uint16_t first, uint16_t end)
{
    struct backup_manifest m = manifest_of(id, 0);
    m.is_rescued = true;
    m.has_catalog = false;
    m.ranges[0].slots = (struct slot_range){first, end};
    return m;
}

static struct backup_manifest recovered(uint8_t id, uint32_t epoch)
{
    struct backup_manifest m = manifest_of(id, 0);
    m.level = LEVEL_SWITCHOVER;
    m.ancestry.recovered = epoch;
    return m;
}

static enum status check(const char *ids)
{
    struct backup_source *sources[FILES] = {0};
    for (size_t i = 0; ids[i] != '\0'; i++) {
        sources[i] = &files[ids[i] - '1'].source;
    }
    backup_chain_close(chain);
    chain = NULL;
    filled.has_slot = lost;
    enum status s = backup_chain_open_filling(sources,
                                              strlen(ids),
                                              NO_SECRET,
                                              lost != NULL ? &filled : NULL,
                                              &chain,
                                              &error);
    return s == STATUS_OK ? backup_chain_check(chain, &error) : s;
}

static void check_yields(const char *ids, const char *text)
{
    struct buf expected = records_of(text);
    struct buf got = records_of("");
    struct backup_record record;
    CHECK_EQ(check(ids), STATUS_OK);
    CHECK_EQ(backup_chain_summary(chain)->counts.bytes, expected.size);
    /* Each pass goes one record further before it is given up. */
    enum status s = STATUS_OK;
    for (size_t steps = 1; s == STATUS_OK; steps++) {
        got.size = 0;
        backup_chain_rewind(chain);
        for (size_t i = 0;
             i < steps && (s = backup_chain_next(chain, &record, &error)) == STATUS_OK;
             i++) {
            backup_record_append(&got, &record);
        }
    }
    CHECK_EQ(s, STATUS_NOT_FOUND);
    CHECK_EQ(backup_chain_next(chain, &record, &error), STATUS_NOT_FOUND);
    CHECK_BYTES(buf_bytes(&got), buf_bytes(&expected));
    buf_deinit(&expected);
    buf_deinit(&got);
}

static void check_refused(const char *ids, enum status s, const char *why)
{
    CHECK_EQ(check(ids), s);
    check_error(why);
}

static void clean_up(void)
{
    backup_chain_close(chain);
    chain = NULL;
    for (size_t i = 0; i < FILES; i++) {
        backup_memory_deinit(&files[i]);
    }
}

TEST(unchanged_keys_come_from_the_bases_and_absent_ones_are_gone)
{
    static const char *const orders[] = {"123", "132", "213", "231", "312", "321"};
    make(manifest_of(1, 0), "Sold Uold 0f+1 Pf.0 Pf.1 0b+2 Pb.0 Pb.1 0c=3 0a=4 1b=5 @a=1");
    make(manifest_of(2, 1), "Lmid 0f~1 0b~2 0c+6 Pc.0 Pc.1 0d=7 1b~5 @a~1");
    make(manifest_of(3, 2), "Unew 0b~2 0c~6 0a=8 @a~1");
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        check_yields(orders[i], "Unew 0b+2 Pb.0 Pb.1 0c+6 Pc.0 Pc.1 0a=8 @a=1");
        const struct backup_summary *sum = backup_chain_summary(chain);
        CHECK_EQ(sum->operations, 30);
        CHECK_EQ(sum->counts.keys[0], 3);
        CHECK_EQ(sum->counts.keys[DATABASE_MARKS], 1);
        CHECK(sum->missing_slots == 0 && sum->has_catalog && !sum->is_rescued);
    }
    make(manifest_of(4, 3), "");
    check_yields("1234", "");
    clean_up();
}

TEST(an_unchanged_key_must_be_in_the_base_with_its_version)
{
    static const char *const wrong[] = {"0b~2", "0f~1", "0a~1", "1b~1"};
    make(manifest_of(1, 0), "0b=1");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        make(manifest_of(2, 1), wrong[i]);
        check_refused("12", STATUS_CORRUPT, "f2 needs a value that its base f1 does not have");
    }
    clean_up();
}

TEST(a_base_is_checked_beyond_the_last_key_that_is_needed)
{
    make(manifest_of(1, 0), "0b=1 0a=1");
    make(manifest_of(2, 1), "0b~1");
    files[0].bytes.size--;
    check_refused("12", STATUS_INCOMPLETE, "f1: it is cut off");
    clean_up();
}

TEST(files_that_do_not_belong_together_are_refused)
{
    make(manifest_of(1, 0), "");
    make(manifest_of(2, 1), "");
    make(manifest_of(3, 2), "");
    make(manifest_of(4, 1), "");
    make(manifest_of(5, 0), "");
    check_refused("2", STATUS_INVALID, "f2 is incremental, and its base, the backup 0100");
    check_refused("13", STATUS_INVALID, "f3 is incremental");
    check_refused("121", STATUS_INVALID, "f1 and f1 are the same");
    check_refused("124", STATUS_INVALID, "f2 and f4 do not build on each other");
    check_refused("15", STATUS_INVALID, "f1 and f5 do not build on each other");
    make(manifest_of(1, 2), "");
    check_refused("12", STATUS_INVALID, "cycle");
    check_refused("123", STATUS_INVALID, "cycle");
    check_refused("125", STATUS_INVALID, "cycle");
    struct backup_manifest m = rescued(1, 0, SLOT_COUNT);
    make(m, "");
    check_refused("12", STATUS_INVALID, "f2 is incremental");
    m.cluster[15] = 1;
    make(m, "");
    check_refused("15", STATUS_INVALID, "different clusters");
    clean_up();
}

TEST(no_backup_is_taken_whose_chain_would_be_too_long)
{
    struct client_link link = {0};
    struct backup_manifest m = manifest_of(2, 1);
    struct backup_reader *base = NULL;
    m.depth = BACKUP_DEPTH_MAX;
    make(m, "");
    CHECK_EQ(backup_reader_open(&files[1].source, NO_SECRET, &base, &error), STATUS_OK);
    struct backup_take_options options = {.base = backup_reader_manifest(base)};
    CHECK_EQ(backup_take(&link, NULL, &options), STATUS_TOO_LARGE);
    backup_reader_close(base);
    clean_up();
}

TEST(an_older_backup_gives_only_what_a_rescue_lacks)
{
    make(manifest_of(1, 0), "Uold 0f=1 0b+1 Pb.0 Pb.1 0c=1 0d=1 1f=1 1c=1 2a=1");
    make(manifest_of(2, 1), "Umid 0f~1 0b~1 0c+2 Pc.0 Pc.1 0d~1 1f=2 1c~1 2a~1");
    struct backup_manifest m = rescued(3, 3300, 11298);
    make(m, "0c=3 2b+3 Pnew Pnew");
    check_yields("312", "Umid 0f=1 0c=3 0d=1 1f=2 2b+3 Pnew Pnew 2a=1");
    CHECK(backup_chain_summary(chain)->is_rescued);
    CHECK_EQ(backup_chain_summary(chain)->missing_slots, 0);

    check_yields("3", "0c=3 2b+3 Pnew Pnew");
    struct buf text = records_of("");
    backup_chain_append_missing(chain, &text);
    CHECK_BYTES(buf_bytes(&text), bytes_of_text("0-3299, 11298-16383"));
    CHECK_EQ(backup_chain_summary(chain)->missing_slots, SLOT_COUNT - (11298 - 3300));
    CHECK(!backup_chain_summary(chain)->has_catalog);
    buf_deinit(&text);

    m.has_catalog = true;
    make(m, "Lnew");
    check_yields("13", "Lnew 0f=1 0d=1 1f=1 2a=1");
    clean_up();
}

TEST(a_filler_gives_the_keys_that_lost_slots_lack_or_have_stale)
{
    static bool slots[SLOT_COUNT];
    memset(slots, true, 12000);
    lost = slots;
    make(manifest_of(1, 0), "Uold 0f+1 Pf.0 Pf.1 0b+2 Pb.0 Pb.1 0c=3 0a=4 1b=5");
    make(manifest_of(2, 1), "Umid 0f~1 0a~4");
    make(manifest_of(3, 0), "Unew 0b=7 0c+2 Pc.0 Pc.1 0d=8 1a=9");
    check_yields("31", "Unew 0f+1 Pf.0 Pf.1 0b=7 0c=3 0d=8 1b=5 1a=9");
    CHECK_EQ(backup_counts_keys(&backup_chain_summary(chain)->filled), 3);
    omap_put(&filled.deleted[0], bytes_of_text("f"), NULL);
    omap_put(&filled.deleted[1], bytes_of_text("b"), NULL);
    check_yields("31", "Unew 0b=7 0c=3 0d=8 1a=9");
    struct backup_record queue = {.key.name = bytes_of_text("f"), .object.type = OBJECT_TYPE_LIST};
    CHECK(!lost_slots_is_deleted(&filled, &queue));
    lost_slots_deinit(&filled);
    check_yields("123", "Unew 0f+1 Pf.0 Pf.1 0b=7 0c+2 Pc.0 Pc.1 0d=8 1a=9");
    check_refused("12", STATUS_INVALID, "--fill-slots");
    /* The database B is that of the znodes. */
    make(manifest_of(1, 0), "Bb=1 Bc=2");
    make(manifest_of(3, 0), "Bf=7 Bb=8 Bd=9");
    check_yields("13", "Bb=1 Bc=2");
    CHECK(!backup_chain_summary(chain)->is_filler_proven);
    make(recovered(1, 5), "0b=1");
    make(recovered(2, 9), "0c=2");
    make(recovered(3, 9), "");
    check_yields("13", "0b=1");
    CHECK(backup_chain_summary(chain)->is_filler_proven);
    check_refused("23", STATUS_INVALID, "both from after");
    lost = NULL;
    clean_up();
}

TEST(the_catalog_comes_from_the_furthest_log_whatever_the_times_are)
{
    static const struct {
        struct backup_origin backup;
        struct backup_origin rescue;
        const char *users; /* NULL if the operator must choose */
    } cases[] = {
        {{.term = 2, .index = 5}, {2, 4, 99, 99, 0}, "Ubak"},
        {{.term = 2, .index = 5}, {1, 9, 99, 99, 0}, "Ubak"},
        {{.term = 2, .index = 5}, {2, 6, 1, 1, 0}, "Ures"},
        {{0}, {2, 6, 19, 19, 0}, "Ubak"},
        {{0}, {2, 6, 21, 20, 0}, "Ures"},
        {{0}, {2, 6, 99, 19, 0}, NULL},
        {{0}, {2, 6, 19, 21, 0}, NULL},
        {{0}, {2, 6, 21, 0, 0}, NULL},
        {{0}, {0}, NULL},
    };
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof cases[0]); i++) {
        const char *ids = i % 2 == 0 ? "12" : "32";
        struct backup_manifest m = manifest_of(2, 0);
        m.origin = cases[i / 2].backup;
        make(m, "Ubak");
        m = rescued((uint8_t)(ids[0] - '0'), 0, 1);
        m.has_catalog = true;
        m.origin = cases[i / 2].rescue;
        make(m, "Ures");
        CHECK_EQ(check(ids), STATUS_OK);
        CHECK((backup_chain_summary(chain)->catalog_rival != NULL) == (cases[i / 2].users == NULL));
        if (cases[i / 2].users != NULL) {
            check_yields(ids, cases[i / 2].users);
        }
        CHECK_EQ(backup_chain_choose_catalog(chain, "f4", &error), STATUS_INVALID);
        CHECK_EQ(backup_chain_choose_catalog(chain, "f2", &error), STATUS_OK);
        CHECK_EQ(backup_chain_check(chain, &error), STATUS_OK);
        CHECK(backup_chain_summary(chain)->catalog_rival == NULL);
        make(m, "Ubak");
        CHECK(check(ids) == STATUS_OK && backup_chain_summary(chain)->catalog_rival == NULL);
    }
    clean_up();
}

TEST(the_newest_limit_may_come_from_a_file_without_a_catalog)
{
    struct backup_manifest m = manifest_of(1, 0);
    m.settings.limit = (struct evict_settings){.version = 2, .max_bytes = 2, .databases = 1};
    make(m, "");
    for (uint64_t version = 1; version <= 3; version++) {
        m = rescued(2, 0, 1);
        m.settings.limit =
            (struct evict_settings){.version = version, .max_bytes = 7, .databases = 1};
        make(m, "");
        CHECK_EQ(check("12"), STATUS_OK);
        CHECK_EQ(backup_chain_summary(chain)->settings.limit.max_bytes, version > 2 ? 7 : 2);
        CHECK_EQ(backup_chain_summary(chain)->level, LEVEL_BACKUP);
    }
    clean_up();
}

TEST(each_slot_comes_from_the_file_that_has_come_furthest)
{
    struct backup_manifest lagging = rescued(4, 0, SLOT_COUNT);
    lagging.ranges[0].operations = 9;
    make(manifest_of(1, 0), "0b=2 0c=2 0a=2");
    make(rescued(2, 0, 8192), "0b=3 0c=3");
    make(rescued(3, 4096, 8192), "0c=4");
    make(lagging, "0b=1 0c=1 0d=1 0a=1");
    check_yields("4321", "0b=3 0c=4 0a=2");
    clean_up();
}
