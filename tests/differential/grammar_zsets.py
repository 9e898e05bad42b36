"""Sorted set commands, for the generators of suites.py.

Redis defines a lexical range only if all scores are equal. So those commands have a table and keys
of their own, which never get another score than 0.
"""

import values
from generator import SPOIL_CHANCE, production
from grammar_hashes import judge_picks, pick_options
from grammar_sets import card_limit, counted, few_members, whole_scan
from sequence import Step

ZSETS: dict = {}
LEXICAL: dict = {}
LISTPACK_MEMBERS = 128
REBUILT_FROM = 1024  # REBUILD_REMOVED_MIN
FLAGS = ["NX", "XX", "GT", "LT", "CH", "CH", "INCR"]
WEIGHTS = b"1 1 2 -1 0 -0 0.1 0.5 3 1e308 1e-320 inf -inf".split()
BAD_NAME_BOUNDS = [b"", b"m1", b"+x", b"-x", b"]", b"+\x00x", b"-\x00"]


def scored(g, members: list[bytes]) -> list[bytes]:
    scores = g.random.choices(g.scores, k=len(members))
    return [word for pair in zip(scores, members) for word in pair]


def with_zeros(members: list[bytes]) -> list[bytes]:
    return [word for member in members for word in (b"0", member)]


def maybe(g, word: str, chance: float = 0.5) -> list[bytes]:
    return [g.word(word)] if g.chance(chance) else []


def shuffled(g, *options: list[bytes]) -> list[bytes]:
    return [word for option in g.random.sample(options, len(options)) for word in option]


# Members.


@production(2.5, ZSETS)
def fill(g) -> list:
    return [b"ZADD", g.key(), *scored(g, g.many_members())]


@production(1, ZSETS)
@production(1, LEXICAL)
def drain(g) -> list:
    return [b"ZREM", g.key(), *g.most_members()]


@production(16, ZSETS)
def zadd(g) -> list:
    flags = [g.word(g.pick(FLAGS)) for _ in range(g.pick([0, 0, 1, 1, 2, 2, 3]))]
    is_single = b"INCR" in flags and g.chance(0.9)
    members = [g.member()] if is_single else few_members(g)
    return [b"ZADD", g.key(), *flags, *(word for m in members for word in (g.score(), m))]


@production(5, ZSETS)
def zincrby(g) -> list:
    return [b"ZINCRBY", g.key(), g.score(), g.member()]


@production(4, ZSETS)
@production(3, LEXICAL)
def zrem(g) -> list:
    return [b"ZREM", g.key(), *few_members(g)]


@production(10, ZSETS)
@production(3, LEXICAL)
def zscore(g) -> list:
    if g.chance(0.25):
        return [b"ZMSCORE", g.key(), *few_members(g)]
    return [g.pick([b"ZSCORE", b"ZRANK", b"ZREVRANK"]), g.key(), g.member()]


@production(2, ZSETS)
def zcard(g) -> list:
    return [b"ZCARD", g.key()]


@production(3, ZSETS)
def zpop(g) -> list:
    return [g.pick([b"ZPOPMIN", b"ZPOPMAX"]), g.key(), *([g.count()] if g.chance(0.5) else [])]


@production(2, ZSETS)
def zmpop(g) -> Step:
    """It is not spoiled at random, because a number of keys near 2^63 overflows in Redis."""
    options = [g.word("COUNT"), g.count()] * g.pick([0, 0, 0, 1, 1, 1, 2])
    words = [b"ZMPOP", *counted(g, g.keys(3)), g.word(g.pick(["MIN", "MAX"])), *options]
    return Step([words[:-1] if g.chance(0.05) else words])


@production(1.5, ZSETS)
def zscan(g) -> Step:
    if g.keeps_order and g.chance(0.5):
        return Step([[b"ZSCAN", g.key(), g.pick([b"0", b"77"]), b"COUNT", b"1"]])
    return whole_scan(g, b"ZSCAN")


@production(1, ZSETS)
def zrandmember(g) -> Step:
    key, options = g.key(), pick_options(g, "WITHSCORES")

    def judge(replies: list) -> list:
        kind, pairs = replies[0]
        if kind == "*" and pairs and pairs[0][0] == "*":
            pairs = [element for _, pair in pairs for element in pair]
        return [replies[0], judge_picks((kind, pairs), replies[1], options)]

    everything = [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"]
    return Step([everything, [b"ZRANDMEMBER", key, *options]], normalize=judge)


# Ranges.


def ranks(g) -> list[bytes]:
    if g.chance(0.3):
        return [g.index(), g.index()]
    start = g.position()
    return [b"%d" % start, b"%d" % (start + g.random.randint(-1, 12))]


def score_bounds(g, is_reversed: bool = False) -> list[bytes]:
    scores = sorted(g.random.choices([*g.scores, b"-inf", b"+inf"], k=2), key=float)
    if g.chance(0.2):
        scores[g.pick([0, 1])] = g.pick(values.SCORES + values.BAD_SCORES)
    bounds = [g.pick([b"", b"", b"("]) + score for score in scores]
    return bounds[::-1] if is_reversed else bounds


def name_bounds(g, is_reversed: bool = False) -> list[bytes]:
    """A bound is a member, or lies just before or behind one."""
    names = [g.member() for _ in range(2)]
    names = sorted(g.pick([name, name, name[:-1], name + b"\x00"]) for name in names)
    bounds = [
        end if g.chance(0.25) else g.pick([b"[", b"("]) + name
        for end, name in zip([b"-", b"+"], names)
    ]
    if g.chance(0.1):
        bounds[g.pick([0, 1])] = g.pick([b"-", b"+", *BAD_NAME_BOUNDS])
    return bounds[::-1] if is_reversed != g.chance(0.05) else bounds


def limit(g, chance: float = 0.6) -> list[bytes]:
    if not g.chance(chance):
        return []
    return [g.word("LIMIT"), g.count(), g.signed_count() if g.chance(0.4) else g.count()]


def general_range(g, bounds, by: str, scores_chance: float) -> list[bytes]:
    """Returns the arguments of ZRANGE behind its key."""
    reverse = maybe(g, "REV")
    options = [reverse, maybe(g, "WITHSCORES", scores_chance)]
    if not by:
        return [*ranks(g), *shuffled(g, *options, limit(g, 0.05))]
    return [*bounds(g, bool(reverse)), *shuffled(g, *options, [g.word(by)], limit(g))]


@production(8, ZSETS)
def zrange(g) -> list:
    return [b"ZRANGE", g.key(), *general_range(g, score_bounds, g.pick(["", "BYSCORE"]), 0.5)]


@production(2, ZSETS)
def zrevrange(g) -> list:
    options = [*maybe(g, "WITHSCORES"), *maybe(g, g.pick(["REV", "BYSCORE"]), 0.05)]
    return [b"ZREVRANGE", g.key(), *ranks(g), *options]


@production(5, ZSETS)
def zrangebyscore(g) -> list:
    is_reversed = g.chance(0.5)
    name = b"ZREVRANGEBYSCORE" if is_reversed else b"ZRANGEBYSCORE"
    options = shuffled(g, maybe(g, "WITHSCORES"), limit(g), maybe(g, "REV", 0.03))
    return [name, g.key(), *score_bounds(g, is_reversed), *options]


@production(2, ZSETS)
def zrangestore(g) -> list:
    by = g.pick(["", "BYSCORE"])
    return [b"ZRANGESTORE", g.key(), g.key(), *general_range(g, score_bounds, by, 0.03)]


@production(4, ZSETS)
def zcount(g) -> list:
    return [b"ZCOUNT", g.key(), *score_bounds(g)]


@production(3, ZSETS)
def zremrange(g) -> list:
    if g.chance(0.5):
        return [b"ZREMRANGEBYRANK", g.key(), *ranks(g)]
    return [b"ZREMRANGEBYSCORE", g.key(), *score_bounds(g)]


def on_own_keys(g, head: list[bytes], rest: list[bytes]) -> Step:
    """Only the rest may be spoiled, because another key could have unequal scores."""
    return Step([head + (g.spoil([b"", *rest])[1:] if g.chance(SPOIL_CHANCE) else rest)])


@production(10, LEXICAL)
def zadd_equal(g) -> Step:
    members = g.many_members() if g.chance(0.3) else few_members(g)
    return Step([[b"ZADD", g.key(), *with_zeros(members)]])


@production(12, LEXICAL)
def zrangebylex(g) -> Step:
    if g.chance(0.4):
        return on_own_keys(g, [b"ZRANGE", g.key()], general_range(g, name_bounds, "BYLEX", 0.05))
    is_reversed = g.chance(0.5)
    name = b"ZREVRANGEBYLEX" if is_reversed else b"ZRANGEBYLEX"
    options = [*limit(g), *maybe(g, "WITHSCORES", 0.03)]
    return on_own_keys(g, [name, g.key()], [*name_bounds(g, is_reversed), *options])


@production(2, LEXICAL)
def zrangestore_bylex(g) -> Step:
    head = [b"ZRANGESTORE", g.key(), g.key()]
    return on_own_keys(g, head, general_range(g, name_bounds, "BYLEX", 0.03))


@production(7, LEXICAL)
def zlexcount(g) -> Step:
    name = g.pick([b"ZLEXCOUNT", b"ZLEXCOUNT", b"ZREMRANGEBYLEX"])
    return on_own_keys(g, [name, g.key()], name_bounds(g))


# Several sorted sets.


def operands(g) -> list[bytes]:
    return [g.pick(g.keys_of(b"set")) if g.chance(0.25) else key for key in g.keys(3)]


def combination(g, suffix: bytes, scores_chance: float) -> tuple[bytes, list[bytes]]:
    """Returns the name of a command, and its arguments from the number of keys on."""
    name = g.pick([b"ZUNION", b"ZUNION", b"ZINTER", b"ZINTER", b"ZDIFF"])
    keys = operands(g)
    chance = 0.03 if name == b"ZDIFF" else 0.5
    weights = [g.pick(WEIGHTS) if g.chance(0.95) else g.score() for _ in keys]
    aggregate = g.word(g.pick(["SUM", "MIN", "MAX"]))
    options = shuffled(
        g,
        [g.word("WEIGHTS"), *weights] if g.chance(chance) else [],
        [g.word("AGGREGATE"), aggregate] if g.chance(chance) else [],
        maybe(g, "WITHSCORES", scores_chance),
    )
    return name + suffix, [*counted(g, keys), *options]


@production(4, ZSETS)
def combine(g) -> list:
    name, rest = combination(g, b"", 0.7)
    return [name, *rest]


@production(4, ZSETS)
def combine_and_store(g) -> list:
    name, rest = combination(g, b"STORE", 0.03)
    return [name, g.key(), *rest]


@production(2, ZSETS)
def zintercard(g) -> list:
    return [b"ZINTERCARD", *counted(g, operands(g)), *card_limit(g), *maybe(g, "WITHSCORES", 0.03)]


# Limits.


@production(0.2, ZSETS)
def around_the_listpack_limit(g) -> Step:
    key, other = g.key(), g.scratch()
    encoding = [b"OBJECT", b"ENCODING", key]
    if g.keeps_order:
        return Step([encoding])
    members = g.texts[: LISTPACK_MEMBERS - g.pick([0, 0, 1])]
    last = g.pick([b"new", b"n" * 64, b"n" * 65, members[0]])
    growths = [[b"ZADD", key, b"-0", last], [b"ZUNIONSTORE", key, b"2", key, other]]
    stores = [[b"ZRANGESTORE", key, key, b"0", b"-1"], [b"ZDIFFSTORE", key, b"2", key, other]]
    return Step(
        [
            [b"DEL", key, other],
            [b"ZADD", key, *scored(g, members)],
            [b"ZADD", other, b"1", last],
            g.pick(growths),
            encoding,
            [b"ZSCORE", key, last],
            [b"ZREM", key, members[1]],
            encoding,
            g.pick(stores),
            encoding,
        ]
    )


@production(0.15, ZSETS)
def negative_zeros(g) -> Step:
    """Only a skiplist keeps the sign, so it matters when the result of ZRANGESTORE becomes one."""
    key, source = g.key(), g.scratch()
    if g.keeps_order:
        return Step([[b"ZINCRBY", key, b"-0", g.member()]])
    members = [b"m" * 65, b"z", *g.integers[: g.pick([3, 126, 140])]]
    bounds = g.pick([[b"0", b"-1"], [b"0", b"-3"], [b"0", b"0", b"BYSCORE", *limit(g, 0.2)]])
    return Step(
        [
            [b"DEL", source],
            [b"ZADD", source, *(word for member in members for word in (b"-0", member))],
            [b"ZRANGESTORE", key, source, *bounds, *maybe(g, "REV")],
            [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
        ]
    )


@production(0.1, ZSETS)
def mass_removal(g) -> Step:
    """A sorted set that loses so many members at once is rebuilt from the others."""
    key, few = g.key(), g.scratch()
    if g.keeps_order:
        return Step([[b"ZCARD", key]])
    removed = REBUILT_FROM + g.pick([-1, 0, 0, 500])
    kept = g.pick([1, 100, 200])
    head = g.pick([b"", values.HEAD])
    members = [b"%s%04d" % (head, n) for n in range(removed + kept)]
    first = g.pick([0, kept // 2, kept])
    low, high = members[first], members[first + removed - 1]
    scores, removal = g.pick(
        [
            (1, [b"ZREMRANGEBYRANK", key, b"%d" % first, b"%d" % (first + removed - 1)]),
            (1, [b"ZREMRANGEBYSCORE", key, b"%d" % first, b"(%d" % (first + removed)]),
            (0, [b"ZREMRANGEBYLEX", key, b"[" + low, b"[" + high]),
            (g.pick([0, 1]), [g.pick([b"ZPOPMIN", b"ZPOPMAX"]), key, b"%d" % removed]),
        ]
    )
    pairs = [word for n, member in enumerate(members) for word in (b"%d" % (n * scores), member)]
    probes = [members[0], low, high, members[-1], *g.random.sample(members, 20)]
    return Step(
        [
            [b"DEL", key, few],
            [b"ZADD", key, *pairs],
            [b"SADD", few, b"absent", *probes],
            [b"ZINTER", b"2", key, few, b"WITHSCORES"],
            [b"ZDIFF", b"2", few, key],
            [b"ZINTERCARD", b"2", key, key, b"LIMIT", b"%d" % g.pick([65, 700, removed + kept])],
            removal,
            [b"ZMSCORE", key, *probes],
            [b"ZREM", key, *probes[:6]],
            [b"OBJECT", b"ENCODING", key],
            [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
        ]
    )
