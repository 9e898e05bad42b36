"""Generators of long sequences that stay on a few keys, so that their objects grow and shrink."""

import collections
import random

import grammar_keys  # noqa: F401: registers its productions
import grammar_sort  # noqa: F401
import grammar_strings
import values
from generator import PRODUCTIONS, RANKS, Generator, production
from grammar_hashes import HASHES, first_fields
from grammar_lists import LISTS
from grammar_sets import SETS
from grammar_zsets import LEXICAL, ZSETS
from sequence import RESP2, RESP3, Sequence, Step

GENERAL = "general"
SWITCH_CHANCE = 0.01
STRAY_CHANCE = 0.03  # of a key to be one that is meant for another type
AROUND_CHANCE = 0.07  # of a step to come from AROUND
STRING_PAGE_BYTES = 8192
COMMANDS_BY_KIND = {
    "list": b"""LPUSH RPUSH LPUSHX RPUSHX LPOP RPOP LMPOP LMOVE RPOPLPUSH LLEN LINDEX LSET LRANGE
        LTRIM LINSERT LREM LPOS""".split(),
    "hash": b"""HGET HMGET HEXISTS HSTRLEN HSET HMSET HSETNX HDEL HINCRBY HINCRBYFLOAT HLEN HGETALL
        HKEYS HVALS HSCAN HRANDFIELD""".split(),
    "set": b"""SADD SREM SISMEMBER SMISMEMBER SCARD SMEMBERS SMOVE SPOP SRANDMEMBER SSCAN SUNION
        SINTER SDIFF SUNIONSTORE SINTERSTORE SDIFFSTORE SINTERCARD""".split(),
    "sorted set": b"""ZADD ZINCRBY ZREM ZSCORE ZMSCORE ZRANK ZREVRANK ZCARD ZPOPMIN ZPOPMAX ZMPOP
        ZSCAN ZRANDMEMBER ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX ZREVRANGEBYLEX
        ZRANGESTORE ZCOUNT ZLEXCOUNT ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX ZUNION ZINTER
        ZDIFF ZUNIONSTORE ZINTERSTORE ZDIFFSTORE ZINTERCARD""".split(),
    "sort": [b"SORT", b"SORT_RO"],
}
COLLECTION_COMMANDS = [name for names in COMMANDS_BY_KIND.values() for name in names]
# The family of sorted sets whose scores are all equal. No key strays into it, or out of it.
EQUAL_SCORES = b"lexical"


def count_on_collections(sequence: Sequence) -> collections.Counter:
    """Returns how often each command of collections occurs."""
    names = collections.Counter(c[0].upper() for step in sequence.steps for c in step.commands if c)
    return collections.Counter({name: names[name] for name in COLLECTION_COMMANDS})


def general(names: str) -> dict:
    return {name: PRODUCTIONS[name] for name in names.split()}


def noise(*sizes: int) -> list[bytes]:
    return [random.Random(size).randbytes(size) for size in sizes]


def short(words: list[bytes]) -> list[bytes]:
    """Returns those that fit into a listpack, even when HINCRBYFLOAT writes out their digits."""
    return [word for word in words if len(word) <= 64 and not word.endswith((b"e308", b"e400"))]


STRINGS = {name: row for name, row in PRODUCTIONS.items() if row[1].__module__ == "grammar_strings"}
PARTS = general("append strlen getrange setrange setbit getbit bitcount bitpos")
MOVES = general("del rename copy move")
# What happens to a key of any type.
AROUND = MOVES | general("exists type expire persist ttl memory_usage")


@production(4, PARTS)
def bitfield(g) -> list:
    field = [grammar_strings.field_type(g), g.offset()]
    change = [g.pick([b"SET", b"INCRBY"]), *field, g.integer()]
    return [b"BITFIELD", g.key(), *change, b"GET", b"i64", g.offset(), b"GET", *field]


@production(6, PARTS)
@production(4, AROUND)
def as_a_string(g) -> list[Step]:
    """A string that is left in the place of a collection would make most commands fail."""
    steps = g.steps_of(STRINGS)
    if g.family != b"string" and b"SET" in steps[0].commands[0][0].upper():
        steps += [*g.steps_of(g.families[g.family]), Step([[b"DEL", *g.keys_of(g.family)]])]
    return steps


@production(4, AROUND)
def object_(g) -> list:
    return [b"OBJECT", g.pick([b"ENCODING", b"ENCODING", b"REFCOUNT"]), g.key()]


@production(0.3, AROUND)
def scan(g) -> Step:
    kind = b"zset" if g.family == EQUAL_SCORES else g.family
    return Step([[b"SCAN", b"0", b"TYPE", kind]], how="to the end")


@production(0.5, AROUND)
def gone_by_itself(g) -> Step:
    return Step([[b"PEXPIRE", g.key(), b"1"]], pause_ms=grammar_keys.GONE_AFTER_MS)


@production(1, AROUND)
def select(g) -> list:
    return [b"SELECT", g.database()]


@production(1, AROUND)
def about(g) -> list:
    if g.chance(0.2):
        return [b"CONFIG", b"GET", b"hash-max-*", b"list-*", b"zset-max-*", b"set-max-int*"]
    return [b"COMMAND", b"INFO", g.pick([c for c in COLLECTION_COMMANDS if c not in RANKS])]


@production(1, AROUND)
def meant_to_differ(g) -> Step:
    """The other productions avoid these known differences, which are excused only on these keys."""
    numbers = [b"%d" % number for number in range(9)]
    key, *commands = g.pick(
        [
            (b"sorted", [b"ZADD", b"sorted", b"1", b"a"], [b"SORT_RO", b"sorted", b"ALPHA"]),
            (b"zeros", [b"RPUSH", b"zeros", b"\0b", b"\0a"], [b"SORT_RO", b"zeros", b"ALPHA"]),
            (
                b"subtracted",
                [b"SADD", b"subtracted", b"a", *numbers],
                [b"SADD", b"one", b"a"],
                [b"SDIFFSTORE", b"subtracted", b"subtracted", b"one", b"one", b"one"],
            ),
        ]
    )
    return Step([*commands, [b"OBJECT", b"ENCODING", key], [b"DEL", key, b"one"]])


def exact_commands(g, count: int) -> list:
    """Returns commands whose replies must be equal, as they have to be in the array of EXEC."""
    commands: list = []
    while len(commands) < count:
        for step in g.steps_of(MOVES if g.chance(0.1) else g.families[g.family]):
            name, *rest = step.commands[0]
            may_differ = (
                name.upper() == b"LPOS" and b"%d" % -(2**63) in rest
            )  # a known difference
            if step.how == "plain" and step.normalize is list and not may_differ:
                commands += step.commands
    return commands


@production(4, AROUND)
def getkeys(g) -> Step:
    """Long words are cut, because a number of keys beyond 32 bits overflows in Redis."""
    name, *rest = g.pick(exact_commands(g, 1))
    asked = g.pick([b"GETKEYS", b"GETKEYSANDFLAGS"])
    return Step([[b"COMMAND", asked, name, *(word[:9] for word in rest[:20])]])


@production(12, AROUND)
def multi(g) -> Step:
    return Step([[b"MULTI"], *exact_commands(g, g.pick([1, 2, 4, 9])), [b"EXEC"]])


@production(8, AROUND)
def watched(g) -> Step:
    watch = [b"WATCH", *g.keys_of(g.family)[: g.pick([1, 3])]]
    between = exact_commands(g, 1)
    sorts = any(command[0].startswith(b"SORT") for command in between)
    return Step([watch, *between, [b"MULTI"], *exact_commands(g, 1), [b"EXEC"]], is_apart=sorts)


class Focused(Generator):
    """Each step picks a family: a type with its productions and three keys, two of one slot."""

    steps = 930
    families = {
        b"list": LISTS,
        b"hash": HASHES,
        b"set": SETS,
        b"zset": ZSETS,
        EQUAL_SCORES: LEXICAL,
    }
    shares = [3, 3, 3, 5, 1]  # of the steps, for each family
    around = AROUND
    family = b"list"
    keeps_order = False  # Redis keeps every hash and every sorted set as a listpack.

    def keys_of(self, family: bytes) -> list[bytes]:
        tagged = b"{%s}%s" % (self.tag.encode(), family)
        return [tagged, tagged + b"2", family]

    def key(self) -> bytes:
        strays = self.family != EQUAL_SCORES and self.chance(STRAY_CHANCE)
        family = self.pick(list(self.families)) if strays else self.family
        return self.pick(self.keys_of(self.family if family == EQUAL_SCORES else family))

    def scratch(self) -> bytes:
        """Returns a key that a step may use for itself, after it has deleted it."""
        return self.pick([b"{%s}scratch" % self.tag.encode(), b"scratch"])

    def contents(self) -> list[Step]:
        """The comparison of the final states knows neither encodings nor the order of fields."""
        steps = []
        for database in self.databases:
            steps.append(Step([[b"SELECT", b"%d" % database]]))
            keys = [key for family in self.families for key in self.keys_of(family)]
            steps += [Step([[b"OBJECT", b"ENCODING", key]]) for key in keys]
            if self.keeps_order:
                steps += [Step([[b"HKEYS", key]]) for key in self.keys_of(b"hash")]
        return steps

    def sequence(self, is_alone: bool = False) -> Sequence:
        steps: list[Step] = []
        connection = self.pick([RESP2, RESP3])
        while len(steps) < self.steps:
            if self.chance(SWITCH_CHANCE):
                connection = RESP3 if connection == RESP2 else RESP2
            (self.family,) = self.random.choices(list(self.families), self.shares)
            table = self.around if self.chance(AROUND_CHANCE) else self.families[self.family]
            for step in self.steps_of(table):
                step.connection = connection
                steps.append(step)
        return Sequence(self.seed, self.databases, steps + self.contents(), is_alone)


class Small(Focused):
    keeps_order = True
    sizes = [3, 6, 12]
    all_fields = first_fields(12) + [b"", b"7", b"\x00\xff", b"f" * 64]
    floats = short(values.FLOATS)
    integers = [b"%d" % number for number in range(12)]
    texts = [b"m%d" % n if n % 2 else values.HEAD + b"%d" % n for n in range(12)]
    odd_members = values.ODD_MEMBERS
    set_text_chances = [0, 0.05, 0.5]  # Without texts, a set stays an intset.

    def __init__(self, seed: int, databases: tuple) -> None:
        super().__init__(seed, databases)
        # Values are few, so that searches find them and equal ones form runs.
        self.pool = self.random.sample(short(values.VALUES), 5) + [b"1", b"v" * 64]
        self.scores = [b"0", b"1", b"1", b"2", b"-3", *self.random.sample(values.SCORES, 4)]
        self.set_text_chance = self.pick(self.set_text_chances)

    def value(self) -> bytes:
        return self.pick(self.pool)

    def values(self, count: int) -> list[bytes]:
        return self.random.choices(self.pool, k=count)

    def number(self) -> bytes:
        return self.pick(self.floats)

    def many(self) -> int:
        return self.pick(self.sizes)

    def position(self) -> int:
        size = self.many()
        return self.random.randint(-size, size)

    def field(self) -> bytes:
        return self.all_fields[self.random.randrange(-4, self.many())]

    def is_text(self) -> bool:
        return self.chance(self.set_text_chance if self.family == b"set" else 0.7)

    def member(self) -> bytes:
        is_text = self.is_text()
        if self.chance(0.15):
            return self.pick(self.odd_members if is_text else values.ODD_INTEGERS)
        return (self.texts if is_text else self.integers)[self.random.randrange(self.many())]

    def many_members(self) -> list[bytes]:
        count = self.many()
        return self.random.sample((self.texts if self.is_text() else self.integers)[:count], count)

    def most_members(self) -> list[bytes]:
        kept = self.pick([0, 1, 3, 10])
        return self.integers[kept:] + self.texts[kept:] + self.odd_members

    def score(self) -> bytes:
        if self.chance(0.8):
            return self.pick(self.scores)
        return self.pick(values.SCORES if self.chance(0.7) else values.BAD_SCORES)

    def index(self) -> bytes:
        return b"%d" % self.position() if self.chance(0.9) else self.integer()

    def count(self) -> bytes:
        return b"%d" % self.random.randint(0, 4) if self.chance(0.85) else self.integer()

    def signed_count(self) -> bytes:
        return b"%d" % self.random.randint(-3, 3) if self.chance(0.85) else self.integer()


class Large(Small):
    keeps_order = False
    sizes = [10, 30, 60, 150]
    all_fields = first_fields(150) + [b"", *noise(65, 255, 4200)]
    floats = values.FLOATS
    integers = [b"%d" % number for number in range(150)]
    texts = [b"m%d" % n if n % 4 == 1 else values.HEAD + b"%d" % n for n in range(150)]
    odd_members = [
        *values.ODD_MEMBERS,
        *noise(65, 4200),
        *(values.HEAD + n for n in noise(10, 4300)),
    ]
    set_text_chances = [0.1, 0.7, 0.9]

    def __init__(self, seed: int, databases: tuple) -> None:
        super().__init__(seed, databases)
        sizes = self.pick([(63, 64, 65), (100, 300, 500), (200, 900), (700, 2040, 4088, 4089)])
        self.pool += noise(*sizes, *range(55, 62))


class Strings(Focused):
    steps = 400
    families = {b"string": PARTS}
    shares = [1]
    long_values = [*noise(5000, 8192, 16384, 16385, 30000), b"\xff" * 20000, bytes(20000)]

    def value(self) -> bytes:
        return self.pick(self.long_values if self.chance(0.3) else values.VALUES)

    def offset(self) -> bytes:
        """Counted in bytes or in bits, it is often close to the border of a page."""
        border = STRING_PAGE_BYTES * self.pick([0, 1, 2, 2, 3, 8, 8, 16])
        return b"%d" % abs(border + self.pick([-3000, -40, -9, -2, -1, 0, 1, 7, 500]))

    def index(self) -> bytes:
        return self.pick([b"", b"", b"-"]) + self.offset() if self.chance(0.7) else super().index()

    def contents(self) -> list[Step]:
        return []


ON_OBJECTS = {"small": Small, "large": Large, "strings": Strings}
ON_COLLECTIONS = ("small", "large")
