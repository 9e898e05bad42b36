#include "harness.h"

TEST(a_script_calls_commands)
{
    CHECK_TEXT(eval("redis.call('set', 'k', 7) return {redis.call('get', 'k'), 1}"),
               "*2\r\n$1\r\n7\r\n:1\r\n");
}
