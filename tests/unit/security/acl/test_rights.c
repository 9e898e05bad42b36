/* These tests evaluate the text of rights. */
#include "acl_world.h"
#include "base/prng.h"

static struct selector selector_of(const char *text)
{
    struct bytes rights = bytes_of_text(text);
    struct selector s;
    CHECK(rights_next_selector(&rights, &s));
    return s;
}

static bool has_key(const char *rights, const char *key, unsigned uses)
{
    struct selector s = selector_of(rights);
    return selector_has_key(&s, bytes_of_text(key), uses, &(uint64_t){0});
}

static bool has_channel(const char *rights, const char *name, bool is_pattern)
{
    struct selector s = selector_of(rights);
    return selector_has_channel(&s, bytes_of_text(name), is_pattern, &(uint64_t){0});
}

TEST(one_pattern_must_grant_all_uses_of_a_key)
{
    static const char rights[] = "1r* 2w* 3b* 1x* 2xy\t\t+@all";
    CHECK(has_key(rights, "r1", KEY_READ) && !has_key(rights, "r1", KEY_WRITE));
    CHECK(has_key(rights, "w1", KEY_WRITE) && !has_key(rights, "w1", KEY_READ));
    CHECK(has_key(rights, "b1", KEY_READ | KEY_WRITE));
    CHECK(!has_key(rights, "xy", KEY_READ | KEY_WRITE));
    CHECK(has_key(rights, "w1", 0) && !has_key(rights, "other", 0));
    CHECK(has_key(RIGHTS_ALL, "", KEY_WRITE) && !has_key(RIGHTS_NONE, "", 0));
}

TEST(only_a_star_is_all_keys)
{
    struct selector s = selector_of("3a* 1*\t\t+@all");
    CHECK(selector_has_all_keys(&s, KEY_READ) && !selector_has_all_keys(&s, KEY_WRITE));
}

TEST(a_subscribed_pattern_must_be_granted_literally)
{
    static const char rights[] = "\t&news.* &a\t+@all";
    CHECK(has_channel(rights, "news.x", false) && !has_channel(rights, "b", false));
    CHECK(has_channel(rights, "news.*", true) && !has_channel(rights, "news.x*", true));
    CHECK(has_channel(RIGHTS_ALL, "*", true) && !has_channel(RIGHTS_NONE, "", false));
}

TEST(steps_are_limited)
{
    struct selector s = selector_of("3a\t&a\t+@all");
    uint64_t steps = LIMIT_RIGHTS_STEPS - 3;
    CHECK(selector_has_channel(&s, bytes_of_text("a"), true, &steps));
    CHECK_EQ(steps, LIMIT_RIGHTS_STEPS);
    steps = LIMIT_RIGHTS_STEPS - 2;
    CHECK(!selector_has_channel(&s, bytes_of_text("a"), true, &steps));
    CHECK(!selector_has_key(&s, bytes_of_text("a"), KEY_READ, &steps));
}

/* The model keeps a bit for each command, as Redis does. The text drops rules that it can spare. */
TEST(any_order_of_rules_gives_what_the_last_fitting_one_says)
{
    static const struct named_command commands[] = {
        {NULL, "get", CATEGORY_READ | CATEGORY_FAST, {0}},
        {NULL, "getex", CATEGORY_WRITE | CATEGORY_FAST, {0}},
        {"config", "get", CATEGORY_ADMIN | CATEGORY_SLOW, {0}},
        {"config", "set", CATEGORY_WRITE | CATEGORY_ADMIN, {0}},
        {NULL, "select", CATEGORY_FAST, {(const uint8_t *)"A", 1}},
        {NULL, "select", CATEGORY_FAST, {(const uint8_t *)"b", 1}},
    };
    static const struct {
        const char *rule;
        unsigned bits;
    } rules[] = {
        {"+@all", 63},      {"-@all", 63},      {"+@fast", 51},     {"-@fast", 51},
        {"+@write", 10},    {"-@write", 10},    {"+get", 1},        {"-get", 1},
        {"+getex", 2},      {"-getex", 2},      {"+config", 12},    {"-config", 12},
        {"+config|get", 4}, {"-config|get", 4}, {"+config|set", 8}, {"-config|set", 8},
        {"+select", 48},    {"-select", 48},    {"+select|a", 16},  {"-@admin", 12},
    };
    struct users users = {0};
    struct user *user = add_user(&users, "u", "");
    unsigned allowed = 0;
    for (uint64_t round = 0; round < 5000; round++) {
        size_t r = prng_mix(round) % (sizeof rules / sizeof rules[0]);
        allowed = rules[r].rule[0] == '+' ? allowed | rules[r].bits : allowed & ~rules[r].bits;
        CHECK_TEXT(apply(user, rules[r].rule), "");
        struct bytes rights = buf_bytes(&user->rights);
        struct selector s;
        CHECK(rights_next_selector(&rights, &s));
        for (size_t c = 0; c < sizeof commands / sizeof commands[0]; c++) {
            CHECK_EQ(selector_has_command(&s, &commands[c]), allowed >> c & 1);
        }
    }
    users_clear(&users);
}
