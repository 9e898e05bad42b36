-- Calls the functions of one library with generated arguments, and returns a line for each call.
-- The arguments are the name of a family, a seed and the number of calls.
local state = tonumber(ARGV[2]) * 7919 + 1
local function below(n)
  state = state * 48271 % 2147483647
  return state % n
end
local function pick(list) return list[below(#list) + 1] end
local function joined(list, most)
  local text = ''
  for _ = 1, below(most + 1) do text = text .. pick(list) end
  return text
end

local function show(v)
  if type(v) == 'string' then
    return '"' .. v:gsub('[^ -~]', function(c) return '\\' .. c:byte() end) .. '"'
  elseif type(v) == 'number' then
    return v ~= v and 'nan' or string.format('%.17g', v)
  elseif type(v) == 'table' then
    local parts = {}
    for k, e in pairs(v) do parts[#parts + 1] = show(k) .. '=' .. show(e) end
    table.sort(parts)
    return '{' .. table.concat(parts, ',') .. '}'
  end
  return type(v) == 'function' and 'function' or tostring(v)
end
local function show_all(...)
  local parts = {}
  for i = 1, select('#', ...) do parts[i] = show((select(i, ...))) end
  return table.concat(parts, ' ')
end

local lines = {}
local function try(f, ...)
  local args, count, shown = {...}, select('#', ...), show_all(...)
  local function call() return show_all(f(unpack(args, 1, count))) end
  local is_done, result = pcall(call)
  lines[#lines + 1] = shown .. ' -> ' .. (is_done and result or show(result))
end

local numbers = {0, 1, -1, 2, 3, 0.5, -1.5, 0.1, 1e14, 1e15, 123456789012345, 1e100, 1e-7, 1e39,
  1 / 0, -1 / 0}
for _, bits in ipairs{4, 5, 7, 8, 15, 16, 31, 32, 53, 63, 64} do
  for _, n in ipairs{2 ^ bits, 2 ^ bits - 1, -2 ^ bits,
    -2 ^ bits - 1} do numbers[#numbers + 1] = n end
end
-- The sign of 0 / 0 depends on the processor.
numbers[#numbers + 1] = struct.unpack('>d', '\127\248\0\0\0\0\0\0')
local function number() return pick(numbers) end
local function small() return below(12) - 4 end
local function text() return joined({'a', 'Z', '12', ' ', '"', '\\', '/', '\0', '\r', '\n',
  '\127', '\200', '\1'}, 5) end
local function scalar()
  return pick{number, number, small, text, text, function() return ('x'):rep(pick{31, 32, 99, 100,
    255, 256, 1100}) end,
    function() return pick{true, false, cjson.null, '7', ' 0x10 '} end}()
end
local function value(depth)
  if depth == 0 or below(3) == 0 then return below(60) == 0 and show or scalar() end
  local t, shape = {}, below(4)
  for i = 1, below(8) == 0 and 17 or below(4) do
    t[shape < 2 and i or shape == 2 and below(14) + 1 or pick{'a', 'b', 'c/', 1, 2, 0, -1, 1.5,
      i < 3}] = value(depth - 1)
  end
  return t
end
local function several(make, most)
  local list = {}
  for i = 1, below(most + 1) do list[i] = make() end
  return unpack(list)
end
local function damaged(s)
  local at = below(#s + 1)
  return s:sub(1,
    at) .. (below(2) == 0 and string.char(below(256)) or '') .. s:sub(at + 1 + below(2))
end

local families = {}

function families.patterns()
  local s = joined({'a', 'a', 'b', 'ab', '(', ')', '1', ' ', 'B', '-', ']', '^', '%', '\0',
    '\200'}, 8)
  local p = joined({'a', 'a', 'b', '.', '.', '*', '*', '+', '-', '?', '(', ')', '()', '(.-)',
    '(a*)', '(%w+)', '^', '$',
    '%a', '%D', '%s', '%z', '%p', '%U', '%x', '%c', '%l', '%', '%1', '%2', '%0', '%b()', '%baa',
    '%b', '%f[%w]', '%f[%z]',
    '%f', '[ab]', '[^a]', '[a-c]', '[%d-]', '[]]', '[', ']', '[^', '\0'}, 6)
  try(string.find, s, p, below(2) == 0 and small() or nil, below(5) == 0)
  try(string.match, s, p, below(20) == 0 and scalar() or small())
  try(function(...)
    local found = {}
    for a, b in string.gmatch(...) do found[#found + 1] = {a, b} end
    return found
  end, s, p)
  local by = joined({'x', '%0', '%1', '%2', '%%', '%'}, 3)
  try(string.gsub, s, p, pick{by, by, by, 5, true, show_all, {a = 1, b = false, ab = {}, 'one'}},
    below(4) == 0 and small() or nil)
end

function families.strings()
  local conversion = function()
    return pick{'%', '%', '%', 'x%', '%%%', '\0%'} .. joined({'-', '+', ' ', '#', '0'},
      below(9) == 0 and 7 or 1)
      .. pick{'', '', '', '5', '99', '.', '.3', '12.99', '100'} .. pick{'c', 'd', 'i', 'o', 'u',
        'x', 'X', 'e', 'E', 'f', 'g',
      'G', 'q', 'q', 's', 's', 's', 'l', ''}
  end
  try(string.format, conversion(), number())
  try(string.format, conversion() .. conversion(), several(scalar, 3))
  try(string[pick{'upper', 'lower', 'reverse'}], several(scalar, 2))
  try(string[pick{'sub', 'byte', 'char'}], several(scalar, 3))
  try(string.rep, scalar(), pick{small(), 2 ^ 32 + 2, '3', 'x', 2.9})
end

function families.tables()
  local t = {several(pick{small, small, text, scalar}, 9)}
  if below(4) == 0 then t[below(12)] = below(2) == 0 and 1 or nil end
  local function changing(f) return function(...) return show_all(f(...)), t end end
  try(table.concat, t, pick{'', ', ', 1}, several(small, 2))
  try(table.maxn, value(1))
  try(unpack, t, several(small, 2))
  try(changing(table.insert), t, several(small, 3))
  try(changing(table.remove), t, several(small, 1))
  try(table[pick{'foreach', 'foreachi'}], t, pick{math.max, rawequal, 1, function(_,
    v) return v == 2 or nil end})
  try(changing(table.sort), t, ({rawequal, 1, function(a,
    b) return #show(a) < #show(b) end})[below(6)])
end

function families.json()
  local json = cjson.new()
  for _ = 1, below(3) do
    try(json[pick{'encode_sparse_array', 'encode_max_depth', 'decode_max_depth',
      'encode_number_precision',
      'encode_keep_buffer', 'encode_invalid_numbers', 'decode_invalid_numbers'}],
      several(function() return pick{true, false, 'on', 'off', 'null', small(), small(), 15} end,
      below(2) * 3 + 1))
  end
  local v = value(3)
  try(json.encode, v)
  try(json.encode, several(scalar, 2))
  local is_encoded, encoded = pcall(json.encode, v)
  try(json.decode, is_encoded and (below(2) == 0 and encoded or damaged(encoded)) or scalar())
  try(json.decode, joined({'[', '[', ']', '{', '{"a":', '}', ',', ':', ' ', '\n', '"', '"a"',
    'true', 'false', 'null', 'nul',
    '1', '0', '-', '+', '.', 'e', '0x', 'inf', 'Infinity', 'NaN', '1e999', '\0'}, 6))
  try(json.decode, '"' .. joined({'a', '\\', '\\n', '\\/', '\\"', '\\b', '\\u', '\\u0000',
    '\\u00e9', '\\u20AC', '\\ud83d',
    '\\ude00', '\\udbff\\udfff', '12', '\t', '\200'}, 4) .. '"')
end

function families.msgpack()
  local v = value(3)
  try(cmsgpack.pack, v, several(scalar, 2))
  local packed = cmsgpack.pack(v, scalar())
  try(cmsgpack.unpack, below(2) == 0 and packed or damaged(packed))
  try(cmsgpack.unpack, string.char(128 + below(100), several(function() return pick{0, 0, 1, 255,
    below(256)} end, 12)))
  try(cmsgpack.unpack_one, packed, several(small, 2))
  try(cmsgpack.unpack_limit, packed, several(small, 3))
  try(cmsgpack[pick{'pack', 'unpack', 'unpack_one', 'unpack_limit'}], several(scalar, 1))
end

function families.struct()
  local format = joined({'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I', 'i3', 'I7', 'i0', 'I16',
    'f', 'd', 'x', 'c', 'c0', 'Bc0',
    'c3', 's', ' ', '<', '>', '>', '!', '!4', '!2', pick{'!3', '!0', 'i33', 'c2147483648',
    'c2147483647', 'z', '=', '\0'}}, 4)
  try(struct.size, format)
  try(struct.pack, format, number(), number(), number(), number())
  try(struct.pack, format, several(scalar, 5))
  try(struct.unpack, format, joined({'\0', '\1', '\2', '\255', '\128\127', '3a'}, 40),
    several(small, 1))
end

function families.bit()
  try(bit[pick{'tobit', 'bnot', 'band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol',
    'ror', 'bswap'}], several(scalar, 3))
  try(bit.tohex, number(), several(function() return below(30) - 15 end, 1))
end

for _ = 1, tonumber(ARGV[3]) do families[ARGV[1]]() end
return table.concat(lines, '\n')
