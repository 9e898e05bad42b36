/* Tests the three forms of a notice against golden bytes, and its message against invalid input. */
#include "base/limits.h"
#include "harness.h"
#include "model/lock/notice.h"

static const uint8_t golden[] = {
    17,   4,    0x04, 0x03, 0x02, 0x01,             /* kind, event, start number */
    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* client */
    0x01, 0,    0,    0,    0,    0,    0x20, 0,    /* token */
    'j',  'o',  'b',
};

TEST(golden_forms)
{
    struct buf out;
    struct lock_notice n;
    buf_init(&out, KIB);
    CHECK(lock_notice_read(bytes_of(golden, sizeof golden), &n));
    CHECK_EQ(n.client.start_number, 0x01020304u);
    CHECK_EQ(n.client.id, 0x1112131415161718u);
    n.owner = bytes_of_text("me");
    lock_notice_append(&out, &n);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    buf_clear(&out, KIB);
    lock_notice_text(&n, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of_text("lost 9007199254740993 me"));
    buf_clear(&out, KIB);
    lock_notice_push(&n, &out);
    CHECK_BYTES(buf_bytes(&out),
                bytes_of_text(">4\r\n$4\r\nlock\r\n$4\r\nlost\r\n$3\r\njob\r\n"
                              "$16\r\n9007199254740993\r\n"));
    buf_deinit(&out);
}

TEST(invalid_messages_are_refused)
{
    const size_t header = sizeof golden - 3;
    uint8_t bytes[sizeof golden + LIMIT_LOCK_NAME_BYTES] = {0};
    struct lock_notice n;
    memcpy(bytes, golden, sizeof golden);
    for (size_t size = 0; size < sizeof bytes; size++) {
        CHECK_EQ(lock_notice_read(bytes_of(bytes, size), &n),
                 size >= header && size <= header + LIMIT_LOCK_NAME_BYTES);
    }
    bytes[1] = LOCK_EVENT_COUNT;
    CHECK(!lock_notice_read(bytes_of(bytes, header), &n));
    bytes[1] = 0;
    bytes[0]--;
    CHECK(!lock_notice_read(bytes_of(bytes, header), &n));
}
