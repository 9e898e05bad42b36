#include "lib_checks.h"

TEST(numbers_take_their_shortest_form)
{
    CHECK_HOLDS("return cmsgpack.pack(127, 128, -32, -33, -129, 0.5) == "
                "'\\127\\204\\128\\224\\208\\223\\209\\255\\127\\202\\63\\0\\0\\0'");
    CHECK_HOLDS("return cmsgpack.unpack(cmsgpack.pack(1700000000123)) == 1700000000123");
}

TEST(long_values_take_the_widest_headers)
{
    CHECK_HOLDS("local t = {} for i = 1, 65536 do t[i] = i end local s = cmsgpack.pack(t) "
                "return s:sub(1, 5) == '\\221\\0\\1\\0\\0' and cmsgpack.unpack(s)[65536] == 65536");
    CHECK_HOLDS("local t = {} for i = 1, 65536 do t[-i] = i end local s = cmsgpack.pack(t) "
                "return s:sub(1, 5) == '\\223\\0\\1\\0\\0' and cmsgpack.unpack(s)[-9] == 9");
    CHECK_HOLDS(
        "local s = ('x'):rep(2^26) return #cmsgpack.pack(s, s:sub(1, 5000)) == 2^26 + 5008");
}

TEST(a_cycle_ends_with_nil)
{
    CHECK_HOLDS("local t = {} t[1] = t return cmsgpack.pack(t) == ('\\145'):rep(16) .. '\\192'");
    CHECK_STOPS("local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)");
}

TEST(a_header_is_not_believed)
{
    CHECK_FAILS("cmsgpack.unpack('\\221\\255\\255\\255\\255\\1')", "Missing bytes in input.");
    CHECK_FAILS("cmsgpack.unpack('\\223\\255\\255\\255\\255\\1')", "Missing bytes in input.");
    CHECK_FAILS("cmsgpack.unpack('\\219\\255\\255\\255\\255a')", "Missing bytes in input.");
    CHECK_FAILS("cmsgpack.unpack('\\162a')", "Missing bytes in input.");
    CHECK_STARTS("cmsgpack.unpack('\\129\\192\\1')", "-ERR table index is nil");
}

/* This covers CVE-2018-11218. */
TEST(the_stack_of_lua_limits_nesting_and_results)
{
    CHECK_HOLDS("return #cmsgpack.unpack(('\\145'):rep(3999) .. '\\1') == 1");
    CHECK_FAILS("cmsgpack.unpack(('\\145'):rep(4000) .. '\\1')", "stack overflow");
    CHECK_FAILS("cmsgpack.unpack(('\\129'):rep(1e6))", "stack overflow");
    CHECK_FAILS("cmsgpack.pack(unpack({}, 1, 7000))", "bad argument #0 to 'pack' (Too many");
    CHECK_HOLDS("return select('#', cmsgpack.unpack(('\\1'):rep(7999))) == 7999");
    CHECK_FAILS("cmsgpack.unpack(('\\1'):rep(8000))", "stack overflow (too many return values");
}

/* This covers CVE-2022-24834: the result would have 4 GiB. */
LONG_TEST(a_result_ends_at_the_limit_on_memory)
{
    CHECK_EXCEEDS("local t = ('x'):rep(2^25) for i = 1, 7 do t = {t, t} end cmsgpack.pack(t)",
                  OUT_OF_MEMORY);
}
