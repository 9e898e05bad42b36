#include "sim/clients/script_text.h"

#include "sim/clients/scripts.h"

/*
 * A note ends with the members that SPOP has left in the pool, so the next script notices if other
 * members were removed than the ones that this script was told.
 */
static const char note[] =
    "(key, pool)\n"
    "  local function left()\n"
    "    local members = redis.call('SMEMBERS', pool)\n"
    "    table.sort(members)\n"
    "    return table.concat(members)\n"
    "  end\n"
    "  local old = redis.call('GET', key) or ''\n"
    "  assert(old:match('%l*$') == left(), 'the pool differs from its note')\n"
    "  redis.call('SADD', pool, 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h')\n"
    "  redis.call('SPOP', pool, 3)\n"
    "  local tables, order = {}, ''\n"
    "  for i = 1, 6 do tables[{}] = i end\n"
    "  if math.random(8) == 1 then collectgarbage() end\n"
    "  for _, i in pairs(tables) do order = order .. i end\n"
    "  local now, memory = redis.call('TIME'), collectgarbage('count')\n"
    "  local new = table.concat({now[1], now[2], math.random(1e9), order, memory, left()}, ' ')\n"
    "  redis.call('SET', key, new)\n"
    "  return {old, new}\n";

/* It computes the balances itself, because INCRBY would hide that a read was stale. */
static const char move[] =
    "(from, to)\n"
    "  local amount = math.random(100)\n"
    "  local a, b = redis.call('GET', from), redis.call('GET', to)\n"
    "  local x, y = tostring((a or 0) - amount), tostring((b or 0) + amount)\n"
    "  redis.call('SET', from, x)\n"
    "  redis.call('SET', to, y)\n"
    "  return {a or '', x, b or '', y}\n";

static const char even[] = "(key, command, unit)\n"
                           "  local length = redis.call(command, key) / unit\n"
                           "  if length % 2 == 1 then return length, true end\n";

/* This is an MGET to which a key is absent unless KEYS, or a loop of SCANs, has shown it. */
static const char listed[] =
    "(pattern, ...)\n"
    "  local shown, values, cursor = {}, {}, '0'\n"
    "  local by_scan = math.random(2) == 1\n"
    "  repeat\n"
    "    local step = by_scan and redis.call('SCAN', cursor, 'MATCH', pattern, 'COUNT', 2)\n"
    "      or {'0', redis.call('KEYS', pattern)}\n"
    "    for _, key in ipairs(step[2]) do\n"
    "      assert(not shown[key], 'a key is listed twice')\n"
    "      shown[key] = true\n"
    "    end\n"
    "    cursor = step[1]\n"
    "  until cursor == '0'\n"
    "  for i, key in ipairs({...}) do\n"
    "    values[i] = shown[key] and assert(redis.call('GET', key), 'a listed key is absent') or "
    "false\n"
    "  end\n"
    "  return values\n";

static const char drop[] =
    "(pattern)\n"
    "  local keys, before = redis.call('KEYS', pattern), redis.call('DBSIZE')\n"
    "  for _, key in ipairs(keys) do redis.call('DEL', key) end\n"
    "  assert(#redis.call('KEYS', pattern) == 0, 'a deleted key is listed')\n"
    "  return before - redis.call('DBSIZE')\n";

const struct script_verb script_verbs[SCRIPT_VERB_COUNT] = {
    {.name = "@note", .key_count = 2, .is_write = true, .text = note},
    {.name = "@move", .key_count = 2, .is_write = true, .text = move},
    {.name = "@even", .key_count = 1, .text = even},
    {.name = "@raise", .text = "() error('" SCRIPTS_RAISED "')\n"},
    {.name = "@spin", .text = "(rounds) for _ = 1, tonumber(rounds) do end\n"},
    {.name = "@listed", .text = listed},
    {.name = "@drop", .is_write = true, .text = drop},
};

/* Only a script that has not written yet gets OOM, so one that ends there has had no effect. */
static const char loop[] =
    "local replies, at = {}, 2\n"
    "while at <= #ARGV do\n"
    "  local last, verb = at + ARGV[at], verbs[ARGV[at + 1]]\n"
    "  local reply, ends\n"
    "  if verb then reply, ends = verb(unpack(ARGV, at + 2, last))\n"
    "  else reply = redis.pcall(unpack(ARGV, at + 1, last)) end\n"
    "  ends = ends or type(reply) == 'table' and (reply.err or ''):find('^OOM')\n"
    "  if ends then return reply end\n"
    "  replies[#replies + 1], at = reply, last + 1\n"
    "end\n"
    "if ARGV[1] == 'all' then return replies end\n"
    "return replies[1]\n";

void script_text_print(unsigned verbs, struct buf *out)
{
    buf_append_text(out, "local verbs = {}\n");
    for (unsigned i = 0; i < SCRIPT_VERB_COUNT; i++) {
        if ((verbs & 1u << i) != 0) {
            const struct script_verb *verb = &script_verbs[i];
            buf_printf(out, "verbs['%s'] = function%send\n", verb->name, verb->text);
        }
    }
    buf_append_text(out, loop);
}
