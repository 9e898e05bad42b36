#include "base/codec.h"
#include "base/crc.h"
#include "program/backup/files.h"
#include "program/migrate/export.h"

#define BYTES(literal) bytes_of(literal, sizeof(literal) - 1)
#define NOW_MS 50u
#define NO_FAILURE UINT64_MAX
/* This selects database 0, which has one key. */
#define ONE_KEY "\xfe\0\xfb\1\0"

static uint8_t scratch[64 * KIB];
static uint64_t calls_left = NO_FAILURE;
static size_t memory_bytes;
static struct export_report report;
static struct buf records;
static struct backup_memory dump;

static enum status count_call(struct error *e)
{
    return calls_left-- == 0 ? error_set(e, STATUS_IO, "no scratch") : STATUS_OK;
}

static enum status write_scratch(struct export_port *p,
                                 uint64_t offset,
                                 struct bytes bytes,
                                 struct error *e)
{
    (void)p;
    bytes_copy(scratch + offset, bytes);
    return count_call(e);
}

static enum status read_scratch(struct export_port *p,
                                uint64_t offset,
                                size_t size,
                                struct buf *out,
                                struct error *e)
{
    (void)p;
    buf_append(out, scratch + offset, size);
    return count_call(e);
}

static enum status export(enum export_dialect dialect) {
    struct backup_manifest m = manifest_of(1, 0); struct backup_memory file;
        struct backup_source *source = &file.source;
        struct export_port port = {.write_scratch = write_scratch, .read_scratch = read_scratch};
        struct export_config config = {.sink = &dump.sink,
                                       .port = &port,
                                       .dialect = dialect,
                                       .memory_bytes = memory_bytes};
        m.ranges[0].time_ms = NOW_MS; memset(scratch, 0, sizeof scratch);
        backup_memory_init(&file, "f"); backup_memory_deinit(&dump);
        backup_memory_init(&dump, "dump"); buf_init(&dump.bytes, MIB);
        CHECK_EQ(write_records(config_of(&file, NO_SECRET), &m, buf_bytes(&records)), STATUS_OK);
        CHECK_EQ(backup_chain_open(&source, 1, NO_SECRET, &config.chain, &error), STATUS_OK);
        CHECK_EQ(backup_chain_check(config.chain, &error), STATUS_OK);
        enum status s = export_write(&config, &report, &error); backup_chain_close(config.chain);
        backup_memory_deinit(&file); return s;
}

static void check_dump(enum export_dialect dialect, struct bytes expected)
{
    CHECK_EQ(export(dialect), STATUS_OK);
    CHECK_BYTES(bytes_of(dump.bytes.data, dump.bytes.size - sizeof(uint64_t)), expected);
    CHECK_EQ(get_u64_le(dump.bytes.data + expected.size),
             crc64_jones(0, expected.data, expected.size));
}

static void check_damaged(void)
{
    CHECK_EQ(export(EXPORT_REDIS_7_4), STATUS_CORRUPT);
    check_error("the key \"k\" in database 0 is damaged");
    CHECK_EQ(dump.bytes.size, 0);
}

static void clean_up(void)
{
    buf_deinit(&records);
    backup_memory_deinit(&dump);
}

/* The block is valid until the next call. */
static struct bytes block_of(uint16_t height, const struct bytes *items, uint16_t count)
{
    static uint8_t block[LIMIT_PAGE_BYTES];
    struct encoder e = encoder_of(block, sizeof block);
    encode_u16(&e, height);
    encode_u16(&e, count);
    for (size_t i = 0, offset = 0; i < count; offset += items[i++].size) {
        encode_u16(&e, (uint16_t)offset);
    }
    for (size_t i = 0; i < count; i++) {
        encode_bytes(&e, items[i]);
    }
    return bytes_of(block, sizeof block - e.room);
}

static struct bytes links_of(uint16_t height, uint8_t left, uint8_t right)
{
    uint8_t a[14] = {[2] = left};
    uint8_t b[14] = {[2] = right};
    put_u64_le(a + 6, UINT64_C(1) << (height - 1));
    put_u64_le(b + 6, UINT64_C(1) << (height - 1));
    return block_of(height, (struct bytes[]){{a, sizeof a}, {b, sizeof b}}, 2);
}

static void begin_tree(struct object object, uint64_t count, struct bytes root)
{
    struct buf value = records_of("");
    buf_append_u64(&value, count);
    buf_append_u32(&value, UINT32_MAX);
    buf_append_u32(&value, object.fields.count > 0);
    buf_append_bytes(&value, root);
    object.version = object.created_version = 1;
    object.value = buf_bytes(&value);
    buf_deinit(&records);
    records = records_of("Sone Uusr");
    struct backup_record r = {.kind = BACKUP_OBJECT, .key.name = BYTES("k"), .object = object};
    backup_record_append(&records, &r);
    buf_deinit(&value);
}

static void add_page(struct bytes page)
{
    backup_record_append(&records, &(struct backup_record){.kind = BACKUP_PAGE, .bytes = page});
}

static void make_list(uint64_t expires_ms, uint64_t count, uint8_t first_page)
{
    struct object list = {.type = OBJECT_TYPE_LIST, .expires_ms = expires_ms, .extent.count = 2};
    begin_tree(list, count, links_of(1, first_page, 0));
    add_page(block_of(0, (struct bytes[]){BYTES("\0\0y")}, 1));
    add_page(block_of(0, (struct bytes[]){BYTES("\0\0x")}, 1));
}

/* The field x expires at 50, y at 60, and z never. */
static void make_hash(uint64_t first_ms)
{
    const struct bytes items[] = {
        BYTES("\x0c\1\0\0\0\1\0\0\0\0\0\0\0\x32xX"),
        BYTES("\x0c\1\0\0\0\2\0\0\0\0\0\0\0\x3cyY"),
        BYTES("\4\1\0\0\0\3zZ"),
        BYTES("\x11\0\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\x32\0\0\0\1"),
        BYTES("\x11\0\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\x3c\0\0\0\2"),
    };
    struct object hash = {.type = OBJECT_TYPE_HASH, .fields = {.count = 2, .first_ms = first_ms}};
    begin_tree(hash, 5, block_of(0, items, 5));
}

TEST(pages_may_lie_in_memory_or_in_the_scratch_file)
{
    make_list(NOW_MS + 1, 2, 1);
    for (memory_bytes = 45; memory_bytes > 0; memory_bytes--) {
        check_dump(EXPORT_VALKEY_9,
                   BYTES("REDIS0010" ONE_KEY "\xfc\x33\0\0\0\0\0\0\0\1\1k\2\1x\1y\xff"));
    }
    for (uint64_t calls = 0; calls < 8; calls++) {
        calls_left = calls;
        CHECK_EQ(export(EXPORT_REDIS_7_0), STATUS_IO);
        check_error("no scratch");
    }
    clean_up();
}

TEST(expired_keys_and_marks_are_left_out)
{
    struct buf mark = records_of("@a=1");
    make_list(NOW_MS, 2, 1);
    buf_append_bytes(&records, buf_bytes(&mark));
    check_dump(EXPORT_REDIS_7_4, BYTES("REDIS0010\xff"));
    CHECK(report.keys == 0 && report.expired_keys == 1);
    buf_deinit(&mark);
    clean_up();
}

TEST(fields_keep_their_expiry_and_expired_ones_stay_gone)
{
    make_hash(NOW_MS);
    check_dump(EXPORT_REDIS_7_4,
               BYTES("REDIS0012" ONE_KEY "\x18\1k\x32\0\0\0\0\0\0\0\2\x0b\1y\1Y\0\1z\1Z\xff"));
    check_dump(EXPORT_VALKEY_9,
               BYTES("VALKEY080" ONE_KEY "\x16\1k\2\1y\1Y\x3c\0\0\0\0\0\0\0"
                     "\1z\1Z\xff\xff\xff\xff\xff\xff\xff\xff\xff"));
    check_dump(EXPORT_REDIS_7_0, BYTES("REDIS0010" ONE_KEY "\4\1k\2\1y\1Y\1z\1Z\xff"));
    CHECK_EQ(report.expiring_fields, 1);
    clean_up();
}

TEST(damaged_values_are_refused)
{
    make_list(0, 2, 2);
    check_damaged();
    for (uint64_t count = 0; count < 4; count += count == 1 ? 2 : 1) {
        make_list(0, count, 1);
        check_damaged();
    }
    make_list(UINT64_MAX, 2, 1);
    check_damaged();
    make_hash(NOW_MS + 1);
    check_damaged();
    for (enum object_type type = OBJECT_TYPE_STRING; type < OBJECT_TYPE_END; type++) {
        begin_tree((struct object){.type = type, .extent.count = 1}, 2, links_of(1, 0, 0));
        add_page(BYTES("nonsense"));
        if (type == OBJECT_TYPE_TIMESERIES) {
            CHECK_EQ(export(EXPORT_REDIS_7_4), STATUS_INVALID); /* It is refused unread. */
        } else {
            check_damaged();
        }
    }
    buf_deinit(&records);
    records = records_of("L\1xx");
    CHECK_EQ(export(EXPORT_REDIS_7_4), STATUS_CORRUPT);
    check_error("functions");
    clean_up();
}

TEST(links_to_the_same_page_cannot_blow_up_the_dump)
{
    static const uint8_t element[3000];
    struct object list = {.type = OBJECT_TYPE_LIST, .extent.count = 10};
    begin_tree(list, 1024, links_of(10, 9, 9));
    add_page(block_of(0, &(struct bytes){element, sizeof element}, 1));
    for (uint8_t below = 0; below < 9; below++) {
        add_page(links_of(below + 1u, below, below));
    }
    check_damaged();
    clean_up();
}
