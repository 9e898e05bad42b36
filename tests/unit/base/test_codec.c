#include "base/codec.h"
#include "harness.h"

static const uint8_t record[] = {1, 2, 1, 4, 3, 2, 1, 8, 7, 6, 5, 4, 3, 2, 1, 2, 0, 0, 0, 'o', 'k'};

static bool decodes(struct decoder *d)
{
    return decode_bool(d) && decode_u16(d) == 0x0102 && decode_u32(d) == 0x01020304 &&
           decode_u64(d) == 0x0102030405060708 && bytes_equal_text(decode_sized(d), "ok");
}

TEST(fields_follow_each_other_in_little_endian)
{
    struct buf b;
    buf_init(&b, sizeof record);
    struct encoder e = encoder_append(&b, 15);
    encode_u8(&e, 1);
    encode_u16(&e, 0x0102);
    encode_u32(&e, 0x01020304);
    encode_u64(&e, 0x0102030405060708);
    buf_append_sized(&b, bytes_of_text("ok"));
    CHECK_BYTES(buf_bytes(&b), bytes_of(record, sizeof record));
    struct decoder d = decoder_of(buf_bytes(&b));
    CHECK(!decoder_is_done(&d));
    CHECK(decodes(&d));
    CHECK(decoder_is_done(&d));
    buf_deinit(&b);
}

TEST(a_record_that_is_cut_anywhere_fails)
{
    for (size_t size = 0; size < sizeof record; size++) {
        struct decoder d = decoder_of(bytes_of(size > 0 ? record : NULL, size));
        CHECK(!decodes(&d));
        CHECK(d.has_failed && !decoder_is_done(&d));
    }
}

TEST(a_failed_decoder_yields_zeros)
{
    struct decoder d = decoder_of(bytes_of(record, sizeof record));
    CHECK_EQ(decode_bytes(&d, UINT64_MAX).size, 0);
    CHECK_EQ(decode_u8(&d), 0);
    uint32_t id = 7;
    decode_into(&d, &id, sizeof id);
    CHECK_EQ(id, 0);
    CHECK_EQ(decode_rest(&d).size, 0);
    CHECK(d.has_failed);
}

TEST(a_bool_is_0_or_1)
{
    struct decoder d = decoder_of(bytes_of("\2", 1));
    CHECK(!decode_bool(&d));
    CHECK(d.has_failed);
}
