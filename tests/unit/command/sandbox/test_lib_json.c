#include "base/fiber.h"
#include "lib_checks.h"

#define NEST "local function nest(n) local t = {} for i = 2, n do t = {t} end return t end "
#define UNLIMITED "cjson.encode_max_depth(2^31 - 1) cjson.decode_max_depth(2^31 - 1) "

TEST(values_survive_a_round_trip)
{
    CHECK_HOLDS("local text = '[1,-0.5,\"a\\\\/\\\\u0000\",true,null,{\"k\":{}}]' "
                "return cjson.encode(cjson.decode(text)) == text");
    CHECK_HOLDS("return cjson.decode('\"\\\\ud83d\\\\ude00\"') == '\\240\\159\\152\\128'");
    CHECK_HOLDS("return cjson.encode({[1700000000000] = 1}) == '{\"1700000000000\":1}'");
}

TEST(settings_last_for_one_run)
{
    CHECK_HOLDS("cjson.encode_number_precision(3) return cjson.encode(1 / 3) == '0.333'");
    CHECK_HOLDS("return cjson.encode(1 / 3) == '0.33333333333333'");
    CHECK_FAILS("cjson.encode_max_depth(1) cjson.encode({{}})", "Cannot serialise, excessive");
    CHECK_HOLDS("return cjson.encode({{}}) == '[{}]'");
}

TEST(a_new_library_has_its_own_settings)
{
    CHECK_HOLDS("cjson.decode_max_depth(5) local json = cjson.new() json.encode_max_depth(7) "
                "return json.decode_max_depth() == 1000 and cjson.encode_max_depth() == 1000");
    CHECK_HOLDS("return cjson.decode_max_depth() == 1000");
}

TEST(nesting_ends_at_the_setting)
{
    CHECK_HOLDS(NEST "return #cjson.decode(cjson.encode(nest(1000))) == 1");
    CHECK_FAILS(NEST "cjson.encode(nest(1001))", "Cannot serialise, excessive nesting (1001)");
    CHECK_FAILS("cjson.decode(('['):rep(1001))",
                "Found too many nested data structures (1001) at character 1001");
}

TEST(nesting_ends_whatever_the_setting)
{
    CHECK_HOLDS(UNLIMITED NEST "return #cjson.decode(cjson.encode(nest(3000))) == 1");
    CHECK_FAILS(UNLIMITED "local t = {} t.k = t cjson.encode(t)",
                "Cannot serialise, excessive nesting (3001)");
    CHECK_FAILS(UNLIMITED "cjson.decode(('{\"k\":'):rep(1e5))",
                "Found too many nested data structures (3001)");
}

static void nest_inside_calls(void *ctx)
{
    *(const char **)ctx =
        eval(UNLIMITED "local t = {} t[1] = t "
                       "local depth = 0 "
                       "local function f() "
                       "  depth = depth + 1 "
                       "  if depth < 190 then string.gsub('a', 'a', f) return end "
                       "  pcall(cjson.encode, t) pcall(cjson.decode, ('['):rep(9000)) "
                       "  pcall(cmsgpack.unpack, ('\\129'):rep(9000)) "
                       "end "
                       "f() return true");
}

TEST(the_deepest_nesting_fits_on_the_stack_of_a_script)
{
    const char *reply = NULL;
    struct fiber *fiber = fiber_create_deep(nest_inside_calls, &reply);
    CHECK(fiber_resume(fiber));
    fiber_destroy(fiber);
    CHECK_TEXT(reply, ":1\r\n");
}

TEST(a_text_that_outgrows_its_table_can_be_stopped)
{
    CHECK_STOPS("local t = {} for i = 1, 30 do t = {t, t} end cjson.encode(t)");
    CHECK_STOPS("cjson.encode_sparse_array(false, 0) cjson.encode({[2^31 - 1] = 1})");
    /* This covers CVE-2022-24834. */
    CHECK_EXCEEDS("local t = {('x'):rep(2^25)} cjson.encode({t, t, t, t, t, t, t, t})",
                  OUT_OF_MEMORY);
}

TEST(long_texts_pause)
{
    CHECK_PAUSES("local s = ('x'):rep(2^24) return cjson.decode(cjson.encode(s)) == s");
    CHECK_PAUSES("local s = ('\\1\\n'):rep(2^18) return cjson.decode(cjson.encode(s)) == s");
    CHECK_PAUSES("return cjson.decode((' '):rep(2^24) .. 'true')");
}

TEST(a_number_has_a_limited_length)
{
    _Static_assert(LIMIT_SCRIPT_NUMERAL_BYTES == 4096, "the scripts name the limit");
    CHECK_HOLDS("return cjson.decode('1.' .. ('0'):rep(4094)) == 1");
    CHECK_EXCEEDS("cjson.decode('1.' .. ('0'):rep(4095))", "ERR script decodes a number that is");
}
