#include "lib_checks.h"

#define TOO_MANY_STEPS "ERR script needs too many steps to match a pattern"

TEST(backtracking_restores_the_captures)
{
    CHECK_HOLDS("local a, b, c = ('xaaab'):match('((a*)a)()b') return a .. b .. c == 'aaaaa5'");
    CHECK_HOLDS("return ('k=v, l=w'):gsub('(%w+)=(.-)%f[%W]', '%2=%1') == 'v=k, w=l'");
    CHECK_HOLDS("return string.gfind == string.gmatch");
}

TEST(endless_backtracking_ends_at_the_limit)
{
    /* Comparisons are the steps that sanitizers slow the least. */
    CHECK_EXCEEDS("string.find(('a'):rep(2^12 + 2^11), '(a*)%1b')", TOO_MANY_STEPS);
}

TEST(each_kind_of_step_is_paid_for)
{
#define SUBJECT "local s = ('a'):rep(2^20) "
    CHECK_STOPS("string.find(('a'):rep(40), ('a*'):rep(40) .. 'b')");
    CHECK_STOPS(SUBJECT "s:find('.-b')");
    CHECK_STOPS(SUBJECT "s:find('%bab')");
    CHECK_STOPS(SUBJECT "s:find('[^' .. s .. ']')");
    CHECK_STOPS(SUBJECT "s:find(s:sub(2^19) .. 'b', 1, true)");
    CHECK_STOPS(SUBJECT "s:gsub('', ('%0'):rep(2^19))");
    CHECK_STOPS(SUBJECT "for _ in s:gmatch('a*b') do end");
}

TEST(linear_work_may_take_more_steps_than_a_short_subject_gets)
{
    CHECK_HOLDS("return not ('a'):rep(2^20):find(('a'):rep(4095) .. 'b')");
    CHECK(shared_host()->work > 8 * (uint64_t)LIMIT_SCRIPT_PATTERN_STEPS); /* A step costs 8. */
}

TEST(the_largest_value_can_be_searched_and_changed)
{
    CHECK_HOLDS("local s = ('a'):rep(2^26 - 1) .. 'b' "
                "return s:find('b') == 2^26 and #s:gsub('^a', 'cc') == 2^26 + 1");
}

TEST(choices_and_captures_are_limited)
{
    _Static_assert(LIMIT_SCRIPT_PATTERN_CHOICES == 1024, "the scripts name the limit");
    CHECK_HOLDS("return ('a'):rep(2000):find(('a?'):rep(1024)) == 1");
    CHECK_EXCEEDS("string.find(('a'):rep(2000), ('a?'):rep(1025))",
                  "ERR script matches a pattern with too many repeated items");
    CHECK_HOLDS("return ('a'):find(('b*'):rep(1e5)) == 1");
    CHECK_HOLDS("return select('#', ('a'):match(('()'):rep(32))) == 32");
    CHECK_FAILS("string.match('a', ('()'):rep(33))", "too many captures");
}

TEST(a_replacement_may_match_and_collect_garbage)
{
    CHECK_HOLDS(
        "local function double(c) collectgarbage() return (c:rep(900):gsub('.', '%0%0')) end "
        "return ('ab'):gsub('.', double) == ('a'):rep(1800) .. ('b'):rep(1800)");
    CHECK_STARTS("local function f() string.gsub('a', 'a', f) end f()", "-ERR C stack overflow");
}
