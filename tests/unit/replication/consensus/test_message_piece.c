/*
 * Fragments of large entries. The golden bytes were computed by another program from the
 * description in docs/internals/protocol.md.
 */
#include "base/endian.h"
#include "base/mem.h"
#include "message_bytes.h"

static const char golden_wish[] = "0901020118171615141312112827262524232221010000003837363534333231"
                                  "48474645444342415453525100000400";
static const char golden_fragment[] =
    "0901020118171615141312112827262524232221020000003837363534333231"
    "4847464544434241545352510500000068656c6c6f";

static struct buf encoded_fragment(const char *text, uint32_t size)
{
    struct message_fragment fragment = {
        .term = TERM,
        .index = 0x4142434445464748,
        .offset = 0x51525354,
        .bytes = bytes_of(text, size),
    };
    struct buf out;
    buf_init(&out, MESSAGE_BYTES);
    message_fragment_encode(&route, &fragment, &out);
    return out;
}

/* Of a block that is exactly so long; what is good encodes to the same bytes again. */
static enum status decode_fragment(struct bytes bytes)
{
    uint8_t *copy = mem_alloc(bytes.size > 0 ? bytes.size : 1);
    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    struct message_route to = {.group = 77};
    struct message_fragment fragment = {.term = 88};
    enum status s = message_fragment_decode(bytes_of(copy, bytes.size), &to, &fragment);
    if (s == STATUS_OK) {
        struct buf again;
        buf_init(&again, MESSAGE_BYTES);
        message_fragment_encode(&to, &fragment, &again);
        CHECK_BYTES(buf_bytes(&again), bytes);
        buf_deinit(&again);
    } else {
        CHECK_EQ(s, STATUS_MALFORMED);
        CHECK_EQ(to.group, 77);
        CHECK_EQ(fragment.term, 88u);
    }
    mem_free(copy);
    return s;
}

TEST(fragments_golden_and_back)
{
    struct buf wish = encoded_fragment(NULL, 0x40000);
    struct buf fragment = encoded_fragment("hello", 5);
    check_hex(buf_bytes(&wish), golden_wish);
    check_hex(buf_bytes(&fragment), golden_fragment);
    struct message_route to;
    struct message_fragment back;
    CHECK_EQ(message_fragment_decode(buf_bytes(&wish), &to, &back), STATUS_OK);
    CHECK(back.bytes.data == NULL);
    CHECK_EQ(back.bytes.size, 0x40000u);
    CHECK_EQ(message_fragment_decode(buf_bytes(&fragment), &to, &back), STATUS_OK);
    CHECK_BYTES(back.bytes, bytes_of_text("hello"));
    CHECK_EQ(back.term, TERM);
    CHECK_EQ(back.index, 0x4142434445464748u);
    CHECK_EQ(back.offset, 0x51525354u);
    CHECK_EQ(to.group, route.group);
    CHECK_EQ(to.sender, route.sender);
    CHECK_EQ(to.receiver, route.receiver);
    buf_deinit(&wish);
    buf_deinit(&fragment);
}

TEST(bad_fragments)
{
    for (unsigned is_wish = 0; is_wish <= 1; is_wish++) {
        struct buf bytes = encoded_fragment(is_wish != 0 ? NULL : "hello", 5);
        CHECK_EQ(decode_fragment(buf_bytes(&bytes)), STATUS_OK);
        for (size_t size = 0; size < bytes.size; size++) {
            CHECK_EQ(decode_fragment(bytes_of(bytes.data, size)), STATUS_MALFORMED);
        }
        static const size_t heads[] = {0, 1, 20, 21, 22, 23};
        for (size_t h = 0; h < sizeof heads / sizeof heads[0]; h++) {
            uint8_t good = bytes.data[heads[h]];
            for (unsigned v = 0; v <= UINT8_MAX; v++) {
                bytes.data[heads[h]] = (uint8_t)v;
                CHECK_EQ(decode_fragment(buf_bytes(&bytes)),
                         v == good ? STATUS_OK : STATUS_MALFORMED);
            }
            bytes.data[heads[h]] = good;
        }
        put_u32_le(bytes.data + 44, 0);
        CHECK_EQ(decode_fragment(buf_bytes(&bytes)), STATUS_MALFORMED);
        put_u32_le(bytes.data + 44, UINT32_MAX);
        CHECK_EQ(decode_fragment(buf_bytes(&bytes)), is_wish != 0 ? STATUS_OK : STATUS_MALFORMED);
        put_u32_le(bytes.data + 44, 5);
        buf_append(&bytes, "", 1);
        CHECK_EQ(decode_fragment(buf_bytes(&bytes)), STATUS_MALFORMED);
        buf_deinit(&bytes);
    }
}
