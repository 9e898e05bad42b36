#include "lib_checks.h"

TEST(fields_survive_a_round_trip)
{
    CHECK_HOLDS("return struct.pack('>!4bi3Bc0s', -1, 258, 2, 'ab', 'c') == "
                "'\\255\\0\\0\\0\\1\\2\\2abc\\0'");
    CHECK_HOLDS(
        "local a, b, c, rest = struct.unpack('<hBc0d', struct.pack('<hBc0d', -2, 1, 'x', .1)) "
        "return a == -2 and b == 'x' and c == .1 and rest == 13");
    CHECK_HOLDS("return struct.unpack('i9', struct.pack('i9', 200)) == 200");
}

/* This covers CVE-2015-8080 and CVE-2020-14147. */
TEST(sizes_do_not_overflow)
{
    CHECK_HOLDS("return struct.size('c2147483647c2147483647i32') == 2^32 + 30");
    CHECK_FAILS("struct.size('c2147483648')", "integral size overflow");
    CHECK_FAILS("struct.pack('i33', 1)", "integral size 33 is larger than limit of 32");
    CHECK_FAILS("struct.pack('c2147483647', 'x')", "bad argument #3 to 'pack' (string too short)");
}

/* This covers CVE-2018-11219. */
TEST(nothing_is_read_outside_the_data)
{
#define TOO_SHORT "bad argument #2 to 'unpack' (data string too short)"
    CHECK_FAILS("struct.unpack('i4', 'abc')", TOO_SHORT);
    CHECK_FAILS("struct.unpack('bc0', '\\255abc')", TOO_SHORT);
    CHECK_FAILS("struct.unpack('Bc0', '\\4abc')", TOO_SHORT);
    CHECK_FAILS("struct.unpack('b', 'abc', -1)", TOO_SHORT);
    CHECK_FAILS("struct.unpack('s', 'abc', 2^53)", TOO_SHORT);
    CHECK_FAILS("struct.unpack('s', 'abc')", "unfinished string in data");
    CHECK_FAILS("struct.unpack('c0', 'abc', 1)", "format 'c0' needs a previous size");
}

TEST(long_formats_pause)
{
    CHECK_STOPS("local f = (' '):rep(2^20) struct.size(f)");
    CHECK_STOPS("local f = 'c' .. ('0'):rep(2^20) for i = 1, 9 do struct.pack(f, '') end");
    CHECK_FAILS("local f = ('b'):rep(9000) struct.unpack(f, f)",
                "stack overflow (too many results)");
}
