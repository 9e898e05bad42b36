#include "harness.h"
#include "program/verbs/files/key_file.h"

#define FILE_OF(literal) bytes_of(literal, sizeof(literal) - 1)

static struct key_file key;

static struct bytes secret_of(struct bytes file)
{
    CHECK_TEXT(key_file_parse(&key, file), NULL);
    return key.secret;
}

TEST(a_text_is_the_same_secret_however_it_is_saved)
{
    const struct bytes files[] = {
        FILE_OF("xé 斗🏯"),
        FILE_OF("xé 斗🏯\n"),
        FILE_OF("\xef\xbb\xbfxé 斗🏯 \r\n\r\n"),
        FILE_OF("\n\txé\r\n斗🏯\r"),
        FILE_OF("\xff\xfex\0\xe9\0 \0\x97\x65\x3c\xd8\xef\xdf\r\0\n\0"),
        FILE_OF("\xfe\xff\0x\0\xe9\0 \x65\x97\xd8\x3c\xdf\xef"),
    };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        CHECK_BYTES(secret_of(files[i]), files[0]);
    }
}

TEST(random_bytes_count_as_they_are)
{
    const struct bytes files[] = {
        FILE_OF(" \n\0random\r\n"),
        FILE_OF("\xff\xfe\1odd size"),
        FILE_OF("\xff\xfe\1\xd8lone surrogate"),
    };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        CHECK_BYTES(secret_of(files[i]), files[i]);
    }
}

TEST(a_key_is_neither_too_short_nor_too_long)
{
    static uint8_t large[KEY_FILE_BYTES_MAX + 1] = {0xff, 0xfe};
    memset(large + 2, 'x', sizeof large - 2);
    CHECK(key_file_parse(&key, FILE_OF("")) != NULL);
    CHECK(key_file_parse(&key, FILE_OF("        \r\n")) != NULL);
    CHECK(key_file_parse(&key, FILE_OF("1234567\n")) != NULL);
    CHECK_EQ(secret_of(FILE_OF("12345678\n")).size, KEY_FILE_SECRET_BYTES_MIN);
    CHECK_EQ(secret_of(bytes_of(large, KEY_FILE_BYTES_MAX)).size, (KEY_FILE_BYTES_MAX / 2 - 1) * 3);
    CHECK(key_file_parse(&key, bytes_of(large, sizeof large)) != NULL);
}
