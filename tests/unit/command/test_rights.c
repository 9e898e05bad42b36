/* These tests judge real commands by rights, and follow a script's rights and refusals. */
#include "command/rights.h"
#include "command/script/script.h"
#include "fake_server.h"
#include "security/acl/acl_world.h"

#define ALL_COMMANDS "\t\t+@all"
#define ARGS_MAX 8u

static struct verdict judge(const char *rights, const char *line)
{
    struct bytes args[FAKE_WORDS_MAX];
    struct bytes rest = bytes_of_text(line);
    size_t count = 0;
    while (rights_split(&rest, ' ', &args[count])) {
        count++;
    }
    return command_may(bytes_of_text(rights), command_find(args, count), args, count);
}

static const char *told(const struct verdict *v, enum verdict_place place)
{
    struct buf reply;
    buf_init(&reply, SIZE_MAX / 2);
    verdict_write(v, place, &reply);
    return text_of(&reply);
}

TEST(verdicts)
{
    static const char keys[] = "1r* 2w* 3b*\t&c*\t+@all";
    static const char two[] = "3a\t\t-@all +get +mget\n3b 3c\t\t-@all +mget +set";
    static const struct {
        const char *rights;
        const char *line;
        enum denial_reason reason;
        const char *object;
    } cases[] = {
        {keys, "GET r", DENIAL_NONE, ""},
        {keys, "GET w", DENIAL_KEY, "w"},
        {keys, "SET w 1", DENIAL_NONE, ""},
        {keys, "SET r 1", DENIAL_KEY, "r"},
        {keys, "SET w 1 GET", DENIAL_KEY, "w"},
        {keys, "DEL w r", DENIAL_KEY, "r"},
        {keys, "RPUSH r x", DENIAL_KEY, "r"},
        {keys, "MSET w x b y", DENIAL_NONE, ""},
        {keys, "STRLEN w", DENIAL_NONE, ""},
        {keys, "COPY r w", DENIAL_NONE, ""},
        {keys, "COPY b r", DENIAL_KEY, "r"},
        {keys, "BLPOP b w 0", DENIAL_KEY, "w"},
        {keys, "ZUNIONSTORE w 2 r b", DENIAL_NONE, ""},
        {keys, "ZUNIONSTORE r 1 r", DENIAL_KEY, "r"},
        {keys, "SORT r STORE r2", DENIAL_KEY, "r2"},
        {keys, "SORT r BY nosort GET #", DENIAL_NONE, ""},
        {keys, "SORT r GET r*", DENIAL_SORT, "GET"},
        {"1*" ALL_COMMANDS, "SORT r BY x*", DENIAL_NONE, ""},
        {keys, "EVAL x 1 r", DENIAL_KEY, "r"},
        {keys, "EVAL_RO x 1 r other", DENIAL_NONE, ""},
        {keys, "LOCK.ACQUIRE r me 1000", DENIAL_KEY, "r"},
        {keys, "PUBLISH c1 other", DENIAL_NONE, ""},
        {keys, "SPUBLISH b x", DENIAL_CHANNEL, "b"},
        {keys, "SUBSCRIBE c1 d", DENIAL_CHANNEL, "d"},
        {keys, "PSUBSCRIBE c* c1*", DENIAL_CHANNEL, "c1*"},
        {keys, "UNSUBSCRIBE d", DENIAL_NONE, ""},
        {two, "MGET b c", DENIAL_NONE, ""},
        {two, "MGET b a", DENIAL_KEY, "a"},
        {two, "SET a 1", DENIAL_KEY, "a"},
        {two, "DEL a", DENIAL_COMMAND, "DEL"},
        {RIGHTS_NONE, "AUTH a b", DENIAL_NONE, ""},
        {RIGHTS_NONE, "PING", DENIAL_COMMAND, "PING"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct verdict v = judge(cases[i].rights, cases[i].line);
        CHECK_TEXT(v.reason == cases[i].reason ? "" : cases[i].line, "");
        CHECK_BYTES(v.object, bytes_of_text(cases[i].object));
    }
}

/* An argument that is not there would be this key, which is the only one that is refused. */
static void try_each_arity(void *ctx, const struct command *c)
{
    for (const struct command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++) {
        try_each_arity(ctx, sub);
    }
    for (size_t count = 1; count < ARGS_MAX; count++) {
        struct bytes args[ARGS_MAX];
        for (size_t i = 0; i < ARGS_MAX; i++) {
            args[i] = bytes_of_text(i < count ? "2" : "beyond");
        }
        struct verdict v = command_may(bytes_of_text("32\t&2\t+@all"), c, args, count);
        CHECK_TEXT(v.reason == DENIAL_NONE ? "" : c->name, "");
    }
}

TEST(no_arity_leads_beyond_the_arguments)
{
    command_each(try_each_arity, NULL);
}

TEST(a_costly_match_is_an_error_of_its_own)
{
    static char key[60 * KIB];
    struct bytes args[1000] = {bytes_of_text("mget")};
    struct bytes rights = bytes_of_text("3*xy" ALL_COMMANDS);
    memset(key, 'x', sizeof key);
    key[sizeof key - 1] = 'y';
    for (size_t i = 1; i < 1000; i++) {
        args[i] = bytes_of(key, sizeof key);
    }
    CHECK_EQ(command_may(rights, command_find(args, 2), args, 2).reason, DENIAL_NONE);
    struct verdict v = command_may(rights, command_find(args, 2), args, 1000);
    CHECK(v.steps < LIMIT_RIGHTS_STEPS + MIB);
    CHECK_TEXT(
        told(&v, VERDICT_DIRECT),
        "-ERR matching the command with the user's patterns takes more than 32000000 steps\r\n");
}

TEST(a_refusal_travels_with_its_object)
{
    struct verdict verdicts[] = {judge(RIGHTS_NONE, "CONFIG GET x"), judge(ALL_COMMANDS, "GET k")};
    struct verdict v;
    struct buf out;
    buf_init(&out, KIB);
    verdict_append(&verdicts[0], &out);
    verdict_append(&verdicts[1], &out);
    static const char golden[] = "\0\1\12\0\0\0config|get\0\2\1\0\0\0k";
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden - 1));
    buf_deinit(&out);
    struct bytes records = bytes_of(golden, sizeof golden - 1);
    CHECK(verdict_take(&records, &v));
    CHECK_TEXT(told(&v, VERDICT_DIRECT),
               "-NOPERM this user has no permissions to run the 'config|get' command\r\n");
    for (size_t size = 0; size < records.size; size++) {
        CHECK(!verdict_take(&(struct bytes){records.data, size}, &v));
    }
    CHECK(verdict_take(&records, &v) && records.size == 0);
    CHECK_TEXT(told(&v, VERDICT_IN_DRY_RUN),
               "$50\r\nThis user has no permissions to access the 'k' key\r\n");
    CHECK(!verdict_take(&(struct bytes){(const uint8_t *)"\1\1\0\0\0\0", 6}, &v));
    CHECK(!verdict_take(&(struct bytes){(const uint8_t *)"\0\0\0\0\0\0", 6}, &v));
    CHECK(!verdict_take(&(struct bytes){(const uint8_t *)"\0\7\0\0\0\0", 6}, &v));
}

static void check_program(const struct buf *prepared, const char *wanted_rights)
{
    struct sandbox_program program;
    struct bytes rights;
    unsigned flags = 0;
    CHECK(script_program_read(buf_bytes(prepared), &program, &flags, &rights));
    CHECK_BYTES(program.text, bytes_of_text("return 1"));
    CHECK_BYTES(rights, bytes_of_text(wanted_rights));
    CHECK_EQ(flags, SANDBOX_NO_WRITES);
}

TEST(only_a_restricted_program_needs_the_new_version)
{
    struct sandbox_program program = {
        .digest = bytes_of_text("e0e1f9fabfc9d4800c877a703b823ac0578ff8db"),
        .text = bytes_of_text("return 1"),
    };
    struct bytes rights;
    struct buf prepared;
    buf_init(&prepared, KIB);
    script_program_append(&prepared, &program, SANDBOX_NO_WRITES);
    size_t size = prepared.size;
    script_program_restrict(&prepared, bytes_of_text(RIGHTS_ALL));
    CHECK(prepared.size == size && prepared.data[0] == 1);
    check_program(&prepared, RIGHTS_ALL);
    script_program_restrict(&prepared, bytes_of_text(RIGHTS_NONE));
    CHECK_EQ(prepared.data[0], 2);
    CHECK_BYTES(bytes_of(prepared.data + size, prepared.size - size),
                bytes_of(RIGHTS_NONE "\7\0\0\0", 11));
    check_program(&prepared, RIGHTS_NONE);
    for (size_t left = 0; left < 8; left++) {
        prepared.data[prepared.size - 4] = (uint8_t)(prepared.size - 3 - left);
        CHECK(!script_program_read(buf_bytes(&prepared), &program, &(unsigned){0}, &rights));
    }
    buf_clear(&prepared, 0);
    buf_append_text(&prepared, "-NOSCRIPT\r\n");
    script_program_restrict(&prepared, bytes_of_text(RIGHTS_NONE));
    CHECK_TEXT(text_of(&prepared), "-NOSCRIPT\r\n");
}
