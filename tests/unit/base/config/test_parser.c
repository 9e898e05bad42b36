/* Tests the ways in which people type options and verbs. */
#include "base/config/manual.h"
#include "base/config/options.h"
#include "harness.h"
#include "typed.h"

#define WORDS(...)                                                                                 \
    (sizeof(const char *[]){__VA_ARGS__} / sizeof(char *)), (char **)(uintptr_t)(const char *[])   \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }
#define PARSE(...) parse_server(type(WORDS("--data=d", __VA_ARGS__)), &options)

static struct options options;

TEST(a_value_may_follow_an_equals_sign)
{
    CHECK_EQ(PARSE("--data=a=b", "--log-size=1G", "--requirepass=x=y"), STATUS_OK);
    CHECK_TEXT(options.node.data_dir, "a=b");
    CHECK_EQ(options.log_size, 1073741824u);
    CHECK_TEXT(options.requirepass, "x=y");
    CHECK_EQ(PARSE("--data", "--zone=z"), STATUS_OK);
    CHECK_TEXT(options.node.data_dir, "--zone=z");
    CHECK_EQ(PARSE("--data="), STATUS_INVALID);
    CHECK_EQ(PARSE("--insecure=no"), STATUS_INVALID);
    CHECK_TEXT(typed.error.text, "--insecure takes no value");
}

TEST(a_unit_may_be_a_word_of_its_own)
{
    CHECK_EQ(PARSE("--down-out", "7", "min", "--cache-memory=64", "MB", "--request-timeout", "2s"),
             STATUS_OK);
    CHECK_EQ(options.node.down_out_ms, 420000u);
    CHECK_EQ(options.node.cache_memory, 67108864u);
    CHECK_EQ(options.node.request_timeout_ms, 2000u);
    CHECK_EQ(options.small_sizes.count, 0u);
    CHECK_EQ(PARSE("--down-out", "7", "min", "--down-out", "7"), STATUS_OK);
    CHECK_TEXT(options.repeated, "--down-out");
    CHECK_EQ(PARSE("--down-out", "7s", "min"), STATUS_INVALID);
    CHECK_EQ(PARSE("--weight", "7", "m"), STATUS_INVALID);
}

TEST(small_sizes_without_a_unit_are_noted)
{
    CHECK_EQ(PARSE("--cache-memory=512", "--disk-reserve=1048575", "--snapshot-rate=1048576"),
             STATUS_OK);
    CHECK_EQ(options.node.cache_memory, 512u);
    CHECK_EQ(options.small_sizes.count, 2u);
    CHECK_TEXT(options.small_sizes.name[1], "--disk-reserve");
    CHECK_EQ(PARSE("--cache-memory=512", "--cache-memory=512b"), STATUS_OK);
    CHECK_EQ(options.small_sizes.count, 0u);
}

TEST(localhost_has_no_case)
{
    CHECK_EQ(PARSE("--listen", "LOCALHOST:1,127.0.0.1:1", "--cluster", "a:1,LocalHost:10001"),
             STATUS_OK);
    CHECK_EQ(options.listen[LISTEN_PLAIN].count, 1u);
    CHECK_TEXT(options.peer_listen, "LocalHost:10001");
    CHECK_TEXT(options.host_name, "localhost");
    CHECK_EQ(options_check_founder(&options, &typed.error), STATUS_OK);
}

TEST(a_name_that_begins_with_127_is_not_loopback)
{
    static const char *const names[] = {"127.example.com",
                                        "127.0.0.1.example",
                                        "127.0.0.1x",
                                        "127.0.0.256",
                                        "127.0.0.1.1",
                                        "127..1",
                                        "127.0.0.1."};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        CHECK(!address_host_is_loopback(bytes_of_text(names[i])));
    }
    CHECK(address_host_is_loopback(bytes_of_text("127.255.0.255")));
    CHECK(address_host_is_loopback(bytes_of_text("127.1")));
    CHECK_EQ(PARSE("--peer", "127.example.com:1"), STATUS_INVALID);
    CHECK(strstr(typed.error.text, "beyond loopback") != NULL);
}

TEST(a_mistyped_option_gets_a_suggestion)
{
    static const char *const rows[][2] = {
        {"--lsiten", "did you mean --listen?"},
        {"-listen", "did you mean --listen?"},
        {"--LOG_SIZE=1g", "did you mean --log-size?"},
        {"--cache", "did you mean --cache-memory?"},
        {"--data-dir", "did you mean --data?"},
        {"--bind", "did you mean --listen?"},
        {"--banana", "--help lists"},
        {"--a-name-that-is-longer-than-any-option", "--help lists"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        CHECK_EQ(PARSE(rows[i][0]), STATUS_INVALID);
        CHECK(strstr(typed.error.text, rows[i][1]) != NULL);
    }
}

TEST(a_mistyped_verb_gets_a_suggestion)
{
    static const char *const rows[][2] = {
        {"stauts", "did you mean status?"},
        {"serve", "did you mean server?"},
        {"Nodes", "did you mean nodes?"},
        {"--verison", "did you mean version?"},
        {"--connect", "must come before the options"},
        {"banana", "--help` lists them"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        CHECK_EQ(manual_check_verb(rows[i][0], &typed.error), STATUS_INVALID);
        CHECK(strstr(typed.error.text, rows[i][1]) != NULL);
    }
}

TEST(help_is_wanted_only_where_an_option_may_stand)
{
    CHECK(manual_is_wanted("server", WORDS("--data", "d", "--insecure", "--help")));
    CHECK(manual_is_wanted("status", WORDS("-h")));
    CHECK(!manual_is_wanted("status", WORDS("-h", "somehost")));
    CHECK(!manual_is_wanted("status", WORDS("--pass", "--help")));
    CHECK(!manual_is_wanted("locate", WORDS("--", "--help")));
    CHECK(!manual_is_wanted("locate", WORDS("-h")));
}

#define PARSE_LOCK(...) options_parse_lock(type(WORDS(__VA_ARGS__)), &lock)

TEST(options_of_lock)
{
    static struct options_lock lock;
    CHECK_EQ(PARSE_LOCK("job", "--", "ls", "--ttl"), STATUS_OK);
    CHECK_TEXT(lock.command[1], "--ttl");
    CHECK(lock.ttl_ms == 30000 && lock.wait_ms == OPTIONS_WAIT_FOR_EVER && !lock.is_shared);
    CHECK_EQ(PARSE_LOCK("--ttl", "5", "m", "--wait", "2", "m", "--shared", "--", "ls"), STATUS_OK);
    CHECK_TEXT(lock.name, "m");
    CHECK(lock.ttl_ms == 5000 && lock.wait_ms == 120000 && lock.is_shared);
    CHECK_EQ(PARSE_LOCK("job", "--ttl=100ms", "--wait=7d", "--", "ls"), STATUS_OK);
    CHECK_EQ(PARSE_LOCK("job", "--ttl=99ms", "--", "ls"), STATUS_INVALID);
    CHECK_EQ(PARSE_LOCK("job", "--wait=7d1ms", "--", "ls"), STATUS_INVALID);
    CHECK_EQ(PARSE_LOCK("job", "--"), STATUS_INVALID);
    CHECK_EQ(PARSE_LOCK("", "--", "ls"), STATUS_INVALID);
    CHECK_EQ(PARSE_LOCK("-n", "--", "ls"), STATUS_INVALID);
    static char name[LIMIT_LOCK_NAME_BYTES + 2];
    memset(name, 'n', LIMIT_LOCK_NAME_BYTES + 1);
    CHECK_EQ(PARSE_LOCK(name, "--", "ls"), STATUS_INVALID);
    CHECK_EQ(PARSE_LOCK(name + 1, "--", "ls"), STATUS_OK);
}
