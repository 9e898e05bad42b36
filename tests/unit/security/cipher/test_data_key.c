#include "harness.h"
#include "security/cipher/data_key.h"

static const struct cipher_key key = {{7}};
static const char golden[] = "\x67\x93\x3e\xc3\x1f"
                             "ssssssssssssssssssssssssssssssss"
                             "\x61\xc2\xd3\xa1\x1f\xa4\xdf\xd9\x3f\x34\xe8\xc1\x01\x5d\xc7\x37";

TEST(a_small_file_opens_only_whole_and_under_its_name)
{
    struct buf file = buf_empty(sizeof golden);
    buf_append(&file, golden, sizeof golden - 1);
    CHECK(!data_key_open_file(&key, "other", &file));
    for (size_t size = 1; size < sizeof golden; size++) {
        buf_clear(&file, 0);
        buf_append(&file, golden, size);
        CHECK_EQ(data_key_open_file(&key, "users.last", &file), size == sizeof golden - 1);
    }
    CHECK_BYTES(buf_bytes(&file), bytes_of_text("alice"));
    buf_deinit(&file);
}
