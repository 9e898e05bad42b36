/* The functions that copy strings, and the loops of Lua's own functions that memory cannot bound.
 */
#include "lib_checks.h"

/* This table has 30 keys and a length of 2^29. */
#define SPARSE                                                                                     \
    "local keys = '' for i = 29, 0, -1 do keys = keys .. '[' .. 2^i .. ']=1,' end "                \
    "local t = loadstring('return {' .. keys .. '}')() assert(#t == 2^29) "

TEST(rep_is_limited_by_its_result)
{
    CHECK_HOLDS("return ('abc'):rep(1001) == ('abc'):rep(1000) .. 'abc'");
    CHECK_HOLDS("return (''):rep(2^31 - 1) == ''");
    CHECK_EXCEEDS("string.rep('0123456789', 1e9)", OUT_OF_MEMORY);
    CHECK_EXCEEDS("string.rep(('x'):rep(2^20), 2^31 - 1)", OUT_OF_MEMORY);
}

TEST(the_largest_value_fits_into_memory_with_its_result)
{
    CHECK_HOLDS("local s = ('ab'):rep(2^25) "
                "return s:upper():sub(-2) == 'AB' and #('<%s>'):format(s) == 2^26 + 2 "
                "and #table.concat({s, 1}, ',') == 2^26 + 2");
}

TEST(long_strings_pause)
{
    CHECK_PAUSES("local s = ('Ab'):rep(2^22) return s:reverse():lower() == ('ba'):rep(2^22)");
    CHECK_PAUSES("return #('%q'):format(('a\\n'):rep(2^21)) == 3 * 2^21 + 2");
    CHECK_STOPS("local s = ('%%'):rep(2^20) s:format()");
    CHECK_PAUSES("return #('%99.99f'):format(-1e308) == 410");
}

TEST(a_sparse_table_does_not_hold_up_the_host)
{
    CHECK_STOPS(SPARSE "table.insert(t, 1, 1)");
    CHECK_STOPS(SPARSE "table.remove(t, 1)");
    CHECK_STOPS(SPARSE "table.foreachi(t, coroutine.running)");
    CHECK_STOPS(SPARSE "table.sort(t, coroutine.running)");
    CHECK_STOPS("table.insert({}, -2^31, 1)");
    CHECK_FAILS(SPARSE "table.concat(t)", "invalid value (nil) at index 3 in table for 'concat'");
}

TEST(concat_reaches_the_last_index)
{
    CHECK_HOLDS("return table.concat({[2^31 - 1] = 'x'}, ',', 2^31 - 1, 2^31 - 1) == 'x'");
    CHECK_EXCEEDS("local s = ('x'):rep(2^20) table.concat({s:byte(1, 300)}, s)", OUT_OF_MEMORY);
}
