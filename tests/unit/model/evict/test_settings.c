#include "base/config/database_list.h"
#include "harness.h"
#include "model/evict/settings.h"

#define NOT_GIVEN UINT64_MAX

TEST(settings_have_their_bytes_and_no_others_are_read)
{
    uint8_t golden[] = {2, 0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 7, 0, 3};
    struct evict_settings s = {2, 1024, EVICT_VOLATILE_TTL, .databases = 0x300};
    struct buf out;
    buf_init(&out, sizeof golden);
    evict_settings_append(&out, &s);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    s = (struct evict_settings){0};
    CHECK(evict_settings_read(buf_bytes(&out), &s));
    CHECK(s.version == 2 && s.max_bytes == 1024 && s.policy == 7 && s.databases == 0x300);
    CHECK(!evict_settings_read(bytes_of(golden, sizeof golden - 1), &s));
    static const uint8_t damage[][2] = {{0, 0}, {7, 0x80}, {15, 0x80}, {16, 8}, {18, 0}};
    for (size_t i = 0; i < sizeof damage / sizeof damage[0]; i++) {
        memcpy(out.data, golden, sizeof golden);
        out.data[damage[i][0]] = damage[i][1];
        CHECK(!evict_settings_read(buf_bytes(&out), &s));
    }
    buf_deinit(&out);
}

static struct evict_change option(uint64_t max_bytes)
{
    struct evict_change change = {0};
    if (max_bytes != NOT_GIVEN) {
        evict_change_set(&change, EVICT_FIELD_MAX_BYTES, max_bytes);
    }
    return change;
}

TEST(only_an_edited_option_changes_a_setting)
{
    static const struct {
        uint64_t before, now, in_force, result;
    } rows[] = {
        {10, 10, 30, 30},
        {10, 20, 30, 20},
        {10, 0, 30, 0},
        {NOT_GIVEN, 0, 30, 0},
        {NOT_GIVEN, NOT_GIVEN, 30, 30},
        {10, NOT_GIVEN, 10, 0},
        {10, NOT_GIVEN, 30, 30},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct evict_settings s = {5, rows[i].in_force, EVICT_ALLKEYS_LRU, .databases = 2};
        struct evict_change before = option(rows[i].before);
        struct evict_change now = option(rows[i].now);
        struct evict_change change = evict_change_between(&before, &now, &s);
        s = evict_settings_changed(&s, &change);
        CHECK_EQ(s.max_bytes, rows[i].result);
        CHECK(s.version == 6 && s.policy == EVICT_ALLKEYS_LRU && s.databases == 2);
    }
}

TEST(stored_options_are_checked)
{
    struct evict_change change;
    CHECK(evict_change_read(bytes_of("\2\7\0\0\0\0\0\0\0", 9), &change));
    CHECK(change.named == 2 && change.values[EVICT_FIELD_POLICY] == EVICT_VOLATILE_TTL);
    CHECK(!evict_change_read(bytes_of("\2\10\0\0\0\0\0\0\0", 9), &change));
    CHECK(!evict_change_read(bytes_of_text("\10"), &change));
    CHECK(!evict_change_read(bytes_of_text(""), &change));
}

TEST(lists_of_databases)
{
    static const char *const bad[] =
        {"", "16", "1,", ",1", "3-2", "1-", "-1", "0-16", "1x", "4294967297"};
    uint16_t mask = 0;
    CHECK(database_list_parse(bytes_of_text("0-2, 7 15,7"), &mask) && mask == 0x8087);
    CHECK(database_list_parse(bytes_of_text("ALL"), &mask) && mask == EVICT_ALL_DATABASES);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        CHECK(!database_list_parse(bytes_of_text(bad[i]), &mask));
    }
}
