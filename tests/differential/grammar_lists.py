"""List commands, for the generators of suites.py."""

from generator import production
from sequence import Step

LISTS: dict = {}


def end(g) -> bytes:
    return g.word(g.pick(["LEFT", "RIGHT"]))


@production(2, LISTS)
def fill(g) -> list:
    return [g.pick([b"LPUSH", b"RPUSH"]), g.key(), *g.values(g.many())]


@production(14, LISTS)
def push(g) -> list:
    name = g.pick([b"LPUSH", b"RPUSH", b"LPUSH", b"RPUSH", b"LPUSHX", b"RPUSHX"])
    return [name, g.key(), *g.values(g.pick([1, 1, 2, 5]))]


@production(10, LISTS)
def pop(g) -> list:
    return [g.pick([b"LPOP", b"RPOP"]), g.key(), *([g.count()] if g.chance(0.4) else [])]


@production(3, LISTS)
def lmpop(g) -> Step:
    """It is not spoiled at random, because a number of keys near 2^63 overflows in Redis."""
    keys = g.keys(3)
    stated = b"%d" % len(keys) if g.chance(0.85) else g.pick([b"0", b"-1", b"x", b"1", b"2", b"9"])
    options = [g.word("COUNT"), g.count()] * g.pick([0, 0, 0, 1, 1, 1, 2])
    words = [b"LMPOP", stated, *keys, end(g), *options]
    words = words[:-1] if g.chance(0.05) else words
    return Step([[b"COMMAND", b"GETKEYSANDFLAGS", *words] if g.chance(0.1) else words])


@production(6, LISTS)
def lmove(g) -> list:
    if g.chance(0.3):
        return [b"RPOPLPUSH", g.key(), g.key()]
    return [b"LMOVE", g.key(), g.key(), end(g), end(g)]


@production(4, LISTS)
def llen(g) -> list:
    return [b"LLEN", g.key()]


@production(8, LISTS)
def lindex(g) -> list:
    return [b"LINDEX", g.key(), g.index()]


@production(7, LISTS)
def lset(g) -> list:
    return [b"LSET", g.key(), g.index(), g.value()]


@production(8, LISTS)
def lrange(g) -> list:
    if g.chance(0.3):
        return [b"LRANGE", g.key(), g.index(), g.index()]
    start = g.position()
    return [b"LRANGE", g.key(), start, start + g.random.randint(-1, 12)]


@production(4, LISTS)
def ltrim(g) -> list:
    if g.chance(0.3):
        return [b"LTRIM", g.key(), g.index(), g.index()]
    return [b"LTRIM", g.key(), *g.pick([(0, -1), (1, -1), (0, -2), (2, -3), (0, 9), (-5, -1)])]


@production(8, LISTS)
def linsert(g) -> list:
    return [b"LINSERT", g.key(), g.word(g.pick(["BEFORE", "AFTER"])), g.value(), g.value()]


@production(6, LISTS)
def lrem(g) -> list:
    return [b"LREM", g.key(), g.signed_count(), g.value()]


@production(8, LISTS)
def lpos(g) -> list:
    options = []
    for _ in range(g.pick([0, 1, 1, 2, 3])):
        name, argument = g.pick([("RANK", g.signed_count), ("COUNT", g.count), ("MAXLEN", g.index)])
        options += [g.word(name), argument()]
    return [b"LPOS", g.key(), g.value(), *options]
