#include "files.h"
#include "program/backup/flatten.h"

#define FILES 3u

/* The second file flushes the databases of `flushed`. The moment has `keys` keys, all in database
 * 0. */
static enum status flatten(const char *const texts[FILES],
                           uint32_t flushed,
                           uint64_t keys,
                           const char *wanted)
{
    struct backup_memory files[FILES];
    struct backup_chain *chains[FILES];
    struct backup_memory got;
    struct backup_memory expected;
    struct backup_key_cache cache = {0};
    struct backup_manifest m;
    for (uint8_t i = 0; i < FILES; i++) {
        m = manifest_of(i + 1, i);
        m.level = LEVEL_HISTORY;
        m.sequence = i + 1u;
        m.is_delta = i > 0;
        m.has_catalog = i == 0 || texts[i][0] == 'U';
        m.flushed = i == 1 ? flushed : 0;
        m.keys[0] = keys;
        backup_memory_init(&files[i], "file");
        CHECK_EQ(write_text(config_of(&files[i], NO_SECRET), &m, texts[i]), STATUS_OK);
        CHECK_EQ(backup_chain_open_one(&files[i].source, NO_SECRET, &cache, &chains[i], &error),
                 STATUS_OK);
    }
    backup_memory_init(&got, "got");
    backup_memory_init(&expected, "expected");
    enum status s = backup_flatten(chains, FILES, &got.sink, &error);
    if (s == STATUS_OK) {
        m.base[0] = 0;
        m.is_delta = false;
        m.has_catalog = true;
        CHECK_EQ(write_text((struct backup_writer_config){.sink = &expected.sink}, &m, wanted),
                 STATUS_OK);
        CHECK_BYTES(buf_bytes(&got.bytes), buf_bytes(&expected.bytes));
    }
    for (size_t i = 0; i < FILES; i++) {
        backup_chain_close(chains[i]);
        backup_memory_deinit(&files[i]);
    }
    backup_memory_deinit(&got);
    backup_memory_deinit(&expected);
    return s;
}

TEST(each_key_and_page_comes_from_the_latest_file_that_has_it)
{
    const char *texts[] = {"0f+1 Pf.0 Pf.1 0b+1 Pb.0 Pb.1 0c+1 Pc.0 Pc.1 0a=1",
                           "0f^2 p0xx 0b^2 p1xx 0c-0 0d=2",
                           "0f^3 p1yy 0b^3 p1yy 0c=3 0d-0"};
    CHECK_EQ(flatten(texts, 0, 4, "0f+3 P0xx P1yy 0b+3 Pb.0 P1yy 0c=3 0a=1"), STATUS_OK);
}

TEST(a_flush_and_a_catalog_replace_all_before_them)
{
    const char *texts[] = {"Sold Uold 0f+1 Pf.0 Pf.1 1b=1 @a=1", "Unew 0b=2", "0c=3"};
    CHECK_EQ(flatten(texts, 3, 2, "Unew 0b=2 0c=3 @a=1"), STATUS_OK);
}

TEST(deltas_that_do_not_add_up_are_refused)
{
    const char *texts[] = {"0f+1 Pf.0 Pf.1", "0f-0", "0f^3 p1yy"};
    CHECK_EQ(flatten(texts, 0, 1, ""), STATUS_CORRUPT);
    check_error("does not fit");
    texts[2] = "";
    CHECK_EQ(flatten(texts, 0, 1, ""), STATUS_CORRUPT);
    check_error("numbers of keys");
}
