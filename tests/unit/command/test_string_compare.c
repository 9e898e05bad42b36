/* Tests the comparisons of SET, DELEX and DELIFEQ, with the replies of Redis 8.8 and Valkey 9.1. */
#include "base/level.h"
#include "command/types/string_access.h"
#include "fake_view.h"

#define DIGEST_OF_V "f7042be43fb80714"
#define BAD_DIGEST "-ERR must be exactly 16 hexadecimal characters"

static struct fake_view f;

TEST(set_compares)
{
    static const struct script_step steps[] = {
        {"SET a v IFEQ ", "$-1"},
        {"SET a v IFDEQ x", "$-1"},
        {"DIGEST a", "$-1"},
        {"SET a v IFNE ", "+OK"},
        {"DIGEST a", "$16 " DIGEST_OF_V},
        {"SET a w IFEQ vv", "$-1"},
        {"SET a w IFNE v GET", "$1 v"},
        {"SET a w IFDNE " DIGEST_OF_V, "$-1"},
        {"SET a w IFDEQ F7042BE43FB80714 EX 9", "+OK"},
        {"SET a x KEEPTTL ifeq v ifeq w GET", "$1 w"},
        {"TTL a", ":9"},
        {"SET a y IFDEQ " DIGEST_OF_V "0 GET", BAD_DIGEST},
        {"SET a y IFEQ", "-ERR syntax error"},
        {"SET a y XX IFEQ x", "-ERR syntax error"},
        {"SET a y IFEQ x IFNE v", "-ERR syntax error"},
        {"GET a", "$1 x"},
        {"SET other y IFNE x", "-" STRING_WRONG_TYPE},
        {"DIGEST other", "-" STRING_WRONG_TYPE},
    };
    fake_view_init(&f);
    put_other_type(&f, "other");
    RUN_SCRIPT(&f, steps);
}

TEST(deletions_compare)
{
    static const struct script_step steps[] = {
        {"DELEX a IFNE v", ":0"},
        {"DELIFEQ a ", ":0"},
        {"MSET a v b v c v", "+OK"},
        {"DELEX a IFEQ w", ":0"},
        {"DELEX a IFDNE " DIGEST_OF_V, ":0"},
        {"DELIFEQ a w", ":0"},
        {"DELEX a IFDNE x", BAD_DIGEST},
        {"DELEX a IFEQ", "-ERR wrong number of arguments for 'delex' command"},
        {"DELEX a IF v", "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"},
        {"DELEX a IFNE w", ":1"},
        {"DELEX b IFDEQ " DIGEST_OF_V, ":1"},
        {"DELIFEQ c v", ":1"},
        {"DELIFEQ other 1", "-" STRING_WRONG_TYPE},
        {"DELEX other IFEQ 1", "-ERR Key should be of string type if conditions are specified"},
        {"DELEX other", ":1"},
        {"EXISTS a b c other", ":0"},
    };
    fake_view_init(&f);
    put_other_type(&f, "other");
    RUN_SCRIPT(&f, steps);
}

/* An older gateway logs any option under the old number (COMMAND-5). */
TEST(old_numbers_refuse_later_options)
{
    static const char *const calls[][5] = {
        {"set", "a", "v", "ifne", "w"},
        {"bitop", "one", "a", "b", "c"},
    };
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        struct bytes args[5];
        struct buf reply;
        struct command_call call = {
            .args = args,
            .resp = 2,
            .reply = &reply,
            .view = &f.base,
            .level = LEVEL_NEWEST,
        };
        for (; call.arg_count < 5; call.arg_count++) {
            args[call.arg_count] = bytes_of_text(calls[i][call.arg_count]);
        }
        fake_view_init(&f);
        buf_init(&reply, KIB);
        call.command = command_find(args, call.arg_count);
        CHECK_EQ(call.command->handler(&call), COMMAND_ERROR);
        CHECK_BYTES(buf_bytes(&reply), bytes_of_text("-ERR syntax error\r\n"));
        CHECK_EQ(command_variant(call.command, args, call.arg_count)->level, LEVEL_REDIS_8);
        buf_deinit(&reply);
    }
}
