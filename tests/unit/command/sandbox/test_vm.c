/* Tests the parts of Lua that the sandbox replaces. */
#include "harness.h"

/*
 * The digest is that of Redis. No string is removed, because where it would return depends on
 * whether garbage was collected meanwhile.
 */
TEST(tables_have_the_order_and_the_length_that_they_have_in_redis)
{
    CHECK_TEXT(eval("local x, s = 1, '' "
                    "local function r(n) x = x * 16807 % 2147483647 return x % n end "
                    "for j = 1, 60 do "
                    "  local t = {} "
                    "  for i = 1, r(900) do "
                    "    local keys = {r(50), r(600), -r(20), r(99) / 4, #t + 1, r(2) == 0, "
                    "                  ('k'):rep(r(99)) .. r(9)} "
                    "    local k = keys[r(7) + 1] "
                    "    t[k] = (r(4) > 0 or type(k) == 'string') and i or nil "
                    "  end "
                    "  s = s .. #t "
                    "  for k in pairs(t) do s = s .. tostring(k) end "
                    "  s = redis.sha1hex(s) "
                    "end "
                    "return s"),
               "$40\r\nbcabea3609b31192d457fc233008b2d13d56f1cc\r\n");
}

TEST(odd_keys_behave_as_in_lua)
{
    CHECK_TEXT(eval_error("({})[nil] = 1"), "-ERR user_script:1: table index is nil");
    CHECK_TEXT(eval_error("({})[0/0] = 1"), "-ERR user_script:1: table index is NaN");
    CHECK_TEXT(eval_error("next({}, 1)"), "-ERR invalid key to 'next'");
    CHECK_TEXT(eval("local z = 0 local t = {[z] = 1, [2^40] = 2} return {t[-z], t[2^40], t[0/0]}"),
               "*2\r\n:1\r\n:2\r\n");
    CHECK_TEXT(eval("local t = {} for i = 31, 0, -1 do t[2^i] = 1 end return t[#t + 1] == nil"),
               ":1\r\n");
}

/* This covers CVE-2025-46817. */
TEST(unpack_takes_the_extreme_indexes)
{
    const char *too_many = "-ERR user_script:1: too many results to unpack";
    CHECK_TEXT(eval_error("unpack({1, 2}, -2^31, 2^31 - 1)"), too_many);
    CHECK_TEXT(eval_error("unpack({1, 2}, 0, 2^31 - 1)"), too_many);
    CHECK_TEXT(eval("return unpack({1, 2, [-2^31] = 3}, -2^31, -2^31)"), ":3\r\n");
    CHECK_TEXT(eval("return {unpack({1, [2^31 - 1] = 3}, 2^31 - 1, 2^31 - 1)}"), "*1\r\n:3\r\n");
}

TEST(a_metamethod_that_is_added_later_counts)
{
    CHECK_TEXT(eval("local m = {} local t = setmetatable({}, m) local before = t.x "
                    "m.__index = function() return 1 end return t.x"),
               ":1\r\n");
}

TEST(strings_compare_by_all_their_bytes)
{
    CHECK_TEXT(eval("local s = ('x'):rep(600000) "
                    "return 'a' < 'b' and 'B' < 'a' and 'a' < '\\200' and 'a\\0b' < 'a\\0c' and "
                    "  'a' < 'a\\0' and s < s .. 'a' and s .. 'a' < s .. 'b' and s <= s and "
                    "  s .. 'a' == s .. 'a' and s .. 'a' ~= s .. 'b'"),
               ":1\r\n");
}

/* The first size is collected by Lua alone, and the second with pauses. */
TEST(a_collection_keeps_what_is_reachable_and_frees_the_rest)
{
    const char *script =
        "local ballast, t, n = ('x'):rep(ARGV[1]), {}, 0 "
        "for i = 1, 500 do "
        "  local up = {i} "
        "  local co = coroutine.wrap(function(own) coroutine.yield() return own[1] + up[1] end) "
        "  co({i}) "
        "  t[{'k' .. i}] = setmetatable({co}, {__index = {one = 1}}) "
        "end "
        "local full = collectgarbage('count') "
        "for k, v in pairs(t) do "
        "  t[k] = nil "
        "  if n % 50 == 0 then collectgarbage() end "
        "  assert(k[1] == 'k' .. v[1]() / 2) "
        "  n = n + v.one "
        "end "
        "collectgarbage() "
        "return {n, collectgarbage('count') < full - 500}";
    struct bytes sizes[] = {bytes_of_text("0"), bytes_of_text("3000000")};
    for (size_t i = 0; i < 2; i++) {
        struct fake_host *h = shared_host();
        h->input.args = &sizes[i];
        h->input.arg_count = 1;
        CHECK_TEXT(fake_run(h, script), "*2\r\n:500\r\n:1\r\n");
    }
}

TEST(weak_tables_lose_entries_in_a_small_heap)
{
    CHECK_TEXT(eval("collectgarbage() local t = setmetatable({{}, 1}, {__mode = 'v'}) "
                    "collectgarbage() return t[1] == nil and t[2]"),
               ":1\r\n");
}

TEST(a_reader_may_collect_while_its_text_is_compiled)
{
    CHECK(strstr(eval("local s = 'error()' "
                      "load(function() collectgarbage() local t = s s = nil return t end)()"),
                 "on =(load):1.") != NULL);
}

/*
 * This covers CVE-2025-49844. Only after an empty piece does the parser read between making the
 * name and anchoring it. The new strings have the name's size, so one would take its place.
 */
TEST(the_name_of_a_chunk_outlasts_a_collection)
{
    struct fake_host h;
    fake_host_init(&h, sandbox_create());
    const char *reply = fake_run(&h,
                                 "local pieces, kept = {'', 'error()'}, {} "
                                 "load(function() "
                                 "  collectgarbage() "
                                 "  for i = 1, 999 do kept[#kept + 1] = '=' .. 1e5 + #kept end "
                                 "  return table.remove(pieces, 1) "
                                 "end)()");
    CHECK(strstr(reply, "on =(load):1.") != NULL);
    sandbox_destroy(h.sandbox);
    fake_host_deinit(&h);
}

TEST(equal_runs_have_equal_addresses_orders_and_work)
{
    const char *script = "local t, s = {}, '' "
                         "for i = 1, 20000 do t[i % 2 == 0 and {} or function() end] = i end "
                         "for k, v in pairs(t) do s = redis.sha1hex(s .. v .. tostring(k)) end "
                         "return s";
    struct fake_host hosts[2];
    for (size_t i = 0; i < 2; i++) {
        fake_host_init(&hosts[i], sandbox_create());
        fake_run(&hosts[i], script);
        CHECK_EQ(hosts[i].result, SANDBOX_DONE);
    }
    CHECK_BYTES(buf_bytes(&hosts[0].reply), buf_bytes(&hosts[1].reply));
    CHECK_EQ(hosts[0].work, hosts[1].work);
    for (size_t i = 0; i < 2; i++) {
        sandbox_destroy(hosts[i].sandbox);
        fake_host_deinit(&hosts[i]);
    }
}

TEST(integer_arguments_out_of_range_are_those_of_x86_64)
{
    CHECK_TEXT(eval("return ('abc'):sub(1, math.huge)"), "$0\r\n\r\n");
    CHECK_TEXT(eval("return ('abc'):sub(2^63)"), "$3\r\nabc\r\n");
    CHECK_TEXT(eval("return math.ldexp(8, '1e30')"), ":8\r\n");
}
