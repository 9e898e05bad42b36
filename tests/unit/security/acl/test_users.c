/* These tests pin the stored form of users and passwords, which must never change. */
#include <stdio.h>

#include "acl_world.h"

#define DIGEST_OF(c) c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c c
#define AT_FIRST_USER (2 + DIGEST_BYTES)
#define AT_COST 18u

static const char golden[] = "\x01\x01" DIGEST_OF("S")
    /* ann */
    "\x02\x01\0\0\0\0\0\0"
    "\x09\x01"
    "\x03\0\0\0"
    "\x11\0\0\0"
    "\x0f"
    "0123456789abcdef"
    "ann"
    "1k*\t&c\t-@all +get" DIGEST_OF("H")
    /* default */
    "\0\0\0\0\0\0\0\0"
    "\x03\0"
    "\x07\0\0\0"
    "\x09\0\0\0"
    "\x01"
    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
    "default"
    "*\t*\t+@all";

static const char *hex_of(struct digest d)
{
    static char text[2 * DIGEST_BYTES + 1];
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        (void)snprintf(text + 2 * i, 3, "%02x", d.bytes[i]);
    }
    return text;
}

/* The values are those of Python's hashlib and hmac. */
TEST(known_hashes)
{
    struct salt salt = {4, {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}};
    struct digest digest = password_digest(bytes_of_text("secret"));
    CHECK_TEXT(hex_of(digest), "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b");
    CHECK_TEXT(hex_of(password_hash(&salt, &digest)),
               "83c9129fdedda97751dbf4627b4bc6ffc5bdfd766e8cec6f131aa11eabe342d1");
    salt.cost = PASSWORD_COST_DEFAULT;
    CHECK_TEXT(hex_of(password_hash(&salt, &digest)),
               "fd40335b1caa4e960daa8b98a3d339b0f061e549374048e1f5b9ef174687e256");
    CHECK_TEXT(hex_of(password_tag(&(struct digest){0}, &digest)),
               "8e67b5d59bf6d3aff84961657121b3034447b6f3c7739a6a88f0c89b1f08a38d");
}

static void check_golden(struct users *users)
{
    struct buf stored;
    buf_init(&stored, KIB);
    users_encode(users, &stored);
    CHECK_BYTES(buf_bytes(&stored), bytes_of(golden, sizeof golden - 1));
    buf_deinit(&stored);
    users_clear(users);
}

TEST(golden_bytes)
{
    struct users users = {0};
    struct digest preset;
    memset(&preset, 'S', sizeof preset);
    CHECK(users_add_preset(&users, &preset));
    (void)add_user(&users, "default", "on nopass ~* &* +@all");
    struct user *ann = add_user(&users, "ann", "on sanitize-payload >x %R~k* &c +get");
    ann->born = 0x102;
    ann->salt.cost = 15;
    memcpy(ann->salt.bytes, "0123456789abcdef", SALT_BYTES);
    memset(&ann->passwords[0].hash, 'H', sizeof(struct digest));
    ann->passwords[0].tag = ann->passwords[0].hash;
    check_golden(&users);
    CHECK(users_decode(&users, bytes_of(golden, sizeof golden - 1)));
    CHECK(!users.all[0]->passwords[0].is_remembered);
    check_golden(&users);
}

static bool decodes(const void *data, size_t size)
{
    struct users users = {0};
    bool is_good = users_decode(&users, bytes_of(data, size));
    users_clear(&users);
    return is_good;
}

static bool decodes_with(size_t at, char byte)
{
    char copy[sizeof golden];
    memcpy(copy, golden, sizeof copy);
    copy[at] = byte;
    return decodes(copy, sizeof copy - 1);
}

TEST(damage_is_refused)
{
    for (size_t size = 0; size < sizeof golden - 1; size++) {
        CHECK(!decodes(golden, size));
    }
    CHECK(!decodes(golden, sizeof golden));
    CHECK(!decodes_with(0, 2));
    CHECK(!decodes_with(AT_FIRST_USER + AT_COST, 0));
    CHECK(decodes_with(AT_FIRST_USER + AT_COST, PASSWORD_COST_MAX));
    CHECK(!decodes_with(AT_FIRST_USER + AT_COST, PASSWORD_COST_MAX + 1));
    CHECK(!decodes_with(AT_FIRST_USER + AT_COST + 1 + SALT_BYTES, 'z')); /* out of order */
}

static bool survives(const struct users *users)
{
    struct buf stored;
    buf_init(&stored, SIZE_MAX / 2);
    users_encode(users, &stored);
    bool is_good = decodes(stored.data, stored.size);
    buf_deinit(&stored);
    return is_good;
}

TEST(stored_users_and_rights_are_limited)
{
    char name[16];
    struct users users = {0};
    struct buf *rights = &add_user(&users, "default", "")->rights;
    while (users.count <= LIMIT_USERS) {
        CHECK(users.count < LIMIT_USERS || survives(&users));
        (void)snprintf(name, sizeof name, "u%05zu", users.count);
        (void)add_user(&users, name, "");
    }
    CHECK(!survives(&users));
    CHECK(users_remove(&users, bytes_of_text("u00007")) &&
          !users_remove(&users, bytes_of_text("u00007")));
    while (rights->size < (size_t)LIMIT_RIGHTS_BYTES) {
        buf_append_text(rights, "x");
    }
    CHECK(survives(&users));
    buf_append_text(rights, "x");
    CHECK(!survives(&users));
    users_clear(&users);
}

TEST(only_the_oldest_preset_is_forgotten)
{
    struct users users = {0};
    for (uint8_t i = 0; i <= USERS_PRESETS_MAX; i++) {
        CHECK(users_add_preset(&users, &(struct digest){{i}}));
    }
    for (uint8_t i = 1; i <= USERS_PRESETS_MAX; i++) {
        CHECK(!users_add_preset(&users, &(struct digest){{i}}));
    }
    CHECK(users_add_preset(&users, &(struct digest){{0}}));
}
