/* These tests apply the rules of ACL SETUSER, and look at the user as ACL LIST shows it. */
#include <stdio.h>

#include "acl_world.h"

#define SHA_OF_SECRET "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b"
#define MODIFIER "-ERR Error in ACL SETUSER modifier "

static const char *described(const struct user *user)
{
    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    user_describe(user, &line);
    return text_of(&line) + strlen("user u ");
}

TEST(rules_change_what_they_name)
{
    static const char *const cases[][2] = {
        {"", "off resetchannels -@all"},
        {"ON allkeys allchannels allcommands", "on ~* &* +@all"},
        {"~a %R~b %W~c %rw~d", "off ~a %R~b %W~c ~d resetchannels -@all"},
        {"%R~a ~b %W~a %R~b", "off ~a ~b resetchannels -@all"},
        {"~a ~* resetkeys ~b", "off ~b resetchannels -@all"},
        {"&a &b &a", "off resetchannels &a &b -@all"},
        {"&* resetchannels &c", "off resetchannels &c -@all"},
        {"+GET +getex -get", "off resetchannels -@all +getex"},
        {"+@read -get +get", "off resetchannels -@all +@read +get"},
        {"+get -@read", "off resetchannels -@all +get -@read"},
        {"+@all +get -config +config|GET", "off resetchannels +@all -config +config|get"},
        {"+config|get +select|0 -config -select", "off resetchannels -@all"},
        {"+@read -get +@read", "off resetchannels -@all +@read"},
        {"+get -@read -get", "off resetchannels -@all"},
        {"(+@read -config +config|get +@read)",
         "off resetchannels -@all (resetchannels -@all +config|get +@read)"},
        {"+get nocommands", "off resetchannels -@all"},
        {">a nopass", "off nopass resetchannels -@all"},
        {"nopass >a", "off resetchannels -@all"},
        {"sanitize-payload skip-sanitize-payload", "off skip-sanitize-payload resetchannels -@all"},
        {"( +get ~a ) ~b ()",
         "off ~b resetchannels -@all (~a resetchannels -@all +get) (resetchannels -@all)"},
        {"(+get) clearselectors (&*)", "off resetchannels -@all (&* -@all)"},
        {"on nopass ~* &* +@all (+get) reset", "off sanitize-payload resetchannels -@all"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct users users = {0};
        struct user *user = add_user(&users, "u", cases[i][0]);
        CHECK_TEXT(described(user), cases[i][1]);
        CHECK_TEXT(apply(user, ""), "");
        CHECK_TEXT(described(user), cases[i][1]);
        users_clear(&users);
    }
}

TEST(bad_rules_are_named)
{
    static const char *const cases[][2] = {
        {"nonsense", MODIFIER "'nonsense': Syntax error"},
        {"%~a", MODIFIER "'%~a': Syntax error"},
        {"%R", MODIFIER "'%R': Syntax error"},
        {"%X~a", MODIFIER "'%X~a': Syntax error"},
        {"~a\tb", MODIFIER "'~a\tb': Syntax error"},
        {"&a\n*", MODIFIER "'&a *': Syntax error"},
        {"+select|", MODIFIER "'+select|': Syntax error"},
        {"+select|\t", MODIFIER "'+select|\t': Syntax error"},
        {"(on)", MODIFIER "'(on)': Syntax error"},
        {"((+get))", MODIFIER "'((+get))': Syntax error"},
        {"+", MODIFIER "'+': Unknown command"},
        {"+@none", MODIFIER "'+@none': Unknown command"},
        {"+config|no", MODIFIER "'+config|no': Unknown command"},
        {"-select|0", MODIFIER "'-select|0': Unknown command"},
        {"+config|get|a", MODIFIER "'+config|get|a': Allowing first-arg of a subcommand"},
        {"~* ~a", MODIFIER "'~a': Adding a pattern after the * pattern (or the 'allkeys'"},
        {"&* &a", MODIFIER "'&a': Adding a pattern after the * pattern (or the 'allchannels'"},
        {"#abc", MODIFIER "'(hidden)': The password hash must be exactly 64 characters"},
        {"<a", MODIFIER "'(hidden)': The password you are trying to remove"},
        {"on (+get ~a", "-ERR Unmatched parenthesis in acl selector starting at '(+get'."},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct users users = {0};
        const char *error = apply(add_user(&users, "u", ""), cases[i][0]);
        CHECK_BYTES(bytes_of(error, strnlen(error, strlen(cases[i][1]))),
                    bytes_of_text(cases[i][1]));
        users_clear(&users);
    }
}

TEST(a_password_and_its_sha_256_are_the_same)
{
    struct users users = {0};
    struct user *user = add_user(&users, "u", ">secret >other #" SHA_OF_SECRET);
    CHECK_EQ(user->password_count, 2u);
    CHECK_TEXT(apply(user, "!" SHA_OF_SECRET " <other"), "");
    CHECK_EQ(user->password_count, 0u);
    CHECK_TEXT(apply(user, ">a >b resetpass"), "");
    CHECK_EQ(user->password_count, 0u);
    users_clear(&users);
}

TEST(passwords_are_limited)
{
    struct users users = {0};
    struct user *user = add_user(&users, "u", ">a >b >c >d >e >f >g >h >i >j >k >l >m >n >o >p >a");
    CHECK_EQ(user->password_count, LIMIT_USER_PASSWORDS);
    CHECK_TEXT(apply(user, ">q"), MODIFIER "'(hidden)': A user may have at most 16 passwords\r\n");
    users_clear(&users);
}

static const char *apply_long(char first, size_t size)
{
    static char rule[LIMIT_RULES_BYTES];
    struct users users = {0};
    memset(rule, 'x', sizeof rule);
    rule[0] = first;
    const char *error =
        apply_rules(add_user(&users, "u", ""), &(struct bytes){(void *)rule, size}, 1);
    users_clear(&users);
    return error;
}

TEST(rules_and_rights_are_limited)
{
    CHECK_TEXT(apply_long('>', LIMIT_RULES_BYTES - 1), "");
    CHECK_TEXT(apply_long('>', LIMIT_RULES_BYTES),
               "-ERR more than 32768 bytes of rules at once\r\n");
    CHECK_TEXT(apply_long('~', LIMIT_RIGHTS_BYTES - strlen(RIGHTS_NONE)), "");
    CHECK_TEXT(apply_long('~', LIMIT_RIGHTS_BYTES - strlen(RIGHTS_NONE) + 1),
               "-ERR a user may have at most 16384 bytes of rules\r\n");
}

static unsigned steps_left;

static bool spend_a_step(struct rules_host *host, size_t bytes)
{
    (void)host;
    (void)bytes;
    CHECK(steps_left > 0); /* A host that has said stop is not asked again. */
    return --steps_left > 0;
}

TEST(a_stop_at_any_step_is_an_error)
{
    struct bytes rules[] = {bytes_of_text("(+get -set)"), bytes_of_text("+set")};
    struct rules_host host = {.kind_of = fake_kind_of, .spend = spend_a_step};
    bool is_good = false;
    for (unsigned steps = 1; !is_good; steps++) {
        struct users users = {0};
        struct buf reply;
        buf_init(&reply, KIB);
        steps_left = steps;
        is_good = rules_apply(add_user(&users, "u", ""), rules, 2, &host, &reply);
        CHECK_EQ(is_good, steps_left > 0);
        CHECK_EQ(is_good, strstr(text_of(&reply), "The node stops") == NULL);
        users_clear(&users);
    }
}

TEST(what_may_hold_a_password_is_not_public)
{
    static const char *const open[] = {"on", "RESET", "+get", "%R~a>b", "&c", "(+get ~a)"};
    static const char *const secret[] = {">a", "<a", "#a", "!a", "a", "", "~* >a +@all", "(>a)"};
    for (size_t i = 0; i < sizeof open / sizeof open[0]; i++) {
        CHECK(rule_is_public(bytes_of_text(open[i])));
    }
    for (size_t i = 0; i < sizeof secret / sizeof secret[0]; i++) {
        CHECK(!rule_is_public(bytes_of_text(secret[i])));
    }
}

TEST(getuser_hides_the_passwords)
{
    struct users users = {0};
    struct buf reply;
    buf_init(&reply, KIB);
    user_write_reply(add_user(&users, "u", "on >a %R~k &* +get (~*)"), 3, &reply);
    CHECK_TEXT(
        text_of(&reply),
        "%6\r\n$5\r\nflags\r\n~1\r\n$2\r\non\r\n$9\r\npasswords\r\n*1\r\n$8\r\n(hidden)\r\n"
        "$8\r\ncommands\r\n$10\r\n-@all +get\r\n$4\r\nkeys\r\n$4\r\n%R~k\r\n"
        "$8\r\nchannels\r\n$2\r\n&*\r\n$9\r\nselectors\r\n*1\r\n%3\r\n"
        "$8\r\ncommands\r\n$5\r\n-@all\r\n$4\r\nkeys\r\n$2\r\n~*\r\n$8\r\nchannels\r\n$0\r\n\r\n");
    users_clear(&users);
}
