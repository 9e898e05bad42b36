#include "base/endian.h"
#include "base/mem.h"
#include "harness.h"
#include "model/format/backup_record.h"

#define BYTES(literal) bytes_of(literal, sizeof(literal) - 1)
#define ZEROS "\0\0\0\0\0\0\0\0"
/* clang-format off */
#define GOLDEN_OBJECT                                                                              \
    "\1" "\3" "\1\0\0\0k" "\x3d\0\0\0"                                                             \
    "\2\1\x09\0\0\0\0\0" "\7\0\0\0\0\0\0\0" "\5\0\0\0\0\0\0\0" "\2\1\0\0\0\0\0\0"                  \
    ZEROS ZEROS "\2\0\0\0" ZEROS "v"
/* clang-format on */

static void check_golden(struct backup_record record, struct bytes golden)
{
    struct buf out;
    buf_init(&out, KIB);
    for (int pass = 0; pass < 2; pass++) {
        struct bytes rest = golden;
        out.size = 0;
        backup_record_append(&out, &record);
        CHECK_BYTES(buf_bytes(&out), golden);
        CHECK_EQ(backup_record_take(&rest, &record), STATUS_OK);
        CHECK_EQ(backup_record_take(&rest, &record), STATUS_NOT_FOUND);
    }
    while (--golden.size > 0) {
        CHECK_EQ(backup_record_take(&golden, &record), STATUS_MALFORMED);
    }
    buf_deinit(&out);
}

static enum status take(const void *data, size_t size)
{
    struct backup_record record;
    struct bytes rest = bytes_of(data, size);
    return backup_record_take(&rest, &record);
}

static enum status take_changed(size_t offset, uint8_t byte)
{
    uint8_t record[] = GOLDEN_OBJECT;
    record[offset] = byte;
    return take(record, sizeof record - 1);
}

TEST(golden_bytes)
{
    struct backup_record r = {.kind = BACKUP_OBJECT, .key = {3, BYTES("k")}, .bytes = BYTES("xy")};
    r.object = (struct object){
        .type = OBJECT_TYPE_LIST,
        .version = 7,
        .created_version = 5,
        .expires_ms = 0x102,
        .extent = {.id = {1, 2}, .count = 2, .unmoved = 1, .slot = 3, .old_slot = 4},
        .item_bytes = 9,
        .value = BYTES("v"),
    };
    check_golden(r, BYTES(GOLDEN_OBJECT));
    r.kind = BACKUP_PAGE;
    check_golden(r, BYTES("\2\2\0\0\0xy"));
    r.kind = BACKUP_UNCHANGED;
    check_golden(r, BYTES("\3\3\1\0\0\0k\7\0\0\0\0\0\0\0"));
    r.kind = BACKUP_SCRIPT;
    check_golden(r, BYTES("\4\2\0\0\0xy"));
    r.kind = BACKUP_LIBRARIES;
    check_golden(r, BYTES("\5\2\0\0\0xy"));
    r.kind = BACKUP_USERS;
    check_golden(r, BYTES("\6\2\0\0\0xy"));
}

TEST(invalid_records_are_told_from_newer_ones)
{
    CHECK_EQ(take_changed(0, 0), STATUS_MALFORMED);
    CHECK_EQ(take_changed(0, BACKUP_KIND_END), STATUS_UNSUPPORTED);
    CHECK_EQ(take_changed(1, DATABASES_STORED - 1), STATUS_OK);
    CHECK_EQ(take_changed(1, DATABASES_STORED), STATUS_MALFORMED);
    CHECK_EQ(take_changed(11, OBJECT_TYPE_END), STATUS_UNSUPPORTED);
    /* An object with such a created version could not be encoded again. */
    CHECK_EQ(take_changed(27, 0), STATUS_MALFORMED);
    CHECK_EQ(take_changed(27, 8), STATUS_MALFORMED);
}

TEST(keys_and_records_have_limits)
{
    uint8_t *record = mem_alloc_zero(BACKUP_RECORD_BYTES_MAX + 1);
    for (uint32_t beyond = 0; beyond < 2; beyond++) {
        record[0] = BACKUP_UNCHANGED;
        record[1] = 0;
        put_u32_le(record + 2, LIMIT_KEY_BYTES + beyond);
        CHECK_EQ(take(record, MIB), beyond ? STATUS_MALFORMED : STATUS_OK);
        record[0] = BACKUP_PAGE;
        put_u32_le(record + 1, BACKUP_RECORD_BYTES_MAX - 5 + beyond);
        CHECK_EQ(take(record, BACKUP_RECORD_BYTES_MAX + 1), beyond ? STATUS_MALFORMED : STATUS_OK);
    }
    mem_free(record);
}

TEST(keys_sort_by_database_and_then_by_slot)
{
    const struct backup_key keys[] = {{0, BYTES("b")}, {0, BYTES("a")}, {1, BYTES("b")}};
    for (size_t i = 0; i < 3; i++) {
        for (size_t j = 0; j < 3; j++) {
            int order = backup_key_compare(keys[i], keys[j]);
            CHECK((order < 0) == (i < j) && (order > 0) == (i > j));
        }
    }
}
