#include "base/codec.h"
#include "base/crc.h"
#include "base/mem.h"
#include "base/prng.h"
#include "files.h"

#define ALL_KINDS "Sone Stwo Llib Uusr 0b=1 0c+2 Pone Ptwo 0a=3 1f=4 @b=5"
#define FRAME_EXTRA_BYTES 13u

static struct backup_memory file;

static void make(struct bytes secret, const char *text)
{
    struct backup_manifest m = manifest_of(1, 0);
    backup_memory_deinit(&file);
    backup_memory_init(&file, "f");
    CHECK_EQ(write_text(config_of(&file, secret), &m, text), STATUS_OK);
}

static enum status verify(struct bytes secret)
{
    struct backup_reader *r = NULL;
    enum status s = backup_reader_open(&file.source, secret, &r, &error);
    if (s == STATUS_OK) {
        s = backup_reader_finish(r, &error);
    }
    backup_reader_close(r);
    return s;
}

static void check_reads(struct bytes secret, struct bytes records)
{
    struct backup_reader *r = NULL;
    struct backup_record record;
    CHECK_EQ(backup_reader_open(&file.source, secret, &r, &error), STATUS_OK);
    for (int pass = 0; pass < 2; pass++) {
        for (struct decoder d = decoder_of(records); d.rest.size > 0;) {
            CHECK_EQ(backup_reader_next(r, &record, &error), STATUS_OK);
            CHECK_BYTES(backup_reader_encoded(r), decode_bytes(&d, backup_reader_encoded(r).size));
        }
        CHECK_EQ(backup_reader_next(r, &record, &error), STATUS_NOT_FOUND);
        CHECK_EQ(backup_reader_counts(r)->bytes, records.size);
        backup_reader_rewind(r);
    }
    backup_reader_close(r);
}

static size_t frame_at(unsigned number)
{
    size_t at = BACKUP_HEADER_BYTES;
    while (number-- > 0) {
        at += FRAME_EXTRA_BYTES + get_u32_le(file.bytes.data + at + 1);
    }
    return at;
}

/* Anybody can do this after changing a file. */
static void mend_checksums(void)
{
    uint8_t *data = file.bytes.data;
    uint32_t crc = crc32c(0, data, BACKUP_HEADER_BYTES - 4);
    put_u32_le(data + BACKUP_HEADER_BYTES - 4, crc);
    for (unsigned i = 0; frame_at(i) < file.bytes.size; i++) {
        uint8_t *frame = data + frame_at(i);
        uint32_t size = get_u32_le(frame + 1);
        crc = crc32c(crc, frame, 5);
        put_u32_le(frame + 5, crc);
        crc = crc32c(crc, frame + 9, size);
        put_u32_le(frame + 9 + size, crc);
    }
}

/* Begins a file that the writer would refuse to write. */
static struct backup_frames *begin_forged(const struct backup_manifest *m)
{
    struct buf bytes;
    backup_memory_deinit(&file);
    backup_memory_init(&file, "f");
    struct backup_writer_config config = config_of(&file, NO_SECRET);
    struct backup_frames *f = backup_frames_create(&config);
    buf_init(&bytes, MIB);
    backup_manifest_append(&bytes, m);
    CHECK_EQ(backup_frames_write(f, BACKUP_FRAME_MANIFEST, buf_bytes(&bytes), &error), STATUS_OK);
    buf_deinit(&bytes);
    return f;
}

/* The file has one text of records, and a trailer with the counts of another. */
static void forge(const struct backup_manifest *m, const char *text, const char *counted)
{
    struct backup_frames *f = begin_forged(m);
    struct backup_counts counts = {0};
    struct backup_record record;
    struct buf bytes = records_of(text);
    CHECK_EQ(backup_frames_write(f, BACKUP_FRAME_RECORDS, buf_bytes(&bytes), &error), STATUS_OK);
    buf_deinit(&bytes);
    bytes = records_of(counted);
    for (struct bytes rest = buf_bytes(&bytes); backup_record_take(&rest, &record) == STATUS_OK;) {
        backup_counts_add(&counts, &record, 0);
    }
    counts.bytes = bytes.size;
    bytes.size = 0;
    backup_counts_append(&bytes, &counts);
    backup_frames_append_digest(f, &bytes);
    CHECK_EQ(backup_frames_write(f, BACKUP_FRAME_TRAILER, buf_bytes(&bytes), &error), STATUS_OK);
    buf_deinit(&bytes);
    backup_frames_destroy(f);
}

static void check_both_refuse(const struct backup_manifest *m, const char *text, const char *why)
{
    forge(m, text, text);
    CHECK_EQ(verify(NO_SECRET), STATUS_CORRUPT);
    check_error(why);
    CHECK_EQ(write_text(config_of(&file, NO_SECRET), m, text), STATUS_CORRUPT);
    check_error(why);
}

TEST(records_come_back_whatever_the_size_of_blocks)
{
    struct backup_manifest m = manifest_of(1, 0);
    struct buf records = records_of(ALL_KINDS);
    make(NO_SECRET, "");
    check_reads(NO_SECRET, NO_SECRET);
    for (size_t size = 0; size < 100; size++) {
        struct backup_writer_config config = config_of(&file, size % 2 ? SECRET : NO_SECRET);
        config.block_bytes = size;
        file.bytes.size = 0;
        CHECK_EQ(write_records(config, &m, buf_bytes(&records)), STATUS_OK);
        check_reads(config.secret, buf_bytes(&records));
    }
    buf_deinit(&records);
    backup_memory_deinit(&file);
}

TEST(a_large_record_that_cannot_be_compressed_comes_back)
{
    struct backup_manifest m = manifest_of(1, 0);
    struct buf records;
    struct prng random;
    prng_init(&random, 1);
    buf_init(&records, 3 * MIB);
    buf_append(&records, &(uint8_t){BACKUP_SCRIPT}, 1);
    buf_append_u32(&records, 2 * MIB);
    for (size_t i = 0; i < 2 * MIB; i += sizeof(uint64_t)) {
        buf_append_u64(&records, prng_next(&random));
    }
    backup_memory_init(&file, "f");
    struct backup_writer_config config = config_of(&file, SECRET);
    config.block_bytes = 0;
    CHECK_EQ(write_records(config, &m, buf_bytes(&records)), STATUS_OK);
    CHECK(memmem(file.bytes.data, file.bytes.size, records.data + KIB, 16) == NULL);
    check_reads(SECRET, buf_bytes(&records));
    buf_deinit(&records);
    backup_memory_deinit(&file);
}

TEST(a_file_that_is_cut_or_changed_anywhere_is_refused_as_such)
{
    for (int is_keyed = 0; is_keyed < 2; is_keyed++) {
        struct bytes secret = is_keyed ? SECRET : NO_SECRET;
        make(secret, "Uusr 0b=1");
        size_t size = file.bytes.size;
        for (size_t i = 0; i < size; i++) {
            file.bytes.size = i;
            CHECK_EQ(verify(secret), STATUS_INCOMPLETE);
            check_error(i == 0 ? "f: it is empty" : "f: it is cut off");
            file.bytes.size = size;
            file.bytes.data[i] ^= (uint8_t)(1 << i % 8);
            CHECK_EQ(verify(secret), i < 8 ? STATUS_MALFORMED : STATUS_CORRUPT);
            check_error(i < 8 ? "f: it is not a backup" : "fails its checksum");
            file.bytes.data[i] ^= (uint8_t)(1 << i % 8);
        }
        buf_append_text(&file.bytes, "\n");
        CHECK_EQ(verify(secret), STATUS_CORRUPT);
        file.source.is_device = true;
        CHECK_EQ(verify(secret), STATUS_OK);
    }
    backup_memory_deinit(&file);
}

TEST(a_full_sink_fails_the_writer)
{
    struct backup_manifest m = manifest_of(1, 0);
    make(NO_SECRET, ALL_KINDS);
    for (size_t size = file.bytes.size; size > 7; size -= 7) {
        buf_deinit(&file.bytes);
        buf_init(&file.bytes, size - 1);
        CHECK_EQ(write_text(config_of(&file, NO_SECRET), &m, ALL_KINDS), STATUS_NO_SPACE);
        CHECK_EQ(verify(NO_SECRET), STATUS_INCOMPLETE);
    }
    backup_memory_deinit(&file);
}

TEST(foreign_and_newer_files_are_named)
{
    static const char *const foreign[][2] = {
        {"REDIS0011", "`dougong import`"},
        {"VALKEY080", "`dougong import`"},
        {"\x1f\x8b\x08", "unpack it"},
    };
    for (size_t i = 0; i < sizeof foreign / sizeof foreign[0]; i++) {
        make(NO_SECRET, "");
        bytes_copy(file.bytes.data, bytes_of_text(foreign[i][0]));
        CHECK_EQ(verify(NO_SECRET), STATUS_MALFORMED);
        check_error(foreign[i][1]);
    }
    /* These are the format, the cipher, and costs of the key that are one beyond the limits. */
    static const uint8_t fields[][2] = {{8, 2}, {10, 3}, {11, 18}, {11, 0}};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        make(SECRET, "");
        file.bytes.data[fields[i][0]] = fields[i][1];
        mend_checksums();
        CHECK_EQ(verify(SECRET), STATUS_UNSUPPORTED);
    }
    struct backup_manifest m = manifest_of(1, 0);
    m.level = LEVEL_NEWEST + 1;
    forge(&m, "0b=1", "0b=1");
    CHECK_EQ(verify(NO_SECRET), STATUS_UNSUPPORTED);
    check_error("f: it needs a newer build");
    backup_memory_deinit(&file);
}

TEST(the_key_must_be_that_of_the_file)
{
    make(SECRET, ALL_KINDS);
    CHECK_EQ(verify(NO_SECRET), STATUS_INVALID);
    check_error("it is encrypted; give its key");
    CHECK_EQ(verify(bytes_of_text("open sesamE")), STATUS_INVALID);
    check_error("another key");
    CHECK_EQ(verify(bytes_of_text("open\xc2\xa0sesame")), STATUS_INVALID);
    check_error("beyond ASCII");
    file.bytes.data[12] ^= 1; /* the salt */
    mend_checksums();
    CHECK_EQ(verify(SECRET), STATUS_INVALID);
    make(NO_SECRET, ALL_KINDS);
    CHECK_EQ(verify(SECRET), STATUS_INVALID);
    check_error("it is not encrypted");
    backup_memory_deinit(&file);
}

TEST(no_frame_can_be_changed_or_dropped_without_the_key)
{
    for (int change = 0; change < 3; change++) {
        make(SECRET, ALL_KINDS);
        size_t first = frame_at(1);
        size_t second = frame_at(2);
        if (change == 0) {
            file.bytes.data[first] = BACKUP_FRAME_TRAILER;
        } else if (change == 1) {
            file.bytes.data[second - 21] ^= 1;
        } else {
            memmove(file.bytes.data + first, file.bytes.data + second, file.bytes.size - second);
            file.bytes.size -= second - first;
        }
        mend_checksums();
        CHECK_EQ(verify(SECRET), STATUS_CORRUPT);
        check_error("changed without the key");
    }
    backup_memory_deinit(&file);
}

TEST(the_trailer_finds_what_the_checksums_have_missed)
{
    struct backup_manifest m = manifest_of(1, 0);
    make(NO_SECRET, "Sone");
    file.bytes.data[frame_at(2) - 5] ^= 1;
    mend_checksums();
    CHECK_EQ(verify(NO_SECRET), STATUS_CORRUPT);
    check_error("digest");
    forge(&m, "0b=1", "0b=1");
    CHECK_EQ(verify(NO_SECRET), STATUS_OK);
    forge(&m, "0b=1", "1b=1");
    CHECK_EQ(verify(NO_SECRET), STATUS_CORRUPT);
    backup_memory_deinit(&file);
}

TEST(writer_and_reader_refuse_the_same_records)
{
    struct backup_manifest m = manifest_of(1, 0);
    check_both_refuse(&m, "0a=1 0b=1", "out of order");
    check_both_refuse(&m, "0b=1 0b=1", "out of order");
    check_both_refuse(&m, "1b=1 0a=1", "out of order");
    check_both_refuse(&m, "0b+1 Pone 0a=1", "page is missing");
    check_both_refuse(&m, "0b+1 Pone", "lacks a page");
    check_both_refuse(&m, "0b+1 Pone Ptwo Ptri", "page of no object");
    check_both_refuse(&m, "0b~1", "refers to a base");
    check_both_refuse(&m, "0b=1 Sone", "catalog");
    check_both_refuse(&m, "Uone Utwo", "catalog");
    check_both_refuse(&m, "Ab=1", "is invalid");
    m.ranges[0].operations = 4;
    check_both_refuse(&m, "0b=4 0c=5", "after 1 keys has a version above");
    m.ranges[0].slots.end = 3300;
    check_both_refuse(&m, "0f=1", "manifest");
    m.is_rescued = true;
    m.has_catalog = false;
    check_both_refuse(&m, "0b=1", "outside");
    check_both_refuse(&m, "Sone", "catalog");
    m.ranges[m.range_count++].slots = (struct slot_range){3299, 4000};
    check_both_refuse(&m, "0f=1", "manifest");
    m.ranges[1].slots = (struct slot_range){3300, SLOT_COUNT + 1};
    check_both_refuse(&m, "0f=1", "manifest");
    backup_memory_deinit(&file);
}

TEST(a_small_file_cannot_take_more_memory_than_one_record)
{
    struct backup_manifest m = manifest_of(1, 0);
    struct backup_frames *f = begin_forged(&m);
    uint8_t *zeros = mem_alloc_zero(MIB);
    for (size_t size = 0; size <= BACKUP_RECORD_BYTES_MAX; size += MIB) {
        struct bytes part = bytes_of(zeros, size < BACKUP_RECORD_BYTES_MAX ? MIB : 1);
        CHECK_EQ(backup_frames_write(f, BACKUP_FRAME_PART, part, &error), STATUS_OK);
    }
    CHECK_EQ(verify(NO_SECRET), STATUS_CORRUPT);
    mem_free(zeros);
    backup_frames_destroy(f);
    backup_memory_deinit(&file);
}

TEST(a_file_that_changes_between_two_passes_is_noticed)
{
    struct backup_manifest m = manifest_of(1, 0);
    for (uint8_t salt = 0; salt < 2; salt++) {
        struct backup_reader *r = NULL;
        make(NO_SECRET, "0b=1");
        CHECK_EQ(backup_reader_open(&file.source, NO_SECRET, &r, &error), STATUS_OK);
        CHECK_EQ(backup_reader_finish(r, &error), STATUS_OK);
        backup_reader_rewind(r);
        struct backup_writer_config config = config_of(&file, NO_SECRET);
        config.salt[0] = salt;
        file.bytes.size = 0;
        CHECK_EQ(write_text(config, &m, "0b=2"), STATUS_OK);
        CHECK_EQ(backup_reader_finish(r, &error), STATUS_CORRUPT);
        check_error("changed since it was checked");
        /* Another backup has another salt, and then not one of its records is given out. */
        CHECK_EQ(backup_reader_counts(r)->keys[0], salt == 0);
        backup_reader_close(r);
    }
    backup_memory_deinit(&file);
}

TEST(a_partial_manifest_lists_the_doubts_that_fit_and_counts_all)
{
    static struct backup_manifest m;
    static struct backup_manifest read;
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    m = manifest_of(1, 0);
    m.level = LEVEL_HOSTS;
    m.is_partial = true;
    m.has_catalog = false;
    m.ranges[0].slots.first = 100;
    while (doubts_add(&m.doubts, &(struct txn_lock){.key = bytes_of_text("key")})) {
    }
    backup_manifest_append(&bytes, &m);
    CHECK_EQ(backup_manifest_decode(buf_bytes(&bytes), &read, &error), STATUS_OK);
    CHECK(read.is_partial && !read.is_rescued && read.doubts.count == m.doubts.count);
    CHECK(bytes_equal(doubts_listed(&read.doubts), doubts_listed(&m.doubts)));
    bytes.size--;
    CHECK_EQ(backup_manifest_decode(buf_bytes(&bytes), &read, &error), STATUS_CORRUPT);
    buf_deinit(&bytes);
}
