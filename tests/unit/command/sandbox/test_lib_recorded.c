/*
 * Compares the results and errors of thousands of generated calls with those of Redis 7.0.15. This
 * records the digest of a family, and shows the expected lines without its last two commands:
 *
 *     redis-cli --raw --eval lib_calls.lua , json 1 300 | head -c -1 | sha1sum
 */
#include "harness.h"

#define SCRIPT_BYTES_MAX (32u * KIB)

/* If the digest differs, it prints the lines, to be compared with those of Redis. */
static void check_family(const char *family, const char *recorded)
{
    static char script[SCRIPT_BYTES_MAX];
    FILE *file = fopen(TESTS_DIR "/unit/command/sandbox/lib_calls.lua", "r");
    ensure(file != NULL);
    size_t size = fread(script, 1, sizeof script, file);
    CHECK(fclose(file) == 0 && size < sizeof script);

    struct fake_host *h = shared_host();
    struct bytes args[] = {bytes_of_text(family), bytes_of_text("1"), bytes_of_text("300")};
    h->input.args = args;
    h->input.arg_count = sizeof args / sizeof args[0];
    const char *reply = fake_run_bytes(h, bytes_of(script, size));
    const char *lines = reply + strcspn(reply, "\n") + 1;
    CHECK_TEXT(h->result == SANDBOX_DONE ? "" : reply, "");

    char digest[SANDBOX_DIGEST_BYTES + 1] = {0};
    sandbox_digest(bytes_of(lines, strlen(lines) - strlen("\r\n")), digest);
    if (strcmp(digest, recorded) != 0) {
        (void)fputs(lines, stdout);
    }
    CHECK_TEXT(digest, recorded);
}

TEST(patterns_as_in_redis)
{
    check_family("patterns", "a3ced9525f2d1e92e051c8fef9127229be211f97");
}

TEST(strings_as_in_redis)
{
    check_family("strings", "5aee872925e8f712d4d1a46823eb660a330e8dce");
}

TEST(tables_as_in_redis)
{
    check_family("tables", "edb2c64b3b6d6785a5c3b8ded65aa979f4b1218c");
}

TEST(json_as_in_redis)
{
    check_family("json", "2a36f5d4587097a57daa5a548d4e0c6613fde708");
}

TEST(msgpack_as_in_redis)
{
    check_family("msgpack", "1dc54e09ef65f15498b530029bf646a15253257e");
}

TEST(struct_as_in_redis)
{
    check_family("struct", "bc985f60131aa3ac728773d5636f353badff8d9d");
}

TEST(bit_as_in_redis)
{
    check_family("bit", "bf2008553a718b75cc1e9d3bdc3bf14ca015e6ad");
}
