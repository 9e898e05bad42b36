#include "base/config/options_backup.h"
#include "harness.h"
#include "typed.h"

#define WORDS(...) ((const char *[]){__VA_ARGS__})
#define PARSE(verb, out, ...)                                                                      \
    options_parse_##verb(type((int)(sizeof WORDS(__VA_ARGS__) / sizeof(char *)),                   \
                              (char **)(uintptr_t)WORDS(__VA_ARGS__)),                             \
                         out)

static bool says(enum status s, const char *text)
{
    return s == STATUS_INVALID && strstr(typed.error.text, text) != NULL;
}

TEST(a_dash_is_a_file_and_a_short_option_is_not)
{
    static struct options_backup o;
    CHECK_EQ(PARSE(backup, &o, "-", "--since", "a"), STATUS_OK);
    CHECK_TEXT(o.files.path[0], "-");
    CHECK_EQ(PARSE(backup, &o, "--verify", "a", "--", "--b"), STATUS_OK);
    CHECK_TEXT(o.files.path[1], "--b");
    CHECK(says(PARSE(backup, &o, "-p", "7379", "a"), "did you mean --connect"));
    CHECK(says(PARSE(backup, &o, "a", "b"), "one FILE only"));
    CHECK(says(PARSE(backup, &o, ""), "is empty"));
    CHECK(says(PARSE(backup, &o, "--verify", "-", "-"), "only one of the files"));
}

TEST(a_follower_keeps_files_for_a_time_with_a_unit)
{
    static struct options_backup o;
    CHECK_EQ(PARSE(backup, &o, "--follow", "a"), STATUS_OK);
    CHECK(o.every_ms == 10000 && o.full_every_ms == 86400000 && o.keep_ms == 1209600000);
    CHECK_EQ(PARSE(backup, &o, "a", "--follow", "--keep", "100d"), STATUS_OK);
    CHECK_EQ(o.keep_ms, 8640000000);
    CHECK(says(PARSE(backup, &o, "--follow", "a", "--keep", "14"), "with its unit"));
    CHECK(says(PARSE(backup, &o, "--follow", "-"), "one DIR"));
    CHECK(says(PARSE(backup, &o, "--follow", "a", "--partial"), "none of"));
    CHECK(says(PARSE(backup, &o, "a", "--every", "1s"), "need --follow"));
}

TEST(restore_takes_files_up_to_the_limit_or_aborts)
{
    static struct options_restore o;
    CHECK_EQ(PARSE(restore, &o, "a", "--token-floor", "9223372036854775807"), STATUS_OK);
    CHECK_EQ(o.token_floor, INT64_MAX);
    CHECK_EQ(o.lock_delay_ms, 30000);
    CHECK(says(PARSE(restore, &o, "a", "--token-floor", "9223372036854775808"), "a number"));
    CHECK_EQ(PARSE(restore, &o, "--abort"), STATUS_OK);
    CHECK(says(PARSE(restore, &o, "--abort", "a"), "takes no FILE"));
    char name[] = "a";
    char *args[OPTIONS_PATHS_MAX + 1];
    for (size_t i = 0; i <= OPTIONS_PATHS_MAX; i++) {
        args[i] = name;
    }
    CHECK_EQ(options_parse_restore(type(OPTIONS_PATHS_MAX, args), &o), STATUS_OK);
    CHECK(says(options_parse_restore(type(OPTIONS_PATHS_MAX + 1, args), &o), "more than"));
}

TEST(restore_does_one_thing_with_one_directory)
{
    static struct options_restore o;
    CHECK_EQ(PARSE(restore, &o, "--promote"), STATUS_OK);
    CHECK_EQ(PARSE(restore, &o, "a", "--list", "--until", "@1"), STATUS_OK);
    CHECK(says(PARSE(restore, &o, "a", "--promote", "--until", "@1"), "only one of"));
    CHECK(says(PARSE(restore, &o, "a", "--promote", "--flush"), "neither"));
    CHECK(says(PARSE(restore, &o, "a", "b", "--list"), "one directory"));
    CHECK(says(PARSE(restore, &o, "--follow"), "one directory"));
    CHECK(says(PARSE(restore, &o, "a", "--follow", "--lock-delay", "1s"), "to --promote"));
}

TEST(recover_needs_nodes_and_has_room_for_all)
{
    static struct options_recover o;
    _Static_assert(OPTIONS_PATHS_MAX >= LIMIT_NODES, "any node may be lost");
    CHECK_EQ(PARSE(recover, &o, "2", "c:7379"), STATUS_OK);
    CHECK(o.nodes.count == 2 && !o.accepts_loss && o.lock_delay_ms == 30000);
    CHECK_EQ(PARSE(recover, &o, "--accept-loss", "2", "--token-floor", "7"), STATUS_OK);
    CHECK(o.nodes.count == 1 && o.accepts_loss && o.token_floor == 7);
    CHECK(says(PARSE(recover, &o, "--accept-loss"), "name the lost nodes"));
    CHECK(says(PARSE(recover, &o, "2", "--lock-delay", "200h"), "--lock-delay"));
}

TEST(rescue_needs_consent)
{
    static struct options_rescue o;
    CHECK(says(PARSE(rescue, &o, "--data", "d", "f"), "add --accept-loss"));
    CHECK(says(PARSE(rescue, &o, "--data", "d", "e", "f", "--accept-loss"), "before each"));
    CHECK_EQ(PARSE(rescue, &o, "--data", "d", "--data", "e", "f", "--accept-loss"), STATUS_OK);
    CHECK(o.data.count == 2 && typed.repeated == NULL);
}

TEST(the_source_of_an_import_has_its_own_login)
{
    static struct options_import o;
    CHECK_EQ(PARSE(import, &o, "--follow", "rediss://:p@a", "--pass", "q"), STATUS_OK);
    CHECK_TEXT(o.source.pass, "p");
    CHECK(o.source.is_tls && !o.access.is_tls && options_is_secret("--source-pass=p"));
    CHECK(says(PARSE(import, &o, "--follow", "a"), "--follow a: write it"));
    CHECK(says(PARSE(import, &o, "--follow", "a:1", "--source-cacert", "c"), "need --source-tls"));
    CHECK(says(PARSE(import, &o, "a", "--source-user", "u"), "need --follow"));
    CHECK(says(PARSE(import, &o, "a", "--replace"), "needs --follow"));
    CHECK(says(PARSE(import, &o, "--follow", "a:1", "--accept-loss"), "needs --switch"));
    CHECK(says(PARSE(import, &o, "--switch", "--accept-loss", "--replace"), "only one"));
    CHECK(says(PARSE(import, &o, "a", "--follow", "a:1"), "either"));
}

TEST(export_writes_its_last_file)
{
    static struct options_export o;
    CHECK(says(PARSE(export, &o, "a"), "two files"));
    CHECK_EQ(PARSE(export, &o, "-", "b", "-"), STATUS_OK);
    CHECK_EQ(o.backups.count, 2);
}
