"""SORT and SORT_RO, for the generators of suites.py.

They never get a key that other steps use as their source, because Redis turns a sorted set that it
sorts into a skiplist.
"""

from generator import production
from grammar_lists import LISTS
from grammar_sets import SETS
from grammar_zsets import ZSETS, maybe, shuffled
from sequence import Step

INTEGERS = b"1 2 3 10 -5 0 9223372036854775807 9223372036854775806".split()
NUMBERS = [*INTEGERS, *b"1.0 1e1 -0 0x10 inf -inf .5".split(), b"", b" 2"]
TEXTS = [
    *b"a b B ab 10 9 nan 1e999 1e-320 longer-than-8a longer-than-8b".split(),
    b"",
    b"\xff",
    b"1 ",
]
GETS = [b"#", b"#", b"w_*", b"h_*->f", b"h_*->nosuch", b"h_*", b"w_*->f", b"w_*->", b"w_1", b"*"]
WRONG = [[b"x"], [b"LIMIT", b"1"], [b"LIMIT", b"x", b"1"], [b"BY"], [b"GET"], [b"STORE"]]


def limit(g) -> list[bytes]:
    return [g.word("LIMIT"), g.signed_count(), g.signed_count()] if g.chance(0.4) else []


def direction(g) -> list[bytes]:
    return [g.word(word) for word in g.pick([[], [], ["DESC"], ["DESC"], ["DESC", "ASC"]])]


def with_clear_errno(commands: list[list[bytes]]) -> Step:
    """SORT of Redis fails if any earlier command has left ERANGE. Reading a cursor clears that."""
    cleared = []
    for command in commands:
        cleared += [[b"HSCAN", command[1], b"x"]] if command[0].startswith(b"SORT") else []
        cleared.append(command)
    return Step(cleared, is_apart=True)


def creation(g, key: bytes, kind: bytes, elements: list[bytes]) -> list[bytes]:
    if kind == b"zset":
        return [b"ZADD", key, *(word for e in elements for word in (g.pick(INTEGERS), e))]
    return [b"SADD", key, *elements] if kind == b"set" else [b"RPUSH", key, *elements, elements[0]]


def weighing(g, elements: list[bytes], weights: list[bytes]) -> list[list[bytes]]:
    """Gives all elements but the first a string, and two of them a hash."""
    pairs = [(element, g.pick(weights)) for element in elements[1:]]
    strings = [word for element, weight in pairs for word in (b"w_" + element, weight)]
    return [[b"MSET", *strings], *([b"HSET", b"h_" + e, b"f", weight] for e, weight in pairs[:2])]


def one_sort(g, key: bytes, kind: bytes, is_intset: bool) -> list[list[bytes]]:
    """Leaves out what depends on the order of a hash table, or on an unstable partial sort."""
    by = g.pick([b"", b"", b"w_*", b"w_*", b"h_*->f", b"nosort"])
    target = g.pick([key + b"2", b"stored", g.key()]) if g.chance(0.3) else None
    alpha, part = maybe(g, "ALPHA"), limit(g)
    if by == b"nosort" and kind == b"set" and not is_intset and target is None:
        by = b""
    if b"*" in by and (part or not (kind == b"list" or is_intset)):
        alpha = []
    gets = [[g.word("GET"), g.pick(GETS)] for _ in range(g.pick([0, 0, 1, 2]))]
    options = [alpha, part, direction(g), [g.word("BY"), by] if by else [], *gets]
    wrong = g.pick(WRONG) if g.chance(0.05) else []
    if target is None:
        return [[g.pick([b"SORT", b"SORT_RO"]), key, *shuffled(g, *options), *wrong]]
    name = b"SORT" if g.chance(0.95) else b"SORT_RO"
    sort = [name, key, *shuffled(g, *options, [g.word("STORE"), target]), *wrong]
    getkeys = [[b"COMMAND", b"GETKEYSANDFLAGS", *sort]] if g.chance(0.5) else []
    return [*getkeys, sort, [b"LRANGE", target, b"0", b"-1"], [b"DEL", target]]


@production(0.4, LISTS)
@production(0.4, SETS)
@production(0.4, ZSETS)
def sort_with_patterns(g) -> Step:
    key = g.scratch()
    pool = g.pick([INTEGERS, NUMBERS, TEXTS])
    elements = g.random.sample(pool, g.pick([2, 4, 7]))
    commands = [[b"DEL", key], creation(g, key, g.family, elements)]
    commands += weighing(g, elements, g.pick([INTEGERS[:3], NUMBERS, TEXTS]))
    for _ in range(4):
        commands += one_sort(g, key, g.family, g.family == b"set" and pool is INTEGERS)
    named = [prefix + element for prefix in (b"w_", b"h_") for element in elements]
    return with_clear_errno([*commands, [b"DEL", key, *named]])


@production(1, LISTS)
@production(1, SETS)
@production(1, ZSETS)
def sort_a_copy(g) -> Step:
    """Only with STORE does ALPHA look past a zero byte in Redis."""
    key = g.scratch()
    how = g.pick([[b"ALPHA"], [b"ALPHA"], [b"BY", b"nosort"], [b"BY", b"w_*"], []])
    commands = [[b"DEL", key], [b"COPY", g.key(), key]]
    if not how:
        sort = [b"SORT_RO", key, *shuffled(g, limit(g), direction(g))]
        # Converting a listpack with a denormal score leaves ERANGE, too, so that happens first.
        converts = [b"SORT_RO", key, b"BY", b"nosort", b"LIMIT", b"0", b"0"]
        return with_clear_errno([*commands, converts, sort])
    sort = [b"SORT", key, *shuffled(g, how, limit(g), direction(g), [b"STORE", key])]
    return with_clear_errno([*commands, sort, [b"LRANGE", key, b"0", b"-1"], [b"PERSIST", key]])
